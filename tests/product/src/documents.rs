//! The blocks of commands in the documents, and the output that they show below them.
//!
//! A `text` block is real output. If it varies between runs, a comment after it has the patterns to check instead, one on each
//! line between `<!-- expect` and `-->`. In a pattern, `...` stands for any text.

use std::path::Path;

/// A block of commands or of Python, and the output that is shown below it.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Block {
    /// The file, such as `README.md`.
    pub document: String,
    /// The number of its first line.
    pub line: usize,
    /// `sh` or `python`.
    pub language: String,
    /// The word after the language, such as `gpu-2` in "```sh gpu-2": the machine that the block is for. Mostly empty.
    pub place: String,
    /// The text that a reader copies.
    pub commands: String,
    /// The lines that the document shows as its output.
    pub shown: Vec<String>,
    /// The hidden patterns of that output.
    pub patterns: Vec<String>,
}

impl Block {
    /// The first pattern that `output` lacks. Without patterns, the first shown line that it lacks.
    #[must_use]
    pub fn missing(&self, output: &str) -> Option<&str> {
        let missing = if self.patterns.is_empty() {
            self.shown.iter().find(|line| !has_line_with(output, &[line]))
        } else {
            self.patterns.iter().find(|pattern| {
                let parts: Vec<&str> = pattern.split("...").collect();
                !has_line_with(output, &parts)
            })
        };
        missing.map(String::as_str)
    }
}

/// The blocks of one document, in order.
///
/// # Errors
/// When the file cannot be read.
pub fn blocks(root: &Path, document: &str) -> std::io::Result<Vec<Block>> {
    Ok(parse(document, &std::fs::read_to_string(root.join(document))?))
}

fn parse(document: &str, text: &str) -> Vec<Block> {
    let mut blocks: Vec<Block> = Vec::new();
    let mut lines = text.lines().zip(1..);
    while let Some((line, number)) = lines.next() {
        let opening = line.trim();
        let mut lines_until = |end: &str| -> Vec<String> {
            let inside = lines.by_ref().take_while(|(line, _number)| line.trim() != end);
            inside.map(|(line, _number)| line.to_owned()).collect()
        };
        if let Some(words) = opening.strip_prefix("```") {
            let (language, place) = words.split_once(' ').unwrap_or((words, ""));
            let inside = lines_until("```");
            if matches!(language, "sh" | "python") {
                blocks.push(Block {
                    document: document.to_owned(),
                    line: number + 1,
                    language: language.to_owned(),
                    place: place.to_owned(),
                    commands: inside.join("\n") + "\n",
                    ..Block::default()
                });
            } else if language == "text"
                && let Some(block) = blocks.last_mut()
            {
                block.shown.extend(inside);
            }
        } else if opening == "<!-- expect"
            && let Some(block) = blocks.last_mut()
        {
            block.patterns.extend(lines_until("-->"));
        }
    }
    blocks
}

/// Whether one line has all parts, in this order. A run of blanks counts as one.
fn has_line_with(output: &str, parts: &[&str]) -> bool {
    let one_blank = |text: &str| text.split_whitespace().collect::<Vec<_>>().join(" ");
    output.lines().map(one_blank).any(|line| {
        let mut rest = line.as_str();
        for part in parts {
            let Some((_before, after)) = rest.split_once(&one_blank(part)) else { return false };
            rest = after;
        }
        true
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_block_has_its_commands_its_place_and_the_output_below_it() {
        let text = "# Title\n\n```sh gpu-2\nls\nps\n```\n\nprose\n\n```text\na ... c\n```\n\n```yaml\na: 1\n```\n";
        let blocks = parse("a.md", text);
        let expected = Block {
            document: "a.md".to_owned(),
            line: 4,
            language: "sh".to_owned(),
            place: "gpu-2".to_owned(),
            commands: "ls\nps\n".to_owned(),
            shown: vec!["a ... c".to_owned()],
            patterns: Vec::new(),
        };
        assert_eq!(blocks, [expected]);
        assert_eq!(blocks[0].missing("first\n a  ...   c\n"), None);
        assert_eq!(blocks[0].missing("first\na b c\n"), Some("a ... c"));
    }

    #[test]
    fn hidden_patterns_are_checked_in_place_of_the_shown_lines() {
        let text = "```sh\nls\n```\n\n```text\na 1 c\n```\n<!-- expect\na ... c\n-->\n\nprose\n";
        let blocks = parse("a.md", text);
        assert_eq!(blocks[0].patterns, ["a ... c"]);
        assert_eq!(blocks[0].missing("first\n a  2   c d\n"), None);
        assert_eq!(blocks[0].missing("first\nc 1 a\n"), Some("a ... c"));
    }
}
