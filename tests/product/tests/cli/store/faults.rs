//! Stores that refuse requests, or fail for a while.

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

use super::*;

/// The server of `s3.py`.
struct FaultyStore {
    program: Program,
    dir: PathBuf,
    /// The environment of an agent that uses it.
    variables: String,
}

impl FaultyStore {
    /// `tls` is empty, or has the files of a certificate and its key.
    async fn start(dir: &Path, tls: &str) -> Self {
        fs::write(dir.join("s3.py"), include_str!("s3.py")).unwrap();
        fs::write(dir.join("faults"), "").unwrap();
        let program = isolated(dir, "s3", "", Path::new("python3"), &format!("s3.py {tls}"));
        let look = || async {
            let log = fs::read_to_string(&program.log).unwrap();
            let line = log.strip_prefix("port ").and_then(|rest| rest.split_once('\n'));
            line.map(|(port, _)| Some(port.to_owned())).ok_or(log.clone())
        };
        let port = wait_for("the store listens", LIMIT, look).await.unwrap();
        let scheme = if tls.is_empty() { "http" } else { "https" };
        let url = format!("{scheme}://127.0.0.1:{port}");
        let variables = format!(
            "{CREDENTIALS} AWS_ENDPOINT_URL={url} AWS_METADATA_ENDPOINT={url} AWS_ALLOW_HTTP=true \
             RINGRIFT_STORE=s3://fleet/lab"
        );
        Self { program, dir: dir.to_owned(), variables }
    }

    async fn agent(&self, name: &str, flags: &str) -> StoreNode {
        StoreNode::start(&self.dir, name, &self.variables, flags).await
    }

    /// Replaces the faults. Each line has a status and a pattern.
    fn fail(&self, faults: &str) {
        fs::write(self.dir.join("faults.new"), faults).unwrap();
        fs::rename(self.dir.join("faults.new"), self.dir.join("faults")).unwrap();
    }

    /// Counts the lines `STATUS KIND KEY` of its log that begin and end in this way.
    fn count(&self, start: &str, end: &str) -> usize {
        let log = fs::read_to_string(&self.program.log).unwrap();
        log.lines().filter(|line| line.starts_with(start) && line.ends_with(end)).count()
    }

    async fn gets(&self, count: usize, start: &str, end: &str) {
        until(&format!("{count} times {start} {end}"), || self.count(start, end) >= count).await;
    }
}

async fn until(condition: &str, holds: impl Fn() -> bool) {
    wait_for(condition, LIMIT, || async { Ok(holds().then_some(())) }).await.unwrap();
}

impl StoreNode {
    /// Stores a file under a name, and returns the digits of its digest.
    async fn put_named(&self, name: &str, content: &[u8]) -> String {
        let file = self.disk.with_file_name(name);
        fs::write(&file, content).unwrap();
        let printed = self.run(&format!("data put --name {name} {}", file.display())).await;
        printed.split_once("blake3:").unwrap().1[..64].to_owned()
    }
}

#[tokio::test]
async fn a_refused_deletion_stays_reported_and_keeps_no_other_object() {
    let dir = tempfile::tempdir().unwrap();
    let store = FaultyStore::start(dir.path(), "").await;
    let node = store.agent("a", "--backups-kept 1").await;
    let first = json(&typed(&node.http, "cluster backup --store --json").await)["name"].take();
    let first = first.as_str().unwrap().replace('/', "/backups/");
    store.fail(&format!("403 delete lab/{first}.json"));
    for _ in 0..3 {
        node.run("cluster backup --store").await;
        node.shows("status", "backups continue, but the store has a problem: cannot delete").await;
    }
    node.shows("doctor --no-tasks", "cannot read or delete").await;
    store.gets(2, "200 delete", ".backup").await;
    assert_eq!(store.count(&format!("200 delete lab/{first}"), ""), 0);
    node.logs("not up to date").await;
    assert!(!node.log().contains("up to date again"), "{}", node.log());

    store.fail(&format!("403 delete lab/{first}.json\n403 put .*/blobs/"));
    node.put_named("model", b"weights").await;
    node.shows("events", "cannot upload a blob").await;

    store.fail(&format!("403 delete lab/{first}.json"));
    node.kill().await;
    let node = store.agent("a", "--backups-kept 1").await;
    node.shows("status", "cannot delete expired objects").await;

    store.fail("");
    node.run("cluster backup --store").await;
    node.logs("up to date again").await;
}

#[tokio::test]
async fn an_outage_is_reported_while_a_part_is_tried_and_the_upload_goes_on() {
    let dir = tempfile::tempdir().unwrap();
    let store = FaultyStore::start(dir.path(), "").await;
    store.fail("503 part2");
    let node = store.agent("a", "").await;
    node.put_named("model", &large()).await;
    node.shows("status", "503 Service Unavailable").await;
    store.fail("");
    store.gets(1, "200 complete", "").await;
    assert_eq!(store.count("200 part1", ""), 1);
}

#[tokio::test]
async fn a_small_upload_that_fails_in_an_outage_does_not_restart_a_large_one() {
    let dir = tempfile::tempdir().unwrap();
    let store = FaultyStore::start(dir.path(), "").await;
    let node = store.agent("a", "").await;
    node.run("cluster backup --store").await;
    store.fail("403 begin|put .*/blobs/");
    node.put_named("model", &large()).await;
    let small = node.put_named("notes", b"small").await;
    store.gets(1, "403 put", &small).await;
    // A round that has failed is followed by a listing. No round begins while that fails, so the next has both uploads.
    store.fail("403 list|begin|put .*/blobs/");
    store.gets(1, "403 list", "").await;
    store.fail("503 part2\n503 put .*/blobs/");
    store.gets(1, "503 put", &small).await;
    store.fail("503 part2|put|list");
    store.gets(1, "503 part2", "").await;
    node.shows("status", "503 Service Unavailable").await;
    store.fail("");
    store.gets(1, "200 complete", "").await;
    assert_eq!(store.count("200 part1", ""), 1);
}

#[tokio::test]
async fn an_abandoned_upload_is_aborted_once_the_store_replies() {
    let dir = tempfile::tempdir().unwrap();
    let store = FaultyStore::start(dir.path(), "").await;
    store.fail("403 part2\n503 abort");
    let node = store.agent("a", "").await;
    node.put_named("model", &large()).await;
    store.gets(5, "503 abort", "").await;
    store.fail("");
    store.gets(1, "200 complete", "").await;
    store.gets(store.count("200 begin", "") - 1, "200 abort", "").await;
}

#[tokio::test]
async fn a_private_authority_is_trusted_through_aws_ca_bundle() {
    let dir = tempfile::tempdir().unwrap();
    let request = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=store \
                   -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=critical,CA:FALSE \
                   -keyout key.pem -out certificate.pem";
    let mut openssl = Command::new("openssl");
    let made = openssl.args(request.split(' ')).current_dir(dir.path()).output().await.unwrap();
    assert!(made.status.success(), "{made:?}");
    let store = FaultyStore::start(dir.path(), "certificate.pem key.pem").await;
    let trusting = |file: &str| format!("{} AWS_CA_BUNDLE={file}", store.variables);

    let node = StoreNode::start(dir.path(), "a", &trusting("certificate.pem"), "").await;
    node.put_named("model", &large()).await;
    node.run("cluster backup --store").await;
    let ports = free_ports().unwrap();
    let mistaken = StoreNode::launch(dir.path(), "b", &trusting("key.pem"), "", ports);
    mistaken.logs("it has no certificate").await;
    let flags = "doctor --local --no-tasks -- --data-dir data --listen 127.0.0.1:0 --swim-port 0 --raft-port 0";
    let cli = Binaries::locate(None).unwrap().cli();
    let doctor = isolated(dir.path(), "doctor", &trusting("mistyped.pem"), &cli, flags);
    let printed = || fs::read_to_string(&doctor.log).unwrap();
    until("doctor has ended", || printed().contains(" passed, ")).await;
    assert!(printed().contains("AWS_CA_BUNDLE is ignored"), "{}", printed());
}

#[tokio::test]
async fn doctor_names_the_right_that_a_machine_lacks() {
    let dir = tempfile::tempdir().unwrap();
    let store = FaultyStore::start(dir.path(), "").await;
    let cli = Binaries::locate(None).unwrap().cli();
    for (name, fault, expected) in [
        ("all", "", "can list, write, read and delete"),
        ("list", "403 list", "cannot list"),
        ("write", "403 put", "cannot write a test object"),
        ("read", "403 get", "cannot read a test object"),
        ("delete", "403 delete", "cannot delete a test object"),
    ] {
        store.fail(fault);
        let flags = "doctor --local --no-tasks -- --data-dir data --listen 127.0.0.1:0 --swim-port 0 --raft-port 0";
        let doctor = isolated(dir.path(), name, &store.variables, &cli, flags);
        let printed = || fs::read_to_string(&doctor.log).unwrap();
        until("doctor has ended", || printed().contains(" passed, ")).await;
        assert!(printed().contains(expected), "{}", printed());
    }
    assert_eq!(store.count("200 put", ""), store.count("200 delete", "") + 1);
}

#[tokio::test]
async fn a_cluster_reports_a_store_that_it_cannot_read() {
    let dir = tempfile::tempdir().unwrap();
    let store = FaultyStore::start(dir.path(), "").await;
    let node = store.agent("a", "").await;
    node.run("cluster backup --store").await;
    store.fail("403 get|head");
    let taken = typed(&node.http, "cluster backup --store").await;
    assert!(String::from_utf8_lossy(&taken.stderr).contains("cannot read"), "{taken:?}");
    assert!(text(&typed(&node.http, "doctor --no-tasks").await).contains("cannot read or delete"));
    store.fail("");
    node.run("cluster backup --store").await;
    assert!(!node.run("status").await.contains("cannot read"));
}

#[tokio::test]
async fn a_backup_lists_the_blobs_once_and_reads_no_manifest() {
    let dir = tempfile::tempdir().unwrap();
    let store = FaultyStore::start(dir.path(), "").await;
    let node = store.agent("a", "").await;
    let first = json(&typed(&node.http, "cluster backup --store --json").await)["name"].take();
    let (cluster, _) = first.as_str().unwrap().split_once('/').unwrap();
    let forgotten = format!("lab/{cluster}/blobs/{}", "0".repeat(64));
    let url = store.variables.split(' ').find_map(|pair| pair.strip_prefix("AWS_ENDPOINT_URL="));
    let put = format!("-fsS --noproxy * -X PUT -d old {}/fleet/{forgotten}", url.unwrap());
    assert!(Command::new("curl").args(put.split(' ')).output().await.unwrap().status.success());
    node.run("cluster backup --store").await;
    store.gets(1, "200 delete", &forgotten).await;
    assert_eq!(store.count("200 get", ".json"), 0);
    // A new leader begins with a listing.
    assert_eq!(store.count("200 list", "/blobs/"), 1 + store.count("200 put", ".json"));
}

#[tokio::test]
async fn backups_take_turns_at_a_large_store_and_list_at_most_20_000_objects_each() {
    let dir = tempfile::tempdir().unwrap();
    let node = StoreNode::start(dir.path(), "a", "", "").await;
    node.put_named("model", b"weights").await;
    let cluster = node.run("cluster members --json").await;
    let cluster = serde_json::from_str::<Value>(&cluster).unwrap()["cluster_id"].take();
    let cluster = cluster.as_str().unwrap();
    node.kill().await;
    let key = |number: u32| format!("lab/{cluster}/blobs/{:04x}{}\n", number * 2, "0".repeat(60));
    fs::write(dir.path().join("keys"), String::from_iter((0..30_000).map(key))).unwrap();
    let store = FaultyStore::start(dir.path(), "").await;
    // The leftovers stay, so that the store stays large.
    store.fail("403 delete .*/blobs/");
    let node = store.agent("a", "").await;
    let listed = || {
        let log = fs::read_to_string(&store.program.log).unwrap();
        let counts =
            log.lines().filter_map(|line| line.strip_prefix("listed ")?.parse::<u32>().ok());
        counts.sum::<u32>()
    };
    node.run("cluster backup --store").await;
    for _ in 0..4 {
        let before = listed();
        node.run("cluster backup --store").await;
        assert!((9_000..=20_000).contains(&(listed() - before)), "{}", listed() - before);
    }
    for number in [0, 12_345, 29_999] {
        store.gets(1, "403 delete", key(number).trim()).await;
    }
}

#[tokio::test]
async fn a_backup_replaces_objects_that_have_vanished_or_shrunk() {
    let dir = tempfile::tempdir().unwrap();
    let node = StoreNode::start(dir.path(), "a", "RINGRIFT_STORE=bucket", "").await;
    let vanished = node.put_named("vanished", b"one").await;
    let shrunk = node.put_named("shrunk", b"two").await;
    let first = json(&typed(&node.http, "cluster backup --store --json").await)["name"].take();
    let (cluster, _) = first.as_str().unwrap().split_once('/').unwrap();
    let blobs = dir.path().join("bucket").join(cluster).join("blobs");
    fs::remove_file(blobs.join(&vanished)).unwrap();
    node.run("cluster backup --store").await;
    assert_eq!(fs::read(blobs.join(&vanished)).unwrap(), b"one");
    fs::write(blobs.join(&shrunk), "t").unwrap();
    node.run("cluster backup --store").await;
    assert_eq!(fs::read(blobs.join(&shrunk)).unwrap(), b"two");
    assert!(!node.log().contains("not up to date"), "{}", node.log());
}

#[tokio::test]
async fn the_download_of_a_backup_file_raises_no_alarm_and_holds_up_no_upload() {
    let dir = tempfile::tempdir().unwrap();
    let store = FaultyStore::start(dir.path(), "").await;
    let node = store.agent("a", "--backup-every 1s").await;
    // The file is larger than the buffers of a connection, so its download lasts.
    node.put_named("model", &large().repeat(3)).await;
    let request = format!(
        "GET /cluster/backup?blobs=all HTTP/1.1\r\nHost: a\r\nX-RingRift-Auth: {SECRET}\r\n\r\n"
    );
    let begin = || async {
        let mut connection = TcpStream::connect(node.http.as_str()).await.unwrap();
        connection.write_all(request.as_bytes()).await.unwrap();
        let mut status = [0_u8; 12];
        connection.read_exact(&mut status).await.unwrap();
        Ok(status.ends_with(b"200").then_some(connection))
    };
    let download = wait_for("the download begins", LIMIT, begin).await.unwrap();
    for name in ["one", "two", "three"] {
        let digits = node.put_named(name, name.as_bytes()).await;
        store.gets(1, "200 put", &digits).await;
    }
    drop(download);
    node.run("cluster backup --store").await;
    assert!(!node.log().contains("not up to date"), "{}", node.log());
}

#[tokio::test]
async fn an_archived_object_stops_no_backup_of_a_restored_cluster() {
    let dir = tempfile::tempdir().unwrap();
    let store = FaultyStore::start(dir.path(), "").await;
    let old = store.agent("old", "").await;
    let archived = old.put_named("archived", b"last year").await;
    let delayed = old.put_named("delayed", b"champion").await;
    old.run("cluster backup --store").await;
    old.vanish().await;

    let refusal = format!("403 (get|copy) .*{archived}");
    store.fail(&format!("{refusal}\n503 (get|copy) .*{delayed}"));
    let new = store.agent("new", "--restore").await;
    let fresh = new.put_named("fresh", b"new model").await;
    store.gets(1, "200 put", &fresh).await;
    new.shows("status", "2 of the restored blobs cannot be copied").await;
    new.shows("status", "1 blob lost").await;

    store.fail(&refusal);
    new.run("cluster backup --store").await;
    assert_eq!(store.count("200 copy", &delayed), 1);
    assert!(new.run("status").await.contains(&format!("cannot read blake3:{archived}")));

    store.fail("");
    new.run("cluster backup --store").await;
    assert_eq!(store.count("200 copy", &archived), 1);
    assert!(!new.run("status").await.contains("cannot be copied"));
}
