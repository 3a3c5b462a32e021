//! What a story can do to its cluster.
//!
//! Each action becomes an [`Intervention`], and the next wait repeats the run with it. So the run that a
//! story has seen is the one that its repro file replays.

use std::ops::Deref;

use quorate_sim_cluster::continuation;
use quorate_sim_cluster::run::live::{Halt, LiveRun};

use super::{Answer, Locker, Scene};
use crate::engine::{DriftPpm, Fault, Nanos, NodeId, ScheduledFault, WorldTime};
use crate::schedule::{
    Ending, Intervention, LockerPlan, OperatorAction, PlannedChange, PlannedOperation, Schedule,
    ServicePlan, Steered, Turn, Wants,
};

/// How long a fault lasts unless the story ends it. No story is longer.
const FOREVER: Nanos = Nanos::from_secs(3_600);
/// The election timeouts after which a wait gives up.
const MAX_WAIT_TIMEOUTS: u64 = 100;
/// Repro files have their requests' times in whole microseconds.
const TICK: Nanos = Nanos::from_micros(1);
const LOCK_TTL_SECONDS: u32 = 10;

/// A request whose [answer](Stage::answer) a story can wait for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Request(usize);

/// What a condition returns: `bool`, or an `Option` with what it has found.
pub trait Awaited {
    /// What the wait returns.
    type Output;
    /// `None` if the wait goes on.
    fn arrived(self) -> Option<Self::Output>;
}

impl Awaited for bool {
    type Output = ();

    fn arrived(self) -> Option<()> {
        self.then_some(())
    }
}

impl<T> Awaited for Option<T> {
    type Output = T;

    fn arrived(self) -> Option<T> {
        self
    }
}

/// The cluster of a story. Time passes only in waits, and it is the [`Scene`] after the last one.
///
/// Each wait panics if it has not ended after 100 election timeouts, and says what it saw then.
pub struct Stage {
    run: Steered,
    /// `None` if an action has outdated it.
    live: Option<LiveRun>,
    now: WorldTime,
    scene: Scene,
    /// The next client's index.
    clients: usize,
    lockers: usize,
    has_failed: bool,
}

impl Deref for Stage {
    type Target = Scene;

    fn deref(&self) -> &Scene {
        &self.scene
    }
}

/// Waits.
impl Stage {
    /// Takes steps until a condition holds, and returns what it has found.
    #[track_caller]
    pub fn until<A: Awaited>(&mut self, condition: impl Fn(&Scene) -> A) -> A::Output {
        self.step_until("this state", |scene, _| condition(scene).arrived())
    }

    /// Waits until all running voters serve, and have applied the whole log of a leader. Returns that.
    #[track_caller]
    pub fn settle(&mut self) -> NodeId {
        self.step_until("a leader whom all running voters follow", |scene, _| {
            let leader = scene.ready_leader()?;
            let voters = scene[leader].voters.iter().map(|voter| &scene[*voter]);
            let mut running = voters.filter(|voter| voter.role.is_some());
            let last = scene[leader].applied;
            running.all(|voter| voter.is_serving && voter.applied == last).then_some(leader)
        })
    }

    /// Lets time pass.
    #[track_caller]
    pub fn wait(&mut self, time: Nanos) {
        self.run_to(self.now + time, |_, _| None::<()>);
    }

    /// Waits until the client of a request has an answer, or gives up.
    #[track_caller]
    pub fn answer(&mut self, request: Request) -> Answer {
        self.step_until("the answer", |_, run| run.last_answer(request.0).map(Answer::of))
    }

    /// The first `N` voters of the leader's configuration, other than itself.
    #[track_caller]
    pub fn followers<const N: usize>(&self) -> [NodeId; N] {
        let Some(leader) = self.leader() else { panic!("nobody leads {}", self.scene) };
        self.pick(self[leader].voters.iter().copied().filter(|it| *it != leader))
    }

    /// The first `N` members and spares other than these.
    #[track_caller]
    pub fn others<const N: usize>(&self, these: &[NodeId]) -> [NodeId; N] {
        self.pick(self.nodes().filter(|node| !these.contains(node)))
    }

    #[track_caller]
    fn pick<const N: usize>(&self, nodes: impl Iterator<Item = NodeId>) -> [NodeId; N] {
        match Vec::from_iter(nodes.take(N)).try_into() {
            Ok(picked) => picked,
            Err(few) => panic!("{N} nodes are asked for, but there are {}", few.len()),
        }
    }

    #[track_caller]
    fn step_until<T>(&mut self, what: &str, look: impl Fn(&Scene, &LiveRun) -> Option<T>) -> T {
        let timeout = self.run.plan.cluster.election_timeout * MAX_WAIT_TIMEOUTS;
        let Some(found) = self.run_to(self.now + timeout, look) else {
            panic!("{what} has not come within {timeout}; the story saw this {}\n", self.scene);
        };
        found
    }

    /// Takes steps up to `deadline`, or until `look` finds something.
    #[track_caller]
    fn run_to<T>(
        &mut self,
        deadline: WorldTime,
        look: impl Fn(&Scene, &LiveRun) -> Option<T>,
    ) -> Option<T> {
        assert!(deadline < WorldTime::ZERO + FOREVER, "a story may last {FOREVER} at most");
        // If a member panics, the whole run has to get as far.
        let began = std::mem::replace(&mut self.now, deadline);
        let mut live = match self.live.take() {
            Some(live) => live,
            None => self.unless_halted(LiveRun::new(&self.run, began)),
        };
        let (members, lockers) = (self.run.plan.cluster.member_nodes(), self.lockers);
        let found = loop {
            let found = look(&Scene::of(&live, members, lockers), &live);
            if found.is_some() || !self.unless_halted(live.step_until(deadline)) {
                break found;
            }
        };
        self.now = WorldTime::ZERO + Nanos::from_micros(live.now().as_nanos().div_ceil(1_000));
        while self.unless_halted(live.step_until(self.now)) {}
        self.scene = Scene::of(&live, members, lockers);
        self.live = Some(live);
        found
    }

    #[track_caller]
    fn unless_halted<T>(&mut self, result: Result<T, Halt>) -> T {
        match result {
            Ok(value) => value,
            Err(Halt::Invalid(reason)) => panic!("the story is not possible: {reason}"),
            Err(Halt::Failed) => {
                self.has_failed = true;
                panic!("the run has failed");
            }
        }
    }
}

/// Requests.
impl Stage {
    /// Lets a new client send a request such as `put k0 v1`, in the words of repro files, once.
    #[track_caller]
    pub fn ask(&mut self, member: NodeId, request: &str) -> Request {
        let planned = match format!("0us {member} {request}").parse() {
            Ok(planned) => PlannedOperation { think: self.elapsed(), ..planned },
            Err(error) => panic!("{error}"),
        };
        self.intervene(Intervention::Request(planned));
        Request(self.clients - 1)
    }

    /// Sends a request, and waits for its answer.
    #[track_caller]
    pub fn call(&mut self, member: NodeId, request: &str) -> Answer {
        let request = self.ask(member, request);
        self.answer(request)
    }

    /// Writes a key such as `k0`, with a value such as `v1`. That has to succeed.
    #[track_caller]
    pub fn put(&mut self, member: NodeId, key: &str, value: &str) {
        self.expect_ok(member, &format!("put {key} {value}"));
    }

    /// Reads a key, which has to succeed.
    #[track_caller]
    pub fn get(&mut self, member: NodeId, key: &str) -> Option<String> {
        self.expect_ok(member, &format!("get {key}")).value().map(str::to_owned)
    }

    #[track_caller]
    fn expect_ok(&mut self, member: NodeId, request: &str) -> Answer {
        let answer = self.call(member, request);
        assert!(
            answer.is_ok(),
            "'{request}' at {member} has ended as {answer:?}, {}\n",
            self.scene
        );
        answer
    }

    /// Lets a new client ask a member's Lock service for the story's one lock. It holds that for so
    /// long, and then queues again. A call that times out goes on at the next member, with the same lease.
    pub fn lock(&mut self, member: NodeId, holds_for: Nanos) -> Locker {
        let turn = Turn {
            wants: Wants::Lock,
            patience: Nanos::ZERO,
            writes: 0,
            pace: holds_for,
            ends: Ending::Release,
        };
        self.intervene(Intervention::Locker(LockerPlan {
            begin_at: self.elapsed(),
            member,
            name: 0,
            ttl: LOCK_TTL_SECONDS,
            session: true,
            haste: None,
            service: Some(ServicePlan { unnoticed: Nanos::ZERO, needs_leader: false }),
            turns: vec![turn],
        }));
        Locker(self.lockers - 1)
    }

    /// Lets the operator change the membership or the leader. It finds the leader, and tries again
    /// until it has succeeded. A further action waits for that.
    pub fn operate(&mut self, action: OperatorAction) {
        self.intervene(Intervention::Change(PlannedChange { not_before: self.elapsed(), action }));
    }

    /// Asks one member for a change of the membership, once.
    pub fn propose(&mut self, member: NodeId, action: OperatorAction) {
        let change = PlannedChange { not_before: self.elapsed(), action };
        self.intervene(Intervention::Proposal { member, change });
    }
}

/// Faults.
impl Stage {
    /// Begins any fault.
    pub fn inject(&mut self, fault: Fault) {
        self.intervene(Intervention::Fault(ScheduledFault { at: self.now, on: None, fault }));
    }

    /// Kills members, until they are [restarted](Stage::restart).
    pub fn crash(&mut self, nodes: &[NodeId]) {
        nodes.iter().for_each(|&node| self.inject(Fault::Crash { node, down_for: FOREVER }));
    }

    /// Starts members that have crashed.
    #[track_caller]
    pub fn restart(&mut self, nodes: &[NodeId]) {
        for own in nodes {
            let ended = self.end(|it| matches!(it, Fault::Crash { node, .. } if node == own));
            assert!(ended > 0, "{own} cannot restart, since it has not crashed");
        }
    }

    /// Cuts members off from the others. Clients still reach all.
    pub fn isolate(&mut self, nodes: &[NodeId]) {
        let others = self.nodes().filter(|node| !nodes.contains(node)).collect();
        self.inject(Fault::Partition { groups: vec![nodes.to_vec(), others], lasts: FOREVER });
    }

    /// Drops the messages of a kind, such as `append`, that are sent to these members.
    pub fn lose(&mut self, messages: &str, to: &[NodeId]) {
        let (messages, to) = (messages.to_owned(), to.to_vec());
        self.inject(Fault::Intercept { messages, to, holds: false, lasts: FOREVER });
    }

    /// Lets a member's clock run faster or slower, by so many parts per million.
    pub fn drift(&mut self, node: NodeId, ppm: i32) {
        self.inject(Fault::ClockDrift { node, ppm: DriftPpm(ppm), lasts: FOREVER });
    }

    /// Ends all faults but the crashes.
    pub fn heal(&mut self) {
        self.end(|fault| !matches!(fault, Fault::Crash { .. }));
    }

    /// Ends all faults, and lets random ones strike for a while, among random requests for the keys
    /// `k0` to `k2`. Each seed draws its own crashes, pauses and faults of the network.
    #[track_caller]
    pub fn random_faults(&mut self, lasts: Nanos) {
        self.end(|_| true);
        let Schedule { cluster, seed, .. } = &self.run.plan;
        continuation::draw(cluster, self.now, lasts, *seed)
            .into_iter()
            .for_each(|intervention| self.intervene(intervention));
        self.wait(lasts);
        self.end(|_| true);
    }

    /// Ends those of the present faults, and returns their number.
    fn end(&mut self, which: impl Fn(&Fault) -> bool) -> usize {
        let mut ended = 0;
        for intervention in &mut self.run.interventions {
            if let Intervention::Fault(ScheduledFault { at, fault, .. }) = intervention
                && which(fault)
                && let Some(lasts) = fault.duration_mut().filter(|it| *at + **it > self.now)
            {
                *lasts = self.now.since(*at).max(TICK);
                ended += 1;
            }
        }
        self.live = None;
        ended
    }
}

impl Stage {
    pub(super) fn new(mut plan: Schedule) -> Stage {
        plan.phases.heal_at = FOREVER;
        Stage {
            // Each member and spare has a prober.
            clients: plan.clients.len() + plan.cluster.member_nodes() as usize,
            lockers: plan.lockers.len(),
            scene: Scene::before(plan.cluster.member_nodes()),
            run: plan.into(),
            live: None,
            now: WorldTime::ZERO,
            has_failed: false,
        }
    }

    /// Whether an invariant has ended the story.
    pub(super) fn has_failed(&self) -> bool {
        self.has_failed
    }

    /// The run so far, after which all faults end.
    pub(super) fn into_run(mut self) -> Steered {
        self.now = self.now + TICK;
        self.end(|_| true);
        self.run.plan.phases.heal_at = self.elapsed();
        self.run
    }

    fn intervene(&mut self, intervention: Intervention) {
        match intervention {
            Intervention::Request(_) | Intervention::Proposal { .. } => self.clients += 1,
            Intervention::Locker(_) => self.lockers += 1,
            _ => {}
        }
        self.run.interventions.push(intervention);
        self.live = None;
    }

    fn elapsed(&self) -> Nanos {
        self.now.since(WorldTime::ZERO)
    }
}
