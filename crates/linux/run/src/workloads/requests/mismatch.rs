//! Says which write is wrong, what it should have left, and what the reads have shown.

use quorate_base::counts::plural;

use super::Requests;
use super::check::{Difference, Mismatch};
use super::document::child;
use super::footprint::Sign;
use super::http::excerpt;
use super::ledger::{Attempt, Item, Outcome, State};
use super::placeholders::{ID, NEW, UNIQUE, UUID, expand, word};
use super::totals::{LENGTH, shown};

/// A report has room for so many differences of one write.
const MAX_DIFFERENCES: usize = 3;
const MAX_IDS: usize = 5;

/// A mismatch in words.
#[derive(Clone, Debug)]
pub(crate) struct Verdict {
    /// Failures of one case count as one bug, and `--known-failure` takes this name.
    pub(crate) case: &'static str,
    pub(crate) message: String,
    /// The values that a report should follow through the run.
    pub(crate) values: Vec<String>,
}

pub(super) struct Wording<'a> {
    pub(super) requests: &'a Requests,
    pub(super) items: &'a [Item],
}

impl Wording<'_> {
    /// The verdict on the first mismatch. `others` is the number of the rest.
    pub(super) fn verdict(&self, mismatch: &Mismatch, others: usize) -> Verdict {
        let mut verdict = match mismatch {
            Mismatch::Item { number, write, id, state, differences } => {
                self.of_item(*number, *write, id.as_deref(), *state, differences)
            }
            Mismatch::SameId { earlier, later, id } => Verdict {
                case: "lost-write",
                message: format!(
                    "a confirmed write is lost: a later one got its id, {id}{}{}",
                    line("The write", &self.items[*earlier].attempt),
                    line("The later one", &self.items[*later].attempt)
                ),
                values: vec![self.name_of_id(self.items[*earlier].write, id)],
            },
            Mismatch::Surplus { place, write, ids, unconfirmed } => Verdict {
                case: "repeated-write",
                message: format!(
                    "a write is repeated: {} shows {} that no answer had\n  The write: {}, \
                     which went unconfirmed {}\n  The ids: {}",
                    self.requests.read[place.read].name(),
                    plural(ids.len() as u64, "id"),
                    self.requests.write[*write].name(),
                    plural(*unconfirmed as u64, "time"),
                    ids[..ids.len().min(MAX_IDS)].join(", "),
                ),
                values: vec![self.name_of_id(*write, &ids[0])],
            },
            Mismatch::Total { total, min, max, seen } => {
                let what = match total.key.1.as_str() {
                    "" => "the number".to_owned(),
                    path if path.ends_with(LENGTH) => "the length of the list".to_owned(),
                    path => format!("`{path}`"),
                };
                let read = self.requests.read[total.key.0].name();
                let range = match min == max {
                    true => shown(*min),
                    false => format!("{} to {}", shown(*min), shown(*max)),
                };
                let mut message = format!(
                    "the writes do not add up: {what} in {read} is {}, and should be {range}\n  \
                     It began at {}.",
                    shown(*seen),
                    shown(total.start)
                );
                for (write, _) in self.requests.write.iter().enumerate() {
                    message += &self.share_of(write, total.share(write, State::Written));
                }
                Verdict { case: "wrong-total", message, values: Vec::new() }
            }
        };
        if others > 0 {
            verdict.message +=
                &format!("\n  The reads differ in {}.", plural(others as u64, "more write"));
        }
        verdict
    }

    fn share_of(&self, write: usize, share: i128) -> String {
        let count = |outcome: Outcome| {
            self.items
                .iter()
                .filter(|it| it.write == write && it.attempt.outcome == outcome)
                .count()
        };
        format!(
            "\n  Each {} adds {}; {} were confirmed, and {} unconfirmed.",
            self.requests.write[write].name(),
            shown(share),
            count(Outcome::Confirmed),
            count(Outcome::Unconfirmed)
        )
    }

    fn of_item(
        &self,
        number: Option<usize>,
        write: usize,
        id: Option<&str>,
        state: Option<State>,
        differences: &[Difference],
    ) -> Verdict {
        let item = number.map(|it| &self.items[it]);
        let change =
            item.and_then(|it| it.change.as_ref()).filter(|it| it.1.outcome != Outcome::NotSent);
        let noun = match change {
            Some((change, _)) if self.requests.is_deletion(*change) => "deletion",
            _ => "update",
        };
        let which = match item.is_some_and(Item::is_confirmed) {
            true => "a confirmed write",
            false => "an unconfirmed write",
        };
        let is_repeated =
            |it: &Difference| it.is_of_record() && it.seen > it.expected && it.expected > 0;
        let (case, title) = match state {
            Some(State::Written) => ("lost-change", format!("a confirmed {noun} is lost")),
            Some(_) => ("lost-write", format!("{which} is lost")),
            None if differences.iter().any(is_repeated) => {
                ("repeated-write", format!("{which} is repeated"))
            }
            None if change.is_some() => {
                ("partial-write", format!("a write or its {noun} is incomplete"))
            }
            None => ("partial-write", format!("{which} is incomplete")),
        };
        // Where a record is missing or doubled, so are all its fields.
        let mut shown = Vec::from_iter(differences.iter().filter(|it| {
            let is_beside = |other: &Difference| other.trace.place.read == it.trace.place.read;
            it.is_of_record()
                || !differences.iter().any(|other| other.is_of_record() && is_beside(other))
        }));
        shown.sort_by_key(|it| !is_repeated(it));
        let value = |name: &str| match name {
            ID => id.map(|it| format!("id {it}")),
            _ => word(name, number?),
        };
        let mut lines = String::new();
        match item {
            Some(item) => lines += &line("The write", &item.attempt),
            None => lines += &format!("\n  The write: {}", self.requests.write[write].name()),
        }
        lines.extend(change.map(|(_, attempt)| line(&format!("Its {noun}"), attempt)));
        let mut sentences = Vec::from_iter(shown.iter().map(|it| self.sentence(it, &value)));
        sentences.dedup();
        lines.extend(sentences.iter().take(MAX_DIFFERENCES).map(|it| format!("\n  {it}")));
        let has_word = |name: &&str| {
            let changes = change.map(|(number, _)| self.requests.change(*number));
            let mut own = [&self.requests.write[write]].into_iter().chain(changes);
            own.any(|request| request.placeholders().any(|it| it == *name))
        };
        let mut values =
            Vec::from_iter([UNIQUE, UUID, NEW].into_iter().filter(has_word).filter_map(value));
        let name = values.first().cloned().or_else(|| value(ID)).unwrap_or_default();
        values.extend(id.map(|it| self.name_of_id(write, it)));
        let place = shown.first().map(|it| {
            let read = self.requests.read[it.trace.place.read].name();
            format!(": {name} in {read}")
        });
        Verdict { case, message: format!("{title}{}{lines}", place.unwrap_or_default()), values }
    }

    fn sentence(&self, difference: &Difference, value: &dyn Fn(&str) -> Option<String>) -> String {
        let Difference { trace, expected, seen, instead } = difference;
        let read = self.requests.read[trace.place.read].name();
        let path = trace.place.path().trim_start_matches("[]").trim_start_matches('.');
        let field = |name: &str| match child(path, name).trim_end_matches('.') {
            "" => "the text".to_owned(),
            whole => format!("`{whole}`"),
        };
        let text = |it: &str| excerpt(&expand(it, value).unwrap_or_else(|_| it.to_owned()));
        let what = match &trace.sign {
            Sign::Mark(name) if path.is_empty() => value(name).unwrap_or_default(),
            Sign::Mark(name) => format!("{} in `{path}`", value(name).unwrap_or_default()),
            Sign::Answer => "a record".to_owned(),
            Sign::Filled(name) => format!("a value in {}", field(name)),
            Sign::Value(name, it) | Sign::Number(name, it) => {
                format!("{} as {}", field(name), text(it))
            }
        };
        match (expected, seen, instead) {
            (0, ..) => format!("{read} should not show {what}, and does."),
            (_, 0, Some(other)) => format!("{read} should show {what}, and shows {}.", text(other)),
            (_, 0, None) => format!("{read} should show {what}, and does not."),
            _ => format!(
                "{read} should show {what} {}, and shows it {}.",
                times(*expected),
                times(*seen)
            ),
        }
    }

    /// A report follows a small number only beside a word, such as `orders`.
    fn name_of_id(&self, write: usize, id: &str) -> String {
        let name = self.requests.write[write].name();
        let is_word = |it: &&str| !it.is_empty() && it.chars().all(char::is_alphabetic);
        format!("{} {id}", name.rsplit('/').find(is_word).unwrap_or(ID).trim_end_matches('s'))
    }
}

impl Difference {
    fn is_of_record(&self) -> bool {
        self.trace.sign.field().is_none()
    }
}

fn line(title: &str, attempt: &Attempt) -> String {
    let outcome = if attempt.outcome == Outcome::Confirmed { "confirmed" } else { "unconfirmed" };
    format!(
        "\n  {title}: {} → {} ({outcome}, at {})",
        attempt.request, attempt.answer, attempt.ended_at
    )
}

fn times(count: u32) -> String {
    match count {
        1 => "once".to_owned(),
        2 => "twice".to_owned(),
        _ => format!("{count} times"),
    }
}
