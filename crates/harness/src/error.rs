//! The error of the closures that a test gives us.

use std::fmt;

/// The result of a node, a client or an [`Engine`](crate::Engine).
pub type Result<T = (), E = Error> = std::result::Result<T, E>;

/// Any error, as its text. `?` converts whatever implements [`Display`](fmt::Display).
///
/// An operation that ends with an error may still take effect, at any later time. That is the safe
/// assumption after a timeout or a broken connection. If you know better, use [`Error::no_effect`].
#[derive(Clone)]
pub struct Error {
    pub(crate) message: String,
    pub(crate) may_take_effect: bool,
}

impl Error {
    /// The error of an operation that has had no effect and never will, as when the connection was
    /// refused. It makes the check stricter, so a wrong use makes a correct system fail.
    ///
    /// ```no_run
    /// # use quorate_harness::Error;
    /// let connection = std::net::TcpStream::connect("n0:7000").map_err(Error::no_effect)?;
    /// # Ok::<(), Error>(())
    /// ```
    pub fn no_effect(error: impl fmt::Display) -> Error {
        Error { may_take_effect: false, ..Error::from(error) }
    }
}

// This is why `Error` cannot implement `Display` itself.
impl<E: fmt::Display> From<E> for Error {
    fn from(error: E) -> Error {
        // In the alternate form, anyhow and eyre add the causes.
        Error { message: format!("{error:#}"), may_take_effect: true }
    }
}

impl fmt::Debug for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}
