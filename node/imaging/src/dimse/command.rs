//! DIMSE command sets (PS3.7 annex E). They always use the same encoding, regardless of the data
//! set's transfer syntax.

use dicom_dictionary_std::tags;
use schema_dicom::{Attributes, Elements, Encoding, encode_data_set};

/// The value of CommandDataSetType that indicates that no data set follows.
const NO_DATA: &str = "257";
const WITH_DATA: &str = "1";
/// The maximum length of an error comment, in characters.
const COMMENT_LENGTH_MAX: usize = 64;

/// The DIMSE operation of a command.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Operation {
    Store,
    Get,
    Find,
    Move,
    Echo,
    EventReport,
    Action,
    Create,
    Set,
    Cancel,
    /// A response to any of these operations.
    Answer,
    Other,
}

/// The bit of the command field that marks a response.
const RESPONSE_BIT: u16 = 0x8000;

impl Operation {
    const fn code(self) -> u16 {
        match self {
            Self::Store => 0x0001,
            Self::Get => 0x0010,
            Self::Find => 0x0020,
            Self::Move => 0x0021,
            Self::Echo => 0x0030,
            Self::EventReport => 0x0100,
            Self::Set => 0x0120,
            Self::Action => 0x0130,
            Self::Create => 0x0140,
            Self::Cancel => 0x0FFF,
            Self::Answer | Self::Other => RESPONSE_BIT,
        }
    }
}

/// A command.
#[derive(Debug, Clone)]
pub(super) struct Command(pub(super) Attributes);

impl Command {
    pub(super) fn read(bytes: &[u8]) -> Self {
        Self(Attributes::read(Elements::new(bytes, Encoding::IMPLICIT), |_| true))
    }

    /// Creates a request.
    pub(super) fn request(operation: Operation, id: u16) -> Self {
        let mut command = Attributes::default();
        command.set(tags::COMMAND_FIELD, operation.code().to_string());
        command.set(tags::MESSAGE_ID, id.to_string());
        Self(command)
    }

    /// Creates a response to this request.
    pub(super) fn to_response(&self, status: u16) -> Self {
        let mut answer = Attributes::default();
        let field = self.number(tags::COMMAND_FIELD).unwrap_or_default() | RESPONSE_BIT;
        answer.set(tags::COMMAND_FIELD, field.to_string());
        answer.set(tags::MESSAGE_ID_BEING_RESPONDED_TO, self.id().to_string());
        answer.set(tags::STATUS, status.to_string());
        let copied = [
            (tags::AFFECTED_SOP_CLASS_UID, tags::REQUESTED_SOP_CLASS_UID),
            (tags::AFFECTED_SOP_INSTANCE_UID, tags::REQUESTED_SOP_INSTANCE_UID),
        ];
        for (affected, requested) in copied {
            let uid = match self.0.text(affected) {
                "" => self.0.text(requested),
                uid => uid,
            };
            if !uid.is_empty() {
                answer.set(affected, uid);
            }
        }
        Self(answer)
    }

    /// Adds an error comment, keeping only printable ASCII characters other than the backslash.
    pub(super) fn with_comment(mut self, comment: &str) -> Self {
        let plain = comment.chars().filter(|one| matches!(one, ' '..='~') && *one != '\\');
        let comment: String = plain.take(COMMENT_LENGTH_MAX).collect();
        if !comment.is_empty() {
            self.0.set(tags::ERROR_COMMENT, comment);
        }
        self
    }

    pub(super) fn operation(&self) -> Operation {
        let Some(code) = self.number(tags::COMMAND_FIELD) else { return Operation::Other };
        if code & RESPONSE_BIT != 0 {
            return Operation::Answer;
        }
        let all = [
            Operation::Store,
            Operation::Get,
            Operation::Find,
            Operation::Move,
            Operation::Echo,
            Operation::EventReport,
            Operation::Action,
            Operation::Create,
            Operation::Set,
            Operation::Cancel,
        ];
        all.into_iter().find(|one| one.code() == code).unwrap_or(Operation::Other)
    }

    pub(super) fn number(&self, tag: dicom_core::Tag) -> Option<u16> {
        self.0.first(tag).parse().ok()
    }

    pub(super) fn id(&self) -> u16 {
        self.number(tags::MESSAGE_ID).unwrap_or_default()
    }

    /// Returns the ID of the request that a response or cancellation refers to.
    pub(super) fn responded_to_id(&self) -> u16 {
        self.number(tags::MESSAGE_ID_BEING_RESPONDED_TO).unwrap_or_default()
    }

    pub(super) fn status(&self) -> u16 {
        self.number(tags::STATUS).unwrap_or(super::status::PROCESSING_FAILURE)
    }

    pub(super) fn has_data(&self) -> bool {
        self.number(tags::COMMAND_DATA_SET_TYPE).is_some_and(|kind| kind.to_string() != NO_DATA)
    }

    /// Encodes the command, including its group length.
    pub(super) fn encode(&self, has_data: bool) -> Vec<u8> {
        let mut command = self.0.clone();
        command.set(tags::COMMAND_DATA_SET_TYPE, if has_data { WITH_DATA } else { NO_DATA });
        let content = encode_data_set(&command, false);
        let mut group = Attributes::default();
        group.set(tags::COMMAND_GROUP_LENGTH, content.len().to_string());
        let mut bytes = encode_data_set(&group, false);
        bytes.extend_from_slice(&content);
        bytes
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::dimse::status;

    #[test]
    fn a_response_identifies_its_request() {
        let mut request = Command::request(Operation::Store, 7);
        request.0.set(tags::AFFECTED_SOP_CLASS_UID, "1.2.3");
        let request = Command::read(&request.encode(true));
        assert_eq!((request.operation(), request.id()), (Operation::Store, 7));
        assert!(request.has_data());
        let answer =
            request.to_response(status::CANNOT_UNDERSTAND).with_comment("zu groß, \\sorry");
        let answer = Command::read(&answer.encode(false));
        assert_eq!((answer.operation(), answer.responded_to_id()), (Operation::Answer, 7));
        assert_eq!(answer.status(), status::CANNOT_UNDERSTAND);
        assert_eq!(answer.0.text(tags::AFFECTED_SOP_CLASS_UID), "1.2.3");
        assert_eq!(answer.0.text(tags::ERROR_COMMENT), "zu gro, sorry");
        assert!(!answer.has_data());
    }
}
