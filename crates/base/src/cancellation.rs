//! Tells slow work that its result is no longer wanted.

use std::cell::RefCell;
use std::fmt;
use std::sync::Arc;

thread_local! {
    static CURRENT: RefCell<Cancellation> = RefCell::default();
}

/// A condition under which the work of a thread is abandoned, such as ^C. The default is never due.
///
/// A run that may take long asks for the
/// [current](Cancellation::current) one, and returns an error once it is due. So a cancellation
/// never changes the outcome of a run.
#[derive(Clone, Default)]
pub struct Cancellation(Option<Arc<dyn Fn() -> bool + Send + Sync>>);

impl Cancellation {
    /// A cancellation that is due when `is_due` says so. It has to stay due from then on.
    pub fn when(is_due: impl Fn() -> bool + Send + Sync + 'static) -> Cancellation {
        Cancellation(Some(Arc::new(is_due)))
    }

    /// The cancellation of this thread's innermost [scope](Cancellation::scope).
    #[must_use]
    pub fn current() -> Cancellation {
        CURRENT.with_borrow(Cancellation::clone)
    }

    /// Whether the work should end.
    #[must_use]
    pub fn is_due(&self) -> bool {
        self.0.as_ref().is_some_and(|is_due| is_due())
    }

    /// Makes this the thread's cancellation while `work` runs.
    pub fn scope<T>(&self, work: impl FnOnce() -> T) -> T {
        let _outer = Outer(CURRENT.replace(self.clone()));
        work()
    }
}

/// Restores the cancellation of the outer scope, also after a panic.
struct Outer(Cancellation);

impl Drop for Outer {
    fn drop(&mut self) {
        CURRENT.set(std::mem::take(&mut self.0));
    }
}

impl fmt::Debug for Cancellation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Cancellation").finish_non_exhaustive()
    }
}
