//! Runs the commands of a page of the docs as a reader would.
#![expect(clippy::disallowed_methods, clippy::disallowed_types, reason = "it runs real processes")]

use std::fs::{self, File};
use std::os::unix::fs::symlink;
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Command, ExitStatus, Stdio};
use std::sync::mpsc;
use std::time::Duration;
use std::{env, thread};

use rustix::process::{Pid, Signal, kill_process_group};
use tempfile::TempDir;

pub(crate) const PROGRAM: &str = env!("CARGO_BIN_EXE_quorate");
pub(crate) const SCRIPT_TIMEOUT: Duration = Duration::from_secs(600);

/// The contents of a page's fenced blocks in this language.
pub(crate) fn blocks<'a>(page: &'a str, language: &'a str) -> impl Iterator<Item = &'a str> {
    let blocks = page.split("```").skip(1).step_by(2);
    blocks.filter_map(move |block| block.strip_prefix(language)?.strip_prefix('\n'))
}

/// A temporary folder to run scripts in. Its `bin` comes first on their `PATH`.
pub(crate) struct Shell(TempDir);

impl Shell {
    /// The scripts get this program as `quorate`.
    pub(crate) fn new(program: impl AsRef<Path>) -> Shell {
        let folder = TempDir::new().expect("a temporary folder");
        fs::create_dir(folder.path().join("bin")).expect("the folder can be written");
        symlink(program, folder.path().join("bin/quorate")).expect("the folder can be written");
        Shell(folder)
    }

    pub(crate) fn folder(&self) -> &Path {
        self.0.path()
    }

    /// Runs a script with its output in `shell.log`, and ends all that it has started. `None` if it
    /// does not end in time.
    pub(crate) fn run(
        &self,
        script: &str,
        variables: impl IntoIterator<Item = (&'static str, String)>,
    ) -> Option<ExitStatus> {
        let folder = self.folder();
        fs::write(folder.join("script.sh"), script).expect("the folder can be written");
        let output = File::create(folder.join("shell.log")).expect("the folder can be written");
        let path = env::var_os("PATH").unwrap_or_default();
        let path = env::join_paths([folder.join("bin")].into_iter().chain(env::split_paths(&path)));
        // The caller's settings for etcd, etcdctl, curl or a proxy must not reach the script.
        let mut shell = Command::new("bash")
            .arg("script.sh")
            .current_dir(folder)
            .env_clear()
            .env("HOME", folder)
            .env("PATH", path.expect("no folder has a colon"))
            .envs(variables)
            .stdin(Stdio::null())
            .stdout(output.try_clone().expect("a second handle"))
            .stderr(output)
            .process_group(0)
            .spawn()
            .expect("bash starts");
        let group = Pid::from_child(&shell);
        let (ends, ended) = mpsc::channel();
        thread::spawn(move || ends.send(shell.wait().expect("bash ends")));
        let status = ended.recv_timeout(SCRIPT_TIMEOUT).ok();
        let _ = kill_process_group(group, Signal::KILL);
        status
    }
}
