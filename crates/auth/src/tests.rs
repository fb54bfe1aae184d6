use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use ringrift_trust::Secrets;
use tempfile::TempDir;

use super::*;

const NAMES: [&str; 1] = ["127.0.0.1"];

fn start(source: &SecretSource, data_dir: &Path) -> Result<Authenticator, SecretFileError> {
    Authenticator::start(source, data_dir, &NAMES.map(str::to_owned), Clock::start())
}

fn found(default: Option<&Path>, makes: bool) -> SecretSource {
    SecretSource::Found { default: default.map(Path::to_owned), makes }
}

#[test]
fn the_first_start_makes_a_secret_that_only_its_user_reads() {
    let directory = TempDir::new().unwrap();
    let first = start(&found(None, true), directory.path()).unwrap();
    let file = directory.path().join("token");
    assert_eq!(fs::metadata(&file).unwrap().permissions().mode() & 0o777, 0o600);
    let text = fs::read_to_string(file).unwrap();
    assert_eq!(text.trim().len(), 64);
    assert!(first.lets_in(Some(text.trim().as_bytes())));
    assert!(!first.lets_in(Some(b"guess")) && !first.lets_in(None));

    let again = start(&found(None, false), directory.path()).unwrap();
    assert_eq!(again.trust().secrets(), first.trust().secrets());
    let other = TempDir::new().unwrap();
    let second = start(&found(Some(directory.path()), false), other.path()).unwrap();
    assert_eq!(second.trust().secrets(), first.trust().secrets(), "further agents of the user");
}

#[test]
fn who_joins_needs_the_secret_of_the_others() {
    let own = TempDir::new().unwrap();
    let default = TempDir::new().unwrap();
    let refused = start(&found(Some(default.path()), false), own.path()).unwrap_err();
    assert!(refused.to_string().contains("--token-file"), "{refused}");
    assert!(!own.path().join("token").exists());
}

/// A new secret would cut the agent off from the others, which keep the old one.
#[test]
fn an_agent_that_has_lost_its_secret_makes_none() {
    let directory = TempDir::new().unwrap();
    fs::create_dir(directory.path().join("raft")).unwrap();
    let refused = start(&found(None, true), directory.path()).unwrap_err().to_string();
    assert!(refused.contains("token-file") && refused.contains("openssl"), "{refused}");
    fs::write(directory.path().join("token"), "found-again").unwrap();
    start(&found(None, true), directory.path()).unwrap();
}

#[test]
fn without_a_secret_everybody_is_let_in() {
    let directory = TempDir::new().unwrap();
    let authenticator = start(&SecretSource::Public, directory.path()).unwrap();
    assert!(authenticator.lets_in(None) && authenticator.lets_in(Some(b"any")));
}

#[tokio::test(start_paused = true)]
async fn a_changed_file_is_read_again_and_a_bad_one_changes_nothing() {
    let directory = TempDir::new().unwrap();
    let file = directory.path().join("secret");
    fs::write(&file, "old").unwrap();
    let authenticator = start(&SecretSource::File(file.clone()), directory.path()).unwrap();
    let kept = authenticator.clone();
    let data_dir = directory.path().to_owned();
    let keeping = tokio::spawn(async move { kept.keep(&data_dir).await });
    let opened = authenticator.withdrawal();
    for (content, holds) in [("new\nold", "new\nold"), ("", "new\nold"), ("new", "new")] {
        fs::write(&file, content).unwrap();
        tokio::time::sleep(REREAD_INTERVAL * 2).await;
        assert_eq!(authenticator.trust().secrets(), Secrets::parse(holds).unwrap(), "{content:?}");
        assert_eq!(opened.is_cancelled(), content == "new", "{content:?}");
    }
    assert!(!authenticator.withdrawal().is_cancelled(), "for connections that begin now");
    keeping.abort();
}

#[test]
fn peers_with_another_secret_are_named_and_bounded() {
    let directory = TempDir::new().unwrap();
    let authenticator = start(&SecretSource::Public, directory.path()).unwrap();
    assert_eq!(authenticator.notice(), None);
    for last in 0..100 {
        authenticator.turn_away([10, 0, 0, last].into(), Port::Raft);
    }
    let notice = authenticator.notice().unwrap();
    assert!(notice.contains("10.0.0.0 (raft)"), "{notice}");
    assert_eq!(notice.matches("(raft)").count(), TURNED_AWAY_MAX);
}
