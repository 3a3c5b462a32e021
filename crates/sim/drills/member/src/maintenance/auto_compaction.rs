//! Automatic compaction keeps the retained history, drops older history within a few of etcd's
//! periods, and writes few entries. Time passes in jumps, from milliseconds to months.

use quorate_drill_kit::verdict::{at_most, failed, require};
use quorate_drill_kit::{Checked, Drill};
use quorate_member::{Request, Retention};
use quorate_mvcc::Revision;

use crate::harness::{Cluster, SECOND, check_outputs, compact, describe, id_of, put};

const STEPS: u32 = 120;
const MINUTE: u64 = 60 * SECOND;
/// The clock does not overflow in a drill's jumps of this length, which is about a year.
const MAX_TICK: u64 = 1 << 55;

struct History {
    cluster: Cluster,
    retention: Retention,
    /// The time of each write, and its revision.
    writes: Vec<(u64, i64)>,
    led_since: u64,
    compacted_at: Option<u64>,
}

pub(super) fn run(drill: &mut Drill) -> Checked {
    let retention = match drill.below(6) {
        0 => Retention::Revisions(drill.magnitude(0..=u64::MAX)),
        1 => Retention::Revisions(drill.within(0..=12)),
        _ => Retention::Time(drill.magnitude(SECOND..=u64::MAX)),
    };
    let size = drill.pick(&[1, 1, 2]);
    let cluster = Cluster::with_leader(size, &|config| config.retention = Some(retention));
    cluster.note(drill, || format!("{size} members retain {retention:?}"));
    let mut history = History {
        led_since: cluster.now,
        cluster,
        retention,
        writes: Vec::new(),
        compacted_at: None,
    };
    let span = if let Retention::Time(kept) = retention { kept } else { history.period() };
    let tick = (span / drill.pick(&[3, 10, 13, 25])).min(MAX_TICK);
    let ticks_per_write = drill.pick(&[1, 1, 3, 30]);
    while drill.next_step(STEPS) {
        if drill.one_in(ticks_per_write) {
            history.send_request(drill)?;
        }
        history.pass(tick, drill)?;
    }
    check_outputs(&mut history.cluster)
}

impl History {
    fn send_request(&mut self, drill: &mut Drill) -> Checked {
        let store = self.cluster.member(0).store();
        let revision = Revision(store.compact_revision().0.max(0) + 1);
        let request = match drill.below(50) {
            0 => {
                self.led_since = self.cluster.now;
                self.compacted_at = None;
                Request::TransferLeadership(id_of(drill.pick(&self.cluster.running())))
            }
            1 | 2 if revision <= store.revision() => compact(revision),
            _ => put("k", "v"),
        };
        self.cluster.note(drill, || format!("n0 gets {}", describe(&request)));
        let revision = self.cluster.call(0, request).map_err(failed)?.body.revision();
        self.writes.push((self.cluster.now, revision.0));
        Ok(())
    }

    fn pass(&mut self, tick: u64, drill: &mut Drill) -> Checked {
        let applied = self.cluster.member(0).applied();
        let before = self.cluster.member(0).store().compact_revision().0;
        self.cluster.jump(tick);
        let now = self.cluster.now;
        let member = self.cluster.member(0);
        let compacted = member.store().compact_revision().0;
        drill.set_time(now);
        drill.observe(compacted);
        at_most(
            "entries-of-compaction",
            member.applied().0 - applied.0,
            u64::from(compacted > before),
        )?;
        if compacted > before {
            let oldest = self.oldest_retained(now);
            require(compacted <= oldest, "wrong-retention", || {
                format!("the leader compacts to revision {compacted}, and has to retain {oldest}")
            })?;
            let last = self.compacted_at.replace(now);
            require(
                last.is_none_or(|it| now - it >= self.period() / 10),
                "early-compaction",
                || "the leader compacts more than ten times as often as etcd".to_owned(),
            )?;
        }
        // A member knows only roughly when a revision was written: etcd to a tenth of the retention.
        let max_delay = match self.retention {
            Retention::Time(kept) => kept / 2 + (4 * self.period()).min(kept.saturating_mul(2)),
            Retention::Revisions(_) => 4 * self.period(),
        };
        let earlier = now.saturating_sub(max_delay + 3 * tick);
        let due = self.oldest_retained(earlier);
        require(earlier < self.led_since || compacted.max(1) >= due, "late-compaction", || {
            format!("a compaction to revision {due} is long overdue")
        })
    }

    /// The time between etcd's compactions.
    fn period(&self) -> u64 {
        match self.retention {
            Retention::Revisions(_) => 5 * MINUTE,
            Retention::Time(kept) => kept.min(60 * MINUTE),
        }
    }

    fn oldest_retained(&self, now: u64) -> i64 {
        let revision_at =
            |time| self.writes.iter().rfind(|(at, _)| *at <= time).map_or(1, |it| it.1);
        match self.retention {
            Retention::Revisions(kept) => revision_at(now).saturating_sub_unsigned(kept),
            Retention::Time(kept) => revision_at(now.saturating_sub(kept)),
        }
    }
}
