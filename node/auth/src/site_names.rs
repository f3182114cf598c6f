//! Names that a site's configuration defines in addition to its accounts: the roles that policies
//! mention, and the host names in the server's certificate. Both can change while a node runs.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::{PoisonError, RwLock};

use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, ServerName};
use webpki::EndEntityCert;

use crate::directory::Directory;
use crate::tls::ServerFiles;

/// The roles of the built-in policies, sorted.
pub const ROLES: [&str; 12] = [
    "administrator",
    "auditor",
    "billing",
    "clinician",
    "labelled-records",
    "operator",
    "patient",
    "privacy-officer",
    "receiver",
    "records-manager",
    "researcher",
    "system",
];

/// Formats role names as a comma-separated list, for error messages.
#[must_use]
pub fn format_role_list(roles: &BTreeSet<String>) -> String {
    roles.iter().map(String::as_str).collect::<Vec<_>>().join(", ")
}

impl Directory {
    /// Returns the valid roles: the built-in roles, those in the directory's `roles`, and
    /// `of_policies`, the roles of the site's own policies.
    #[must_use]
    pub fn known_roles(&self, of_policies: &BTreeSet<String>) -> BTreeSet<String> {
        let shipped = ROLES.iter().map(|&role| role.to_owned());
        shipped.chain(self.roles.iter().cloned()).chain(of_policies.iter().cloned()).collect()
    }

    /// Rejects roles that no policy mentions, since they would grant nothing.
    ///
    /// # Errors
    /// Returns an error message that names the principal and lists the known roles.
    pub fn check_roles(&self, known: &BTreeSet<String>) -> Result<(), String> {
        for (name, rights) in self.all_rights() {
            if let Some(role) = rights.roles.iter().find(|role| !known.contains(*role)) {
                let known = format_role_list(known);
                return Err(format!(
                    "{name}: there is no role {role:?}; the known roles are {known}; declare \
                     roles for your own policies in `roles` at the top of the directory"
                ));
            }
        }
        Ok(())
    }
}

/// The currently known roles and server certificate.
#[derive(Default)]
pub(crate) struct SiteNames {
    /// Empty if the roles have not been set.
    roles: RwLock<BTreeSet<String>>,
    certificate: RwLock<Option<CertificateDer<'static>>>,
}

impl SiteNames {
    pub(crate) fn set_roles(&self, roles: BTreeSet<String>) {
        *self.roles.write().unwrap_or_else(PoisonError::into_inner) = roles;
    }

    pub(crate) fn roles(&self) -> BTreeSet<String> {
        self.roles.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Returns whether there are roles but none of them is known here. Providers also send roles of
    /// other systems.
    pub(crate) fn has_only_unknown_roles(&self, roles: &[String]) -> bool {
        let known = self.roles.read().unwrap_or_else(PoisonError::into_inner);
        !roles.is_empty() && !known.is_empty() && !roles.iter().any(|role| known.contains(role))
    }

    pub(crate) fn set_certificate(&self, files: &ServerFiles) {
        let certificate = CertificateDer::from_pem_slice(files.certificate_chain_pem.as_bytes());
        let mut current = self.certificate.write().unwrap_or_else(PoisonError::into_inner);
        *current = certificate.ok();
    }

    /// Returns whether `host` is this server: a loopback name or address, or a name in the
    /// certificate.
    pub(crate) fn is_own_host(&self, host: &str) -> bool {
        let host = host.trim_start_matches('[').trim_end_matches(']');
        let is_here = |address: IpAddr| address.is_loopback();
        if host == "localhost" || host.parse().is_ok_and(is_here) {
            return true;
        }
        let certificate = self.certificate.read().unwrap_or_else(PoisonError::into_inner);
        let Some(certificate) = certificate.as_ref() else { return false };
        let (Ok(name), Ok(certificate)) =
            (ServerName::try_from(host), EndEntityCert::try_from(certificate))
        else {
            return false;
        };
        certificate.verify_is_valid_for_subject_name(&name).is_ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::directory::{CertificateHolder, Rights};

    #[test]
    fn unknown_role_is_rejected_with_a_list_of_known_roles() {
        let holder = |role: &str| CertificateHolder {
            name: "gate".to_owned(),
            rights: Rights { roles: vec![role.to_owned()], ..Rights::default() },
        };
        let directory =
            |role| Directory { certificate: vec![holder(role)], ..Directory::default() };
        let none = BTreeSet::new();
        for role in ["clinican", "doctor", "Clinician", ""] {
            let directory = directory(role);
            let refused = directory.check_roles(&directory.known_roles(&none)).unwrap_err();
            assert!(refused.contains("gate") && refused.contains("clinician"), "{refused}");
        }
        let own = Directory { roles: vec!["doctor".to_owned()], ..directory("doctor") };
        assert_eq!(own.check_roles(&own.known_roles(&none)), Ok(()));
        let of_policies = ["doctor".to_owned()].into();
        let other = directory("doctor");
        assert_eq!(other.check_roles(&other.known_roles(&of_policies)), Ok(()));
    }
}
