//! What each symbol of the proof means in the types of `quorate-spec`.

use std::collections::BTreeSet;

use quorate_spec::atomic::{Group, LAST_TERM, Log};
use quorate_spec::messages::{Role, State};

use crate::structure::{Element, Sizes, Structure};
use crate::theory::{Symbol, SymbolKind, Theory};

/// A set is the bits of its members, and a log its position among those of the run.
pub(super) struct Interpretation<'a> {
    theory: &'a Theory,
    groups: &'a [Group],
    sizes: Sizes,
    logs: Vec<Log>,
}

fn is_prefix(short: Log, long: Log) -> bool {
    short.common(long) == short.len()
}

impl<'a> Interpretation<'a> {
    pub(super) fn new<'s>(
        theory: &'a Theory,
        groups: &'a [Group],
        servers: usize,
        states: impl Iterator<Item = &'s State>,
    ) -> Self {
        let logs = states.flat_map(|state| state.servers.map(|server| server.log));
        let prefixes = logs.flat_map(|log| (0..=log.len()).map(move |length| log.first(length)));
        let logs = Vec::from_iter(BTreeSet::from_iter(prefixes));
        let terms = usize::from(LAST_TERM) + 1;
        let sizes = Sizes { servers, terms, sets: 1 << servers, logs: logs.len() };
        Interpretation { theory, groups, sizes, logs }
    }

    pub(super) fn initial(&self) -> Structure<'a> {
        let table = |symbol: &Symbol| {
            let is_fixed = symbol.kind == SymbolKind::Fixed;
            let value = |at: &[Element]| if is_fixed { self.fixed(&symbol.name, at) } else { 0 };
            self.sizes.tabulate(&symbol.takes, value)
        };
        let tables = self.theory.symbols.iter().map(table).collect();
        let blank = Structure { theory: self.theory, sizes: self.sizes, tables };
        blank.after(&self.theory.start(), &mut Vec::new())
    }

    /// The test whether a state of the proof is this one.
    pub(super) fn agrees_with(&self, state: &State) -> impl Fn(&Structure<'_>) -> bool {
        let table = |symbol: &Symbol| {
            let value = |at: &[Element]| self.of_state(&symbol.name, at, state);
            (symbol.kind == SymbolKind::State).then(|| self.sizes.tabulate(&symbol.takes, value))
        };
        let wanted = Vec::from_iter(self.theory.symbols.iter().map(table));
        let read = state.read;
        move |found: &Structure<'_>| {
            let is_confirmed = |server: usize| read.confirmed >> server & 1 == 1;
            let has_read = || {
                found.get("read_term", &[]) == usize::from(read.term)
                    && self.logs[found.get("read_index", &[])].len() == usize::from(read.index)
                    && (0..self.sizes.servers)
                        .all(|it| found.is("confirmed", &[it]) == is_confirmed(it))
            };
            let mut tables = wanted.iter().zip(&found.tables);
            tables.all(|(wanted, found)| wanted.as_ref().is_none_or(|wanted| wanted == found))
                && (read.term == 0 || has_read())
        }
    }

    fn number(&self, log: Log) -> Element {
        self.logs.binary_search(&log).expect("the run has this log")
    }

    fn fixed(&self, name: &str, at: &[Element]) -> Element {
        let log = |place: usize| self.logs[at[place]];
        let group = || self.groups[usize::from(log(0).group().0)];
        let up_to_change = |log: Log| log.first(log.group().1.map_or(0, |at| at + 1));
        match name {
            "zero" => 0,
            "le" => (at[0] <= at[1]).into(),
            "empty" => self.number(Log::default()),
            "prefix" => is_prefix(log(0), log(1)).into(),
            "shorter" => (log(0).len() < log(1).len()).into(),
            "last" => log(0).last_term().into(),
            "change" => (up_to_change(log(0)) == log(0)).into(),
            "latest" => (up_to_change(log(1)) == log(0)).into(),
            "voters" => group().voters.into(),
            "outgoing" => group().outgoing.into(),
            "joint" => group().is_joint().into(),
            "member" => at[1] >> at[0] & 1,
            "majority" => Group::of(at[1] as u8).has_quorum(at[0] as u8).into(),
            "near" => ((at[0] ^ at[1]).count_ones() <= 1).into(),
            _ => panic!("the specification has no '{name}'"),
        }
    }

    fn of_state(&self, name: &str, at: &[Element], state: &State) -> Element {
        let log = |place: usize| self.logs[at[place]];
        let server = || state.servers[at[0]];
        let sent = &state.sent;
        let term = at[0] as u8;
        let is_led = |term: u8| term > 0 && sent.led >> (term - 1) & 1 == 1;
        let is_sent =
            |term, log| is_led(term) && is_prefix(log, sent.appended[usize::from(term) - 1]);
        match name {
            "term" => server().term.into(),
            "has_voted" => (server().vote != 0).into(),
            "candidate" => (server().role == Role::Candidate).into(),
            "leader" => (server().role == Role::Leader).into(),
            "log" => self.number(server().log),
            "disk" => self.number(server().log.first(server().synced.into())),
            "commit" => self.number(server().log.first(server().commit.into())),
            "asked" => {
                // The request has only the end of the log, which its last entry's leader has sent.
                let end = 1 + 4 * log(2).last_term() + log(2).len() as u8;
                let is_made = log(2).is_empty() || is_sent(log(2).last_term(), log(2));
                (term > 0 && sent.asked.get(term, at[1]) == end && is_made).into()
            }
            "voted" => (term > 0 && sent.voted.get(term, at[1]) >> at[2] & 1 == 1).into(),
            "led" => is_led(term).into(),
            "sent" => is_sent(term, log(1)).into(),
            "accepted" => {
                let lengths = || 1..=usize::from(sent.accepted.get(term, at[1]));
                (is_sent(term, log(2)) && lengths().contains(&log(2).len())).into()
            }
            "decided" => (!log(0).is_empty() && is_prefix(log(0), state.committed)).into(),
            _ => panic!("the specification has no '{name}'"),
        }
    }
}
