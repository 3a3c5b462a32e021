//! What the machines of a cluster do with the user's closures.

use std::fs::OpenOptions;
use std::io::{self, Write as _};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::{Duration, Instant};
use std::{panic, thread};

use serde_json::{Value, json};

use super::executor::{Executor, Waiter};
use crate::error::Result;
use crate::machine::Machine;
use crate::operations::{Answer, Operation};
use crate::{always, random, role};

/// The pause after an error, which is that of quorate's own clients.
const BACK_OFF: Duration = Duration::from_millis(100);

/// What a role gets when its machine starts.
pub(super) struct Stage<'a> {
    pub(super) machine: &'static Machine,
    pub(super) executor: &'a Executor<'a>,
    pub(super) times: Times,
    pub(super) has_faults: bool,
}

/// The settings that a role needs as well as quorate, with the defaults of a cluster file.
#[derive(Clone, Copy, Debug)]
pub(super) struct Times {
    pub(super) think: Duration,
    #[cfg_attr(not(feature = "own-model"), allow(dead_code))]
    pub(super) timeout: Duration,
    pub(super) recovery_timeout: Duration,
}

impl Default for Times {
    fn default() -> Times {
        Times {
            think: Duration::from_millis(100),
            timeout: Duration::from_secs(3),
            recovery_timeout: Duration::from_secs(60),
        }
    }
}

pub(super) async fn serve(
    machine: &'static Machine,
    node: impl AsyncFnOnce(&'static Machine) -> Result,
) -> Result {
    node(machine).await?;
    Err("the node's closure has returned; keep it waiting for as long as the node runs".into())
}

/// Speaks the client protocol.
pub(super) async fn answer_operations<O: Operation>(
    stage: &Stage<'_>,
    mut perform: impl AsyncFnMut(O) -> Result<Answer>,
) -> Result {
    let mut answers = OpenOptions::new().write(true).open("/dev/fd/3")?;
    let input = stage.executor.input();
    while let Some(line) = input.next_line().await {
        let line: Value = serde_json::from_str(&line?)?;
        let Some(operation) = O::parse(&line) else {
            panic!(
                "{line} is no {}; a setting has changed the workload",
                std::any::type_name::<O>()
            )
        };
        let answer = match perform(operation).await {
            Ok(Answer(result)) => json!({ "type": "ok", "result": result }),
            Err(error) if error.may_take_effect => {
                json!({ "type": "info", "error": error.message })
            }
            Err(error) => json!({ "type": "fail", "error": error.message }),
        };
        answers.write_all(format!("{answer}\n").as_bytes())?;
    }
    Ok(())
}

/// quorate would take a client's panic for an operation with an unknown outcome, and start the client
/// again. In a test, a failed `assert!` has to count.
pub(super) fn fail_on_panic() {
    let print = panic::take_hook();
    panic::set_hook(Box::new(move |panic| {
        print(panic);
        always!(false, "no client panics", "{}", panic.to_string().replace('\n', " "));
    }));
}

/// Repeats a step during the faults, and afterwards until it succeeds.
pub(super) async fn repeat_step(
    stage: &Stage<'_>,
    mut step: impl AsyncFnMut(&'static Machine) -> Result,
) -> Result {
    let waiter = stage.executor.waiter();
    let finish = Finish::watch();
    let mut has_succeeded = false;
    loop {
        let is_last = finish.has_come();
        let result = step(stage.machine).await;
        match &result {
            Ok(()) if is_last => return Ok(()),
            Ok(()) => has_succeeded = true,
            // The first steps may come before a cluster has chosen its leader.
            Err(error) if has_succeeded && !stage.has_faults => {
                always!(false, "without faults no step fails", "{}", error.message);
            }
            Err(error) => role::log(&error.message),
        }
        pause(&waiter, stage.times, result.is_ok()).await;
    }
}

/// Repeats a check until it succeeds. It gives up in time to report its own error, since quorate could
/// only say that it has not ended.
pub(super) async fn check_eventually(
    stage: &Stage<'_>,
    mut check: impl AsyncFnMut(&'static Machine) -> Result,
) -> Result {
    let waiter = stage.executor.waiter();
    let begun = Instant::now();
    loop {
        let result = check(stage.machine).await;
        if result.is_ok() || begun.elapsed() >= stage.times.recovery_timeout / 2 {
            return result;
        }
        // The pauses grow, so that a check which keeps failing takes few steps.
        let time = BACK_OFF.max(begun.elapsed() / 4).min(stage.times.recovery_timeout / 20);
        waiter.wait_for(move || thread::sleep(time)).await;
    }
}

pub(super) async fn pause(waiter: &Waiter, times: Times, has_succeeded: bool) {
    let think = Duration::from_nanos(random::fresh() % (times.think.as_nanos() as u64).max(1));
    let time = if has_succeeded { think } else { think + BACK_OFF };
    waiter.wait_for(move || thread::sleep(time)).await;
}

/// The end of the faults, of which quorate tells a client by a line on its input.
pub(super) struct Finish(Arc<AtomicBool>);

impl Finish {
    pub(super) fn watch() -> Finish {
        let has_come = Arc::new(AtomicBool::new(false));
        let flag = Arc::clone(&has_come);
        thread::spawn(move || {
            let _ = io::stdin().read_line(&mut String::new());
            flag.store(true, Relaxed);
        });
        Finish(has_come)
    }

    pub(super) fn has_come(&self) -> bool {
        self.0.load(Relaxed)
    }
}
