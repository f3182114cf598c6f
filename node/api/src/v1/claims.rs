//! `GET /api/v1/claims/unpaid`: amounts that payers and patients have not paid, with their age and
//! reason, derived from the claims, claim responses and payments received. The totals cover all
//! patients that the caller may search for. The read of the claims is audited for each patient in
//! the list.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::extract::State;
use axum::response::Response;
use chrono::{DateTime, Days, NaiveDate};
use node_fhir::respond::base_url;
use node_gateway::error::ApiError;
use node_repository::read::search::{FoundMatch, Searcher, authorise_matches, find_matching};
use node_rest::access::{begin_list, page_of};
use node_rest::app::{App, AppState};
use node_rest::request::{RequestHead, time_parameter};
use node_rest::response::{ApiResult, finish};
use schema_api::claim::{OpenSum, UnpaidAmount, UnpaidList};
use schema_types::Decimal;
use schema_types::time::Timestamp;
use schema_x12::{Unpaid, unpaid};
use serde_json::Value;

use super::conversions::number;

/// Default number of days of claims to examine.
const DAYS: u64 = 365;
/// Maximum number of claims, and of claim responses, that are examined.
const CLAIMS_MAX: usize = 20_000;
/// Default number of amounts per page.
const PAGE_AMOUNTS: &str = "100";
/// The ageing buckets: the name and last day of each.
const AGES: [(&str, i64); 4] =
    [("to-30-days", 30), ("to-60-days", 60), ("to-90-days", 90), ("older", i64::MAX)];
const REASONS: [&str; 6] =
    ["never-answered", "returned", "in-process", "denied", "partly-paid", "patient-owes"];

/// Handles the request for unpaid claims.
pub(crate) async fn get_unpaid(State(app): AppState, head: RequestHead) -> Response {
    finish(Box::pin(list(&app, &head)).await)
}

async fn list(app: &Arc<App>, head: &RequestHead) -> ApiResult<UnpaidList> {
    head.only(&["insurer", "why", "age", "from", "after", "limit"])?;
    let wanted = UnpaidFilter::of(head)?;
    let now = app.gateway.runtime.now();
    let first = time_parameter(head, "from")?.map_or_else(|| a_year_before(now), day);
    let disclosure = begin_list(app, head, app.gateway.facility("patients"), "list-unpaid").await?;
    let base_url = base_url(app, head);
    let searcher = Searcher::new(&app.gateway, &head.caller, &base_url);
    let (claims, open) = Box::pin(open_amounts(&searcher, first)).await?;
    // Audit the request regardless of which claims are listed, because the totals disclose data of
    // many patients.
    disclosure.release(()).await?.into_inner();
    let amounts = open.iter().filter_map(|one| OpenAmount::of(one, &claims, day(now)));
    let amounts: Vec<OpenAmount<'_>> = amounts.filter(|one| wanted.has(one)).collect();
    let by_insurer = largest_first(sums(&amounts, |one| one.open.insurer.clone()));
    let by_why = largest_first(sums(&amounts, |one| one.open.why.as_str().to_owned()));
    let mut by_age = sums(&amounts, |one| one.age().to_owned());
    by_age.sort_by_key(|sum| AGES.iter().position(|(name, _)| *name == sum.name));
    let mut paged = head.clone();
    if paged.parameter("limit").is_none() {
        paged.pairs.push(("limit".to_owned(), PAGE_AMOUNTS.to_owned()));
    }
    let (page, next) = page_of(app, &paged, amounts, OpenAmount::name).await?;
    // Authorise and audit the read of each claim on this page, and omit those that are denied.
    let theirs = page.iter().map(|one| Arc::clone(one.claim)).collect();
    let seen: Vec<String> =
        authorise_matches(&searcher, theirs).await?.iter().map(|one| one.key().id).collect();
    let page = page.iter().filter(|one| seen.contains(&one.claim.key().id));
    let unpaid = page.map(OpenAmount::to_unpaid_amount).collect();
    Ok(UnpaidList { unpaid, next, by_insurer, by_why, by_age })
}

type Claims = BTreeMap<String, Arc<FoundMatch>>;

/// Returns the claims created since a date, keyed by reference, and their unpaid amounts.
async fn open_amounts(
    searcher: &Searcher<'_>,
    first: NaiveDate,
) -> Result<(Claims, Vec<Unpaid>), ApiError> {
    let since = [("created".to_owned(), format!("ge{first}"))];
    let mut all = Vec::new();
    for kind in ["Claim", "ClaimResponse", "ExplanationOfBenefit"] {
        all.extend(Box::pin(find_matching(searcher, kind, &since, CLAIMS_MAX)).await?);
    }
    let claims = all.iter().filter(|one| one.key().resource_type == "Claim");
    let claims = claims.map(|one| (format!("Claim/{}", one.key().id), Arc::clone(one))).collect();
    let matching = move || unpaid(all.iter().map(|one| &one.resource));
    let open = searcher.gateway.offload.run(matching).await;
    Ok((claims, open.map_err(|_| ApiError::overloaded("claims", 1_000))?))
}

fn day(at: Timestamp) -> NaiveDate {
    DateTime::from_timestamp_micros(at.unix_micros()).unwrap_or_default().date_naive()
}

fn a_year_before(now: Timestamp) -> NaiveDate {
    let today = day(now);
    today.checked_sub_days(Days::new(DAYS)).unwrap_or(today)
}

/// The filter for open amounts.
struct UnpaidFilter<'a> {
    insurer: Option<&'a str>,
    why: Option<&'a str>,
    age: Option<&'a str>,
}

impl<'a> UnpaidFilter<'a> {
    fn of(head: &'a RequestHead) -> Result<Self, ApiError> {
        let word = |name: &str, known: &[&str]| match head.parameter(name) {
            None | Some("") => Ok(None),
            Some(word) if known.contains(&word) => Ok(Some(word)),
            Some(_) => {
                Err(ApiError::bad_request(format!("{name} must be one of {}", known.join(", "))))
            }
        };
        Ok(Self {
            insurer: head.parameter("insurer").filter(|name| !name.is_empty()),
            why: word("why", &REASONS)?,
            age: word("age", &AGES.map(|(name, _)| name))?,
        })
    }

    fn has(&self, one: &OpenAmount<'_>) -> bool {
        self.insurer.is_none_or(|insurer| insurer == one.open.insurer)
            && self.why.is_none_or(|why| why == one.open.why.as_str())
            && self.age.is_none_or(|age| age == one.age())
    }
}

/// An open amount with its claim.
struct OpenAmount<'a> {
    open: &'a Unpaid,
    claim: &'a Arc<FoundMatch>,
    amount: Decimal,
    days: Option<i64>,
}

impl<'a> OpenAmount<'a> {
    fn of(open: &'a Unpaid, claims: &'a Claims, today: NaiveDate) -> Option<Self> {
        let since = NaiveDate::parse_from_str(&open.since, "%Y-%m-%d").ok();
        let days = since.map(|since| today.signed_duration_since(since).num_days().max(0));
        let amount = open.amount.parse().ok()?;
        Some(Self { open, claim: claims.get(&open.claim)?, amount, days })
    }

    /// Returns the ageing bucket. An undated amount falls into the oldest bucket.
    fn age(&self) -> &'static str {
        let days = self.days.unwrap_or(i64::MAX);
        AGES.iter().find(|(_, last)| days <= *last).map_or("older", |(name, _)| name)
    }

    fn currency(&self) -> &str {
        let currency = self.claim.resource.pointer("/total/currency");
        currency.and_then(Value::as_str).unwrap_or_default()
    }

    /// Returns the sort key for paging.
    fn name(&self) -> String {
        format!("{} {} {}", self.open.since, self.open.claim, self.open.why.as_str())
    }

    fn to_unpaid_amount(&self) -> UnpaidAmount {
        UnpaidAmount {
            claim: self.claim.key().id,
            number: self.open.number.clone(),
            patient: self.claim.owner.key().to_owned(),
            insurer: self.open.insurer.clone(),
            why: self.open.why.as_str().to_owned(),
            since: self.open.since.clone(),
            days: self.days,
            amount: number(self.amount),
            currency: self.currency().to_owned(),
            reasons: self.open.reasons.clone(),
        }
    }
}

/// Sums the amounts, grouped by currency and by the key that `common` returns.
fn sums(amounts: &[OpenAmount<'_>], common: impl Fn(&OpenAmount<'_>) -> String) -> Vec<OpenSum> {
    let mut sums: BTreeMap<(String, String), (u64, Decimal)> = BTreeMap::new();
    for one in amounts {
        let name = (common(one), one.currency().to_owned());
        let sum = sums.entry(name).or_default();
        *sum = (sum.0 + 1, sum.1.saturating_add(one.amount));
    }
    let totals = sums.into_iter().map(|((name, currency), (count, amount))| OpenSum {
        name,
        currency,
        count,
        amount: number(amount),
    });
    totals.collect()
}

fn largest_first(mut sums: Vec<OpenSum>) -> Vec<OpenSum> {
    let amount = |sum: &OpenSum| sum.amount.to_string().parse::<Decimal>().unwrap_or_default();
    sums.sort_by_key(|sum| std::cmp::Reverse(amount(sum)));
    sums
}
