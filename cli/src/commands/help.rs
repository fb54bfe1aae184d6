//! The layout of `--help`: command groups, which clap lacks, and examples.

use std::fmt::Write as _;

use clap::{Command, CommandFactory as _};

use super::Args;

const GROUPS: &[(&str, &[&str])] = &[
    (
        "Run work",
        &[
            "submit", "apply", "resolve", "wait", "cancel", "retry", "suspend", "resume", "update",
            "budget", "forget",
        ],
    ),
    (
        "Inspect runs",
        &["ls", "get", "diff", "tasks", "results", "outputs", "logs", "why", "report"],
    ),
    ("Test and rate", &["gauntlet", "tournament", "fastchess", "games", "elo", "stats"]),
    ("Train and tune", &["training", "optimization", "data", "checkpoint"]),
    (
        "Monitor",
        &["status", "top", "ui", "events", "nodes", "node", "usage", "notify", "doctor", "debug"],
    ),
    (
        "Administer",
        &[
            "queues",
            "namespaces",
            "drain",
            "undrain",
            "autoscale",
            "cluster",
            "mode",
            "token",
            "ca",
        ],
    ),
    ("Set up this machine", &["login", "logout", "clusters", "completions", "man"]),
];

/// Each example appears in the help of its command and of that command's parent.
const EXAMPLES: &[&str] = &[
    "ringrift submit --wait -- echo hello",
    "ringrift submit --run-id sweep1 --grid lr=0.1,0.01 --gpus 1 -- python3 train.py --lr {lr}",
    "ringrift submit --upload . --output plots --each grid.csv -- python3 train.py {lr}",
    "ringrift submit -f job.yaml --cwd .",
    "ringrift wait sweep1",
    "ringrift cancel sweep1/13",
    "ringrift retry sweep1 --wait",
    "ringrift update sweep1 --parallelism 4 --priority 80",
    "ringrift budget sweep1 --gpu-hours 200",
    "ringrift get sweep1 --json",
    "ringrift get sweep1 --provenance",
    "ringrift diff sweep1 sweep2",
    "ringrift tasks sweep1 --failed",
    "ringrift results sweep1 --format csv",
    "ringrift outputs sweep1 ./results",
    "ringrift logs sweep1/13 --follow",
    "ringrift logs sweep1 --failed --tail 20",
    "ringrift why sweep1",
    "ringrift report patch --plot elo -o elo.svg",
    "ringrift gauntlet run --candidate new=own@nodes=2000 --baseline old=own@nodes=500",
    "ringrift gauntlet run -f gauntlet.yaml --expect promote",
    "ringrift tournament run --contestant a=own@nodes=2000 --contestant b=own@nodes=500",
    "ringrift fastchess -engine cmd=./new -engine cmd=./old -each tc=10+0.1 -rounds 100",
    "ringrift elo --file games.pgn --anchor old=1500",
    "ringrift stats test 10 40 100 60 15",
    "ringrift stats plan --elo0 0 --elo1 5",
    "ringrift training start -f training.yaml --cwd . --wait",
    "ringrift training resume hex --generations 50",
    "ringrift optimization start -f tune.yaml --cwd . --wait",
    "ringrift data put model.bin --name baseline",
    "ringrift usage --by day,submitter --since 2027-01-01 --csv",
    "ringrift doctor --node gpu-3",
    "ringrift doctor --local -- --listen 10.0.0.1:8770",
    "ringrift queues set research --weight 2 --max-running 16",
    "ringrift namespaces hand-over lab:5b1c09ae",
    "ringrift drain gpu-3 --deadline 10m --wait",
    "ringrift autoscale --max 8 --gpus 4 --start ./rent.sh --stop ./release.sh",
    "ringrift cluster backup cluster.backup",
    "ringrift login head.example.org --token-file anna.token",
    "ringrift clusters use lab",
    "ringrift token create ci --role submit --ttl 30d",
];

/// The definition of all commands, with groups and examples in the help.
pub(crate) fn command() -> Command {
    let command = Args::command().mut_subcommands(|it| with_examples(it, "ringrift "));
    let template = template(&command);
    without_empty_variables(command).help_template(template)
}

/// Templates write an empty variable for a missing value.
fn without_empty_variables(command: Command) -> Command {
    command.mut_subcommands(without_empty_variables).mut_args(|flag| {
        match flag.get_env().and_then(std::env::var_os) {
            Some(value) if value.is_empty() => flag.env(None::<&str>),
            Some(_) | None => flag,
        }
    })
}

fn with_examples(command: Command, parent: &str) -> Command {
    let path = format!("{parent}{} ", command.get_name());
    let command = command.mut_subcommands(|it| with_examples(it, &path));
    let examples: Vec<&str> = EXAMPLES.iter().copied().filter(|it| it.starts_with(&path)).collect();
    if examples.is_empty() {
        return command;
    }
    let header = *command.get_styles().get_header();
    command.after_help(format!("{header}Examples:{header:#}\n  {}", examples.join("\n  ")))
}

/// The template replaces clap's list of commands. Hiding them instead would also remove them from
/// completions and manual pages.
fn template(command: &Command) -> String {
    let header = command.get_styles().get_header();
    let literal = command.get_styles().get_literal();
    let width = command.get_subcommands().map(|it| it.get_name().len()).max().unwrap_or(0);
    let mut text = String::from("{before-help}{about-with-newline}\n{usage-heading} {usage}\n");
    for &(heading, names) in GROUPS {
        let _ = writeln!(text, "\n{header}{heading}:{header:#}");
        for &name in names {
            let about = command.find_subcommand(name).and_then(Command::get_about);
            let about = about.map(ToString::to_string).unwrap_or_default();
            let _ = writeln!(text, "  {literal}{name:width$}{literal:#}  {about}");
        }
    }
    format!("{text}\n{header}Options:{header:#}\n{{options}}{{after-help}}")
}

#[cfg(test)]
mod tests {
    use clap::Parser as _;

    use super::*;

    #[test]
    fn each_command_is_visible_and_in_exactly_one_group() {
        let command = command();
        let visible = command.get_subcommands().filter(|it| !it.is_hide_set());
        let mut names: Vec<&str> = visible.map(Command::get_name).collect();
        let mut grouped: Vec<&str> = GROUPS.iter().flat_map(|group| group.1).copied().collect();
        names.sort_unstable();
        grouped.sort_unstable();
        assert_eq!(grouped, names);
    }

    #[test]
    fn the_help_has_groups_flags_and_exit_statuses() {
        let help = command().render_help().to_string();
        for part in ["Run work:\n  submit ", "Submit a run", "--token-file", "Exit status"] {
            assert!(help.contains(part), "{part} is missing in {help}");
        }
    }

    #[test]
    fn each_example_parses_and_is_in_the_help_of_its_command() {
        for &example in EXAMPLES {
            let parsed = Args::try_parse_from(example.split(' '));
            assert!(parsed.is_ok(), "{example}: {parsed:?}");
            let words = example.split(' ').take_while(|word| !word.starts_with('-'));
            let asked = command().term_width(100).try_get_matches_from(words.chain(["--help"]));
            let help = asked.unwrap_err().to_string();
            assert!(help.contains(example), "{example} is missing in {help}");
        }
    }

    #[test]
    fn both_names_of_an_action_work() {
        for (parents, names) in [
            (&["", "training", "optimization"][..], ["suspend", "pause"]),
            (&["", "training", "optimization"][..], ["forget", "delete"]),
            (&["queues", "cluster"][..], ["remove", "rm"]),
            (&["training", "optimization"][..], ["show", "get"]),
        ] {
            for parent in parents {
                let [first, second] = names.map(|name| {
                    let line = format!("ringrift {parent} {name} hex");
                    format!("{:?}", Args::try_parse_from(line.split_whitespace()).unwrap().command)
                });
                assert_eq!(first, second);
            }
        }
    }
}
