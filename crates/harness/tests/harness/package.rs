//! Runs samples as Cargo would, in the folder of a package that does not exist otherwise.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

use quorate_testing::{NotRun, need};
use tempfile::TempDir;

pub(crate) struct Package {
    folder: TempDir,
    /// A copy of this test program in the package's `target`.
    executable: PathBuf,
    pub(crate) quorate: PathBuf,
}

pub(crate) struct Printed {
    pub(crate) has_passed: bool,
    pub(crate) text: String,
}

impl Package {
    pub(crate) fn new() -> Result<Package, NotRun> {
        let own = env::current_exe().expect("it has a path");
        let quorate = own.ancestors().nth(2).expect("it is in `deps`").join("quorate");
        need("the program of `cargo test --workspace`", quorate.is_file())?;
        let doctor = Command::new(&quorate).arg("doctor").output().expect("it starts");
        need("ptrace", doctor.status.success())?;
        // A link needs the same file system. The space shows a lack of quotes.
        let folder = TempDir::with_prefix_in("a package ", env!("CARGO_TARGET_TMPDIR"));
        let folder = folder.expect("a temporary folder");
        let executable = folder.path().join("target/sample-0000");
        fs::create_dir(folder.path().join("target")).expect("the folder can be written");
        fs::write(folder.path().join("target/CACHEDIR.TAG"), "")
            .expect("the folder can be written");
        fs::hard_link(own, &executable).expect("the folder can be written");
        Ok(Package { folder, executable, quorate })
    }

    pub(crate) fn path(&self) -> &Path {
        self.folder.path()
    }

    /// Samples see this with [`has`]. Like a real rebuild, it also gives the executable another name.
    pub(crate) fn rebuild_with(&mut self, change: &str) {
        fs::write(self.path().join(change), "").expect("the folder can be written");
        let renamed = self.executable.with_file_name(format!("sample-{change}"));
        fs::rename(&self.executable, &renamed).expect("the folder can be written");
        self.executable = renamed;
    }

    pub(crate) fn test(&self, sample: &str) -> Printed {
        self.test_with(sample, &[])
    }

    pub(crate) fn test_with(&self, sample: &str, variables: &[(&str, &str)]) -> Printed {
        let mut command = Command::new(&self.executable);
        command.args(["--ignored", "--show-output", &format!("samples::{sample}")]);
        self.run(command.env_clear().env("QUORATE", &self.quorate), variables)
    }

    pub(crate) fn shell(&self, line: &str) -> Printed {
        self.run(Command::new("/bin/sh").args(["-c", line]).env_clear(), &[])
    }

    fn run(&self, command: &mut Command, variables: &[(&str, &str)]) -> Printed {
        let usual = [("PATH", "/usr/bin:/bin"), ("QUORATE_SEED", "1"), ("QUORATE_JOBS", "1")];
        command.current_dir(self.path()).envs(usual).envs(variables.iter().copied());
        let output = command.output().expect("it starts");
        let text = String::from_utf8_lossy(&[output.stderr, output.stdout].concat()).into_owned();
        Printed { has_passed: output.status.success(), text }
    }

    pub(crate) fn saved_failures(&self) -> usize {
        self.shell("find quorate-regressions -type f 2>/dev/null").text.lines().count()
    }
}

/// Whether the sample's package was rebuilt with this change.
pub(crate) fn has(change: &str) -> bool {
    Path::new(change).exists()
}

impl Printed {
    #[track_caller]
    pub(crate) fn assert_passes_with(&self, parts: &[&str]) {
        assert!(self.has_passed && !self.text.contains("running 0 tests"), "{}", self.text);
        self.assert_has(parts);
    }

    #[track_caller]
    pub(crate) fn assert_fails_with(&self, parts: &[&str]) {
        assert!(!self.has_passed, "{}", self.text);
        self.assert_has(parts);
    }

    #[track_caller]
    pub(crate) fn assert_has(&self, parts: &[&str]) {
        for part in parts {
            assert!(self.text.contains(part), "{part:?} is missing from:\n{}", self.text);
        }
    }

    /// The first command in it that replays a failure.
    #[track_caller]
    pub(crate) fn replay_command(&self) -> String {
        let found = self.text.lines().find_map(|line| line.split_once("quorate replay "));
        let (before, after) = found.expect(&self.text);
        format!("{}quorate replay {after}", before.rsplit(' ').next().unwrap_or_default())
    }
}
