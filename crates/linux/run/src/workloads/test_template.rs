//! Antithesis' test templates: folders of commands whose names say when they run.

use std::io;
use std::path::Path;

use quorate_base::spelling::closest;
use quorate_engine::Stream;
use quorate_engine::campaign::MarkKind;

/// The prefix of a command's name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CommandKind {
    /// Runs alone, before the faults.
    First,
    ParallelDriver,
    /// Runs while no other driver does.
    SerialDriver,
    /// Runs once, as the only driver.
    SingletonDriver,
    /// Runs beside the drivers.
    Anytime,
    /// Runs after the faults, for which the other commands are killed.
    Eventually,
    /// Runs after the faults, once the other commands have ended.
    Finally,
}

use CommandKind::{
    Anytime, Eventually, Finally, First, ParallelDriver, SerialDriver, SingletonDriver,
};

const PREFIXES: [(&str, CommandKind); 7] = [
    ("first_", First),
    ("parallel_driver_", ParallelDriver),
    ("serial_driver_", SerialDriver),
    ("singleton_driver_", SingletonDriver),
    ("anytime_", Anytime),
    ("eventually_", Eventually),
    ("finally_", Finally),
];

impl CommandKind {
    pub(crate) fn of(path: &str) -> Option<CommandKind> {
        let name = path.rsplit('/').next()?;
        PREFIXES.iter().find(|(prefix, _)| name.starts_with(prefix)).map(|(_, kind)| *kind)
    }

    pub(crate) fn is_driver(self) -> bool {
        matches!(self, ParallelDriver | SerialDriver | SingletonDriver)
    }
}

/// The mark that a command reaches by succeeding.
pub(crate) fn success_mark(path: &str) -> String {
    let names = Vec::from_iter(path.rsplit('/').take(2));
    MarkKind::CommandSucceeded.key_of(&format!("{}/{}", names[names.len() - 1], names[0]))
}

/// Removes one of a run's commands, if [`Template::draw`] might have left it out as well.
pub(crate) fn leave_out(commands: &mut Vec<String>, path: &str) {
    let is_driver = |path: &str| CommandKind::of(path).is_some_and(CommandKind::is_driver);
    if is_driver(path) && commands.iter().any(|other| other != path && is_driver(other)) {
        commands.retain(|other| other != path);
    }
}

/// The paths of one template's commands, in the order of their names.
#[derive(Clone, Debug)]
pub(crate) struct Template(pub(crate) Vec<String>);

impl Template {
    /// Reads a template, or a folder of templates. `folder` is relative to `directory`, and so are
    /// the paths of the commands. The error is what is wrong, and its remedy.
    pub(crate) fn read_all(directory: &Path, folder: &str) -> Result<Vec<Template>, [String; 2]> {
        let folder = Some(folder.trim_end_matches('/')).filter(|it| !it.is_empty()).unwrap_or(".");
        let entries = |folder: &str| {
            entries(directory, folder).map_err(|error| {
                let remedy = "name a folder, from that of the cluster file on";
                [format!("cannot read the folder {folder}: {error}"), remedy.to_owned()]
            })
        };
        let (own, folders) = entries(folder)?;
        let mut templates = vec![Template(own)];
        if templates[0].0.is_empty() {
            let below = folders.iter().map(|folder| Ok(Template(entries(folder)?.0)));
            templates = below.collect::<Result<_, [String; 2]>>()?;
            templates.retain(|template| !template.0.is_empty());
        }
        let prefixes = PREFIXES.map(|(prefix, _)| prefix).join(", ");
        if templates.is_empty() {
            return Err([
                format!("{folder} has no command"),
                format!("begin their names with {prefixes}"),
            ]);
        }
        templates.iter().try_for_each(|template| template.check(directory)).map(|()| templates)
    }

    fn check(&self, directory: &Path) -> Result<(), [String; 2]> {
        if let Some(path) = self.0.iter().find(|path| CommandKind::of(path).is_none()) {
            let prefixes = PREFIXES.map(|(prefix, _)| prefix).join(", ");
            let remedy = format!("begin its name with {prefixes} or helper_");
            return Err([format!("{path} would never run"), remedy]);
        }
        if let Some(path) = self.0.iter().find(|path| !is_executable(&directory.join(path))) {
            let remedy = "run chmod +x on it, or begin its name with helper_";
            return Err([format!("{path} is not executable"), remedy.to_owned()]);
        }
        if self.of_kinds(&[ParallelDriver, SerialDriver, SingletonDriver, Anytime]).is_empty() {
            let remedy = "add a parallel_driver_, serial_driver_, singleton_driver_ or anytime_";
            return Err([
                format!("beside {} no command runs while faults are injected", self.0[0]),
                remedy.to_owned(),
            ]);
        }
        Ok(())
    }

    fn of_kinds(&self, kinds: &[CommandKind]) -> Vec<&String> {
        let is_meant = |path: &&String| CommandKind::of(path).is_some_and(|it| kinds.contains(&it));
        self.0.iter().filter(is_meant).collect()
    }

    /// The commands of one run. It leaves some of the drivers out, so that others get further.
    pub(crate) fn draw(&self, chance: &mut Stream) -> Vec<String> {
        let mut one_of = |kinds: &[CommandKind]| {
            let paths = self.of_kinds(kinds);
            (!paths.is_empty()).then(|| *chance.pick(&paths))
        };
        let (first, last) = (one_of(&[First]), one_of(&[Eventually, Finally]));
        let driver = one_of(&[ParallelDriver, SerialDriver, SingletonDriver]);
        let mut others = self.of_kinds(&[ParallelDriver, SerialDriver]);
        let is_singleton = driver.and_then(|it| CommandKind::of(it)) == Some(SingletonDriver);
        others.retain(|other| Some(*other) != driver && !is_singleton && chance.below(4) > 0);
        let all = first.into_iter().chain(driver).chain(others).chain(self.of_kinds(&[Anytime]));
        all.chain(last).cloned().collect()
    }
}

/// The commands and the folders in a folder.
fn entries(directory: &Path, folder: &str) -> io::Result<(Vec<String>, Vec<String>)> {
    let (mut commands, mut folders) = (Vec::new(), Vec::new());
    for entry in directory.join(folder).read_dir()? {
        let name = entry?.file_name().to_string_lossy().into_owned();
        let path = format!("{folder}/{name}");
        match directory.join(&path).is_dir() {
            _ if is_leftover(&name) => {}
            true if !name.starts_with("helper_") => folders.push(path),
            false if CommandKind::of(&path).is_some() => commands.push(path),
            // `Template::check` refuses it.
            false if is_misspelt(&name) && is_executable(&directory.join(&path)) => {
                commands.push(path)
            }
            _ => {}
        }
    }
    commands.sort();
    folders.sort();
    Ok((commands, folders))
}

/// Whether an editor, `patch`, a merge or a package manager has left a file or a folder behind.
/// Such a copy keeps the prefix and the permissions of its original.
pub(crate) fn is_leftover(name: &str) -> bool {
    const ENDINGS: [&str; 12] = [
        "bak",
        "backup",
        "old",
        "orig",
        "rej",
        "save",
        "swp",
        "swo",
        "tmp",
        "dpkg-old",
        "dpkg-dist",
        "rpmsave",
    ];
    // nano numbers its further copies, as in `a.save.1`.
    let ending = name.trim_end_matches(|it: char| it.is_ascii_digit() || it == '.');
    let ending = ending.rsplit_once('.').map(|(_, ending)| ending.to_ascii_lowercase());
    name.starts_with(['.', '#'])
        || name.ends_with('~')
        || ending.is_some_and(|ending| ENDINGS.contains(&ending.as_str()))
}

fn is_misspelt(name: &str) -> bool {
    let first_word =
        |name: &'_ str| name.split(['_', '-']).next().unwrap_or_default().to_lowercase();
    let known = PREFIXES.map(|(prefix, _)| first_word(prefix));
    closest(&first_word(name), known.iter().map(String::as_str)).is_some()
}

pub(crate) fn is_executable(path: &Path) -> bool {
    #[cfg(unix)]
    return path.metadata().is_ok_and(|it| std::os::unix::fs::MetadataExt::mode(&it) & 0o111 != 0);
    #[cfg(not(unix))]
    path.is_file()
}
