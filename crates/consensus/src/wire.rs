//! The messages on the Raft port: a greeting, then numbered requests and responses. Each is a frame of four
//! length bytes and postcard.

mod raft;

use std::io;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use futures::{SinkExt, StreamExt as _};
use openraft::raft::{
    AppendEntriesRequest, SnapshotResponse, TransferLeaderRequest, TransferLeaderResponse,
    VoteResponse,
};
use ringrift_core::id::{NodeId, ZoneName};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::mpsc;
use tokio_util::codec::{Decoder, FramedRead, FramedWrite, LengthDelimitedCodec};

pub(super) use self::raft::{AppendEntriesResponse, VoteRequest};
use crate::blob::Blob;
use crate::promise::Promise;
use crate::transport::Stream;
use crate::type_config::{SnapshotMeta, TypeConfig, Vote};

/// Opens every connection, so that a stray client is recognised at once.
pub(super) const MAGIC: [u8; 8] = *b"RINGRAFT";
/// The largest log entry that is accepted for replication.
pub(super) const ENTRY_BYTES_MAX: usize = 8 * 1024 * 1024;
/// The largest frame: an append with one entry of the largest kind behind a full batch, and room
/// for the rest of the frame.
pub(super) const FRAME_BYTES_MAX: usize = 16 * 1024 * 1024;
/// The largest frame before the caller was accepted: a greeting has two names and a few numbers. A
/// frame's memory is set aside when its length arrives.
pub(super) const GREETING_BYTES_MAX: usize = 4 * 1024;
/// Timeout for a frame that has begun to arrive; its connection is closed afterwards. It is checked at this
/// interval, so the real time may be twice as long. The largest frame needs it on a connection with half a
/// megabyte a second.
pub(super) const FRAME_TIMEOUT: Duration = Duration::from_secs(30);
/// Bytes of a snapshot in one frame.
pub(super) const SNAPSHOT_PART_BYTES: usize = 1024 * 1024;

const _: () = assert!(SNAPSHOT_PART_BYTES * 2 < FRAME_BYTES_MAX);

/// The purpose of a connection. Each purpose has its own connection, so that a heartbeat never waits behind
/// a large append, nor an append behind a snapshot.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) enum Purpose {
    /// Appends and votes.
    Log,
    /// Heartbeats.
    Heartbeat,
    /// Snapshots.
    Snapshot,
    /// Only the greeting, to learn the identity of the agent.
    Identify,
    /// Questions of a read barrier.
    Barrier,
}

/// The first frame from the caller.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Hello {
    pub(super) magic: [u8; 8],
    /// The format of the cluster, in which the caller writes and expects replies.
    pub(super) format: u16,
    /// Empty before the cluster has a name.
    pub(super) cluster_id: String,
    pub(super) node_id: NodeId,
    pub(super) raft_id: u64,
    pub(super) purpose: Purpose,
    /// The raft id that the caller expects here, and what it has promised to the caller.
    pub(super) reminder: Option<(u64, Promise)>,
}

/// The identity of the agent at a Raft address.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Identity {
    pub(super) node_id: NodeId,
    pub(super) raft_id: u64,
    /// The newest format that the agent knows.
    pub(super) format: u16,
    pub(super) zone: Option<ZoneName>,
    /// Empty before its cluster has a name.
    pub(super) cluster_id: String,
    /// Whether it belongs to a cluster.
    pub(super) initialized: bool,
    /// The raft id that it gave up, since its disk did not hold what it had promised.
    pub(super) former: Option<u64>,
    /// The caller's last promise to this agent.
    pub(super) promised: Option<Promise>,
    /// The votes and entries on its own disk.
    pub(super) held: Option<Promise>,
}

/// The first frame from the called.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Welcome {
    Accepted(Identity),
    /// With the reason.
    Refused(String),
}

/// A request or response with the number that ties them together.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Numbered<T> {
    pub(super) number: u64,
    pub(super) body: T,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) enum Request {
    Append(AppendEntriesRequest<TypeConfig>),
    Vote(VoteRequest),
    PreVote(VoteRequest),
    TransferLeader(TransferLeaderRequest<TypeConfig>),
    /// Asks a voter whether it has not turned to a vote beyond this one.
    Follows(Vote),
    SnapshotBegin(SnapshotBegin),
    SnapshotPart(SnapshotPart),
}

/// Announces a snapshot, and asks how much of it has arrived before a connection broke.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct SnapshotBegin {
    pub(super) meta: SnapshotMeta,
    pub(super) total: u64,
}

/// A piece of a snapshot's file. Pieces of one snapshot follow each other.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct SnapshotPart {
    pub(super) vote: Vote,
    pub(super) meta: SnapshotMeta,
    pub(super) offset: u64,
    pub(super) total: u64,
    pub(super) data: Blob,
}

/// The reply to an append or a heartbeat.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Appended {
    pub(super) response: AppendEntriesResponse,
    /// Free bytes on the follower's disk, if it is nearly full.
    pub(super) low: Option<u64>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) enum Response {
    Append(Appended),
    Vote(VoteResponse<TypeConfig>),
    PreVote(VoteResponse<TypeConfig>),
    TransferLeader(TransferLeaderResponse<TypeConfig>),
    Follows(bool),
    /// Bytes of the announced snapshot that have arrived: the next part begins there.
    SnapshotBegun(u64),
    /// `None` until the last part was installed.
    SnapshotPart(Option<SnapshotResponse<TypeConfig>>),
    /// The agent could not carry the request out, for the reason given.
    Failed(String),
}

impl Response {
    /// Returns the promise that this response contains. A member responds when its disk holds the
    /// requested entries or vote.
    pub(super) fn promise(&self, request: &Request) -> Option<Promise> {
        if let (Request::Append(request), Response::Append(appended)) = (request, self)
            && appended.response == AppendEntriesResponse::Success
        {
            return Some(Promise::under(request.vote.leader_id, request.last_log_id()));
        }
        if let (Request::Vote(request), Response::Vote(response)) = (request, self)
            && response.vote_granted
        {
            return Some(Promise::under(request.vote.leader_id, None));
        }
        None
    }
}

/// Frames as they arrive.
#[derive(Debug)]
pub(super) struct FrameDecoder {
    codec: LengthDelimitedCodec,
    /// Whether a part of the next one is here.
    has_begun: bool,
}

impl Decoder for FrameDecoder {
    type Item = BytesMut;
    type Error = io::Error;

    fn decode(&mut self, bytes: &mut BytesMut) -> io::Result<Option<BytesMut>> {
        let has_more = !bytes.is_empty();
        let frame = self.codec.decode(bytes)?;
        self.has_begun = frame.is_none() && (self.has_begun || has_more);
        Ok(frame)
    }
}

fn framing(bytes_max: usize) -> LengthDelimitedCodec {
    LengthDelimitedCodec::builder().max_frame_length(bytes_max).new_codec()
}

pub(super) type Incoming = FramedRead<Box<dyn AsyncRead + Send + Sync + Unpin>, FrameDecoder>;
pub(super) type Outgoing =
    FramedWrite<Box<dyn AsyncWrite + Send + Sync + Unpin>, LengthDelimitedCodec>;

/// Both directions of a connection, framed. What comes in is a greeting until [`accept`] was called.
pub(super) fn channel(stream: Stream) -> (Incoming, Outgoing) {
    let Stream { incoming, outgoing } = stream;
    let arriving = FrameDecoder { codec: framing(GREETING_BYTES_MAX), has_begun: false };
    (FramedRead::new(incoming, arriving), FramedWrite::new(outgoing, framing(FRAME_BYTES_MAX)))
}

/// The peer was greeted: from here on it may send frames of any size that has a use.
pub(super) fn accept(incoming: &mut Incoming) {
    incoming.decoder_mut().codec.set_max_frame_length(FRAME_BYTES_MAX);
}

/// The next frame; `None` when the connection was closed. Between two frames it may be silent for ever.
///
/// # Errors
/// When the connection broke, or a frame was not complete in time.
pub(super) async fn receive(incoming: &mut Incoming) -> io::Result<Option<BytesMut>> {
    loop {
        match tokio::time::timeout(FRAME_TIMEOUT, incoming.next()).await {
            Ok(frame) => return frame.transpose(),
            Err(_elapsed) if incoming.decoder().has_begun => {
                let text = format!("a frame did not come to its end within {FRAME_TIMEOUT:?}");
                return Err(io::Error::new(io::ErrorKind::TimedOut, text));
            }
            Err(_elapsed) => {}
        }
    }
}

/// Writes frames as they come, those that wait together in one go.
pub(super) async fn write_frames(
    mut outgoing: Outgoing,
    mut queued: mpsc::Receiver<Bytes>,
) -> io::Result<()> {
    while let Some(frame) = queued.recv().await {
        outgoing.feed(frame).await?;
        while let Ok(frame) = queued.try_recv() {
            outgoing.feed(frame).await?;
        }
        SinkExt::<Bytes>::flush(&mut outgoing).await?;
    }
    Ok(())
}

pub(super) fn encode<T: Serialize>(message: &T) -> io::Result<Bytes> {
    postcard::to_stdvec(message).map(Bytes::from).map_err(invalid)
}

pub(super) fn decode<T: DeserializeOwned>(frame: &[u8]) -> io::Result<T> {
    postcard::from_bytes(frame).map_err(invalid)
}

fn invalid(error: postcard::Error) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, error)
}

#[cfg(test)]
mod tests;
