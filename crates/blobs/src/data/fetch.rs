//! Brings blobs to this node, and asks other nodes to fetch theirs.

use std::io;
use std::path::PathBuf;
use std::sync::{Arc, PoisonError};
use std::time::Duration;

use axum::body::{Body, Bytes};
use axum::http::{Method, Request};
use futures::future::BoxFuture;
use futures::{StreamExt as _, TryStreamExt as _};
use ringrift_client::chunks;
use ringrift_core::data::BlobId;
use ringrift_core::id::NodeId;
use ringrift_core::limits;
use ringrift_net::gossip::{Link, Member, State};
use ringrift_net::peers::{CALL_TIMEOUT, REPLY_BYTES_MAX};
use ringrift_snapshot::{Part, Selection, Summary};
use ringrift_store::Content;
use ringrift_system::disk;
use ringrift_wire::data::{BlobStatus, Synced};
use ringrift_wire::problem::{Code, Problem};
use ringrift_worker::{Input, InputError, TaskData};
use tokio::sync::oneshot;
use tokio::time::timeout;
use tokio_util::io::StreamReader;

use super::blocks::BLOCK_LENGTH;
use super::store::PageCache;
use super::{Connections, Data, DataError, SYNC_ROUNDS_MAX, SYNC_WAIT, Source, insist, trees};

pub(super) type CallError = Box<dyn std::error::Error + Send + Sync>;

impl Data {
    /// Sends a request without a body to another node. The body of a successful reply has no timeout yet.
    pub(super) async fn call(
        &self,
        member: &Member,
        method: Method,
        path: &str,
    ) -> Result<Content, CallError> {
        let Connections { peers, relay, .. } = &*self.connections();
        let exchange = async {
            if member.link == Link::Relay {
                let request = Request::builder().method(method).uri(path).body(Body::empty())?;
                let (head, body) = relay.send(&member.node_id, request).await?.into_parts();
                return Ok((
                    head.status,
                    body.into_data_stream().map_err(io::Error::other).boxed(),
                ));
            }
            let peers = peers.any_node();
            let longest = SYNC_WAIT * SYNC_ROUNDS_MAX;
            let reply =
                peers.send(method, &member.http_address, path, |it| it.timeout(longest)).await?;
            Ok::<_, CallError>((
                reply.status(),
                reply.bytes_stream().map_err(io::Error::other).boxed(),
            ))
        };
        let (status, content) = timeout(CALL_TIMEOUT, exchange).await??;
        if status.is_success() {
            return Ok(content);
        }
        let problem = serde_json::from_slice::<Problem>(&collect(content).await?);
        Err(problem.map_or_else(|_| status.to_string(), |it| it.error).into())
    }

    /// The body of a successful call.
    pub(super) async fn ask(
        &self,
        member: &Member,
        method: Method,
        path: &str,
    ) -> Result<Bytes, String> {
        let exchange = async { collect(self.call(member, method, path).await?).await };
        exchange.await.map_err(|problem| format!("{}: {problem}", member.node_id))
    }

    /// Asks one holder after the other, from `turn` on, until a reply passes the check.
    pub(super) async fn ask_holders<T>(
        &self,
        holders: &[Member],
        turn: usize,
        path: &str,
        check: impl Fn(Bytes) -> Option<T>,
    ) -> Result<T, DataError> {
        let mut problem = "no holder is alive".to_owned();
        for holder in in_turn(holders, turn) {
            match self.ask(holder, Method::GET, path).await.map(&check) {
                Ok(Some(checked)) => return Ok(checked),
                Ok(None) => problem = format!("{} sent wrong bytes", holder.node_id),
                Err(cause) => problem = cause,
            }
        }
        Err(DataError::Unavailable(format!("cannot fetch {path}: {problem}")))
    }

    /// The other holders that are alive, in an order of chance, and whether the record has room for one more.
    pub(super) async fn holders(&self, id: BlobId) -> Result<(Vec<Member>, bool), DataError> {
        let connections = self.connections();
        // A replica spares the leader a request. If its copy is out of date, the fetch fails, and a later try has a newer copy.
        let own = connections.consensus.as_ref().and_then(|replica| {
            replica.read(|machine| Some(machine.catalog().blobs().get(&id)?.holders.clone()))
        });
        let own = Vec::from_iter(own.unwrap_or_default().iter().map(ToString::to_string));
        let (holders, has_room) = self.holders_among(&own);
        if !holders.is_empty() {
            return Ok((holders, has_room));
        }
        let names = self.record_of(id).await?.holders;
        if names.is_empty() {
            return Err(DataError::Lost(id));
        }
        if names == [connections.node_id.as_str()] {
            return self.report(vec![id]).await.and(Err(DataError::Lost(id)));
        }
        Ok(self.holders_among(&names))
    }

    /// The leader's record of a blob. It must not restore an old manifest: the caller may hold the lock that storing it needs.
    pub(super) async fn record_of(&self, id: BlobId) -> Result<BlobStatus, DataError> {
        match self.connections().own_client.get(&format!("/data/{id}?restore=false")).await {
            Err(error) if error.problem().is_some_and(|it| it.code == Code::NotFound) => {
                Err(DataError::Unknown(id))
            }
            status => Ok(status?),
        }
    }

    /// The agent that has started this one over SSH. No other is in reach, and gossip does not know its name.
    pub(super) fn upstream(&self) -> Option<Member> {
        let connections = self.connections();
        let http_address = connections.upstream.clone()?;
        Some(Member {
            node_id: "upstream".parse().ok()?,
            http_address,
            ..connections.gossip.members().pop()?
        })
    }

    /// As [`Self::holders`], but a machine of `--ssh` lets its upstream agent fetch the blob and copies it from there.
    async fn sources(&self, id: BlobId) -> Result<(Vec<Member>, bool), DataError> {
        let (holders, has_room) = self.holders(id).await?;
        let Some(upstream) = self.upstream() else { return Ok((holders, has_room)) };
        self.ask_until_done(&upstream, id, "sync").await?;
        Ok((vec![upstream], has_room))
    }

    /// `action` is `sync` or `store`.
    pub(super) async fn ask_to(
        &self,
        member: &Member,
        id: BlobId,
        action: &str,
    ) -> Result<Synced, DataError> {
        let reply = self.ask(member, Method::POST, &format!("/data/{id}/{action}")).await;
        Ok(serde_json::from_slice(&reply.map_err(DataError::Unavailable)?)
            .map_err(io::Error::other)?)
    }

    pub(super) async fn ask_until_done(
        &self,
        member: &Member,
        id: BlobId,
        action: &str,
    ) -> Result<(), DataError> {
        for _ in 0..SYNC_ROUNDS_MAX {
            if self.ask_to(member, id, action).await?.done {
                return Ok(());
            }
        }
        Err(DataError::Unavailable(format!(
            "{} did not {action} {id} within a day",
            member.node_id
        )))
    }

    /// The result of [`Self::holders`] for a record with these names.
    pub(super) fn holders_among(&self, names: &[String]) -> (Vec<Member>, bool) {
        let connections = self.connections();
        let mut holders = connections.gossip.members();
        holders.retain(|it| {
            it.state != State::Failed
                && it.node_id != connections.node_id
                && names.iter().any(|name| name == it.node_id.as_str())
        });
        holders.sort_by_cached_key(|it| (it.state != State::Alive, getrandom::u32().ok()));
        (holders, names.len() < limits::HOLDERS_MAX)
    }

    /// Waits until so many more bytes keep to the rate of this node.
    pub(super) async fn pace(&self, bytes: u64) {
        let Some((rate, next)) = &self.0.pace else { return };
        let now = self.connections().clock.monotonic();
        let until = {
            let mut next = next.lock().unwrap_or_else(PoisonError::into_inner);
            *next = now.max(*next) + Duration::from_secs(bytes) / (1 << 20) / rate.get();
            *next
        };
        tokio::time::sleep(until - now).await;
    }

    /// Keeps this node's copy of a blob from being dropped while the result lives. It is for a caller of [`Self::fetch`] that
    /// does not open the file at once.
    pub fn pin(&self, id: BlobId) -> Arc<()> {
        self.0.store.pin(id)
    }

    /// Brings a blob to this node, unless a whole copy is here. The caller does not wait until the catalog knows the new copy.
    pub fn fetch(&self, id: BlobId) -> BoxFuture<'_, Result<PathBuf, DataError>> {
        Box::pin(async move {
            let _not_dropped = self.0.store.pin(id);
            if self.copy_to_disk(id, PageCache::Keep).await? {
                let place = Arc::clone(&self.0.reports).acquire_owned().await;
                let data = self.clone();
                tokio::spawn(async move {
                    let _compared_later = data.report(vec![id]).await;
                    drop(place);
                });
            }
            // The caller's time to open the file begins now.
            drop(self.0.store.pin(id));
            Ok(self.0.store.path(id))
        })
    }

    /// Returns whether the catalog should learn of a new copy.
    async fn copy_to_disk(&self, id: BlobId, cache: PageCache) -> Result<bool, DataError> {
        let _alone = self.0.locks.take(id).await;
        match self.has_whole(id, cache).await {
            Ok(true) => Ok(false),
            Ok(false) => self.copy_from_others(id, cache).await,
            // An unreadable copy may be whole, and the last one. It goes only when another takes its name.
            Err(unreadable) => {
                self.copy_from_others(id, cache).await.map_err(|_no_other| unreadable.into())
            }
        }
    }

    async fn copy_from_others(&self, id: BlobId, cache: PageCache) -> Result<bool, DataError> {
        let from_holders = async {
            let (holders, has_room) = self.sources(id).await?;
            let has_hidden_holder = holders.iter().any(|holder| holder.link == Link::Relay);
            match self.copy_from(id, holders, cache).await {
                Err(cause @ DataError::Unavailable(_)) if has_hidden_holder => {
                    Box::pin(self.copy_through_leader(id, cause)).await?;
                }
                outcome => outcome?,
            }
            Ok::<_, DataError>(has_room)
        };
        match from_holders.await {
            Err(cause @ (DataError::Lost(_) | DataError::Unavailable(_))) => {
                Box::pin(self.copy_from_store(id, cause)).await.map(|()| true)
            }
            outcome => outcome,
        }
    }

    /// Lets a node fetch a blob. Returns whether it has it within some seconds.
    pub fn sync<'a>(
        &'a self,
        id: BlobId,
        node: &'a NodeId,
        needs_spare_room: bool,
    ) -> BoxFuture<'a, Result<bool, DataError>> {
        Box::pin(async move {
            let connections = self.connections();
            if *node != connections.node_id {
                let member = self.member(node)?;
                let action = if needs_spare_room { "sync?spare=true" } else { "sync" };
                return Ok(self.ask_to(&member, id, action).await?.done);
            }
            if !needs_spare_room {
                self.0.store.promise(id);
            } else if self.0.store.bytes(id).is_none() {
                let percent = disk::limit_with_headroom(self.0.disk_limit);
                self.on_disk(move |store| store.check_room(0, percent)).await?;
            }
            timeout(SYNC_WAIT, self.copy_here(id, None))
                .await
                .map_or(Ok(false), |copied| copied.map(|()| true))
        })
    }

    /// Fetches a blob straight from a node that leaves, which needs no leader. Returns whether it is here within some seconds.
    pub fn take_over<'a>(
        &'a self,
        id: BlobId,
        from: &'a NodeId,
    ) -> BoxFuture<'a, Result<bool, DataError>> {
        Box::pin(async move {
            self.0.store.promise(id);
            match timeout(SYNC_WAIT, self.copy_here(id, Some(self.member(from)?))).await {
                Ok(copied) => copied.map(|()| true),
                Err(_goes_on) => Ok(false),
            }
        })
    }

    async fn copy_from_leaver(&self, id: BlobId, leaver: Member) -> Result<(), DataError> {
        let _alone = self.0.locks.take(id).await;
        if !self.has_whole(id, PageCache::Free).await.unwrap_or(false) {
            self.copy_from(id, vec![leaver], PageCache::Free).await?;
        }
        if let Some(mut last_seen) = self.last_seen() {
            last_seen.reset(&[id]);
        }
        // Usually there is no leader. The next one must learn of this copy before it gives the leaver up.
        self.0.must_compare.notify_one();
        Ok(())
    }

    /// Fetches a blob from a leaving node, or else by the catalog. A copy that has begun goes on if the caller leaves.
    async fn copy_here(&self, id: BlobId, leaver: Option<Member>) -> Result<(), DataError> {
        // Callers ask again and again during a long copy. They wait here, so that each blob takes one place at most.
        let turn = self.0.sync_turns.take(id).await;
        if let Some(error) = self.0.late_failures.take(id, self.now()) {
            return Err(error);
        }
        let place = Arc::clone(&self.0.syncs).try_acquire_owned();
        let place = place.map_err(|_full| {
            DataError::Unavailable("too many copies are on their way".to_owned())
        })?;
        let data = self.clone();
        let (reply, replied) = oneshot::channel();
        tokio::spawn(async move {
            let _held = (turn, place);
            let outcome = match leaver {
                Some(leaver) => data.copy_from_leaver(id, leaver).await,
                None => data.copy_and_report(id).await,
            };
            if let Err(Err(error)) = reply.send(outcome) {
                data.0.late_failures.add(id, error, data.now());
            }
        });
        replied.await.map_err(io::Error::other)?
    }

    async fn copy_and_report(&self, id: BlobId) -> Result<(), DataError> {
        // The catalog may not know a copy that was here before.
        let was_here = self.0.store.bytes(id).is_some();
        let is_wanted = self.copy_to_disk(id, PageCache::Free).await?;
        if was_here || is_wanted { self.report(vec![id]).await } else { Ok(()) }
    }
}

/// Each holder once, from `turn` on.
pub(super) fn in_turn(holders: &[Member], turn: usize) -> impl Iterator<Item = &Member> {
    holders.iter().cycle().skip(turn % holders.len().max(1)).take(holders.len())
}

/// It may take any time while bytes arrive, since many blocks may share a slow link.
async fn collect(mut pieces: Content) -> Result<Bytes, CallError> {
    let mut body = Vec::<u8>::new();
    while let Some(piece) = timeout(CALL_TIMEOUT, pieces.try_next()).await?? {
        // A longer reply is a block. Growing by steps would copy it again and again, into fresh pages.
        if (1..BLOCK_LENGTH).contains(&body.capacity()) {
            body.reserve_exact(BLOCK_LENGTH - body.len());
        }
        body.extend_from_slice(&piece);
        if body.len() > REPLY_BYTES_MAX {
            return Err("the reply is too long".into());
        }
    }
    Ok(body.into())
}

impl From<DataError> for InputError {
    fn from(error: DataError) -> Self {
        let text = error.to_string();
        match error {
            DataError::Unknown(_) | DataError::Refused(_) => Self::Wrong(text),
            DataError::Disk(error) if error.kind() == io::ErrorKind::StorageFull => {
                Self::NoRoom(text)
            }
            DataError::Lost(_) | DataError::Unavailable(_) | DataError::Disk(_) => {
                Self::Unavailable(text)
            }
        }
    }
}

impl TaskData for Data {
    fn input(&self, blob: BlobId) -> BoxFuture<'_, Result<PathBuf, InputError>> {
        Box::pin(async move { Ok(insist(|| self.fetch(blob)).await?) })
    }

    fn resolve(&self, blob: BlobId) -> BoxFuture<'_, Result<Input, InputError>> {
        Box::pin(self.0.trees.resolve(self, blob))
    }

    fn list(&self, blob: BlobId) -> BoxFuture<'_, Result<Input, InputError>> {
        Box::pin(self.0.trees.list(self, blob))
    }

    fn pin_inherited(&self) -> Arc<()> {
        self.0.store.pin_inherited()
    }

    fn unpack(
        &self,
        tree: BlobId,
        into: PathBuf,
        owner: Option<(u32, u32)>,
    ) -> BoxFuture<'_, Result<(), InputError>> {
        Box::pin(self.0.trees.unpack(self, tree, into, owner))
    }

    fn store_directory(
        &self,
        directory: PathBuf,
        selection: Selection,
        owner: Option<u32>,
        is_urgent: bool,
    ) -> BoxFuture<'_, Result<Summary, String>> {
        let source = if is_urgent { Source::Eviction } else { Source::Task };
        let store = move |part: Part| {
            self.store(StreamReader::new(Box::pin(chunks(part.reader()))), source)
        };
        Box::pin(async move {
            trees::store_directory(
                &self.connections().own_client,
                directory,
                selection,
                owner,
                store,
            )
            .await
        })
    }

    fn status(&self, blob: BlobId) -> BoxFuture<'_, Option<BlobStatus>> {
        Box::pin(async move { self.record_of(blob).await.ok() })
    }

    fn renew(&self, blobs: Vec<BlobId>) -> BoxFuture<'_, ()> {
        Box::pin(async move { drop(self.connections().own_client.missing_blobs(&blobs).await) })
    }

    fn outputs(&self, files: Vec<tokio::fs::File>) -> BoxFuture<'_, Result<Vec<BlobId>, String>> {
        Box::pin(async move {
            self.store_all(files, Source::Task).await.map_err(|error| error.to_string())
        })
    }
}
