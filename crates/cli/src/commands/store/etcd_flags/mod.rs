//! Reads etcd's flags from the command line, from environment variables like `ETCD_NAME`, and from
//! etcd's YAML file, and turns them into arguments of `quorate serve`, `restore` or `migrate`.

mod config_file;
mod table;

use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::iter::Peekable;
use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;

use quorate_base::Error;
use table::Handling::{
    self, DefaultSwitch, FeatureGates, Founding, Ignored, IgnoredSwitch, Obsolete, Refused,
    Supported, SupportedUnlessZero, Switch,
};

/// If the program is called by this name, it runs `serve` and takes no subcommand.
const ETCD_PROGRAM_NAME: &str = "etcd";

/// The conventions of a command line, where quorate's and etcd's differ.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Dialect {
    /// A repeated `--…-urls` flag extends the earlier list.
    Quorate,
    /// A repeated flag replaces the earlier one: deployers override a default that way.
    Etcd,
    /// That of `restore` and `migrate`: like `Quorate`, but only the flags that found a member count.
    Offline,
}

/// A command line for `quorate serve`.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct ServeCommand {
    pub(crate) words: Vec<OsString>,
    /// Flags without an effect here, and why they have none.
    pub(crate) warnings: Vec<String>,
}

/// Reads the whole command line. For `serve` it also reads the environment and the config file, as
/// etcd does. `restore` and `migrate` ignore the environment, as etcdutl does. Other commands pass
/// unchanged.
pub(crate) fn read_all(
    line: Vec<OsString>,
    environment: impl IntoIterator<Item = (OsString, OsString)>,
) -> Result<ServeCommand, Error> {
    let (mut before, behind) = match command(&line) {
        _ if is_etcd(&line) => (vec!["quorate".into(), "serve".into()], line[1..].to_vec()),
        Some(at) if line[at] == "serve" => (line[..=at].to_vec(), line[at + 1..].to_vec()),
        Some(at) if line[at] == "restore" || line[at] == "migrate" => {
            let offline = read(line[at + 1..].to_vec(), [], Dialect::Offline)?;
            return Ok(ServeCommand { words: [&line[..=at], &offline.words].concat(), ..offline });
        }
        _ => return Ok(ServeCommand { words: line, warnings: Vec::new() }),
    };
    let environment =
        environment.into_iter().filter_map(|(name, value)| Some((name.into_string().ok()?, value)));
    if let Some(proxy) = behind.first().filter(|word| *word == "grpc-proxy" || *word == "gateway") {
        return Err(Error::with_remedy(
            format!("quorate has no '{}'", proxy.display()),
            "give clients the URLs of all members, or put a TCP proxy or etcd's own in front of them",
        ));
    }
    let dialect = if is_etcd(&line) { Dialect::Etcd } else { Dialect::Quorate };
    let mut serve = read(behind, environment, dialect)?;
    before.append(&mut serve.words);
    Ok(ServeCommand { words: before, ..serve })
}

fn is_etcd(line: &[OsString]) -> bool {
    line.first().is_some_and(|name| Path::new(name).file_stem() == Some(ETCD_PROGRAM_NAME.as_ref()))
}

/// The answer to `etcd --version`, if that is the command. Tools read its first line.
pub(crate) fn version(line: &[OsString]) -> Option<String> {
    let asks = is_etcd(line) && line.iter().any(|word| word == "--version" || word == "-version");
    asks.then(|| {
        format!(
            "etcd Version: {}\nquorate Version: {}\nOS/Arch: {}/{}",
            quorate_server::ETCD_VERSION,
            env!("CARGO_PKG_VERSION"),
            std::env::consts::OS,
            std::env::consts::ARCH
        )
    })
}

/// The index of the subcommand, after the global options.
fn command(line: &[OsString]) -> Option<usize> {
    let mut at = 1;
    loop {
        match line.get(at)?.to_str() {
            Some("--color" | "--format") => at += 2,
            Some(word) if word.starts_with('-') => at += 1,
            _ => return Some(at),
        }
    }
}

/// Reads the flags of a server, which follow its command, and the environment.
fn read(
    words: impl IntoIterator<Item = OsString>,
    environment: impl IntoIterator<Item = (String, OsString)>,
    dialect: Dialect,
) -> Result<ServeCommand, Error> {
    let mut serve = ServeCommand::default();
    let mut given: BTreeMap<String, OsString> = BTreeMap::new();
    let mut words = words.into_iter().peekable();
    while let Some(word) = words.next_if(|word| word != "--") {
        let Some((name, value)) = split(&word).filter(|(name, _)| is_known(name)) else {
            serve.words.push(word);
            continue;
        };
        let value = value.map_or_else(|| value_of(&name, &mut words), Ok)?;
        match given.get_mut(&name) {
            // A user who types 0 means "never", which is not supported: let clap refuse it.
            _ if name == "snapshot-count" && value == "0" && dialect == Dialect::Quorate => {
                serve.set(&name, value)
            }
            Some(urls) if name.ends_with("-urls") && dialect != Dialect::Etcd => {
                urls.push(",");
                urls.push(value);
            }
            _ => {
                given.insert(name, value);
            }
        }
    }
    for (name, value) in environment {
        let Some(written) = name.strip_prefix("ETCD_") else { continue };
        let flag = written.to_ascii_lowercase().replace('_', "-");
        if !is_known(&flag) {
            let hint = table::closest(&flag).map_or(String::new(), |close| {
                let close = close.to_ascii_uppercase().replace('-', "_");
                format!("; did you mean ETCD_{close}?")
            });
            serve.warnings.push(format!("ignoring the unknown variable {name}{hint}"));
        } else if !value.is_empty() {
            // The command line overrides the environment.
            given.entry(flag).or_insert(value);
        }
    }
    if let Some(file) = given.remove("config-file").filter(|file| !file.is_empty()) {
        // A restore needs another --data-dir than the server's file has, so there the flags win.
        if !given.is_empty() && dialect != Dialect::Offline {
            let others: Vec<String> = given.keys().map(|name| format!("--{name}")).collect();
            serve.warnings.push(format!(
                "--config-file overrides all flags: {} will be ignored",
                others.join(" ")
            ));
            given.clear();
        }
        let settings = config_file::read(Path::new(&file))?;
        serve.warnings.extend(settings.warnings);
        for (name, value) in settings.given {
            given.entry(name).or_insert(value.into());
        }
    }
    match dialect {
        Dialect::Quorate => {}
        Dialect::Etcd => use_etcds_default_directory(&mut given),
        Dialect::Offline => serve.warnings.extend(keep_founding_flags(&mut given)),
    }
    for (name, value) in &given {
        // A flag's new name overrides its old one.
        if name.strip_prefix("experimental-").is_none_or(|new| !given.contains_key(new)) {
            serve.add(name, value)?;
        }
    }
    serve.words.extend(words);
    Ok(serve)
}

/// Drops the flags that only a running server has use for. Returns a warning that names them.
fn keep_founding_flags(given: &mut BTreeMap<String, OsString>) -> Option<String> {
    // A server advertises the URLs that it listens at, unless it is given others.
    if let Some(urls) = given.remove("listen-peer-urls")
        && !given.contains_key("initial-cluster")
    {
        given.entry("initial-advertise-peer-urls".to_owned()).or_insert(urls);
    }
    let is_kept = |name: &str| matches!(Handling::of(name), Some(Founding | Refused(..)));
    let dropped = given.keys().filter(|name| !is_kept(name)).map(|name| format!("--{name}"));
    let dropped = Vec::from_iter(dropped).join(" ");
    given.retain(|name, _| is_kept(name));
    (!dropped.is_empty())
        .then(|| format!("these flags are a server's, and are ignored here: {dropped}"))
}

/// etcd and etcdutl keep their data in `NAME.etcd` by default. A member that ignored that directory
/// and started empty would seem to have lost the data.
fn use_etcds_default_directory(given: &mut BTreeMap<String, OsString>) {
    let name = given.get("name").map_or("default".into(), |name| name.to_string_lossy());
    let (ours, etcds) = (format!("{name}.quorate"), format!("{name}.etcd"));
    if Path::new(&etcds).exists() && !Path::new(&ours).exists() {
        given.entry("data-dir".to_owned()).or_insert(etcds.into());
    }
}

/// Takes the value of a flag without `=` from the next word, unless that word is a flag: swallowing
/// a flag could drop a security restriction.
fn value_of(
    name: &str,
    words: &mut Peekable<impl Iterator<Item = OsString>>,
) -> Result<OsString, Error> {
    let handling = Handling::of(name);
    if handling.is_some_and(Handling::is_switch) {
        return Ok("true".into());
    }
    let is_flag = |word: &OsString| matches!(word.as_bytes(), [b'-', b'-' | b'a'..=b'z', ..]);
    match words.next_if(|word| !is_flag(word)) {
        Some(value) => Ok(value),
        None if matches!(handling, Some(Obsolete(_))) => Ok("true".into()),
        None => Err(Error::with_remedy(
            format!("--{name} needs a value"),
            format!("write --{name}=VALUE, or leave it out"),
        )),
    }
}

fn is_known(name: &str) -> bool {
    name == "config-file" || Handling::of(name).is_some()
}

/// Splits `-name[=value]` or `--name[=value]`.
fn split(word: &OsStr) -> Option<(String, Option<OsString>)> {
    let flag = word.as_bytes().strip_prefix(b"-")?;
    let flag = flag.strip_prefix(b"-").unwrap_or(flag);
    let mut parts = flag.splitn(2, |byte| *byte == b'=');
    let name = str::from_utf8(parts.next()?).ok()?.to_owned();
    Some((name, parts.next().map(|value| OsStr::from_bytes(value).to_owned())))
}

impl ServeCommand {
    fn add(&mut self, name: &str, given: &OsStr) -> Result<(), Error> {
        let handling = Handling::of(name).expect("unknown flags were dropped");
        let ours = name.strip_prefix("experimental-").unwrap_or(name);
        // Only paths may be invalid UTF-8; clap refuses other such values.
        let value = given.to_string_lossy();
        let is_set = handling.is_switch() && is_on(&format!("--{name}"), &value)?;
        let is_zero = value.starts_with('0') && !value.contains(|c| ('1'..='9').contains(&c));
        match handling {
            // An empty value means the default.
            _ if value.is_empty() => {}
            SupportedUnlessZero if is_zero => {}
            Supported if name == "auth-token" => self.add_auth_token(&value),
            Supported if name == "log-level" => {
                self.set(ours, value.to_lowercase().replace("dpanic", "panic"))
            }
            Founding if name == "wal-dir" => {
                let warning =
                    "--wal-dir only finds a log of etcd's: quorate's own lies in --data-dir";
                self.warnings.push(warning.to_owned());
                self.set(ours, given);
            }
            Supported | SupportedUnlessZero | Founding => self.set(ours, given),
            Switch if is_set => self.turn_on(ours),
            DefaultSwitch if !is_set => self.set(ours, "false"),
            Switch | DefaultSwitch => {}
            FeatureGates => self.add_feature_gates(&value)?,
            Ignored(usual, _) | Refused(usual, _) if usual.contains(&&value[..]) => {}
            IgnoredSwitch(usual, _) if is_set == (usual == "true") => {}
            Ignored(_, why) | IgnoredSwitch(_, why) | Obsolete(why) => {
                self.ignore(&format!("--{name}"), why)
            }
            Refused(_, why) => {
                return Err(Error::with_remedy(
                    format!("--{name}={value} is refused: {why}"),
                    format!("leave --{name} out"),
                ));
            }
        }
        Ok(())
    }

    /// Drops unknown options of `--auth-token` with a warning, since etcd ignores them.
    fn add_auth_token(&mut self, value: &str) {
        let is_known = |part: &&str| {
            let key = part.split_once('=').map(|(key, _)| key);
            key.is_none_or(|key| ["sign-method", "priv-key", "pub-key", "ttl"].contains(&key))
        };
        let (known, unknown): (Vec<&str>, Vec<&str>) = value.split(',').partition(is_known);
        for part in unknown {
            let why = "its options are sign-method, priv-key, pub-key and ttl";
            self.ignore(&format!("'{part}' in --auth-token"), why);
        }
        self.set("auth-token", known.join(","));
    }

    fn add_feature_gates(&mut self, gates: &str) -> Result<(), Error> {
        for gate in gates.split(',').filter(|gate| !gate.trim().is_empty()) {
            let (gate, value) = gate.split_once('=').unwrap_or((gate, ""));
            match (gate.trim(), is_on(gate.trim(), value.trim())?) {
                ("SetMemberLocalAddr", true) => self.turn_on("set-member-local-addr"),
                (gate, true) => {
                    self.ignore(&format!("the feature gate {gate}"), table::of_feature_gate(gate));
                }
                (_, false) => {}
            }
        }
        Ok(())
    }

    fn set(&mut self, name: &str, value: impl AsRef<OsStr>) {
        let mut word = OsString::from(format!("--{name}="));
        word.push(value);
        self.words.push(word);
    }

    fn turn_on(&mut self, name: &str) {
        let word = OsString::from(format!("--{name}"));
        if !self.words.contains(&word) {
            self.words.push(word);
        }
    }

    fn ignore(&mut self, what: &str, why: &str) {
        self.warnings.push(format!("{what} has no meaning here: {why}"));
    }
}

/// Reads the value of a switch as Go does.
fn is_on(switch: &str, value: &str) -> Result<bool, Error> {
    match value {
        "true" | "1" | "t" | "T" | "TRUE" | "True" => Ok(true),
        "false" | "0" | "f" | "F" | "FALSE" | "False" => Ok(false),
        _ => Err(Error::with_remedy(
            format!("{switch} is on or off, and not '{value}'"),
            format!("write {switch}=true or {switch}=false"),
        )),
    }
}

#[cfg(test)]
mod tests;
