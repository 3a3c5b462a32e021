//! Compacts the store's history periodically, like etcd's auto-compaction.
//!
//! Only the leader proposes compactions. Every member samples revisions, since it may become the
//! leader.

use std::collections::VecDeque;

use quorate_mvcc::{CompactRequest, Revision};

use crate::action_queue::{Action, Actions};
use crate::config::Retention;
use crate::core::Core;
use crate::time::Time;

const MINUTE: u64 = 60_000_000_000;
/// The time between compactions under `Retention::Revisions`.
const INTERVAL_BY_REVISIONS: u64 = 5 * MINUTE;
/// The longest time between compactions under `Retention::Time`.
const MAX_INTERVAL: u64 = 60 * MINUTE;
/// How often a member samples the store's revision in one retention period.
const SAMPLES_PER_PERIOD: u64 = 10;

#[derive(Debug, Default)]
pub(crate) struct AutoCompaction {
    /// Samples of the store's revision, oldest first.
    seen: VecDeque<(Time, Revision)>,
    /// When the current period began. A compaction is due at its end.
    last: Option<Time>,
}

impl AutoCompaction {
    /// Samples the store's revision, and proposes a compaction if one is due.
    pub(crate) fn run(&mut self, core: &Core, actions: &mut Actions) {
        let Some(retention) = core.config.retention else { return };
        let (now, revision) = (core.now, core.state.store.revision());
        let AutoCompaction { seen, last } = self;
        let (every, target) = match retention {
            Retention::Revisions(kept) => {
                (INTERVAL_BY_REVISIONS, revision.0.saturating_sub_unsigned(kept))
            }
            Retention::Time(kept) => {
                let is_due = |noted: &(Time, _)| noted.0.after(kept / SAMPLES_PER_PERIOD) <= now;
                if seen.back().is_none_or(is_due) {
                    seen.push_back((now, revision));
                }
                // Finds the newest sample that is older than the retention period.
                while seen.get(1).is_some_and(|noted| noted.0.after(kept) <= now) {
                    seen.pop_front();
                }
                let oldest = seen.front().filter(|noted| noted.0.after(kept) <= now);
                (kept.min(MAX_INTERVAL), oldest.map_or(0, |noted| noted.1.0))
            }
        };
        if last.get_or_insert(now).0 + every > now.0 {
            return;
        }
        if core.consensus.leads() && target > core.state.store.compact_revision().0 {
            let revision = Revision(target);
            actions.push(Action::Compact(CompactRequest { revision }));
        } else {
            self.begin_period(now);
        }
    }

    /// Begins the next period. A dropped proposal begins none, since other periodic work may fill
    /// the leader's log at the same moment of each period.
    pub(crate) fn begin_period(&mut self, now: Time) {
        self.last = Some(now);
    }
}
