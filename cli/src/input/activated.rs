//! An activated virtual environment: its programs are what a person means who types `python`.

use std::collections::BTreeMap;

use clap::Args;

/// The variables that an activated environment of Python or Conda sets.
#[derive(Debug, Default, Args)]
pub(crate) struct Activated {
    #[arg(long, env = "VIRTUAL_ENV", hide = true)]
    virtual_env: Option<String>,
    #[arg(long, env = "CONDA_PREFIX", hide = true)]
    conda_prefix: Option<String>,
    #[arg(long, env = "PATH", hide = true)]
    search_path: Option<String>,
}

impl Activated {
    /// Passes the environment on to a command, unless its variables are given. Without an activated environment, the
    /// command gets the `PATH` of its node.
    pub(crate) fn pass_on(&self, variables: &mut BTreeMap<String, String>) {
        let path = if self.is_active() { self.search_path.as_ref() } else { None };
        for (name, value) in self.directories().chain(path.map(|path| ("PATH", path))) {
            variables.entry(name.to_owned()).or_insert_with(|| value.clone());
        }
    }

    pub(crate) fn is_active(&self) -> bool {
        self.directories().next().is_some()
    }

    fn directories(&self) -> impl Iterator<Item = (&'static str, &String)> {
        [("VIRTUAL_ENV", &self.virtual_env), ("CONDA_PREFIX", &self.conda_prefix)]
            .into_iter()
            .filter_map(|(name, it)| Some((name, it.as_ref().filter(|it| !it.is_empty())?)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_activated_environment_is_passed_on_and_flags_go_before_it() {
        let passed = |virtual_env: Option<&str>, given: &[(&str, &str)]| {
            let mut variables: BTreeMap<String, String> =
                given.iter().map(|(name, value)| ((*name).into(), (*value).into())).collect();
            let search_path = Some("/venv/bin:/bin".to_owned());
            Activated {
                virtual_env: virtual_env.map(str::to_owned),
                conda_prefix: None,
                search_path,
            }
            .pass_on(&mut variables);
            variables.into_iter().map(|(name, value)| format!("{name}={value}")).collect::<Vec<_>>()
        };
        assert_eq!(passed(Some("/venv"), &[]), ["PATH=/venv/bin:/bin", "VIRTUAL_ENV=/venv"]);
        assert_eq!(passed(Some("/venv"), &[("PATH", "/x")]), ["PATH=/x", "VIRTUAL_ENV=/venv"]);
        assert!(passed(None, &[]).is_empty() && passed(Some(""), &[]).is_empty());
    }
}
