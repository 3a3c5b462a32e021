//! Selects the messages that a fault delays or loses.

use quorate_member::PeerMessage;
use quorate_raft::Body;

use super::node_of;

/// Some of a member's messages.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Traffic {
    All,
    /// All that it sends.
    Out,
    /// The entries that it is sent, and the acknowledgements of its own.
    Entries,
    /// The messages about clients' requests that it sends, or is sent.
    RequestsOut,
    RequestsIn,
}

impl Traffic {
    pub(crate) fn includes(self, node: usize, message: &PeerMessage) -> bool {
        let is_out = node_of(message.from()) == node;
        let is_in = node_of(message.to()) == node;
        let body = if let PeerMessage::Raft { message, .. } = message {
            Some(&message.body)
        } else {
            None
        };
        let is_request =
            matches!(body, None | Some(Body::ReadIndex { .. } | Body::ReadIndexReply { .. }));
        match self {
            Traffic::All => is_in || is_out,
            Traffic::Out => is_out,
            Traffic::Entries => {
                is_in && matches!(body, Some(Body::Append { .. } | Body::AppendReply { .. }))
            }
            Traffic::RequestsOut => is_out && is_request,
            Traffic::RequestsIn => is_in && is_request,
        }
    }
}
