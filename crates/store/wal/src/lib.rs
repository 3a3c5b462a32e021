//! Durable append-only logs over the [`Disk`](disk::Disk) seam: the write-ahead log and the files
//! of [snapshots](snap), in etcd's on-disk formats.
//!
//! Owns the format of records and segments, and recovery: which records of a log count after a
//! crash. Never writes by itself once a log is open: it hands [operations](disk::DiskOp) to its
//! driver, which decides when they are carried out.
//!
//! Only sealed batches count, since nothing but the seal covers a record's type.
//!
//! | modules | contents |
//! | --- | --- |
//! | `record`, `segment`, [`snap`] | the formats of records, seals, segments and snapshot files |
//! | `writer`, `indices_and_terms` | appending, and which entries the log holds |
//! | `witness` | the second copy of term and vote, which shows that a log has lost its end |
//! | `frame_reader`, `batch_reader` | reading a segment by frames, and by batches |
//! | `recovery`, `torn_tail_or_damage`, `replay` | opening a log after a crash or damage |
//! | [`salvage()`] | the intact entries behind the damage |
//! | `scrub`, [`inspect`], [`bit_flip`] | finding rot, listing records, locating a flipped bit |
//!
//! ```
//! use bytes::Bytes;
//! use quorate_proto::raftpb::{Entry, HardState};
//! use quorate_vfs::{DiskOp, DiskPath, MemDisk};
//! use quorate_wal::{Wal, WalOptions};
//!
//! let mut disk = MemDisk::new();
//! let dir = DiskPath::new("wal")?;
//! let mut wal = Wal::create(&mut disk, &dir, Bytes::from("member 1"), WalOptions::default())?;
//!
//! let entry = Entry { term: 1, index: 1, data: Some(Bytes::from("x = 1")), ..Entry::default() };
//! let state = HardState { term: 1, vote: 1, commit: 0 };
//! wal.append(Some(state), [&entry]);
//! DiskOp::execute_all(&wal.take_ops(), &mut disk)?; // Entry and state are durable from here on.
//!
//! disk.power_loss(|_| false);
//! let recovered = Wal::open(&mut disk, &dir, WalOptions::default())?;
//! assert_eq!(recovered.entries, [entry]);
//! assert_eq!(recovered.hard_state, state);
//! # Ok::<(), quorate_wal::WalError>(())
//! ```

mod batch_reader;
pub mod bit_flip;
mod error;
mod frame_reader;
mod indices_and_terms;
pub mod inspect;
mod record;
mod recovery;
mod replay;
mod salvage;
mod scrub;
mod segment;
pub mod snap;
mod torn_tail_or_damage;
mod witness;
mod writer;

/// The seam to durable storage, and the simulated disk.
pub use quorate_vfs as disk;

#[doc(hidden)]
pub use error::doubtful_entries;
pub use error::{Corruption, Damage, WalError};
pub use indices_and_terms::UNKNOWN_LAST_INDEX;
pub use recovery::{Contents, FlippedBit, OpenPreview, Recovered, TornTail};
pub use salvage::{Salvaged, salvage, set_aside_segments};
pub use scrub::{LogScrubber, Rot, RotKind};
#[doc(hidden)]
pub use segment::WITNESS_FILE;
pub use snap::SnapshotId;
#[doc(hidden)]
pub use witness::unreadable_witness;
pub use writer::{LogEnd, Wal, WalOptions};
