//! Replaces an invalid `:authority` header, before the HTTP/2 library refuses it.
//!
//! etcd's Go clients up to 3.5.0 send a whole URL there, or a list of endpoints, and gRPC's clients
//! send the path of a Unix socket. etcd accepts these. h2 resets such a stream and has no setting
//! against that, so this reader rewrites the bytes before h2 sees them. The new value is as long as
//! the old one, which keeps both sides' HPACK tables in sync. If a connection's first request has a
//! valid authority, the reader inspects no later one.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::{Buf as _, BytesMut};
use hyper::http::uri::Authority;
use tokio::io::{AsyncRead, ReadBuf};

use super::handshake::{FRAME_HEADER_BYTES, PREFACE};

/// The type of a frame with headers, and two of its flags (RFC 9113, 6.2).
const HEADERS: u8 = 1;
const PADDED: u8 = 0x8;
const PRIORITY: u8 = 0x20;
/// The largest frame that the server takes.
const MAX_FRAME_BYTES: usize = 16 << 10;
/// The index of `:authority` in HPACK's static table.
const AUTHORITY_INDEX: usize = 1;

/// HPACK's Huffman code (RFC 7541, appendix B) is canonical, so the symbols of each length, from 5
/// bits on, define it. No character of an address has a code of more than 15 bits.
const SYMBOLS_BY_LENGTH: [&[u8]; 11] = [
    b"012aceiost",
    b" %-./3456789=A_bdfghlmnpru",
    b":BCDEFGHIJKLMNOPQRSTUVWYjkqvwxyz",
    b"&*,;XZ",
    b"",
    b"!\"()?",
    b"'+|",
    b"#>",
    b"\0$@[]~",
    b"^}",
    b"<`{",
];

/// The reading half of a connection of HTTP/2.
pub(super) struct ValidAuthority<R> {
    reader: R,
    /// Bytes that have been read, and not passed on.
    unread: BytesMut,
    /// The number of bytes before the next frame that has not been examined.
    examined: usize,
    has_replaced: bool,
    is_needed: bool,
}

impl<R> ValidAuthority<R> {
    pub(super) fn new(reader: R) -> ValidAuthority<R> {
        let (unread, examined) = (BytesMut::new(), PREFACE.len());
        ValidAuthority { reader, unread, examined, has_replaced: false, is_needed: true }
    }

    /// Examines the frame at the beginning of the unread bytes, if enough of it is there.
    fn examine(&mut self) {
        let Some(&[a, b, c, kind, ..]) = self.unread.first_chunk::<FRAME_HEADER_BYTES>() else {
            return;
        };
        let length = u32::from_be_bytes([0, a, b, c]) as usize;
        if kind != HEADERS || length > MAX_FRAME_BYTES {
            self.examined = FRAME_HEADER_BYTES + length;
        } else if let Some(frame) = self.unread.get(..FRAME_HEADER_BYTES + length) {
            self.examined = frame.len();
            if let Some(replaced) = with_valid_authority(frame) {
                let rest = &self.unread[frame.len()..];
                (self.examined, self.has_replaced) = (replaced.len(), true);
                self.unread = BytesMut::from(&[&replaced, rest].concat()[..]);
            }
            self.is_needed = self.has_replaced;
        }
    }
}

impl<R: AsyncRead + Unpin> AsyncRead for ValidAuthority<R> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        into: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let this = &mut *self;
        loop {
            if this.is_needed && this.examined == 0 {
                this.examine();
            }
            let passing = if this.is_needed { this.examined } else { usize::MAX };
            let passing = passing.min(this.unread.len()).min(into.remaining());
            if passing > 0 || into.remaining() == 0 {
                into.put_slice(&this.unread[..passing]);
                this.unread.advance(passing);
                this.examined = this.examined.saturating_sub(passing);
                if this.unread.is_empty() {
                    this.unread = BytesMut::new();
                }
                return Poll::Ready(Ok(()));
            }
            let before = into.filled().len();
            ready!(Pin::new(&mut this.reader).poll_read(context, into))?;
            if !this.is_needed || into.filled().len() == before {
                return Poll::Ready(Ok(()));
            }
            this.unread.extend_from_slice(&into.filled()[before..]);
            into.set_filled(before);
        }
    }
}

/// Rewrites a HEADERS frame that has an invalid authority as a literal; `None` for any other frame.
fn with_valid_authority(frame: &[u8]) -> Option<Vec<u8>> {
    let flags = frame[4];
    let padding = if flags & PADDED == 0 { 0 } else { 1 };
    let priority = if flags & PRIORITY == 0 { 0 } else { 5 };
    let mut rest = frame.get(FRAME_HEADER_BYTES + padding + priority..)?;
    // The four pseudo-headers come first, behind at most two changes of the table's size.
    for _ in 0..6 {
        // RFC 7541, 6: an indexed field, a literal to be indexed, a size, another literal.
        let (prefix_bits, is_literal) = match rest.first()? {
            0x80.. => (7, false),
            0x40.. => (6, true),
            0x20.. => (5, false),
            _ => (4, true),
        };
        let index = take_integer(&mut rest, prefix_bits)?;
        if !is_literal {
            continue;
        }
        let is_authority = match index {
            0 => take_string(&mut rest)? == b":authority",
            index => index == AUTHORITY_INDEX,
        };
        let before = &frame[..frame.len() - rest.len()];
        let value = take_string(&mut rest)?;
        if is_authority {
            Authority::try_from(&value[..]).err()?;
            let mut frame = [before, &plain_string(b'-', value.len()), rest].concat();
            let length =
                Some(frame.len() - FRAME_HEADER_BYTES).filter(|it| *it <= MAX_FRAME_BYTES)?;
            frame[..3].copy_from_slice(&(length as u32).to_be_bytes()[1..]);
            return Some(frame);
        }
    }
    None
}

/// Reads an integer of up to three bytes after the first (RFC 7541, 5.1).
fn take_integer(rest: &mut &[u8], prefix_bits: u32) -> Option<usize> {
    let limit = (1 << prefix_bits) - 1;
    let mut value = usize::from(rest.try_get_u8().ok()?) & limit;
    if value < limit {
        return Some(value);
    }
    for shift in [0, 7, 14] {
        let byte = rest.try_get_u8().ok()?;
        value += usize::from(byte & 0x7f) << shift;
        if byte < 0x80 {
            return Some(value);
        }
    }
    None
}

/// Reads a string (RFC 7541, 5.2).
fn take_string(rest: &mut &[u8]) -> Option<Vec<u8>> {
    let is_coded = rest.first()? & 0x80 != 0;
    let length = take_integer(rest, 7)?;
    let bytes = rest.split_off(..length)?;
    if is_coded { huffman_decode(bytes) } else { Some(bytes.to_vec()) }
}

fn huffman_decode(bytes: &[u8]) -> Option<Vec<u8>> {
    let bits = bytes.iter().flat_map(|byte| (0..8).rev().map(move |bit| byte >> bit & 1));
    // `rank` is the index among the codes of this length that have no shorter code as a prefix.
    let (mut text, mut length, mut rank) = (Vec::new(), 0_usize, 0);
    for bit in bits {
        (length, rank) = (length + 1, 2 * rank + usize::from(bit));
        let Some(row) = length.checked_sub(5) else { continue };
        let symbols = SYMBOLS_BY_LENGTH.get(row)?;
        match symbols.get(rank) {
            Some(symbol) => {
                text.push(*symbol);
                (length, rank) = (0, 0);
            }
            None => rank -= symbols.len(),
        }
    }
    Some(text)
}

/// Encodes a string that repeats one byte, without Huffman's code.
fn plain_string(byte: u8, length: usize) -> Vec<u8> {
    let mut string = vec![length.min(0x7f) as u8];
    if let Some(mut more) = length.checked_sub(0x7f) {
        while more >= 0x80 {
            string.push(more as u8 | 0x80);
            more >>= 7;
        }
        string.push(more as u8);
    }
    string.resize(string.len() + length, byte);
    string
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

    use super::*;

    fn frame(kind: u8, flags: u8, payload: &[u8]) -> Vec<u8> {
        [&(payload.len() as u32).to_be_bytes()[1..], &[kind, flags, 0, 0, 0, 1], payload].concat()
    }

    /// Headers with `:method`, `:scheme`, `:path`, this authority, and one more field.
    fn headers(authority: &[u8]) -> Vec<u8> {
        frame(HEADERS, 4, &[b"\x83\x86\x44\x02/a\x41", authority, b"\x5f\x01b"].concat())
    }

    /// The reader's output for these frames, if they arrive in pieces of this size.
    async fn passed(frames: &[u8], chunk: usize) -> Vec<u8> {
        let (mut near, far) = tokio::io::duplex(chunk);
        let write = async move { near.write_all(&[PREFACE, frames].concat()).await };
        let (mut reader, mut read) = (ValidAuthority::new(far), Vec::new());
        tokio::try_join!(write, reader.read_to_end(&mut read)).expect("both ends are there");
        read.strip_prefix(PREFACE).expect("the preface passes").to_vec()
    }

    #[test]
    fn huffmans_code_is_read_as_in_the_examples_of_its_specification() {
        for (coded, text) in [
            (&b"\xf1\xe3\xc2\xe5\xf2\x3a\x6b\xa0\xab\x90\xf4\xff"[..], "www.example.com"),
            (
                b"\x9d\x29\xad\x17\x18\x63\xc7\x8f\x0b\x97\xc8\xe9\xae\x82\xae\x43\xd3",
                "https://www.example.com",
            ),
        ] {
            assert_eq!(huffman_decode(coded).as_deref(), Some(text.as_bytes()));
        }
        assert_eq!(huffman_decode(&[0xff; 4]), None);
    }

    #[tokio::test]
    async fn each_invalid_authority_is_replaced_and_no_other_byte_changes() {
        let url = b"\x91\x9d\x29\xad\x17\x18\x63\xc7\x8f\x0b\x97\xc8\xe9\xae\x82\xae\x43\xd3";
        let (settings, data) = (frame(4, 0, &[]), frame(0, 0, &headers(b"\x02//")));
        let with = |first: &[u8], second: &[u8]| {
            [settings.clone(), headers(first), data.clone(), headers(second), headers(b"\x03a:1")]
                .concat()
        };
        let sent = with(url, &plain_string(b'/', 300));
        for chunk in [1, 7, 1 << 16] {
            let expected = with(&plain_string(b'-', 23), &plain_string(b'-', 300));
            assert_eq!(passed(&sent, chunk).await, expected, "pieces of {chunk}");
            let valid = with(b"\x03a:1", b"\x02//");
            assert_eq!(passed(&valid, chunk).await, valid, "the first request decides");
        }
    }

    #[test]
    fn a_frame_that_is_cut_or_changed_anywhere_causes_no_panic() {
        let sound = headers(b"\x04a://");
        assert!(with_valid_authority(&sound).is_some());
        for at in 4..sound.len() {
            with_valid_authority(&sound[..at.max(FRAME_HEADER_BYTES)]);
            for byte in 0..=u8::MAX {
                let mut changed = sound.clone();
                changed[at] = byte;
                let length = with_valid_authority(&changed).map(|frame| frame.len());
                assert!(length.is_none_or(|length| length < 2 * sound.len()));
            }
        }
    }
}
