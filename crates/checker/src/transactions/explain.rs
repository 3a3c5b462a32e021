//! Turns a cycle, or the search's refutation of a level, into an anomaly with a sentence for each
//! dependency.

use quorate_history::{Consistency, Isolation, OperationId, Precedence};

use super::accesses_by_key::{Txn, printable};
use super::anomaly::{Anomaly, AnomalyKind, Dependency, DependencyKind};
use super::commit_order_search::{Solution, solve};
use super::dependencies::{Dependencies, Edge};
use super::topological_order::Order;
use super::version_order::{Key, Observation, Status};
use super::{cycles, precedence_edges};
use crate::budget::Budget;
use crate::delta_debugging::shrink_while;

/// Explains why the transactions of `core` have no order at `level`. The anomaly has as few of them
/// as the budget allows, and the weakest level that these rule out.
pub(super) fn refutation(
    observation: &Observation<'_>,
    core: &[Txn],
    level: Consistency,
    is_weaker: impl Fn(Consistency) -> bool,
    budget: &mut Budget<'_>,
) -> Anomaly {
    let core = observation.restricted(core);
    let mut refutes = |kept: &[Txn], level| {
        budget.spend(size(&core)).ok()?;
        has_no_order(&core.restricted(kept), level, budget)
    };
    let mut kept: Vec<Txn> = (0..core.transactions.len() as Txn).collect();
    shrink_while(&mut kept, |kept| refutes(kept, level));
    let mut weaker: Vec<_> = Consistency::DISTINCT.to_vec();
    weaker.retain(|&it| is_weaker(it));
    // An anomaly that needs neither sessions nor real time is named without them.
    weaker.sort_by_key(|it| it.precedence());
    let level = weaker.into_iter().find(|&it| refutes(&kept, it) == Some(true)).unwrap_or(level);
    let few = core.restricted(&kept);
    let forced = gravest_cycle(&few, level);
    let shows_precedence = forced.as_ref().map_or(Precedence::Unordered, Anomaly::precedence);
    let mut anomaly = forced
        .or_else(|| cycle_in_likely_order(few.clone(), level))
        .unwrap_or_else(|| no_valid_order(Vec::new()));
    anomaly.violates = level;
    if shows_precedence != level.precedence() {
        precedence_edges::add_needed(&mut anomaly, &few, |loose| {
            budget.spend(size(loose)).ok()?;
            has_no_order(loose, level, budget)
        });
    }
    add_missing(&mut anomaly.operations, few.transactions.iter().map(|it| it.id));
    let is_shared = |key: &&Key<'_>| key.versions.iter().any(|it| it.txn != key.versions[0].txn);
    let ordered = few.keys.iter().filter(|key| key.ordered > 0).filter(is_shared);
    add_missing(&mut anomaly.operations, ordered.filter_map(|key| witness(&few, key, key.ordered)));
    anomaly
}

/// The steps that it takes to set a search up.
const fn size(observation: &Observation<'_>) -> u64 {
    (observation.transactions.len() + observation.keys.len()) as u64
}

/// `None` if a limit is reached.
fn has_no_order(
    few: &Observation<'_>,
    level: Consistency,
    budget: &mut Budget<'_>,
) -> Option<bool> {
    Some(matches!(solve(few, &Dependencies::of(few), level, budget).ok()?, Solution::Core(_)))
}

pub(crate) fn no_valid_order(operations: Vec<OperationId>) -> Anomaly {
    let summary = "No order of these transactions explains their answers.";
    Anomaly::new(AnomalyKind::NoValidOrder, operations, summary.to_owned())
}

fn gravest_cycle(few: &Observation<'_>, level: Consistency) -> Option<Anomaly> {
    let graph = Dependencies::of(few);
    let strongest = level.isolation().max(Isolation::Snapshot);
    let mut kinds = cycles::KINDS.into_iter().filter(|(_, isolation)| *isolation <= strongest);
    kinds.find_map(|kind| {
        Some(cycle(few, kind.0, &cycles::shortest(&graph, kind, level.precedence())?))
    })
}

/// Every order of the versions closes some cycle. This finds that of the order which the other
/// dependencies and the times suggest.
fn cycle_in_likely_order(mut few: Observation<'_>, level: Consistency) -> Option<Anomaly> {
    let graph = Dependencies::of(&few);
    let committed = Consistency::new(Isolation::ReadCommitted, level.precedence());
    let order = Order::new(graph.predecessors(committed), graph.events(committed).end).ok()?;
    if few.keys.iter().any(|key| !key.ambiguous.is_empty()) {
        return None;
    }
    for key in &mut few.keys {
        key.assume_order(|txn| order.position(txn));
        key.witness = None;
    }
    let mut anomaly = gravest_cycle(&few, level)?;
    anomaly.summary += " Any other order of their writes closes a cycle too.";
    Some(anomaly)
}

pub(super) fn cycle(observation: &Observation<'_>, kind: AnomalyKind, edges: &[Edge]) -> Anomaly {
    let mut operations: Vec<_> =
        edges.iter().map(|it| observation.transaction(it.from).id).collect();
    let summary = match operations[..] {
        [one, other] => format!("Each of T{one} and T{other} has to come before the other."),
        _ => {
            format!("Each of {} transactions has to come before the next, in a cycle.", edges.len())
        }
    };
    let (mut cycle, mut witnesses) = (Vec::new(), Vec::new());
    for edge in edges {
        let (first, second) =
            (observation.transaction(edge.from), observation.transaction(edge.to));
        if edge.kind >= DependencyKind::Process {
            cycle.push(match edge.kind {
                DependencyKind::Process => precedence_edges::of_session(first, second),
                _ => precedence_edges::of_real_time(first, second),
            });
            continue;
        }
        let key = &observation.keys[edge.key as usize];
        let (sentence, evidence) = match edge.kind {
            DependencyKind::WriteWrite => write_write(observation, key, edge),
            DependencyKind::WriteRead => (write_read(observation, key, edge), None),
            _ => read_write(observation, key, edge),
        };
        witnesses.extend(evidence);
        let key = Some(key.name.clone());
        cycle.push(Dependency { from: first.id, to: second.id, kind: edge.kind, key, sentence });
    }
    add_missing(&mut operations, witnesses);
    Anomaly { cycle, ..Anomaly::new(kind, operations, summary) }
}

fn add_missing(operations: &mut Vec<OperationId>, more: impl IntoIterator<Item = OperationId>) {
    let mut known: std::collections::BTreeSet<_> = operations.iter().copied().collect();
    operations.extend(more.into_iter().filter(|&id| known.insert(id)));
}

/// The transaction with the shortest read of a list that shows at least `elements` elements.
fn witness(observation: &Observation<'_>, key: &Key<'_>, elements: usize) -> Option<OperationId> {
    let read = key.reads.iter().find(|read| key.is_list && read.version as usize >= elements);
    read.map(|read| observation.transaction(read.txn).id).or(key.witness)
}

/// The first version from `start` on that a transaction wrote.
fn version_of(key: &Key<'_>, txn: Txn, start: u32) -> Option<u32> {
    (start..=key.versions.len() as u32).find(|&version| key.writer(version) == Some(txn))
}

fn ids(observation: &Observation<'_>, edge: &Edge) -> [OperationId; 2] {
    [edge.from, edge.to].map(|txn| observation.transaction(txn).id)
}

/// The sentence, and the transaction whose read shows the order.
fn write_write(
    observation: &Observation<'_>,
    key: &Key<'_>,
    edge: &Edge,
) -> (String, Option<OperationId>) {
    let ([from, to], name) = (ids(observation, edge), printable(key.name));
    let first = version_of(key, edge.from, 1).expect("it wrote the key");
    let second = version_of(key, edge.to, first + 1).expect("it wrote a later version");
    let (earlier, later) = (key.value(first), key.value(second));
    if !key.is_list {
        return (
            format!("T{from} wrote {earlier} to key {name} before T{to} wrote {later}."),
            None,
        );
    }
    let witness = witness(observation, key, key.ordered.min(second as usize));
    let shown = witness.map_or_else(String::new, |id| format!(", as the read of T{id} shows"));
    (
        format!("T{from} appended {earlier} to key {name} before T{to} appended {later}{shown}."),
        witness,
    )
}

fn write_read(observation: &Observation<'_>, key: &Key<'_>, edge: &Edge) -> String {
    let ([from, to], name) = (ids(observation, edge), printable(key.name));
    let mut versions = key.reads.iter().filter(|read| read.txn == edge.to).map(|read| read.version);
    let value =
        key.value(versions.find(|&it| key.writer(it) == Some(edge.from)).expect("it read one"));
    let wrote = if key.is_list { "appended" } else { "wrote" };
    let is_unknown = observation.transaction(edge.from).status == Status::Unknown;
    let so = if is_unknown { format!(", so T{from} committed") } else { String::new() };
    format!("T{from} {wrote} {value} to key {name}, and T{to} read that{so}.")
}

/// The sentence, and the writer of a register's version that was read.
fn read_write(
    observation: &Observation<'_>,
    key: &Key<'_>,
    edge: &Edge,
) -> (String, Option<OperationId>) {
    let ([from, to], name) = (ids(observation, edge), printable(key.name));
    let replaced_by = |version: u32| {
        if version as usize <= key.ordered {
            return version_of(key, edge.to, version + 1);
        }
        let mut updates = key.reads.iter().filter(|read| read.is_update && read.txn == edge.to);
        updates.any(|read| read.version == version).then(|| version_of(key, edge.to, 1))?
    };
    let mut versions =
        key.reads.iter().filter(|read| read.txn == edge.from).map(|read| read.version);
    let (read, later) =
        versions.find_map(|it| Some((it, replaced_by(it)?))).expect("it missed one");
    let (old, new) = (key.value(read), key.value(later));
    if key.is_list {
        return (format!("T{from} read key {name} without the {new} that T{to} appended."), None);
    }
    let writer = key.writer(read).map(|txn| observation.transaction(txn).id);
    (format!("T{from} read {old} from key {name}, which T{to} overwrote with {new}."), writer)
}
