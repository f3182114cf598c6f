//! Evaluation of patient consent: who may see a patient's record. Consent applies regardless of
//! policies: a policy can add requirements but cannot override consent.

use schema_types::ids::PrincipalId;
use schema_types::privacy::{ConsentDecision, Provision};
use schema_types::time::Timestamp;

use crate::access::{Facts, Grant};

/// The attributes of an access to a record, or to part of a record, that consent rules evaluate.
#[derive(Debug, Clone, Copy)]
pub struct ConsentQuery<'a> {
    /// The caller.
    pub principal: &'a PrincipalId,
    /// The caller's attributes.
    pub grant: &'a Grant,
    /// The purpose of use (HL7 v3 PurposeOfUse code).
    pub purpose: &'a str,
    /// The security labels of the data being accessed.
    pub labels: &'a [String],
    /// The FHIR resource type being accessed, or `None` for the entire record.
    pub resource_type: Option<&'a str>,
    /// The time of the access.
    pub now: Timestamp,
}

impl ConsentQuery<'_> {
    /// Returns whether an actor listed in a consent provision matches the user's name,
    /// Practitioner, role or facility. A user from an identity provider also matches by subject
    /// alone (the part of the name after `#`).
    fn matches_actor(&self, actor: &String) -> bool {
        let name = self.principal.as_str();
        let own = name.rsplit_once('#').map_or(name, |(_, own)| own);
        actor == name
            || actor == own
            || (!actor.is_empty() && *actor == self.grant.practitioner)
            || self.grant.roles.contains(actor)
            || self.grant.facilities.contains(actor)
    }

    fn matches_provision(&self, rule: &Provision) -> bool {
        let holds = |list: &[String], is_met: &dyn Fn(&String) -> bool| {
            list.is_empty() || list.iter().any(is_met)
        };
        // A provision may be limited to certain resource types. When the entire record is accessed,
        // such a denial applies, because the record includes those types. Such a permit does not,
        // because the record also contains other types.
        let is_wide = rule.stance != ConsentDecision::Permit;
        let is_of_type =
            |one: &String| self.resource_type.map_or(is_wide, |resource_type| one == resource_type);
        rule.from <= self.now
            && self.now < rule.until
            && holds(&rule.actors, &|actor| self.matches_actor(actor))
            && holds(&rule.purposes, &|purpose| purpose == self.purpose)
            && holds(&rule.labels, &|label| self.labels.contains(label))
            && holds(&rule.resource_types, &is_of_type)
    }
}

/// Evaluates one provision. Its exceptions override it, and a denial overrides a permit.
fn evaluate_provision(rule: &Provision, look: &ConsentQuery<'_>) -> ConsentDecision {
    if !look.matches_provision(rule) {
        return ConsentDecision::Unstated;
    }
    let exception =
        strictest(rule.exceptions.iter().map(|exception| evaluate_provision(exception, look)));
    if exception == ConsentDecision::Unstated { rule.stance } else { exception }
}

fn strictest(stances: impl Iterator<Item = ConsentDecision>) -> ConsentDecision {
    stances.fold(ConsentDecision::Unstated, |found, next| match (found, next) {
        (ConsentDecision::Deny, _) | (_, ConsentDecision::Deny) => ConsentDecision::Deny,
        (ConsentDecision::Permit, _) | (_, ConsentDecision::Permit) => ConsentDecision::Permit,
        (ConsentDecision::Unstated, ConsentDecision::Unstated) => ConsentDecision::Unstated,
    })
}

/// Returns whether a provision denies the caller by name, role or facility, now or in the future,
/// for any purpose.
fn is_denied_by(rule: &Provision, look: &ConsentQuery<'_>, is_named: bool) -> bool {
    let matches_caller = rule.actors.iter().any(|actor| look.matches_actor(actor));
    if rule.until <= look.now || !(rule.actors.is_empty() || matches_caller) {
        return false;
    }
    let is_named = is_named || matches_caller;
    let is_excepted = |one: &Provision| {
        let is_whole =
            one.purposes.is_empty() && one.labels.is_empty() && one.resource_types.is_empty();
        let is_timely = one.from <= look.now && look.now < one.until;
        let is_for_them = one.actors.iter().any(|actor| look.matches_actor(actor));
        one.stance == ConsentDecision::Permit && is_whole && is_timely && is_for_them
    };
    (rule.stance == ConsentDecision::Deny && is_named && !rule.exceptions.iter().any(is_excepted))
        || rule.exceptions.iter().any(|exception| is_denied_by(exception, look, is_named))
}

/// Returns whether a consent denies the caller specifically, by name, role or facility, as opposed
/// to denying everyone.
#[must_use]
pub fn denies_by_name(consents: &[Provision], look: &ConsentQuery<'_>) -> bool {
    consents.iter().any(|consent| is_denied_by(consent, look, false))
}

/// Evaluates consents for a caller who wants to change them. Returns `None` if a provision denies
/// this caller specifically, because the caller must not control how long that denial lasts.
/// Otherwise the result is a denial if the consents deny access for treatment or for the caller's
/// purpose of use.
#[must_use]
pub fn decide_consent_change(
    consents: &[Provision],
    look: &ConsentQuery<'_>,
) -> Option<ConsentDecision> {
    if denies_by_name(consents, look) {
        return None;
    }
    let purposes = [look.purpose, "TREAT", "ETREAT"].into_iter();
    Some(strictest(purposes.map(|purpose| decide(consents, &ConsentQuery { purpose, ..*look }))))
}

/// Returns the combined decision of all of a patient's consents for an access.
#[must_use]
pub fn decide(consents: &[Provision], look: &ConsentQuery<'_>) -> ConsentDecision {
    strictest(consents.iter().map(|consent| evaluate_provision(consent, look)))
}

/// Like [`decide`], for a record that may be merged. A denial in any record applies to all of them,
/// but a permit covers only the data in its own record.
#[must_use]
pub fn decide_for_record(facts: &Facts, look: &ConsentQuery<'_>) -> ConsentDecision {
    let permits = |consents: &Vec<Provision>| decide(consents, look) == ConsentDecision::Permit;
    let decision = decide(&facts.consents, look);
    if decision == ConsentDecision::Permit && !facts.holders.iter().all(permits) {
        return ConsentDecision::Unstated;
    }
    decision
}

#[cfg(test)]
mod tests {
    use super::*;

    fn texts(words: &str) -> Vec<String> {
        words.split_whitespace().map(str::to_owned).collect()
    }

    fn rule(stance: ConsentDecision, actors: &str, purposes: &str) -> Provision {
        let (actors, purposes) = (texts(actors), texts(purposes));
        Provision { stance, actors, purposes, ..Provision::default() }
    }

    fn evaluate(
        consents: &[Provision],
        who: &str,
        purpose: &str,
        resource_type: Option<&str>,
    ) -> ConsentDecision {
        let grant =
            Grant { roles: texts("clinician"), facilities: texts("NORTH"), ..Grant::default() };
        let now = Timestamp::from_unix_micros(1_000);
        let (principal, labels) = (&PrincipalId::new(who), &[]);
        decide(
            consents,
            &ConsentQuery { principal, grant: &grant, purpose, labels, resource_type, now },
        )
    }

    #[test]
    fn exceptions_override_their_rule_and_denials_override_permits() {
        use ConsentDecision::{Deny, Permit, Unstated};
        let research = rule(Deny, "", "HRESCH");
        assert_eq!(evaluate(std::slice::from_ref(&research), "ada", "HRESCH", None), Deny);
        assert_eq!(evaluate(std::slice::from_ref(&research), "ada", "TREAT", None), Unstated);
        let but_ada = Provision { exceptions: vec![rule(Permit, "ada", "")], ..rule(Deny, "", "") };
        assert_eq!(evaluate(std::slice::from_ref(&but_ada), "ada", "TREAT", None), Permit);
        assert_eq!(
            evaluate(std::slice::from_ref(&but_ada), "https://idp#ada", "TREAT", None),
            Permit
        );
        assert_eq!(evaluate(std::slice::from_ref(&but_ada), "eve", "TREAT", None), Deny);
        assert_eq!(evaluate(&[but_ada, research], "ada", "HRESCH", None), Deny);
        for place in ["NORTH", "clinician"] {
            assert_eq!(evaluate(&[rule(Deny, place, "")], "ada", "TREAT", None), Deny, "{place}");
        }
    }

    #[test]
    fn type_specific_denial_covers_the_record_but_permit_does_not() {
        use ConsentDecision::{Deny, Permit, Unstated};
        let of_type =
            |stance| Provision { resource_types: texts("Condition"), ..rule(stance, "", "") };
        let cells = [
            (Deny, Some("Condition"), Deny),
            (Deny, Some("Observation"), Unstated),
            (Deny, None, Deny),
            (Permit, Some("Condition"), Permit),
            (Permit, None, Unstated),
        ];
        for (stance, requested, wanted) in cells {
            assert_eq!(
                evaluate(&[of_type(stance)], "ada", "TREAT", requested),
                wanted,
                "{stance:?} {requested:?}"
            );
        }
    }

    #[test]
    fn denied_caller_cannot_change_consent_for_any_purpose() {
        use ConsentDecision::{Deny, Permit, Unstated};
        let grant = Grant { roles: texts("clinician"), ..Grant::default() };
        let recorded = |rule: Provision, who: &str| {
            let principal = PrincipalId::new(who);
            let (now, purpose) = (Timestamp::from_unix_micros(1_000), "HOPERAT");
            let look = ConsentQuery {
                principal: &principal,
                grant: &grant,
                purpose,
                labels: &[],
                resource_type: None,
                now,
            };
            decide_consent_change(&[rule], &look)
        };
        let later = Provision { from: Timestamp::from_unix_micros(9_000), ..rule(Deny, "ada", "") };
        let over = Provision { until: Timestamp::from_unix_micros(9), ..rule(Deny, "ada", "") };
        let but_ada = |purposes| Provision {
            exceptions: vec![rule(Permit, "ada", purposes)],
            ..rule(Deny, "clinician", "")
        };
        let within = Provision { exceptions: vec![rule(Deny, "ada", "")], ..rule(Permit, "", "") };
        let cells = [
            (rule(Deny, "ada", "HRESCH"), "ada", None),
            (rule(Deny, "ada", ""), "eve", Some(Unstated)),
            (rule(Deny, "clinician", ""), "eve", None),
            (later, "ada", None),
            (over, "ada", Some(Unstated)),
            (but_ada(""), "ada", Some(Permit)),
            (but_ada("TREAT"), "ada", None),
            (within, "ada", None),
            (rule(Deny, "", ""), "ada", Some(Deny)),
            (rule(Deny, "", "TREAT"), "ada", Some(Deny)),
            (rule(Deny, "", "HRESCH"), "ada", Some(Unstated)),
        ];
        for (rule, who, wanted) in cells {
            assert_eq!(recorded(rule.clone(), who), wanted, "{who}: {rule:?}");
        }
    }

    #[test]
    fn provision_applies_only_within_its_period() {
        let at = Timestamp::from_unix_micros;
        let timed = |from, until| Provision {
            from: at(from),
            until: at(until),
            ..rule(ConsentDecision::Deny, "", "")
        };
        assert_eq!(evaluate(&[timed(1_000, 1_001)], "ada", "TREAT", None), ConsentDecision::Deny);
        assert_eq!(
            evaluate(&[timed(0, 1_000), timed(1_001, 9_000)], "ada", "TREAT", None),
            ConsentDecision::Unstated
        );
    }
}
