//! Paces the wake-ups of one thread's watch streams.
//!
//! One change may concern thousands of watchers. A round wakes their streams in turns of a few
//! connections each, with requests and responses in between. So a writer does not wait until all
//! watchers have received its last write. The next round begins at once, unless the last one was
//! large and recent. Meanwhile the [queues](super::watch_queue) merge changes into one message per
//! stream.

use std::collections::BTreeMap;
use std::task::Waker;
use std::time::Duration;

use tokio::time::Instant;

/// A turn wakes whole connections until it has reached this many streams.
const STREAMS_PER_TURN: usize = 64;
/// Each stream of a round delays the next round by this much. That is a few times the cost of a
/// message, so that watchers leave most of a thread to other clients.
const DELAY_PER_STREAM: Duration = Duration::from_micros(20);
/// Pacing delays no change by more than this.
const MAX_ROUND_DELAY: Duration = Duration::from_millis(20);
/// The resolution of tokio's timers. A shorter delay is skipped.
const MIN_ROUND_DELAY: Duration = Duration::from_millis(1);

/// Identifies a client's connection.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ConnectionId(pub(crate) u64);

/// The tasks of streams, by connection. Those of one connection have their turn together, so that
/// their responses leave in one write.
type Round = BTreeMap<ConnectionId, Vec<Waker>>;

/// The streams that wait for their turn.
#[derive(Debug, Default)]
pub(crate) struct WatchPacer {
    current: Round,
    next: Round,
    /// The time before which the next round does not begin.
    not_before: Option<Instant>,
}

impl WatchPacer {
    /// Adds a stream that has responses to the next round.
    pub(crate) fn add(&mut self, connection: ConnectionId, stream: Waker) {
        self.next.entry(connection).or_default().push(stream);
    }

    /// Wakes the streams of the next turn, if one is due.
    pub(crate) fn wake_next(&mut self) {
        if self.current.is_empty() && !self.next.is_empty() {
            self.begin_round(Instant::now());
        }
        let mut woken = 0;
        while woken < STREAMS_PER_TURN
            && let Some((_, streams)) = self.current.pop_first()
        {
            woken += streams.len();
            streams.into_iter().for_each(Waker::wake);
        }
    }

    /// Waits until another turn is due. Before that, the runtime runs the woken tasks and polls its
    /// sockets.
    pub(crate) async fn next_is_due(&self) {
        match self.not_before {
            _ if self.current.is_empty() && self.next.is_empty() => std::future::pending().await,
            Some(time) if self.current.is_empty() => tokio::time::sleep_until(time).await,
            _ => tokio::task::yield_now().await,
        }
    }

    fn begin_round(&mut self, now: Instant) {
        if self.not_before.is_some_and(|time| now < time) {
            return;
        }
        self.current = std::mem::take(&mut self.next);
        let streams: usize = self.current.values().map(Vec::len).sum();
        let wait = MAX_ROUND_DELAY.min(DELAY_PER_STREAM * streams as u32);
        self.not_before = (wait >= MIN_ROUND_DELAY).then(|| now + wait);
    }
}

#[cfg(test)]
mod tests {
    use std::sync::{Arc, Mutex};
    use std::task::Wake;

    use super::*;

    /// The connections of the streams that were woken.
    type Woken = Arc<Mutex<Vec<u64>>>;

    struct Stream(u64, Woken);

    impl Wake for Stream {
        fn wake(self: Arc<Stream>) {
            self.1.lock().expect("nobody has panicked").push(self.0);
        }
    }

    fn add(pacer: &mut WatchPacer, connections: &[u64], streams: usize, woken: &Woken) {
        for connection in connections.repeat(streams) {
            let stream = Arc::new(Stream(connection, Arc::clone(woken)));
            pacer.add(ConnectionId(connection), stream.into());
        }
    }

    fn turn(pacer: &mut WatchPacer, woken: &Woken) -> Vec<u64> {
        pacer.wake_next();
        std::mem::take(&mut woken.lock().expect("nobody has panicked"))
    }

    #[tokio::test]
    async fn a_few_streams_are_woken_at_once_each_time() {
        let (mut pacer, woken) = <(WatchPacer, Woken)>::default();
        for _ in 0..3 {
            add(&mut pacer, &[7, 3], 2, &woken);
            assert_eq!(turn(&mut pacer, &woken), [3, 3, 7, 7]);
        }
    }

    #[tokio::test]
    async fn each_connection_has_its_turn_before_any_has_another() {
        let (mut pacer, woken) = <(WatchPacer, Woken)>::default();
        let streams = STREAMS_PER_TURN - 1;
        add(&mut pacer, &[7, 3, 5], streams, &woken);
        let begun = Instant::now();
        assert_eq!(turn(&mut pacer, &woken), [vec![3; streams], vec![5; streams]].concat());
        add(&mut pacer, &[3], 1, &woken);
        assert_eq!(turn(&mut pacer, &woken), vec![7; streams]);
        pacer.next_is_due().await;
        assert!(begun.elapsed() >= DELAY_PER_STREAM * 3 * streams as u32, "the round was large");
        assert_eq!(turn(&mut pacer, &woken), [3]);
    }
}
