//! Clients whose answers are checked against the user's model.
//!
//! Only the test's executable has that model, so the check runs there. All clients are threads of one
//! process: operations and answers then keep their types, and one lock orders the history without a
//! clock.

use std::marker::PhantomData;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Instant;
use std::{process, thread};

use quorate_checker::object::{Calls, Object, check};
use quorate_checker::{Options, Verdict};
use serde_json::json;

use super::roles::{self, Finish, Stage};
use crate::error::Result;
use crate::machine::Machine;
use crate::model::Model;
use crate::{always, assertions, random, reachable, role, sometimes};

/// After the faults each client needs this many answers. They show that the cluster has recovered,
/// and what it has kept.
const LAST_ANSWERS: u32 = 8;
/// How often in each `timeout` the main thread looks at the clients.
const LOOKS_PER_TIMEOUT: u32 = 10;

/// What the clients' threads share.
struct History<M: Model> {
    calls: Calls<M::Operation, M::Answer>,
    /// It counts the events, and stands for their times.
    events: u64,
    clients: Vec<Client>,
}

#[derive(Clone, Default)]
struct Client {
    /// A thread cannot be killed. So one that has timed out is replaced, and ends if it ever returns.
    replacements: u32,
    waits_since: Option<Instant>,
    last_answers: u32,
}

pub(super) fn run_clients<M, C>(
    stage: &Stage<'_>,
    count: usize,
    connect: impl Fn(&'static Machine) -> C + Sync,
) -> Result
where
    M: Model<Operation: Ord + Send, Answer: Ord + Send> + Ord,
    C: AsyncFnMut(M::Operation) -> Result<M::Answer>,
{
    let clients = vec![Client::default(); count];
    let shared = Mutex::new(History::<M> { calls: Calls::new(), events: 0, clients });
    let finish = Finish::watch();
    let client = |id: usize, replacements: u32| {
        let mut machine = stage.machine.clone();
        machine.id = id;
        stage.executor.block_on(async {
            let perform = connect(machine.leak());
            work(stage, &shared, &finish, (id, replacements), perform).await;
        });
    };
    thread::scope(|scope| {
        for id in 0..count {
            scope.spawn(move || client(id, 0));
        }
        loop {
            thread::sleep(stage.times.timeout / LOOKS_PER_TIMEOUT);
            let mut history = lock(&shared);
            if history.clients.iter().all(|client| client.last_answers >= LAST_ANSWERS) {
                judge::<M>(&history.calls);
                // The scope would wait for the threads that hang.
                process::exit(0);
            }
            for (id, late) in history.clients.iter_mut().enumerate() {
                if late.waits_since.take_if(|it| it.elapsed() >= stage.times.timeout).is_some() {
                    role::log(&format!("client {id}: no answer within {:?}", stage.times.timeout));
                    late.replacements += 1;
                    let replacements = late.replacements;
                    scope.spawn(move || client(id, replacements));
                }
            }
        }
    })
}

async fn work<M: Model>(
    stage: &Stage<'_>,
    shared: &Mutex<History<M>>,
    finish: &Finish,
    (id, replacements): (usize, u32),
    mut perform: impl AsyncFnMut(M::Operation) -> Result<M::Answer>,
) {
    let waiter = stage.executor.waiter();
    let operations = M::operations();
    while lock(shared).clients[id].last_answers < LAST_ANSWERS {
        let operation = random::value_of(&operations, random::fresh());
        let is_after_faults = finish.has_come();
        show_step(id, &format!("asks {operation:?}"));
        let call = {
            let mut history = lock(shared);
            history.clients[id].waits_since = Some(Instant::now());
            let time = history.tick();
            history.calls.invoke(time, id as u64, operation.clone())
        };
        let result = perform(operation).await;
        {
            let mut history = lock(shared);
            if history.clients[id].replacements != replacements {
                return;
            }
            history.clients[id].waits_since = None;
            history.clients[id].last_answers += u32::from(is_after_faults && result.is_ok());
            let time = history.tick();
            match &result {
                Ok(answer) => history.calls.ok(time, call, answer.clone()),
                Err(error) if error.may_take_effect => {}
                Err(_) => history.calls.fail(call),
            }
        }
        match &result {
            Ok(answer) => show_step(id, &format!("gets {answer:?}")),
            Err(error) => role::log(&format!("client {id}: {}", error.message)),
        }
        roles::pause(&waiter, stage.times, result.is_ok()).await;
    }
}

impl<M: Model> History<M> {
    fn tick(&mut self) -> u64 {
        self.events += 1;
        self.events
    }
}

/// A panic has failed the run already.
fn lock<M: Model>(shared: &Mutex<History<M>>) -> MutexGuard<'_, History<M>> {
    shared.lock().unwrap_or_else(PoisonError::into_inner)
}

fn show_step(id: usize, text: &str) {
    assertions::send(&json!({ format!("client {id}"): text }));
}

fn judge<M: Model<Operation: Ord, Answer: Ord> + Ord>(calls: &Calls<M::Operation, M::Answer>) {
    let verdict = check(&AsObject::<M>(PhantomData), calls, &Options::default()).verdict;
    sometimes!(!matches!(verdict, Verdict::Unknown { .. }), "a history is decided");
    let violation = match verdict {
        Verdict::Invalid(violation) => Some(violation.message),
        // The campaign knows this message, and warns of it.
        Verdict::Unknown { .. } => return reachable!("a history is too hard to check"),
        Verdict::Valid => None,
    };
    // The report has only the beginning of the details.
    violation.iter().for_each(|message| role::log(message));
    always!(violation.is_none(), "the answers fit the model", "{}", violation.unwrap_or_default());
}

struct AsObject<M>(PhantomData<M>);

impl<M: Model<Operation: Ord, Answer: Ord> + Ord> Object for AsObject<M> {
    type State = M;
    type Operation = M::Operation;
    type Answer = M::Answer;

    fn initial(&self) -> M {
        M::default()
    }

    fn apply(&self, state: &M, operation: &M::Operation, answer: Option<&M::Answer>) -> Option<M> {
        let mut state = state.clone();
        let right = state.apply(operation);
        answer.is_none_or(|answer| *answer == right).then_some(state)
    }

    fn only_reads(&self, operation: &M::Operation) -> bool {
        M::is_read(operation)
    }
}
