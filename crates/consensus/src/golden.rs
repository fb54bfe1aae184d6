//! Holds what this crate writes to disk and sends to other agents against the golden files of each format.

mod story;

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;
use std::sync::mpsc;

use openraft::raft::{AppendEntriesRequest, SnapshotResponse, TransferLeaderRequest, VoteResponse};
use openraft::vote::RaftLeaderId as _;
use ringrift_core::command::{Batch, Command, FORMAT};
use ringrift_core::event::Event;
use ringrift_core::id::Position;
use ringrift_core::machine::Machine;
use ringrift_core::time::Moment;
use ringrift_support::fuzz;
use ringrift_support::golden;
use ringrift_wire::backup;
use serde::{Deserialize, Serialize};

use crate::Member;
use crate::blob::Blob;
use crate::entry::{Encoded, Proposal};
use crate::log::wal::Wal;
use crate::log::{self, Done, Log as _, OwnedLog as _};
use crate::machine::snapshot::SnapshotDirectory;
use crate::machine::{Replica, position_of};
use crate::promise::Promise;
use crate::restore::restore;
use crate::type_config::{Entry, LeaderId, LogId, Membership, Payload, SnapshotMeta, Vote};
use crate::wire::{
    self, AppendEntriesResponse, Appended, Hello, Identity, Numbered, Purpose, Request, Response,
    SnapshotBegin, SnapshotPart, VoteRequest, Welcome,
};

const ROOM: u64 = 1 << 20;

fn json(value: &impl Serialize) -> String {
    serde_json::to_string(value).unwrap() + "\n"
}

fn leader() -> LeaderId {
    LeaderId::new(3, 77)
}

fn log_id(position: Position) -> LogId {
    LogId::new(LeaderId::new(position.term, 77), position.index)
}

fn vote() -> Vote {
    Vote { leader_id: leader(), committed: true }
}

fn membership() -> openraft::Membership<u64, Member> {
    let member = Member {
        node_id: "node-a".parse().unwrap(),
        raft_address: "127.0.0.1:4321".to_owned(),
        http_address: "127.0.0.1:8770".to_owned(),
        zone: Some("east".parse().unwrap()),
    };
    openraft::Membership::new(vec![BTreeSet::from([77])], BTreeMap::from([(77, member)])).unwrap()
}

/// The entries of the story, between two that openraft writes for itself.
fn entries() -> Vec<Entry> {
    let batches = story::tell().batches.into_iter().map(|(position, batch)| {
        let commands = Encoded::of(&batch.commands).unwrap();
        let proposal = Proposal::merge(batch.now, [commands].iter()).unwrap();
        Entry { log_id: log_id(position), payload: Payload::Normal(proposal) }
    });
    let mut entries: Vec<_> = batches.collect();
    for payload in [Payload::Blank, Payload::Membership(membership())] {
        let index = entries.len() as u64 + 1;
        entries.push(Entry { log_id: log_id(Position { term: 3, index }), payload });
    }
    entries
}

fn in_words(entry: &Entry) -> String {
    let Entry { log_id, payload } = entry;
    match payload {
        Payload::Normal(proposal) => json(&(log_id, proposal.batch().unwrap())),
        other @ (Payload::Blank | Payload::Membership(_)) => json(&(log_id, other)),
    }
}

/// The file of a log's first segment.
fn segment(directory: &Path) -> std::path::PathBuf {
    directory.join(format!("{:016x}.segment", 1))
}

fn write_log() -> Vec<u8> {
    let directory = tempfile::tempdir().unwrap();
    let mut log = Wal::open(directory.path()).unwrap();
    let (done, durable) = mpsc::sync_channel(4);
    let wait = || {
        let done = done.clone();
        Done::new(move |outcome| done.send(outcome).unwrap())
    };
    log.belong_to(77).unwrap();
    log.save_vote(vote(), wait()).unwrap();
    let mut entries: Vec<_> = entries().iter().map(|entry| log::encode(entry).unwrap()).collect();
    let last = entries.split_off(entries.len() - 1);
    // One that another leader cuts off.
    let surplus =
        (log_id(Position { term: 2, index: entries.len() as u64 + 1 }), last[0].1.clone());
    let keep = entries.last().map(|(log_id, _)| *log_id);
    log.append(entries, wait()).unwrap();
    log.append(vec![surplus], wait()).unwrap();
    log.truncate_after(keep, Done::new(Result::unwrap)).unwrap();
    log.save_committed(log_id(Position { term: 3, index: 9 })).unwrap();
    log.purge(log_id(Position { term: 3, index: 1 })).unwrap();
    log.append(last, wait()).unwrap();
    for _ in 0..4 {
        durable.recv().unwrap().unwrap();
    }
    drop(log);
    fs::read(segment(directory.path())).unwrap()
}

fn open_log(bytes: &[u8]) -> (tempfile::TempDir, Wal) {
    let directory = tempfile::tempdir().unwrap();
    fs::write(segment(directory.path()), bytes).unwrap();
    let log = Wal::open(directory.path()).unwrap();
    (directory, log)
}

fn entries_of(log: &Wal) -> Vec<Entry> {
    let entries = log.read(0, u64::MAX, usize::MAX).unwrap().into_iter();
    entries.map(|(log_id, bytes)| log::decode(log_id, &bytes).unwrap()).collect()
}

fn read_log(bytes: &[u8]) -> String {
    let (_directory, log) = open_log(bytes);
    let ends = log.ends();
    let mut text = json(&(log.owner(), ends.vote, ends.last, ends.purged, ends.committed));
    text.extend(entries_of(&log).iter().map(in_words));
    text
}

#[test]
fn every_released_log_is_read() {
    golden::check("log", write_log, read_log, &golden::variants::<Command>());
}

fn write_snapshot() -> Vec<u8> {
    snapshot_of(story::tell().machine)
}

fn snapshot_of(machine: Machine) -> Vec<u8> {
    let directory = tempfile::tempdir().unwrap();
    let applied = Some(log_id(machine.applied()));
    let membership = Membership::new(applied, membership());
    let replica = Replica { applied, membership, machine };
    let snapshots = SnapshotDirectory::open(directory.path().to_owned(), FORMAT).unwrap();
    let (written, _) = snapshots.write(&replica.freeze(), ROOM).unwrap();
    fs::read(&written.snapshot.path).unwrap()
}

/// JSON has no compound keys, so those become their JSON text.
fn with_text_keys(value: serde_value::Value) -> serde_value::Value {
    use serde_value::Value;
    let text = |key| match key {
        Value::Map(_) | Value::Seq(_) => Value::String(serde_json::to_string(&key).unwrap()),
        plain => plain,
    };
    match value {
        Value::Map(map) => {
            Value::Map(map.into_iter().map(|(key, it)| (text(key), with_text_keys(it))).collect())
        }
        Value::Seq(items) => Value::Seq(items.into_iter().map(with_text_keys).collect()),
        Value::Newtype(inner) | Value::Option(Some(inner)) => with_text_keys(*inner),
        plain => plain,
    }
}

/// One line for each field of the state, and one for what each later format added.
fn read_snapshot(bytes: &[u8]) -> String {
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("current.snapshot"), bytes).unwrap();
    let replica =
        SnapshotDirectory::open(directory.path().to_owned(), FORMAT).unwrap().load().unwrap();
    let state = with_text_keys(serde_value::to_value(replica.machine.freeze()).unwrap());
    let mut state = serde_json::to_value(state).unwrap();
    state.sort_all_objects();
    let (facts, added) = state.as_array().unwrap().split_first().unwrap();
    let fields = facts.as_object().unwrap().iter();
    let fields = fields.map(|(name, value)| format!("{name}: {value}\n"));
    let added = added.iter().map(|part| format!("added: {part}\n"));
    json(&(replica.applied, &replica.membership)) + &fields.chain(added).collect::<String>()
}

#[test]
fn every_released_snapshot_is_read() {
    golden::check("snapshot", write_snapshot, read_snapshot, &golden::variants::<Event>());
}

/// Members of an older version apply the same entries. So what a command does belongs to the format.
#[test]
fn the_commands_of_each_format_still_lead_to_the_same_state() {
    (1..=FORMAT).for_each(replay);
}

fn replay(format: u16) {
    let golden = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/golden");
    let (_directory, log) = open_log(&fs::read(golden.join(format!("log-{format}.bin"))).unwrap());
    let mut machine = story::empty();
    // The first entry was dropped from the log.
    let first = Batch { now: Moment(1_700_000_001_000), commands: vec![Command::Tick] };
    machine.apply(Position { term: 3, index: 1 }, &first);
    for Entry { log_id, payload } in entries_of(&log) {
        if let Payload::Normal(proposal) = payload {
            machine.apply(position_of(log_id), &proposal.batch().unwrap());
        }
    }
    let then = fs::read_to_string(golden.join(format!("snapshot-{format}.txt"))).unwrap();
    let now = read_snapshot(&snapshot_of(machine));
    let lines = |text: &str| text.lines().map(str::to_owned).collect::<Vec<_>>();
    assert_eq!(lines(&now), lines(&then), "format {format}");
}

fn write_backup() -> Vec<u8> {
    let snapshot = write_snapshot();
    let last = story::tell().batches.len() as u64;
    let head = backup::Head {
        cluster_id: "golden".to_owned(),
        node_id: "node-a".to_owned(),
        term: 3,
        index: last,
        created_ms: 1_700_000_000_000,
        version: "0.1.0".to_owned(),
    };
    let mut bytes = backup::begin(&head).unwrap();
    bytes.extend(snapshot.chunks(2_000).flat_map(backup::block));
    bytes.extend(backup::end(snapshot.len() as u64));
    bytes
}

fn read_backup(bytes: &[u8]) -> String {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("backup");
    fs::write(&file, bytes).unwrap();
    let head = backup::Reader::open(fs::File::open(&file).unwrap()).unwrap().head().clone();
    let file = fs::File::open(file).unwrap();
    let node = "node-b".parse().unwrap();
    let restored = restore(file, directory.path(), &node, "anew", Moment(0)).unwrap();
    json(&(head, restored.cluster_id, restored.position, restored.unfinished))
}

#[test]
fn every_released_backup_is_restored() {
    golden::check("backup", write_backup, read_backup, &[]);
}

/// One frame of each kind. Postcard writes a list as its length and the frames behind each other.
#[derive(Serialize, Deserialize)]
struct Frames {
    hello: Vec<Hello>,
    welcome: Vec<Welcome>,
    requests: Vec<Numbered<Request>>,
    responses: Vec<Numbered<Response>>,
}

fn write_raft() -> Vec<u8> {
    let at = |index| Some(log_id(Position { term: 3, index }));
    let promise = Promise::under(leader(), at(9));
    let purposes =
        [Purpose::Log, Purpose::Heartbeat, Purpose::Snapshot, Purpose::Identify, Purpose::Barrier];
    let hello = purposes.map(|purpose| Hello {
        magic: wire::MAGIC,
        format: 1,
        cluster_id: "golden".to_owned(),
        node_id: "node-a".parse().unwrap(),
        raft_id: 77,
        purpose,
        reminder: Some((78, promise)),
    });
    let identity = Identity {
        node_id: "node-b".parse().unwrap(),
        raft_id: 78,
        format: 1,
        zone: Some("east".parse().unwrap()),
        cluster_id: "golden".to_owned(),
        initialized: true,
        former: Some(76),
        promised: Some(promise),
        held: None,
    };
    let frames = Frames {
        hello: hello.into(),
        welcome: vec![Welcome::Accepted(identity), Welcome::Refused("no".to_owned())],
        requests: numbered(requests()),
        responses: numbered(responses()),
    };
    wire::encode(&frames).unwrap().into()
}

fn numbered<T>(bodies: Vec<T>) -> Vec<Numbered<T>> {
    (1..).zip(bodies).map(|(number, body)| Numbered { number, body }).collect()
}

fn meta() -> SnapshotMeta {
    let last_log_id = Some(log_id(Position { term: 3, index: 9 }));
    SnapshotMeta { last_log_id, last_membership: Membership::new(last_log_id, membership()) }
}

fn requests() -> Vec<Request> {
    let last = Some(log_id(Position { term: 3, index: 1 }));
    let tick = Encoded::of(&[Command::Tick]).unwrap();
    let proposal = Proposal::merge(Moment(5), [tick].iter()).unwrap();
    let payloads = [Payload::Blank, Payload::Normal(proposal), Payload::Membership(membership())];
    let entries = (2..).zip(payloads);
    let entries = entries
        .map(|(index, payload)| Entry { log_id: log_id(Position { term: 3, index }), payload });
    let part = SnapshotPart {
        vote: vote(),
        meta: meta(),
        offset: 3,
        total: 6,
        data: Blob(vec![0, 255, 7]),
    };
    vec![
        Request::Append(AppendEntriesRequest {
            vote: vote(),
            prev_log_id: last,
            entries: entries.collect(),
            leader_commit: last,
        }),
        Request::Vote(VoteRequest::new(vote(), last)),
        Request::PreVote(VoteRequest::new(vote(), None)),
        Request::TransferLeader(TransferLeaderRequest::new(vote(), 78, last)),
        Request::Follows(vote()),
        Request::SnapshotBegin(SnapshotBegin { meta: meta(), total: 6 }),
        Request::SnapshotPart(part),
    ]
}

fn responses() -> Vec<Response> {
    let last = Some(log_id(Position { term: 3, index: 1 }));
    let appended = [
        AppendEntriesResponse::Success,
        AppendEntriesResponse::PartialSuccess(last),
        AppendEntriesResponse::Conflict,
        AppendEntriesResponse::HigherVote(vote()),
    ];
    let mut responses: Vec<_> =
        appended.map(|response| Response::Append(Appended { response, low: Some(300) })).into();
    responses.extend([
        Response::Vote(VoteResponse::new(vote(), last, true)),
        Response::PreVote(VoteResponse::new(vote(), None, false)),
        Response::TransferLeader(Ok(())),
        Response::Follows(true),
        Response::SnapshotBegun(3),
        Response::SnapshotPart(Some(SnapshotResponse::new(vote()))),
        Response::Failed("no".to_owned()),
    ]);
    responses
}

fn read_raft(bytes: &[u8]) -> String {
    let Frames { hello, welcome, requests, responses } = wire::decode(bytes).unwrap();
    let mut text: String = hello.iter().map(json).collect();
    text.extend(welcome.iter().map(json));
    text.extend(requests.iter().map(json));
    text.extend(responses.iter().map(json));
    text
}

#[test]
fn every_released_frame_of_the_raft_port_is_read() {
    let words = [
        golden::variants::<Purpose>(),
        golden::variants::<Welcome>(),
        golden::variants::<Request>(),
        golden::variants::<Response>(),
        golden::variants::<AppendEntriesResponse>(),
    ];
    golden::check("raft", write_raft, read_raft, &words.concat());
}

#[test]
fn fuzzed_frames_of_the_raft_port_are_read_or_refused() {
    fn each<T: Serialize + serde::de::DeserializeOwned>(frames: &[T]) {
        let samples: Vec<_> = frames.iter().map(|frame| wire::encode(frame).unwrap()).collect();
        fuzz::check(&samples, 50_000, |bytes| wire::decode::<T>(bytes).is_ok());
    }
    let Frames { hello, welcome, requests, responses } = wire::decode(&write_raft()).unwrap();
    each(&hello);
    each(&welcome);
    each(&requests);
    each(&responses);
}

#[test]
fn fuzzed_entries_are_read_or_refused() {
    let samples: Vec<_> = entries().iter().map(|entry| log::encode(entry).unwrap().1).collect();
    fuzz::check(&samples, 100_000, |bytes| {
        match log::decode(log_id(Position::default()), &bytes.to_vec().into()).map(|it| it.payload)
        {
            Ok(Payload::Normal(proposal)) => proposal.batch().is_ok(),
            other => other.is_ok(),
        }
    });
}

/// Behind its checksum, which would refuse nearly all inputs.
#[test]
fn fuzzed_snapshots_are_read_or_refused() {
    let sample = wire::encode(&story::tell().machine.freeze()).unwrap();
    fuzz::check(&[sample], 5_000, |bytes| wire::decode::<Machine>(bytes).is_ok());
}

#[test]
fn fuzzed_files_are_read_or_refused() {
    fuzz::check(&[write_backup()], 2_000, |bytes| {
        backup::Reader::open(bytes).and_then(backup::Reader::verify).is_ok()
    });
    let directory = tempfile::tempdir().unwrap();
    fuzz::check(&[write_snapshot()], 300, |bytes| {
        fs::write(directory.path().join("current.snapshot"), bytes).unwrap();
        SnapshotDirectory::open(directory.path().to_owned(), FORMAT)
            .and_then(|it| it.load())
            .is_ok()
    });
    fuzz::check(&[write_log()], 300, |bytes| {
        fs::write(segment(directory.path()), bytes).unwrap();
        Wal::open(directory.path()).is_ok()
    });
}
