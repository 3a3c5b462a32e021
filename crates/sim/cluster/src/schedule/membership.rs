//! The operator's changes of the cluster, as entries of a schedule.
//!
//! Each entry is one line of text, like a client's operation: `1500000us change +n5 +n6 -n0`. It
//! says: not before 1.5 s of the run, and after all entries before it, have two members join and
//! one leave at once.

use std::fmt;
use std::str::FromStr;

use quorate_engine::{Nanos, NodeId};
use serde::{Deserialize, Serialize};
use thiserror::Error;

use crate::schedule::syntax::{Word, action_syntax, number, serde_as_string};

/// The kinds of requests among which the number of [`OperatorAction::Administer`] selects.
pub(crate) const ADMINISTER_KINDS: u32 = 12;

/// The operator's actions, in order.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct OperatorPlan {
    /// The actions.
    pub operations: Vec<PlannedChange>,
}

/// An action of the operator, and its earliest time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PlannedChange {
    /// The time of the run before which the action does not begin, in whole microseconds.
    pub not_before: Nanos,
    /// The action.
    pub action: OperatorAction,
}

/// An action of the operator.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum OperatorAction {
    /// Adds a new member that does not vote.
    AddLearner(NodeId),
    /// Adds a new member that votes.
    AddVoter(NodeId),
    /// Gives a learner a vote.
    Promote(NodeId),
    /// Takes a voter's vote.
    Demote(NodeId),
    /// Removes a member.
    Remove(NodeId),
    /// Changes several members at once; the joint configuration is left automatically.
    Change(Vec<MemberChange>),
    /// Changes several members at once; the joint configuration stays until [`Self::Leave`].
    ChangeExplicit(Vec<MemberChange>),
    /// Leaves the joint configuration.
    Leave,
    /// Transfers leadership to this voter.
    Transfer(NodeId),
    /// Transfers leadership to one of the voters, which this number chooses.
    TransferAny(u32),
    /// Gives a removed member a new machine with an empty disk. The operator lets all messages to
    /// the old machine drain before it adds the member again.
    ReplaceDisk(NodeId),
    /// Raises CORRUPT although no member differs. A client that is refused disarms the alarm.
    FalseAlarm,
    /// Sends a request that leaves the group unchanged, selected by the number: a list, a hash, a
    /// URL update, or one that has to be refused.
    Administer(u32),
}

/// The part of one member in a change of several.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MemberChange {
    /// The member votes: `+n5`.
    Voter(NodeId),
    /// The member receives the log and does not vote: `~n5`.
    Learner(NodeId),
    /// The member leaves: `-n5`.
    Remove(NodeId),
}

/// Why a line is not a [`PlannedChange`].
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("'{text}' is not an action of the operator: {reason}")]
pub struct ChangeTextError {
    text: String,
    reason: &'static str,
}

impl MemberChange {
    /// The member that the change concerns.
    #[must_use]
    pub fn member(self) -> NodeId {
        match self {
            MemberChange::Voter(node)
            | MemberChange::Learner(node)
            | MemberChange::Remove(node) => node,
        }
    }
}

impl OperatorAction {
    /// The roles that the action gives. A voter that is added as a learner loses its vote.
    #[doc(hidden)]
    pub fn changes(&self) -> Vec<MemberChange> {
        match *self {
            Self::AddVoter(node) | Self::Promote(node) => vec![MemberChange::Voter(node)],
            Self::AddLearner(node) | Self::Demote(node) => vec![MemberChange::Learner(node)],
            Self::Remove(node) => vec![MemberChange::Remove(node)],
            Self::Change(ref changes) | Self::ChangeExplicit(ref changes) => changes.clone(),
            Self::Leave | Self::Transfer(_) | Self::TransferAny(_) => Vec::new(),
            Self::ReplaceDisk(_) | Self::FalseAlarm | Self::Administer(_) => Vec::new(),
        }
    }

    /// The action for a reader, to whom the numbers that it was drawn from say nothing.
    #[doc(hidden)]
    pub fn in_words(&self) -> String {
        let words = match self {
            Self::TransferAny(_) => "transfer to another voter",
            Self::Administer(number) => match number % ADMINISTER_KINDS {
                0 => "list the members",
                1 => "list the alarms",
                2 => "disarm an alarm that nobody has raised",
                3 => "ask about an unknown member",
                4 => "list the leases",
                5..=7 => "hash the store",
                _ => "change a member's URLs",
            },
            _ => return self.to_string(),
        };
        words.to_owned()
    }

    /// The members that the action names.
    #[must_use]
    pub fn members(&self) -> Vec<NodeId> {
        match self {
            OperatorAction::Transfer(node) | OperatorAction::ReplaceDisk(node) => vec![*node],
            _ => self.changes().into_iter().map(MemberChange::member).collect(),
        }
    }

    /// The members that have no vote after the action.
    #[must_use]
    pub fn leaving(&self) -> Vec<NodeId> {
        let leaves = |change: &MemberChange| !matches!(change, MemberChange::Voter(_));
        self.changes().into_iter().filter(leaves).map(MemberChange::member).collect()
    }
}

impl fmt::Display for MemberChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            MemberChange::Voter(node) => write!(f, "+{node}"),
            MemberChange::Learner(node) => write!(f, "~{node}"),
            MemberChange::Remove(node) => write!(f, "-{node}"),
        }
    }
}

action_syntax! {
    OperatorAction;
    print OperatorAction::Change(changes) => with_changes("change", changes),
    print OperatorAction::ChangeExplicit(changes) => with_changes("change-explicit", changes),
    table:
    "add-learner" => AddLearner(node),
    "add-voter" => AddVoter(node),
    "promote" => Promote(node),
    "demote" => Demote(node),
    "remove" => Remove(node),
    "leave" => Leave,
    "transfer" => Transfer(node),
    "transfer-any" => TransferAny(number),
    "replace-disk" => ReplaceDisk(node),
    "false-alarm" => FalseAlarm,
    "administer" => Administer(number),
}

impl fmt::Display for PlannedChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}us {}", self.not_before.as_nanos() / 1_000, self.action)
    }
}

impl FromStr for PlannedChange {
    type Err = ChangeTextError;

    fn from_str(text: &str) -> Result<PlannedChange, ChangeTextError> {
        let error = |reason| ChangeTextError { text: text.to_owned(), reason };
        let words: Vec<&str> = text.split(' ').collect();
        let [time, _, ..] = words.as_slice() else {
            return Err(error("write '<time>us <action> <members>'"));
        };
        let micros = time
            .strip_suffix("us")
            .and_then(number::<u64>)
            .filter(|micros| *micros <= u64::MAX / 1_000)
            .ok_or_else(|| error("its first word is a time of the run like 1500000us"))?;
        let action = parse_action(&words[1..]).ok_or_else(|| {
            error(
                "write add-learner, add-voter, promote, demote, remove, transfer or replace-disk \
                 with a member (n5), change or change-explicit with one or more of +n5 (votes), \
                 ~n5 (learns) and -n5 (leaves), transfer-any or administer with a number, \
                 false-alarm or leave",
            )
        })?;
        Ok(PlannedChange { not_before: Nanos::from_micros(micros), action })
    }
}

fn parse_action(words: &[&str]) -> Option<OperatorAction> {
    let changes = || words[1..].iter().map(|word| member_change(word)).collect::<Option<_>>();
    match words {
        ["change", _, ..] => changes().map(OperatorAction::Change),
        ["change-explicit", _, ..] => changes().map(OperatorAction::ChangeExplicit),
        _ => OperatorAction::from_words(words),
    }
}

fn with_changes(name: &str, changes: &[MemberChange]) -> String {
    changes.iter().fold(name.to_owned(), |line, change| format!("{line} {change}"))
}

fn member_change(word: &str) -> Option<MemberChange> {
    let mut letters = word.chars();
    let sign = letters.next()?;
    let node = NodeId::parse(letters.as_str())?;
    match sign {
        '+' => Some(MemberChange::Voter(node)),
        '~' => Some(MemberChange::Learner(node)),
        '-' => Some(MemberChange::Remove(node)),
        _ => None,
    }
}

serde_as_string!(PlannedChange);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_action_is_written_so_that_it_can_be_read() {
        let node = NodeId(5);
        let changes = vec![
            MemberChange::Voter(node),
            MemberChange::Learner(NodeId(6)),
            MemberChange::Remove(NodeId(0)),
        ];
        for action in [
            OperatorAction::AddLearner(node),
            OperatorAction::AddVoter(node),
            OperatorAction::Promote(node),
            OperatorAction::Demote(node),
            OperatorAction::Remove(node),
            OperatorAction::Change(changes.clone()),
            OperatorAction::ChangeExplicit(changes),
            OperatorAction::Leave,
            OperatorAction::Transfer(node),
            OperatorAction::TransferAny(7),
            OperatorAction::ReplaceDisk(node),
            OperatorAction::FalseAlarm,
            OperatorAction::Administer(9),
        ] {
            let planned = PlannedChange { not_before: Nanos::from_millis(1_500), action };
            assert_eq!(planned.to_string().parse(), Ok(planned));
        }
        let change = "1500000us change +n5 ~n6 -n0";
        assert_eq!(change.parse::<PlannedChange>().map(|read| read.to_string()), Ok(change.into()));
    }

    #[test]
    fn an_invalid_operator_action_is_refused_with_the_valid_form() {
        for (text, says) in [
            ("", "write '<time>us"),
            ("add-voter n5", "its first word is a time"),
            ("5ms add-voter n5", "its first word is a time"),
            ("-5us add-voter n5", "its first word is a time"),
            ("99999999999999999999us leave", "its first word is a time"),
            ("5us add-voter 5", "with a member (n5)"),
            ("5us add-voter n5 n6", "with a member (n5)"),
            ("5us change", "one or more of +n5"),
            ("5us change n5", "one or more of +n5"),
            ("5us change +n5  -n0", "one or more of +n5"),
            ("5us leave n5", "or leave"),
            ("5us transfer-any", "transfer-any or administer with a number"),
            ("5us replace n5", "replace-disk"),
        ] {
            let error = text.parse::<PlannedChange>().expect_err(text).to_string();
            assert!(error.contains("is not an action of the operator: "), "{error}");
            assert!(error.contains(says), "{error}");
        }
    }
}
