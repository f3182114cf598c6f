//! The directory file merged with the stored entries, and what people change about their own
//! account. Authorises no requests.

use std::collections::BTreeMap;
use std::sync::{Arc, PoisonError, RwLockReadGuard};

use actors_core::Grant;

use super::{IDLE_SECONDS_MAX, Identity, LoginMemory, Security};
use crate::directory::{Account, Directory, PATIENT_ROLE, Recipient, Rights, tenant_or};
use crate::refusal::Refusal;
use crate::scope;
use crate::stored_entries::{KnownPrincipal, StoredEntries};
use crate::token::LEEWAY_SECONDS;

/// How sessions are remembered that their owners ended; no principal has such a name.
pub(super) const LEFT: &str = "\u{0}left ";

/// The directory's file, what is kept beside it, and both together.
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

    /// Knows others from now on.
    ///
    /// # Errors
    /// As [`Security::new`]; nothing changes then.
    pub fn replace(&self, directory: Directory) -> Result<(), String> {
        directory.check()?;
        let mut layers = self.directory.write().unwrap_or_else(PoisonError::into_inner);
        let kept = std::mem::take(&mut layers.kept);
        layers.set(directory, kept);
        Ok(())
    }

    /// Takes over what is kept beside the directory's file.
    pub fn keep(&self, kept: StoredEntries) {
        let mut layers = self.directory.write().unwrap_or_else(PoisonError::into_inner);
        let file = std::mem::take(&mut layers.file);
        layers.set(file, kept);
    }

    /// Everybody who is known, without secrets, and with those who are locked out.
    #[must_use]
    pub fn everybody(&self) -> Vec<KnownPrincipal> {
        let layers = self.layers();
        layers.file.everybody(&layers.kept)
    }

    /// The user of a configured identity provider who is named `ISSUER#sub`. The site keeps no list
    /// of such users, so any subject is accepted.
    #[must_use]
    pub fn provider_user(&self, name: &str) -> Option<KnownPrincipal> {
        let layers = self.layers();
        layers.file.provider_user(name, &layers.kept)
    }

    /// Other principals are absent from the directory while they are locked.
    pub(super) fn is_locked_provider_user(&self, name: &str) -> bool {
        name.contains('#') && self.layers().kept.get(name).is_some_and(|entry| entry.locked)
    }

    /// What remains of an earlier grant under the present directory; `None` if the principal is
    /// locked or unknown. Only a provider knows the present roles of its users.
    #[must_use]
    pub fn present_grant(&self, name: &str, earlier: &Grant) -> Option<Grant> {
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
                requested => scope::bound(present, requested.unwrap_or_default()).scopes,
            };
        }
        Some(grant)
    }

    /// The account of a principal that is not locked out.
    #[must_use]
    pub fn account(&self, name: &str) -> Option<Account> {
        self.directory().account.iter().find(|account| account.name == name).cloned()
    }

    /// An account with a fresh second factor; who may claim what is the caller's to decide.
    ///
    /// # Errors
    /// As [`Account::new`].
    pub fn new_account(
        &self,
        name: &str,
        password: &str,
        rights: Rights,
    ) -> Result<Account, String> {
        Account::new(name.to_owned(), password, rights, &*self.rng)
    }

    /// The account with a fresh second factor.
    #[must_use]
    pub fn with_new_codes(&self, account: Account) -> Account {
        account.with_new_codes(&*self.rng)
    }

    /// Ends the session of somebody who leaves. Its tokens are over soon, and so is its name here.
    pub fn leave(&self, identity: &Identity) {
        // Without room it ends by silence.
        let _ = self.revoke(&format!("{LEFT}{}", identity.session));
    }

    /// Whether a principal may end a session: the site's administrators any, others only those of
    /// their own organisation.
    #[must_use]
    pub fn may_end(&self, who: &Identity, name: &str) -> bool {
        let (own, home) = (&who.grant.tenant, &self.site.tenant);
        let directory = self.directory();
        let tenant = directory.tenant_of(name).map(|tenant| tenant_or(tenant, home));
        own == home || tenant.as_ref() == Some(own)
    }

    /// The records of people with accounts here, and whose they are.
    #[must_use]
    pub fn records_of_staff(&self) -> BTreeMap<String, String> {
        let directory = self.directory();
        let patients = directory.account.iter().filter(|account| {
            !account.own_record().is_empty() && account.rights.roles != [PATIENT_ROLE]
        });
        patients.map(|account| (account.own_record().to_owned(), account.name.clone())).collect()
    }

    /// Who stands behind a principal that was given data, as far as the directory says.
    #[must_use]
    pub fn recipient(&self, principal: &str) -> Option<Recipient> {
        self.directory().recipient(principal).cloned()
    }
}

impl LoginMemory {
    /// Whether somebody left a session.
    pub(super) fn has_left(&self, session: &str) -> bool {
        self.revoked.contains_key(&format!("{LEFT}{session}"))
    }

    /// Forgets sessions that were left so long ago that no token of theirs counts any more.
    pub(super) fn forget_left(&mut self, now: u64) {
        let until = |at: u64| at.saturating_add(IDLE_SECONDS_MAX + 2 * LEEWAY_SECONDS);
        self.revoked.retain(|name, at| !name.starts_with(LEFT) || now <= until(*at));
    }
}

impl Security {
    /// Whether somebody proves who they are, for what only they may change.
    ///
    /// # Errors
    /// [`Refusal::Login`], whatever was wrong.
    pub fn check_proof(&self, name: &str, password: &str, code: &str) -> Result<Account, Refusal> {
        let now = self.now();
        let has_to_wait = self.has_to_wait(name, now);
        let directory = self.directory();
        // Who has to wait waits as long for the answer as everybody.
        let account = directory.log_in(name, (password, code), now);
        if has_to_wait {
            return Err(Refusal::Login);
        }
        let account = account.inspect_err(|_| self.note_failure(name, now))?;
        // A code counts once (RFC 6238 section 5.2).
        let used = self.use_once((format!("code:{name}"), code.to_owned()), now + 90);
        used.map_err(|_| Refusal::Login)?;
        self.memory().failures.remove(name);
        Ok(account.clone())
    }
}
