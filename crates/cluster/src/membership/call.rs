//! The messages that members send by TCP: a tag of one byte, and then the parts in the order of the fields. Members are
//! written as in [packets](super::codec), until the message ends.

use alloc::vec::Vec;

use bytes::{Buf as _, BufMut as _};
use foca::Codec as _;

use super::codec::{Codec, CodecError, Entry, MEMBERS_MAX, ensure, take_u8};

/// A list of members is compared in so many parts. If one of 10,000 members differs, about 80 are sent.
pub(super) const PARTS: usize = 128;

/// A request or a reply.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Call<'a> {
    /// A packet that may not get through by UDP. The reply is the packet that it causes.
    Packet(&'a [u8]),
    /// The digest of each part of the sender's list. The reply is empty or [`Self::Difference`].
    Compare(Vec<u64>),
    /// The sender's digests, and its members in the parts that differ.
    Difference(Vec<u64>, Vec<Entry>),
    /// The sender's members in the parts that still differ.
    Push(Vec<Entry>),
    /// A heartbeat, or the reply to one. The first member is the sender. Each has a flag: whether it is behind NAT.
    /// With `has_list`, a heartbeat asks for all members, and a reply has them.
    Heartbeat { has_list: bool, members: Vec<(Entry, bool)> },
}

impl<'a> Call<'a> {
    pub(super) fn encode(&self) -> Result<Vec<u8>, CodecError> {
        let mut out = Vec::new();
        let (tag, digests, members): (u8, &[u64], &[Entry]) = match self {
            Self::Packet(packet) => return Ok([&[1], *packet].concat()),
            Self::Compare(digests) => (2, digests, &[]),
            Self::Difference(digests, members) => (3, digests, members),
            Self::Push(members) => (4, &[], members),
            Self::Heartbeat { has_list, members } => {
                out.extend([5, u8::from(*has_list)]);
                for (member, is_behind_nat) in members {
                    Codec.encode_member(member, &mut out)?;
                    out.put_u8(u8::from(*is_behind_nat));
                }
                return Ok(out);
            }
        };
        out.put_u8(tag);
        digests.iter().for_each(|digest| out.put_u64(*digest));
        members.iter().try_for_each(|member| Codec.encode_member(member, &mut out))?;
        Ok(out)
    }

    pub(super) fn decode(mut bytes: &'a [u8]) -> Result<Self, CodecError> {
        let member = |bytes: &mut &[u8]| Codec.decode_member(bytes);
        let flag = |bytes: &mut &[u8]| take_u8(bytes, "a flag").map(|flag| flag != 0);
        Ok(match take_u8(&mut bytes, "the tag")? {
            1 => Self::Packet(bytes),
            2 => Self::Compare(digests(&mut bytes)?),
            3 => Self::Difference(digests(&mut bytes)?, list(bytes, member)?),
            4 => Self::Push(list(bytes, member)?),
            5 => Self::Heartbeat {
                has_list: flag(&mut bytes)?,
                members: list(bytes, |bytes| Ok((member(bytes)?, flag(bytes)?)))?,
            },
            value => return Err(CodecError::Tag { what: "call", value }),
        })
    }
}

fn digests(bytes: &mut &[u8]) -> Result<Vec<u64>, CodecError> {
    ensure(bytes, PARTS * size_of::<u64>(), "the digests")?;
    Ok((0..PARTS).map(|_| bytes.get_u64()).collect())
}

/// Members beyond the bound are ignored.
fn list<T>(
    mut bytes: &[u8],
    one: impl Fn(&mut &[u8]) -> Result<T, CodecError>,
) -> Result<Vec<T>, CodecError> {
    core::iter::from_fn(|| (!bytes.is_empty()).then(|| one(&mut bytes))).take(MEMBERS_MAX).collect()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::super::identity::Identity;
    use super::*;

    fn calls() -> Vec<Call<'static>> {
        let address = ([10, 0, 0, 1], 7_947).into();
        let member = Entry::alive(
            Identity::new("a".parse().unwrap(), 7, address, "a:1".into(), None).unwrap(),
        );
        vec![
            Call::Packet(b"ping"),
            Call::Compare(vec![7; PARTS]),
            Call::Difference(vec![9; PARTS], vec![member.clone(); 2]),
            Call::Push(vec![member.clone()]),
            Call::Heartbeat {
                has_list: true,
                members: vec![(member.clone(), true), (member, false)],
            },
        ]
    }

    proptest! {
        #[test]
        fn a_call_is_read_as_it_was_written_and_damage_causes_no_panic(
            call in prop::sample::select(calls()), at: prop::sample::Index, byte: u8,
        ) {
            let mut bytes = call.encode().unwrap();
            prop_assert_eq!(&Call::decode(&bytes).unwrap(), &call);
            let at = at.index(bytes.len());
            prop_assert_ne!(Call::decode(&bytes[..at]), Ok(call));
            bytes[at] = byte;
            let _any = Call::decode(&bytes);
        }
    }
}
