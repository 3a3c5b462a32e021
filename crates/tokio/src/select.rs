//! `tokio::select!`, with a choice that follows the seed.

/// Waits for the first of several branches, as `tokio::select!` does. The seed of the run decides
/// which branch is polled first. tokio's own choice depends on the other threads of the process.
#[macro_export]
macro_rules! select {
    (biased; $($branches:tt)*) => { $crate::__private::select!(biased; $($branches)*) };
    (else => $($rest:tt)*) => { $crate::__private::select!(else => $($rest)*) };
    // tokio has no public way to name the first branch. Both of its own forms expand to this rule.
    ($($branches:tt)+) => {
        $crate::__private::select!(@{ start={ $crate::__private::first_branch() }; () } $($branches)+)
    };
}

/// The items that the macro's expansion uses.
#[doc(hidden)]
pub mod __private {
    pub use madsim_tokio::select;

    /// tokio takes the remainder by the number of branches.
    pub fn first_branch() -> u32 {
        madsim::runtime::Handle::try_current().map_or(0, |_| madsim::rand::random::<u32>() >> 1)
    }
}
