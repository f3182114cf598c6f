//! Authentication: turns the credentials of a request into an identity, and issues tokens for
//! credentials that are expensive to check. Sessions end when they are idle too long, too old, or
//! revoked.

mod apps;
mod people;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError, RwLock};

use actors_core::{Authority, Grant};
use node_env::{Clock, Rng};
use people::DirectoryLayers;
use schema_types::ids::{PrincipalId, TenantId};

use crate::directory::Directory;
use crate::openid::ProviderClient;
use crate::refusal::Refusal;
use crate::scope::bound;
use crate::site_names::SiteNames;
use crate::tls::ServerFiles;
use crate::token::{self, ASSERTION_SECONDS_MAX, LEEWAY_SECONDS, SessionClaims};

pub use apps::{AppContext, Delegation, PATIENT_PURPOSE};

/// A session that is not renewed ends after so many seconds (164.312(a)(2)(iii)).
pub const IDLE_SECONDS_MAX: u64 = 900;
/// Every session ends after so many seconds.
pub const SESSION_SECONDS_MAX: u64 = 12 * 3_600;
/// A system's token ends after so many seconds, as SMART wants it: systems ask again by themselves.
pub const SYSTEM_SECONDS_MAX: u64 = 300;
/// A broken glass is whole again after so many seconds.
pub const EMERGENCY_SECONDS_MAX: u64 = 3_600;
/// Wrong passwords for a name after which it waits, and how long.
const FAILURES_MAX: u32 = 5;
const LOCKED_SECONDS: u64 = 60;
/// Names with wrong passwords and used assertions that are remembered (LIM-1).
const REMEMBERED_MAX: usize = 65_536;
/// Bytes of the names of what was ended: they are one row of the store, which has room for 100 kB
/// in FoundationDB (LIM-1).
const ENDED_BYTES_MAX: usize = 90_000;
/// Bytes of such a row beside each name.
const ENDED_ENTRY_BYTES: usize = 16;

/// Who asks, and what is known of them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Identity {
    /// The one name that the audit log has for them.
    pub principal: PrincipalId,
    /// What policies are told.
    pub grant: Arc<Grant>,
    /// The session, for those that can be ended; the name otherwise.
    pub session: String,
    /// When they proved it, seconds since 1970; 0 where the proof does not say so.
    pub issued_at: u64,
    /// When the proof is worth nothing any more, seconds since 1970.
    pub expires_at: u64,
    /// Until when it can be renewed, seconds since 1970; as `expires_at` for what cannot.
    pub ends_at: u64,
    /// The FHIR resource that describes the user, such as `Practitioner/17`, if one is known.
    pub fhir_user: Option<String>,
    /// The SMART app that acts for the user, if one does.
    pub app: Option<Arc<AppContext>>,
}

impl Identity {
    fn new(
        (principal, grant): (PrincipalId, Arc<Grant>),
        session: String,
        (issued_at, expires_at, ends_at): (u64, u64, u64),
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

    /// On whose authority their commands are given.
    #[must_use]
    pub fn authority(&self) -> Authority {
        Authority::Granted(Arc::clone(&self.grant))
    }
}

/// A token for an authenticated principal.
#[derive(Clone, PartialEq, Eq)]
pub struct IssuedToken {
    /// To be sent as `Authorization: Bearer`.
    pub token: String,
    /// Seconds until it must be renewed.
    pub expires_in: u64,
    /// Whose it is.
    pub identity: Identity,
}

impl std::fmt::Debug for IssuedToken {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("Issued(..)")
    }
}

/// What the nodes of a site share.
#[derive(Clone)]
pub struct Site {
    /// Signs sessions.
    pub session_key: [u8; 32],
    /// What signing clients name as the audience of their assertions: the address at which they
    /// ask.
    pub token_address: String,
    /// The organisation of everybody of whom no other is said.
    pub tenant: TenantId,
}

/// Tells identities apart.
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
    /// Wrong passwords by name, and when the last one came.
    failures: BTreeMap<String, (u32, u64)>,
    /// Assertions that were used, with the end of their lives.
    used: BTreeMap<(String, String), u64>,
    /// Principals whose sessions were ended, and single sessions, with the time.
    revoked: BTreeMap<String, u64>,
    /// Organisations that are not served.
    suspended: BTreeSet<TenantId>,
}

impl Security {
    /// Knows those in a directory.
    ///
    /// # Errors
    /// In words, when something is wrong with the directory.
    pub fn new(
        directory: Directory,
        site: Site,
        (clock, rng): (Arc<dyn Clock>, Arc<dyn Rng>),
    ) -> Result<Self, String> {
        directory.check()?;
        let directory = RwLock::new(DirectoryLayers::new(directory));
        let (known, provider_client) = (SiteNames::default(), OnceLock::new());
        Ok(Self { directory, site, clock, rng, memory: Mutex::default(), known, provider_client })
    }

    /// Roles that policies speak of from now on: a token that has none but others is refused.
    pub fn know_roles(&self, roles: BTreeSet<String>) {
        self.known.set_roles(roles);
    }

    /// The roles that policies speak of; empty: nobody said it.
    #[must_use]
    pub fn known_roles(&self) -> BTreeSet<String> {
        self.known.roles()
    }

    /// The server shows this certificate from now on.
    pub fn know_certificate(&self, files: &ServerFiles) {
        self.known.set_certificate(files);
    }

    /// Whether a host is this server: what somebody addressed to it is for no other.
    #[must_use]
    pub fn is_called(&self, host: &str) -> bool {
        self.known.is_called(host)
    }

    fn memory(&self) -> MutexGuard<'_, LoginMemory> {
        self.memory.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn now(&self) -> u64 {
        u64::try_from(self.clock.wall_unix_micros() / 1_000_000).unwrap_or(0)
    }

    /// Who sent a bearer token. Tokens of SMART apps are rejected.
    ///
    /// # Errors
    /// [`Refusal`].
    pub fn of_token(&self, token: &str) -> Result<Identity, Refusal> {
        let identity = self.of_any_token(token)?;
        if identity.app.is_some() { Err(Refusal::Token) } else { Ok(identity) }
    }

    /// The same for the interfaces that SMART apps may use.
    ///
    /// # Errors
    /// [`Refusal`].
    pub fn of_any_token(&self, token: &str) -> Result<Identity, Refusal> {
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
            self.of_provider(token, now)?
        };
        self.check_living(&identity)?;
        Ok(identity)
    }

    fn of_provider(&self, token: &str, now: u64) -> Result<Identity, Refusal> {
        let mut refusal = Refusal::Token;
        for provider in &self.directory().provider {
            match provider.read(token, now) {
                Ok(read) => {
                    let grant = Arc::new(provider.grant(&read.claims, &self.site.tenant));
                    if self.known.is_strange(&grant.roles) {
                        return Err(Refusal::Roles);
                    }
                    // The same subject of two providers is two people.
                    let name = format!("{}#{}", provider.issuer, read.subject);
                    let (issued_at, expires_at) = read.lifetime(now)?;
                    let session = read.token_id.unwrap_or_else(|| name.clone());
                    let principal = PrincipalId::new(name);
                    let times = (issued_at, expires_at, expires_at);
                    let identity = Identity::new((principal, grant), session, times);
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

    /// Accounts and systems that were taken out of the directory are nobody from then on.
    fn is_known(&self, name: &str) -> bool {
        let directory = self.directory();
        directory.account.iter().any(|account| account.name == name)
            || directory.client.iter().any(|client| client.id == name)
            || directory.certificate.iter().any(|holder| holder.name == name)
            || name.contains('#')
    }

    /// Who showed a certificate with this name.
    ///
    /// # Errors
    /// [`Refusal::Missing`] for a name that is not in the directory.
    pub fn of_certificate(&self, name: &str) -> Result<Identity, Refusal> {
        let directory = self.directory();
        let holder = directory.certificate.iter().find(|one| one.name == name);
        let holder = holder.ok_or(Refusal::Missing)?;
        let grant = Arc::new(holder.rights.system_grant(&self.site.tenant));
        let times = (0, u64::MAX, u64::MAX);
        let identity = Identity::new((PrincipalId::new(name), grant), name.to_owned(), times);
        self.check_living(&identity)?;
        Ok(identity)
    }

    /// Whether an identity is still valid, for open streams.
    ///
    /// # Errors
    /// [`Refusal::Expired`] or [`Refusal::Revoked`].
    pub fn check_living(&self, identity: &Identity) -> Result<(), Refusal> {
        if self.now() >= identity.expires_at {
            return Err(Refusal::Expired);
        }
        if self.is_locked_provider_user(identity.principal.as_str()) {
            return Err(Refusal::Revoked);
        }
        let memory = self.memory();
        // Whoever signs in again may come back; clocks of nodes differ.
        let ended_at = memory.revoked.get(identity.principal.as_str());
        let is_ended =
            ended_at.is_some_and(|at| identity.issued_at <= at.saturating_add(LEEWAY_SECONDS));
        // Without a session of its own an identity has its name there, which was judged by time.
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

    /// Serves nobody of these organisations from now on, and everybody of all others.
    pub fn suspend(&self, tenants: BTreeSet<TenantId>) {
        self.memory().suspended = tenants;
    }

    /// A session for a person with a password and a one-time code. Expensive by design: not for a
    /// thread that answers others.
    ///
    /// # Errors
    /// [`Refusal::Login`], also while a name waits after wrong passwords.
    pub fn log_in(&self, name: &str, password: &str, code: &str) -> Result<IssuedToken, Refusal> {
        let account = self.check_proof(name, password, code)?;
        let user = (account.grant(&self.site.tenant), account.fhir_user());
        self.issue_to_user(&account.name, user, self.now())
    }

    fn has_to_wait(&self, name: &str, now: u64) -> bool {
        let failed = self.memory().failures.get(name).copied();
        failed.is_some_and(|(count, last)| {
            count >= FAILURES_MAX && now < last.saturating_add(LOCKED_SECONDS)
        })
    }

    fn note_failure(&self, name: &str, now: u64) {
        let mut memory = self.memory();
        if memory.failures.len() >= REMEMBERED_MAX {
            memory.failures.retain(|_, (_, last)| now < last.saturating_add(LOCKED_SECONDS));
        }
        let (count, last) = memory.failures.entry(name.to_owned()).or_default();
        let is_old = now >= last.saturating_add(LOCKED_SECONDS);
        (*count, *last) = (if is_old { 1 } else { *count + 1 }, now);
    }

    /// Takes something that counts once.
    fn use_once(&self, what: (String, String), until: u64) -> Result<(), Refusal> {
        let now = self.now();
        let mut memory = self.memory();
        memory.used.retain(|_, end| now < *end);
        // Full of what still counts: better to refuse than to let one count twice.
        if memory.used.len() >= REMEMBERED_MAX || memory.used.insert(what, until).is_some() {
            return Err(Refusal::Token);
        }
        Ok(())
    }

    /// A token for a system that signs (`private_key_jwt`), bound by the scopes that it asks for;
    /// without any it has those of its registration.
    ///
    /// # Errors
    /// [`Refusal`]; an assertion counts once.
    pub fn of_assertion(&self, assertion: &str, scopes: &str) -> Result<IssuedToken, Refusal> {
        self.of_assertion_to(assertion, scopes, None)
    }

    /// The same for an assertion that may be addressed to the URL at which the client asks, as
    /// SMART wants it; `None` when that is not known to be this server's.
    ///
    /// # Errors
    /// As [`Security::of_assertion`].
    pub fn of_assertion_to(
        &self,
        assertion: &str,
        scopes: &str,
        url: Option<&str>,
    ) -> Result<IssuedToken, Refusal> {
        let now = self.now();
        let id = token::claimed_client(assertion)?;
        let directory = self.directory();
        let client = directory.client.iter().find(|client| client.id == id);
        let client = client.ok_or(Refusal::Token)?;
        let audiences: Vec<&str> = url.into_iter().chain([&*self.site.token_address]).collect();
        let read = client.read(assertion, &audiences, now)?;
        let token_id = read.token_id.ok_or(Refusal::Token)?;
        self.use_once((id.clone(), token_id), now + 2 * ASSERTION_SECONDS_MAX)?;
        let grant = bound(client.rights.system_grant(&self.site.tenant), scopes);
        self.issue(&id, grant, (now, SYSTEM_SECONDS_MAX))
    }

    /// A token for a system that showed a certificate with this name (`tls_client_auth`, RFC 8705
    /// section 2), for where only tokens count; bound by scopes as in [`Security::of_assertion`].
    ///
    /// # Errors
    /// As [`Security::of_certificate`].
    pub fn token_of_certificate(&self, name: &str, scopes: &str) -> Result<IssuedToken, Refusal> {
        let identity = self.of_certificate(name)?;
        let grant = bound((*identity.grant).clone(), scopes);
        self.issue(name, grant, (self.now(), SYSTEM_SECONDS_MAX))
    }

    fn issue(
        &self,
        name: &str,
        grant: Grant,
        (now, seconds_max): (u64, u64),
    ) -> Result<IssuedToken, Refusal> {
        self.sign(self.new_session(name, grant, (now, seconds_max)), now)
    }

    fn new_session(&self, name: &str, grant: Grant, times: (u64, u64)) -> SessionClaims {
        let (now, seconds_max) = times;
        let sid = format!("{:016x}{:016x}", self.rng.next_u64(), self.rng.next_u64());
        let end = now + seconds_max;
        let exp = end.min(now + IDLE_SECONDS_MAX);
        SessionClaims::new(name.to_owned(), sid, grant, [now, exp, end])
    }

    fn sign(&self, session: SessionClaims, now: u64) -> Result<IssuedToken, Refusal> {
        let token = session.sign(&self.site.session_key)?;
        let expires_in = session.exp.saturating_sub(now);
        let identity = identity_of(session);
        self.check_living(&identity)?;
        Ok(IssuedToken { token, expires_in, identity })
    }

    /// A fresh token for a session that goes on.
    ///
    /// # Errors
    /// [`Refusal`]; after [`SESSION_SECONDS_MAX`] there is no further one.
    pub fn renew(&self, token: &str) -> Result<IssuedToken, Refusal> {
        let now = self.now();
        self.of_token(token)?;
        let mut session = SessionClaims::read(token, &self.site.session_key, now)?;
        session.exp = session.end.min(now + IDLE_SECONDS_MAX);
        self.sign(session, now)
    }

    /// Breaks the glass: a session in which policies may allow more, for an hour at most. Who does
    /// it has to give a reason, which is the caller's to record and to have reviewed.
    ///
    /// # Errors
    /// [`Refusal`].
    pub fn break_glass(&self, token: &str) -> Result<IssuedToken, Refusal> {
        let now = self.now();
        let identity = self.of_token(token)?;
        let grant = Grant { is_emergency: true, ..(*identity.grant).clone() };
        self.issue(identity.principal.as_str(), grant, (now, EMERGENCY_SECONDS_MAX))
    }

    /// Ends a session or all sessions of a principal, here; whoever has a certificate is out until
    /// he leaves the directory. `false` when there is no room to remember it.
    #[must_use]
    pub fn revoke(&self, name: &str) -> bool {
        self.note_revoked(name, self.now())
    }

    /// Ends what another node ended at a time, seconds since 1970. `false` as in
    /// [`Security::revoke`].
    #[must_use]
    pub fn note_revoked(&self, name: &str, at: u64) -> bool {
        let (now, directory) = (self.now(), self.directory());
        let mut memory = self.memory();
        // Of what was ended longer ago than any session lasts nothing is left to keep out.
        memory.revoked.retain(|name, at| {
            now <= at.saturating_add(SESSION_SECONDS_MAX + 2 * LEEWAY_SECONDS)
                || directory.certificate.iter().any(|holder| holder.name == *name)
        });
        memory.forget_left(now);
        let bytes = |name: &str| name.len() + ENDED_ENTRY_BYTES;
        let held: usize = memory.revoked.keys().map(|name| bytes(name)).sum();
        if !memory.revoked.contains_key(name) && held + bytes(name) > ENDED_BYTES_MAX {
            return false;
        }
        let ended = memory.revoked.entry(name.to_owned()).or_default();
        *ended = at.max(*ended);
        true
    }

    /// All that was ended and when, for other nodes.
    #[must_use]
    pub fn revoked(&self) -> BTreeMap<String, u64> {
        self.memory().revoked.clone()
    }
}

fn identity_of(session: SessionClaims) -> Identity {
    let SessionClaims { sub, sid, iat, exp, end, grant, fhir_user, app, .. } = session;
    let identity = Identity::new((PrincipalId::new(sub), Arc::new(grant)), sid, (iat, exp, end));
    Identity { fhir_user, app: app.map(Arc::new), ..identity }
}

#[cfg(test)]
#[path = "security_test.rs"]
mod tests;
