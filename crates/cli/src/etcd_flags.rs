//! Reads etcd's flags from the command line, from environment variables like `ETCD_NAME`, and from
//! etcd's YAML file, and turns them into arguments of `quorate serve`.
#![expect(clippy::disallowed_methods, reason = "etcd has a file of settings")]

mod meaning;

use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::fs;
use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;

use serde_json::Value;

use crate::error::Error;
use meaning::Meaning::{
    self, DefaultSwitch, Idle, IdleSwitch, Ours, Refused, RefusedSwitch, Switch,
};

/// Under this name the program behaves like `etcd`: it is a server without any command.
const SECOND_NAME: &str = "etcd";

/// In the YAML file, a number for one of these flags is in nanoseconds.
const DURATIONS: &[&str] = &["watch-progress-notify-interval", "compact-hash-check-time"];

/// Sections of the YAML file, and the beginning of the flags that they stand for.
const SECTIONS: &[(&str, &str)] =
    &[("client-transport-security", ""), ("peer-transport-security", "peer-")];

/// A command line for `quorate serve`.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct ServeCommand {
    pub(crate) words: Vec<OsString>,
    /// Flags without an effect here, and why they have none.
    pub(crate) warnings: Vec<String>,
}

/// Reads the whole command line. For a server it reads flags from all the places from which etcd
/// does; it leaves any other command as it is.
pub(crate) fn read_all(
    line: Vec<OsString>,
    environment: impl IntoIterator<Item = (OsString, OsString)>,
) -> Result<ServeCommand, Error> {
    let (mut before, behind) = match command(&line) {
        _ if is_etcd(&line) => (vec!["quorate".into(), "serve".into()], line[1..].to_vec()),
        Some(at) if line[at] == "serve" => (line[..=at].to_vec(), line[at + 1..].to_vec()),
        _ => return Ok(ServeCommand { words: line, warnings: Vec::new() }),
    };
    let environment =
        environment.into_iter().filter_map(|(name, value)| Some((name.into_string().ok()?, value)));
    let mut asked = read(behind, environment)?;
    before.append(&mut asked.words);
    Ok(ServeCommand { words: before, ..asked })
}

fn is_etcd(line: &[OsString]) -> bool {
    line.first().is_some_and(|name| Path::new(name).file_stem() == Some(SECOND_NAME.as_ref()))
}

/// The answer to `etcd --version`, if that is the command. Tools read its first line.
pub(crate) fn version(line: &[OsString]) -> Option<String> {
    let asks = is_etcd(line) && ["--version", "-version"].iter().any(|word| line[1..] == [*word]);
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

/// The position of the command, behind the options that every command takes.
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
) -> Result<ServeCommand, Error> {
    let mut asked = ServeCommand::default();
    let mut given: BTreeMap<String, OsString> = BTreeMap::new();
    let mut words = words.into_iter();
    while let Some(word) = words.next() {
        let Some((name, value)) = split(&word).filter(|(name, _)| is_known(name)) else {
            asked.words.push(word);
            continue;
        };
        let takes_value = Meaning::of(&name).is_none_or(Meaning::takes_value);
        let value = match value {
            Some(value) => value,
            None if takes_value => match words.next() {
                Some(value) => value,
                // The grammar reports a missing value.
                None => {
                    asked.words.push(word);
                    break;
                }
            },
            None => "true".into(),
        };
        match given.get_mut(&name) {
            // Each repetition adds an address.
            Some(urls) if name.ends_with("-urls") => {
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
            let hint = meaning::closest(&flag).map_or(String::new(), |close| {
                let close = close.to_ascii_uppercase().replace('-', "_");
                format!("; did you mean ETCD_{close}?")
            });
            asked.warnings.push(format!("no setting belongs to the variable {name}{hint}"));
        } else if !value.is_empty() {
            // The command line overrides the environment.
            given.entry(flag).or_insert(value);
        }
    }
    if let Some(file) = given.remove("config-file") {
        if !given.is_empty() {
            let others: Vec<String> = given.keys().map(|name| format!("--{name}")).collect();
            asked
                .warnings
                .push(format!("--config-file says it all: {} count for nothing", others.join(" ")));
        }
        let settings = from_file(Path::new(&file))?;
        given = settings.into_iter().map(|(name, value)| (name, value.into())).collect();
    }
    for (name, value) in given {
        asked.add(&name, &value)?;
    }
    Ok(asked)
}

fn is_known(name: &str) -> bool {
    name == "config-file" || Meaning::of(name).is_some()
}

/// A flag with one hyphen or two, and its value if it brings one.
fn split(word: &OsStr) -> Option<(String, Option<OsString>)> {
    let flag = word.as_bytes().strip_prefix(b"-")?;
    let flag = flag.strip_prefix(b"-").unwrap_or(flag);
    let mut parts = flag.splitn(2, |byte| *byte == b'=');
    let name = str::from_utf8(parts.next()?).ok()?.to_owned();
    Some((name, parts.next().map(|value| OsStr::from_bytes(value).to_owned())))
}

impl ServeCommand {
    fn add(&mut self, name: &str, given: &OsStr) -> Result<(), Error> {
        let meaning = Meaning::of(name).expect("only known ones are kept");
        let ours = name.strip_prefix("experimental-").unwrap_or(name);
        // Only a file's path may be something else than text; the grammar refuses the rest.
        let value = given.to_string_lossy();
        let is_set = match &value[..] {
            "true" | "1" | "t" | "T" | "TRUE" | "True" => Some(true),
            "false" | "0" | "f" | "F" | "FALSE" | "False" => Some(false),
            _ => None,
        };
        if !meaning.takes_value() && is_set.is_none() {
            return Err(Error::with_remedy(
                format!("--{name} is on or off, and not '{value}'"),
                format!("write --{name}=true or --{name}=false"),
            ));
        }
        let asks = |usual: &str| is_set == Some(usual == "true");
        match meaning {
            // A missing setting has its default.
            Ours if value.is_empty() => {}
            Ours => {
                let mut word = OsString::from(format!("--{ours}="));
                word.push(given);
                self.words.push(word);
            }
            Switch if is_set == Some(true) => self.words.push(format!("--{ours}").into()),
            DefaultSwitch if is_set == Some(false) => {
                self.words.push(format!("--{ours}=false").into())
            }
            Switch | DefaultSwitch => {}
            Idle(usual, _) if usual.contains(&&value[..]) => {}
            IdleSwitch(usual, _) | RefusedSwitch(usual, _) if asks(usual) => {}
            Refused(usual, _) if usual.contains(&&value[..]) => {}
            Idle(_, why) | IdleSwitch(_, why) => {
                self.warnings.push(format!("--{name} has no meaning here: {why}"));
            }
            Refused(_, why) | RefusedSwitch(_, why) => {
                return Err(Error::with_remedy(
                    format!("--{name}={value} is refused: {why}"),
                    format!("leave --{name} out"),
                ));
            }
        }
        Ok(())
    }
}

/// Reads etcd's file. It has the same names, with those about certificates in sections of their
/// own.
fn from_file(file: &Path) -> Result<BTreeMap<String, String>, Error> {
    let wrong = |what: String| {
        let remedy = "write it as etcd's: 'name: value' on each line";
        Error::with_remedy(format!("{}: {what}", file.display()), remedy)
    };
    let text = fs::read_to_string(file).map_err(|error| Error::unreadable(file, &error))?;
    let read: Value = serde_yaml_ng::from_str(&text).map_err(|error| wrong(error.to_string()))?;
    let Value::Object(read) = read else { return Err(wrong("it names no settings".to_owned())) };
    let mut given = BTreeMap::new();
    for (name, value) in read {
        let section = SECTIONS.iter().find(|(section, _)| *section == name);
        let prefix = section.map_or("", |(_, prefix)| prefix);
        let settings = match (section, value) {
            (Some((_, prefix)), Value::Object(inner)) => {
                inner.into_iter().map(|(name, value)| (format!("{prefix}{name}"), value)).collect()
            }
            (_, value) => vec![(name, value)],
        };
        for (name, value) in settings {
            if Meaning::of(&name).is_none() {
                let written = |name: &str| name.strip_prefix(prefix).unwrap_or(name).to_owned();
                let what = format!("{}: there is no setting '{}'", file.display(), written(&name));
                let remedy = match meaning::closest(&name) {
                    Some(close) => format!("did you mean '{}'?", written(close)),
                    None => "leave it out: the settings are etcd's flags without '--'".to_owned(),
                };
                return Err(Error::with_remedy(what, remedy));
            }
            let text =
                in_words(&name, &value).ok_or_else(|| wrong(format!("'{name}' is {value}")))?;
            given.insert(name, text);
        }
    }
    Ok(given)
}

fn in_words(name: &str, value: &Value) -> Option<String> {
    Some(match value {
        Value::Null => String::new(),
        Value::Bool(is_set) => is_set.to_string(),
        Value::Number(number) if DURATIONS.contains(&name) => format!("{number}ns"),
        Value::Number(number) => number.to_string(),
        Value::String(text) => text.clone(),
        Value::Array(items) => {
            let items: Option<Vec<&str>> = items.iter().map(Value::as_str).collect();
            items?.join(",")
        }
        Value::Object(_) => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn words(asked: &ServeCommand) -> Vec<&str> {
        asked.words.iter().map(|word| word.to_str().expect("text")).collect()
    }

    fn command(text: &str) -> Vec<OsString> {
        text.split(' ').map(OsString::from).collect()
    }

    /// As kubeadm starts its etcd.
    #[test]
    fn the_flags_that_kubeadm_passes_to_etcd_are_understood() {
        let asked = read(
            command(
                "--advertise-client-urls=https://10.0.0.1:2379 --client-cert-auth=true \
                 --experimental-initial-corrupt-check=true \
                 --experimental-watch-progress-notify-interval=5s --snapshot-count=10000 \
                 -name m1 --trusted-ca-file /ca.crt --format json",
            ),
            [("ETCD_NAME".to_owned(), "m2".into()), ("ETCD_ELECTION_TIMEOUT".into(), "500".into())],
        );
        let asked = asked.expect("all of it is known");
        assert_eq!(
            words(&asked),
            [
                "--format",
                "json",
                "--advertise-client-urls=https://10.0.0.1:2379",
                "--client-cert-auth",
                "--election-timeout=500",
                "--watch-progress-notify-interval=5s",
                "--name=m1",
                "--snapshot-count=10000",
                "--trusted-ca-file=/ca.crt",
            ]
        );
        assert_eq!(asked.warnings.len(), 1, "{:?}", asked.warnings);
    }

    #[test]
    fn flags_that_would_break_a_guarantee_are_refused_and_defaults_cause_no_warning() {
        for refused in ["--unsafe-no-fsync", "--peer-cert-allowed-cn=a"] {
            assert!(read(command(refused), []).is_err(), "{refused}");
        }
        for usual in ["--unsafe-no-fsync=false", "--pre-vote", "--logger=zap", "--metrics basic"] {
            assert_eq!(read(command(usual), []).expect(usual), ServeCommand::default(), "{usual}");
        }
        assert!(read(command("--client-cert-auth=perhaps"), []).is_err());
    }

    #[test]
    fn a_misspelt_setting_is_answered_with_the_right_one() {
        let environment = |name: &str| [(name.to_owned(), OsString::from("50"))];
        let asked = read([], environment("ETCD_HEARTBEAT_INTERVALL")).expect("it is a warning");
        let [warning] = &asked.warnings[..] else { panic!("one warning: {:?}", asked.warnings) };
        assert!(warning.ends_with("did you mean ETCD_HEARTBEAT_INTERVAL?"), "{warning}");
        let asked = read([], environment("ETCDCTL_API")).expect("it is of another program");
        assert_eq!(asked, ServeCommand::default());

        let file = tempfile::NamedTempFile::new().expect("a file");
        for (text, name, right) in [
            ("heartbeat-intervall: 50", "'heartbeat-intervall'", "'heartbeat-interval'?"),
            ("peer-transport-security: {cert-fle: a}", "'cert-fle'", "'cert-file'?"),
            ("no-such-thing: 1", "'no-such-thing'", "leave it out"),
        ] {
            fs::write(&file, text).expect("it is written");
            let error = from_file(file.path()).expect_err(text);
            let remedy = error.remedy.unwrap_or_default();
            assert!(
                error.what.ends_with(name) && remedy.contains(right),
                "{}: {remedy}",
                error.what
            );
        }
        let error = from_file(Path::new("/no/such/file.yaml")).expect_err("it is missing");
        assert_eq!(error.what, "there is no file /no/such/file.yaml");
    }

    #[test]
    fn a_config_file_replaces_all_flags_as_in_etcd() {
        let file = tempfile::NamedTempFile::new().expect("a file");
        let text = "name: x\nclient-transport-security:\n  cert-file: c.pem\n  client-cert-auth: true\n\
                    peer-transport-security: {auto-tls: true}\nwatch-progress-notify-interval: 5000000000\ncors: null\n";
        fs::write(&file, text).expect("it is written");
        let path = file.path().display().to_string();
        let asked = read_all(
            vec!["/usr/bin/etcd".into(), "--name=y".into(), "--config-file".into(), path.into()],
            [],
        )
        .expect("it is understood");
        let expected = "quorate serve --cert-file=c.pem --client-cert-auth --name=x --peer-auto-tls \
                        --watch-progress-notify-interval=5000000000ns";
        assert_eq!(words(&asked).join(" "), expected);
        assert_eq!(asked.warnings.len(), 1, "{:?}", asked.warnings);
    }

    #[test]
    fn the_path_of_a_file_need_not_be_text() {
        for line in [&[&b"--data-dir=\xff"[..]][..], &[b"--data-dir", b"\xff"]] {
            let line = line.iter().map(|word| OsStr::from_bytes(word).to_owned());
            let asked = read(line.chain(["--name=a".into()]), []).expect("it is taken");
            assert_eq!(asked.words, [OsStr::from_bytes(b"--data-dir=\xff"), "--name=a".as_ref()]);
        }
    }

    #[test]
    fn other_commands_are_left_as_they_are() {
        let line = command("quorate --format json check --unsafe-no-fsync serve");
        let environment = [("ETCD_NAME".into(), "a".into())];
        assert_eq!(read_all(line.clone(), environment).expect("it is taken").words, line);
    }
}
