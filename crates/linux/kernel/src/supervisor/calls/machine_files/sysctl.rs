//! `/proc/sys`. A setting that the kernel simulates has its value there. The others have Linux's
//! defaults, or what the manuals of databases ask of a host.

use super::node::Node::{Drawn, Made, Number, Text};
use super::node::Table;
use crate::kernel::{MachineConfig, capabilities};
use crate::supervisor::call::Call;
use crate::supervisor::calls::system::{KERNEL_RELEASE, KERNEL_VERSION};
use crate::sysctls::Sysctl;

pub(super) const FS: Table = &[
    ("aio-max-nr", Number(65_536)),
    ("aio-nr", Number(0)),
    ("epoll/max_user_watches", Number(1_048_576)),
    ("file-max", Number(i64::MAX as u64)),
    ("file-nr", Made(open_files)),
    ("inotify/max_queued_events", Number(16_384)),
    ("inotify/max_user_instances", Number(1024)),
    ("inotify/max_user_watches", Number(1_048_576)),
    ("nr_open", Number(1_048_576)),
    ("overflowgid", Number(65_534)),
    ("overflowuid", Number(65_534)),
    ("pipe-max-size", Number(1_048_576)),
    ("protected_fifos", Number(0)),
    ("protected_regular", Number(0)),
    ("protected_symlinks", Number(0)),
    ("suid_dumpable", Number(0)),
];

pub(super) const KERNEL: Table = &[
    ("arch", Text("x86_64")),
    ("cap_last_cap", Number(capabilities::LAST)),
    ("core_pattern", Text("core")),
    ("core_uses_pid", Number(0)),
    ("dmesg_restrict", Number(1)),
    ("domainname", Made(|call| machine(call).domainname().to_owned())),
    ("hostname", Made(|call| machine(call).hostname().to_owned())),
    ("kptr_restrict", Number(1)),
    ("ngroups_max", Number(65_536)),
    ("osrelease", Text(KERNEL_RELEASE)),
    ("ostype", Text("Linux")),
    ("overflowgid", Number(65_534)),
    ("overflowuid", Number(65_534)),
    ("panic", Number(0)),
    ("perf_event_paranoid", Number(3)),
    ("pid_max", Number(4_194_304)),
    ("random/boot_id", Made(|call| uuid(call.kernel.world.boot(call.node).id))),
    ("random/entropy_avail", Number(256)),
    ("random/poolsize", Number(256)),
    ("random/uuid", Drawn(uuid)),
    ("randomize_va_space", Number(0)),
    ("sem", Text("32000\t1024000000\t500\t4096")),
    ("shmall", Number(u64::MAX - (1 << 24))),
    ("shmmax", Number(u64::MAX - (1 << 24))),
    ("shmmni", Number(4096)),
    ("tainted", Number(0)),
    ("task_delayacct", Number(0)),
    ("threads-max", Number(126_000)),
    ("version", Text(KERNEL_VERSION)),
];

pub(super) const NET: Table = &[
    ("core/netdev_max_backlog", Number(1000)),
    ("core/optmem_max", Number(20_480)),
    ("core/rmem_default", Number(212_992)),
    ("core/rmem_max", Number(212_992)),
    ("core/somaxconn", Made(|call| value(call, Sysctl::Somaxconn))),
    ("core/wmem_default", Number(212_992)),
    ("core/wmem_max", Number(212_992)),
    ("ipv4/ip_default_ttl", Number(64)),
    ("ipv4/ip_forward", Number(0)),
    ("ipv4/ip_local_port_range", Text("32768\t60999")),
    ("ipv4/ip_local_reserved_ports", Text("\n")),
    ("ipv4/ip_nonlocal_bind", Number(0)),
    ("ipv4/ip_unprivileged_port_start", Number(0)),
    ("ipv4/tcp_congestion_control", Text("cubic")),
    ("ipv4/tcp_fastopen", Number(0)),
    ("ipv4/tcp_fin_timeout", Number(60)),
    ("ipv4/tcp_keepalive_intvl", Made(|call| value(call, Sysctl::TcpKeepaliveIntvl))),
    ("ipv4/tcp_keepalive_probes", Made(|call| value(call, Sysctl::TcpKeepaliveProbes))),
    ("ipv4/tcp_keepalive_time", Made(|call| value(call, Sysctl::TcpKeepaliveTime))),
    ("ipv4/tcp_max_syn_backlog", Number(4096)),
    ("ipv4/tcp_retries2", Made(|call| value(call, Sysctl::TcpRetries2))),
    ("ipv4/tcp_rmem", Text("4096\t262144\t6291456")),
    ("ipv4/tcp_syn_retries", Made(|call| value(call, Sysctl::TcpSynRetries))),
    ("ipv4/tcp_syncookies", Number(1)),
    ("ipv4/tcp_tw_reuse", Number(2)),
    ("ipv4/tcp_wmem", Text("4096\t262144\t4194304")),
    ("ipv6/bindv6only", Number(0)),
    ("ipv6/conf/all/disable_ipv6", Number(0)),
    ("ipv6/conf/default/disable_ipv6", Number(0)),
    ("ipv6/conf/lo/disable_ipv6", Number(0)),
    ("unix/max_dgram_qlen", Number(10)),
];

pub(super) const VM: Table = &[
    ("dirty_background_bytes", Number(0)),
    ("dirty_background_ratio", Number(10)),
    ("dirty_bytes", Number(0)),
    ("dirty_expire_centisecs", Number(3000)),
    ("dirty_ratio", Number(20)),
    ("dirty_writeback_centisecs", Number(500)),
    ("max_map_count", Number(1_048_576)),
    ("min_free_kbytes", Number(67_584)),
    ("mmap_min_addr", Number(65_536)),
    ("nr_hugepages", Number(0)),
    ("overcommit_kbytes", Number(0)),
    ("overcommit_memory", Number(1)),
    ("overcommit_ratio", Number(100)),
    ("panic_on_oom", Number(0)),
    ("swappiness", Number(1)),
    ("vfs_cache_pressure", Number(100)),
    ("zone_reclaim_mode", Number(0)),
];

fn machine<'a>(call: &'a Call<'_>) -> &'a MachineConfig {
    &call.kernel.world.config.machines[call.node.index()]
}

fn value(call: &Call<'_>, sysctl: Sysctl) -> String {
    machine(call).sysctl(sysctl).to_string()
}

fn open_files(call: &Call<'_>) -> String {
    let processes = call.kernel.processes.on(call.node);
    let count: usize = processes.map(|(id, _)| call.kernel.descriptors.numbers(id).len()).sum();
    format!("{count}\t0\t{}", i64::MAX)
}

/// With the version 4 and the variant of RFC 9562.
fn uuid(random: u128) -> String {
    let digits = format!("{:032x}", random & !(0xf << 76 | 0x3 << 62) | 0x4 << 76 | 0x2 << 62);
    [0..8, 8..12, 12..16, 16..20, 20..32].map(|part| &digits[part]).join("-")
}
