//! Historical queries of a patient: the state that was valid at one time (as-of), according to the
//! data recorded by another time (known-at). A known-at query replays the journal up to that time.
//! Both kinds of query then call the patient's decision logic directly, without going through the
//! entity.

use actors_core::{Context, Entity};
use actors_patient::Patient;
use actors_patient::command::{Command, Read, Reply};
use actors_runtime::SubmitError;
use actors_runtime::limits::REPLAY_ROWS_MAX;
use actors_runtime::load::{self, JournalReader};
use actors_store::Snapshot;
use node_gateway::context::{Caller, Gateway};
use node_gateway::error::ApiError;
use node_rest::app::App;
use node_rest::request::{RequestHead, time_parameter};
use schema_types::error_code::ErrorCode;
use schema_types::ids::{CommandId, EntityId, SourceId};
use schema_types::patient::PatientState;
use schema_types::time::Timestamp;

/// The points in time that a historical query specifies.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Instants {
    /// The time at which the data was valid.
    pub(crate) as_of: Option<Timestamp>,
    /// The time up to which recorded data is included.
    pub(crate) known_at: Option<Timestamp>,
}

impl Instants {
    /// Parses the `as-of` and `known-at` query parameters.
    pub(crate) fn of(head: &RequestHead) -> Result<Self, ApiError> {
        Ok(Self {
            as_of: time_parameter(head, "as-of")?,
            known_at: time_parameter(head, "known-at")?,
        })
    }
}

/// Returns the patient state as recorded at `known_at`, or the current state. Call this only after
/// the access has been audited.
pub(crate) async fn state(
    gateway: &Gateway,
    caller: &Caller,
    patient: &EntityId,
    known_at: Option<Timestamp>,
) -> Result<PatientState, ApiError> {
    let withheld = gateway.withheld(caller, patient).await?;
    let snapshot = gateway.runtime.snapshot().await?;
    let state = match known_at {
        None => load::load::<Patient>(&*snapshot, patient).await?.state,
        Some(known_at) => replay(&*snapshot, patient, known_at).await?,
    };
    if actors_patient::state::is_known(&state) {
        return Ok(if withheld.is_empty() { state } else { withheld.without(&state) });
    }
    Err(ApiError::new(ErrorCode::PatientUnknown, "the patient record did not exist at that time"))
}

async fn replay(
    snapshot: &dyn Snapshot,
    patient: &EntityId,
    known_at: Timestamp,
) -> Result<PatientState, SubmitError> {
    let mut state = PatientState::default();
    let mut reader = JournalReader::new(patient, 1);
    let mut rows_read = 0_usize;
    while let Some(rows) = reader.next_page::<Patient>(snapshot).await? {
        rows_read += rows.len();
        if rows_read > REPLAY_ROWS_MAX {
            return Err(SubmitError::TooLarge { bytes: rows_read });
        }
        for row in rows {
            // The node's clock may have jumped, so test the recording time of every row instead of
            // stopping early.
            if row.record.recorded_at <= known_at {
                row.events.iter().for_each(|event| Patient::evolve(&mut state, event));
            }
        }
    }
    Ok(state)
}

/// Evaluates a read command against the given patient state, with the patient actor's own logic.
pub(crate) fn ask(
    app: &App,
    head: &RequestHead,
    patient: &EntityId,
    state: &PatientState,
    read: Read,
) -> Result<Reply, ApiError> {
    let (source, command_id) = (SourceId::new("api"), CommandId::default());
    let context = Context {
        entity: patient,
        now: app.gateway.runtime.now(),
        source: &source,
        command_id: &command_id,
        principal: &head.caller.principal,
        purpose: &head.caller.purpose,
        message: None,
        sequence: 0,
    };
    let decision = Patient::decide(state, &context, Command::Read(read));
    decision.map(|decision| decision.reply).map_err(|error| SubmitError::from(error).into())
}
