//! The entry point that runs arbitrary bytes through every feature of this crate, for the fuzz
//! target and its smoke test. Results are ignored; the aim is to detect panics and hangs.

use schema_types::ids::{MessageDigest, SourceId, TenantId};
use schema_types::time::Timestamp;

use crate::bundle::{BundlePlan, Resolution};
use crate::entries::check_entries;
use crate::extract::{ExtractContext, extract};
use crate::limits::FhirLimits;
use crate::outcome;
use crate::resource::Resource;

/// Parses, validates, extracts and plans arbitrary bytes. Returns whether they were a resource.
///
/// # Panics
/// Panics if a serialised resource does not parse back to the same value, which is the bug that
/// fuzzing looks for.
pub fn fuzz_entry(bytes: &[u8]) -> bool {
    drop(check_entries(bytes, &FhirLimits::default()));
    let Ok(mut resource) = Resource::parse(bytes, &FhirLimits::default()) else {
        return false;
    };
    let problems = resource.validate();
    let _rendered = outcome::error_outcome(&problems).to_string();
    resource.set_id("fuzz");
    resource.set_version(1, Timestamp::from_unix_seconds(0));
    let again = Resource::parse(&resource.to_json(), &FhirLimits::default());
    assert_eq!(
        again.as_ref(),
        Ok(&resource),
        "a serialised resource must parse back to the same value"
    );
    let context = ExtractContext {
        tenant: TenantId::new("t"),
        source: SourceId::new("fuzz"),
        message: MessageDigest::default(),
        received_at: Timestamp::from_unix_seconds(0),
    };
    let _facts = extract(&resource, &context);
    if let Ok(mut plan) = BundlePlan::parse(resource, &FhirLimits::default()) {
        let named = plan.assign_ids(&mut |entry| Ok(format!("n{}", entry.index)));
        let pointed = plan.rewrite_references(&mut |_, _| Resolution::Missing);
        let _order = plan.execution_order();
        for entry in plan.entries.iter().filter_map(|entry| entry.resource.as_ref()) {
            if named.is_ok() && pointed.is_ok() {
                let _facts = extract(entry, &context);
            }
        }
    }
    true
}
