//! The overall payment from a payer or employer: its BPR and TRN segments, and the balance check.

use rust_decimal::Decimal;
use schema_conversion::{DraftName, SkippedItem, identifier};
use schema_types::error_code::ErrorCode;
use serde_json::{Value, json};

use crate::context::{Context, amount};
use crate::find::find_by_name;
use crate::part_builder::{PartBuilder, refer};
use crate::party::{Party, party};
use crate::segment::Segment;
use crate::systems;

/// The data shared by all claims or members of a payment.
pub(crate) struct Payment<'a> {
    context: &'a Context<'a>,
    /// The segments from BPR up to and including the payee.
    pub(crate) head: &'a [Segment<'a>],
    pub(crate) payer: Option<Party<'a>>,
    pub(crate) payee: Option<Party<'a>>,
    trace: Option<&'a Segment<'a>>,
}

/// The detail lines of a payment and their total.
#[derive(Default)]
pub(crate) struct Details {
    pub(crate) elements: Vec<Value>,
    pub(crate) sum: Decimal,
}

impl Details {
    pub(crate) fn add(&mut self, element: Value, amount: Decimal) {
        self.elements.push(element);
        self.sum += amount;
    }
}

impl<'a> Payment<'a> {
    pub(crate) fn new(context: &'a Context<'a>, head: &'a [Segment<'a>]) -> Self {
        let (payer, payee) = (party(head, &["PR"]), party(head, &["PE"]));
        Self { context, head, payer, payee, trace: find_by_name(head, "TRN") }
    }

    /// Returns the cheque or transfer number.
    pub(crate) fn number(&self) -> &'a str {
        self.trace.map_or("", |trace| trace.at(2))
    }

    /// Returns the `DraftName` that identifies an item in the payment. It is based on the payment
    /// number and payer, so it does not depend on which sender forwards the file.
    pub(crate) fn name(&self, what: &str) -> DraftName {
        let name = format!("{}|{what}", self.number());
        match self.trace.map_or("", |trace| trace.at(3)) {
            "" => DraftName::Sender(name),
            payer => DraftName::World(format!("{payer}|{name}")),
        }
    }

    fn own_name(&self) -> DraftName {
        self.name(&format!("whole|{}", self.day()))
    }

    /// Returns a reference to the overall payment.
    pub(crate) fn reference(&self) -> Value {
        refer("PaymentReconciliation", &self.own_name())
    }

    /// Returns the payment date, with fallbacks because some payers send an invalid date.
    pub(crate) fn day(&self) -> String {
        let bpr = find_by_name(self.head, "BPR");
        let day = bpr.and_then(|bpr| self.context.span_of("D8", bpr.at(16)));
        let day = day.or_else(|| self.context.span_by_qualifier(self.head, &["405"]));
        day.map_or_else(|| self.context.created_day(), |day| day.start.to_fhir_date())
    }

    /// Adds the `PaymentReconciliation`, recording whether the details add up to the total.
    ///
    /// # Errors
    /// Fails if the payment has no valid amount.
    pub(crate) fn put(&self, shelf: &mut PartBuilder, details: Details) -> Result<(), SkippedItem> {
        let context = self.context;
        let Some(bpr) = find_by_name(self.head, "BPR") else {
            let place = format!("ST[{}]", context.set.index);
            let reason = "the payment has no amount (BPR)";
            return Err(SkippedItem::new(ErrorCode::FileMissing, place, reason));
        };
        let Some(total) = amount(bpr.at(2)) else {
            let reason = "the payment amount (BPR02) is not a number";
            return Err(SkippedItem::new(
                ErrorCode::FileValue,
                context.set.segment_path(bpr),
                reason,
            ));
        };
        // A debit recovers money, so its total is negative.
        let total = if bpr.at(3) == "D" { -total.abs() } else { total };
        let issuer = self.payer.map(|party| shelf.organization(context, party));
        let payee = self.payee.map(|party| shelf.organization(context, party));
        let gap = total - details.sum;
        let balance = if gap.is_zero() {
            format!("Balanced: its details add up to {total}")
        } else {
            format!("Out of balance: {gap} of {total} is not explained by its details")
        };
        let number = self.number();
        let number = (!number.is_empty()).then(|| identifier(systems::PAYMENT, number));
        let resource = json!({
            "resourceType": "PaymentReconciliation",
            "identifier": [number],
            "status": "active",
            "created": context.created(),
            "paymentIssuer": issuer,
            "requestor": payee,
            "outcome": if gap.is_zero() { "complete" } else { "partial" },
            "disposition": balance,
            "paymentDate": self.day(),
            "paymentAmount": context.money(total),
            "paymentIdentifier": number,
            "detail": details.elements,
        });
        shelf.put(self.own_name(), &context.set.segment_path(bpr), resource);
        Ok(())
    }
}
