//! Replaces `net` in madsim's simulation, which has one thread, its own clock, and a network that
//! passes messages without encoding them. There is no TLS and no signed token.

use std::future::Future;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use quorate_auth::AuthRevision;
use quorate_member::Time;
use tonic::Status;
use tonic::metadata::MetadataMap;
use tonic::transport::{self, Channel, Endpoint};

use crate::join_handle::{self, JoinHandle};
use crate::options::{LoginTokens, Url};

/// `build.rs` generates them.
#[allow(missing_docs, unreachable_pub, clippy::all, reason = "generated")]
pub(crate) mod stubs {
    pub(crate) mod etcdserverpb {
        include!(concat!(env!("OUT_DIR"), "/sim/etcdserverpb.rs"));
    }

    pub(crate) mod quoratepb {
        include!(concat!(env!("OUT_DIR"), "/sim/quoratepb.rs"));
    }
}

pub(crate) async fn dial(
    endpoint: Endpoint,
    _: &Url,
    _: Option<&Arc<Certificates>>,
) -> Result<Channel, transport::Error> {
    endpoint.connect_timeout(Duration::from_secs(1)).connect().await
}

#[derive(Debug)]
pub(crate) enum Certificates {}

/// No error can occur.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {}

pub(crate) enum Signer {}

/// No error can occur.
#[derive(Debug, thiserror::Error)]
pub enum LoginError {}

impl Signer {
    pub(crate) fn open(_: &LoginTokens) -> Result<Option<Signer>, LoginError> {
        Ok(None)
    }

    pub(crate) fn sign(&self, _: &str, _: AuthRevision) -> Result<String, Status> {
        match *self {}
    }
}

pub(crate) fn verified_identity(_: &MetadataMap) -> Option<(String, Option<std::time::Duration>)> {
    None
}

/// Starts a task instead of a thread.
pub(crate) fn spawn<F>(_name: &str, future: F) -> io::Result<JoinHandle<F::Output>>
where
    F: Future<Output: Send> + Send + 'static,
{
    Ok(join_handle::spawn_task(future))
}

/// Does the work at once. The clock stands still meanwhile.
pub(crate) async fn spawn_blocking<T>(work: impl FnOnce() -> T) -> io::Result<T> {
    Ok(work())
}

#[derive(Clone, Debug)]
pub(crate) struct Spawner;

impl Spawner {
    pub(crate) fn start(_name: &str) -> io::Result<Spawner> {
        Ok(Spawner)
    }

    pub(crate) fn spawn<F>(&self, task: F) -> JoinHandle<F::Output>
    where
        F: Future<Output: Send> + Send + 'static,
    {
        join_handle::spawn_task(task)
    }
}

/// The simulation's clock.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Clock(tokio::time::Instant);

impl Clock {
    pub(crate) fn start() -> Clock {
        Clock(tokio::time::Instant::now())
    }

    pub(crate) fn now(self) -> Time {
        let passed = tokio::time::Instant::now().duration_since(self.0);
        Time(u64::try_from(passed.as_nanos()).expect("no process runs for 584 years"))
    }
}
