//! Negotiates incoming association requests (PS3.8 7.1).

use std::collections::BTreeMap;
use std::time::Duration;

use dicom_dictionary_std::uids;
use dicom_ul::Pdu;
use dicom_ul::pdu::{
    AssociationAC, AssociationRJ, AssociationRJResult,
    AssociationRJServiceProviderPresentationReason, AssociationRJServiceUserReason,
    AssociationRJSource, AssociationRQ, PresentationContextProposed, PresentationContextResult,
    PresentationContextResultReason, UserVariableItem,
};
use schema_dicom::{IMPLEMENTATION_UID, syntaxes};
use schema_env::BoxedStream;

use super::association::Context;
use super::wire::{ConnectionError, ReceivedPdu, Wire};
use crate::limits::{NEGOTIATION_SECONDS_MAX, PDU_BYTES_ADVERTISED_MAX};

pub(super) const APPLICATION_CONTEXT: &str = "1.2.840.10008.3.1.1.1";
const IMPLEMENTATION_NAME: &str = "MEDULLA";
/// The prefix of UIDs defined by the standard.
const STANDARD: &str = "1.2.840.10008.";
/// The UID prefixes of the storage SOP classes for patient data. The other storage classes are for
/// devices and displays.
const PATIENT_STORAGE_PREFIXES: [&str; 3] =
    ["1.2.840.10008.5.1.4.1.1.", "1.2.840.10008.5.1.4.34.7", "1.2.840.10008.5.1.4.34.10"];

/// The SOP classes of the services whose data sets this node parses.
const SERVICES: [&str; 10] = [
    uids::VERIFICATION,
    uids::MODALITY_PERFORMED_PROCEDURE_STEP,
    uids::STORAGE_COMMITMENT_PUSH_MODEL,
    uids::PATIENT_ROOT_QUERY_RETRIEVE_INFORMATION_MODEL_FIND,
    uids::PATIENT_ROOT_QUERY_RETRIEVE_INFORMATION_MODEL_MOVE,
    uids::PATIENT_ROOT_QUERY_RETRIEVE_INFORMATION_MODEL_GET,
    uids::STUDY_ROOT_QUERY_RETRIEVE_INFORMATION_MODEL_FIND,
    uids::STUDY_ROOT_QUERY_RETRIEVE_INFORMATION_MODEL_MOVE,
    uids::STUDY_ROOT_QUERY_RETRIEVE_INFORMATION_MODEL_GET,
    uids::MODALITY_WORKLIST_INFORMATION_MODEL_FIND,
];

/// Reads the first PDU of a connection, which must be an association request.
pub(super) async fn read_association_request(
    wire: &mut Wire,
) -> Result<AssociationRQ, ConnectionError> {
    match wire.read(Duration::from_secs(NEGOTIATION_SECONDS_MAX)).await? {
        ReceivedPdu::Control(Pdu::AssociationRQ(request)) => Ok(request),
        ReceivedPdu::Control(_) | ReceivedPdu::Data(_) => Err(ConnectionError::Nonsense),
    }
}

/// Whether instances of a SOP class are accepted: all standard classes for patient data, and all
/// private classes.
fn is_stored(sop_class: &str) -> bool {
    !sop_class.starts_with(STANDARD)
        || PATIENT_STORAGE_PREFIXES.iter().any(|stored| sop_class.starts_with(stored))
}

/// Chooses one of the proposed transfer syntaxes.
fn choose_syntax(
    context: &PresentationContextProposed,
) -> Result<String, PresentationContextResultReason> {
    let proposed =
        || context.transfer_syntaxes.iter().map(|syntax| syntax.trim_matches(['\0', ' ']));
    let sop_class = context.abstract_syntax.trim_matches(['\0', ' ']);
    let refused = Err(PresentationContextResultReason::TransferSyntaxesNotSupported);
    let one = if SERVICES.contains(&sop_class) {
        let plain = [syntaxes::EXPLICIT_LITTLE, syntaxes::IMPLICIT_LITTLE];
        proposed().find(|syntax| plain.contains(syntax))
    } else if is_stored(sop_class) {
        // Instances are stored as sent. Accept the retired big endian syntax only if no other is
        // proposed.
        proposed().find(|syntax| *syntax != syntaxes::EXPLICIT_BIG).or_else(|| proposed().next())
    } else {
        return Err(PresentationContextResultReason::AbstractSyntaxNotSupported);
    };
    one.filter(|syntax| !syntax.is_empty()).map_or(refused, |syntax| Ok(syntax.to_owned()))
}

/// Builds the response to an association request, and the accepted presentation contexts.
pub(super) fn accept(request: &AssociationRQ) -> (AssociationAC, BTreeMap<u8, Context>) {
    let (mut contexts, mut results) = (BTreeMap::new(), Vec::new());
    for proposed in &request.presentation_contexts {
        let (reason, syntax) = match choose_syntax(proposed) {
            Ok(syntax) => {
                let sop_class = proposed.abstract_syntax.trim_matches(['\0', ' ']).to_owned();
                contexts.insert(proposed.id, Context { sop_class, syntax: syntax.clone() });
                (PresentationContextResultReason::Acceptance, syntax)
            }
            // The transfer syntax is meaningless for a rejected context, but some peers require
            // one.
            Err(reason) => (reason, syntaxes::IMPLICIT_LITTLE.to_owned()),
        };
        let (id, transfer_syntax) = (proposed.id, syntax);
        results.push(PresentationContextResult { id, reason, transfer_syntax });
    }
    let roles = request.user_variables.iter().filter(|item| {
        // Accept the proposed roles: a peer that uses C-GET acts as storage SCP on this
        // association.
        matches!(item, UserVariableItem::ScuScpRoleSelectionSubItem(..))
    });
    let mut user_variables = variables();
    user_variables.extend(roles.cloned());
    let answer = AssociationAC {
        protocol_version: 1,
        calling_ae_title: request.calling_ae_title.clone(),
        called_ae_title: request.called_ae_title.clone(),
        application_context_name: APPLICATION_CONTEXT.to_owned(),
        presentation_contexts: results,
        user_variables,
    };
    (answer, contexts)
}

/// Returns the user information items that describe this implementation.
pub(super) fn variables() -> Vec<UserVariableItem> {
    vec![
        UserVariableItem::MaxLength(PDU_BYTES_ADVERTISED_MAX),
        UserVariableItem::ImplementationClassUID(IMPLEMENTATION_UID.to_owned()),
        UserVariableItem::ImplementationVersionName(IMPLEMENTATION_NAME.to_owned()),
    ]
}

/// Returns the maximum PDU size that a peer accepts, or 0 if it has no limit.
pub(super) fn unit_bytes_max(variables: &[UserVariableItem]) -> u32 {
    let stated = variables.iter().find_map(|item| {
        let UserVariableItem::MaxLength(length) = item else { return None };
        Some(*length)
    });
    stated.unwrap_or_default()
}

/// Rejects an association permanently.
pub(super) async fn reject_permanently(mut wire: Wire, reason: AssociationRJServiceUserReason) {
    let source = AssociationRJSource::ServiceUser(reason);
    let refusal = AssociationRJ { result: AssociationRJResult::Permanent, source };
    drop(wire.send_control(&Pdu::AssociationRJ(refusal)).await);
    wire.close().await;
}

/// Rejects an association temporarily because too many are open.
pub(super) async fn reject_transiently(stream: BoxedStream) {
    let mut wire = Wire::new(stream);
    if read_association_request(&mut wire).await.is_ok() {
        let reason = AssociationRJServiceProviderPresentationReason::LocalLimitExceeded;
        let source = AssociationRJSource::ServiceProviderPresentation(reason);
        let refusal = AssociationRJ { result: AssociationRJResult::Transient, source };
        drop(wire.send_control(&Pdu::AssociationRJ(refusal)).await);
    }
    wire.close().await;
}

#[cfg(test)]
mod tests {
    use super::*;

    fn choose(sop_class: &str, syntaxes: &[&str]) -> Option<String> {
        let transfer_syntaxes = syntaxes.iter().map(|syntax| (*syntax).to_owned()).collect();
        let abstract_syntax = sop_class.to_owned();
        choose_syntax(&PresentationContextProposed { id: 1, abstract_syntax, transfer_syntaxes })
            .ok()
    }

    #[test]
    fn storage_accepts_any_syntax_and_queries_only_uncompressed() {
        let jpeg = "1.2.840.10008.1.2.4.50";
        let (big, implicit) = (syntaxes::EXPLICIT_BIG, syntaxes::IMPLICIT_LITTLE);
        assert_eq!(choose(uids::CT_IMAGE_STORAGE, &[jpeg, implicit]).as_deref(), Some(jpeg));
        assert_eq!(choose(uids::CT_IMAGE_STORAGE, &[big, implicit]).as_deref(), Some(implicit));
        assert_eq!(choose(uids::CT_IMAGE_STORAGE, &[big]).as_deref(), Some(big));
        assert_eq!(choose("1.3.46.670589.11.0.0.12.1", &[implicit]).as_deref(), Some(implicit));
        assert_eq!(choose(uids::VERIFICATION, &[jpeg]), None);
        assert_eq!(choose(uids::VERIFICATION, &[big, implicit]).as_deref(), Some(implicit));
        assert_eq!(choose("1.2.840.10008.5.1.1.9", &[implicit]), None);
        assert_eq!(choose(uids::CT_IMAGE_STORAGE, &[]), None);
    }
}
