//! Serves one association: each message is answered before the next is taken.

use std::sync::Arc;

use dicom_dictionary_std::{tags, uids};
use dicom_ul::Pdu;
use dicom_ul::pdu::AssociationRJServiceUserReason;
use node_env::BoxedStream;
use schema_types::audit::{AuditAction, AuditOutcome};
use schema_types::ids::{CommandId, MessageDigest, SourceId};
use tokio::sync::watch;

use super::association::{Association, Event, Message};
use super::command::Operation;
use super::negotiate::{self, accept, unit_bytes_max};
use super::peers::{Admitted, Stranger};
use super::room::Room;
use super::wire::{Broken, Wire};
use super::{Services, commitment, status};
use crate::archive::Archive;

/// What serves one association.
pub(super) struct Served {
    pub(super) services: Services,
    room: Room,
    stop: watch::Receiver<bool>,
}

/// Who is served, and the archive for them.
pub(super) struct Session {
    pub(super) services: Services,
    pub(super) archive: Archive,
    pub(super) admitted: Admitted,
    /// The calling system as the source of what it sends.
    pub(super) source: SourceId,
    pub(super) association: Association,
}

impl Served {
    pub(super) fn new(services: Services, room: Room, stop: watch::Receiver<bool>) -> Self {
        Self { services, room, stop }
    }

    /// Serves a connection to its end.
    pub(super) async fn run(mut self, stream: BoxedStream) {
        let Some(mut session) = self.begin(stream).await else { return };
        loop {
            let event = if session.association.is_arriving() {
                session.association.receive().await
            } else {
                tokio::select! {
                    event = session.association.receive() => event,
                    _ = self.stop.wait_for(|stop| *stop) => Err(Broken::Gone),
                }
            };
            let answered = match event {
                Ok(Event::Message(message)) => Box::pin(session.answer(message)).await,
                Ok(Event::Release) => return session.association.released().await,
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
        let Ok(request) = negotiate::asked(&mut wire).await else {
            wire.close().await;
            return None;
        };
        let (services, peers) = (&self.services, &self.services.peers);
        if peers.checks_title && request.called_ae_title.trim() != peers.title {
            let reason = AssociationRJServiceUserReason::CalledAETitleNotRecognized;
            negotiate::refuse(wire, reason).await;
            return None;
        }
        let title = request.calling_ae_title.trim().to_owned();
        let gateway = services.archive.gateway();
        let admitted = match peers.admit(gateway, (&title, address), proven.as_ref()) {
            Ok(admitted) => admitted,
            Err(stranger) => {
                self.note_stranger(&title, address, stranger).await;
                let reason = AssociationRJServiceUserReason::CallingAETitleNotRecognized;
                negotiate::refuse(wire, reason).await;
                return None;
            }
        };
        let (answer, contexts) = accept(&request);
        if wire.control(&Pdu::AssociationAC(answer)).await.is_err() {
            return None;
        }
        let limit = unit_bytes_max(&request.user_variables);
        Some(Session {
            archive: services.archive.of_tenant(&admitted.gateway.tenant),
            services: services.clone(),
            admitted,
            source: SourceId::new(format!("dicom:{title}")),
            association: Association::new(wire, contexts, (title, limit), self.room.clone()),
        })
    }

    /// Records that somebody was not let in (AUD-1).
    async fn note_stranger(&self, title: &str, at: Option<std::net::IpAddr>, stranger: Stranger) {
        use node_ingest::gateway::{Caller, Origin};

        let gateway = self.services.archive.gateway();
        let caller = Caller::unproven(format!("dicom:{title}"), "").from(at);
        let origin = Origin {
            source: SourceId::new("dicom"),
            command_id: CommandId::new(gateway.fresh_id()),
            content: MessageDigest::default(),
            message: None,
        };
        let what = (AuditAction::Execute, "dicom-associate", AuditOutcome::Denied(stranger.0));
        let draft = gateway.draft(&caller, &origin, gateway.directory("ImagingStudy"), what);
        if let Err(error) = gateway.runtime.record(draft, Vec::new()).await {
            tracing::warn!(code = %error.code(), "a refused association could not be recorded");
        }
    }
}

/// The status for an identifier or attribute list that exceeds a limit; `None` if there is none.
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
    async fn answer(&mut self, message: Message) -> Result<(), Broken> {
        let Some(context) = self.association.contexts.get(&message.context).cloned() else {
            return Err(Broken::Nonsense);
        };
        if let Some(code) = too_large_status(message.command.operation())
            && (message.is_refused || !super::find::is_within_limits(&message, &context))
        {
            return self.end(&message, code, "the data set is too large").await;
        }
        let sop_class = context.sop_class.as_str();
        let is_service = |services: &[&str]| services.contains(&sop_class);
        match message.command.operation() {
            Operation::Echo => self.end(&message, status::SUCCESS, "").await,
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
            Operation::Find => self.end(&message, status::SOP_CLASS_NOT_SUPPORTED, "").await,
            // What was asked for is answered already.
            Operation::Cancel | Operation::Answer => Ok(()),
            Operation::Action
            | Operation::Create
            | Operation::Set
            | Operation::EventReport
            | Operation::Other => {
                self.end(&message, status::UNRECOGNIZED, "this is not served here").await
            }
        }
    }

    /// The last answer to a message.
    pub(super) async fn end(
        &mut self,
        message: &Message,
        status: u16,
        comment: &str,
    ) -> Result<(), Broken> {
        let answer = message.command.answer(status).with_comment(comment);
        self.association.send(message.context, &answer, None).await
    }

    /// What this node is called: where the objects can be had.
    pub(super) fn own_title(&self) -> Arc<str> {
        Arc::from(self.services.peers.title.as_str())
    }

    /// The UID of the object that a command names.
    pub(super) fn named_instance(message: &Message) -> &str {
        message.command.0.first(tags::AFFECTED_SOP_INSTANCE_UID)
    }
}
