//! [`Cluster`], a thin layer over `quorate run`.
//!
//! The builder collects a cluster `file`, and a closure for each of its commands. In the test's own
//! process, `campaign` hands that file to quorate. On a simulated machine, one of the `roles` runs.

mod campaign;
mod executor;
mod file;
#[cfg(feature = "own-model")]
mod own_model;
mod roles;
mod saved_run;
mod size;

use std::collections::BTreeMap;
use std::fmt;
use std::marker::PhantomData;
use std::time::Duration;

use serde_json::{Value, json};

use self::campaign::SCRIPT;
use self::executor::Executor;
pub use self::executor::MainFuture;
use self::file::ClusterFile;
use self::roles::{Stage, Times};
pub use self::size::Size;
use crate::error::Result;
use crate::faults::{Fault, Kind, duration_text};
use crate::machine::Machine;
#[cfg(feature = "own-model")]
use crate::model::Model;
use crate::operations::{Answer, Consistency, Operation};
use crate::options::Options;
use crate::results::panic_if_failed;
use crate::role::{self, Duty};

const DEFAULT_RUNS: u32 = 50;

/// A distributed system whose nodes and clients are closures, each on a simulated machine.
///
/// In each run the nodes start, and count as ready once they listen. Then the clients work while
/// [faults](crate::faults) are injected. After those, the cluster has to recover. A run fails if:
///
/// - the clients get answers that no correct system could give;
/// - an [`always!`](crate::always) is false, a thread panics, or threads deadlock;
/// - a node ends by itself, except after an error of its disk;
/// - the clients get no answers after the faults, or the [`check`](Cluster::check) fails.
///
/// [`Cluster::new`] takes blocking closures, and [`Cluster::with_runtime`] async ones. Both have the
/// same methods. The [crate's page](crate) has an example, and says what closures may assume.
#[must_use = "nothing is tested until `run` is called"]
pub struct Cluster<'a, Style = Blocking> {
    file: ClusterFile,
    /// By the keys of their commands in the file.
    roles: BTreeMap<String, Role<'a>>,
    groups: Vec<String>,
    executor: Executor<'a>,
    times: Times,
    options: Options,
    style: PhantomData<Style>,
}

type Role<'a> = Box<dyn FnOnce(&Stage<'_>) -> Result + 'a>;

/// Marks a [`Cluster`] whose closures block.
#[derive(Debug)]
pub enum Blocking {}

/// Marks a [`Cluster`] whose closures are async.
#[derive(Debug)]
pub enum Async {}

/// # Blocking closures
impl<'a> Cluster<'a, Blocking> {
    /// A cluster without nodes, with the default faults.
    pub fn new() -> Self {
        Cluster::with_executor(Executor::Blocking)
    }

    /// Runs `node` on `count` machines, which are named `n0`, `n1` and so on. A range such as `3..=7`
    /// tries each of its [sizes](Size).
    ///
    /// The closure is the node's `main`. It starts anew after each crash, should keep its files in
    /// [`Machine::data`], and must not return. If your server runs in the background, wait for it.
    pub fn nodes(
        self,
        count: impl Size,
        node: impl FnOnce(&'static Machine) -> Result + 'a,
    ) -> Self {
        self.add_nodes("nodes", count, async move |machine| node(machine))
    }

    /// Like [`nodes`](Cluster::nodes), for a further kind of node. Those of the group `broker` are named
    /// `broker0`, `broker1` and so on, and [`Machine::group`] has their addresses.
    pub fn group(
        self,
        name: &str,
        count: impl Size,
        node: impl FnOnce(&'static Machine) -> Result + 'a,
    ) -> Self {
        self.add_group(name, count, async move |machine| node(machine))
    }

    /// Adds `count` clients that carry out quorate's [operations](crate::operations), whose answers it
    /// checks.
    ///
    /// `connect` runs at a client's start, and returns the closure that gets each operation. What lasts
    /// between operations, such as a connection, belongs to that one. It has to reconnect after an
    /// error, since every client has to succeed again once the faults are over. A client that takes
    /// longer than its [`timeout`](Cluster::timeout) is started anew, and one that panics fails the run.
    ///
    /// A cluster has one kind of clients, so this replaces a [`workload`](Cluster::workload).
    pub fn clients<O, C>(
        self,
        count: usize,
        connect: impl FnOnce(&'static Machine) -> C + 'a,
    ) -> Self
    where
        O: Operation,
        C: FnMut(O) -> Result<Answer>,
    {
        self.add_clients(count, move |machine| {
            let mut perform = connect(machine);
            async move |operation: O| perform(operation)
        })
    }

    /// Like [`clients`](Cluster::clients), with the operations of your own [`Model`]. Their answers have
    /// to be linearizable: right in some order that keeps each operation between its call and its
    /// return. It needs the feature `own-model`.
    ///
    /// The state, the operations and the answers have to implement [`Ord`]. These clients are threads of
    /// one machine, so no partition comes between them.
    ///
    /// ```no_run
    /// # use quorate_harness::{Cluster, Model, Result, proptest::prelude::*};
    /// # fn take_ticket(_: std::net::IpAddr) -> Result<u64> { Ok(1) }
    /// #[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
    /// struct Tickets(u64);
    ///
    /// impl Model for Tickets {
    ///     type Operation = ();
    ///     type Answer = u64;
    ///
    ///     fn operations() -> impl Strategy<Value = ()> {
    ///         Just(())
    ///     }
    ///
    ///     fn apply(&mut self, (): &()) -> u64 {
    ///         self.0 += 1;
    ///         self.0
    ///     }
    /// }
    ///
    /// let cluster = Cluster::new()
    ///     .clients_of::<Tickets, _>(3, |client| move |()| take_ticket(client.random_node()));
    /// ```
    #[cfg(feature = "own-model")]
    pub fn clients_of<M, C>(
        self,
        count: usize,
        connect: impl Fn(&'static Machine) -> C + Sync + 'a,
    ) -> Self
    where
        M: Model<Operation: Ord + Send, Answer: Ord + Send> + Ord,
        C: FnMut(M::Operation) -> Result<M::Answer>,
    {
        self.add_clients_of::<M, _>(count, move |machine| {
            let mut perform = connect(machine);
            async move |operation: M::Operation| perform(operation)
        })
    }

    /// Adds `count` clients that do what you like, and are judged by your assertions.
    ///
    /// Each calls `step` again and again while faults are injected, and may get errors then. After the
    /// faults it goes on until a call succeeds. Give your requests timeouts, or a call may never return.
    /// Use [`Machine::draw`] to choose what a step does.
    pub fn workload(
        self,
        count: usize,
        mut step: impl FnMut(&'static Machine) -> Result + 'a,
    ) -> Self {
        self.add_workload(count, async move |machine| step(machine))
    }

    /// Runs `setup` once on the first node's machine, in a process of its own, when the nodes are ready
    /// and before the clients start. Use it to form the cluster, or to create a table.
    pub fn setup(self, setup: impl FnOnce(&'static Machine) -> Result + 'a) -> Self {
        self.add_setup(async move |machine| setup(machine))
    }

    /// Runs `check` at the end of each run on the first node's machine, in a process of its own.
    ///
    /// Use it for what has to become true after the faults, such as that all replicas agree. After an
    /// error it is called again, for half of the [`recovery_timeout`](Cluster::recovery_timeout), and its
    /// last error then fails the run. A panic or a false [`always!`](crate::always) does so at once.
    pub fn check(self, mut check: impl FnMut(&'static Machine) -> Result + 'a) -> Self {
        self.add_check(async move |machine| check(machine))
    }
}

impl Default for Cluster<'_, Blocking> {
    fn default() -> Self {
        Cluster::new()
    }
}

/// # Async closures
impl<'a> Cluster<'a, Async> {
    /// A cluster whose closures are async. On each machine, `block_on` has to run a future to its end,
    /// on any runtime. The futures need not be `Send`.
    ///
    /// ```no_run
    /// # use quorate_harness::{Cluster, Result, operations::Set};
    /// # use std::net::IpAddr;
    /// # async fn serve(_: tokio::net::TcpListener) -> Result { Ok(()) }
    /// # async fn add(_: IpAddr, _: i64) -> Result { Ok(()) }
    /// # async fn read(_: IpAddr) -> Result<Vec<i64>> { Ok(Vec::new()) }
    /// use tokio::net::TcpListener;
    /// use tokio::runtime::Builder;
    ///
    /// Cluster::with_runtime(|main| {
    ///     Builder::new_current_thread().enable_all().build().unwrap().block_on(main)
    /// })
    /// .nodes(3, async |node| serve(TcpListener::bind((node.address(), 7000)).await?).await)
    /// .clients(3, |client| async move |operation| match operation {
    ///     Set::Add { element, reply } => reply.ok(add(client.random_node(), element).await?),
    ///     Set::Read { reply } => reply.ok(read(client.random_node()).await?),
    /// })
    /// .run();
    /// ```
    pub fn with_runtime(block_on: impl Fn(MainFuture<'_>) + Sync + 'a) -> Self {
        Cluster::with_executor(Executor::Runtime(Box::new(block_on)))
    }

    /// Runs `node` on `count` machines, like [the blocking method](#method.nodes). If your server runs
    /// in other tasks, end with `std::future::pending().await`.
    pub fn nodes(
        self,
        count: impl Size,
        node: impl AsyncFnOnce(&'static Machine) -> Result + 'a,
    ) -> Self {
        self.add_nodes("nodes", count, node)
    }

    /// Adds a further kind of node, like [the blocking method](#method.group).
    pub fn group(
        self,
        name: &str,
        count: impl Size,
        node: impl AsyncFnOnce(&'static Machine) -> Result + 'a,
    ) -> Self {
        self.add_group(name, count, node)
    }

    /// Adds clients that carry out quorate's operations, like [the blocking method](#method.clients).
    /// `connect` runs within the runtime, and the tasks that it spawns go on between the operations.
    pub fn clients<O, C>(
        self,
        count: usize,
        connect: impl FnOnce(&'static Machine) -> C + 'a,
    ) -> Self
    where
        O: Operation,
        C: AsyncFnMut(O) -> Result<Answer>,
    {
        self.add_clients(count, connect)
    }

    /// Adds clients of your own model, like [the blocking method](#method.clients_of). Each has a thread
    /// and a runtime of its own.
    #[cfg(feature = "own-model")]
    pub fn clients_of<M, C>(
        self,
        count: usize,
        connect: impl Fn(&'static Machine) -> C + Sync + 'a,
    ) -> Self
    where
        M: Model<Operation: Ord + Send, Answer: Ord + Send> + Ord,
        C: AsyncFnMut(M::Operation) -> Result<M::Answer>,
    {
        self.add_clients_of::<M, C>(count, connect)
    }

    /// Adds clients that repeat a step, like [the blocking method](#method.workload).
    pub fn workload(
        self,
        count: usize,
        step: impl AsyncFnMut(&'static Machine) -> Result + 'a,
    ) -> Self {
        self.add_workload(count, step)
    }

    /// Runs `setup` before the clients start, like [the blocking method](#method.setup).
    pub fn setup(self, setup: impl AsyncFnOnce(&'static Machine) -> Result + 'a) -> Self {
        self.add_setup(setup)
    }

    /// Runs `check` at the end of each run, like [the blocking method](#method.check).
    pub fn check(self, check: impl AsyncFnMut(&'static Machine) -> Result + 'a) -> Self {
        self.add_check(check)
    }
}

/// # Faults, settings and the search
///
/// All durations are simulated time.
impl<Style> Cluster<'_, Style> {
    /// Leaves out kinds of faults that your system does not promise to survive. One that keeps its data
    /// in memory needs `[Kind::Crash, Kind::PowerLoss, Kind::Restart]`.
    pub fn without(mut self, kinds: impl IntoIterator<Item = Kind>) -> Self {
        kinds.into_iter().for_each(|kind| self.file.push("leave_out", kind.name()));
        self
    }

    /// Lists a [fault](crate::faults). **The first one replaces the whole default mixture.**
    ///
    /// A kind is listed once, so a second call for it changes the fields of the first. Only
    /// [`Triggered`](crate::faults::Triggered) faults add up.
    pub fn fault(mut self, fault: impl Into<Fault>) -> Self {
        let Fault { kind, fields } = fault.into();
        match kind {
            Some(kind) => self.file.set(&format!("faults.{}", kind.name()), json!(fields)),
            None => self.file.push("triggered", json!(fields)),
        }
        self
    }

    /// Turns the default mixture off. The timing of packets and threads still varies.
    ///
    /// If you add no other fault, a step of a workload must not return an error once one has succeeded.
    pub fn no_faults(self) -> Self {
        self.setting("faults", json!({}))
    }

    /// How long your system waits before it takes a node for dead, such as its election timeout. The
    /// default faults last up to a dozen units. The default is 500 ms.
    pub fn time_unit(self, unit: Duration) -> Self {
        self.setting("time_unit", duration_text(unit))
    }

    /// How long each run injects faults. The default is 10 s, and 20 to 50 times the
    /// [`time_unit`](Cluster::time_unit) suits most systems.
    pub fn length(self, length: Duration) -> Self {
        self.setting("length", duration_text(length))
    }

    /// How long the cluster may take to work again after the faults. The default is 60 s.
    pub fn recovery_timeout(mut self, timeout: Duration) -> Self {
        self.times.recovery_timeout = timeout;
        self.setting("recovery_timeout", duration_text(timeout))
    }

    /// How long a client may take for an operation, before its outcome counts as unknown. The default
    /// is 3 s.
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.times.timeout = timeout;
        self.setting("clients.timeout", duration_text(timeout))
    }

    /// The longest pause between two operations of a client. Lower it for more load, or raise it for
    /// cheaper runs. The default is up to 100 ms.
    pub fn think(mut self, think: Duration) -> Self {
        self.times.think = think;
        self.setting("clients.think", duration_text(think))
    }

    /// The isolation level that [`Transaction`](crate::operations::Transaction)s are held to.
    pub fn consistency(self, level: Consistency) -> Self {
        self.setting("clients.consistency", level.name())
    }

    /// Sets any field of the cluster file, by its dotted key. The manual's `reference/cluster-file.md`
    /// has them all. A later call replaces what an earlier one has set, and an unknown key or a wrong
    /// value fails the test. Use the methods for [`think`](Cluster::think), [`timeout`](Cluster::timeout)
    /// and [`recovery_timeout`](Cluster::recovery_timeout), since your closures' loops follow only those.
    ///
    /// ```
    /// # use quorate_harness::{Cluster, json};
    /// let cluster = Cluster::new()
    ///     .setting("nodes.processors", 4)
    ///     .setting("nodes.ready", "has joined the cluster")
    ///     .setting("network", json!({ "base": "20ms..80ms", "loss": "1%" }));
    /// ```
    pub fn setting(mut self, key: &str, value: impl Into<Value>) -> Self {
        self.file.set(key, value);
        self
    }

    /// Sets an environment variable on all machines.
    pub fn env(mut self, name: &str, value: impl Into<String>) -> Self {
        self.options.variables.insert(name.to_owned(), value.into());
        self
    }

    /// Fails the test unless some run reaches the [`reachable!`](crate::reachable) or the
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

    /// How many runs the test makes, at least 2. The default is 50, and `QUORATE_RUNS` overrides it.
    pub fn runs(mut self, runs: u32) -> Self {
        self.options.count = runs;
        self
    }

    /// Makes the same runs each time, for as long as the test's executable stays the same. By default
    /// each test draws a new first seed. `QUORATE_SEED` overrides it.
    pub fn seed(mut self, seed: u64) -> Self {
        self.options.seed = Some(seed);
        self
    }

    /// Tries the saved failures, and then searches for a new one.
    ///
    /// A rebuilt program has other timing, so a saved run may miss a bug that is still there. It is
    /// then also tried with the same faults at other times, for a few seconds. A saved failure is
    /// skipped, with a warning, once the test has other nodes, faults or settings.
    ///
    /// # Panics
    /// With quorate's report, if a run fails. Also if the test cannot run, or has shown too little.
    #[track_caller]
    pub fn run(self) {
        match role::duty() {
            Duty::Test { number } => panic_if_failed(self.test(number)),
            Duty::Role(words) => self.play(&words),
            Duty::Nothing => {}
        }
    }
}

impl<'a, Style> Cluster<'a, Style> {
    fn with_executor(executor: Executor<'a>) -> Self {
        Cluster {
            file: ClusterFile::default(),
            roles: BTreeMap::new(),
            groups: Vec::new(),
            executor,
            times: Times::default(),
            options: Options::new(DEFAULT_RUNS),
            style: PhantomData,
        }
    }

    fn add_role(mut self, key: &str, role: impl FnOnce(&Stage<'_>) -> Result + 'a) -> Self {
        self.roles.insert(key.to_owned(), Box::new(role));
        self
    }

    fn add_nodes(
        mut self,
        table: &str,
        count: impl Size,
        node: impl AsyncFnOnce(&'static Machine) -> Result + 'a,
    ) -> Self {
        self.file.set_sizes(&format!("{table}.count"), count.range());
        self.add_role(&format!("{table}.command"), |stage| {
            stage.executor.block_on(roles::serve(stage.machine, node))
        })
    }

    fn add_group(
        mut self,
        name: &str,
        count: impl Size,
        node: impl AsyncFnOnce(&'static Machine) -> Result + 'a,
    ) -> Self {
        self.groups.push(name.to_owned());
        self.add_nodes(&format!("group.{name}"), count, node)
    }

    fn add_clients<O: Operation, C: AsyncFnMut(O) -> Result<Answer>>(
        self,
        count: usize,
        connect: impl FnOnce(&'static Machine) -> C + 'a,
    ) -> Self {
        self.replace_clients(count, |stage| {
            roles::fail_on_panic();
            let answer = async { roles::answer_operations(stage, connect(stage.machine)).await };
            stage.executor.block_on(answer)
        })
        .setting("clients", O::fields())
    }

    #[cfg(feature = "own-model")]
    fn add_clients_of<M, C>(
        self,
        count: usize,
        connect: impl Fn(&'static Machine) -> C + Sync + 'a,
    ) -> Self
    where
        M: Model<Operation: Ord + Send, Answer: Ord + Send> + Ord,
        C: AsyncFnMut(M::Operation) -> Result<M::Answer>,
    {
        // They share one machine. With none, quorate refuses the file, as for other clients.
        self.replace_clients(count.min(1), move |stage| {
            own_model::run_clients::<M, C>(stage, count, connect)
        })
    }

    fn add_workload(
        self,
        count: usize,
        step: impl AsyncFnMut(&'static Machine) -> Result + 'a,
    ) -> Self {
        self.replace_clients(count, |stage| {
            stage.executor.block_on(roles::repeat_step(stage, step))
        })
    }

    fn replace_clients(
        mut self,
        count: usize,
        role: impl FnOnce(&Stage<'_>) -> Result + 'a,
    ) -> Self {
        for key in ["clients.model", "clients.operations", "clients.workload"] {
            self.file.remove(key);
        }
        self.setting("clients.count", count).add_role("clients.command", role)
    }

    fn add_setup(self, setup: impl AsyncFnOnce(&'static Machine) -> Result + 'a) -> Self {
        self.add_role("setup", |stage| {
            stage.executor.block_on(async { setup(stage.machine).await })
        })
    }

    fn add_check(self, check: impl AsyncFnMut(&'static Machine) -> Result + 'a) -> Self {
        self.add_role("check", |stage| {
            stage.executor.block_on(roles::check_eventually(stage, check))
        })
    }

    fn test(mut self, number: u32) -> Result<(), String> {
        if let Some(name) = self.groups.iter().find(|name| !file::is_bare_key(name)) {
            return Err(format!("a group cannot be named {name:?}; use letters and digits"));
        }
        let placeholders = Machine::placeholders(&self.groups);
        for key in self.roles.keys() {
            self.file.set(key, format!("exec {SCRIPT} {key} {placeholders}"));
        }
        if !self.file.has_nodes() {
            return Err("the cluster has no nodes; call `nodes` before `run`".to_owned());
        }
        // quorate would pass a lone command that exits with 0, as this test does if it never gets to
        // `run` on a simulated machine. A setup, even an empty one, makes it wait for a server.
        if self.roles.len() == 1 {
            self.file.set_default("setup", ":");
        }
        campaign::run(number, &self.file, &self.options)
    }

    fn play(mut self, words: &[String]) -> ! {
        role::play(&self.options.must_reach, || {
            let unknown = || format!("the test has no role {words:?} on a simulated machine");
            let (key, machine) = words.split_first().ok_or_else(unknown)?;
            let role = self.roles.remove(key).ok_or_else(unknown)?;
            let machine = Machine::of_words(machine).ok_or_else(unknown)?.leak();
            let has_faults = self.file.has_faults();
            role(&Stage { machine, executor: &self.executor, times: self.times, has_faults })
        })
    }
}

impl<Style> fmt::Debug for Cluster<'_, Style> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut fields = f.debug_struct("Cluster");
        fields.field("file", &self.file).field("options", &self.options).finish_non_exhaustive()
    }
}
