//! Finds out whether this machine has all that runs rely on, so that nothing fails in silence.
//!
//! | module | job |
//! | --- | --- |
//! | `verdict` | tries the facilities once for each process, and decides what can run |
//! | `facilities` | lists them, each with its trial, its fallback and its remedy |
//! | `limits` | reads the limits, the kernel's version and its settings |
//! | `folders` | whether programs can run from a folder |
//! | `system` | the names of the kernel and the processor |
//! | `finding` | one line of the result |

mod finding;
mod folders;
mod system;
#[cfg_attr(not(all(target_os = "linux", target_arch = "x86_64")), path = "unsupported_platform.rs")]
mod verdict;

cfg_if::cfg_if! {
    if #[cfg(all(target_os = "linux", target_arch = "x86_64"))] {
        mod facilities;
        mod limits;

        pub use self::limits::{max_processes, memory_bytes};
        pub use self::verdict::{has_checkpoints, remedy_for_shell};
    } else {
        pub use self::verdict::unsupported;
    }
}

pub use self::finding::{Finding, Status, remedy_for_limit};
pub use self::folders::require_executable_folder;
pub use self::system::{kernel_release, processor_name};
pub use self::verdict::{findings, new_plans_hide_host, require, warnings};
