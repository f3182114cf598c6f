//! Checks access to both records, and commits a correction atomically.

use std::collections::BTreeSet;

use actors_core::{Context, Entity};
use actors_patient::corrections::operation;
use actors_patient::{Command, Patient, Withheld};
use actors_runtime::{SubmitError, blob, entity_ref};
use actors_store::keys;
use node_gateway::context::{Caller, Gateway, Origin};
use node_gateway::error::ApiError;
use node_repository::read::{audit_failed_read, audit_read_access};
use schema_types::audit::AuditAction;
use schema_types::error_code::ErrorCode;
use schema_types::ids::{CommandId, EntityId, MessageDigest, SourceId};
use schema_types::patient::{Correction, CorrectionKind, Demographics};

use super::changes::{Plan, Prepared};
use super::record::Record;
use super::{
    MESSAGES_MAX, Operation, Request, correction_error, index, moving, overlays, revert, split,
};

/// Maximum number of attempts for a correction whose records change concurrently.
const ATTEMPTS_MAX: usize = 8;

/// The changes that a correction made to one record or, in a dry run, would make.
pub(crate) struct Applied {
    pub(crate) patient: EntityId,
    pub(crate) correction: Correction,
    /// The demographics after the correction.
    pub(crate) demographics: Demographics,
}

/// Applies a correction. Returns the changes to each record, source record first, and whether an
/// earlier request with the same idempotency key already applied the correction (ONCE-1). Every
/// outcome is audited (AUD-1).
///
/// # Errors
/// Returns `MED-PAT-009` if the correction is not possible, in which case nothing has changed.
pub(crate) async fn correct(
    gateway: &Gateway,
    caller: &Caller,
    request: &Request,
) -> Result<(Vec<Applied>, bool), ApiError> {
    let corrector = Corrector { gateway, caller, request };
    let mut attempts = 0;
    let result = loop {
        attempts += 1;
        match Box::pin(corrector.attempt()).await {
            Err(error) if is_outdated(&error) && attempts < ATTEMPTS_MAX => {}
            result => break result,
        }
    };
    let (parts, is_repeat) = match result {
        Ok(done) => done,
        Err(error) if error.status >= 500 => return Err(error),
        Err(error) => {
            let (patient, operation) = (request.patient.clone(), &*corrector.operation());
            return Err(audit_failed_read(gateway, caller, patient, operation, error).await);
        }
    };
    if !request.is_dry_run {
        corrector.refile_images(&parts).await?;
    }
    Ok((parts, is_repeat))
}

/// Returns whether an error means that a record changed between the plan and the commit.
fn is_outdated(error: &ApiError) -> bool {
    [ErrorCode::FhirVersionConflict, SubmitError::Precondition.code()].contains(&error.code)
}

struct Corrector<'a> {
    gateway: &'a Gateway,
    caller: &'a Caller,
    request: &'a Request,
}

impl Corrector<'_> {
    fn operation(&self) -> String {
        operation(self.request.operation.kind())
    }

    async fn attempt(&self) -> Result<(Vec<Applied>, bool), ApiError> {
        let Self { gateway, caller, request } = *self;
        self.check_access(&Record::load(gateway, &request.patient).await?)?;
        if let Some(parts) = self.earlier_result().await? {
            self.audit_read(&parts, "repeat").await?;
            return Ok((parts, true));
        }
        let plan = Box::pin(self.plan()).await?;
        for (record, _) in &plan.parts {
            self.check_access(record)?;
        }
        let prepared = Box::pin(plan.prepare(gateway, caller, request)).await?;
        let parts =
            prepared.iter().map(|part| self.validate(part)).collect::<Result<Vec<_>, _>>()?;
        match request.is_dry_run {
            true => self.audit_read(&parts, "dry-run").await?,
            false => Box::pin(self.commit(prepared)).await?,
        }
        Ok((parts, false))
    }

    async fn plan(&self) -> Result<Plan, ApiError> {
        let Self { gateway, request: Request { id, patient, operation, .. }, .. } = *self;
        let (selection, target) = match operation {
            Operation::Move { selection, target } => (selection, Some(target)),
            Operation::Retract { selection } => (selection, None),
            Operation::Split { messages, person, target } => {
                let messages = self.split_messages(messages, *person).await?;
                return split::plan(gateway, self.caller, patient, &messages, id, target.as_ref())
                    .await;
            }
            Operation::Revert => return revert::plan(gateway, patient, id).await,
        };
        let patient = moving::filing_record(gateway, patient, selection).await?;
        moving::plan(gateway, &patient, selection, target).await
    }

    async fn split_messages(
        &self,
        named: &BTreeSet<MessageDigest>,
        person: Option<u32>,
    ) -> Result<BTreeSet<MessageDigest>, ApiError> {
        let mut messages = named.clone();
        if let Some(number) = person {
            let people = overlays::people(self.gateway, &self.request.patient).await?;
            let person = (1..).zip(&people).find(|(position, _)| *position == number);
            let missing =
                || correction_error(format!("the record has no overlay with a person {number}"));
            messages.extend(person.ok_or_else(missing)?.1.messages.iter().map(|one| one.digest));
            let others = (1..).zip(&people).filter(|(position, _)| *position != number);
            let mut theirs = others.flat_map(|(_, other)| &other.messages);
            if theirs.any(|one| messages.contains(&one.digest) && !named.contains(&one.digest)) {
                return Err(correction_error(
                    "one message describes several people: move the items instead",
                ));
            }
        }
        if messages.len() > MESSAGES_MAX {
            let reason = format!("more than {MESSAGES_MAX} messages: split in several steps");
            return Err(ApiError::new(ErrorCode::EntityLimit, reason));
        }
        Ok(messages)
    }

    /// Checks that the caller may both correct the record and read it; the patient's consents can
    /// deny reading. The patient entity checks the permission again during the commit.
    fn check_access(&self, record: &Record) -> Result<(), ApiError> {
        let (runtime, requester) = (&self.gateway.runtime, self.caller.access_request());
        let operation = self.operation();
        if !self.gateway.is_allowed(self.caller, AuditAction::Execute, &record.entity, &operation) {
            return Err(ApiError::new(ErrorCode::AccessDenied, "no policy allows corrections"));
        }
        if !runtime.may_read::<Patient>(requester, &record.entity, &record.state, "show") {
            let (code, reason) = Patient::UNKNOWN;
            return Err(ApiError::new(code, reason));
        }
        Ok(())
    }

    /// Evaluates a command without committing it, and rejects it if it affects resources that the
    /// caller may not see.
    fn validate(&self, part: &Prepared) -> Result<Applied, ApiError> {
        let Prepared { record, command, .. } = part;
        let labels = self.gateway.runtime.withheld_labels::<Patient>(
            self.caller.access_request(),
            &record.entity,
            &record.state,
        );
        let withheld = Withheld::of(&record.state, &labels);
        let is_partial = command.identity.is_some() && !withheld.is_empty();
        if is_partial || command.correction.items.iter().any(|item| withheld.hides(&item.key)) {
            let reason = "the correction affects data that is withheld from the caller";
            return Err(ApiError::new(ErrorCode::AccessDenied, reason));
        }
        let origin = self.origin();
        let context = Context {
            entity: &record.entity,
            now: self.gateway.runtime.now(),
            source: &origin.source,
            command_id: &origin.command_id,
            principal: &self.caller.principal,
            purpose: &self.caller.purpose,
            message: None,
            sequence: record.sequence,
        };
        Patient::decide(&record.state, &context, Command::Correct(Box::new(command.clone())))
            .map_err(SubmitError::from)?;
        let identity = command.identity.as_ref().map(|identity| &identity.demographics);
        Ok(Applied {
            patient: record.entity.clone(),
            correction: command.correction.clone(),
            demographics: identity.unwrap_or(&record.state.demographics).clone(),
        })
    }

    /// Returns the command origin. The audit records of both patients have the correction ID as
    /// their command ID.
    fn origin(&self) -> Origin {
        Origin {
            source: SourceId::new(format!("api:{}", self.caller.principal)),
            command_id: CommandId::new(self.request.id.as_str()),
            content: self.request.content,
            message: None,
        }
    }

    async fn commit(&self, mut prepared: Vec<Prepared>) -> Result<(), ApiError> {
        let Self { gateway, caller, request } = *self;
        let kind = request.operation.kind();
        if let ([source, target], CorrectionKind::Split) = (&prepared[..], kind) {
            self.copy_messages(
                &source.record.entity,
                &target.record.entity,
                &source.command.correction.messages,
            )
            .await?;
        }
        if let Some(source) = prepared.first_mut().filter(|_| kind != CorrectionKind::Revert) {
            let (rows, precondition) = index::rows(
                gateway,
                &request.id,
                request.content,
                &source.record.entity,
                gateway.runtime.now(),
            );
            source.attachments.rows.extend(rows);
            source.attachments.preconditions.push(precondition);
        }
        prepared.sort_by(|one, other| one.record.entity.cmp(&other.record.entity));
        let (mut group, mut members) = (gateway.runtime.group(), Vec::new());
        for Prepared { record, command, attachments } in prepared {
            let command = Command::Correct(Box::new(command));
            let envelope = gateway.envelope(caller, &self.origin(), record.entity, command);
            members.push(group.prepare::<Patient>(envelope, attachments).await?);
        }
        group.commit().await?;
        for member in members {
            member.outcome().await?;
        }
        Ok(())
    }

    /// Also archives the source messages of a split under the target record's encryption key, so
    /// that they remain readable if the source record is erased (KEY-1).
    async fn copy_messages(
        &self,
        source: &EntityId,
        target: &EntityId,
        messages: &[MessageDigest],
    ) -> Result<(), SubmitError> {
        let runtime = &self.gateway.runtime;
        for digest in messages {
            let snapshot = runtime.snapshot().await?;
            let first_chunk = keys::raw_chunk(&digest.0, Some(entity_ref(source)), 0);
            if snapshot.get(&first_chunk).await?.is_some()
                && let Some(raw) = blob::read_archive(&*snapshot, *digest).await?
            {
                runtime.archive(Some(target), &raw).await?;
            }
        }
        Ok(())
    }

    /// Returns the result of an earlier request that already made the same correction or revert, if
    /// there was one.
    async fn earlier_result(&self) -> Result<Option<Vec<Applied>>, ApiError> {
        let Self { gateway, caller, request } = *self;
        let kind = request.operation.kind();
        let Some((source, content)) = index::find(gateway, &request.id).await? else {
            return Ok(None);
        };
        if kind != CorrectionKind::Revert && content != request.content {
            return Err(SubmitError::CommandIdReused.into());
        }
        let is_same = |one: &&Correction| {
            (&one.id, one.kind, &one.by) == (&request.id, kind, &caller.principal)
                && *one.reason.expose() == request.reason
        };
        let (mut parts, mut next) = (Vec::new(), Some(source));
        while let Some(patient) = next.take() {
            let record = Record::load(gateway, &patient).await?;
            self.check_access(&record)?;
            let Some(correction) = record.state.corrections.iter().find(is_same).cloned() else {
                break;
            };
            next = correction.other.clone().filter(|_| correction.is_source);
            parts.push(Applied { patient, correction, demographics: record.state.demographics });
        }
        Ok((!parts.is_empty()).then_some(parts))
    }

    async fn audit_read(&self, parts: &[Applied], suffix: &str) -> Result<(), SubmitError> {
        let operation = format!("{} {suffix}", self.operation());
        for part in parts {
            audit_read_access(self.gateway, self.caller, part.patient.clone(), &operation).await?;
        }
        Ok(())
    }

    /// Moves the index rows of each affected study to the patient that its ImagingStudy now refers
    /// to, and re-encrypts its images for that patient. The image archive already serves the study
    /// under that patient. A retry of the request repeats this step.
    async fn refile_images(&self, parts: &[Applied]) -> Result<(), ApiError> {
        let keys = parts.iter().flat_map(|part| &part.correction.items).map(|item| &item.key);
        let studies = keys.filter(|key| key.resource_type == "ImagingStudy");
        for id in studies.map(|key| key.id.as_str()).collect::<BTreeSet<_>>() {
            node_files::images::refile_study_images(self.gateway, id).await?;
        }
        Ok(())
    }
}
