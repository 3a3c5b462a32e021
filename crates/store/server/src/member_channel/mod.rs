//! The channel between the member's thread and the rest of the process.
//!
//! Services, peers and the disk's thread send through a [`MemberHandle`]; the driver receives from
//! the [`Inbox`]. Each client thread has a [`batcher`] for its requests and their responses. Watch
//! responses wait in a [`watch_queue`] until the [`watch_pacer`] wakes their stream. A
//! [`renewal_stream`] sends many renewals as one event. The [`accounts`] count what each
//! connection has not read yet.

mod accounts;
mod batcher;
mod member_handle;
mod renewal_stream;
mod watch_pacer;
mod watch_queue;

pub(crate) use accounts::{Account, Accounts, CallAccount, Charge, MIN_COUNTED_BYTES};
pub(crate) use batcher::{Delivery, Outbox, QueuedRequest, ScanSender, ThreadIndex};
pub(crate) use member_handle::{
    DriverEvent, Inbox, InboxMessage, MemberHandle, MemberStopped, PendingResponse, Refusal,
    RenewalSender, ScanProgress, WatchSender, WatchStream, open,
};
pub(crate) use renewal_stream::RenewalStream;
pub(crate) use watch_pacer::ConnectionId;
