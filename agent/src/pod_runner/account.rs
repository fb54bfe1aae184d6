//! A name and a home directory for the user of a pod.
//!
//! Few images know that user, so container runtimes set `HOME=/` and no name. PyTorch's optimizers fail without a name, and
//! many libraries write to `~/.cache`.

use std::collections::BTreeMap;
use std::path::Path;
use std::{fs, io};

use rustix::fs::{Access, access};

const DEFAULT_NAME: &str = "ringrift";
const NAME_VARIABLES: [&str; 2] = ["USER", "LOGNAME"];

/// Sets `USER`, `LOGNAME` and `HOME`, unless the image or the pool has usable values.
pub(super) fn complete(
    environment: &mut BTreeMap<String, String>,
    data_dir: &Path,
) -> io::Result<()> {
    let passwd = fs::read_to_string("/etc/passwd").unwrap_or_default();
    set_name(environment, name_in(&passwd, rustix::process::geteuid().as_raw()));
    set_home(environment, &std::path::absolute(data_dir.join("home"))?)
}

fn name_in(passwd: &str, uid: u32) -> Option<&str> {
    passwd.lines().find_map(|line| {
        let mut fields = line.split(':');
        let name = fields.next()?;
        let uid_field = fields.nth(1)?;
        if uid_field.parse() == Ok(uid) { Some(name) } else { None }
    })
}

fn set_name(environment: &mut BTreeMap<String, String>, of_image: Option<&str>) {
    environment
        .retain(|name, value| !(NAME_VARIABLES.contains(&name.as_str()) && value.is_empty()));
    let given = NAME_VARIABLES.iter().find_map(|variable| environment.get(*variable));
    let name = given.map(String::as_str).or(of_image).unwrap_or(DEFAULT_NAME).to_owned();
    for variable in NAME_VARIABLES {
        environment.entry(variable.to_owned()).or_insert_with(|| name.clone());
    }
}

fn set_home(environment: &mut BTreeMap<String, String>, fallback: &Path) -> io::Result<()> {
    let given = environment.get("HOME").map(Path::new);
    if let Some(home) = given.filter(|home| home.is_absolute() && home.parent().is_some()) {
        if fs::create_dir_all(home).is_ok() && access(home, Access::WRITE_OK).is_ok() {
            return Ok(());
        }
        // Python must still find what `pip install --user` has put into the image.
        let packages = home.join(".local");
        if packages.is_dir() {
            environment
                .entry("PYTHONUSERBASE".to_owned())
                .or_insert(packages.display().to_string());
        }
    }
    environment.insert("HOME".to_owned(), fallback.display().to_string());
    fs::create_dir_all(fallback)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_name_comes_from_the_pool_or_the_image_or_is_the_default() {
        let passwd = "root:x:0:1000::/root:/bin/sh\n\nanna:x:1000:0::/home/anna:/bin/sh\n";
        for (given, uid, name) in [("ben", 1_000, "ben"), ("", 1_000, "anna"), ("", 7, "ringrift")]
        {
            let mut environment = BTreeMap::from([("USER".to_owned(), given.to_owned())]);
            set_name(&mut environment, name_in(passwd, uid));
            assert_eq!(NAME_VARIABLES.map(|it| environment[it].as_str()), [name; 2]);
        }
    }

    #[test]
    fn only_an_unusable_home_is_replaced() {
        let directory = tempfile::tempdir().unwrap();
        let own = directory.path().join("own");
        let fallback = directory.path().join("home");
        let unusable = ["/", "", "relative", "/dev/null/home"].map(|home| (home, &fallback));
        for (given, expected) in unusable.into_iter().chain([(own.to_str().unwrap(), &own)]) {
            let mut environment = BTreeMap::from([("HOME".to_owned(), given.to_owned())]);
            set_home(&mut environment, &fallback).unwrap();
            assert_eq!(environment["HOME"], expected.to_str().unwrap(), "{given}");
            assert!(expected.is_dir());
        }
    }
}
