//! Authentication: turns the credentials of a request into an identity, and issues tokens for
//! credentials that are expensive to check. Sessions end when they are idle too long, too old, or
//! revoked.

mod accounts;
mod apps;
pub(crate) mod system_tokens;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError, RwLock};

use accounts::DirectoryLayers;
use actors_core::{Authority, Grant};
use schema_env::{Clock, Rng};
use schema_types::ids::{PrincipalId, TenantId};

use crate::directory::Directory;
use crate::lifetimes::{EMERGENCY_SECONDS_MAX, IDLE_SECONDS_MAX, SESSION_SECONDS_MAX};
use crate::openid::ProviderClient;
use crate::refusal::Refusal;
use crate::site_names::SiteNames;
use crate::tls::ServerFiles;
use crate::token::{self, LEEWAY_SECONDS, SessionClaims};

pub use crate::token::AppContext;
pub use apps::{Delegation, PATIENT_PURPOSE};

/// The number of failed logins after which a name is locked out for `LOCKED_SECONDS`.
const FAILURES_MAX: u32 = 5;
const LOCKED_SECONDS: u64 = 60;
/// The maximum number of tracked names with failed logins, and of tracked used assertions (LIM-1).
const REMEMBERED_MAX: usize = 65_536;
/// The maximum size of the revocation list, in bytes. It is stored in one row, which FoundationDB
/// limits to 100 kB (LIM-1).
const REVOKED_BYTES_MAX: usize = 90_000;
/// The overhead of each entry in the revocation list, in bytes.
const REVOKED_ENTRY_BYTES: usize = 16;

/// An authenticated caller.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Identity {
    /// The caller's unique name in the audit log.
    pub principal: PrincipalId,
    /// The rights that policies evaluate.
    pub grant: Arc<Grant>,
    /// The session id, or the principal's name if there is no revocable session.
    pub session: String,
    /// The time of authentication, in seconds since the Unix epoch. 0 if the credential does not
    /// specify it.
    pub issued_at: u64,
    /// The time at which the credential expires, in seconds since the Unix epoch.
    pub expires_at: u64,
    /// The time until which the credential can be renewed, in seconds since the Unix epoch. Equal
    /// to `expires_at` if it is not renewable.
    pub ends_at: u64,
    /// The FHIR resource that describes the user, such as `Practitioner/17`, if one is known.
    pub fhir_user: Option<String>,
    /// The SMART app that acts for the user, if any.
    pub app: Option<Arc<AppContext>>,
}

impl Identity {
    fn new(
        principal: PrincipalId,
        grant: Arc<Grant>,
        session: String,
        issued_at: u64,
        expires_at: u64,
        ends_at: u64,
    ) -> Self {
        Self {
            principal,
            grant,
            session,
            issued_at,
            expires_at,
            ends_at,
            fhir_user: None,
            app: None,
        }
    }

    /// Returns the caller's grant as the `Authority` against which actors authorise commands.
    #[must_use]
    pub fn authority(&self) -> Authority {
        Authority::Granted(Arc::clone(&self.grant))
    }
}

/// A token for an authenticated principal.
#[derive(Clone, PartialEq, Eq)]
pub struct IssuedToken {
    /// The token, to be sent as `Authorization: Bearer`.
    pub token: String,
    /// The number of seconds until the token must be renewed.
    pub expires_in: u64,
    /// The identity that the token represents.
    pub identity: Identity,
}

impl std::fmt::Debug for IssuedToken {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("Issued(..)")
    }
}

/// The settings shared by all nodes of a site.
#[derive(Clone)]
pub struct Site {
    /// The key that signs session tokens.
    pub session_key: [u8; 32],
    /// The address of the token endpoint, which clients use as the audience of their assertions.
    pub token_address: String,
    /// The default organisation of principals.
    pub tenant: TenantId,
}

/// Authenticates callers and issues tokens.
pub struct Security {
    directory: RwLock<DirectoryLayers>,
    site: Site,
    clock: Arc<dyn Clock>,
    rng: Arc<dyn Rng>,
    memory: Mutex<LoginMemory>,
    known: SiteNames,
    provider_client: OnceLock<Arc<dyn ProviderClient>>,
}

impl std::fmt::Debug for Security {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("Security(..)")
    }
}

#[derive(Default)]
struct LoginMemory {
    /// The number of failed logins and the time of the last one, by name.
    failures: BTreeMap<String, (u32, u64)>,
    /// Assertions that have been used, with their expiry times.
    used: BTreeMap<(String, String), u64>,
    /// Revoked principals and individual sessions, with their revocation times.
    revoked: BTreeMap<String, u64>,
    /// Suspended organisations.
    suspended: BTreeSet<TenantId>,
}

impl Security {
    /// Creates an authenticator for the principals in `directory`.
    ///
    /// # Errors
    /// Returns an error message if the directory is invalid.
    pub fn new(
        directory: Directory,
        site: Site,
        clock: Arc<dyn Clock>,
        rng: Arc<dyn Rng>,
    ) -> Result<Self, String> {
        directory.check()?;
        let directory = RwLock::new(DirectoryLayers::new(directory));
        let (known, provider_client) = (SiteNames::default(), OnceLock::new());
        Ok(Self { directory, site, clock, rng, memory: Mutex::default(), known, provider_client })
    }

    /// Sets the roles that policies mention. A provider's token is rejected if it has roles but
    /// none of these.
    pub fn set_known_roles(&self, roles: BTreeSet<String>) {
        self.known.set_roles(roles);
    }

    /// Returns the roles that policies mention. Empty if they have not been set.
    #[must_use]
    pub fn known_roles(&self) -> BTreeSet<String> {
        self.known.roles()
    }

    /// Sets the certificate that the server presents.
    pub fn set_server_certificate(&self, files: &ServerFiles) {
        self.known.set_certificate(files);
    }

    /// Returns whether `host` refers to this server, so that an assertion addressed to it cannot be
    /// meant for another.
    #[must_use]
    pub fn is_own_host(&self, host: &str) -> bool {
        self.known.is_own_host(host)
    }

    fn memory(&self) -> MutexGuard<'_, LoginMemory> {
        self.memory.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn now(&self) -> u64 {
        u64::try_from(self.clock.wall_unix_micros() / 1_000_000).unwrap_or(0)
    }

    /// Authenticates a bearer token. Tokens of SMART apps are rejected.
    ///
    /// # Errors
    /// Returns a [`Refusal`] if the token is not accepted.
    pub fn authenticate_token(&self, token: &str) -> Result<Identity, Refusal> {
        let identity = self.authenticate_any_token(token)?;
        if identity.app.is_some() { Err(Refusal::Token) } else { Ok(identity) }
    }

    /// Authenticates a bearer token, including those of SMART apps, for the interfaces that apps
    /// may use.
    ///
    /// # Errors
    /// Returns a [`Refusal`] if the token is not accepted.
    pub fn authenticate_any_token(&self, token: &str) -> Result<Identity, Refusal> {
        let now = self.now();
        let identity = if token::is_session(token)? {
            let session = SessionClaims::read(token, &self.site.session_key, now)?;
            let is_registered =
                |app: &AppContext| self.directory().app.iter().any(|one| one.id == app.client_id);
            if !self.is_known(&session.sub) || !session.app.as_ref().is_none_or(is_registered) {
                return Err(Refusal::Revoked);
            }
            identity_of(session)
        } else {
            self.verify_provider_token(token, now)?
        };
        self.check_still_valid(&identity)?;
        Ok(identity)
    }

    fn verify_provider_token(&self, token: &str, now: u64) -> Result<Identity, Refusal> {
        let mut refusal = Refusal::Token;
        for provider in &self.directory().provider {
            match provider.read(token, now) {
                Ok(read) => {
                    let grant = Arc::new(provider.grant(&read.claims, &self.site.tenant));
                    if self.known.has_only_unknown_roles(&grant.roles) {
                        return Err(Refusal::Roles);
                    }
                    // Prefix the issuer, because the same subject at two providers denotes two
                    // different users.
                    let name = format!("{}#{}", provider.issuer, read.subject);
                    let (issued_at, expires_at) = read.lifetime(now)?;
                    let session = read.token_id.unwrap_or_else(|| name.clone());
                    let principal = PrincipalId::new(name);
                    let identity =
                        Identity::new(principal, grant, session, issued_at, expires_at, expires_at);
                    return Ok(Identity {
                        fhir_user: provider.fhir_user(&read.claims),
                        ..identity
                    });
                }
                Err(Refusal::Expired) => refusal = Refusal::Expired,
                Err(_) => {}
            }
        }
        Err(refusal)
    }

    /// Returns whether a principal still exists. Accounts and systems that were removed from the
    /// directory no longer do.
    fn is_known(&self, name: &str) -> bool {
        let directory = self.directory();
        directory.account.iter().any(|account| account.name == name)
            || directory.client.iter().any(|client| client.id == name)
            || directory.certificate.iter().any(|holder| holder.name == name)
            || name.contains('#')
    }

    /// Authenticates the holder of a client certificate with this name.
    ///
    /// # Errors
    /// Returns `Refusal::Missing` if the name is not in the directory.
    pub fn authenticate_certificate(&self, name: &str) -> Result<Identity, Refusal> {
        let directory = self.directory();
        let holder = directory.certificate.iter().find(|one| one.name == name);
        let holder = holder.ok_or(Refusal::Missing)?;
        let grant = Arc::new(holder.rights.system_grant(&self.site.tenant));
        let identity =
            Identity::new(PrincipalId::new(name), grant, name.to_owned(), 0, u64::MAX, u64::MAX);
        self.check_still_valid(&identity)?;
        Ok(identity)
    }

    /// Checks that an identity is still valid. Used for open streams.
    ///
    /// # Errors
    /// Returns [`Refusal::Expired`] or [`Refusal::Revoked`] if the identity has expired or was
    /// revoked.
    pub fn check_still_valid(&self, identity: &Identity) -> Result<(), Refusal> {
        if self.now() >= identity.expires_at {
            return Err(Refusal::Expired);
        }
        if self.is_locked_provider_user(identity.principal.as_str()) {
            return Err(Refusal::Revoked);
        }
        let memory = self.memory();
        // A revocation applies only to logins up to its time; a later login is valid. The leeway
        // allows for clock skew between nodes.
        let ended_at = memory.revoked.get(identity.principal.as_str());
        let is_ended =
            ended_at.is_some_and(|at| identity.issued_at <= at.saturating_add(LEEWAY_SECONDS));
        // An identity without a session has its principal's name in `session`. Skip it, because
        // that name was checked against the revocation time above.
        let has_session = identity.session != identity.principal.as_str();
        let is_over = has_session
            && (memory.revoked.contains_key(&identity.session)
                || memory.has_left(&identity.session));
        let user_session = identity.app.as_ref().and_then(|app| app.user_session.as_ref());
        let has_user_left =
            user_session.is_some_and(|id| memory.revoked.contains_key(id) || memory.has_left(id));
        if is_ended || is_over || has_user_left {
            return Err(Refusal::Revoked);
        }
        if memory.suspended.contains(&identity.grant.tenant) {
            return Err(Refusal::Suspended);
        }
        Ok(())
    }

    /// Replaces the set of suspended organisations, whose principals are rejected.
    pub fn suspend(&self, tenants: BTreeSet<TenantId>) {
        self.memory().suspended = tenants;
    }

    /// Starts a session for a user with a password and a one-time code. This is deliberately
    /// expensive, so do not call it on a thread that serves requests.
    ///
    /// # Errors
    /// Returns [`Refusal::Login`] if the credentials are wrong or the name is locked out after
    /// failed logins.
    pub fn log_in(&self, name: &str, password: &str, code: &str) -> Result<IssuedToken, Refusal> {
        let account = self.verify_credentials(name, password, code)?;
        self.issue_to_user(
            &account.name,
            account.grant(&self.site.tenant),
            account.fhir_user(),
            self.now(),
        )
    }

    fn is_locked_out(&self, name: &str, now: u64) -> bool {
        let failed = self.memory().failures.get(name).copied();
        failed.is_some_and(|(count, last)| {
            count >= FAILURES_MAX && now < last.saturating_add(LOCKED_SECONDS)
        })
    }

    fn record_failed_login(&self, name: &str, now: u64) {
        let mut memory = self.memory();
        if memory.failures.len() >= REMEMBERED_MAX {
            memory.failures.retain(|_, (_, last)| now < last.saturating_add(LOCKED_SECONDS));
        }
        let (count, last) = memory.failures.entry(name.to_owned()).or_default();
        let is_old = now >= last.saturating_add(LOCKED_SECONDS);
        (*count, *last) = (if is_old { 1 } else { *count + 1 }, now);
    }

    /// Marks a single-use credential as used. Fails if it was used before.
    fn use_once(&self, what: (String, String), until: u64) -> Result<(), Refusal> {
        let now = self.now();
        let mut memory = self.memory();
        memory.used.retain(|_, end| now < *end);
        // If the table is full of unexpired entries, reject the credential rather than risk a
        // replay.
        if memory.used.len() >= REMEMBERED_MAX || memory.used.insert(what, until).is_some() {
            return Err(Refusal::Token);
        }
        Ok(())
    }

    fn issue(
        &self,
        name: &str,
        grant: Grant,
        now: u64,
        seconds_max: u64,
    ) -> Result<IssuedToken, Refusal> {
        self.sign(self.new_session(name, grant, now, seconds_max), now)
    }

    fn new_session(&self, name: &str, grant: Grant, now: u64, seconds_max: u64) -> SessionClaims {
        let sid = format!("{:016x}{:016x}", self.rng.next_u64(), self.rng.next_u64());
        let end = now + seconds_max;
        let exp = end.min(now + IDLE_SECONDS_MAX);
        SessionClaims::new(name.to_owned(), sid, grant, [now, exp, end])
    }

    fn sign(&self, session: SessionClaims, now: u64) -> Result<IssuedToken, Refusal> {
        let token = session.sign(&self.site.session_key)?;
        let expires_in = session.exp.saturating_sub(now);
        let identity = identity_of(session);
        self.check_still_valid(&identity)?;
        Ok(IssuedToken { token, expires_in, identity })
    }

    /// Issues a new token for an active session.
    ///
    /// # Errors
    /// Returns a [`Refusal`] if the token is not accepted. A session cannot be renewed beyond
    /// [`SESSION_SECONDS_MAX`].
    pub fn renew(&self, token: &str) -> Result<IssuedToken, Refusal> {
        let now = self.now();
        self.authenticate_token(token)?;
        let mut session = SessionClaims::read(token, &self.site.session_key, now)?;
        session.exp = session.end.min(now + IDLE_SECONDS_MAX);
        self.sign(session, now)
    }

    /// Starts a break-glass session, in which policies may allow more, for at most an hour. The
    /// user must give a reason. The calling code is responsible for recording it and having it
    /// reviewed.
    ///
    /// # Errors
    /// Returns a [`Refusal`] if the token is not accepted.
    pub fn break_glass(&self, token: &str) -> Result<IssuedToken, Refusal> {
        let now = self.now();
        let identity = self.authenticate_token(token)?;
        let grant = Grant { is_emergency: true, ..(*identity.grant).clone() };
        self.issue(identity.principal.as_str(), grant, now, EMERGENCY_SECONDS_MAX)
    }

    /// Revokes one session, or all sessions of a principal, on this node. A certificate holder
    /// remains revoked until it is removed from the directory. Returns `false` if the revocation
    /// list is full.
    #[must_use]
    pub fn revoke(&self, name: &str) -> bool {
        self.apply_revocation(name, self.now())
    }

    /// Applies a revocation that another node made at time `at`, in seconds since the Unix epoch.
    /// Returns `false` in the same case as [`Security::revoke`].
    #[must_use]
    pub fn apply_revocation(&self, name: &str, at: u64) -> bool {
        let (now, directory) = (self.now(), self.directory());
        let mut memory = self.memory();
        // Drop revocations older than the maximum session lifetime, since no affected session can
        // remain.
        memory.revoked.retain(|name, at| {
            now <= at.saturating_add(SESSION_SECONDS_MAX + 2 * LEEWAY_SECONDS)
                || directory.certificate.iter().any(|holder| holder.name == *name)
        });
        memory.prune_logouts(now);
        let bytes = |name: &str| name.len() + REVOKED_ENTRY_BYTES;
        let held: usize = memory.revoked.keys().map(|name| bytes(name)).sum();
        if !memory.revoked.contains_key(name) && held + bytes(name) > REVOKED_BYTES_MAX {
            return false;
        }
        let ended = memory.revoked.entry(name.to_owned()).or_default();
        *ended = at.max(*ended);
        true
    }

    /// Returns all revocations with their times, for sharing with other nodes.
    #[must_use]
    pub fn revoked(&self) -> BTreeMap<String, u64> {
        self.memory().revoked.clone()
    }
}

fn identity_of(session: SessionClaims) -> Identity {
    let SessionClaims { sub, sid, iat, exp, end, grant, fhir_user, app, .. } = session;
    let identity = Identity::new(PrincipalId::new(sub), Arc::new(grant), sid, iat, exp, end);
    Identity { fhir_user, app: app.map(Arc::new), ..identity }
}

#[cfg(test)]
#[path = "security_test.rs"]
mod tests;
