//! When the plan's faults begin and end, and what that means for the nodes.

use quorate_engine::trace::Kind;
use quorate_engine::{Count, Fault, NodeId, ScheduledFault};
use quorate_linux::machine_settings::Moment;
use regex_lite::Regex;
use serde_json::Value;

use super::{RunResult, ScheduledEvent, Simulation};
use crate::cluster_file::output_pattern;

/// A fault that waits for a moment.
#[derive(Clone, Debug)]
pub(super) struct PendingTrigger {
    number: usize,
    moment: String,
    pattern: Option<Regex>,
    /// How many such moments are still to come, its own included.
    left: u32,
}

impl PendingTrigger {
    pub(super) fn is_for(&self, moment: Moment) -> bool {
        self.moment == moment.name()
    }

    pub(super) fn is_for_line(&self, line: &str) -> bool {
        self.pattern.as_ref().is_some_and(|pattern| pattern.is_match(line))
    }
}

/// The nodes that a fault keeps down.
fn victims(fault: &Fault) -> &[NodeId] {
    match fault {
        Fault::Crash { node, .. } => std::slice::from_ref(node),
        Fault::PowerLoss { nodes, .. } => nodes,
        _ => &[],
    }
}

impl Simulation<'_> {
    pub(super) fn begin_or_wait(&mut self, number: usize) -> RunResult {
        let planned = &self.plan.world.faults[number];
        let Some(trigger) = &planned.on else { return self.begin_fault(number, planned.clone()) };
        let pattern = output_pattern(&trigger.moment).and_then(|pattern| Regex::new(pattern).ok());
        self.waiting.push(PendingTrigger {
            number,
            moment: trigger.moment.clone(),
            pattern,
            left: trigger.times,
        });
        self.announce_crashes();
        Ok(())
    }

    /// Tells the kernel which nodes crash at their next write, which they may then not complete.
    fn announce_crashes(&mut self) {
        let faults = self.waiting.iter().filter(|it| it.left == 1 && it.is_for(Moment::Write));
        let mut faults = faults.map(|it| &self.plan.world.faults[it.number].fault);
        let crash = faults.find(|fault| matches!(fault, Fault::Crash { .. }));
        let nodes = (0..).map(NodeId).zip(&self.plan.nodes);
        let struck = nodes.filter(|(_, node)| crash.is_some_and(|it| !node.is_spared(it.kind())));
        self.kernel.world.faults.crash_at_write = struck.map(|(id, _)| id).collect();
    }

    pub(super) fn drop_waiting_faults(&mut self) {
        self.waiting.clear();
        self.announce_crashes();
    }

    /// Begins the faults for which a node has reached their moment. That node replaces the first
    /// node in each.
    pub(super) fn reach(
        &mut self,
        node: NodeId,
        is_for_it: impl Fn(&PendingTrigger) -> bool,
    ) -> RunResult {
        let plan = self.plan;
        let is_awaited = self.waiting.iter().any(&is_for_it);
        let Some(own) = plan.nodes.get(node.index()).filter(|_| is_awaited) else { return Ok(()) };
        let is_due = |waiting: &mut PendingTrigger| {
            let counts = is_for_it(waiting)
                && !own.is_spared(plan.world.faults[waiting.number].fault.kind());
            waiting.left = waiting.left.saturating_sub(counts.into());
            waiting.left == 0
        };
        for PendingTrigger { number, .. } in self.waiting.extract_if(.., is_due).collect::<Vec<_>>()
        {
            let mut planned = self.plan.world.faults[number].clone();
            planned.fault.nodes().first().inspect(|named| planned.fault.exchange(**named, node));
            self.kernel.world.faults.count_name(Count::FaultTriggered.name(), 1);
            self.begin_fault(number, planned)?;
        }
        self.announce_crashes();
        Ok(())
    }

    fn begin_fault(&mut self, number: usize, mut planned: ScheduledFault) -> RunResult {
        planned.at = self.kernel.now();
        self.record_scheduled(&planned, true);
        self.kernel.begin_fault(number, &planned.fault);
        for id in victims(&planned.fault) {
            self.jobs.retain(|_, job| job.node != *id);
            let node = &mut self.nodes[id.index()];
            node.programs.iter_mut().for_each(|program| program.job = None);
            node.holds += 1;
            self.handle_end_of_step(*id, None)?;
        }
        if let Some(lasts) = planned.fault.duration() {
            self.after(lasts, ScheduledEvent::FaultOver(number));
            self.faults.insert(number, planned);
        }
        Ok(())
    }

    pub(super) fn end_fault(&mut self, number: usize) -> RunResult {
        let Some(planned) = self.faults.remove(&number) else { return Ok(()) };
        self.record_scheduled(&planned, false);
        self.kernel.end_fault(number);
        victims(&planned.fault).iter().try_for_each(|node| self.release(*node, None))
    }

    pub(super) fn heal(&mut self) -> RunResult {
        self.drop_waiting_faults();
        while let Some(number) = self.faults.keys().next() {
            self.end_fault(*number)?;
        }
        self.kernel.heal();
        let nodes = (0..self.plan.world.nodes.len() as u32).collect();
        self.kernel.world.trace.event(self.kernel.now(), || Kind::Healed { nodes });
        Ok(())
    }

    fn record_scheduled(&mut self, planned: &ScheduledFault, begins: bool) {
        let fault = serde_json::to_value(planned).expect("a fault is data");
        self.record_fault(fault, planned.fault.describe(&|node| self.plan.name_of(node)), begins);
    }

    pub(super) fn record_fault(&mut self, fault: Value, text: String, begins: bool) {
        if begins {
            self.history.fault(self.kernel.now(), &fault);
        }
        let kind =
            || if begins { Kind::Fault { fault, text } } else { Kind::FaultOver { fault, text } };
        self.kernel.world.trace.event(self.kernel.now(), kind);
    }
}
