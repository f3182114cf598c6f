//! Which payment answers which claim.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::{list, text};
use crate::identity::overlap;
use crate::systems;

/// Claims by id and by number.
pub(super) struct Claims<'a> {
    claims: Vec<&'a Value>,
    by_id: BTreeMap<&'a str, usize>,
    by_number: BTreeMap<&'a str, Vec<usize>>,
}

impl<'a> Claims<'a> {
    pub(super) fn new(claims: Vec<&'a Value>) -> Self {
        let by_id = claims.iter().enumerate().map(|(at, claim)| (text(claim, "/id"), at)).collect();
        let mut by_number: BTreeMap<&str, Vec<usize>> = BTreeMap::new();
        for (at, claim) in claims.iter().enumerate() {
            by_number.entry(number(claim)).or_default().push(at);
        }
        Self { claims, by_id, by_number }
    }

    pub(super) fn all(&self) -> impl Iterator<Item = &'a Value> {
        self.claims.iter().copied()
    }

    /// The claim that a payment or response is about.
    pub(super) fn answered_by(&self, answer: &Value) -> Option<usize> {
        let target = answer.get("claim").or_else(|| answer.get("request"))?;
        let linked = id_in(text(target, "/reference")).and_then(|id| self.by_id.get(id)).copied();
        if linked.is_some_and(|at| overlap(answer, self.claims[at]) != Some(false)) {
            return linked;
        }
        // A response that arrived before its claim may refer to another one with the same number.
        let said = text(target, "/identifier/value");
        let said = if said.is_empty() { number(answer) } else { said };
        let Some(same) = self.by_number.get(said).filter(|_| !said.is_empty()) else {
            return linked;
        };
        if let [only] = same.as_slice() {
            return linked.or(Some(*only));
        }
        // Several providers may use the same number, and one provider for several visits.
        let fits = |at: &usize| {
            let claim = self.claims[*at];
            let mut parties = ["/patient/reference", "/provider/reference"].into_iter();
            overlap(answer, claim) != Some(false)
                && parties.all(|pointer| {
                    let said = text(answer, pointer);
                    said.is_empty() || said == text(claim, pointer)
                })
        };
        let mut fitting = same.iter().copied().filter(fits);
        fitting.next().filter(|_| fitting.next().is_none()).or(linked)
    }

    /// Claims that were followed by a claim for the same services to the next payer, which reports
    /// the payment of the first one. The amount is open only once.
    fn forwarded(&self) -> impl Iterator<Item = usize> {
        let prior_payments = |at: usize| {
            let policies = list(self.claims[at], "insurance").iter();
            policies.filter(|policy| policy.get("claimResponse").is_some()).count()
        };
        let is_forwarded = move |at: usize, next: usize| {
            let (claim, other) = (self.claims[at], self.claims[next]);
            let parties = ["/patient/reference", "/provider/reference"];
            prior_payments(next) > prior_payments(at)
                && other["status"] == "active"
                && overlap(claim, other) == Some(true)
                && parties.iter().all(|pointer| text(claim, pointer) == text(other, pointer))
        };
        let groups = self.by_number.iter().filter(|(number, _)| !number.is_empty());
        groups.flat_map(move |(_, same)| {
            same.iter().copied().filter(move |at| same.iter().any(|next| is_forwarded(*at, *next)))
        })
    }

    /// Claims in whose place others came: these name the number that the insurer gave them.
    pub(super) fn replaced(
        &self,
        benefits: &BTreeMap<usize, Vec<&'a Value>>,
        responses: &BTreeMap<usize, Vec<&'a Value>>,
    ) -> BTreeSet<usize> {
        let mut numbers: BTreeMap<&str, usize> = BTreeMap::new();
        for (at, answers) in benefits.iter().chain(responses) {
            for identifier in answers.iter().flat_map(|answer| list(answer, "identifier")) {
                if identifier["system"] == systems::PAYER_CLAIM {
                    numbers.insert(text(identifier, "/value"), *at);
                }
            }
        }
        let mut found: BTreeSet<usize> = self.forwarded().collect();
        for (at, claim) in self.claims.iter().enumerate() {
            for related in list(claim, "related") {
                let prior = related.pointer("/relationship/coding/0/code");
                let number = text(related, "/reference/value");
                let number = numbers.get(number).filter(|other| **other != at);
                found.extend(number.filter(|_| prior.is_some_and(|code| code == "prior")));
            }
        }
        found
    }
}

/// The id in `Claim/<id>`, whatever stands around it.
fn id_in(reference: &str) -> Option<&str> {
    let (_, rest) = reference.rsplit_once("Claim/").or_else(|| reference.split_once("Claim/"))?;
    rest.split('/').next()
}

/// The number that the provider gave a claim.
pub(super) fn number(resource: &Value) -> &str {
    let own = list(resource, "identifier").iter().find(|one| one["system"] == systems::CLAIM);
    own.map_or("", |one| text(one, "/value"))
}
