//! Lets a member compare its log with that of a caller which it refuses as unknown.
//!
//! One of the two may be an old copy from before the other joined, and both would go on with their own
//! histories. So each call has the caller's question in a header, and a refusal has the answer to an
//! earlier one in its details. Only a caller with this cluster's id gets that far.

use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use prost::Message as _;
use quorate_member::{LogMessage, LogQuestion, PeerMessage};
use quorate_raft::NodeId;
use tokio::time::Instant;
use tonic::Status;
use tonic::metadata::{MetadataMap, MetadataValue};

use crate::mutex::lock;

const QUESTION_HEADER: &str = "quorate-log-bin";
/// Strangers must not keep the member's thread busy.
const MIN_QUESTION_INTERVAL: Duration = Duration::from_millis(20);
/// A cluster has fewer members.
const MAX_ANSWERS: usize = 64;

#[derive(Clone, Debug, Default)]
pub(crate) struct Strangers(Arc<Mutex<Exchange>>);

#[derive(Debug, Default)]
struct Exchange {
    own_question: Option<LogQuestion>,
    last_heard: Option<Instant>,
    /// They wait for the next calls of their receivers. The oldest is first.
    answers: Vec<PeerMessage>,
}

impl Strangers {
    fn exchange(&self) -> MutexGuard<'_, Exchange> {
        lock(&self.0)
    }

    pub(crate) fn set_own_question(&self, question: LogQuestion) {
        self.exchange().own_question = Some(question);
    }

    pub(crate) fn add_question(&self, headers: &mut MetadataMap) {
        if let Some(question) = self.exchange().own_question {
            let value = MetadataValue::from_bytes(&question.encode_to_vec());
            headers.insert_bin(QUESTION_HEADER, value);
        }
    }

    /// The question of a caller, unless another one has just been heard.
    pub(crate) fn hear(&self, headers: &MetadataMap) -> Option<LogMessage> {
        let bytes = headers.get_bin(QUESTION_HEADER)?.to_bytes().ok()?;
        let question = LogQuestion::decode(bytes).ok()?;
        let last_heard = &mut self.exchange().last_heard;
        if last_heard.is_some_and(|it| it.elapsed() < MIN_QUESTION_INTERVAL) {
            return None;
        }
        *last_heard = Some(Instant::now());
        Some(LogMessage::Question(question))
    }

    /// Takes a message for which the member has no link, and keeps it if it is an answer.
    pub(crate) fn keep(&self, message: PeerMessage) {
        if let Some(LogMessage::Answer(_)) = LogMessage::of(&message) {
            let answers = &mut self.exchange().answers;
            answers.retain(|other| other.to() != message.to());
            if answers.len() == MAX_ANSWERS {
                answers.remove(0);
            }
            answers.push(message);
        }
    }

    /// A refusal, with the answer that waits for its receiver.
    pub(crate) fn with_answer(&self, refusal: Status, to: NodeId) -> Status {
        let waiting = self.exchange().answers.extract_if(.., |it| it.to() == to).next();
        match waiting.as_ref().and_then(LogMessage::of) {
            Some(LogMessage::Answer(answer)) => {
                let details = answer.encode_to_vec().into();
                Status::with_details(refusal.code(), refusal.message(), details)
            }
            _ => refusal,
        }
    }
}

/// The answer in a peer's refusal.
pub(crate) fn answer_in(refusal: &Status) -> Option<LogMessage> {
    let details = Some(refusal.details()).filter(|it| !it.is_empty())?;
    prost::Message::decode(details).ok().map(LogMessage::Answer)
}
