//! The settings of `/proc/sys` that a container can have for itself.

use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};

/// Repro files have these names.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Sysctl {
    TcpKeepaliveTime,
    TcpKeepaliveIntvl,
    TcpKeepaliveProbes,
    TcpRetries2,
    TcpSynRetries,
    Somaxconn,
}

impl Sysctl {
    pub const ALL: [Sysctl; 6] = [
        Sysctl::TcpKeepaliveTime,
        Sysctl::TcpKeepaliveIntvl,
        Sysctl::TcpKeepaliveProbes,
        Sysctl::TcpRetries2,
        Sysctl::TcpSynRetries,
        Sysctl::Somaxconn,
    ];

    pub fn name(self) -> &'static str {
        match self {
            Sysctl::TcpKeepaliveTime => "net.ipv4.tcp_keepalive_time",
            Sysctl::TcpKeepaliveIntvl => "net.ipv4.tcp_keepalive_intvl",
            Sysctl::TcpKeepaliveProbes => "net.ipv4.tcp_keepalive_probes",
            Sysctl::TcpRetries2 => "net.ipv4.tcp_retries2",
            Sysctl::TcpSynRetries => "net.ipv4.tcp_syn_retries",
            Sysctl::Somaxconn => "net.core.somaxconn",
        }
    }

    /// Linux's default.
    pub(crate) fn usual(self) -> u32 {
        match self {
            Sysctl::TcpKeepaliveTime => 7200,
            Sysctl::TcpKeepaliveIntvl => 75,
            Sysctl::TcpKeepaliveProbes => 9,
            Sysctl::TcpRetries2 => 15,
            Sysctl::TcpSynRetries => 6,
            Sysctl::Somaxconn => 4096,
        }
    }

    /// Those that Linux takes, except for a keepalive that would never wait.
    pub fn values(self) -> RangeInclusive<u32> {
        match self {
            // Linux keeps them as an `int` of ticks, and may have a thousand in a second.
            Sysctl::TcpKeepaliveTime | Sysctl::TcpKeepaliveIntvl => 1..=i32::MAX as u32 / 1000,
            Sysctl::TcpKeepaliveProbes => 1..=255,
            Sysctl::TcpRetries2 => 0..=255,
            Sysctl::TcpSynRetries => 1..=127,
            Sysctl::Somaxconn => 0..=i32::MAX as u32,
        }
    }
}
