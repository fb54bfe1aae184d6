//! The defaults of a spec for `ringrift-match gtp`.

use super::http::PLIES_DEFAULT;
use crate::limits::PLIES_MAX;

/// The board size without `--size`.
pub const SIZE_DEFAULT: u8 = 19;
/// Weak players fill the board, and then what they have captured.
const PLIES_PER_POINT: u16 = 3;

/// The default length of the games of a runner.
pub(crate) fn plies_default(runner: &[String]) -> u16 {
    plies_needed(runner).unwrap_or(0).clamp(PLIES_DEFAULT, PLIES_MAX)
}

/// A length that hardly any game reaches; `None` unless this is the command of that runner.
fn plies_needed(runner: &[String]) -> Option<u16> {
    let start =
        runner.windows(2).position(|it| it[0].ends_with("ringrift-match") && it[1] == "gtp")?;
    let own = runner[start..].iter().take_while(|it| *it != "--").flat_map(|it| it.split('='));
    let size =
        own.skip_while(|it| *it != "--size").nth(1).map_or(Ok(SIZE_DEFAULT), str::parse).ok()?;
    Some(u16::from(size).pow(2).saturating_mul(PLIES_PER_POINT))
}

#[cfg(test)]
mod tests {
    use crate::play::http::{GameRunner, Play};

    #[test]
    fn the_default_length_grows_with_the_board() {
        for (command, plies_max, expected) in [
            ("/bin/ringrift-match gtp -- gnugo --size 9", None, 1_083),
            ("ringrift-match gtp --size=13 -- gnugo", None, 507),
            ("ringrift-match gtp --size 9 -- gnugo", None, 400),
            ("ringrift-match gtp -- gnugo", Some(400), 400),
            ("./hex --size 19", None, 400),
        ] {
            let runner = Some(GameRunner {
                argv: command.split(' ').map(Into::into).collect(),
                openings: 1,
            });
            assert_eq!(
                Play { runner, plies_max, ..Play::default() }.game_length(),
                expected,
                "{command}"
            );
        }
    }
}
