//! C-MOVE and C-GET: sends instances to another system, or back over the same association (PS3.4
//! C.4.2 and C.4.3).

use std::collections::BTreeSet;

use dicom_dictionary_std::tags;
use node_gateway::context::Caller;
use node_gateway::error::ApiError;
use schema_dicom::{
    Attributes, DicomFile, Level, Query, encode_data_set, is_plain, recode, syntaxes,
};
use schema_types::error_code::ErrorCode;

use super::association::{Association, Context, Message};
use super::command::{Command, Operation};
use super::dispatch::Session;
use super::find::{identifier, is_cancelled};
use super::request::{CONTEXTS_MAX, Proposal, associate};
use super::status;
use super::wire::ConnectionError;
use crate::archive::{Archive, Instance, Page, Selection};
use crate::limits::RETRIEVED_MAX;

/// Number of transfer syntaxes in which an instance is offered: its own and the two uncompressed
/// ones.
const SYNTAXES_PER_INSTANCE: usize = 3;

/// Sub-operation counts of a retrieval.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct RetrievalProgress {
    remaining: usize,
    completed: usize,
    warned: usize,
    failed: Vec<String>,
}

/// The requester of a C-MOVE, which is named in each C-STORE sub-operation.
struct Originator<'a> {
    title: &'a str,
    id: u16,
}

impl RetrievalProgress {
    fn to_response(&self, message: &Message, status: u16) -> Command {
        let mut answer = message.command.to_response(status);
        let counts = [
            (tags::NUMBER_OF_COMPLETED_SUBOPERATIONS, self.completed),
            (tags::NUMBER_OF_FAILED_SUBOPERATIONS, self.failed.len()),
            (tags::NUMBER_OF_WARNING_SUBOPERATIONS, self.warned),
        ];
        for (tag, count) in counts {
            answer.0.set(tag, count.to_string());
        }
        if matches!(status, status::PENDING | status::CANCELLED) {
            answer.0.set(tags::NUMBER_OF_REMAINING_SUBOPERATIONS, self.remaining.to_string());
        }
        answer
    }

    /// Records the C-STORE status that the receiver returned for an instance.
    fn count(&mut self, instance: &Instance, status: Option<u16>) {
        self.remaining = self.remaining.saturating_sub(1);
        match status {
            Some(status::SUCCESS) => self.completed += 1,
            Some(0x0001 | 0xB000..=0xBFFF) => self.warned += 1,
            Some(_) | None => self.failed.push(instance.instance.clone()),
        }
    }
}

/// Sends one instance. Returns the response status (`None` if the instance could not be sent) and
/// whether the peer cancelled the retrieval.
async fn send_object(
    archive: &Archive,
    association: &mut Association,
    instance: &Instance,
    originator: Option<&Originator<'_>>,
) -> Result<(Option<u16>, bool), ConnectionError> {
    let of_class = |context: &&(u8, Context)| context.1.sop_class == instance.sop_class;
    let contexts: Vec<(u8, Context)> =
        association.contexts.iter().map(|(id, context)| (*id, context.clone())).collect();
    let same = contexts.iter().filter(of_class).find(|(_, one)| one.syntax == instance.syntax);
    let plain = || {
        let mut plain = contexts.iter().filter(of_class).filter(|(_, one)| is_plain(&one.syntax));
        plain.next().filter(|_| is_plain(&instance.syntax))
    };
    let Some((id, context)) = same.or_else(plain) else { return Ok((None, false)) };
    let Ok(file) = archive.retrieve(instance).await else { return Ok((None, false)) };
    let at = usize::try_from(instance.data_set_at).unwrap_or(usize::MAX);
    let stored = file.expose().get(at..).unwrap_or_default();
    let recoded;
    let data = if context.syntax == instance.syntax {
        stored
    } else {
        let file = DicomFile::of_data_set(stored, &instance.syntax);
        let Some(bytes) = recode(&file, &context.syntax) else { return Ok((None, false)) };
        recoded = bytes;
        &recoded
    };
    let mut command = Command::request(Operation::Store, association.next_id());
    command.0.set(tags::AFFECTED_SOP_CLASS_UID, instance.sop_class.as_str());
    command.0.set(tags::AFFECTED_SOP_INSTANCE_UID, instance.instance.as_str());
    command.0.set(tags::PRIORITY, "0");
    if let Some(Originator { title, id }) = originator {
        command.0.set(tags::MOVE_ORIGINATOR_APPLICATION_ENTITY_TITLE, *title);
        command.0.set(tags::MOVE_ORIGINATOR_MESSAGE_ID, id.to_string());
    }
    let mut is_cancelled = false;
    let note = |command: &Command| is_cancelled |= command.operation() == Operation::Cancel;
    let answer = association.send_request(*id, &command, data, note).await?;
    let answer = answer.ok_or(ConnectionError::Gone)?;
    Ok((Some(answer.status()), is_cancelled))
}

/// Returns the presentation contexts to propose to the destination.
fn proposals(kinds: &[Proposal]) -> BTreeSet<Proposal> {
    let mut all = BTreeSet::new();
    for (sop_class, syntax) in kinds {
        all.insert((sop_class.clone(), syntax.clone()));
        if is_plain(syntax) {
            let plain = [syntaxes::EXPLICIT_LITTLE, syntaxes::IMPLICIT_LITTLE];
            all.extend(plain.map(|syntax| (sop_class.clone(), syntax.to_owned())));
        }
    }
    all
}

/// Returns all studies of the patients that a retrieval specifies. An ID that several issuers have
/// assigned is rejected, because it would mix the images of different people.
async fn studies_of_patient(
    archive: &Archive,
    caller: &Caller,
    query: &Query,
) -> Result<Vec<String>, ApiError> {
    let (found, patients) = archive.find_with_patients(caller, query, Page::default()).await?;
    if found.has_more {
        return Err(ApiError::new(ErrorCode::QueryLimit, "too many studies: retrieve them by UID"));
    }
    let ids: BTreeSet<&str> = found.matches.iter().map(|one| one.text(tags::PATIENT_ID)).collect();
    if patients.len() > ids.len() {
        let reason = "several patients have this PatientID: add IssuerOfPatientID";
        return Err(ApiError::new(ErrorCode::PatientAmbiguous, reason));
    }
    Ok(found.matches.iter().map(|one| one.text(tags::STUDY_INSTANCE_UID).to_owned()).collect())
}

/// Returns the instances that a retrieval request selects.
async fn select_instances(
    archive: &Archive,
    caller: &Caller,
    message: &Message,
    context: &Context,
) -> Result<Vec<Instance>, ApiError> {
    let keys = identifier(message, context);
    let level = Level::named(keys.text(tags::QUERY_RETRIEVE_LEVEL));
    let Some(level) = level else {
        return Err(ApiError::new(ErrorCode::BadRequest, "QueryRetrieveLevel is missing"));
    };
    let query = Query { level: Level::Study, keys, is_fuzzy: false };
    let owned = |tag| -> Vec<Option<String>> {
        query.values(tag).into_iter().map(|uid| Some(uid.to_owned())).collect()
    };
    let or_all = |values: Vec<Option<String>>| {
        if values.is_empty() { vec![None] } else { values }
    };
    let mut studies: Vec<String> = owned(tags::STUDY_INSTANCE_UID).into_iter().flatten().collect();
    if studies.is_empty() && !query.values(tags::PATIENT_ID).is_empty() {
        studies = studies_of_patient(archive, caller, &query).await?;
    }
    let (mut series, mut instances) = (vec![None], vec![None]);
    if level >= Level::Series {
        series = or_all(owned(tags::SERIES_INSTANCE_UID));
    }
    if level == Level::Instance {
        instances = or_all(owned(tags::SOP_INSTANCE_UID));
        if studies.is_empty() {
            studies.push(String::new());
        }
    }
    let count = studies.len().saturating_mul(series.len()).saturating_mul(instances.len());
    if count == 0 || count > RETRIEVED_MAX {
        let reason = "no study, series or instance is specified, or too many are";
        return Err(ApiError::new(ErrorCode::BadRequest, reason));
    }
    let mut selections = Vec::new();
    for study in &studies {
        for series in &series {
            for instance in &instances {
                selections.push(Selection {
                    study: study.clone(),
                    series: series.clone(),
                    instance: instance.clone(),
                });
            }
        }
    }
    let found = archive.instances(caller, &selections).await?;
    if found.len() > RETRIEVED_MAX {
        let reason = format!("more than {RETRIEVED_MAX} instances in one retrieval");
        return Err(ApiError::new(ErrorCode::QueryLimit, reason));
    }
    Ok(found)
}

impl Session {
    async fn reject_retrieval(
        &mut self,
        message: &Message,
        error: &ApiError,
    ) -> Result<(), ConnectionError> {
        let code = match status::of(error) {
            status::CANNOT_UNDERSTAND => status::DOES_NOT_MATCH,
            status::OUT_OF_RESOURCES => status::NO_MATCHES_COUNTED,
            code => code,
        };
        self.send_final_response(message, code, &error.message).await
    }

    pub(super) async fn get_objects(
        &mut self,
        message: &Message,
        context: &Context,
    ) -> Result<(), ConnectionError> {
        let instances =
            match select_instances(&self.archive, &self.admitted.caller, message, context).await {
                Ok(instances) => instances,
                Err(error) => return self.reject_retrieval(message, &error).await,
            };
        let mut tally =
            RetrievalProgress { remaining: instances.len(), ..RetrievalProgress::default() };
        for instance in &instances {
            let sent = send_object(&self.archive, &mut self.association, instance, None);
            let (status, is_cancelled) = Box::pin(sent).await?;
            tally.count(instance, status);
            if is_cancelled {
                return self.finish_retrieval(message, context, &tally, true).await;
            }
            let pending = tally.to_response(message, status::PENDING);
            self.association.send(message.context, &pending, None).await?;
        }
        self.finish_retrieval(message, context, &tally, false).await
    }

    pub(super) async fn move_objects(
        &mut self,
        message: &Message,
        context: &Context,
    ) -> Result<(), ConnectionError> {
        let to = message.command.0.text(tags::MOVE_DESTINATION).trim();
        let peer = self.services.peers.named(to).filter(|peer| !peer.address.is_empty()).cloned();
        let Some(peer) = peer else {
            let reason = "unknown move destination";
            return self.send_final_response(message, status::DESTINATION_UNKNOWN, reason).await;
        };
        let instances =
            match select_instances(&self.archive, &self.admitted.caller, message, context).await {
                Ok(instances) => instances,
                Err(error) => return self.reject_retrieval(message, &error).await,
            };
        let mut tally =
            RetrievalProgress { remaining: instances.len(), ..RetrievalProgress::default() };
        let kind = |one: &Instance| (one.sop_class.clone(), one.syntax.clone());
        let kinds: BTreeSet<Proposal> = instances.iter().map(kind).collect();
        let kinds: Vec<Proposal> = kinds.into_iter().collect();
        let (title, id) = (self.association.peer.clone(), message.command.id());
        let originator = Originator { title: &title, id };
        for kinds in kinds.chunks(CONTEXTS_MAX / SYNTAXES_PER_INSTANCE) {
            let wanted = instances.iter().filter(|one| kinds.contains(&kind(one)));
            let (network, own_title) = (self.services.network.clone(), self.own_title());
            let to = associate(&*network, &own_title, &peer, &proposals(kinds), false).await;
            let mut to = to.ok();
            for instance in wanted {
                let status = match &mut to {
                    Some(open) => {
                        let sent = send_object(&self.archive, open, instance, Some(&originator));
                        match Box::pin(sent).await {
                            Ok((status, _)) => status,
                            Err(_) => {
                                to = None;
                                None
                            }
                        }
                    }
                    None => None,
                };
                tally.count(instance, status);
                if is_cancelled(&mut self.association, id).await? {
                    return self.finish_retrieval(message, context, &tally, true).await;
                }
                let pending = tally.to_response(message, status::PENDING);
                self.association.send(message.context, &pending, None).await?;
            }
            if let Some(open) = to {
                open.release().await;
            }
        }
        self.finish_retrieval(message, context, &tally, false).await
    }

    /// Sends the final response to a retrieval, listing the instances that could not be sent.
    async fn finish_retrieval(
        &mut self,
        message: &Message,
        context: &Context,
        tally: &RetrievalProgress,
        is_cancelled: bool,
    ) -> Result<(), ConnectionError> {
        let status = match (is_cancelled, tally.failed.is_empty()) {
            (true, _) => status::CANCELLED,
            (false, true) if tally.warned == 0 => status::SUCCESS,
            (false, _) if tally.completed + tally.warned == 0 => status::UNABLE_TO_SEND,
            (false, _) => status::SOME_FAILED,
        };
        let answer = tally.to_response(message, status);
        if tally.failed.is_empty() {
            return self.association.send(message.context, &answer, None).await;
        }
        let mut failed = Attributes::default();
        failed.set(tags::FAILED_SOP_INSTANCE_UID_LIST, tally.failed.join("\\"));
        let data = encode_data_set(&failed, context.syntax == syntaxes::EXPLICIT_LITTLE);
        self.association.send(message.context, &answer, Some(&data)).await
    }
}
