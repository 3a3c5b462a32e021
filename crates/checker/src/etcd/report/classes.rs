//! The class of each kind of [`Finding`].

use quorate_history::EtcdOp;

use super::findings::{
    CompactionFault, Difference, ExpiryFault, Finding, Impossibility, LeaseFault, OrderedOp,
    PermissionFault, RevisionFault, WatchFault, WriteMismatch, WrongAnswer,
};
use crate::anomaly_class::AnomalyClass as Class;

/// Several stages can find the same anomaly, and then their findings have one class.
pub(super) fn of(finding: &Finding<'_>) -> Class {
    match finding {
        Finding::Revisions(fault) => of_revisions(fault),
        Finding::AgainstRealTime { earlier, later } => against_real_time(earlier, later),
        Finding::StaleRead { .. } => Class::StaleRead,
        Finding::Mismatch(wrong) => of_answer(wrong),
        Finding::AgainstWrite { shown, .. } => match shown {
            WriteMismatch::Older(_) => Class::WrongField("mod revision"),
            WriteMismatch::Different(_) => Class::NotAsWritten,
            WriteMismatch::LeftOut(_) => Class::MissingKey,
            WriteMismatch::MissingEvent(_) => Class::MissingEvent,
        },
        Finding::Watch { fault, .. } => of_watch(fault),
        Finding::Lease { fault, .. } => match fault {
            LeaseFault::NeverGranted => Class::LeaseNeverGranted,
            LeaseFault::UsedAfterRevoke => Class::UsedAfterRevoke,
            LeaseFault::WrongTtl { .. } => Class::WrongField("TTL"),
            LeaseFault::EndedEarly { .. } => Class::LeaseEndedEarly,
        },
        Finding::WrongExpiry(end) => match end.fault {
            ExpiryFault::TooEarly { .. } => Class::KeyExpiredEarly,
            ExpiryFault::Partial { .. } => Class::PartialExpiry,
        },
        Finding::HeldTwice { .. } => Class::HeldTwice,
        Finding::Compaction(fault) => match fault {
            CompactionFault::Twice { .. } => Class::CompactedTwice,
            CompactionFault::FutureRevision(_) => Class::FutureRevision,
            CompactionFault::UnexplainedRefusal { .. } => Class::WronglyRefused,
            CompactionFault::Order { .. } => Class::NoOrder,
            CompactionFault::ReadOfCompacted { .. } => Class::ReadOfCompacted,
        },
        Finding::Session { .. } => Class::Reordered,
        Finding::Permission { fault, .. } => match fault {
            PermissionFault::CarriedOut => Class::WronglyAccepted,
            PermissionFault::Refused => Class::WronglyRefused,
            PermissionFault::LoginDemanded => Class::LoginDemanded,
        },
    }
}

const fn of_revisions(fault: &RevisionFault<'_>) -> Class {
    match fault {
        RevisionFault::Impossible(_) => Class::ImpossibleRevision,
        RevisionFault::BeyondAllWrites { .. } => Class::FutureRevision,
        RevisionFault::TwoWriters { .. } => Class::TwoWriters,
        RevisionFault::WrittenTwice { .. } => Class::WrittenTwice,
        RevisionFault::InitialRevisionRefused { .. } => Class::WronglyRefused,
        RevisionFault::NoWriter { shown: Some(_), .. } => Class::NoWriterOfValue,
        RevisionFault::NoWriter { shown: None, .. } => Class::NoWriter,
        RevisionFault::ShownDifferently { .. } => Class::ShownDifferently,
    }
}

const fn against_real_time(earlier: &OrderedOp<'_>, later: &OrderedOp<'_>) -> Class {
    match later.operation.op {
        EtcdOp::Watch(_) => Class::FutureRead,
        EtcdOp::Compact { .. } if !later.has_response => Class::CompactedEarly,
        _ if later.serializable => Class::FutureRead,
        _ if !earlier.has_response => Class::WronglyRefused,
        _ if earlier.is_writer => Class::StaleWrite,
        _ => Class::StaleRead,
    }
}

const fn of_answer(wrong: &WrongAnswer<'_>) -> Class {
    match wrong.difference {
        Difference::Number { field, .. }
        | Difference::Count { field, .. }
        | Difference::Flag { field, .. } => Class::WrongField(field),
        Difference::Value { .. } => Class::WrongField("value"),
        Difference::Lease { .. } => Class::WrongField("lease"),
        Difference::Surplus { .. } => Class::SurplusKey,
        Difference::Missing { .. } => Class::MissingKey,
        Difference::MissingEvent { .. } => Class::MissingEvent,
        Difference::SpuriousEvent { .. } => Class::SpuriousEvent,
        Difference::CreationNotFlagged { .. } => Class::CreationNotFlagged,
        Difference::Order { .. } => Class::KeysOutOfOrder,
        Difference::Compared { observed: true, .. } => Class::WronglySucceeded,
        Difference::Compared { observed: false, .. } => Class::WronglyFailed,
        Difference::Holder { holder: Some(_), .. } => Class::WrongHolder,
        Difference::Holder { holder: None, .. } => Class::NoHolder,
        Difference::Impossible(why) => match why {
            Impossibility::AnswerOfAnotherKind | Impossibility::WrongShape => {
                Class::AnswerOfAnotherKind
            }
            Impossibility::KeptNothing => Class::KeptNothing,
            Impossibility::FutureRevision => Class::FutureRevision,
            Impossibility::RevisionWithoutChange => Class::RevisionWithoutChange,
            Impossibility::ChangeWithoutRevision => Class::ChangeWithoutRevision,
        },
    }
}

const fn of_watch(fault: &WatchFault) -> Class {
    match fault {
        WatchFault::SpuriousCancel { .. } => Class::WronglyRefused,
        WatchFault::ProgressWentBack { .. } => Class::ProgressWentBack,
        WatchFault::ProgressBeforeStart { .. } => Class::ProgressBeforeStart,
        WatchFault::StaleEvent { .. } => Class::StaleEvent,
        WatchFault::OutOfOrder { .. } => Class::Reordered,
        WatchFault::AheadOfTheStore { .. } => Class::EventAheadOfHeader,
        WatchFault::FilteredOut { .. } => Class::FilteredEvent,
        WatchFault::DuplicateEvent { .. } => Class::Duplicate,
    }
}
