//! Watches of a store in use: each is sent exactly the events that it asked for, however much
//! credit it has, and while the store is compacted, merged and replaced.

use std::collections::BTreeMap;

use bytes::Bytes;
use quorate_mvcc::{
    CancelReason, Event, EventKind, KeyValue, Revision, StreamId, WatchId, WatchNews, WatchOptions,
    WatchRequest, WatchResponse, Watches,
};

use super::support::{Draws, Machine, Request, everything};

/// The changes of each revision as the store itself answered them, in the order of the keys.
#[derive(Default)]
struct ExpectedEvents {
    revisions: BTreeMap<Revision, Vec<Event>>,
}

impl ExpectedEvents {
    /// Records the differences between the two newest revisions.
    fn note(&mut self, machine: &Machine) {
        let revision = machine.store.revision();
        let reader = machine.store.reader(&machine.disk);
        let read = |at| {
            let all = reader.range(&everything(Some(at))).expect("it is readable").kvs;
            all.into_iter().map(|kv| (kv.key.clone(), kv)).collect::<BTreeMap<_, _>>()
        };
        let (now, before) = (read(revision), read(Revision(revision.0 - 1)));
        let puts = now.values().filter(|kv| kv.mod_revision == revision).map(|kv| Event {
            kind: EventKind::Put,
            kv: kv.clone(),
            prev_kv: before.get(&kv.key).cloned(),
        });
        let deletes = before.values().filter(|kv| !now.contains_key(&kv.key)).map(|kv| Event {
            kind: EventKind::Delete,
            kv: KeyValue { key: kv.key.clone(), mod_revision: revision, ..KeyValue::default() },
            prev_kv: Some(kv.clone()),
        });
        let events = puts.chain(deletes).collect();
        assert_eq!(self.revisions.insert(revision, events), None, "each revision once");
    }
}

/// The events that one watcher should be sent, and those that it was sent.
struct Client {
    request: WatchRequest,
    /// The first revision whose events it was not sent yet.
    next: Revision,
    begun: bool,
    fragments: Vec<Event>,
}

impl Client {
    fn wants(&self, event: &Event) -> bool {
        let WatchRequest { key, range_end, no_put, no_delete, .. } = &self.request;
        let is_within = match range_end.as_ref() {
            [] => event.kv.key == *key,
            [0] => event.kv.key >= *key,
            end => event.kv.key >= *key && event.kv.key.as_ref() < end,
        };
        let is_filtered = if event.kind == EventKind::Put { no_put } else { no_delete };
        is_within && !is_filtered
    }

    fn expected(&self, truth: &ExpectedEvents, through: Revision) -> Vec<Event> {
        if through < self.next {
            return Vec::new();
        }
        let events = truth.revisions.range(self.next..=through).flat_map(|(_, events)| events);
        let mut events: Vec<_> = events.filter(|event| self.wants(event)).cloned().collect();
        if !self.request.prev_kv {
            events.iter_mut().for_each(|event| event.prev_kv = None);
        }
        events
    }

    fn take(&mut self, response: WatchResponse, truth: &ExpectedEvents, oldest: Revision) {
        match response.news {
            WatchNews::Created => assert!(!std::mem::replace(&mut self.begun, true), "once"),
            WatchNews::Events { events, is_fragment } => {
                assert!(self.begun && !events.is_empty());
                assert!(self.request.fragment || !is_fragment);
                self.fragments.extend(events.iter().map(|event| Event::clone(event)));
                if is_fragment {
                    return;
                }
                let mut sent = std::mem::take(&mut self.fragments);
                let revisions: Vec<_> = sent.iter().map(|event| event.kv.mod_revision).collect();
                assert!(revisions.is_sorted(), "guarantee 15: {revisions:?}");
                let last = *revisions.last().expect("there is an event");
                sent.sort_by_key(|event| (event.kv.mod_revision, event.kv.key.clone()));
                let mut expected = self.expected(truth, last);
                expected.sort_by_key(|event| (event.kv.mod_revision, event.kv.key.clone()));
                for (sent, expected) in sent.iter().zip(&mut expected) {
                    // The state before the oldest revision is lost.
                    if sent.kv.mod_revision <= oldest && sent.prev_kv.is_none() {
                        expected.prev_kv = None;
                    }
                }
                assert_eq!(sent, expected, "guarantees 16, 17, 18 and 21");
                self.next = last.next();
            }
            WatchNews::Progress => {
                assert!(self.expected(truth, response.revision).is_empty(), "guarantee 20");
                assert!(self.request.start.is_none_or(|start| start <= response.revision));
                self.next = self.next.max(response.revision.next());
            }
            WatchNews::Canceled(reason) => panic!("nobody wanted {reason:?}"),
        }
    }
}

fn request(draws: &mut Draws, current: Revision, oldest: Revision) -> WatchRequest {
    let key = |draws: &mut Draws| Bytes::from(format!("key {:02}", draws.below(12)));
    let first = key(draws);
    let range_end = match draws.below(4) {
        0 => Bytes::new(),
        1 => Bytes::from_static(b"\0"),
        _ => Bytes::from([&first[..], b"~"].concat()),
    };
    let span = (current.0 - oldest.0 + 6) as u64;
    let start = oldest.0 + draws.below(span) as i64;
    WatchRequest {
        id: None,
        key: first,
        range_end,
        start: (draws.below(3) > 0).then_some(Revision(start.max(1))),
        prev_kv: draws.below(2) == 0,
        progress: draws.below(3) == 0,
        fragment: draws.below(3) == 0,
        no_put: draws.below(6) == 0,
        no_delete: draws.below(6) == 0,
    }
}

struct Clients {
    watches: Watches,
    truth: ExpectedEvents,
    clients: BTreeMap<(StreamId, WatchId), Client>,
    /// The number of watches that a compaction has canceled.
    compacted: u32,
}

impl Clients {
    fn create(&mut self, stream: StreamId, request: WatchRequest, machine: &Machine) {
        let next = request.start.unwrap_or(machine.store.revision().next());
        self.watches.create(stream, request.clone(), &machine.store);
        let client = Client { request, next, begun: false, fragments: Vec::new() };
        // The newest response names it.
        let mut client = Some(client);
        self.receive_with(machine, |clients, stream, watch| {
            clients.entry((stream, watch)).or_insert_with(|| client.take().expect("one is new"));
        });
    }

    fn receive(&mut self, machine: &Machine) {
        self.receive_with(machine, |_, _, _| ());
    }

    fn receive_with(
        &mut self,
        machine: &Machine,
        mut admit: impl FnMut(&mut BTreeMap<(StreamId, WatchId), Client>, StreamId, WatchId),
    ) {
        let oldest = machine.store.compact_revision();
        while let Some((stream, response)) = self.watches.poll() {
            assert_eq!(response.revision, machine.store.revision(), "guarantee 11");
            if response.watch == WatchId::ALL {
                assert_eq!(response.news, WatchNews::Progress);
                let all = (stream, WatchId(i64::MIN))..=(stream, WatchId(i64::MAX));
                for (_, client) in self.clients.range_mut(all) {
                    client.take(response.clone(), &self.truth, oldest);
                }
                continue;
            }
            let at = (stream, response.watch);
            if response.news == WatchNews::Created {
                admit(&mut self.clients, stream, response.watch);
            }
            if let WatchNews::Canceled(reason) = response.news {
                let client = self.clients.remove(&at).expect("it was there");
                assert_eq!(reason, CancelReason::Compacted(oldest), "guarantee 22");
                assert!(client.next < oldest, "everything that it lacked can be read");
                self.compacted += 1;
                continue;
            }
            let client = self.clients.get_mut(&at).expect("it was created");
            client.take(response, &self.truth, oldest);
        }
    }
}

#[test]
fn guarantees_15_to_24_each_watch_is_sent_exactly_the_events_it_asked_for() {
    let mut compacted = 0;
    for seed in 1..=60 {
        let (mut machine, mut draws) = (Machine::aged(seed, 60), Draws::new(seed + 1000));
        let options =
            WatchOptions { read_bytes: 300, response_bytes: 200, ..WatchOptions::default() };
        let watches = Watches::new(options, &machine.store);
        let (truth, clients) = (ExpectedEvents::default(), BTreeMap::new());
        let mut all = Clients { watches, truth, clients, compacted: 0 };
        let begin = machine.store.revision();
        for _ in 0..400 {
            match draws.below(12) {
                0 => {
                    let oldest = begin.next().max(machine.store.compact_revision());
                    let request = request(&mut draws, machine.store.revision(), oldest);
                    all.create(StreamId(draws.below(4)), request, &machine);
                }
                1 | 2 => all.watches.add_credit(StreamId(draws.below(4)), draws.below(2500)),
                3 | 4 => assert_eq!(all.watches.catch_up(&machine.store, &machine.disk), []),
                5 => all.watches.request_progress(StreamId(draws.below(4))),
                6 if draws.below(4) == 0 => all.watches.notify_progress(),
                6 if draws.below(4) == 0 => machine.work(),
                6 if draws.below(4) == 0 => {
                    let manifest = machine.checkpoint();
                    machine.store.replace(&manifest, &machine.disk).expect("it is intact");
                }
                _ => {
                    let before = machine.store.revision();
                    let request = draws.request(before);
                    // Before the records may be written: the newest events come from memory.
                    super::support::apply(&mut machine.store, &machine.disk, &request);
                    if machine.store.revision() > before {
                        all.truth.note(&machine);
                    }
                    assert_eq!(all.watches.follow(&machine.store, &machine.disk), []);
                    if !matches!(request, Request::Compact(_)) || draws.below(2) == 0 {
                        machine.write();
                    }
                }
            }
            all.receive(&machine);
        }
        for stream in 0..4 {
            all.watches.add_credit(StreamId(stream), 1 << 40);
        }
        while all.watches.is_behind() {
            assert_eq!(all.watches.catch_up(&machine.store, &machine.disk), []);
        }
        all.receive(&machine);
        let current = machine.store.revision();
        for ((stream, watch), client) in &all.clients {
            let left = client.expected(&all.truth, current);
            assert!(left.is_empty(), "guarantee 17: {stream:?} {watch:?} lacks {left:?}");
            let position = all.watches.position(*stream, *watch).expect("it is watched");
            assert_eq!(position, client.next.max(current.next()));
        }
        compacted += all.compacted;
    }
    assert!(compacted > 20, "only {compacted} watchers lost what they needed");
}
