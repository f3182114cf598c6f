//! Submits one step of a message (a command for one patient) with its FHIR resources. The message
//! is acknowledged only if all of them are stored (LOSS-1).
//!
//! The resources are committed with the step's command. Those that do not fit, and those that
//! belong to a merged record, follow in further commits. The idempotency record is written with the
//! last commit, so if processing fails midway, a resend or replay completes the message and is not
//! treated as a duplicate.

use std::collections::BTreeMap;

use actors_patient::command::{Changes, Command};
use actors_patient::resource_write::ResourceWrite;
use actors_runtime::{Precondition, SubmitError};
use actors_store::Mutation;
use node_repository::write::derived::DerivedWrite;
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EntityId, MessageDigest};

use super::{CommandContext, CommandEffect, CommandRows, Intake};
use crate::message::CONTINUATION;
use crate::message::plan::PlannedCommand;

impl CommandRows {
    pub(super) fn new(named: &CommandContext, rows: Vec<Mutation>) -> Self {
        let preconditions = vec![Precondition::Absent(named.mark.clone())];
        Self { rows, preconditions, continuation: String::new() }
    }

    /// Adds the rows and preconditions of the resources, and returns their writes.
    fn add(&mut self, resources: &[DerivedWrite]) -> Vec<ResourceWrite> {
        for resource in resources {
            self.rows.extend(resource.rows.iter().cloned());
            self.preconditions.extend(resource.preconditions.iter().cloned());
        }
        resources.iter().map(|resource| resource.write.clone()).collect()
    }
}

/// Converts a version conflict into a precondition failure, so that the message is planned again.
fn replan_on_version_conflict(error: SubmitError) -> SubmitError {
    let is_conflict = error.code() == ErrorCode::FhirVersionConflict;
    if is_conflict { SubmitError::Precondition } else { error }
}

/// Derives the command id suffix of a follow-up commit from the resources that it writes. Its
/// position would not be stable, because another attempt may split the resources differently.
fn continuation_name(writes: &[ResourceWrite]) -> String {
    let mut content = Vec::new();
    for write in writes {
        content.extend(write.facts.digest.0);
        content.extend(write.if_match.unwrap_or(0).to_be_bytes());
    }
    format!("{CONTINUATION}{}", &MessageDigest::of(&content).to_hex()[..16])
}

impl Intake<'_> {
    /// Submits one step. The rows in `with` are committed with the step's command. `mark`, the
    /// message's idempotency record, is written in the step's last commit.
    pub(super) async fn submit_step(
        &self,
        step: PlannedCommand,
        index: usize,
        named: &CommandContext,
        mut with: CommandRows,
        mark: Option<&Mutation>,
    ) -> Result<CommandEffect, SubmitError> {
        if !step.writes.is_empty() {
            return Box::pin(self.submit_with_resources(step, index, named, with, mark)).await;
        }
        with.rows.extend(mark.cloned());
        let PlannedCommand { patient, command, otherwise, .. } = step;
        let first = self.submit_command(&patient, &command, index, named, &with).await;
        match (&first, &otherwise) {
            (Err(SubmitError::Rejected(rejection)), Some((code, patient, command)))
                if rejection.code == *code =>
            {
                self.submit_command(patient, command, index, named, &with).await
            }
            _ => first,
        }
    }

    async fn submit_with_resources(
        &self,
        step: PlannedCommand,
        index: usize,
        named: &CommandContext,
        plain: CommandRows,
        mark: Option<&Mutation>,
    ) -> Result<CommandEffect, SubmitError> {
        let PlannedCommand { patient, command, writes, is_of_resources, .. } = step;
        let (own, mut rest): (Vec<_>, Vec<_>) =
            writes.into_iter().partition(|resource| resource.owner == patient);
        let mut with = plain.clone();
        with.rows.extend(mark.filter(|_| rest.is_empty()).cloned());
        let report = Box::new(command.clone());
        let whole = Command::ReportWithResources { report, writes: with.add(&own) };
        let result = self.submit_command(&patient, &whole, index, named, &with).await;
        let (effect, is_stored) = match result.map_err(replan_on_version_conflict) {
            Ok(CommandEffect::Now(changes)) => (CommandEffect::Now(changes), true),
            // A concurrent copy of the message has already been stored completely.
            Ok(CommandEffect::Before) if self.has_idempotency_record(named).await? => {
                return Ok(CommandEffect::Before);
            }
            // An earlier attempt stored the command, but not these resources.
            Ok(CommandEffect::Before) => (CommandEffect::Now(Changes::default()), false),
            Err(error @ SubmitError::Rejected(_)) if is_of_resources => return Err(error),
            // Rejected resources must not block an admission or a result.
            Err(SubmitError::Rejected(_) | SubmitError::TooLarge { .. }) => {
                (self.submit_command(&patient, &command, index, named, &plain).await?, false)
            }
            Err(error) => return Err(error),
        };
        if !is_stored {
            rest.extend(own);
        }
        self.submit_continuations(rest, index, named, mark).await?;
        Ok(effect)
    }

    async fn has_idempotency_record(&self, named: &CommandContext) -> Result<bool, SubmitError> {
        Ok(self.gateway.runtime.snapshot().await?.get(&named.mark).await?.is_some())
    }

    /// Stores resources in as many commits as they need.
    async fn submit_continuations(
        &self,
        resources: Vec<DerivedWrite>,
        index: usize,
        named: &CommandContext,
        mark: Option<&Mutation>,
    ) -> Result<(), SubmitError> {
        let header = &self.reading.header;
        let operation = format!("{}-{}", header.message_type, header.trigger).to_ascii_lowercase();
        let mut by_owner: BTreeMap<EntityId, Vec<DerivedWrite>> = BTreeMap::new();
        for resource in resources {
            by_owner.entry(resource.owner.clone()).or_default().push(resource);
        }
        let mut pending: Vec<(EntityId, Vec<DerivedWrite>)> = by_owner.into_iter().collect();
        while let Some((owner, mut resources)) = pending.pop() {
            let rows = mark.filter(|_| pending.is_empty()).cloned().into_iter().collect();
            let mut with = CommandRows::new(named, rows);
            let writes = with.add(&resources);
            with.continuation = continuation_name(&writes);
            let command = Command::StoreResources { operation: operation.clone(), writes };
            match self.submit_command(&owner, &command, index, named, &with).await {
                Ok(_) => {}
                Err(SubmitError::TooLarge { .. }) if resources.len() > 1 => {
                    let second_half = resources.split_off(resources.len() / 2);
                    pending.extend([(owner.clone(), second_half), (owner, resources)]);
                }
                Err(error) => return Err(replan_on_version_conflict(error)),
            }
        }
        Ok(())
    }
}
