//! C-MOVE and C-GET: objects are sent to another system, or back on the same association
//! (PS3.4 C.4.2 and C.4.3).

use std::collections::BTreeSet;

use dicom_dictionary_std::tags;
use node_ingest::error::ApiError;
use node_ingest::gateway::Caller;
use schema_dicom::{
    Attributes, DicomFile, Level, Query, encode_data_set, is_plain, recode, syntaxes,
};
use schema_types::error_code::ErrorCode;

use super::answer::Session;
use super::association::{Association, Context, Message};
use super::command::{Command, Operation};
use super::find::{identifier, is_cancelled};
use super::request::{CONTEXTS_MAX, Proposal, associate};
use super::status;
use super::wire::Broken;
use crate::archive::{Archive, Instance, Page, Selection};
use crate::limits::RETRIEVED_MAX;

/// Encodings in which an object is offered: its own, and the two plain ones.
const ENCODINGS_EACH: usize = 3;

/// How far a retrieval is.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct Tally {
    remaining: usize,
    completed: usize,
    warned: usize,
    failed: Vec<String>,
}

/// Who asked for objects that this side sends: named in each command.
struct Originator<'a> {
    title: &'a str,
    id: u16,
}

impl Tally {
    fn answer(&self, message: &Message, status: u16) -> Command {
        let mut answer = message.command.answer(status);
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

    /// Counts the answer of whoever got an object.
    fn count(&mut self, instance: &Instance, status: Option<u16>) {
        self.remaining = self.remaining.saturating_sub(1);
        match status {
            Some(status::SUCCESS) => self.completed += 1,
            Some(0x0001 | 0xB000..=0xBFFF) => self.warned += 1,
            Some(_) | None => self.failed.push(instance.instance.clone()),
        }
    }
}

/// Sends one object; gives the status of its answer, or nothing when the peer does not take it.
async fn send_object(
    archive: &Archive,
    association: &mut Association,
    instance: &Instance,
    originator: Option<&Originator<'_>>,
) -> Result<(Option<u16>, bool), Broken> {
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
    let answer = association.ask(*id, (&command, data), note).await?;
    let answer = answer.ok_or(Broken::Gone)?;
    Ok((Some(answer.status()), is_cancelled))
}

/// Encodings in which objects are offered to another system.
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

/// All studies of the patients that a retrieval names. An ID that several issuers have assigned
/// would mix the images of different people, so it is rejected.
async fn studies_of_patient(
    (archive, caller): (&Archive, &Caller),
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

/// The objects that a retrieval is about.
async fn selected(
    (archive, caller): (&Archive, &Caller),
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
        studies = studies_of_patient((archive, caller), &query).await?;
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
        let reason = "no study, series or object is named, or too many";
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
        let reason = format!("more than {RETRIEVED_MAX} objects at once");
        return Err(ApiError::new(ErrorCode::QueryLimit, reason));
    }
    Ok(found)
}

impl Session {
    async fn refuse_retrieval(
        &mut self,
        message: &Message,
        error: &ApiError,
    ) -> Result<(), Broken> {
        let code = match status::of(error) {
            status::CANNOT_UNDERSTAND => status::DOES_NOT_MATCH,
            status::OUT_OF_RESOURCES => status::NO_MATCHES_COUNTED,
            code => code,
        };
        self.end(message, code, &error.message).await
    }

    pub(super) async fn get_objects(
        &mut self,
        message: &Message,
        context: &Context,
    ) -> Result<(), Broken> {
        let instances =
            match selected((&self.archive, &self.admitted.caller), message, context).await {
                Ok(instances) => instances,
                Err(error) => return self.refuse_retrieval(message, &error).await,
            };
        let mut tally = Tally { remaining: instances.len(), ..Tally::default() };
        for instance in &instances {
            let sent = send_object(&self.archive, &mut self.association, instance, None);
            let (status, is_cancelled) = Box::pin(sent).await?;
            tally.count(instance, status);
            if is_cancelled {
                return self.retrieved(message, context, (&tally, true)).await;
            }
            let pending = tally.answer(message, status::PENDING);
            self.association.send(message.context, &pending, None).await?;
        }
        self.retrieved(message, context, (&tally, false)).await
    }

    pub(super) async fn move_objects(
        &mut self,
        message: &Message,
        context: &Context,
    ) -> Result<(), Broken> {
        let to = message.command.0.text(tags::MOVE_DESTINATION).trim();
        let peer = self.services.peers.named(to).filter(|peer| !peer.address.is_empty()).cloned();
        let Some(peer) = peer else {
            let reason = "the destination is not known here";
            return self.end(message, status::DESTINATION_UNKNOWN, reason).await;
        };
        let instances =
            match selected((&self.archive, &self.admitted.caller), message, context).await {
                Ok(instances) => instances,
                Err(error) => return self.refuse_retrieval(message, &error).await,
            };
        let mut tally = Tally { remaining: instances.len(), ..Tally::default() };
        let kind = |one: &Instance| (one.sop_class.clone(), one.syntax.clone());
        let kinds: BTreeSet<Proposal> = instances.iter().map(kind).collect();
        let kinds: Vec<Proposal> = kinds.into_iter().collect();
        let (title, id) = (self.association.peer.clone(), message.command.id());
        let originator = Originator { title: &title, id };
        for kinds in kinds.chunks(CONTEXTS_MAX / ENCODINGS_EACH) {
            let wanted = instances.iter().filter(|one| kinds.contains(&kind(one)));
            let (network, own_title) = (self.services.network.clone(), self.own_title());
            let to = associate(&*network, (&own_title, &peer), &proposals(kinds), false).await;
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
                    return self.retrieved(message, context, (&tally, true)).await;
                }
                let pending = tally.answer(message, status::PENDING);
                self.association.send(message.context, &pending, None).await?;
            }
            if let Some(open) = to {
                open.release().await;
            }
        }
        self.retrieved(message, context, (&tally, false)).await
    }

    /// The last answer to a retrieval, with the objects that could not be sent.
    async fn retrieved(
        &mut self,
        message: &Message,
        context: &Context,
        (tally, is_cancelled): (&Tally, bool),
    ) -> Result<(), Broken> {
        let status = match (is_cancelled, tally.failed.is_empty()) {
            (true, _) => status::CANCELLED,
            (false, true) if tally.warned == 0 => status::SUCCESS,
            (false, _) if tally.completed + tally.warned == 0 => status::UNABLE_TO_SEND,
            (false, _) => status::SOME_FAILED,
        };
        let answer = tally.answer(message, status);
        if tally.failed.is_empty() {
            return self.association.send(message.context, &answer, None).await;
        }
        let mut failed = Attributes::default();
        failed.set(tags::FAILED_SOP_INSTANCE_UID_LIST, tally.failed.join("\\"));
        let data = encode_data_set(&failed, context.syntax == syntaxes::EXPLICIT_LITTLE);
        self.association.send(message.context, &answer, Some(&data)).await
    }
}
