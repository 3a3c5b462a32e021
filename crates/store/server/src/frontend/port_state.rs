//! The settings and state that the connections of one listener share.

use std::sync::Arc;

use super::connection_limits::ConnectionLimit;
use super::peer_threads::PeerThreads;
use super::port_access::PortAccess;
use super::rejection_log::RejectionLog;
use crate::member_channel::Accounts;
use crate::metrics::Traffic;
use crate::net::Certificates;
use crate::options::Url;
use crate::settings::{Connections, PortKind};

pub(super) struct Port {
    /// The URLs, with the real port: one with TLS, one without, or both.
    pub(super) urls: Vec<Url>,
    pub(super) access: PortAccess,
    pub(super) connections: Connections,
    pub(super) certificates: Arc<Certificates>,
    /// Whether a caller's certificate has to name the address that it comes from.
    pub(super) checks_address: bool,
    pub(super) traffic: Traffic,
    pub(super) limit: Arc<ConnectionLimit>,
    /// Set at the ports for clients.
    pub(super) accounts: Option<Arc<Accounts>>,
    pub(super) refusals: Arc<RejectionLog>,
    /// Set at the peer port.
    pub(super) peer_threads: Option<Arc<PeerThreads>>,
}

impl Port {
    /// The error message for a connection beyond the limit.
    pub(super) fn too_many(&self) -> String {
        let max = self.limit.max;
        match self.access.serves {
            PortKind::Peers | PortKind::Metrics => {
                format!("too many connections: this port takes {max}")
            }
            _ => format!(
                "too many connections: this member takes {max} from clients; close some, or raise \
                 --max-client-connections and the limit of open files"
            ),
        }
    }
}
