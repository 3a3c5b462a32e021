//! The sockets at which a server listens, and what it serves at each.

use super::Settings;
use crate::options::{OptionsError, SocketAddress, Url};

/// What a socket serves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PortKind {
    GrpcAndHttp,
    Grpc,
    Http,
    Peers,
    Metrics,
}

/// A socket to listen at.
#[derive(Clone, Debug)]
pub(crate) struct ListenAddress {
    pub(crate) socket: SocketAddress,
    /// One URL, or two if the socket takes connections with TLS and without.
    pub(crate) urls: Vec<Url>,
    pub(crate) serves: PortKind,
}

impl Settings {
    /// Checks the settings that apply to every start, and returns the sockets to listen at.
    pub(crate) fn addresses(&self) -> Result<Vec<ListenAddress>, OptionsError> {
        let options = &self.options;
        options.check()?;
        options.client_tls.check(&self.listen_client_http_urls)?;
        self.check_tls()?;
        let has_http_urls = !self.listen_client_http_urls.is_empty();
        let clients = if has_http_urls { PortKind::Grpc } else { PortKind::GrpcAndHttp };
        let mut addresses = Vec::new();
        for (urls, serves) in [
            (&options.listen_client_urls, clients),
            (&self.listen_client_http_urls, PortKind::Http),
            (&options.listen_peer_urls, PortKind::Peers),
            (&options.listen_metrics_urls, PortKind::Metrics),
        ] {
            urls.iter().try_for_each(|url| add(&mut addresses, url, serves))?;
        }
        Ok(addresses)
    }
}

fn add(
    addresses: &mut Vec<ListenAddress>,
    url: &Url,
    serves: PortKind,
) -> Result<(), OptionsError> {
    let socket = url.listen_address()?;
    // Each URL with the port 0 gets a port of its own.
    let same = addresses.iter_mut().find(|known| known.socket == socket && url.port() != Some(0));
    match same {
        None => addresses.push(ListenAddress { socket, urls: vec![url.clone()], serves }),
        Some(same) if same.serves != serves => {
            return Err(OptionsError::SharedSocket(url.clone()));
        }
        Some(same) if same.urls.iter().any(|known| known.is_tls() == url.is_tls()) => {}
        Some(same) => same.urls.push(url.clone()),
    }
    Ok(())
}
