//! Accounts and certificates that administrators change while nodes run, stored beside those of the
//! directory file, and who is locked out. The file has the last word: an entry that is removed from
//! it is gone, whatever is stored here.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::directory::{Account, CertificateHolder, Directory, Rights};

/// What is kept of a name.
#[derive(Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct StoredEntry {
    /// A person who is known from here, or the new password and second factor of one in the file.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub account: Option<Account>,
    /// Whether that person stands in the file, which says what they may claim.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub of_file: bool,
    /// What a system may claim that shows a certificate with this name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub certificate: Option<Rights>,
    /// Whether the name is nobody for now.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub locked: bool,
}

impl std::fmt::Debug for StoredEntry {
    /// Hashes and secrets are nobody's business.
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("Entry(..)")
    }
}

/// What is kept, by name.
pub type StoredEntries = BTreeMap<String, StoredEntry>;

/// The kind of credential.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ProofKind {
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
    /// The name, which the audit log shows.
    pub name: String,
    /// How they prove it.
    pub proof: ProofKind,
    /// What they may claim.
    pub rights: Rights,
    /// Whether the name is nobody for now.
    pub is_locked: bool,
    /// Whether the file of the directory has it.
    pub is_in_file: bool,
}

impl Directory {
    fn names(&self, name: &str) -> bool {
        self.rights_of(name).is_some()
    }

    /// The directory with what is kept beside its file.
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

    /// The user of one of the providers who is named `ISSUER#sub`.
    pub(crate) fn provider_user(&self, name: &str, kept: &StoredEntries) -> Option<KnownPrincipal> {
        let tenant = self.provider_of(name)?.tenant.clone();
        Some(KnownPrincipal {
            name: name.to_owned(),
            proof: ProofKind::Provider,
            rights: Rights { tenant, ..Rights::default() },
            is_locked: kept.get(name).is_some_and(|entry| entry.locked),
            is_in_file: false,
        })
    }

    /// Everybody who is known, with those who are locked out. Users of providers are listed only
    /// while they are locked.
    #[must_use]
    pub(crate) fn everybody(&self, kept: &StoredEntries) -> Vec<KnownPrincipal> {
        let open = kept
            .iter()
            .map(|(name, entry)| (name.clone(), StoredEntry { locked: false, ..entry.clone() }));
        let all = self.with(&open.collect());
        let people = all.account.iter().map(|one| (&one.name, ProofKind::Password, &one.rights));
        let systems =
            all.certificate.iter().map(|one| (&one.name, ProofKind::Certificate, &one.rights));
        let signing = all.client.iter().map(|one| (&one.id, ProofKind::Signature, &one.rights));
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
    use node_env::fake::SeededRng;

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
    fn who_leaves_the_file_is_out_whatever_is_kept() {
        let file = Directory { account: vec![account("ada", 1)], ..Directory::default() };
        let fresh = Account { rights: Rights::default(), ..account("ada", 2) };
        let entry =
            StoredEntry { account: Some(fresh.clone()), of_file: true, ..StoredEntry::default() };
        let kept = kept("ada", entry);
        let changed = &file.with(&kept).account[0];
        assert!(changed.codes == fresh.codes && changed.password == fresh.password);
        assert_eq!(changed.rights.roles, ["clinician"], "the file says what somebody may claim");
        assert!(Directory::default().with(&kept).account.is_empty());
    }

    #[test]
    fn the_locked_are_nobody_and_still_listed() {
        let file = Directory { account: vec![account("ada", 1)], ..Directory::default() };
        let kept = kept("ada", StoredEntry { locked: true, ..StoredEntry::default() });
        assert!(file.with(&kept).account.is_empty());
        let known = file.everybody(&kept);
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
