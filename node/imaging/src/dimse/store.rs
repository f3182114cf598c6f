//! C-STORE. Success is returned only after the instance is durable.

use dicom_dictionary_std::tags;

use super::association::Message;
use super::dispatch::Session;
use super::status;
use super::wire::ConnectionError;
use crate::archive::SentInstance;

impl Session {
    pub(super) async fn store(&mut self, mut message: Message) -> Result<(), ConnectionError> {
        if message.is_refused {
            return self
                .send_final_response(
                    &message,
                    status::OUT_OF_RESOURCES,
                    "not enough capacity to receive the instance",
                )
                .await;
        }
        let sent = SentInstance {
            source: self.source.clone(),
            issuer: self.admitted.issuer.clone(),
            file: std::mem::take(&mut message.data),
        };
        let (code, comment) = match self.archive.store(&self.admitted.caller, sent).await {
            Ok(stored) => {
                let class = message.command.0.first(tags::AFFECTED_SOP_CLASS_UID);
                if stored.instance != Self::affected_instance_uid(&message)
                    || stored.sop_class != class
                {
                    (status::STORED_CORRUPT, "the UIDs in the data set and the command differ")
                } else if stored.warning.is_empty() {
                    (status::SUCCESS, "")
                } else {
                    (status::STORED_CORRUPT, "the data set is truncated")
                }
            }
            Err(error) => {
                return self
                    .send_final_response(&message, status::of(&error), &status::comment(&error))
                    .await;
            }
        };
        self.send_final_response(&message, code, comment).await
    }
}
