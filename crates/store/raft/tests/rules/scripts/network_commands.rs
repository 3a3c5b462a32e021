//! The commands for the network: which messages arrive, and which links work.

use super::command_parser::CommandParser;
use super::commands::Run;
use super::message_selection::{Selection, link};
use quorate_raft::{Message, NodeId};

/// More deliveries than any script needs: a group that goes on for so long never comes to rest.
const MAX_DELIVERIES: usize = 10_000;

impl Run {
    /// Takes the messages that a command means off the network, and from those that are delayed.
    pub(super) fn take(&mut self, selection: &Selection) -> Result<Vec<Message>, String> {
        let positions = selection.positions(&self.group.network, &self.delayed);
        if positions.is_empty() {
            let payloads = &self.narration().payloads.clone();
            let there = self.group.network.iter().chain(&self.delayed);
            let there: Vec<_> = there.map(|message| payloads.in_flight(message)).collect();
            return Err(format!(
                "no such message is on its way; there are:\n  {}",
                there.join("\n  ")
            ));
        }
        let under_way = self.group.network.len();
        let mut taken = Vec::new();
        for position in positions.into_iter().rev() {
            taken.push(match position.checked_sub(under_way) {
                Some(delayed) => self.delayed.remove(delayed),
                None => self.group.network.remove(position),
            });
        }
        taken.reverse();
        Ok(taken)
    }

    pub(super) fn deliver(&mut self, words: &mut CommandParser<'_>) -> Result<(), String> {
        for message in self.take(&Selection::parse(words)?)? {
            self.group.deliver(message);
            self.group.check();
        }
        Ok(())
    }

    pub(super) fn drop(&mut self, words: &mut CommandParser<'_>) -> Result<(), String> {
        for message in self.take(&Selection::parse(words)?)? {
            self.group.narrate(|payloads| format!("lost: {}", payloads.in_flight(&message)));
        }
        Ok(())
    }

    /// `duplicate …`: a copy of each message follows later.
    pub(super) fn duplicate(&mut self, words: &mut CommandParser<'_>) -> Result<(), String> {
        let selection = Selection::parse(words)?;
        for position in selection.positions(&self.group.network, &[]) {
            let copy = self.group.network[position].clone();
            self.group.narrate(|payloads| format!("duplicated: {}", payloads.in_flight(&copy)));
            self.group.network.push(copy);
        }
        Ok(())
    }

    pub(super) fn hold(&mut self, words: &mut CommandParser<'_>) -> Result<(), String> {
        let held = self.take(&Selection::parse(words)?)?;
        for message in &held {
            self.group.narrate(|payloads| format!("delayed: {}", payloads.in_flight(message)));
        }
        self.delayed.extend(held);
        Ok(())
    }

    /// `release …`: delayed messages are on their way again, behind all others.
    pub(super) fn release(&mut self, words: &mut CommandParser<'_>) -> Result<(), String> {
        let selection = Selection::parse(words)?;
        let positions = selection.positions(&[], &self.delayed);
        if positions.is_empty() {
            return Err("no such message is delayed".to_owned());
        }
        for (taken, position) in positions.into_iter().enumerate() {
            let message = self.delayed.remove(position - taken);
            self.group
                .narrate(|payloads| format!("no longer delayed: {}", payloads.in_flight(&message)));
            self.group.network.push(message);
        }
        Ok(())
    }

    /// Delivers messages in the order of sending until none is under way but the delayed ones.
    pub(super) fn run_until_idle(&mut self) -> Result<(), String> {
        for _ in 0..MAX_DELIVERIES {
            if self.group.network.is_empty() {
                return Ok(());
            }
            let message = self.group.network.remove(0);
            self.group.deliver(message);
            self.group.check();
        }
        Err(format!("the group is not at rest after {MAX_DELIVERIES} messages"))
    }

    /// `cut nX->nY …`: messages sent there from now on are lost; `*` is any member.
    pub(super) fn cut(&mut self, words: &mut CommandParser<'_>) -> Result<(), String> {
        words.peek().ok_or("which link?")?;
        while !words.is_empty() {
            let (from, to) = link(words.word("a link")?)?;
            [from, to].into_iter().flatten().try_for_each(|id| self.node(id).map(|_| ()))?;
            let ids = self.group.ids();
            let matches = |end: Option<NodeId>, id| end.is_none_or(|end| end == id);
            for &sender in ids.iter().filter(|&&id| matches(from, id)) {
                let receivers = ids.iter().filter(|&&id| matches(to, id));
                self.group.cut.extend(receivers.map(|&receiver| (sender, receiver)));
            }
        }
        Ok(())
    }

    /// `isolate nX …`: these members hear each other, and no others.
    pub(super) fn isolate(&mut self, words: &mut CommandParser<'_>) -> Result<(), String> {
        let inside = self.members(words)?;
        for outside in self.group.ids().into_iter().filter(|id| !inside.contains(id)) {
            for &id in &inside {
                self.group.cut.extend([(id, outside), (outside, id)]);
            }
        }
        Ok(())
    }

    /// `heal`: all links work again.
    pub(super) fn heal(&mut self, words: &mut CommandParser<'_>) -> Result<(), String> {
        self.group.heal();
        words.end()
    }
}
