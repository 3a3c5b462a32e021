//! Catches panics of the code under test, which count as violations.

use std::cell::{Cell, RefCell};
use std::fmt;
use std::panic::{self, AssertUnwindSafe};
use std::sync::Once;

thread_local! {
    /// Whether this thread is in [`catch`], where a panic is a result and not an accident.
    static CATCHING: Cell<bool> = const { Cell::new(false) };
    /// The last panic that was caught.
    static CAUGHT: RefCell<Option<Panic>> = const { RefCell::new(None) };
}

const NO_TEXT: &str = "a panic without a text";

/// A panic that was caught.
#[doc(hidden)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Panic {
    /// Its message.
    pub message: String,
    /// Its file, line and column.
    pub place: Option<String>,
}

impl fmt::Display for Panic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.place {
            Some(place) => write!(f, "{} ({place})", self.message),
            None => f.write_str(&self.message),
        }
    }
}

/// Runs `body`, and catches a panic without printing it.
///
/// # Errors
/// The panic's message and its source location.
pub fn catch<T>(body: impl FnOnce() -> T) -> Result<T, String> {
    catch_with_place(body).map_err(|panic| panic.to_string())
}

/// Like [`catch`], but keeps the message and the place apart.
///
/// # Errors
/// The panic.
#[doc(hidden)]
pub fn catch_with_place<T>(body: impl FnOnce() -> T) -> Result<T, Panic> {
    static HOOK: Once = Once::new();
    HOOK.call_once(|| {
        let inherited = panic::take_hook();
        panic::set_hook(Box::new(move |info| {
            if CATCHING.get() {
                let payload = info.payload();
                let text = payload.downcast_ref::<&str>().copied();
                let text = text.or_else(|| payload.downcast_ref::<String>().map(String::as_str));
                let message = text.unwrap_or(NO_TEXT).to_owned();
                CAUGHT
                    .set(Some(Panic { message, place: info.location().map(ToString::to_string) }));
            } else {
                inherited(info);
            }
        }));
    });
    CATCHING.set(true);
    // After a panic, the half-finished state is only looked at, never run again.
    let result = panic::catch_unwind(AssertUnwindSafe(body));
    CATCHING.set(false);
    result.map_err(|_| {
        CAUGHT.take().unwrap_or_else(|| Panic { message: NO_TEXT.to_owned(), place: None })
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_panic_is_caught_with_its_text_and_place() {
        assert_eq!(catch(|| 7), Ok(7));
        let message = catch(|| panic!("index {} is committed", 5)).expect_err("it panicked");
        assert!(message.starts_with("index 5 is committed ("), "{message}");
        assert!(message.contains("panics.rs:"), "{message}");
    }
}
