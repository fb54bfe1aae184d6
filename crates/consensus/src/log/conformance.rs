//! One set of tests for both kinds of log, and for the move between them.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use openraft::vote::RaftLeaderId as _;
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use ringrift_core::mode::Protocol;

use super::*;
use crate::type_config::LeaderId;

const BOTH: [Protocol; 2] = [Protocol::Raft, Protocol::Bully];
/// It has the highest bit, which SQLite takes for a sign.
const OWNER: u64 = u64::MAX - 7;

/// The content that a log should have.
#[derive(Default)]
struct Expected {
    entries: BTreeMap<u64, (LogId, Bytes)>,
    ends: LogEnds,
    term: u64,
}

impl Expected {
    fn log_id(&self, index: u64) -> LogId {
        LogId::new(LeaderId::new(self.term, OWNER), index)
    }

    fn append(&mut self, log: &mut dyn Log, count: u64, random: &mut StdRng) {
        let first = self.ends.last.map_or(0, |last| last.index + 1);
        let entry = |index| {
            let payload = vec![random.random::<u8>(); random.random_range(1..300)];
            (self.log_id(index), Bytes::from(payload))
        };
        let entries: Vec<_> = (first..first + count).map(entry).collect();
        self.entries.extend(entries.iter().map(|entry| (entry.0.index, entry.clone())));
        self.ends.last = entries.last().map(|(log_id, _)| *log_id);
        log.append(entries, Done::new(Result::unwrap)).unwrap();
    }

    /// Makes one random change to the log and to this.
    fn change(&mut self, log: &mut dyn Log, random: &mut StdRng) {
        let at = random.random_range(0..self.entries.len().max(1));
        match (random.random_range(0..8), self.entries.values().nth(at).map(|entry| entry.0)) {
            (0, Some(keep)) => {
                self.entries.retain(|index, _| *index <= keep.index);
                self.ends.last = Some(keep);
                self.term += 1;
                Done::wait_for(|done| log.truncate_after(Some(keep), done)).unwrap();
            }
            (1, Some(upto)) => self.purge(log, upto),
            // A snapshot from the leader reaches beyond the log.
            (2, _) if random.random_ratio(1, 4) => {
                self.purge(log, self.log_id(self.ends.last.map_or(0, |last| last.index) + 5));
            }
            (3, _) => {
                self.term += 1;
                let vote =
                    Vote { leader_id: LeaderId::new(self.term, 9), committed: random.random() };
                self.ends.vote = Some(vote);
                Done::wait_for(|done| log.save_vote(vote, done)).unwrap();
            }
            // More entries than the cache holds.
            (4, _) => self.append(log, 1_500, random),
            _ => self.append(log, random.random_range(1..9), random),
        }
    }

    fn purge(&mut self, log: &mut dyn Log, upto: LogId) {
        self.entries.retain(|index, _| *index > upto.index);
        self.ends.purged = Some(upto);
        self.ends.last = self.ends.last.filter(|last| last.index > upto.index).or(Some(upto));
        log.purge(upto).unwrap();
    }

    fn check(&self, log: &dyn Log, case: &str) {
        assert_eq!(log.ends(), self.ends, "{case}");
        let entries: Vec<_> = self.entries.values().cloned().collect();
        assert!(log.read(0, u64::MAX, usize::MAX).unwrap() == entries, "{case}");
        assert!(log.read(0, u64::MAX, 0).unwrap() == entries[..entries.len().min(1)], "{case}");
        let bytes: usize = entries.iter().map(|(_, payload)| payload.len()).sum();
        assert_eq!(log.bytes_from(0), bytes as u64, "{case}");
    }
}

fn store(raft: &Path) -> LogStore {
    LogStore::new(files::open(raft).unwrap(), Flushes::new())
}

#[test]
fn both_logs_keep_a_random_history_through_restarts() {
    for (protocol, seed) in BOTH.into_iter().flat_map(|it| (0..4).map(move |seed| (it, seed))) {
        let directory = tempfile::tempdir().unwrap();
        let case = format!("{protocol:?}, seed {seed}");
        let mut random = StdRng::seed_from_u64(seed);
        let mut expected = Expected::default();
        files::open_as(directory.path(), protocol).unwrap().belong_to(OWNER).unwrap();
        for _life in 0..4 {
            let mut log = files::open_as(directory.path(), protocol).unwrap();
            assert_eq!(log.owner(), Some(OWNER), "{case}");
            for _ in 0..12 {
                expected.check(&*log, &case);
                expected.change(&mut *log, &mut random);
            }
        }
    }
}

#[test]
fn a_log_moves_back_and_forth_with_its_pending_writes() {
    let directory = tempfile::tempdir().unwrap();
    let raft = directory.path();
    let mut random = StdRng::seed_from_u64(7);
    let mut expected = Expected::default();
    for to in [Protocol::Bully, Protocol::Raft].repeat(5) {
        let store = store(raft);
        for _ in 0..5 {
            expected.change(store.frozen().as_deref_mut().unwrap(), &mut random);
        }
        store.move_to(raft, to, OWNER).unwrap();
        expected.change(store.frozen().as_deref_mut().unwrap(), &mut random);
        store.close();
        assert_eq!(BOTH.map(|it| files::folder_of(raft, it).exists()), BOTH.map(|it| it == to));
        let log = files::open(raft).unwrap();
        assert_eq!(log.owner(), Some(OWNER));
        expected.check(&*log, &format!("moved to {to:?}"));
    }
}

#[test]
fn a_move_that_fails_leaves_the_old_log_in_use_and_the_next_one_begins_anew() {
    let directory = tempfile::tempdir().unwrap();
    let raft = directory.path();
    let mut random = StdRng::seed_from_u64(7);
    let mut expected = Expected::default();
    let store = store(raft);
    expected.append(store.frozen().as_deref_mut().unwrap(), 5, &mut random);
    fs::create_dir(raft.join("protocol.partial")).unwrap();
    store.move_to(raft, Protocol::Bully, OWNER).unwrap_err();
    expected.append(store.frozen().as_deref_mut().unwrap(), 5, &mut random);
    assert_eq!(files::protocol(raft).unwrap(), Protocol::Raft);
    assert!(!raft.join("journal").exists());
    fs::create_dir_all(raft.join("journal/left-by-a-crash")).unwrap();
    fs::remove_dir(raft.join("protocol.partial")).unwrap();
    store.move_to(raft, Protocol::Bully, OWNER).unwrap();
    expected.check(store.frozen().as_deref().unwrap(), "the second move");
}

#[test]
fn a_log_that_is_in_use_is_refused() {
    for protocol in BOTH {
        let directory = tempfile::tempdir().unwrap();
        let _first = files::open_as(directory.path(), protocol).unwrap();
        let second = files::open_as(directory.path(), protocol).err().unwrap();
        assert_eq!(second.kind(), io::ErrorKind::ResourceBusy);
    }
}

#[test]
fn a_journal_that_somebody_has_changed_is_refused() {
    for damage in [
        "UPDATE entries SET payload = x'00' WHERE position = 2",
        "DELETE FROM entries WHERE position = 0",
        "DELETE FROM entries WHERE position = 2",
        "DELETE FROM entries WHERE position = 4",
        "UPDATE summary SET checksum = checksum + 1",
        "DELETE FROM summary",
    ] {
        let directory = tempfile::tempdir().unwrap();
        let open = || files::open_as(directory.path(), Protocol::Bully);
        Expected::default().append(&mut *open().unwrap(), 5, &mut StdRng::seed_from_u64(7));
        let file = directory.path().join("journal/journal.sqlite");
        rusqlite::Connection::open(file).unwrap().execute(damage, []).unwrap();
        let error = open().err().unwrap_or_else(|| panic!("opened after {damage}"));
        assert!(error.to_string().contains("is damaged"), "{damage}: {error}");
    }
}

#[test]
fn fuzzed_journals_are_read_or_refused() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("journal.sqlite");
    let mut log = journal::Journal::open(directory.path()).unwrap();
    Expected::default().append(&mut log, 40, &mut StdRng::seed_from_u64(1));
    drop(log);
    ringrift_support::fuzz::check(&[fs::read(&file).unwrap()], 300, |bytes| {
        fs::write(&file, bytes).unwrap();
        journal::Journal::open(directory.path()).is_ok()
    });
}
