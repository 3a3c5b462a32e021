//! The faults of disks.

use serde::Deserialize;

use super::defaults::{Scale, few, one_server, usual_duration};
use super::mix::{Extent, Mix};
use super::{Durations, Kind};
use crate::document::{Misfit, misfit};
use crate::quantity::{Choices, Within};
use crate::{Fault, FileKind, Nanos, Stream, WorldTime};

/// `[faults.slow_disk]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[cfg_attr(feature = "file-schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct SlowDiskSpec {
    /// How many of these faults a run has.
    ///
    /// Default: `"1..3"`.
    #[serde(default = "few")]
    pub count: Within<u32>,
    /// How long each fault lasts.
    ///
    /// Default: `"100ms..3s"`.
    #[serde(default = "usual_duration")]
    pub lasts: Within<Nanos>,
    /// The factor by which the disk's latency is multiplied.
    ///
    /// Default: `"3..200"`.
    #[serde(default = "usual_slowdown")]
    pub factor: Within<u32>,
}

fn usual_slowdown() -> Within<u32> {
    Within::new(3, 200)
}

pub(super) struct SlowDisk;

impl Kind for SlowDisk {
    type Table = SlowDiskSpec;
    const MAY_WAIT: bool = true;

    fn usual(scale: Scale) -> Option<SlowDiskSpec> {
        Some(SlowDiskSpec {
            count: scale.count(4),
            lasts: scale.lasts(100, 1_000),
            factor: Within::new(3, 200),
        })
    }

    fn durations(table: &mut SlowDiskSpec) -> Durations<'_> {
        vec![("lasts", &mut table.lasts)]
    }

    fn check(table: &SlowDiskSpec) -> Result<(), Misfit> {
        if table.factor.least < 2 {
            return misfit(
                "faults.slow_disk.factor",
                "a factor below 2 is not slow",
                "give at least 2",
            );
        }
        Ok(())
    }

    fn draw(table: &SlowDiskSpec, at: WorldTime, stream: &mut Stream, mix: &mut Mix<'_>) {
        let node = mix.any_member(stream);
        let (factor, lasts) = (table.factor.draw(stream), table.lasts.draw(stream));
        mix.push(at, Fault::SlowDisk { node, factor, lasts });
    }
}

/// `[faults.write_error]` and `[faults.sync_error]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[cfg_attr(feature = "file-schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct DiskErrorSpec {
    /// How many of these faults a run has.
    ///
    /// Default: `"1..3"`.
    #[serde(default = "few")]
    pub count: Within<u32>,
}

pub(super) struct WriteError;

impl Kind for WriteError {
    type Table = DiskErrorSpec;
    const MAY_WAIT: bool = true;

    fn usual(scale: Scale) -> Option<DiskErrorSpec> {
        Some(DiskErrorSpec { count: scale.count(2) })
    }

    fn draw(_: &DiskErrorSpec, at: WorldTime, stream: &mut Stream, mix: &mut Mix<'_>) {
        let node = mix.any_member(stream);
        mix.push(at, Fault::WriteError { node });
    }
}

pub(super) struct SyncError;

impl Kind for SyncError {
    type Table = DiskErrorSpec;
    const MAY_WAIT: bool = true;

    fn usual(scale: Scale) -> Option<DiskErrorSpec> {
        Some(DiskErrorSpec { count: scale.count(2) })
    }

    fn draw(_: &DiskErrorSpec, at: WorldTime, stream: &mut Stream, mix: &mut Mix<'_>) {
        let node = mix.any_member(stream);
        mix.push(at, Fault::SyncError { node });
    }
}

/// `[faults.disk_full]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[cfg_attr(feature = "file-schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct DiskFullSpec {
    /// How many of these faults a run has.
    ///
    /// Default: `"1..3"`.
    #[serde(default = "few")]
    pub count: Within<u32>,
    /// How long each fault lasts.
    ///
    /// Default: `"100ms..3s"`.
    #[serde(default = "usual_duration")]
    pub lasts: Within<Nanos>,
    /// How many nodes each fault affects.
    ///
    /// Default: `"one"`.
    #[serde(default = "one_server")]
    pub victims: Choices<Extent>,
}

pub(super) struct DiskFull;

impl Kind for DiskFull {
    type Table = DiskFullSpec;
    const MAY_WAIT: bool = true;

    fn usual(scale: Scale) -> Option<DiskFullSpec> {
        Some(DiskFullSpec {
            count: scale.count(2),
            lasts: scale.lasts(10, 650),
            victims: one_server(),
        })
    }

    fn durations(table: &mut DiskFullSpec) -> Durations<'_> {
        vec![("lasts", &mut table.lasts)]
    }

    fn draw(table: &DiskFullSpec, at: WorldTime, stream: &mut Stream, mix: &mut Mix<'_>) {
        let victims = mix.victims(*table.victims.draw(stream), stream);
        let lasts = table.lasts.draw(stream);
        for node in victims {
            mix.push(at, Fault::DiskFull { node, lasts });
        }
    }
}

/// `[faults.bit_rot]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[cfg_attr(feature = "file-schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct BitRotSpec {
    /// How many of these faults a run has.
    ///
    /// Default: `"1..3"`.
    #[serde(default = "few")]
    pub count: Within<u32>,
    /// The kinds of files that may be damaged.
    ///
    /// Default: `["log", "store", "snapshot"]`.
    #[serde(default = "usual_files")]
    pub files: Choices<FileKind>,
    /// How many bits flip.
    ///
    /// Default: `"1..3"`.
    #[serde(default = "few")]
    pub bits: Within<u32>,
}

fn usual_files() -> Choices<FileKind> {
    Choices::new(vec![FileKind::Log, FileKind::Store, FileKind::Snapshot])
}

pub(super) struct BitRot;

impl Kind for BitRot {
    type Table = BitRotSpec;
    const MAY_WAIT: bool = false;

    fn check(table: &BitRotSpec) -> Result<(), Misfit> {
        if table.bits.least == 0 || table.bits.most > 64 {
            return misfit("faults.bit_rot.bits", "rot flips a few bits", "give 1 to 64");
        }
        Ok(())
    }

    fn draw(table: &BitRotSpec, at: WorldTime, stream: &mut Stream, mix: &mut Mix<'_>) {
        let node = mix.any_member(stream);
        let (files, bits) = (*table.files.draw(stream), table.bits.draw(stream));
        let (node, at) = match files {
            // A running member would soon move the end of its log, so the member has to be down.
            FileKind::LogEnd | FileKind::LogSeal => mix.downtime(stream).unwrap_or((node, at)),
            _ => (node, at),
        };
        let bits = if files == FileKind::LogSeal { 1 } else { bits };
        mix.push(at, Fault::BitRot { node, files, bits });
    }
}

/// `[faults.misdirected_write]` and `[faults.misdirected_read]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[cfg_attr(feature = "file-schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct MisdirectedSpec {
    /// How many of these faults a run has.
    ///
    /// Default: `"1..3"`.
    #[serde(default = "few")]
    pub count: Within<u32>,
}

/// A misdirected write never strikes the log. A log record that was not written, though the disk
/// said so, looks like one that was never to be written, and a vote may be lost with it.
pub(super) struct MisdirectedWrite;

impl Kind for MisdirectedWrite {
    type Table = MisdirectedSpec;
    const MAY_WAIT: bool = false;

    fn draw(_: &MisdirectedSpec, at: WorldTime, stream: &mut Stream, mix: &mut Mix<'_>) {
        let node = mix.any_member(stream);
        let files = *stream.pick(&[FileKind::Store, FileKind::Store, FileKind::Snapshot]);
        let into = *stream.pick(&[FileKind::Store, FileKind::Snapshot, FileKind::Log]);
        let into = (into != files).then_some(into);
        mix.push(at, Fault::MisdirectedWrite { node, files, into });
    }
}

/// A misdirected read never strikes the log: nothing else checks the bytes that are read from the
/// log.
pub(super) struct MisdirectedRead;

impl Kind for MisdirectedRead {
    type Table = MisdirectedSpec;
    const MAY_WAIT: bool = false;

    fn draw(_: &MisdirectedSpec, at: WorldTime, stream: &mut Stream, mix: &mut Mix<'_>) {
        let node = mix.any_member(stream);
        let files = *stream.pick(&[FileKind::Store, FileKind::Store, FileKind::Snapshot]);
        mix.push(at, Fault::MisdirectedRead { node, files });
    }
}

/// `[faults.failed_read]` and `[faults.bad_sector]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[cfg_attr(feature = "file-schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct UnreadableSpec {
    /// How many of these faults a run has.
    ///
    /// Default: `"1..3"`.
    #[serde(default = "few")]
    pub count: Within<u32>,
    /// The kinds of files that may be hit: `log`, `store` or `snapshot`.
    ///
    /// Default: `["log", "store", "snapshot"]`.
    #[serde(default = "usual_files")]
    pub files: Choices<FileKind>,
}

impl UnreadableSpec {
    fn check(&self, field: &'static str) -> Result<(), Misfit> {
        if self.files.all().iter().any(|it| matches!(it, FileKind::LogEnd | FileKind::LogSeal)) {
            return misfit(
                field,
                "only rot can target the end of a log alone",
                "name all of it: log",
            );
        }
        Ok(())
    }
}

pub(super) struct FailedRead;

impl Kind for FailedRead {
    type Table = UnreadableSpec;
    const MAY_WAIT: bool = true;

    fn check(table: &UnreadableSpec) -> Result<(), Misfit> {
        table.check("faults.failed_read.files")
    }

    fn draw(table: &UnreadableSpec, at: WorldTime, stream: &mut Stream, mix: &mut Mix<'_>) {
        let (node, files) = (mix.any_member(stream), *table.files.draw(stream));
        // A running member reads its log and its snapshots only to scrub them.
        let (node, at) =
            mix.downtime(stream).filter(|_| stream.chance(500_000)).unwrap_or((node, at));
        mix.push(at, Fault::FailedRead { node, files });
    }
}

pub(super) struct BadSector;

impl Kind for BadSector {
    type Table = UnreadableSpec;
    const MAY_WAIT: bool = false;

    fn check(table: &UnreadableSpec) -> Result<(), Misfit> {
        table.check("faults.bad_sector.files")
    }

    fn draw(table: &UnreadableSpec, at: WorldTime, stream: &mut Stream, mix: &mut Mix<'_>) {
        let (node, files) = (mix.any_member(stream), *table.files.draw(stream));
        // A running member would mostly replace the file before a start meets it.
        let (node, at) =
            mix.downtime(stream).filter(|_| stream.chance(500_000)).unwrap_or((node, at));
        mix.push(at, Fault::BadSector { node, files });
    }
}
