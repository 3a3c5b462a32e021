//! The bytes that wait to be read from a pipe or a socket, in the parts in which they were sent.

use std::collections::VecDeque;
use std::net::IpAddr;
use std::path::PathBuf;

use super::address::{Address, as_ipv6};
use crate::kernel::ids::FileId;

/// About what Linux counts for a message beside its bytes.
pub(super) const MESSAGE_OVERHEAD_BYTES: usize = 832;

#[derive(Clone, Debug, Default)]
pub(super) struct Queue {
    pub(super) messages: VecDeque<Message>,
    /// The number of unread bytes.
    pub(super) bytes: usize,
}

/// A datagram, a segment, or a page of a pipe.
#[derive(Clone, Debug, Default)]
pub(super) struct Message {
    pub(super) bytes: Vec<u8>,
    /// How many of the bytes have been read.
    pub(super) start: usize,
    pub(super) envelope: Envelope,
    /// The Unix socket whose buffer it takes up.
    pub(super) sender: Option<FileId>,
    /// Whether a write to a pipe may add to it.
    pub(super) can_grow: bool,
}

/// What travels with the bytes of a message.
#[derive(Clone, Debug, Default)]
pub(crate) struct Envelope {
    pub(crate) from: Option<Address>,
    pub(crate) process: Option<Ucred>,
    pub(crate) files: Vec<PassedFile>,
    pub(crate) ip: IpHeader,
    /// Whether a read ends with this message, and drops the bytes that do not fit.
    pub(crate) is_packet: bool,
}

/// The ids of a process, of its user and of its group.
pub(crate) type Ucred = [u32; 3];

/// The fields of a packet that programs can set and see.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct IpHeader {
    /// The source for the sender, and the destination for the receiver.
    pub(crate) local: Option<IpAddr>,
    pub(crate) hop_limit: Option<u8>,
    pub(crate) traffic_class: Option<u8>,
}

#[derive(Clone, Debug)]
pub(crate) enum PassedFile {
    /// The message holds a reference to it.
    Simulated(FileId),
    /// The receiver opens the file again.
    Host { path: PathBuf, offset: u64 },
}

/// What a read would get.
#[derive(Debug)]
pub(crate) struct Incoming {
    pub(crate) bytes: Vec<u8>,
    /// The number of bytes with those of a packet that do not fit.
    pub(crate) whole_len: usize,
    pub(crate) envelope: Envelope,
}

impl IpHeader {
    pub(crate) fn local_as_ipv6(&self) -> Option<[u8; 16]> {
        self.local.map(as_ipv6)
    }
}

impl Envelope {
    pub(crate) fn simulated_files(&self) -> impl Iterator<Item = FileId> {
        self.files.iter().filter_map(|file| match file {
            PassedFile::Simulated(id) => Some(*id),
            PassedFile::Host { .. } => None,
        })
    }
}

impl Message {
    pub(super) fn new(bytes: Vec<u8>, envelope: Envelope) -> Message {
        Message { bytes, envelope, ..Message::default() }
    }

    pub(super) fn unread(&self) -> &[u8] {
        &self.bytes[self.start..]
    }
}

impl Queue {
    pub(super) fn push(&mut self, message: Message) {
        self.bytes += message.unread().len();
        self.messages.push_back(message);
    }

    pub(super) fn is_empty(&self) -> bool {
        self.messages.is_empty()
    }

    /// The messages that one read can reach. They end with a packet, with descriptors, and if asked
    /// for, where those of another process begin.
    fn next_read(&self, separates_senders: bool) -> impl Iterator<Item = &Message> {
        let mut messages = self.messages.iter();
        std::iter::successors(messages.next(), move |previous| {
            let Envelope { process, files, is_packet, .. } = &previous.envelope;
            if *is_packet || !files.is_empty() {
                return None;
            }
            messages.next().filter(|next| !separates_senders || next.envelope.process == *process)
        })
    }

    /// What a read of up to `limit` bytes would get.
    pub(super) fn peek(&self, limit: usize, separates_senders: bool) -> Option<Incoming> {
        let envelope = self.messages.front()?.envelope.clone();
        let mut incoming = Incoming { bytes: Vec::new(), whole_len: 0, envelope };
        for message in self.next_read(separates_senders) {
            let Envelope { files, is_packet, .. } = &message.envelope;
            let unread = message.unread();
            let len = unread.len().min(limit - incoming.bytes.len());
            incoming.bytes.extend(&unread[..len]);
            incoming.whole_len += if *is_packet { unread.len() } else { len };
            incoming.envelope.files.clone_from(files);
            if incoming.bytes.len() == limit {
                break;
            }
        }
        Some(incoming)
    }

    /// The descriptors that a read without a limit would get.
    pub(super) fn next_files(&self, separates_senders: bool) -> Vec<PassedFile> {
        let last = self.next_read(separates_senders).last();
        last.map_or_else(Vec::new, |message| message.envelope.files.clone())
    }

    /// Drops what [`Queue::peek`] has shown. Returns the messages that are gone, and an empty one
    /// for the descriptors of a message that has been read in part.
    pub(super) fn consume(&mut self, mut len: usize) -> Vec<Message> {
        let mut gone = Vec::new();
        while let Some(message) = self.messages.front_mut() {
            let unread = message.unread().len();
            if len < unread && !message.envelope.is_packet {
                (message.start, self.bytes) = (message.start + len, self.bytes - len);
                let files = std::mem::take(&mut message.envelope.files);
                gone.push(Message::new(Vec::new(), Envelope { files, ..Envelope::default() }));
                break;
            }
            (len, self.bytes) = (len.saturating_sub(unread), self.bytes - unread);
            gone.extend(self.messages.pop_front());
            if len == 0 {
                break;
            }
        }
        gone
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_next_files_may_follow_other_bytes_unless_senders_are_kept_apart() {
        let files = vec![PassedFile::Host { path: "file".into(), offset: 0 }];
        let envelope = Envelope { files, process: Some([1; 3]), ..Envelope::default() };
        let mut queue = Queue::default();
        queue.push(Message::new(b"ab".to_vec(), Envelope::default()));
        queue.push(Message::new(b"c".to_vec(), envelope));
        assert_eq!(queue.next_files(false).len(), 1);
        assert!(queue.next_files(true).is_empty());
    }
}
