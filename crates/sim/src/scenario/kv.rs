//! The table `[workload]` of a scenario.

use crate::engine::Nanos;
use crate::engine::quantity::{Ppm, Within, single};
use crate::scenario::table_macro::{ms, table};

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
    ($($(#[$doc:meta])* $field:ident, $kind:ident: $default:literal, reads: $reads:literal;)+) => {
        table! {
            /// `[workload.weights]`
            #[serde(rename_all = "kebab-case")]
            Weights { $($field: u32 = $default,)+ }
        }

        /// The kinds of operations that are drawn.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub(crate) enum ActionKind {
            $($(#[$doc])* $kind,)+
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
    /// A read of some revisions ago.
    get_back, GetBack: 4, reads: true;
    list, List: 5, reads: true;
    list_serializable, ListSerializable: 3, reads: true;
    /// All keys from one on, whoever wrote them.
    list_from, ListFrom: 0, reads: true;
    delete, Delete: 5, reads: false;
    delete_range, DeleteRange: 1, reads: false;
    compare_and_swap, CompareAndSwap: 18, reads: false;
    /// A transaction over two keys.
    write_both, WriteBoth: 7, reads: false;
    /// A transaction within a transaction.
    write_nested, WriteNested: 0, reads: false;
    /// A transaction that also reads what the key was some revisions ago.
    write_reading_back, WriteReadingBack: 0, reads: false;
    /// A read, a transaction or a compaction at a revision that does not exist yet.
    read_ahead, ReadAhead: 0, reads: false;
    /// A range that is sorted, bounded by revisions, without values, or only counted.
    list_with, ListWith: 0, reads: true;
    /// A put that keeps its key's value, lease, or both.
    put_keeping, PutKeeping: 0, reads: false;
    /// A transaction that compares a version, a revision, a lease or a value.
    write_if, WriteIf: 0, reads: false;
    /// Whatever the API takes. Up to 40 % of the reads of one key then become requests of any
    /// kind, sent as any user.
    anything, Anything: 0, reads: false;
    /// Members have to refuse this and the next two. They take 16 KiB and 128 operations.
    put_too_large, PutTooLarge: 0, reads: false;
    txn_too_long, TxnTooLong: 0, reads: false;
    write_twice, WriteTwice: 0, reads: false;
    read_both, ReadBoth: 5, reads: true;
    compact, Compact: 1, reads: false;
}
