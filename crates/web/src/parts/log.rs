//! The output of a program with its colours. Pages have no inline styles, so each colour becomes the nearest one that has a class.

use anstyle::{AnsiColor, Color, Effects, Style};
use anstyle_lossy::palette;
use ringrift_wire::ansi;

const EFFECTS: [(Effects, &str); 4] = [
    (Effects::BOLD, "bold"),
    (Effects::ITALIC, "italic"),
    (Effects::UNDERLINE, "underlined"),
    (Effects::STRIKETHROUGH, "struck"),
];

/// Text in one style.
#[derive(Debug)]
pub(crate) struct Span {
    pub(crate) classes: String,
    pub(crate) text: String,
}

pub(crate) fn spans(log: &str) -> Vec<Span> {
    let styled = ansi::styled(log).into_iter();
    styled.map(|(style, text)| Span { classes: classes(style), text }).collect()
}

/// A span has one colour, of its letters or of its fill, so that it can be read in both themes.
fn classes(style: Style) -> String {
    let effects = style.get_effects();
    let fill = style.get_bg_color().and_then(hue);
    let dimmed = effects.contains(Effects::DIMMED).then_some("grey");
    let mut classes = Vec::from_iter(fill.or(style.get_fg_color().and_then(hue)).or(dimmed));
    if fill.is_some() || effects.contains(Effects::INVERT) {
        classes.push("filled");
    }
    for (effect, class) in EFFECTS {
        if effects.contains(effect) {
            classes.push(class);
        }
    }
    classes.join(" ")
}

/// `None` for black and white, one of which is the paper.
const fn hue(color: Color) -> Option<&'static str> {
    match anstyle_lossy::color_to_ansi(color, palette::VGA) {
        AnsiColor::Black | AnsiColor::White | AnsiColor::BrightWhite => None,
        AnsiColor::BrightBlack => Some("grey"),
        AnsiColor::Red | AnsiColor::BrightRed => Some("red"),
        AnsiColor::Green | AnsiColor::BrightGreen => Some("green"),
        AnsiColor::Yellow | AnsiColor::BrightYellow => Some("yellow"),
        AnsiColor::Blue | AnsiColor::BrightBlue => Some("blue"),
        AnsiColor::Magenta | AnsiColor::BrightMagenta => Some("magenta"),
        AnsiColor::Cyan | AnsiColor::BrightCyan => Some("cyan"),
    }
}
