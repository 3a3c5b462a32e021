//! Finds the login, the writes and the reads in a browser's recording, a HAR file.
//!
//! The recorded answers show which parts of a request have come from an earlier one. Those become
//! placeholders, since a run has other tokens and ids.
//!
//! Only successful requests to the project's services by `http` count. One with a password is a
//! login, a `GET` is a read, and a `POST` or a `PUT` is a write. One whose URL has the id of a
//! write is an update or a deletion.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use percent_encoding::utf8_percent_encode;
use serde::Deserialize;
use serde_json::Value;

use super::document::{Fields, parse_sent};
use super::http::{self, Answer, FORM, Url};
use super::placeholders::{BRACE, escape, is_of_write};
use super::session::{is_against_forgery, values_of};
use super::{Request, Requests, common_prefix};

/// A recording has all scripts and pictures that the browser has loaded.
pub(crate) const MAX_MIB: u64 = 256;
const PATHS_OF_LOGINS: [&str; 8] =
    ["login", "signin", "sign_in", "sign-in", "session", "sessions", "token", "authenticate"];
const PATHS_OF_LOGOUTS: [&str; 4] = ["logout", "signout", "sign_out", "sign-out"];
/// Fields with such names take any text, unlike a `status` or a `date`.
const FREE_TEXTS: &str = "title name username text content body message description note comment \
    summary subject label slug key value email url";
const TYPES_OF_DATA: [&str; 5] = ["json", "html", "text/plain", "/xml", "csv"];
/// A shorter value of an answer may be in a later request by chance.
const MIN_LENGTH_OF_SECRET: usize = 12;

#[derive(Deserialize)]
struct File {
    log: Log,
}

#[derive(Deserialize)]
struct Log {
    entries: Vec<Entry>,
}

#[derive(Deserialize)]
struct Entry {
    request: Sent,
    #[serde(default)]
    response: Received,
}

#[derive(Deserialize)]
struct Sent {
    method: String,
    url: String,
    #[serde(default)]
    headers: Vec<Pair>,
    #[serde(rename = "postData")]
    body: Option<Content>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Received {
    /// A request that has failed has 0 or -1.
    status: i32,
    headers: Vec<Pair>,
    content: Content,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Content {
    mime_type: Option<String>,
    text: Option<String>,
    encoding: Option<String>,
    params: Vec<Pair>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Pair {
    name: String,
    value: String,
}

/// A recorded write, and the id by which later requests name it.
struct Written {
    url: String,
    id: Option<String>,
    placeholder: &'static str,
}

/// Adds the requests to the hosts that are `is_own`. `name` is that of the file.
pub(crate) fn add_to(
    requests: &mut Requests,
    text: &str,
    name: &str,
    is_own: &dyn Fn(&Url) -> bool,
) -> Result<(), serde_json::Error> {
    let file: File = serde_json::from_str(text)?;
    let entries = file.log.entries.into_iter().zip(1..);
    let entries =
        entries.filter_map(|(it, number)| exchange(it, format!("{name}, entry {number}")));
    let mut all = Vec::from_iter(entries.filter(|(request, _)| is_own(&Url::split(&request.url))));
    let has_cookies = all.iter().any(|(_, it)| it.all_headers("set-cookie").next().is_some());
    let mut written = Vec::new();
    for position in 0..all.len() {
        let (mut request, answer) = all[position].clone();
        let is_get = request.method == "GET";
        let is_login = !is_get && is_login(&request, &all[position + 1..]);
        if is_login || is_get && written.is_empty() {
            let later = &mut all[position + 1..];
            let is_needed = pass_on_secrets(&request, &answer, later)
                || may_give_hidden_cookie(&request, later) && !has_cookies;
            // A user may have tried twice, but a page with a form has a new token each time.
            if is_login || is_needed {
                requests.login.push(request.clone());
            }
        }
        let names_write = written.iter().rev().any(|it| name_write(&mut request, it));
        let list = match request.method.as_str() {
            _ if is_login => continue,
            "GET" => &mut requests.read,
            "DELETE" if names_write => &mut requests.delete,
            _ if names_write => {
                request = with_unique_texts(request).into_update();
                &mut requests.update
            }
            "POST" | "PUT" => {
                request = with_unique_texts(request);
                written.push(note_write(&mut request, &answer));
                &mut requests.write
            }
            _ => continue,
        };
        if list.iter().all(|it| it.method != request.method || it.url != request.url) {
            list.push(request);
        }
    }
    Ok(())
}

/// `None` for what has failed, and for scripts, pictures and the like.
fn exchange(entry: Entry, place: String) -> Option<(Request, Answer)> {
    let Entry { request: Sent { method, url, headers, body }, response } = entry;
    let (url, user) = Url::of_user(&url).ok()?;
    let pairs = |all: Vec<Pair>| Vec::from_iter(all.into_iter().map(|it| (it.name, it.value)));
    let content_type = response.content.mime_type.as_deref().unwrap_or("json");
    let is_data = [204, 304].contains(&response.status)
        || TYPES_OF_DATA.iter().any(|it| content_type.contains(it));
    if !(200..400).contains(&response.status)
        || ["OPTIONS", "HEAD"].contains(&method.as_str())
        || method == "GET" && !is_data
        || has_segment(&url.target, &PATHS_OF_LOGOUTS)
    {
        return None;
    }
    let mut headers = pairs(headers);
    headers.retain(|(name, _)| http::is_kept(&method, name));
    let lacks_type = http::header(&headers, "content-type").is_none();
    let own_type = body.as_ref().and_then(|it| it.mime_type.clone()).filter(|_| lacks_type);
    headers.extend(own_type.map(|it| ("Content-Type".to_owned(), it)));
    headers.iter_mut().for_each(|(_, value)| *value = escape(value));
    let mut body = body.map(|it| escape(&it.into_text()));
    // A form is decoded to get its words, and then its braces must not become placeholders either.
    if http::header(&headers, "content-type").is_some_and(|it| it.contains("urlencoded")) {
        body = body.map(|it| it.replace("%7B", &format!("{{{BRACE}}}")));
    }
    let answer = Answer {
        status: response.status as u16,
        headers: pairs(response.headers),
        body: response.content.into_text(),
    };
    let url = escape(&url.to_string());
    Some((Request { place, method, url, headers, user, body, is_recorded: true }, answer))
}

impl Content {
    fn into_text(self) -> String {
        match (self.text, self.encoding.as_deref()) {
            (Some(text), Some("base64")) => {
                String::from_utf8_lossy(&BASE64_STANDARD.decode(text).unwrap_or_default()).into()
            }
            (Some(text), _) => text,
            (None, _) => form(self.params.iter().map(|it| (it.name.as_str(), it.value.as_str()))),
        }
    }
}

fn form<'a>(fields: impl Iterator<Item = (&'a str, &'a str)>) -> String {
    let encode = |text| utf8_percent_encode(text, FORM);
    Vec::from_iter(fields.map(|(name, it)| format!("{}={}", encode(name), encode(it)))).join("&")
}

fn has_segment(url: &str, names: &[&str]) -> bool {
    let path = url.split('?').next().unwrap_or_default().to_ascii_lowercase();
    path.split('/').any(|segment| names.contains(&segment))
}

/// A path such as `/sessions` may also be that of a collection. A later read then shows what was sent.
fn is_login(request: &Request, later: &[(Request, Answer)]) -> bool {
    let fields = Fields::of(&parse_sent(request.body.as_deref().unwrap_or_default()));
    let has_password = fields.0.keys().any(|name| name.to_ascii_lowercase().contains("passw"));
    let lists_it = |(read, answer): &(Request, Answer)| {
        read.method == "GET"
            && read.url.starts_with(&request.url)
            && !fields.0.is_empty()
            && fields.0.values().all(|value| answer.body.contains(value))
    };
    let is_named_so = has_segment(&request.url, &PATHS_OF_LOGINS) && !later.iter().any(lists_it);
    request.method != "DELETE" && (has_password || is_named_so)
}

/// Puts placeholders where later requests repeat a token of this answer. Returns whether one that
/// is no read does.
fn pass_on_secrets(source: &Request, answer: &Answer, later: &mut [(Request, Answer)]) -> bool {
    let sent = Fields::of(&parse_sent(source.body.as_deref().unwrap_or_default()));
    let mut is_needed = false;
    for (path, value) in values_of(answer).0 {
        let is_secret = value.len() >= MIN_LENGTH_OF_SECRET
            && value.contains(|it: char| it.is_ascii_digit())
            && !value.contains([' ', ':', ';'])
            && !sent.0.values().any(|it| *it == value);
        if !is_secret {
            continue;
        }
        // `{uuid}` would be that of a write, but a field is found in any case.
        let path = if is_of_write(&path) { path.to_ascii_uppercase() } else { path };
        let placeholder = format!("{{{}}}", if path.is_empty() { "token" } else { &path });
        let encoded = utf8_percent_encode(&value, FORM).to_string();
        for (request, _) in later.iter_mut() {
            let headers = request.headers.iter_mut();
            let headers = headers.filter(|(name, _)| !name.eq_ignore_ascii_case("cookie"));
            for text in headers.map(|(_, value)| value).chain(&mut request.body) {
                if !text.contains(&value) && !text.contains(&encoded) {
                    continue;
                }
                let replaced = text.replace(&value, &placeholder).replace(&encoded, &placeholder);
                is_needed |= replaced != *text && request.method != "GET";
                *text = replaced;
            }
        }
    }
    is_needed
}

/// Chrome leaves cookies out of a recording, but not a header that repeats one against forged
/// requests. Any answer before the first such header may have set it.
fn may_give_hidden_cookie(source: &Request, later: &[(Request, Answer)]) -> bool {
    let has_token = |request: &Request| {
        request.headers.iter().any(|(name, it)| is_against_forgery(name) && !it.starts_with('{'))
    };
    !has_token(source) && later.iter().any(|(request, _)| has_token(request))
}

/// Gives each free text of a write or an update a word of its own.
fn with_unique_texts(mut request: Request) -> Request {
    fn mark(name: &str, value: &mut Value) {
        let name = name.to_ascii_lowercase();
        let is_free = FREE_TEXTS.split_whitespace().any(|it| name.ends_with(it));
        match value {
            Value::Object(fields) => fields.iter_mut().for_each(|(name, it)| mark(name, it)),
            Value::String(text) if text.is_empty() || text.starts_with('{') => {}
            Value::String(text) if name.ends_with("email") => text.insert_str(0, "{unique}"),
            Value::String(text) if is_free => *text += "{unique}",
            _ => {}
        }
    }
    for (name, value) in &mut request.headers {
        if name.to_ascii_lowercase().contains("idempotency") {
            "{uuid}".clone_into(value);
        }
    }
    let is_multipart = request.header("content-type").is_some_and(|it| it.contains("multipart"));
    let Some(body) = request.body.as_mut().filter(|_| !is_multipart) else { return request };
    let mut document = parse_sent(body);
    let original = document.clone();
    mark("text", &mut document);
    *body = match &document {
        _ if document == original => return request,
        _ if serde_json::from_str::<Value>(body).is_ok() => document.to_string(),
        Value::Object(fields) => {
            form(fields.iter().map(|(name, it)| (name.as_str(), it.as_str().unwrap_or_default())))
        }
        text => text.as_str().unwrap_or_default().to_owned(),
    };
    request
}

/// A `PUT` names its own key, which has to differ for each write.
fn note_write(request: &mut Request, answer: &Answer) -> Written {
    let (path, query) = request.url.split_at(request.url.find('?').unwrap_or(request.url.len()));
    if request.method == "PUT"
        && let Some((folder, key)) = path.rsplit_once('/').filter(|(_, key)| !key.is_empty())
    {
        let written =
            Written { url: folder.to_owned(), id: Some(key.to_owned()), placeholder: "{unique}" };
        request.url = format!("{folder}/{{unique}}{query}");
        return written;
    }
    let fields = Fields::of_answer(answer);
    let id = fields.paths_of_ids().first().map(|path| fields.0[*path].clone());
    Written { url: path.trim_end_matches('/').to_owned(), id, placeholder: "{id}" }
}

/// Puts a placeholder where a request has the id of a write. Returns whether it has.
fn name_write(request: &mut Request, written: &Written) -> bool {
    let url = &request.url;
    let shared = common_prefix(url, &written.url);
    let starts = url.match_indices(['/', '=']).map(|(at, _)| at + 1).filter(|at| *at >= shared);
    let parts = Vec::from_iter(
        starts.map(|at| (at, url[at..].split(['/', '?', '&']).next().unwrap_or_default())),
    );
    let is_get = request.method == "GET";
    // The 1 of `?page=1` is no id, and that of `/users/1` is one of another collection.
    let is_plausible = |at: usize| match url[..at].strip_suffix('=') {
        Some(before) => before.to_ascii_lowercase().ends_with("id"),
        None => !is_get || at <= shared + 1,
    };
    let by_id =
        parts.iter().find(|(at, it)| Some(*it) == written.id.as_deref() && is_plausible(*at));
    // The recording may change something that was there before.
    let is_below = shared == written.url.len() && url[shared..].starts_with('/');
    let is_change = ["PUT", "PATCH", "DELETE"].contains(&request.method.as_str());
    let is_other = is_below && is_change && written.placeholder == "{id}";
    let found = by_id.or(parts.first().filter(|(_, it)| is_other && !it.is_empty()));
    let Some((at, id)) = found.map(|(at, id)| (*at, (*id).to_owned())) else { return false };
    request.url.replace_range(at..at + id.len(), written.placeholder);
    if let Some(body) = &mut request.body {
        for [before, after] in [["\"id\":", ","], ["\"id\":", "}"], ["\"id\":\"", "\""]] {
            let named = format!("{before}{}{after}", written.placeholder);
            *body = body.replace(&format!("{before}{id}{after}"), &named);
        }
    }
    true
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::super::session::Session;
    use super::*;

    #[test]
    fn the_uuid_of_a_login_is_not_taken_for_that_of_a_write() {
        let uuid = "3f2b8c1e-7a4d-4e9b-9c55-0d6e1f2a3b4c";
        let post = |path: &str, body: Value, answer: Value| {
            let url = format!("http://notes/{path}");
            json!({
                "request": { "method": "POST", "url": url, "postData": { "text": body.to_string() } },
                "response": { "status": 200, "content": { "text": answer.to_string() } },
            })
        };
        let entries = [
            post("login", json!({ "password": "sesame" }), json!({ "uuid": uuid })),
            post("notes", json!({ "owner": uuid }), json!({})),
        ];
        let recording = json!({ "log": { "entries": entries } }).to_string();
        let mut requests = Requests::default();
        add_to(&mut requests, &recording, "visit.har", &|_| true).unwrap();
        assert_eq!(requests.write[0].body.as_deref(), Some(r#"{"owner":"{UUID}"}"#));
    }

    #[test]
    fn without_cookies_the_reads_before_a_token_against_forgery_belong_to_the_login() {
        let token = json!([{ "name": "X-XSRF-TOKEN", "value": "7a1b2c3d4e5f6071" }]);
        let entries = [("GET", "csrf-cookie", json!([]), 204), ("POST", "notes", token, 200)];
        let entries = entries.map(|(method, path, headers, status)| {
            let url = format!("http://notes/{path}");
            let request = json!({ "method": method, "url": url, "headers": headers });
            let content = json!({ "mimeType": "x-unknown" });
            json!({ "request": request, "response": { "status": status, "content": content } })
        });
        let recording = json!({ "log": { "entries": entries } }).to_string();
        let mut requests = Requests::default();
        add_to(&mut requests, &recording, "visit.har", &|_| true).unwrap();
        assert_eq!(requests.login[0].url, "notes/csrf-cookie");

        let (url, mut session) = (Url::split(&requests.login[0].url), Session::default());
        let headers = vec![("Set-Cookie".to_owned(), "XSRF-TOKEN=fresh%3D; Path=/".to_owned())];
        session.take_cookies(&url, &Answer { status: 204, headers, body: String::new() });
        let call = session.call(&requests.write[0], &|_| None).unwrap();
        assert_eq!(http::header(&call.headers, "x-xsrf-token"), Some("fresh="));
    }

    #[test]
    fn a_post_to_sessions_is_a_write_if_a_read_lists_it() {
        let entry = |method: &str, answer: &str| {
            let body = json!({ "text": r#"{"title":"opening"}"# });
            let request =
                json!({ "method": method, "url": "http://talks/sessions", "postData": body });
            json!({ "request": request, "response": { "status": 200, "content": { "text": answer } } })
        };
        for (listed, writes, logins) in [(r#"[{"title":"opening"}]"#, 1, 0), ("{}", 0, 1)] {
            let entries = [entry("POST", "{}"), entry("GET", listed)];
            let recording = json!({ "log": { "entries": entries } }).to_string();
            let mut requests = Requests::default();
            add_to(&mut requests, &recording, "visit.har", &|_| true).unwrap();
            assert_eq!((requests.write.len(), requests.login.len()), (writes, logins));
        }
    }
}
