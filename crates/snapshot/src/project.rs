//! Selects the files of a project as git does, and knows why it leaves the others out.
//!
//! `.ringriftignore` decides first. Then a tracked file goes, and for any other the rules of git apply.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::{fmt, fs, io};

use ignore::Match;
use ignore::gitignore::{Gitignore, GitignoreBuilder, gitconfig_excludes_path};

use crate::manifest::check_count;
use crate::{at, git};

const OWN_RULES: &str = ".ringriftignore";

/// Why a path is not uploaded.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Exclusion {
    /// `.git` or `__pycache__`.
    Local,
    /// A virtual or conda environment.
    Environment,
    /// A socket, pipe or device.
    Special,
    /// A line of an ignore file.
    Rule {
        /// The file.
        file: PathBuf,
        /// The line.
        pattern: String,
        /// Whether the file is the user's, and not the project's.
        is_global: bool,
    },
}

impl fmt::Display for Exclusion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Local => f.write_str("never uploaded"),
            Self::Environment => f.write_str("a Python environment"),
            Self::Special => f.write_str("a socket, pipe or device"),
            Self::Rule { file, pattern, is_global: _ } => {
                write!(f, "`{pattern}` in {}", file.display())
            }
        }
    }
}

/// The entries of a project, by their relative paths.
#[derive(Debug, Default)]
pub struct Listing {
    /// Sorted, so a directory comes directly before its contents.
    pub taken: Vec<PathBuf>,
    /// A directory stands for its contents.
    pub excluded: Vec<(PathBuf, Exclusion)>,
    /// Whether it takes a file that git does not track.
    pub has_untracked: bool,
    /// Why git has not listed the tracked files of a repository.
    pub git_error: Option<String>,
}

/// The rules that apply in a directory. Later ones override earlier ones.
#[derive(Clone, Default)]
struct Rules {
    own: Vec<Rc<Gitignore>>,
    of_git: Vec<Rc<Gitignore>>,
    global: Option<Rc<Gitignore>>,
    /// Git ignores the directory itself, but tracks files in it.
    inherited: Option<Exclusion>,
}

struct Walker<'a> {
    root: &'a Path,
    follows_git: bool,
    /// With their directories.
    tracked: BTreeSet<PathBuf>,
    listing: Listing,
}

impl Listing {
    /// Lists a project by its canonical path.
    ///
    /// # Errors
    /// A directory or an ignore file cannot be read, or there are too many entries.
    pub fn of(root: &Path, follows_git: bool) -> io::Result<Self> {
        let mut walker =
            Walker { root, follows_git, tracked: BTreeSet::new(), listing: Self::default() };
        let mut rules = Rules::default();
        if follows_git && let Some(top) = git::top_of(root) {
            walker.enter_repository(top, root, &mut rules)?;
            for above in Vec::from_iter(root.ancestors().skip(1)).into_iter().rev() {
                rules.read_in(above, above.starts_with(top))?;
            }
        }
        walker.walk(root, rules)?;
        Ok(walker.listing)
    }

    /// Whether it takes this path.
    #[must_use]
    pub fn has(&self, path: impl AsRef<Path>) -> bool {
        self.taken.binary_search_by(|it| it.as_path().cmp(path.as_ref())).is_ok()
    }
}

impl Walker<'_> {
    fn walk(&mut self, directory: &Path, mut rules: Rules) -> io::Result<()> {
        if self.follows_git && directory != self.root && directory.join(".git").exists() {
            self.enter_repository(directory, directory, &mut rules)?;
        }
        rules.read_in(directory, self.follows_git)?;
        let mut entries = fs::read_dir(directory)
            .and_then(Iterator::collect::<io::Result<Vec<_>>>)
            .map_err(at(directory))?;
        entries.sort_by_cached_key(fs::DirEntry::file_name);
        for entry in entries {
            let path = entry.path();
            let kind = entry.file_type()?;
            let relative = path.strip_prefix(self.root).map_err(io::Error::other)?.to_owned();
            let is_tracked = self.tracked.contains(&path);
            match rules.judge(&path, kind, is_tracked) {
                Err(cause) => self.listing.excluded.push((relative, cause)),
                Ok(inherited) => {
                    check_count(self.listing.taken.len() + 1, &relative)?;
                    self.listing.taken.push(relative);
                    self.listing.has_untracked |= !is_tracked && !kind.is_dir();
                    if kind.is_dir() {
                        self.walk(&path, Rules { inherited, ..rules.clone() })?;
                    }
                }
            }
        }
        Ok(())
    }

    fn enter_repository(
        &mut self,
        top: &Path,
        directory: &Path,
        rules: &mut Rules,
    ) -> io::Result<()> {
        match git::tracked_files(directory) {
            Ok(files) => {
                for file in files {
                    let _known = file.ancestors().find(|it| !self.tracked.insert(it.to_path_buf()));
                }
            }
            Err(error) => self.listing.git_error = Some(error),
        }
        // The rules of a repository end at another one.
        if top.parent().and_then(git::top_of).is_some() {
            rules.of_git = Vec::new();
            rules.inherited = None;
        }
        let ask = |arguments: &[&str]| git::text(top, arguments).ok().map(|it| top.join(it));
        let exclude = ask(&["rev-parse", "--git-path", "info/exclude"])
            .unwrap_or_else(|| top.join(".git/info/exclude"));
        rules.of_git.extend(read_rules(top, &exclude)?);
        let global =
            ask(&["config", "--path", "core.excludesFile"]).or_else(gitconfig_excludes_path);
        rules.global = global.map_or(Ok(None), |file| read_rules(top, &file))?;
        Ok(())
    }
}

impl Rules {
    fn read_in(&mut self, directory: &Path, follows_git: bool) -> io::Result<()> {
        self.own.extend(read_rules(directory, &directory.join(OWN_RULES))?);
        if follows_git {
            self.of_git.extend(read_rules(directory, &directory.join(".gitignore"))?);
        }
        Ok(())
    }

    /// An entry that goes only because it is tracked comes with the rule that ignores it.
    fn judge(
        &self,
        path: &Path,
        kind: fs::FileType,
        is_tracked: bool,
    ) -> Result<Option<Exclusion>, Exclusion> {
        if path.ends_with(".git") || path.ends_with("__pycache__") {
            return Err(Exclusion::Local);
        } else if !(kind.is_file() || kind.is_dir() || kind.is_symlink()) {
            return Err(Exclusion::Special);
        } else if !kind.is_file()
            && ["pyvenv.cfg", "conda-meta"].iter().any(|it| path.join(it).exists())
        {
            // Environments can have any name.
            return Err(Exclusion::Environment);
        }
        let ask = |files: &[Rc<Gitignore>], is_global| {
            let found = files
                .iter()
                .rev()
                .map(|it| it.matched(path, kind.is_dir()))
                .find(|it| !it.is_none());
            found.unwrap_or(Match::None).map(|glob| Exclusion::Rule {
                file: glob.from().map(Path::to_owned).unwrap_or_default(),
                pattern: glob.original().to_owned(),
                is_global,
            })
        };
        let of_git = match (ask(&self.own, false), &self.inherited) {
            (Match::Ignore(rule), _) => return Err(rule),
            (Match::Whitelist(_), _) => return Ok(None),
            (Match::None, Some(rule)) => Match::Ignore(rule.clone()),
            (Match::None, None) => ask(&self.of_git, false).or(ask(self.global.as_slice(), true)),
        };
        match of_git {
            Match::Ignore(rule) if is_tracked => Ok(Some(rule)),
            Match::Ignore(rule) => Err(rule),
            Match::Whitelist(_) | Match::None => Ok(None),
        }
    }
}

/// Refuses a rule that is not UTF-8, since the files that it excludes would be uploaded.
fn read_rules(base: &Path, file: &Path) -> io::Result<Option<Rc<Gitignore>>> {
    if !file.is_file() {
        return Ok(None);
    }
    let bytes = fs::read(file).map_err(at(file))?;
    let mut rules = GitignoreBuilder::new(base);
    let lines =
        bytes.strip_prefix("\u{feff}".as_bytes()).unwrap_or(&bytes).split(|byte| *byte == b'\n');
    for (number, line) in
        (1_usize..).zip(lines).filter(|(_, line)| !line.starts_with(b"#") || line.contains(&0))
    {
        let text = str::from_utf8(line).ok().filter(|it| !it.contains('\0')).ok_or_else(|| {
            io::Error::other(format!(
                "line {number} of {} is not UTF-8; save the file as UTF-8",
                file.display()
            ))
        })?;
        let _git_skips_malformed_ones_too =
            rules.add_line(Some(file.to_owned()), text.trim_end_matches('\r'));
    }
    Ok(Some(Rc::new(rules.build().map_err(io::Error::other)?)))
}
