//! Three real members live through one script. A defect between each member and its monitor makes
//! them look like members with a mistake.

use std::collections::{BTreeMap, BTreeSet};

use quorate_member::{Config, LeaseRequest, Request, RequestToken, Retention, StreamRequest};
use quorate_mvcc::{LeaseId, PutRequest, RangeRequest, Revision, StreamId, Ttl, WatchRequest};
use quorate_vfs::{DiskOp, MemDisk};

use super::*;

const MS: u64 = 1_000_000;

#[derive(Clone, Copy, Debug)]
enum Defect {
    None,
    /// The members run with other settings than they were given.
    Setting(fn(&mut Config)),
    /// A timer takes this many percent of its time.
    Timer(Timer, u64),
    /// The members ignore the inputs, or omit the outputs, whose debug text has these words.
    Ignores(&'static str),
    Omits(&'static str),
}

struct Node {
    member: Member,
    monitor: Monitor,
    disk: MemDisk,
    /// The inputs to come, each with its millisecond.
    inputs: Vec<(u64, Input)>,
}

struct Cluster {
    nodes: BTreeMap<u64, Node>,
    defect: Defect,
    now: u64,
    requests: u64,
    /// The network loses the messages whose debug text has these words.
    loses: &'static str,
    violations: BTreeSet<String>,
}

fn settings(id: u64) -> Settings {
    let config = Config {
        election_timeout_ns: 100 * MS,
        request_timeout_ns: 600 * MS,
        read_retry_ns: 40 * MS,
        snapshot_every: 10,
        snapshot_keep: 0,
        snapshot_retry_ns: 200 * MS,
        watch_progress_ns: 150 * MS,
        retention: Some(Retention::Time(500 * MS)),
        wal: quorate_wal::WalOptions { segment_bytes: 1 << 16 },
        ..Config::new(NodeId(id), 1, Some([1, 2, 3].map(NodeId).into()), id << 32)
    };
    Settings { config, heartbeat: 25 * MS, housekeeping: 20 * MS, upkeep: 50 * MS, work_pause: MS }
}

impl Cluster {
    fn start(defect: Defect) -> Cluster {
        let start = |id| {
            let (mut config, mut disk) = (settings(id).config, MemDisk::new());
            if let Defect::Setting(change) = defect {
                change(&mut config);
            }
            let (mut member, _) = Member::start(config, &mut disk, Time(0)).expect("it starts");
            member.set_step_limit(1);
            let monitor = Monitor::new(settings(id), Time(0));
            (id, Node { member, monitor, disk, inputs: Vec::new() })
        };
        let (nodes, violations) = ([1, 2, 3].map(start).into(), BTreeSet::new());
        let mut cluster =
            Cluster { nodes, defect, now: 0, requests: 0, loses: "nothing", violations };
        (1..=3).for_each(|id| cluster.finish_step(id));
        cluster
    }

    fn node(&mut self, id: u64) -> &mut Node {
        self.nodes.get_mut(&id).expect("it is a member")
    }

    fn step(&mut self, id: u64, input: Input) {
        let (now, defect) = (Time(self.now * MS), self.defect);
        let Node { member, monitor, disk, .. } = self.node(id);
        monitor.note_input(now, &input, member);
        if !matches!(defect, Defect::Ignores(words) if format!("{input:?}").contains(words)) {
            member.handle(now, input, disk);
        }
        self.finish_step(id);
    }

    fn finish_step(&mut self, id: u64) {
        let (now, defect, loses) = (self.now, self.defect, self.loses);
        while let Some(output) = self.node(id).member.poll() {
            let (text, node) = (format!("{output:?}"), self.node(id));
            if matches!(defect, Defect::Omits(words) if text.contains(words)) {
                continue;
            }
            node.monitor.note_output(&output);
            match output {
                Output::Send(message) if !text.contains(loses) => {
                    self.node(message.to().0).inputs.push((now + 1, Input::Peer(message)));
                }
                Output::Disk { batch, operations, .. } => {
                    DiskOp::execute_all(&operations, &mut node.disk).expect("the disk works");
                    node.inputs.push((now + 1, Input::Disk { batch, result: Ok(()) }));
                }
                Output::Reads(batch) => {
                    node.inputs.push((now, Input::Reads(batch.execute(&node.disk))))
                }
                Output::SetTimer(timer) => {
                    let mut after = match timer {
                        Timer::Election => 100,
                        Timer::Jitter => 20 * id,
                        Timer::Heartbeat => 25,
                        Timer::Housekeeping => 20,
                        Timer::Upkeep => 50,
                        Timer::Compaction | Timer::Watches => 1,
                    };
                    if let Defect::Timer(wrong, percent) = defect
                        && wrong == timer
                    {
                        after = after * percent / 100;
                    }
                    node.monitor.note_timer(timer, after * MS);
                    node.inputs.retain(|(_, it)| !matches!(it, Input::Timer(set) if *set == timer));
                    node.inputs.push((now + after, Input::Timer(timer)));
                }
                _ => {}
            }
        }
        let Node { member, monitor, .. } = self.node(id);
        monitor.check(member);
        let violation = monitor.clock.violation.take();
        self.violations.extend(violation.map(|it| it.text));
    }

    fn run(&mut self, millis: u64) {
        for now in self.now + 1..=self.now + millis {
            self.now = now;
            for id in 1..=3 {
                while let Some(due) = self.node(id).inputs.iter().position(|(at, _)| *at <= now) {
                    let (_, input) = self.node(id).inputs.remove(due);
                    self.step(id, input);
                }
            }
        }
    }

    fn ask(&mut self, id: u64, request: Request) {
        self.requests += 1;
        let token = RequestToken(self.requests);
        self.step(id, Input::Request { token, credential: None, request });
    }
}

/// The promises that members break in the script. Member 1 leads first.
fn violations(defect: Defect) -> BTreeSet<String> {
    let mut cluster = Cluster::start(defect);
    let put = || Request::Put(PutRequest { key: "a".into(), ..PutRequest::default() });
    cluster.run(500);
    cluster.loses = "ReadIndex";
    cluster.ask(3, Request::Range(RangeRequest { key: "a".into(), ..RangeRequest::default() }));
    cluster.run(100);
    cluster.loses = "NodeId(3)";
    cluster.ask(1, Request::Lease(LeaseRequest::Grant { id: LeaseId::from_wire(7), ttl: Ttl(1) }));
    (0..20).for_each(|_| cluster.ask(1, put()));
    cluster.run(30);
    let (key, start) = ("a".into(), Some(Revision(1)));
    let watch = WatchRequest { key, start, progress: true, ..WatchRequest::default() };
    for request in [StreamRequest::Room(1 << 20), StreamRequest::Create(watch)] {
        cluster.step(1, Input::Watch { stream: StreamId(0), request });
    }
    cluster.ask(1, Request::TransferLeadership(NodeId(3)));
    cluster.run(700);
    for loses in ["Snapshot", "Chunk", "nothing"] {
        cluster.loses = loses;
        cluster.run(500);
    }
    cluster.loses = "NodeId(1)";
    cluster.ask(3, put());
    cluster.run(700);
    // All members are paused for nine election timeouts.
    cluster.ask(3, put());
    cluster.now += 900;
    cluster.run(300);
    cluster.violations
}

#[track_caller]
fn assert_reports(defect: Defect, promises: &[&str]) {
    let found = violations(defect);
    for words in promises {
        assert!(found.iter().any(|it| it.contains(words)), "{defect:?}: {words}: {found:#?}");
    }
}

#[test]
fn correct_members_keep_their_time_bounds_through_partitions_and_pauses() {
    assert_eq!(violations(Defect::None), BTreeSet::new());
}

#[test]
fn time_bounds_report_elections_that_are_early_or_late() {
    for (percent, how) in [(40, "early"), (300, "late")] {
        let promises = ["give up a silent leader", "campaign", "step down", "abort a leadership"];
        let promises = promises.map(|action| format!("{how}: it has to {action}"));
        assert_reports(
            Defect::Timer(Timer::Election, percent),
            &promises.each_ref().map(|it| &**it),
        );
    }
    assert_reports(Defect::Ignores("RequestVoteReply"), &["act on a quorum"]);
    assert_reports(Defect::Omits("RequestVote {"), &["RequestVote to n1"]);
    let selfish = |config: &mut Config| config.raft.priority = u32::from(config.id.0 == 3);
    assert_reports(Defect::Setting(selfish), &["a granted PreVoteReply to n1"]);
}

#[test]
fn time_bounds_report_late_replication() {
    assert_reports(Defect::Timer(Timer::Heartbeat, 120), &["send heartbeats"]);
    assert_reports(Defect::Omits("Append {"), &["late with Append"]);
    assert_reports(Defect::Setting(|it| it.raft.max_inflight_messages = 1), &["fit the window"]);
    assert_reports(Defect::Omits("Commit {"), &["Commit to n1"]);
    assert_reports(Defect::Ignores("Commit {"), &["advance its commit index"]);
    assert_reports(Defect::Timer(Timer::Compaction, 1_000), &["apply the next"]);
}

#[test]
fn time_bounds_report_late_snapshots() {
    assert_reports(Defect::Setting(|it| it.snapshot_every *= 5), &["take a snapshot"]);
    let slow = Defect::Setting(|it| it.snapshot_retry_ns *= 3);
    assert_reports(slow, &["unanswered snapshot", "lost chunk"]);
}

#[test]
fn time_bounds_report_wrong_time_outs_and_missing_retries() {
    assert_reports(
        Defect::Setting(|it| it.request_timeout_ns -= 50 * MS),
        &["early: it has to time"],
    );
    assert_reports(
        Defect::Setting(|it| it.request_timeout_ns += 50 * MS),
        &["late: it has to time"],
    );
    assert_reports(Defect::Setting(|it| it.read_retry_ns *= 5), &["ask its leader again"]);
    assert_reports(Defect::Omits("Propose"), &["forward a lost write"]);
}

#[test]
fn time_bounds_report_leases_and_revisions_that_live_too_long() {
    assert_reports(Defect::Setting(|it| it.clock_drift_ppm = 100_000), &["lease 7"]);
    assert_reports(Defect::Setting(|it| it.retention = None), &["compact a revision"]);
    assert_reports(Defect::Timer(Timer::Upkeep, 120), &["periodic tasks"]);
}

#[test]
fn time_bounds_report_watches_that_hear_too_little_or_too_much() {
    assert_reports(Defect::Setting(|it| it.watch_progress_ns /= 2), &["early: it has to notify"]);
    assert_reports(Defect::Setting(|it| it.watch_progress_ns *= 4), &["late: it has to notify"]);
    assert_reports(Defect::Ignores("Room"), &["advance a watch"]);
}
