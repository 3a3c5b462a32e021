//! The messages of verdicts on etcd histories, which name the operations, keys and revisions.
//!
//! Every kind of [`Finding`] and [`UnknownReason`] gets its text here.

use std::fmt::Write;

use quorate_base::units::ExactNanos;
use quorate_history::{
    Compare, CompareTarget, Data, EtcdOp, KeyValue, LeaseId, OperationId, Relation, Watch,
};

use super::classes;
use super::findings::{
    CheckError, CompactionFault, Difference, EarlierOp, ExpiryFault, Finding, Impossibility,
    LeaseFault, OpRef, OrderedOp, PermissionFault, RevisionFault, UnknownReason, WatchFault,
    WriteMismatch, WrongAnswer, WrongExpiry,
};
use crate::ruling::{Refutation, Ruling};
use crate::verdict::{Guarantee, Violation};

pub(crate) fn ruling(judged: Result<(), CheckError<'_>>) -> Ruling {
    match judged {
        Ok(()) => Ruling::Valid,
        Err(CheckError::Unknown(unknown)) => Ruling::Unknown { reason: reason(&unknown) },
        Err(CheckError::Invalid(finding)) => Ruling::Invalid(refutation(&finding)),
    }
}

fn reason(unknown: &UnknownReason<'_>) -> String {
    match unknown {
        UnknownReason::Limit(limit) => limit.to_string(),
        UnknownReason::NoRevision(OpRef { id, op, .. }) => format!(
            "operation {id} ({}) was answered without a revision, by which this model places it: record \
             the header's revision",
            op.name()
        ),
        UnknownReason::NotForTransactions { id, op } => format!(
            "operation {id} (txn) holds an operation of kind {}, which is no part of an etcd transaction",
            op.name()
        ),
        UnknownReason::Writers { limit, explained, furthest } => {
            let furthest = furthest.as_ref().map_or_else(String::new, |finding| {
                format!("; the furthest contradiction: {}", violation(finding).message)
            });
            format!(
                "{limit} while searching which operations of unknown outcome made the revisions that \
                 nobody acknowledged; all answers up to revision {explained} are explained{furthest}"
            )
        }
        UnknownReason::Compactions(limit) => format!(
            "{limit} while searching which compactions of unknown outcome took effect; everything else \
             fits"
        ),
    }
}

pub(crate) fn refutation(finding: &Finding<'_>) -> Refutation {
    Refutation::of(violation(finding), classes::of(finding))
}

pub(crate) fn violation(finding: &Finding<'_>) -> Violation {
    match finding {
        Finding::Revisions(fault) => of_revisions(fault),
        Finding::AgainstRealTime { earlier, later } => against_real_time(earlier, later),
        Finding::StaleRead { read, newest, by } => {
            let message = format!(
                "{} answered at revision {}, but revision {newest} was answered (operation {by}) before \
                 operation {} was invoked",
                name(read),
                read.revision,
                read.id
            );
            about(Guarantee::Linearizability, message, [read.id, *by])
        }
        Finding::Mismatch(wrong) => mismatch(wrong),
        Finding::AgainstWrite { answered, write, shown } => against_write(answered, write, *shown),
        Finding::Watch { id, watch, fault } => {
            let message =
                format!("operation {id} ({}) {}", describe_watch(watch), describe_fault(fault));
            about(Guarantee::Watches, message, [*id])
        }
        Finding::Lease { id, lease, fault } => of_lease(*id, *lease, *fault),
        Finding::WrongExpiry(end) => of_wrong_expiry(end),
        Finding::HeldTwice { earlier, until, later, answered_at } => {
            let message = format!(
                "{} was answered at {}, while {} held the lock: nobody had asked to delete its key, and its \
                 lease was not over, before {}",
                name(later),
                ExactNanos(*answered_at),
                name(earlier),
                ExactNanos(*until)
            );
            about(Guarantee::Exclusion, message, [later.id, earlier.id])
        }
        Finding::Compaction(fault) => of_compactions(fault),
        Finding::Session { guarantee, operation, earlier } => {
            session(*guarantee, operation, earlier)
        }
        Finding::Permission { operation, user, fault } => {
            let user = user.map_or_else(
                || "a client that has not logged in".to_owned(),
                |user| format!("the user {user}"),
            );
            let fault = match fault {
                PermissionFault::CarriedOut => "was carried out, but no permission allowed it",
                PermissionFault::Refused => {
                    "was refused, but their permissions allowed it throughout"
                }
                PermissionFault::LoginDemanded => {
                    "was refused for want of a login, but authentication was off"
                }
            };
            let message = format!("{} of {user} {fault}", name(operation));
            about(Guarantee::Permissions, message, [operation.id])
        }
    }
}

fn about(
    guarantee: Guarantee,
    message: String,
    operations: impl IntoIterator<Item = OperationId>,
) -> Violation {
    let mut unique: Vec<OperationId> = Vec::new();
    for id in operations {
        if !unique.contains(&id) {
            unique.push(id);
        }
    }
    Violation { guarantee, message, operations: unique }
}

/// The operation with its number, kind and keys.
fn name(operation: &OpRef<'_>) -> String {
    let OpRef { id, op, expired, .. } = operation;
    match expired {
        Some(lease) => format!("the end of lease {lease} (of operation {id})"),
        None => format!("operation {id} ({})", describe(op)),
    }
}

fn describe(op: &EtcdOp) -> String {
    match op {
        EtcdOp::Put(put) => format!("put {}", put.key),
        EtcdOp::Range(range) => {
            let kind = if range.serializable { "serializable range" } else { "range" };
            let mut text = format!("{kind} {}", keys(&range.key, &range.range_end));
            if let Some(at) = range.at {
                let _ = write!(text, " at revision {at}");
            }
            text
        }
        EtcdOp::DeleteRange(delete) => {
            format!("delete_range {}", keys(&delete.key, &delete.range_end))
        }
        EtcdOp::Compact { at } => format!("compact at revision {at}"),
        EtcdOp::Txn(txn) => {
            let mut parts: Vec<String> = Vec::new();
            for compare in &txn.compare {
                parts.push(format!("if {}", keys(&compare.key, &compare.range_end)));
            }
            for op in txn.then.iter().chain(&txn.or_else).take(4) {
                parts.push(describe(op));
            }
            parts.dedup();
            format!("txn: {}", parts.join(", "))
        }
        EtcdOp::Watch(watch) => describe_watch(watch),
        EtcdOp::Lock { name, .. } => format!("lock {name}"),
        EtcdOp::Unlock { key } => format!("unlock {key}"),
        other => other.name().to_owned(),
    }
}

fn describe_watch(watch: &Watch) -> String {
    let mut text = format!("watch {}", keys(&watch.key, &watch.range_end));
    if let Some(start) = watch.start {
        let _ = write!(text, " from revision {start}");
    }
    text
}

fn keys(key: &Data, range_end: &Option<Data>) -> String {
    match range_end.as_deref() {
        None | Some([]) => key.to_string(),
        Some([0]) => format!("from {key}"),
        Some(end) => format!("{key} to {}", Data::from(end)),
    }
}

/// As in `version of "a" = 0`.
fn describe_compare(compare: &Compare) -> String {
    let (target, value) = match &compare.target {
        CompareTarget::Version(version) => ("version", version.to_string()),
        CompareTarget::Create(revision) => ("create revision", revision.to_string()),
        CompareTarget::Mod(revision) => ("mod revision", revision.to_string()),
        CompareTarget::Value(value) => ("value", value.to_string()),
        CompareTarget::Lease(lease) => ("lease", lease.to_string()),
    };
    let relation = match compare.op {
        Relation::Equal => "=",
        Relation::NotEqual => "!=",
        Relation::Less => "<",
        Relation::Greater => ">",
    };
    format!("{target} of {} {relation} {value}", keys(&compare.key, &compare.range_end))
}

fn of_revisions(fault: &RevisionFault<'_>) -> Violation {
    let (message, operations) = match fault {
        RevisionFault::Impossible(answered) => {
            let message = format!(
                "{} answered revision {}, but an empty store is at revision 1 and its first write makes \
                 revision 2",
                name(answered),
                answered.revision
            );
            (message, vec![answered.id])
        }
        RevisionFault::BeyondAllWrites { answered, reachable } => {
            let message = format!(
                "{} answered revision {}, but all writes that had begun by then make no revision above \
                 {reachable}",
                name(answered),
                answered.revision
            );
            (message, vec![answered.id])
        }
        RevisionFault::TwoWriters { first, second } => {
            let message = format!(
                "{} made revision {}, which {} had made as well",
                name(second),
                second.revision,
                name(first)
            );
            (message, vec![second.id, first.id])
        }
        RevisionFault::WrittenTwice { txn, key } => {
            let message = format!(
                "{} succeeded and wrote key {key} twice, or wrote and deleted it: etcd refuses that",
                name(txn)
            );
            (message, vec![txn.id])
        }
        RevisionFault::InitialRevisionRefused { refused, revision } => {
            let message = format!(
                "{} was refused since revision {revision} is a future one, but every store is at revision \
                 1 at least",
                name(refused)
            );
            (message, vec![refused.id])
        }
        RevisionFault::NoWriter { revision, has_leases, shown, after } => {
            no_writer(*revision, *has_leases, shown.as_ref(), after.as_ref())
        }
        RevisionFault::ShownDifferently { revision, shown } => shown_differently(*revision, shown),
    };
    about(Guarantee::Revisions, message, operations)
}

fn no_writer(
    revision: u64,
    has_leases: bool,
    shown: Option<&(OpRef<'_>, &KeyValue)>,
    after: Option<&OpRef<'_>>,
) -> (String, Vec<OperationId>) {
    let nobody = if has_leases {
        "no operation that had begun by then, and no lease whose time was over,"
    } else {
        "no operation that had begun by then"
    };
    let mut message = format!("{nobody} can have made revision {revision}");
    let mut ids = Vec::new();
    if let Some((answered, kv)) = shown {
        ids.push(answered.id);
        let _ = write!(message, " as {} shows it: key {}", name(answered), kv.key);
        if let Some(value) = &kv.value {
            let _ = write!(message, " with value {value}");
        }
    } else if let Some(answered) = after {
        ids.push(answered.id);
        let _ = write!(message, ", yet {} answered revision {}", name(answered), answered.revision);
    }
    (message, ids)
}

fn shown_differently(
    revision: u64,
    shown: &[(OpRef<'_>, &KeyValue)],
) -> (String, Vec<OperationId>) {
    let descriptions = shown.iter().map(|(answered, kv)| {
        let mut text = format!("{} shows key {}", name(answered), kv.key);
        let value = kv.value.as_ref().filter(|value| !value.is_empty());
        let facts = [
            value.map(|value| format!("value {value}")),
            kv.version.map(|version| format!("version {version}")),
            kv.create.map(|create| format!("create revision {create}")),
            kv.lease.filter(|lease| lease.0 != 0).map(|lease| format!("lease {lease}")),
        ];
        let facts: Vec<String> = facts.into_iter().flatten().collect();
        if !facts.is_empty() {
            let _ = write!(text, " with {}", facts.join(", "));
        }
        text
    });
    let descriptions: Vec<String> = descriptions.collect();
    let message = format!(
        "answers contradict each other about what revision {revision} wrote: {}",
        descriptions.join("; ")
    );
    (message, shown.iter().map(|(answered, _)| answered.id).collect())
}

fn against_real_time(earlier: &OrderedOp<'_>, later: &OrderedOp<'_>) -> Violation {
    let (early, late) = (&earlier.operation, &later.operation);
    let did = if !earlier.has_response {
        "was refused since it asked for a future revision".to_owned()
    } else if earlier.is_writer {
        format!("made revision {}", early.revision)
    } else {
        format!("answered at revision {}", early.revision)
    };
    let how = if later.is_writer { "acknowledged" } else { "answered" };
    let (guarantee, message) = if matches!(late.op, EtcdOp::Watch(_)) {
        let message = format!(
            "{} was told of revision {}, which is from the future: {} {did} and was invoked only \
             after that",
            name(late),
            late.revision,
            name(early)
        );
        (Guarantee::Watches, message)
    } else if matches!(late.op, EtcdOp::Compact { .. }) && !later.has_response {
        let message = format!(
            "{} succeeded before there was that revision: {} {did} and was invoked only after that",
            name(late),
            name(early)
        );
        (Guarantee::Compaction, message)
    } else if later.serializable {
        let message = format!(
            "{} answered at revision {}, which is from the future: {} {did} and was invoked only \
             after that answer",
            name(late),
            late.revision,
            name(early)
        );
        (Guarantee::SerializableReads, message)
    } else {
        let message = format!(
            "{} {did}, but revision {} was {how} ({}) before operation {} was invoked",
            name(early),
            late.revision,
            name(late),
            early.id
        );
        (Guarantee::Linearizability, message)
    };
    about(guarantee, message, [early.id, late.id])
}

fn mismatch(wrong: &WrongAnswer<'_>) -> Violation {
    let WrongAnswer { answered, serializable, revision, difference, writer, is_ambiguous } = wrong;
    let by = |revision: &u64| match writer {
        Some(writer) => format!("written at revision {revision} by {}", name(writer)),
        None => format!("written at revision {revision}"),
    };
    let what = match (answered.op, difference) {
        (EtcdOp::Watch(_), Difference::Missing { key, written }) => {
            format!("was not told the previous value of key {key} ({})", by(written))
        }
        _ => differs(difference, by),
    };
    let whichever = if *is_ambiguous {
        ", whichever operations of unknown outcome made the revisions that nobody acknowledged"
    } else {
        ""
    };
    let message = format!("{} at revision {revision} {what}{whichever}", name(answered));
    let guarantee = match answered.op {
        EtcdOp::Watch(_) => Guarantee::Watches,
        EtcdOp::Lock { .. } => Guarantee::Exclusion,
        _ if *serializable => Guarantee::SerializableReads,
        _ => Guarantee::Linearizability,
    };
    let writer = writer.as_ref().map(|writer| writer.id);
    about(guarantee, message, [answered.id].into_iter().chain(writer))
}

/// How an answer differs from the right one. `by` names the writer of a revision.
fn differs(difference: &Difference<'_>, by: impl Fn(&u64) -> String) -> String {
    match difference {
        Difference::Number { key, field, observed, expected, written } => format!(
            "answered {field} {observed} for key {key}, but it was {expected} ({})",
            by(written)
        ),
        Difference::Value { key, observed, expected, written } => format!(
            "answered value {observed} for key {key}, but it was {expected} ({})",
            by(written)
        ),
        Difference::Lease { key, observed, expected, written } => format!(
            "answered lease {observed} for key {key}, but it was {expected} ({})",
            by(written)
        ),
        Difference::Surplus { key } => {
            format!("answered key {key}, which did not exist or was not asked for")
        }
        Difference::Missing { key, written } => {
            format!("left out key {key}, which existed ({})", by(written))
        }
        Difference::MissingEvent { key, written } => {
            format!("was not told of key {key} ({})", by(written))
        }
        Difference::SpuriousEvent { key } => {
            format!(
                "was told of a change of key {key} that did not happen, or that it had not asked for"
            )
        }
        Difference::CreationNotFlagged { key } => format!(
            "was told of a put that created key {key}, and the event does not flag a creation"
        ),
        Difference::Order { key } => format!("answered key {key} in another order than asked"),
        Difference::Count { field, observed, expected } => {
            format!("answered {field} {observed}, but it was {expected}")
        }
        Difference::Flag { field, observed } => {
            format!("answered {field} {observed}, but it was {}", !observed)
        }
        Difference::Compared { observed, compare, key, written } => {
            let compare = describe_compare(compare);
            let since = match written {
                0 => format!("{key} had never been written"),
                revision => format!("{key} was {}", by(revision)),
            };
            if *observed {
                format!("answered that its comparisons hold, but not {compare}: {since}")
            } else {
                format!("answered that its comparisons fail, but they hold, as {compare}: {since}")
            }
        }
        Difference::Holder { key, holder: Some((holder, created)) } => {
            format!("answered that {key} holds the lock, but {holder} did ({})", by(created))
        }
        Difference::Holder { key, holder: None } => {
            format!("answered that {key} holds the lock, but nobody did")
        }
        Difference::Impossible(why) => {
            format!("cannot have been answered so: {}", describe_impossibility(*why))
        }
    }
}

const fn describe_impossibility(why: Impossibility) -> &'static str {
    match why {
        Impossibility::AnswerOfAnotherKind => "it is the answer to another kind of operation",
        Impossibility::WrongShape => "the number or the order of its parts fits no such request",
        Impossibility::KeptNothing => "it keeps a value or lease of a key that did not exist",
        Impossibility::FutureRevision => "it asked for a revision that did not exist yet",
        Impossibility::RevisionWithoutChange => "it changed nothing, so that it made no revision",
        Impossibility::ChangeWithoutRevision => {
            "it changed something, but another operation made its revision"
        }
    }
}

fn against_write(answered: &OpRef<'_>, write: &OpRef<'_>, shown: WriteMismatch<'_>) -> Violation {
    let at = format!("{} at revision {}", name(answered), answered.revision);
    let written = format!("written at revision {} by {}", write.revision, name(write));
    let message = match shown {
        WriteMismatch::Older(kv) => {
            let (shown, last) = (kv.modified.unwrap_or_default(), write.revision);
            let key = &kv.key;
            format!(
                "{at} answered mod revision {shown} for key {key}, but it was {last} ({written})"
            )
        }
        WriteMismatch::Different(kv) => {
            let value = kv.value.as_ref();
            let value = value.map_or_else(String::new, |value| format!(" with value {value}"));
            format!(
                "{at} answered key {}{value} as written at revision {}, which is not what {} wrote there",
                kv.key,
                write.revision,
                name(write)
            )
        }
        WriteMismatch::LeftOut(key) => {
            format!("{at} left out key {key}, which existed ({written})")
        }
        WriteMismatch::MissingEvent(key) => format!("{at} was not told of key {key} ({written})"),
    };
    let guarantee = match answered.op {
        EtcdOp::Watch(_) => Guarantee::Watches,
        EtcdOp::Range(range) if range.serializable => Guarantee::SerializableReads,
        _ => Guarantee::Linearizability,
    };
    about(guarantee, message, [answered.id, write.id])
}

/// How the responses of a watch are wrong, whatever the store did.
fn describe_fault(fault: &WatchFault) -> String {
    match fault {
        WatchFault::SpuriousCancel { oldest } => format!(
            "was canceled since everything before revision {oldest} is gone, but it needed none of those revisions"
        ),
        WatchFault::ProgressWentBack { through, reached } => {
            format!("was told that it is at revision {through}, after it had been at {reached}")
        }
        WatchFault::ProgressBeforeStart { through, start } => {
            format!("was told that it is at revision {through}, though it starts at {start}")
        }
        WatchFault::StaleEvent { key, revision, next } => format!(
            "was told of key {key} at revision {revision}, when it had been told everything before \
             revision {next}, or had not asked for it"
        ),
        WatchFault::OutOfOrder { revision } => {
            format!("was told of revision {revision} after a later one")
        }
        WatchFault::AheadOfTheStore { revision } => {
            format!(
                "was told of revision {revision} by a response whose header has an earlier revision"
            )
        }
        WatchFault::FilteredOut { key, revision } => {
            format!("was told of key {key} at revision {revision}, which it had filtered out")
        }
        WatchFault::DuplicateEvent { key, revision } => {
            format!("was told twice of key {key} at revision {revision}")
        }
    }
}

fn of_lease(id: OperationId, lease: LeaseId, fault: LeaseFault) -> Violation {
    let mut operations = vec![id];
    let what = match fault {
        LeaseFault::NeverGranted => {
            format!("succeeded with lease {lease}, which nobody had asked for by then")
        }
        LeaseFault::UsedAfterRevoke => {
            format!("succeeded with lease {lease}, which had been revoked before it was invoked")
        }
        LeaseFault::WrongTtl { granted, answered } => {
            format!("renewed lease {lease} for {answered} s, but it was granted for {granted} s")
        }
        LeaseFault::EndedEarly { answered_at, lives_until, first } => {
            operations.push(first);
            format!(
                "was told at {} that lease {lease} is gone, which nobody had revoked and which was to live \
                 until {} at least",
                ExactNanos(answered_at),
                ExactNanos(lives_until)
            )
        }
    };
    about(Guarantee::Leases, format!("operation {id} {what}"), operations)
}

fn of_wrong_expiry(end: &WrongExpiry<'_>) -> Violation {
    let WrongExpiry { lease, gone, seen, seen_at, granted, renewed, fault } = end;
    let attached = format!("key {gone}, which was attached to it,");
    let mut operations = vec![seen.id];
    let message = match fault {
        ExpiryFault::TooEarly { lives_until } => {
            let mut message = format!(
                "lease {lease} ended early: {attached} was gone when {} was answered at {}, but nobody had \
                 revoked the lease, which was to live until {} at least",
                name(seen),
                ExactNanos(*seen_at),
                ExactNanos(*lives_until)
            );
            if let Some((id, at)) = renewed {
                let _ = write!(message, ": operation {id} had renewed it at {}", ExactNanos(*at));
            } else if let Some(id) = granted {
                let _ = write!(message, ": operation {id} had granted it");
            }
            message
        }
        ExpiryFault::Partial { left, shown, revoked } => {
            operations.push(shown.id);
            operations.extend(*revoked);
            let ended =
                revoked.map_or_else(String::new, |id| format!(" when operation {id} revoked it"));
            let still = if seen.id == shown.id {
                format!("{} shows key {left} still there, and not {gone}", name(seen))
            } else {
                format!(
                    "{} shows that {gone} was gone, and {} key {left} still there",
                    name(seen),
                    name(shown)
                )
            };
            format!(
                "lease {lease} did not take all its keys with it{ended}: {still}, but both were attached to \
                 it, and are deleted at one revision"
            )
        }
    };
    operations.extend(renewed.map(|(id, _)| id));
    operations.extend(*granted);
    about(Guarantee::Leases, message, operations)
}

/// Appends all suspects to the violation.
pub(crate) fn with_suspects(refutation: Refutation, suspects: &[OpRef<'_>]) -> Refutation {
    let Refutation { guarantee, class, mut message, operations } = refutation;
    let descriptions = suspects.iter().map(|suspect| match suspect.revision {
        _ if operations.contains(&suspect.id) => format!("operation {}", suspect.id),
        0 => name(suspect),
        revision => format!("{}, revision {revision}", name(suspect)),
    });
    let descriptions: Vec<String> = descriptions.collect();
    let _ = write!(
        message,
        "; the rest fits without the answer of {}",
        descriptions.join(", or without that of ")
    );
    let operations = operations.into_iter().chain(suspects.iter().map(|it| it.id));
    Refutation::of(about(guarantee, message, operations), class)
}

fn of_compactions(fault: &CompactionFault<'_>) -> Violation {
    let (message, operations) = match fault {
        CompactionFault::Twice { first, second } => {
            let message = format!(
                "{} succeeded, although {} succeeded as well: the second should have been refused",
                name(second),
                name(first)
            );
            (message, vec![second.id, first.id])
        }
        CompactionFault::FutureRevision(compaction) => {
            let message = format!(
                "{} succeeded when the store was at revision {} only",
                name(compaction),
                compaction.revision
            );
            (message, vec![compaction.id])
        }
        CompactionFault::UnexplainedRefusal { refused, needed } => {
            let message = format!(
                "{} was refused as compacted, but no compaction at revision {needed} or above can have \
                 taken effect before it completed",
                name(refused)
            );
            (message, vec![refused.id])
        }
        CompactionFault::Order { first, second } => {
            let message = format!(
                "{} and {} contradict each other: by their answers and the compactions between them the \
                 first comes before the second, which had completed before the first was invoked",
                name(first),
                name(second)
            );
            (message, vec![second.id, first.id])
        }
        CompactionFault::ReadOfCompacted { read, compaction } => {
            let message = format!(
                "{} was answered at revision {}, although {} had taken effect before",
                name(read),
                read.revision,
                name(compaction)
            );
            (message, vec![read.id, compaction.id])
        }
    };
    about(Guarantee::Compaction, message, operations)
}

fn session(guarantee: Guarantee, operation: &OpRef<'_>, earlier: &EarlierOp<'_>) -> Violation {
    let op = earlier.op.map_or_else(String::new, |op| format!(" ({})", describe(op)));
    let message = format!(
        "{} was answered at revision {}, after operation {}{op} of the same client had been answered at \
         revision {}",
        name(operation),
        operation.revision,
        earlier.id,
        earlier.revision
    );
    about(guarantee, message, [operation.id, earlier.id])
}
