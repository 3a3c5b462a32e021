//! The table `[workload]` of a scenario.

use crate::engine::Nanos;
use crate::engine::document::{Misfit, misfit, mismatch};
use crate::engine::quantity::{Ppm, Within, single};
use crate::scenario::toml_tables::{Spec, ms, table};
use crate::scenario::validation::check_range;

const MAX_KEYS: u32 = 1_000;
/// Each client has ten thousand numbers for its values, one per operation.
const MAX_OPERATIONS: u32 = 9_999;

table! {
    /// `[workload]`
    WorkloadSpec {
        /// The largest number of operations of one client.
        operations: u32 = 1_000,
        keys: Within<u32> = Within::new(2, 8),
        /// How long a client waits between two operations.
        think: Within<Nanos> = Within::new(ms(1), ms(50)),
        /// The share of operations that follow the one before at once.
        bursts: Ppm = Ppm(150_000) => "single",
        /// How long the clients go on after the faults.
        tail: Nanos = ms(2_500) => "single",
        /// The share of clients that use one member only.
        sticky: Ppm = Ppm(200_000) => "single",
        /// The share of clients that mostly read.
        readers: Ppm = Ppm(250_000) => "single",
        /// How often each action is done, relative to the others.
        weights: Weights = Weights::default(),
    }
}

macro_rules! weights {
    ($($field:ident, $kind:ident: $default:literal, reads: $reads:literal;)+) => {
        table! {
            /// `[workload.weights]`
            #[serde(rename_all = "kebab-case")]
            Weights { $($field: u32 = $default,)+ }
        }

        /// The kinds of operations that are drawn.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub(crate) enum ActionKind {
            $($kind,)+
        }

        impl Weights {
            /// Each kind with its weight, and whether it only reads.
            pub(crate) fn all(&self) -> Vec<(ActionKind, u32, bool)> {
                vec![$((ActionKind::$kind, self.$field, $reads),)+]
            }
        }
    };
}

weights! {
    put, Put: 24, reads: false;
    get, Get: 20, reads: true;
    get_serializable, GetSerializable: 8, reads: true;
    get_back, GetBack: 4, reads: true;
    list, List: 5, reads: true;
    list_serializable, ListSerializable: 3, reads: true;
    list_from, ListFrom: 0, reads: true;
    delete, Delete: 5, reads: false;
    delete_range, DeleteRange: 1, reads: false;
    compare_and_swap, CompareAndSwap: 18, reads: false;
    write_both, WriteBoth: 7, reads: false;
    write_nested, WriteNested: 0, reads: false;
    write_reading_back, WriteReadingBack: 0, reads: false;
    read_ahead, ReadAhead: 0, reads: false;
    list_with, ListWith: 0, reads: true;
    put_keeping, PutKeeping: 0, reads: false;
    write_if, WriteIf: 0, reads: false;
    anything, Anything: 0, reads: false;
    put_too_large, PutTooLarge: 0, reads: false;
    txn_too_long, TxnTooLong: 0, reads: false;
    write_twice, WriteTwice: 0, reads: false;
    read_both, ReadBoth: 5, reads: true;
    compact, Compact: 1, reads: false;
}

pub(super) fn check(spec: &Spec) -> Result<(), Misfit> {
    let workload = &spec.workload;
    let what = format!("{} operations per client are not possible", workload.operations);
    let operations = Within::exactly(workload.operations);
    check_range("workload.operations", operations, 1..=MAX_OPERATIONS, what)?;
    let what = "operations on two keys and on ranges need at least two of them";
    check_range("workload.keys", workload.keys, 2..=MAX_KEYS, what)?;
    if workload.weights.all().iter().all(|(_, weight, _)| *weight == 0) {
        let what = "all weights are 0, so there is nothing to do";
        return misfit("workload.weights", what, "give at least one action a weight");
    }
    for (kind, weight, _) in workload.weights.all() {
        let what = format!("the weight {weight} of {kind:?} is too large");
        check_range("workload.weights", Within::exactly(weight), 0..=1_000_000, what)?;
    }
    let busy = workload.think.most * u64::from(workload.operations);
    if busy < spec.phases.fault_time {
        return mismatch(
            "workload.operations",
            &["workload.think", "phases.fault_time"],
            format!(
                "clients of {} operations are done after {busy} at the latest, long before the \
                 faults end at {}",
                workload.operations, spec.phases.fault_time
            ),
            "give more operations, or more time to think between them",
        );
    }
    Ok(())
}
