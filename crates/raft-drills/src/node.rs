//! One Raft under observation: each step's effects have to be its duties, no more and no fewer.

use quorate_drill::{Breach, Checked};
use quorate_raft::{
    Body, Effect, EntryRange, Event, HardState, InvalidState, LogIndex, Membership,
    MembershipChange, Message, NodeId, Options, Raft, Restored,
};

use super::driver::{Disk, Driver};
use super::duties::{Duties, Owed};
use super::flow::Source;
use quorate_drill::Drill;
use quorate_drill::verdict::{require_of, same};

/// No default limit is below this, which is more than a drill ever proposes.
const MIN_DEFAULT_BYTES: u64 = 1 << 16;

#[derive(Clone)]
pub(super) struct Node {
    pub(super) driver: Driver,
    pub(super) duties: Duties,
    options: Options,
}

impl Node {
    pub(super) fn start(
        drill: &mut Drill,
        id: NodeId,
        options: Options,
        disk: Disk,
    ) -> Result<Node, Breach> {
        let log = &disk.log;
        let restored = Restored {
            id,
            snapshot: log.snapshot(log.base),
            hard_state: disk.hard,
            log: log.to_log(),
            changes: log.changes(log.base + 1..=log.last()),
            doubtful: LogIndex(disk.doubtful),
            options: options.clone(),
        };
        check_impossible_start(drill, restored.clone())?;
        let raft = Raft::new(restored).expect("the protocol has written this state");
        let mut limits = options.clone();
        if options == Options::default() {
            limits.max_bytes_per_message = MIN_DEFAULT_BYTES;
            limits.max_inflight_bytes = MIN_DEFAULT_BYTES;
            limits.max_uncommitted_bytes = MIN_DEFAULT_BYTES;
        }
        let duties = Duties::new(id, limits, &disk);
        let driver = Driver { raft, applied: log.base, disk, writes: Vec::new() };
        let mut node = Node { driver, duties, options };
        node.judge_effects(drill, 0)?;
        Ok(node)
    }

    pub(super) fn restart(&mut self, drill: &mut Drill, with_damage: bool) -> Checked {
        let id = self.duties.id;
        let mut disk = self.driver.crashed(drill);
        if with_damage {
            disk.damage(drill);
        }
        let Disk { log, hard, doubtful } = &disk;
        drill.note(|| format!("{id} restarts at {:?}, {hard:?}, doubtful {doubtful}", log.end()));
        *self = Node::start(drill, id, self.options.clone(), disk)?;
        Ok(())
    }

    pub(super) fn step(&mut self, drill: &mut Drill, event: Event) -> Result<Vec<Effect>, Breach> {
        drill.note(|| format!("{} gets {event:?}", self.duties.id));
        match event {
            Event::Persisted(id) => self.driver.complete(id),
            Event::Compact { snapshot, .. } => self.driver.disk.log.compact(snapshot.0),
            _ => {}
        }
        let committed = self.duties.commit;
        let old_base = self.duties.log.base;
        let (old_term, old_last) = self.duties.log.end();
        self.duties.durable = self.driver.durable_after(0);
        self.duties.note(&event, &self.driver.disk);
        self.driver.raft.handle(event);
        let effects = self.judge_effects(drill, committed)?;
        if self.duties.log.base != old_base || !self.duties.log.has(old_last.0, old_term) {
            self.check_nothing_remains()?;
        }
        Ok(effects)
    }

    fn judge_effects(&mut self, drill: &mut Drill, committed: u64) -> Result<Vec<Effect>, Breach> {
        let issued = self.driver.issued_hard_state();
        let mut effects = Vec::new();
        while let Some(effect) = self.driver.poll(committed)? {
            effects.push(effect);
        }
        drill.observe(effects.len());
        let mut owed = std::mem::take(&mut self.duties.owed);
        if let Some(mark) = owed.mark {
            drill.mark(mark);
        }
        self.check_write(&effects, &owed, issued)?;
        self.check_flow(&effects)?;
        for effect in &effects {
            self.discharge(effect, &mut owed)?;
        }
        require_of(owed.effects.is_empty(), "effect-missing", &owed.effects)?;
        require_of(owed.successors.is_empty(), "no-successor-asked", &owed.successors)?;
        self.check_view()?;
        Ok(effects)
    }

    /// One write has all that has changed, and nothing else. A commit alone is not worth one.
    fn check_write(&self, effects: &[Effect], owed: &Owed, issued: HardState) -> Checked {
        let Duties { term, vote, commit, ref log, ref snapshot, .. } = self.duties;
        let last = LogIndex(log.last());
        let entries = owed.first_new_entry.map(|first| EntryRange { first: LogIndex(first), last });
        let snapshot = owed.new_snapshot.then(|| Box::new(snapshot.clone()));
        let is_due =
            entries.is_some() || snapshot.is_some() || (term, vote) != (issued.term, issued.vote);
        let mut writes = effects.iter().filter(|it| matches!(it, Effect::Persist { .. }));
        same("number-of-writes", writes.clone().count(), usize::from(is_due))?;
        let Some(write @ &Effect::Persist { id, .. }) = writes.next() else { return Ok(()) };
        let hard = HardState { term, vote, commit: LogIndex(commit) };
        let hard_state = (hard != issued).then_some(hard);
        same("id-of-write", (id.term, id.index), (term, last))?;
        same("write", write, &Effect::Persist { id, snapshot, entries, hard_state })
    }

    fn check_flow(&mut self, effects: &[Effect]) -> Checked {
        let leads = self.duties.leads();
        let Duties { log, snapshot, commit, options, leading, term, .. } = &mut self.duties;
        let source = Source { log, snapshot, commit: *commit, limits: options };
        for effect in effects {
            if let Effect::Send { message, .. } = effect
                && is_flow_controlled(message)
            {
                match leading.links.get_mut(&message.to).filter(|_| message.term == *term) {
                    Some(link) => link.sent(&message.body, &source)?,
                    None => require_of(false, "needless-effect", effect)?,
                }
            }
        }
        // A leader that resigns still tells its followers what it has committed.
        leading.links.retain(|_, link| leads || link.owes_news);
        leading.links.values_mut().try_for_each(|link| link.end_step(&source))?;
        leading.links.retain(|_, _| leads);
        Ok(())
    }

    /// Strikes an effect off the duties.
    fn discharge(&self, effect: &Effect, owed: &mut Owed) -> Checked {
        let position = match effect {
            Effect::Persist { .. } | Effect::Commit(_) => return Ok(()),
            Effect::Restore(snapshot) => {
                return same("restored", &**snapshot, &self.duties.snapshot);
            }
            Effect::Send { message, after } => {
                same("awaited-write", *after, self.driver.awaited(message))?;
                if is_flow_controlled(message) {
                    return Ok(());
                }
                if message.body == Body::TimeoutNow && owed.successors.contains(&message.to) {
                    owed.successors.clear();
                    return Ok(());
                }
                let sent = Effect::Send { message: message.clone(), after: None };
                owed.effects.iter().position(|it| *it == sent)
            }
            _ => owed.effects.iter().position(|it| it == effect),
        };
        let is_owed = position.map(|at| owed.effects.swap_remove(at)).is_some();
        require_of(is_owed, "needless-effect", &format_args!("{effect:?}; due: {:?}", owed.effects))
    }

    /// The member and the invariants of a cluster decide by the view.
    fn check_view(&self) -> Checked {
        let Node { driver: Driver { raft, disk, applied, .. }, duties, .. } = self;
        let Duties { log, leading, .. } = duties;
        let view = raft.view();
        let durable = self.driver.durable_after(0);
        same("ballot", (raft.id(), raft.term(), view.vote), (duties.id, duties.term, duties.vote))?;
        same("role", (view.role, view.leader), (duties.role, duties.leader))?;
        same("loyalty", !view.leader_silent, duties.is_loyal)?;
        same("abstention", view.abstains, duties.abstains())?;
        same("may-stand-at-start", raft.may_stand_at_start(), duties.may_stand_at_start())?;
        same("end-of-log", (view.log.last_term(), view.log.last_index()), log.end())?;
        same("first-index", view.log.first_index().0, log.base + 1)?;
        same("group", view.configuration, log.group())?;
        same("latest-snapshot", view.snapshot, &duties.snapshot)?;
        same("commit", raft.commit().0, duties.commit)?;
        same("durable", (view.durable, view.durable_index.0), (disk.hard, durable))?;
        same("handed-out", view.applying.0, *applied)?;
        if durable >= log.base {
            same("applied", *applied, duties.commit.min(durable))?;
        }
        same("transfer", view.transfer, leading.transfer.map(|it| it.to))?;
        same("lease-forfeited", view.lease_forfeited, leading.has_asked_successor)?;
        same("pending-reads", view.pending_reads, leading.reads.len())?;
        same("followers", view.progress.len(), leading.links.len())?;
        for (shown, (id, link)) in view.progress.iter().zip(&leading.links) {
            require_of(shown.id == *id && link.is_shown_by(shown), "progress", &(shown, link))?;
        }
        Ok(())
    }

    /// Removed entries leave nothing behind. That would leak memory, and a model checker would take
    /// equal states for different ones.
    fn check_nothing_remains(&self) -> Checked {
        let log = &self.duties.log;
        let base = log.snapshot(log.base);
        let mut membership = Membership::new(base.index, base.configuration);
        for (index, change) in log.changes(log.base + 1..=log.last()) {
            same("possible-change", membership.append(index, change), Ok(()))?;
        }
        same("rebuilt-membership", self.driver.raft.membership(), &membership)?;
        same("rebuilt-log", self.driver.raft.log(), &log.to_log())
    }
}

pub(super) fn is_flow_controlled(message: &Message) -> bool {
    matches!(message.body, Body::Append { .. } | Body::Snapshot(_) | Body::Commit { .. })
}

/// A state that is just beyond what the protocol can have written has to be refused.
fn check_impossible_start(drill: &mut Drill, mut state: Restored) -> Checked {
    let base = state.snapshot.index;
    let last_index = state.log.last_index();
    let refusal = match drill.within(0..=2) {
        0 => {
            state.hard_state.commit = last_index.next();
            InvalidState::CommitPastEnd { commit: last_index.next(), last_index }
        }
        1 => {
            let snapshot = &mut state.snapshot;
            *(if drill.one_in(2) { &mut snapshot.index.0 } else { &mut snapshot.term.0 }) += 1;
            InvalidState::LogWithoutSnapshot { snapshot: (snapshot.index, snapshot.term), base }
        }
        _ => {
            let taken = state.changes.last().map_or(base, |(index, _)| *index);
            let index = drill.pick(&[taken, last_index.next()]);
            state.changes.push((index, MembershipChange::leave()));
            InvalidState::ChangeWithoutEntry { index }
        }
    };
    same("impossible-start", Raft::new(state).err(), Some(refusal))
}
