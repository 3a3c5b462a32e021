//! The selection of messages in a command.

use super::command_parser::{CommandParser, node};
use crate::script_output::{KINDS, kind};
use quorate_raft::{Message, NodeId};

/// `[first|last] [KIND] [FROM->TO]`, or `all`.
pub(super) struct Selection {
    only: Option<End>,
    kind: Option<String>,
    link: Option<(Option<NodeId>, Option<NodeId>)>,
    /// Selects all messages that are not delayed.
    all: bool,
}

#[derive(Clone, Copy)]
enum End {
    First,
    Last,
}

impl Selection {
    pub(super) fn parse(words: &mut CommandParser<'_>) -> Result<Selection, String> {
        if words.take("all") {
            words.end()?;
            return Ok(Selection { only: None, kind: None, link: None, all: true });
        }
        let only = match words.peek() {
            Some("first") => Some(End::First),
            Some("last") => Some(End::Last),
            _ => None,
        };
        if only.is_some() {
            words.word("first or last")?;
        }
        let kind = words.peek().filter(|word| !word.contains("->"));
        if let Some(kind) = kind {
            if !KINDS.contains(&kind) {
                return Err(format!("{kind:?} is no kind of message: they are {KINDS:?}"));
            }
            words.word("a kind")?;
        }
        let link = match words.is_empty() {
            true => None,
            false => Some(link(words.word("a link")?)?),
        };
        words.end()?;
        if only.is_none() && kind.is_none() && link.is_none() {
            return Err("say which messages: all, or a kind, or a link n1->n2".to_owned());
        }
        Ok(Selection { only, kind: kind.map(str::to_owned), link, all: false })
    }

    fn matches(&self, message: &Message) -> bool {
        self.kind.as_ref().is_none_or(|name| name == kind(&message.body))
            && self.link.is_none_or(|(from, to)| {
                from.is_none_or(|from| from == message.from) && to.is_none_or(|to| to == message.to)
            })
    }

    /// The positions of the selected messages, ascending. The delayed ones count on after the
    /// network.
    pub(super) fn positions(&self, network: &[Message], delayed: &[Message]) -> Vec<usize> {
        let delayed = if self.all { &[] } else { delayed };
        let messages = network.iter().chain(delayed).enumerate();
        let matching = messages.filter(|(_, message)| self.matches(message));
        let mut positions: Vec<usize> = matching.map(|(position, _)| position).collect();
        match self.only {
            Some(End::First) => positions.truncate(1),
            Some(End::Last) => drop(positions.drain(..positions.len().saturating_sub(1))),
            None => {}
        }
        positions
    }
}

/// `n1->n2`, either side `*` for anybody.
pub(super) fn link(word: &str) -> Result<(Option<NodeId>, Option<NodeId>), String> {
    let end = |word: &str| if word == "*" { Ok(None) } else { node(word).map(Some) };
    let (from, to) = word.split_once("->").ok_or_else(|| format!("{word:?} is no link n1->n2"))?;
    Ok((end(from)?, end(to)?))
}
