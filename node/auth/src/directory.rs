//! The directory file: local accounts, systems with a key or a certificate, and identity providers.
//! An administrator maintains it; it holds Argon2id hashes, never passwords.

mod rights;

use actors_core::Grant;
use argon2::password_hash::{PasswordHash, PasswordHasher, PasswordVerifier, SaltString};
use argon2::{Algorithm, Argon2, Params, Version};
use jsonwebtoken::jwk::JwkSet;
use node_env::Rng;
use schema_types::ids::TenantId;
use serde::{Deserialize, Serialize};
use totp_rs::{Algorithm as Digest, Secret, TOTP};

use crate::apps::RegisteredApp;
use crate::keys;
use crate::openid::ProviderLogin;
use crate::refusal::Refusal;

pub use actors_core::access::PATIENT_ROLE;
pub use rights::Rights;
pub(crate) use rights::record_key;

/// Shortest password of an account, characters.
pub const PASSWORD_CHARACTERS_MIN: usize = 12;
/// Longest text that is hashed, bytes (LIM-1).
const PASSWORD_BYTES_MAX: usize = 1_024;
/// Memory of a hash, KiB, its passes and lanes: the first choice of OWASP for Argon2id.
const HASH_MEMORY_KIB: u32 = 19 * 1024;
const HASH_PASSES: u32 = 2;
const HASH_LANES: u32 = 1;
/// Bytes of a secret for one-time codes (RFC 4226 section 4 wants 20).
const CODE_SECRET_BYTES: usize = 20;
const CODE_DIGITS: usize = 6;
const CODE_SECONDS: u64 = 30;

/// The tenant of a name; none is the site's own.
pub(crate) fn tenant_or(name: &str, home: &TenantId) -> TenantId {
    if name.is_empty() { home.clone() } else { TenantId::new(name) }
}

/// A person with a password and a second factor.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Account {
    /// The name, which the audit log shows.
    pub name: String,
    /// Argon2id hash in the PHC form.
    pub password: String,
    /// Secret of the one-time codes (RFC 6238), base32.
    pub codes: String,
    /// The key of their own record as a patient here, so that looks of colleagues can be found.
    /// With the role `patient` it is the record that the user may access.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub record: String,
    /// The id of the FHIR Practitioner that describes the user, for consents and `fhirUser`.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub practitioner: String,
    /// What they may claim.
    #[serde(default)]
    pub rights: Rights,
}

/// A system that proves itself by signing (`private_key_jwt`, RFC 7523).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SigningClient {
    /// Its `client_id`.
    pub id: String,
    /// Its public keys, as a JSON Web Key Set.
    #[serde(default = "no_keys", deserialize_with = "keys::stated")]
    pub keys: JwkSet,
    /// Where it keeps them, if it does; whoever reads the directory fetches them.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub keys_url: String,
    /// What it may claim.
    #[serde(default)]
    pub rights: Rights,
}

/// A system that shows a certificate.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CertificateHolder {
    /// The first DNS name of its certificate.
    pub name: String,
    /// What it may claim.
    #[serde(default)]
    pub rights: Rights,
}

/// An identity provider whose tokens count (OpenID Connect).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Provider {
    /// `iss` of its tokens.
    pub issuer: String,
    /// `aud` that its tokens for this site have.
    pub audience: String,
    /// Its public keys, as a JSON Web Key Set.
    #[serde(default = "no_keys", deserialize_with = "keys::stated")]
    pub keys: JwkSet,
    /// Where it keeps them, if it does; whoever reads the directory fetches them.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub keys_url: String,
    /// Claim with the roles: a list, or words in a text. Within an object its path has dots:
    /// `realm_access.roles`.
    #[serde(default = "roles")]
    pub roles_claim: String,
    /// Claim with the facilities.
    #[serde(default = "facilities")]
    pub facilities_claim: String,
    /// Claim with the key of a patient's record: the user's own for the role `patient`, and the one
    /// that `patient/` scopes reach.
    #[serde(default = "patient")]
    pub patient_claim: String,
    /// Claim with the FHIR resource that describes the user, such as `Practitioner/17`.
    #[serde(default = "fhir_user")]
    pub fhir_user_claim: String,
    /// The organisation that all its people belong to; empty: that of the site itself. No claim
    /// says it, because people may be able to change what theirs say.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub tenant: String,
    /// How its users sign in to the console and authorise apps, if they do.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub login: Option<ProviderLogin>,
}

fn patient() -> String {
    "patient".to_owned()
}

fn fhir_user() -> String {
    "fhirUser".to_owned()
}

pub(crate) const fn no_keys() -> JwkSet {
    JwkSet { keys: Vec::new() }
}

fn roles() -> String {
    "roles".to_owned()
}

fn facilities() -> String {
    "facilities".to_owned()
}

/// What a patient is told of somebody outside who was given their data (45 CFR 164.528).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Recipient {
    /// Its name in the audit log; the issuer of a provider stands for all its people.
    pub principal: String,
    /// The name of the person or the organisation.
    pub name: String,
    /// Its postal address.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub address: String,
}

/// The whole file.
#[derive(Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Directory {
    /// Roles of the site's own policies, beside those that come with the program.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub roles: Vec<String>,
    /// People with accounts here.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub account: Vec<Account>,
    /// Systems that sign.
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
    /// Recipients of data outside, with their addresses.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub recipient: Vec<Recipient>,
}

impl std::fmt::Debug for Directory {
    /// Hashes and secrets are nobody's business.
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("Directory(..)")
    }
}

impl Directory {
    /// Checks what can be wrong with a file: names that are there twice, hashes that are none.
    ///
    /// # Errors
    /// In words for whoever keeps the file.
    pub fn check(&self) -> Result<(), String> {
        let accounts = self.account.iter().map(|account| account.name.as_str());
        let certificates = self.certificate.iter().map(|one| one.name.as_str());
        let names = accounts.chain(self.client.iter().map(|one| one.id.as_str()));
        let mut names: Vec<&str> = names.chain(certificates).collect();
        names.sort_unstable();
        // One name is one identity in the audit log.
        if let Some(pair) = names.windows(2).find(|pair| pair[0] == pair[1]) {
            return Err(format!("{} is there twice", pair[0]));
        }
        for account in &self.account {
            let hash = PasswordHash::new(&account.password);
            let is_argon2id = hash.is_ok_and(|hash| hash.algorithm.as_str() == "argon2id");
            if !is_argon2id || codes(&account.codes).is_none() {
                return Err(format!(
                    "{} has no Argon2id hash or no secret for codes",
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

    /// What the file lets a principal claim. Who comes from an identity provider is not in it.
    #[must_use]
    pub fn rights_of(&self, principal: &str) -> Option<&Rights> {
        self.all_rights().find_map(|(name, rights)| (name == principal).then_some(rights))
    }

    /// Who stands behind a principal that was given data.
    #[must_use]
    pub fn recipient(&self, principal: &str) -> Option<&Recipient> {
        let issuer = principal.rsplit_once('#').map(|(issuer, _)| issuer);
        let is_meant =
            |one: &&Recipient| one.principal == principal || Some(one.principal.as_str()) == issuer;
        self.recipient.iter().find(is_meant)
    }

    /// The name of the organisation of a principal, also of one who comes from a provider.
    pub(crate) fn tenant_of(&self, principal: &str) -> Option<&str> {
        let known = self.rights_of(principal).map(|rights| rights.tenant.as_str());
        known.or_else(|| self.provider_of(principal).map(|provider| provider.tenant.as_str()))
    }

    /// The provider of a user who is named `ISSUER#sub`.
    pub(crate) fn provider_of(&self, principal: &str) -> Option<&Provider> {
        self.provider.iter().find(|provider| {
            let subject =
                principal.strip_prefix(&provider.issuer).and_then(|s| s.strip_prefix('#'));
            subject.is_some_and(|subject| !subject.is_empty())
        })
    }

    /// Whether password and one-time code are those of an account. Takes some 20 ms of processor
    /// time, also for a name that does not exist: the time must not tell which names do.
    ///
    /// # Errors
    /// [`Refusal::Login`], which does not say what was wrong.
    pub fn log_in(
        &self,
        name: &str,
        (password, code): (&str, &str),
        now_unix_seconds: u64,
    ) -> Result<&Account, Refusal> {
        let account = self.account.iter().find(|account| account.name == name);
        let hash = account.map_or(NOBODY, |account| account.password.as_str());
        let hash = PasswordHash::new(hash).map_err(|_| Refusal::Login)?;
        let is_bounded = password.len() <= PASSWORD_BYTES_MAX;
        let is_right = is_bounded && hasher().verify_password(password.as_bytes(), &hash).is_ok();
        let account = account.filter(|_| is_right).ok_or(Refusal::Login)?;
        let codes = codes(&account.codes).ok_or(Refusal::Login)?;
        if codes.check(code, now_unix_seconds) { Ok(account) } else { Err(Refusal::Login) }
    }
}

/// A hash that nobody knows a password for, as expensive to check as a real one.
const NOBODY: &str = "$argon2id$v=19$m=19456,t=2,p=1$bWVkdWxsYS1ub2JvZHk$\
                      K0oxnDP9cyG9qZcbhPuPXAxUK4sWYEcAfbIPCXpWJb4";

fn hasher() -> Argon2<'static> {
    let params = Params::new(HASH_MEMORY_KIB, HASH_PASSES, HASH_LANES, None).unwrap_or_default();
    Argon2::new(Algorithm::Argon2id, Version::V0x13, params)
}

fn codes(secret: &str) -> Option<TOTP> {
    let secret = Secret::Encoded(secret.to_owned()).to_bytes().ok()?;
    // One step either way, for clocks that differ.
    TOTP::new(Digest::SHA1, CODE_DIGITS, 1, CODE_SECONDS, secret).ok()
}

impl Account {
    /// A new account with a secret for one-time codes of its own.
    ///
    /// # Errors
    /// In words, when the password is too short or too long.
    pub fn new(
        name: String,
        password: &str,
        rights: Rights,
        rng: &dyn Rng,
    ) -> Result<Self, String> {
        let length = password.chars().count();
        if length < PASSWORD_CHARACTERS_MIN || password.len() > PASSWORD_BYTES_MAX {
            return Err(format!("a password has at least {PASSWORD_CHARACTERS_MIN} characters"));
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

    /// The user's rights; `home` is the tenant of the site itself.
    #[must_use]
    pub fn grant(&self, home: &TenantId) -> Grant {
        let is_used = self.rights.is_patient() || self.rights.scopes.is_some();
        let patient = if is_used { self.own_record().to_owned() } else { String::new() };
        Grant { patient, practitioner: self.practitioner.clone(), ..self.rights.grant(home) }
    }

    /// The key of the user's own record, which the account or its rights name; may be empty.
    pub(crate) fn own_record(&self) -> &str {
        record_key(if self.record.is_empty() { &self.rights.record } else { &self.record })
    }

    pub(crate) fn fhir_user(&self) -> Option<String> {
        (!self.practitioner.is_empty()).then(|| format!("Practitioner/{}", self.practitioner))
    }

    /// The same with a fresh secret for one-time codes.
    #[must_use]
    pub fn with_new_codes(self, rng: &dyn Rng) -> Self {
        let mut secret = [0; CODE_SECRET_BYTES];
        rng.fill(&mut secret);
        Self { codes: Secret::Raw(secret.to_vec()).to_encoded().to_string(), ..self }
    }

    /// The code of an instant, for whoever sets up a second factor by hand, and for tests.
    #[must_use]
    pub fn code_at(&self, unix_seconds: u64) -> Option<String> {
        codes(&self.codes).map(|codes| codes.generate(unix_seconds))
    }
}
