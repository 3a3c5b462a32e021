//! Tells the messages about records and snapshots apart.

use bytes::Bytes;
use quorate_member::{PeerMessage, StoreMessage};
use quorate_raft::{Body, LogIndex, Message};

use crate::harness::Delivery;

/// A network in which messages about records and snapshots wait for the drill.
pub(super) fn held(message: &PeerMessage) -> Delivery {
    if is_about_files(message) { Delivery::Hold } else { Delivery::Deliver }
}

pub(super) fn is_about_files(message: &PeerMessage) -> bool {
    store_message(message).is_some() || snapshot_in(message).is_some()
}

pub(super) fn store_message(message: &PeerMessage) -> Option<&StoreMessage> {
    match message {
        PeerMessage::Store { message, .. } => Some(message),
        _ => None,
    }
}

/// The index and the manifest of the snapshot that a leader sends, or that a peer offers.
pub(super) fn snapshot_in(message: &PeerMessage) -> Option<(LogIndex, &Bytes)> {
    match message {
        PeerMessage::Raft { message: Message { body: Body::Snapshot(it), .. }, payloads } => {
            Some((it.index, payloads.first()?))
        }
        PeerMessage::Store { message: StoreMessage::Offer { index, manifest, .. }, .. } => {
            Some((*index, manifest))
        }
        _ => None,
    }
}
