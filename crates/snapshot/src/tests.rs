use std::ffi::OsStr;
use std::fs::{self, File, Permissions};
use std::io::{self, Read, Seek as _};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, symlink};
use std::path::Path;

use ringrift_spec::time::Moment;
use tempfile::TempDir;

use crate::manifest::{self, Entry, Kind};
use crate::{Access, Patterns, Selection, Snapshot, Stamp, StoredSnapshot};

fn directory(files: &[(&str, &str)]) -> TempDir {
    let root = tempfile::tempdir().unwrap();
    for (name, text) in files {
        let path = root.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }
    root
}

fn take(root: &TempDir) -> Snapshot {
    Snapshot::take(root.path(), &Selection::All, None).unwrap()
}

fn open(mut blob: impl Read) -> io::Result<Option<StoredSnapshot>> {
    let mut file = tempfile::tempfile()?;
    io::copy(&mut blob, &mut file)?;
    file.rewind()?;
    StoredSnapshot::open(file)
}

fn unpacked(snapshot: &Snapshot) -> TempDir {
    let into = directory(&[]);
    let tree = open(snapshot.root.reader()).unwrap().unwrap();
    let part = |id| Ok(snapshot.parts.iter().find(|it| it.id == id).unwrap().reader());
    tree.unpack(into.path(), Access::Writable(None), part).unwrap();
    into
}

fn selected(root: &Path, selection: &Selection) -> String {
    let entries = selection.entries(root, None).unwrap();
    Vec::from_iter(entries.iter().map(|it| it.path().to_str().unwrap())).join(" ")
}

fn project(root: &Path) -> String {
    selected(root, &Selection::project(root).unwrap())
}

#[test]
fn a_small_directory_is_one_blob_and_comes_back_equal() {
    let root = directory(&[("a/run", "x"), ("a-b", ""), ("a.b", "y")]);
    let odd = OsStr::from_bytes(b"-\xff \n\\");
    fs::write(root.path().join(odd), "odd").unwrap();
    fs::create_dir(root.path().join("empty")).unwrap();
    fs::set_permissions(root.path().join("a/run"), Permissions::from_mode(0o700)).unwrap();
    symlink("../nowhere", root.path().join("link")).unwrap();
    let snapshot = take(&root);
    let copy = unpacked(&snapshot);
    assert_eq!((snapshot.parts.len(), take(&copy).id()), (0, snapshot.id()));
    assert_eq!(fs::read(copy.path().join(odd)).unwrap(), b"odd");
    assert_eq!(fs::read_link(copy.path().join("link")).unwrap(), Path::new("../nowhere"));
    let mode = |name| copy.path().join(name).metadata().unwrap().mode() & 0o777;
    assert_eq!(["a/run", "a.b", "empty"].map(mode), [0o755, 0o644, 0o755]);
}

#[test]
fn an_edit_changes_one_part() {
    let root = directory(&[("150-large", &"large".repeat(2 << 20))]);
    for number in 100..300 {
        fs::write(root.path().join(number.to_string()), number.to_string().repeat(20_000)).unwrap();
    }
    let before = take(&root);
    assert!((4..30).contains(&before.parts.len()), "{}", before.parts.len());
    assert_eq!(take(&unpacked(&before)).id(), before.id());
    fs::write(root.path().join("101"), "x".repeat(60_007)).unwrap();
    let new =
        take(&root).parts.into_iter().filter(|it| before.parts.iter().all(|old| old.id != it.id));
    assert_eq!(new.count(), 1);
}

#[test]
fn a_project_follows_its_ignore_files_with_and_without_git() {
    let root = directory(&[
        (".gitignore", "*.log\n"),
        (".ringriftignore", "data/\n!kept.log\n"),
        ("kept.log", ""),
        ("data/x", ""),
        ("py/pyvenv.cfg", ""),
        ("env/game.py", ""),
        ("env/x.log", ""),
        ("env/__pycache__/x", ""),
    ]);
    let expected = ".gitignore .ringriftignore env env/game.py kept.log";
    assert_eq!(project(root.path()), expected);
    fs::create_dir(root.path().join(".git")).unwrap();
    assert_eq!(project(root.path()), expected);
    assert_eq!(project(&root.path().join("env")), "game.py");
}

#[test]
fn ignore_files_from_windows_are_followed_or_refused() {
    let root = directory(&[("a", ""), ("b", "")]);
    let save = |rules: &[u8]| fs::write(root.path().join(".gitignore"), rules).unwrap();
    let refusal = || Selection::project(root.path()).unwrap_err().to_string();
    save(b"\xef\xbb\xbfa\r\n# caf\xe9\r\n");
    assert_eq!(project(root.path()), ".gitignore b");
    save(b"\xff\xfea\0\r\0\n\0");
    assert!(refusal().starts_with("line 1 of"));
    save(b"a\r\ncaf\xe9\r\n");
    assert!(refusal().starts_with("line 2 of"));
}

#[test]
fn patterns_select_as_a_shell_does() {
    let root = directory(&[("a.csv", ""), ("b/c/d.csv", ""), ("b/e", ""), ("f/g", "")]);
    for (pattern, expected) in [
        ("*.csv", "a.csv"),
        ("**/*.csv", "a.csv b b/c b/c/d.csv"),
        ("./b/c/", "b b/c b/c/d.csv"),
        ("x", ""),
    ] {
        let selection = Selection::Matching(Patterns::new(&[pattern.to_owned()]).unwrap());
        assert_eq!(selected(root.path(), &selection), expected);
    }
    for pattern in ["", "/a", "a/../..", "[a"] {
        assert!(Patterns::new(&[pattern.to_owned()]).is_err(), "{pattern}");
    }
}

#[test]
fn a_matching_link_brings_its_target_unless_that_is_outside() {
    let outer = directory(&[("in/epochs/8", ""), ("in/epochs/9", ""), ("other", "")]);
    let root = outer.path().join("in").canonicalize().unwrap();
    for (link, target) in [("best.pt", "last"), ("last", "epochs/9"), ("out.pt", "../other")] {
        symlink(target, root.join(link)).unwrap();
    }
    let selection = Selection::Matching(Patterns::new(&["*.pt".to_owned()]).unwrap());
    assert_eq!(selected(&root, &selection), "best.pt epochs epochs/9 last out.pt");
}

#[test]
fn a_large_project_and_files_of_another_user_are_refused() {
    let root = directory(&[("small", "x")]);
    File::create(root.path().join("weights")).unwrap().set_len(2 << 30).unwrap();
    let refusal = |owner| {
        Snapshot::take(root.path(), &Selection::project(root.path()).unwrap(), owner)
            .unwrap_err()
            .to_string()
    };
    assert!(refusal(None).contains("are weights (2048 MiB), small"));
    assert!(refusal(Some(root.path().metadata().unwrap().uid() + 1)).contains("task's user"));
}

#[test]
fn a_manifest_cannot_lead_out_of_its_directory() {
    let after_link = |path: &str| {
        let link = Entry { path: "a".into(), kind: Kind::Link { target: "..".into() } };
        let entries = [link, Entry { path: path.into(), kind: Kind::Directory }];
        open(&manifest::write(&entries, &[], &[]).unwrap()[..])
    };
    assert!(after_link("b").unwrap().is_some() && open(&b"plain"[..]).unwrap().is_none());
    for path in ["a", "a/x", "a/", "..", "../x", "/x", "", "b/c", "b/.", "b\0"] {
        assert_eq!(after_link(path).unwrap_err().kind(), io::ErrorKind::InvalidData, "{path}");
    }
}

#[test]
fn an_absolute_link_into_the_directory_becomes_relative() {
    let root = directory(&[("a/9.pt", "x"), ("b/c/d", "")]);
    let outside = directory(&[]);
    symlink(root.path(), outside.path().join("alias")).unwrap();
    let links = [
        ("best", root.path().join("a/9.pt"), "a/9.pt"),
        ("a/last", outside.path().join("alias/a/9.pt"), "9.pt"),
        ("b/c/far", root.path().join("a"), "../../a"),
        ("top", root.path().to_owned(), "."),
        ("foreign", "/usr/bin".into(), "/usr/bin"),
    ];
    for (link, target, _) in &links {
        symlink(target, root.path().join(link)).unwrap();
    }
    let copy = unpacked(&take(&root));
    for (link, _, expected) in links {
        assert_eq!(copy.path().join(link).read_link().unwrap(), Path::new(expected));
    }
}

#[test]
fn a_project_holds_what_git_would_unless_its_own_rules_differ() {
    let names =
        ["a.pem", "b.pem", "data/big", "data/loader.py", "data/secret", "sub/data/x", "sub/y.o"];
    let root = directory(&names.map(|name| (name, "")));
    let git = |at: &str, words: &str| {
        crate::git::run(&root.path().join(at), &Vec::from_iter(words.split(' '))).unwrap()
    };
    for (at, words) in [
        ("", "init"),
        ("", "add data/loader.py data/secret"),
        ("", "config core.excludesFile .git/global"),
        ("sub", "init"),
    ] {
        git(at, words);
    }
    for (file, rules) in [
        (".gitignore", "data/\n.*"),
        (".git/global", "*.pem"),
        (".ringriftignore", "secret\n!b.pem"),
        ("sub/.git/info/exclude", "*.o"),
    ] {
        fs::write(root.path().join(file), rules).unwrap();
    }
    assert_eq!(project(root.path()), "b.pem data data/loader.py sub sub/data sub/data/x");
    let mut excluded = crate::Listing::of(root.path(), true).unwrap().excluded;
    excluded.retain(|(_, why)| matches!(why, crate::Exclusion::Rule { is_global: true, .. }));
    assert_eq!(Vec::from_iter(excluded.iter().map(|it| &it.0)), [Path::new("a.pem")]);
}

#[test]
fn the_order_of_times_travels_beside_the_content_and_ends_in_the_past() {
    let root = directory(&[("a", ""), ("b", ""), ("c", "")]);
    let names = ["a", "b", "c"];
    let take_with_times = |seconds: [u64; 3]| {
        for (name, seconds) in names.iter().zip(seconds) {
            let time = std::time::UNIX_EPOCH + std::time::Duration::from_secs(seconds);
            File::open(root.path().join(name)).unwrap().set_modified(time).unwrap();
        }
        Snapshot::take(root.path(), &Selection::project(root.path()).unwrap(), None).unwrap()
    };
    let one = take_with_times([1, 2, 3]);
    let other = take_with_times([9_000_000_000, 5, 5]);
    assert_eq!([one.id(), other.id()], [take(&root).id(); 2]);
    let copy = unpacked(&other);
    let mut order = tempfile::tempfile().unwrap();
    io::copy(&mut other.times().unwrap().reader(), &mut order).unwrap();
    order.rewind().unwrap();
    open(other.root.reader()).unwrap().unwrap().restore_times(copy.path(), order).unwrap();
    let modified = |name: &str| copy.path().join(name).metadata().unwrap().mtime();
    let a = modified("a");
    let b = modified("b");
    let c = modified("c");
    let now = modified("");
    assert!(b == c && c < a && a <= now, "{a} {b} {c} {now}");
}

#[test]
fn every_change_of_a_read_only_copy_shows_in_its_stamp_and_is_undone() {
    let large = "x".repeat(3 << 20);
    for last in ["small", large.as_str()] {
        let source = directory(&[("a/one", "1"), ("a.b", "22"), ("z", last)]);
        symlink("a/one", source.path().join("link")).unwrap();
        let snapshot = take(&source);
        let tree = || open(snapshot.root.reader()).unwrap().unwrap();
        let part = |id| Ok(snapshot.parts.iter().find(|part| part.id == id).unwrap().reader());
        for (script, keeps_stamp, is_damage) in [
            ("true", true, false),
            ("mkdir a/__pycache__; touch a/__pycache__/one.pyc", true, false),
            ("ln a.b ../hard; chmod u+w a.b", false, false),
            ("chmod 0 a/one a", false, false),
            ("chmod u+w a.b; printf 23 > a.b", false, true),
            ("chmod u+w z; echo more >> z", false, true),
            ("rm -r a", false, true),
            ("mkdir -p new/empty", false, true),
            ("ln -sf z link", false, true),
            ("rm a.b; mkdir a.b", false, true),
            ("mv a ../moved; touch ../moved/own; ln -s ../moved a", false, true),
        ] {
            let outer = directory(&[]);
            let root = outer.path().join("copy");
            tree().unpack(&root, Access::ReadOnly, part).unwrap();
            let seconds = u64::try_from(outer.path().metadata().unwrap().mtime()).unwrap();
            let now = Moment((seconds + 60) * 1_000);
            let before = Stamp::of_directory(&root, now);
            let mut shell = std::process::Command::new("sh");
            assert!(shell.args(["-ec", script]).current_dir(&root).status().unwrap().success());
            assert!(before.is_some());
            assert_eq!(Stamp::of_directory(&root, now) == before, keeps_stamp, "{script}");
            let differed = tree().mend(&root, &outer.path().join("draft"), part).unwrap();
            assert_eq!(differed, is_damage, "{script}");
            let mended = Snapshot::take(&root, &Selection::All, None).unwrap();
            assert!(keeps_stamp || mended.id() == snapshot.id(), "{script}");
            assert_eq!(outer.path().join("moved/own").exists(), script.contains("moved"));
        }
    }
}

#[test]
fn a_file_that_was_just_written_has_no_stamp_unless_it_is_dated_back() {
    let file = tempfile::tempfile().unwrap();
    let now = Moment(u64::try_from(file.metadata().unwrap().mtime()).unwrap() * 1_000);
    assert_eq!(Stamp::of_file(&file.metadata().unwrap(), now), None);
    crate::backdate(&file);
    assert!(Stamp::of_file(&file.metadata().unwrap(), now).is_some());
}
