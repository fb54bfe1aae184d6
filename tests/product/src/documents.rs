//! The blocks of commands in the documents, and the output that they show below them.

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
}

impl Block {
    /// The first shown line that `output` lacks. `...` in a shown line stands for any text.
    #[must_use]
    pub fn missing(&self, output: &str) -> Option<&str> {
        self.shown.iter().map(String::as_str).find(|shown| !is_shown(output, shown))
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
    let mut fence: Option<&str> = None;
    for (number, line) in text.lines().enumerate() {
        let opened = line.trim_start().strip_prefix("```");
        match (fence, opened) {
            (None, Some(words)) => {
                let (language, place) = words.split_once(' ').unwrap_or((words, ""));
                fence = Some(language);
                if matches!(language, "sh" | "python") {
                    blocks.push(Block {
                        document: document.to_owned(),
                        line: number + 2,
                        language: language.to_owned(),
                        place: place.to_owned(),
                        ..Block::default()
                    });
                }
            }
            (Some(_), Some(_)) => fence = None,
            (Some("sh" | "python"), None) => {
                if let Some(block) = blocks.last_mut() {
                    block.commands.push_str(line);
                    block.commands.push('\n');
                }
            }
            (Some("text"), None) => {
                if let Some(block) = blocks.last_mut() {
                    block.shown.push(line.to_owned());
                }
            }
            (Some(_) | None, None) => {}
        }
    }
    blocks
}

fn is_shown(output: &str, shown: &str) -> bool {
    let one_blank = |text: &str| text.split_whitespace().collect::<Vec<_>>().join(" ");
    output.lines().map(one_blank).any(|line| {
        let mut rest = line.as_str();
        shown.split("...").map(one_blank).all(|part| {
            let found = rest.find(&part);
            rest = found.map_or("", |at| &rest[at + part.len()..]);
            found.is_some()
        })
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
        };
        assert_eq!(blocks, [expected]);
        assert_eq!(blocks[0].missing("first\n a  b   c d\n"), None);
        assert_eq!(blocks[0].missing("first\nc b a\n"), Some("a ... c"));
    }
}
