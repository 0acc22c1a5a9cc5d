//! TLS for a listener. The certificate is read again when its files change.

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::SystemTime;

use ipfs_kit_tls::provider;
use rustls::ServerConfig;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use tokio_rustls::TlsAcceptor;

/// The largest certificate chain or key file.
const FILE_BYTES_MAX: u64 = 1 << 20;

/// Why a certificate can't be used.
#[derive(Debug, thiserror::Error)]
#[error("{} can't be used for TLS: {reason}", path.display())]
pub struct TlsError {
    path: PathBuf,
    reason: String,
}

/// Accepts TLS connections.
#[derive(Clone)]
pub struct Tls(pub(crate) TlsAcceptor);

/// When the certificate's and the key's file were last written.
type Written = [Option<SystemTime>; 2];

#[derive(Debug)]
struct Files {
    paths: [PathBuf; 2],
    loaded: Mutex<(Written, Arc<CertifiedKey>)>,
}

fn failed(path: &Path, reason: &dyn std::fmt::Display) -> TlsError {
    TlsError { path: path.to_owned(), reason: reason.to_string() }
}

fn written(paths: &[PathBuf; 2]) -> Written {
    paths.each_ref().map(|path| path.metadata().and_then(|file| file.modified()).ok())
}

fn read(path: &Path) -> Result<Vec<u8>, TlsError> {
    if path.metadata().map_err(|error| failed(path, &error))?.len() > FILE_BYTES_MAX {
        return Err(failed(path, &"it is larger than 1 MiB"));
    }
    std::fs::read(path).map_err(|error| failed(path, &error))
}

fn load([certificate, key]: &[PathBuf; 2]) -> Result<Arc<CertifiedKey>, TlsError> {
    let chain: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(&read(certificate)?).collect();
    let chain = chain.ok().filter(|chain| !chain.is_empty());
    let chain = chain.ok_or_else(|| failed(certificate, &"it has no certificate in PEM format"))?;
    let secret = PrivateKeyDer::from_pem_slice(&read(key)?);
    let secret =
        secret.map_err(|_| failed(key, &"it has no unencrypted private key in PEM format"))?;
    let certified = CertifiedKey::from_der(chain, secret, &provider());
    Ok(Arc::new(certified.map_err(|error| failed(key, &error))?))
}

impl Tls {
    /// Reads a certificate chain and its key, both in PEM format.
    ///
    /// # Errors
    /// A file can't be read, or they do not belong together.
    pub fn new(certificate: &Path, key: &Path) -> Result<Self, TlsError> {
        let paths = [certificate.to_owned(), key.to_owned()];
        let files = Files { loaded: Mutex::new((written(&paths), load(&paths)?)), paths };
        let mut config = ServerConfig::builder_with_provider(Arc::new(provider()))
            .with_safe_default_protocol_versions()
            .map_err(|error| failed(certificate, &error))?
            .with_no_client_auth()
            .with_cert_resolver(Arc::new(files));
        config.alpn_protocols = vec![b"http/1.1".to_vec()];
        Ok(Self(Arc::new(config).into()))
    }
}

impl ResolvesServerCert for Files {
    /// Two `stat` calls cost little beside a handshake.
    fn resolve(&self, _: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        let mut loaded = self.loaded.lock().unwrap_or_else(PoisonError::into_inner);
        let now = written(&self.paths);
        if std::mem::replace(&mut loaded.0, now) != now {
            match load(&self.paths) {
                Ok(certified) => loaded.1 = certified,
                // A renewal writes two files, and may be between them.
                Err(reason) => tracing::warn!(%reason, "the previous certificate stays in use"),
            }
        }
        Some(Arc::clone(&loaded.1))
    }
}
