//! [`Storage`], a thin layer over `quorate crash`.
//!
//! In the test's own process, `search` generates each `case`, and has quorate sweep it. On the simulated
//! machine, the `roles` write it and check what the engine recovers.

mod case;
mod engine;
mod fault_failure;
mod kills;
pub mod models;
mod progress;
mod roles;
mod search;
mod settings;
mod shrink;
mod undisturbed;
mod writer;

use std::fmt;
use std::marker::PhantomData;
use std::ops::RangeInclusive;
use std::path::{self, Path};

use self::case::{Case, Restart};
pub use self::engine::{Call, Engine};
use self::models::{AsLog, AsMap, Log, LogEngine, Map, MapEngine};
use self::roles::{CHECK_CREATED_ROLE, CHECK_ROLE, Trial, UNDISTURBED_ROLE, WRITE_ROLE};
use self::settings::Settings;
pub use self::settings::{FileSystem, StorageFault};
use crate::error::Result;
use crate::model::Model;
use crate::options::Options;
use crate::results::panic_if_failed;
use crate::role::{self, Duty};

const DEFAULT_CASES: u32 = 8;
/// An engine may write a large value in hundreds of pages, which are all alike.
const READY_MADE_SAMPLES: u32 = 8;
/// An engine flushes, rotates and compacts by itself only after so many operations.
const READY_MADE_LONG_CASE: RangeInclusive<usize> = 32..=64;

/// A test that a storage engine keeps what it has acknowledged, whenever it crashes.
///
/// For a map or a log, begin with [`Storage::map`] or [`Storage::log`], which need no model of yours.
///
/// A *case* is a list of generated operations. Between some of them the engine is closed or killed,
/// and opened again. The test tries each [fault](StorageFault) just before each call by which a case
/// changes or syncs a file, in a run of its own. It also lets reads fail. It then opens the engine
/// again, and requires that:
///
/// - it holds a state of the [`Model`]: with every acknowledged operation, and with one that was under
///   way or has failed either whole or not at all;
/// - it takes a few more operations, and still has them when it is opened once more.
///
/// Every answer has to be the model's too. After an error of the disk the engine may return errors or
/// panic, but what it still acknowledges has to last. It must not hang, die of a signal, or fail an
/// `assert!` that has the standard message.
///
/// Many cases first run without faults on your real machine, in a folder below `target`. What the
/// engine writes to any other place then stays there.
///
/// ```no_run
/// # use std::path::Path;
/// # struct Journal;
/// # impl Journal {
/// #     fn open(_: &Path) -> std::io::Result<Journal> { Ok(Journal) }
/// #     fn append(&mut self, _: u32) -> std::io::Result<()> { Ok(()) }
/// #     fn entries(&self) -> Vec<u32> { Vec::new() }
/// # }
/// use quorate_harness::proptest::prelude::*;
/// use quorate_harness::{Engine, Model, Result, Storage};
///
/// #[derive(Clone, Debug, Default, PartialEq)]
/// struct Entries(Vec<u32>);
///
/// impl Model for Entries {
///     type Operation = u32;
///     type Answer = ();
///
///     fn operations() -> impl Strategy<Value = u32> {
///         any::<u32>()
///     }
///
///     fn apply(&mut self, entry: &u32) {
///         self.0.push(*entry);
///     }
/// }
///
/// impl Engine<Entries> for Journal {
///     fn apply(&mut self, entry: &u32) -> Result {
///         Ok(self.append(*entry)?)
///     }
///
///     fn contents(&mut self) -> Result<Entries> {
///         Ok(Entries(self.entries()))
///     }
/// }
///
/// // This is the body of a `#[test]`.
/// Storage::new(|folder| Ok(Journal::open(folder)?)).run();
/// ```
///
/// Cases are short, so configure the engine to flush, compact and rotate its files after a few
/// operations. For async code, keep a runtime beside the engine, and call its `block_on`.
#[must_use = "nothing is tested until `run` is called"]
pub struct Storage<'a, M, E> {
    open: Open<'a, E>,
    settings: Settings,
    options: Options,
    model: PhantomData<M>,
}

type Open<'a, E> = Box<dyn Fn(&Path) -> Result<E> + 'a>;

impl<'a, E: MapEngine> Storage<'a, Map, AsMap<E>> {
    /// A test of a map: batches of puts and removals with values of up to a megabyte, scans, and the
    /// engine's own maintenance. `open` is as for [`Storage::new`].
    ///
    /// ```no_run
    /// # use std::path::Path;
    /// # struct Table;
    /// # impl Table {
    /// #     fn open(_: &Path) -> std::io::Result<Table> { Ok(Table) }
    /// #     fn write_batch(&mut self, _: Vec<Change>) -> std::io::Result<()> { Ok(()) }
    /// #     fn pairs(&self) -> Vec<(Vec<u8>, Vec<u8>)> { Vec::new() }
    /// # }
    /// use quorate_harness::models::Change;
    /// use quorate_harness::{MapEngine, Result, Storage};
    ///
    /// impl MapEngine for Table {
    ///     fn commit(&mut self, changes: Vec<Change>) -> Result {
    ///         Ok(self.write_batch(changes)?)
    ///     }
    ///
    ///     fn scan(&mut self) -> Result<Vec<(Vec<u8>, Vec<u8>)>> {
    ///         Ok(self.pairs())
    ///     }
    /// }
    ///
    /// Storage::map(|folder| Ok(Table::open(folder)?)).run();
    /// ```
    pub fn map(open: impl Fn(&Path) -> Result<E> + 'a) -> Self {
        Storage::new(move |folder| open(folder).map(AsMap)).ready_made()
    }
}

impl<'a, E: MapEngine> Storage<'a, Map<false>, AsMap<E>> {
    /// [`Storage::map`] for an engine that has no atomic batches. Each commit has one change.
    pub fn map_without_batches(open: impl Fn(&Path) -> Result<E> + 'a) -> Self {
        Storage::new(move |folder| open(folder).map(AsMap)).ready_made()
    }
}

impl<'a, E: LogEngine> Storage<'a, Log, AsLog<E>> {
    /// A test of a log: appends of up to a megabyte, reads, and the engine's own maintenance. `open` is
    /// as for [`Storage::new`].
    pub fn log(open: impl Fn(&Path) -> Result<E> + 'a) -> Self {
        Storage::new(move |folder| open(folder).map(AsLog)).ready_made()
    }
}

impl<'a, M: Model, E: Engine<M>> Storage<'a, M, E> {
    /// `open` creates the engine in an empty folder, or recovers it from the files there.
    pub fn new(open: impl Fn(&Path) -> Result<E> + 'a) -> Self {
        Storage {
            open: Box::new(open),
            settings: Settings::default(),
            options: Options::new(DEFAULT_CASES),
            model: PhantomData,
        }
    }

    fn ready_made(mut self) -> Self {
        self.settings.long_length = Some(READY_MADE_LONG_CASE);
        self.samples(READY_MADE_SAMPLES)
    }

    /// How many cases the test tries. The default is 8, and `QUORATE_RUNS` overrides it.
    pub fn cases(mut self, cases: u32) -> Self {
        self.options.count = cases;
        self
    }

    /// How many operations a case has. The default is `4..=16`. The time of a case grows at least in
    /// proportion, unless you set [`samples`](Storage::samples).
    pub fn operations(mut self, count: RangeInclusive<usize>) -> Self {
        self.settings.length = count;
        self.settings.long_length = None;
        self
    }

    /// The faults that your engine promises to survive. The default is all.
    pub fn faults(mut self, faults: impl IntoIterator<Item = StorageFault>) -> Self {
        self.settings.faults = faults.into_iter().collect();
        self
    }

    /// The file system whose rules a power loss follows. The default is ext4.
    pub fn file_system(mut self, file_system: FileSystem) -> Self {
        self.settings.file_system = file_system;
        self
    }

    /// Tries only so many repeats of the same call on similar files, instead of every one. That keeps
    /// long cases affordable. [`Storage::map`] and [`Storage::log`] have 8.
    pub fn samples(mut self, samples: u32) -> Self {
        self.settings.samples = samples;
        self
    }

    /// How many of the states that a power loss can leave are tried at each point. The default is 6.
    pub fn disk_states(mut self, states: u32) -> Self {
        self.settings.disk_states = states;
        self
    }

    /// Also interrupts the recovery from a kill or a power loss, with a second one. A recovered engine
    /// then gets no further operations.
    pub fn interrupt_recovery(mut self) -> Self {
        self.settings.interrupts_recovery = true;
        self
    }

    /// Accepts any harm from a fault that comes before the first `open` has returned, and a store that
    /// does not open after a fault in its first operation. Use it if your users are expected to delete
    /// a store that was never finished.
    pub fn spare_creation(mut self) -> Self {
        self.settings.spares_creation = true;
        self
    }

    /// Sets an environment variable for the engine.
    pub fn env(mut self, name: &str, value: impl Into<String>) -> Self {
        self.options.variables.insert(name.to_owned(), value.into());
        self
    }

    /// Fails the test unless some case reaches the [`reachable!`](crate::reachable) or the
    /// [`always!`](crate::always) with this message, or finds the [`sometimes!`](crate::sometimes) true.
    pub fn must_reach(mut self, message: &str) -> Self {
        self.options.must_reach.push(message.to_owned());
        self
    }

    /// Counts a failure instead of failing the test, so that it does not hide others. Each report has
    /// the name to give.
    pub fn known_failure(mut self, name: &str) -> Self {
        self.options.known_failures.push(name.to_owned());
        self
    }

    /// Tries the same cases each time. By default each test draws a new first seed. `QUORATE_SEED`
    /// overrides it.
    pub fn seed(mut self, seed: u64) -> Self {
        self.options.seed = Some(seed);
        self
    }

    /// Tries the saved cases, and then new ones. A case that fails is shrunk, for up to a
    /// minute, and saved.
    ///
    /// A saved case is tried at every point again, so it outlasts any change of the engine. Once the
    /// model's strategy gives other operations for it, its pass has a warning.
    ///
    /// # Panics
    /// With quorate's report and the operations, if a case fails. Also if the test cannot run, or if
    /// no case has left any data to lose.
    #[track_caller]
    pub fn run(self) {
        match role::duty() {
            Duty::Test { number } => {
                panic_if_failed(search::run::<M>(number, &self.settings, &self.options));
            }
            Duty::Role(words) => role::play(&self.options.must_reach, || self.play(&words)),
            Duty::Nothing => {}
        }
    }

    fn play(&self, words: &[String]) -> Result {
        let unknown = || format!("a storage test has no role {words:?}");
        let [role, folder, case] = words else { return Err(unknown().into()) };
        let case = &Case::parse(case).ok_or_else(unknown)?;
        let is_check = [CHECK_ROLE, CHECK_CREATED_ROLE].contains(&role.as_str());
        if !is_check && case.0.iter().any(|it| it.restart == Some(Restart::Kill)) {
            kills::enter_process_of_engine()?;
        }
        let trial = Trial::<M, E> {
            open: &*self.open,
            folder: &path::absolute(folder)?,
            case,
            steps: case.steps(),
            spares_creation: role == CHECK_CREATED_ROLE,
            interrupts_recovery: self.settings.interrupts_recovery,
        };
        match role.as_str() {
            WRITE_ROLE => trial.write(),
            _ if is_check => trial.check(),
            UNDISTURBED_ROLE => trial.run_undisturbed(),
            _ => Err(unknown().into()),
        }
    }
}

impl<M, E> fmt::Debug for Storage<'_, M, E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut fields = f.debug_struct("Storage");
        fields.field("settings", &self.settings).field("options", &self.options);
        fields.finish_non_exhaustive()
    }
}
