//! Reads a command line of curl as the request that curl would send.

use std::path::Path;

use percent_encoding::utf8_percent_encode;
use quorate_base::spelling::closest;

use super::http::{self, FORM, Url};
use super::{Mistake, Request, mistake};

/// The options that shape the request. Each takes a value.
const OPTIONS: &str = "-X --request -H --header -d --data --data-ascii --data-raw --data-binary \
    --data-urlencode --json -F --form --form-string -T --upload-file -u --user --oauth2-bearer \
    -b --cookie -A --user-agent -e --referer --url --url-query";
/// These take a value too, but concern only the output, the timeouts or TLS.
const IGNORED_OPTIONS: &str = "-o --output -w --write-out -D --dump-header -c --cookie-jar -m \
    --max-time --connect-timeout --retry --retry-delay --retry-max-time --max-redirs --noproxy \
    --cacert --stderr --trace --trace-ascii --limit-rate";
const IGNORED_FLAGS: &str = "-s --silent -S --show-error -f --fail --fail-with-body -v --verbose \
    -i --include --show-headers -L --location --location-trusted -k --insecure --compressed -g \
    --globoff -N --no-buffer -# --progress-bar --no-progress-meter -q --disable -4 --ipv4 -0 \
    --http1.0 --http1.1 --http2 --basic --path-as-is --retry-all-errors --retry-connrefused -O \
    --remote-name -J --remote-header-name --no-keepalive --tcp-nodelay";
const GET_FLAGS: &str = "-G --get";
const BOUNDARY: &str = "------------------------quorate";

/// `directory` has the files that the words name.
pub(crate) fn read(words: &[String], directory: &Path) -> Result<Request, Mistake> {
    let words = words.strip_prefix(&["$".to_owned()]).unwrap_or(words);
    let is_curl = |word: &str| matches!(word.rsplit('/').next(), Some("curl" | "curl.exe"));
    let Some((_, arguments)) = words.split_first().filter(|(first, _)| is_curl(first)) else {
        let first = words.first().map_or("", String::as_str);
        return mistake(
            format!("a command begins with `{first}`, and not with `curl`"),
            "give a curl command, and end each line that it continues with \\",
        );
    };
    let mut command = Command { directory, parts: Parts::default() };
    let mut arguments = arguments.iter().map(String::as_str);
    while let Some(word) = arguments.next() {
        if word.starts_with("--") {
            // curl 8.16 takes a value after `=`.
            let (name, value) = word.split_once('=').map_or((word, None), |it| (it.0, Some(it.1)));
            command.take(name, &mut || value.or_else(|| arguments.next()))?;
        } else if let Some(mut letters) = word.strip_prefix('-') {
            while let Some(letter) = letters.chars().next() {
                letters = &letters[letter.len_utf8()..];
                let rest = &mut || Some(std::mem::take(&mut letters)).filter(|it| !it.is_empty());
                command.take(&format!("-{letter}"), &mut || rest().or_else(|| arguments.next()))?;
            }
        } else {
            command.apply("--url", word)?;
        }
    }
    command.parts.into_request()
}

struct Command<'a> {
    directory: &'a Path,
    parts: Parts,
}

#[derive(Default)]
struct Parts {
    url: Option<String>,
    method: Option<String>,
    headers: Vec<(String, String)>,
    user: Option<String>,
    query: Vec<String>,
    data: Vec<String>,
    form: String,
    /// The name of the file that `data` is.
    upload: Option<String>,
    is_json: bool,
    is_get: bool,
}

impl Command<'_> {
    fn take<'w>(
        &mut self,
        name: &str,
        value: &mut dyn FnMut() -> Option<&'w str>,
    ) -> Result<(), Mistake> {
        let is_among = |names: &str| names.split_whitespace().any(|it| it == name);
        if is_among(IGNORED_FLAGS) || is_among(GET_FLAGS) {
            self.parts.is_get |= is_among(GET_FLAGS);
            return Ok(());
        } else if !is_among(OPTIONS) && !is_among(IGNORED_OPTIONS) {
            let known = [OPTIONS, IGNORED_OPTIONS, IGNORED_FLAGS].map(str::split_whitespace);
            let long = known.into_iter().flatten().filter(|_| name.starts_with("--"));
            let remedy = match closest(name, long) {
                Some(meant) => format!("did you mean `{meant}`?"),
                None => "leave it out, or write a workload that runs curl itself".to_owned(),
            };
            return mistake(format!("quorate does not know curl's option `{name}`"), remedy);
        }
        match value() {
            Some(value) => self.apply(name, value),
            None => mistake(format!("`{name}` lacks its value"), "give one"),
        }
    }

    fn apply(&mut self, name: &str, value: &str) -> Result<(), Mistake> {
        let directory = self.directory;
        let parts = &mut self.parts;
        let contents = || value.strip_prefix('@').map(|name| file(directory, name)).transpose();
        let header = |name: &str| (name.to_owned(), value.to_owned());
        match name {
            "--url" if parts.url.is_some() => {
                return mistake(
                    format!("this command has a second URL, `{value}`"),
                    "quote each value that has spaces, and put each command on a line of its own",
                );
            }
            "--url" => parts.url = Some(value.to_owned()),
            "-X" | "--request" => parts.method = Some(value.to_owned()),
            "-H" | "--header" => parts.headers.push(header_of(value)?),
            "-A" | "--user-agent" => parts.headers.push(header("User-Agent")),
            "-e" | "--referer" => parts.headers.push(header("Referer")),
            // Any other value names a file of cookies, and a run keeps those by itself.
            "-b" | "--cookie" if value.contains('=') => parts.headers.push(header("Cookie")),
            "--oauth2-bearer" => {
                parts.headers.push(("Authorization".to_owned(), format!("Bearer {value}")));
            }
            "-u" | "--user" if !value.contains(':') => {
                return mistake("nobody can type the password", "write -u NAME:PASSWORD");
            }
            "-u" | "--user" => parts.user = Some(value.to_owned()),
            "-d" | "--data" | "--data-ascii" => {
                let joined = contents()?.map(|text| text.replace(['\r', '\n'], ""));
                parts.data.push(joined.unwrap_or_else(|| value.to_owned()));
            }
            "--data-binary" | "--json" => {
                parts.is_json |= name == "--json";
                parts.data.push(contents()?.unwrap_or_else(|| value.to_owned()));
            }
            "--data-raw" => parts.data.push(value.to_owned()),
            "--data-urlencode" => parts.data.push(encoded(value, directory)?),
            "--url-query" => parts.query.push(encoded(value, directory)?),
            "-F" | "--form" => parts.form += &form_part(value, Some(directory))?,
            "--form-string" => parts.form += &form_part(value, None)?,
            "-T" | "--upload-file" => {
                parts.data.push(file(directory, value)?);
                parts.upload = value.rsplit('/').next().map(str::to_owned);
            }
            _ => {}
        }
        Ok(())
    }
}

impl Parts {
    fn into_request(mut self) -> Result<Request, Mistake> {
        let Some(url) = self.url.take() else {
            return mistake("this command has no URL", "add one, such as localhost:8000/orders");
        };
        // Browsers protect these from curl's globbing.
        let unescape = |url: String, it: char| url.replace(&format!("\\{it}"), &it.to_string());
        let (mut url, user) = Url::of_user(&"[]{}".chars().fold(url, unescape))?;
        url.target.extend(self.upload.as_deref().filter(|_| url.target.ends_with('/')));
        if self.is_get {
            self.query.append(&mut self.data);
        }
        for part in &self.query {
            url.target += &format!("{}{part}", if url.target.contains('?') { '&' } else { '?' });
        }
        let (body, content_type) = self.body()?;
        let usual = match (&self.upload, &body) {
            (Some(_), _) => "PUT",
            (None, Some(_)) => "POST",
            (None, None) => "GET",
        };
        let method = self.method.unwrap_or_else(|| usual.to_owned());
        if method.is_empty() || !method.bytes().all(|it| it.is_ascii_alphabetic() || it == b'-') {
            return mistake(format!("`{method}` is no method"), "give one such as POST");
        }
        let accepted = if self.is_json { "application/json" } else { "*/*" };
        let mut headers = self.headers;
        // curl adds the boundary of its form to a type of the user's.
        for (name, value) in headers.iter_mut().filter(|_| !self.form.is_empty()) {
            if name.eq_ignore_ascii_case("content-type") && !value.is_empty() {
                *value += &format!("; boundary={BOUNDARY}");
            }
        }
        for (name, value) in [
            ("User-Agent", Some("quorate".to_owned())),
            ("Accept", Some(accepted.to_owned())),
            ("Content-Type", content_type),
        ] {
            let value = value.filter(|_| http::header(&headers, name).is_none());
            headers.extend(value.map(|value| (name.to_owned(), value)));
        }
        headers.retain(|(name, value)| !value.is_empty() && http::is_kept(&method, name));
        let user = self.user.or(user);
        Ok(Request { method, url: url.to_string(), headers, user, body, ..Request::default() })
    }

    /// With its usual type.
    fn body(&self) -> Result<(Option<String>, Option<String>), Mistake> {
        Ok(match (self.data.is_empty(), self.form.is_empty()) {
            (true, true) => (None, None),
            (false, false) => return mistake("a request has only one body", "use -d or -F"),
            (true, false) => (
                Some(format!("{}--{BOUNDARY}--\r\n", self.form)),
                Some(format!("multipart/form-data; boundary={BOUNDARY}")),
            ),
            _ if self.is_json => (Some(self.data.concat()), Some("application/json".to_owned())),
            _ => (
                Some(self.data.join("&")),
                self.upload.is_none().then(|| "application/x-www-form-urlencoded".to_owned()),
            ),
        })
    }
}

/// A header without a value only removes the usual one.
fn header_of(text: &str) -> Result<(String, String), Mistake> {
    let parts = text.split_once(':').or_else(|| Some((text.strip_suffix(';')?, "")));
    match parts.filter(|(name, _)| !name.is_empty() && !name.contains(' ')) {
        Some((name, value)) if !text.contains(['\r', '\n']) => {
            Ok((name.to_owned(), value.trim().to_owned()))
        }
        _ => mistake(format!("`{text}` is no header"), "write -H 'NAME: VALUE'"),
    }
}

fn file(directory: &Path, name: &str) -> Result<String, Mistake> {
    std::fs::read_to_string(directory.join(name)).or_else(|error| {
        mistake(
            format!("cannot read {name}: {error}"),
            "name a text file, from the folder of the Compose file on",
        )
    })
}

/// Reads `[NAME]=VALUE`, `[NAME]@FILE` or `VALUE`.
fn encoded(text: &str, directory: &Path) -> Result<String, Mistake> {
    let (name, value) = match (text.split_once('='), text.split_once('@')) {
        (Some((name, value)), _) => (name, value.to_owned()),
        (None, Some((name, path))) => (name, file(directory, path)?),
        (None, None) => ("", text.to_owned()),
    };
    let value = utf8_percent_encode(&value, FORM);
    Ok(if name.is_empty() { value.to_string() } else { format!("{name}={value}") })
}

/// Without a directory, no character of the value has a meaning.
fn form_part(text: &str, directory: Option<&Path>) -> Result<String, Mistake> {
    let Some((name, value)) = text.split_once('=') else {
        return mistake(format!("`{text}` is no field of a form"), "write -F NAME=VALUE");
    };
    let mut head = format!("Content-Disposition: form-data; name=\"{name}\"");
    let mut contents = value.to_owned();
    if let Some(directory) = directory {
        let setting = |key: &str| value.split_once(key)?.1.split(';').next();
        let end = [";type=", ";filename="].into_iter().filter_map(|it| value.find(it)).min();
        let value = &value[..end.unwrap_or(value.len())];
        let path = value.strip_prefix(['@', '<']).map(|it| it.trim_matches('"'));
        let unquoted = value.strip_prefix('"').and_then(|it| it.strip_suffix('"'));
        contents = match path {
            Some(path) => file(directory, path)?,
            None => unquoted.map_or(value.to_owned(), |it| it.replace("\\\"", "\"")),
        };
        let own_name = path.filter(|_| value.starts_with('@')).and_then(|it| it.rsplit('/').next());
        let file_name = setting(";filename=").or(own_name);
        head.extend(file_name.map(|it| format!("; filename=\"{}\"", it.trim_matches('"'))));
        let content_type = setting(";type=").or(own_name.map(|_| "application/octet-stream"));
        head.extend(content_type.map(|it| format!("\r\nContent-Type: {it}")));
    }
    Ok(format!("--{BOUNDARY}\r\n{head}\r\n\r\n{contents}\r\n"))
}

#[test]
fn a_form_keeps_its_boundary_beside_a_type_of_the_users() {
    let words = ["curl", "-H", "Content-Type: multipart/form-data", "-F", "a=1", "http://shop/"];
    let request = read(&words.map(str::to_owned), Path::new(".")).expect("it is a request");
    let expected = format!("multipart/form-data; boundary={BOUNDARY}");
    assert_eq!(http::header(&request.headers, "content-type"), Some(&*expected));
}
