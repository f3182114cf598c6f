//! Serves one association, dispatching each command to its service. Each message gets its response
//! before the next is read.

use std::sync::Arc;

use dicom_dictionary_std::{tags, uids};
use dicom_ul::Pdu;
use dicom_ul::pdu::AssociationRJServiceUserReason;
use schema_env::BoxedStream;
use schema_types::audit::{AuditAction, AuditOutcome};
use schema_types::ids::{CommandId, MessageDigest, SourceId};
use tokio::sync::watch;

use super::association::{Association, Event, Message};
use super::command::Operation;
use super::memory_budget::MemoryBudget;
use super::negotiate::{self, accept, unit_bytes_max};
use super::peers::{AuthenticatedPeer, PeerDenied};
use super::wire::{ConnectionError, Wire};
use super::{Services, commitment, status};
use crate::archive::Archive;

/// The handler for one connection.
pub(super) struct ConnectionHandler {
    pub(super) services: Services,
    room: MemoryBudget,
    stop: watch::Receiver<bool>,
}

/// An authenticated association and the archive of its tenant.
pub(super) struct Session {
    pub(super) services: Services,
    pub(super) archive: Archive,
    pub(super) admitted: AuthenticatedPeer,
    /// The calling system, as the source of the data that it sends.
    pub(super) source: SourceId,
    pub(super) association: Association,
}

impl ConnectionHandler {
    pub(super) fn new(services: Services, room: MemoryBudget, stop: watch::Receiver<bool>) -> Self {
        Self { services, room, stop }
    }

    /// Serves a connection until it closes.
    pub(super) async fn run(mut self, stream: BoxedStream) {
        let Some(mut session) = self.begin(stream).await else { return };
        loop {
            let event = if session.association.is_arriving() {
                session.association.receive().await
            } else {
                tokio::select! {
                    event = session.association.receive() => event,
                    _ = self.stop.wait_for(|stop| *stop) => Err(ConnectionError::Gone),
                }
            };
            let answered = match event {
                Ok(Event::Message(message)) => Box::pin(session.handle_message(message)).await,
                Ok(Event::Release) => return session.association.confirm_release().await,
                Err(broken) => Err(broken),
            };
            if answered.is_err() {
                return session.association.abort().await;
            }
        }
    }

    async fn begin(&self, stream: BoxedStream) -> Option<Session> {
        let proven = stream.proven_name();
        let address = stream.peer_address().ok().map(|address| address.ip());
        let mut wire = Wire::new(stream);
        let Ok(request) = negotiate::read_association_request(&mut wire).await else {
            wire.close().await;
            return None;
        };
        let (services, peers) = (&self.services, &self.services.peers);
        if peers.checks_title && request.called_ae_title.trim() != peers.title {
            let reason = AssociationRJServiceUserReason::CalledAETitleNotRecognized;
            negotiate::reject_permanently(wire, reason).await;
            return None;
        }
        let title = request.calling_ae_title.trim().to_owned();
        let gateway = services.archive.gateway();
        let admitted = match peers.admit(gateway, &title, address, proven.as_ref()) {
            Ok(admitted) => admitted,
            Err(stranger) => {
                self.audit_denied_peer(&title, address, stranger).await;
                let reason = AssociationRJServiceUserReason::CallingAETitleNotRecognized;
                negotiate::reject_permanently(wire, reason).await;
                return None;
            }
        };
        let (answer, contexts) = accept(&request);
        if wire.send_control(&Pdu::AssociationAC(answer)).await.is_err() {
            return None;
        }
        let limit = unit_bytes_max(&request.user_variables);
        Some(Session {
            archive: services.archive.of_tenant(&admitted.gateway.tenant),
            services: services.clone(),
            admitted,
            source: SourceId::new(format!("dicom:{title}")),
            association: Association::new(wire, contexts, title, limit, self.room.clone()),
        })
    }

    /// Audits a denied association (AUD-1).
    async fn audit_denied_peer(
        &self,
        title: &str,
        at: Option<std::net::IpAddr>,
        stranger: PeerDenied,
    ) {
        use node_gateway::context::{Caller, Origin};

        let gateway = self.services.archive.gateway();
        let caller = Caller::unproven(format!("dicom:{title}"), "").from(at);
        let origin = Origin {
            source: SourceId::new("dicom"),
            command_id: CommandId::new(gateway.fresh_id()),
            content: MessageDigest::default(),
            message: None,
        };
        let denied = AuditOutcome::Denied(stranger.0);
        let draft = gateway.draft(
            &caller,
            &origin,
            gateway.directory("ImagingStudy"),
            AuditAction::Execute,
            "dicom-associate",
            denied,
        );
        if let Err(error) = gateway.runtime.record(draft, Vec::new()).await {
            tracing::warn!(code = %error.code(), "could not audit a denied association");
        }
    }
}

/// Returns the status for an identifier or attribute list that exceeds a limit, or `None` if the
/// operation has no such status.
const fn too_large_status(operation: Operation) -> Option<u16> {
    if matches!(operation, Operation::Find | Operation::Action) {
        Some(status::OUT_OF_RESOURCES)
    } else if matches!(operation, Operation::Get | Operation::Move) {
        Some(status::NO_MATCHES_COUNTED)
    } else if matches!(operation, Operation::Create | Operation::Set) {
        Some(status::RESOURCE_LIMITATION)
    } else {
        None
    }
}

impl Session {
    async fn handle_message(&mut self, message: Message) -> Result<(), ConnectionError> {
        let Some(context) = self.association.contexts.get(&message.context).cloned() else {
            return Err(ConnectionError::Nonsense);
        };
        if let Some(code) = too_large_status(message.command.operation())
            && (message.is_refused || !super::find::is_within_limits(&message, &context))
        {
            return self.send_final_response(&message, code, "the data set is too large").await;
        }
        let sop_class = context.sop_class.as_str();
        let is_service = |services: &[&str]| services.contains(&sop_class);
        match message.command.operation() {
            Operation::Echo => self.send_final_response(&message, status::SUCCESS, "").await,
            Operation::Store => self.store(message).await,
            Operation::Find if is_service(&[uids::MODALITY_WORKLIST_INFORMATION_MODEL_FIND]) => {
                self.find_worklist(&message, &context).await
            }
            Operation::Find
                if is_service(&[
                    uids::PATIENT_ROOT_QUERY_RETRIEVE_INFORMATION_MODEL_FIND,
                    uids::STUDY_ROOT_QUERY_RETRIEVE_INFORMATION_MODEL_FIND,
                ]) =>
            {
                self.find(&message, &context).await
            }
            Operation::Move => self.move_objects(&message, &context).await,
            Operation::Get => self.get_objects(&message, &context).await,
            Operation::Action if is_service(&[uids::STORAGE_COMMITMENT_PUSH_MODEL]) => {
                commitment::action(self, &message, &context).await
            }
            Operation::Create if is_service(&[uids::MODALITY_PERFORMED_PROCEDURE_STEP]) => {
                self.begin_step(&message, &context).await
            }
            Operation::Set if is_service(&[uids::MODALITY_PERFORMED_PROCEDURE_STEP]) => {
                self.change_step(&message, &context).await
            }
            Operation::Find => {
                self.send_final_response(&message, status::SOP_CLASS_NOT_SUPPORTED, "").await
            }
            // The request being cancelled has already completed, and stray responses are ignored.
            Operation::Cancel | Operation::Answer => Ok(()),
            Operation::Action
            | Operation::Create
            | Operation::Set
            | Operation::EventReport
            | Operation::Other => {
                self.send_final_response(
                    &message,
                    status::UNRECOGNIZED,
                    "this operation is not supported",
                )
                .await
            }
        }
    }

    /// Sends the final response to a message.
    pub(super) async fn send_final_response(
        &mut self,
        message: &Message,
        status: u16,
        comment: &str,
    ) -> Result<(), ConnectionError> {
        let answer = message.command.to_response(status).with_comment(comment);
        self.association.send(message.context, &answer, None).await
    }

    /// Returns this node's AE title, from which instances can be retrieved.
    pub(super) fn own_title(&self) -> Arc<str> {
        Arc::from(self.services.peers.title.as_str())
    }

    /// Returns the Affected SOP Instance UID of a command.
    pub(super) fn affected_instance_uid(message: &Message) -> &str {
        message.command.0.first(tags::AFFECTED_SOP_INSTANCE_UID)
    }
}
