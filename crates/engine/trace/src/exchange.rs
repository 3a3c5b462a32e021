//! A request with its answer, as it was decoded from the packets between two programs.

use serde::{Deserialize, Serialize};

/// A request, and what became of it. It belongs to the step that sent its last byte.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Exchange {
    /// The node that is asked.
    pub to: u32,
    /// The requests of one connection have the same number.
    pub connection: u64,
    /// The request in one line, such as `POST /charges {"order":1}`.
    pub request: String,
    /// The answer in one line, or why there is none.
    pub answer: Answer,
    /// Whether the bytes are no text and of no known protocol, so that only their size is shown.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_opaque: bool,
    /// The step in which the whole request had arrived.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub received_in: Option<u64>,
    /// The step that sent the last byte of the answer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub answered_in: Option<u64>,
    /// The step in which the whole answer had arrived at a socket that was still open.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub completed_in: Option<u64>,
    /// Whether the run ended just after the request or its answer was sent, which was still on its
    /// way over TCP.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_in_flight: bool,
}

impl Exchange {
    /// Whether an answer was sent, and never got to whoever had asked.
    #[doc(hidden)]
    pub fn is_answer_lost(&self) -> bool {
        self.answered_in.is_some() && self.completed_in.is_none() && !self.is_in_flight
    }
}

/// What the node that was asked has sent back.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Answer {
    /// A message of a stream, a notification or a datagram needs no answer.
    #[default]
    NotExpected,
    /// A success, such as `200 {"id":7}`.
    Ok(String),
    /// An error by the protocol, such as `503`, or a connection that is refused or breaks.
    Error(String),
    /// The connection ended first, for this reason.
    Missing(String),
    /// The run ended first.
    Pending,
}
