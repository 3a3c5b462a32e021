//! Checks that a peer connects from an address that its certificate names, as etcd does.
//!
//! Where clients and peers share a CA, this keeps a client's certificate out of the peer port.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::{Mutex, MutexGuard};

use quorate_member::calls::urls::Host;
use tokio::task::JoinSet;

use super::x509::Certificate;
use crate::mutex::lock;

/// The member's own source address, and the hosts of its peers.
#[derive(Debug)]
pub(crate) struct PeerAddresses {
    /// The address from which the member dials, so that its peers find it in its certificate.
    pub(crate) local: Option<IpAddr>,
    /// The hosts that the member has dialled.
    dialled: Mutex<BTreeSet<String>>,
}

impl PeerAddresses {
    pub(super) fn new(local: Option<IpAddr>) -> PeerAddresses {
        PeerAddresses { local, dialled: Mutex::default() }
    }

    pub(crate) fn add_dialled(&self, host: &str) {
        self.dialled().insert(host.to_owned());
    }

    fn dialled(&self) -> MutexGuard<'_, BTreeSet<String>> {
        lock(&self.dialled)
    }

    /// A certificate passes if it names no host at all, if it names the address, if one of its
    /// names resolves to the address, or if the address resolves to one of its names.
    pub(crate) async fn check(
        &self,
        presented: &Certificate<'_>,
        from: IpAddr,
    ) -> Result<(), String> {
        let from = from.to_canonical();
        let names: Vec<&str> = presented.dns_names().collect();
        if presented.addresses().any(|address| address == from)
            || (names.is_empty() && presented.addresses().next().is_none())
        {
            return Ok(());
        }
        // The system's reverse lookup returns only one name, where Go's returns all, and a pod has
        // one for each of its services. So a wildcard is also tried with the peers' host names.
        let mut hosts: BTreeSet<String> = self.dialled().clone();
        hosts.retain(|host| presented.is_valid_for(host));
        hosts.extend(names.iter().filter(|it| !it.starts_with("*.")).map(|it| (*it).to_owned()));
        let mut lookups = JoinSet::new();
        for host in hosts {
            lookups.spawn_blocking(move || {
                let addresses = dns_lookup::lookup_host(&host);
                addresses.is_ok_and(|addresses| {
                    addresses.into_iter().any(|it| it.to_canonical() == from)
                })
            });
        }
        if !names.is_empty() {
            let names: Vec<String> = names.into_iter().map(str::to_owned).collect();
            lookups.spawn_blocking(move || {
                let name = dns_lookup::lookup_addr(&from);
                name.is_ok_and(|name| names.iter().any(|pattern| matches(pattern, &name)))
            });
        }
        while let Some(lookup) = lookups.join_next().await {
            if matches!(lookup, Ok(true)) {
                return Ok(());
            }
        }
        Err(format!(
            "{presented} is valid for {}, not for {from}, from where it connects; add that address \
             to it, or set --peer-skip-client-san-verification",
            presented.hosts()
        ))
    }
}

/// Whether the result of a reverse lookup matches a certificate's name. Here etcd lets a wildcard
/// match several labels.
fn matches(pattern: &str, name: &str) -> bool {
    let (Host::Name(pattern), Host::Name(name)) = (Host::of(pattern), Host::of(name)) else {
        return false;
    };
    match pattern.strip_prefix('*').filter(|suffix| suffix.starts_with('.')) {
        Some(suffix) => name.ends_with(suffix),
        None => name == pattern,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wildcard_covers_the_names_below_its_domain() {
        assert!(matches("*.store.example", "one.store.example."));
        assert!(matches("*.example", "one.store.example"));
        assert!(matches("one.example", "one.example"));
        assert!(matches("*.Store.example", "one.store.EXAMPLE"));
        for other in ["store.example", "bookstore.example", "one.store.example.org"] {
            assert!(!matches("*.store.example", other), "{other}");
        }
    }
}
