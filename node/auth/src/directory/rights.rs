//! The `rights` table of an account, a client or a certificate in the directory file.

use std::collections::BTreeMap;

use actors_core::Grant;
use schema_types::ids::TenantId;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;

use super::{Directory, PATIENT_ROLE};
use crate::defaults::tenant_or;
use crate::scope::{self, Context, Scope};

/// Misspelt keys of the `rights` table that are probably meant as restrictions, each with the
/// correct key.
const MISTAKEN_KEYS: [(&str, &str); 6] = [
    ("scope", "scopes"),
    ("facility", "facilities"),
    ("tenants", "tenant"),
    ("records", "record"),
    ("patient", "record"),
    ("patients", "record"),
];
/// The scope of a system that has a `record`, but neither scopes nor the role `patient`.
const WHOLE_RECORD: &str = "patient/*.cruds";

/// The rights of a principal, as specified in the file.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Rights {
    /// The roles, as used in policies.
    #[serde(default)]
    pub roles: Vec<String>,
    /// The facilities at which the principal works. If empty, the principal is not bound to a
    /// facility.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub facilities: Vec<String>,
    /// The organisation whose data the principal may access. If empty, the site's own organisation.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub tenant: String,
    /// The SMART scopes that limit every request and token, separated by spaces or in a list.
    #[serde(default, deserialize_with = "words", skip_serializing_if = "Option::is_none")]
    pub scopes: Option<String>,
    /// The record key of the patient that the role `patient` and `patient/` scopes apply to.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub record: String,
    /// Unrecognised keys. Earlier releases ignored them, so they are not errors.
    #[serde(flatten, skip_serializing)]
    pub unknown: BTreeMap<String, Value>,
}

fn words<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<String>, D::Error> {
    #[derive(Deserialize)]
    #[serde(untagged, expecting = "scopes must be a string or a list of strings")]
    enum Words {
        Text(String),
        List(Vec<String>),
    }
    Ok(Some(match Words::deserialize(deserializer)? {
        Words::Text(text) => text,
        Words::List(list) => list.join(" "),
    }))
}

/// Returns the record key from `KEY` or `Patient/KEY`. A URL yields an empty key, because it may
/// refer to another server.
pub(crate) fn record_key(name: &str) -> &str {
    if name.contains("://") { "" } else { name.strip_prefix("Patient/").unwrap_or(name) }
}

impl Rights {
    pub(super) fn is_patient(&self) -> bool {
        self.roles.iter().any(|role| role == PATIENT_ROLE)
    }

    /// Returns the granted roles, facilities and scopes. `home` is the site's own tenant.
    pub(crate) fn grant(&self, home: &TenantId) -> Grant {
        Grant {
            tenant: tenant_or(&self.tenant, home),
            roles: self.roles.clone(),
            facilities: self.facilities.clone(),
            scopes: self.scopes.as_deref().map(scope::clinical),
            patient: record_key(&self.record).to_owned(),
            ..Grant::default()
        }
    }

    /// Returns the grant of a client or a certificate. If `record` is set, it restricts the grant
    /// to that record.
    pub(crate) fn system_grant(&self, home: &TenantId) -> Grant {
        let mut grant = self.grant(home);
        if !self.record.is_empty() && !self.is_patient() {
            grant.scopes.get_or_insert_with(|| vec![WHOLE_RECORD.to_owned()]);
        }
        grant
    }

    fn scope_words(&self) -> impl Iterator<Item = &str> {
        self.scopes.as_deref().unwrap_or_default().split_whitespace()
    }

    /// Returns whether `record` has no effect because none of the scopes is a `patient/` scope.
    fn ignores_record(&self) -> bool {
        let scopes = scope::clinical(self.scopes.as_deref().unwrap_or_default());
        let is_wider = |word: &String| {
            Scope::parse(word).is_some_and(|scope| scope.context != Context::Patient)
        };
        !self.record.is_empty()
            && !self.is_patient()
            && !scopes.is_empty()
            && scopes.iter().all(is_wider)
    }
}

impl Directory {
    fn systems(&self) -> impl Iterator<Item = (&String, &Rights)> {
        let clients = self.client.iter().map(|one| (&one.id, &one.rights));
        clients.chain(self.certificate.iter().map(|one| (&one.name, &one.rights)))
    }

    /// Returns the name and rights of every account, client and certificate.
    pub(crate) fn all_rights(&self) -> impl Iterator<Item = (&String, &Rights)> {
        self.account.iter().map(|one| (&one.name, &one.rights)).chain(self.systems())
    }

    /// Rejects restrictions that would have no effect.
    pub(super) fn check_restrictions(&self) -> Result<(), String> {
        for (name, rights) in self.all_rights() {
            let mut mistaken = MISTAKEN_KEYS.iter();
            if let Some((key, meant)) = mistaken.find(|(key, _)| rights.unknown.contains_key(*key))
            {
                return Err(format!("{name}: rights has no key `{key}`; use `{meant}`"));
            }
        }
        match self.systems().find(|(_, rights)| rights.ignores_record()) {
            Some((name, _)) => {
                Err(format!("{name}: `record` needs the role patient or a `patient/` scope"))
            }
            None => Ok(()),
        }
    }

    /// Returns warnings about the `rights` entries and scopes in the file that have no effect.
    #[must_use]
    pub fn warnings(&self) -> Vec<String> {
        let mut warnings = Vec::new();
        for (name, rights) in self.all_rights() {
            for key in rights.unknown.keys() {
                warnings.push(format!("{name}: the unknown key `{key}` in rights is ignored"));
            }
            for word in rights.scope_words().filter(|word| scope::clinical(word).is_empty()) {
                warnings.push(format!("{name}: the scope {word:?} grants nothing"));
            }
        }
        for app in &self.app {
            for word in app.unsupported_scopes() {
                warnings.push(format!("app {:?}: the scope {word:?} is never granted", app.id));
            }
        }
        warnings
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn directory(rights: &Value) -> Directory {
        let file = json!({ "certificate": [{ "name": "gate", "rights": rights }] });
        serde_json::from_value(file).unwrap()
    }

    #[test]
    fn no_key_in_rights_is_ignored_silently() {
        let stray = directory(&json!({ "roles": ["system"], "note": 1, "scopes": ["x"] }));
        assert_eq!((stray.check(), stray.warnings().len()), (Ok(()), 2));
        assert_eq!(stray.certificate[0].rights.grant(&TenantId::new("t")).scopes, Some(vec![]));
        for wrong in [
            json!({ "facility": "H1" }),
            json!({ "scope": "system/*.rs" }),
            json!({ "record": "p1", "scopes": "system/*.rs" }),
        ] {
            assert!(directory(&wrong).check().is_err(), "{wrong}");
        }
        let confined = directory(&json!({ "roles": ["clinician"], "record": "Patient/p1" }));
        let grant = confined.certificate[0].rights.system_grant(&TenantId::new("t"));
        assert_eq!((&*grant.patient, grant.scopes), ("p1", Some(vec![WHOLE_RECORD.to_owned()])));
    }
}
