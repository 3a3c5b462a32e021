//! Connects to other members.

use std::io;
use std::sync::Arc;

use hyper_util::rt::TokioIo;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::pki_types::ServerName;
use tonic::transport::{self, Channel, Endpoint, Uri};

use super::tls::Certificates;
use crate::options::Url;

/// Connects to the endpoint, with or without TLS as its URL says.
pub(crate) async fn dial(
    endpoint: Endpoint,
    url: &Url,
    certificates: Option<&Arc<Certificates>>,
) -> Result<Channel, transport::Error> {
    if !url.is_tls() {
        return endpoint.connect().await;
    }
    let certificates = certificates.cloned();
    let host = url.host().trim_matches(['[', ']']).to_owned();
    let connect = tower::service_fn(move |uri: Uri| {
        let (certificates, host) = (certificates.clone(), host.clone());
        async move { connect_encrypted(&uri, host, certificates).await }
    });
    endpoint.connect_with_connector(connect).await
}

/// Connects to a member that uses TLS. Without certificates of its own, a member does not know
/// which authority to trust.
async fn connect_encrypted(
    uri: &Uri,
    host: String,
    certificates: Option<Arc<Certificates>>,
) -> io::Result<TokioIo<tokio_rustls::client::TlsStream<TcpStream>>> {
    let certificates = certificates.ok_or_else(|| {
        io::Error::other(
            "it speaks TLS, for which this member has no certificate (--peer-cert-file)",
        )
    })?;
    let name = ServerName::try_from(host.clone()).map_err(io::Error::other)?;
    let connection = TcpStream::connect((host, uri.port_u16().unwrap_or(443))).await?;
    connection.set_nodelay(true)?;
    let connector = TlsConnector::from(certificates.client());
    connector.connect(name, connection).await.map(TokioIo::new)
}
