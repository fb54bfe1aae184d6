//! The version, format and commit by which builds of the programs are told apart.

use std::fmt;
use std::sync::OnceLock;

use ringrift_spec::format::FORMAT;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The version of all programs.
pub const VERSION: &str = env!("CARGO_PKG_VERSION");
/// Commits are compared as text, so all get the same length.
const COMMIT_DIGITS: usize = 8;

static COMMIT: OnceLock<String> = OnceLock::new();

/// Records the commit that this program was built from, which is `option_env!("RINGRIFT_COMMIT")`.
///
/// Each `main` does this first. If a library read the variable, each commit would rebuild all crates above it.
pub fn set_commit(commit: Option<&str>) {
    if let Some(commit) = commit
        && !commit.is_empty()
    {
        COMMIT.get_or_init(|| abbreviated(commit));
    }
}

/// Shortens the hash, and keeps a suffix such as `-dirty`.
fn abbreviated(commit: &str) -> String {
    let suffix = commit.trim_start_matches(|letter: char| letter.is_ascii_hexdigit());
    let digits = commit.len() - suffix.len();
    format!("{}{suffix}", &commit[..digits.min(COMMIT_DIGITS)])
}

/// The build of a program.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
pub struct ProgramBuild {
    /// Its version, such as `0.2.0`.
    pub version: String,
    /// The newest storage format that it can use. Null if it has not reported one.
    pub format: Option<u16>,
    /// The commit that it was built from, with `-dirty` if files differed from it. Null if the build did not know it.
    pub commit: Option<String>,
}

impl ProgramBuild {
    /// The build of this program.
    #[must_use]
    pub fn current() -> Self {
        Self { version: VERSION.to_owned(), format: Some(FORMAT), commit: COMMIT.get().cloned() }
    }

    /// The build that another program has reported. Those of version 0.1.0 report only their `version`.
    #[must_use]
    pub fn reported(build: Option<&Self>, version: &str) -> Self {
        match build {
            Some(build) => build.clone(),
            None => Self { version: version.to_owned(), format: None, commit: None },
        }
    }

    /// Whether the builds are known to differ. An unknown format or commit may be the same as any other.
    #[must_use]
    pub fn differs_from(&self, other: &Self) -> bool {
        self.version != other.version
            || are_known_and_differ(&self.format, &other.format)
            || are_known_and_differ(&self.commit, &other.commit)
    }
}

fn are_known_and_differ<T: PartialEq>(one: &Option<T>, other: &Option<T>) -> bool {
    one.is_some() && other.is_some() && one != other
}

/// For example `0.2.0 (format 11, commit 1a2b3c4d)`. Scripts take the first word for the version.
impl fmt::Display for ProgramBuild {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { version, format, commit } = self;
        match (format, commit) {
            (Some(format), Some(commit)) => {
                write!(out, "{version} (format {format}, commit {commit})")
            }
            (Some(format), None) => write!(out, "{version} (format {format})"),
            (None, _) => write!(out, "{version}"),
        }
    }
}

/// The text after a program's name in the output of `--version`.
#[must_use]
pub fn text() -> String {
    ProgramBuild::current().to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn build(format: u16, commit: Option<&str>) -> ProgramBuild {
        ProgramBuild {
            version: "0.2.0".to_owned(),
            format: Some(format),
            commit: commit.map(str::to_owned),
        }
    }

    #[test]
    fn a_build_shows_what_is_known_of_it() {
        assert_eq!(build(11, Some("1a2b3c4d")).to_string(), "0.2.0 (format 11, commit 1a2b3c4d)");
        assert_eq!(build(11, None).to_string(), "0.2.0 (format 11)");
        assert_eq!(ProgramBuild::reported(None, "0.1.0").to_string(), "0.1.0");
    }

    #[test]
    fn a_commit_has_eight_digits_however_it_was_given() {
        assert_eq!(abbreviated("56ee2c205a5857727c595b79648e772659501475"), "56ee2c20");
        assert_eq!(abbreviated("56ee2c205-dirty"), "56ee2c20-dirty");
        assert_eq!(abbreviated("v0.2.0"), "v0.2.0");
    }

    #[test]
    fn builds_differ_by_version_format_or_known_commits() {
        let own = build(11, Some("aaaa"));
        assert!(own.differs_from(&build(11, Some("bbbb"))));
        assert!(own.differs_from(&build(12, None)));
        assert!(own.differs_from(&ProgramBuild::reported(None, "0.1.0")));
        assert!(!own.differs_from(&build(11, None)));
        assert!(!own.differs_from(&ProgramBuild::reported(None, "0.2.0")));
        assert!(!own.differs_from(&own));
    }
}
