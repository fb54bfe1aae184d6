//! Clusters that lose every disk, and come back from an object store or a backup file.

mod damage;
mod exports;
mod faults;
mod safety;
mod trainings;

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use ringrift_harness::agents::{Binaries, SECRET, free_ports, wait_for};
use ringrift_harness::program::Program;
use rustix::process::Signal;
use serde_json::{Value, json};
use tempfile::TempPath;
use tokio::process::Command;

use super::any_game::typed;
use super::{json, restore, text};

const LIMIT: Duration = Duration::from_secs(120);
const TUTORIAL: &str = include_str!("../../../../docs/tutorials/training-any-language.md");
const CREDENTIALS: &str = "AWS_ACCESS_KEY_ID=tester AWS_SECRET_ACCESS_KEY=sesame";

/// Runs a command without this machine's environment, which may have real credentials or a proxy.
fn isolated(dir: &Path, name: &str, variables: &str, program: &Path, flags: &str) -> Program {
    let mut words = vec!["-i", "-C", dir.to_str().unwrap(), "PATH=/usr/local/bin:/usr/bin:/bin"];
    words.extend(
        variables.split_whitespace().chain(program.to_str()).chain(flags.split_whitespace()),
    );
    Program::start(name, "env".as_ref(), &words, &[], dir).unwrap()
}

/// The digests of a stored directory and a stored file.
struct Samples {
    directory: String,
    file: String,
}

struct StoreNode {
    program: Program,
    http: String,
    disk: PathBuf,
}

impl StoreNode {
    async fn start(dir: &Path, name: &str, variables: &str, flags: &str) -> Self {
        let node = Self::launch(dir, name, variables, flags, free_ports().unwrap());
        node.logs("ready:").await;
        node
    }

    fn launch(
        dir: &Path,
        name: &str,
        variables: &str,
        flags: &str,
        [http, swim, raft]: [u16; 3],
    ) -> Self {
        let http = format!("127.0.0.1:{http}");
        let default = |flag, value| {
            if flags.contains(flag) { String::new() } else { format!("{flag} {value} ") }
        };
        let defaults = default("--disk-limit", 100) + &default("--slots", 2);
        let flags = format!(
            "--node-id {name} --data-dir {name} --listen {http} --swim-port {swim} --raft-port {raft} \
             --token {SECRET} {defaults} {flags}"
        );
        let program =
            isolated(dir, name, variables, &Binaries::locate(None).unwrap().agent(), &flags);
        Self { program, http, disk: dir.join(name) }
    }

    async fn logs(&self, part: &str) {
        let look = || async { self.log().contains(part).then_some(Some(())).ok_or(self.log()) };
        wait_for(part, LIMIT, look).await.unwrap();
    }

    fn log(&self) -> String {
        fs::read_to_string(&self.program.log).unwrap()
    }

    async fn run(&self, words: &str) -> String {
        let output = tokio::time::timeout(LIMIT, typed(&self.http, words)).await.unwrap();
        assert!(output.status.success(), "{words}: {output:?}\n{}", self.program.tail());
        text(&output).trim().to_owned()
    }

    async fn shows(&self, words: &str, expected: &str) {
        let look = || async {
            let shown = text(&typed(&self.http, words).await);
            shown.contains(expected).then_some(Some(())).ok_or(shown)
        };
        wait_for(expected, LIMIT, look).await.unwrap();
    }

    /// Stores a directory with parts, and a file that needs a multipart upload.
    async fn put_samples(&self) -> Samples {
        let book = self.disk.with_file_name("book");
        fs::create_dir(&book).unwrap();
        fs::write(book.join("large"), large()).unwrap();
        let put = format!("data put {}", book.display());
        let directory = self.run(&put).await;
        let file = self.run(&format!("{put}/large")).await;
        Samples { directory, file }
    }

    async fn has_samples(&self, samples: &Samples) {
        let Samples { directory, file } = samples;
        let copy = self.disk.with_extension("copy");
        self.run(&format!("data get {directory} {}", copy.display())).await;
        self.run(&format!("data get {file} {}/alone", copy.display())).await;
        assert!(
            ["large", "alone"].iter().all(|name| fs::read(copy.join(name)).unwrap() == large())
        );
    }

    /// Starts the tutorial's Training. Its second training step waits for the file `go`.
    async fn train(&self, id: &str) {
        let dir = self.disk.parent().unwrap();
        let hold = "import time\nwhile '.g2.train' in os.environ.get('RINGRIFT_RUN', '') and not os.path.exists('go'): time.sleep(0.1)\ndef given";
        for name in ["heap.py", "heap.yaml"] {
            let (_, rest) = TUTORIAL.split_once(&format!("cat > {name} <<'END'\n")).unwrap();
            fs::write(
                dir.join(name),
                rest.split_once("END\n").unwrap().0.replace("def given", hold),
            )
            .unwrap();
        }
        self.run(&format!(
            "training start --id {id} --generations 2 --cwd {0} -f {0}/heap.yaml",
            dir.display()
        ))
        .await;
    }

    async fn last_model(&self, id: &str) -> String {
        fs::write(self.disk.with_file_name("go"), "").unwrap();
        self.shows(&format!("training show {id}"), "is complete").await;
        self.run(&format!("training model {id} g2")).await
    }

    /// Waits until an export of the Training of [`Self::train`] names an object for each of its files. Its last
    /// candidate is rejected, so the newest generation is not the champion's.
    async fn exports_from_archive(&self, id: &str) {
        let out = self.disk.with_file_name("export");
        let look = || async {
            let _absent_at_first = fs::remove_dir_all(&out);
            self.run(&format!("training export {id} {}", out.display())).await;
            let index = |number| fs::read_to_string(out.join(format!("g0000{number}/index.jsonl")));
            let lines: String = (0..=2).map(|number| index(number).unwrap()).collect();
            let is_whole = lines.lines().all(|line| line.contains(r#""object":{"#));
            is_whole.then_some(Some(())).ok_or(lines)
        };
        wait_for("the archive has all files", LIMIT, look).await.unwrap();
    }

    /// Its log goes too, so that the next start is not taken for ready at once.
    async fn kill(self) {
        let log = self.program.log.clone();
        self.program.kill().await.unwrap();
        fs::remove_file(log).unwrap();
    }

    async fn vanish(self) {
        self.program.kill().await.unwrap();
        fs::rename(&self.disk, self.disk.with_extension("gone")).unwrap();
    }
}

fn large() -> Vec<u8> {
    Vec::from_iter(0..=250).repeat(40_000)
}

/// Starts SeaweedFS on loopback, with the bucket `fleet`. Also returns the sockets that it would leave behind.
async fn s3_server(dir: &Path, port: u16) -> (Program, Vec<TempPath>) {
    let installed = Command::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../scripts/seaweedfs"))
        .output()
        .await
        .unwrap();
    assert!(installed.status.success(), "{installed:?}");
    let mut flags = String::from(
        "-logtostderr server -dir=. -ip=127.0.0.1 -ip.bind=127.0.0.1 -master.telemetry=false \
         -master.raftHashicorp -master.electionTimeout=1s -master.volumeSizeLimitMB=64 -volume.max=32 \
         -volume.minFreeSpace=0 -filer.localSocket=filer.sock -s3.localSocket=s3.sock \
         -s3 -s3.port.iceberg=0",
    );
    let mut sockets = Vec::new();
    for part in ["master", "volume", "filer", "s3"] {
        let [free, _, grpc] = free_ports().unwrap();
        let http = if part == "s3" { port } else { free };
        sockets.extend(TempPath::try_from_path(format!("/tmp/seaweedfs-{part}-grpc-{grpc}.sock")));
        flags += &format!(" -{part}.port={http} -{part}.port.grpc={grpc}");
    }
    let server = isolated(dir, "weed", CREDENTIALS, text(&installed).trim().as_ref(), &flags);
    let create = format!(
        "-sS -o /dev/null -w %{{http_code}} --noproxy * --aws-sigv4 aws:amz:us-east-1:s3 -u tester:sesame \
         -X PUT http://127.0.0.1:{port}/fleet"
    );
    let created = || async {
        let reply = Command::new("curl").args(create.split(' ')).output().await.unwrap();
        // SeaweedFS also creates a bucket for its first object, which a waiting agent may have sent.
        let exists = ["200", "409"].contains(&text(&reply).as_str());
        exists.then_some(Some(())).ok_or(format!("{reply:?} {}", server.tail()))
    };
    wait_for("the bucket exists", LIMIT, created).await.unwrap();
    (server, sockets)
}

#[tokio::test]
async fn s3_is_tried_until_it_replies_and_a_training_goes_on_after_all_disks_are_lost() {
    let dir = tempfile::tempdir().unwrap();
    let [port, ..] = free_ports().unwrap();
    let s3 = format!(
        "{CREDENTIALS} AWS_ENDPOINT_URL=http://127.0.0.1:{port} AWS_ALLOW_HTTP=true \
         AWS_METADATA_ENDPOINT=http://127.0.0.1:{port} RINGRIFT_STORE=s3://fleet/lab"
    );
    let old = StoreNode::start(dir.path(), "old", &s3, "").await;
    let samples = old.put_samples().await;
    old.train("heap").await;
    old.run("training update heap archive=true").await;
    old.shows("status", "Connection refused").await;
    old.shows("doctor --no-tasks", "the leader cannot update it").await;
    let _server = s3_server(dir.path(), port).await;
    old.shows("status", "0 to upload; last backup").await;
    old.shows("ls --children", "heap.g2.train").await;
    old.run("cluster backup --store").await;
    old.vanish().await;

    let new = StoreNode::start(dir.path(), "new", &s3, "--restore").await;
    assert!(new.log().contains("the backup was taken at 2"), "{}", new.log());
    let join = format!("--client --join {}", new.http);
    let without_credentials = StoreNode::start(dir.path(), "worker", "", &join).await;
    without_credentials.has_samples(&samples).await;
    let restored = new.last_model("heap").await;
    new.train("calm").await;
    assert_eq!(restored, new.last_model("calm").await);
    new.exports_from_archive("heap").await;
    new.run("cluster backup --store").await;
}

#[tokio::test]
async fn a_restored_cluster_leaves_the_old_objects_alone_and_does_not_depend_on_them() {
    let temporary = tempfile::tempdir().unwrap();
    let dir = temporary.path();
    let store = "RINGRIFT_STORE=bucket RINGRIFT_BACKUP_EVERY=1s RINGRIFT_BACKUPS_KEPT=1";
    let first = StoreNode::start(dir, "first", store, "").await;
    let samples = first.put_samples().await;
    let backup: Value = json(&typed(&first.http, "cluster backup --store --json").await);
    let old = dir.join("bucket").join(backup["name"].as_str().unwrap().split('/').next().unwrap());
    let unneeded = old.join("blobs").join("0".repeat(64));
    fs::write(&unneeded, "in no catalog or backup").unwrap();
    wait_for("a scheduled clean-up", LIMIT, || async { Ok((!unneeded.exists()).then_some(())) })
        .await
        .unwrap();
    first.vanish().await;
    let listing = async || {
        text(
            &Command::new("find")
                .arg(&old)
                .args(["-printf", "%p %s %T@\n"])
                .output()
                .await
                .unwrap(),
        )
    };
    let before = listing().await;

    let second = StoreNode::start(dir, "second", store, "--restore").await;
    second.run("submit --run-id later -- true").await;
    second.run("cluster backup --store").await;
    second.vanish().await;
    assert_eq!(listing().await, before);
    fs::remove_dir_all(old.join("blobs")).unwrap();

    let third = StoreNode::start(dir, "third", store, "--restore").await;
    third.run("get later").await;
    third.has_samples(&samples).await;
    let join = format!("--restore --voters 1 --bootstrap --join {}", third.http);
    let late = StoreNode::start(dir, "late", store, &join).await;
    assert!(late.log().contains("--restore has no effect"), "{}", late.log());
}

#[tokio::test]
async fn the_only_voter_takes_a_backup_before_it_exits() {
    let dir = tempfile::tempdir().unwrap();
    let store = "RINGRIFT_STORE=bucket";
    let old = StoreNode::start(dir.path(), "old", store, "").await;
    old.run("cluster backup --store").await;
    old.run("submit --wait --run-id later -- true").await;
    assert!(old.program.stop(LIMIT).await.unwrap().is_some_and(|status| status.success()));

    let new = StoreNode::start(dir.path(), "new", store, "--restore").await;
    new.run("get later").await;
}

#[tokio::test]
async fn a_backup_file_has_named_blobs_and_models_and_counts_the_rest() {
    let dir = tempfile::tempdir().unwrap();
    let old = StoreNode::start(dir.path(), "old", "", "").await;
    let samples = old.put_samples().await;
    old.train("heap").await;
    old.last_model("heap").await;
    let file = dir.path().join("backup").display().to_string();
    let taken = json(&typed(&old.http, &format!("cluster backup {file} --json")).await);
    assert_eq!(
        [&taken["left_out"], &taken["missing"]],
        [6, 0],
        "two shards and their details, twice"
    );
    old.vanish().await;

    let restored =
        json(&restore(&["--node-id", "new", "--from", &file], &dir.path().join("new")).await);
    assert_eq!(
        restored["blobs"],
        json!({ "restored": taken["blobs"], "in_store": 0, "absent": 6 })
    );
    let new = StoreNode::start(dir.path(), "new", "", "").await;
    new.has_samples(&samples).await;
    let champion = new.run("training model heap").await;
    new.run(&format!("data get {champion} {file}.champion")).await;
}

#[tokio::test]
async fn a_rehearsed_restore_does_not_hide_later_backups() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let store = format!("--store={}/bucket", dir.display());
    let original = StoreNode::start(dir, "original", "", &store).await;
    original.run("cluster backup --store").await;
    assert!(restore(&["--node-id", "drill", &store], &dir.join("drill")).await.status.success());
    original.run("submit --run-id later -- true").await;
    let later = json(&typed(&original.http, "cluster backup --store --json").await)["name"].take();
    original.vanish().await;
    // All backups of the rehearsal are newer than those of the original.
    let drill = StoreNode::start(dir, "drill", "", &store).await;
    drill.run("cluster backup --store").await;
    drill.vanish().await;

    let refused = String::from_utf8(restore(&[&store], &dir.join("new")).await.stderr).unwrap();
    let later = later.as_str().unwrap();
    assert!(refused.contains(later) && refused.contains("restored from"), "{refused}");
    let new =
        StoreNode::start(dir, "new", "", &format!("{store} --restore --backup {later}")).await;
    new.run("get later").await;
}

#[tokio::test]
async fn a_silent_cluster_is_not_forked() {
    let dir = tempfile::tempdir().unwrap();
    let store = "RINGRIFT_STORE=bucket";
    let living = StoreNode::start(dir.path(), "living", store, "").await;
    living.run("cluster backup --store").await;
    living.program.signal(Signal::STOP).unwrap();
    let flags = format!("--restore --bootstrap --join {}", living.http);
    let new = StoreNode::launch(dir.path(), "new", store, &flags, free_ports().unwrap());
    new.logs("--restore waits").await;
    living.program.signal(Signal::CONT).unwrap();
    new.logs("--restore has no effect").await;
    living.shows("cluster members", "the learner votes once a third agent can").await;
}

/// The chart gives all voters the same flags. Here `127.1` is the name of the first pod, for the same address.
#[tokio::test]
async fn empty_voters_that_ask_each_other_restore_unattended() {
    let dir = tempfile::tempdir().unwrap();
    let store = "RINGRIFT_STORE=bucket";
    let old = StoreNode::start(dir.path(), "old", store, "").await;
    old.run("submit --run-id kept -- true").await;
    old.run("cluster backup --store").await;
    old.vanish().await;
    let pods = [("a", "127.1"), ("b", "127.0.0.1"), ("c", "127.0.0.1")]
        .map(|(name, host)| (name, host, free_ports().unwrap()));
    let join = pods.map(|(_, host, [port, ..])| format!("--join={host}:{port}")).join(" ");
    let voters = pods.map(|(name, host, ports)| {
        let flags = format!("--advertise={host} {join} --bootstrap-host=127.1 --restore --backup=");
        StoreNode::launch(dir.path(), name, store, &flags, ports)
    });
    voters[2].shows("cluster members", "3 of 3 voters").await;
    voters[2].run("get kept").await;
    assert_eq!(
        voters.each_ref().map(|it| it.log().contains("the backup was taken")),
        [true, false, false]
    );
}

#[tokio::test]
async fn a_directory_that_has_vanished_is_a_fault_until_it_returns() {
    let dir = tempfile::tempdir().unwrap();
    let bucket = dir.path().join("bucket");
    let away = dir.path().join("away");
    let node = StoreNode::start(dir.path(), "a", "RINGRIFT_STORE=bucket", "").await;
    node.run("cluster backup --store").await;
    fs::rename(&bucket, &away).unwrap();
    assert!(!typed(&node.http, "cluster backup --store").await.status.success());
    node.shows("status", "has vanished").await;
    assert!(!bucket.exists());
    fs::rename(&away, &bucket).unwrap();
    node.logs("the store is up to date again").await;
}
