//! The envelope of a packet on the network. Only this module seals and opens datagrams.
//!
//! | part | bytes |
//! |---|---|
//! | `RRG` and the version of the format | 4 |
//! | hash of the cluster's name | 8 |
//! | session, drawn when the sender started | 12 |
//! | number of the datagram in its session | 8 |
//! | the packet, encrypted by AES-256-GCM | as long as the packet |
//! | the seal over all of it | 16 |
//!
//! Each session has a key of its own, derived from the cluster's secret, so a number is never used twice
//! under one key. A receiver takes each number of a session once. For example, when number 500 has
//! arrived, 400 is taken if it is new, and 300 is refused: it is more than [`WINDOW`] behind.

use std::collections::BTreeMap;

use ring::aead::{AES_256_GCM, Aad, LessSafeKey, Nonce, UnboundKey};
use ring::hkdf;
use ringrift_auth::Authenticator;
use ringrift_cluster::membership::MEMBERS_MAX;

/// Begins every datagram: `RRG` and the version of the format.
const MAGIC: [u8; 4] = *b"RRG\x02";
const SESSION_BYTES: usize = 12;
const HEADER_BYTES: usize = MAGIC.len() + size_of::<u64>() + SESSION_BYTES + size_of::<u64>();
const SEAL_BYTES: usize = 16;
/// Bytes that a datagram has beside its packet.
pub(super) const OVERHEAD_BYTES: usize = HEADER_BYTES + SEAL_BYTES;
/// Datagrams of one sender that may arrive out of order: UDP seldom reorders more than a few.
const WINDOW: u64 = 128;
/// Sessions that are remembered: one for each member that can be known.
const SESSIONS_MAX: usize = MEMBERS_MAX;

type SessionId = [u8; SESSION_BYTES];

/// Why a datagram was not opened.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Unopened {
    /// It is of another cluster, another program, or another version.
    Foreign,
    /// It names this cluster, but the sender holds another secret or somebody changed the datagram.
    OtherSecret,
    /// It has arrived before, or is far behind the others of its session.
    Repeated,
}

/// Seals what this member sends, and opens what others of the cluster sent.
pub(super) struct Envelope {
    authenticator: Authenticator,
    cluster: [u8; 8],
    session: SessionId,
    next_number: u64,
    /// The secrets' keys that all others here were derived from.
    roots: Vec<[u8; 32]>,
    /// `None` when no key could be derived, which does not happen: nothing is sent then.
    own_key: Option<LessSafeKey>,
    heard: BTreeMap<SessionId, Heard>,
    /// Grows with each datagram; tells which session was silent for longest.
    turn: u64,
}

/// A session of another member.
struct Heard {
    key: LessSafeKey,
    window: Window,
    turn: u64,
}

impl std::fmt::Debug for Envelope {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Envelope").field("sessions", &self.heard.len()).finish_non_exhaustive()
    }
}

impl Envelope {
    /// `session` must be random: two senders with the same one would share a key.
    pub(super) fn new(authenticator: Authenticator, cluster: &str, session: SessionId) -> Self {
        let mut envelope = Self {
            authenticator,
            cluster: hash(cluster).to_be_bytes(),
            session,
            next_number: 0,
            roots: Vec::new(),
            own_key: None,
            heard: BTreeMap::new(),
            turn: 0,
        };
        envelope.follow_secrets();
        envelope
    }

    /// Names the cluster: from here on datagrams are marked as its own.
    pub(super) fn set_cluster(&mut self, cluster: &str) {
        self.cluster = hash(cluster).to_be_bytes();
    }

    /// The datagram for a packet.
    pub(super) fn seal(&mut self, packet: &[u8]) -> Option<Vec<u8>> {
        self.follow_secrets();
        let number = self.next_number;
        self.next_number = number.checked_add(1)?;
        let mut datagram = Vec::with_capacity(packet.len() + OVERHEAD_BYTES);
        datagram.extend_from_slice(&MAGIC);
        datagram.extend_from_slice(&self.cluster);
        datagram.extend_from_slice(&self.session);
        datagram.extend_from_slice(&number.to_be_bytes());
        let mut sealed = packet.to_vec();
        let key = self.own_key.as_ref()?;
        key.seal_in_place_append_tag(nonce(number), Aad::from(&datagram), &mut sealed).ok()?;
        datagram.extend_from_slice(&sealed);
        Some(datagram)
    }

    /// The packet in a datagram.
    pub(super) fn open(&mut self, datagram: &[u8]) -> Result<Vec<u8>, Unopened> {
        let (header, sealed) = datagram.split_at_checked(HEADER_BYTES).ok_or(Unopened::Foreign)?;
        let rest = header.strip_prefix(&MAGIC).ok_or(Unopened::Foreign)?;
        let rest = rest.strip_prefix(&self.cluster).ok_or(Unopened::Foreign)?;
        let (session, number) = rest.split_first_chunk().ok_or(Unopened::Foreign)?;
        let number = u64::from_be_bytes(number.try_into().map_err(|_length| Unopened::Foreign)?);
        self.follow_secrets();
        self.turn = self.turn.saturating_add(1);
        let open = |key: &LessSafeKey| unseal(key, header, number, sealed);
        let known = self.heard.get(session).and_then(|heard| open(&heard.key));
        let (packet, key) = match known {
            Some(packet) => (packet, None),
            // A new session, or one whose sender has changed its secret.
            None => {
                let mut keys = self.roots.iter().filter_map(|root| session_key(root, session));
                let opened = keys.find_map(|key| Some((open(&key)?, Some(key))));
                opened.ok_or(Unopened::OtherSecret)?
            }
        };
        self.take(*session, number, key).then_some(packet).ok_or(Unopened::Repeated)
    }

    /// Whether this number of a session is new. `key` is what opened it, if that was not known yet.
    fn take(&mut self, session: SessionId, number: u64, key: Option<LessSafeKey>) -> bool {
        let turn = self.turn;
        match (self.heard.get_mut(&session), key) {
            (Some(heard), key) => {
                heard.turn = turn;
                if let Some(key) = key {
                    heard.key = key;
                }
                heard.window.take(number)
            }
            (None, Some(key)) => {
                self.remember(session, Heard { key, window: Window::beginning_at(number), turn });
                true
            }
            (None, None) => false,
        }
    }

    fn remember(&mut self, session: SessionId, heard: Heard) {
        if self.heard.len() >= SESSIONS_MAX {
            let silent = self.heard.iter().min_by_key(|(_, heard)| heard.turn);
            if let Some(silent) = silent.map(|(session, _)| *session) {
                self.heard.remove(&silent);
            }
        }
        self.heard.insert(session, heard);
    }

    /// Derives new keys when the secrets have changed. Sessions begin anew then, since the key of one may
    /// come from a secret that counts no more.
    fn follow_secrets(&mut self) {
        let roots = self.authenticator.trust().gossip_keys();
        if roots != self.roots {
            self.own_key = roots.first().and_then(|root| session_key(root, &self.session));
            self.heard.clear();
            self.roots = roots;
        }
    }
}

fn session_key(root: &[u8; 32], session: &SessionId) -> Option<LessSafeKey> {
    let root = hkdf::Prk::new_less_safe(hkdf::HKDF_SHA256, root);
    let info: [&[u8]; 1] = [session];
    let key = root.expand(&info, &AES_256_GCM).ok()?;
    Some(LessSafeKey::new(UnboundKey::from(key)))
}

fn nonce(number: u64) -> Nonce {
    let mut bytes = [0; 12];
    bytes[4..].copy_from_slice(&number.to_be_bytes());
    Nonce::assume_unique_for_key(bytes)
}

fn unseal(key: &LessSafeKey, header: &[u8], number: u64, sealed: &[u8]) -> Option<Vec<u8>> {
    let mut packet = sealed.to_vec();
    let opened = key.open_in_place(nonce(number), Aad::from(header), &mut packet);
    let length = opened.ok()?.len();
    packet.truncate(length);
    Some(packet)
}

/// The numbers of one session that have arrived.
#[derive(Debug, Clone, Copy)]
struct Window {
    highest: u64,
    /// Bit `n` stands for the number `n` below the highest.
    arrived: u128,
}

const _: () = assert!(WINDOW == u128::BITS as u64);

impl Window {
    const fn beginning_at(number: u64) -> Self {
        Self { highest: number, arrived: 1 }
    }

    /// Whether the number is new. It is not after this.
    fn take(&mut self, number: u64) -> bool {
        if let Some(ahead) = number.checked_sub(self.highest).filter(|ahead| *ahead > 0) {
            let shift = u32::try_from(ahead).unwrap_or(u32::MAX);
            self.arrived = self.arrived.checked_shl(shift).unwrap_or(0) | 1;
            self.highest = number;
            return true;
        }
        let behind = self.highest - number;
        if behind >= WINDOW {
            return false;
        }
        let bit = 1_u128 << behind;
        let is_new = self.arrived & bit == 0;
        self.arrived |= bit;
        is_new
    }
}

/// FNV-1a of the cluster's name. It guards against mistakes; the seal guards against attackers.
fn hash(cluster: &str) -> u64 {
    cluster.bytes().fold(0xcbf2_9ce4_8422_2325, |hash, byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x0000_0100_0000_01b3)
    })
}

#[cfg(test)]
mod tests {
    use ringrift_system::clock::Clock;
    use ringrift_trust::{Secrets, Trust};

    use super::*;

    fn envelope(secret: &str, cluster: &str, session: u8) -> Envelope {
        let trust = Trust::new(Secrets::parse(secret).unwrap(), &[]).unwrap();
        Envelope::new(Authenticator::of(trust, Clock::start()), cluster, [session; SESSION_BYTES])
    }

    #[test]
    fn only_the_own_clusters_datagrams_open() {
        let mut ours = envelope("s", "blue", 1);
        let mut theirs = envelope("s", "blue", 2);
        let datagram = ours.seal(b"ping").unwrap();
        assert_eq!(datagram.len(), b"ping".len() + OVERHEAD_BYTES);
        assert!(!datagram.windows(4).any(|part| part == b"ping"), "it is encrypted");
        assert_eq!(theirs.open(&datagram).as_deref(), Ok(&b"ping"[..]));
        assert_eq!(envelope("s", "green", 2).open(&datagram), Err(Unopened::Foreign));
        assert_eq!(envelope("t", "blue", 2).open(&datagram), Err(Unopened::OtherSecret));
        for length in 0..datagram.len() {
            assert!(envelope("s", "blue", 2).open(&datagram[..length]).is_err(), "{length} bytes");
        }
    }

    #[test]
    fn a_changed_byte_is_noticed_wherever_it_is() {
        let datagram = envelope("s", "blue", 1).seal(b"ping").unwrap();
        for at in 0..datagram.len() {
            let mut changed = datagram.clone();
            changed[at] ^= 1;
            assert!(envelope("s", "blue", 2).open(&changed).is_err(), "byte {at}");
        }
    }

    #[test]
    fn a_datagram_is_taken_once() {
        let mut ours = envelope("s", "blue", 1);
        let mut theirs = envelope("s", "blue", 2);
        let sent: Vec<_> = (0..=500).map(|_| ours.seal(b"ping").unwrap()).collect();
        assert!(theirs.open(&sent[500]).is_ok());
        assert!(theirs.open(&sent[400]).is_ok(), "late, but new");
        assert_eq!(theirs.open(&sent[400]), Err(Unopened::Repeated));
        assert_eq!(theirs.open(&sent[500]), Err(Unopened::Repeated));
        assert_eq!(theirs.open(&sent[500 - 128]), Err(Unopened::Repeated), "too far behind");
        assert!(theirs.open(&sent[500 - 127]).is_ok());
    }

    #[test]
    fn a_secret_is_changed_while_gossip_goes_on() {
        let mut one = envelope("old", "blue", 1);
        let mut other = envelope("old", "blue", 2);
        for step in ["old\nnew", "new\nold", "new"] {
            for turn in [0, 1] {
                let changed = if turn == 0 { &one } else { &other };
                let secrets = Secrets::parse(step).unwrap();
                assert!(changed.authenticator.trust().replace(secrets).unwrap());
                let ping = one.seal(b"ping").unwrap();
                let ack = other.seal(b"ack").unwrap();
                assert!(other.open(&ping).is_ok() && one.open(&ack).is_ok(), "{step:?} {turn}");
            }
        }
    }

    #[test]
    fn fuzzed_datagrams_are_refused() {
        let samples = [envelope("s", "blue", 1).seal(b"ping").unwrap()];
        let mut theirs = envelope("s", "blue", 2);
        ringrift_support::fuzz::check(&samples, 20_000, |bytes| theirs.open(bytes).is_ok());
    }
}
