//! Query responses: MSA, ERR on failure, QAK with the query status, the echoed QPD, the results,
//! and DSC if more results follow.

use actors_runtime::SubmitError;
use node_gateway::context::Gateway;
use node_gateway::identity::{self, Authorities};
use schema_hl7::ack::{AckCode, condition};
use schema_hl7::write::{HeaderFields, MessageWriter};
use schema_hl7::{Header, Message};
use schema_types::error_code::ErrorCode;
use serde_json::Value;

use crate::message::from_fhir::{identifiers, pid, vaccination, write_pv1};

/// The reason a query was rejected.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct QueryRejection {
    /// `AE` if the query is invalid; `AR` if it is unsupported, is denied to this system, or failed
    /// temporarily.
    pub(super) status: &'static str,
    pub(super) code: ErrorCode,
    /// Segment, field, repetition and component.
    pub(super) place: Option<(&'static str, usize, usize, usize)>,
    /// The error text. Contains no patient data.
    pub(super) reason: String,
}

/// A patient in a response.
pub(super) struct ResponsePatient {
    pub(super) patient: Value,
    /// The patient state with the current encounter, if the query requests it.
    pub(super) stay: Option<schema_types::patient::PatientState>,
}

/// The level of detail returned for matching patients.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum PatientDetail {
    /// All PID fields.
    Everything,
    /// Identifiers only.
    Numbers,
}

/// A query response.
pub(super) struct QueryResponse {
    pub(super) refusal: Option<QueryRejection>,
    /// QAK-2 if the query was not rejected: `OK`, `NF` or `TM`.
    pub(super) status: &'static str,
    pub(super) people: Vec<ResponsePatient>,
    pub(super) telling: PatientDetail,
    /// The assigning authorities whose identifiers were requested. Empty means all.
    pub(super) authorities: Vec<Vec<String>>,
    pub(super) vaccinations: Vec<Value>,
    /// The total number of matches.
    pub(super) total: Option<usize>,
    /// The continuation pointer for the next page.
    pub(super) next: Option<String>,
    /// MSH-21.
    pub(super) profile: &'static str,
}

impl QueryResponse {
    /// Returns a response with no matches.
    pub(super) const fn no_matches() -> Self {
        Self {
            refusal: None,
            status: "NF",
            people: Vec::new(),
            telling: PatientDetail::Everything,
            authorities: Vec::new(),
            vaccinations: Vec::new(),
            total: None,
            next: None,
            profile: "",
        }
    }

    pub(super) fn from_rejection(refusal: QueryRejection) -> Self {
        Self { refusal: Some(refusal), ..Self::no_matches() }
    }

    /// MSA-1.
    pub(super) fn code(&self) -> AckCode {
        match self.refusal.as_ref().map(|refusal| refusal.status) {
            None => AckCode::Accept,
            Some("AR") => AckCode::Reject,
            Some(_) => AckCode::Error,
        }
    }

    /// Serialises the response message.
    ///
    /// # Errors
    /// Fails if the assigning authorities cannot be read.
    pub(super) async fn write(
        &self,
        gateway: &Gateway,
        header: &Header,
        query: &Message,
        trigger: &str,
        control_id: &str,
    ) -> Result<Vec<u8>, SubmitError> {
        let known = identity::knowledge(gateway).await?;
        let structure = match trigger {
            "K21" | "K22" => "RSP_K21",
            "K23" => "RSP_K23",
            "ZV2" => "RSP_ZV2",
            _ => "RSP_K11",
        };
        let mut writer = MessageWriter::for_response(
            header,
            &HeaderFields {
                parties: [""; 4],
                at: gateway.runtime.now(),
                kind: &format!("RSP^{trigger}^{structure}"),
                control_id,
                version: "2.5",
                charset: "",
                profile: self.profile,
            },
        );
        let query_id = writer.escaped(&header.control_id);
        writer.segment("MSA", &[(1, self.code().as_str().to_owned()), (2, query_id)]);
        if let Some(refusal) = &self.refusal {
            write_error(&mut writer, refusal);
        }
        self.write_status(&mut writer, query);
        if let Some(qpd) = query.segment("QPD") {
            writer.copy_segment("QPD", qpd.raw());
        }
        for (index, person) in self.people.iter().enumerate() {
            self.write_person(&mut writer, index + 1, person, &known.authorities);
        }
        self.vaccinations.iter().for_each(|given| vaccination(&mut writer, given));
        if let Some(next) = &self.next {
            writer.segment("DSC", &[(1, next.clone()), (2, "I".to_owned())]);
        }
        Ok(writer.finish())
    }

    fn write_status(&self, writer: &mut MessageWriter, query: &Message) {
        let status = self.refusal.as_ref().map_or(self.status, |refusal| refusal.status);
        let returned = self.people.len().max(self.vaccinations.len());
        // The remaining count is only available if the total is.
        let counts = self.total.map(|total| [total, returned, total.saturating_sub(returned)]);
        let counts = counts.map(|counts| counts.map(|count| count.to_string()));
        let [total, returned, left] = counts.unwrap_or_default();
        let tag = query.field("QPD", 2).raw().to_owned();
        let name = query.field("QPD", 1).raw().to_owned();
        let fields =
            [(1, tag), (2, status.to_owned()), (3, name), (4, total), (5, returned), (6, left)];
        writer.segment("QAK", &fields);
    }

    fn write_person(
        &self,
        writer: &mut MessageWriter,
        number: usize,
        person: &ResponsePatient,
        known: &Authorities,
    ) {
        let is_wanted = |system: &str| {
            self.authorities.is_empty()
                || self
                    .authorities
                    .iter()
                    .any(|names| names.iter().any(|name| known.are_same(name, system)))
        };
        let numbers = identifiers(writer, &person.patient, known, is_wanted);
        let mut fields = vec![(3, numbers)];
        match self.telling {
            PatientDetail::Everything => {
                fields.insert(0, (1, number.to_string()));
                fields.extend(pid(writer, &person.patient));
            }
            // A patient's name can differ between assigning authorities, so IHE PIX omits it from
            // PID-5.
            PatientDetail::Numbers => {
                let none = writer.components(&["", "", "", "", "", "", "S"]);
                let names = [String::new(), none];
                fields.push((5, writer.join_parts(schema_hl7::write::Part::Repetition, &names)));
            }
        }
        writer.segment("PID", &fields);
        if let Some(state) = &person.stay {
            write_pv1(writer, state);
        }
    }
}

fn write_error(writer: &mut MessageWriter, refusal: &QueryRejection) {
    let (number, words) = condition(refusal.code);
    let place = refusal.place.map(|(segment, field, repetition, component)| {
        let numbers = [1, field, repetition, component].map(|number| match number {
            0 => String::new(),
            number => number.to_string(),
        });
        let [sequence, field, repetition, component] = numbers.each_ref().map(String::as_str);
        writer.components(&[segment, sequence, field, repetition, component])
    });
    let reason = writer.escaped(&refusal.reason);
    let fields = [
        (2, place.unwrap_or_default()),
        (3, writer.components(&[number, words, "HL70357"])),
        (4, "E".to_owned()),
        (5, writer.components(&[refusal.code.as_str(), &refusal.reason, "L"])),
        (8, reason),
    ];
    writer.segment("ERR", &fields);
}
