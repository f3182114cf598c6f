//! Operations of health information management: corrections of misfiled data, and overlays.

use super::{AFTER, Holds, LIMIT, Operation, Parameter, get, json, parameter, post};
use crate::correction::{
    CorrectionList, CorrectionResult, MoveItemsRequest, OverlayList, RetractItemsRequest,
    RevertRequest, SplitRecordRequest,
};

const PATIENT: Parameter = parameter("patient", Holds::Text, "Only this patient's record.");

pub(super) const CORRECTIONS: &[Operation] = &[
    get::<CorrectionList>(
        "/api/v1/corrections",
        "listCorrections",
        "Lists moves, retractions and splits, latest first.",
        &[PATIENT, AFTER, LIMIT],
    ),
    post::<CorrectionResult>(
        "/api/v1/corrections/move",
        "moveItems",
        "Moves misfiled results, documents or studies to the right patient.",
        json::<MoveItemsRequest>(
            r#"{"patient": "N000012", "target": "N000013", "items": ["DiagnosticReport/r1"],
 "reason": "Specimen was mislabelled"}"#,
        ),
    ),
    post::<CorrectionResult>(
        "/api/v1/corrections/retract",
        "retractItems",
        "Removes misfiled results, documents or studies from a record.",
        json::<RetractItemsRequest>(
            r#"{"patient": "N000012", "items": ["ImagingStudy/s1"], "reason": "Wrong patient"}"#,
        ),
    ),
    post::<CorrectionResult>(
        "/api/v1/corrections/split",
        "splitRecord",
        "Splits a record that contains two people, by source message.",
        json::<SplitRecordRequest>(
            r#"{"patient": "N000012", "person": 2, "reason": "Two people", "dry_run": true}"#,
        ),
    ),
    post::<CorrectionResult>(
        "/api/v1/corrections/{correction}/revert",
        "revertCorrection",
        "Undoes a move, retraction or split.",
        json::<RevertRequest>(r#"{"reason": "The label was right"}"#),
    ),
    get::<OverlayList>(
        "/api/v1/overlays",
        "listOverlays",
        "Lists records that may contain more than one person, with each person's source messages.",
        &[PATIENT, AFTER, LIMIT],
    ),
];
