//! Makes a step a request, and handles its answer.

use std::sync::Arc;

use quorate_engine::WorldTime;

use super::{Errand, Script, ScriptStep, Stage, Stop};
use crate::workloads::requests::Request;
use crate::workloads::requests::document::{Fields, parse_sent};
use crate::workloads::requests::http::{Answer, Call, excerpt};
use crate::workloads::requests::ledger::{Attempt, Item, Outcome, State};
use crate::workloads::requests::placeholders::{self, BRACE, ID, OFFSET, PAGE};
use crate::workloads::requests::session::TOKEN;
use crate::workloads::requests::snapshot::length_of;

const MAX_REDIRECTS: u32 = 5;

/// Why a call has no answer.
#[derive(Clone, Debug)]
pub(crate) struct NoAnswer {
    pub(crate) reason: String,
    /// Whether the server may have got some of it.
    pub(crate) is_sent: bool,
    /// Whether no later try can work either.
    pub(crate) is_final: bool,
}

/// A request that waits for its answer.
#[derive(Clone, Debug)]
pub(super) struct Sent {
    pub(super) errand: Errand,
    pub(super) call: Call,
    /// The item that a write has added.
    item: usize,
    redirects: u32,
}

impl Script {
    pub(super) fn request_of(&self, errand: &Errand) -> &Request {
        match *errand {
            Errand::Login(number) => &self.requests.login[number],
            Errand::Write(write) => &self.requests.write[write],
            Errand::Change { change, .. } => self.requests.change(change),
            Errand::List { read, .. } | Errand::Item { read, .. } => &self.requests.read[read],
        }
    }

    /// `None` if the item lacks a value that the request needs, as one without an answer may.
    pub(super) fn send(
        &mut self,
        lane: usize,
        errand: Errand,
        now: WorldTime,
    ) -> Result<Option<Call>, Stop> {
        if matches!(errand, Errand::Login(0)) {
            self.lanes[lane].login = Some(Default::default());
        }
        let call = match self.call_of(lane, &errand) {
            Ok(call) => call,
            Err(name) if self.stage == Stage::Trials && !self.is_about_unconfirmed(&errand) => {
                return Err(self.missing_value(&errand, &name));
            }
            Err(_) => return Ok(None),
        };
        let text =
            format!("{} {} {}", call.method, call.url, excerpt(call.body.as_deref().unwrap_or("")));
        let attempt = Attempt::new(Outcome::Unconfirmed, now, text.trim_end());
        let item = self.items.len();
        match errand {
            Errand::Write(write) => {
                self.items.push(Item {
                    write,
                    attempt,
                    fields: Arc::default(),
                    id: None,
                    change: None,
                });
            }
            Errand::Change { item, change } => self.items[item].change = Some((change, attempt)),
            _ => {}
        }
        self.lanes[lane].sent = Some(Sent { errand, call: call.clone(), item, redirects: 0 });
        Ok(Some(call))
    }

    fn is_about_unconfirmed(&self, errand: &Errand) -> bool {
        matches!(errand, Errand::Item { item, .. } if !self.items[*item].is_confirmed())
    }

    /// The error is the placeholder that has no value.
    fn call_of(&self, lane: usize, errand: &Errand) -> Result<Call, String> {
        let own = &self.lanes[lane];
        let is_login = matches!(errand, Errand::Login(_));
        let session = own.login.as_ref().filter(|_| is_login).unwrap_or(&self.session);
        let of_item = |item: usize, id: Option<&str>, name: &str| {
            let of_session = session.value(name).filter(|_| name != ID);
            let own = || self.items[item].value(item, id, name);
            placeholders::word(name, item).or(of_session).or_else(own)
        };
        let value_of = |name: &str| match (errand, name) {
            (Errand::Write(_), _) => {
                placeholders::word(name, self.items.len()).or_else(|| session.value(name))
            }
            (Errand::Change { item, .. }, _) => {
                of_item(*item, self.items[*item].id.as_deref(), name)
            }
            (Errand::Item { item, id, .. }, _) => of_item(*item, id.as_deref(), name),
            (Errand::List { read, .. }, PAGE) => {
                Some((own.pages.iter().filter(|it| it.read == *read).count() + 1).to_string())
            }
            (Errand::List { read, .. }, OFFSET) => Some(length_of(&own.pages, *read).to_string()),
            (Errand::List { .. } | Errand::Login(_), _) => session.value(name),
        };
        let mut call = session.call(self.request_of(errand), &value_of)?;
        if let Errand::List { link: Some(link), .. } = errand {
            call.url = link.clone();
        }
        Ok(call)
    }

    fn missing_value(&self, errand: &Errand, name: &str) -> Stop {
        let remedy = match (name, errand) {
            (TOKEN, _) => "add a `login` whose answer has one, or name the field that has it",
            (_, Errand::Login(_)) => "name a field in the answer to an earlier request of `login`",
            (_, Errand::Write(_)) => "write {unique}, {uuid}, or a field in the answer to `login`",
            (ID, _) => "name the field of the write's answer that has the id, or use {unique}",
            _ => "write {id}, {unique}, or a field in the answer to the write or to `login`",
        };
        let remedy = format!("{remedy}; if it is plain text, write {{{BRACE}}} for its `{{`");
        self.mistake(errand, &format!("has no value for {{{name}}}"), &remedy)
    }

    pub(super) fn mistake(&self, errand: &Errand, what: &str, remedy: &str) -> Stop {
        let request = self.request_of(errand);
        Stop::Mistake([format!("{}: {} {what}", request.place, request.name()), remedy.to_owned()])
    }

    /// Takes the end of a lane's call. Returns the call to which a redirect leads, if it is followed.
    pub(crate) fn handle_answer(
        &mut self,
        lane: usize,
        result: Result<Answer, NoAnswer>,
        now: WorldTime,
    ) -> Result<Option<Call>, Stop> {
        let mut sent = self.lanes[lane].sent.take().expect("the lane has sent a request");
        if let Ok(answer) = &result {
            let login = self.lanes[lane].login.as_mut();
            let login = login.filter(|_| matches!(sent.errand, Errand::Login(_)));
            let session = login.unwrap_or(&mut self.session);
            session.take_cookies(&sent.call.url, answer);
            // The answer to a form is its redirect. Only these two ask for the same request again.
            let is_followed = [307, 308].contains(&answer.status)
                || sent.call.method == "GET" && (301..=303).contains(&answer.status);
            if let Some(location) = answer.header("location")
                && is_followed
                && sent.redirects < MAX_REDIRECTS
            {
                sent.call.url = sent.call.url.join(location);
                session.add_cookies(&mut sent.call);
                sent.redirects += 1;
                return Ok(Some(self.lanes[lane].sent.insert(sent).call.clone()));
            }
        }
        let has_worked = match (&sent.errand, &result) {
            (Errand::Write(_) | Errand::Change { .. }, _) => self.take_write(&sent, &result, now),
            (_, Err(_)) => false,
            (Errand::Login(_), Ok(answer)) => self.take_login(lane, &sent, answer),
            (_, Ok(answer)) => self.take_page(lane, &sent, answer),
        };
        if !has_worked {
            self.handle_failure(lane, sent.errand, &result, now)?;
        } else if self.stage == Stage::Trials {
            self.retry = None;
        }
        Ok(None)
    }

    fn take_login(&mut self, lane: usize, sent: &Sent, answer: &Answer) -> bool {
        if answer.status < 400 {
            self.lanes[lane].login.get_or_insert_default().take_values(&sent.call.url, answer);
        }
        // A registration works only once. If the login itself is refused, the next request shows that.
        answer.status < 400 || self.stage != Stage::Trials && !is_transient(answer)
    }

    /// Returns whether the answer confirms it.
    fn take_write(
        &mut self,
        sent: &Sent,
        result: &Result<Answer, NoAnswer>,
        now: WorldTime,
    ) -> bool {
        let (number, state) = match sent.errand {
            Errand::Change { item, change } => (item, State::Changed(change)),
            _ => (sent.item, State::Written),
        };
        let item = &mut self.items[number];
        let request = (item.write, state);
        if let Some(answer) = result.as_ref().ok().filter(|it| it.status < 400)
            && self.stage == Stage::Trials
        {
            Arc::make_mut(&mut self.lessons).note_answer(request, answer);
        }
        let (outcome, summary) = match result {
            Ok(answer) if self.lessons.confirms(request, answer) => {
                (Outcome::Confirmed, answer.summary())
            }
            Ok(answer) => (Outcome::Unconfirmed, answer.summary()),
            Err(it) if it.is_sent => (Outcome::Unconfirmed, it.reason.clone()),
            Err(it) => (Outcome::NotSent, it.reason.clone()),
        };
        if let (Ok(answer), State::Written, Outcome::Confirmed) = (result, state, outcome) {
            let mut fields = Fields::of_answer(answer);
            let id_field = self.lessons.footprints[item.write].id_in_answer.as_ref();
            item.id = id_field.and_then(|path| fields.0.get(path)).cloned();
            let own = Fields::of(&parse_sent(sent.call.body.as_deref().unwrap_or_default())).0;
            fields
                .0
                .extend(own.into_iter().map(|(path, it)| (format!("{}.{path}", Fields::SENT), it)));
            item.fields = Arc::new(fields);
        }
        let attempt = item.change.as_mut().map_or(&mut item.attempt, |(_, attempt)| attempt);
        *attempt = Attempt { outcome, ended_at: now, answer: summary.into(), ..attempt.clone() };
        outcome == Outcome::Confirmed
    }

    fn handle_failure(
        &mut self,
        lane: usize,
        errand: Errand,
        result: &Result<Answer, NoAnswer>,
        now: WorldTime,
    ) -> Result<(), Stop> {
        let is_refused = matches!(result, Ok(answer) if !is_transient(answer));
        let outcome = match result {
            Ok(answer) if answer.status < 400 && matches!(errand, Errand::Write(_)) => format!(
                "gets {}, unlike its trials\n  If a field may differ, name it in `ignore`.",
                answer.summary()
            ),
            Ok(answer) => format!("gets {}", answer.summary()),
            Err(failure) => format!("fails: {}", failure.reason),
        };
        let is_login = matches!(errand, Errand::Login(_));
        match self.stage {
            Stage::Faults => {
                self.needs_login |= is_refused || is_login;
                self.lanes[lane].steps.retain(|step| matches!(step, ScriptStep::Draw));
            }
            Stage::Trials => {
                let is_final = is_refused || matches!(result, Err(it) if it.is_final);
                let pause = self.next_pause(now).filter(|_| !is_final);
                match (pause, &errand) {
                    (_, Errand::List { read, .. } | Errand::Item { read, .. })
                        if self.request_of(&errand).is_recorded && result.is_ok() =>
                    {
                        self.unused.reads.insert(*read);
                    }
                    (Some(pause), _) => {
                        self.do_first(lane, [ScriptStep::Wait(pause), ScriptStep::Send(errand)])
                    }
                    (None, _) => {
                        let what = format!("{outcome}, without any fault");
                        return Err(self.mistake(&errand, &what, self.remedy_for(&errand, result)));
                    }
                }
            }
            Stage::Check => {
                let Some(pause) = self.next_pause(now) else {
                    return Err(Stop::Unavailable(format!(
                        "{} still {outcome}",
                        self.request_of(&errand).name()
                    )));
                };
                let login = if is_refused { self.steps_of_login() } else { Vec::new() };
                self.do_first(
                    lane,
                    [ScriptStep::Wait(pause)]
                        .into_iter()
                        .chain(login)
                        .chain([ScriptStep::Send(errand)]),
                );
            }
        }
        Ok(())
    }

    fn remedy_for(&self, errand: &Errand, result: &Result<Answer, NoAnswer>) -> &'static str {
        let has_worked =
            |write: usize| self.items.iter().any(|it| it.write == write && it.is_confirmed());
        match (errand, result.as_ref().map(|it| it.status)) {
            (_, Err(_)) => "give a published port on localhost, or a service and its own port",
            (Errand::Login(_), _) => {
                "correct it; the application begins without data, so register first"
            }
            (_, Ok(401 | 403)) => "add a `login`, or check what that answers",
            (Errand::Write(write), _) if has_worked(*write) => {
                "it has worked once, so put {unique} where each write needs a value of its own"
            }
            _ => "correct it; the application begins without data, but `setup` can add some",
        }
    }
}

/// Whether the server may take the same request later.
pub(super) fn is_transient(answer: &Answer) -> bool {
    answer.status >= 500 || [408, 429].contains(&answer.status)
}
