//! Computes element paths such as `ClinicalDocument.component.structuredBody.component[3].section`.

use std::collections::{BTreeMap, BTreeSet};

use crate::xml::Element;

/// Returns the paths of the elements with the given serials (indices in document order), in one
/// traversal of the document.
pub(crate) fn element_paths(root: &Element, requested: &BTreeSet<u32>) -> BTreeMap<u32, String> {
    let mut found = BTreeMap::new();
    let mut steps = vec![root.name.to_string()];
    walk(root, &mut steps, requested, &mut found);
    found
}

fn walk(
    element: &Element,
    steps: &mut Vec<String>,
    requested: &BTreeSet<u32>,
    found: &mut BTreeMap<u32, String>,
) {
    if requested.contains(&element.serial) {
        found.insert(element.serial, steps.join("."));
    }
    let mut counts: BTreeMap<&str, (usize, usize)> = BTreeMap::new();
    for child in element.elements() {
        counts.entry(&child.name).or_default().1 += 1;
    }
    for child in element.elements() {
        let Some((before, all)) = counts.get_mut(&*child.name) else { continue };
        *before += 1;
        let name = &child.name;
        steps.push(if *all > 1 { format!("{name}[{before}]") } else { name.to_string() });
        walk(child, steps, requested, &mut *found);
        steps.pop();
    }
}
