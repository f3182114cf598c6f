//! Converts rows to resources. Consecutive rows for the same patient are stored together.

use std::collections::BTreeMap;

use schema_conversion::delimited::{self, Row, RowFault};
use schema_conversion::{
    ConversionContext, Draft, DraftName, Part, PartList, Parts, Refusal, SkippedItem, link,
};
use schema_types::error_code::ErrorCode;
use schema_types::ids::MessageDigest;
use schema_types::phi::Phi;

use crate::cell::{CellError, Reader};
use crate::mapping::Mapping;
use crate::rows::Table;

/// Maximum number of rows that are stored together.
const PART_ROWS_MAX: usize = 200;
/// Minimum number of columns for which the cell count alone identifies a row. In a table this wide,
/// a line with as many cells as the header is treated as a row even if its values are invalid.
const DISTINCTIVE_WIDTH: usize = 5;

/// Like `read_parts`, but collects every `Part` in memory.
///
/// # Errors
/// As [`read_parts`].
pub fn read(
    bytes: &[u8],
    mapping: &Mapping,
    reading: &ConversionContext<'_>,
) -> Result<Vec<Part>, Refusal> {
    read_parts(bytes, mapping, reading)?.collect()
}

/// Converts a table into `Part`s, which are groups of rows that are stored together. Every row ends
/// up in a `Part`, either as converted resources or as a skipped item (LOSS-1).
///
/// # Errors
/// Fails if the table has no rows, lacks a column that the mapping uses, or has too many values for
/// its size.
pub fn read_parts(
    bytes: &[u8],
    mapping: &Mapping,
    reading: &ConversionContext<'_>,
) -> Result<Parts, Refusal> {
    let table = Table::open(bytes, mapping)?;
    let convert = |row: &[&str], place: &str| {
        let reader = Reader { columns: &table.columns, row, order: mapping.order, reading };
        drafts(mapping, &reader, place)
    };
    let is_row = |cells: &[&str]| {
        let is_complete = cells.len() == table.width && table.width >= DISTINCTIVE_WIDTH;
        is_complete || cells.len() * 2 > table.width && convert(cells, "").is_ok()
    };
    let mut builder = PartBuilder::new(table.head(), bytes.len());
    for Row { line, text, cells } in
        delimited::rows(table.body(), table.separator, table.width, is_row)
    {
        let number = table.lines_above + line;
        let place = format!("row {number}");
        let converted = cells.map_err(|fault| fault.to_string()).and_then(|cells| {
            let cells: Vec<&str> = cells.iter().map(AsRef::as_ref).collect();
            let drafts = convert(&cells, &place);
            drafts.map_err(|CellError { column, reason }| format!("{reason} in column {column}"))
        });
        match converted.and_then(|drafts| builder.check_repeats(drafts, number)) {
            Ok(drafts) => builder.add(drafts, &place, text),
            Err(reason) => builder.skip(number, reason, text),
        }
        builder.finished.check()?;
    }
    builder.close();
    if builder.finished.is_empty() {
        return Err(Refusal::new(ErrorCode::FileMissing, "", "the table has no rows"));
    }
    builder.finished.finish()
}

fn drafts(mapping: &Mapping, row: &Reader<'_>, place: &str) -> Result<Vec<Draft>, CellError> {
    let mut drafts: Vec<Draft> = Vec::with_capacity(mapping.templates.len());
    let mut links: BTreeMap<String, String> = BTreeMap::new();
    for template in &mapping.templates {
        let filled = template.fill(row, &|kind| links.get(kind).cloned())?;
        let Some(filled) = filled else { continue };
        let name = DraftName::Sender(filled.name);
        let kind = &template.resource_type;
        links.entry(kind.clone()).or_insert_with(|| link(kind, &name));
        drafts.push(Draft::new(name, place, filled.resource));
    }
    Ok(drafts)
}

/// Collects rows into `Part`s, which are groups of rows that are stored together.
struct PartBuilder<'a> {
    head: &'a str,
    finished: PartList,
    open: Option<Part>,
    /// The patient of the `Part` that is being filled. `rows` counts the rows in that `Part`.
    person: Option<DraftName>,
    rows: usize,
    /// The content fingerprint and row number of each Observation so far, keyed by its identifying
    /// key (`DraftName`) and status.
    observations: BTreeMap<Fingerprint, (Fingerprint, usize)>,
}

type Fingerprint = [u8; 16];

fn fingerprint(text: &str) -> Fingerprint {
    MessageDigest::of(text.as_bytes()).0.first_chunk().copied().unwrap_or_default()
}

fn is_same_resource(one: &Draft, other: &Draft) -> bool {
    one.name == other.name && one.resource_type() == other.resource_type()
}

impl<'a> PartBuilder<'a> {
    fn new(head: &'a str, length: usize) -> Self {
        let (finished, observations) = (PartList::for_input(length), BTreeMap::new());
        Self { head, finished, open: None, person: None, rows: 0, observations }
    }

    /// Rejects a row whose measurement would replace another from the same file, because it could
    /// be either a second measurement or a correction. A row with a different status is a new
    /// version.
    fn check_repeats(&mut self, drafts: Vec<Draft>, row: usize) -> Result<Vec<Draft>, String> {
        let mut added = BTreeMap::new();
        for draft in drafts.iter().filter(|draft| draft.resource_type() == "Observation") {
            let resource = draft.resource.expose();
            let name = fingerprint(&format!("{}{}", resource["status"], draft.name.as_text()));
            let content = fingerprint(&resource.to_string());
            match self.observations.get(&name).or_else(|| added.get(&name)) {
                Some((earlier, first)) if *earlier != content => {
                    return Err(format!(
                        "row {first} has a different value for the same patient, code and time; \
                         give the rows different times, or distinguish them with name_by in the \
                         mapping"
                    ));
                }
                Some(_) => {}
                None => drop(added.insert(name, (content, row))),
            }
        }
        self.observations.extend(added);
        Ok(drafts)
    }

    fn close(&mut self) {
        self.finished.extend(self.open.take());
        (self.person, self.rows) = (None, 0);
    }

    /// Appends the text of a row to the `Part` that is being filled, starting one if there is none.
    fn append(&mut self, place: &str, text: &str) -> &mut Part {
        self.rows += 1;
        let part = self.open.get_or_insert_with(|| {
            let bytes = Phi::new(self.head.as_bytes().to_vec());
            Part { place: place.to_owned(), bytes, ..Part::default() }
        });
        let mut bytes = std::mem::take(&mut part.bytes).into_exposed();
        bytes.extend_from_slice(text.as_bytes());
        part.bytes = Phi::new(bytes);
        part
    }

    /// Adds a row. It joins the `Part` that is being filled if it has the same patient and changes
    /// none of the resources already in that `Part`.
    fn add(&mut self, drafts: Vec<Draft>, place: &str, text: &str) {
        let person = drafts.iter().find(|draft| draft.resource_type() == "Patient");
        let person = person.map(|draft| draft.name.clone());
        let mut earlier = self.open.iter().flat_map(|part| &part.drafts);
        let is_changed = earlier.any(|old| {
            let differs = |new: &Draft| new.resource.expose() != old.resource.expose();
            drafts.iter().any(|new| is_same_resource(old, new) && differs(new))
        });
        if person.is_none() || person != self.person || self.rows >= PART_ROWS_MAX || is_changed {
            self.close();
        }
        self.person = person;
        let part = self.append(place, text);
        for draft in drafts {
            if !part.drafts.iter().any(|other| is_same_resource(other, &draft)) {
                part.drafts.push(draft);
            }
        }
    }

    /// Skips a row. After an unclosed quote, the row's text includes the following lines that
    /// cannot be parsed as rows, and each of them is reported.
    fn skip(&mut self, number: usize, reason: String, text: &str) {
        self.close();
        let left = |number, reason| {
            SkippedItem::new(ErrorCode::FileValue, format!("row {number}"), reason)
        };
        let is_unclosed = reason == RowFault::UnclosedQuote.to_string();
        let part = self.append(&format!("row {number}"), text);
        part.left.push(left(number, reason));
        let attached = delimited::lines(text).zip(number..).skip(1);
        for (_, line) in attached.filter(|(text, _)| is_unclosed && !text.trim().is_empty()) {
            let reason = format!("cannot be read as a row, and may continue row {number}");
            part.left.push(left(line, reason));
        }
        self.close();
    }
}
