//! Groups a viewer's requests for auditing. A viewer that opens a study sends hundreds of requests.
//! They count as one access, with one audit record (AUD-1), as long as the user, the credentials
//! and the purpose of use are the same.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use actors_runtime::PageView;
use node_gateway::context::Caller;
use node_rest::RequestHead;
use schema_types::ids::{MessageDigest, TenantId};

use super::Web;
use super::limits::{OPEN_STUDIES_MAX, OPEN_STUDY_MS_MAX};
use crate::archive::UID_LENGTH_MAX;

/// Identifies a caller and the study that the caller has open.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct OpenStudy {
    tenant: TenantId,
    principal: String,
    purpose: String,
    /// Digest of the token. A different token may carry different permissions.
    proof: [u8; 32],
    client: String,
    study: String,
}

/// The studies that viewers have open.
#[derive(Default)]
pub(super) struct OpenStudies(Mutex<BTreeMap<OpenStudy, (Arc<PageView>, u64)>>);

impl Web {
    /// Returns the caller with the `PageView` that all their requests for this study share, so that
    /// those requests are audited as one access.
    pub(super) fn viewer(&self, request: &RequestHead, study: &str) -> Caller {
        let now_ms = self.archive.gateway().runtime.monotonic_micros() / 1_000;
        let caller = request.caller.clone();
        let proof = request.headers.get("authorization").map_or(&b""[..], |value| value.as_bytes());
        let open = OpenStudy {
            tenant: self.archive.gateway().tenant.clone(),
            principal: caller.principal.as_str().to_owned(),
            purpose: caller.purpose.clone(),
            proof: MessageDigest::of(proof).0,
            client: caller.client.map(|client| client.to_string()).unwrap_or_default(),
            study: study.to_owned(),
        };
        // A string that is too long to be a UID cannot identify a study.
        let view = (study.len() <= UID_LENGTH_MAX).then(|| self.looks.view(open, now_ms));
        Caller { view: view.flatten(), ..caller }
    }
}

impl OpenStudies {
    fn view(&self, open: OpenStudy, now_ms: u64) -> Option<Arc<PageView>> {
        let mut studies = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let is_old = |since: u64| now_ms.saturating_sub(since) >= OPEN_STUDY_MS_MAX;
        if let Some((view, since)) = studies.get(&open)
            && !is_old(*since)
        {
            return Some(Arc::clone(view));
        }
        if studies.len() >= OPEN_STUDIES_MAX {
            studies.retain(|_, (_, since)| !is_old(*since));
        }
        if studies.len() >= OPEN_STUDIES_MAX {
            return None;
        }
        let view = Arc::<PageView>::default();
        studies.insert(open, (Arc::clone(&view), now_ms));
        Some(view)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn study_view_is_one_access_per_user_until_it_expires() {
        let studies = OpenStudies::default();
        let open = |principal: &str, study: &str| OpenStudy {
            tenant: TenantId::new("t1"),
            principal: principal.to_owned(),
            purpose: "TREAT".to_owned(),
            proof: [0; 32],
            client: String::new(),
            study: study.to_owned(),
        };
        let view = |principal, study, at| studies.view(open(principal, study), at).unwrap();
        let first = view("ada", "1.2", 0);
        assert!(Arc::ptr_eq(&first, &view("ada", "1.2", OPEN_STUDY_MS_MAX - 1)));
        assert!(!Arc::ptr_eq(&first, &view("ada", "1.3", 1)));
        assert!(!Arc::ptr_eq(&first, &view("ben", "1.2", 1)));
        assert!(!Arc::ptr_eq(&first, &view("ada", "1.2", OPEN_STUDY_MS_MAX)));
    }
}
