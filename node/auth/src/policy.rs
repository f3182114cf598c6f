//! Access control with Cedar policies, based on principal, action, purpose of use and resource. The
//! default is deny. Decisions are cached, because each command of a session repeats the same query.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::str::FromStr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use actors_core::access::{AuthorizationRequest, Grant, PolicyEvaluator};
use actors_core::{CORRECT, ERASE, RECORD_CONSENT};
use cedar_policy::{
    Authorizer, Context, Decision, Entities, Entity, EntityId as Name, EntityTypeName, EntityUid,
    PolicySet, Request, RestrictedExpression,
};
use miette::Diagnostic;
use schema_types::audit::AuditAction;
use schema_types::ids::EntityKind;
use schema_types::privacy::ConsentDecision;

use crate::scope;

/// The policies that apply unless a site defines its own.
pub const DEFAULT_POLICIES: &str = include_str!("../policies.cedar");
/// The maximum number of cached decisions (LIM-1). The cache is cleared when it is full.
const CACHED_DECISIONS_MAX: usize = 16_384;

/// The desks, each with its policy group. A desk is a functional area, such as the quarantine or
/// the audit log: a policy resource that belongs to no single patient, device or facility.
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

/// The policy groups of FHIR resource directories, which contain the resources that belong to no
/// patient; see `policies.cedarschema`.
pub(crate) const DIRECTORY_GROUPS: [&str; 3] = ["fhir-types", "reference-data", "payments"];
/// Resource types of payments, which may cover several patients.
const PAYMENT_TYPES: [&str; 2] = ["PaymentNotice", "PaymentReconciliation"];
/// Resource types that contain no patient data.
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
/// The name prefixes of operations that read patients for SQL queries, measures and cohorts.
const AGGREGATE_OPERATIONS: [&str; 4] = ["sql", "lake", "measure", "cohort"];

/// Returns the names of all desks.
pub fn desks() -> impl Iterator<Item = &'static str> {
    DESKS.iter().map(|(desk, _)| *desk)
}

/// An error in parsing policies.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("policies: {}", self.describe())]
pub struct PolicyError {
    /// The 1-based line number, or 0 if the position is unknown.
    pub line: usize,
    /// The 1-based column number.
    pub column: usize,
    /// A description of the problem, with possible corrections.
    pub text: String,
}

impl PolicyError {
    pub(crate) fn at(text: &str, error: &dyn Diagnostic) -> Self {
        let (line, column, text) = describe_diagnostic(text, error);
        Self { line, column, text }
    }

    fn of(error: impl std::fmt::Display) -> Self {
        Self { line: 0, column: 0, text: error.to_string() }
    }

    fn describe(&self) -> String {
        let Self { line, column, text } = self;
        if *line == 0 { text.clone() } else { format!("line {line}, column {column}: {text}") }
    }
}

/// An authorisation query, reduced to the fields that affect the decision. It borrows its data
/// until the decision is cached, because most queries hit the cache.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct PolicyQuery<'a> {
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

/// A classification of the accessed resource that affects the policy decision, in addition to the
/// resource's kind and facility.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Relation {
    None,
    /// The principal's own record.
    OwnRecord,
    /// A record that is read only to compute an aggregate.
    Aggregate,
    /// A directory in one of [`DIRECTORY_GROUPS`].
    Directory(&'static str),
}

impl Relation {
    fn of(ask: &AuthorizationRequest<'_>) -> Self {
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
                    // The request checks access to the resource type only. A request for the
                    // directory's content would list the directory in `facts.facilities`.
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

/// An authoriser that evaluates Cedar policies.
pub struct Policies(Mutex<CachedPolicies>);

/// The policies in force, with their cached decisions.
struct CachedPolicies {
    policies: Arc<PolicySet>,
    answers: BTreeMap<PolicyQuery<'static>, bool>,
}

impl Policies {
    /// Parses policies.
    ///
    /// # Errors
    /// Returns a [`PolicyError`] with the position of the problem.
    pub fn new(text: &str) -> Result<Self, PolicyError> {
        let policies = PolicySet::from_str(text).map_err(|error| PolicyError::at(text, &error))?;
        // Evaluate a dummy query now, to fail early. An entity or action name that Cedar rejects
        // would otherwise cause every request to be denied.
        PolicyQuery::probe().decide(&policies)?;
        Ok(Self(Mutex::new(CachedPolicies {
            policies: Arc::new(policies),
            answers: BTreeMap::new(),
        })))
    }

    /// Returns the number of policies.
    #[must_use]
    pub fn count(&self) -> usize {
        self.rules().policies.num_of_policies()
    }

    /// Returns the roles that the policies mention.
    #[must_use]
    pub fn roles(&self) -> BTreeSet<String> {
        let policies = Arc::clone(&self.rules().policies);
        let named = policies.policies().flat_map(cedar_policy::Policy::entity_literals);
        let roles = named.filter(|one| one.type_name().to_string() == "Role");
        roles.map(|role| role.id().unescaped().to_owned()).collect()
    }

    /// Replaces the policies.
    ///
    /// # Errors
    /// Returns a [`PolicyError`] like [`Policies::new`]. The previous policies then remain in
    /// force.
    pub fn replace(&self, text: &str) -> Result<(), PolicyError> {
        let new = Self::new(text)?.0.into_inner().unwrap_or_else(PoisonError::into_inner);
        *self.rules() = new;
        Ok(())
    }

    fn rules(&self) -> MutexGuard<'_, CachedPolicies> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl PolicyQuery<'_> {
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

impl<'a> PolicyQuery<'a> {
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

    fn of(ask: &AuthorizationRequest<'a>) -> Self {
        let Grant { roles, facilities, is_emergency, .. } = ask.grant;
        let key = ask.entity.key();
        let resource = match ask.entity.kind() {
            EntityKind::Facility if DESKS.iter().any(|(desk, _)| *desk == key) => {
                ("Desk", Cow::Borrowed(key))
            }
            EntityKind::Facility => ("Facility", Cow::Borrowed(key)),
            // Policies refer to entity kinds and facilities, not to individual patients or devices.
            // Omit the entity's key, so that they share one cached decision.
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

    fn into_owned(self) -> PolicyQuery<'static> {
        let owned = |texts: Cow<'_, [String]>| Cow::Owned(texts.into_owned());
        let (kind, name) = self.resource;
        PolicyQuery {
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

/// Returns the Cedar action of a request. Erasure and correction are separate actions, so that a
/// policy can grant them separately.
fn policy_action(ask: &AuthorizationRequest<'_>) -> &'static str {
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

fn cached_decision<'a>(
    answers: &BTreeMap<PolicyQuery<'a>, bool>,
    question: &PolicyQuery<'a>,
) -> Option<bool> {
    answers.get(question).copied()
}

impl PolicyEvaluator for Policies {
    fn allows(&self, ask: &AuthorizationRequest<'_>) -> bool {
        if !scope::scopes_allow(ask) {
            return false;
        }
        let question = PolicyQuery::of(ask);
        let policies = {
            let rules = self.rules();
            if let Some(known) = cached_decision(&rules.answers, &question) {
                return known;
            }
            Arc::clone(&rules.policies)
        };
        let allows = question.decide(&policies).unwrap_or(false);
        let mut rules = self.rules();
        // Cache the decision only if the policies have not been replaced in the meantime.
        if Arc::ptr_eq(&rules.policies, &policies) {
            if rules.answers.len() >= CACHED_DECISIONS_MAX {
                rules.answers.clear();
            }
            rules.answers.insert(question.into_owned(), allows);
        }
        allows
    }
}

/// Returns the line, column and message of a Cedar diagnostic, including its help text.
pub(crate) fn describe_diagnostic(text: &str, error: &dyn Diagnostic) -> (usize, usize, String) {
    let offset = error.labels().and_then(|mut labels| labels.next()).map(|label| label.offset());
    let (line, column) = offset.map_or((0, 0), |offset| line_and_column(text, offset));
    let help = error.help().map(|help| format!(" ({help})")).unwrap_or_default();
    (line, column, format!("{error}{help}"))
}

/// Returns the line and column of a byte offset.
pub(crate) fn line_and_column(text: &str, offset: usize) -> (usize, usize) {
    let before = text.get(..offset).unwrap_or(text);
    let line = before.rsplit('\n').next().unwrap_or_default();
    (before.matches('\n').count() + 1, line.chars().count() + 1)
}

#[cfg(test)]
#[path = "policy_test.rs"]
mod tests;
