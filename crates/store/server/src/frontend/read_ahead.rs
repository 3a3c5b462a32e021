//! Takes the requests of a stream out of h2 while its service is not reading them.
//!
//! A service stops reading when the member is busy, or the client reads no answers. h2 would then
//! keep a window of frames for each such stream, outside any budget and at about 256 bytes for a
//! renewal of 15. And it ends a connection that has too many of them.
//!
//! hyper opens the window for whatever is read, so a stream cannot both be emptied and pause its
//! client. A few streams are therefore left unread, and meet flow control. The requests of all
//! others wait in the [`UploadBudget`], and a stream that is displaced from there ends alone.

use std::sync::Arc;

use axum::body::{Body, HttpBody};
use bytes::Bytes;
use http_body_util::BodyExt as _;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;
use tonic::codegen::StdError;

use super::upload_budget::{Backlog, Displaced, UploadBudget};

/// Small frames are joined up to this size, which is that of HTTP/2's largest. A stream has up to
/// three chunks outside the budget: the one that grows, the next one, and the service's.
const CHUNK_BYTES: usize = 16 << 10;

type Chunks = mpsc::Sender<Result<Bytes, StdError>>;

/// Returns a body with the same bytes. A task reads them ahead until that body is dropped.
pub(super) fn read_ahead<B>(mut body: B, budget: &Arc<UploadBudget>) -> Body
where
    B: HttpBody<Data = Bytes, Error: Into<StdError> + Send> + Send + Unpin + 'static,
{
    let (chunks, read) = mpsc::channel(1);
    let budget = Arc::clone(budget);
    tokio::spawn(async move {
        let work = async {
            if let Err(Displaced) = forward(&mut body, &budget, &chunks).await {
                refuse(&mut body, &chunks).await;
            }
        };
        tokio::select! {
            biased;
            () = chunks.closed() => {}
            () = work => {}
        }
    });
    Body::from_stream(ReceiverStream::new(read))
}

/// Passes the body on to its end, and then its error if it has one.
async fn forward<B>(
    body: &mut B,
    budget: &Arc<UploadBudget>,
    chunks: &Chunks,
) -> Result<(), Displaced>
where
    B: HttpBody<Data = Bytes, Error: Into<StdError>> + Unpin,
{
    let mut unread = Unread { backlog: budget.backlog(), newest: Vec::new() };
    let failure = loop {
        let pause = if unread.backlog.is_empty() { None } else { budget.try_pause() };
        tokio::select! {
            biased;
            room = chunks.reserve(), if !unread.is_empty() => match room {
                Ok(room) => room.send(Ok(unread.pop()?)),
                Err(_) => return Ok(()),
            },
            frame = body.frame(), if pause.is_none() => match frame {
                // No method looks at a client's trailers.
                Some(Ok(frame)) => unread.push(&frame.into_data().unwrap_or_default())?,
                Some(Err(error)) => break Some(error.into()),
                None => break None,
            },
        }
    };
    while !unread.is_empty() {
        // The service may be gone.
        let _ = chunks.send(Ok(unread.pop()?)).await;
    }
    if let Some(error) = failure {
        let _ = chunks.send(Err(error)).await;
    }
    Ok(())
}

/// Ends a stream whose requests were dropped. The service learns that only when it reads on.
async fn refuse(body: &mut (impl HttpBody + Unpin), chunks: &Chunks) {
    let refusal = Status::resource_exhausted(
        "etcdserver: the stream's requests were unread while others needed their memory; read its \
         answers, and send fewer requests at once",
    );
    // h2 never takes back its charge for the small frames of a body that is dropped.
    let discard = async { while let Some(Ok(_)) = body.frame().await {} };
    let _ = tokio::join!(chunks.send(Err(refusal.into())), discard);
}

/// The bytes that have arrived, and that the service has not got yet.
struct Unread {
    backlog: Backlog,
    /// Those after the backlog, which are less than a chunk.
    newest: Vec<u8>,
}

impl Unread {
    fn is_empty(&self) -> bool {
        self.backlog.is_empty() && self.newest.is_empty()
    }

    fn push(&mut self, frame: &[u8]) -> Result<(), Displaced> {
        self.newest.extend_from_slice(frame);
        if self.newest.len() < CHUNK_BYTES {
            return Ok(());
        }
        let mut chunk = std::mem::take(&mut self.newest);
        chunk.shrink_to_fit();
        self.backlog.push(chunk)
    }

    fn pop(&mut self) -> Result<Bytes, Displaced> {
        let oldest = self.backlog.pop()?;
        Ok(oldest.unwrap_or_else(|| std::mem::take(&mut self.newest)).into())
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

    use futures_util::{StreamExt as _, stream};
    use tonic::Code;

    use super::*;
    use crate::frontend::upload_budget::MAX_PAUSED_STREAMS;

    const FRAME_BYTES: usize = 1_000;
    const FRAME_COUNT: usize = 100;
    /// An eighth of it is for backlogs, which is enough for two bursts and not for three.
    const BUDGET_BYTES: usize = 8 * 2 * FRAME_COUNT * FRAME_BYTES;

    /// A stream whose service has read nothing yet.
    struct Burst {
        body: Body,
        frames_taken: Arc<AtomicUsize>,
    }

    fn frames() -> impl Iterator<Item = Vec<u8>> {
        (0..FRAME_COUNT).map(|number| vec![number as u8; FRAME_BYTES])
    }

    impl Burst {
        async fn new(budget: &Arc<UploadBudget>) -> Burst {
            let frames_taken = Arc::new(AtomicUsize::new(0));
            let counter = Arc::clone(&frames_taken);
            let counted = stream::iter(frames()).map(move |frame| {
                counter.fetch_add(1, Relaxed);
                Ok::<_, Status>(frame)
            });
            let body = read_ahead(Body::from_stream(counted), budget);
            until_idle().await;
            Burst { body, frames_taken }
        }

        fn is_paused(&self) -> bool {
            self.frames_taken.load(Relaxed) < FRAME_COUNT
        }

        async fn read(self) -> Result<(), Code> {
            let all = self.body.collect().await;
            let all = all.map_err(|error| Status::from_error(error.into_inner()).code())?;
            assert!(all.to_bytes() == frames().flatten().collect::<Bytes>(), "the bytes differ");
            Ok(())
        }
    }

    /// All tasks share the test's thread, and none needs more than a turn for a frame.
    async fn until_idle() {
        for _ in 0..FRAME_COUNT {
            tokio::task::yield_now().await;
        }
    }

    async fn pause_all(budget: &Arc<UploadBudget>) -> Vec<Burst> {
        let mut paused = Vec::new();
        for _ in 0..MAX_PAUSED_STREAMS {
            paused.push(Burst::new(budget).await);
        }
        assert!(paused.iter().all(Burst::is_paused));
        paused
    }

    #[tokio::test]
    async fn a_few_streams_are_paused_and_the_others_are_emptied() {
        let budget = UploadBudget::new(BUDGET_BYTES, 0);
        let mut paused = pause_all(&budget).await;
        let emptied = Burst::new(&budget).await;
        assert!(!emptied.is_paused());
        assert_eq!(emptied.read().await, Ok(()));
        assert_eq!(paused.remove(0).read().await, Ok(()));
        drop(paused);
        until_idle().await;
        pause_all(&budget).await;
    }

    #[tokio::test]
    async fn the_stream_that_has_waited_longest_makes_room() {
        let budget = UploadBudget::new(BUDGET_BYTES, 0);
        let _paused = pause_all(&budget).await;
        let oldest = Burst::new(&budget).await;
        let older = Burst::new(&budget).await;
        let newest = Burst::new(&budget).await;
        assert_eq!(oldest.read().await, Err(Code::ResourceExhausted));
        assert_eq!(older.read().await, Ok(()));
        assert_eq!(newest.read().await, Ok(()));
    }

    #[tokio::test]
    async fn a_stream_that_is_given_up_frees_its_memory() {
        let budget = UploadBudget::new(BUDGET_BYTES, 0);
        let _paused = pause_all(&budget).await;
        let first = Burst::new(&budget).await;
        for _ in 0..10 {
            drop(Burst::new(&budget).await);
            until_idle().await;
        }
        assert_eq!(first.read().await, Ok(()));
    }

    #[tokio::test]
    async fn an_error_comes_after_the_bytes_before_it() {
        let frames = stream::iter([Ok("a"), Ok("b"), Err(Status::cancelled("gone"))]);
        let body = read_ahead(Body::from_stream(frames), &UploadBudget::new(0, 0));
        let mut read: Vec<_> = stream::StreamExt::collect(body.into_data_stream()).await;
        let error = read.pop().expect("it has frames").expect_err("the last is the error");
        assert_eq!(Status::from_error(error.into_inner()).code(), Code::Cancelled);
        assert_eq!(read.into_iter().flatten().flatten().collect::<Bytes>(), "ab");
    }
}
