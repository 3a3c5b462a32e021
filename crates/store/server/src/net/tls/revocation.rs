//! A list of revoked certificates, which may be replaced while the member runs.
//!
//! As in etcd, only serial numbers count: the operator has put the file there, so neither its
//! signature nor its dates are checked. While the file cannot be read, all new connections are
//! refused. Open ones go by the last list that could be read, so that overwriting the file does not
//! cut all clients and peers off.
#![expect(clippy::disallowed_methods, reason = "the list is a file")]

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use tokio::sync::watch;
use tokio_rustls::rustls::pki_types::CertificateRevocationListDer;
use tokio_rustls::rustls::pki_types::pem::PemObject;

use super::x509::Certificate;
use super::{FileStamp, TlsError, stamp};
use crate::mutex::lock;

/// How soon a connection is closed on which nothing happens.
const POLL_INTERVAL: Duration = Duration::from_millis(250);

pub(super) type Serials = BTreeSet<Vec<u8>>;

#[derive(Debug)]
pub(super) struct Revocations {
    file: PathBuf,
    last_read: Mutex<Reading>,
    /// The serial numbers of the last list that could be read.
    serials: watch::Sender<Serials>,
}

#[derive(Debug)]
struct Reading {
    stamp: Option<FileStamp>,
    result: Result<(), String>,
}

impl Revocations {
    /// Reads the file, and follows its changes in a task of the current runtime.
    pub(super) fn open(file: &Path) -> Result<Arc<Revocations>, TlsError> {
        let last_read = Mutex::new(Reading { stamp: stamp(file), result: Ok(()) });
        let serials = watch::Sender::new(read(file)?);
        let revocations = Arc::new(Revocations { file: file.to_owned(), last_read, serials });
        tokio::spawn(follow(Arc::downgrade(&revocations)));
        Ok(revocations)
    }

    /// Checks a certificate for a new connection.
    pub(super) fn check(&self, certificate: &Certificate<'_>) -> Result<(), String> {
        self.reload_if(|last| last.result.is_err())?;
        match self.serials.borrow().contains(&certificate.serial()) {
            true => Err(format!("{certificate} is revoked in {}", self.file.display())),
            false => Ok(()),
        }
    }

    /// Takes a new list if the file has changed.
    pub(super) fn refresh(&self) {
        let _ = self.reload_if(|_| false);
    }

    pub(super) fn subscribe(&self) -> watch::Receiver<Serials> {
        self.serials.subscribe()
    }

    /// Reads the file if it has changed, or if `is_due`. Returns the result of the last reading.
    fn reload_if(&self, is_due: fn(&Reading) -> bool) -> Result<(), String> {
        let stamp = stamp(&self.file);
        let mut last = lock(&self.last_read);
        if stamp != last.stamp || is_due(&last) {
            let result = read(&self.file).map(|serials| drop(self.serials.send_replace(serials)));
            *last = Reading { stamp, result: result.map_err(|error| error.to_string()) };
        }
        last.result.clone()
    }
}

async fn follow(revocations: Weak<Revocations>) {
    loop {
        tokio::time::sleep(POLL_INTERVAL).await;
        let Some(revocations) = revocations.upgrade() else { return };
        // The cause of an error, such as too many open files, may pass without a change of the file.
        let _ = revocations.reload_if(|last| last.result.is_err());
    }
}

/// Reads one list in DER, or several in PEM.
fn read(file: &Path) -> Result<Serials, TlsError> {
    let path = || file.to_owned();
    let wrong = |problem| TlsError::Pem { path: path(), what: "revocation list", problem };
    let bytes = std::fs::read(file).map_err(|source| TlsError::File { path: path(), source })?;
    let lists: Result<Vec<_>, _> = CertificateRevocationListDer::pem_slice_iter(&bytes).collect();
    let mut lists = lists.map_err(|error| wrong(error.to_string()))?;
    if lists.is_empty() {
        lists.push(bytes.into());
    }
    let mut serials = Serials::new();
    for list in &lists {
        let (_, list) = x509_parser::parse_x509_crl(list).map_err(|it| wrong(it.to_string()))?;
        serials.extend(list.iter_revoked_certificates().map(|it| it.serial().to_bytes_be()));
    }
    Ok(serials)
}
