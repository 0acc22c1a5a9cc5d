//! The TLS 1.3 configuration of QUIC and TCP: both sides present a libp2p certificate.
//!
//! Any valid identity is accepted here. The swarm then compares it with the peer that it dialled.

use std::sync::Arc;

use libp2p::identity::Keypair;
use rustls::client::Resumption;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls13_signature_with_raw_key};
use rustls::pki_types::{
    CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer, ServerName, SubjectPublicKeyInfoDer,
    UnixTime,
};
use rustls::server::NoServerSessionStorage;
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, DistinguishedName, Error, ServerConfig,
    SignatureScheme, version,
};

use super::certificate::{self, Certificate};

const ALPN: &[u8] = b"libp2p";

/// Sessions are never resumed, so every connection proves the peer's key.
pub(super) fn configs(identity: &Keypair) -> Result<(ClientConfig, ServerConfig), Error> {
    let provider = Arc::new(ipfs_kit_tls::provider());
    let (encoded, pkcs8) = certificate::generate(identity).ok_or(Error::FailedToGetRandomBytes)?;
    let private = PrivateKeyDer::Pkcs8(PrivatePkcs8KeyDer::from(pkcs8));
    let key = provider.key_provider.load_private_key(private)?;
    let certified = CertifiedKey::new(vec![CertificateDer::from(encoded)], key);
    let resolver = Arc::new(SingleCertAndKey::from(certified));
    let verifier = Arc::new(Verifier(provider.signature_verification_algorithms));

    let mut client = ClientConfig::builder_with_provider(provider.clone())
        .with_protocol_versions(&[&version::TLS13])?
        .dangerous()
        .with_custom_certificate_verifier(verifier.clone())
        .with_client_cert_resolver(resolver.clone());
    client.alpn_protocols = vec![ALPN.to_vec()];
    client.resumption = Resumption::disabled();
    client.enable_sni = false;

    let mut server = ServerConfig::builder_with_provider(provider)
        .with_protocol_versions(&[&version::TLS13])?
        .with_client_cert_verifier(verifier)
        .with_cert_resolver(resolver);
    server.alpn_protocols = vec![ALPN.to_vec()];
    server.session_storage = Arc::new(NoServerSessionStorage {});
    server.send_tls13_tickets = 0;
    Ok((client, server))
}

#[derive(Debug)]
struct Verifier(WebPkiSupportedAlgorithms);

impl Verifier {
    fn check_chain(
        &self,
        presented: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<(), Error> {
        let certificate = Certificate::parse(presented).ok_or(CertificateError::BadEncoding)?;
        if !intermediates.is_empty() {
            return Err(CertificateError::UnknownIssuer.into());
        }
        if !certificate.is_valid_at(now.as_secs()) {
            return Err(CertificateError::Expired.into());
        }
        if !certificate.is_self_signed(self.0.all) || certificate.peer().is_none() {
            return Err(CertificateError::BadSignature.into());
        }
        Ok(())
    }
}

/// The methods that the server and client verifier traits have in common.
macro_rules! signature_methods {
    () => {
        fn verify_tls12_signature(
            &self,
            _: &[u8],
            _: &CertificateDer<'_>,
            _: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            Err(Error::General("only TLS 1.3 is supported".to_owned()))
        }

        fn verify_tls13_signature(
            &self,
            message: &[u8],
            presented: &CertificateDer<'_>,
            signed: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            let certificate = Certificate::parse(presented).ok_or(CertificateError::BadEncoding)?;
            let key = SubjectPublicKeyInfoDer::from(certificate.key_info);
            verify_tls13_signature_with_raw_key(message, &key, signed, &self.0)
        }

        fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
            self.0.supported_schemes()
        }
    };
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        presented: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        self.check_chain(presented, intermediates, now).map(|()| ServerCertVerified::assertion())
    }

    signature_methods!();
}

impl ClientCertVerifier for Verifier {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        presented: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        self.check_chain(presented, intermediates, now).map(|()| ClientCertVerified::assertion())
    }

    signature_methods!();
}
