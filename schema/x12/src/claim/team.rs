//! The care team: attending, rendering, referring and other providers.

use schema_conversion::concept;
use serde_json::{Value, json};

use crate::context::Context;
use crate::part_builder::PartBuilder;
use crate::party::parties;
use crate::segment::Segment;
use crate::systems;

/// The care team of a claim. Service lines refer to its members by sequence number.
#[derive(Default)]
pub(crate) struct Team {
    pub(crate) members: Vec<Value>,
}

impl Team {
    /// Adds the providers named in the segments and returns their sequence numbers.
    pub(crate) fn add_all(
        &mut self,
        shelf: &mut PartBuilder,
        context: &Context<'_>,
        segments: &[Segment<'_>],
    ) -> Vec<usize> {
        let mut sequences = Vec::new();
        for party in parties(segments) {
            let Some((system, code, display)) = role(party.segment.at(1)) else { continue };
            let provider = shelf.provider(context, party);
            if provider.is_null() {
                continue;
            }
            let role = concept(system, code, display);
            let is_same = |one: &Value| {
                one["provider"]["reference"] == provider["reference"] && one["role"] == role
            };
            let sequence = match self.members.iter().position(is_same) {
                Some(at) => at + 1,
                None => {
                    let taxonomy = party.taxonomy();
                    let qualification =
                        (!taxonomy.is_empty()).then(|| concept(systems::TAXONOMY, taxonomy, ""));
                    self.members.push(json!({
                        "sequence": self.members.len() + 1,
                        "provider": provider,
                        "role": role,
                        "qualification": qualification,
                    }));
                    self.members.len()
                }
            };
            sequences.push(sequence);
        }
        sequences
    }
}

fn role(code: &str) -> Option<(&'static str, &'static str, &'static str)> {
    let carin = systems::CARIN_CARE_TEAM;
    Some(match code {
        "71" => (carin, "attending", "Attending"),
        "72" => (carin, "operating", "Operating"),
        "73" | "ZZ" => (carin, "otheroperating", "Other Operating"),
        "82" | "SJ" => (carin, "rendering", "Rendering provider"),
        "DN" | "P3" => (carin, "referring", "Referring"),
        "DK" => (carin, "prescribing", "Prescribing provider"),
        "QB" => (carin, "purchasedservice", "Purchased Service"),
        "DQ" => (systems::CARE_TEAM, "supervisor", "Supervising Provider"),
        "DD" | "AS" => (systems::CARE_TEAM, "assist", "Assisting Provider"),
        _ => return None,
    })
}
