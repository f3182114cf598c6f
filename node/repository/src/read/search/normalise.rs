//! Parses and normalises a search query: expands codes using the terminology, gives each assigning
//! authority one canonical name, and resolves patients to their record keys.

use node_gateway::error::ApiError;
use node_gateway::limits::MERGED_RECORDS_MAX;
use schema_fhir::{FhirError, Reference};
use schema_fhir_r4::definitions::SearchKind;
use schema_fhir_r4::search::{
    Condition, Modifier, ProblemKind, Query, QueryValue, ReferenceValue, SearchProblem, Token,
};
use schema_fhir_r4::terminology::{
    Terminology, TerminologyError, TerminologyErrorKind, codes_above, codes_below, codes_of,
};
use schema_types::error_code::ErrorCode;

use super::loader::SearchLoader;
use super::lookup::combined_time_range;
use super::{Searcher, too_many};
use crate::patient_reference;
use crate::search_index::main_date;
use crate::terminology::consult;

/// Maximum number of codes that a value set may expand to in a search.
const CODES_MAX: usize = 10_000;

fn search_problem_error(problem: &SearchProblem) -> ApiError {
    let code = match problem.kind {
        ProblemKind::TooCostly => ErrorCode::EntityLimit,
        ProblemKind::Unknown
        | ProblemKind::Modifier
        | ProblemKind::Value
        | ProblemKind::NotSupported => ErrorCode::FhirSearchParameter,
    };
    let kind = match problem.kind {
        ProblemKind::TooCostly => "too-costly",
        ProblemKind::Value => "invalid",
        ProblemKind::Unknown | ProblemKind::Modifier | ProblemKind::NotSupported => "not-supported",
    };
    let refused = FhirError::new(code, &problem.parameter, problem.reason.clone());
    refused.with_status(400).with_issue_type(kind).into()
}

/// Parses a query and expands its value set and code hierarchy conditions.
pub(super) async fn parse(
    searcher: &Searcher<'_>,
    searched: Option<&str>,
    pairs: &[(String, String)],
) -> Result<Query, ApiError> {
    let query = Query::parse(searched, pairs, searcher.handling);
    let now = searcher.gateway.runtime.now().unix_micros();
    let mut query = query
        .map_err(|problem| search_problem_error(&problem))?
        .bind_context(now, searcher.base_url);
    let mut needs_terminology = false;
    for condition in &mut query.conditions {
        condition.visit(&mut |criterion| {
            let is_token = criterion.parameter.kind == SearchKind::Token;
            let is_set = matches!(criterion.modifier, Modifier::In | Modifier::NotIn);
            let is_level = matches!(criterion.modifier, Modifier::Above | Modifier::Below);
            needs_terminology |= is_set || is_level && is_token;
        });
    }
    if needs_terminology {
        let conditions = query.conditions.clone();
        let replaced = consult(searcher.gateway, move |terms| {
            let mut conditions = conditions.clone();
            for condition in &mut conditions {
                condition.replace_codes(&mut |modifier, wanted| codes(terms, modifier, wanted))?;
            }
            Ok(conditions)
        });
        query.conditions = replaced.await?.map_err(|refusal| {
            let code = ErrorCode::FhirSearchParameter;
            let unknown = FhirError::new(code, "", refusal.details).with_status(400);
            ApiError::from(unknown)
        })?;
    }
    Ok(query)
}

/// Returns the codes in a value set, or the codes above or below a given code.
fn codes(
    terms: &dyn Terminology,
    modifier: &Modifier,
    wanted: &QueryValue,
) -> Result<Vec<Token>, TerminologyError> {
    let token = |system: &str, code: &str| Token {
        system: system.to_owned(),
        code: code.to_owned(),
        ..Token::default()
    };
    match wanted {
        QueryValue::Uri(value_set) => {
            let found = codes_of(terms, value_set, CODES_MAX)?;
            Ok(found.iter().map(|(system, code)| token(system, code)).collect())
        }
        QueryValue::Token { system: Some(system), code: Some(code) } => {
            let found = if *modifier == Modifier::Above {
                codes_above(terms, system, code)?
            } else {
                codes_below(terms, system, code)?
            };
            Ok(found.iter().map(|code| token(system, code)).collect())
        }
        QueryValue::Token { .. }
        | QueryValue::Number(..)
        | QueryValue::Date(..)
        | QueryValue::String(_)
        | QueryValue::Reference(_)
        | QueryValue::Quantity(..)
        | QueryValue::Composite(_)
        | QueryValue::Codes(_) => {
            let details = "expected a value set URL, or a code with its system".to_owned();
            Err(TerminologyError { kind: TerminologyErrorKind::Invalid, details })
        }
    }
}

/// Normalises the patients and assigning authorities in a query. A patient who is specified by
/// record number, or who has merged records, is matched under each record key.
pub(super) async fn resolve_patient_names(
    library: &SearchLoader<'_>,
    query: &mut Query,
) -> Result<(), ApiError> {
    let base_url = library.searcher.base_url;
    let mut named = Vec::new();
    for condition in &mut query.conditions {
        condition.visit(&mut |criterion| {
            criterion
                .values
                .iter_mut()
                .for_each(|wanted| localise_search_reference(wanted, base_url));
            let is_identifier = criterion.parameter.code == "identifier"
                && criterion.modifier == Modifier::None
                || criterion.modifier == Modifier::Identifier;
            let may_be_patient = criterion.parameter.targets.contains(&"Patient");
            for wanted in &mut criterion.values {
                if let QueryValue::Token { system: Some(system), .. } = wanted
                    && is_identifier
                {
                    *system = library.authorities.authorities.canonical_name(system);
                }
                if let QueryValue::Reference(to) = wanted
                    && is_patient(to, may_be_patient)
                {
                    named.push(to.id.clone());
                }
            }
        });
    }
    named.sort();
    named.dedup();
    for id in named {
        let keys = records_of(library, &id).await?;
        for condition in &mut query.conditions {
            replace(condition, &id, &keys);
        }
    }
    Ok(())
}

/// Rewrites a reference to this server, or to another server's patient, to use the local id.
pub(super) fn localise_search_reference(wanted: &mut QueryValue, base_url: &str) {
    let QueryValue::Reference(to) = wanted else { return };
    let here = Reference::from_text(&to.url).relative_to_server(base_url);
    let is_ours = matches!(here, Reference::Local { .. });
    if let Reference::Local { resource_type, id } = here.into_local_reference()
        && (is_ours || resource_type == "Patient")
    {
        let resource_type = resource_type.to_owned();
        *to = ReferenceValue { resource_type, id, ..ReferenceValue::default() };
    }
}

fn is_patient(to: &ReferenceValue, may_be_patient: bool) -> bool {
    let is_type = to.resource_type == "Patient" || to.resource_type.is_empty() && may_be_patient;
    is_type && to.url.is_empty() && !to.id.is_empty()
}

fn replace(condition: &mut Condition, id: &str, keys: &[String]) {
    condition.visit(&mut |criterion| {
        let may_be_patient = criterion.parameter.targets.contains(&"Patient");
        let is_meant = |wanted: &QueryValue| {
            let QueryValue::Reference(to) = wanted else { return false };
            to.id == id && is_patient(to, may_be_patient)
        };
        if !criterion.values.iter().any(is_meant) {
            return;
        }
        let is_only = |wanted: &QueryValue| {
            let QueryValue::Reference(to) = wanted else { return false };
            to.resource_type == "Patient"
        };
        // A reference without a type may also point to a resource that is not a patient, so keep it
        // unless the parameter can only target a Patient or Group.
        let is_replaced =
            criterion.parameter.targets.iter().all(|of| matches!(*of, "Patient" | "Group"));
        criterion.values.retain(|wanted| !((is_replaced || is_only(wanted)) && is_meant(wanted)));
        criterion.values.extend(keys.iter().map(|key| {
            let (resource_type, id) = ("Patient".to_owned(), key.clone());
            QueryValue::Reference(ReferenceValue { resource_type, id, ..ReferenceValue::default() })
        }));
    });
}

/// Returns the keys of a patient's record and of the records merged into it.
pub(super) async fn records_of(
    library: &SearchLoader<'_>,
    id: &str,
) -> Result<Vec<String>, ApiError> {
    let gateway = library.searcher.gateway;
    let patient = patient_reference::resolve_patient_id_in(gateway, &library.snapshot, id).await?;
    let (mut keys, mut waiting) = (Vec::new(), vec![patient]);
    while let Some(patient) = waiting.pop() {
        if keys.iter().any(|key| key == patient.key()) {
            continue;
        }
        if keys.len() >= MERGED_RECORDS_MAX {
            return Err(too_many());
        }
        keys.push(patient.key().to_owned());
        waiting.extend(library.retired_into(&patient).await?);
    }
    Ok(keys)
}

/// Returns the time range that every match's main date (the date parameter that orders its type)
/// must overlap. It is unbounded unless the query is for a single type.
pub(super) fn dates(query: &Query) -> (i64, i64) {
    let all = (i64::MIN, i64::MAX);
    let [only] = query.types[..] else { return all };
    let of_date = query.conditions.iter().filter_map(|condition| {
        let Condition::Own(criterion) = condition else { return None };
        let is_date = main_date(only) == Some(criterion.parameter.code);
        if !is_date || criterion.modifier != Modifier::None {
            return None;
        }
        combined_time_range(&criterion.values)
    });
    of_date.fold(all, |all, one| (all.0.max(one.0), all.1.min(one.1)))
}
