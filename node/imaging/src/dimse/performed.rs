//! Modality Performed Procedure Step (MPPS, PS3.4 annex F): modalities report the start of a step
//! (N-CREATE) and its progress and end (N-SET).

use bytes::Bytes;
use dicom_dictionary_std::tags;

use super::association::{Context, Message};
use super::dispatch::Session;
use super::find::identifier;
use super::status;
use super::wire::ConnectionError;
use crate::archive::{StepError, StepReport};

/// The error comment that the standard prescribes for a step that has ended (PS3.4 F.7.2.2.2).
const ENDED: &str = "Performed Procedure Step Object may no longer be updated";
const ENDED_ID: u16 = 0xA710;

impl Session {
    pub(super) async fn begin_step(
        &mut self,
        message: &Message,
        context: &Context,
    ) -> Result<(), ConnectionError> {
        let named = Self::affected_instance_uid(message).to_owned();
        // Generate a UID if the request has none.
        let uid = if named.is_empty() { self.fresh_uid() } else { named };
        let report = self.step_report(message, context, &uid);
        let begun = self.archive.begin_step(&self.admitted.caller, &report).await;
        self.send_step_response(message, &uid, begun).await
    }

    pub(super) async fn change_step(
        &mut self,
        message: &Message,
        context: &Context,
    ) -> Result<(), ConnectionError> {
        let uid = message.command.0.first(tags::REQUESTED_SOP_INSTANCE_UID).to_owned();
        let report = self.step_report(message, context, &uid);
        let changed = self.archive.change_step(&self.admitted.caller, &report).await;
        self.send_step_response(message, &uid, changed).await
    }

    fn fresh_uid(&self) -> String {
        let rng = &self.archive.gateway().rng;
        format!("2.25.{}", (u128::from(rng.next_u64()) << 64) | u128::from(rng.next_u64()))
    }

    fn step_report(&self, message: &Message, context: &Context, uid: &str) -> StepReport {
        StepReport {
            uid: uid.to_owned(),
            attributes: identifier(message, context),
            raw: Bytes::copy_from_slice(&message.data),
            source: self.source.clone(),
            issuer: self.admitted.issuer.clone(),
        }
    }

    async fn send_step_response(
        &mut self,
        message: &Message,
        uid: &str,
        done: Result<(), StepError>,
    ) -> Result<(), ConnectionError> {
        let mut id = None;
        let (code, comment) = match done {
            Ok(()) => (status::SUCCESS, String::new()),
            Err(StepError::Exists) => (status::DUPLICATE_INSTANCE, String::new()),
            Err(StepError::Missing) => (status::NO_SUCH_INSTANCE, String::new()),
            Err(StepError::Name) => (status::INVALID_INSTANCE, String::new()),
            Err(StepError::Ended) => {
                id = Some(ENDED_ID);
                (status::PROCESSING_FAILURE, ENDED.to_owned())
            }
            Err(StepError::State) => {
                let reason = "PerformedProcedureStepStatus is invalid for this operation";
                (status::INVALID_ATTRIBUTE_VALUE, reason.to_owned())
            }
            Err(StepError::Refused(error)) => {
                (status::of_step(&error), format!("{}: {}", error.code, error.message))
            }
        };
        let mut answer = message.command.to_response(code).with_comment(&comment);
        answer.0.set(tags::AFFECTED_SOP_INSTANCE_UID, uid);
        if let Some(id) = id {
            answer.0.set(tags::ERROR_ID, id.to_string());
        }
        self.association.send(message.context, &answer, None).await
    }
}
