//! Policies in Cedar: who may do what, for which purpose, to whom. Default deny. Answers are
//! cached, because the same question is asked for each command of a session.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::str::FromStr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use actors_core::access::{Ask, Grant, Judge};
use actors_core::{CORRECT, ERASE, RECORD_CONSENT};
use cedar_policy::{
    Authorizer, Context, Decision, Entities, Entity, EntityId as Name, EntityTypeName, EntityUid,
    PolicySet, Request, RestrictedExpression,
};
use schema_types::audit::AuditAction;
use schema_types::ids::EntityKind;
use schema_types::privacy::ConsentDecision;

use crate::check;
use crate::scope;

/// What holds unless a site has policies of its own.
pub const DEFAULT_POLICIES: &str = include_str!("../policies.cedar");
/// Answers that are kept (LIM-1); then all are evaluated again.
const ANSWERS_MAX: usize = 16_384;

/// What belongs to no single patient, device or facility, with the group that policies name.
pub(crate) const DESKS: [(&str, &str); 15] = [
    ("alerts", "clinical-desks"),
    ("patients", "clinical-desks"),
    ("facilities", "clinical-desks"),
    ("query", "questions"),
    ("research", "questions"),
    ("quarantine", "operating-desks"),
    ("messages", "operating-desks"),
    ("sources", "operating-desks"),
    ("cluster", "operating-desks"),
    ("metrics", "operating-desks"),
    ("audit", "audit-desks"),
    ("sessions", "audit-desks"),
    ("policies", "governing-desks"),
    ("tenants", "governing-desks"),
    ("accounts", "governing-desks"),
];

/// The groups of directories; see `policies.cedarschema`.
pub(crate) const DIRECTORY_GROUPS: [&str; 3] = ["fhir-types", "reference-data", "payments"];
/// Resource types of payments, which may cover several patients.
const PAYMENT_TYPES: [&str; 2] = ["PaymentNotice", "PaymentReconciliation"];
/// Resource types that say nothing about any patient.
const REFERENCE_TYPES: [&str; 13] = [
    "CodeSystem",
    "ConceptMap",
    "Endpoint",
    "HealthcareService",
    "InsurancePlan",
    "Location",
    "Medication",
    "Organization",
    "Practitioner",
    "PractitionerRole",
    "Questionnaire",
    "Substance",
    "ValueSet",
];
/// How the operations begin that read patients for SQL queries, measures and cohorts.
const AGGREGATE_OPERATIONS: [&str; 4] = ["sql", "lake", "measure", "cohort"];

/// The names of all desks.
pub fn desks() -> impl Iterator<Item = &'static str> {
    DESKS.iter().map(|(desk, _)| *desk)
}

/// Policies that cannot be read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("policies: {}", self.shown())]
pub struct PolicyError {
    /// Where, from 1; 0 where no place is known.
    pub line: usize,
    /// Where in the line, from 1.
    pub column: usize,
    /// What, and what may be meant instead.
    pub text: String,
}

impl PolicyError {
    pub(crate) fn at(text: &str, error: &dyn miette::Diagnostic) -> Self {
        let (line, column, text) = check::told(text, error);
        Self { line, column, text }
    }

    fn of(error: impl std::fmt::Display) -> Self {
        Self { line: 0, column: 0, text: error.to_string() }
    }

    fn shown(&self) -> String {
        let Self { line, column, text } = self;
        if *line == 0 { text.clone() } else { format!("line {line}, column {column}: {text}") }
    }
}

/// A question, as far as an answer depends on it. Borrowed until its answer is kept: most questions
/// were asked before.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct PolicyQuestion<'a> {
    principal: Cow<'a, str>,
    roles: Cow<'a, [String]>,
    of_principal: Cow<'a, [String]>,
    is_emergency: bool,
    purpose: Cow<'a, str>,
    action: &'static str,
    resource: (&'static str, Cow<'a, str>),
    of_resource: Cow<'a, [String]>,
    labels: Cow<'a, [String]>,
    consent: ConsentDecision,
    records_consent: bool,
    relation: Relation,
}

/// How the resource relates to the request, beyond its kind and place.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Relation {
    None,
    /// The principal's own record.
    OwnRecord,
    /// A record that only enters an aggregate.
    Aggregate,
    /// A directory in one of [`DIRECTORY_GROUPS`].
    Directory(&'static str),
}

impl Relation {
    fn of(ask: &Ask<'_>) -> Self {
        let [types, reference_data, payments] = DIRECTORY_GROUPS;
        let is_aggregate = || AGGREGATE_OPERATIONS.iter().any(|one| ask.operation.starts_with(one));
        match (ask.entity.kind(), ask.entity.key().strip_prefix("directory.")) {
            (EntityKind::Patient, _) if ask.grant.is_patient_of(ask.entity, ask.facts) => {
                Self::OwnRecord
            }
            (EntityKind::Patient, _) if is_aggregate() => Self::Aggregate,
            (EntityKind::Facility, Some(name)) => {
                if REFERENCE_TYPES.contains(&name.split('.').next().unwrap_or(name)) {
                    Self::Directory(reference_data)
                } else if ask.facts.facilities.is_empty() {
                    // A directory that is asked for its content names itself in its facts.
                    Self::Directory(types)
                } else if PAYMENT_TYPES.contains(&name) {
                    Self::Directory(payments)
                } else {
                    Self::None
                }
            }
            (EntityKind::Patient | EntityKind::Device | EntityKind::Facility, _) => Self::None,
        }
    }
}

/// A judge by policies.
pub struct Policies(Mutex<CachedPolicies>);

/// The policies in force, with the answers that they gave.
struct CachedPolicies {
    policies: Arc<PolicySet>,
    answers: BTreeMap<PolicyQuestion<'static>, bool>,
}

impl Policies {
    /// Reads policies.
    ///
    /// # Errors
    /// [`PolicyError`] with the place.
    pub fn new(text: &str) -> Result<Self, PolicyError> {
        let policies = PolicySet::from_str(text).map_err(|error| PolicyError::at(text, &error))?;
        // A name that Cedar does not take would deny everything, one request at a time.
        PolicyQuestion::probe().decide(&policies)?;
        Ok(Self(Mutex::new(CachedPolicies {
            policies: Arc::new(policies),
            answers: BTreeMap::new(),
        })))
    }

    /// How many there are.
    #[must_use]
    pub fn count(&self) -> usize {
        self.rules().policies.num_of_policies()
    }

    /// The roles that they speak of.
    #[must_use]
    pub fn roles(&self) -> BTreeSet<String> {
        let policies = Arc::clone(&self.rules().policies);
        let named = policies.policies().flat_map(cedar_policy::Policy::entity_literals);
        let roles = named.filter(|one| one.type_name().to_string() == "Role");
        roles.map(|role| role.id().unescaped().to_owned()).collect()
    }

    /// Judges by others from now on.
    ///
    /// # Errors
    /// [`PolicyError`] as [`Policies::new`]; nothing changes then.
    pub fn replace(&self, text: &str) -> Result<(), PolicyError> {
        let new = Self::new(text)?.0.into_inner().unwrap_or_else(PoisonError::into_inner);
        *self.rules() = new;
        Ok(())
    }

    fn rules(&self) -> MutexGuard<'_, CachedPolicies> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl PolicyQuestion<'_> {
    fn decide(&self, policies: &PolicySet) -> Result<bool, PolicyError> {
        let question = self;
        let wrong = |error: &dyn std::fmt::Display| PolicyError::of(error);
        let set = |texts: &[String]| {
            let texts = texts.iter().cloned().map(RestrictedExpression::new_string);
            RestrictedExpression::new_set(texts)
        };
        let of_user = [("facilities".to_owned(), set(&question.of_principal))].into();
        let of_resource = [
            ("facilities".to_owned(), set(&question.of_resource)),
            ("labels".to_owned(), set(&question.labels)),
        ];
        let (kind, name) = &question.resource;
        let user = uid("User", &question.principal)?;
        let resource = uid(kind, name)?;
        let roles = question.roles.iter().map(|role| uid("Role", role));
        let group = DESKS.iter().find(|(desk, _)| *kind == "Desk" && desk == name);
        let of_directory = match question.relation {
            Relation::Directory(group) => Some(group),
            Relation::None | Relation::OwnRecord | Relation::Aggregate => None,
        };
        let groups = group.map(|(_, group)| *group).or(of_directory);
        let groups = groups.into_iter().map(|group| uid("Group", group));
        let entities = [
            Entity::new(user.clone(), of_user, roles.collect::<Result<_, _>>()?),
            Entity::new(resource.clone(), of_resource.into(), groups.collect::<Result<_, _>>()?),
        ];
        let [one, other] = entities.map(|entity| entity.map_err(|error| wrong(&error)));
        let entities = Entities::from_entities([one?, other?], None).map_err(|e| wrong(&e))?;
        let consent = match question.consent {
            ConsentDecision::Unstated => "unstated",
            ConsentDecision::Deny => "deny",
            ConsentDecision::Permit => "permit",
        };
        let is = |relation| RestrictedExpression::new_bool(question.relation == relation);
        let context = Context::from_pairs([
            ("own_record".to_owned(), is(Relation::OwnRecord)),
            ("aggregate".to_owned(), is(Relation::Aggregate)),
            ("purpose".to_owned(), RestrictedExpression::new_string(question.purpose.to_string())),
            ("emergency".to_owned(), RestrictedExpression::new_bool(question.is_emergency)),
            ("consent".to_owned(), RestrictedExpression::new_string(consent.to_owned())),
            (
                "records_consent".to_owned(),
                RestrictedExpression::new_bool(question.records_consent),
            ),
        ]);
        let context = context.map_err(|error| wrong(&error))?;
        let request = Request::new(user, uid("Action", question.action)?, resource, context, None);
        let request = request.map_err(|error| wrong(&error))?;
        let answer = Authorizer::new().is_authorized(&request, policies, &entities);
        Ok(answer.decision() == Decision::Allow)
    }
}

fn uid(kind: &str, name: &str) -> Result<EntityUid, PolicyError> {
    let kind = EntityTypeName::from_str(kind).map_err(PolicyError::of)?;
    Ok(EntityUid::from_type_name_and_id(kind, Name::new(name)))
}

impl<'a> PolicyQuestion<'a> {
    fn probe() -> Self {
        Self {
            principal: Cow::default(),
            roles: Cow::default(),
            of_principal: Cow::default(),
            is_emergency: false,
            purpose: Cow::default(),
            action: action(AuditAction::Read),
            resource: ("Patient", Cow::default()),
            of_resource: Cow::default(),
            labels: Cow::default(),
            consent: ConsentDecision::Unstated,
            records_consent: false,
            relation: Relation::None,
        }
    }

    fn of(ask: &Ask<'a>) -> Self {
        let Grant { roles, facilities, is_emergency, .. } = ask.grant;
        let key = ask.entity.key();
        let resource = match ask.entity.kind() {
            EntityKind::Facility if DESKS.iter().any(|(desk, _)| *desk == key) => {
                ("Desk", Cow::Borrowed(key))
            }
            EntityKind::Facility => ("Facility", Cow::Borrowed(key)),
            // Policies speak of kinds and facilities, not of single people: an answer serves many.
            EntityKind::Patient => ("Patient", Cow::default()),
            EntityKind::Device => ("Device", Cow::default()),
        };
        let is_bound = resource.0 != "Desk" && !key.starts_with("directory.");
        let of_resource = if is_bound { &ask.facts.facilities[..] } else { &[] };
        Self {
            principal: Cow::Borrowed(ask.principal.as_str()),
            roles: Cow::Borrowed(roles),
            of_principal: Cow::Borrowed(facilities),
            is_emergency: *is_emergency,
            purpose: Cow::Borrowed(ask.purpose),
            action: policy_action(ask),
            resource,
            of_resource: Cow::Borrowed(of_resource),
            labels: Cow::Borrowed(&ask.facts.labels),
            consent: ask.consent,
            records_consent: ask.operation == RECORD_CONSENT,
            relation: Relation::of(ask),
        }
    }

    fn into_owned(self) -> PolicyQuestion<'static> {
        let owned = |texts: Cow<'_, [String]>| Cow::Owned(texts.into_owned());
        let (kind, name) = self.resource;
        PolicyQuestion {
            principal: Cow::Owned(self.principal.into_owned()),
            roles: owned(self.roles),
            of_principal: owned(self.of_principal),
            is_emergency: self.is_emergency,
            purpose: Cow::Owned(self.purpose.into_owned()),
            action: self.action,
            resource: (kind, Cow::Owned(name.into_owned())),
            of_resource: owned(self.of_resource),
            labels: owned(self.labels),
            consent: self.consent,
            records_consent: self.records_consent,
            relation: self.relation,
        }
    }
}

/// Erasure and corrections are actions of their own, so that a policy can grant them separately.
fn policy_action(ask: &Ask<'_>) -> &'static str {
    if ask.operation == ERASE {
        ERASE
    } else if ask.action == AuditAction::Execute && ask.operation.starts_with(CORRECT) {
        CORRECT
    } else {
        action(ask.action)
    }
}

const fn action(action: AuditAction) -> &'static str {
    match action {
        AuditAction::Create => "create",
        AuditAction::Read => "read",
        AuditAction::Update => "update",
        AuditAction::Delete => "delete",
        AuditAction::Execute => "execute",
    }
}

fn known<'a>(
    answers: &BTreeMap<PolicyQuestion<'a>, bool>,
    question: &PolicyQuestion<'a>,
) -> Option<bool> {
    answers.get(question).copied()
}

impl Judge for Policies {
    fn allows(&self, ask: &Ask<'_>) -> bool {
        if !scope::reaches(ask) {
            return false;
        }
        let question = PolicyQuestion::of(ask);
        let policies = {
            let rules = self.rules();
            if let Some(known) = known(&rules.answers, &question) {
                return known;
            }
            Arc::clone(&rules.policies)
        };
        let allows = question.decide(&policies).unwrap_or(false);
        let mut rules = self.rules();
        // Others may have come into force meanwhile.
        if Arc::ptr_eq(&rules.policies, &policies) {
            if rules.answers.len() >= ANSWERS_MAX {
                rules.answers.clear();
            }
            rules.answers.insert(question.into_owned(), allows);
        }
        allows
    }
}

#[cfg(test)]
#[path = "policy_test.rs"]
mod tests;
