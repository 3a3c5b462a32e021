//! A cluster with mostly tiny limits, its clients, and a record of its messages about files.

use bytes::Bytes;
use quorate_drill_kit::verdict::{at_most, breach, require};
use quorate_drill_kit::{Checked, Drill};
use quorate_member::{Config, Member, Output, PeerMessage, Request, StoreMessage, Timer};
use quorate_mvcc::{
    DeleteRangeRequest, PutRequest, RangeRequest, RequestOp, Revision, Scan, StoreOptions,
    TxnRequest,
};
use quorate_oracle::damage_counts::check_counts;
use quorate_oracle::disk_layout::harmful_rot;
use quorate_oracle::etcd_model::every_key;
use quorate_vfs::MemDisk;
use quorate_world::Exposed;

use super::files;
use super::messages::{is_about_files, store_message};
use super::old_age;
use crate::harness::{Cluster, Judged, MILLISECOND, Record, SECOND, compact, txn};

/// Far more steps than the largest transfer or compaction of a drill takes.
pub(super) const MAX_STEPS: u64 = 20_000;

pub(super) struct MonitoredCluster<'a> {
    pub(super) drill: &'a mut Drill,
    pub(super) cluster: Cluster,
    /// The episode's messages about records and snapshots.
    pub(super) sent: Vec<PeerMessage>,
    /// When a member last began to write, or lacked something.
    pub(super) active_at: u64,
    /// Whether clients write while the drill waits. That must not push any deadline back.
    pub(super) is_under_load: bool,
    /// A message that keeps arriving while the drill waits.
    pub(super) echo: Option<PeerMessage>,
    victim: usize,
    keys: u64,
    pub(super) max_value_bytes: u64,
}

impl<'a> MonitoredCluster<'a> {
    pub(super) fn new(drill: &'a mut Drill, size: usize) -> Self {
        let is_large = size > 2 && drill.one_in(12);
        let max_value_bytes = if is_large { drill.magnitude(256..=100_000) } else { 80 };
        MonitoredCluster {
            cluster: draw_cluster(drill, size, max_value_bytes),
            sent: Vec::new(),
            active_at: 0,
            is_under_load: false,
            echo: None,
            victim: drill.below(size as u64) as usize,
            keys: drill.pick(&[2, 5, 10]),
            max_value_bytes,
            drill,
        }
    }

    /// True in one of so many cases, in which it takes the note.
    pub(super) fn sometimes(&mut self, cases: u64, note: &str) -> bool {
        self.drill.one_in(cases).then(|| self.drill.note(|| note.to_owned())).is_some()
    }

    pub(super) fn config(&self, node: usize) -> &Config {
        &self.cluster.nodes[node].config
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
        let node = (self.victim + self.drill.pick(&[0, 0, 0, 1])) % self.cluster.nodes.len();
        self.drill.note(|| format!("the victim is n{node}"));
        self.cluster.nodes[node].disk.power_loss(|_| true);
        node
    }

    pub(super) fn records(&self, node: usize) -> Vec<files::Record> {
        files::records(self.member(node), self.disk(node))
    }

    /// Damages a byte beyond what a checksum can correct.
    pub(super) fn rot(&mut self, node: usize, place: &Exposed) {
        self.drill.note(|| format!("{} rots", place.file));
        files::flip(self.drill, &mut self.cluster.nodes[node].disk, place, 2);
    }

    pub(super) fn sent_by_stores(&self) -> impl Iterator<Item = &StoreMessage> {
        self.sent.iter().filter_map(store_message)
    }

    /// Delivers a message, and settles.
    pub(super) fn convey(&mut self, message: PeerMessage) -> Checked {
        self.cluster.deliver(message);
        self.settle()
    }

    /// Delivers so many of the held messages, and of the answers to them.
    pub(super) fn deliver_held(&mut self, count: u64) -> Checked {
        for _ in 0..count {
            let Some(message) = self.cluster.messages.pop_front() else { break };
            self.convey(message)?;
        }
        Ok(())
    }

    /// Lets upkeeps pass. Only members with rot scrub, since that takes much of a drill's time.
    pub(super) fn pass(&mut self, upkeeps: u64) -> Checked {
        for node in &mut self.cluster.nodes {
            if let Some(member) = &mut node.member {
                member.set_scrub_interval(harmful_rot(&node.disk).next().map(|_| 0));
            }
        }
        self.advance(upkeeps * self.cluster.intervals.upkeep)
    }

    /// Demands that a condition is met within `limit`. The clock takes ever longer strides, which
    /// stay well below the timeout of a transfer.
    pub(super) fn wait(
        &mut self,
        limit: u64,
        case: &str,
        is_met: &dyn Fn(&Self) -> bool,
    ) -> Checked {
        let began = self.cluster.now;
        let max_stride = limit.min(self.config(0).snapshot_retry_ns) / 8;
        while !is_met(self) {
            let waited = self.cluster.now - began;
            require(waited <= limit, case, || {
                format!("there is no {} within {} ms", case.replace('-', " "), limit / MILLISECOND)
            })?;
            if waited > 2 * self.cluster.intervals.upkeep {
                self.cluster.now += max_stride.min(waited);
            }
            self.make_noise()?;
            self.pass(1)?;
        }
        Ok(())
    }

    /// The limit of a wait in which dozens of transfers may fail, and hundreds of upkeeps pass.
    pub(super) fn eventually(&self) -> u64 {
        40 * self.config(0).snapshot_retry_ns
    }

    pub(super) fn make_noise(&mut self) -> Checked {
        self.echo.clone().map_or(Ok(()), |message| self.convey(message))?;
        if self.is_under_load { self.write() } else { Ok(()) }
    }

    /// Cuts a member's power and starts it. If it has led, the others elect a leader.
    pub(super) fn restart(&mut self, node: usize) -> Checked {
        self.cluster.crash(node);
        let refusal = |error| breach("refuses", format!("n{node} does not restart\n{error}"));
        self.cluster.start(node).map_err(refusal)?;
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

    /// Puts a value, or deletes a key.
    pub(super) fn write(&mut self) -> Checked {
        let number = self.drill.below(self.keys);
        let put = self.draw_put(number, self.max_value_bytes);
        let key = put.key.clone();
        let nest = |operation| TxnRequest { success: vec![operation], ..TxnRequest::default() };
        let request = match self.drill.below(8) {
            0 => Request::DeleteRange(DeleteRangeRequest { key, ..DeleteRangeRequest::default() }),
            1 => txn(vec![RequestOp::Put(put)]),
            2 => txn(vec![RequestOp::Txn(nest(RequestOp::Put(put)))]),
            _ => Request::Put(put),
        };
        self.submit(request)
    }

    /// Rarely writes more records than a member would repair or queue at once.
    pub(super) fn maybe_write_hundreds(&mut self) -> Checked {
        for _ in 0..if self.sometimes(16, "300 values are put") { 3 } else { 0 } {
            let success = (0..100).map(|key| RequestOp::Put(self.draw_put(key, 80))).collect();
            self.submit(txn(success))?;
        }
        Ok(())
    }

    /// No other write has the same value.
    fn draw_put(&mut self, key: u64, max_bytes: u64) -> PutRequest {
        let padding = "-".repeat(self.drill.below(max_bytes - 16) as usize);
        let value = Bytes::from(format!("{:016x}{padding}", self.drill.next_u64()));
        PutRequest { key: format!("k{key}").into(), value, ..PutRequest::default() }
    }

    /// Compacts the whole history, or a part of it.
    pub(super) fn compact(&mut self) -> Checked {
        let newest = self.member(self.leader()).store().revision();
        let revision = Revision((newest.0 - self.drill.pick(&[0, 0, 1, 6])).max(1));
        self.submit(compact(revision))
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

impl Judged for MonitoredCluster<'_> {
    fn cluster(&mut self) -> &mut Cluster {
        &mut self.cluster
    }

    fn check_step(&mut self, record: &Record) -> Checked {
        let Record { node, at: now, .. } = *record;
        self.drill.set_time(now);
        // A comparison of hashes may go on into later episodes, and disturb them.
        self.cluster.messages.retain(|it| !asks_for_hash(it));
        for message in record.sent().filter(|it| is_about_files(it) && !asks_for_hash(it)) {
            if let Some(StoreMessage::Fetch { chunk, .. }) = store_message(message) {
                at_most("chunk-bytes", chunk.len, self.config(node).chunk_bytes)?;
            }
            self.sent.push(message.clone());
        }
        let member = self.member(node);
        check_counts(node, member.health(), member.damage().count())?;
        if record.outputs.iter().any(|it| matches!(it, Output::Disk { .. }))
            || member.damage().next().is_some()
            || !member.is_caught_up()
            || member.is_receiving_snapshot()
        {
            self.active_at = now;
        }
        Ok(())
    }
}

fn asks_for_hash(message: &PeerMessage) -> bool {
    matches!(store_message(message), Some(StoreMessage::WantHash { .. }))
}

fn draw_cluster(drill: &mut Drill, size: usize, max_value_bytes: u64) -> Cluster {
    let mut cluster = Cluster::stopped(size, &|_| {});
    let upkeep = drill.magnitude(100 * MILLISECOND..=5 * SECOND);
    cluster.intervals.upkeep = upkeep;
    cluster.intervals.heartbeat = 3 * upkeep;
    cluster.intervals.housekeeping = 3 * upkeep;
    let read_retry_ns = drill.within(upkeep..=2 * upkeep);
    let segment_bytes = drill.pick(&[5, 12, 40]) * max_value_bytes as u32;
    for node in &mut cluster.nodes {
        // Only the drill begins elections.
        node.held_timers = vec![Timer::Election, Timer::Jitter];
        node.config.election_timeout_ns = 10_000 * upkeep;
        node.config.compare_every_ns = 1 << 62;
        node.config.read_retry_ns = read_retry_ns;
        node.config.snapshot_retry_ns = 32 * read_retry_ns;
        draw_limits(drill, &mut node.config, segment_bytes, max_value_bytes);
    }
    if drill.one_in(3) {
        old_age::age(drill, &mut cluster);
    }
    cluster.start_all();
    cluster.records.clear();
    drill.set_time(cluster.now);
    cluster
}

fn draw_limits(drill: &mut Drill, config: &mut Config, segment_bytes: u32, value_bytes: u64) {
    config.snapshot_every = drill.within(3..=12);
    config.snapshot_keep = drill.within(0..=6);
    let log_bytes = drill.weighted(&[(1, 400..=900), (2, 1 << 32..=u64::MAX)]);
    config.snapshot_bytes = drill.magnitude(log_bytes);
    let max_chunk = drill.pick(&[value_bytes, 4 * value_bytes, 16 * value_bytes, u32::MAX.into()]);
    config.chunk_bytes = drill.magnitude(value_bytes * 3 / 4..=max_chunk) as u32;
    config.upkeep_bytes = drill.pick(&[200, 4_000]);
    config.scrub_bytes = drill.magnitude(1 << 24..=1 << 40) as usize;
    config.wal.segment_bytes = drill.pick(&[1 << 10, 2 << 10, 8 << 10]);
    // Without a cache each read meets the damage.
    config.store = StoreOptions {
        segment_bytes,
        flush_bytes: drill.pick(&[1, 300, 300]),
        cache_bytes: 0,
        changes_a_step: drill.pick(&[16, 256]),
    };
}
