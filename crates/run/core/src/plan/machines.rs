//! The table `[schedule.machines]` of a repro file.

use quorate_engine::Nanos;
use quorate_linux::machine_settings::{FileSystem, User, default_disk_bytes, default_memory_bytes};
use quorate_linux::processor_features::ProcessorFeatures;
use quorate_linux::quirks::Quirk;
use serde::{Deserialize, Serialize};

// An old release cannot have written a field for what it did not know to be a quirk. So each field
// says that a plan is free of one. A macro adds them, since `flatten` would lose the lines of mistakes.
machines! {
    NoSdkFiles unless sdk_files,
    UnsampledCoverage unless samples_coverage,
    FreePolling unless polling_takes_time,
    BareMachines unless like_containers,
    EndlessRestartLoops unless ends_restart_loops,
    LastingNamespaces unless renews_containers,
    HealthChecksDatedByEnd unless dates_health_checks_by_start,
    NoTerminals unless has_terminals,
    NoExtendedAttributes unless has_extended_attributes,
    VisibleHost unless hides_host,
    InstantWriteBack unless write_back_takes_time,
}

macro_rules! machines {
    ($($quirk:ident unless $field:ident,)*) => {
        /// The settings that all machines share.
        #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
        #[serde(deny_unknown_fields)]
        pub struct Machines {
            pub processors: u32,
            pub file_system: FileSystem,
            #[serde(default = "default_disk_bytes")]
            pub(crate) disk_bytes: u64,
            #[serde(default = "default_memory_bytes")]
            pub memory_bytes: u64,
            /// Changes what losses of power take, and nothing before the first.
            #[serde(default, skip_serializing_if = "is_zero")]
            pub(crate) loss_seed: u32,
            /// Whether only syncs make a node's first files durable, and a node has to start after a failed
            /// sync.
            #[serde(default, skip_serializing_if = "std::ops::Not::not")]
            pub(crate) strict_disks: bool,
            /// Whether faults strike the host's files too, which are durable at the start.
            #[serde(default, skip_serializing_if = "std::ops::Not::not")]
            pub has_host_on_disk: bool,
            #[serde(default, skip_serializing_if = "User::is_default")]
            pub(crate) user: User,
            /// Whether the threads of Java and Python can stall in their own code.
            #[serde(default, skip_serializing_if = "std::ops::Not::not")]
            pub hooks: bool,
            /// Whether JVMs get the agent that orders hash collections and JUnit's tests.
            #[serde(default, skip_serializing_if = "std::ops::Not::not")]
            pub adapts_java: bool,
            /// Whether the project's lines are measured. Java and Python load a library for that.
            #[serde(default, skip_serializing_if = "std::ops::Not::not")]
            pub coverage: bool,
            $(#[serde(default, skip_serializing_if = "std::ops::Not::not")] pub(crate) $field: bool,)*
            /// What the processor lacked on which the plan was drawn. Programs see all other features.
            #[serde(default, skip_serializing_if = "ProcessorFeatures::is_empty")]
            pub(crate) missing_features: ProcessorFeatures,
            /// In seconds since 1970.
            pub start_date: u64,
            #[serde(rename = "spin_limit_ns")]
            pub spin_limit: Nanos,
            #[serde(rename = "start_timeout_ns")]
            pub(crate) start_timeout: Nanos,
            #[serde(rename = "recovery_timeout_ns")]
            pub(crate) recovery_timeout: Nanos,
            /// How long a command of a template may run outside the time of the faults. In 0.4.0 it had
            /// only what was left of the other two.
            #[serde(rename = "command_timeout_ns", skip_serializing_if = "Option::is_none")]
            pub(crate) command_timeout: Option<Nanos>,
        }

        impl Machines {
            /// Each quirk with its field.
            pub const QUIRKS: &[(Quirk, &str)] = &[$((Quirk::$quirk, stringify!($field))),*];

            /// The caller fills in all other settings.
            pub(crate) fn with_quirks(quirks: &[Quirk]) -> Machines {
                Machines { $($field: !quirks.contains(&Quirk::$quirk),)* ..Machines::default() }
            }

            pub(crate) fn has(&self, quirk: Quirk) -> bool {
                match quirk {
                    $(Quirk::$quirk => !self.$field,)*
                }
            }
        }
    };
}
use machines;

use super::is_zero;
