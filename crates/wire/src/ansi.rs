//! The escape sequences in the text of users. Only those of colours and emphasis are followed, and only in logs.
//!
//! A log is taken apart into styled spans, from which a terminal or a page gets its own sequences or markup. So a task cannot move
//! the cursor, hide text, or leave its style on what is printed after it.

use std::borrow::Cow;

use anstyle::{Ansi256Color, Color, Effects, RgbColor, Style};

const ESCAPE: char = '\u{1b}';
/// `tput sgr0` prints this before its reset.
const USUAL_CHARSET: &str = "\u{1b}(B";
/// GCC and grep print this after each style.
const ERASE_REST_OF_LINE: &str = "\u{1b}[K";

/// Escapes control characters as JSON does, such as `\u001b`. Names and messages come from whoever submits
/// work, and a terminal would execute control sequences in them. Line ends and tabs stay, and JSON stays
/// valid.
#[must_use]
pub fn harmless(text: &str) -> Cow<'_, str> {
    let commands = |c: char| c.is_control() && !matches!(c, '\n' | '\t');
    if !text.contains(commands) {
        return Cow::Borrowed(text);
    }
    let mut shown = String::with_capacity(text.len());
    for c in text.chars() {
        if commands(c) {
            shown.push_str(&format!("\\u{:04x}", u32::from(c)));
        } else {
            shown.push(c);
        }
    }
    Cow::Owned(shown)
}

/// A progress bar, which writes over its line again and again, gets a line for each step.
#[must_use]
pub fn with_steps_as_lines(text: &str) -> String {
    text.replace("\r\n", "\n").replace('\r', "\n")
}

/// A log as people see it: [`harmless`] spans with their styles.
#[must_use]
pub fn styled(log: &str) -> Vec<(Style, String)> {
    let log = with_steps_as_lines(log);
    spans(&log).into_iter().map(|(style, text)| (style, harmless(text).into_owned())).collect()
}

/// The text without its colours and emphasis. Other sequences stay.
#[must_use]
pub fn without_styles(text: &str) -> String {
    spans(text).into_iter().map(|(_, text)| text).collect()
}

fn spans(text: &str) -> Vec<(Style, &str)> {
    let mut spans = Vec::new();
    let mut style = Style::new();
    let mut begin = 0;
    for (at, _) in text.match_indices(ESCAPE) {
        if at >= begin
            && let Some((parameters, rest)) = split_style(&text[at..])
        {
            spans.push((style, &text[begin..at]));
            style = changed(style, parameters);
            begin = text.len() - rest.len();
        }
    }
    spans.push((style, &text[begin..]));
    spans.retain(|(_, text)| !text.is_empty());
    spans
}

/// The parameters of the SGR sequence with which a text begins, and the rest of the text.
fn split_style(text: &str) -> Option<(&str, &str)> {
    let text = text.strip_prefix(USUAL_CHARSET).unwrap_or(text);
    let text = text.strip_prefix(ESCAPE)?.strip_prefix('[')?;
    let end = text.find(|character| !matches!(character, '0'..='9' | ';' | ':'))?;
    let rest = text[end..].strip_prefix('m')?;
    Some((&text[..end], rest.strip_prefix(ERASE_REST_OF_LINE).unwrap_or(rest)))
}

/// Applies the parameters of an SGR sequence, by ECMA-48 and xterm's extensions. Blinking and concealing are left out.
fn changed(mut style: Style, parameters: &str) -> Style {
    let mut parameters = parameters.split(';');
    while let Some(parameter) = parameters.next() {
        let mut parts = parameter.split(':');
        let Some(code) = parts.next().and_then(number) else { continue };
        let parts = Vec::from_iter(parts);
        let mut extended_color = || match parts[..] {
            [] => color(&mut parameters),
            // The second part names a colour space.
            [kind, _, red, green, blue] => color(&mut [kind, red, green, blue].into_iter()),
            _ => color(&mut parts.iter().copied()),
        };
        let effects = style.get_effects();
        style = match code {
            0 => Style::new(),
            1 => style.bold(),
            2 => style.dimmed(),
            3 => style.italic(),
            4 if parts != ["0"] => style.underline(),
            7 => style.invert(),
            9 => style.strikethrough(),
            22 => style.effects(effects - Effects::BOLD - Effects::DIMMED),
            23 => style.effects(effects - Effects::ITALIC),
            4 | 24 => style.effects(effects - Effects::UNDERLINE),
            27 => style.effects(effects - Effects::INVERT),
            29 => style.effects(effects - Effects::STRIKETHROUGH),
            30..=37 => style.fg_color(basic_color(code - 30)),
            38 => style.fg_color(extended_color()),
            39 => style.fg_color(None),
            40..=47 => style.bg_color(basic_color(code - 40)),
            48 => style.bg_color(extended_color()),
            49 => style.bg_color(None),
            58 => {
                let _of_underline = extended_color();
                style
            }
            90..=97 => style.fg_color(basic_color(code - 90 + 8)),
            100..=107 => style.bg_color(basic_color(code - 100 + 8)),
            _ => style,
        };
    }
    style
}

fn basic_color(index: u8) -> Option<Color> {
    Ansi256Color(index).into_ansi().map(Color::Ansi)
}

/// Reads `5;INDEX` or `2;RED;GREEN;BLUE`.
fn color<'a>(parameters: &mut impl Iterator<Item = &'a str>) -> Option<Color> {
    let mut next = || parameters.next().and_then(number);
    match next()? {
        5 => Some(Ansi256Color(next()?).into()),
        2 => {
            let [red, green, blue] = [next(), next(), next()];
            Some(RgbColor(red?, green?, blue?).into())
        }
        _ => None,
    }
}

fn number(parameter: &str) -> Option<u8> {
    if parameter.is_empty() { Some(0) } else { parameter.parse().ok() }
}

#[cfg(test)]
mod tests {
    use anstyle::AnsiColor;

    use super::*;

    const PLAIN: Style = Style::new();

    #[test]
    fn a_terminal_gets_no_commands() {
        assert_eq!(harmless("a\tb\né"), "a\tb\né");
        assert_eq!(harmless("\u{1b}]0;x\u{7}\r\u{9b}2J"), "\\u001b]0;x\\u0007\\u000d\\u009b2J");
        let json = serde_json::to_string("\u{7f}").unwrap();
        assert_eq!(serde_json::from_str::<String>(&harmless(&json)).unwrap(), "\u{7f}");
    }

    #[test]
    fn a_progress_bar_gets_a_line_for_each_step() {
        let lines = "10 %\n20 %\ndone\\u0007\n".to_owned();
        assert_eq!(styled("10 %\r20 %\r\ndone\u{7}\n"), [(PLAIN, lines)]);
    }

    #[test]
    fn the_styles_of_common_programs_are_read() {
        let red = AnsiColor::Red.on_default();
        let orange = RgbColor(255, 128, 0).on_default();
        for (on, off, style) in [
            ("[31m", "[0m", red),
            ("[01;31m\x1b[K", "[m\x1b[K", red.bold()),
            ("[1m\x1b[31m", "(B\x1b[m", red.bold()),
            ("[2;3;91m", "[22;23;39m", AnsiColor::BrightRed.on_default().dimmed().italic()),
            ("[37;41m", "[39;49m", AnsiColor::White.on(AnsiColor::Red)),
            ("[38;5;208;1m", "[0m", Ansi256Color(208).on_default().bold()),
            ("[38;2;255;128;0m", "[0m", orange),
            ("[38:2::255:128:0m", "[0m", orange),
            ("[38:2:255:128:0;4:3m", "[39;4:0m", orange.underline()),
            ("[58;5;1;31m", "[0m", red),
            ("[5;8;999;38;2;1m", "[0m", PLAIN),
        ] {
            let text = format!("a\x1b{on}é\x1b{off}c");
            assert_eq!(spans(&text), [(PLAIN, "a"), (style, "é"), (PLAIN, "c")], "{text:?}");
            assert_eq!(without_styles(&text), "aéc");
        }
    }

    #[test]
    fn all_other_sequences_are_shown_as_text() {
        for text in [
            "\x1b[2J",
            "\x1b[K",
            "\x1b[>4;2m",
            "\x1b[31",
            "\x1b[6n",
            "\x1b(B",
            "\x1b]52;c;cm0=\x07",
            "\x1b]8;;http://a\x1b\\",
            "\u{9b}31m",
        ] {
            assert_eq!(styled(text), [(PLAIN, harmless(text).into_owned())]);
        }
        let joined: String = styled("\x1b\x1b[0m[2J").into_iter().map(|(_, text)| text).collect();
        assert_eq!(joined, "\\u001b[2J");
    }
}
