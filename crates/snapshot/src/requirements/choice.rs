//! The parts of a project that a run installs: `uv run --extra cu ...`, or the setup `ringrift-env --extra cu`.

use ringrift_spec::program::workspace::SETUP_FROM_FILES;

/// The options of `uv run` that choose packages. The installer takes the same ones.
const CHOOSING: [&str; 12] = [
    "--extra",
    "--all-extras",
    "--no-extra",
    "--group",
    "--all-groups",
    "--no-group",
    "--only-group",
    "--no-default-groups",
    "--no-dev",
    "--only-dev",
    "--package",
    "--all-packages",
];
/// The options of uv that take a value, which must not be mistaken for the command.
const WITH_VALUE: &str = "--extra --no-extra --group --no-group --only-group --package --no-editable-package \
    --env-file -w --with --with-editable --with-requirements --python-platform --index --default-index -i --index-url \
    --extra-index-url -f --find-links --index-strategy --keyring-provider -P --upgrade-package --upgrade-group \
    --resolution --prerelease --prerelease-package --fork-strategy --exclude-newer --exclude-newer-package \
    --no-sources-package --reinstall-package --link-mode -C --config-setting --config-settings-package \
    --no-build-isolation-package --no-build-package --no-binary-package --cache-dir -p --python --color \
    --tls-ca-store --allow-insecure-host --directory --project --config-file --refresh-package";

/// How a node builds an environment from the files of a project.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Choice {
    /// Whether files count that do not by default, such as `environment.yml`.
    pub follows_all: bool,
    /// Options such as `--extra=cu`.
    pub options: Vec<String>,
}

impl Choice {
    /// That of a run with this setup and command; `None` if the setup is a command of the user's.
    #[must_use]
    pub fn of(setup: Option<&str>, argv: &[String]) -> Option<Self> {
        let mut options = Vec::new();
        if let Some(setup) = setup {
            let mut words = setup.split_whitespace();
            if words.next() != Some(SETUP_FROM_FILES) {
                return None;
            }
            options.extend(words.map(str::to_owned));
        }
        options.extend(chosen_by(argv));
        Some(Self { follows_all: setup.is_some(), options })
    }
}

/// The options with which a command chooses packages.
#[must_use]
pub fn chosen_by(argv: &[String]) -> Vec<String> {
    let mut options = options_of_uv_run(argv);
    if options.iter().any(|option| option == "--no-project" || names_other_project(option)) {
        return Vec::new();
    }
    options.retain(|option| CHOOSING.contains(&option.split('=').next().unwrap_or(option)));
    options
}

/// Whether an option of `uv run` leads away from the uploaded directory.
#[must_use]
pub fn names_other_project(option: &str) -> bool {
    let directory = option.strip_prefix("--project=").or(option.strip_prefix("--directory="));
    directory.is_some_and(|directory| directory.trim_end_matches('/') != ".")
}

/// All options of a command `uv run`, each as one word. Empty for any other command.
#[must_use]
pub fn options_of_uv_run(argv: &[String]) -> Vec<String> {
    let mut words = argv.iter().map(String::as_str);
    if words.next().and_then(|program| program.rsplit('/').next()) != Some("uv") {
        return Vec::new();
    }
    let mut options = Vec::new();
    let mut is_run = false;
    while let Some(word) = words.next() {
        if word == "run" && !is_run {
            is_run = true;
        } else if word == "--" || !word.starts_with('-') {
            break;
        } else if WITH_VALUE.split(' ').any(|option| option == word) {
            options.push(format!("{word}={}", words.next().unwrap_or_default()));
        } else {
            options.push(word.to_owned());
        }
    }
    if is_run { options } else { Vec::new() }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn options(setup: Option<&str>, command: &str) -> Option<String> {
        let argv = Vec::from_iter(command.split(' ').map(str::to_owned));
        Choice::of(setup, &argv).map(|choice| choice.options.join(" "))
    }

    #[test]
    fn only_the_options_of_uv_itself_choose() {
        for (command, expected) in [
            ("uv run --extra cu python a.py --extra x", "--extra=cu"),
            ("/bin/uv -q run -p 3.12 --with rich --group=a --no-dev -m a", "--group=a --no-dev"),
            ("uv run --locked -- --extra cu", ""),
            ("uv run --refresh-package a --project . --extra cu a.py", "--extra=cu"),
            ("uv run --project sub --extra cu a.py", ""),
            ("uv run run --extra cu", ""),
            ("uv sync --extra cu", ""),
            ("python run --extra cu", ""),
        ] {
            assert_eq!(options(None, command).as_deref(), Some(expected), "{command}");
        }
    }

    #[test]
    fn a_setup_chooses_too_unless_it_is_a_command() {
        let both = options(Some("ringrift-env --extra cu"), "uv run --no-dev a.py");
        assert_eq!(both.as_deref(), Some("--extra cu --no-dev"));
        assert_eq!(options(Some("ringrift-environment"), "uv run --no-dev a.py"), None);
    }
}
