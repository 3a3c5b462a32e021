//! A cluster as a subject of the engine's campaigns.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use quorate_base::Error;
use quorate_base::user_text::printable;
use quorate_engine::campaign::subject::{
    Describe, Guide, RunFor, Schedule, Shrink, Store, Subject,
};
use quorate_engine::campaign::{
    Aim, BranchPoint, Counted, Coverage, Expected, Fork, Limits, LineHits, Outcome, PointClass,
    PointName, Program, RunName, RunRequest, ShrinkLimits, Shrinker, Size, SourceCoverage, repro,
};
use quorate_engine::trace::{Kind, TraceEvent};
use quorate_engine::{DigestHasher, Nanos, NodeId, ScheduledFault, Seed, WorldTime};
use quorate_linux::host_files::HostFiles;

use crate::cluster::Exploration;
use crate::failures::known_failures::names_of_command;
use crate::plan::result_files::{DIAGNOSIS_FILE, REPORT_FILE};
use crate::plan::run_mode::RunMode;
use crate::plan::{FaultTrigger, Version, file_pattern, output_pattern};
use crate::reruns::ext4_reruns;
use crate::reruns::recording::Recording;
use crate::simulation::{self, Run, coverage_of, drop_checkpoints};
use crate::workloads::maelstrom::HISTORY_FILE;
use crate::workloads::test_template::success_mark;
use crate::{Choice, Cluster, Plan, secret_files};

const OUTPUT_FILE: &str = "output.log";
const MAX_LISTED_STALLS: usize = 12;

impl Subject for Cluster {
    type Schedule = Plan;

    const TESTS_HOST_PROGRAMS: bool = true;

    fn name(&self) -> &str {
        &self.name
    }

    fn schedule(&self, seed: Seed) -> Plan {
        self.with_rollouts(self.plan(seed), None)
    }

    fn digest(&self) -> String {
        let mut hasher = DigestHasher::default();
        std::hash::Hasher::write(&mut hasher, self.text.as_bytes());
        for name in BTreeSet::from_iter(&self.description.known_failures) {
            std::hash::Hasher::write(&mut hasher, format!("\n{name:?}").as_bytes());
        }
        // The text names images and other files, whose contents may have changed.
        let clients = &self.description.clients;
        let nodes =
            self.description.groups.iter().flat_map(|group| group.containers_of_all_versions());
        let of_nodes = nodes.map(|node| (&node.image, &node.container, node.service.as_ref()));
        let of_clients = clients.container.iter().map(|it| (&clients.found_image, it, None));
        for (image, container, service) in of_nodes.chain(of_clients) {
            let parts = (image.as_ref().map(|image| &image.digest), container, service);
            std::hash::Hasher::write(&mut hasher, &serde_json::to_vec(&parts).unwrap_or_default());
        }
        format!("{:016x}", std::hash::Hasher::finish(&hasher))
    }

    fn must_reach(&self) -> Vec<String> {
        let templates = self.description.clients.kind.templates();
        let is_known = |name: &str| self.description.known_failures.iter().any(|it| it == name);
        let commands = templates.iter().flat_map(|it| &it.0);
        let required = commands.filter(|path| !names_of_command(path).any(is_known));
        required.map(|path| success_mark(path)).collect()
    }

    fn limits(&self) -> Limits {
        let mut limits = Limits::default();
        // The watchdog and the budget of steps end a run long before.
        limits.hang_after = Duration::from_secs(3600);
        // With one in twenty, repeating took a tenth of a campaign.
        limits.twice_in = 100;
        limits.shrink = ShrinkLimits { reruns: 150, steps: 1_500_000, time: None };
        if self.planner.exploration() == Exploration::Finite {
            limits.extend_from = u64::MAX;
        }
        limits
    }

    fn guide(&self) -> Option<&dyn Guide<Plan>> {
        matches!(self.planner.exploration(), Exploration::Guided | Exploration::GuidedFromAnyStart)
            .then_some(self)
    }
}

impl Guide<Plan> for Cluster {
    fn fork(&self, parent: &Plan, fork: &Fork, seed: Seed) -> Option<Plan> {
        let forked = self.planner.fork(self, parent, fork, seed);
        let plan = forked.or_else(|| self.early_run_with_own_start(fork, seed))?;
        Some(self.with_rollouts(plan, Some(fork)))
    }

    fn faults_at(&self, point: &PointName) -> Vec<String> {
        let allowed = match point.class {
            PointClass::Start => self.description.faults_at_start(point),
            _ => self.description.faults_at(point),
        };
        allowed.iter().map(|it| it.fault.name().to_owned()).collect()
    }

    fn rank_of(&self, aim: &Aim) -> u32 {
        self.description.rank_of_request(aim).unwrap_or(0)
    }

    fn aim(&self, parent: &Plan, fork: &Fork, aim: &Aim, seed: Seed) -> Option<Plan> {
        let plan = match aim.point.class {
            PointClass::Start => self.interrupted_start(parent, aim, seed),
            _ => self.aimed_plan(parent, fork, aim, seed),
        };
        Some(self.with_rollouts(plan?, Some(fork)))
    }

    fn shares_any_start(&self) -> bool {
        self.planner.exploration() == Exploration::GuidedFromAnyStart
    }

    fn is_new_start(&self, plan: &Plan) -> Option<bool> {
        self.shares_any_start().then_some(plan.branches.is_empty())
    }

    fn source_coverage(&self, hits: &LineHits) -> SourceCoverage {
        simulation::source_coverage(&self.project.directory, hits)
    }

    fn coverage(&self, program: &str, is_reached: &dyn Fn(u64) -> bool) -> Option<Coverage> {
        coverage_of(program.as_ref(), is_reached)
    }
}

impl Schedule for Plan {
    fn run(self: &Arc<Self>, purpose: RunFor<'_, Plan>) -> Result<Outcome, Error> {
        let mode = match purpose {
            RunFor::QuickVerdict if self.front_end.is_sweep() => RunMode::InSweep,
            RunFor::QuickVerdict | RunFor::Shrinking { .. } => {
                RunMode::FromCheckpoint { common: None }
            }
            RunFor::Search { common } => {
                let mut run =
                    self.simulate(RunMode::FromCheckpoint { common: Some(Arc::clone(common)) })?;
                self.front_end.follow_up(self, &mut run);
                return Ok(run.outcome);
            }
            RunFor::Report { twins } => {
                // Each checkpoint has a copy of the trace. So the likeliest twin gets one, and the
                // others share one.
                let times = twins.iter().map(|twin| self.parts_from(twin));
                let checkpoint_times = times.clone().take(1).chain(times.min()).collect();
                RunMode::Traced { checkpoint_times }
            }
            // It has no recording: a run from a checkpoint does not know which files its past has read.
            RunFor::Comparison => {
                self.check()?;
                let mode = RunMode::Traced { checkpoint_times: BTreeSet::new() };
                return Ok(self.simulate_with_output(mode)?.outcome);
            }
            RunFor::Unconfirmed => RunMode::Unconfirmed,
            RunFor::PostMortem => RunMode::UntilError,
            _ => RunMode::FromStart { is_traced: purpose.options().trace, until: None },
        };
        Ok(self.simulate(mode)?.outcome)
    }

    fn shares_checkpoints(&self) -> bool {
        self.front_end.is_sweep()
    }

    fn abridged(&self) -> Option<Plan> {
        self.with_short_settling()
    }

    fn delegate(
        self: &Arc<Self>,
        request: &RunRequest,
        jobs: usize,
    ) -> Option<Result<Counted, Error>> {
        simulation::run_in_job_process(self, request, jobs)
    }

    fn checkpoints(&self) -> Vec<(Seed, BranchPoint)> {
        simulation::checkpoints_of(self.origin.scenario.clone())
    }

    fn distrust_residents() {
        simulation::distrust_residents();
    }

    fn drop_checkpoints() {
        drop_checkpoints();
        simulation::end_job_process();
    }
}

impl Store for Plan {
    const SUBJECT: &'static str = "run";
    const NAMED_FILES: &'static [(&'static str, &'static str)] = &[("output", OUTPUT_FILE)];
    const OTHER_FILES: &'static [&'static str] =
        &[HISTORY_FILE, DIAGNOSIS_FILE, REPORT_FILE, ext4_reruns::FOLDER];

    fn origin(&self) -> (&str, Seed) {
        (&self.origin.scenario, self.origin.seed)
    }

    fn run_name(&self) -> RunName {
        self.origin.name.unwrap_or(RunName::Seed(self.origin.seed))
    }

    fn with_run_name(mut self, name: RunName) -> Plan {
        self.origin.name = Some(name).filter(|name| *name != RunName::Seed(self.origin.seed));
        self
    }

    fn to_text(&self, expected: &Expected) -> String {
        repro::encode(self, expected)
    }

    fn saved_in(&self, folder: &Path) -> Cow<'_, Plan> {
        let mut plan = self.relative_to(folder);
        // Only the jobs of a campaign need them.
        plan.criteria.allowed_request_faults.clear();
        Cow::Owned(plan)
    }

    fn read_from(self, file: &Path) -> Plan {
        self.located(file)
    }

    fn read_secrets(repro: &Path, text: &str, files: &BTreeMap<String, String>) {
        secret_files::read_for_replay(repro, text, files);
    }
}

impl Shrink for Plan {
    const SHRINK_RUNS_ORIGINAL: bool = true;

    fn faults(&self) -> &[ScheduledFault] {
        &self.world.faults
    }

    fn faults_mut(&mut self) -> &mut Vec<ScheduledFault> {
        &mut self.world.faults
    }

    fn shrink(shrinker: &mut Shrinker<Plan>) {
        shrinker.best.front_end.clone().shrink(shrinker);
    }

    fn without_one_entry(&self) -> impl Iterator<Item = (String, Plan)> {
        let without_trigger = (0..self.triggers.len()).rev().map(|at| {
            let mut less = self.clone();
            (self.describe_trigger(&less.triggers.remove(at)), less)
        });
        let without_action = (0..self.actions.len()).rev().map(|at| {
            let mut less = self.clone();
            let action = less.actions.remove(at);
            (self.describe_action(&action), less)
        });
        let undisturbed = self
            .describe_start_fault()
            .map(|text| (text, Plan { start_fault: None, ..self.clone() }));
        without_trigger.chain(undisturbed).chain(without_action).chain(
            (0..self.threads.stalls.len()).rev().map(|at| {
                let mut less = self.clone();
                let stall = less.threads.stalls.remove(at);
                (stall.describe(&self.name_of(stall.node)), less)
            }),
        )
    }
}

impl Describe for Plan {
    const NONDETERMINISM: &'static str = "a file of the host that has changed between the runs; \
        code that is generated at run time and asks the real processor (cpuid, rdrand); the \
        processor's number (rdpid); a signal from outside";

    fn size(&self) -> Size {
        let injected = self.actions.iter().filter(|action| action.is_fault()).count();
        let faults = self.world.faults.len()
            + self.triggers.len()
            + usize::from(self.start_fault.is_some())
            + injected;
        Size { faults, changes: self.actions.len() - injected, operations: 0 }
    }

    fn describe(&self) -> Vec<String> {
        let faults = self.world.faults.iter().map(|fault| (fault.at, self.describe_fault(fault)));
        let actions = self.actions.iter().map(|action| {
            let text = self.describe_action(action);
            (action.at, format!("at {}: {text}", self.shown_time(action.at)))
        });
        let mut entries: Vec<_> = faults.chain(actions).chain(self.stalls_and_pauses()).collect();
        entries.extend(self.triggers.iter().map(|it| (it.at, self.describe_trigger(it))));
        entries.extend(self.early_end_of_faults());
        entries.sort_by_key(|(at, _)| *at);
        let built_in = self.front_end.simulated_clients().map_or(0, |it| it.count as usize);
        let (clients, time) = (self.clients.running.len() + built_in, self.world.fault_time);
        let variables = self
            .workload
            .variables
            .iter()
            .map(|(name, value)| format!(", {name} = {value}"))
            .collect::<String>();
        let who = match clients {
            0 => "the nodes run".to_owned(),
            1 => "1 client works".to_owned(),
            _ => format!("{clients} clients work"),
        };
        let start = match self.ready_at {
            Some(_) => format!("the cluster is ready at {}", self.shown_time(WorldTime::ZERO)),
            None => "times count from when the cluster is ready".to_owned(),
        };
        let overtime = self.rollout_to(Version::New).map_or("", |_| " and all through the upgrade");
        let workload = format!("{who} for {time}{overtime}{variables}; {start}");
        let template = &self.clients.template;
        let commands = (!template.is_empty()).then(|| format!("commands: {}", template.join(", ")));
        let entries = entries.into_iter().map(|(_, text)| text);
        [workload]
            .into_iter()
            .chain(commands)
            .chain(self.varied_conditions())
            .chain(self.describe_start_fault())
            .chain(entries)
            .collect()
    }

    /// Some runs fail before the cluster is ready.
    fn on_clock_of(&self, run: &Outcome) -> Option<Plan> {
        (self.front_end.reports_times() && run.schedule_began > WorldTime::ZERO)
            .then(|| Plan { ready_at: Some(run.schedule_began), ..self.clone() })
    }

    fn describe_fault(&self, fault: &ScheduledFault) -> String {
        let shown = ScheduledFault { at: self.shown_time(fault.at), ..fault.clone() };
        shown.describe_with(&|node| self.name_of(node), describe_trigger_point)
    }

    fn node_name(&self, node: NodeId) -> String {
        self.name_of(node)
    }

    fn max_reported_steps(&self, trace: &[TraceEvent]) -> Option<usize> {
        self.front_end.max_reported_steps(trace)
    }

    fn try_variants(
        &self,
        outcome: &Outcome,
        limits: ShrinkLimits,
        folder: &Path,
        program: &Program,
    ) -> io::Result<Option<String>> {
        ext4_reruns::report(self, outcome, limits, folder, program)
    }
}

impl Plan {
    /// Whether it comes neither from a repro file nor from an archive, and does not go into one.
    #[doc(hidden)]
    pub fn is_of_campaign(&self) -> bool {
        !self.origin.is_replay && matches!(self.project.host, HostFiles::Own)
    }

    /// Checks the plan, and runs it. A traced run also gets the file of all output, and notes what it
    /// has taken from the host.
    fn simulate(self: &Arc<Self>, mode: RunMode) -> Result<Run, Error> {
        self.check()?;
        if !matches!(
            mode,
            RunMode::FromStart { is_traced: true, .. }
                | RunMode::Traced { .. }
                | RunMode::UntilError
        ) {
            return simulation::simulate(self, mode);
        }
        let plan = Arc::new(self.noting_files());
        let mut run = plan.simulate_with_output(mode)?;
        run.outcome.recorded = Recording::of(&plan, &run.outcome).to_table();
        Ok(run)
    }

    fn simulate_with_output(self: &Arc<Self>, mode: RunMode) -> Result<Run, Error> {
        let mut run = simulation::simulate(self, mode)?;
        let output = self.merged_output(&run.outcome.trace);
        run.outcome.files.push((OUTPUT_FILE.to_owned(), output.into_bytes()));
        Ok(run)
    }

    fn describe_start_fault(&self) -> Option<String> {
        let fault = self.start_fault.as_ref()?;
        Some(format!("in the first start: {}", printable(&fault.describe(|id| self.name_of(id)))))
    }

    fn describe_trigger(&self, trigger: &FaultTrigger) -> String {
        let node = trigger.node.map_or("a node".to_owned(), |node| self.name_of(node));
        let of_request = trigger.describe_request(|service| self.name_of_service(service));
        let text = of_request.unwrap_or_else(|| trigger.describe(&node));
        format!("from {} on: {}", self.shown_time(trigger.at), printable(&text))
    }

    /// The choices of the kernel that are not plain, with their names for `leave_out`.
    fn varied_conditions(&self) -> impl Iterator<Item = String> {
        let varied = [
            self.has_condition(|it| !it.listing_order.is_sorted()).then_some(Choice::ListingOrder),
            self.has_condition(|it| it.file_tick.is_some()).then_some(Choice::FileTick),
            self.has_condition(|it| it.free_ports.is_some()).then_some(Choice::FreePorts),
        ];
        varied.into_iter().flatten().map(|it| format!("{it}: the run varies {}", it.meaning()))
    }

    /// The last stalls and the unusual paces of clients in words, each with its time.
    fn stalls_and_pauses(&self) -> Vec<(WorldTime, String)> {
        let stalls = &self.threads.stalls;
        let (earlier, last) = stalls.split_at(stalls.len().saturating_sub(MAX_LISTED_STALLS));
        let mut entries =
            Vec::from_iter(last.iter().map(|it| (it.from, it.describe(&self.name_of(it.node)))));
        entries.extend(
            earlier.first().map(|it| {
                (it.from, format!("{} stalls, which the repro file lists", earlier.len()))
            }),
        );
        let later = self.branches.iter().map(|it| it.preemption.as_ref().map(|_| it.at));
        let drawn =
            self.threads.preemption.as_ref().map(|_| WorldTime::ZERO).or(later.flatten().next());
        entries
            .extend(drawn.map(|at| (at, "threads stall at places chosen by the seed".to_owned())));
        let usual = Nanos::from_nanos(self.clients.think.as_nanos() / 20)
            ..self.clients.think.saturating_add(Nanos::from_secs(10));
        let soaks = self
            .branches
            .iter()
            .filter(|it| !usual.contains(&it.think) && self.clients.has_history());
        entries.extend(soaks.map(|it| (it.at, format!("clients pause for up to {}", it.think))));
        let with_time = |(at, text)| (at, format!("from {} on: {text}", self.shown_time(at)));
        entries.into_iter().map(with_time).collect()
    }

    /// The end of the faults in words, if it comes before one of them has lasted as planned.
    fn early_end_of_faults(&self) -> Option<(WorldTime, String)> {
        let end = WorldTime::ZERO + self.world.fault_time;
        let is_cut_short = |it: &ScheduledFault| {
            it.fault.duration().is_some_and(|lasts| it.at.saturating_add(lasts) > end)
        };
        let text = format!("at {}: end all faults that still last", self.shown_time(end));
        // An upgrade puts that end off.
        let is_certain = self.rollout_to(Version::New).is_none();
        (is_certain && self.world.faults.iter().any(is_cut_short)).then_some((end, text))
    }

    /// A time of the plan as the steps of its report show it, in whole microseconds.
    fn shown_time(&self, planned: WorldTime) -> WorldTime {
        self.ready_at.map_or(planned, |ready| {
            let nanos = ready.as_nanos().saturating_add(planned.as_nanos());
            WorldTime::from_nanos(nanos - nanos % 1_000)
        })
    }

    /// Runs up to a time of the trace, and leaves each node's data directory and a core file of
    /// each of its processes in a folder of its name below `folder`. Returns each program with its
    /// core file.
    ///
    /// # Errors
    /// Why the plan cannot be run or the folder cannot be written, and what to do.
    pub fn run_until(
        &self,
        time: WorldTime,
        folder: &Path,
    ) -> Result<(Outcome, Vec<(PathBuf, PathBuf)>), Error> {
        let mode = RunMode::FromStart { is_traced: true, until: Some((time, folder.to_owned())) };
        let run = Arc::new(self.clone()).simulate(mode)?;
        Ok((run.outcome, run.core_files))
    }

    /// The output of all programs, with the faults between, in simulated time.
    fn merged_output(&self, trace: &[TraceEvent]) -> String {
        let names = trace.first().into_iter().flat_map(|first| &first.names);
        let width = names.map(String::len).fold(3, usize::max);
        let mut log = String::new();
        for event in trace {
            let name =
                event.node.map_or_else(|| "--".to_owned(), |node| self.name_of(NodeId(node)));
            let own = match &event.kind {
                Kind::Fault { text, .. } => Some(format!("fault: {text}")),
                Kind::FaultOver { text, .. } => Some(format!("over: {text}")),
                Kind::Healed { .. } => Some("all faults are over".to_owned()),
                Kind::Note { text } => Some(text.clone()),
                Kind::Halt => event.error.as_ref().map(|status| format!("-- ends with {status}")),
                _ if event.error.is_some() => event.error.as_ref().map(|it| format!("-- {it}")),
                _ => event
                    .notes
                    .first()
                    .and_then(|note| note.as_str())
                    .map(|note| format!("-- {note}")),
            };
            for line in
                own.iter().map(String::as_str).chain(event.output.iter().map(|line| line.text()))
            {
                let line = line.replace(|it: char| it.is_control() && it != '\t', " ");
                let line = printable(&line);
                let _ = writeln!(
                    log,
                    "{:4}.{:06} {name:width$} {line}",
                    event.time / 1_000_000_000,
                    event.time % 1_000_000_000 / 1000
                );
            }
        }
        log
    }
}

/// What a node does at a trigger point.
fn describe_trigger_point(name: &str) -> String {
    if let Some((name, pattern)) = file_pattern(name) {
        return format!("{} (`{pattern}`)", describe_trigger_point(name));
    }
    let event = match (name, output_pattern(name)) {
        (_, Some("")) => "prints a line",
        (_, Some(pattern)) => return format!("prints a line that matches `{pattern}`"),
        ("create", _) => "creates a file",
        ("write", _) => "writes to a file",
        ("rename", _) => "renames a file",
        ("remove", _) => "removes a file",
        ("sync", _) => "begins a sync",
        ("synced", _) => "finishes a sync",
        ("send", _) => "sends data",
        ("receive", _) => "receives data",
        _ => return format!("reaches {name}"),
    };
    event.to_owned()
}
