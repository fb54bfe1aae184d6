//! A run has the code that was sent, says so if it has not, and records what it ran.

use ringrift_harness::agents::{Cluster, SECRET};

use super::*;

const COMMIT: &str = "git init -qb main; git add .; git commit -qm some";
const ENGINE: &str = "#!/bin/sh\nexec ringrift-match engine\n";
const PLAYERS: &str =
    "--plies-max 12 --candidate new=./engine@nodes=20 --baseline old=own@nodes=20";

/// A user's shell in a project, with a home of its own.
struct Desk {
    _cluster: Cluster,
    agent: String,
    home: TempDir,
    project: TempDir,
}

impl Desk {
    async fn new(files: &[(&str, &str)]) -> Self {
        let home = project(&[(
            ".gitconfig",
            "[user]\nname=a\nemail=a@example.org\n[protocol \"file\"]\nallow=always",
        )]);
        let (_cluster, agent) = one_agent(home.path()).await;
        Self { _cluster, agent, home, project: project(files) }
    }

    /// The script must end with this status, and print all these parts.
    async fn sh(&self, script: &str, status: i32, parts: &[&str]) -> String {
        let programs = Binaries::locate(None).unwrap().cli().with_file_name("");
        let mut shell = tokio::process::Command::new("sh");
        shell
            .args(["-ec", &format!("exec 2>&1; {script}")])
            .current_dir(&self.project)
            .kill_on_drop(true)
            .env_clear();
        shell
            .env("PATH", format!("{}:/usr/bin:/bin", programs.display()))
            .env("HOME", self.home.path());
        shell.env("RINGRIFT_AGENTS", &self.agent).env("RINGRIFT_CLUSTER_AUTH_TOKEN", SECRET);
        let output = tokio::time::timeout(4 * AGREE_LIMIT, shell.output())
            .await
            .map_err(|_late| script)
            .unwrap()
            .unwrap();
        let said = text(&output);
        let code = output.status.code();
        assert!(
            code == Some(status) && parts.iter().all(|it| said.contains(it)),
            "{script}: {code:?}, not {status} with {parts:?}\n{said}"
        );
        said
    }
}

#[tokio::test]
async fn a_setup_sees_an_edit_after_a_build_and_a_touch_installs_nothing() {
    let desk = Desk::new(&[
        ("code", "patched"),
        ("engine", "stale"),
        ("Makefile", "engine: code\n\tcp code engine\n"),
    ])
    .await;
    let submit = "ringrift submit --wait --upload . --setup make";
    desk.sh(&format!("touch -d yesterday code; {submit} --run-id a cat engine"), 0, &["stale"])
        .await;
    desk.sh(&format!("touch code; {submit} cat engine"), 0, &["patched"]).await;
    desk.sh(
        &format!("{COMMIT}; {submit} --run-id a cat engine"),
        0,
        &["the earlier result of a, which ended 20"],
    )
    .await;
    let install = r#"ringrift submit --wait --upload . --setup "mkdir -p env/conda-meta; echo once >>$HOME/setups" true"#;
    desk.sh(&format!("{install}; touch Makefile; {install}"), 0, &[]).await;
    assert_eq!(read(&desk.home, "setups"), "once\n");
}

#[tokio::test]
async fn a_retry_names_old_code_takes_new_code_and_each_task_has_its_record() {
    let desk = Desk::new(&[("run", "echo old >out; [ $RINGRIFT_INDEX = 0 ]")]).await;
    let commit = desk.sh(&format!("{COMMIT}; git rev-parse HEAD"), 0, &[]).await;
    desk.sh(
        "ringrift submit --wait --run-id r --upload . --output out --count 2 sh run",
        4,
        &["1 of its tasks left files"],
    )
    .await;
    desk.sh("ringrift outputs r ~/a --failed; cat ~/a/failed/1/out; [ ! -e ~/a/0 ]", 0, &["old"])
        .await;
    assert!(!desk.sh("ringrift retry r --wait", 4, &[]).await.contains("snapshot"));
    desk.sh(
        "echo 'echo new >out' >run; ringrift diff r; ringrift retry r --wait",
        4,
        &["changed run", "runs the old snapshot"],
    )
    .await;
    desk.sh("cd; ringrift retry r --upload", 2, &["write --upload DIR"]).await;
    desk.sh(
        "ringrift retry r --wait --upload; ringrift outputs r ~/b; cat ~/b/*/out",
        0,
        &["old\nnew\n"],
    )
    .await;
    desk.sh("ringrift outputs r ~/c --failed", 1, &["no outputs of failed tasks"]).await;
    assert!(
        !desk.sh("ringrift get r/0 --provenance", 0, &[&commit, "agent-1"]).await.contains("dirty")
    );
    desk.sh("ringrift get r/1 --provenance", 0, &["(dirty)"]).await;
    desk.sh("ringrift report r -o ~/r.html; cat ~/r.html", 0, &[commit.trim()]).await;
    let again =
        "echo >run; ringrift submit --wait --run-id r --again --upload . --output out sh run";
    desk.sh(again, 0, &["has changed since", "no file matched the output patterns in 1"]).await;
}

#[tokio::test]
async fn packages_and_commits_are_recorded_and_compared() {
    let desk = Desk::new(&[("a", "1"), ("b", ""), ("c", "")]).await;
    let commit = desk
        .sh(&format!("mkdir -p ~/site/net-1.dist-info; {COMMIT}; git rev-parse HEAD"), 0, &[])
        .await;
    let submit = "ringrift submit --wait --env PYTHONPATH=$HOME/site --run-id";
    desk.sh(&format!("{submit} one --upload . true; {submit} here test -e d"), 4, &[]).await;
    desk.sh("ringrift get here --provenance", 0, &[&commit, "Python     3.", "net==1"]).await;
    let edit = "mv ~/site/net-1.dist-info ~/site/net-2.dist-info; echo 2 >a; mv b d";
    let parts = [
        "priority: 50 -> 60",
        "files\n  changed a\n  removed b\n  added   d\n",
        "(dirty)",
        "packages\n  net: 1 -> 2\n",
    ];
    desk.sh(
        &format!("{edit}; {submit} two --priority 60 --upload . true; ringrift diff one two"),
        0,
        &parts,
    )
    .await;
    desk.sh("ringrift retry here --wait", 0, &["the packages changed during the run: net is 1"])
        .await;
}

#[tokio::test]
async fn a_failed_probe_neither_shows_nor_hides_a_change() {
    let desk = Desk::new(&[("a", "1")]).await;
    let submit = "ringrift submit --wait --env PYTHONPATH=$HOME/site --env PATH=$HOME/broken:$PATH";
    let broken = format!(
        "{COMMIT}; mkdir -p ~/site/net-1.dist-info ~/broken
        printf '#!/bin/sh\\nkill -9 $$\\n' | tee ~/broken/python3 >~/broken/git; chmod +x ~/broken/*
        {submit} --run-id r false"
    );
    desk.sh(&broken, 4, &[]).await;
    let retry = "ringrift retry r --wait";
    let mended = desk.sh(&format!("rm ~/broken/*; {retry}"), 4, &[]).await;
    assert!(!mended.contains("changed"), "{mended}");
    let compared = desk.sh(&format!("{submit} --run-id s true; ringrift diff r s"), 0, &[]).await;
    assert!(!compared.contains("packages"), "{compared}");
    let upgrade = format!("mv ~/site/net-1.dist-info ~/site/net-2.dist-info; {retry}");
    desk.sh(&upgrade, 4, &["the packages changed during the run: net is 1"]).await;
    let commit = format!("echo 2 >a; {COMMIT}; {retry}");
    desk.sh(&commit, 4, &["the commit changed during the run"]).await;
}

#[tokio::test]
async fn nodes_that_differ_in_their_packages_are_named() {
    let state = tempfile::tempdir().unwrap();
    let project = project(&[]);
    let (_cluster, agent) = agents(state.path(), 2, 1, &[]).await;
    let at = state.path().display();
    let meet =
        format!("touch {at}/met.$$; until [ $(ls {at}/met.* | wc -l) -ge 2 ]; do sleep 0.1; done");
    let flags = "--wait --json --count 9 --env PYTHONPATH=site";
    let run = json(&submit(&agent, &project, flags, "mkdir -p site/net-$$.dist-info", &meet).await);
    assert!(
        run["warnings"][0]
            .as_str()
            .unwrap()
            .starts_with("its nodes differ in their packages: net is"),
        "{run}"
    );
}

#[tokio::test]
async fn an_upload_names_its_surprises() {
    let key = "-----BEGIN OPENSSH PRIVATE KEY-----";
    let desk = Desk::new(&[
        (".env", ""),
        (".env.example", ""),
        ("id", key),
        ("notes.org", ""),
        ("environment.yml", ""),
    ])
    .await;
    desk.sh("git init -q; mkdir -p ~/.config/git; echo '*.org' >~/.config/git/ignore; ln -s ../common .; ln -s id own", 0, &[]).await;
    let parts = [
        "fetch: .env, id;",
        "git rules: notes.org;",
        "the upload: common;",
        "follow: environment.yml; `--setup ringrift-env`",
    ];
    desk.sh("ringrift submit --wait --upload . test ! -e notes.org", 0, &parts).await;
    desk.sh("ringrift data put --snapshot --dry-run .", 0, &["+ id", "- notes.org  `*.org` in"])
        .await;
}

#[tokio::test]
async fn a_setup_is_named_and_streamed_and_a_script_can_import_the_client() {
    let desk = Desk::new(&[("train.py", "import ringrift; print(ringrift.checkpoint())")]).await;
    let script = r#"
        ringrift submit --wait --run-id r --upload . --setup "echo compiling; until [ -e $HOME/go ]; do sleep 0.1; done" \
            python3 -S train.py >~/wait 2>&1 &
        until grep -s 'agent-1 is setting up' ~/wait; do sleep 0.1; done
        ringrift why r/0; ringrift logs r --follow >~/log 2>&1 &
        until grep -s compiling ~/log; do sleep 0.1; done
        touch ~/go; wait; cat ~/log"#;
    desk.sh(script, 0, &["r/0 waits: node agent-1 is setting up", "True"]).await;
    let installed = r#"ringrift submit --wait --upload . --setup 'python3 -m venv --without-pip .venv
        cd .venv/lib/*/site-packages; echo "def checkpoint(): return 4711" >ringrift.py' python3 train.py"#;
    desk.sh(installed, 0, &["4711\n"]).await;
}

#[tokio::test]
async fn a_rebuild_is_refused_under_the_old_id_and_the_test_goes_on_with_the_pinned_build() {
    let desk = Desk::new(&[("engine", ENGINE)]).await;
    let run = format!("ringrift gauntlet run --run-id t --pairs-max 2 {PLAYERS}");
    desk.sh(
        &format!("chmod +x engine; {run}; cp engine kept; touch engine; {run}"),
        0,
        &["the earlier result"],
    )
    .await;
    desk.sh(
        &format!("echo >>engine; {run}"),
        1,
        &["another build of ./engine; watch it with `ringrift wait t`"],
    )
    .await;
    for (pairs, remedy) in [(5, "retry t --wait"), (8, "gauntlet extend t --pairs-max 8")] {
        desk.sh(
            &format!("echo >>engine; ringrift gauntlet extend t --pairs-max {pairs}"),
            4,
            &["`ringrift retry t` continues"],
        )
        .await;
        desk.sh(&format!("cp kept engine; ringrift {remedy}"), 0, &[&format!("in {pairs} pairs")])
            .await;
    }
}

#[tokio::test]
async fn a_revision_has_all_its_committed_files_or_is_refused() {
    let desk = Desk::new(&[
        ("engine", ENGINE),
        ("net", ""),
        (".gitignore", "net"),
        ("table", ""),
        (".gitattributes", "table export-ignore"),
    ])
    .await;
    let library = format!("(mkdir ~/lib; cd ~/lib; touch part; {COMMIT}); git submodule add ~/lib");
    desk.sh(
        &format!(
            "chmod +x engine; git init -qb main; git add -f net; {library}; {COMMIT}; echo >net; {COMMIT}; echo >engine; echo .gitignore >.ringriftignore"
        ),
        0,
        &[],
    )
    .await;
    let run = format!(
        "ringrift gauntlet run --pairs-max 1 --upload . --revision new=main --setup 'ls table lib/part && [ net -nt table -a ! -e .gitignore ]' {PLAYERS}"
    );
    desk.sh(
        &(run.replace("./engine", "$PWD/engine") + "; ringrift get last --provenance"),
        0,
        &["revision   new="],
    )
    .await;
    desk.sh(&run.replace("./engine", "stockfish"), 2, &["stockfish, which is outside main"]).await;
    desk.sh(&format!("git submodule deinit lib; {run}"), 2, &["the submodule lib lacks commit"])
        .await;
}
