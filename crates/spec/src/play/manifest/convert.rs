//! Converts contestants and games to and from their HTTP form.

use std::collections::BTreeMap;

use super::rules::{DrawRule, ResignRule, Variant, join_options};
use super::{Contestant, GameRunner, Limit, Play};
use crate::manifest::{Converted, ManifestError, NEEDS_KUBERNETES};
use crate::play::http::{self, rules};
use crate::program::manifest::{EnvVar, Workspace};
use crate::time::{Span, seconds};

impl Contestant {
    /// The controller has replaced `engineName` by the values of that Engine.
    pub(crate) fn into_http(self) -> Converted<http::Contestant> {
        let Self { name, engine_name, command, options, ordered_options, limit } = self;
        if engine_name.is_some() {
            return Err(ManifestError::new("engineName", NEEDS_KUBERNETES));
        }
        Ok(http::Contestant {
            name,
            argv: command.ok_or_else(|| ManifestError::missing("command"))?,
            options: join_options(options, ordered_options),
            limit: limit.into_http()?,
        })
    }
}

impl Limit {
    pub(crate) fn into_http(self) -> Converted<http::Limit> {
        let Self { nodes, depth, move_time_milliseconds, clock } = self;
        match (nodes, depth, move_time_milliseconds, clock) {
            (Some(nodes), None, None, None) => Ok(http::Limit::Nodes(nodes)),
            (None, Some(depth), None, None) => Ok(http::Limit::Depth(depth)),
            (None, None, Some(time), None) => Ok(http::Limit::MovetimeMs(time)),
            (None, None, None, Some(clock)) => http::Limit::from_time_control(&clock)
                .map_err(|problem| ManifestError::new("limit.clock", problem)),
            _ => Err(ManifestError::new(
                "limit",
                "must have exactly one of nodes, depth, moveTimeMilliseconds, clock",
            )),
        }
    }
}

impl From<http::Limit> for Limit {
    fn from(given: http::Limit) -> Self {
        let none = Self::default();
        match given {
            http::Limit::Nodes(nodes) => Self { nodes: Some(nodes), ..none },
            http::Limit::Depth(depth) => Self { depth: Some(depth), ..none },
            http::Limit::MovetimeMs(time) => Self { move_time_milliseconds: Some(time), ..none },
            http::Limit::Clock { base_ms, increment_ms, moves } => {
                let moves = if moves == 0 { String::new() } else { format!("{moves}/") };
                let base = seconds(Span(base_ms));
                let increment = seconds(Span(increment_ms));
                Self { clock: Some(format!("{moves}{base}+{increment}")), ..none }
            }
        }
    }
}

impl Play {
    pub(crate) fn into_http(self, parallelism: u32, priority: u8) -> Converted<http::Play> {
        let Self {
            seed,
            opening_plies,
            openings,
            book,
            unpinned,
            plies_max,
            reply_timeout_seconds,
            time_margin_milliseconds,
            variant,
            draw,
            resign,
            scale_nps,
            log_dialogue,
            keep_engines,
            pgn_nodes,
            bench,
            workspace: Workspace { working_dir, upload, setup, output },
            env,
            runner,
            players,
        } = self;
        let draw = draw.map(|DrawRule { move_number, move_count, score }| rules::DrawRule {
            move_number,
            move_count,
            score,
        });
        let resign = resign.map(|ResignRule { move_count, score, two_sided }| rules::ResignRule {
            move_count,
            score,
            two_sided,
        });
        let variant = match variant {
            None | Some(Variant::Standard) => rules::Variant::Standard,
            Some(Variant::Chess960) => rules::Variant::Chess960,
        };
        Ok(http::Play {
            seed,
            opening_plies,
            openings,
            book,
            unpinned,
            plies_max: Some(plies_max),
            reply_timeout_seconds,
            time_margin_ms: time_margin_milliseconds,
            rules: rules::Rules {
                variant,
                draw,
                resign,
                scale_nps,
                log_dialogue: log_dialogue.unwrap_or_default(),
                keep_engines,
                pgn_nodes: pgn_nodes.unwrap_or_default(),
            },
            bench,
            window: parallelism,
            priority,
            cwd: working_dir,
            upload,
            setup,
            output,
            env: EnvVar::into_map(env)?,
            labels: BTreeMap::new(),
            runner: runner.map(|GameRunner { command, openings }| http::GameRunner {
                argv: command,
                openings,
            }),
            players,
        }
        .normalized())
    }
}

impl From<http::Play> for Play {
    fn from(given: http::Play) -> Self {
        let plies_max = given.game_length();
        let http::Play {
            seed,
            opening_plies,
            openings,
            book,
            unpinned,
            plies_max: _,
            reply_timeout_seconds,
            time_margin_ms,
            rules:
                rules::Rules { variant, draw, resign, scale_nps, log_dialogue, keep_engines, pgn_nodes },
            bench,
            window: _,
            priority: _,
            cwd,
            upload,
            setup,
            output,
            env,
            labels: _,
            runner,
            players,
        } = given;
        Self {
            seed,
            opening_plies,
            openings,
            book,
            unpinned,
            plies_max,
            reply_timeout_seconds,
            time_margin_milliseconds: time_margin_ms,
            variant: match variant {
                rules::Variant::Standard => None,
                rules::Variant::Chess960 => Some(Variant::Chess960),
            },
            draw: draw.map(|rules::DrawRule { move_number, move_count, score }| DrawRule {
                move_number,
                move_count,
                score,
            }),
            resign: resign.map(|rules::ResignRule { move_count, score, two_sided }| ResignRule {
                move_count,
                score,
                two_sided,
            }),
            scale_nps,
            log_dialogue: log_dialogue.then_some(true),
            keep_engines,
            pgn_nodes: pgn_nodes.then_some(true),
            bench,
            workspace: Workspace { working_dir: cwd, upload, setup, output },
            env: EnvVar::from_map(env),
            runner: runner
                .map(|http::GameRunner { argv, openings }| GameRunner { command: argv, openings }),
            players,
        }
    }
}

impl Default for Play {
    fn default() -> Self {
        http::Play::default().into()
    }
}
