//! The bytes of requests and answers, in HTTP/1.1.

use std::fmt;
use std::net::IpAddr;

use httparse::Status;
use percent_encoding::{AsciiSet, CONTROLS, NON_ALPHANUMERIC, percent_decode_str};

use super::{Mistake, mistake};

/// What a value in a form cannot have. Braces stay, so that placeholders do.
pub(super) const FORM: &AsciiSet =
    &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'{').remove(b'}');
const TARGET: &AsciiSet = &CONTROLS.add(b' ').add(b'"').add(b'<').add(b'>');
const MAX_HEADERS: usize = 256;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Url {
    /// The host, and the port if it was given.
    authority: String,
    /// The path and the query.
    pub(super) target: String,
}

/// A request without placeholders.
#[derive(Clone, Debug)]
pub(crate) struct Call {
    pub(super) method: String,
    pub(crate) url: Url,
    pub(super) headers: Vec<(String, String)>,
    pub(super) body: Option<String>,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Answer {
    pub(super) status: u16,
    pub(super) headers: Vec<(String, String)>,
    pub(super) body: String,
}

impl Url {
    /// Takes a URL without its scheme.
    pub(crate) fn split(text: &str) -> Url {
        let (authority, rest) = text.split_at(text.find(['/', '?']).unwrap_or(text.len()));
        let slash = if rest.starts_with('/') { "" } else { "/" };
        Url { authority: authority.to_ascii_lowercase(), target: format!("{slash}{rest}") }
    }

    /// Also returns the name and the password that it may have.
    pub(super) fn of_user(text: &str) -> Result<(Url, Option<String>), Mistake> {
        let text = text.split('#').next().unwrap_or_default();
        let rest = match text.split_once("://").filter(|(scheme, _)| !scheme.contains(['/', '?'])) {
            None => text,
            Some((scheme, rest)) if scheme.eq_ignore_ascii_case("http") => rest,
            Some((scheme, _)) => {
                return mistake(
                    format!("quorate sends requests only by http, and not by {scheme}"),
                    "call the service behind the proxy, as in http://api:8000/",
                );
            }
        };
        let authority = rest.split(['/', '?']).next().unwrap_or_default();
        let user = authority.rsplit_once('@').map(|(user, _)| user);
        let url = Url::split(&rest[user.map_or(0, |it| it.len() + 1)..]);
        let is_plain = |it: char| it.is_ascii_alphanumeric() || "._-:".contains(it);
        if url.host().is_empty() || !url.host().chars().all(is_plain) || url.port() == 0 {
            let remedy = "give one such as http://localhost:8000/orders";
            return mistake(format!("`{text}` is no URL with a host and a port"), remedy);
        }
        Ok((url, user.map(decoded)))
    }

    fn host_and_port(&self) -> (&str, Option<&str>) {
        let parts = self.authority.rsplit_once(':').filter(|(_, port)| !port.contains(']'));
        parts.map_or((&self.authority, None), |(host, port)| (host, Some(port)))
    }

    pub(crate) fn host(&self) -> &str {
        self.host_and_port().0.trim_matches(['[', ']'])
    }

    /// It is 0 if it is no number.
    pub(crate) fn port(&self) -> u16 {
        self.host_and_port().1.map_or(80, |port| port.parse().unwrap_or(0))
    }

    /// Whether it means the caller's own machine, and so a published port.
    pub(crate) fn is_local(&self) -> bool {
        let host = self.host();
        host == "localhost"
            || host.ends_with(".localhost")
            || host.parse::<IpAddr>().is_ok_and(|it| it.is_loopback() || it.is_unspecified())
    }

    pub(super) fn has_server_of(&self, other: &Url) -> bool {
        self.authority == other.authority
    }

    /// Where a link leads, on the same server. An application often does not know its own address.
    pub(super) fn join(&self, link: &str) -> Url {
        let link = link.split('#').next().unwrap_or_default();
        let link = match link.split_once("://") {
            Some((scheme, _)) if !scheme.contains(['/', '?']) => &link[scheme.len() + 1..],
            _ => link,
        };
        let path = self.target.split('?').next().unwrap_or_default();
        let target = match link.as_bytes() {
            [] => self.target.clone(),
            [b'/', b'/', ..] => Url::split(&link[2..]).target,
            [b'/', ..] => link.to_owned(),
            [b'?', ..] => format!("{path}{link}"),
            _ => format!("{}/{link}", path.rsplit_once('/').map_or("", |(folder, _)| folder)),
        };
        Url { authority: self.authority.clone(), target: without_dot_segments(&target) }
    }
}

/// Follows RFC 3986, section 5.2.4. A strict parser of URIs would refuse the links that real servers
/// send, such as `?page[number]=2`.
fn without_dot_segments(target: &str) -> String {
    let (path, query) = target.split_at(target.find('?').unwrap_or(target.len()));
    let mut kept = Vec::new();
    for segment in path.split('/').skip(1) {
        match segment {
            "." => {}
            ".." => _ = kept.pop(),
            _ => kept.push(segment),
        }
    }
    if path.ends_with("/.") || path.ends_with("/..") {
        kept.push("");
    }
    format!("/{}{query}", kept.join("/"))
}

impl fmt::Display for Url {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.authority, self.target)
    }
}

impl Call {
    /// Each call has a connection of its own, as with curl.
    pub(crate) fn to_bytes(&self) -> Vec<u8> {
        let target = percent_encoding::utf8_percent_encode(&self.url.target, TARGET);
        let mut text = format!("{} {target} HTTP/1.1\r\n", self.method);
        if header(&self.headers, "host").is_none() {
            text += &format!("Host: {}\r\n", self.url.authority);
        }
        text.extend(self.headers.iter().map(|(name, value)| format!("{name}: {value}\r\n")));
        let body = self.body.as_deref().unwrap_or_default();
        if self.body.is_some() || self.method != "GET" {
            text += &format!("Content-Length: {}\r\n", body.len());
        }
        format!("{text}\r\n{body}").into_bytes()
    }
}

impl Answer {
    /// `None` if bytes are missing. The error says that they are no HTTP.
    pub(crate) fn parse(bytes: &[u8], has_ended: bool) -> Result<Option<Answer>, ()> {
        let mut headers = [httparse::EMPTY_HEADER; MAX_HEADERS];
        let mut head = httparse::Response::new(&mut headers);
        let Status::Complete(length) = head.parse(bytes).map_err(drop)? else { return Ok(None) };
        let status = head.code.ok_or(())?;
        let rest = &bytes[length..];
        if status < 200 {
            return Answer::parse(rest, has_ended);
        }
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        let headers =
            Vec::from_iter(head.headers.iter().map(|it| (it.name.to_owned(), text(it.value))));
        let body = match header(&headers, "content-length") {
            _ if [204, 304].contains(&status) => Some(String::new()),
            _ if header(&headers, "transfer-encoding").is_some() => {
                chunks(rest)?.map(|it| text(&it))
            }
            Some(length) => rest.get(..length.trim().parse::<usize>().map_err(drop)?).map(text),
            None => has_ended.then(|| text(rest)),
        };
        Ok(body.map(|body| Answer { status, headers, body }))
    }

    pub(super) fn header(&self, name: &str) -> Option<&str> {
        header(&self.headers, name)
    }

    pub(super) fn all_headers(&self, name: &'static str) -> impl Iterator<Item = &str> {
        let named = self.headers.iter().filter(move |(own, _)| own.eq_ignore_ascii_case(name));
        named.map(|(_, value)| value.as_str())
    }

    /// Its status, and the beginning of its body.
    pub(super) fn summary(&self) -> String {
        format!("{} {}", self.status, excerpt(&self.body)).trim_end().to_owned()
    }
}

fn chunks(mut bytes: &[u8]) -> Result<Option<Vec<u8>>, ()> {
    let mut body = Vec::new();
    while let Status::Complete((start, size)) = httparse::parse_chunk_size(bytes).map_err(drop)? {
        let end = start.saturating_add(size as usize);
        let Some(rest) = bytes.get(end.saturating_add(2)..) else { break };
        if size == 0 {
            return Ok(Some(body));
        }
        body.extend(&bytes[start..end]);
        bytes = rest;
    }
    Ok(None)
}

pub(super) fn header<'a>(headers: &'a [(String, String)], name: &str) -> Option<&'a str> {
    headers.iter().find(|(own, _)| own.eq_ignore_ascii_case(name)).map(|(_, value)| value.as_str())
}

/// Whether a pasted header is sent. The others describe the original's connection, or would get an
/// answer that is compressed, or that only refers to the browser's cache.
pub(super) fn is_kept(method: &str, name: &str) -> bool {
    const OF_CONNECTION: [&str; 7] = [
        "accept-encoding",
        "connection",
        "content-length",
        "expect",
        "keep-alive",
        "te",
        "transfer-encoding",
    ];
    let name = name.to_ascii_lowercase();
    let is_of_cache = method == "GET" && name.starts_with("if-");
    !name.starts_with(':') && !is_of_cache && !OF_CONNECTION.contains(&name.as_str())
}

pub(super) fn decoded(text: &str) -> String {
    percent_decode_str(text).decode_utf8_lossy().into_owned()
}

/// A body, as far as it fits on a line of a message.
pub(super) fn excerpt(text: &str) -> String {
    const MAX_CHARACTERS: usize = 80;
    let words = Vec::from_iter(text.split_whitespace().take(MAX_CHARACTERS)).join(" ");
    let mut shown = String::from_iter(words.chars().take(MAX_CHARACTERS));
    shown.extend((shown.len() < words.len()).then_some('…'));
    shown.replace(char::is_control, " ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_link_is_resolved_on_the_same_server() {
        let base = Url::split("api:80/b/c/d?q");
        for (link, target) in [
            ("g", "/b/c/g"),
            ("./g/", "/b/c/g/"),
            ("/g#top", "/g"),
            ("", "/b/c/d?q"),
            ("?page[number]=2", "/b/c/d?page[number]=2"),
            ("..", "/b/"),
            ("../g?up=../x", "/b/g?up=../x"),
            ("../../../g", "/g"),
            ("//other/g", "/g"),
            ("https://other:8443", "/"),
            ("/login?next=http://other/g", "/login?next=http://other/g"),
        ] {
            assert_eq!(base.join(link).to_string(), format!("api:80{target}"), "{link}");
        }
    }
}
