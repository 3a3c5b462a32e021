//! A list of revoked certificates, which may be replaced while the member runs.
//!
//! As in etcd, only serial numbers count: the operator has put the file there, so neither its
//! signature nor its dates are checked. While the file cannot be read, all certificates are
//! refused.
#![expect(clippy::disallowed_methods, reason = "the list is a file")]

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

use tokio_rustls::rustls::pki_types::CertificateRevocationListDer;
use tokio_rustls::rustls::pki_types::pem::PemObject;

use super::x509::Certificate;
use super::{FileStamp, TlsError, stamp};

type Serials = BTreeSet<Vec<u8>>;

#[derive(Debug)]
pub(super) struct Revocations {
    file: PathBuf,
    /// The serial numbers, and the stamp of the file that has them.
    current: Mutex<(Option<FileStamp>, Serials)>,
}

impl Revocations {
    pub(super) fn open(file: &Path) -> Result<Revocations, TlsError> {
        Ok(Revocations { file: file.to_owned(), current: Mutex::new((stamp(file), read(file)?)) })
    }

    pub(super) fn check(&self, certificate: &Certificate<'_>) -> Result<(), String> {
        let mut current = self.current.lock().unwrap_or_else(PoisonError::into_inner);
        let stamp = stamp(&self.file);
        if stamp != current.0 {
            *current = (stamp, read(&self.file).map_err(|error| error.to_string())?);
        }
        match current.1.contains(&certificate.serial()) {
            true => Err(format!("{certificate} is revoked in {}", self.file.display())),
            false => Ok(()),
        }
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
