//! Derives result ids from the sender's order number, the code and the sub-id. A later message uses
//! the id to find the result that it corrects, withdraws or confirms. The time can be corrected, so
//! it is not part of the id, except in a series such as a monitor's. Results of further specimen
//! collections under the same order number get consecutive ids ([`Collection`]).

use std::collections::BTreeMap;

use schema_types::clinical::Code;
use schema_types::ids::{MessageDigest, ObservationId};
use schema_types::phi::Phi;
use schema_types::time::Timestamp;

use super::Decoder;
use crate::message::{FieldPart, Segment};

/// The order that results belong to, identified by the order numbers in ORC and OBR.
#[derive(Debug, Clone, Default)]
pub(super) struct ResultOrder {
    /// The filler and placer order numbers, in that order, where present.
    numbers: Vec<String>,
    /// The 1-based index of the order in the message.
    index: usize,
}

impl ResultOrder {
    /// Builds the order from an OBR and its preceding ORC, if any.
    pub(super) fn of(obr: &Segment<'_>, orc: Option<&Segment<'_>>, index: usize) -> Self {
        let number = |field: usize| {
            let stated = number_in(&obr.field(field));
            stated.or_else(|| orc.and_then(|orc| number_in(&orc.field(field))))
        };
        let of = |kind: char, field: usize| number(field).map(|number| format!("{kind}{number}"));
        Self { numbers: [of('F', 3), of('P', 2)].into_iter().flatten().collect(), index }
    }
}

/// Parses an EI field into a number and its assigning authority.
fn number_in(field: &FieldPart<'_>) -> Option<String> {
    let number = field.repetition(1);
    let [id, namespace, universal] = [1, 2, 3].map(|part| number.component(part).value());
    let assigner = if namespace.is_empty() { universal } else { namespace };
    (!id.is_empty()).then(|| format!("{id}\n{assigner}"))
}

/// The data that identifies a result within its order.
pub(super) struct ResultKey<'a> {
    pub(super) obx: &'a Segment<'a>,
    pub(super) code: &'a Code,
    /// The repetition number in OBX-5.
    pub(super) repetition: usize,
    pub(super) effective_at: Timestamp,
    /// Whether the order reports this result repeatedly, each time with its own timestamp.
    pub(super) is_series: bool,
    /// Whether the result is a vital sign. Vital signs are not matched against the results of
    /// earlier specimen collections.
    pub(super) is_vital: bool,
    /// The collection time of the order (OBR-7).
    pub(super) collected_at: Option<Timestamp>,
    /// Whether `effective_at` is from OBX-14 or OBR-7.
    pub(super) is_time_stated: bool,
    /// Whether the status of the report (OBR-25) is `C`.
    pub(super) is_report_corrected: bool,
}

/// Data that distinguishes a result from those of other specimen collections with the same order
/// number.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Collection {
    /// The collection time of the order (OBR-7).
    pub collected_at: Option<Timestamp>,
    /// Whether the time of the result is from OBX-14 or OBR-7, rather than that of the report.
    pub is_time_stated: bool,
    /// Whether the status of the report (OBR-25) is `C`.
    pub is_report_corrected: bool,
    /// Whether the order has a filler number.
    pub has_filler_number: bool,
    /// Whether the order reports the code and sub-id several times in this message.
    pub is_series: bool,
    /// The key from which the result's id is derived, followed by its alternative keys.
    names: Phi<Vec<String>>,
    /// The id that early releases assigned to the result.
    former: ObservationId,
}

impl Collection {
    /// Returns the id of the result at 0-based `position` among those with the same key, followed
    /// by alternative ids under which earlier messages may have reported it.
    #[must_use]
    pub fn ids(&self, position: usize) -> Vec<ObservationId> {
        let ids = self.names.expose().iter().map(|name| id_of(name, position + 1));
        ids.chain((position == 0).then(|| self.former.clone())).collect()
    }
}

/// The result ids assigned within one message.
#[derive(Default)]
pub(super) struct ResultNames {
    /// Number of times each key has been used.
    used: BTreeMap<String, usize>,
    /// Collection data for the results that have an order number and are not vital signs.
    pub(super) collections: BTreeMap<ObservationId, Collection>,
}

impl ResultNames {
    /// Assigns an id to a result. Also returns the alternative ids under which earlier messages may
    /// have reported it, which are derived from the other order number or include the result's
    /// time. Ids are hashes, so that they are short, URL-safe and reveal no content.
    pub(super) fn assign_id(
        &mut self,
        decoder: &Decoder<'_>,
        order: &ResultOrder,
        named: &ResultKey<'_>,
    ) -> (ObservationId, Vec<ObservationId>) {
        let source = decoder.header.source.as_str();
        let Some(number) = order.numbers.first() else {
            let (control, index) = (&decoder.header.control_id, order.index);
            let digest = decoder.context.digest.to_hex();
            let place = format!("{source}\n{control}\n{digest}\n{index}\n{}", named.obx.sequence());
            return (self.next_id_for_key(&format!("{place}\n{}", named.repetition)), Vec::new());
        };
        let display = if named.code.code.is_empty() { named.code.display.as_str() } else { "" };
        let sub = named.obx.field(4).value();
        let what = format!("{}\n{}\n{display}\n{sub}", named.code.system, named.code.code);
        let at = named.effective_at.unix_micros();
        let facility = &decoder.header.sending_facility;
        let plain = |number: &str| format!("{facility}\n{number}\n{what}\n{}", named.repetition);
        let timed = |number: &str| format!("{}\n{at}", plain(number));
        // Earlier releases derived the id from the sending application, the bare order number and
        // the time.
        let filler = number.trim_start_matches('F').split('\n').next().unwrap_or_default();
        let former = format!("{source}\n{filler}\n{what}\n{at}\n1");
        let own = if named.is_series { timed(number) } else { plain(number) };
        let mut others = Vec::new();
        for number in &order.numbers {
            others.extend([plain(number), timed(number)]);
        }
        others.retain(|other| *other != own);
        let (id, former) = (self.next_id_for_key(&own), hash_to_id(&former));
        let aliases =
            others.iter().filter(|other| !named.is_series || other.ends_with(&format!("\n{at}")));
        let other_ids = aliases.map(|text| id_of(text, 1)).chain([former.clone()]).collect();
        if !named.is_vital {
            others.insert(0, own);
            let collection = Collection {
                collected_at: named.collected_at,
                is_time_stated: named.is_time_stated,
                is_report_corrected: named.is_report_corrected,
                has_filler_number: number.starts_with('F'),
                is_series: named.is_series,
                names: Phi::new(others),
                former,
            };
            self.collections.insert(id.clone(), collection);
        }
        (id, other_ids)
    }

    fn next_id_for_key(&mut self, name: &str) -> ObservationId {
        let used = self.used.entry(name.to_owned()).and_modify(|count| *count += 1).or_insert(1);
        id_of(name, *used)
    }
}

fn id_of(name: &str, used: usize) -> ObservationId {
    hash_to_id(&format!("{name}\n{used}"))
}

fn hash_to_id(text: &str) -> ObservationId {
    let digest = MessageDigest::of(text.as_bytes()).to_hex();
    ObservationId::new(format!("hl7-{}", &digest[..32]))
}
