//! The identity directory file: local accounts, systems that authenticate with a key or a
//! certificate, and identity providers. An administrator maintains it. It contains Argon2id hashes,
//! never passwords.

mod rights;

use actors_core::Grant;
use argon2::password_hash::{PasswordHash, PasswordHasher, PasswordVerifier, SaltString};
use argon2::{Algorithm, Argon2, Params, Version};
use jsonwebtoken::jwk::JwkSet;
use schema_env::Rng;
use schema_types::ids::TenantId;
use serde::{Deserialize, Serialize};
use totp_rs::{Algorithm as Digest, Secret, TOTP};

use crate::apps::RegisteredApp;
use crate::defaults::no_keys;
use crate::keys;
use crate::openid::ProviderLogin;
use crate::refusal::Refusal;

pub use actors_core::access::PATIENT_ROLE;
pub use rights::Rights;
pub(crate) use rights::record_key;

/// The minimum length of a password, in characters.
pub const PASSWORD_CHARACTERS_MIN: usize = 12;
/// The maximum length of a password, in bytes (LIM-1).
const PASSWORD_BYTES_MAX: usize = 1_024;
/// The Argon2id memory cost in KiB. With the passes and lanes below, this is OWASP's first
/// recommended configuration.
const HASH_MEMORY_KIB: u32 = 19 * 1024;
const HASH_PASSES: u32 = 2;
const HASH_LANES: u32 = 1;
/// The length of a TOTP secret, in bytes (RFC 4226 section 4 recommends 20).
const CODE_SECRET_BYTES: usize = 20;
const CODE_DIGITS: usize = 6;
const CODE_SECONDS: u64 = 30;

/// A user account with a password and a second factor.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Account {
    /// The user name, as it appears in the audit log.
    pub name: String,
    /// The Argon2id password hash, in PHC string format.
    pub password: String,
    /// The TOTP secret for one-time codes (RFC 6238), in base32.
    pub codes: String,
    /// The record key of the user's own patient record, used to detect when colleagues access that
    /// record. With the role `patient`, it is the record that the user may access.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub record: String,
    /// The id of the FHIR Practitioner that describes the user, for consents and `fhirUser`.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub practitioner: String,
    /// The user's rights.
    #[serde(default)]
    pub rights: Rights,
}

/// A system that authenticates with a signed assertion (`private_key_jwt`, RFC 7523).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SigningClient {
    /// The system's `client_id`.
    pub id: String,
    /// The system's public keys, as a JSON Web Key Set.
    #[serde(default = "no_keys", deserialize_with = "keys::stated")]
    pub keys: JwkSet,
    /// The URL of the key set, if any. The code that loads the directory fetches it.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub keys_url: String,
    /// The system's rights.
    #[serde(default)]
    pub rights: Rights,
}

/// A system that authenticates with a client certificate.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CertificateHolder {
    /// The first DNS name in the certificate.
    pub name: String,
    /// The system's rights.
    #[serde(default)]
    pub rights: Rights,
}

/// A trusted OpenID Connect identity provider.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Provider {
    /// The `iss` claim of the provider's tokens.
    pub issuer: String,
    /// The `aud` claim of the provider's tokens for this site.
    pub audience: String,
    /// The provider's public keys, as a JSON Web Key Set.
    #[serde(default = "no_keys", deserialize_with = "keys::stated")]
    pub keys: JwkSet,
    /// The URL of the key set, if any. The code that loads the directory fetches it.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub keys_url: String,
    /// The claim that contains the roles, as a list or a space-separated string. Use a dotted path
    /// for a nested claim, such as `realm_access.roles`.
    #[serde(default = "roles")]
    pub roles_claim: String,
    /// The claim that contains the facilities.
    #[serde(default = "facilities")]
    pub facilities_claim: String,
    /// The claim that contains a patient's record key: that of the user's own record for the role
    /// `patient`, and that of the record that `patient/` scopes apply to.
    #[serde(default = "patient")]
    pub patient_claim: String,
    /// The claim that references the user's FHIR resource, such as `Practitioner/17`.
    #[serde(default = "fhir_user")]
    pub fhir_user_claim: String,
    /// The organisation of all of the provider's users. If empty, the site's own organisation. It
    /// is not read from a claim, because users may be able to change their own claims.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub tenant: String,
    /// The settings with which the provider's users sign in to the console and authorise apps, if
    /// enabled.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub login: Option<ProviderLogin>,
}

fn patient() -> String {
    "patient".to_owned()
}

fn fhir_user() -> String {
    "fhirUser".to_owned()
}

fn roles() -> String {
    "roles".to_owned()
}

fn facilities() -> String {
    "facilities".to_owned()
}

/// An external recipient of patient data, as shown to the patient in an accounting of disclosures
/// (45 CFR 164.528).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Recipient {
    /// The recipient's principal in the audit log. A provider's issuer matches all of its users.
    pub principal: String,
    /// The name of the person or the organisation.
    pub name: String,
    /// The recipient's postal address.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub address: String,
}

/// The content of the directory file.
#[derive(Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Directory {
    /// Roles used by the site's own policies, in addition to the built-in roles.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub roles: Vec<String>,
    /// Local user accounts.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub account: Vec<Account>,
    /// Systems that authenticate with signed assertions.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub client: Vec<SigningClient>,
    /// Systems with certificates.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub certificate: Vec<CertificateHolder>,
    /// Identity providers.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub provider: Vec<Provider>,
    /// SMART apps.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub app: Vec<RegisteredApp>,
    /// External recipients of data, with their addresses.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub recipient: Vec<Recipient>,
}

impl std::fmt::Debug for Directory {
    /// Omits the content, which includes hashes and secrets.
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("Directory(..)")
    }
}

impl Directory {
    /// Validates the directory, for example against duplicate names and invalid hashes.
    ///
    /// # Errors
    /// Returns an error message for the administrator if the directory is invalid.
    pub fn check(&self) -> Result<(), String> {
        let accounts = self.account.iter().map(|account| account.name.as_str());
        let certificates = self.certificate.iter().map(|one| one.name.as_str());
        let names = accounts.chain(self.client.iter().map(|one| one.id.as_str()));
        let mut names: Vec<&str> = names.chain(certificates).collect();
        names.sort_unstable();
        // Names must be unique, because a name identifies one principal in the audit log.
        if let Some(pair) = names.windows(2).find(|pair| pair[0] == pair[1]) {
            return Err(format!("{} is listed twice", pair[0]));
        }
        for account in &self.account {
            let hash = PasswordHash::new(&account.password);
            let is_argon2id = hash.is_ok_and(|hash| hash.algorithm.as_str() == "argon2id");
            if !is_argon2id || codes(&account.codes).is_none() {
                return Err(format!(
                    "{} has no valid Argon2id hash or no valid secret for one-time codes",
                    account.name
                ));
            }
        }
        self.check_restrictions()?;
        for (place, app) in self.app.iter().enumerate() {
            app.check()?;
            if self.app.iter().take(place).any(|earlier| earlier.id == app.id) {
                return Err(format!("app {:?} is registered twice", app.id));
            }
        }
        self.provider.iter().filter_map(|one| one.login.as_ref()).try_for_each(ProviderLogin::check)
    }

    /// Returns the rights of a principal. Users of identity providers are not listed in the file.
    #[must_use]
    pub fn rights_of(&self, principal: &str) -> Option<&Rights> {
        self.all_rights().find_map(|(name, rights)| (name == principal).then_some(rights))
    }

    /// Returns the recipient entry for a principal that received data.
    #[must_use]
    pub fn recipient(&self, principal: &str) -> Option<&Recipient> {
        let issuer = principal.rsplit_once('#').map(|(issuer, _)| issuer);
        let is_meant =
            |one: &&Recipient| one.principal == principal || Some(one.principal.as_str()) == issuer;
        self.recipient.iter().find(is_meant)
    }

    /// Returns the name of a principal's organisation, including for users of identity providers.
    pub(crate) fn tenant_of(&self, principal: &str) -> Option<&str> {
        let known = self.rights_of(principal).map(|rights| rights.tenant.as_str());
        known.or_else(|| self.provider_of(principal).map(|provider| provider.tenant.as_str()))
    }

    /// Returns the provider of a user named `ISSUER#sub`.
    pub(crate) fn provider_of(&self, principal: &str) -> Option<&Provider> {
        self.provider.iter().find(|provider| {
            let subject =
                principal.strip_prefix(&provider.issuer).and_then(|s| s.strip_prefix('#'));
            subject.is_some_and(|subject| !subject.is_empty())
        })
    }

    /// Verifies a password and a one-time code, and returns the account. Takes about 20 ms of CPU
    /// time even for an unknown name, so that timing does not reveal which names exist.
    ///
    /// # Errors
    /// Returns [`Refusal::Login`], which does not reveal which credential was wrong.
    pub fn log_in(
        &self,
        name: &str,
        password: &str,
        code: &str,
        now_unix_seconds: u64,
    ) -> Result<&Account, Refusal> {
        let account = self.account.iter().find(|account| account.name == name);
        let hash = account.map_or(DUMMY_HASH, |account| account.password.as_str());
        let hash = PasswordHash::new(hash).map_err(|_| Refusal::Login)?;
        let is_bounded = password.len() <= PASSWORD_BYTES_MAX;
        let is_right = is_bounded && hasher().verify_password(password.as_bytes(), &hash).is_ok();
        let account = account.filter(|_| is_right).ok_or(Refusal::Login)?;
        let codes = codes(&account.codes).ok_or(Refusal::Login)?;
        if codes.check(code, now_unix_seconds) { Ok(account) } else { Err(Refusal::Login) }
    }
}

/// A dummy hash with no known password that is as expensive to verify as a real one.
const DUMMY_HASH: &str = "$argon2id$v=19$m=19456,t=2,p=1$bWVkdWxsYS1ub2JvZHk$\
                      K0oxnDP9cyG9qZcbhPuPXAxUK4sWYEcAfbIPCXpWJb4";

fn hasher() -> Argon2<'static> {
    let params = Params::new(HASH_MEMORY_KIB, HASH_PASSES, HASH_LANES, None).unwrap_or_default();
    Argon2::new(Algorithm::Argon2id, Version::V0x13, params)
}

fn codes(secret: &str) -> Option<TOTP> {
    let secret = Secret::Encoded(secret.to_owned()).to_bytes().ok()?;
    // Allow one time step of clock skew in each direction.
    TOTP::new(Digest::SHA1, CODE_DIGITS, 1, CODE_SECONDS, secret).ok()
}

impl Account {
    /// Creates an account with a new secret for one-time codes.
    ///
    /// # Errors
    /// Returns an error message if the password is too short or too long.
    pub fn new(
        name: String,
        password: &str,
        rights: Rights,
        rng: &dyn Rng,
    ) -> Result<Self, String> {
        let length = password.chars().count();
        if length < PASSWORD_CHARACTERS_MIN || password.len() > PASSWORD_BYTES_MAX {
            return Err(format!(
                "a password must have at least {PASSWORD_CHARACTERS_MIN} characters"
            ));
        }
        let (mut salt, mut secret) = ([0; 16], [0; CODE_SECRET_BYTES]);
        rng.fill(&mut salt);
        rng.fill(&mut secret);
        let failed = |error: argon2::password_hash::Error| error.to_string();
        let salt = SaltString::encode_b64(&salt).map_err(failed)?;
        let hash = hasher().hash_password(password.as_bytes(), &salt).map_err(failed)?;
        let codes = Secret::Raw(secret.to_vec()).to_encoded().to_string();
        let (password, record, practitioner) = (hash.to_string(), String::new(), String::new());
        Ok(Self { name, password, codes, record, practitioner, rights })
    }

    /// Returns the user's rights. `home` is the site's own tenant.
    #[must_use]
    pub fn grant(&self, home: &TenantId) -> Grant {
        let is_used = self.rights.is_patient() || self.rights.scopes.is_some();
        let patient = if is_used { self.own_record().to_owned() } else { String::new() };
        Grant { patient, practitioner: self.practitioner.clone(), ..self.rights.grant(home) }
    }

    /// Returns the record key of the user's own patient record, from the account or its rights. May
    /// be empty.
    pub(crate) fn own_record(&self) -> &str {
        record_key(if self.record.is_empty() { &self.rights.record } else { &self.record })
    }

    pub(crate) fn fhir_user(&self) -> Option<String> {
        (!self.practitioner.is_empty()).then(|| format!("Practitioner/{}", self.practitioner))
    }

    /// Returns the account with a new secret for one-time codes.
    #[must_use]
    pub fn with_new_totp_secret(self, rng: &dyn Rng) -> Self {
        let mut secret = [0; CODE_SECRET_BYTES];
        rng.fill(&mut secret);
        Self { codes: Secret::Raw(secret.to_vec()).to_encoded().to_string(), ..self }
    }

    /// Returns the one-time code at the given time, for manual setup of a second factor and for
    /// tests.
    #[must_use]
    pub fn code_at(&self, unix_seconds: u64) -> Option<String> {
        codes(&self.codes).map(|codes| codes.generate(unix_seconds))
    }
}
