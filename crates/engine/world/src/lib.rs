//! One run of a seeded discrete-event world: processes, messages, timers, disks and their faults.
//!
//! Use it through `quorate-engine`, which adds random faults, campaigns and shrinking. It is a crate
//! of its own because a simulation spends its time here, so it is optimised in builds in which
//! campaigns and reports are not.
//!
//! | part | modules |
//! | --- | --- |
//! | a system's interface | `system_trait`, `process_io`, `step_and_cause`, `ids` |
//! | the event loop | `world`, `environment`, `event_queue`, `world_config` |
//! | simulated hardware | `network`, `disk`, `clock`, `timers`, `time` |
//! | randomness and faults | `seed`, `random_stream`, `fault` |
//! | the record of a run | [`trace`], `digest`, `fault_log`, `fault_and_event_counters` |

mod clock;
mod digest;
mod disk;
mod environment;
mod event_queue;
mod fault;
mod fault_and_event_counters;
mod fault_log;
mod ids;
mod network;
mod process_io;
mod random_stream;
mod seed;
mod step_and_cause;
mod system_trait;
mod time;
mod timers;
pub mod trace;
mod world;
mod world_config;

pub use clock::{Clock, DriftPpm};
pub use digest::DigestHasher;
pub use disk::DiskConfig;
pub use event_queue::EventQueue;
pub use fault::MAX_ROTTEN_BITS_AT_LOG_END;
pub use fault::{Exposed, Fault, FaultError, FileKind, ScheduledFault, Trigger};
pub use fault_and_event_counters::{Count, Counters};
pub use fault_log::InjectedFault;
pub use ids::{NodeId, TimerId};
pub use network::{Delivery, NetworkConfig, Noise};
pub use process_io::Io;
pub use random_stream::scale;
pub use random_stream::{NoiseSeed, Stream};
pub use seed::{Seed, SeedError};
pub use step_and_cause::{Cause, Step};
pub use system_trait::{Input, NoStart, System, View};
pub use time::{LocalTime, Nanos, SignedNanos, WorldTime};
pub use trace::TraceHash;
pub use world::{Stop, World};
pub use world_config::{ConfigError, NodeConfig, WorldConfig};
