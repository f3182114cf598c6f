//! Operations for clinicians and bedside devices: patients, alerts, facilities, devices and queries
//! across all patients.

use schemars::SchemaGenerator;

use super::{
    AFTER, AS_OF, Answer, Body, FROM, Form, Holds, KNOWN_AT, LIMIT, Method, Operation, TO, get,
    json, parameter, post,
};
use crate::alert::{AlertChanged, AlertList, MuteRequest, WatchEvent};
use crate::bedside::BedsideScores;
use crate::calling::{AlertLoad, CallListRequest, CallLists};
use crate::day::HospitalDay;
use crate::device::{
    AssociateRequest, Associated, Device, DissociateRequest, Interval, IntervalRequest,
    SamplesRequest, SamplesTaken, Strip,
};
use crate::duplicate::{DuplicateList, JoinRequest, TellApartRequest, ToldApart};
use crate::explanation::Explanations;
use crate::facility::{BedBoard, BedRequest, BedSet, Census, CensusSeries, FacilityList, Forecast};
use crate::home::HomeMonitoring;
use crate::patient::{
    Erased, MergeRequest, Merged, OriginalMessage, OxygenScale, OxygenScaleRequest, PatientList,
};
use crate::quarantine::QuarantineList;
use crate::query::{Columns, QueryAnswer, QueryRequest};
use crate::sql::{SqlAnswer, SqlRequest, SqlTables};
use crate::timeline::Timeline;
use crate::value::Bundle;
use crate::view::PatientView;
use crate::ward::Ward;

pub(super) const PATIENTS: &[Operation] = &[
    get::<PatientList>("/api/v1/patients", "listPatients", "Lists all patients.", &[AFTER, LIMIT]),
    get::<PatientView>(
        "/api/v1/patients/{id}",
        "showPatient",
        "Returns a patient's record, now or at an earlier time.",
        &[AS_OF, KNOWN_AT],
    ),
    get::<Timeline>(
        "/api/v1/patients/{id}/timeline",
        "showTimeline",
        "Returns everything recorded about a patient, ordered by the time of occurrence.",
        &[
            FROM,
            TO,
            KNOWN_AT,
            parameter("order", Holds::Text, "`newest` or `oldest` first."),
            parameter(
                "of",
                Holds::Word(&["all", "chart"]),
                "`chart`: omit risk models other than NEWS2, and repeated triggers of an open \
                 alert.",
            ),
            AFTER,
            LIMIT,
        ],
    ),
    get::<Explanations>(
        "/api/v1/patients/{id}/explain",
        "explainScores",
        "Explains every score with its exact inputs, their ages and sources.",
        &[parameter("model", Holds::Text, "Only this risk model."), AS_OF, KNOWN_AT],
    ),
    get::<BedsideScores>(
        "/api/v1/patients/{id}/scores",
        "calculateScores",
        "Calculates SOFA, CURB-65, MELD, Charlson, LACE and others from the record.",
        &[
            AS_OF,
            parameter(
                "organ-support",
                Holds::Word(&["none"]),
                "`none`: the patient has no mechanical or pharmacological organ support. This \
                 cannot be derived from the record.",
            ),
        ],
    ),
    get::<HomeMonitoring>(
        "/api/v1/patients/{id}/home",
        "showHomeMonitoring",
        "Returns the measurements that home monitoring plans expect from a patient, and which are \
         missing.",
        &[],
    ),
    get::<Bundle>(
        "/api/v1/patients/{id}/copy",
        "copyRecord",
        "Returns a copy of all of a patient's data. For the purpose PATRQT, the audit trail is \
         included.",
        &[],
    ),
    get::<QuarantineList>(
        "/api/v1/patients/{id}/waiting",
        "listWaiting",
        "Lists quarantined messages about a patient, and why they were rejected.",
        &[AFTER],
    ),
    get::<OriginalMessage>(
        "/api/v1/patients/{id}/messages/{digest}",
        "showMessage",
        "Returns a source message of the patient's data, as it was sent.",
        &[],
    ),
    post::<Merged>(
        "/api/v1/patients/{id}/merge",
        "mergePatients",
        "Merges another record into this one.",
        json::<MergeRequest>(r#"{"retired": "N000013"}"#),
    ),
    post::<Merged>(
        "/api/v1/patients/{id}/unmerge",
        "unmergePatients",
        "Undoes a merge.",
        json::<MergeRequest>(r#"{"retired": "N000013"}"#),
    ),
    post::<Erased>(
        "/api/v1/patients/{id}/erase",
        "erasePatient",
        "Destroys the record's encryption key, which makes every copy unreadable. This cannot be \
         undone.",
        Body::Nothing,
    ),
    post::<OxygenScale>(
        "/api/v1/patients/{id}/oxygen-scale",
        "setOxygenScale",
        "Sets the SpO2 scale that NEWS2 uses for the patient.",
        json::<OxygenScaleRequest>(r#"{"scale": 2}"#),
    ),
    get::<DuplicateList>(
        "/api/v1/patients/duplicates",
        "listDuplicates",
        "Lists pairs of records that may belong to one person, with the reasons.",
        &[
            AFTER,
            LIMIT,
            parameter(
                "verdict",
                Holds::Word(&["same", "review"]),
                "The lowest verdict to include.",
            ),
        ],
    ),
    post::<Merged>(
        "/api/v1/patients/duplicates/join",
        "joinDuplicates",
        "Merges two records of the same person.",
        json::<JoinRequest>(r#"{"patient": "N000012", "retired": "N000013"}"#),
    ),
    post::<ToldApart>(
        "/api/v1/patients/duplicates/refuse",
        "refuseDuplicates",
        "Records that two records belong to different people.",
        json::<TellApartRequest>(r#"{"patient": "N000012", "other": "N000013"}"#),
    ),
];

pub(super) const ALERTS: &[Operation] = &[
    get::<AlertList>(
        "/api/v1/alerts",
        "listAlerts",
        "Lists open alerts of all patients. `limit` counts patients, not alerts.",
        &[AFTER, LIMIT],
    ),
    Operation {
        method: Method::Get,
        path: "/api/v1/alerts/watch",
        id: "watchAlerts",
        summary: "Streams every open alert, then each change. If the `Last-Event-ID` header \
            contains an event id, streams only the changes since that event.",
        parameters: &[parameter(
            "scores",
            Holds::Word(&["true", "false"]),
            "Whether to include results of risk models.",
        )],
        body: Body::Nothing,
        answer: Answer::Events(Form {
            schema: SchemaGenerator::subschema_for::<WatchEvent>,
            again: None,
        }),
    },
    get::<AlertLoad>(
        "/api/v1/alerts/load",
        "showAlertLoad",
        "Counts each ward's alerts over the last seven days, and how many were answered promptly.",
        &[parameter("facility", Holds::Text, "Only this facility.")],
    ),
    post::<AlertChanged>(
        "/api/v1/alerts/{patient}/{alert}/acknowledge",
        "acknowledgeAlert",
        "Acknowledges an alert. The caller takes responsibility for it.",
        Body::Nothing,
    ),
    post::<AlertChanged>(
        "/api/v1/alerts/{patient}/{alert}/resolve",
        "resolveAlert",
        "Resolves an alert.",
        Body::Nothing,
    ),
    post::<AlertChanged>(
        "/api/v1/alerts/{patient}/{alert}/mute",
        "muteAlert",
        "Mutes an alert for a limited time. It is unmuted automatically when the time expires or \
         the alert worsens.",
        json::<MuteRequest>(r#"{"minutes": 30, "reason": "known, treated"}"#),
    ),
    post::<AlertChanged>(
        "/api/v1/alerts/{patient}/{alert}/unmute",
        "unmuteAlert",
        "Unmutes an alert.",
        Body::Nothing,
    ),
    post::<AlertChanged>(
        "/api/v1/alerts/{patient}/{alert}/call",
        "callTeam",
        "Immediately calls the next escalation step of an alert and unmutes the alert. An \
         existing acknowledgement remains in effect.",
        Body::Nothing,
    ),
];

pub(super) const PLACES: &[Operation] = &[
    get::<FacilityList>(
        "/api/v1/facilities",
        "listFacilities",
        "Lists the facilities; all of them unless `limit` is given.",
        &[AFTER, LIMIT],
    ),
    get::<Census>(
        "/api/v1/facilities/{facility}/census",
        "showCensus",
        "Counts the patients in each ward, now or at an earlier time.",
        &[parameter(
            "at",
            Holds::Instant,
            "The time of the census. By default, all recorded events are included.",
        )],
    ),
    get::<CensusSeries>(
        "/api/v1/facilities/{facility}/census-series",
        "showCensusSeries",
        "Returns the census at regular intervals.",
        &[
            FROM.needed("2026-01-30"),
            TO.needed("2026-01-31"),
            parameter("step-minutes", Holds::Number, "Minutes between two values; 60 by default."),
        ],
    ),
    get::<Forecast>(
        "/api/v1/facilities/{facility}/forecast",
        "showForecast",
        "Returns the beds occupied in the last day, and a forecast for the next hours.",
        &[parameter("ward", Holds::Text, "Only this ward.")],
    ),
    get::<Ward>(
        "/api/v1/facilities/{facility}/wards/{ward}",
        "showWard",
        "Lists the patients of a ward by urgency, with NEWS2 of the last day.",
        &[
            parameter("order", Holds::Word(&["risk", "bed"]), "Highest risk first, or by bed."),
            parameter(
                "late",
                Holds::Word(&["true", "false"]),
                "Only patients whose observations are due.",
            ),
            AFTER,
            LIMIT,
        ],
    ),
    get::<BedBoard>(
        "/api/v1/facilities/{facility}/beds",
        "showBeds",
        "Lists every bed and its patient.",
        &[],
    ),
    post::<BedSet>(
        "/api/v1/facilities/{facility}/beds",
        "setBed",
        "Sets the state of a bed.",
        json::<BedRequest>(r#"{"ward": "ICU1", "room": "1", "bed": "3", "status": "cleaning"}"#),
    ),
    get::<CallLists>(
        "/api/v1/facilities/{facility}/call-lists",
        "showCallLists",
        "Returns the wards' call lists for unanswered alerts.",
        &[],
    ),
    post::<CallLists>(
        "/api/v1/facilities/{facility}/call-lists",
        "setCallList",
        "Sets a ward's call list. It applies to alerts raised from then on.",
        json::<CallListRequest>(
            r#"{"steps": [{"after_minutes": 0, "whom": "Sister", "way": "screen"}]}"#,
        ),
    ),
    get::<Device>(
        "/api/v1/devices/{device}",
        "showDevice",
        "Returns a device and its patient.",
        &[],
    ),
    get::<Strip>(
        "/api/v1/devices/{device}/strip",
        "showStrip",
        "Returns the latest section of a device's waveforms, with a drawing.",
        &[parameter("seconds", Holds::Number, "The duration to show, up to 30 seconds.")],
    ),
    post::<Associated>(
        "/api/v1/devices/{device}/associate",
        "associateDevice",
        "Associates a device with a patient.",
        json::<AssociateRequest>(r#"{"patient": "N000012"}"#),
    ),
    post::<Associated>(
        "/api/v1/devices/{device}/dissociate",
        "dissociateDevice",
        "Dissociates a device from its patient.",
        json::<DissociateRequest>("{}"),
    ),
    post::<Interval>(
        "/api/v1/devices/{device}/interval",
        "setDeviceInterval",
        "Sets how often a device should report.",
        json::<IntervalRequest>(r#"{"seconds": 60}"#),
    ),
    post::<SamplesTaken>(
        "/api/v1/devices/{device}/samples",
        "sendSamples",
        "Accepts a batch of samples.",
        json::<SamplesRequest>(
            r#"{"device_time": "2026-01-31T08:00:00Z", "sequence": 7, "observations": []}"#,
        ),
    ),
];

pub(super) const QUERY_OPERATIONS: &[Operation] = &[
    get::<QueryAnswer>(
        "/api/v1/query",
        "queryByAddress",
        "Runs a live query over all patients, devices or facilities.",
        &[parameter("q", Holds::Text, "The query.").needed("news2%20%3E%3D%207")],
    ),
    get::<Columns>(
        "/api/v1/query/columns",
        "listColumns",
        "Lists the columns of live queries.",
        &[],
    ),
    post::<QueryAnswer>(
        "/api/v1/query",
        "query",
        "Runs a live query from the request body, which keeps it out of access logs.",
        json::<QueryRequest>(r#"{"query": "news2 >= 7 order by news2 desc limit 20"}"#),
    ),
    post::<SqlAnswer>(
        "/api/v1/sql",
        "askSql",
        "Runs an SQL query over all ingested data. Requires a node with a lake.",
        json::<SqlRequest>(r#"{"query": "SELECT unit, count(*) FROM stay GROUP BY unit"}"#),
    ),
    get::<SqlTables>(
        "/api/v1/sql/tables",
        "listTables",
        "Lists the SQL tables and their columns. Requires a node with a lake.",
        &[],
    ),
    get::<HospitalDay>(
        "/api/v1/day",
        "showDay",
        "Returns the daily hospital overview: beds, arrivals, wards and illnesses. Requires a \
         node with a lake.",
        &[],
    ),
];
