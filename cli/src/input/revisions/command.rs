//! Makes the command of a contestant use its own copy of the project.

use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use ringrift_core::run::pins::IN_DIRECTORY;
use ringrift_wire::pair::Contestant;

use crate::output;
use crate::project::is_inside;

/// These find their code in the working directory, also without a path: `python3 -m engine`.
const INTERPRETERS: [&str; 17] = [
    "bash", "cargo", "dotnet", "go", "java", "julia", "lua", "make", "node", "npm", "perl",
    "poetry", "pypy", "python", "ruby", "sh", "uv",
];

pub(super) struct Tree<'a> {
    pub(super) project: &'a Path,
    /// The copy, before its setup.
    pub(super) export: PathBuf,
    pub(super) setup: Option<&'a str>,
}

impl Tree<'_> {
    /// Turns absolute paths into the project into paths in the copy.
    pub(super) fn redirect(&self, contestant: &mut Contestant) {
        let (prefix, words) = split(&mut contestant.argv);
        if let [_, _, directory] = prefix {
            self.redirect_path(directory, "");
        }
        let directory = Path::new(prefix.last().map_or("", String::as_str));
        if !is_inside(directory) {
            return;
        }
        let up = "../".repeat(directory.iter().filter(|it| *it != ".").count());
        words.iter_mut().for_each(|word| self.redirect_path(word, &up));
        contestant.options.values_mut().for_each(|value| self.redirect_path(value, &up));
        if let Some(program) = words
            .first_mut()
            .filter(|it| !it.contains('/') && is_program(&self.export.join(directory).join(it)))
        {
            program.insert_str(0, "./");
        }
    }

    /// An ignored file that is no program, such as a large net, stays where it is.
    fn redirect_path(&self, word: &mut String, up: &str) {
        let start = if word.starts_with('-') { word.find('=').map_or(0, |at| at + 1) } else { 0 };
        let path = Path::new(&word[start..]);
        let is_project =
            |it: &&Path| it.is_absolute() && it.canonicalize().is_ok_and(|it| it == self.project);
        let Some(below) =
            path.ancestors().find(is_project).and_then(|it| path.strip_prefix(it).ok())
        else {
            return;
        };
        let is_built =
            self.setup.is_some() && !is_interpreter(word) && (is_program(path) || !path.exists());
        if is_inside(below) && (is_built || self.export.join(below).exists()) {
            *word = format!("{}./{up}{}", &word[..start], below.display());
        }
    }

    /// Refuses a command that would run the same for any revision.
    pub(super) fn check(&self, contestant: &mut Contestant, revision: &str) -> Result<(), String> {
        let name = &contestant.name;
        let (prefix, words) = split(&mut contestant.argv);
        let directory = Path::new(prefix.last().map_or("", String::as_str));
        let Some((program, arguments)) = words.split_first() else { return Ok(()) };
        let stays = |word: &&str| {
            !word.is_empty() && !word.starts_with('-') && is_inside(&directory.join(word))
        };
        if program.contains('/') && stays(&program.as_str()) {
            return Ok(());
        }
        let mut operands =
            words.iter().skip_while(|it| !is_interpreter(it)).skip(1).map(String::as_str);
        if let Some(code) = operands.find(|it| !it.starts_with('-')).filter(stays) {
            let module = code.replace('.', "/");
            if ![code, &module, &format!("{module}.py")]
                .iter()
                .any(|it| self.export.join(directory).join(it).exists())
            {
                output::note(&format!(
                    "warning: {revision} has no file {code}; make sure that {program} takes the code of {name} from its working directory"
                ));
            }
            return Ok(());
        }
        let values = arguments.iter().filter_map(|it| it.rsplit('=').next());
        let mut values =
            values.chain(contestant.options.iter().map(|(_, it)| it.as_str())).filter(stays);
        let may_be_built = |word: &str| {
            self.setup.is_some() && word.contains(['/', '.']) && word.parse::<f64>().is_err()
        };
        let file = values.find(|it| may_be_built(it) || self.export.join(directory).join(it).exists()).ok_or_else(|| {
            format!("{name} would run {program}, which is outside {revision}. Name the program by its path in the project, such as ./engine; a wrapper needs that path as an argument")
        })?;
        output::note(&format!("{name} runs {program} from outside {revision}, with its {file}"));
        Ok(())
    }
}

/// The words that choose a directory, and the others.
fn split(argv: &mut [String]) -> (&mut [String], &mut [String]) {
    let has_directory = argv.len() > 2 && argv[..2] == IN_DIRECTORY;
    argv.split_at_mut(if has_directory { 3 } else { 0 })
}

fn is_program(path: &Path) -> bool {
    path.metadata().is_ok_and(|it| it.is_file() && it.mode() & 0o100 != 0)
}

fn is_interpreter(word: &str) -> bool {
    let name = word.rsplit('/').next().unwrap_or(word);
    INTERPRETERS.contains(&name.trim_end_matches(|it: char| it.is_ascii_digit() || it == '.'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_runs_inside_its_revision_or_is_refused() {
        let root = tempfile::tempdir().unwrap();
        let project = root.path().canonicalize().unwrap();
        let export = root.path().join("export");
        std::fs::create_dir_all(export.join("src")).unwrap();
        for file in ["net", "large", "export/net"] {
            std::fs::write(project.join(file), "").unwrap();
        }
        let tree = Tree { project: &project, export, setup: Some("make") };
        let at = project.to_str().unwrap();
        for (typed, expected) in [
            ("PWD/engine --net=PWD/net PWD/large", Some("./engine --net=./net PWD/large")),
            ("env -C PWD/src ./engine PWD/net", Some("env -C ./src ./engine ./../net")),
            ("PWD/.venv/bin/python -m engine", Some("PWD/.venv/bin/python -m engine")),
            ("/opt/wrapper -c 0 ./engine", Some("/opt/wrapper -c 0 ./engine")),
            ("lc0 --weights=net", Some("lc0 --weights=net")),
            ("myengine uci 0.5", None),
            ("nice myengine", None),
            ("../other/engine", None),
            ("env -C /opt ./engine", None),
            ("python3 /opt/engine.py uci", None),
        ] {
            let argv = Vec::from_iter(typed.split(' ').map(|it| it.replace("PWD", at)));
            let fields =
                serde_json::json!({ "name": "old", "argv": argv, "limit": { "nodes": 1 } });
            let mut contestant: Contestant = serde_json::from_value(fields).unwrap();
            tree.redirect(&mut contestant);
            let found = tree
                .check(&mut contestant, "main")
                .ok()
                .map(|()| contestant.argv.join(" ").replace(at, "PWD"));
            assert_eq!(found.as_deref(), expected, "{typed}");
        }
    }
}
