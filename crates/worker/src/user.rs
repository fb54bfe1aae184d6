//! The user that tasks run as, if it is not that of the agent.

use std::io;
use std::process::{Command, Stdio};

use ringrift_supervisor::TaskUser;

/// A user of this machine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OtherUser {
    /// Its name.
    pub name: String,
    /// Its home folder.
    pub home: String,
    /// Its numbers.
    pub numbers: TaskUser,
}

impl OtherUser {
    /// Looks a user up by name or number. Asks the programs of the system, which also know the users of a network.
    ///
    /// # Errors
    /// When there is no such user.
    pub fn find(name: &str) -> io::Result<Self> {
        let unknown = || io::Error::other(format!("this machine has no user {name:?}"));
        // Such as `anna:x:1000:1000:Anna,,,:/home/anna:/bin/bash`.
        let entry = printed("getent", &["passwd", name])?;
        let fields: Vec<&str> = entry.trim_end().split(':').collect();
        let [name, _, uid, gid, _, home, ..] = fields[..] else { return Err(unknown()) };
        let number = |text: &str| text.parse::<u32>().map_err(io::Error::other);
        let groups = printed("id", &["-G", name])?;
        let groups = groups.split_ascii_whitespace().map(number).collect::<io::Result<_>>()?;
        let numbers = TaskUser { uid: number(uid)?, gid: number(gid)?, groups };
        Ok(Self { name: name.to_owned(), home: home.to_owned(), numbers })
    }

    /// The variables that differ between users.
    pub(crate) fn environment(&self) -> [(String, String); 3] {
        [("HOME", &self.home), ("USER", &self.name), ("LOGNAME", &self.name)]
            .map(|(name, value)| (name.to_owned(), value.clone()))
    }
}

fn printed(program: &str, arguments: &[&str]) -> io::Result<String> {
    let mut command = Command::new(program);
    let output = command.args(arguments).stdin(Stdio::null()).stderr(Stdio::null()).output();
    let output =
        output.map_err(|error| io::Error::new(error.kind(), format!("{program}: {error}")))?;
    String::from_utf8(output.stdout).map_err(io::Error::other)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_user_is_found_by_name_and_by_number() {
        let root = OtherUser::find("root").unwrap();
        assert_eq!((root.numbers.uid, root.numbers.gid), (0, 0));
        assert!(root.numbers.groups.contains(&0) && root.home.starts_with('/'), "{root:?}");
        assert_eq!(OtherUser::find("0").unwrap(), root);
        let error = OtherUser::find("nobody-has-this-name").unwrap_err().to_string();
        assert_eq!(error, "this machine has no user \"nobody-has-this-name\"");
    }
}
