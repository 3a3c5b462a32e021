//! Registers on omnipaxos, in quorate's simulator. The README says what it finds.

use omnipaxos::{ClusterConfig, OmniPaxos, ServerConfig, storage::StorageOp::*, storage::*};
use omnipaxos::{ballot_leader_election::Ballot, messages::Message, util::LogEntry};
use quorate_engine::history::{Data, Op, RegisterOp};
use quorate_engine::service::{Context, Event, Files, Request, Server};
use quorate_engine::{Nanos, NodeId, fuzz::Fuzz, workload::Store, workload::Workload};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Reads go through the log too, so only a wrong log can give a wrong answer.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Command(Request, RegisterOp);

/// A snapshot has the last write of each key.
type Writes = BTreeMap<Data, RegisterOp>;

impl Entry for Command {
    type Snapshot = Writes;
}

impl Snapshot<Command> for Writes {
    fn create(entries: &[Command]) -> Writes {
        let writes = entries.iter().filter(|it| matches!(it.1, RegisterOp::Write { .. }));
        writes.map(|Command(_, op)| (op.key().clone(), op.clone())).collect()
    }
    fn merge(&mut self, delta: Writes) {
        self.extend(delta);
    }
    fn use_snapshots() -> bool {
        true
    }
}

#[derive(Default, Serialize, Deserialize)]
struct State {
    log: BTreeMap<usize, Command>,
    promise: Option<Ballot>,
    accepted: Option<Ballot>,
    decided: usize,
    compacted: usize,
    snapshot: Option<Writes>,
}

/// Every change is atomic, and durable before anything that follows it.
struct Disk(State, Files);

macro_rules! methods {
    ($($set:ident($($it:ident: $type:ty),*) = $op:expr;)* -- $($get:ident($($arg:tt)*) -> $out:ty = $value:expr;)*) => {
        $(fn $set(&mut self, $($it: $type),*) -> StorageResult<()> { self.write_atomically(vec![$op]) })*
        $(fn $get($($arg)*) -> StorageResult<$out> { Ok($value) })*
    };
}

impl Storage<Command> for Disk {
    fn write_atomically(&mut self, ops: Vec<StorageOp<Command>>) -> StorageResult<()> {
        let Disk(state, files) = self;
        for op in ops {
            let end = state.compacted + state.log.len();
            match op {
                AppendEntry(entry) => state.log.extend([(end, entry)]),
                AppendEntries(entries) => state.log.extend((end..).zip(entries)),
                AppendOnPrefix(from, entries) => {
                    state.log.retain(|index, _| *index < from);
                    state.log.extend((from..).zip(entries));
                }
                Trim(first) => state.log.retain(|index, _| *index >= first),
                SetPromise(ballot) => state.promise = Some(ballot),
                SetAcceptedRound(ballot) => state.accepted = Some(ballot),
                SetDecidedIndex(index) => state.decided = index,
                SetCompactedIdx(index) => state.compacted = index,
                SetSnapshot(snapshot) => state.snapshot = snapshot,
                SetStopsign(sign) => assert!(sign.is_none(), "nobody reconfigures"),
            }
        }
        files.save("state", state);
        Ok(())
    }

    methods! {
        append_entry(it: Command) = AppendEntry(it);
        append_entries(it: Vec<Command>) = AppendEntries(it);
        append_on_prefix(from: usize, it: Vec<Command>) = AppendOnPrefix(from, it);
        trim(it: usize) = Trim(it);
        set_promise(it: Ballot) = SetPromise(it);
        set_accepted_round(it: Ballot) = SetAcceptedRound(it);
        set_decided_idx(it: usize) = SetDecidedIndex(it);
        set_compacted_idx(it: usize) = SetCompactedIdx(it);
        set_snapshot(it: Option<Writes>) = SetSnapshot(it);
        set_stopsign(it: Option<StopSign>) = SetStopsign(it);
        --
        get_promise(&self) -> Option<Ballot> = self.0.promise;
        get_accepted_round(&self) -> Option<Ballot> = self.0.accepted;
        get_decided_idx(&self) -> usize = self.0.decided;
        get_compacted_idx(&self) -> usize = self.0.compacted;
        get_snapshot(&self) -> Option<Writes> = self.0.snapshot.clone();
        get_stopsign(&self) -> Option<StopSign> = None;
        get_log_len(&self) -> usize = self.0.log.len();
        get_suffix(&self, from: usize) -> Vec<Command> = self.get_entries(from, self.0.compacted + self.0.log.len())?;
        get_entries(&self, from: usize, to: usize) -> Vec<Command> =
            (from..to).map(|at| self.0.log.get(&at).cloned()).collect::<Option<_>>().unwrap_or_default();
    }
}

/// A server: its consensus, its registers, and the number of entries that these reflect.
struct Replica(OmniPaxos<Command, Disk>, Store, usize);

fn boot(context: &mut Context<Message<Command>>) -> Replica {
    let (pid, nodes) = (u64::from(context.node().0) + 1, vec![1, 2, 3]);
    let cluster = ClusterConfig { configuration_id: 1, nodes, ..Default::default() };
    let server = ServerConfig { pid, buffer_size: 16, election_tick_timeout: 5, ..<_>::default() };
    let disk = Disk(context.files().load("state").unwrap_or_default(), context.files());
    context.set_timer("tick", Nanos::ZERO);
    Replica(cluster.build_for_server(server, disk).expect("it is valid"), Store::default(), 0)
}

impl Server for Replica {
    type Message = Message<Command>;

    fn handle(&mut self, event: Event<Self::Message>, context: &mut Context<Self::Message>) {
        let (Replica(paxos, store, applied), mut messages) = (self, Vec::new());
        match event {
            Event::Request(request, Op::Register(op)) => drop(paxos.append(Command(request, op))),
            Event::Message(_, message) => paxos.handle_incoming(message),
            Event::Connected(peer) => paxos.reconnected(u64::from(peer.0) + 1),
            Event::Timer(name) => {
                paxos.tick();
                context.set_timer(name, Nanos::from_millis(20));
            }
            _ => {}
        }
        paxos.take_outgoing_messages(&mut messages);
        messages.into_iter().for_each(|it| context.send(NodeId(it.get_receiver() as u32 - 1), it));
        for entry in paxos.read_decided_suffix(*applied).unwrap_or_default() {
            match entry {
                LogEntry::Decided(Command(request, op)) => context.reply(request, store.apply(op)),
                LogEntry::Snapshotted(it) => *store = it.snapshot.into_values().collect(),
                other => unreachable!("{other:?} is not decided"),
            }
        }
        *applied = paxos.get_decided_idx();
        if *applied >= paxos.get_compacted_idx() + 16 {
            paxos.snapshot(None, true).expect("decided entries can be compacted");
        }
    }
}

fn main() {
    Fuzz::of_servers(boot, Workload::register()).run(1_000);
}
