//! Locks a mutex, also after a panic of its last holder.

use std::sync::{Mutex, MutexGuard, PoisonError};

/// A task that panics ends only its own connection, so it must not take shared state with it.
pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
