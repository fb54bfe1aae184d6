//! Schedules and openings.

use std::collections::BTreeSet;

use ringrift_core::run::opening::quiet;
use ringrift_match::chess::Game;
use ringrift_match::opening;
use ringrift_ratings::schedule;
use ringrift_stats::chance::Chance;
use serde_json::{Value, json};

use crate::input::{expect_only, field};

pub(crate) fn of(kind: &str, input: &Value) -> Option<Value> {
    Some(match kind {
        "schedule_round_robin" => {
            let rounds = schedule::circle_rounds(field(input, "players"));
            json!({ "pairs": rounds.iter().flatten().count(), "rounds": rounds })
        }
        "schedule_gauntlet" => {
            let each = field::<u64>(input, "rounds") * field::<u64>(input, "games_per_round");
            let games = |meet| {
                schedule::gauntlet(field(input, "players"), field(input, "seeds"), meet).unwrap()
                    * each
            };
            json!({ "games_seeds_meet": games(true), "games_seeds_do_not_meet": games(false) })
        }
        "selection_schedule" => {
            expect_only(input, "method", "sequential halving");
            json!({ "rounds": schedule::halving(field(input, "candidates"), field(input, "pairs")) })
        }
        "distinct_openings" => {
            openings(field(input, "seed"), field(input, "opening_plies"), field(input, "pairs"))
        }
        _ => return None,
    })
}

/// These cases count the positions that random moves lead to, which is why RingRift does not open with random moves. Its own
/// openings must all differ, as far as it has any.
fn openings(seed: u64, plies: u16, pairs: u32) -> Value {
    let allowed = pairs.min(u32::try_from(quiet::available(plies)).unwrap_or(u32::MAX));
    let own: BTreeSet<String> =
        (0..allowed).map(|index| opening::draw(seed, index, plies).unwrap().position()).collect();
    assert_eq!(own.len(), allowed as usize);
    let random = |index: u32| {
        let mut chance = Chance::of_part(seed, index.into());
        (0..64).find_map(|_| random_moves(&mut chance, plies)).unwrap().position()
    };
    json!({ "distinct_positions": (0..pairs).map(random).collect::<BTreeSet<_>>().len() })
}

/// `None` if the moves end the game.
fn random_moves(chance: &mut Chance, plies: u16) -> Option<Game> {
    let mut game = Game::default();
    for _ in 0..plies {
        let moves = game.legal_moves();
        let drawn =
            usize::try_from((u128::from(chance.bits()) * moves.len() as u128) >> 64).unwrap();
        game.play(&moves[drawn]).unwrap();
        if game.ending().is_some() {
            return None;
        }
    }
    Some(game)
}
