//! Drills locks and elections against the reference model alone, with refusals and lost answers.
//!
//! Each client mixes both services. It waits only while it has to, and the watch that it asks for
//! wakes it when there is news, and not before.
//!
//! A client may give a call up at any step, and repeat it with the same lease. The old call runs on
//! for a while, as at a member that is cut off, and then cleans up. A request of unknown outcome may
//! take effect at any later time. **None of that costs a holder its key or its value.**

use bytes::Bytes;
use quorate_auth::Error as AuthError;
use quorate_drill_kit::verdict::{Breach, require};
use quorate_drill_kit::{Checked, Drill};
use quorate_member::recipes::{
    Acquisition, Departure, LockKey, Observation, RecipeError, RecipeStep, proclaim,
};
use quorate_member::{Error, Request, Response};
use quorate_mvcc::{
    CompareTarget, Error as StoreError, EventKind, KeyValue, LeaseId, WatchRequest,
};
use quorate_oracle::etcd_model::{Model, Route, contains};
use quorate_raft::Term;

use crate::harness::{describe, grant, id_of, put, revoke};

const STEPS: u32 = 400;
const LOCK: Bytes = Bytes::from_static(b"lock");
const CLIENTS: usize = 3;
/// The errors after which a client asks again.
const TRANSIENT: [Error; 5] = [
    Error::TimedOut,
    Error::TooManyRequests,
    Error::NoLeader,
    Error::NotLeader,
    Error::Auth(AuthError::OldRevision),
];

#[derive(Default)]
enum Client {
    #[default]
    Idle,
    /// With the value that its key is to have.
    Acquiring(Acquisition, Bytes),
    Holding(LockKey),
    Leaving(Departure),
}

/// What an earlier call still does.
enum Leftover {
    /// Its member has not noticed that the client has left.
    Call(Acquisition),
    CleanUp(Departure),
    Request(Request),
}

struct Election<'a> {
    drill: &'a mut Drill,
    model: Model,
    observation: Observation,
    observed: Option<KeyValue>,
    leftovers: Vec<Leftover>,
}

pub(super) fn run(drill: &mut Drill) -> Checked {
    let mut election = Election {
        drill,
        model: Model::new(),
        observation: Observation::of(LOCK),
        observed: None,
        leftovers: Vec::new(),
    };
    let mut clients: [Client; CLIENTS] = Default::default();
    let shift = election.drill.pick(&[0, 4, 32, 62]);
    while election.drill.next_step(STEPS) {
        let index = election.drill.below(CLIENTS as u64) as usize;
        let lease = LeaseId::from_wire(((index as i64) << shift) + 10).expect("it is not 0");
        let neighbour = election.drill.pick(&["lock", "lock.", "lock0"]);
        match election.drill.within(0..=29) {
            0 => drop(election.apply(&revoke(lease))),
            1 => drop(election.apply(&put(neighbour, ""))),
            2..=7 => election.observe()?,
            8..=12 => election.continue_leftover(&clients)?,
            _ => election.advance(&mut clients[index], lease)?,
        }
    }
    Ok(())
}

impl Election<'_> {
    fn advance(&mut self, client: &mut Client, lease: LeaseId) -> Checked {
        let value = Bytes::from(self.drill.pick(&["", "a", "b"]));
        match client {
            Client::Acquiring(acquisition, _) if self.drill.one_in(8) => {
                self.drill.note(|| "a client gives its call up".to_owned());
                self.leftovers.push(Leftover::Call(acquisition.clone()));
                *client = Client::Idle;
            }
            Client::Leaving(departure) if self.drill.one_in(8) => {
                if let RecipeStep::Ask(request) = departure.next() {
                    self.leftovers.push(Leftover::Request(request));
                }
                *client = Client::Idle;
            }
            Client::Acquiring(acquisition, value) => match acquisition.next() {
                RecipeStep::Done(Ok(place)) => *client = Client::Holding(place),
                RecipeStep::Done(Err(_)) => {
                    self.leftovers.extend(acquisition.clean_up().map(Leftover::CleanUp));
                    *client = Client::Idle;
                }
                _ => self.acquire(acquisition, value, lease)?,
            },
            Client::Leaving(departure) => match departure.next() {
                RecipeStep::Ask(request) => self.leave(departure, &request, lease)?,
                _ => *client = Client::Idle,
            },
            Client::Holding(place) if self.drill.one_in(2) => {
                self.apply(&proclaim(place, value.clone())).ok();
                let is_right = self.key_of(lease).is_none_or(|own| own.value == value);
                require(is_right, "proclamation", || {
                    "a leader's proclamation has no effect".to_owned()
                })?;
            }
            Client::Holding(place) if !self.drill.one_in(3) => {
                *client = Client::Leaving(
                    self.drill
                        .pick(&[Departure::resign(place), Departure::unlock(place.key.clone())]),
                );
            }
            _ => {
                self.apply(&grant(Some(lease), 1)).ok();
                let acquisition = match value.is_empty() {
                    true => Acquisition::lock(LOCK, lease),
                    false => Acquisition::campaign(LOCK, lease, value.clone()),
                };
                *client = Client::Acquiring(acquisition, value);
            }
        }
        Ok(())
    }

    /// Lets an earlier call take a step, which must not touch what a holder has.
    fn continue_leftover(&mut self, clients: &[Client]) -> Checked {
        if self.leftovers.is_empty() {
            return Ok(());
        }
        let held = Vec::from_iter(clients.iter().filter_map(|client| self.key_held_by(client)));
        let position = self.drill.below(self.leftovers.len() as u64) as usize;
        let leftover = self.leftovers.swap_remove(position);
        let is_late_request = matches!(leftover, Leftover::Request(_));
        let is_running = matches!(leftover, Leftover::Call(_));
        let rest = self.take_step(leftover)?;
        self.leftovers.extend(rest);
        for before in held {
            let after = before.lease.and_then(|lease| self.key_of(lease));
            let cause = if is_late_request { "a late request" } else { "an abandoned call" };
            require(after.is_some(), "lock-freed", || format!("{cause} deletes a holder's key"))?;
            // A call that still runs may be the newer one, for all that its member knows.
            let is_same = is_running || after.is_some_and(|after| after.value == before.value);
            require(is_same, "value-replaced", || format!("{cause} changes a leader's value"))?;
        }
        Ok(())
    }

    /// The key of a client whose call has succeeded, unless its lease has ended since.
    fn key_held_by(&self, client: &Client) -> Option<KeyValue> {
        let place = match client {
            Client::Holding(place) => place.clone(),
            Client::Acquiring(acquisition, _) => match acquisition.next() {
                RecipeStep::Done(Ok(place)) => place,
                _ => return None,
            },
            Client::Idle | Client::Leaving(_) => return None,
        };
        self.key_of(place.lease).filter(|own| own.create_revision == place.revision).cloned()
    }

    /// Returns what is left to do afterwards.
    fn take_step(&mut self, leftover: Leftover) -> Result<Option<Leftover>, Breach> {
        Ok(match leftover {
            Leftover::Request(request) => {
                self.apply(&request).ok();
                None
            }
            Leftover::Call(mut call) => {
                match call.next() {
                    RecipeStep::Ask(request) => call.answered(self.apply(&request)),
                    RecipeStep::Wait(_) => call.woken(),
                    RecipeStep::Done(_) => {}
                }
                let is_waiting = matches!(call.next(), RecipeStep::Wait(_));
                require(!is_waiting || call.clean_up().is_some(), "place-left-behind", || {
                    "a call that waits would leave its key in the queue".to_owned()
                })?;
                match self.drill.one_in(2) {
                    true => call.clean_up().map(Leftover::CleanUp),
                    false => Some(Leftover::Call(call)),
                }
            }
            Leftover::CleanUp(mut departure) => {
                let RecipeStep::Ask(request) = departure.next() else { return Ok(None) };
                departure.answered(self.send(&request));
                Some(Leftover::CleanUp(departure))
            }
        })
    }

    /// Whether the key still exists from which a departure leaves.
    fn finds_its_key(&self, departure: &Departure) -> bool {
        let RecipeStep::Ask(Request::Txn(delete)) = departure.next() else { return false };
        self.queue().iter().any(|kv| {
            let created = CompareTarget::CreateRevision(kv.create_revision.0);
            delete.compare.iter().any(|it| it.key == kv.key && it.target == created)
        })
    }

    fn acquire(&mut self, acquisition: &mut Acquisition, value: &Bytes, lease: LeaseId) -> Checked {
        let before = acquisition.next();
        if let RecipeStep::Wait(watch) = &before {
            self.wait(acquisition, watch, lease)?;
        }
        let RecipeStep::Ask(request) = &before else { return Ok(()) };
        let earlier = self.key_of(lease).cloned();
        let has_waited = acquisition.clean_up().is_some();
        let is_place_kept = acquisition.clean_up().is_some_and(|it| self.finds_its_key(&it));
        let result = self.send(request);
        acquisition.answered(result.clone());
        let queue = self.queue();
        let position = queue.iter().position(|kv| kv.lease == Some(lease));
        let is_right = match (result, acquisition.next()) {
            (Err(error), next) => {
                next == failure(error).map_or(before, |it| RecipeStep::Done(Err(it)))
            }
            // A call that has waited keeps the value of a later one.
            (_, RecipeStep::Done(Ok(place))) => {
                position == Some(0)
                    && place.key == queue[0].key
                    && place.revision == queue[0].create_revision
                    && (queue[0].value == value
                        || has_waited && earlier.is_some_and(|own| own.value == queue[0].value))
            }
            (_, RecipeStep::Done(Err(error))) => {
                error == RecipeError::SessionExpired && has_waited && !is_place_kept
            }
            (_, RecipeStep::Wait(watch)) => {
                position.is_some_and(|at| at > 0 && queue[at - 1].key == watch.key)
                    && self.first_event(&watch).is_none()
            }
            (_, next) => next != before,
        };
        require(is_right, "acquisition", || {
            format!(
                "a client that wants the lock takes a wrong step\n{acquisition:?}\nits place: {position:?}"
            )
        })
    }

    fn wait(
        &mut self,
        acquisition: &mut Acquisition,
        watch: &WatchRequest,
        lease: LeaseId,
    ) -> Checked {
        let event = self.first_event(watch);
        require(event != Some(EventKind::Put), "needless-wake", || {
            "a waiter is woken by a write".to_owned()
        })?;
        let is_first = self.queue().first().is_some_and(|first| first.lease == Some(lease));
        require(event.is_some() || !is_first, "missed-wake", || {
            "the first in the queue is not woken".to_owned()
        })?;
        if event.is_some() || self.drill.one_in(8) {
            acquisition.woken();
            require(matches!(acquisition.next(), RecipeStep::Ask(_)), "no-second-look", || {
                "a woken waiter does not read the queue".to_owned()
            })?;
        }
        Ok(())
    }

    fn leave(&mut self, departure: &mut Departure, request: &Request, lease: LeaseId) -> Checked {
        let before = departure.next();
        let is_replaced = writes(&before) && !self.finds_its_key(departure);
        let result = self.send(request);
        departure.answered(result.clone());
        let is_right = match (result, departure.next()) {
            (Err(error), next) => {
                next == failure(error).map_or(before, |it| RecipeStep::Done(Err(it)))
            }
            (_, next) if is_replaced || self.key_of(lease).is_none() => {
                next == RecipeStep::Done(Ok(()))
            }
            (_, next) => next != before && writes(&next),
        };
        require(is_right, "departure", || {
            format!("a leaving client takes a wrong step\n{departure:?}")
        })
    }

    fn observe(&mut self) -> Checked {
        let news =
            self.queue().first().copied().filter(|it| Some(*it) != self.observed.as_ref()).cloned();
        let before = self.observation.next();
        match &before {
            RecipeStep::Ask(request) => {
                let result = self.send(request);
                let reported = self.observation.answered(result.clone());
                let is_right = match (result, self.observation.next()) {
                    (Err(error), next) => {
                        reported.is_none()
                            && next == failure(error).map_or(before, RecipeStep::Done)
                    }
                    (_, RecipeStep::Wait(watch)) => {
                        reported == news && self.first_event(&watch).is_none()
                    }
                    _ => false,
                };
                self.observed = reported.or(self.observed.take());
                require(is_right, "observation", || {
                    "an observer misses or repeats the leader's value".to_owned()
                })
            }
            RecipeStep::Wait(watch)
                if self.first_event(watch).is_some() || self.drill.one_in(4) =>
            {
                self.observation.woken();
                require(
                    matches!(self.observation.next(), RecipeStep::Ask(_)),
                    "no-second-look",
                    || "a woken observer does not read".to_owned(),
                )
            }
            RecipeStep::Wait(_) => require(news.is_none(), "missed-wake", || {
                "an observer is not woken for news".to_owned()
            }),
            RecipeStep::Done(_) => {
                self.observation = Observation::of(LOCK);
                self.observed = None;
                Ok(())
            }
        }
    }

    fn send(&mut self, request: &Request) -> Result<Response, Error> {
        let error = match self.drill.within(0..=19) {
            0 => Error::Corrupt,
            1 | 2 => self.drill.pick(&TRANSIENT),
            3 => self.apply(request).err().unwrap_or(Error::TimedOut),
            4 => {
                self.leftovers.push(Leftover::Request(request.clone()));
                Error::TimedOut
            }
            _ => return self.apply(request),
        };
        self.drill.note(|| format!("a client gets '{error}'"));
        Err(error)
    }

    fn apply(&mut self, request: &Request) -> Result<Response, Error> {
        self.drill.note(|| format!("the store gets {}", describe(request)));
        self.model.apply(None, request).map(|body| Response {
            member: id_of(0),
            term: Term(1),
            body,
        })
    }

    /// The keys under the name, the oldest first.
    fn queue(&self) -> Vec<&KeyValue> {
        self.model.queue(&LOCK, self.model.present().revision)
    }

    fn key_of(&self, lease: LeaseId) -> Option<&KeyValue> {
        self.model.attached(lease, self.model.last_index()).next()
    }

    /// A watch without a start may be created after any event, and so has none for certain.
    fn first_event(&self, watch: &WatchRequest) -> Option<EventKind> {
        let start = watch.start?;
        let events = self.model.events.iter().filter(|it| {
            it.kv.mod_revision >= start && contains((&watch.key, &watch.range_end), &it.kv.key)
        });
        events
            .map(|it| it.kind)
            .find(|kind| !if *kind == EventKind::Put { watch.no_put } else { watch.no_delete })
    }
}

/// How an error ends a recipe, if it does.
fn failure(error: Error) -> Option<RecipeError> {
    match error {
        Error::Store(StoreError::LeaseNotFound) => Some(RecipeError::SessionExpired),
        _ => (!TRANSIENT.contains(&error)).then_some(RecipeError::Refused(error)),
    }
}

fn writes<T>(step: &RecipeStep<T>) -> bool {
    matches!(step, RecipeStep::Ask(request) if Route::of(request) == Route::Log)
}
