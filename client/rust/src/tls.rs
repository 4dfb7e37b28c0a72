//! TLS settings, and their conversion for the HTTP client.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::SystemTime;

use rustls::RootCertStore;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::CertifiedKey;
use ureq::tls::{Certificate, ClientCert, PrivateKey, RootCerts, TlsConfig};

use crate::{Error, Result};

/// TLS settings. The default trusts the CAs of the system and has no client certificate.
///
/// A client reads the files again when they change, and an HTTP agent reads them once. Both use the default
/// `CryptoProvider` of rustls if the program has installed one, and otherwise ring.
#[derive(Clone, Debug, Default)]
#[must_use]
pub struct Tls {
    ca: Option<PathBuf>,
    identity: Option<(PathBuf, PathBuf)>,
}

impl Tls {
    /// Returns the default settings.
    pub fn new() -> Self {
        Self::default()
    }

    /// Trusts only the CAs in a PEM file.
    pub fn ca_file(mut self, path: impl Into<PathBuf>) -> Self {
        self.ca = Some(path.into());
        self
    }

    /// Presents a client certificate. Both files are in PEM format.
    pub fn client_certificate(mut self, chain: impl Into<PathBuf>, key: impl Into<PathBuf>) -> Self {
        self.identity = Some((chain.into(), key.into()));
        self
    }

    pub(crate) fn modified(&self) -> Vec<Option<SystemTime>> {
        let files = self.ca.iter().chain(self.identity.iter().flat_map(|(chain, key)| [chain, key]));
        files.map(|path| fs::metadata(path).and_then(|file| file.modified()).ok()).collect()
    }

    pub(crate) fn load(&self) -> Result<TlsConfig> {
        let provider = provider();
        let roots = match &self.ca {
            Some(path) => authorities(path)?,
            None => rustls_native_certs::load_native_certs().certs,
        };
        let identity = self.identity.as_ref().map(|(chain, key)| identity(chain, key, &provider));
        Ok(TlsConfig::builder()
            .root_certs(RootCerts::new_with_certs(&convert(&roots)))
            .client_cert(identity.transpose()?)
            .unversioned_rustls_crypto_provider(provider)
            .build())
    }
}

/// Returns the provider that the program has installed, such as aws-lc-rs, and otherwise ring.
fn provider() -> Arc<CryptoProvider> {
    #[allow(deprecated, reason = "ring has no post-quantum key exchange, but is much quicker to build")]
    let ring = || Arc::new(rustls::crypto::ring::default_provider());
    CryptoProvider::get_default().cloned().unwrap_or_else(ring)
}

fn read(path: &Path) -> Result<Vec<u8>> {
    let pem = fs::read(path).map_err(|e| Error::invalid(format!("cannot read {path:?}: {e}")))?;
    Ok(pem.strip_prefix("\u{feff}".as_bytes()).unwrap_or(&pem).to_vec())
}

fn certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>> {
    match CertificateDer::pem_slice_iter(&read(path)?).collect::<Result<Vec<_>, _>>() {
        Ok(list) if !list.is_empty() => Ok(list),
        _ => Err(Error::invalid(format!("{path:?} contains no certificate in PEM format"))),
    }
}

fn authorities(path: &Path) -> Result<Vec<CertificateDer<'static>>> {
    let list = certificates(path)?;
    match RootCertStore::empty().add_parsable_certificates(list.iter().cloned()) {
        (0, _) => Err(Error::invalid(format!("{path:?} contains no valid CA certificate"))),
        _ => Ok(list),
    }
}

fn identity(chain: &Path, key: &Path, provider: &CryptoProvider) -> Result<ClientCert> {
    let (list, pem) = (certificates(chain)?, read(key)?);
    let no_key = || Error::invalid(format!("{key:?} contains no unencrypted key in PEM format"));
    // ureq panics on a pair that rustls rejects, so check it here.
    let der = PrivateKeyDer::from_pem_slice(&pem).map_err(|_| no_key())?;
    CertifiedKey::from_der(list.clone(), der, provider)
        .map_err(|e| Error::invalid(format!("cannot use {chain:?} with the key {key:?}: {e}")))?;
    let key = PrivateKey::from_pem(&pem).map_err(|_| no_key())?;
    Ok(ClientCert::new_with_certs(&convert(&list), key))
}

fn convert(list: &[CertificateDer<'_>]) -> Vec<Certificate<'static>> {
    list.iter().map(|der| Certificate::from_der(der).to_owned()).collect()
}
