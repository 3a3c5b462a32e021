//! Tests that an archive has no credential that its run can do without, and that one which the run
//! needs is not packed unasked. All secrets here are made up.
#![expect(clippy::disallowed_types, reason = "the tests read archives")]

use std::io::Read as _;
use std::process::Command;

use quorate_testing::{NotRun, need_programs, require};
use serde_json::Value;

use crate::common::{Run, Workdir, finish};
use crate::prerequisites::need_ptrace;
use crate::test_command::assert_same_run;

const TOKEN: &str = "bm90LWEtcmVhbC10b2tlbi0yNzE4Mjg=";

fn repository(files: &[(&str, &str)]) -> Result<Workdir, NotRun> {
    need_ptrace()?;
    need_programs(&["git"])?;
    let folder = Workdir::new();
    files.iter().for_each(|(name, text)| folder.write(name, text));
    shell(&folder, "git init -q; git add .");
    shell(&folder, "git -c user.name=a -c user.email=a@example.com commit -q --allow-empty -m a");
    Ok(folder)
}

fn shell(folder: &Workdir, line: &str) {
    finish(Command::new("sh").current_dir(folder.path()).args(["-ec", line]), "").expect_code(0);
}

fn quorate(folder: &Workdir, args: &str) -> Run {
    let mut command = folder.command(args);
    command.env_clear().env("PATH", "/usr/bin:/bin").env("HOME", folder.join("home"));
    finish(command.env("DEPLOY_TOKEN", "made-up-31415926"), "")
}

/// Saves a failure of these lines of shell.
fn fail(folder: &Workdir, lines: &str) {
    folder.write("test.sh", &format!("{lines}\necho error: no seat; exit 1"));
    quorate(folder, "test --seed 1 --no-shrink -- sh -e test.sh").expect_code(1);
    assert!(folder.read("out/sh-1/output.log").contains("no seat"));
}

/// Returns the summary and the archive's bytes, once that has replayed.
fn pack(folder: &Workdir, flags: &str) -> (Value, String) {
    let args = format!("pack out/sh-1 --machine-env --format json {flags}");
    let summary = quorate(folder, &args).expect_code(0).json_lines().remove(0);
    assert_same_run(folder.run("replay out/sh-1.tar.gz"));
    let file = std::fs::File::open(folder.join("out/sh-1.tar.gz")).expect("the archive");
    let mut bytes = Vec::new();
    flate2::read::GzDecoder::new(file).read_to_end(&mut bytes).expect("it is whole");
    (summary, String::from_utf8_lossy(&bytes).into_owned())
}

#[test]
fn git_replays_without_the_tokens_in_its_settings() {
    let folder = require!(repository(&[]));
    let header = format!("[http]\nextraheader = AUTHORIZATION: basic {TOKEN}\n");
    folder.write("home/job.config", &header);
    shell(&folder, "git config include.path ../home/job.config");
    shell(&folder, "git remote add origin https://bot:open-sesame@git.example/shop");
    fail(&folder, "git describe --always");
    let (summary, bytes) = pack(&folder, "");
    assert!(!bytes.contains(TOKEN) && !bytes.contains("open-sesame"));
    let masked = summary["masked"].to_string();
    assert!(masked.contains(".git/config") && masked.contains("job.config"), "{summary}");
}

#[test]
fn what_the_run_only_reads_is_masked_whatever_its_name_and_the_rest_stays() {
    let folder = require!(repository(&[("fixture", "tracked words")]));
    folder.write("home/.netrc", "machine git.example login bot password abracadabra\n");
    folder.write("home/notes", "the safe opens to simsalabim\n");
    folder.write(".env", "WORD=hocuspocus\nMODE=thorough\n");
    fail(&folder, "cat fixture home/.netrc home/notes >/dev/null; . ./.env; echo $MODE");
    let (_, bytes) = pack(&folder, "");
    for secret in ["abracadabra", "simsalabim", "hocuspocus"] {
        assert!(!bytes.contains(secret), "{secret}");
    }
    assert!(bytes.contains("MODE=thorough") && bytes.contains("tracked words"));
}

#[test]
fn a_secret_that_was_copied_into_code_is_masked_there_too() {
    let folder = require!(repository(&[]));
    folder.write(".env", &format!("API_TOKEN={TOKEN}\n"));
    folder.write("built.sh", &format!(": {TOKEN} made-up-31415926\n"));
    fail(&folder, ". ./.env; . ./built.sh");
    let (_, bytes) = pack(&folder, "");
    assert!(!bytes.contains(TOKEN) && !bytes.contains("made-up-31415926"));
}

#[test]
fn a_credential_that_the_run_needs_is_packed_only_if_the_user_names_its_file() {
    let folder = require!(repository(&[(".env", "API_TOKEN=\n")]));
    folder.write(".env", &format!("API_TOKEN={TOKEN}\n"));
    fail(&folder, ". ./.env; echo refused $API_TOKEN");
    let refused = quorate(&folder, "pack out/sh-1").expect_code(2);
    assert!(refused.stderr.contains("needs a credential in") && refused.stderr.contains("/.env"));
    assert!(!refused.to_string().contains(TOKEN) && !folder.join("out/sh-1.tar.gz").exists());
    let (summary, bytes) = pack(&folder, "--include .env");
    assert!(bytes.contains(TOKEN) && summary["with_credentials"].to_string().contains(".env"));

    let receiver = Workdir::new();
    let archive = folder.join("out/sh-1.tar.gz");
    let replay = receiver.run(&format!("replay {} --out run", archive.display())).expect_code(1);
    let output = receiver.read("run/output.log");
    assert!(output.contains("refused [secret:") && !replay.to_string().contains(TOKEN), "{output}");
}

#[test]
fn a_password_that_the_repository_has_is_no_reason_to_refuse() {
    let folder = require!(repository(&[("test.env", "PASSWORD=for-tests\n")]));
    fail(&folder, ". ./test.env; echo $PASSWORD");
    let (summary, _) = pack(&folder, "");
    assert!(summary["with_credentials"].to_string().contains("test.env"), "{summary}");
}

#[test]
fn a_secret_of_the_command_is_masked_or_else_left_to_the_receiver() {
    let folder = require!(repository(&[]));
    for (line, needed) in [(":", "[]"), ("echo $1 > sent", r#"["DEPLOY_TOKEN"]"#)] {
        shell(&folder, "rm -rf out");
        folder.write("test.sh", &format!("{line}; exit 1"));
        quorate(&folder, "test --seed 1 --no-shrink -- sh test.sh made-up-31415926").expect_code(1);
        let packed = quorate(&folder, "pack out/sh-1 --machine-env --format json").expect_code(0);
        assert_eq!(packed.json_lines()[0]["needed_variables"].to_string(), needed);
        shell(&folder, "gunzip <out/sh-1.tar.gz >out/a.tar; ! grep -q made-up-31415926 out/a.tar");
        folder.run("replay out/a.tar").expect_code(if needed == "[]" { 1 } else { 2 });
    }
    quorate(&folder, "pack out/sh-1 --machine-env --env DEPLOY_TOKEN --out out/b.tar.gz")
        .expect_code(0);
    assert_same_run(folder.run("replay out/b.tar.gz"));
}
