//! A certificate authority (CA) for the nodes, store, servers and clients of a development or test
//! cluster. A hospital with its own PKI uses that instead; no other code depends on which CA signed
//! a certificate.

use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa,
    Issuer, KeyPair, KeyUsagePurpose, date_time_ymd,
};

/// The CA's common name.
const AUTHORITY_NAME: &str = "Medulla development authority";

/// The validity period of a certificate. Dates are (year, month, day) in UTC.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ValidDays {
    /// The certificate is valid from the start of this day.
    pub from: (i32, u8, u8),
    /// The certificate is valid until the start of this day.
    pub until: (i32, u8, u8),
}

/// The permitted use of a certificate.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CertificateUse {
    /// Server authentication.
    Server,
    /// Client authentication.
    Client,
    /// Both server and client authentication, for connections between nodes.
    Peer,
}

/// A certificate and its private key, in PEM format.
#[derive(Clone)]
pub struct IssuedCertificate {
    /// The certificate.
    pub certificate_pem: String,
    /// Its private key (PKCS #8).
    pub private_key_pem: String,
}

impl std::fmt::Debug for IssuedCertificate {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("Issued(..)")
    }
}

/// An error in creating a certificate.
#[derive(Debug, thiserror::Error)]
pub enum AuthorityError {
    /// A key or a name cannot be used.
    #[error("cannot create the certificate: {0}")]
    Refused(#[from] rcgen::Error),
}

/// A CA that signs certificates. Its key never leaves its owner's directory.
pub struct Authority {
    issuer: Issuer<'static, KeyPair>,
    /// The CA certificate. `None` if the CA was loaded from its key.
    certificate_pem: Option<String>,
}

impl Authority {
    /// Creates a CA with a new key and a self-signed certificate.
    ///
    /// # Errors
    /// Returns an [`AuthorityError`] if the key or the certificate cannot be generated.
    pub fn new(valid: ValidDays) -> Result<Self, AuthorityError> {
        let key = KeyPair::generate()?;
        let mut params = params();
        set_days(&mut params, valid);
        let certificate_pem = Some(params.self_signed(&key)?.pem());
        Ok(Self { issuer: Issuer::new(params, key), certificate_pem })
    }

    /// Loads an existing CA from its private key.
    ///
    /// # Errors
    /// Returns an [`AuthorityError`] if the key cannot be parsed.
    pub fn from_key(private_key_pem: &str) -> Result<Self, AuthorityError> {
        let key = KeyPair::from_pem(private_key_pem)?;
        Ok(Self { issuer: Issuer::new(params(), key), certificate_pem: None })
    }

    /// Returns the CA certificate. Available only for a newly created CA.
    #[must_use]
    pub fn certificate_pem(&self) -> Option<&str> {
        self.certificate_pem.as_deref()
    }

    /// Returns the private key in PEM format. Anyone who has it can impersonate any identity.
    #[must_use]
    pub fn private_key_pem(&self) -> String {
        self.issuer.key().serialize_pem()
    }

    /// Issues a certificate for the given DNS names and IP addresses. The first is the common name.
    ///
    /// # Errors
    /// Returns an [`AuthorityError`] if a name is not valid in a certificate.
    pub fn issue(
        &self,
        names: &[String],
        usage: CertificateUse,
        valid: ValidDays,
    ) -> Result<IssuedCertificate, AuthorityError> {
        let key = KeyPair::generate()?;
        let mut params = CertificateParams::new(names)?;
        params.distinguished_name = DistinguishedName::new();
        if let Some(first) = names.first() {
            params.distinguished_name.push(DnType::CommonName, first.as_str());
        }
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        let (server, client) =
            (ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth);
        params.extended_key_usages = match usage {
            CertificateUse::Server => vec![server],
            CertificateUse::Client => vec![client],
            CertificateUse::Peer => vec![server, client],
        };
        params.use_authority_key_identifier_extension = true;
        set_days(&mut params, valid);
        let certificate = params.signed_by(&key, &self.issuer)?;
        Ok(IssuedCertificate {
            certificate_pem: certificate.pem(),
            private_key_pem: key.serialize_pem(),
        })
    }
}

/// Returns the CA's parameters. They must never change, because issued certificates refer to the
/// CA's name and key id.
fn params() -> CertificateParams {
    let mut params = CertificateParams::default();
    params.distinguished_name = DistinguishedName::new();
    params.distinguished_name.push(DnType::CommonName, AUTHORITY_NAME);
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    params
}

fn set_days(params: &mut CertificateParams, valid: ValidDays) {
    let day = |(year, month, day): (i32, u8, u8)| date_time_ymd(year, month, day);
    params.not_before = day(valid.from);
    params.not_after = day(valid.until);
}
