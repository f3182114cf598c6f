//! The application's side of a subscription: an ordered stream that survives reconnects without
//! gaps or duplicates.

use std::collections::VecDeque;

use tokio::sync::mpsc;

use crate::error::ClientError;
use crate::model::{AlertItem, Position};

/// The alert changes that the server pushed in one call. Only the last one has a resume cursor.
pub(crate) type PushBatch = Vec<AlertItem>;

/// A stream of alert changes. Dropping it ends the subscription.
pub struct AlertStream {
    pushes: mpsc::Receiver<Result<PushBatch, ClientError>>,
    given: VecDeque<AlertItem>,
    position: Option<Position>,
}

impl AlertStream {
    pub(crate) const fn new(
        pushes: mpsc::Receiver<Result<PushBatch, ClientError>>,
        position: Option<Position>,
    ) -> Self {
        Self { pushes, given: VecDeque::new(), position }
    }

    /// Returns the next change, or `None` if the client was closed. The stream ends after an error;
    /// subscribe again from [`AlertStream::position`].
    pub async fn next(&mut self) -> Option<Result<AlertItem, ClientError>> {
        loop {
            if let Some(item) = self.given.pop_front() {
                if let Some(position) = &item.position {
                    self.position = Some(position.clone());
                }
                return Some(Ok(item));
            }
            match self.pushes.recv().await? {
                Ok(items) => self.given.extend(items),
                Err(error) => return Some(Err(error)),
            }
        }
    }

    /// Returns the position to resume from. Every item before it has been returned by
    /// [`AlertStream::next`].
    #[must_use]
    pub const fn position(&self) -> Option<&Position> {
        self.position.as_ref()
    }
}
