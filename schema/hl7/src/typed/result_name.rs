//! The name of a result: the sender's order, the code and the sub-id. By it a later message finds
//! what it corrects, takes back or confirms. The time is not part of the name, because it can be
//! corrected, except in a series such as a monitor's. Results of further collections under the same
//! order number take consecutive ids ([`Collection`]).

use std::collections::BTreeMap;

use schema_types::clinical::Code;
use schema_types::ids::{MessageDigest, ObservationId};
use schema_types::phi::Phi;
use schema_types::time::Timestamp;

use super::Decoder;
use crate::message::{FieldPart, Segment};

/// The order that results belong to, by the numbers of ORC and OBR.
#[derive(Debug, Clone, Default)]
pub(super) struct ResultOrder {
    /// The laboratory's number, then that of who ordered; those that are stated.
    numbers: Vec<String>,
    /// Which order of the message, from 1.
    index: usize,
}

impl ResultOrder {
    /// The order of an OBR, with the ORC before it if there is one.
    pub(super) fn of(obr: &Segment<'_>, orc: Option<&Segment<'_>>, index: usize) -> Self {
        let number = |field: usize| {
            let stated = number_in(&obr.field(field));
            stated.or_else(|| orc.and_then(|orc| number_in(&orc.field(field))))
        };
        let of = |kind: char, field: usize| number(field).map(|number| format!("{kind}{number}"));
        Self { numbers: [of('F', 3), of('P', 2)].into_iter().flatten().collect(), index }
    }
}

/// An EI field: a number and who gave it.
fn number_in(field: &FieldPart<'_>) -> Option<String> {
    let number = field.repetition(1);
    let [id, namespace, universal] = [1, 2, 3].map(|part| number.component(part).value());
    let assigner = if namespace.is_empty() { universal } else { namespace };
    (!id.is_empty()).then(|| format!("{id}\n{assigner}"))
}

/// What names a result within its order.
pub(super) struct ResultKey<'a> {
    pub(super) obx: &'a Segment<'a>,
    pub(super) code: &'a Code,
    /// Which repetition of OBX-5.
    pub(super) repetition: usize,
    pub(super) effective_at: Timestamp,
    /// Whether the order reports this again and again, each time with a time of its own.
    pub(super) is_series: bool,
    /// Whether it is a vital sign. These are not looked up.
    pub(super) is_vital: bool,
    /// The collection time of the order (OBR-7).
    pub(super) collected_at: Option<Timestamp>,
    /// Whether `effective_at` is from OBX-14 or OBR-7.
    pub(super) is_time_stated: bool,
    /// Whether the status of the report (OBR-25) is `C`.
    pub(super) is_report_corrected: bool,
}

/// What distinguishes a result from those of other collections under the same order number.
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
    /// The name of the result, followed by its other names.
    names: Phi<Vec<String>>,
    /// The id that the first releases gave it.
    former: ObservationId,
}

impl Collection {
    /// The id of the result at `position` (from 0) among those with this name, followed by the
    /// other ids that earlier messages may have given it.
    #[must_use]
    pub fn ids(&self, position: usize) -> Vec<ObservationId> {
        let ids = self.names.expose().iter().map(|name| id_of(name, position + 1));
        ids.chain((position == 0).then(|| self.former.clone())).collect()
    }
}

/// The names given in one message.
#[derive(Default)]
pub(super) struct ResultNames {
    /// How often a name was used.
    used: BTreeMap<String, usize>,
    /// Of the results that have an order number and are not vital signs.
    pub(super) collections: BTreeMap<ObservationId, Collection>,
}

impl ResultNames {
    /// The name of a result, and others under which earlier messages may have reported it: by
    /// another number of the order, or with its time. The parts are hashed, so that a name is
    /// short, safe in a URL and shows nothing.
    pub(super) fn give(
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
            return (self.hashed(&format!("{place}\n{}", named.repetition)), Vec::new());
        };
        let display = if named.code.code.is_empty() { named.code.display.as_str() } else { "" };
        let sub = named.obx.field(4).value();
        let what = format!("{}\n{}\n{display}\n{sub}", named.code.system, named.code.code);
        let at = named.effective_at.unix_micros();
        let facility = &decoder.header.sending_facility;
        let plain = |number: &str| format!("{facility}\n{number}\n{what}\n{}", named.repetition);
        let timed = |number: &str| format!("{}\n{at}", plain(number));
        // Names of earlier versions: with the sending application, the bare number and the time.
        let filler = number.trim_start_matches('F').split('\n').next().unwrap_or_default();
        let former = format!("{source}\n{filler}\n{what}\n{at}\n1");
        let own = if named.is_series { timed(number) } else { plain(number) };
        let mut others = Vec::new();
        for number in &order.numbers {
            others.extend([plain(number), timed(number)]);
        }
        others.retain(|other| *other != own);
        let (id, former) = (self.hashed(&own), hashed(&former));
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

    fn hashed(&mut self, name: &str) -> ObservationId {
        let used = self.used.entry(name.to_owned()).and_modify(|count| *count += 1).or_insert(1);
        id_of(name, *used)
    }
}

fn id_of(name: &str, used: usize) -> ObservationId {
    hashed(&format!("{name}\n{used}"))
}

fn hashed(text: &str) -> ObservationId {
    let digest = MessageDigest::of(text.as_bytes()).to_hex();
    ObservationId::new(format!("hl7-{}", &digest[..32]))
}
