//! A cluster with tiny limits, each of whose steps the monitors judge.

use bytes::Bytes;
use quorate_drill::Checked;
use quorate_member::{Config, Member, Output, PeerMessage, Request, StoreMessage, Timer};
use quorate_mvcc::{
    CompactRequest, DeleteRangeRequest, PutRequest, RangeRequest, RequestOp, Revision, Scan,
    StoreOptions, TxnRequest,
};
use quorate_oracle::disk_layout::harmful_rot;
use quorate_oracle::etcd_model::every_key;
use quorate_vfs::MemDisk;
use quorate_world::Exposed;

use super::files::{self, Record};
use super::monitors::Monitors;
use super::monitors::step::{is_about_files, store_message};
use crate::member_harness::{Cluster, Event, MILLISECOND, SECOND};
use quorate_drill::Drill;
use quorate_drill::verdict::require;

/// The time between two upkeeps of a member.
pub(super) const TICK: u64 = 100 * MILLISECOND;
/// Far more steps than the largest transfer or compaction of a drill takes.
pub(super) const MAX_STEPS: u32 = 5_000;

pub(super) struct MonitoredCluster<'a> {
    pub(super) drill: &'a mut Drill,
    pub(super) cluster: Cluster,
    /// The episode's messages about records and snapshots.
    pub(super) sent: Vec<PeerMessage>,
    /// When a member last began to write, or lacked something.
    pub(super) active_at: u64,
    monitors: Vec<Monitors>,
    keys: u64,
}

impl<'a> MonitoredCluster<'a> {
    pub(super) fn new(drill: &'a mut Drill, size: usize) -> Self {
        let mut cluster = Cluster::stopped(size, &|_| {});
        cluster.intervals.upkeep = TICK;
        let read_retry_ns = drill.pick(&[TICK, TICK, 3 * TICK / 2, 2 * TICK]);
        let snapshot_retry_ns = drill.pick(&[8, 12]) * TICK;
        let segment_bytes = drill.pick(&[400, 1_000, 3_000]);
        for node in &mut cluster.nodes {
            node.config.read_retry_ns = read_retry_ns;
            node.config.snapshot_retry_ns = snapshot_retry_ns;
            draw_limits(drill, &mut node.config, segment_bytes);
        }
        cluster.start_all();
        cluster.records.clear();
        let monitors = (0..size).map(|node| Monitors::new(cluster.member(node), cluster.now));
        let monitors = monitors.collect();
        let keys = drill.pick(&[2, 5, 10]);
        MonitoredCluster { drill, cluster, sent: Vec::new(), active_at: 0, monitors, keys }
    }

    pub(super) fn member(&self, node: usize) -> &Member {
        self.cluster.member(node)
    }

    pub(super) fn disk(&self, node: usize) -> &MemDisk {
        &self.cluster.nodes[node].disk
    }

    pub(super) fn leader(&self) -> usize {
        self.cluster.leader().unwrap_or(0)
    }

    /// Chooses the member that an episode strikes. All that it has written becomes durable, so that
    /// it can rot.
    pub(super) fn choose_victim(&mut self) -> usize {
        let node = self.drill.within(0..=self.cluster.nodes.len() as u64 - 1) as usize;
        self.drill.note(|| format!("the victim is n{node}"));
        self.cluster.nodes[node].disk.power_loss(|_| true);
        node
    }

    pub(super) fn records(&self, node: usize) -> Vec<Record> {
        files::records(self.member(node), self.disk(node))
    }

    /// Damages a byte beyond what a checksum can correct, and returns its offset.
    pub(super) fn rot(&mut self, node: usize, place: &Exposed) -> u64 {
        files::flip(self.drill, &mut self.cluster.nodes[node].disk, place, 2)
    }

    pub(super) fn sent_by_stores(&self) -> impl Iterator<Item = &StoreMessage> {
        self.sent.iter().filter_map(store_message)
    }

    /// Judges the one step that the cluster has taken since the last call, if any.
    pub(super) fn judge(&mut self) -> Checked {
        let Some(node) = self.cluster.records.first().map(|it| it.node) else { return Ok(()) };
        let now = self.cluster.now;
        let mut input = None;
        let mut sent = Vec::new();
        for record in self.cluster.records.drain(..) {
            match record.event {
                Event::Input(given) => input = Some(given),
                Event::Output(Output::Send(it)) if is_about_files(&it) => sent.push(it),
                Event::Output(Output::Disk { .. }) => self.active_at = now,
                _ => {}
            }
        }
        // A comparison of hashes after a start may go on into later episodes, and disturb them.
        sent.retain(|message| !asks_for_hash(message));
        self.cluster.messages.retain(|message| !asks_for_hash(message));
        self.monitors[node].judge(&self.cluster, node, input.as_ref(), &sent)?;
        let member = self.member(node);
        if member.damage().next().is_some()
            || !member.is_caught_up()
            || member.is_receiving_snapshot()
        {
            self.active_at = now;
        }
        self.sent.append(&mut sent);
        Ok(())
    }

    pub(super) fn settle(&mut self) -> Checked {
        for _ in 0..MAX_STEPS {
            self.judge()?;
            if !self.cluster.step() {
                return Ok(());
            }
        }
        require(false, "endless", || "the members send or write without end".to_owned())
    }

    pub(super) fn fire(&mut self, node: usize, timer: Timer) -> Checked {
        self.cluster.fire(node, timer);
        self.judge()
    }

    /// Lets ticks pass. Only members with rot scrub, since that would take most of a drill's time.
    pub(super) fn pass(&mut self, ticks: u64) -> Checked {
        for node in &mut self.cluster.nodes {
            if let Some(member) = &mut node.member {
                member.set_scrub_interval(harmful_rot(&node.disk).next().map(|_| 0));
            }
        }
        let deadline = self.cluster.now + ticks * TICK;
        self.settle()?;
        while self.cluster.fire_next_timer(deadline) {
            self.settle()?;
        }
        Ok(())
    }

    /// Demands that a condition is met within so many ticks.
    pub(super) fn wait(
        &mut self,
        ticks: u64,
        case: &str,
        is_met: &dyn Fn(&Self) -> bool,
    ) -> Checked {
        for _ in 0..ticks {
            if is_met(self) {
                return Ok(());
            }
            self.pass(1)?;
        }
        require(is_met(self), case, || format!("'{case}' has not happened within {ticks} upkeeps"))
    }

    /// Cuts a member's power and starts it. If it has led, the others elect a leader.
    pub(super) fn restart(&mut self, node: usize) -> Checked {
        self.drill.note(|| format!("n{node} restarts"));
        self.cluster.crash(node);
        let started = self.cluster.start(node);
        require(started.is_ok(), "refuses", || format!("n{node} does not start: {started:?}"))?;
        self.monitors[node] = Monitors::new(self.member(node), self.cluster.now);
        self.settle()?;
        self.elect()
    }

    /// Lets the members stand in turn, until there is a leader.
    pub(super) fn elect(&mut self) -> Checked {
        for candidate in self.cluster.running() {
            if self.cluster.leader().is_none() {
                for node in self.cluster.running() {
                    self.fire(node, Timer::Election)?;
                }
                self.fire(candidate, Timer::Jitter)?;
                self.settle()?;
            }
        }
        Ok(())
    }

    /// Hands the leader a request, and waits for no answer.
    pub(super) fn submit(&mut self, request: Request) -> Checked {
        self.cluster.request(self.leader(), request);
        self.settle()
    }

    /// Puts a value that no other write has, or deletes a key.
    pub(super) fn write(&mut self) -> Checked {
        let key = Bytes::from(format!("k{}", self.drill.below(self.keys)));
        let width = self.drill.within(16..=80) as usize;
        let value = Bytes::from(format!("{:-<width$x}", self.drill.next_u64()));
        let put = PutRequest { key: key.clone(), value, ..PutRequest::default() };
        let txn = |operation| TxnRequest { success: vec![operation], ..TxnRequest::default() };
        let request = match self.drill.below(8) {
            0 => Request::DeleteRange(DeleteRangeRequest { key, ..DeleteRangeRequest::default() }),
            1 => Request::Txn(txn(RequestOp::Put(put))),
            2 => Request::Txn(txn(RequestOp::Txn(txn(RequestOp::Put(put))))),
            _ => Request::Put(put),
        };
        self.submit(request)
    }

    pub(super) fn write_up_to(&mut self, max: u64) -> Checked {
        let count = self.drill.within(1..=max);
        self.drill.note(|| format!("{count} writes"));
        (0..count).try_for_each(|_| self.write())
    }

    /// Compacts the whole history, or a part of it.
    pub(super) fn compact(&mut self) -> Checked {
        let newest = self.member(self.leader()).store().revision();
        let revision = Revision((newest.0 - self.drill.pick(&[0, 0, 1, 6])).max(1));
        self.drill.note(|| format!("a compaction at revision {revision}"));
        self.submit(Request::Compact(CompactRequest { revision }))
    }

    /// Begins a long read, which delays later compactions until it is dropped.
    pub(super) fn begin_scan(&mut self, node: usize) -> Option<Scan> {
        self.drill.note(|| format!("a long read begins at n{node}"));
        self.cluster.with_member(node, |member, _| member.set_step_limit(1));
        let range = RangeRequest { serializable: true, ..every_key() };
        let token = self.cluster.request(node, Request::Range(range));
        self.cluster.records.clear();
        self.cluster.with_member(node, |member, _| {
            member.set_step_limit(Member::DEFAULT_STEP_LIMIT);
            member.take_scan(token).map(|(_, scan)| scan)
        })
    }
}

fn asks_for_hash(message: &PeerMessage) -> bool {
    matches!(store_message(message), Some(StoreMessage::WantHash { .. }))
}

fn draw_limits(drill: &mut Drill, config: &mut Config, segment_bytes: u32) {
    // Only the drill begins elections.
    config.election_timeout_ns = 1_000 * SECOND;
    config.snapshot_every = drill.within(3..=12);
    config.snapshot_keep = drill.within(0..=6);
    config.snapshot_bytes = if drill.one_in(3) { drill.within(400..=900) } else { 1 << 20 };
    config.chunk_bytes = drill.pick(&[60, 150, 500, 4_000]);
    config.upkeep_bytes = drill.pick(&[200, 4_000]);
    config.scrub_bytes = 1 << 22;
    config.wal.segment_bytes = drill.pick(&[1 << 10, 2 << 10, 8 << 10]);
    // Without a cache each read meets the damage.
    config.store = StoreOptions {
        segment_bytes,
        flush_bytes: drill.pick(&[1, 300, 300]),
        cache_bytes: 0,
        changes_a_step: drill.pick(&[16, 256]),
    };
}
