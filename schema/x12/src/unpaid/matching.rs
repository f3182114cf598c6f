//! Matches payments and responses to claims.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::{list, text};
use crate::systems;
use crate::unpaid::overlap;

/// Claims indexed by id and by claim number.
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

    /// Returns the index of the claim that a payment or response refers to.
    pub(super) fn claim_for_response(&self, answer: &Value) -> Option<usize> {
        let target = answer.get("claim").or_else(|| answer.get("request"))?;
        let linked = id_in(text(target, "/reference")).and_then(|id| self.by_id.get(id)).copied();
        if linked.is_some_and(|at| overlap(answer, self.claims[at]) != Some(false)) {
            return linked;
        }
        // A response received before its claim may reference a different claim with the same
        // number.
        let reported = text(target, "/identifier/value");
        let reported = if reported.is_empty() { number(answer) } else { reported };
        let Some(same) = self.by_number.get(reported).filter(|_| !reported.is_empty()) else {
            return linked;
        };
        if let [only] = same.as_slice() {
            return linked.or(Some(*only));
        }
        // Several providers may use the same number, and one provider may reuse it for several
        // visits.
        let fits = |at: &usize| {
            let claim = self.claims[*at];
            let mut parties = ["/patient/reference", "/provider/reference"].into_iter();
            overlap(answer, claim) != Some(false)
                && parties.all(|pointer| {
                    let reported = text(answer, pointer);
                    reported.is_empty() || reported == text(claim, pointer)
                })
        };
        let mut fitting = same.iter().copied().filter(fits);
        fitting.next().filter(|_| fitting.next().is_none()).or(linked)
    }

    /// Returns the claims that were followed by a claim to the next payer for the same services.
    /// The later claim reports the first payer's payment, so the amount must be counted only once.
    fn forwarded_claims(&self) -> impl Iterator<Item = usize> {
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

    /// Returns the claims that were superseded. A replacement cites the payer's claim number of the
    /// claim that it replaces.
    pub(super) fn superseded_claims(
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
        let mut found: BTreeSet<usize> = self.forwarded_claims().collect();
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

/// Extracts the id from a reference that contains `Claim/<id>`.
fn id_in(reference: &str) -> Option<&str> {
    let (_, rest) = reference.rsplit_once("Claim/").or_else(|| reference.split_once("Claim/"))?;
    rest.split('/').next()
}

/// Returns the provider-assigned claim number.
pub(super) fn number(resource: &Value) -> &str {
    let own = list(resource, "identifier").iter().find(|one| one["system"] == systems::CLAIM);
    own.map_or("", |one| text(one, "/value"))
}
