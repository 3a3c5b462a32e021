use super::*;
use crate::{Input, Io, NoStart, NodeId, Step, TimerId, View};
use quorate_vfs::{Disk as _, DiskOp, DiskPath, ReadDisk as _};

/// A counter on a disk. Without a sync it reports numbers that a loss of power takes back.
struct Counter {
    syncs: bool,
}

struct Node {
    count: u64,
}

const FILE: &str = "count";

impl System for Counter {
    type Node = Node;
    type Message = ();
    type Violation = String;

    fn boot(&mut self, io: &mut Io<'_, ()>) -> Result<Node, NoStart> {
        let file = DiskPath::new(FILE).expect("a name");
        let disk = io.disk();
        if disk.len(&file).is_err() {
            disk.create(&file).expect("it is new");
            disk.sync_dir(&DiskPath::root()).expect("it is there");
        }
        // A crash may have come between a write and its sync.
        disk.sync(&file).expect("it is there");
        let count = disk.len(&file).expect("it is there");
        io.set_timer(TimerId(0), Nanos::from_millis(10));
        Ok(Node { count })
    }

    fn handle(&mut self, node: &mut Node, input: Input<()>, io: &mut Io<'_, ()>) {
        match input {
            Input::Timer(_) => {
                let file = DiskPath::new(FILE).expect("a name");
                let write =
                    DiskOp::Write { file: file.clone(), offset: node.count, data: "x".into() };
                let sync = self.syncs.then_some(DiskOp::Sync { file });
                io.submit(0, std::iter::once(write).chain(sync).collect());
            }
            _ => {
                node.count += 1;
                io.set_timer(TimerId(0), Nanos::from_millis(10));
            }
        }
    }

    fn observe(&mut self, step: &Step, view: &View<'_, Self>) -> Result<(), String> {
        let written = view
            .disk(NodeId(0))
            .map_or(0, |disk| disk.durable_end(&DiskPath::new(FILE).expect("a name")));
        let said = view.node(step.node).map_or(0, |node| node.count);
        if written >= said {
            Ok(())
        } else {
            Err(format!("{said} was said, and {written} is durable"))
        }
    }
}

#[test]
fn a_sound_system_passes_and_a_missing_sync_is_found_without_any_fault() {
    assert!(Fuzz::of(|| Counter { syncs: true }).find(1, 50).is_none());
    let found = Fuzz::of(|| Counter { syncs: false }).find(1, 50).expect("it is found");
    assert_eq!((found.seed, found.failure.kind), (1, Kind::Invariant));
    assert_eq!(found.plan.faults, [], "it needs none");
}

#[test]
fn the_same_seed_does_the_same_and_faults_end_in_time() {
    let fuzz = Fuzz::of(|| Counter { syncs: true }).servers(3);
    for seed in 0..500 {
        let plan = fuzz.plan(seed);
        assert_eq!(plan, fuzz.plan(seed));
        for fault in &plan.faults {
            let ends = fault.at + fault.fault.duration().unwrap_or(Nanos::ZERO);
            assert!(ends <= WorldTime::from_millis(2_001), "{fault}");
        }
        let text = toml::to_string(&plan).expect("it is data");
        assert_eq!(toml::from_str::<Plan>(&text).expect("it reads back"), plan);
    }
}

#[test]
fn a_plan_with_a_mistyped_field_is_refused() {
    let fault = "at_ns = 1\nkind = \"crash\"\nnode = 0\n";
    let error = toml::from_str::<Plan>(&format!("noise_seed = \"1\"\n[[faults]]\n{fault}"));
    let error = error.expect_err("it would replay without its faults").to_string();
    assert!(error.contains("unknown field `faults`"), "{error}");
}

#[test]
fn a_failure_names_its_replay_command_and_the_saved_plan_fails_again() {
    let fuzz = Fuzz::of(|| Counter { syncs: false });
    let run = std::panic::AssertUnwindSafe(|| fuzz.run(3));
    let said = std::panic::catch_unwind(run).expect_err("it fails");
    let said = said.downcast_ref::<String>().expect("it says how");
    let (_, rest) = said.split_once("QUORATE_REPLAY=").expect("it says how");
    let (file, _) = rest.split_once(" cargo test").expect("and with what");
    let plan = report::read(std::path::Path::new(file));
    let failure = fuzz.live(&plan, false).failure.expect("it fails again");
    assert!(said.contains(&failure.message), "{failure:?}");
}
