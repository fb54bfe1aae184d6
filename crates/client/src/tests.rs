//! Tests requests with an unknown result, with simple fake agents.

use std::collections::BTreeMap;
use std::sync::Mutex;

use ringrift_wire::work;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};

use super::*;

const TIMEOUT: Duration = Duration::from_secs(5);

/// The shared state of the agents of a fake cluster.
#[derive(Debug, Default)]
struct Cluster {
    items: u64,
    opened: u64,
    sessions: BTreeMap<u64, BTreeMap<u64, u64>>,
    /// Refuses to open any.
    sessionless: bool,
    /// Number of further adds that are executed, but whose connection ends before the reply.
    silent_adds: u32,
    claims: u32,
    /// Number of further requests that are executed, but to which a gateway replies that its agent is away.
    away: u32,
}

enum Answer {
    /// A status and a body.
    Says(u16, String),
    /// The connection ends instead.
    Silence,
}

fn problem(status: u16, code: &str) -> Answer {
    Answer::Says(status, format!(r#"{{"error":"no","status":{status},"code":"{code}"}}"#))
}

impl Cluster {
    fn answer_by_gateway(&mut self, head: &str) -> Answer {
        let answer = self.answer(head);
        if self.away == 0 {
            return answer;
        }
        self.away -= 1;
        Answer::Says(504, "<html>Gateway Time-out</html>".to_owned())
    }

    fn answer(&mut self, head: &str) -> Answer {
        let header = |name: &str| {
            let line = head.lines().find_map(|line| line.strip_prefix(&format!("{name}: ")));
            line.map(|text| text.trim().parse::<u64>().unwrap())
        };
        match head.split(' ').nth(1).unwrap() {
            "/sessions" if self.sessionless => problem(429, "BACKPRESSURE"),
            "/sessions" => {
                self.opened += 1;
                self.sessions.insert(self.opened, BTreeMap::new());
                let body = format!(r#"{{"status":"open","session_id":"{}"}}"#, self.opened);
                Answer::Says(200, body)
            }
            "/work/add" => {
                self.add(header(ringrift_wire::SESSION_HEADER), header(ringrift_wire::SEQ_HEADER))
            }
            "/metrics" => Answer::Says(200, "text".to_owned()),
            "/work/claim" => {
                self.claims += 1;
                Answer::Silence
            }
            path if path.starts_with("/sessions/") => {
                let id: u64 = path.trim_start_matches("/sessions/").parse().unwrap();
                self.sessions.remove(&id);
                Answer::Says(200, r#"{"status":"closed","session_id":"1"}"#.to_owned())
            }
            path => panic!("{path}"),
        }
    }

    fn add(&mut self, session: Option<u64>, seq: Option<u64>) -> Answer {
        let told = match session {
            None => None,
            Some(id) => match self.sessions.get(&id) {
                None => return problem(404, "SESSION_UNKNOWN"),
                Some(answers) => answers.get(&seq.unwrap()).copied(),
            },
        };
        let work_id = told.unwrap_or_else(|| {
            self.items += 1;
            self.items
        });
        if let Some(id) = session {
            self.sessions.get_mut(&id).unwrap().insert(seq.unwrap(), work_id);
        }
        if self.silent_adds > 0 {
            self.silent_adds -= 1;
            return Answer::Silence;
        }
        let body = r#"{"status":"added","work_type":"t","priority":1,"work_id":"#;
        Answer::Says(200, format!(r#"{body}"{work_id}"}}"#))
    }
}

/// Starts the agents of a cluster and returns their addresses.
async fn agents(cluster: &Arc<Mutex<Cluster>>, count: usize) -> Vec<String> {
    let mut addresses = Vec::new();
    for _ in 0..count {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        addresses.push(listener.local_addr().unwrap().to_string());
        let cluster = Arc::clone(cluster);
        tokio::spawn(async move {
            while let Ok((connection, _)) = listener.accept().await {
                tokio::spawn(serve(connection, Arc::clone(&cluster)));
            }
        });
    }
    addresses
}

async fn serve(mut connection: TcpStream, cluster: Arc<Mutex<Cluster>>) {
    let mut bytes = Vec::new();
    while connection.read_buf(&mut bytes).await.unwrap() > 0 {
        let text = String::from_utf8(bytes.clone()).unwrap();
        let Some((head, body)) = text.split_once("\r\n\r\n") else { continue };
        let head = head.to_ascii_lowercase();
        let length = head.lines().find_map(|line| line.strip_prefix("content-length: "));
        if body.len() < length.map_or(0, |length| length.trim().parse().unwrap()) {
            continue;
        }
        bytes.clear();
        let answer = cluster.lock().unwrap().answer_by_gateway(&head);
        let Answer::Says(status, body) = answer else { return };
        let head = format!("HTTP/1.1 {status} X\r\ncontent-length: {}\r\n\r\n", body.len());
        connection.write_all(format!("{head}{body}").as_bytes()).await.unwrap();
    }
}

async fn world(cluster: Cluster, count: usize) -> (Arc<Mutex<Cluster>>, Client) {
    let cluster = Arc::new(Mutex::new(cluster));
    let client = Client::new(&agents(&cluster, count).await, None, TIMEOUT).unwrap();
    (cluster, client)
}

/// Items and sessions that there were.
fn counts(cluster: &Mutex<Cluster>) -> (u64, u64) {
    let cluster = cluster.lock().unwrap();
    (cluster.items, cluster.opened)
}

async fn add(client: &Client) -> Result<String, ClientError> {
    let added: work::Added = client.post("/work/add", &serde_json::json!({})).await?;
    Ok(added.work_id)
}

#[tokio::test]
async fn an_add_whose_answer_got_lost_is_carried_out_once() {
    for agents in [1, 2, 3] {
        let (cluster, client) =
            world(Cluster { silent_adds: 1, ..Cluster::default() }, agents).await;
        assert_eq!(add(&client).await.unwrap(), "1", "the answer of the first try");
        assert_eq!(add(&client).await.unwrap(), "2");
        assert_eq!(counts(&cluster), (2, 1));
        client.close().await;
        assert!(cluster.lock().unwrap().sessions.is_empty());
    }
}

#[tokio::test]
async fn a_session_that_ended_meanwhile_is_followed_by_another() {
    let (cluster, client) = world(Cluster::default(), 2).await;
    add(&client).await.unwrap();
    cluster.lock().unwrap().sessions.clear();
    assert_eq!(add(&client).await.unwrap(), "2");
    assert_eq!(cluster.lock().unwrap().opened, 2);
}

#[tokio::test]
async fn without_a_session_what_could_be_done_twice_is_not_sent_again() {
    let sessionless = Cluster { sessionless: true, silent_adds: 1, ..Cluster::default() };
    let (cluster, client) = world(sessionless, 2).await;
    let unknown = add(&client).await.unwrap_err();
    assert!(matches!(unknown, ClientError::Unanswered { .. }), "{unknown}");
    assert_eq!(cluster.lock().unwrap().items, 1);
    let (cluster, client) = world(Cluster { silent_adds: 1, ..Cluster::default() }, 2).await;
    let unknown = add(&client.without_sessions()).await.unwrap_err();
    assert!(matches!(unknown, ClientError::Unanswered { .. }), "{unknown}");
    assert_eq!(counts(&cluster), (1, 0));
}

#[tokio::test]
async fn in_a_session_of_the_caller_everything_is_sent_again() {
    let (cluster, client) = world(Cluster { silent_adds: 1, ..Cluster::default() }, 2).await;
    cluster.lock().unwrap().sessions.insert(9, BTreeMap::new());
    assert_eq!(add(&client.in_session("9", 0, 0)).await.unwrap(), "1");
    assert_eq!(add(&client.in_session("9", 0, 0)).await.unwrap(), "1", "the same request");
    assert_eq!(add(&client.in_session("9", 1, 1)).await.unwrap(), "2");
    assert_eq!(counts(&cluster), (2, 0));
}

#[tokio::test]
async fn a_claim_is_sent_again_only_when_it_never_left() {
    let (cluster, client) = world(Cluster::default(), 2).await;
    let claim = serde_json::json!({ "node_id": "n" });
    let unknown = client.post::<_, work::Claimed>("/work/claim", &claim).await.unwrap_err();
    assert!(matches!(unknown, ClientError::Unanswered { .. }), "{unknown}");
    assert_eq!(cluster.lock().unwrap().claims, 1);
    // No agent listens at the first address.
    let gone = TcpListener::bind("127.0.0.1:0").await.unwrap().local_addr().unwrap().to_string();
    let mut addresses = vec![gone];
    addresses.extend(agents(&cluster, 1).await);
    let client = Client::new(&addresses, None, TIMEOUT).unwrap();
    assert!(client.post::<_, work::Claimed>("/work/claim", &claim).await.is_err());
    assert_eq!(cluster.lock().unwrap().claims, 2);
}

#[test]
fn another_secret_explains_more_than_a_port_where_no_agent_listens() {
    let mut cause = String::new();
    for next in ["Connection refused", OTHER_SECRET, "Connection refused"] {
        Lost { sent: false, cause: next.to_owned() }.explain(&mut cause);
    }
    assert_eq!(cause, OTHER_SECRET);
}

#[tokio::test]
async fn a_gateway_without_its_agent_gives_no_reply() {
    let (cluster, client) = world(Cluster::default(), 2).await;
    add(&client).await.unwrap();
    cluster.lock().unwrap().away = 1;
    assert_eq!(add(&client).await.unwrap(), "2", "it is repeated in its session");
    cluster.lock().unwrap().away = 1;
    assert_eq!(client.get_text("/metrics").await.unwrap(), "text");
    cluster.lock().unwrap().away = 1;
    let unknown = add(&client.clone().without_sessions()).await;
    assert!(matches!(unknown, Err(ClientError::Unanswered { .. })), "{unknown:?}");
    assert_eq!(counts(&cluster), (3, 1));
}

#[tokio::test]
async fn loopback_is_reached_without_the_proxy() {
    let cluster = Arc::new(Mutex::new(Cluster::default()));
    let network = Network { proxy: Some("127.0.0.1:1".parse().unwrap()), authorities: None };
    let client = Client::over(&network, &agents(&cluster, 1).await, None, TIMEOUT).unwrap();
    assert_eq!(add(&client).await.unwrap(), "1");
}
