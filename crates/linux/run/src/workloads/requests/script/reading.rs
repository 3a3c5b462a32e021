//! Which reads a round has, and their further pages.

use std::sync::Arc;

use serde_json::Value;

use super::calls::{Sent, is_transient};
use super::{Errand, Scope, Script, ScriptStep, Stage};
use crate::workloads::requests::Request;
use crate::workloads::requests::document::{has_new_entries, parse, parse_list};
use crate::workloads::requests::http::Answer;
use crate::workloads::requests::ledger::{Outcome, State};
use crate::workloads::requests::placeholders::{self, OFFSET, PAGE};
use crate::workloads::requests::session::TOKEN;
use crate::workloads::requests::snapshot::{Page, Snapshot};

/// A server that always points to a further page must not keep a round going.
const MAX_PAGES: usize = 500;
/// Where Django REST framework, JSON:API, HAL, Laravel and others link to the next page.
const NEXT_PAGE: [&str; 6] =
    ["/next", "/links/next", "/_links/next/href", "/next_page_url", "/next_page", "/paging/next"];

impl Script {
    fn reads(&self) -> impl Iterator<Item = (usize, &Request)> {
        self.requests.read.iter().enumerate().filter(|(read, _)| !self.unused.reads.contains(read))
    }

    /// The placeholders of a read that stand for one write. Without any, it is a list.
    fn names_of_item<'a>(&self, read: &'a Request) -> Vec<&'a str> {
        // A login may answer with an `id` or a `uuid` too, but those names belong to the writes.
        let is_of_item = |name: &&str| {
            placeholders::is_of_write(name)
                || ![PAGE, OFFSET, TOKEN].contains(name) && self.session.value(name).is_none()
        };
        read.placeholders().filter(is_of_item).collect()
    }

    pub(super) fn look(&mut self, lane: usize, scope: Scope) {
        self.lanes[lane].pages.clear();
        let lists = self.reads().filter(|(_, it)| self.names_of_item(it).is_empty());
        let lists = Vec::from_iter(
            lists.map(|(read, _)| ScriptStep::Send(Errand::List { read, link: None })),
        );
        self.do_first(lane, lists.into_iter().chain([ScriptStep::LookAtItems(scope)]));
    }

    pub(super) fn look_at_items(&mut self, lane: usize, scope: Scope) {
        let numbers = match scope {
            Scope::None => return,
            Scope::One(item) => item..item + 1,
            Scope::All => 0..self.items.len(),
        };
        let reads = self.reads().map(|(read, it)| (read, it, self.names_of_item(it)));
        let reads = Vec::from_iter(reads.filter(|(.., names)| !names.is_empty()));
        if reads.is_empty() {
            return;
        }
        let seen = Snapshot::of(&self.lanes[lane].pages);
        let mut steps = Vec::new();
        for (number, item) in numbers.map(|it| (it, &self.items[it])) {
            if item.attempt.outcome == Outcome::NotSent && self.stage != Stage::Trials {
                continue;
            }
            let id = self.lessons.footprints[item.write].id_of(number, item, &seen);
            for (read, request, names) in &reads {
                // The id of another kind of write would lead to somebody else's record.
                let has_only_words = names.iter().all(|it| placeholders::word(it, 0).is_some());
                if has_only_words || self.requests.write_of(request) == item.write {
                    steps.push(ScriptStep::Send(Errand::Item {
                        read: *read,
                        item: number,
                        id: id.clone(),
                    }));
                }
            }
        }
        self.do_first(lane, steps);
    }

    /// Returns whether the answer says what the application has.
    pub(super) fn take_page(&mut self, lane: usize, sent: &Sent, answer: &Answer) -> bool {
        let (read, item) = match sent.errand {
            Errand::Item { read, item, .. } => (read, Some(item)),
            Errand::List { read, .. } => (read, None),
            _ => unreachable!("only a read has a page"),
        };
        let is_paged =
            self.requests.read[read].placeholders().any(|it| [PAGE, OFFSET].contains(&it));
        let last = self.lanes[lane].pages.last().filter(|it| it.read == read && item.is_none());
        let last = last.map(|it| Arc::clone(&it.document));
        let document = match answer.status {
            200..300 if item.is_some() => parse(&answer.body),
            200..300 => parse_list(&answer.body),
            // So says a list that is empty, and one that has no such page.
            404 | 410 => Value::Null,
            400 | 416 | 422 if is_paged && last.is_some() => Value::Null,
            _ if item.is_some_and(|it| self.says_absent(read, it, answer)) => Value::Null,
            _ => return false,
        };
        let link = next_link(answer, &document).map(|it| sent.call.url.join(it));
        let pages = &mut self.lanes[lane].pages;
        if item.is_none() && (is_paged || link.is_some() || last.is_some()) {
            let is_new = has_new_entries(&document, last.as_deref());
            if last.is_some() && !is_new {
                return true;
            }
            let may_have_more = pages.iter().filter(|it| it.read == read).count() < MAX_PAGES;
            if is_new && (is_paged || link.is_some()) && may_have_more {
                let next = Errand::List { read, link: link.filter(|_| !is_paged) };
                self.do_first(lane, [ScriptStep::Send(next)]);
            }
        }
        let page =
            Page { read, item, document: Arc::new(document), summary: answer.summary().into() };
        self.lanes[lane].pages.push(page);
        true
    }

    /// Not each server says 404, so the trials show what this one says for an item that it lacks.
    fn says_absent(&mut self, read: usize, item: usize, answer: &Answer) -> bool {
        let may_be_absent = self.items[item].allowed_states() != [State::Written];
        let is_absent =
            may_be_absent || !is_transient(answer) && ![401, 403].contains(&answer.status);
        if self.stage == Stage::Trials && is_absent {
            self.statuses_of_absence.insert((read, answer.status));
        }
        self.statuses_of_absence.contains(&(read, answer.status))
    }
}

fn next_link<'a>(answer: &'a Answer, document: &'a Value) -> Option<&'a str> {
    let mut links = answer.all_headers("link").flat_map(|it| it.split('<'));
    let of_header = links.find_map(|link| {
        let (url, rest) = link.split_once('>')?;
        rest.replace('"', "").contains("rel=next").then_some(url)
    });
    let mut of_body = NEXT_PAGE.iter().filter_map(|it| document.pointer(it)?.as_str());
    of_header.or_else(|| of_body.find(|it| it.starts_with(['/', '?']) || it.starts_with("http")))
}

#[cfg(test)]
mod tests {
    use quorate_engine::Nanos;

    use super::*;
    use crate::workloads::requests::http::Url;

    #[test]
    fn a_field_of_the_login_does_not_hide_the_placeholder_of_a_write() {
        let mut script = Script::new(Arc::default(), Nanos::ZERO);
        let body = r#"{"user":{"uuid":"ann"}}"#.to_owned();
        let answer = Answer { status: 200, headers: Vec::new(), body };
        script.session.take_values(&Url::split("notes/login"), &answer);
        let url = "notes/{user.uuid}/{UUID}/{uuid}".to_owned();
        let read = Request { url, ..Request::default() };
        assert_eq!(script.names_of_item(&read), ["uuid"]);
    }
}
