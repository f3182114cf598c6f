//! C-STORE: success is answered when the object is durable.

use dicom_dictionary_std::tags;

use super::answer::Session;
use super::association::Message;
use super::status;
use super::wire::Broken;
use crate::archive::SentInstance;

impl Session {
    pub(super) async fn store(&mut self, mut message: Message) -> Result<(), Broken> {
        if message.is_refused {
            return self.end(&message, status::OUT_OF_RESOURCES, "there is no room for it").await;
        }
        let sent = SentInstance {
            source: self.source.clone(),
            issuer: self.admitted.issuer.clone(),
            file: std::mem::take(&mut message.data),
        };
        let (code, comment) = match self.archive.store(&self.admitted.caller, sent).await {
            Ok(stored) => {
                let class = message.command.0.first(tags::AFFECTED_SOP_CLASS_UID);
                if stored.instance != Self::named_instance(&message) || stored.sop_class != class {
                    (status::STORED_DAMAGED, "its data set has another UID than the command")
                } else if stored.warning.is_empty() {
                    (status::SUCCESS, "")
                } else {
                    (status::STORED_DAMAGED, "its data set ends too early")
                }
            }
            Err(error) => {
                return self.end(&message, status::of(&error), &status::comment(&error)).await;
            }
        };
        self.end(&message, code, comment).await
    }
}
