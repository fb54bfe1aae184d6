//! Watches that break and expire, so that the controller must list all objects again.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use std::{fs, io};

use ringrift_harness::agents::wait_for;
use ringrift_harness::program::Program;
use serde_json::json;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader, copy_bidirectional};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;

use crate::api::control::apply;
use crate::api::world::{Checked, RUN_LIMIT, SOON, SYSTEM, Trace, USERS, World};

/// More than the 25 objects on a page of the controller's lists.
const JOBS: usize = 30;
/// Delay of each further page, in which a controller could act on the pages before it.
const PAGE_DELAY: Duration = Duration::from_millis(500);

/// An HTTP proxy that takes one request on each connection.
struct WatchProxy {
    upstream: String,
    /// While it is true, watches are closed and new ones wait.
    is_cut: watch::Sender<bool>,
    traffic: Mutex<Traffic>,
}

#[derive(Default)]
struct Traffic {
    /// Paths that were watched.
    watched: BTreeSet<String>,
    /// Paths whose next watch expires.
    expiring: BTreeSet<String>,
    further_pages: usize,
}

impl WatchProxy {
    fn traffic(&self) -> MutexGuard<'_, Traffic> {
        self.traffic.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn cut(&self) {
        self.is_cut.send_replace(true);
        let mut traffic = self.traffic();
        traffic.expiring = traffic.watched.clone();
    }

    async fn serve(self: Arc<Self>, listener: TcpListener) {
        while let Ok((client, _)) = listener.accept().await {
            tokio::spawn(Arc::clone(&self).forward(BufReader::new(client)));
        }
    }

    async fn forward(self: Arc<Self>, mut client: BufReader<TcpStream>) -> io::Result<()> {
        let mut line = String::new();
        client.read_line(&mut line).await?;
        let is_watch = line.contains("watch=true");
        let mut is_cut = self.is_cut.subscribe();
        if is_watch {
            is_cut.wait_for(|is_cut| !is_cut).await.map_err(io::Error::other)?;
            let path = line.split([' ', '?']).nth(1).unwrap_or_default().to_owned();
            if self.traffic().expiring.remove(&path)
                && let Some((before, after)) = line.split_once("resourceVersion=")
            {
                // The API server itself replies 410 Gone to a version this old.
                line = format!(
                    "{before}resourceVersion=1{}",
                    after.trim_start_matches(char::is_numeric)
                );
            }
            self.traffic().watched.insert(path);
        } else if line.contains("continue=") {
            self.traffic().further_pages += 1;
            tokio::time::sleep(PAGE_DELAY).await;
        }
        let mut server = TcpStream::connect(&self.upstream).await?;
        server.write_all(format!("{line}Connection: close\r\n").as_bytes()).await?;
        tokio::select! {
            biased;
            _ = is_cut.changed(), if is_watch => Ok(()),
            copied = copy_bidirectional(&mut client, &mut server) => copied.map(drop),
        }
    }
}

/// Points the controller's kubeconfig at a proxy. Behind that, `kubectl proxy` adds TLS and the controller's token.
async fn interpose(world: &World) -> Checked<(Arc<WatchProxy>, Program)> {
    let kubeconfig = world.account(SYSTEM).await?;
    let dir = world.api.dir();
    let direct = dir.join("direct.conf");
    fs::rename(&kubeconfig, &direct)?;
    let arguments = ["proxy", "--address=127.0.0.1", "--port=0"];
    let environment = [("KUBECONFIG", direct.as_path())];
    let kubectl =
        Program::start("proxy", &world.api.tools.path("kubectl"), &arguments, &environment, dir)?;
    let upstream = wait_for("kubectl proxy listens", SOON, async || {
        let log = kubectl.tail();
        let address = log.lines().find_map(|line| line.split_once("Starting to serve on "));
        Ok(address.map(|(_, address)| address.trim().to_owned()))
    })
    .await?;
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let server = format!("http://{}", listener.local_addr()?);
    let config = json!({
        "clusters": [{ "name": "proxy", "cluster": { "server": server } }],
        "users": [{ "name": "proxy", "user": {} }],
        "contexts": [{ "name": "proxy", "context": { "cluster": "proxy", "user": "proxy" } }],
        "current-context": "proxy",
    });
    fs::write(kubeconfig, config.to_string())?;
    let proxy = Arc::new(WatchProxy {
        upstream,
        is_cut: watch::Sender::new(false),
        traffic: Mutex::default(),
    });
    tokio::spawn(Arc::clone(&proxy).serve(listener));
    Ok((proxy, kubectl))
}

pub(crate) async fn no_object_is_missed_after_a_watch_expires(world: &mut World) -> Checked<()> {
    let (proxy, _kubectl) = interpose(world).await?;
    world.start_controller("first").await?;
    world.apply(&Trace::new(world, "ended").job("ended", 1)).await?;
    world.complete("rrj/ended").await?;

    proxy.cut();
    let trace = Trace::new(world, "new");
    let names: Vec<String> = (0..JOBS).map(|number| format!("new-{number:02}")).collect();
    let jobs: Vec<String> = names.iter().map(|name| trace.job(name, 1)).collect();
    world.apply(&jobs.join("---\n")).await?;
    apply(world, "RunnerPool", "new", json!({ "image": "selfplay" })).await?;
    apply(world, "WorkQueue", "new", json!({ "namespaces": {} })).await?;
    // An ended Job is not polled, so only the list can reveal this change.
    let patch = r#"--patch={"spec":{"ttlSecondsAfterSucceeded":1}}"#;
    world.api.kubectl(&["patch", "--namespace", USERS, "rrj/ended", "--type=merge", patch]).await?;
    assert!(trace.lines().is_empty(), "a watch was not cut");
    proxy.is_cut.send_replace(false);

    wait_for("each new Job has run once", RUN_LIMIT, async || {
        let lines = trace.lines();
        if lines == names { Ok(Some(())) } else { Err(lines.join(" ")) }
    })
    .await?;
    assert!(proxy.traffic().further_pages > 0, "the Jobs were not listed in pages");
    for object in ["rrp/new", "workqueue/new"] {
        world.wait(object, "has a state", SOON, |it| it["status"]["state"].is_string()).await?;
    }
    wait_for("the ended Job is deleted", SOON, async || {
        let error = world.object("rrj/ended").await.err();
        Ok(error.is_some_and(|error| error.to_string().contains("NotFound")).then_some(()))
    })
    .await?;
    // It needs the proxy to release its Lease.
    world.controller("first")?.stop(SOON).await?;
    Ok(())
}
