//! Variables of the whole process.

use core::cell::Cell;

/// A variable without a lock, which would add system calls to the run.
pub(crate) struct Global<T>(Cell<T>);

// SAFETY: The library is loaded only under the supervisor, which runs one thread at a time. It may
// preempt one within an access. So a value of several words either holds only numbers, or is
// guarded by the GIL.
unsafe impl<T> Sync for Global<T> {}

impl<T: Copy> Global<T> {
    pub(crate) const fn new(value: T) -> Global<T> {
        Global(Cell::new(value))
    }

    pub(crate) fn get(&self) -> T {
        self.0.get()
    }

    pub(crate) fn set(&self, value: T) {
        self.0.set(value);
    }

    pub(crate) fn replace(&self, value: T) -> T {
        self.0.replace(value)
    }
}
