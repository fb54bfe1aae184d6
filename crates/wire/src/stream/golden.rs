//! The messages of the stream, held against the golden files of each format.

use std::collections::{BTreeMap, BTreeSet};

use ringrift_spec::id::{Position, Token, WorkId};
use ringrift_support::golden;
use serde::{Deserialize, Serialize};

use super::message::{
    AddedWork, Answer, ClaimRenewal, ClaimedWork, Completion, Failing, Hello, Hold, Host, Message,
    NewWork, Operation, Outcome, Predecessor, Refused, RenewedClaims, Request, Response,
    SessionStamp, Terms, Welcome, WorkClaim, WorkDependency,
};
use super::{MAGIC, PROTOCOL};
use crate::stream::frame;

const HOLD: Hold =
    Hold { work_id: WorkId(300), token: Token { mode_epoch: 0, term: 2, index: 130, n: 1 } };

/// One frame of each kind. Postcard writes a list as its length and the frames behind each other.
#[derive(Serialize, Deserialize)]
struct Frames {
    hello: Hello,
    welcome: Vec<Welcome>,
    requests: Vec<Request>,
    messages: Vec<Message>,
}

fn refused() -> Refused {
    Refused {
        code: "BACKPRESSURE".to_owned(),
        error: "too much".to_owned(),
        field: Some("items".to_owned()),
        retry_after_ms: Some(50),
    }
}

fn write() -> Vec<u8> {
    let host = Host {
        node_id: "node-a".to_owned(),
        cluster_id: "golden".to_owned(),
        leads: false,
        leader: Some("10.0.0.1:8770".to_owned()),
        requests_max: 100,
    };
    let silent = Some("10.0.0.2:8770".to_owned());
    let session = Some(SessionStamp { session: 1, seq: 3, acknowledged: 2 });
    let requests = (1..).zip(operations());
    let outcomes = answers().into_iter().map(Outcome::Done).chain([
        Outcome::Refused(refused()),
        Outcome::NotLeader { leader: Some("10.0.0.1:8770".to_owned()) },
    ]);
    let position = Position { term: 2, index: 131 };
    let responses = (1..).zip(outcomes);
    let responses = responses.map(|(number, outcome)| Response { number, position, outcome });
    let frames = Frames {
        hello: Hello { magic: MAGIC, protocol: PROTOCOL, client: "probe".to_owned(), silent },
        welcome: vec![Welcome::Accepted(host), Welcome::Refused(refused())],
        requests: requests
            .map(|(number, operation)| Request { number, session, operation })
            .collect(),
        messages: responses.map(Message::Response).chain([Message::Goodbye(refused())]).collect(),
    };
    postcard::to_stdvec(&frames).unwrap()
}

fn operations() -> Vec<Operation> {
    let labels = BTreeMap::from([("zone".to_owned(), "east".to_owned())]);
    let capabilities = BTreeSet::from(["chess".to_owned()]);
    let after = [Predecessor::Item(WorkId(3)), Predecessor::Earlier(0)];
    let terms = Terms {
        cpu_milli: 1,
        memory_mib: 2,
        gpu_milli: 3,
        disk_free_mib: 4,
        group: Some("g".to_owned()),
        after: after.map(|item| WorkDependency { item, ok: true }).into(),
        pending_timeout_ms: Some(5),
        total_timeout_ms: Some(6),
    };
    let work = NewWork {
        key: Some("key".to_owned()),
        queue: Some("tenant".to_owned()),
        work_type: "selfplay".to_owned(),
        priority: 7,
        config: "{}".to_owned(),
        timeout_ms: 8,
        max_attempts: 9,
        delay_ms: 10,
        capabilities: capabilities.clone(),
        labels: labels.clone(),
        terms: Some(Box::new(terms)),
    };
    let claim = WorkClaim {
        node_id: "node-a".to_owned(),
        capabilities,
        labels,
        work_types: BTreeSet::from(["selfplay".to_owned()]),
        max_items: 1,
        lease_ms: 2,
        wait_ms: 3,
    };
    let heartbeat = ClaimRenewal { node_id: "node-a".to_owned(), claims: vec![HOLD], lease_ms: 4 };
    vec![
        Operation::Add(vec![work]),
        Operation::Claim(claim),
        Operation::Start(HOLD),
        Operation::Heartbeat(heartbeat),
        Operation::Complete(vec![Completion { hold: HOLD, result: "{}".to_owned() }]),
        Operation::Fail(Failing { hold: HOLD, error: "no engine".to_owned(), retry: true }),
        Operation::Ping,
        Operation::OpenSession,
    ]
}

fn answers() -> Vec<Answer> {
    let claimed = ClaimedWork {
        hold: HOLD,
        work_type: "selfplay".to_owned(),
        priority: 1,
        config: "{}".to_owned(),
        attempts: 2,
        max_attempts: 3,
        timeout_ms: 4,
        deadline_ms: 5,
        run_id: Some("run".to_owned()),
        devices: vec![(6, 1_000)],
    };
    vec![
        Answer::Added(vec![AddedWork { work_id: WorkId(1), fresh: true }]),
        Answer::Claimed(vec![claimed]),
        Answer::Started,
        Answer::Renewed(RenewedClaims { renewed: 1, lost: vec![WorkId(2)] }),
        Answer::Completed(vec![None, Some(refused())]),
        Answer::Failed { retry_at_ms: Some(7) },
        Answer::Here,
        Answer::Session(8),
    ]
}

fn read(bytes: &[u8]) -> String {
    let Frames { hello, welcome, requests, messages } = postcard::from_bytes(bytes).unwrap();
    let mut lines = vec![serde_json::to_string(&hello)];
    lines.extend(welcome.iter().map(serde_json::to_string));
    lines.extend(requests.iter().map(serde_json::to_string));
    lines.extend(messages.iter().map(serde_json::to_string));
    lines.into_iter().map(|line| line.unwrap() + "\n").collect()
}

#[test]
fn every_released_frame_of_the_stream_is_read() {
    let words = [
        golden::variants::<Welcome>(),
        golden::variants::<Operation>(),
        golden::variants::<Predecessor>(),
        golden::variants::<Message>(),
        golden::variants::<Outcome>(),
        golden::variants::<Answer>(),
    ];
    golden::check("stream", write, read, &words.concat());
}

#[test]
fn fuzzed_frames_are_read_or_refused() {
    fn each<T: Serialize + serde::de::DeserializeOwned>(messages: &[T]) {
        let framed = |message| {
            let mut bytes = Vec::new();
            frame::push(&mut bytes, message, usize::MAX).unwrap();
            bytes
        };
        ringrift_support::fuzz::check(
            &messages.iter().map(framed).collect::<Vec<_>>(),
            50_000,
            |bytes| {
                // Also behind a wrong length.
                let is_read =
                    frame::decode::<T>("a message", bytes.get(4..).unwrap_or_default()).is_ok();
                frame::split(bytes, 1 << 20).is_ok() && is_read
            },
        );
    }
    let Frames { hello, welcome, requests, messages } = postcard::from_bytes(&write()).unwrap();
    each(&[hello]);
    each(&welcome);
    each(&requests);
    each(&messages);
}
