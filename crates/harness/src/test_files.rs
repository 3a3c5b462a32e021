//! The files of one harness: its folder below `target`, the script that starts the test's executable
//! in a role, and its saved failures.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs, io, thread};

use crate::options::variable;
use crate::role::{self, ENGINE_ARGUMENT, ENGINE_ROLE, ROLE_VARIABLE};
use crate::{library_path, platform};

const REGRESSIONS_FOLDER: &str = "quorate-regressions";
/// With the terse format, libtest leaves no line unfinished before the test begins. Without a number
/// of threads, it makes two dozen calls to count the processors.
const LIBTEST_FLAGS: [&str; 5] =
    ["--exact", "--include-ignored", "--nocapture", "--format=terse", "--test-threads=2"];
const INHERITED_VARIABLES: [&str; 2] = ["RUST_LOG", "RUST_MIN_STACK"];

pub(crate) struct TestFiles {
    /// The test's name, as libtest has it.
    pub(crate) name: String,
    /// The executable's name without Cargo's hash.
    pub(crate) target: String,
    /// The package's folder. Commands run there, and the other paths may be relative to it.
    pub(crate) root: PathBuf,
    /// Those of `env`.
    pub(crate) variables: BTreeMap<String, String>,
    folder: PathBuf,
    regressions: PathBuf,
    number: u32,
    /// The words for a shell that run only this test.
    command: String,
    _lock: platform::Lock,
}

impl TestFiles {
    /// Empties the folder, and writes the script. Reports and known failures call the test's
    /// executable `program`, or else by the name of its target.
    pub(crate) fn new(
        number: u32,
        variables: &BTreeMap<String, String>,
        program: Option<&str>,
    ) -> Result<Self, String> {
        if !platform::RUNS_QUORATE {
            return Err(format!(
                "this test needs Linux on x86-64, and cannot run on {} on {}\n\
                 run it on such a machine, or mark it as ignored here",
                env::consts::OS,
                env::consts::ARCH,
            ));
        }
        let executable = env::current_exe().map_err(|error| format!("no executable: {error}"))?;
        let (name, arguments) = find_test(&executable)?;
        let root = variable("CARGO_MANIFEST_DIR").unwrap_or_else(|| ".".to_owned());
        let root = fs::canonicalize(&root).map_err(|error| cannot_use(root.as_ref(), &error))?;
        let target = target_name(&executable);
        let own = Path::new(&target).join(folder_name(&name, number));
        let package = variable("CARGO_PKG_NAME").unwrap_or_default();
        let folder = target_folder(&executable).join("quorate").join(package).join(&own);
        let lock = claim(&folder).map_err(|error| cannot_use(&folder, &error))?;
        let link = link_as(program.unwrap_or(&target), &executable, &folder);
        let link = link.map_err(|error| cannot_use(&folder, &error))?;
        let words = [link.to_string_lossy().into_owned()].into_iter().chain(arguments);
        let files = TestFiles {
            name,
            target,
            folder: folder.strip_prefix(&root).unwrap_or(&folder).to_owned(),
            root,
            variables: variables.clone(),
            regressions: Path::new(REGRESSIONS_FOLDER).join(own),
            number,
            command: Vec::from_iter(words.map(|word| shell_word(&word))).join(" "),
            _lock: lock,
        };
        files.write_role_script()?;
        Ok(files)
    }

    /// The path of an entry of the folder, for a command line.
    pub(crate) fn path(&self, name: &str) -> String {
        self.folder.join(name).to_string_lossy().into_owned()
    }

    /// The script that takes a role's words. Stored runs name it and not the executable, whose name
    /// changes with the profile, the features and the compiler.
    pub(crate) fn role_script(&self) -> String {
        self.path("test")
    }

    pub(crate) fn write(&self, path: impl AsRef<Path>, text: &str) -> Result<(), String> {
        let path = self.root.join(path);
        let written = path.parent().map_or(Ok(()), fs::create_dir_all);
        written.and_then(|()| fs::write(&path, text)).map_err(|error| cannot_use(&path, &error))
    }

    pub(crate) fn read(&self, path: impl AsRef<Path>) -> Result<String, String> {
        let path = self.root.join(path);
        fs::read_to_string(&path).map_err(|error| cannot_use(&path, &error))
    }

    /// Leaves an empty folder of this name, and returns its path.
    pub(crate) fn empty_folder(&self, name: &str) -> Result<String, String> {
        let path = self.root.join(self.path(name));
        empty(&path).map_err(|error| cannot_use(&path, &error))?;
        Ok(self.path(name))
    }

    /// Returns the last line of the test's report. A failure to save must not hide that report.
    pub(crate) fn save_failure(&self, extension: &str, text: &str) -> String {
        let path = self.regressions.join(format!("{}.{extension}", checksum(text)));
        match self.write(&path, text) {
            Ok(()) => format!("saved as {}, which each later test tries first", path.display()),
            Err(error) => format!("the failure is not saved: {error}"),
        }
    }

    pub(crate) fn saved_failures(&self, extension: &str) -> Vec<PathBuf> {
        let entries = fs::read_dir(self.root.join(&self.regressions)).into_iter().flatten();
        let paths = entries.flatten().map(|entry| self.regressions.join(entry.file_name()));
        let mut paths =
            Vec::from_iter(paths.filter(|path| path.extension() == Some(extension.as_ref())));
        paths.sort();
        paths
    }

    /// Tells a user who waits how far the test has come.
    pub(crate) fn tell(&self, text: &str) {
        role::log(&format!("{}: {text}", self.name));
    }

    /// The user sees this even if the test passes.
    pub(crate) fn warn(&self, text: &str) {
        role::log(&format!("warning: {}: {text}", self.name));
    }

    /// Writes a script that behaves like the program `quorate`, and returns its path.
    pub(crate) fn write_engine_script(&self) -> Result<String, String> {
        let TestFiles { number, command, .. } = self;
        let body = format!(
            "export {ROLE_VARIABLE}='{number}\n{ENGINE_ROLE}'\n\
             for word; do set -- \"$@\" \"{ENGINE_ARGUMENT}$word\"; shift; done\n\
             exec {command} \"{ENGINE_ARGUMENT}$0\" \"$@\" 0>&1 >/dev/null\n"
        );
        self.write_script(&self.path("quorate"), &BTreeMap::new(), &body)?;
        Ok(self.path("quorate"))
    }

    /// libtest prints to standard output, so a client's answers go to descriptor 3.
    fn write_role_script(&self) -> Result<(), String> {
        let TestFiles { number, command, .. } = self;
        let body = format!(
            "IFS='\n'\n\
             export {ROLE_VARIABLE}=\"{number}\n$*\" CARGO_MANIFEST_DIR=\"$PWD\"\n\
             exec {command} 3>&1 >/dev/null\n"
        );
        self.write_script(&self.role_script(), &self.variables, &body)
    }

    fn write_script(
        &self,
        path: &str,
        variables: &BTreeMap<String, String>,
        body: &str,
    ) -> Result<(), String> {
        let mut script = "#!/bin/sh\n".to_owned();
        for (name, value) in inherited_variables().chain(variables.clone()) {
            if !is_shell_name(&name) {
                return Err(format!(
                    "`env` cannot set {name:?}; use letters, digits and _, and begin with no digit"
                ));
            }
            let _ = writeln!(script, "export {}", shell_word(&format!("{name}={value}")));
        }
        self.write(path, &(script + body))?;
        let path = self.root.join(path);
        platform::make_executable(&path).map_err(|error| cannot_use(&path, &error))
    }
}

fn inherited_variables() -> impl Iterator<Item = (String, String)> {
    let libraries =
        variable(library_path::VARIABLE).map(|it| library_path::without_idle_folders(&it));
    let all = INHERITED_VARIABLES.map(|name| (name, variable(name))).into_iter();
    all.chain([(library_path::VARIABLE, libraries)])
        .filter_map(|(name, value)| Some((name.to_owned(), value?)))
}

/// The name of the calling test, and the arguments with which its executable runs only that test.
fn find_test(executable: &Path) -> Result<(String, Vec<String>), String> {
    let name = thread::current().name().unwrap_or_default().to_owned();
    // libtest gives each test a thread of its name, so this is a program with a `main` of its own.
    if name == "main" {
        return Ok((name, env::args().skip(1).collect()));
    }
    let arguments = Vec::from_iter(LIBTEST_FLAGS.into_iter().chain([&*name]).map(str::to_owned));
    let listed = Command::new(executable).args(&arguments).arg("--list").output();
    let listed = listed.map_err(|error| cannot_use(executable, &error))?;
    if !String::from_utf8_lossy(&listed.stdout).contains(&format!("{name}: test"))
        || name.is_empty()
    {
        return Err("`run` was called on a thread that is not a test's\n\
                    call it from the function with #[test], and not from a thread that this starts"
            .to_owned());
    }
    Ok((name, arguments))
}

/// Reports and known failures call a program by the name with which it was started.
fn link_as(name: &str, executable: &Path, folder: &Path) -> io::Result<PathBuf> {
    let link = folder.join("bin").join(name);
    fs::create_dir(folder.join("bin"))?;
    platform::link(executable, &link)?;
    Ok(link)
}

fn target_name(executable: &Path) -> String {
    let name = executable.file_name().unwrap_or_default().to_string_lossy();
    name.rsplit_once('-').map_or(&*name, |(target, _)| target).to_owned()
}

fn folder_name(test: &str, number: u32) -> String {
    let name = test.replace("::", "-").replace(|it: char| !it.is_alphanumeric() && it != '-', "_");
    if number == 1 { name } else { format!("{name}.{number}") }
}

/// Cargo marks its `target` with this file.
fn target_folder(executable: &Path) -> &Path {
    let marked = executable.ancestors().find(|folder| folder.join("CACHEDIR.TAG").is_file());
    marked.or(executable.parent()).unwrap_or(executable)
}

/// Two builds of a test may run at the same time, and have the same folder.
fn claim(folder: &Path) -> io::Result<platform::Lock> {
    fs::create_dir_all(folder)?;
    let lock = platform::lock(folder)?;
    empty(folder)?;
    Ok(lock)
}

fn empty(folder: &Path) -> io::Result<()> {
    fs::create_dir_all(folder)?;
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        match entry.file_type()?.is_dir() {
            true => fs::remove_dir_all(entry.path())?,
            false => fs::remove_file(entry.path())?,
        }
    }
    Ok(())
}

fn cannot_use(path: &Path, error: &io::Error) -> String {
    format!("cannot use {}: {error}", path.display())
}

fn is_shell_name(name: &str) -> bool {
    name.starts_with(|it: char| !it.is_ascii_digit())
        && name.chars().all(|it| it.is_ascii_alphanumeric() || it == '_')
}

pub(crate) fn shell_word(word: &str) -> String {
    let is_plain = |it: char| it.is_ascii_alphanumeric() || "-_./=:,".contains(it);
    match !word.is_empty() && word.chars().all(is_plain) {
        true => word.to_owned(),
        false => format!("'{}'", word.replace('\'', r"'\''")),
    }
}

/// FNV-1a. Saved failures have it, and the standard library's hash may change with the compiler.
pub(crate) fn checksum(text: &str) -> String {
    const OFFSET_BASIS: u32 = 0x811c_9dc5;
    const PRIME: u32 = 0x0100_0193;
    let mix = |hash: u32, byte: u8| (hash ^ u32::from(byte)).wrapping_mul(PRIME);
    format!("{:08x}", text.bytes().fold(OFFSET_BASIS, mix))
}
