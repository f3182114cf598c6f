//! C-FIND for patients, studies, series and instances (PS3.4 C.4.1).

use std::time::Duration;

use dicom_core::Tag;
use dicom_dictionary_std::{tags, uids};
use schema_dicom::limits::KEPT_DEPTH_MAX;
use schema_dicom::{
    AttributeValue, Attributes, DicomFile, Element, Elements, Level, Query, attribute_level,
    encode_data_set, syntaxes,
};

use super::association::{Association, Context, Event, Message};
use super::command::Operation;
use super::dispatch::Session;
use super::status;
use super::wire::ConnectionError;
use crate::archive::Page;
use crate::limits::IDENTIFIER_ELEMENTS_MAX;

/// The number of responses sent between checks for a cancellation.
const RESPONSES_PER_CANCEL_CHECK: usize = 16;

/// Parses the identifier (data set) of a request.
pub(super) fn identifier(message: &Message, context: &Context) -> Attributes {
    let file = DicomFile::of_data_set(&message.data, &context.syntax);
    Attributes::read_unlimited(file.elements())
}

/// Whether [`identifier`] can read all of a data set within its memory limit.
pub(super) fn is_within_limits(message: &Message, context: &Context) -> bool {
    fn count(elements: Elements<'_>, depth: usize) -> usize {
        let nested = |element: Element<'_>| -> usize {
            let items = element.items().filter(|_| depth < KEPT_DEPTH_MAX);
            1 + items.map(|item| 1 + count(item, depth + 1)).sum::<usize>()
        };
        elements.map(nested).sum()
    }
    let file = DicomFile::of_data_set(&message.data, &context.syntax);
    file.is_complete() && count(file.elements(), 0) <= IDENTIFIER_ELEMENTS_MAX
}

/// Whether an attribute controls the response and is not a matching key.
pub(super) fn is_control_attribute(tag: Tag) -> bool {
    [
        tags::SPECIFIC_CHARACTER_SET,
        tags::QUERY_RETRIEVE_LEVEL,
        tags::RETRIEVE_AE_TITLE,
        tags::INSTANCE_AVAILABILITY,
        tags::TIMEZONE_OFFSET_FROM_UTC,
    ]
    .contains(&tag)
}

/// Returns the requested attributes of a match. Keys for which the match has no value are returned
/// empty.
pub(super) fn requested_attributes(keys: &Attributes, found: &Attributes) -> Attributes {
    let mut answer = Attributes::default();
    for (tag, key) in keys.iter().filter(|(tag, _)| !is_control_attribute(*tag)) {
        let value = match (key, found.get(tag)) {
            (AttributeValue::Items(keys), Some(AttributeValue::Items(items))) => {
                let requested = keys.first().filter(|keys| !keys.is_empty());
                let items = items.iter().map(|item| match requested {
                    Some(keys) => requested_attributes(keys, item),
                    None => item.clone(),
                });
                AttributeValue::Items(items.collect())
            }
            (_, Some(value)) => value.clone(),
            (AttributeValue::Items(_), None) => AttributeValue::Items(Vec::new()),
            (AttributeValue::Text(_), None) => AttributeValue::Text(String::new()),
        };
        answer.put(tag, value);
    }
    answer
}

/// Whether the caller has cancelled the request in the meantime.
pub(super) async fn is_cancelled(
    association: &mut Association,
    id: u16,
) -> Result<bool, ConnectionError> {
    match tokio::time::timeout(Duration::ZERO, association.receive()).await {
        Err(_) => Ok(false),
        Ok(Ok(Event::Message(message))) => {
            let command = &message.command;
            Ok(command.operation() == Operation::Cancel && command.responded_to_id() == id)
        }
        Ok(Ok(Event::Release)) => Err(ConnectionError::Gone),
        Ok(Err(broken)) => Err(broken),
    }
}

impl Session {
    pub(super) async fn find(
        &mut self,
        message: &Message,
        context: &Context,
    ) -> Result<(), ConnectionError> {
        let keys = identifier(message, context);
        let level = Level::named(keys.text(tags::QUERY_RETRIEVE_LEVEL));
        let is_study_root =
            context.sop_class == uids::STUDY_ROOT_QUERY_RETRIEVE_INFORMATION_MODEL_FIND;
        let level = match level {
            Some(level) if !(is_study_root && level == Level::Patient) => level,
            Some(_) | None => {
                let reason = "QueryRetrieveLevel is missing or invalid for this model";
                return self.send_final_response(message, status::DOES_NOT_MATCH, reason).await;
            }
        };
        // Unsupported keys are returned in the response but do not restrict the matches.
        let is_partly = keys.iter().any(|(tag, value)| {
            let is_key = attribute_level(tag).is_none() && !is_control_attribute(tag);
            is_key && *value != AttributeValue::Text(String::new())
        });
        let query = Query { level, keys, is_fuzzy: false };
        let page = Page::default();
        let found = match self.archive.find(&self.admitted.caller, &query, page).await {
            Ok(found) if found.has_more => {
                let reason = "too many matches: narrow the query";
                return self.send_final_response(message, status::OUT_OF_RESOURCES, reason).await;
            }
            Ok(found) => found.matches,
            Err(error) => {
                return self.send_final_response(message, status::of(&error), &error.message).await;
            }
        };
        let pending = if is_partly { status::PENDING_WITH_WARNING } else { status::PENDING };
        let answers = found.iter().map(|found| {
            let mut answer = requested_attributes(&query.keys, found);
            answer.set(tags::QUERY_RETRIEVE_LEVEL, level.as_str());
            answer.set(tags::RETRIEVE_AE_TITLE, &*self.services.peers.title);
            if query.keys.get(tags::INSTANCE_AVAILABILITY).is_some() {
                answer.set(tags::INSTANCE_AVAILABILITY, "ONLINE");
            }
            answer
        });
        let answers: Vec<Attributes> = answers.collect();
        self.send_matches(message, context, pending, &answers).await
    }

    /// Sends matches one by one, until all are sent or the caller cancels.
    pub(super) async fn send_matches(
        &mut self,
        message: &Message,
        context: &Context,
        pending: u16,
        matches: &[Attributes],
    ) -> Result<(), ConnectionError> {
        let is_explicit = context.syntax == syntaxes::EXPLICIT_LITTLE;
        for (number, found) in matches.iter().enumerate() {
            if number % RESPONSES_PER_CANCEL_CHECK == RESPONSES_PER_CANCEL_CHECK - 1
                && is_cancelled(&mut self.association, message.command.id()).await?
            {
                return self.send_final_response(message, status::CANCELLED, "").await;
            }
            let data = encode_data_set(found, is_explicit);
            let answer = message.command.to_response(pending);
            self.association.send(message.context, &answer, Some(&data)).await?;
        }
        self.send_final_response(message, status::SUCCESS, "").await
    }
}
