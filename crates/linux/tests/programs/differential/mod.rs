//! Random sequences of system calls, valid and not, have the same results in the simulator as on
//! the Linux that runs the tests. `PROPTEST_CASES` says how many each area gets.

mod contents;
mod description;
mod events;
mod executables;
mod extended_attributes;
mod inotify;
mod internet;
mod layer;
mod limits;
mod locks;
mod named_pipes;
mod paths;
mod pipes;
mod privileges;
mod processes;
mod program;
mod shared_memory;
mod signals;
mod sockets;
mod terminals;
mod timers;
mod unlike_linux;
mod waiting;

use std::collections::BTreeSet;
use std::io::{BufRead as _, BufReader, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::mpsc;
use std::time::Duration;
use std::{fs, thread};

use libtest_mimic::Trial;
use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use proptest::test_runner::{Config, TestCaseError, TestError, TestRunner};
use quorate_testing::{need, require};

use self::description::Area;
use self::program::{Call, OWN_CALLS, Program, ProgramPart, paused_process};
use crate::simulated_linux::script_with;
use crate::{output, run, test, tests};

type Describe = fn() -> Area;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Setting {
    Ordinary,
    AsRoot,
    /// The simulated calls begin in a folder of the host that this script has filled.
    InLayer(&'static str),
}

const AREAS: &[(&str, Describe)] = &[
    ("signals", signals::area),
    ("paths", paths::area),
    ("locks", locks::area),
    ("named pipes", named_pipes::area),
    ("inotify", inotify::area),
    ("executables", executables::area),
    ("events", events::area),
    ("contents", contents::area),
    ("timers", timers::area),
    ("expired timers", timers::expired),
    ("limits", limits::area),
    ("waiting threads", waiting::area),
    ("processes", processes::area),
    ("futexes", shared_memory::futexes),
    ("system v", shared_memory::system_v),
    ("pipes", pipes::area),
    ("terminals: line discipline", terminals::line_discipline),
    ("terminals: sessions", terminals::sessions),
    ("terminals: waiting", terminals::waiting),
    ("sockets: Unix connections", sockets::unix_connections),
    ("sockets: Unix datagrams", sockets::unix_datagrams),
    ("sockets: TCP", internet::tcp),
    ("sockets: UDP", internet::udp),
];
const CASES: u32 = 20;
/// Tests that root starts make their calls as `nobody`.
const ORDINARY_USER: u32 = 65_534;
const TIME_LIMIT: Duration = Duration::from_secs(60);

pub(crate) fn tests() -> Vec<Trial> {
    let compare = |(name, area): &(&str, Describe)| {
        let area = *area;
        test(&format!("differential {name}"), move || compare_sequences(&area(), Setting::Ordinary))
    };
    let in_layer = |&(name, area, tree): &layer::LayerArea| {
        test(&format!("differential layer: {name}"), move || {
            compare_sequences(&area(), Setting::InLayer(tree))
        })
    };
    let others = tests![
        differential_privileges,
        differential_extended_attributes,
        each_simulated_call_is_tested,
        the_other_calls_have_fixed_answers
    ];
    AREAS.iter().map(compare).chain(layer::AREAS.iter().map(in_layer)).chain(others).collect()
}

fn differential_privileges() {
    require!(need("root", rustix::process::getuid().is_root()));
    compare_sequences(&privileges::area(), Setting::AsRoot);
}

fn differential_extended_attributes() {
    let file = tempfile::tempfile().unwrap();
    let _ = rustix::fs::fsetxattr(&file, "user.a", b"", rustix::fs::XattrFlags::empty());
    // An older tmpfs has none, and SELinux adds its own.
    let has_only_that = rustix::fs::flistxattr(&file, &mut [0_u8; 64][..]) == Ok("user.a\0".len());
    require!(need("extended attributes in the temporary folder", has_only_that));
    for setting in [Setting::Ordinary, Setting::InLayer(extended_attributes::TREE)] {
        compare_sequences(&extended_attributes::area(), setting);
    }
}

fn each_simulated_call_is_tested() {
    let areas = AREAS
        .iter()
        .map(|(_, area)| area())
        .chain([privileges::area(), extended_attributes::area()]);
    let described = areas.flat_map(|area| [area.first, area.then].concat()).flat_map(|it| it.names);
    let fixed = unlike_linux::CALLS.iter().flat_map(|(_, names)| *names).copied();
    let others = OWN_CALLS.into_iter().chain(crate::host_answers::COMPARED_CALLS);
    let tested = BTreeSet::from_iter(described.chain(fixed).chain(others).map(|call| call.name()));
    let untested =
        Vec::from_iter(quorate_run_core::simulated_calls().filter(|name| !tested.contains(name)));
    assert!(untested.is_empty(), "no area describes {untested:?}");
}

fn the_other_calls_have_fixed_answers() {
    let (mut calls, mut expected) = (Vec::new(), Vec::new());
    for (answer, names) in unlike_linux::CALLS {
        for name in *names {
            calls.push(Call::new(*name, Vec::new()));
            expected.push(answer.map_or_else(
                |errno| format!("{name}() = {errno:?}"),
                |()| format!("{name}() = 0"),
            ));
        }
    }
    let (program, folder) =
        (Program::new(&[ProgramPart::Calls(calls)]), tempfile::tempdir().unwrap());
    let lines = simulated(&install(&program, folder.path()));
    expected.push("STATUS 0".to_owned());
    assert_eq!(Vec::from_iter(lines.iter().map(|line| program.describe(line))), expected);
}

fn compare_sequences(area: &Area, setting: Setting) {
    let mut config = Config { max_shrink_iters: 400, ..quorate_testing::proptest_config() };
    if std::env::var_os("PROPTEST_CASES").is_none() {
        config.cases = CASES;
    }
    match TestRunner::new(config).run(&area.sequences(), |steps| compare(&steps, setting)) {
        Err(TestError::Fail(difference, _)) => panic!("{difference}"),
        result => result.unwrap(),
    }
}

fn compare(steps: &[ProgramPart], setting: Setting) -> Result<(), TestCaseError> {
    let (program, folder) = (Program::new(steps), tempfile::tempdir().unwrap());
    let command = install(&program, folder.path());
    let data = folder.path().join("data");
    fs::create_dir(&data).unwrap();
    fs::set_permissions(&data, fs::Permissions::from_mode(0o700)).unwrap();
    let simulated = match setting {
        Setting::InLayer(tree) => simulated_in_layer(&command, tree, &data),
        Setting::Ordinary => simulated(&command),
        Setting::AsRoot => simulated_as("root", &command),
    };
    let [real, simulated] = [on_linux(&command, &data, setting), simulated]
        .map(|lines| Vec::from_iter(lines.iter().map(|line| program.describe(line))));
    let same =
        real.iter().zip(&simulated).take_while(|(real, simulated)| real == simulated).count();
    if real == simulated {
        return Ok(());
    }
    let [real_next, simulated_next] =
        [&real, &simulated].map(|lines| lines.get(same).map_or("nothing", |it| it));
    let before = real[..same].join("\n");
    Err(TestCaseError::fail(format!(
        "\n{before}\n    Linux: {real_next}\nsimulator: {simulated_next}\n"
    )))
}

/// Returns the command that runs the program and prints its exit status.
fn install(program: &Program, folder: &Path) -> String {
    // A file that this process writes may be open in a child of another test, and Linux would not
    // execute it then.
    fs::write(folder.join("written"), program.executable()).unwrap();
    let status = Command::new("cp").args(["written", "calls"]).current_dir(folder).status();
    assert!(status.unwrap().success());
    for path in [folder, &folder.join("calls")] {
        fs::set_permissions(path, fs::Permissions::from_mode(0o755)).unwrap();
    }
    format!("exec 2>/dev/null; umask 22; {}/calls; echo STATUS $?", folder.display())
}

fn output_of(script: &str, folder: &Path) -> String {
    let output =
        Command::new("/bin/sh").args(["-ec", script]).current_dir(folder).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

fn simulated_in_layer(command: &str, tree: &str, data: &Path) -> Vec<String> {
    output_of(&format!("umask 22; {tree}"), data);
    // Every change of a file renews the time that `-c` shows.
    let state = || output_of("ls -lARc --full-time", data);
    let before = state();
    let lines = simulated(&format!("cd {}; {command}", data.display()));
    assert_eq!(state(), before, "the host has changed");
    lines
}

fn on_linux(command: &str, data: &Path, setting: Setting) -> Vec<String> {
    let mut shell = Command::new("/bin/sh");
    if rustix::process::getuid().is_root() && setting != Setting::AsRoot {
        output_of(&format!("chown -hR {ORDINARY_USER}:{ORDINARY_USER} ."), data);
        shell.uid(ORDINARY_USER).gid(ORDINARY_USER);
    }
    shell.args(["-c", command]).current_dir(data).process_group(0);
    let mut shell = shell.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    let (group, (ended, end)) = (Pid::from_raw(shell.id() as i32), mpsc::channel::<()>());
    thread::spawn(move || {
        if end.recv_timeout(TIME_LIMIT) == Err(mpsc::RecvTimeoutError::Timeout) {
            killpg(group, Signal::SIGKILL).unwrap();
        }
    });
    let mut input = shell.stdin.take().unwrap();
    let mut lines = Vec::new();
    for line in BufReader::new(shell.stdout.take().unwrap()).lines().map(Result::unwrap) {
        match paused_process(&line) {
            Some(process) => {
                while !do_other_threads_rest(process) {
                    thread::sleep(Duration::from_micros(200));
                }
                input.write_all(b"\n").unwrap();
            }
            None => lines.push(line),
        }
    }
    shell.wait().unwrap();
    drop(ended);
    // The sequence may have left directories that their owner could not empty.
    assert!(Command::new("chmod").args(["-R", "u+rwx"]).arg(data).status().unwrap().success());
    lines
}

/// Whether all threads of a process but its first sleep in a call or have ended.
fn do_other_threads_rest(process: u32) -> bool {
    let threads = fs::read_dir(format!("/proc/{process}/task")).into_iter().flatten().flatten();
    threads.filter(|thread| thread.file_name() != *process.to_string()).all(|thread| {
        let read = |name| fs::read_to_string(thread.path().join(name)).ok();
        // A thread that is preempted on its way to sleep has that state already, but still runs.
        read("status").is_none_or(|status| status.contains("State:\tS"))
            && read("syscall").is_none_or(|call| !call.starts_with("running"))
    })
}

fn simulated(command: &str) -> Vec<String> {
    simulated_as("quorate", command)
}

fn simulated_as(user: &str, command: &str) -> Vec<String> {
    // Each pause of a program takes a simulated second.
    match run(&script_with(command, &format!("start_timeout = '1h'\nuser = '{user}'")), 1) {
        Ok(outcome) => {
            let lines = output(&outcome).into_iter().skip(1);
            lines.filter(|line| paused_process(line).is_none()).map(str::to_owned).collect()
        }
        Err(refusal) => vec![refusal.to_uppercase()],
    }
}
