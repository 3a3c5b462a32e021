//! The Election service's Observe: tells a client each value that the leaders proclaim.

use std::convert::Infallible;

use bytes::Bytes;
use quorate_mvcc::{EventKind, KeyValue, Revision, WatchNews, WatchRequest};

use super::admission::attempt;
use super::locks::{next_events, wait_for_events};
use super::{CallResult, Driver, Header, Sender};
use crate::api::inputs_and_outputs::StreamResponse;
use crate::recipes::{Observation, RecipeStep};

/// Passes the leader's key to `tell`, and again whenever the leader or its value changes.
///
/// # Errors
/// It ends only when a request is refused for good.
pub async fn observe<F: Future<Output = ()>>(
    driver: &mut impl Driver,
    name: Bytes,
    tell: impl FnMut(Header, KeyValue) -> F,
) -> CallResult<Infallible> {
    let mut observer = Observer { tell, last_told: None };
    let mut observation = Observation::of(name);
    loop {
        match observation.next() {
            RecipeStep::Done(error) => return Err(error.into()),
            RecipeStep::Wait(watch) => {
                match watch.range_end.is_empty() {
                    true => observer.follow_leader(driver, watch).await?,
                    false => wait_for_events(driver, watch).await?,
                }
                observation.woken();
            }
            RecipeStep::Ask(request) => {
                let answer = attempt(driver, Sender::Client, request, None).await?;
                let header = answer.as_ref().ok().map(Header::of);
                if let Some((proclamation, header)) = observation.answered(answer).zip(header) {
                    observer.tell(header, proclamation).await;
                }
            }
        }
    }
}

struct Observer<T> {
    tell: T,
    /// The key and the revision of the last value that the client got.
    last_told: Option<(Bytes, Revision)>,
}

impl<T: FnMut(Header, KeyValue) -> F, F: Future<Output = ()>> Observer<T> {
    /// Tells each value of the leader's key, until the key is deleted or its watch ends. As in etcd,
    /// the values come from the watch, which outlives the client's token.
    async fn follow_leader(
        &mut self,
        driver: &mut impl Driver,
        watch: WatchRequest,
    ) -> CallResult<()> {
        driver.watch(watch).await?;
        'watch: while let Some(reply) = next_events(driver).await? {
            let StreamResponse { member, term, response } = reply;
            let header = Header { member, term, revision: response.revision };
            let WatchNews::Events { events, .. } = response.news else { continue };
            for event in &events {
                if event.kind == EventKind::Delete {
                    break 'watch;
                }
                self.tell(header, event.kv.clone()).await;
            }
        }
        driver.unwatch();
        Ok(())
    }

    async fn tell(&mut self, header: Header, proclamation: KeyValue) {
        // After a watch has ended, the leader is read again, and may have the same value.
        let told = Some((proclamation.key.clone(), proclamation.mod_revision));
        if self.last_told != told {
            self.last_told = told;
            (self.tell)(header, proclamation).await;
        }
    }
}
