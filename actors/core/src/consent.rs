//! What patients decided about who may see their record. Holds whatever policies say: a policy can
//! ask for more than consent, never for less.

use schema_types::ids::PrincipalId;
use schema_types::privacy::{ConsentDecision, Provision};
use schema_types::time::Timestamp;

use crate::access::{Facts, Grant};

/// A look at a record, or at a part of it, as far as consent has to do with it.
#[derive(Debug, Clone, Copy)]
pub struct Look<'a> {
    /// Who.
    pub principal: &'a PrincipalId,
    /// What is known of who.
    pub grant: &'a Grant,
    /// What for (HL7 v3 PurposeOfUse code).
    pub purpose: &'a str,
    /// Labels of what is looked at.
    pub labels: &'a [String],
    /// The FHIR type of what is looked at; `None`: the whole record.
    pub resource_type: Option<&'a str>,
    /// When.
    pub now: Timestamp,
}

impl Look<'_> {
    /// Whether an actor matches the user's name, Practitioner, role or facility. A user of an
    /// identity provider also matches by the subject alone.
    fn is_by(&self, actor: &String) -> bool {
        let name = self.principal.as_str();
        let own = name.rsplit_once('#').map_or(name, |(_, own)| own);
        actor == name
            || actor == own
            || (!actor.is_empty() && *actor == self.grant.practitioner)
            || self.grant.roles.contains(actor)
            || self.grant.facilities.contains(actor)
    }

    fn is_under(&self, rule: &Provision) -> bool {
        let holds = |list: &[String], is_met: &dyn Fn(&String) -> bool| {
            list.is_empty() || list.iter().any(is_met)
        };
        // A whole record has what is refused in it, and more than what is agreed to.
        let is_wide = rule.stance != ConsentDecision::Permit;
        let is_of_type =
            |one: &String| self.resource_type.map_or(is_wide, |resource_type| one == resource_type);
        rule.from <= self.now
            && self.now < rule.until
            && holds(&rule.actors, &|actor| self.is_by(actor))
            && holds(&rule.purposes, &|purpose| purpose == self.purpose)
            && holds(&rule.labels, &|label| self.labels.contains(label))
            && holds(&rule.resource_types, &is_of_type)
    }
}

/// What one rule says: its exceptions before itself, a refusal before an agreement.
fn stance(rule: &Provision, look: &Look<'_>) -> ConsentDecision {
    if !look.is_under(rule) {
        return ConsentDecision::Unstated;
    }
    let exception = strictest(rule.exceptions.iter().map(|exception| stance(exception, look)));
    if exception == ConsentDecision::Unstated { rule.stance } else { exception }
}

fn strictest(stances: impl Iterator<Item = ConsentDecision>) -> ConsentDecision {
    stances.fold(ConsentDecision::Unstated, |found, next| match (found, next) {
        (ConsentDecision::Deny, _) | (_, ConsentDecision::Deny) => ConsentDecision::Deny,
        (ConsentDecision::Permit, _) | (_, ConsentDecision::Permit) => ConsentDecision::Permit,
        (ConsentDecision::Unstated, ConsentDecision::Unstated) => ConsentDecision::Unstated,
    })
}

/// Whether one rule refuses somebody by name, role or place of work, now or later and for whatever
/// purpose.
fn is_refused_by(rule: &Provision, look: &Look<'_>, is_named: bool) -> bool {
    let is_meant = rule.actors.iter().any(|actor| look.is_by(actor));
    if rule.until <= look.now || !(rule.actors.is_empty() || is_meant) {
        return false;
    }
    let is_named = is_named || is_meant;
    let is_excepted = |one: &Provision| {
        let is_whole =
            one.purposes.is_empty() && one.labels.is_empty() && one.resource_types.is_empty();
        let is_timely = one.from <= look.now && look.now < one.until;
        let is_for_them = one.actors.iter().any(|actor| look.is_by(actor));
        one.stance == ConsentDecision::Permit && is_whole && is_timely && is_for_them
    };
    (rule.stance == ConsentDecision::Deny && is_named && !rule.exceptions.iter().any(is_excepted))
        || rule.exceptions.iter().any(|exception| is_refused_by(exception, look, is_named))
}

/// Whether a consent refuses somebody by name, role or place of work, as opposed to everybody.
#[must_use]
pub fn refuses_by_name(consents: &[Provision], look: &Look<'_>) -> bool {
    consents.iter().any(|consent| is_refused_by(consent, look, false))
}

/// What consents say of somebody who wants to change them; `None`: a rule refuses that very person,
/// who therefore has no say in how long it holds. What they refuse everybody for treatment, or for
/// the purpose stated, is a refusal too.
#[must_use]
pub fn recorded_by(consents: &[Provision], look: &Look<'_>) -> Option<ConsentDecision> {
    if refuses_by_name(consents, look) {
        return None;
    }
    let purposes = [look.purpose, "TREAT", "ETREAT"].into_iter();
    Some(strictest(purposes.map(|purpose| decide(consents, &Look { purpose, ..*look }))))
}

/// What all consents of a patient say together of a look.
#[must_use]
pub fn decide(consents: &[Provision], look: &Look<'_>) -> ConsentDecision {
    strictest(consents.iter().map(|consent| stance(consent, look)))
}

/// Like [`decide`], for a record that may be merged: a refusal in any record holds for all of them,
/// but a permit opens only what its own record holds.
#[must_use]
pub fn decide_for_record(facts: &Facts, look: &Look<'_>) -> ConsentDecision {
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

    fn says(
        consents: &[Provision],
        who: &str,
        purpose: &str,
        resource_type: Option<&str>,
    ) -> ConsentDecision {
        let grant =
            Grant { roles: texts("clinician"), facilities: texts("NORTH"), ..Grant::default() };
        let now = Timestamp::from_unix_micros(1_000);
        let (principal, labels) = (&PrincipalId::new(who), &[]);
        decide(consents, &Look { principal, grant: &grant, purpose, labels, resource_type, now })
    }

    #[test]
    fn exceptions_come_before_their_rule_and_refusals_before_agreements() {
        use ConsentDecision::{Deny, Permit, Unstated};
        let research = rule(Deny, "", "HRESCH");
        assert_eq!(says(std::slice::from_ref(&research), "ada", "HRESCH", None), Deny);
        assert_eq!(says(std::slice::from_ref(&research), "ada", "TREAT", None), Unstated);
        let but_ada = Provision { exceptions: vec![rule(Permit, "ada", "")], ..rule(Deny, "", "") };
        assert_eq!(says(std::slice::from_ref(&but_ada), "ada", "TREAT", None), Permit);
        assert_eq!(says(std::slice::from_ref(&but_ada), "https://idp#ada", "TREAT", None), Permit);
        assert_eq!(says(std::slice::from_ref(&but_ada), "eve", "TREAT", None), Deny);
        assert_eq!(says(&[but_ada, research], "ada", "HRESCH", None), Deny);
        for place in ["NORTH", "clinician"] {
            assert_eq!(says(&[rule(Deny, place, "")], "ada", "TREAT", None), Deny, "{place}");
        }
    }

    #[test]
    fn a_whole_record_has_what_is_refused_in_it_and_more_than_what_is_agreed_to() {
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
        for (stance, asked, wanted) in cells {
            assert_eq!(
                says(&[of_type(stance)], "ada", "TREAT", asked),
                wanted,
                "{stance:?} {asked:?}"
            );
        }
    }

    #[test]
    fn who_is_refused_has_no_say_in_it_whatever_purpose_they_state() {
        use ConsentDecision::{Deny, Permit, Unstated};
        let grant = Grant { roles: texts("clinician"), ..Grant::default() };
        let recorded = |rule: Provision, who: &str| {
            let principal = PrincipalId::new(who);
            let (now, purpose) = (Timestamp::from_unix_micros(1_000), "HOPERAT");
            let look = Look {
                principal: &principal,
                grant: &grant,
                purpose,
                labels: &[],
                resource_type: None,
                now,
            };
            recorded_by(&[rule], &look)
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
    fn a_rule_holds_in_its_time() {
        let at = Timestamp::from_unix_micros;
        let timed = |from, until| Provision {
            from: at(from),
            until: at(until),
            ..rule(ConsentDecision::Deny, "", "")
        };
        assert_eq!(says(&[timed(1_000, 1_001)], "ada", "TREAT", None), ConsentDecision::Deny);
        assert_eq!(
            says(&[timed(0, 1_000), timed(1_001, 9_000)], "ada", "TREAT", None),
            ConsentDecision::Unstated
        );
    }
}
