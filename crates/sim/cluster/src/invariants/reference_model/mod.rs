//! AsDocumented: members do what the [reference model](quorate_oracle::etcd_model) does.
//!
//! Members that all make the same mistake agree with each other, and a history shows neither a
//! wrong refusal nor what a role allows. So the model follows the committed log, with the first
//! member that applies an entry.
//!
//! | file | what it judges |
//! | --- | --- |
//! | `log_entries` | Each entry is a request that a client sent, or one that members make themselves. |
//! | `forwarded_requests` | Each request that a follower passes on is one that a client waits for. |
//! | `response_checks` | Each field of each response, and the reason of each refusal. |
//! | `call_checks` | The answers and writes of the calls that a member serves: locks, logins, status, backups. |
//! | `overload` | The cause of each refusal for lack of room. |
//! | `membership_changes` | The answers to membership changes and leadership transfers. |
//! | `state_comparison` | The state of each member. |
//! | `token_lifetimes` | How long a member honours a token. |
//! | `watch_permissions` | The permissions of open watches. |

mod call_checks;
mod forwarded_requests;
mod log_entries;
mod membership_changes;
mod overload;
mod response_checks;
mod state_comparison;
#[cfg(test)]
mod tests;
mod token_lifetimes;
mod watch_permissions;

use std::collections::{BTreeMap, BTreeSet};

use log_entries::ClientEntry;
use quorate_engine::NodeId;
use quorate_member::{Config, Request, Ticket};
use quorate_mvcc::{Revision, StreamId, WatchId};
use quorate_oracle::etcd_model::Model;
use quorate_oracle::symptom::Symptom;
use quorate_raft::Term;
use response_checks::Responder;
use token_lifetimes::TokenLifetimes;

use super::fault_model::unnoticed_jumps;
use super::no_early_expiry::NoEarlyExpiry;
use super::watch_prefix::WatchPrefix;
use super::{Breach, Checked, ClusterEvent, Context, Invariant, MemberStep};
use crate::nodes::member_settings;
use crate::schedule::Schedule;

pub(super) const NAME: &str = "AsDocumented";
pub(super) const STATEMENT: &str = "every answer, every refusal and every member's state is what \
    a sequential model of etcd makes of the committed log";

/// The error describes a member's mistake, as a sentence without its subject.
type Verdict = Result<(), Symptom>;

#[derive(Debug)]
pub(super) struct AsDocumented {
    model: Model,
    members: Vec<MemberRecord>,
    /// The hash that members have returned for each compacted revision and revision.
    hashes: BTreeMap<(Revision, Revision), u64>,
    compared: state_comparison::ComparedState,
    no_early_expiry: NoEarlyExpiry,
}

/// The check's state for one member.
#[derive(Debug)]
struct MemberRecord {
    config: Config,
    /// The writes of its clients that were not refused and have no entry yet.
    proposed: Vec<Request>,
    /// The entries of its clients that it has not applied yet.
    logged: Vec<ClientEntry>,
    /// The forwarded changes and transfers that have reached it.
    asked: Vec<(quorate_raft::NodeId, Term, Ticket)>,
    tokens: TokenLifetimes,
    /// The auth token of each watch stream.
    streams: BTreeMap<StreamId, String>,
    /// The watches that were open when they were last checked.
    watches: BTreeSet<(StreamId, WatchId)>,
    /// How often the member has found damage in its store.
    damage_found: u64,
    watch_prefix: WatchPrefix,
    load: overload::Load,
}

impl Invariant for AsDocumented {
    #[inline]
    fn inspect(&mut self, step: &MemberStep<'_>, run: &Context<'_>) -> Checked {
        self.judge(step, run).map_err(|wrong| violation(run.step.node, wrong))?;
        self.no_early_expiry.check(run.step.time, &step.change.activity.replies)?;
        self.members[run.member()].watch_prefix.check(step, &self.model)
    }

    fn on(&mut self, event: ClusterEvent<'_>, run: &Context<'_>) -> Checked {
        let ClusterEvent::End = event else { return Ok(()) };
        run.cluster.members().try_for_each(|(node, member, disk)| {
            let compared = self.compare_keys(member, disk, false);
            compared.map_err(|wrong| violation(node, wrong))
        })
    }

    fn model(&self) -> Option<&Model> {
        Some(&self.model)
    }
}

fn violation(node: NodeId, wrong: Symptom) -> Breach {
    Breach::new(NAME, &wrong.case, &[&node, &wrong.about], format!("{node} {wrong}"))
}

impl AsDocumented {
    pub(super) fn new(schedule: &Schedule) -> AsDocumented {
        let record = |node| MemberRecord {
            config: member_settings::config(schedule, NodeId(node), false, 0),
            proposed: Vec::new(),
            logged: Vec::new(),
            asked: Vec::new(),
            tokens: TokenLifetimes::new(schedule.cluster.token_ttl().as_nanos()),
            streams: BTreeMap::new(),
            watches: BTreeSet::new(),
            damage_found: 0,
            watch_prefix: WatchPrefix::default(),
            load: overload::Load::default(),
        };
        AsDocumented {
            model: Model::new(),
            members: (0..schedule.cluster.member_nodes()).map(record).collect(),
            hashes: BTreeMap::new(),
            compared: state_comparison::ComparedState::default(),
            no_early_expiry: NoEarlyExpiry::new(unnoticed_jumps(schedule)),
        }
    }

    fn judge(&mut self, step: &MemberStep<'_>, run: &Context<'_>) -> Verdict {
        let MemberStep { change, node, disk } = *step;
        let (member, activity, applied) = (&node.member, change.activity, change.after.applied);
        let is_reloaded = change.booted || change.restored();
        let has_applied = is_reloaded || applied != change.before.applied;
        if let Some(call) = &activity.call {
            self.members[change.member].note_call(call);
            self.check_authorization(call)?;
        }
        if has_applied {
            while self.model.last_index() < applied {
                self.follow_entry(member, change.member, run.shadow)?;
            }
            self.compare_state(change, member)?;
            self.members[change.member].tokens.follow(&self.model, change);
        }
        let record = &mut self.members[change.member];
        activity.forwarded.iter().try_for_each(|it| record.check_forwarded(it, node))?;
        record.check_copy(change)?;
        record.tokens.note_uses(activity);
        // Damage may have interrupted a write, and a later write would hide the half-done change.
        let found = member.health().found;
        let has_met_damage = !member.store().is_in_long_write()
            && std::mem::replace(&mut record.damage_found, found) < found;
        if is_reloaded || has_met_damage {
            self.compare_keys(member, disk, true)?;
        }
        self.check_load(step)?;
        for reply in &activity.replies {
            self.check_reply(reply, &Responder::of(change, member, reply, run.shadow))?;
        }
        if let Some(turn) = &activity.call_turn {
            self.check_call(turn, change, member)?;
        }
        if has_applied || !activity.watch_requests.is_empty() {
            self.members[change.member].logged.retain(|entry| entry.index > applied);
            self.check_watches(change, member)?;
        }
        Ok(())
    }
}
