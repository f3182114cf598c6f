//! The built-in OMOP concepts from `omop/concepts.tsv`. Their ids are fixed and public.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

use super::row::{OmopRow, OmopRowBuilder};

static FIXED: LazyLock<Vec<Fixed>> = LazyLock::new(|| {
    let lines = include_str!("../../omop/concepts.tsv").lines();
    lines.filter(|line| !line.starts_with('#')).filter_map(read).collect()
});

struct Fixed {
    purpose: &'static str,
    code: &'static str,
    id: i64,
    name: &'static str,
    domain: &'static str,
}

fn read(line: &'static str) -> Option<Fixed> {
    let mut cells = line.split('\t');
    Some(Fixed {
        purpose: cells.next()?,
        code: cells.next()?,
        id: cells.next()?.parse().ok()?,
        name: cells.next()?,
        domain: cells.next()?,
    })
}

/// Returns the fixed concept for a code, or 0 if there is none.
pub(super) fn fixed_concept(purpose: &str, code: &str) -> i64 {
    let found = FIXED.iter().find(|concept| concept.purpose == purpose && concept.code == code);
    found.map_or(0, |concept| concept.id)
}

/// Returns rows for `concept`, `vocabulary`, `domain` and `concept_class` that define the concepts
/// referenced when no vocabularies are loaded, so that foreign keys can be enabled. They are
/// placeholders: the id, name and domain are real, but the vocabulary, class, code and dates are
/// not. A site that loads the Athena vocabularies uses those instead.
#[must_use]
pub fn concepts() -> Vec<OmopRow> {
    let by_id: BTreeMap<i64, &Fixed> = FIXED.iter().map(|concept| (concept.id, concept)).collect();
    let domains: BTreeSet<&str> = FIXED.iter().map(|concept| concept.domain).collect();
    let mut drafts = Vec::new();
    for concept in by_id.values() {
        let mut draft = OmopRowBuilder::new("concept");
        draft.set("concept_id", concept.id).set("concept_name", concept.name);
        draft.set("domain_id", concept.domain).set("vocabulary_id", "None");
        draft.set("concept_class_id", "Undefined").set("concept_code", concept.id.to_string());
        draft.set("valid_start_date", "1970-01-01").set("valid_end_date", "2099-12-31");
        drafts.push(draft);
    }
    for (table, name) in [("vocabulary", "None"), ("concept_class", "Undefined")] {
        drafts.push(named(table, name));
    }
    drafts.extend(domains.into_iter().map(|domain| named("domain", domain)));
    drafts.into_iter().filter_map(|draft| draft.finish().ok()).collect()
}

fn named(table: &str, name: &str) -> OmopRowBuilder {
    let mut draft = OmopRowBuilder::new(table);
    draft.set(&format!("{table}_id"), name).set(&format!("{table}_name"), name);
    draft.set(&format!("{table}_concept_id"), 0);
    draft
}
