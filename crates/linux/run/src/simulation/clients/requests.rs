//! The client of `x-quorate.requests`. The simulation itself sends its calls, over connections of the
//! first client's machine. So it needs no program, and its runs are the same in each build.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use nix::errno::Errno;
use quorate_engine::campaign::Case;
use quorate_engine::trace::{Entity, Kind};
use quorate_engine::{Nanos, NodeId, NoiseSeed, Seed, Stream, WorldTime};
use quorate_linux::kernel::Connection;

use super::{Clients, Report};
use crate::failures::early_exit::{EarlyExit, Symptom};
use crate::findings::ComparedWrites;
use crate::plan::{Branch, Plan};
use crate::simulation::agenda::{ClientEvent, Phase};
use crate::simulation::context::{Context, RunResult};
use crate::workloads::requests::http::{Answer, Call, Url};
use crate::workloads::requests::{Action, NoAnswer, Requests, Script, Stop};

const MIN_PAUSE: Nanos = Nanos::from_millis(1);
/// Without faults nothing is gained by giving up, so a call waits this many times as long.
const TIMEOUTS_WITHOUT_FAULTS: u64 = 10;
const MAX_ANSWER_BYTES: usize = 64 << 20;

#[derive(Clone, Debug)]
pub(super) struct RequestClient {
    script: Script,
    machine: NodeId,
    chance: Stream,
    think: Nanos,
    /// By their lanes.
    exchanges: BTreeMap<usize, Exchange>,
    /// The number of each lane's latest event. Its earlier ones are void.
    turns: BTreeMap<usize, u64>,
    /// When the run's own writes began, and ended. A fork has the earlier ones from its parent.
    own_work: [WorldTime; 2],
    /// When the trials or the check have last made a step.
    last_step: WorldTime,
}

/// A call that is under way.
#[derive(Clone, Debug)]
struct Exchange {
    connection: Connection,
    request: Vec<u8>,
    sent_bytes: usize,
    received: Vec<u8>,
}

impl RequestClient {
    pub(super) fn new(plan: &Plan, requests: &Arc<Requests>) -> RequestClient {
        RequestClient {
            script: Script::new(Arc::clone(requests), plan.machines.start_timeout),
            machine: NodeId(plan.nodes.len() as u32),
            chance: stream(plan.workload.seed),
            think: plan.clients.think,
            exchanges: BTreeMap::new(),
            turns: BTreeMap::new(),
            own_work: [WorldTime::ZERO; 2],
            last_step: WorldTime::ZERO,
        }
    }

    /// Lets a lane go on until it has to wait.
    fn advance(&mut self, cx: &mut Context<'_>, lane: usize) -> RunResult<Report> {
        self.last_step = cx.now();
        let action = self.script.next(lane, cx.now(), &mut self.chance);
        match action.map_err(|stop| self.exit(cx, stop))? {
            Action::Send(call) => return self.begin_call(cx, lane, &call),
            Action::Wait(time) => self.wake_after(cx, lane, time),
            Action::Think => {
                let pause = self.chance.between(MIN_PAUSE, self.think.max(MIN_PAUSE));
                self.wake_after(cx, lane, pause);
            }
            Action::Rest => return Ok(self.rest(cx, lane)),
        }
        Ok(Report::Nothing)
    }

    fn wake_after(&mut self, cx: &mut Context<'_>, lane: usize, time: Nanos) {
        cx.after(time, ClientEvent::Turn(lane, self.next_turn(lane)));
    }

    fn next_turn(&mut self, lane: usize) -> u64 {
        let turn = self.turns.entry(lane).or_default();
        *turn += 1;
        *turn
    }

    fn rest(&mut self, cx: &mut Context<'_>, lane: usize) -> Report {
        self.next_turn(lane);
        match cx.phase() {
            Phase::WarmUp => Report::WarmedUp,
            Phase::Recovery if self.exchanges.is_empty() => Report::RoundDone,
            Phase::LastReads => {
                let [confirmed, unconfirmed] =
                    self.script.attempts_between(self.own_work[0], self.own_work[1]);
                cx.checks.has_checked = true;
                cx.checks.findings.writes = ComparedWrites {
                    confirmed,
                    unconfirmed,
                    footprints: self.script.what_is_compared(),
                    left_out: self.script.what_is_left_out(),
                };
                Report::RoundDone
            }
            _ => Report::Nothing,
        }
    }

    fn begin_call(&mut self, cx: &mut Context<'_>, lane: usize, call: &Call) -> RunResult<Report> {
        let opened = self.address_of(cx, &call.url).and_then(|address| {
            let opened = cx.kernel.open_connection(self.machine, address);
            opened.map_err(|errno| NoAnswer { is_final: true, ..no_answer(errno.desc(), false) })
        });
        let connection = match opened {
            Ok(connection) => connection,
            Err(failure) => return self.end_call(cx, lane, Err(failure)),
        };
        let exchange =
            Exchange { connection, request: call.to_bytes(), sent_bytes: 0, received: Vec::new() };
        self.exchanges.insert(lane, exchange);
        let factor = if cx.phase() == Phase::Faults { 1 } else { TIMEOUTS_WITHOUT_FAULTS };
        self.wake_after(cx, lane, cx.plan.clients.timeout * factor);
        Ok(Report::Nothing)
    }

    fn address_of(&mut self, cx: &Context<'_>, url: &Url) -> Result<SocketAddr, NoAnswer> {
        let host = url.host();
        let Some(addresses) = cx.kernel.look_up(self.machine, host) else {
            let reason = format!("no service has the name {host}");
            return Err(NoAnswer { reason, is_sent: false, is_final: true });
        };
        let ip = match addresses[..] {
            [] => return Err(no_answer(&format!("{host} is down"), false)),
            [v4, v6 @ IpAddr::V6(_)] => {
                let mut own = cx.plan.published_ports().filter(|it| it.port == url.port());
                if own.all(|it| it.address.is_some_and(|ip| ip.is_ipv6())) { v6 } else { v4 }
            }
            _ => *self.chance.pick(&addresses),
        };
        Ok((ip, url.port()).into())
    }

    fn end_call(
        &mut self,
        cx: &mut Context<'_>,
        lane: usize,
        result: Result<Answer, NoAnswer>,
    ) -> RunResult<Report> {
        if let Some(exchange) = self.exchanges.remove(&lane) {
            cx.kernel.close_connection(exchange.connection);
        }
        let redirected = self.script.handle_answer(lane, result, cx.now());
        match redirected.map_err(|stop| self.exit(cx, stop))? {
            Some(call) if cx.phase() != Phase::Healed && cx.phase() != Phase::Recovery => {
                self.begin_call(cx, lane, &call)
            }
            // A write that is not sent on stays unconfirmed.
            Some(_) => Ok(self.rest(cx, lane)),
            None => {
                // A page of a list may have asked for the next one.
                if matches!(cx.phase(), Phase::Healed | Phase::Recovery) {
                    self.script.stop_work();
                }
                self.advance(cx, lane)
            }
        }
    }

    fn exit(&self, cx: &mut Context<'_>, stop: Stop) -> EarlyExit {
        match stop {
            // The same trials have worked in the run whose start this one has interrupted.
            Stop::Mistake([what, _])
                if cx.checks.interruption.is_some() && cx.phase() < Phase::Faults =>
            {
                EarlyExit::NoRecovery(Symptom::new(what))
            }
            Stop::Mistake([what, remedy]) => EarlyExit::cannot_run(what, remedy),
            Stop::Unavailable(what) => {
                let timeout = cx.plan.machines.recovery_timeout;
                EarlyExit::NoRecovery(Symptom::new(format!("{timeout} after the faults, {what}")))
            }
            Stop::Violation(verdict) => {
                let headline = verdict.message.lines().next().unwrap_or_default().to_owned();
                cx.trace_step(self.machine, Kind::Run, |step| step.error = Some(headline));
                let symptom = Symptom {
                    case: Case::Assertion(verdict.case.to_owned()),
                    about: verdict.values.into_iter().map(Entity::Text).collect(),
                    ..Symptom::new(verdict.message)
                };
                EarlyExit::WrongFootprint(symptom.on([self.machine]))
            }
        }
    }

    fn work_in(&mut self, cx: &mut Context<'_>, lanes: u32) {
        for lane in self.script.work_in(lanes as usize) {
            self.wake_after(cx, lane, Nanos::ZERO);
        }
    }
}

impl Exchange {
    /// Reads and writes as far as it can. `None` if the answer is still to come.
    fn go_on(&mut self, cx: &mut Context<'_>) -> Option<Result<Answer, NoAnswer>> {
        let read = cx.kernel.read_connection(self.connection, &mut self.received);
        let is_sent = self.sent_bytes > 0;
        let reason = match (Answer::parse(&self.received, read == Ok(true)), read) {
            (Ok(Some(answer)), _) => return Some(Ok(answer)),
            (Err(()), _) => "the answer is no HTTP",
            (_, Err(errno)) => errno.desc(),
            (_, Ok(true)) => "the connection is closed without an answer",
            _ if self.received.len() > MAX_ANSWER_BYTES => "the answer is too long",
            _ => self.write(cx).err()?.desc(),
        };
        Some(Err(no_answer(reason, is_sent)))
    }

    fn write(&mut self, cx: &mut Context<'_>) -> Result<(), Errno> {
        let rest = &self.request[self.sent_bytes..];
        if !rest.is_empty() {
            self.sent_bytes += cx.kernel.write_connection(self.connection, rest)?;
        }
        Ok(())
    }
}

impl Clients for RequestClient {
    fn warm_up(&mut self, cx: &mut Context<'_>) -> RunResult<Report> {
        if cx.jobs.use_machine(self.machine) {
            let name = Some(cx.plan.name_of(self.machine));
            cx.trace_step(self.machine, Kind::Boot { incarnation: 1, name }, |_| {});
        }
        cx.note(|| "a few writes show what each leaves behind without faults".to_owned());
        self.advance(cx, 0)
    }

    fn begin_faults(&mut self, cx: &mut Context<'_>) -> RunResult {
        self.own_work[0] = cx.now();
        self.work_in(cx, cx.plan.clients.parallel);
        Ok(())
    }

    fn begin_branch(&mut self, cx: &mut Context<'_>, branch: &Branch) {
        self.own_work[0] = cx.now();
        self.chance = stream(branch.seed);
        self.think = branch.think;
        if let Some(lanes) = branch.parallel {
            self.work_in(cx, lanes);
        }
    }

    fn end_faults(&mut self, cx: &mut Context<'_>) {
        self.own_work[1] = cx.now();
        self.script.stop_work();
        // Only the timeouts of calls stay, so that no pause ends in the check.
        for (lane, turn) in &mut self.turns {
            *turn += u64::from(!self.exchanges.contains_key(lane));
        }
    }

    fn begin_recovery(&mut self, cx: &mut Context<'_>) -> Report {
        self.last_step = cx.now();
        if self.exchanges.is_empty() { Report::RoundDone } else { Report::Nothing }
    }

    fn wait_only_for_nodes(&self, _: &Context<'_>) -> bool {
        self.exchanges.is_empty()
    }

    fn begin_last_reads(&mut self, cx: &mut Context<'_>) -> RunResult<Report> {
        self.script.begin_check(cx.now(), cx.plan.machines.recovery_timeout);
        self.advance(cx, 0)
    }

    fn handle(&mut self, cx: &mut Context<'_>, event: ClientEvent) -> RunResult<Report> {
        let ClientEvent::Turn(lane, turn) = event else {
            unreachable!("this client never schedules {event:?}")
        };
        match self.exchanges.get(&lane) {
            _ if self.turns.get(&lane) != Some(&turn) => Ok(Report::Nothing),
            Some(exchange) => {
                let failure = no_answer("no answer in time", exchange.sent_bytes > 0);
                self.end_call(cx, lane, Err(failure))
            }
            None => self.advance(cx, lane),
        }
    }

    fn handle_connection(&mut self, cx: &mut Context<'_>, ready: Connection) -> RunResult<Report> {
        let own = self.exchanges.iter_mut().find(|(_, it)| it.connection == ready);
        match own.and_then(|(lane, exchange)| Some((*lane, exchange.go_on(cx)?))) {
            Some((lane, result)) => self.end_call(cx, lane, result),
            None => Ok(Report::Nothing),
        }
    }

    fn are_recorded(&self) -> bool {
        false
    }

    /// The script limits its own tries, and gives the better reason when it ends them.
    fn deadline(&self, cx: &Context<'_>) -> Option<WorldTime> {
        let timeout = cx.plan.machines.recovery_timeout;
        match cx.phase() {
            Phase::WarmUp | Phase::LastReads => Some(cx.now().saturating_add(timeout)),
            phase => (phase > Phase::Healed).then(|| self.last_step.saturating_add(timeout)),
        }
    }

    fn unfinished(&self, _: &Context<'_>) -> RunResult<Option<(String, String)>> {
        Ok(self
            .exchanges
            .keys()
            .next()
            .map(|_| ("a request had no answer".to_owned(), String::new())))
    }
}

fn no_answer(reason: &str, is_sent: bool) -> NoAnswer {
    NoAnswer { reason: reason.to_lowercase(), is_sent, is_final: false }
}

fn stream(seed: Seed) -> Stream {
    Stream::new(NoiseSeed(seed.0), "requests", 0, 0)
}
