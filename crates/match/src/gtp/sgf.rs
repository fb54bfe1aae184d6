//! A game of Go in the Smart Game Format, version 4.

use super::COLUMNS;

/// Writes a game whose moves are points of GTP or passes, Black first. `properties` go into the root node.
pub(super) fn write(size: u8, properties: &[(&str, &str)], moves: &[String]) -> String {
    let mut text = format!("(;FF[4]GM[1]CA[UTF-8]SZ[{size}]");
    for (name, value) in properties.iter().filter(|(_, value)| !value.is_empty()) {
        text.push_str(&format!("{name}[{}]", value.replace('\\', r"\\").replace(']', r"\]")));
    }
    text.push('\n');
    for (name, colour) in moves.iter().zip(['B', 'W'].into_iter().cycle()) {
        text.push_str(&format!(";{colour}[{}]", point(size, name).unwrap_or_default()));
    }
    text + ")\n"
}

/// SGF counts rows from the top, and does not leave I out. `None` for a pass.
fn point(size: u8, name: &str) -> Option<String> {
    let (letter, row) = name.split_at_checked(1)?;
    let (column, _) = ('a'..='z').zip(COLUMNS).find(|(_, it)| letter.as_bytes() == [**it])?;
    let row = ('a'..='z').nth(size.checked_sub(row.parse().ok()?)?.into())?;
    Some(format!("{column}{row}"))
}

#[cfg(test)]
mod tests {
    #[test]
    fn points_count_from_the_top_and_names_stay_text() {
        let moves = ["A19", "J1", "PASS"].map(str::to_owned);
        let text = super::write(19, &[("PB", r"a]\"), ("GC", "")], &moves);
        assert_eq!(text, "(;FF[4]GM[1]CA[UTF-8]SZ[19]PB[a\\]\\\\]\n;B[aa];W[is];B[])\n");
    }
}
