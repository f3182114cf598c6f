//! A query as this server understands it: with the codes that a terminology knows, one name for
//! each authority, and people by their own keys.

use schema_fhir::{FhirError, Reference};
use schema_r4::definitions::SearchKind;
use schema_r4::search::{
    Condition, Modifier, ProblemKind, Query, ReferenceValue, SearchProblem, Token, Wanted,
};
use schema_r4::terminology::{
    Refusal, RefusalKind, Terminology, codes_above, codes_below, codes_of,
};
use schema_types::error_code::ErrorCode;

use super::library::Library;
use super::lookup::all_times;
use super::{Searcher, too_many};
use crate::error::ApiError;
use crate::fhir::found::main_date;
use crate::fhir::terminology::consult;
use crate::fhir::whom;
use crate::http::limits::JOINED_RECORDS_MAX;

/// Codes of a value set that a search compares with.
const CODES_MAX: usize = 10_000;

fn refusal(problem: &SearchProblem) -> ApiError {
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

/// Reads a query.
pub(super) async fn parse(
    searcher: &Searcher<'_>,
    searched: Option<&str>,
    pairs: &[(String, String)],
) -> Result<Query, ApiError> {
    let query = Query::parse(searched, pairs, searcher.handling);
    let now = searcher.gateway.runtime.now().unix_micros();
    let mut query = query.map_err(|problem| refusal(&problem))?.asked(now, searcher.base_url);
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

/// The codes that a value set has, or that are above or below one.
fn codes(
    terms: &dyn Terminology,
    modifier: &Modifier,
    wanted: &Wanted,
) -> Result<Vec<Token>, Refusal> {
    let token = |system: &str, code: &str| Token {
        system: system.to_owned(),
        code: code.to_owned(),
        ..Token::default()
    };
    match wanted {
        Wanted::Uri(value_set) => {
            let found = codes_of(terms, value_set, CODES_MAX)?;
            Ok(found.iter().map(|(system, code)| token(system, code)).collect())
        }
        Wanted::Token { system: Some(system), code: Some(code) } => {
            let found = if *modifier == Modifier::Above {
                codes_above(terms, system, code)?
            } else {
                codes_below(terms, system, code)?
            };
            Ok(found.iter().map(|code| token(system, code)).collect())
        }
        Wanted::Token { .. }
        | Wanted::Number(..)
        | Wanted::Date(..)
        | Wanted::String(_)
        | Wanted::Reference(_)
        | Wanted::Quantity(..)
        | Wanted::Composite(_)
        | Wanted::Codes(_) => {
            let details = "write a value set, or a code with its system".to_owned();
            Err(Refusal { kind: RefusalKind::Invalid, details })
        }
    }
}

/// Gives people and authorities the names that they have here: who is asked for by a record number,
/// or was joined with others, is found under each name.
pub(super) async fn name_people(library: &Library<'_>, query: &mut Query) -> Result<(), ApiError> {
    let base_url = library.searcher.base_url;
    let mut named = Vec::new();
    for condition in &mut query.conditions {
        condition.visit(&mut |criterion| {
            criterion.values.iter_mut().for_each(|wanted| keep_here(wanted, base_url));
            let is_identifier = criterion.parameter.code == "identifier"
                && criterion.modifier == Modifier::None
                || criterion.modifier == Modifier::Identifier;
            let may_be_patient = criterion.parameter.targets.contains(&"Patient");
            for wanted in &mut criterion.values {
                if let Wanted::Token { system: Some(system), .. } = wanted
                    && is_identifier
                {
                    *system = library.authorities.authorities.one_name(system);
                }
                if let Wanted::Reference(to) = wanted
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

/// Another server's patient has a name of its own here.
pub(super) fn keep_here(wanted: &mut Wanted, base_url: &str) {
    let Wanted::Reference(to) = wanted else { return };
    let here = Reference::from_text(&to.url).seen_from(base_url);
    let is_ours = matches!(here, Reference::Local { .. });
    if let Reference::Local { resource_type, id } = here.kept_here()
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
        let is_meant = |wanted: &Wanted| {
            let Wanted::Reference(to) = wanted else { return false };
            to.id == id && is_patient(to, may_be_patient)
        };
        if !criterion.values.iter().any(is_meant) {
            return;
        }
        let is_only = |wanted: &Wanted| {
            let Wanted::Reference(to) = wanted else { return false };
            to.resource_type == "Patient"
        };
        // Without a type it can be another thing as well.
        let is_replaced =
            criterion.parameter.targets.iter().all(|of| matches!(*of, "Patient" | "Group"));
        criterion.values.retain(|wanted| !((is_replaced || is_only(wanted)) && is_meant(wanted)));
        criterion.values.extend(keys.iter().map(|key| {
            let (resource_type, id) = ("Patient".to_owned(), key.clone());
            Wanted::Reference(ReferenceValue { resource_type, id, ..ReferenceValue::default() })
        }));
    });
}

/// The keys of a person's record and of those that were retired into it.
pub(super) async fn records_of(library: &Library<'_>, id: &str) -> Result<Vec<String>, ApiError> {
    let gateway = library.searcher.gateway;
    let patient = whom::known_in(gateway, &library.snapshot, id).await?;
    let (mut keys, mut waiting) = (Vec::new(), vec![patient]);
    while let Some(patient) = waiting.pop() {
        if keys.iter().any(|key| key == patient.key()) {
            continue;
        }
        if keys.len() >= JOINED_RECORDS_MAX {
            return Err(too_many());
        }
        keys.push(patient.key().to_owned());
        waiting.extend(library.retired_into(&patient).await?);
    }
    Ok(keys)
}

/// The time into which everything reaches that a query of one type can find.
pub(super) fn dates(query: &Query) -> (i64, i64) {
    let all = (i64::MIN, i64::MAX);
    let [only] = query.types[..] else { return all };
    let of_date = query.conditions.iter().filter_map(|condition| {
        let Condition::Own(criterion) = condition else { return None };
        let is_date = main_date(only) == Some(criterion.parameter.code);
        if !is_date || criterion.modifier != Modifier::None {
            return None;
        }
        all_times(&criterion.values)
    });
    of_date.fold(all, |all, one| (all.0.max(one.0), all.1.min(one.1)))
}
