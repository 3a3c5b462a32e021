//! Reads text that is compressed, or in UTF-16. The first bytes decide which
//! it is, not the file's name.

use std::io::{self, BufRead, BufReader, Cursor, Read};

use flate2::bufread::MultiGzDecoder;
use quorate_base::encoding;
use ruzstd::decoding::errors::{FrameDecoderError, ReadFrameHeaderError};
use ruzstd::decoding::{BlockDecodingStrategy, FrameDecoder};

use crate::memory_budget::MemoryBudget;

const BUFFER_BYTES: usize = 1 << 18;
/// This many bytes show the encoding.
const HEAD_BYTES: usize = 4;

/// The text in UTF-8, without a byte-order mark.
///
/// # Errors
/// If the text cannot be read, contradicts its first bytes, or is longer than `budget` allows.
pub(crate) fn decode<'a>(
    input: impl BufRead + 'a,
    budget: MemoryBudget,
) -> io::Result<Box<dyn BufRead + 'a>> {
    let mut input = budget.limit(input);
    let mut head = Vec::new();
    input.by_ref().take(HEAD_BYTES as u64).read_to_end(&mut head)?;
    match head[..] {
        [0x1f, 0x8b, ..] => {
            let text = MultiGzDecoder::new(Cursor::new(head).chain(input));
            decode_boxed(text, budget)
        }
        // The second is a skippable frame, with which pzstd begins.
        [0x28, 0xb5, 0x2f, 0xfd] | [0x50..=0x5f, 0x2a, 0x4d, 0x18] => {
            let input = Cursor::new(head).chain(input);
            decode_boxed(ZstdFrames { input, frame: FrameDecoder::new() }, budget)
        }
        [0xef, 0xbb, 0xbf, ..] => Ok(Box::new(Cursor::new(head.split_off(3)).chain(input))),
        // No text in UTF-8 begins so. Only that can be handed on without reading all of it first.
        [0 | 0xfe | 0xff, ..] | [_, 0, ..] => {
            let mut bytes = head;
            input.read_to_end(&mut bytes)?;
            Ok(Box::new(Cursor::new(encoding::decode(&bytes)?.into_owned())))
        }
        _ => Ok(Box::new(Cursor::new(head).chain(input))),
    }
}

/// Compressed text may have a byte-order mark.
fn decode_boxed<'a>(
    text: impl Read + 'a,
    budget: MemoryBudget,
) -> io::Result<Box<dyn BufRead + 'a>> {
    let text: Box<dyn Read + 'a> = Box::new(text);
    decode(BufReader::with_capacity(BUFFER_BYTES, text), budget)
}

/// Decompresses all frames of a zstd file. Joined files have several, and ruzstd's own reader ends
/// after the first.
struct ZstdFrames<R> {
    input: R,
    frame: FrameDecoder,
}

impl<R: BufRead> Read for ZstdFrames<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        use ReadFrameHeaderError::SkipFrame;
        while self.frame.can_collect() == 0 {
            if !self.frame.is_finished() {
                let block = BlockDecodingStrategy::UptoBlocks(1);
                self.frame.decode_blocks(&mut self.input, block).map_err(io::Error::other)?;
            } else if self.input.fill_buf()?.is_empty() {
                return Ok(0);
            } else if let Err(error) = self.frame.reset(&mut self.input) {
                let FrameDecoderError::ReadFrameHeaderError(SkipFrame { length, .. }) = error
                else {
                    return Err(io::Error::other(error));
                };
                io::copy(&mut self.input.by_ref().take(length.into()), &mut io::sink())?;
            }
        }
        self.frame.read(buffer)
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use flate2::Compression;
    use flate2::write::GzEncoder;

    use super::*;

    fn decoded(bytes: &[u8]) -> io::Result<String> {
        let mut text = String::new();
        decode(bytes, MemoryBudget::UNLIMITED)?.read_to_string(&mut text)?;
        Ok(text)
    }

    #[test]
    fn compressed_and_utf_16_texts_are_read() {
        let text = "{\"käy\": 1}\n\u{1f600}";
        let utf_16: Vec<u16> = text.encode_utf16().collect();
        let little: Vec<u8> = utf_16.iter().flat_map(|unit| unit.to_le_bytes()).collect();
        let big: Vec<u8> = utf_16.iter().flat_map(|unit| unit.to_be_bytes()).collect();
        let marked = [&b"\xef\xbb\xbf"[..], text.as_bytes()].concat();
        let mut gzip = GzEncoder::new(Vec::new(), Compression::fast());
        gzip.write_all(&marked).expect("memory takes it");
        let gzip = gzip.finish().expect("memory takes it");
        let zstd = ruzstd::encoding::compress_to_vec(
            text.as_bytes(),
            ruzstd::encoding::CompressionLevel::Fastest,
        );
        for bytes in [
            text.as_bytes().to_vec(),
            marked,
            [&b"\xff\xfe"[..], &little].concat(),
            [&b"\xfe\xff"[..], &big].concat(),
            [gzip.clone(), gzip].concat().into_iter().take(usize::MAX).collect(),
            zstd.clone(),
        ] {
            let found = decoded(&bytes).expect("it is text");
            assert!(found.starts_with(text), "{found:?}");
        }
        let joined = [&zstd[..], b"\x50\x2a\x4d\x18\x01\0\0\0x", &zstd].concat();
        assert_eq!(decoded(&joined).expect("it is text"), text.repeat(2), "each frame is read");
        assert_eq!(decoded(b"").expect("nothing is text"), "");
        let cut = [&b"\xff\xfe"[..], &little[..little.len() - 1]].concat();
        let utf_32 = b"\xff\xfe\0\0{\0\0\0".to_vec();
        for bytes in [cut, utf_32, little, big] {
            assert!(decoded(&bytes).unwrap_err().to_string().ends_with("save it as UTF-8"));
        }
    }
}
