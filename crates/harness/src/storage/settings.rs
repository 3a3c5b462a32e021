//! What a storage test injects, and how much it tries.

use std::ops::RangeInclusive;

use super::case::Case;

/// A fault that a [`Storage`](crate::Storage) test tries at each point.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum StorageFault {
    /// The process is killed, also halfway through a large write. What it has written stays.
    Kill,
    /// The machine stops, and the disk may lose or tear what was not synced.
    PowerLoss,
    /// The disk gives no further block until the case has ended.
    DiskFull,
    /// One call fails with `EIO`, which may be a read. After a failed sync the cache still has the data, but the disk has not.
    IoError,
}

impl StorageFault {
    pub(super) const ALL: [StorageFault; 4] = [
        StorageFault::Kill,
        StorageFault::PowerLoss,
        StorageFault::DiskFull,
        StorageFault::IoError,
    ];

    pub(super) fn name(self) -> &'static str {
        match self {
            StorageFault::Kill => "kill",
            StorageFault::PowerLoss => "power-loss",
            StorageFault::DiskFull => "disk-full",
            StorageFault::IoError => "io-error",
        }
    }
}

/// Decides what a power loss can take.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum FileSystem {
    /// ext4 with its default options.
    #[default]
    Ext4,
    /// XFS with its default options.
    Xfs,
    /// Only what POSIX promises. Even a synced file can vanish, unless its folder was synced too.
    Posix,
}

#[derive(Debug)]
pub(super) struct Settings {
    pub(super) length: RangeInclusive<usize>,
    /// That of some further cases, which get no faults.
    pub(super) long_length: Option<RangeInclusive<usize>>,
    pub(super) faults: Vec<StorageFault>,
    pub(super) file_system: FileSystem,
    pub(super) samples: u32,
    pub(super) disk_states: u32,
    pub(super) spares_creation: bool,
    pub(super) interrupts_recovery: bool,
}

impl Default for Settings {
    fn default() -> Settings {
        Settings {
            length: 4..=16,
            long_length: None,
            faults: StorageFault::ALL.to_vec(),
            file_system: FileSystem::default(),
            samples: u32::MAX,
            disk_states: 6,
            spares_creation: false,
            interrupts_recovery: false,
        }
    }
}

impl Settings {
    pub(super) fn generate_case(&self, seed: u64) -> Case {
        self.generate_case_of(&self.length, seed)
    }

    pub(super) fn generate_case_of(&self, length: &RangeInclusive<usize>, seed: u64) -> Case {
        let may_kill =
            self.faults.iter().any(|it| matches!(it, StorageFault::Kill | StorageFault::PowerLoss));
        Case::generate(seed, length.clone(), may_kill)
    }

    /// The flags of `quorate crash`, except for the faults.
    pub(super) fn flags(&self) -> Vec<String> {
        let file_system = match self.file_system {
            FileSystem::Ext4 => "ext4",
            FileSystem::Xfs => "xfs",
            FileSystem::Posix => "posix",
        };
        let mut flags = vec![format!("--file-system={file_system}")];
        flags.push(format!("--samples={}", self.samples));
        flags.push(format!("--disk-states={}", self.disk_states));
        // Workers may spin until another one takes their message, and a case computes little.
        flags.push("--spin-limit=1s".to_owned());
        // `contents` reads all that matters, and the control shows that it can fail.
        flags.push("--known-failure=unjudged".to_owned());
        flags.extend(self.interrupts_recovery.then(|| "--interrupt-recovery".to_owned()));
        flags
    }
}
