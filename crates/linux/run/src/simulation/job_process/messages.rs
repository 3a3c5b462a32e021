//! What a campaign and the process of a job send each other, each as a line of JSON. Before a
//! reply, a job sends any number of samples for the progress line.

use std::collections::BTreeMap;
use std::io::{self, Write as _};
use std::os::unix::net::UnixStream;
use std::sync::Arc;
use std::time::Duration;

use quorate_engine::Seed;
use quorate_engine::campaign::{Counted, RunRequest};
use serde::{Deserialize, Serialize};

use crate::{Plan, RunFigures};

/// The time that a job gets to end by itself, and so to account for the processor time of its
/// programs. A run notices its cancellation within a tenth of a second, but a checker does not.
pub(super) const EXIT_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Serialize, Deserialize)]
pub(super) struct Request {
    pub(super) plan: Arc<Plan>,
    pub(super) run: RunRequest,
    /// How many jobs share the machine's memory.
    pub(super) jobs: usize,
    /// Only the campaign knows which processors the other jobs use.
    pub(super) processor: Option<usize>,
    /// The [list](quorate_base::secrets::Secrets::list) of the campaign's secrets. A signature
    /// leaves them out, and has to be the same in any process.
    pub(super) secrets: Vec<(String, String, bool)>,
}

#[derive(Serialize, Deserialize)]
pub(super) struct Reply {
    /// An error has what is wrong, and the remedy.
    pub(super) result: Result<Counted, (String, Option<String>)>,
    /// What the run has logged, if its nodes are Maelstrom's.
    pub(super) figures: BTreeMap<Seed, RunFigures>,
    /// The processor time of the job so far.
    pub(super) process_time: Duration,
}

pub(super) fn send(mut socket: &UnixStream, message: &impl Serialize) -> io::Result<()> {
    let mut line = serde_json::to_vec(message)?;
    line.push(b'\n');
    socket.write_all(&line)
}
