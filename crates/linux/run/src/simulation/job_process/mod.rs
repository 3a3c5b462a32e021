//! Gives each job of a campaign a process of its own.
//!
//! Tracers within one process get in each other's way: Linux has one queue for all their waits, and
//! one lock for their memory. So the program starts itself again for each job. The campaign's
//! thread for that job sends it plans, and gets back what the campaign counts of their runs.
//!
//! A job ends when its socket is closed, be it by a cancellation or by the death of the campaign.
//! Linux kills the programs that a job traces when that job ends.

mod child;
mod messages;
mod parent;

pub use self::child::serve_as_job;
pub use self::parent::use_job_processes;
pub(crate) use self::parent::{end_job_process, run_in_job_process};
