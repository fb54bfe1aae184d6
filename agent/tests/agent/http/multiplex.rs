//! Forwarded requests share one connection.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use reqwest::Method;
use ringrift_auth::Authenticator;
use ringrift_client::Client;
use ringrift_cluster::breaker::Circuit;
use ringrift_net::gossip::Profile;
use ringrift_net::peers::{Lost, Peers};
use ringrift_system::clock::Clock;
use ringrift_trust::tls::{Callers, agent_name, trusts_nobody};
use ringrift_trust::{Secrets, Trust};
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, copy_bidirectional};
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::{TlsAcceptor, TlsConnector};

use super::harness::{start, until};

const FLAGS: &str = "--slots 0 --token s3cret";

fn trust() -> Trust {
    Trust::new(Secrets::parse("s3cret").unwrap(), &["127.0.0.1".to_owned()]).unwrap()
}

fn peers() -> Peers {
    Peers::new(Authenticator::of(trust(), Clock::start()), Profile::default()).unwrap()
}

async fn health(peers: &Peers, at: SocketAddr) -> Result<u16, Lost> {
    let address = at.to_string();
    let headers = reqwest::header::HeaderMap::new();
    let reply = peers.forward(Method::GET, &address, "/health", headers, "".into()).await?;
    Ok(reply.status().as_u16())
}

/// The established connections to an address on this machine.
fn connections_to(address: &str) -> usize {
    let end = format!(":{:04X} 01 ", address.parse::<SocketAddr>().unwrap().port());
    std::fs::read_to_string("/proc/net/tcp").unwrap().matches(&end).count()
}

#[tokio::test]
async fn a_hundred_forwarded_claims_need_no_hundred_connections() {
    let leader = start(FLAGS).await;
    let client = start(&format!("{FLAGS} --client --node-id c --join {}", leader.address)).await;
    let claim = json!({ "node_id": "a", "wait_seconds": 1 });
    for reply in join_all((0..100).map(|_| client.post("/work/claim", &claim))).await {
        assert_eq!(reply.ok()["items"], json!([]));
    }
    // Gossip and the leader's calls to itself have some too.
    assert!((1..30).contains(&connections_to(&leader.address)));
}

#[tokio::test]
async fn a_slow_handshake_outlives_its_requests_and_a_broken_connection_is_replaced() {
    let agent = start(FLAGS).await;
    let peers = peers();
    let proxy = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let at = proxy.local_addr().unwrap();
    for _ in 0..10 {
        assert!(matches!(health(&peers, at).await, Err(Lost::Unsent(_))));
    }
    assert!(peers.circuits()[&at.to_string()].is_open());
    for _ in 0..2 {
        let one_connection = async {
            let (mut near, _) = proxy.accept().await?;
            copy_bidirectional(&mut near, &mut TcpStream::connect(&agent.address).await?).await
        };
        let reply = until("a reply", || async { health(&peers, at).await.ok() });
        tokio::select! {
            ended = one_connection => panic!("the connection was abandoned: {ended:?}"),
            status = reply => assert_eq!(status, 200),
        }
        assert!(peers.circuits().is_empty());
    }
}

#[tokio::test]
async fn an_agent_without_http_2_gets_http_1_even_through_an_open_circuit() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let authenticator = Authenticator::of(trust(), Clock::start());
    let peers = Peers::connecting_within(authenticator, Duration::from_secs(60)).unwrap();
    let at = listener.local_addr().unwrap();
    while !peers.circuits().get(&at.to_string()).is_some_and(Circuit::is_open) {
        peers.ask::<()>(&at.to_string(), "/unanswered").await;
    }
    let acceptor = TlsAcceptor::from(trust().server(Callers::Anybody).unwrap());
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let mut head = [0; 1_024];
            if let Ok(mut stream) = acceptor.accept(stream).await
                && let Ok(length) = stream.read(&mut head).await
                && head[..length].starts_with(b"GET /health HTTP/1.1\r\n")
            {
                stream.write_all(b"HTTP/1.1 204 No Content\r\n\r\n").await.unwrap();
            }
        }
    });
    // The circuit then admits one trial, for both the handshake and the request.
    tokio::time::sleep(Duration::from_secs(1)).await;
    assert_eq!(health(&peers, at).await.unwrap(), 204);
}

#[tokio::test]
async fn only_a_caller_with_a_certificate_may_multiplex() {
    let agent = start(FLAGS).await;
    for has_certificate in [true, false] {
        let mut tls = Arc::unwrap_or_clone(trust().client().unwrap());
        tls.alpn_protocols.push(b"ringrift-h2".to_vec());
        if !has_certificate {
            tls.client_auth_cert_resolver = trusts_nobody().unwrap().client_auth_cert_resolver;
        }
        let stream = TcpStream::connect(&agent.address).await.unwrap();
        let connecting = TlsConnector::from(Arc::new(tls)).connect(agent_name(), stream);
        // A server of HTTP/2 sends its settings first.
        assert_eq!(connecting.await.unwrap().read_u8().await.is_ok(), has_certificate);
    }
}

#[tokio::test]
async fn an_agents_connection_to_itself_outlasts_that_of_a_silent_stranger() {
    let agent = start(FLAGS).await;
    let proxy = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let at = proxy.local_addr().unwrap().to_string();
    let client = Client::of_own_agent(&at, &trust(), Duration::from_secs(30)).unwrap();
    let one_connection = async {
        let (mut near, _) = proxy.accept().await?;
        copy_bidirectional(&mut near, &mut TcpStream::connect(&agent.address).await?).await
    };
    let two_calls = async {
        client.get::<Value>("/health").await.unwrap();
        TcpStream::connect(&agent.address).await.unwrap().read_u8().await.unwrap_err();
        client.get::<Value>("/health").await.unwrap();
    };
    tokio::select! {
        ended = one_connection => panic!("the connection was closed: {ended:?}"),
        () = two_calls => {}
    }
}
