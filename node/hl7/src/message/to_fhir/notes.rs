//! Converts NTE segments. The decoder stores the notes of a result, and the `schema-hl7-to-fhir`
//! maps store those of the resources that they produce. The notes of a reported order are added to
//! its report and its results. Every other note becomes a Communication, so that no note about a
//! patient is lost.

use std::collections::{BTreeMap, BTreeSet};

use actors_patient::command::Command;
use actors_runtime::SubmitError;
use schema_hl7::message::Segment;
use schema_types::clinical::Observation;
use schema_types::phi::Phi;
use serde_json::{Value, json};

use super::diagnoses_allergies::reference;
use super::resource_set::Drafts;
use super::{ResourceBuilder, SegmentResource};

/// Maximum number of characters of an order's notes that are copied to one of its results.
const COPY_CHARACTERS_MAX: usize = 1_000;
/// Maximum number of characters of an order's notes that are copied to all its results in total.
const COPIES_CHARACTERS_MAX: usize = 100_000;

/// Consecutive NTE segments.
struct Note<'m> {
    /// The segment that they follow.
    owner: Segment<'m>,
    lines: Vec<Segment<'m>>,
}

/// The notes and OBX segments of one OBR.
#[derive(Default)]
struct OrderNotes<'m> {
    lines: Vec<Segment<'m>>,
    results: Vec<Segment<'m>>,
}

/// The results of a command, by the position of their OBX segment.
type Results<'a> = BTreeMap<String, Vec<&'a mut Observation>>;

fn text_of(lines: &[Segment<'_>]) -> String {
    let lines = lines.iter().flat_map(|nte| nte.field(3).repetitions());
    let lines: Vec<String> = lines.map(|line| line.text().trim().to_owned()).collect();
    lines.join("\n").trim().to_owned()
}

fn notes_of<'m>(segments: &[Segment<'m>]) -> Vec<Note<'m>> {
    let mut notes: Vec<Note<'m>> = Vec::new();
    for segment in segments {
        match notes.last_mut() {
            Some(note) if segment.is_attached() => {
                note.lines.extend(Some(*segment).filter(|one| one.is("NTE")));
            }
            _ => notes.push(Note { owner: *segment, lines: Vec::new() }),
        }
    }
    notes
}

/// Groups notes and results by the sequence number of their OBR. `is_behind` is true if an ORC
/// follows its OBR and a specimen precedes it.
fn orders_of<'m>(notes: &[Note<'m>], is_behind: bool) -> BTreeMap<usize, OrderNotes<'m>> {
    let (mut orders, mut pending) = (BTreeMap::<usize, OrderNotes<'m>>::new(), Vec::new());
    let mut current = None;
    for Note { owner, lines } in notes {
        match (owner.name().as_str(), is_behind) {
            ("PID" | "RXA" | "RXD" | "RXE" | "RXO", _) => (current, pending) = (None, Vec::new()),
            ("ORC", false) | ("SPM", true) => (current, pending) = (None, lines.clone()),
            ("OBR", _) => {
                current = Some(owner.sequence());
                pending.extend(lines);
                orders.entry(owner.sequence()).or_default().lines.append(&mut pending);
            }
            (name @ ("ORC" | "SPM" | "TQ1" | "OBX"), _) => {
                let Some(order) = current.and_then(|at| orders.get_mut(&at)) else { continue };
                match name {
                    "OBX" => order.results.push(*owner),
                    _ => order.lines.extend(lines),
                }
            }
            _ => {}
        }
    }
    orders
}

fn results_of(command: &mut Command) -> Results<'_> {
    let observations = if let Command::RecordObservations(report) = command {
        &mut report.observations
    } else if let Command::ApplyAdt(report) = command {
        &mut report.observations
    } else {
        return Results::new();
    };
    let mut results = Results::new();
    for one in observations {
        results.entry(one.provenance.position.clone()).or_default().push(one);
    }
    results
}

fn position_of(obx: &Segment<'_>) -> String {
    format!("OBX-{}", obx.sequence())
}

/// Prepends the notes of an order to the notes of its results. Returns whether they were copied in
/// full.
fn copy_to_results(text: &str, order: &OrderNotes<'_>, results: &mut Results<'_>) -> bool {
    let positions: Vec<String> = order.results.iter().map(position_of).collect();
    let count: usize = positions.iter().filter_map(|at| results.get(at)).map(Vec::len).sum();
    let Some(share) = COPIES_CHARACTERS_MAX.checked_div(count) else { return false };
    let mut copy: String = text.chars().take(share.min(COPY_CHARACTERS_MAX)).collect();
    let is_whole = copy.len() == text.len();
    if !is_whole {
        copy.push_str(" [continued in the notes of the order]");
    }
    for at in &positions {
        for one in results.get_mut(at).into_iter().flatten() {
            let own = one.details.note.expose();
            // A result that is only being confirmed retains its existing notes.
            if !own.starts_with(&copy) {
                one.details.note = Phi::new(format!("{copy}\n{own}").trim_end().to_owned());
            }
        }
    }
    is_whole
}

impl ResourceBuilder<'_> {
    /// Stores the notes in a patient's segments that have not been stored elsewhere. `stay` is the
    /// id of the Encounter, or empty.
    pub(super) async fn add_notes(
        &self,
        drafts: &mut Drafts,
        command: &mut Command,
        segments: &[Segment<'_>],
        has_orders_behind: bool,
        stay: &str,
    ) -> Result<(), SubmitError> {
        let (mut notes, mut results) = (notes_of(segments), results_of(command));
        for Note { owner, lines } in &mut notes {
            let result = owner.is("OBX").then(|| results.get(&position_of(owner))?.first());
            let stored = result.flatten().map_or("", |one| one.details.note.expose().as_str());
            let is_in_result = !stored.is_empty() && stored.contains(&text_of(lines));
            lines.retain(|nte| {
                let is_new = self.mark_read(nte);
                is_new && !is_in_result
            });
        }
        let mut copied = BTreeSet::new();
        for (obr, order) in orders_of(&notes, has_orders_behind) {
            let text = text_of(&order.lines);
            if text.is_empty() {
                continue;
            }
            let mut is_stored = copy_to_results(&text, &order, &mut results);
            if let Some(report) = drafts.report_of(obr) {
                report.body.insert("conclusion".to_owned(), Value::from(text));
                is_stored = true;
            }
            copied.extend(order.lines.iter().filter(|_| is_stored).map(Segment::sequence));
        }
        for mut note in notes {
            note.lines.retain(|nte| !copied.contains(&nte.sequence()));
            if let Some(converted) = self.communication(&note, stay) {
                drafts.add_finding(self, converted, stay).await?;
            }
        }
        Ok(())
    }

    /// Converts a note to a Communication, which is identified by its text, its encounter and the
    /// segment it annotates.
    fn communication(&self, note: &Note<'_>, stay: &str) -> Option<SegmentResource> {
        let (first, text, owner) = (note.lines.first()?, text_of(&note.lines), &note.owner);
        let (topic, about) = match owner.name().as_str() {
            "MSH" | "SFT" | "UAC" | "EVN" | "PID" | "PD1" | "ARV" | "PV1" | "PV2" => {
                ("Note on the patient".to_owned(), "")
            }
            name => (format!("Note on an HL7 v2 {name} segment"), owner.raw()),
        };
        let name = ["note", stay, about, &text].join("\n");
        let resource = json!({
            "status": "completed",
            "topic": { "text": topic },
            "encounter": { "reference": reference("Encounter", stay) },
            "sent": self.mapping.date_time(&first.field(6)),
            "payload": [{ "contentString": text }],
        });
        (!text.is_empty())
            .then(|| SegmentResource::new("Communication", &[name], resource).at(first))
    }
}
