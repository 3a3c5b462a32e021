//! Recognises the credentials in a file, by their form, by the name beside them, or by the file's name.
//!
//! This takes far more for a credential than `secrets` does. That module replaces a value in all text
//! unchecked, so it has to be sure. Here a replay shows whether a mask does harm.

use std::ops::Range;
use std::path::Path;
use std::sync::LazyLock;

use regex_lite::Regex;

#[rustfmt::skip]
const CODE_EXTENSIONS: [&str; 22] = [
    "py", "pyc", "js", "cjs", "mjs", "jsx", "ts", "tsx", "rb", "pl", "pm", "php", "lua", "go", "rs",
    "c", "h", "java", "class", "jar", "groovy", "wasm",
];
const KEY_STORE_EXTENSIONS: [&str; 7] = ["p12", "pfx", "jks", "keystore", "keytab", "kdbx", "key"];
/// A file that has one of these words in its name is there to hold credentials.
#[rustfmt::skip]
const STORE_WORDS: [&str; 17] = [
    "env", "envrc", "netrc", "npmrc", "yarnrc", "pypirc", "pgpass", "htpasswd", "shadow", "auth",
    "credentials", "secret", "secrets", "token", "password", "apikey", "key",
];
const STORE_FOLDERS: [&str; 7] =
    [".ssh", ".aws", ".azure", ".docker", ".kube", "gcloud", "secrets"];
/// The ends of the names of settings whose values are credentials.
const SECRET_NAME: &str = "(?i:password|passwd|passphrase|[_.-]pass|[_.-]pwd|secret|token|\
    authorization|_auth|cookie|key-data|\
    (?:api|access|secret|private|signing|encryption|master|account)[_.-]?key(?:_base)?)";
const QUOTED: &str = r#""((?:[^"\\\n]|\\.)*)"|'([^'\n]*)'"#;
/// The rest of a line, without its comment.
const BARE: &str = r"([^\s{\[]\S*(?:[ \t]+[^\s#;]\S*)*)";
const MIN_VALUE_BYTES: usize = 4;

/// In each of these patterns, the group that matches is the credential.
static FORMS: LazyLock<Regex> = LazyLock::new(|| {
    any_of(&[
        r"-----BEGIN [A-Z ]*PRIVATE KEY[A-Z ]*-----((?s:.{32,}?))-----END",
        r#"://[^\s/:@"']*:([^\s/"']+)@"#,
        r"://([\w-]{20,})[:@]",
        r"\b(?:Bearer|Basic) ([\w.+/=-]{20,})",
        r"\b((?:gh[opsur]_|github_pat_|glpat-|npm_|pypi-|xox[abp]-|[sr]k_live_|sk-)[A-Za-z0-9-]{20,})",
        r"\b(A[KS]IA[A-Z0-9]{16})\b",
        r"\b(eyJ[\w-]{8,}\.[\w-]{8,}\.[\w-]+)",
    ])
});
static IN_CODE: LazyLock<Regex> = LazyLock::new(|| {
    any_of(&[&format!(r#"{SECRET_NAME}["'\]]*[ \t]*(?::|:?=>?)[ \t]*(?:{QUOTED})"#)])
});
static IN_SCRIPT: LazyLock<Regex> =
    LazyLock::new(|| any_of(&[&format!(r#"{SECRET_NAME}=(?:{QUOTED}|([^\s"';]+))"#)]));
static IN_SETTINGS: LazyLock<Regex> = LazyLock::new(|| {
    any_of(&[
        &format!(r#"{SECRET_NAME}["'][ \t]*[:=][ \t]*(?:{QUOTED})"#),
        &format!(r"{SECRET_NAME}[ \t]*[:=][ \t]*(?:{QUOTED}|{BARE})"),
        &format!(r"{SECRET_NAME}>([^<\n]+)</"),
    ])
});
/// As in `.netrc` and `.pgpass`, or alone in its file.
static IN_STORE: LazyLock<Regex> = LazyLock::new(|| {
    any_of(&[
        r"\bpassword[ \t]+([^\s=:]\S*)",
        r"(?m:^(?:[^:\s]+:){4}(\S+)$)",
        r"^\s*([^\s=]+=*)\s*$",
    ])
});
static WORD: LazyLock<Regex> = LazyLock::new(|| any_of(&[r"([A-Za-z0-9+]{16,}[\w+/-]*=*)"]));
static VALUE: LazyLock<Regex> =
    LazyLock::new(|| any_of(&[&format!(r"[:=][ \t]*(?:{QUOTED}|{BARE})")]));

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// Source code, or a compiled program.
    Code,
    ShellScript,
    /// Settings, or any other data.
    Data,
}

impl Kind {
    pub(super) fn of(path: &Path, contents: &[u8]) -> Kind {
        let first_line = contents.split(|byte| *byte == b'\n').next().unwrap_or_default();
        let is_script = first_line.starts_with(b"#!");
        if has_extension(path, &["sh", "bash"]) || is_script && first_line.ends_with(b"sh") {
            Kind::ShellScript
        } else if has_extension(path, &CODE_EXTENSIONS)
            || is_script
            || contents.starts_with(b"\x7fELF")
        {
            Kind::Code
        } else {
            Kind::Data
        }
    }
}

/// Where a file has credentials. The places may overlap.
pub(super) fn credentials_in(path: &Path, contents: &[u8]) -> Vec<Range<usize>> {
    let Some(text) = text_of(contents) else {
        return Vec::from_iter(
            has_extension(path, &KEY_STORE_EXTENSIONS).then_some(0..contents.len()),
        );
    };
    let mut found = matches(&FORMS, &text, is_literal);
    match Kind::of(path, contents) {
        // Code also has such names for other things, as a parser has for its tokens.
        Kind::Code => {
            found.extend(matches(&IN_CODE, &text, |it| is_literal(it) && is_unguessable(it)))
        }
        Kind::ShellScript => found.extend(matches(&IN_SCRIPT, &text, is_literal)),
        Kind::Data => {
            found.extend(matches(&IN_SETTINGS, &text, is_literal));
            // A certificate or a public key looks random too.
            if is_store(path) && !text.contains("-----BEGIN") && !has_extension(path, &["pub"]) {
                found.extend(matches(&IN_STORE, &text, is_literal));
                found.extend(matches(&WORD, &text, |it| it.contains(char::is_numeric)));
            }
        }
    }
    found
}

/// Where a file of settings has its values, whatever their names.
pub(super) fn values_in(contents: &[u8]) -> Vec<Range<usize>> {
    text_of(contents).map(|text| matches(&VALUE, &text, is_literal)).unwrap_or_default()
}

/// Whether its name says that a file is there to hold credentials.
pub(super) fn is_store(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy().to_lowercase();
    let folder = path.parent().and_then(Path::file_name).unwrap_or_default();
    name.split(['.', '-', '_']).any(|word| STORE_WORDS.contains(&word))
        || STORE_FOLDERS.iter().any(|it| folder == *it)
}

/// Whether a value is unlikely to occur in another file by chance.
pub(super) fn is_unguessable(value: &str) -> bool {
    let is_mixed = value.contains(char::is_numeric) && value.contains(char::is_alphabetic);
    value.len() >= 8 && is_mixed || value.len() >= 20 && !value.contains(' ')
}

/// Not a switch, a file, or a reference to a variable.
fn is_literal(value: &str) -> bool {
    let is_variable = |name: &str| name.chars().all(|it| it.is_ascii_uppercase() || it == '_');
    let is_switch = ["true", "false", "null", "none"].contains(&value.to_lowercase().as_str());
    let is_reference = ["${", "$(", "{{"].iter().any(|it| value.contains(it))
        || value.strip_prefix('$').is_some_and(is_variable);
    let is_file = value.starts_with('/') && Path::new(value).exists();
    value.len() >= MIN_VALUE_BYTES && !(is_switch || is_reference || is_file)
}

fn has_extension(path: &Path, extensions: &[&str]) -> bool {
    path.extension().is_some_and(|own| extensions.iter().any(|it| own == *it))
}

/// A text with the same offsets, whatever the encoding. `None` for a binary file.
fn text_of(contents: &[u8]) -> Option<String> {
    let ascii = contents.iter().map(|byte| if byte.is_ascii() { char::from(*byte) } else { '_' });
    (!contents.contains(&0)).then(|| ascii.collect())
}

fn matches(pattern: &Regex, text: &str, is_wanted: impl Fn(&str) -> bool) -> Vec<Range<usize>> {
    let groups = pattern.captures_iter(text).filter_map(|it| it.iter().skip(1).flatten().next());
    groups.filter(|it| is_wanted(it.as_str())).map(|it| it.range()).collect()
}

fn any_of(patterns: &[&str]) -> Regex {
    Regex::new(&patterns.join("|")).expect("it is valid")
}

#[test]
fn credentials_are_found_in_the_files_of_common_tools_and_other_settings_are_not() {
    let key = format!("-----BEGIN EC PRIVATE KEY-----«\n{}\n»-----END", "madeup".repeat(8));
    for (path, marked) in [
        (".git/config", "[http]\n\textraheader = AUTHORIZATION: «basic bWFkZQ==»\n\tbare = false"),
        (".git/config", "url = https://bot:«made-up»@git.example/shop.git"),
        (".netrc", "machine git.example login bot password «madeup»"),
        (".npmrc", "fund=false\n//npm.example/:_authToken=«madeup»\n_auth=${TOKEN}"),
        (".aws/credentials", "[default]\naws_secret_access_key = «/made/up»\nregion = north-1"),
        (".cargo/credentials.toml", "[registry]\ntoken = \"«madeup»\""),
        (".docker/config.json", r#"{"auths": {"a": {"auth": "«bWFkZTp1cC00NzExLTA4MTU=»"}}}"#),
        (".m2/settings.xml", "<username>bot</username><password>«madeup»</password>"),
        (".pgpass", "db.example:5432:shop:bot:«madeup»\n"),
        (".env", "MODE=production\nDB_PASS='«made up»'\nSHOP=«0123456789abcdef0123»\nTOKEN=$OTHER"),
        ("run/secrets/db", "«madeup»\n"),
        ("shop.json", r#"{"token": null, "size": 1000, "password": "«madeup»"}"#),
        ("shop.ini", "password = «made up»  # for the shop"),
        ("id_ecdsa", &key),
        ("start.sh", "export \\\n  API_KEY=«madeup» \\\n  'TOKEN=«made-up»' SECRET=\"$SECRET\""),
        ("local.py", "SECRET_KEY = '«made-up-4711»'\ntoken = 'comma'\npassword = read(file)"),
        ("shop.yaml", "sort_key: created\npassword_file: ./db\nuse_token: true\nsecret:\n  a: b"),
    ] {
        let text = marked.replace(['«', '»'], "");
        let found = credentials_in(Path::new(path), text.as_bytes());
        let expected = marked.split(['«', '»']).skip(1).step_by(2);
        assert_eq!(Vec::from_iter(found.into_iter().map(|it| &text[it])), Vec::from_iter(expected));
    }
}
