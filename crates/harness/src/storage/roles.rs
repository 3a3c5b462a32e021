//! The two programs of a sweep: one writes while a fault comes, and the other checks what is left.

use std::env;
use std::fs::{self, File, OpenOptions};
use std::io::Write as _;
use std::panic::{self, PanicHookInfo};
use std::path::Path;
use std::sync::{LazyLock, Mutex, PoisonError};
use std::time::Duration;

use super::case::{Case, Step};
use super::engine::Engine;
use super::kills::{self, SIGNAL_STATUS_BASE};
use super::progress::{Event, Expectation, Progress};
use super::writer::{Stop, WRONG_STATE, Writer, difference, short};
use crate::error::{Error, Result};
use crate::model::Model;
use crate::role;

pub(super) const WRITE_ROLE: &str = "write";
pub(super) const CHECK_ROLE: &str = "check";
/// The same, but it accepts any harm to a store that was never finished.
pub(super) const CHECK_CREATED_ROLE: &str = "check-created";
pub(super) const UNDISTURBED_ROLE: &str = "undisturbed";
/// With these a check begins to say how far the engine had come.
pub(super) const PROGRESS_WORDS: &str = "the engine has acknowledged";

/// A recovered engine gets so many operations, and is then opened once more. A torn record at the end
/// of a log often does no harm until others follow it.
const LATER_OPERATIONS: usize = 3;
/// With a line that begins so, a check gives its failure a name.
const NAME_PREFIX: &str = "quorate-failure: ";
/// A report shows the lines that begin so between the file operations.
const STEP_PREFIX: &str = "quorate-step: ";
/// What the writer prints at a panic.
const PANIC_LINE: &str = "panicked";
const MAX_PANIC_CHARS: usize = 600;
const SIGABRT: i32 = 6;

/// That of the engine under the faults.
static PROGRESS: Mutex<Progress> = Mutex::new(Progress { events: Vec::new(), violation: None });

/// What the engine was last asked to do. A panic itself would not tell.
static STEP: Mutex<String> = Mutex::new(String::new());

pub(super) struct Trial<'a, M: Model, E> {
    pub(super) open: &'a dyn Fn(&Path) -> Result<E>,
    pub(super) folder: &'a Path,
    pub(super) case: &'a Case,
    pub(super) steps: Vec<Step<M>>,
    pub(super) spares_creation: bool,
    /// Whether the check may itself be interrupted and run again, so that it must not write.
    pub(super) interrupts_recovery: bool,
}

impl<M: Model, E: Engine<M>> Trial<'_, M, E> {
    /// Writes and checks without any fault.
    pub(super) fn run_undisturbed(&self) -> Result {
        self.write()?;
        let progress = PROGRESS.lock().unwrap_or_else(PoisonError::into_inner).clone();
        // Files in another place would pass here, and then spoil every later run.
        let is_anything_promised =
            self.expectation(&progress).allowed().all(|it| *it != M::default());
        if is_anything_promised && is_empty(self.folder) {
            return Err("the engine has acknowledged changes that are not in its folder".into());
        }
        self.recover(&progress)
    }

    pub(super) fn write(&self) -> Result {
        explain_panics(report_panic);
        note_step("the engine is opened");
        let earlier = kills::progress_before_kill();
        let is_restarted = earlier.is_some();
        if !is_restarted {
            self.make_folder()?;
        }
        let progress = earlier.unwrap_or_default();
        let expectation = self.expectation(&progress);
        PROGRESS.lock().unwrap_or_else(PoisonError::into_inner).clone_from(&progress);
        if is_restarted {
            print_line(&format!("{STEP_PREFIX}the engine was killed, and is opened again"));
        }
        let engine =
            self.open(if is_restarted { "does not open after a kill" } else { "does not open" })?;
        print_line(&progress.to_string());
        let mut writer = Writer {
            open: &|| (self.open)(self.folder),
            progress: &PROGRESS,
            report: &|progress| print_line(&progress.to_string()),
            announce: &|step| {
                note_step(step);
                print_line(&format!("{STEP_PREFIX}{step}"));
            },
            expectation,
            first_error: None,
        };
        let stop = writer.write(engine, &self.steps, is_restarted);
        let progress = PROGRESS.lock().unwrap_or_else(PoisonError::into_inner).clone();
        match stop {
            Stop::BeforeKill(_engine) => kills::die(&progress),
            Stop::Ended => conclude(&progress, writer.first_error),
        }
    }

    pub(super) fn check(&self) -> Result {
        explain_panics(|_| {});
        let output = env::var("QUORATE_OUTPUT")?;
        let progress = Progress::last_in(&output);
        if progress.is_none() && self.spares_creation {
            return Ok(());
        } else if let Some((name, text)) = progress.as_ref().and_then(|it| it.violation.as_ref()) {
            return Err(named(name, text));
        }
        check_end(&output, progress.as_ref())?;
        // Otherwise any check would seem to notice the control that removes the folder.
        fs::create_dir_all(self.folder)?;
        self.recover(&progress.unwrap_or_default())
    }

    /// The folder is not the engine's, so no power loss may take it.
    fn make_folder(&self) -> Result {
        fs::create_dir_all(self.folder)?;
        Ok(File::open(self.folder.join(".."))?.sync_all()?)
    }

    fn expectation(&self, progress: &Progress) -> Expectation<M> {
        let operations = Vec::from_iter(self.steps.iter().map(|step| step.operation.clone()));
        progress.expectation(&M::default(), &operations)
    }

    fn recover(&self, progress: &Progress) -> Result {
        let how_far = describe(progress);
        note_step(&format!("{how_far}; it is opened again, and read"));
        let opened = match progress.is_created() {
            true => self.open_again("unexplained:does-not-open", "does not open again"),
            false => self.open_again(
                "unexplained:unfinished-creation",
                "does not open after a fault in its creation, which `spare_creation` allows",
            ),
        };
        let mut engine = match opened {
            Err(_) if self.spares_creation && !progress.is_created() => {
                return Ok(());
            }
            opened => opened?,
        };
        let when = format!("{how_far}; opened again");
        let state = read_allowed(&mut engine, &self.expectation(progress), &when)?;
        if self.interrupts_recovery {
            return Ok(());
        }
        self.go_on(engine, &state, progress.begun())
    }

    /// Gives a recovered engine the operations from this position on.
    fn go_on(&self, engine: E, state: &M, position: usize) -> Result {
        let later = self.case.0.iter().cycle().skip(position).take(LATER_OPERATIONS);
        let later = Case(later.cloned().collect()).steps_from(state.clone());
        let later = Vec::from_iter(later.into_iter().map(|step| step.operation));
        let when = format!("the engine has recovered, and then got {}", short(&later));
        note_step(&when);
        let progress = Mutex::default();
        let mut writer = Writer {
            open: &|| (self.open)(self.folder),
            progress: &progress,
            report: &|_| {},
            announce: &|_| {},
            expectation: Progress::default().expectation(state, &[]),
            first_error: None,
        };
        let steps = later.into_iter().map(|operation| Step {
            restart: None,
            may_overlap: false,
            lag: Duration::ZERO,
            operation,
        });
        writer.write(engine, &Vec::from_iter(steps), false);
        let Writer { expectation, first_error, .. } = writer;
        conclude(&progress.into_inner().unwrap_or_else(PoisonError::into_inner), first_error)
            .map_err(|error| {
                named("unexplained:broken-after-recovery", &format!("{when}\n{}", error.message))
            })?;
        let mut engine = self.open_again(
            "unexplained:broken-after-recovery",
            "has recovered once, but does not open after further operations",
        )?;
        read_allowed(&mut engine, &expectation, &format!("{when}; opened once more")).map(drop)
    }

    fn open(&self, otherwise: &str) -> Result<E> {
        (self.open)(self.folder)
            .map_err(|error| format!("the engine {otherwise}: {}", error.message).into())
    }

    fn open_again(&self, name: &str, otherwise: &str) -> Result<E> {
        self.open(otherwise).map_err(|error| named(name, &error.message))
    }
}

pub(super) fn is_empty(folder: &Path) -> bool {
    fs::read_dir(folder).is_ok_and(|mut entries| entries.next().is_none())
}

/// The lines of a check's output that are for people.
pub(super) fn without_names(output: &str) -> String {
    output.split_inclusive('\n').filter(|line| !line.starts_with(NAME_PREFIX)).collect()
}

fn named(name: &str, text: &str) -> Error {
    format!("{text}\n{NAME_PREFIX}{name}").into()
}

fn conclude(progress: &Progress, first_error: Option<Error>) -> Result {
    let violation = progress.violation.as_ref().map(|(_, text)| text.into());
    first_error.or(violation).map_or(Ok(()), Err)
}

/// The engine's own output goes to standard error, however much it is.
fn print_line(line: &str) {
    static OUTPUT: LazyLock<Option<File>> =
        LazyLock::new(|| OpenOptions::new().append(true).open("/dev/fd/3").ok());
    let _ = OUTPUT.as_ref().map(|mut output| output.write_all(format!("{line}\n").as_bytes()));
}

fn note_step(step: &str) {
    step.clone_into(&mut STEP.lock().unwrap_or_else(PoisonError::into_inner));
}

/// `report` sees each panic too.
fn explain_panics(report: fn(&PanicHookInfo<'_>)) {
    let print = panic::take_hook();
    panic::set_hook(Box::new(move |panic| {
        print(panic);
        report(panic);
        let step = STEP.lock().unwrap_or_else(PoisonError::into_inner);
        role::log(&named("unexplained:panic", &format!("before that panic: {step}")).message);
    }));
}

/// An engine may panic after an error of the disk. But an assertion says that something is impossible.
fn report_panic(panic: &PanicHookInfo<'_>) {
    print_line(PANIC_LINE);
    let formatted = panic.payload().downcast_ref::<String>().map(String::as_str);
    let message = formatted.or_else(|| panic.payload().downcast_ref::<&str>().copied());
    if message.is_some_and(|text| text.starts_with("assertion "))
        && let Ok(mut progress) = PROGRESS.try_lock()
    {
        // A longer line would not reach the check.
        let panic = String::from_iter(panic.to_string().chars().take(MAX_PANIC_CHARS));
        let text = format!("{}; then it has {panic}", describe(&progress));
        progress.violation.get_or_insert(("assertion".to_owned(), text));
        print_line(&progress.to_string());
    }
}

/// Fails if an error of the disk has made the writer hang or crash.
fn check_end(output: &str, progress: Option<&Progress>) -> Result {
    if !["io-error", "disk-full"].contains(&&*env::var("QUORATE_FAULT")?) {
        return Ok(());
    }
    let when = progress.map_or("the engine was being created".to_owned(), describe);
    let Ok(status) = env::var("QUORATE_STATUS")?.parse::<i32>() else {
        return Err(named("hang", &format!("{when}; then it hangs")));
    };
    match Some(status - SIGNAL_STATUS_BASE).filter(|signal| *signal > 0) {
        // A panic may abort the process.
        Some(SIGABRT) if output.lines().any(|line| line == PANIC_LINE) => Ok(()),
        Some(signal) => Err(named("signal", &format!("{when}; then it dies of signal {signal}"))),
        None => Ok(()),
    }
}

fn read_allowed<M: Model>(
    engine: &mut impl Engine<M>,
    expectation: &Expectation<M>,
    when: &str,
) -> Result<M> {
    let state = engine.contents().map_err(|error| {
        named("unexplained:unreadable", &format!("{when}, it cannot be read: {}", error.message))
    })?;
    let allowed = Vec::from_iter(expectation.allowed());
    if allowed.contains(&&state) {
        return Ok(state);
    }
    Err(named(
        WRONG_STATE,
        &format!("{when}, it holds a wrong state{}", difference(&state, allowed[0])),
    ))
}

/// `search` finds the last operation that has begun by these words.
fn describe(progress: &Progress) -> String {
    let durable = progress.numbers_of(Event::Durable).last().unwrap_or(0);
    let mut text = match durable {
        0 => format!("{PROGRESS_WORDS} nothing"),
        _ => format!("{PROGRESS_WORDS} operation {durable}"),
    };
    if progress.begun() > durable {
        text += &format!(", and begun operation {}", progress.begun());
    }
    let pending = Vec::from_iter(progress.numbers_of(Event::Pending).map(|it| it.to_string()));
    if !pending.is_empty() {
        text += &format!(", with {} under way in other threads", pending.join(", "));
    }
    let failed = Vec::from_iter(progress.numbers_of(Event::Failed).map(|it| it.to_string()));
    if !failed.is_empty() {
        text += &format!(", with an error for {}", failed.join(", "));
    }
    text
}
