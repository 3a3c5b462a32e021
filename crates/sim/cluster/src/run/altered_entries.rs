//! Alters the values in the entries that one member receives, so that its store differs.

use bytes::Bytes;
use quorate_engine::Input;
use quorate_member::PeerMessage;

use crate::nodes::{FIRST_PROBE_KEY, Message};
use crate::schedule::Key;

/// Alters the entries that arrive at a member.
pub(super) fn alter(input: &mut Input<Message>) {
    if let Input::Message { message: Message::Peer(PeerMessage::Raft { payloads, .. }), .. } = input
    {
        for payload in payloads {
            *payload = altered(payload).unwrap_or_else(|| payload.clone());
        }
    }
}

/// The entry of a prober's put with another value of the same length.
fn altered(payload: &Bytes) -> Option<Bytes> {
    let prefix = Key(FIRST_PROBE_KEY).bytes();
    // All probers' keys have the same length, and only their last digits differ.
    let shared = &prefix[..prefix.len() - 2];
    let key = payload.windows(shared.len()).position(|bytes| bytes == shared)?;
    // In protobuf, the tag and the length of the value follow.
    let value = key + prefix.len();
    let (&[tag, length], rest) = payload[value..].split_first_chunk()?;
    let last =
        usize::from(length).checked_sub(1).filter(|last| tag == 0x12 && *last < rest.len())?;
    let mut altered = payload.to_vec();
    // A digit stays a digit.
    altered[value + 2 + last] ^= 1;
    Some(altered.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_value_of_a_probers_put_is_altered() {
        let put = |value: &[u8]| {
            let key = Key(FIRST_PROBE_KEY + 7).bytes();
            let lengths = [key.len() as u8, value.len() as u8];
            Bytes::from(
                [b"\x22\x30\x0a", &lengths[..1], &key, b"\x12", &lengths[1..], value].concat(),
            )
        };
        assert_eq!(altered(&put(b"v1000008")), Some(put(b"v1000009")));
        assert_eq!(altered(&put(b"")), None);
        assert_eq!(altered(&Bytes::from_static(b"\x0a\x02k1\x12\x02v1")), None);
        assert_eq!(altered(&Bytes::new()), None);
    }
}
