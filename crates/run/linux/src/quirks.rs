//! All behaviour of old releases that their stored runs rely on.
//!
//! A failure replays only if each call gets the answer that it got then. So a correction that would
//! change stored runs adds a variant here, and keeps the old behaviour for the runs that have it. The
//! compiler then asks for its field in repro files, and for a test with a stored run.

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Quirk {
    /// Up to 0.4.0 machines had no `libvoidstar.so` and no `ANTITHESIS_STOP_FAULTS`.
    NoSdkFiles,
    /// Each branch measured the lines of Java and Python, and those of vendored code too.
    UnsampledCoverage,
    /// Up to 0.4.0 readings of a clock let almost no time pass, and polling used no processor time.
    FreePolling,
    /// Up to 0.4.0 there was no name server, and `/proc`, `/sys` and `/dev` had only a few files.
    BareMachines,
    /// Up to 0.5.0 a service that could not start was restarted until the timeout.
    EndlessRestartLoops,
    /// Up to 0.5.0 a container's process ids and network outlasted its restart, its names always
    /// resolved, and a group had no name.
    LastingNamespaces,
    /// Up to 0.5.0 a health check belonged to the start period only if it also ended there.
    HealthChecksDatedByEnd,
    /// Up to 0.5.0 there were no pseudo-terminals and no job control.
    NoTerminals,
    /// Up to 0.5.0 files had no extended attributes.
    NoExtendedAttributes,
    /// Up to 0.6.0 a write-back that nobody waits for was complete for the next commit of the journal.
    InstantWriteBack,
    /// Up to 0.5.0 the host decided addresses, the frames of signals, and the answers of calls about
    /// memory. It still does in the new plans of a host that lacks the means to hide it.
    VisibleHost,
}
