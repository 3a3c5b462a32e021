//! Tells secrets from other values: by their names, by their looks, and by their place in a URL.
//!
//! A secret is replaced wherever it occurs. So a value such as `1` or `postgres` counts as none,
//! whatever its name is: to replace it would garble all text, and show the reader what it is.

use std::ffi::OsString;
use std::path::Path;
use std::sync::LazyLock;

/// A name that has one of these anywhere is that of a secret.
const STEMS: &str = "PASSWORD PASSWD PASSPHRASE SECRET APIKEY ACCESSKEY PRIVATEKEY CREDENTIAL \
    AUTHORIZATION REQUIREPASS MASTERAUTH";
/// So is one with a word that ends in `TOKEN`, or is one of these.
const WORDS: &str = "PASS PW PWD COOKIE";
/// Each name of these two kinds has one of these. That rules most words of a long text out quickly.
const HINTS: [&str; 8] = ["PASS", "PW", "SECRET", "KEY", "TOKEN", "COOKIE", "CRED", "AUTH"];
/// These are as often about something else, as in `SORT_KEY`.
const DOUBTFUL_WORDS: &str = "KEY KEYS AUTH BEARER CREDS DSN JWT LICENSE PAT PIN SALT WEBHOOK";
/// A name that ends in one of these says something about a secret.
const ATTRIBUTES: &str = "ALGORITHM BACKEND DIR DOMAIN ENABLED ENCRYPTION ENDPOINT EXPIRY FILE HEADER \
    HELPER HOST LENGTH METHOD MODE NAME PATH POLICY PREFIX PROVIDER REQUIRED SOCK STORE TTL TYPE URI \
    URL USER USERNAME";
/// Examples and images come with these passwords, and logs are full of the same words.
const COMMON_WORDS: &str = "admin changeit changeme default development disabled enabled example \
    false guest local localhost mariadb minioadmin mongo mongodb mysql none null optional pass \
    password postgres postgresql rabbitmq redis required root secret test testing token true user";
/// Shells, build tools and CI services describe the machine and the job with such variables.
const PUBLIC_PREFIXES: &str = "CARGO_ CI_ COMPOSE_ GITHUB_ HOSTNAME LANG LOGNAME LS_COLORS NEXTEST_ \
    QUORATE_ RUNNER_ RUST SLURM_ TERM XDG_ npm_package_";
/// A header has these before its credential.
const SCHEMES: &str = "basic bearer token";

const MIN_BYTES: usize = 6;
/// Traces are full of shorter numbers.
const MIN_DIGITS: usize = 8;
/// Our own pages and formats are full of shorter words, such as `message`.
const MIN_WORD_BYTES: usize = 9;
const MIN_KEY_BYTES: usize = 16;
const MIN_RANDOM_BYTES: usize = 8;

/// Whether a variable holds a secret.
pub fn is_secret(name: &str, value: &str) -> bool {
    let is_doubtful = name_words(name).iter().any(|word| is_among(DOUBTFUL_WORDS, word));
    let is_identifier = value.bytes().all(|it| it.is_ascii_lowercase() || it == b'_');
    let is_likely = is_doubtful && value.len() >= MIN_RANDOM_BYTES && !is_identifier;
    let is_webhook = name.to_ascii_uppercase().contains("HOOK") && value.starts_with("https://");
    is_secret_by_name(name, value)
        || is_webhook
        || (is_likely && !is_attribute(name) || looks_like_key(value) && !is_public(name))
            && is_distinct(value)
            && !is_in_own_paths(value)
}

/// The same for a setting in any text, where checksums and ids look like keys too.
pub fn is_secret_by_name(name: &str, value: &str) -> bool {
    is_secret_name(name) && is_distinct(value)
}

/// Whether a variable's value is more than a common word, a number or a path.
pub(super) fn may_be_secret(name: &str, value: &str) -> bool {
    let is_word = value.len() < MIN_KEY_BYTES && value.chars().all(char::is_alphabetic);
    let is_odd = value.len() >= MIN_RANDOM_BYTES && value.contains(char::is_alphabetic) && !is_word;
    let is_short_secret =
        is_secret_name(name) && value.len() >= 4 && !is_among(COMMON_WORDS, value);
    (is_short_secret || is_odd && !is_public(name))
        && !Path::new(value).exists()
        && !is_in_own_paths(value)
}

/// Whether a value will hardly occur by chance.
pub(super) fn is_distinct(value: &str) -> bool {
    let value = value.trim();
    let is_number = !value.contains(char::is_alphabetic);
    let is_round = value.trim_end_matches('0').len() < MIN_BYTES;
    let is_path =
        value.starts_with("/run/secrets/") || value.contains('/') && Path::new(value).exists();
    value.len() >= MIN_BYTES
        && !(is_number && (value.len() < MIN_DIGITS || is_round))
        && !is_among(COMMON_WORDS, value)
        && !(is_plain_word(value) && (value.len() < MIN_WORD_BYTES || is_in_own_paths(value)))
        && !is_path
}

/// Whether a value could be a word of any text, or the name of a project.
pub fn is_plain_word(value: &str) -> bool {
    let rest = value.strip_prefix(|it: char| it.is_ascii_uppercase()).unwrap_or(value);
    value.len() < MIN_KEY_BYTES && rest.bytes().all(|it| it.is_ascii_lowercase())
}

fn is_secret_name(name: &str) -> bool {
    let capitals = name.to_ascii_uppercase();
    if !HINTS.iter().any(|hint| capitals.contains(hint)) {
        return false;
    }
    let words = name_words(name);
    let joined = words.concat();
    let is_named = STEMS.split_whitespace().any(|stem| joined.contains(stem))
        || words.iter().any(|word| word.ends_with("TOKEN") || is_among(WORDS, word));
    is_named && name != "PWD" && !is_attribute(name)
}

fn is_attribute(name: &str) -> bool {
    name_words(name).last().is_some_and(|word| is_among(ATTRIBUTES, word))
}

fn is_public(name: &str) -> bool {
    PUBLIC_PREFIXES.split_whitespace().any(|prefix| name.starts_with(prefix))
}

fn name_words(name: &str) -> Vec<String> {
    let words = name.split(|it: char| !it.is_ascii_alphabetic()).filter(|it| !it.is_empty());
    words.map(str::to_ascii_uppercase).collect()
}

fn is_among(list: &str, word: &str) -> bool {
    list.split_whitespace().any(|it| it.eq_ignore_ascii_case(word))
}

/// One long word with a stretch that nobody would make up.
fn looks_like_key(value: &str) -> bool {
    let is_of_key = |it: char| it.is_ascii_alphanumeric() || "-_+/=.~".contains(it);
    let is_random = |run: &str| {
        let digits = run.bytes().filter(u8::is_ascii_digit).count();
        let capitals = run.bytes().filter(u8::is_ascii_uppercase).count();
        let has_mixed_case = (run.len() / 3..run.len() * 3 / 4).contains(&capitals);
        run.len() >= MIN_RANDOM_BYTES && digits >= 2 || run.len() >= MIN_KEY_BYTES && has_mixed_case
    };
    value.len() >= MIN_KEY_BYTES
        && value.chars().all(is_of_key)
        && !value.starts_with(['/', '.', '-', '~'])
        && value.contains(char::is_alphabetic)
        && value.split(|it: char| !it.is_ascii_alphanumeric()).any(is_random)
}

/// The id of a job often names a folder or a launch, and scripts read those names in the results.
fn is_in_own_paths(value: &str) -> bool {
    static PATHS: LazyLock<Vec<String>> = LazyLock::new(|| {
        let text = |word: OsString| word.to_string_lossy().into_owned();
        let words = Vec::from_iter(std::env::args_os().map(text).take_while(|it| it != "--"));
        // Neither a command nor a variable is such a name.
        let is_name = |pair: &&[String]| {
            !pair[1].contains(' ')
                && !pair.iter().any(|it| it == "--env" || it.starts_with("--env="))
        };
        let names = words.windows(2).filter(is_name).map(|pair| pair[1].clone());
        let folders = ["HOME", "PATH"].into_iter().filter_map(std::env::var_os);
        names.chain(folders.chain(std::env::current_dir().map(Into::into)).map(text)).collect()
    });
    PATHS.iter().any(|path| path.contains(value))
}

/// Those of a value's [`parts`] that are secrets, each with its number. The whole value has none.
pub(super) fn secret_parts(value: &str, is_secret: bool) -> Vec<(Option<usize>, &str)> {
    let whole = (is_secret && !value.is_empty()).then_some((None, value));
    let numbered = parts(value).into_iter().zip(1..);
    let secrets = numbered.filter(|((_, is_named), _)| is_secret || *is_named);
    whole.into_iter().chain(secrets.map(|((part, _), number)| (Some(number), part))).collect()
}

/// The parts of a value that a program may show by themselves, each with whether it is a secret even
/// if the value is none. References have their numbers, so further kinds have to come last.
pub(super) fn parts(value: &str) -> Vec<(&str, bool)> {
    let named = assignments(value).into_iter().map(|(_, part)| (part, true));
    // These are the lines of a private key, the values of cookies, and the token after `Bearer`.
    let words = value.split(|it: char| it.is_whitespace() || "\"',;:=".contains(it));
    let keys = words.filter(|it| looks_like_key(it)).chain([value.trim()]);
    named.chain(keys.filter(|it| *it != value && is_distinct(it)).map(|it| (it, false))).collect()
}

/// The secrets that a text gives names to, each with that name: `password=x`, `"api_key": "x"`,
/// `--token x`, `Authorization: Bearer x`, `-u user:x` and `scheme://user:x@host`.
pub fn assignments(text: &str) -> Vec<(&str, &str)> {
    let is_of_name = |it: char| it.is_ascii_alphanumeric() || "_-.".contains(it);
    let mut found = Vec::new();
    let mut rest = text;
    while let Some(start) = rest.find(is_of_name) {
        let word = &rest[start..];
        let (name, after) = word.split_at(word.find(|it| !is_of_name(it)).unwrap_or(word.len()));
        let before = &text[..text.len() - word.len()];
        rest = after;
        let assignment = match name {
            _ if after.starts_with("://") => {
                password_of_url(&after[3..]).map(|it| ("password", it))
            }
            "-u" | "--user" => value_after(before, name, after)
                .and_then(|it| it.split_once(':'))
                .map(|(_, password)| ("password", password)),
            _ if is_secret_name(name) => {
                value_after(before, name, after).map(|it| (name.trim_start_matches('-'), it))
            }
            _ => None,
        };
        found.extend(assignment.filter(|(_, value)| is_distinct(value) && !is_expression(value)));
    }
    found
}

fn password_of_url(rest: &str) -> Option<&str> {
    let authority = rest.split(|it: char| it.is_whitespace() || "/\"'".contains(it)).next()?;
    let (user, _) = authority.rsplit_once('@')?;
    // Hosts of git take a token as the user's name.
    user.split_once(':')
        .map(|(_, password)| password)
        .or(Some(user).filter(|it| looks_like_key(it)))
}

fn value_after<'a>(before: &str, name: &str, after: &'a str) -> Option<&'a str> {
    let rest = after.trim_start_matches(['"', '\'', '\\']).trim_start_matches([' ', '\t']);
    let separator = [":=", "?=", ":-", "=>", "=", ":"].into_iter().find(|it| rest.starts_with(it));
    let value = rest[separator.map_or(0, str::len)..].trim_start_matches([' ', '\t']);
    let value = match value.strip_prefix("${").and_then(|it| it.split_once('}')) {
        Some((variable, _)) if variable.contains('?') => return None,
        Some((variable, _)) => return variable.split_once('-').map(|(_, default)| default),
        None => value,
    };
    if separator.is_none() && !after.starts_with(' ') {
        return None;
    }
    let quote = ["\\\"", "\"", "'"].into_iter().find(|it| value.starts_with(it));
    let line = value[quote.map_or(0, str::len)..].lines().next()?;
    let line = line.split_once(' ').filter(|it| is_among(SCHEMES, it.0)).map_or(line, |it| it.1);
    // In these places a value may have spaces without quotes of its own.
    let indent = before.trim_end_matches([' ', '-']);
    let is_first = indent.is_empty() || indent.ends_with('\n');
    let is_of_line =
        is_first && (before.ends_with("- ") || after.starts_with(": ") || after.starts_with(" = "));
    let option = before.strip_suffix(['"', '\'']).unwrap_or_default();
    let is_of_form =
        ["-d ", "-F ", "--form ", "--data-urlencode "].iter().any(|it| option.ends_with(it));
    let value = match quote {
        Some(quote) => line.split(quote).next()?,
        None if is_of_line && separator.is_some() => line.split(" #").next()?.trim_end(),
        None if is_of_form => line.split(['"', '\'', '&']).next()?,
        None if name.eq_ignore_ascii_case("cookie") => line.split(['"', '\'']).next()?,
        None => line.split(|it: char| it.is_whitespace() || "\"'\\&,;}".contains(it)).next()?,
    };
    // Without a separator this may be prose, as in "password changed".
    let is_sure = separator.is_some() || name.starts_with('-') || value.contains(char::is_numeric);
    (is_sure && !value.starts_with("--")).then_some(value)
}

/// Whether a file has a way to get a value there, and not the value.
fn is_expression(value: &str) -> bool {
    value.starts_with(['$', '{', '[', '<', '*', '`', '/', '?', '^', '~', '>'])
        || value.starts_with("./")
        || ["${", "$(", "()", "environ", "getenv", "process.env"]
            .iter()
            .any(|it| value.contains(it))
        || value.ends_with(['(', '['])
}
