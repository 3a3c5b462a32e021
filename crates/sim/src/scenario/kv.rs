//! The table `[workload]` of a scenario.

use crate::engine::Nanos;
use crate::engine::quantity::{Ppm, Within, single};
use crate::scenario::table_macro::{ms, table};

table! {
    /// `[workload]`
    WorkloadSpec {
        /// The largest number of operations of one client.
        operations: u32 = 1_000,
        /// The number of keys that the clients share. Fewer keys cause more conflicts.
        ///
        /// Default: `"2..8"`.
        keys: Within<u32> = Within::new(2, 8),
        /// How long a client waits between two operations.
        ///
        /// Default: `"1ms..50ms"`.
        think: Within<Nanos> = Within::new(ms(1), ms(50)),
        /// The share of operations that follow the previous one without a pause.
        ///
        /// Default: `"15%"`.
        bursts: Ppm = Ppm(150_000) => "single",
        /// How long the clients continue after the faults.
        ///
        /// Default: `"2.5s"`.
        tail: Nanos = ms(2_500) => "single",
        /// The share of clients that use only one member, and so keep asking it when it is cut off.
        ///
        /// Default: `"20%"`.
        sticky: Ppm = Ppm(200_000) => "single",
        /// The share of clients that mostly read.
        ///
        /// Default: `"25%"`.
        readers: Ppm = Ppm(250_000) => "single",
        /// The share of runs that have only `put` and about a third of the other kinds in `weights`.
        ///
        /// Default: `"0%"`.
        narrow: Ppm = Ppm(0) => "single",
        /// How often each kind of operation is chosen, relative to the others. 0 turns a kind off.
        weights: Weights = Weights::default(),
    }
}

macro_rules! weights {
    ($($(#[$doc:meta])* $field:ident, $kind:ident: $default:literal, reads: $reads:literal;)+) => {
        table! {
            /// `[workload.weights]`
            #[serde(rename_all = "kebab-case")]
            Weights { $($(#[$doc])* $field: u32 = $default,)+ }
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
    /// A write of one key.
    put, Put: 24, reads: false;
    /// A linearizable read of one key.
    get, Get: 20, reads: true;
    /// A read of one key that may be stale.
    get_serializable, GetSerializable: 8, reads: true;
    /// A read of one key at an earlier revision.
    get_back, GetBack: 4, reads: true;
    /// A linearizable read of a range of keys.
    list, List: 5, reads: true;
    /// A read of a range of keys that may be stale.
    list_serializable, ListSerializable: 3, reads: true;
    /// A read of all keys from a given one on, including those of other kinds of clients.
    list_from, ListFrom: 0, reads: true;
    /// A deletion of one key.
    delete, Delete: 5, reads: false;
    /// A deletion of a range of keys.
    delete_range, DeleteRange: 1, reads: false;
    /// A transaction that writes a key only if it has not changed.
    compare_and_swap, CompareAndSwap: 18, reads: false;
    /// A transaction that writes two keys.
    write_both, WriteBoth: 7, reads: false;
    /// A transaction within a transaction.
    write_nested, WriteNested: 0, reads: false;
    /// A transaction that writes a key, and also reads it at an earlier revision.
    write_reading_back, WriteReadingBack: 0, reads: false;
    /// A read, a transaction or a compaction at a revision that does not exist yet.
    read_ahead, ReadAhead: 0, reads: false;
    /// A range that is sorted, bounded by revisions, without values, or only counted.
    list_with, ListWith: 0, reads: true;
    /// A put that keeps its key's value, lease, or both.
    put_keeping, PutKeeping: 0, reads: false;
    /// A transaction that compares a version, a revision, a lease or a value.
    write_if, WriteIf: 0, reads: false;
    /// A random request of any kind that the API accepts. With a weight above 0, up to 40% of the
    /// reads of one key also become such requests, sent as any user.
    anything, Anything: 0, reads: false;
    /// A put above the simulated limit of 16 KiB, which members have to refuse.
    put_too_large, PutTooLarge: 0, reads: false;
    /// A transaction with more than 128 operations, which members have to refuse.
    txn_too_long, TxnTooLong: 0, reads: false;
    /// A transaction that writes one key twice, which members have to refuse.
    write_twice, WriteTwice: 0, reads: false;
    /// A transaction that reads two keys.
    read_both, ReadBoth: 5, reads: true;
    /// A compaction of old revisions.
    compact, Compact: 1, reads: false;
}
