//! Operations for integration engineers and auditors: inbound data and the audit log.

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
    "`all`: include items that are no longer pending.",
);

pub(super) const SENDERS: &[Operation] = &[
    post::<FeedReport>(
        "/api/v1/feeds",
        "reportFeed",
        "Reports that a feed run by another process has stalled or recovered.",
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
        &[parameter(
            "reason",
            Holds::Text,
            "The reason for viewing patient data. It is recorded in the audit log.",
        )],
    ),
    post::<Rehearsal>(
        "/api/v1/quarantine/{item}/try",
        "tryQuarantined",
        "Performs a dry run of an item, repaired or unchanged.",
        json::<RepairRequest>(r#"{"repair": "decimal-point"}"#),
    ),
    post::<Replayed>(
        "/api/v1/quarantine/{item}/repair",
        "repairQuarantined",
        "Repairs an item with the given edits and processes it again.",
        json::<RepairRequest>(r#"{"edits": [{"place": "OBX[2]-5", "value": "4.9"}]}"#),
    ),
    post::<Mended>(
        "/api/v1/quarantine/{item}/alike",
        "repairAlike",
        "Repairs and processes up to 100 items with the same fault. Stops at the first failure.",
        json::<RepairRequest>(r#"{"repair": "decimal-point"}"#),
    ),
    post::<Discarded>(
        "/api/v1/quarantine/{item}/discard",
        "discardQuarantined",
        "Discards an item, with a reason. The item remains stored.",
        json::<DiscardRequest>(r#"{"reason": "a test of the interface"}"#),
    ),
    post::<Replayed>(
        "/api/v1/quarantine/{item}/replay",
        "replayQuarantined",
        "Processes an item again, unchanged or with the bytes in the body.",
        Body::Bytes("The repaired bytes. If the body is empty, the original bytes are used."),
    ),
    get::<SourceList>(
        "/api/v1/sources",
        "listSources",
        "Lists source systems and assigning authorities. Without `limit`, all are returned.",
        &[AFTER, LIMIT],
    ),
    get::<Source>(
        "/api/v1/sources/{source}",
        "showSource",
        "Returns the profile that controls how a source's messages are interpreted.",
        &[],
    ),
    post::<Source>(
        "/api/v1/sources/{source}",
        "setSource",
        "Changes the profile that controls how a source's messages are interpreted.",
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
            "Performs a dry run of a message: shows what it would do, and why.",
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
                "The file format. By default it is detected from the content.",
            ),
            parameter("name", Holds::Text, "The file name, which can help to detect the format."),
            parameter(
                "try",
                Holds::Word(&["true"]),
                "Dry run: shows the converted resources without storing them.",
            ),
            parameter(
                "table",
                Holds::Text,
                "In a dry run, a table mapping to use instead of the source's own.",
            ),
            parameter(
                "patient",
                Holds::Text,
                "The patient, if the file does not identify one: `system|number`, or any \
                 identifier of an existing patient.",
            ),
        ],
        ..post::<FileTaken>(
            "/api/v1/files",
            "sendFile",
            "Converts a file in another format to FHIR resources and stores them.",
            Body::Bytes("The file."),
        )
    },
    get::<UnpaidList>(
        "/api/v1/claims/unpaid",
        "listUnpaid",
        "Lists the unpaid amounts of claims, with their age and reason.",
        &[
            parameter("insurer", Holds::Text, "Only claims that were sent to this payer."),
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
                "Only amounts that are outstanding for this reason.",
            ),
            parameter(
                "age",
                Holds::Word(&["to-30-days", "to-60-days", "to-90-days", "older"]),
                "Only amounts of this age.",
            ),
            parameter(
                "from",
                Holds::Instant,
                "Only claims since this time. Defaults to one year ago.",
            ),
            AFTER,
            LIMIT,
        ],
    ),
    get::<ReceiverList>(
        "/api/v1/receivers",
        "listReceivers",
        "Lists the HL7 v2 receivers and the messages that they rejected.",
        &[],
    ),
    post::<ReceiverStep>(
        "/api/v1/receivers/{receiver}/{message}/send",
        "sendRefused",
        "Resends a rejected message.",
        Body::Nothing,
    ),
    post::<ReceiverStep>(
        "/api/v1/receivers/{receiver}/{message}/discard",
        "discardRefused",
        "Discards a rejected message.",
        Body::Nothing,
    ),
    post::<ReceiverStep>(
        "/api/v1/receivers/{receiver}/remove",
        "removeReceiver",
        "Removes a receiver that is no longer in the configuration.",
        Body::Nothing,
    ),
    post::<AuthoritySet>(
        "/api/v1/authorities",
        "setAuthority",
        "Declares that two names refer to the same assigning authority.",
        json::<AuthorityRequest>(r#"{"name": "NORTH", "same_as": "urn:oid:1.2.276.0.76"}"#),
    ),
];

const AUDIT_SORT_COLUMNS: &[&str] =
    &["time", "patient", "user", "action", "operation", "purpose", "outcome"];

pub(super) const AUDIT: &[Operation] = &[
    get::<AuditReport>(
        "/api/v1/audit/records",
        "reportAudit",
        "Lists audit records, filtered and sorted. Covers the last day by default.",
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
                "Only accesses that `findUnusual` counts in this category.",
            ),
            parameter(
                "outside",
                Holds::Text,
                "Only charts that `user` opened for patients who were not in `FACILITY/WARD`.",
            ),
            parameter("sort", Holds::Word(AUDIT_SORT_COLUMNS), "The column to sort by."),
            parameter("order", Holds::Word(&["ascending", "descending"]), "The sort order."),
            AFTER,
            LIMIT,
        ],
    ),
    get::<ProvenRecord>(
        "/api/v1/audit/records/{shard}/{index}",
        "proveAuditRecord",
        "Returns an audit record with its inclusion proof.",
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
        "Lists external recipients of a patient's data, with the reasons.",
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
        "Lists accesses that need review: break-glass, many patients, colleagues' records and \
         after hours.",
        &[
            FROM,
            TO,
            parameter("patients", Holds::Number, "The threshold for a finding of many patients."),
            parameter("begin", Holds::Number, "The hour at which working hours start."),
            parameter("end", Holds::Number, "The hour at which working hours end."),
            parameter("offset", Holds::Number, "UTC offset of these hours, in minutes east."),
            AFTER,
            LIMIT,
        ],
    ),
    get::<EmergencyList>(
        "/api/v1/audit/emergencies",
        "listEmergencies",
        "Lists all break-glass accesses that have not been reviewed, regardless of age.",
        &[AFTER, LIMIT],
    ),
    get::<UnusualList>(
        "/api/v1/audit/unusual",
        "findUnusual",
        "Lists users whose accesses on one day deviate from their own 90-day baseline.",
        &[parameter("at", Holds::Instant, "Any time on that day; today by default."), AFTER, LIMIT],
    ),
    post::<Reviewed>(
        "/api/v1/audit/review/{emergency}",
        "settleReview",
        "Records the review of a break-glass access.",
        json::<ReviewRequest>(r#"{"finding": "justified"}"#),
    ),
    get::<Touched>(
        "/api/v1/audit/principals/{principal}",
        "listTouched",
        "Lists the patients whose data a user has accessed.",
        &[FROM, TO, AFTER, LIMIT],
    ),
];
