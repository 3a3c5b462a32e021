//! Every key of the specification, and what becomes of it.
//!
//! An unknown key is an error. Warnings and refusals apply after the files are merged, and only to
//! enabled services, so a second file can remove a key with `!reset`.

use self::Treatment::{NoEffect, Read, Refused, Warned};

#[derive(Clone, Copy)]
pub(super) enum Treatment {
    /// It is in the project, or the keys within it have rows of their own.
    Read,
    /// It changes nothing that a program can see under `docker compose up`.
    NoEffect,
    /// With what happens instead.
    Warned(&'static str),
    /// With the remedy.
    Refused(&'static str),
}

/// The keys of the mappings at some paths. `*` stands for any name, and a list for its items.
pub(super) struct Section {
    pub(super) paths: &'static [&'static str],
    /// Each has keys, separated by spaces.
    pub(super) rows: &'static [(&'static str, Treatment)],
}

const MEMORY: Treatment = Warned("the container's memory has no limit of its own");
const PROCESSORS: Treatment = Warned("the container has its simulated processors to itself");
const PROCESSES: Treatment = Warned("the container's processes have no limit of their own");
const IPV6: Treatment = Warned("containers reach each other only by IPv4");
const INTERFACE: Treatment = Warned("the container has the usual interfaces and routes");
const BRIDGE: Treatment = Warned("the network is an ordinary bridge");
const DEVICES: Treatment = Refused("remove it, since a container has none of the host's devices");
const OUTSIDE: Treatment = Refused("put an ordinary service in the place of what it refers to");
const CONTENT: Treatment = Refused("give the content by `file` or `environment`");

/// Values that ask for what happens anyway, and so need no warning.
pub(super) const USUAL_VALUES: &[(&str, &str)] = &[
    ("networks.*.driver", "bridge default overlay"),
    ("networks.*.enable_ipv4", "true"),
    ("networks.*.enable_ipv6", "false"),
    ("networks.*.external", "false"),
    ("networks.*.ipam.driver", "default"),
    ("volumes.*.driver", "local"),
    ("volumes.*.external", "false"),
    ("secrets.*.external", "false"),
    ("configs.*.external", "false"),
    ("services.*.build.privileged", "false"),
    ("services.*.cgroup", "private"),
    ("services.*.ipc", "private shareable"),
    ("services.*.isolation", "default"),
    ("services.*.runtime", "runc crun"),
    ("services.*.use_api_socket", "false"),
    ("services.*.userns_mode", "host"),
    ("services.*.volumes.bind.recursive", "enabled"),
];

pub(super) const SECTIONS: &[Section] = &[
    Section {
        paths: &[""],
        rows: &[
            ("name include services networks volumes secrets configs", Read),
            ("version models", NoEffect),
        ],
    },
    Section { paths: &["include"], rows: &[("path env_file project_directory", Read)] },
    Section { paths: &["models.*"], rows: &[("name model context_size runtime_flags", NoEffect)] },
    Section {
        paths: &["services.*"],
        rows: &[
            ("extends profiles image build platform scale deploy", Read),
            ("entrypoint command environment env_file user group_add working_dir", Read),
            ("init stdin_open tty cap_add cap_drop privileged ulimits", Read),
            ("depends_on healthcheck restart stop_signal stop_grace_period", Read),
            ("post_start pre_stop volumes volumes_from tmpfs read_only secrets configs", Read),
            ("container_name hostname domainname network_mode networks links", Read),
            ("extra_hosts ports expose sysctls", Read),
            ("annotations attach develop labels label_file logging", NoEffect),
            ("pull_policy", Read),
            ("pull_refresh_after", NoEffect),
            ("mem_limit mem_reservation mem_swappiness memswap_limit", MEMORY),
            ("oom_kill_disable oom_score_adj", MEMORY),
            ("cpus cpuset cpu_count cpu_percent cpu_shares cpu_quota cpu_period", PROCESSORS),
            ("cpu_rt_period cpu_rt_runtime", PROCESSORS),
            ("pids_limit", PROCESSES),
            ("mac_address", INTERFACE),
            ("blkio_config storage_opt", Warned("the disks have their usual speed and size")),
            ("cgroup cgroup_parent", Warned("the container sees none of the host's cgroups")),
            ("dns dns_opt dns_search", Warned("only the project's own names resolve")),
            ("external_links", Warned("there are no containers outside the project")),
            ("ipc", Warned("the container shares no memory with others")),
            ("security_opt", Warned("the container has the usual restrictions")),
            ("shm_size", Warned("/dev/shm has its usual size")),
            ("userns_mode", Warned("users are not mapped to others")),
            ("uts", Warned("the container has its own host name")),
            ("devices device_cgroup_rules gpus", DEVICES),
            ("models provider use_api_socket", OUTSIDE),
            ("pid", Refused("run processes that must see each other in one service")),
            ("pre_start", Refused("make it a service whose completion this one depends on")),
            ("runtime isolation credential_spec", Refused("use an ordinary Linux container")),
        ],
    },
    Section { paths: &["services.*.extends"], rows: &[("service file", Read)] },
    Section {
        paths: &["services.*.build"],
        rows: &[
            ("context dockerfile dockerfile_inline args target additional_contexts", Read),
            ("network extra_hosts shm_size ssh secrets entitlements", Read),
            ("no_cache no_cache_filter pull tags platforms", Read),
            ("cache_from cache_to labels provenance sbom isolation", NoEffect),
            ("privileged ulimits", Warned("only `docker compose` builds the image with it")),
        ],
    },
    Section { paths: &["services.*.env_file"], rows: &[("path format required", Read)] },
    Section { paths: &["services.*.depends_on.*"], rows: &[("condition required restart", Read)] },
    Section {
        paths: &["services.*.healthcheck"],
        rows: &[("test disable interval timeout retries start_period start_interval", Read)],
    },
    Section {
        paths: &["services.*.post_start", "services.*.pre_stop", "services.*.develop.watch.exec"],
        rows: &[("command user privileged working_dir environment", Read)],
    },
    Section {
        paths: &["services.*.deploy"],
        rows: &[
            ("replicas restart_policy resources", Read),
            // Only Swarm heeds these. That a file has `update_config` chooses how it is upgraded.
            ("mode endpoint_mode labels placement rollback_config update_config", NoEffect),
        ],
    },
    Section {
        paths: &["services.*.deploy.restart_policy"],
        rows: &[
            ("condition max_attempts", Read),
            ("delay window", Warned("as in Docker without Swarm, restarts do not heed it")),
        ],
    },
    Section { paths: &["services.*.deploy.resources"], rows: &[("limits reservations", Read)] },
    Section {
        paths: &["services.*.deploy.resources.limits"],
        rows: &[("cpus", PROCESSORS), ("memory", MEMORY), ("pids", PROCESSES)],
    },
    Section {
        paths: &["services.*.deploy.resources.reservations"],
        rows: &[("cpus memory generic_resources", NoEffect), ("devices", DEVICES)],
    },
    Section {
        paths: &["services.*.deploy.resources.reservations.generic_resources"],
        rows: &[("discrete_resource_spec", NoEffect)],
    },
    Section {
        paths: &[
            "services.*.deploy.resources.reservations.generic_resources.discrete_resource_spec",
        ],
        rows: &[("kind value", NoEffect)],
    },
    Section {
        paths: &["services.*.deploy.placement"],
        rows: &[("constraints preferences max_replicas_per_node", NoEffect)],
    },
    Section { paths: &["services.*.deploy.placement.preferences"], rows: &[("spread", NoEffect)] },
    Section {
        paths: &["services.*.deploy.rollback_config", "services.*.deploy.update_config"],
        rows: &[("parallelism delay failure_action monitor max_failure_ratio order", NoEffect)],
    },
    Section {
        paths: &["services.*.volumes"],
        rows: &[
            ("type source target read_only bind volume tmpfs", Read),
            ("consistency", NoEffect),
            ("image", Refused("copy the files into the service's own image")),
        ],
    },
    Section {
        paths: &["services.*.volumes.bind"],
        rows: &[
            ("create_host_path", Read),
            ("propagation selinux", NoEffect),
            ("recursive", Warned("what is mounted below the folder is like the rest of it")),
        ],
    },
    Section {
        paths: &["services.*.volumes.volume"],
        rows: &[
            ("nocopy", Read),
            ("labels", NoEffect),
            ("subpath", Refused("give that folder a volume of its own")),
        ],
    },
    Section { paths: &["services.*.volumes.tmpfs"], rows: &[("size mode", Read)] },
    Section {
        paths: &["services.*.secrets", "services.*.configs", "services.*.build.secrets"],
        rows: &[("source target uid gid mode", Read)],
    },
    Section {
        paths: &["services.*.networks.*"],
        rows: &[
            ("aliases ipv4_address priority", Read),
            ("ipv6_address", IPV6),
            ("interface_name link_local_ips mac_address driver_opts gw_priority", INTERFACE),
        ],
    },
    Section {
        paths: &["services.*.ports"],
        rows: &[("target protocol host_ip published", Read), ("name mode app_protocol", NoEffect)],
    },
    Section { paths: &["services.*.logging"], rows: &[("driver options", NoEffect)] },
    Section { paths: &["services.*.develop"], rows: &[("watch", NoEffect)] },
    Section {
        paths: &["services.*.develop.watch"],
        rows: &[("path action target ignore include exec initial_sync", NoEffect)],
    },
    Section {
        paths: &["services.*.ulimits.*", "services.*.build.ulimits.*"],
        rows: &[("soft hard", Read)],
    },
    Section {
        paths: &["networks.*"],
        rows: &[
            ("name ipam", Read),
            // No network has a way out, so each is internal.
            ("attachable internal labels", NoEffect),
            ("driver driver_opts", BRIDGE),
            ("enable_ipv4 enable_ipv6", IPV6),
            ("external", Warned("only the project's own containers are on the network")),
        ],
    },
    Section { paths: &["networks.*.ipam"], rows: &[("config", Read), ("driver options", BRIDGE)] },
    Section {
        paths: &["networks.*.ipam.config"],
        rows: &[
            ("subnet ip_range gateway", Read),
            ("aux_addresses", Warned("containers may get these addresses")),
        ],
    },
    Section {
        paths: &["volumes.*"],
        rows: &[
            ("name driver_opts", Read),
            ("labels", NoEffect),
            ("driver", Warned("the volume is a new local disk")),
            ("external", Warned("the volume is new, without the data that it has in Docker")),
        ],
    },
    Section {
        paths: &["secrets.*"],
        rows: &[
            ("file environment", Read),
            ("name labels", NoEffect),
            ("external driver driver_opts template_driver", CONTENT),
        ],
    },
    Section {
        paths: &["configs.*"],
        rows: &[
            ("file environment content", Read),
            ("name labels", NoEffect),
            ("external template_driver", CONTENT),
        ],
    },
];
