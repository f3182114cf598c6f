//! Default values of entries in the identity directory file.

use jsonwebtoken::jwk::JwkSet;
use schema_types::ids::TenantId;

/// Returns the tenant called `name`, or the site's own tenant if `name` is empty.
pub(crate) fn tenant_or(name: &str, home: &TenantId) -> TenantId {
    if name.is_empty() { home.clone() } else { TenantId::new(name) }
}

pub(crate) const fn no_keys() -> JwkSet {
    JwkSet { keys: Vec::new() }
}
