//! Merges the identity directory file with the accounts and locks that administrators store at run
//! time, and supports users' changes to their own accounts. Does not authorise requests.

use std::collections::BTreeMap;
use std::sync::{Arc, PoisonError, RwLockReadGuard};

use actors_core::Grant;

use super::{Identity, LoginMemory, Security};
use crate::defaults::tenant_or;
use crate::directory::{Account, Directory, PATIENT_ROLE, Recipient, Rights};
use crate::lifetimes::IDLE_SECONDS_MAX;
use crate::refusal::Refusal;
use crate::scope;
use crate::stored_entries::{KnownPrincipal, StoredEntries};
use crate::token::LEEWAY_SECONDS;

/// The prefix of revocation entries for sessions that their owners logged out of. No principal's
/// name can start with it.
pub(super) const LOGOUT_PREFIX: &str = "\u{0}left ";

/// The directory file, the stored entries and the merged result.
pub(super) struct DirectoryLayers {
    file: Directory,
    kept: StoredEntries,
    all: Arc<Directory>,
}

impl DirectoryLayers {
    pub(super) fn new(file: Directory) -> Self {
        let all = Arc::new(file.clone());
        Self { file, kept: StoredEntries::new(), all }
    }

    fn set(&mut self, file: Directory, kept: StoredEntries) {
        self.all = Arc::new(file.with(&kept));
        (self.file, self.kept) = (file, kept);
    }
}

impl Security {
    fn layers(&self) -> RwLockReadGuard<'_, DirectoryLayers> {
        self.directory.read().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn directory(&self) -> Arc<Directory> {
        Arc::clone(&self.layers().all)
    }

    /// Replaces the content of the directory file.
    ///
    /// # Errors
    /// Fails in the same cases as [`Security::new`]. The previous directory then remains in use.
    pub fn replace(&self, directory: Directory) -> Result<(), String> {
        directory.check()?;
        let mut layers = self.directory.write().unwrap_or_else(PoisonError::into_inner);
        let kept = std::mem::take(&mut layers.kept);
        layers.set(directory, kept);
        Ok(())
    }

    /// Replaces the stored entries that supplement the directory file.
    pub fn set_stored_entries(&self, kept: StoredEntries) {
        let mut layers = self.directory.write().unwrap_or_else(PoisonError::into_inner);
        let file = std::mem::take(&mut layers.file);
        layers.set(file, kept);
    }

    /// Returns all known principals, including locked ones, without their secrets.
    #[must_use]
    pub fn list_principals(&self) -> Vec<KnownPrincipal> {
        let layers = self.layers();
        layers.file.list_principals(&layers.kept)
    }

    /// Returns the user named `ISSUER#sub` of a configured identity provider. The site has no list
    /// of such users, so any subject is accepted.
    #[must_use]
    pub fn provider_user(&self, name: &str) -> Option<KnownPrincipal> {
        let layers = self.layers();
        layers.file.provider_user(name, &layers.kept)
    }

    /// Returns whether `name` is a locked user of an identity provider. Other principals need no
    /// such check, because they are absent from the directory while locked.
    pub(super) fn is_locked_provider_user(&self, name: &str) -> bool {
        name.contains('#') && self.layers().kept.get(name).is_some_and(|entry| entry.locked)
    }

    /// Updates a grant that was issued earlier to the principal's current rights in the directory.
    /// Returns `None` if the principal is locked or unknown. Grants of provider users are
    /// unchanged, because only the provider knows their current roles.
    #[must_use]
    pub fn current_grant(&self, name: &str, earlier: &Grant) -> Option<Grant> {
        let (directory, home) = (self.directory(), &self.site.tenant);
        let Some(rights) = directory.rights_of(name) else {
            let is_user = directory.provider_of(name).is_some();
            return (is_user && !self.is_locked_provider_user(name)).then(|| earlier.clone());
        };
        let account = directory.account.iter().find(|account| account.name == name);
        let present = account.map_or_else(|| rights.system_grant(home), |one| one.grant(home));
        let (roles, facilities) = (present.roles.clone(), present.facilities.clone());
        let mut grant = Grant { roles, facilities, ..earlier.clone() };
        if present.scopes.is_some() {
            let requested = earlier.scopes.as_ref().map(|scopes| scopes.join(" "));
            grant.patient.clone_from(&present.patient);
            grant.scopes = match requested.as_deref() {
                Some("") => Some(Vec::new()),
                requested => scope::restrict_grant(present, requested.unwrap_or_default()).scopes,
            };
        }
        Some(grant)
    }

    /// Returns the account of a principal, unless it is locked.
    #[must_use]
    pub fn account(&self, name: &str) -> Option<Account> {
        self.directory().account.iter().find(|account| account.name == name).cloned()
    }

    /// Creates an account with a new second factor. The caller is responsible for authorising
    /// `rights`.
    ///
    /// # Errors
    /// Fails in the same cases as [`Account::new`].
    pub fn new_account(
        &self,
        name: &str,
        password: &str,
        rights: Rights,
    ) -> Result<Account, String> {
        Account::new(name.to_owned(), password, rights, &*self.rng)
    }

    /// Returns the account with a new second factor.
    #[must_use]
    pub fn with_new_totp_secret(&self, account: Account) -> Account {
        account.with_new_totp_secret(&*self.rng)
    }

    /// Logs out of a session by adding a revocation entry. The entry is removed once the session's
    /// tokens have expired.
    pub fn leave(&self, identity: &Identity) {
        // Ignore a failure: if the revocation list is full, the session ends by its idle timeout.
        let _ = self.revoke(&format!("{LOGOUT_PREFIX}{}", identity.session));
    }

    /// Returns whether `who` may revoke the sessions of `name`. Administrators of the site's own
    /// organisation may revoke any. Others may revoke only those of their own organisation.
    #[must_use]
    pub fn may_revoke_sessions(&self, who: &Identity, name: &str) -> bool {
        let (own, home) = (&who.grant.tenant, &self.site.tenant);
        let directory = self.directory();
        let tenant = directory.tenant_of(name).map(|tenant| tenant_or(tenant, home));
        own == home || tenant.as_ref() == Some(own)
    }

    /// Returns the patient record keys of staff with local accounts, each with the account name.
    #[must_use]
    pub fn records_of_staff(&self) -> BTreeMap<String, String> {
        let directory = self.directory();
        let patients = directory.account.iter().filter(|account| {
            !account.own_record().is_empty() && account.rights.roles != [PATIENT_ROLE]
        });
        patients.map(|account| (account.own_record().to_owned(), account.name.clone())).collect()
    }

    /// Returns the directory's recipient entry for a principal that received data.
    #[must_use]
    pub fn recipient(&self, principal: &str) -> Option<Recipient> {
        self.directory().recipient(principal).cloned()
    }
}

impl LoginMemory {
    /// Returns whether the user has logged out of a session.
    pub(super) fn has_left(&self, session: &str) -> bool {
        self.revoked.contains_key(&format!("{LOGOUT_PREFIX}{session}"))
    }

    /// Removes logout entries that are so old that all tokens of their sessions have expired.
    pub(super) fn prune_logouts(&mut self, now: u64) {
        let until = |at: u64| at.saturating_add(IDLE_SECONDS_MAX + 2 * LEEWAY_SECONDS);
        self.revoked.retain(|name, at| !name.starts_with(LOGOUT_PREFIX) || now <= until(*at));
    }
}

impl Security {
    /// Verifies a user's password and one-time code, for changes that only that user may make.
    ///
    /// # Errors
    /// Returns [`Refusal::Login`] for any failure.
    pub fn verify_credentials(
        &self,
        name: &str,
        password: &str,
        code: &str,
    ) -> Result<Account, Refusal> {
        let now = self.now();
        let has_to_wait = self.is_locked_out(name, now);
        let directory = self.directory();
        // Verify the password even during a lockout, so that the response time is the same.
        let account = directory.log_in(name, password, code, now);
        if has_to_wait {
            return Err(Refusal::Login);
        }
        let account = account.inspect_err(|_| self.record_failed_login(name, now))?;
        // A code may be used only once (RFC 6238 section 5.2).
        let used = self.use_once((format!("code:{name}"), code.to_owned()), now + 90);
        used.map_err(|_| Refusal::Login)?;
        self.memory().failures.remove(name);
        Ok(account.clone())
    }
}
