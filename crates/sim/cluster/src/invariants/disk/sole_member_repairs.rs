//! RepairsAlone: a single-member cluster repairs all damage that its own disk allows it to.
//!
//! A run does not damage such a member, since that would usually stop it for good. So copies of its
//! disk are damaged, before a start or while running, and each must end with the original's store.
//! It may give up only where `docs/operating/recovery.md` says so: on a batch that is too long for
//! single-bit correction, and on a record whose value the log no longer has.

use bytes::Bytes;
use prost::Message as _;
use quorate_engine::{FileKind, NodeId, NoiseSeed, Stream};
use quorate_member::{Config, Member, RecoveryError, Time};
use quorate_mvcc::{ChangeId, Damage, DamagedPart, KvHash, RangeRequest, Reader};
use quorate_oracle::disk_layout::{exposed, log_segments};
use quorate_oracle::symptom::Symptom;
use quorate_proto::etcdserverpb::PutRequest;
use quorate_raft::LogIndex;
use quorate_vfs::{DiskPath, MemDisk, ReadDisk};
use quorate_wal::inspect::{self, ItemKind};

use super::recovery_drills::late_bit;
use super::scrubber_finds_rot::{self, IsolatedMember};
use crate::check_exceptions::{Exception, Exceptions};
use crate::invariants::{Breach, Checked};

pub(crate) const NAME: &str = "RepairsAlone";
pub(crate) const STATEMENT: &str = "a member without others sets a flipped bit right, and \
    brings back a record whose value its log has";

/// The number of copies. Each has one damaged byte.
const COPIES: usize = 12;
const FILES: [FileKind; 8] = [
    FileKind::Log,
    FileKind::LogEnd,
    FileKind::LogSeal,
    FileKind::Snapshot,
    FileKind::Store,
    FileKind::Store,
    FileKind::Store,
    FileKind::Store,
];
const HALF_PPM: u32 = 500_000;
/// A member that finds damage may halt, so that its next start skips a snapshot. The last start
/// shows that the repairs are durable.
const STARTS_PER_COPY: usize = 3;
/// The longest data in which a checksum can locate a flipped bit.
const MAX_CORRECTABLE_BYTES: u64 = 4 << 10;

/// A member at rest, and its sound disk.
#[derive(Clone, Copy)]
pub(crate) struct Original<'a> {
    pub(crate) node: NodeId,
    pub(crate) member: &'a Member,
    pub(crate) disk: &'a MemDisk,
    pub(crate) config: &'a Config,
    pub(crate) now: Time,
    pub(crate) exceptions: &'a Exceptions,
}

pub(crate) fn check(original: Original<'_>, chance: u64) -> Checked {
    let store = original.member.store().reader(original.disk);
    // Other invariants judge whether a member can read its store.
    let Ok(expected) = store.hash_kv(None) else { return Ok(()) };
    let mut stream = Stream::new(NoiseSeed(chance), "repairs-alone", 0, 0);
    let allow = |applies| original.exceptions.allow(Exception::BeyondRepairAlone, applies);
    for _ in 0..COPIES {
        let mut disk = original.disk.clone();
        disk.power_loss(|_| true);
        let mut copy = DamagedCopy { original, disk, rot: None, awaits_peers: false };
        let outcome = copy.live(&mut stream);
        let Some(rot) = &copy.rot else { continue };
        let wrong = match outcome {
            Ok(_) if allow(copy.awaits_peers && rot.is_in_long_batch) => None,
            Ok(found) => differs(found, &expected),
            Err(error) if allow(copy.is_beyond_repair(rot, &error, store)) => None,
            Err(error) => {
                Some(Symptom::new("refuses-to-start", format!("does not start: {error}")))
            }
        };
        if let Some(wrong) = wrong {
            let message = format!(
                "a copy of {} does not repair its damaged disk\n  {}, and it {wrong}",
                original.node, rot.text
            );
            return Err(Breach::new(NAME, &wrong.case, &[&original.node], message));
        }
    }
    Ok(())
}

/// Says what is wrong with the hash of a repaired store.
fn differs(found: Result<KvHash, String>, expected: &KvHash) -> Option<Symptom> {
    match found {
        Err(error) => {
            Some(Symptom::new("unreadable", format!("cannot read its store afterwards: {error}")))
        }
        // The copy has compacted automatically, so the hashes are not comparable.
        Ok(found) if found.compact_revision > expected.compact_revision => None,
        Ok(found) if found == *expected => None,
        Ok(_) => Some(Symptom::new(
            "other-history",
            format!("has another history up to revision {}", expected.hash_revision),
        )),
    }
}

struct Rot {
    /// Two bits have flipped, which no checksum corrects.
    is_double: bool,
    is_in_long_batch: bool,
    text: String,
}

struct DamagedCopy<'a> {
    original: Original<'a>,
    disk: MemDisk,
    rot: Option<Rot>,
    /// Without its founders and its first entry, it cannot know that it is alone. So it gives up
    /// not by refusing to start, but by staying in doubt, and serves nothing.
    awaits_peers: bool,
}

impl DamagedCopy<'_> {
    /// Damages the disk and starts from it several times. Returns the final store's hash.
    fn live(&mut self, stream: &mut Stream) -> Result<Result<KvHash, String>, RecoveryError> {
        let Original { config, now, member: original, .. } = self.original;
        let while_running = stream.chance(HALF_PPM);
        if !while_running {
            self.damage(stream, "before it started");
        }
        let mut life = 1;
        loop {
            let (mut member, _) = Member::start(config.clone(), &mut self.disk, now)?;
            IsolatedMember { member: &mut member, disk: &mut self.disk, now }
                .complete_operations(Vec::new());
            if life == STARTS_PER_COPY {
                self.awaits_peers = config.founders.is_none()
                    && member.doubt().is_some()
                    && member.view().log.last_index() == LogIndex(0);
                let hash =
                    member.store().reader(&self.disk).hash_kv(Some(original.store().revision()));
                return Ok(hash.map_err(|error| error.to_string()));
            }
            if while_running && life == 1 {
                self.disk.power_loss(|_| true);
                self.damage(stream, "while it ran");
            }
            let steps = scrubber_finds_rot::steps(&self.disk);
            // Time stands still, so that no lease expires and no automatic compaction is due.
            let mut alone = IsolatedMember { member: &mut member, disk: &mut self.disk, now };
            (0..steps).for_each(|_| alone.run_maintenance());
            life += 1;
        }
    }

    /// Flips two bits only in the store's records: nothing else has a second copy on the disk.
    /// Prefers the newest bytes, whose values the log still has.
    fn damage(&mut self, stream: &mut Stream, when: &str) {
        let files = *stream.pick(&FILES);
        let mut parts = exposed(&self.disk, files);
        let is_double = files == FileKind::Store && stream.chance(HALF_PPM);
        parts.retain(|part| !is_double || part.file.name().ends_with(".data"));
        let Some((file, bit)) = late_bit(stream, &parts) else { return };
        let byte = bit / 8;
        let is_in_long_batch = self.batch_bytes(file, byte) > MAX_CORRECTABLE_BYTES;
        self.disk.flip_bit(file, bit);
        if is_double {
            self.disk.flip_bit(file, bit + 1);
        }
        let what = if is_double { "two bits" } else { "a bit" };
        let text = format!("{what} of byte {byte} of {file} flipped {when}");
        self.rot = Some(Rot { is_double, is_in_long_batch, text });
    }

    /// The length of the log batch that contains `byte`; 0 if it is in a seal or another file.
    fn batch_bytes(&self, file: &DiskPath, byte: u64) -> u64 {
        let segments = log_segments(&self.disk);
        let Some(segment) = segments.iter().find(|segment| segment.file == *file) else { return 0 };
        let mut length = 0;
        let shown = inspect::segment(&self.disk, segment, None, |found| {
            if let ItemKind::Seal(seal) = found.what
                && (found.offset.saturating_sub(u64::from(seal.batch_bytes))..found.offset)
                    .contains(&byte)
            {
                length = u64::from(seal.batch_bytes);
            }
        });
        shown.map_or(0, |_| length)
    }

    fn is_beyond_repair(&self, rot: &Rot, error: &RecoveryError, store: Reader<'_>) -> bool {
        let RecoveryError::RecordLost(Damage {
            part: DamagedPart::Record { change: Some(change), .. },
            ..
        }) = error
        else {
            return rot.is_in_long_batch;
        };
        let Some(value) = value_of(change, store) else {
            // A tombstone is rebuilt from the keys file. But a start may need a value that a later
            // entry compacts away.
            return rot.is_double && change.revision < store.compact_revision();
        };
        let is_corrected =
            !rot.is_double && (change.key.len() + value.len()) as u64 <= MAX_CORRECTABLE_BYTES / 2;
        // The keys file is enough to rebuild a record with an empty value.
        !is_corrected && !value.is_empty() && !self.log_has(&change.key, value)
    }

    /// Whether the log has a put of this key and value. A byte search finds it in any request.
    fn log_has(&self, key: &Bytes, value: Bytes) -> bool {
        let put = PutRequest { key: key.clone(), value, ..PutRequest::default() }.encode_to_vec();
        log_segments(&self.disk).iter().any(|segment| {
            let bytes = self
                .disk
                .read(&segment.file, 0, scrubber_finds_rot::WHOLE_FILE_BYTES)
                .unwrap_or_default();
            bytes.windows(put.len()).any(|window| window == put)
        })
    }
}

/// The value that a change has put, unless it was a deletion or is compacted away.
fn value_of(change: &ChangeId, store: Reader<'_>) -> Option<Bytes> {
    let revision = Some(change.revision.max(store.compact_revision()));
    let request = RangeRequest { key: change.key.clone(), revision, ..RangeRequest::default() };
    let found = store.range(&request).ok()?.kvs.pop()?;
    (found.mod_revision == change.revision).then_some(found.value)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::invariants::tests::{assert_reports, lone_member};

    #[test]
    fn a_copy_has_to_end_with_the_store_of_the_original() {
        let (mut member, mut disk, config) = lone_member();
        IsolatedMember { member: &mut member, disk: &mut disk, now: Time(0) }.run_maintenance();
        let original = Original {
            node: NodeId(0),
            member: &member,
            disk: &disk,
            config: &config,
            now: Time(0),
            exceptions: &Exceptions::default(),
        };
        for chance in 0..20 {
            assert_eq!(check(original, chance), Ok(()), "{chance}");
        }

        let right = member.store().reader(&disk).hash_kv(None).expect("it is sound");
        let other = KvHash { hash: !right.hash, ..right };
        assert_eq!(differs(Ok(right), &right), None);
        assert!(
            differs(Ok(other), &right).is_some_and(|wrong| wrong.text.contains("another history"))
        );

        // The member of another cluster starts from no copy, however little is damaged.
        let config = Config { cluster_id: !config.cluster_id, ..config.clone() };
        let refused =
            (0..20).try_for_each(|chance| check(Original { config: &config, ..original }, chance));
        assert_reports(refused, NAME, "before it started, and it does not start");
    }
}
