use quorate_history::{KvOp, RegisterOp};

use super::*;
use crate::campaign::RunOptions;
use crate::fuzz::{Fuzz, Plan, Subject};
use crate::workload::{Store, TransactionKind, Workload};
use crate::{Fault, LocalTime, Nanos, NetworkConfig, ScheduledFault, Seed, WorldTime};

#[derive(Clone, Copy, Debug, PartialEq)]
enum Flaw {
    None,
    /// No flaw either: it appends each write to a journal.
    NoneWithJournal,
    RepliesFirst,
    ForgetsTheDirectory,
    EveryServerAnswers,
}

/// Only n0 serves, from a log that has the last write of each key.
struct Keeper {
    flaw: Flaw,
    writes: Vec<RegisterOp>,
}

impl Server for Keeper {
    type Message = ();

    fn handle(&mut self, event: Event<()>, context: &mut Context<()>) {
        let Event::Request(request, Op::Register(op)) = event else { return };
        if context.node() != NodeId(0) && self.flaw != Flaw::EveryServerAnswers {
            return context.refuse(request, "not the leader");
        }
        let mut store = Store::from_iter(self.writes.clone());
        let result = store.apply(op.clone());
        if self.flaw == Flaw::RepliesFirst {
            context.reply(request, result.clone());
        }
        if let RegisterOp::Write { key, .. } = &op {
            self.writes.retain(|write| write.key() != key);
            self.writes.push(op.clone());
            let files = context.files();
            if self.flaw == Flaw::ForgetsTheDirectory {
                files.write("new", &serde_json::to_vec(&self.writes).unwrap());
                files.sync("new");
                files.rename("new", "log");
            } else if self.flaw == Flaw::NoneWithJournal {
                files.append_record("journal", &op);
            } else {
                files.save("log", &self.writes);
            }
        }
        context.reply(request, result);
    }
}

fn keeper(flaw: Flaw) -> Fuzz<Service<Keeper>> {
    let boot = move |context: &mut Context<()>| Keeper {
        flaw,
        writes: context
            .files()
            .load("log")
            .unwrap_or_else(|| context.files().load_records("journal")),
    };
    Fuzz::of_servers(boot, Workload::register()).servers(2)
}

#[test]
fn a_sound_server_passes_with_failing_disks_and_on_a_network_of_packets() {
    let packets = keeper(Flaw::None).network(NetworkConfig::default());
    for fuzz in [keeper(Flaw::None), keeper(Flaw::NoneWithJournal), packets] {
        let runs = (1..=60).map(|seed| fuzz.outcome(&fuzz.plan(seed), RunOptions::default()));
        let runs: Vec<_> = runs.collect();
        assert!(runs.iter().all(|run| run.failure.is_none() && run.empty.is_none()));
        assert!(runs.iter().any(|run| run.faults.contains_key("halt")));
    }
}

#[test]
fn each_mistake_with_files_or_servers_is_found_with_the_faults_that_it_needs() {
    for (flaw, needs) in [
        (Flaw::RepliesFirst, None),
        (Flaw::ForgetsTheDirectory, Some(&["power_loss"][..])),
        (Flaw::EveryServerAnswers, Some(&[])),
    ] {
        let found = keeper(flaw).find(1, 500).unwrap_or_else(|| panic!("{flaw:?} is not found"));
        let kinds: Vec<&str> = found.plan.faults.iter().map(|it| it.fault.kind()).collect();
        assert!(needs.map_or(!kinds.is_empty(), |needs| kinds == needs), "{flaw:?}: {found:?}");
    }
}

#[test]
fn servers_hear_when_connections_break_and_are_back() {
    struct Listener;
    impl Server for Listener {
        type Message = ();
        fn handle(&mut self, event: Event<()>, context: &mut Context<()>) {
            let millis = context.now().since(LocalTime::EPOCH).as_nanos() / 1_000_000;
            context.note(format!("{millis} {event:?}"));
        }
    }
    let (n0, n1, lasts) = (NodeId(0), NodeId(1), Nanos::from_millis(50));
    let faults = [
        (100, Fault::OneWay { from: vec![n1], to: vec![n0], lasts }),
        (200, Fault::Crash { node: n1, down_for: lasts }),
        (300, Fault::Pause { node: n1, lasts }),
    ];
    let faults = faults.map(|(at, fault)| ScheduledFault {
        at: WorldTime::from_millis(at),
        on: None,
        fault,
    });
    let fuzz = Fuzz::of_servers(|_| Listener, Workload::kv()).servers(2).clients(0).without_disks();
    let plan = Plan { noise_seed: Seed(1), faults: faults.into() };
    let trace = fuzz.outcome(&plan, RunOptions { trace: true }).trace;
    let heard = |node| {
        let notes = trace.iter().filter(|event| event.node == Some(node)).flat_map(|it| &it.notes);
        let notes = notes.filter_map(|note| note.as_str()?.split_once("(NodeId"));
        Vec::from_iter(notes.map(|(words, _)| words)).join(", ")
    };
    assert_eq!(
        heard(0),
        "0 Connected, 100 Disconnected, 150 Connected, 200 Disconnected, 250 Connected"
    );
    assert_eq!(heard(1), "0 Connected, 100 Disconnected, 150 Connected, 250 Connected");
}

#[test]
fn files_show_what_their_operations_leave_on_a_disk() {
    let files = Files::default();
    files.append("a", b"hello");
    files.write_at("a", 7, b"!");
    files.write("b", b"a long text");
    files.write("b", b"short");
    files.set_len("b", 2);
    files.replace("c", b"first");
    files.replace("c", b"");
    files.write("d", b"gone");
    files.remove("d");
    let mut disk = quorate_vfs::MemDisk::new();
    quorate_vfs::DiskOp::execute_all(&files.take_operations(), &mut disk).unwrap();
    for files in [files, Files::of(&disk)] {
        let contents: Vec<_> = files.names().iter().filter_map(|name| files.read(name)).collect();
        assert_eq!(contents, [&b"hello\0\0!"[..], b"sh", b""]);
    }
}

#[test]
fn a_journal_drops_its_torn_last_record_and_goes_on() {
    let whole = Files::default();
    whole.append_record("j", &"first");
    let first = whole.read("j").unwrap().len();
    whole.append_record("j", &"second");
    let bytes = whole.read("j").unwrap();
    for at in first..bytes.len() {
        let mut changed = bytes.clone();
        changed[at] ^= 1;
        for torn in [&bytes[..at], &changed] {
            let files = Files::default();
            files.write("j", torn);
            assert_eq!(files.load_records::<String>("j"), ["first"]);
            files.append_record("j", &"third");
            assert_eq!(files.load_records::<String>("j"), ["first", "third"]);
        }
    }
}

/// Answers from a store of its own, which it saves.
struct Unreplicated(Store);

impl Server for Unreplicated {
    type Message = ();

    fn handle(&mut self, event: Event<()>, context: &mut Context<()>) {
        if let Event::Request(request, Op::Kv(op)) = event {
            context.files().append_record("journal", &op);
            context.reply(request, self.0.apply(op));
        }
    }
}

#[test]
fn transactions_hold_on_one_store_and_not_on_two() {
    let boot = |context: &mut Context<()>| {
        let journal: Vec<KvOp> = context.files().load_records("journal");
        Unreplicated(Store::from_iter(journal))
    };
    for kind in [TransactionKind::ListAppend, TransactionKind::RwRegister] {
        let fuzz = || Fuzz::of_servers(boot, Workload::transactions(kind, 3).unwrap());
        assert!(fuzz().servers(1).find(1, 10).is_none(), "{kind:?}");
        assert!(fuzz().servers(2).find(1, 10).is_some(), "{kind:?}");
    }
}
