//! The tables that vary the members' steps, sizes and disks.

use super::table_macro::table;
use crate::engine::Nanos;
use crate::engine::quantity::{Choices, Ppm, Within, single};
use crate::schedule::{DiskPart, Pace, Release};

table! {
    /// `[steps]`
    StepsSpec {
        /// The share of runs in which steps are limited and take time. In the others, a step does
        /// any work in no time.
        ///
        /// Default: `"80%"`.
        share: Ppm = Ppm(800_000) => "single",
        /// The units of work in one step. Changing a key costs about 1,000.
        ///
        /// Default: `[1, 1000, 2500, 8000]`.
        limit: Choices<u32> = Choices::new(vec![1, 1_000, 2_500, 8_000]),
        /// How many nanoseconds a unit of work takes, up to 65,535.
        ///
        /// Default: `[1, 4, 16]`.
        unit_ns: Choices<u32> = Choices::new(vec![1, 4, 16]),
        /// How long a member waits for other inputs between two steps of long work.
        ///
        /// Default: `"10us..600us"`.
        pause: Within<Nanos> = Within::new(Nanos::from_micros(10), Nanos::from_micros(600)),
    }
}

table! {
    /// `[tuning]`
    TuningSpec {
        /// The share of runs in which each member draws its own sizes. With `[limits]`, as few as 4
        /// requests and 256 bytes may then wait.
        ///
        /// Default: `"50%"`.
        share: Ppm = Ppm(500_000) => "single",
        /// The share of members whose store has no cache and writes at once, in runs that damage
        /// disks. Damage does not reach what is in memory.
        ///
        /// Default: `"50%"`.
        uncached_stores: Ppm = Ppm(500_000) => "single",
        /// The share of reads that the page cache answers.
        ///
        /// Default: `["0%", "50%", "90%", "100%"]`.
        page_cache: Choices<Within<Ppm>> =
            Choices::new([0, 500_000, 900_000, 1_000_000].map(Ppm).map(Within::exactly).into()),
    }
}

table! {
    /// `[delays]`
    DelaysSpec {
        /// The share of runs in which `log`, `store` and `reads` apply.
        ///
        /// Default: `"90%"`.
        disks: Ppm = Ppm(900_000) => "single",
        /// How the log's writes behave. If they hang, that takes up to 400 ms.
        ///
        /// Default: `["prompt", "prompt", "prompt", "hangs"]`.
        log: Choices<Pace> =
            Choices::new(vec![Pace::Prompt, Pace::Prompt, Pace::Prompt, Pace::Hangs]),
        /// How all other writes behave. If they hang, that takes up to 3 s.
        ///
        /// Default: `["prompt", "slow", "hangs"]`.
        store: Choices<Pace> = Choices::new(vec![Pace::Prompt, Pace::Slow, Pace::Hangs]),
        /// How the reads behave that miss the page cache. If they hang, that takes up to 2 s.
        ///
        /// Default: `["prompt", "slow", "hangs"]`.
        reads: Choices<Pace> = Choices::new(vec![Pace::Prompt, Pace::Slow, Pace::Hangs]),
        /// The share of members that pause for up to 160 ms longer between steps of long work, in
        /// the runs of `tuning.share`.
        ///
        /// Default: `"50%"`.
        background_work: Ppm = Ppm(500_000) => "single",
    }
}

table! {
    /// `[hung_disk]`
    HungDiskSpec {
        /// The share of runs in which a disk hangs.
        ///
        /// Default: `"25%"`.
        share: Ppm = Ppm(250_000) => "single",
        /// The share of those in which it is the leader's. In the others it is any member's.
        ///
        /// Default: `"75%"`.
        leader: Ppm = Ppm(750_000) => "single",
        /// What hangs.
        ///
        /// Default: `["both-queues", "both-queues", "store-queue", "reads"]`.
        part: Choices<DiskPart> = Choices::new(vec![
            DiskPart::BothQueues,
            DiskPart::BothQueues,
            DiskPart::StoreQueue,
            DiskPart::Reads,
        ]),
    }
}

table! {
    /// `[aim]`
    AimSpec {
        /// The share of runs that have an aim.
        ///
        /// Default: `"100%"`.
        share: Ppm = Ppm::ALL => "single",
        /// The share of those that aim at the leader. The others aim at a follower, which is helped
        /// to win an election if its reads or its store's queue hang.
        ///
        /// Default: `"50%"`.
        leader: Ppm = Ppm(500_000) => "single",
        /// The transient states that the member has to be in at once, such as
        /// `["snapshot-sending", "store-writing"]`. If left out, any pair that is new in the run will
        /// do.
        states: Vec<String> = Vec::new(),
        /// The share of aims at which the member's store also rots, in up to 16 places.
        ///
        /// Default: `"0%"`.
        rot: Ppm = Ppm(0) => "single",
        /// The share of aims at which one record rots in all stores but one. Outside the runs of
        /// `phases.unlimited_damage`, a quorum of them is spared.
        ///
        /// Default: `"0%"`.
        last_copy: Ppm = Ppm(0) => "single",
    }
}

table! {
    /// `[rollback]`
    RollbackSpec {
        /// The share of runs that end with a rollback.
        ///
        /// Default: `"25%"`.
        share: Ppm = Ppm(250_000) => "single",
        /// The share of those in which the disks are empty. In the others they are old copies.
        ///
        /// Default: `"25%"`.
        empty: Ppm = Ppm(250_000) => "single",
        /// How many followers are rolled back, if there are so many.
        ///
        /// Default: `"1..2"`.
        victims: Within<u32> = Within::new(1, 2),
        /// How many others have missed the last writes, as far as a quorum remained.
        ///
        /// Default: `"0..3"`.
        laggards: Within<u32> = Within::new(0, 3),
    }
}

table! {
    /// `[upgrades]`
    UpgradesSpec {
        /// The share of members that find the files of an earlier release at one of their restarts.
        ///
        /// Default: `"25%"`.
        share: Ppm = Ppm(250_000) => "single",
        /// The release.
        ///
        /// Default: `["0.6.0", "0.7.0"]`.
        from: Choices<Release> = Choices::new(vec![Release::V0_6, Release::V0_7]),
    }
}
