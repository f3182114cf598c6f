//! Accounts, certificates and lockouts that administrators change at run time, stored in addition
//! to the directory file. The file takes precedence: an account that is removed from the file no
//! longer exists, even if a new password for it is stored here.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::directory::{Account, CertificateHolder, Directory, Rights};

/// The stored data for one principal name.
#[derive(Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct StoredEntry {
    /// An account defined here, or the new password and second factor of an account in the file.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub account: Option<Account>,
    /// Whether the account is defined in the file, which then determines its rights.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub of_file: bool,
    /// The rights of a system that presents a certificate with this name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub certificate: Option<Rights>,
    /// Whether the principal is locked.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub locked: bool,
}

impl std::fmt::Debug for StoredEntry {
    /// Omits the content, which includes hashes and secrets.
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("Entry(..)")
    }
}

/// The stored entries, by principal name.
pub type StoredEntries = BTreeMap<String, StoredEntry>;

/// The kind of credential.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CredentialKind {
    /// A password and a code.
    Password,
    /// A certificate.
    Certificate,
    /// A signature.
    Signature,
    /// A token of an identity provider.
    Provider,
}

/// A known principal, without secrets.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KnownPrincipal {
    /// The name, as it appears in the audit log.
    pub name: String,
    /// The kind of credential that the principal uses.
    pub proof: CredentialKind,
    /// The principal's rights.
    pub rights: Rights,
    /// Whether the principal is locked.
    pub is_locked: bool,
    /// Whether the principal is defined in the directory file.
    pub is_in_file: bool,
}

impl Directory {
    fn names(&self, name: &str) -> bool {
        self.rights_of(name).is_some()
    }

    /// Returns the directory merged with the stored entries.
    #[must_use]
    pub(crate) fn with(&self, kept: &StoredEntries) -> Self {
        let mut all = self.clone();
        for (name, entry) in kept {
            let is_in_file = self.names(name);
            match &entry.account {
                Some(new) if entry.of_file => {
                    let known = all.account.iter_mut().find(|account| account.name == *name);
                    if let Some(known) = known {
                        (known.password, known.codes) = (new.password.clone(), new.codes.clone());
                    }
                }
                Some(new) if !is_in_file => all.account.push(new.clone()),
                Some(_) | None => {}
            }
            if let Some(rights) = entry.certificate.clone().filter(|_| !is_in_file) {
                all.certificate.push(CertificateHolder { name: name.clone(), rights });
            }
        }
        let is_open = |name: &String| !kept.get(name).is_some_and(|entry| entry.locked);
        all.account.retain(|account| is_open(&account.name));
        all.certificate.retain(|holder| is_open(&holder.name));
        all.client.retain(|client| is_open(&client.id));
        all
    }

    /// Returns the provider user named `ISSUER#sub`.
    pub(crate) fn provider_user(&self, name: &str, kept: &StoredEntries) -> Option<KnownPrincipal> {
        let tenant = self.provider_of(name)?.tenant.clone();
        Some(KnownPrincipal {
            name: name.to_owned(),
            proof: CredentialKind::Provider,
            rights: Rights { tenant, ..Rights::default() },
            is_locked: kept.get(name).is_some_and(|entry| entry.locked),
            is_in_file: false,
        })
    }

    /// Returns all known principals, including locked ones. Users of providers are listed only
    /// while they are locked.
    #[must_use]
    pub(crate) fn list_principals(&self, kept: &StoredEntries) -> Vec<KnownPrincipal> {
        let open = kept
            .iter()
            .map(|(name, entry)| (name.clone(), StoredEntry { locked: false, ..entry.clone() }));
        let all = self.with(&open.collect());
        let people =
            all.account.iter().map(|one| (&one.name, CredentialKind::Password, &one.rights));
        let systems =
            all.certificate.iter().map(|one| (&one.name, CredentialKind::Certificate, &one.rights));
        let signing =
            all.client.iter().map(|one| (&one.id, CredentialKind::Signature, &one.rights));
        let known =
            people.chain(systems).chain(signing).map(|(name, proof, rights)| KnownPrincipal {
                name: name.clone(),
                proof,
                rights: rights.clone(),
                is_locked: kept.get(name).is_some_and(|entry| entry.locked),
                is_in_file: self.names(name),
            });
        known.chain(kept.keys().filter_map(|name| self.provider_user(name, kept))).collect()
    }
}

#[cfg(test)]
mod tests {
    use schema_env::fake::SeededRng;

    use super::*;

    fn account(name: &str, seed: u64) -> Account {
        let rights = Rights { roles: vec!["clinician".to_owned()], ..Rights::default() };
        let password = "correct horse battery";
        Account::new(name.to_owned(), password, rights, &SeededRng::new(seed)).unwrap()
    }

    fn kept(name: &str, entry: StoredEntry) -> StoredEntries {
        StoredEntries::from([(name.to_owned(), entry)])
    }

    #[test]
    fn account_removed_from_the_file_is_gone_despite_stored_entries() {
        let file = Directory { account: vec![account("ada", 1)], ..Directory::default() };
        let fresh = Account { rights: Rights::default(), ..account("ada", 2) };
        let entry =
            StoredEntry { account: Some(fresh.clone()), of_file: true, ..StoredEntry::default() };
        let kept = kept("ada", entry);
        let changed = &file.with(&kept).account[0];
        assert!(changed.codes == fresh.codes && changed.password == fresh.password);
        assert_eq!(changed.rights.roles, ["clinician"], "the file defines the permitted roles");
        assert!(Directory::default().with(&kept).account.is_empty());
    }

    #[test]
    fn locked_principals_cannot_authenticate_but_are_listed() {
        let file = Directory { account: vec![account("ada", 1)], ..Directory::default() };
        let kept = kept("ada", StoredEntry { locked: true, ..StoredEntry::default() });
        assert!(file.with(&kept).account.is_empty());
        let known = file.list_principals(&kept);
        assert!(known[0].is_locked && known[0].is_in_file && known[0].name == "ada");
    }

    #[test]
    fn one_name_is_one_identity() {
        let file = Directory { account: vec![account("ada", 1)], ..Directory::default() };
        let entry = StoredEntry {
            account: Some(account("ada", 2)),
            certificate: Some(Rights::default()),
            ..StoredEntry::default()
        };
        let all = file.with(&kept("ada", entry));
        assert_eq!((all.account.len(), all.certificate.len()), (1, 0));
        assert!(all.account[0] == file.account[0], "the file was there first");
        assert_eq!(all.check(), Ok(()));
    }
}
