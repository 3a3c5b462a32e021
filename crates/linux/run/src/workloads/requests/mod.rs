//! A workload and its check, made from a few requests of HTTP. `docs/reference/requests.md` has
//! the rules.
//!
//! Nobody states an invariant. Before the faults, a few trials show what each write leaves in the answers
//! of the reads: its *footprint*. Afterwards a confirmed write must have left exactly that, and an
//! unconfirmed one that or nothing. Whatever differs between the trials is no part of a footprint.
//!
//! Nothing here does I/O in a run. `simulation/clients/requests` sends what the [`Script`] asks for.
//!
//! | module | job |
//! | --- | --- |
//! | `script` | which request comes next: in the trials, under the faults, and in the check |
//! | `check`, `mismatch` | compare the reads with the footprints, and say how they differ |
//! | `trials` | learns the footprints |
//! | `footprint`, `totals` | what a write leaves in a list or a record, and what it adds to a number |
//! | `ledger` | the writes of a run, and what became of each |
//! | `snapshot`, `document` | the answers of one round of reads, and the values in an answer |
//! | `session`, `http` | cookies and tokens; the bytes of requests and answers |
//! | `curl`, `shell`, `har` | read the user's requests |
//! | `placeholders` | `{unique}` and its like |

mod check;
pub(crate) mod curl;
mod document;
mod footprint;
pub(crate) mod har;
pub(crate) mod http;
mod ledger;
mod mismatch;
mod placeholders;
mod script;
mod session;
pub(crate) mod shell;
mod snapshot;
mod totals;
mod trials;

use std::collections::BTreeSet;

use quorate_engine::Nanos;
use serde::{Deserialize, Serialize};

pub(crate) use self::script::{Action, NoAnswer, Script, Stop};

/// What is wrong with the user's input, and its remedy.
pub(crate) type Mistake = [String; 2];

fn mistake<T>(what: impl Into<String>, remedy: impl Into<String>) -> Result<T, Mistake> {
    Err([what.into(), remedy.into()])
}

/// The value of `x-quorate.requests`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Requests {
    /// How long background work may take after a trial.
    #[serde(rename = "wait_ns")]
    pub(crate) wait: Nanos,
    /// The names or paths of the fields that are not compared.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) ignore: BTreeSet<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) login: Vec<Request>,
    pub(crate) write: Vec<Request>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) update: Vec<Request>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) delete: Vec<Request>,
    pub(crate) read: Vec<Request>,
}

/// All of its texts but the method and the headers' names may have placeholders.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Request {
    /// Where the user has written it.
    pub(crate) place: String,
    pub(crate) method: String,
    /// It lacks the scheme.
    pub(crate) url: String,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) headers: Vec<(String, String)>,
    /// A name and a password, with a colon between them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) user: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) body: Option<String>,
    /// A recording has many requests that are of no use, so those are left out without an error.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_recorded: bool,
}

impl Requests {
    pub(crate) fn all_mut(&mut self) -> impl Iterator<Item = &mut Request> {
        [&mut self.login, &mut self.write, &mut self.update, &mut self.delete, &mut self.read]
            .into_iter()
            .flatten()
    }

    /// The updates and then the deletions. Their positions here are their numbers.
    fn changes(&self) -> impl Iterator<Item = &Request> {
        self.update.iter().chain(&self.delete)
    }

    fn change(&self, number: usize) -> &Request {
        self.changes().nth(number).expect("there is such a change")
    }

    fn is_deletion(&self, change: usize) -> bool {
        change >= self.update.len()
    }

    /// The numbers of the changes that belong to a write.
    fn changes_of(&self, write: usize) -> Vec<usize> {
        let own = self.changes().enumerate().filter(|(_, it)| self.write_of(it) == write);
        own.map(|(number, _)| number).collect()
    }

    /// A request about one write belongs to that whose URL begins most like its own.
    fn write_of(&self, request: &Request) -> usize {
        let lengths = self.write.iter().map(|it| common_prefix(&it.url, &request.url));
        let nearest = lengths.enumerate().min_by_key(|(_, length)| std::cmp::Reverse(*length));
        nearest.map_or(0, |(write, _)| write)
    }
}

impl Request {
    /// How a message names it. A query is often long, and may hold a secret.
    fn name(&self) -> String {
        format!("{} {}", self.method, self.url.split('?').next().unwrap_or_default())
    }

    fn header(&self, name: &str) -> Option<&str> {
        http::header(&self.headers, name)
    }

    fn placeholders(&self) -> impl Iterator<Item = &str> {
        let headers = self.headers.iter().map(|(_, value)| value);
        let texts = [&self.url].into_iter().chain(headers).chain(&self.user).chain(&self.body);
        let names = texts.flat_map(|text| placeholders::find(text).map(|(_, name)| name));
        names.filter(|name| *name != placeholders::BRACE)
    }

    /// Makes an update of it. Whoever puts `{unique}` into its body means a new value.
    pub(crate) fn into_update(mut self) -> Request {
        if !self.placeholders().any(|name| name == placeholders::NEW) {
            self.body = self.body.map(|body| body.replace("{unique}", "{new}"));
        }
        self
    }

    /// Refuses an update or a deletion that would be the same for each write.
    pub(crate) fn check_as_change(&self) -> Result<(), Mistake> {
        match self.placeholders().any(|name| ![placeholders::NEW, session::TOKEN].contains(&name)) {
            true => Ok(()),
            false => mistake(
                "this request does not say which write it changes",
                "put {id} where it has the id, or {unique} into its URL",
            ),
        }
    }
}

fn common_prefix(one: &str, other: &str) -> usize {
    one.bytes().zip(other.bytes()).take_while(|(one, other)| one == other).count()
}
