//! Tests that an archive of `quorate pack` replays without anything of the machine that packed it.
#![expect(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "the tests move files and start compilers"
)]

use std::fs::{self, File, Permissions};
use std::io::Read as _;
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::Command;

use insta::assert_snapshot;
use quorate_testing::{need_programs, require};
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::common::{Workdir, finish, write};
use crate::prerequisites::need_ptrace;
use crate::run_programs::{FORGETFUL, folder_with};
use crate::transcript::refusals;

const NOBODY: u32 = 65534;

/// The number of its system calls depends on all that it learns of the host.
const SERVER: &str = r#"
#include <dirent.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <sys/auxv.h>
#include <sys/stat.h>
#include <unistd.h>
int version(void);
static void depend_on(unsigned long value) { for (value %= 61; value > 0; value--) sched_yield(); }
static void depend_on_text(const char *text) { while (*text) depend_on(*text++); }
int main(int count, char **arguments) {
    struct stat file;
    char text[4096] = "";
    for (int at = 0; at < count; at++) {
        depend_on_text(arguments[at]);
        if (stat(arguments[at], &file) == 0)
            depend_on(file.st_ino + file.st_mtime + file.st_size + file.st_mode + file.st_uid);
        depend_on(access(arguments[at], W_OK));
    }
    const char *live[] = {"exe", "auxv", "cmdline", "comm", "environ"};
    for (int at = 0; at < 5; at++) {
        char path[32];
        sprintf(path, "/proc/self/%s", live[at]);
        if (lstat(path, &file) == 0) depend_on(file.st_uid + file.st_gid);
    }
    DIR *folder = opendir(".");
    for (struct dirent *entry; (entry = readdir(folder));) depend_on(entry->d_ino);
    depend_on(readlink("/proc/self/exe", text, sizeof text - 1) + readlink("link", text, 999));
    depend_on_text(text);
    depend_on_text((char *)getauxval(AT_EXECFN));
    depend_on((unsigned long)version + version());
    printf("version %d\n", version());
}
"#;
/// It is large enough for some file systems to align it.
const LIBRARY: &str = "const char table[5 << 20] = {VERSION}; int version(void) { return *table; }";

fn shell(folder: &Path, line: &str) {
    finish(Command::new("sh").current_dir(folder).args(["-ec", line]), "").expect_code(0);
}

fn pack(folder: &Workdir) -> Value {
    folder.run("run cluster.toml --from 1 --max-failures 1 --no-shrink").expect_code(1);
    let failures = fs::read_dir(folder.join("out")).expect("a folder").flatten();
    let failure = failures.map(|it| it.path()).find(|it| it.join("repro.toml").exists());
    let args =
        format!("pack {} --out a.tar.gz --format json", failure.expect("it fails").display());
    folder.run(&args).expect_code(0).json_lines().remove(0)
}

#[test]
fn an_archive_replays_in_another_folder_as_another_user_with_other_libraries() {
    let installed = TempDir::new().expect("a folder");
    let lib = installed.path().display();
    let cluster = format!(
        "fails_on = 'done'\n[faults]\n[nodes]\nready = 'never'\ncommand = '(./server {lib} unread; \
         ./script one; link/tool two; cp server {{data}}/copy; {{data}}/copy; ./near; cd /; \
         ../bin/sh -c true; cd {lib}; ../../../../../../../..{lib}/server) | uniq -c; echo done; sleep 9'"
    );
    require!(need_programs(&["cc"]));
    let project = require!(folder_with(&cluster));
    project.write("server.c", SERVER);
    project.write("unread", "a secret");
    project.write("script", &format!("#!{lib}/tool -x\n"));
    project.write("near", "#!./server\n");
    write(installed.path(), "tool", &format!("#!{lib}/server\n"));
    write(installed.path(), "version.c", LIBRARY);
    // Linux stops at the root, however often a link climbs.
    symlink(format!("{}{lib}", "../".repeat(20)), project.join("link")).expect("a link");
    let library =
        |version| format!("cc -shared -fPIC -DVERSION={version} version.c -o libversion.so");
    shell(installed.path(), &format!("{}; cp /lib64/ld-linux-x86-64.so.2 loader", library(1)));
    shell(
        project.path(),
        &format!(
            "cc server.c -o server -L{lib} -lversion -Wl,-rpath={lib},--dynamic-linker={lib}/loader; \
             cp server {lib}; chmod +x near script {lib}/tool"
        ),
    );
    let packed = pack(&project);
    let files = packed["files"].to_string();
    for name in ["/server\"", "/script\"", "/tool\"", "/libversion.so\"", "/loader\"", "/libc.so"] {
        assert!(files.contains(name), "{name} is not in {files}");
    }
    assert!(!files.contains("unread") && !files.contains("server.c"), "{files}");

    // Where there is a file system in memory, it aligns mappings in another way.
    let other = TempDir::new_in("/dev/shm").ok().filter(|it| may_execute_in(it.path()));
    let other = other.unwrap_or_else(|| TempDir::new().expect("a folder"));
    // A child of another test would inherit a descriptor of ours, and so keep the copy from starting.
    let mut copy = Command::new("cp");
    copy.arg(project.join("a.tar.gz")).arg(env!("CARGO_BIN_EXE_quorate")).arg(other.path());
    finish(&mut copy, "").expect_code(0);
    shell(other.path(), "chmod -R a+rwX .");
    drop(project);
    shell(installed.path(), &format!("{}; rm loader server tool", library(2)));
    let mut replay = Command::new(other.path().join("quorate"));
    if rustix::process::getuid().is_root() {
        replay.uid(NOBODY).gid(NOBODY);
    }
    replay
        .env_clear()
        .env("TMPDIR", other.path())
        .env("PATH", "/nowhere")
        .current_dir(other.path());
    let said = finish(replay.args(["replay", "a.tar.gz"]), "").expect_code(1);
    let same = format!("trace    the same: {}", packed["trace_hash"].as_str().expect("a hash"));
    assert!(said.stdout.contains(&same), "{}", said.stdout);
    assert!(said.stdout.contains("6 version 1"), "{}", said.stdout);
    assert!(said.stderr.contains("holds programs") && !said.stderr.contains("differs"));
    assert_eq!(fs::read_dir(&other).expect("a folder").count(), 2, "the replay leaves nothing");
}

#[test]
fn an_archive_has_only_the_values_that_were_asked_for_and_a_divergence_names_the_others() {
    require!(need_ptrace());
    let folder = Workdir::with(
        "test.sh",
        "echo $TZ $LD_LIBRARY_PATH $JAVA_OPTS; stat -c %a $0; echo error: no; exit 1",
    );
    let run_with = |variables: &[(&str, &str)], args: &str| {
        finish(folder.command(args).env_clear().envs(variables.iter().copied()), "")
    };
    let in_ci = [
        ("PATH", "/usr/bin:/bin"),
        ("TZ", "UTC"),
        ("LD_LIBRARY_PATH", "/opt/lib"),
        ("JAVA_OPTS", "-Dkey=hunter2"),
        ("LC_TOKEN", "hunter2"),
    ];
    run_with(&in_ci, "test --from 1 --runs 1 --no-shrink -- sh test.sh").expect_code(1);
    let pack = |flags: &str| run_with(&in_ci, &format!("pack out/sh-1 {flags}")).expect_code(0);
    let replay = |name: &str| {
        run_with(&[("TZ", "Asia/Tokyo")], &format!("replay {name}")).expect_code(1).stdout
    };

    let plain = pack("--format json").json_lines().remove(0);
    assert_eq!(plain["included_variables"], json!([]));

    let packed = pack("--machine-env --out most.tar.gz --format json").json_lines().remove(0);
    assert_eq!(packed["included_variables"], json!(["LD_LIBRARY_PATH", "PATH", "TZ"]));
    assert_eq!(packed["needed_variables"], json!(["JAVA_OPTS"]));
    shell(folder.path(), "gunzip <most.tar.gz >most.tar; ! grep -q hunter2 most.tar");
    let said = replay("most.tar.gz");
    assert!(said.contains("perhaps the value of JAVA_OPTS, which"), "{said}");

    let said = pack("--machine-env --env JAVA_OPTS --env LANG --out a.tar.gz");
    assert!(said.stdout.contains("value of  TZ"), "{said}");
    assert!(said.stderr.contains("--env LANG has no effect"), "{said}");
    let said = replay("a.tar.gz");
    assert!(said.contains("trace    the same"), "{said}");

    // With a script of another mode the run diverges, and no variable is to blame.
    with_manifest(folder.path(), |manifest| {
        let mut files = manifest["files"].as_array_mut().expect("a list").iter_mut();
        let script = files.find(|it| it["path"].to_string().contains("/test.sh"));
        script.expect("it was read")["attributes"]["mode"] = json!(0o100_777);
    });
    let said = replay("b.tar.gz");
    assert!(said.contains("differs  ") && !said.contains("the value of"), "{said}");
}

fn may_execute_in(folder: &Path) -> bool {
    let script = write(folder, "trial", "");
    fs::set_permissions(&script, Permissions::from_mode(0o700)).expect("it is ours");
    let is_allowed = rustix::fs::access(&script, rustix::fs::Access::EXEC_OK).is_ok();
    fs::remove_file(script).is_ok() && is_allowed
}

/// Writes `b.tar.gz`, which is `a.tar.gz` with a changed manifest.
fn with_manifest(folder: &Path, change: impl Fn(&mut Value)) {
    let from = flate2::read::GzDecoder::new(File::open(folder.join("a.tar.gz")).expect("a file"));
    let to = File::create(folder.join("b.tar.gz")).expect("a file");
    let mut to = tar::Builder::new(flate2::write::GzEncoder::new(to, flate2::Compression::none()));
    for member in tar::Archive::new(from).entries().expect("an archive") {
        let (mut member, mut bytes) = (member.expect("a member"), Vec::new());
        member.read_to_end(&mut bytes).expect("its contents");
        let (mut header, path) = (member.header().clone(), member.path().expect("a name"));
        if path == Path::new("manifest.json") {
            let mut manifest = serde_json::from_slice(&bytes).expect("JSON");
            change(&mut manifest);
            bytes = manifest.to_string().into_bytes();
            header.set_size(bytes.len() as u64);
        }
        to.append_data(&mut header, path, &bytes[..]).expect("it is written");
    }
}

#[test]
fn only_a_difference_that_matters_is_named_and_a_bad_archive_writes_nothing_outside_of_its_folder()
{
    let folder = require!(folder_with(FORGETFUL));
    pack(&folder);
    with_manifest(folder.path(), |it| {
        it["machine"]["kernel"] = json!("2.6.32");
        it["machine"]["limit of the stack"] = json!("77");
    });
    let said = folder.run("replay b.tar.gz").expect_code(1).stderr;
    assert!(
        said.contains("differs in its limit of the stack") && !said.contains("2.6.32"),
        "{said}"
    );

    shell(folder.path(), "gunzip <a.tar.gz >a.tar; mkdir taken; tar -xf a.tar -C taken");
    assert!(folder.run("replay a.tar").expect_code(1).stdout.contains("trace    the same"));

    let outside = folder.path().display();
    let entries = [
        json!([{ "path": format!("/../../../../../..{outside}/planted") }]),
        json!([{ "path": "planted" }]),
        json!([{ "path": "/up", "link": format!("../../../../../..{outside}") }, { "path": "/up/planted" }]),
        json!([{ "path": "/up", "link": format!("../../../../../..{outside}/planted") }, { "path": "/up" }]),
    ];
    for added in entries {
        with_manifest(folder.path(), |manifest| {
            let files = manifest["files"].as_array_mut().expect("a list");
            let file = files.iter().find(|it| it["has_contents"] == true).expect("a file").clone();
            for mut entry in added.as_array().expect("a list").clone() {
                entry["attributes"] = file["attributes"].clone();
                entry["has_contents"] = json!(false);
                files.push(entry);
            }
        });
        let said = folder.run("replay b.tar.gz").expect_code(2).stderr;
        assert!(said.contains("is not possible"), "{said}");
        assert!(!folder.join("planted").exists());
    }

    with_manifest(folder.path(), |it| it["format"] = json!(99));
    let whole = fs::read(folder.join("a.tar.gz")).expect("the archive");
    fs::write(folder.join("cut.tar.gz"), &whole[..whole.len() - 5]).expect("a file");
    let commands = [
        "replay b.tar.gz",
        "replay cut.tar.gz",
        "replay a.tar.gz --directory .",
        "shrink a.tar.gz",
        "replay taken",
        "replay missing.tar.gz --gdb",
        "pack cluster.toml",
        "pack missing",
    ];
    assert_snapshot!(refusals(&folder, &commands));
}
