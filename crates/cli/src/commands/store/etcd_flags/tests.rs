#![expect(clippy::disallowed_methods, reason = "tests that write files")]

use std::fs;

use clap::CommandFactory as _;

use super::*;
use crate::args::Cli;

fn read(
    words: impl IntoIterator<Item = OsString>,
    environment: impl IntoIterator<Item = (String, OsString)>,
) -> Result<ServeCommand, Error> {
    super::read(words, environment, Dialect::Quorate)
}

fn read_file(text: &str) -> Result<ServeCommand, Error> {
    let file = tempfile::NamedTempFile::new().expect("a file");
    fs::write(&file, text).expect("it is written");
    read(["--config-file".into(), file.path().into()], [])
}

fn words(serve: &ServeCommand) -> Vec<&str> {
    serve.words.iter().map(|word| word.to_str().expect("text")).collect()
}

fn command(text: &str) -> Vec<OsString> {
    text.split(' ').map(OsString::from).collect()
}

/// As kubeadm starts its etcd.
#[test]
fn the_flags_that_kubeadm_passes_to_etcd_are_understood() {
    let serve = read(
        command(
            "--advertise-client-urls=https://10.0.0.1:2379 --client-cert-auth=true \
             --experimental-initial-corrupt-check=true \
             --experimental-watch-progress-notify-interval=5s --snapshot-count=10000 \
             -name m1 --trusted-ca-file /ca.crt --format json",
        ),
        [("ETCD_NAME".to_owned(), "m2".into()), ("ETCD_ELECTION_TIMEOUT".into(), "500".into())],
    );
    let serve = serve.expect("all of it is known");
    assert_eq!(
        words(&serve),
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
    assert_eq!(serve.warnings.len(), 1, "{:?}", serve.warnings);
}

#[test]
fn discovery_and_proxies_are_refused_and_defaults_cause_no_warning() {
    for refused in ["--discovery-srv=example", "--proxy on", "--client-cert-auth=perhaps"] {
        assert!(read(command(refused), []).is_err(), "{refused}");
    }
    for proxy in ["grpc-proxy", "gateway"] {
        let error = read_all(command(&format!("etcd {proxy} start")), []).expect_err(proxy);
        assert_eq!(error.what, format!("quorate has no '{proxy}'"));
    }
    let usual = "--unsafe-no-fsync=false --pre-vote --logger=zap --metrics basic --proxy=off \
                 --strict-reconfig-check --auth-token-ttl=0 --grpc-keepalive-interval=0s \
                 --auto-compaction-retention=0h0m --discovery= --config-file= --enable-v2=false";
    assert_eq!(read(command(usual), []).expect(usual), ServeCommand::default());
}

#[test]
fn no_flag_swallows_the_next() {
    let flags = table::FLAGS.iter().map(|(name, _)| *name);
    for name in flags.chain(["config-file", "experimental-anything", "force"]) {
        for next in ["--peer-auto-tls", "-peer-auto-tls"] {
            match read(command(&format!("--{name} {next}")), []) {
                Ok(serve) => assert!(words(&serve).contains(&"--peer-auto-tls"), "{name}"),
                Err(error) => assert_eq!(error.what, format!("--{name} needs a value")),
            }
        }
    }
    let serve = read(command("--experimental-anything 5s --quota-backend-bytes -1"), []);
    assert_eq!(words(&serve.expect("both have a value")), ["--quota-backend-bytes=-1"]);
}

#[test]
fn the_table_and_the_grammar_have_the_same_flags() {
    let grammar = Cli::command();
    let serve = grammar.find_subcommand("serve").expect("it is a command");
    let flags = serve.get_arguments().filter(|flag| flag.get_long() != Some("config-file"));
    let in_grammar: BTreeMap<&str, bool> = flags
        .filter_map(|flag| Some((flag.get_long()?, flag.get_action().takes_values())))
        .collect();
    let in_table = table::FLAGS.iter().filter_map(|(name, handling)| match handling {
        Supported | SupportedUnlessZero | Founding | DefaultSwitch => Some((*name, true)),
        Switch => Some((*name, false)),
        _ => None,
    });
    assert_eq!(in_grammar, in_table.collect());
}

#[test]
fn under_etcds_name_a_repeated_list_of_urls_replaces_the_first() {
    let urls = "--listen-client-urls=http://a:1 --listen-client-urls=https://b:2";
    for (program, expected) in
        [("etcd", "https://b:2"), ("quorate serve", "http://a:1,https://b:2")]
    {
        let serve = read_all(command(&format!("{program} {urls}")), []).expect(program);
        assert_eq!(words(&serve)[2..], [format!("--listen-client-urls={expected}")]);
    }
}

#[test]
fn lists_of_options_keep_what_has_an_effect_and_warn_of_the_rest() {
    let flags = "--feature-gates=SetMemberLocalAddr=true,InitialCorruptCheck=true,LeaseCheckpoint=false \
                 --auth-token=jwt,sign-method=HS256,issuer=us,priv-key=k --log-level=WARN";
    let serve = read(command(flags), []).expect("etcd takes them");
    let expected =
        "--auth-token=jwt,sign-method=HS256,priv-key=k --set-member-local-addr --log-level=warn";
    assert_eq!(words(&serve).join(" "), expected);
    let [token, gate] = &serve.warnings[..] else { panic!("two: {:?}", serve.warnings) };
    assert!(
        token.contains("'issuer=us'") && gate.contains("InitialCorruptCheck"),
        "{token} {gate}"
    );
}

#[test]
fn a_file_is_read_as_leniently_as_etcd_reads_it() {
    let text = "
Name: one
data-dir:
snapshot-count: 0
client-cert-auth: false
quota-backend-bytes: 8.589934592e+09
grpc-keepalive-interval: 7200000000000
corrupt-check-time: 0
proxy: off
cipher-suites: [A, B]
socket-options: {reuse-port: yes, reuse-address: true}
discovery-config:
client-transport-security: &both
  client-cert-auth: on
  allowed-hostname:
  allowed-cn: [a, b]
peer-transport-security:
  <<: *both
  allowed-cn: [c]
  skip-client-san-verification: true
";
    let serve = read_file(text).expect("etcd takes it");
    let expected = "--cipher-suites=A,B --client-cert-allowed-cn=a,b --client-cert-auth \
                    --grpc-keepalive-interval=7200000000000ns --name=one --peer-cert-allowed-cn=c \
                    --peer-client-cert-auth --peer-skip-client-san-verification \
                    --quota-backend-bytes=8589934592 --socket-reuse-port";
    assert_eq!((words(&serve).join(" "), serve.warnings), (expected.to_owned(), Vec::new()));
    assert_eq!(read_file("# nothing\n").expect("etcd takes it"), ServeCommand::default());
    for wrong in ["- a", "name: {a: b}", "peer-transport-security: on", "allowed-cn: ['a,b']"] {
        read_file(wrong).expect_err(wrong);
    }
}

#[test]
fn a_config_file_beyond_its_limits_is_refused() {
    let error = read_file(&format!("name: {}", "[".repeat(25_000))).expect_err("it is nested");
    assert!(error.what.contains("1000 brackets"), "{error}");
    let error = config_file::read(Path::new("/dev/zero")).expect_err("it has no end");
    assert!(error.what.contains("1 MiB"), "{error}");
}

#[test]
fn a_misspelt_setting_is_answered_with_the_right_one() {
    let environment = |name: &str| [(name.to_owned(), OsString::from("50"))];
    let serve = read([], environment("ETCD_HEARTBEAT_INTERVALL")).expect("it is a warning");
    let [warning] = &serve.warnings[..] else { panic!("one warning: {:?}", serve.warnings) };
    assert!(warning.ends_with("did you mean ETCD_HEARTBEAT_INTERVAL?"), "{warning}");
    let serve = read([], environment("ETCDCTL_API")).expect("it is of another program");
    assert_eq!(serve, ServeCommand::default());

    for (text, ending) in [
        ("heartbeat-intervall: 50", "'heartbeat-intervall'; did you mean 'heartbeat-interval'?"),
        ("peer-transport-security: {cert-fle: a}", "'cert-fle'; did you mean 'cert-file'?"),
        ("no-such-thing: {at: all}", "there is no setting 'no-such-thing'"),
    ] {
        let serve = read_file(text).expect("it is a warning, since etcd starts with it");
        assert!(matches!(&serve.warnings[..], [it] if it.ends_with(ending)), "{serve:?}");
    }
    let error = config_file::read(Path::new("/no/such/file.yaml")).expect_err("it is missing");
    assert_eq!(error.what, "there is no file /no/such/file.yaml");
}

#[test]
fn a_config_file_replaces_all_flags_as_in_etcd() {
    let file = tempfile::NamedTempFile::new().expect("a file");
    let text = "name: x\nclient-transport-security:\n  cert-file: c.pem\n  client-cert-auth: true\n\
                peer-transport-security: {auto-tls: true}\nwatch-progress-notify-interval: 5000000000\ncors: null\n";
    fs::write(&file, text).expect("it is written");
    let path = file.path().display().to_string();
    let serve = read_all(
        vec!["/usr/bin/etcd".into(), "--name=y".into(), "--config-file".into(), path.into()],
        [],
    )
    .expect("it is understood");
    let expected = "quorate serve --cert-file=c.pem --client-cert-auth --name=x --peer-auto-tls \
                    --watch-progress-notify-interval=5000000000ns";
    assert_eq!(words(&serve).join(" "), expected);
    assert_eq!(serve.warnings.len(), 1, "{:?}", serve.warnings);
}

#[test]
fn the_path_of_a_file_need_not_be_text() {
    for line in [&[&b"--data-dir=\xff"[..]][..], &[b"--data-dir", b"\xff"]] {
        let line = line.iter().map(|word| OsStr::from_bytes(word).to_owned());
        let serve = read(line.chain(["--name=a".into()]), []).expect("it is taken");
        assert_eq!(serve.words, [OsStr::from_bytes(b"--data-dir=\xff"), "--name=a".as_ref()]);
    }
}

#[test]
fn other_commands_are_left_as_they_are() {
    let line = command("quorate --format json check --unsafe-no-fsync serve");
    let environment = [("ETCD_NAME".into(), "a".into())];
    assert_eq!(read_all(line.clone(), environment).expect("it is taken").words, line);
}
