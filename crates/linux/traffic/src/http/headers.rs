//! The headers of a request or a response, and the line that they make with its body.

use std::io::Read;

use flate2::read::{GzDecoder, ZlibDecoder};
use ruzstd::decoding::StreamingDecoder;

use crate::conversation::{Reply, Steps};
use crate::reader::decimal;
use crate::text::{self, MAX_SHOWN_BYTES};

/// The headers that change what a request does, or what its client should do next.
const SHOWN: &[&str] = &[
    "Idempotency-Key",
    "X-Idempotency-Key",
    "If-Match",
    "If-None-Match",
    "Range",
    "Last-Event-ID",
    "X-HTTP-Method-Override",
    "X-Amz-Target",
    "Location",
    "Retry-After",
];

/// Names with their values. As in HTTP/2, `:method`, `:path` and `:status` are among them.
#[derive(Default)]
pub(crate) struct Headers(pub(crate) Vec<(Vec<u8>, Vec<u8>)>);

impl Headers {
    /// The last value counts, since a final status follows an interim one.
    pub(crate) fn get(&self, name: &str) -> Option<&[u8]> {
        let found = self.0.iter().rfind(|(it, _)| it.eq_ignore_ascii_case(name.as_bytes()));
        found.map(|(_, value)| value.as_slice())
    }

    pub(crate) fn text(&self, name: &str) -> String {
        text::lossy(self.get(name).unwrap_or_default()).into_owned()
    }

    pub(crate) fn contains(&self, name: &str, word: &str) -> bool {
        self.text(name).to_ascii_lowercase().contains(word)
    }

    pub(crate) fn is_grpc(&self) -> bool {
        self.contains("content-type", "application/grpc")
    }

    pub(crate) fn status(&self) -> usize {
        self.get(":status").and_then(decimal).unwrap_or_default()
    }

    /// Whether the parts of a response's body are messages of their own, as those of a watch are.
    /// Few servers declare that. The others send a line of JSON at a time, or name no type at all.
    pub(super) fn is_stream(&self, parts: &[(&[u8], Steps)], is_finished: bool) -> bool {
        let is_json_line = |part: &[u8]| part.starts_with(b"{") && part.ends_with(b"}\n");
        let has_lines = parts.first().is_some_and(|(first, _)| is_json_line(first));
        self.get("content-length").is_none()
            && self.get("content-encoding").is_none()
            && (self.contains("content-type", "event-stream")
                || has_lines && (parts.len() > 1 || !is_finished)
                || self.get("content-type").is_none() && !is_finished)
    }

    pub(super) fn request(&self, body: &[u8]) -> String {
        format!(
            "{} {}{} {}",
            self.text(":method"),
            self.text(":path"),
            self.shown(),
            self.body(body)
        )
    }

    pub(super) fn response(&self, body: &[u8], steps: Steps) -> Reply {
        Reply::new(steps.message(self.response_line(body)), self.is_error())
    }

    /// A response whose body may not all have arrived. It has no `end` if that was never sent.
    pub(super) fn response_between(&self, body: &[u8], head: Steps, end: Option<Steps>) -> Reply {
        if head.arrived_in.is_some() && end.is_none_or(|end| end.arrived_in.is_none()) {
            let beginning = head.message(self.response_line(body));
            return Reply::Incomplete { beginning, is_error: self.is_error() };
        }
        end.map_or(Reply::Partial, |end| self.response(body, end))
    }

    fn response_line(&self, body: &[u8]) -> String {
        format!("{}{} {}", self.status(), self.shown(), self.body(body))
    }

    fn is_error(&self) -> bool {
        self.status() >= 400
    }

    pub(super) fn shown(&self) -> String {
        let show = |name: &&str| Some(format!(" [{name}: {}]", text::value(self.get(name)?, "")));
        SHOWN.iter().filter_map(show).collect()
    }

    fn body(&self, body: &[u8]) -> String {
        let encoding = self.text("content-encoding");
        if body.is_empty() || matches!(encoding.as_str(), "" | "identity") {
            return show_body(body);
        }
        match decompress(&encoding, body, MAX_SHOWN_BYTES) {
            Some(plain) if text::is_mostly_text(&plain) => show_body(&plain),
            _ => format!("{} of {encoding}", text::counted(body.len(), "byte")),
        }
    }
}

/// The beginning of a web page says nothing, so its title stands for it.
fn show_body(body: &[u8]) -> String {
    let text = text::payload(body);
    let is_page = text.trim_start().starts_with('<') && text.contains("<html");
    let title = text.split_once("<title>").and_then(|(_, rest)| rest.split_once("</title>"));
    match title {
        Some((title, _)) if is_page => format!("<title>{title}</title>"),
        _ => text,
    }
}

pub(super) fn decompress(encoding: &str, bytes: &[u8], max_bytes: usize) -> Option<Vec<u8>> {
    let decoder: Box<dyn Read> = match encoding {
        "gzip" | "x-gzip" => Box::new(GzDecoder::new(bytes)),
        "deflate" => Box::new(ZlibDecoder::new(bytes)),
        "zstd" => Box::new(StreamingDecoder::new(bytes).ok()?),
        _ => return None,
    };
    let mut plain = Vec::new();
    decoder.take(max_bytes as u64).read_to_end(&mut plain).ok()?;
    Some(plain)
}
