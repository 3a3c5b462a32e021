//! What a browser or an API's client remembers between requests: cookies, and the values of a login.

use std::sync::LazyLock;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use percent_encoding::utf8_percent_encode;
use regex_lite::Regex;

use super::document::Fields;
use super::http::{self, Answer, Call, FORM, Url};
use super::{Request, placeholders};

pub(super) const TOKEN: &str = "token";
const NAMES_OF_TOKENS: [&str; 8] =
    [TOKEN, "access_token", "accessToken", "auth_token", "authToken", "jwt", "id_token", "idToken"];
/// A shorter body, such as `ok`, is no token.
const MIN_LENGTH_OF_TOKEN: usize = 12;
/// An application may set a cookie for each write, and refuse a header that has them all.
const MAX_COOKIES: usize = 50;

static TAG: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r"<(?:input|meta)\s[^>]*>").expect("the pattern is valid"));
static ATTRIBUTE: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r#"\s(name|value|content)=["']([^"']*)"#).expect("the pattern is valid")
});

#[derive(Clone, Debug, Default)]
pub(super) struct Session {
    /// The oldest first.
    cookies: Vec<Cookie>,
    values: Fields,
    /// The server that has given the token. No other gets it unasked.
    issuer: Option<Url>,
}

#[derive(Clone, Debug)]
struct Cookie {
    host: String,
    name: String,
    value: String,
}

impl Session {
    pub(super) fn value(&self, name: &str) -> Option<String> {
        let value = if name == TOKEN { self.token() } else { self.values.find(name) };
        value.map(str::to_owned)
    }

    fn token(&self) -> Option<&str> {
        let of_header = || self.values.find("authorization")?.rsplit(' ').next();
        let of_body = || self.values.find("").filter(|it| it.len() >= MIN_LENGTH_OF_TOKEN);
        let named = NAMES_OF_TOKENS.iter().find_map(|name| self.values.find(name));
        named.or_else(of_header).or_else(of_body)
    }

    pub(super) fn take_cookies(&mut self, url: &Url, answer: &Answer) {
        for (name, value) in cookies_of(answer) {
            let host = url.host().to_owned();
            self.set_cookie(Cookie { host, name: name.to_owned(), value: value.to_owned() });
        }
    }

    fn set_cookie(&mut self, cookie: Cookie) {
        self.cookies.retain(|it| it.host != cookie.host || it.name != cookie.name);
        self.cookies.extend(Some(cookie).filter(|it| !it.value.is_empty()));
        self.cookies.drain(..self.cookies.len().saturating_sub(MAX_COOKIES));
    }

    /// Takes the answer to one request of a login.
    pub(super) fn take_values(&mut self, url: &Url, answer: &Answer) {
        let before = self.token().map(str::to_owned);
        self.values.0.extend(values_of(answer).0);
        if self.token() != before.as_deref() {
            self.issuer = Some(url.clone());
        }
    }

    /// Takes over a further login. The ids stay, since the writes so far belong to those.
    pub(super) fn renew(&mut self, new: Session) {
        new.cookies.into_iter().for_each(|cookie| self.set_cookie(cookie));
        for (path, value) in new.values.0 {
            if !path.to_ascii_lowercase().ends_with("id") || !self.values.0.contains_key(&path) {
                self.values.0.insert(path, value);
            }
        }
        self.issuer = new.issuer.or(self.issuer.take());
    }

    /// The error is the placeholder that has no value.
    pub(super) fn call(
        &self,
        request: &Request,
        value_of: &dyn Fn(&str) -> Option<String>,
    ) -> Result<Call, String> {
        let expand = |text: &str| placeholders::expand(text, value_of);
        let encoded = |name: &str| Some(utf8_percent_encode(&value_of(name)?, FORM).to_string());
        let is_form = request.header("content-type").is_some_and(|it| it.contains("urlencoded"));
        // curl calls any body a form, also one of JSON.
        let body = request.body.as_deref().map(|body| {
            match is_form && body.contains('=') && !body.starts_with(['{', '[']) {
                true => placeholders::expand(body, &encoded),
                false => expand(body),
            }
        });
        let mut call = Call {
            method: request.method.clone(),
            url: Url::split(&expand(&request.url)?),
            headers: Vec::new(),
            body: body.transpose()?,
        };
        for (name, value) in &request.headers {
            let expanded = expand(value)?;
            let is_pasted = expanded == *value && is_against_forgery(name);
            let fresh = self.token_against_forgery(&call.url).filter(|_| is_pasted);
            call.headers.push((name.clone(), fresh.unwrap_or(expanded)));
        }
        if let Some(user) = &request.user {
            let encoded = BASE64_STANDARD.encode(expand(user)?);
            set_header(&mut call, "Authorization", format!("Basic {encoded}"));
        } else if !request.placeholders().any(|name| self.value(name).as_deref() == self.token()) {
            self.add_token(&mut call);
        }
        self.add_cookies(&mut call);
        Ok(call)
    }

    /// A page repeats this cookie in a header. A pasted value of that is the one of an earlier visit.
    fn token_against_forgery(&self, url: &Url) -> Option<String> {
        let is_meant = |it: &&Cookie| it.host == url.host() && is_against_forgery(&it.name);
        self.cookies.iter().find(is_meant).map(|it| http::decoded(&it.value))
    }

    /// A pasted token is that of an earlier login, so only its scheme stays.
    fn add_token(&self, call: &mut Call) {
        let is_issuer = self.issuer.as_ref().is_some_and(|it| it.has_server_of(&call.url));
        let Some(token) = self.token().filter(|_| is_issuer) else { return };
        let value = match http::header(&call.headers, "authorization").map(|it| it.split_once(' '))
        {
            None => format!("Bearer {token}"),
            Some(Some(("Basic", _))) => return,
            Some(Some((scheme, _))) => format!("{scheme} {token}"),
            Some(None) => token.to_owned(),
        };
        set_header(call, "Authorization", value);
    }

    /// They replace those of the same names that the call has.
    pub(super) fn add_cookies(&self, call: &mut Call) {
        let own = Vec::from_iter(self.cookies.iter().filter(|it| it.host == call.url.host()));
        if own.is_empty() {
            return;
        }
        let is_stale = |pair: &str| own.iter().any(|it| pair.split('=').next() == Some(&it.name));
        let pasted = http::header(&call.headers, "cookie").unwrap_or_default().split(';');
        let pasted = pasted.map(str::trim).filter(|it| !it.is_empty() && !is_stale(it));
        let fresh = own.iter().map(|it| format!("{}={}", it.name, it.value));
        let all = Vec::from_iter(pasted.map(str::to_owned).chain(fresh));
        set_header(call, "Cookie", all.join("; "));
    }
}

/// Whether a header or a cookie has one of the names that Django, Laravel, Angular and axios use.
pub(super) fn is_against_forgery(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    name.contains("csrf") || name.contains("xsrf")
}

fn set_header(call: &mut Call, name: &str, value: String) {
    call.headers.retain(|(own, _)| !own.eq_ignore_ascii_case(name));
    call.headers.push((name.to_owned(), value));
}

fn cookies_of(answer: &Answer) -> impl Iterator<Item = (&str, &str)> {
    answer.all_headers("set-cookie").filter_map(|it| it.split(';').next()?.trim().split_once('='))
}

/// Its fields, headers and cookies, and the hidden fields of its page, where forms have their tokens.
pub(super) fn values_of(answer: &Answer) -> Fields {
    let mut values = Fields::of_answer(answer);
    for (name, value) in &answer.headers {
        values.0.insert(format!("headers.{}", name.to_ascii_lowercase()), value.clone());
    }
    for (name, value) in cookies_of(answer) {
        values.0.insert(format!("cookies.{name}"), http::decoded(value));
    }
    for tag in TAG.find_iter(&answer.body) {
        let attributes = Vec::from_iter(ATTRIBUTE.captures_iter(tag.as_str()));
        let name = attributes.iter().find(|it| &it[1] == "name");
        let value = attributes.iter().find(|it| &it[1] != "name");
        values.0.extend(name.zip(value).map(|(name, it)| (name[2].to_owned(), it[2].to_owned())));
    }
    values
}
