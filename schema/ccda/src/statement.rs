//! Classifies clinical statements by their templates, or otherwise by their class and section, and
//! dispatches them for conversion.

pub(crate) mod allergy;
pub(crate) mod care;
pub(crate) mod condition;
pub(crate) mod coverage;
pub(crate) mod device;
pub(crate) mod directive;
pub(crate) mod dosage;
pub(crate) mod imaging;
pub(crate) mod immunization;
pub(crate) mod medication;
pub(crate) mod note;
pub(crate) mod observation;
pub(crate) mod panel;
pub(crate) mod plan;
pub(crate) mod procedure;
pub(crate) mod report;
pub(crate) mod visit;

use serde_json::Value;

use crate::document::Document;
use crate::limits::STATEMENT_DEPTH_MAX;
use crate::xml::Element;

/// The element names of clinical statements.
const CLASSES: [&str; 9] = [
    "act",
    "encounter",
    "observation",
    "observationMedia",
    "organizer",
    "procedure",
    "regionOfInterest",
    "substanceAdministration",
    "supply",
];

/// A clinical statement with its context.
#[derive(Clone, Copy)]
pub(crate) struct Statement<'a> {
    pub(crate) element: &'a Element,
    /// The enclosing statement.
    pub(crate) parent: Option<&'a Element>,
    /// The LOINC code of the enclosing section.
    pub(crate) section: &'a str,
    pub(crate) depth: usize,
}

/// The kind of a clinical statement.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    /// An allergy or intolerance, or the absence of any.
    Allergy,
    /// The birth sex, which is stored in the `Patient` resource.
    BirthSex,
    /// A care team.
    CareTeam,
    /// A problem, diagnosis or concern.
    Condition,
    /// Insurance coverage.
    Coverage,
    /// A detail that is converted together with its enclosing statement.
    Detail,
    /// An advance directive.
    Directive,
    /// A medication dispense.
    Dispense,
    /// A goal.
    Goal,
    /// An immunisation, or the reason why it was not given.
    Immunization,
    /// A medication statement, administration or request.
    Medication,
    /// A communication.
    Message,
    /// A note.
    Note,
    /// An observation.
    Observation,
    /// Vital signs that were taken together.
    Panel,
    /// An image.
    Picture,
    /// A planned, requested or ordered activity.
    Plan,
    /// A procedure.
    Procedure,
    /// A reportability determination from a public health agency.
    Reportability,
    /// A relative's medical history.
    Relative,
    /// A group of results.
    Results,
    /// A device in use.
    Supply,
    /// An imaging study.
    Study,
    /// An encounter.
    Visit,
    /// A container for other statements, with no content of its own.
    Wrapper,
}

/// The templates that determine the kind of a statement, without the prefix
/// `2.16.840.1.113883.10.20.`.
const TEMPLATES: [(&str, Kind); 80] = [
    ("22.4.7", Kind::Allergy),
    ("24.3.90", Kind::Allergy),
    ("1.18", Kind::Allergy),
    ("22.4.200", Kind::BirthSex),
    ("22.4.500", Kind::CareTeam),
    ("22.4.4", Kind::Condition),
    ("1.28", Kind::Condition),
    ("22.4.60", Kind::Coverage),
    ("1.20", Kind::Coverage),
    ("22.4.48", Kind::Directive),
    ("1.17", Kind::Directive),
    ("22.4.18", Kind::Dispense),
    ("22.4.121", Kind::Goal),
    ("22.4.52", Kind::Immunization),
    ("22.4.120", Kind::Medication),
    ("22.4.16", Kind::Medication),
    ("22.4.42", Kind::Medication),
    ("1.24", Kind::Medication),
    ("22.4.141", Kind::Message),
    ("22.4.202", Kind::Note),
    ("22.4.26", Kind::Panel),
    ("1.35", Kind::Panel),
    ("22.4.39", Kind::Plan),
    ("22.4.40", Kind::Plan),
    ("22.4.41", Kind::Plan),
    ("22.4.43", Kind::Plan),
    ("22.4.44", Kind::Plan),
    ("22.4.130", Kind::Plan),
    ("22.4.140", Kind::Plan),
    ("22.4.12", Kind::Procedure),
    ("22.4.14", Kind::Procedure),
    ("1.29", Kind::Procedure),
    ("15.2.3.13", Kind::Reportability),
    ("22.4.45", Kind::Relative),
    ("1.23", Kind::Relative),
    ("22.4.1", Kind::Results),
    ("1.32", Kind::Results),
    ("22.4.50", Kind::Supply),
    ("1.34", Kind::Supply),
    ("6.2.6", Kind::Study),
    ("22.4.49", Kind::Visit),
    ("1.21", Kind::Visit),
    ("15.2.3.34", Kind::Wrapper),
    ("22.4.108", Kind::Wrapper),
    ("22.4.131", Kind::Wrapper),
    ("22.4.132", Kind::Wrapper),
    ("22.4.135", Kind::Wrapper),
    ("22.4.136", Kind::Wrapper),
    ("22.4.146", Kind::Wrapper),
    ("22.4.3", Kind::Wrapper),
    ("22.4.30", Kind::Wrapper),
    ("22.4.33", Kind::Wrapper),
    ("22.4.34", Kind::Wrapper),
    ("22.4.35", Kind::Wrapper),
    ("22.4.36", Kind::Wrapper),
    ("22.4.51", Kind::Wrapper),
    ("22.4.65", Kind::Wrapper),
    ("22.4.80", Kind::Wrapper),
    ("1.27", Kind::Wrapper),
    ("22.4.5", Kind::Detail),
    ("22.4.6", Kind::Detail),
    ("22.4.8", Kind::Detail),
    ("22.4.9", Kind::Detail),
    ("22.4.17", Kind::Detail),
    ("22.4.19", Kind::Detail),
    ("22.4.20", Kind::Detail),
    ("22.4.28", Kind::Detail),
    ("22.4.31", Kind::Detail),
    ("22.4.53", Kind::Detail),
    ("22.4.64", Kind::Detail),
    ("22.4.118", Kind::Detail),
    ("22.4.122", Kind::Detail),
    ("22.4.123", Kind::Detail),
    ("22.4.143", Kind::Detail),
    ("22.4.145", Kind::Detail),
    ("22.4.147", Kind::Detail),
    ("22.4.418", Kind::Detail),
    ("22.4.419", Kind::Detail),
    ("22.4.502", Kind::Detail),
    ("15.2.3.37", Kind::Detail),
];

/// Codes that identify a `Kind::Detail`, such as a status, comment or severity. Many senders omit
/// the template id of these statements.
const DETAILS: [&str; 8] =
    ["33999-4", "48767-8", "76662-6", "77975-1", "82606-5", "92235-1", "92236-9", "SEV"];

/// Returns whether an element name belongs to the body of a document.
pub(crate) fn is_part(name: &str) -> bool {
    const BODIES: [&str; 5] =
        ["component", "entry", "entryRelationship", "section", "structuredBody"];
    BODIES.contains(&name) || CLASSES.contains(&name)
}

/// Returns the clinical statements that are direct children of an element.
pub(crate) fn child_statements(element: &Element) -> impl Iterator<Item = &Element> {
    element.elements().filter(|child| CLASSES.contains(&&*child.name))
}

/// Returns the component and related statements of a statement.
pub(crate) fn parts(element: &Element) -> impl Iterator<Item = &Element> {
    let links = element.elements();
    links
        .filter(|link| matches!(&*link.name, "entryRelationship" | "component"))
        .flat_map(child_statements)
}

impl<'a> Statement<'a> {
    /// Returns a statement nested in this one.
    pub(crate) fn part(self, element: &'a Element) -> Self {
        Self { element, parent: Some(self.element), depth: self.depth + 1, ..self }
    }

    /// Returns whether the statement records an actual event rather than an intent.
    pub(crate) fn is_event(self) -> bool {
        matches!(self.element.attribute("moodCode"), None | Some("EVN"))
    }

    fn kind(self) -> Kind {
        let element = self.element;
        let known = element.templates().filter_map(|template| {
            TEMPLATES.iter().find(|(known, _)| *known == template).map(|(_, kind)| *kind)
        });
        if let Some(kind) = known.min_by_key(|kind| *kind == Kind::Wrapper) {
            // A top-level entry of a section cannot be a detail of another statement.
            let is_alone = kind == Kind::Detail && self.parent.is_none();
            return if is_alone { self.kind_from_class() } else { kind };
        }
        if self.parent.is_some() && DETAILS.contains(&element.code()) {
            return Kind::Detail;
        }
        self.kind_from_class()
    }

    /// Determines the kind from the statement's class and section.
    fn kind_from_class(self) -> Kind {
        let is_event = self.is_event();
        match &*self.element.name {
            "observation" if self.element.attribute("moodCode") == Some("GOL") => Kind::Goal,
            "observation" if !is_event => Kind::Plan,
            "observation" => match self.section {
                "48765-2" => Kind::Allergy,
                "11450-4" | "11348-0" | "46241-6" | "11535-2" | "75310-3" => Kind::Condition,
                "42348-3" => Kind::Directive,
                _ if self.element.has_template("22.4.19") => Kind::Condition,
                _ => Kind::Observation,
            },
            "organizer" => match self.section {
                "30954-2" => Kind::Results,
                "8716-3" => Kind::Panel,
                "10157-6" => Kind::Relative,
                _ if self.element.attribute("classCode") == Some("BATTERY") => Kind::Results,
                _ => Kind::Wrapper,
            },
            "substanceAdministration" if self.section == "11369-6" && is_event => {
                Kind::Immunization
            }
            "substanceAdministration" => Kind::Medication,
            "supply" if is_event => Kind::Supply,
            "supply" => Kind::Plan,
            "encounter" if is_event => Kind::Visit,
            "encounter" => Kind::Plan,
            "procedure" if is_event => Kind::Procedure,
            "procedure" => Kind::Plan,
            "observationMedia" => Kind::Picture,
            "act" if self.element.code() == "113014" => Kind::Study,
            "act" if !is_event => Kind::Plan,
            "act" if parts(self.element).next().is_some() => Kind::Wrapper,
            "act" if self.element.code() == "34109-9" => Kind::Note,
            "act" if self.element.code() == "420008001" => Kind::Observation,
            "act" if !self.element.code().is_empty() => Kind::Procedure,
            _ => Kind::Wrapper,
        }
    }
}

/// Adds the resources for the statements nested in a statement.
pub(crate) fn inner<'a>(document: &mut Document<'a>, statement: Statement<'a>) -> Vec<Value> {
    let mut built = Vec::new();
    for part in parts(statement.element) {
        built.extend(read(document, statement.part(part)));
    }
    built
}

/// Returns whether a reference points to a resource of the given type.
pub(crate) fn refers_to_type(reference: &Value, kind: &str) -> bool {
    let target = schema_conversion::parse_draft_link(crate::document::target(reference));
    target.is_some_and(|(known, _)| known == kind)
}

/// Adds the resources for a statement and returns references to them.
pub(crate) fn read<'a>(document: &mut Document<'a>, statement: Statement<'a>) -> Vec<Value> {
    let element = statement.element;
    // A statement with a null flavour has no content to convert.
    if element.attribute("nullFlavor").is_some() || document.is_full(element) {
        return Vec::new();
    }
    if statement.depth > STATEMENT_DEPTH_MAX {
        document.source.limit_exceeded(element, "statements are nested too deeply");
        return Vec::new();
    }
    let read = match statement.kind() {
        Kind::Allergy => allergy::read,
        Kind::BirthSex => {
            crate::patient::add_birth_sex(document, element);
            return vec![document.person.clone()];
        }
        Kind::CareTeam => care::team,
        Kind::Condition => condition::read,
        Kind::Coverage => coverage::read,
        Kind::Detail => return Vec::new(),
        Kind::Directive => directive::read,
        Kind::Dispense => medication::dispense,
        Kind::Goal => plan::goal,
        Kind::Immunization if statement.is_event() => immunization::read,
        Kind::Immunization | Kind::Medication => medication::read,
        Kind::Message => care::add_communication,
        Kind::Note => note::read,
        Kind::Observation => observation::read,
        Kind::Panel => panel::read,
        Kind::Picture => note::add_image,
        Kind::Plan => plan::read,
        Kind::Procedure => procedure::read,
        Kind::Reportability => report::add_reportability,
        Kind::Relative => condition::relative,
        Kind::Results => panel::results,
        Kind::Study => imaging::study,
        Kind::Supply => device::read,
        Kind::Visit => visit::read,
        Kind::Wrapper => {
            let is_alone = statement.parent.is_none() && parts(element).next().is_none();
            if is_alone && element.attribute("negationInd") == Some("true") {
                // A negated, empty wrapper means that there are no concerns.
                return condition::read(document, statement);
            }
            if is_alone {
                document.source.fault(element, "the entry has no FHIR equivalent");
            }
            return inner(document, statement);
        }
    };
    read(document, statement)
}
