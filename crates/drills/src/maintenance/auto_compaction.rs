//! Automatic compaction keeps the retained history, drops older history in each period, and writes
//! at most one entry in a period. Times count in ticks of upkeep, which may be minutes long.

use quorate_drill::Checked;
use quorate_member::Retention;

use crate::member_checks::check_outputs;
use crate::member_harness::{Cluster, SECOND, put};
use quorate_drill::Drill;
use quorate_drill::verdict::{require, same};

const STEPS: u32 = 120;
const MINUTE: u64 = 60 * SECOND;
/// etcd's period for a retention in revisions, and its longest one for a retention in time.
const PERIOD_BY_REVISIONS: u64 = 5 * MINUTE;
const MAX_PERIOD: u64 = 60 * MINUTE;

struct History {
    retention: Retention,
    tick: u64,
    /// The store's revision at each tick since the start.
    revisions: Vec<i64>,
    /// The tick of the last compaction.
    compacted_at: usize,
}

pub(super) fn run(drill: &mut Drill) -> Checked {
    let tick = drill.pick(&[SECOND, MINUTE / 2, MINUTE, 10 * MINUTE]);
    let retention = match (MINUTE / 2..=MINUTE).contains(&tick) {
        true => Retention::Revisions(drill.within(0..=12)),
        false => Retention::Time(tick * drill.pick(&[5, 10, 13, 20, 40])),
    };
    drill.note(|| format!("members retain {retention:?}, and have a tick of {tick} ns"));
    let mut cluster = Cluster::stopped(drill.pick(&[1, 1, 2]), &|config| {
        config.retention = Some(retention);
        config.election_timeout_ns = 40 * tick;
    });
    cluster.intervals.upkeep = tick;
    cluster.intervals.heartbeat = 10 * tick;
    let start = cluster.now;
    cluster.start_all();
    let revisions = vec![1; ((cluster.now - start) / tick) as usize];
    let mut history = History { retention, tick, revisions, compacted_at: 0 };
    let ticks_per_write = drill.pick(&[1, 1, 3, 30]);
    while drill.next_step(STEPS) {
        if drill.one_in(ticks_per_write) {
            drill.note(|| "a client writes".to_owned());
            same("refusal", cluster.call(0, put("k", "v")).err(), None)?;
        }
        drill.note(|| "a tick passes".to_owned());
        history.pass_tick(&mut cluster, drill)?;
    }
    check_outputs(&mut cluster)
}

impl History {
    fn pass_tick(&mut self, cluster: &mut Cluster, drill: &mut Drill) -> Checked {
        let applied = cluster.member(0).applied();
        let before = cluster.member(0).store().compact_revision().0;
        cluster.advance(self.tick);
        let member = cluster.member(0);
        let now = self.revisions.len();
        self.revisions.push(member.store().revision().0);
        let compacted = member.store().compact_revision().0;
        drill.observe(compacted);
        let entries = member.applied().0 - applied.0;
        same("entries-of-compaction", entries, u64::from(compacted > before))?;
        let period = self.period();
        if compacted > before {
            let waited = now - std::mem::replace(&mut self.compacted_at, now);
            require(waited >= period, "early-compaction", || {
                format!("the leader compacts after {waited} ticks of a period of {period}")
            })?;
            let (min, max) = self.targets(now);
            require((min..=max).contains(&compacted), "wrong-retention", || {
                format!("the leader compacts to {compacted}, and not to {min}..={max}")
            })?;
        }
        // A period has ended at one of the last `period` ticks.
        let Some(earlier) = now.checked_sub(period) else { return Ok(()) };
        let (due, _) = self.targets(earlier + 1);
        require(compacted.max(0) >= due, "late-compaction", || {
            format!("revision {due} is due for a whole period, but the store begins at {compacted}")
        })
    }

    fn period(&self) -> usize {
        let period = match self.retention {
            Retention::Revisions(_) => PERIOD_BY_REVISIONS,
            Retention::Time(kept) => kept.min(MAX_PERIOD),
        };
        (period / self.tick) as usize
    }

    /// The lowest and the highest revision to which a compaction at this tick may go. As in etcd, a
    /// retention in time is exact to a tenth.
    fn targets(&self, at: usize) -> (i64, i64) {
        let before = |ticks: u64| at.checked_sub(ticks as usize).map_or(0, |at| self.revisions[at]);
        match self.retention {
            Retention::Revisions(kept) => (before(0) - kept as i64, before(0) - kept as i64),
            Retention::Time(kept) => {
                let kept = kept / self.tick;
                (before(kept + kept.div_ceil(10) - 1), before(kept))
            }
        }
    }
}
