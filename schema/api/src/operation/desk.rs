//! Operations of those who look after what comes in and who look into the audit log.

use super::{
    AFTER, Body, FROM, Holds, LIMIT, Operation, Parameter, TO, get, json, parameter, post,
};
use crate::audit::{
    Accounting, AuditReport, DisclosureNoted, DisclosureRequest, PatientTrail, ProvenRecord,
    Verification,
};
use crate::claim::UnpaidList;
use crate::feed::FeedReport;
use crate::file::FileTaken;
use crate::quarantine::{
    DiscardRequest, Discarded, Mended, QuarantineItem, QuarantineList, RepairRequest, Replayed,
};
use crate::receiver::{ReceiverList, ReceiverStep};
use crate::register::{Inventory, Processing};
use crate::review::{EmergencyList, Review, ReviewRequest, Reviewed, Touched};
use crate::source::{
    AuthorityRequest, AuthoritySet, ProfileRequest, Rehearsal, Source, SourceList,
};
use crate::unusual::UnusualList;
use crate::value::Bundle;

const STATE: Parameter = parameter(
    "state",
    Holds::Word(&["waiting", "all"]),
    "`all`: also items that are no longer waiting.",
);

pub(super) const SENDERS: &[Operation] = &[
    post::<FeedReport>(
        "/api/v1/feeds",
        "reportFeed",
        "Reports that a feed run by another process is stalled, or works again.",
        json::<FeedReport>(r#"{"feed": "folder drop", "stalled": "the folder is missing"}"#),
    ),
    get::<QuarantineList>(
        "/api/v1/quarantine",
        "listQuarantine",
        "Lists quarantined input in order of arrival.",
        &[STATE, AFTER, LIMIT],
    ),
    get::<QuarantineItem>(
        "/api/v1/quarantine/{item}",
        "showQuarantined",
        "Returns a quarantined item with its bytes and a suggested repair.",
        &[parameter("reason", Holds::Text, "Why patient data are viewed; it is recorded.")],
    ),
    post::<Rehearsal>(
        "/api/v1/quarantine/{item}/try",
        "tryQuarantined",
        "Shows what an item would do, repaired or unchanged, without applying it.",
        json::<RepairRequest>(r#"{"repair": "decimal-point"}"#),
    ),
    post::<Replayed>(
        "/api/v1/quarantine/{item}/repair",
        "repairQuarantined",
        "Repairs an item by edits and processes it again.",
        json::<RepairRequest>(r#"{"edits": [{"place": "OBX[2]-5", "value": "4.9"}]}"#),
    ),
    post::<Mended>(
        "/api/v1/quarantine/{item}/alike",
        "repairAlike",
        "Repairs and processes up to a hundred items with the same fault; stops at a failure.",
        json::<RepairRequest>(r#"{"repair": "decimal-point"}"#),
    ),
    post::<Discarded>(
        "/api/v1/quarantine/{item}/discard",
        "discardQuarantined",
        "Discards an item, with a reason. It is kept.",
        json::<DiscardRequest>(r#"{"reason": "a test of the interface"}"#),
    ),
    post::<Replayed>(
        "/api/v1/quarantine/{item}/replay",
        "replayQuarantined",
        "Processes an item again, unchanged or with the bytes in the body.",
        Body::Bytes("The repaired bytes; empty: the original ones."),
    ),
    get::<SourceList>(
        "/api/v1/sources",
        "listSources",
        "Lists sending systems and assigning authorities; all of them unless `limit` is given.",
        &[AFTER, LIMIT],
    ),
    get::<Source>(
        "/api/v1/sources/{source}",
        "showSource",
        "Returns how a source's messages are read.",
        &[],
    ),
    post::<Source>(
        "/api/v1/sources/{source}",
        "setSource",
        "Changes how a source's messages are read.",
        json::<ProfileRequest>(r#"{"profile": {"time_zone": "Europe/Berlin"}}"#),
    ),
    Operation {
        parameters: &[parameter(
            "profile",
            Holds::Text,
            "A profile as JSON, used instead of the source's own.",
        )],
        ..post::<Rehearsal>(
            "/api/v1/sources/try",
            "tryMessage",
            "Shows what a message would do, and why, without applying it.",
            Body::Bytes("The HL7 v2 message, or a FHIR resource."),
        )
    },
    Operation {
        parameters: &[
            parameter("source", Holds::Text, "The sending system."),
            parameter(
                "format",
                Holds::Word(&[
                    "cda",
                    "x12",
                    "dicom",
                    "open-mhealth",
                    "apple-health",
                    "fitbit",
                    "device-messages",
                    "table",
                ]),
                "The format; without it the content tells.",
            ),
            parameter("name", Holds::Text, "The name of the file, which may tell the format."),
            parameter(
                "try",
                Holds::Word(&["true"]),
                "Shows what the file would become, without storing it.",
            ),
            parameter("table", Holds::Text, "In a trial, a mapping instead of the source's own."),
            parameter(
                "patient",
                Holds::Text,
                "Whom the file is about, if it does not say so: `system|number`, or any number of \
                 a known patient.",
            ),
        ],
        ..post::<FileTaken>(
            "/api/v1/files",
            "sendFile",
            "Reads a file of another format into FHIR resources and stores them.",
            Body::Bytes("The file."),
        )
    },
    get::<UnpaidList>(
        "/api/v1/claims/unpaid",
        "listUnpaid",
        "Lists what of the claims is unpaid, since when and why.",
        &[
            parameter("insurer", Holds::Text, "Only claims that went to this one."),
            parameter(
                "why",
                Holds::Word(&[
                    "never-answered",
                    "returned",
                    "in-process",
                    "denied",
                    "partly-paid",
                    "patient-owes",
                ]),
                "Only amounts that are open for this reason.",
            ),
            parameter(
                "age",
                Holds::Word(&["to-30-days", "to-60-days", "to-90-days", "older"]),
                "Only amounts that have been open so long.",
            ),
            parameter("from", Holds::Instant, "Claims since then; by default of the last year."),
            AFTER,
            LIMIT,
        ],
    ),
    get::<ReceiverList>(
        "/api/v1/receivers",
        "listReceivers",
        "Lists the receivers of HL7 v2 and the messages that they refused.",
        &[],
    ),
    post::<ReceiverStep>(
        "/api/v1/receivers/{receiver}/{message}/send",
        "sendRefused",
        "Sends a refused message once more.",
        Body::Nothing,
    ),
    post::<ReceiverStep>(
        "/api/v1/receivers/{receiver}/{message}/discard",
        "discardRefused",
        "Gives up a refused message.",
        Body::Nothing,
    ),
    post::<ReceiverStep>(
        "/api/v1/receivers/{receiver}/remove",
        "removeReceiver",
        "Forgets a receiver that is no longer in the configuration.",
        Body::Nothing,
    ),
    post::<AuthoritySet>(
        "/api/v1/authorities",
        "setAuthority",
        "Declares two names to be one assigning authority.",
        json::<AuthorityRequest>(r#"{"name": "NORTH", "same_as": "urn:oid:1.2.276.0.76"}"#),
    ),
];

const ELEMENTS: &[&str] = &["time", "patient", "user", "action", "operation", "purpose", "outcome"];

pub(super) const AUDIT: &[Operation] = &[
    get::<AuditReport>(
        "/api/v1/audit/records",
        "reportAudit",
        "Reports who did what, filtered and sorted; the last day by default.",
        &[
            FROM,
            TO,
            parameter("patient", Holds::Text, "Only accesses to this patient."),
            parameter("user", Holds::Text, "Only accesses by this user."),
            parameter(
                "action",
                Holds::Word(&["C", "R", "U", "D", "E"]),
                "Only this kind of access.",
            ),
            parameter("operation", Holds::Text, "Only this operation."),
            parameter("purpose", Holds::Text, "Only accesses for this purpose."),
            parameter(
                "outcome",
                Holds::Word(&["done", "repeated", "denied", "rejected"]),
                "Only accesses with this outcome.",
            ),
            parameter(
                "counted",
                Holds::Word(&["charts", "denials"]),
                "Only accesses that `findUnusual` counts as such.",
            ),
            parameter(
                "outside",
                Holds::Text,
                "Only charts that `user` opened of patients who were not in `FACILITY/WARD`.",
            ),
            parameter("sort", Holds::Word(ELEMENTS), "The column to sort by."),
            parameter("order", Holds::Word(&["ascending", "descending"]), "The sort order."),
            AFTER,
            LIMIT,
        ],
    ),
    get::<ProvenRecord>(
        "/api/v1/audit/records/{shard}/{index}",
        "proveAuditRecord",
        "Returns an audit record with the proof that it is in the log.",
        &[],
    ),
    get::<PatientTrail>(
        "/api/v1/audit/patients/{id}",
        "listPatientAccesses",
        "Lists the latest accesses to a patient, oldest first.",
        &[AFTER, LIMIT],
    ),
    get::<Accounting>(
        "/api/v1/audit/patients/{id}/disclosures",
        "listDisclosures",
        "Lists outside recipients of a patient's data, with the reasons.",
        &[FROM, TO, AFTER, LIMIT],
    ),
    post::<DisclosureNoted>(
        "/api/v1/audit/patients/{id}/disclosures",
        "noteDisclosure",
        "Records a disclosure made outside the system.",
        json::<DisclosureRequest>(
            r#"{"recipient": "County office", "what": "Discharge letter", "why": "court order"}"#,
        ),
    ),
    get::<Bundle>(
        "/api/v1/audit/export",
        "exportAudit",
        "Exports audit records as FHIR AuditEvents. The Bundle has a link to the next page.",
        &[parameter("format", Holds::Word(&["fhir"]), "The format."), AFTER, LIMIT],
    ),
    get::<Verification>("/api/v1/audit/verify", "verifyAudit", "Verifies all audit logs.", &[]),
    get::<Inventory>(
        "/api/v1/audit/inventory",
        "showInventory",
        "Lists everything that handles patient data at this site; the last 30 days by default.",
        &[FROM, TO, AFTER, LIMIT],
    ),
    get::<Processing>(
        "/api/v1/audit/processing",
        "showProcessing",
        "Returns the record of processing activities (GDPR article 30).",
        &[FROM, TO, AFTER, LIMIT],
    ),
    get::<Review>(
        "/api/v1/audit/review",
        "reviewAudit",
        "Lists accesses that need a review: emergencies, many patients, colleagues, at night.",
        &[
            FROM,
            TO,
            parameter("patients", Holds::Number, "The number of patients that counts as many."),
            parameter("begin", Holds::Number, "First working hour."),
            parameter("end", Holds::Number, "First hour after work."),
            parameter("offset", Holds::Number, "UTC offset of these hours, in minutes east."),
            AFTER,
            LIMIT,
        ],
    ),
    get::<EmergencyList>(
        "/api/v1/audit/emergencies",
        "listEmergencies",
        "Lists emergency accesses that have not been reviewed, however old.",
        &[AFTER, LIMIT],
    ),
    get::<UnusualList>(
        "/api/v1/audit/unusual",
        "findUnusual",
        "Lists users whose accesses of a day differ from their own last 90 days.",
        &[parameter("at", Holds::Instant, "Any time on that day; today by default."), AFTER, LIMIT],
    ),
    post::<Reviewed>(
        "/api/v1/audit/review/{emergency}",
        "settleReview",
        "Records the review of an emergency access.",
        json::<ReviewRequest>(r#"{"finding": "justified"}"#),
    ),
    get::<Touched>(
        "/api/v1/audit/principals/{principal}",
        "listTouched",
        "Lists the patients whose data a user has accessed.",
        &[FROM, TO, AFTER, LIMIT],
    ),
];
