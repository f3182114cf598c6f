//! Display text for claim status codes.

/// Maps a status category (STC01-1) to a `ClaimResponse` outcome.
pub(super) fn outcome(category: &str) -> &'static str {
    match category {
        "A3" | "A4" | "A6" | "A7" | "A8" => "error",
        _ if category.starts_with('F') => "complete",
        _ if category.starts_with('R') => "partial",
        _ if category.starts_with(['D', 'E']) => "error",
        _ => "queued",
    }
}

/// Formats a status category and code as a sentence.
pub(super) fn status(category: &str, code: &str) -> String {
    let category = category_display(category);
    let code = match code {
        "" | "0" => return category.to_owned(),
        "1" => "ask the insurer for details",
        "2" => "more detailed information in a letter",
        "3" => "the claim was adjudicated and awaits payment",
        "12" => "one or more original codes were combined",
        "15" => "one or more original codes were modified",
        "16" => "it was forwarded to the next insurer",
        "17" => "it was forwarded for review",
        "19" => "the insurer acknowledges that it has the claim",
        "20" => "accepted for processing",
        "21" => "missing or wrong information",
        "24" => "the entity is not approved as a sender",
        "26" => "the entity was not found",
        "33" => "the subscriber was not found",
        "35" => "the claim was not found",
        "54" => "the same claim was sent before",
        "65" => "the claim is paid",
        "88" => "not eligible for benefits on the dates of service",
        "89" => "not eligible for dental benefits on the dates of service",
        "90" => "not eligible for medical benefits on the dates of service",
        "97" => "the patient is not known there",
        "104" => "processed by the rules of the plan",
        "107" => "processed by contract",
        "116" => "the claim went to the wrong insurer",
        "125" => "the name of an entity",
        "126" => "the address of an entity",
        "145" => "the specialty of an entity",
        "153" => "the number of an entity",
        "158" => "the birth date",
        "164" => "the member number",
        "187" => "the dates of service",
        "254" => "the principal diagnosis",
        "255" => "a diagnosis",
        "317" => "the patient's medical records",
        "454" => "a procedure code",
        "562" => "the National Provider Identifier",
        other => return format!("{category} (status {other})"),
    };
    format!("{category}: {code}")
}

fn category_display(category: &str) -> &'static str {
    match category {
        "A0" => "Forwarded to another insurer",
        "A1" => "Received",
        "A2" => "Accepted into the insurer's system",
        "A3" => "Returned: it cannot be processed",
        "A4" => "Not found",
        "A5" => "Split into several claims",
        "A6" => "Rejected: information is missing",
        "A7" => "Rejected: information is wrong",
        "A8" => "Rejected: information does not fit together",
        "D0" => "Not found: the search needs other information",
        "E0" => "The question cannot be answered: it has an error",
        "E1" => "The insurer's system does not answer: ask later",
        "E2" => "The insurer holds the information: ask there",
        "E3" => "A correction is needed",
        "E4" => "The trading partner's agreement is missing",
        "F0" => "Decided",
        "F1" => "Paid",
        "F2" => "Denied",
        "F3" => "Revised",
        "F3F" => "Decided and forwarded",
        "F3N" => "Decided, not forwarded",
        "F4" => "Decided; no payment is coming",
        "P0" => "Pending",
        "P1" => "In process",
        "P2" => "Under review",
        "P3" => "Pending: information was asked for",
        "P4" => "Pending: the patient was asked for information",
        "P5" => "Pending for administrative reasons",
        "R0" => "More information is needed",
        "R1" | "R3" | "R4" | "R5" | "R6" | "R7" | "R8" => "More documents are needed",
        other if other.starts_with('R') => "More information is needed",
        _ => "Answered",
    }
}
