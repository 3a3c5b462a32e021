//! The two programs of a sweep: one writes while a fault comes, and the other checks what is left.

use std::env;
use std::fmt::Debug;
use std::fs::{self, File};
use std::path::Path;

use super::case::excerpt;
use super::engine::Engine;
use super::progress::{Progress, advance};
use crate::error::{Error, Result};
use crate::model::Model;
use crate::role::log;

/// Each error doubles the number of states that the engine may be in, so a run ends after these.
const MAX_ERRORS: usize = 4;
/// A recovered engine gets so many operations, and is then opened once more. A torn record at the end
/// of a log often does no harm until others follow it.
const LATER_OPERATIONS: usize = 3;

pub(super) struct Trial<'a, M: Model, E> {
    pub(super) open: &'a dyn Fn(&Path) -> Result<E>,
    pub(super) folder: &'a Path,
    pub(super) operations: Vec<M::Operation>,
    pub(super) spares_creation: bool,
    /// Whether the check may itself be interrupted and run again, so that it must not write.
    pub(super) interrupts_recovery: bool,
}

impl<M: Model, E: Engine<M>> Trial<'_, M, E> {
    /// Writes and checks in one process, without any fault.
    pub(super) fn run_undisturbed(&self) -> Result {
        let engine = self.open("does not open in an empty folder")?;
        let progress = apply_without_errors(engine, &M::default(), &self.operations)?;
        let allowed = progress.allowed_states(&M::default(), &self.operations);
        // Files in another place would pass here, and then spoil every later run.
        if !allowed.contains(&M::default()) && is_empty(self.folder) {
            return Err("the engine has acknowledged changes that are not in its folder".into());
        }
        self.recover(&progress)
    }

    pub(super) fn write(&self) -> Result {
        log(&Progress::default().to_line());
        self.make_folder()?;
        let engine = self.open("does not open")?;
        let (_, first_error) = apply_all(engine, &M::default(), &self.operations, &|progress| {
            log(&progress.to_line());
        });
        first_error.map_or(Ok(()), Err)
    }

    pub(super) fn check(&self) -> Result {
        let progress = Progress::last_in(&env::var("QUORATE_OUTPUT")?).ok_or(
            "the engine has printed over 16 KiB within one operation, which hides how far it has come; \
             turn its log down",
        )?;
        match &progress.violation {
            Some(violation) => Err(violation.into()),
            None if !progress.is_open && self.spares_creation => Ok(()),
            None => {
                // Otherwise any check would seem to notice the control that removes the folder.
                fs::create_dir_all(self.folder)?;
                self.recover(&progress)
            }
        }
    }

    /// The folder is not the engine's, so no power loss may take it.
    fn make_folder(&self) -> Result {
        fs::create_dir_all(self.folder)?;
        Ok(File::open(self.folder.join(".."))?.sync_all()?)
    }

    fn recover(&self, progress: &Progress) -> Result {
        let mut engine = self.open(match progress.is_open {
            true => "does not open again",
            false => {
                "does not open after a fault in its first `open`, which `spare_creation` allows"
            }
        })?;
        let allowed = progress.allowed_states(&M::default(), &self.operations);
        let state = read_allowed(&mut engine, &allowed, &describe(progress))?;
        if self.interrupts_recovery {
            return Ok(());
        }
        let later = self.operations.iter().cycle().skip(progress.begun).take(LATER_OPERATIONS);
        let later = Vec::from_iter(later.cloned());
        let when = format!("the engine has recovered, and then got {}", short(&later));
        let progress = apply_without_errors(engine, &state, &later)
            .map_err(|error| format!("{when}\n{}", error.message))?;
        let mut engine =
            self.open("has recovered once, but does not open after further operations")?;
        let allowed = progress.allowed_states(&state, &later);
        read_allowed(&mut engine, &allowed, &format!("{when}; opened once more")).map(drop)
    }

    fn open(&self, otherwise: &str) -> Result<E> {
        (self.open)(self.folder)
            .map_err(|error| format!("the engine {otherwise}: {}", error.message).into())
    }
}

pub(super) fn is_empty(folder: &Path) -> bool {
    fs::read_dir(folder).is_ok_and(|mut entries| entries.next().is_none())
}

/// Applies the operations, and closes the engine. Returns how far it has come, and its first error.
fn apply_all<M: Model, E: Engine<M>>(
    mut engine: E,
    first: &M,
    operations: &[M::Operation],
    report: &dyn Fn(&Progress),
) -> (Progress, Option<Error>) {
    let mut progress = Progress { is_open: true, ..Progress::default() };
    let mut states = vec![first.clone()];
    let mut first_error = None;
    for (position, operation) in operations.iter().enumerate() {
        progress.begun = position + 1;
        report(&progress);
        let result = engine.apply(operation);
        let right = advance(&mut states, operation, result.is_err());
        match result {
            Ok(answer) if !right.contains(&answer) => {
                let lines = difference(&answer, &right[0]);
                progress.violation =
                    Some(format!("{} has a wrong answer{lines}", short(operation)));
            }
            Ok(_) if E::is_durable(operation) => progress.durable = position + 1,
            Ok(_) => {}
            Err(error) => {
                progress.failed.push(position);
                let text = format!("{} has failed: {}", short(operation), error.message);
                first_error.get_or_insert(Error::from(text));
            }
        }
        if progress.violation.is_some() || progress.failed.len() == MAX_ERRORS {
            break;
        }
    }
    report(&progress);
    (progress, first_error)
}

fn apply_without_errors<M: Model, E: Engine<M>>(
    engine: E,
    first: &M,
    operations: &[M::Operation],
) -> Result<Progress> {
    let (progress, first_error) = apply_all(engine, first, operations, &|_| {});
    first_error.or(progress.violation.as_ref().map(Error::from)).map_or(Ok(progress), Err)
}

fn read_allowed<M: Model>(engine: &mut impl Engine<M>, allowed: &[M], when: &str) -> Result<M> {
    let state = engine.contents();
    let state = state.map_err(|error| format!("{when}, it cannot be read: {}", error.message))?;
    if allowed.contains(&state) {
        return Ok(state);
    }
    Err(format!("{when}, it holds a wrong state{}", difference(&state, &allowed[0])).into())
}

fn describe(progress: &Progress) -> String {
    let mut text = match progress.durable {
        0 => "the engine has acknowledged nothing".to_owned(),
        durable => format!("the engine has acknowledged operation {durable}"),
    };
    if progress.begun > progress.durable {
        text += &format!(", and begun operation {}", progress.begun);
    }
    if !progress.failed.is_empty() {
        let numbers = Vec::from_iter(progress.failed.iter().map(|it| (it + 1).to_string()));
        text += &format!(", with an error for {}", numbers.join(", "));
    }
    text + "; opened again"
}

/// Two further lines, which show the values where they begin to differ.
fn difference(found: &impl Debug, expected: &impl Debug) -> String {
    let found = format!("{found:?}");
    let expected = format!("{expected:?}");
    let same = found.chars().zip(expected.chars()).take_while(|(one, other)| one == other).count();
    format!("\n  found     {}\n  expected  {}", excerpt(&found, same), excerpt(&expected, same))
}

fn short(value: &impl Debug) -> String {
    excerpt(&format!("{value:?}"), 0)
}
