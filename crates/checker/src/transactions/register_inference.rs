//! Inference for a key that is only overwritten. A value that was written once identifies its
//! writer, but no read shows the order of the writes.

use super::accesses_by_key::{Access, Action, Item, KeyAccesses, printable};
use super::anomaly::AnomalyKind;
use super::single_key_anomalies::Findings;
use super::version_order::{AmbiguousRead, Key, Read, Status, Version};

pub(super) fn infer<'a>(accesses: &KeyAccesses<'a>, findings: &mut Findings<'_>) -> Key<'a> {
    let mut key = Key::new(accesses.name, accesses.initial, false);
    // No committed state holds these: their transaction failed, or wrote the key again.
    let mut dirty = Vec::new();
    for own in accesses.by_transaction() {
        let writes = own.iter().filter(|access| !access.is_read());
        let mut writes = writes.map(|&Access { txn, value, .. }| Version { txn, value });
        if findings.status(own[0].txn) != Status::Aborted {
            key.versions.extend(writes.next_back());
        }
        dirty.extend(writes);
    }
    key.versions.sort_by_key(|version| version.value);
    dirty.sort_by_key(|version| version.value);
    for own in accesses.by_transaction() {
        for (index, read) in own.iter().enumerate().filter(|(_, access)| access.is_read()) {
            let &Access { txn, action, value } = read;
            let (before, after) = own.split_at(index);
            if let Some(previous) = before.last().filter(|previous| previous.value != value) {
                findings.report(AnomalyKind::Internal, [txn], |[txn]| {
                    let did = if previous.is_read() { "read" } else { "written" };
                    let (name, previous) = (printable(key.name), previous.value);
                    format!("T{txn} read {value} from key {name} after it had {did} {previous}.")
                });
            }
            if writes(before, value) {
                continue;
            }
            let initial = (value == key.initial).then_some(0);
            let written = with_value(&key.versions, value).filter(|(it, _)| it.txn != txn);
            let mut candidates = initial.into_iter().chain(written.map(|(_, number)| number));
            let is_certain = action == Action::Read && findings.status(txn) == Status::Committed;
            match (candidates.next(), candidates.next()) {
                (None, _) if is_certain => report(&key, read, after, &dirty, findings),
                (Some(version), None) if is_certain => {
                    let is_update =
                        before.iter().all(Access::is_read) && !after.iter().all(Access::is_read);
                    key.reads.push(Read { version, txn, is_update });
                }
                _ => key.ambiguous.push(AmbiguousRead {
                    txn,
                    value,
                    is_equal: action == Action::Read,
                }),
            }
        }
    }
    key
}

fn writes(accesses: &[Access<'_>], value: Item<'_>) -> bool {
    accesses.iter().any(|access| !access.is_read() && access.value == value)
}

/// The sorted versions that have a value, each with its number.
fn with_value<'v, 'a>(
    versions: &'v [Version<'a>],
    value: Item<'a>,
) -> impl Iterator<Item = (&'v Version<'a>, u32)> {
    let first = versions.partition_point(|version| version.value < value);
    versions[first..].iter().take_while(move |it| it.value == value).zip(first as u32 + 1..)
}

/// Names the anomaly of a read whose value no other transaction can have committed.
fn report<'a>(
    key: &Key<'a>,
    read: &Access<'a>,
    after: &[Access<'a>],
    dirty: &[Version<'a>],
    findings: &mut Findings<'_>,
) {
    let &Access { txn, value, .. } = read;
    let sentence = |reader, but: &str| {
        format!("T{reader} read {value} from key {}, but {but}.", printable(key.name))
    };
    if writes(after, value) {
        findings
            .report(AnomalyKind::FutureRead, [txn], |[txn]| sentence(txn, "wrote it only later"));
    } else if let Some((write, _)) = with_value(dirty, value).next() {
        let (kind, outcome) = match findings.status(write.txn) {
            Status::Aborted => (AnomalyKind::G1a, "failed"),
            _ => (AnomalyKind::G1b, "replaced it before it committed"),
        };
        findings.report(kind, [txn, write.txn], |[txn, writer]| {
            sentence(txn, &format!("T{writer}, which wrote that, {outcome}"))
        });
    } else {
        findings
            .report(AnomalyKind::GarbageRead, [txn], |[txn]| sentence(txn, "nobody wrote that"));
    }
}
