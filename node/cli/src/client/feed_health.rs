//! The health of a feed (a continuous input, such as a watched folder) that this process ingests.
//! A stall is printed and, if the target is HTTP, reported to the node, which shows it in its
//! metrics and console.

use std::time::Duration;

use bytes::Bytes;
use hyper::Method;
use node_app::feed_health::{REPORT_SECONDS, TEXT_BYTES_MAX};
use node_app::status_of;
use schema_api::feed::FeedReport;
use schema_types::error_code::ErrorCode;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use super::http::{Http, HttpRequest};
use crate::screen::Screen;

/// HTTP statuses that reject an input for its content, so that sending it again cannot help.
const FINAL_STATUSES: [u16; 5] = [400, 412, 413, 415, 422];

/// Returns whether a delivery failed because of the input itself. Any other failure is retried.
pub(crate) fn is_final(reason: &str) -> bool {
    let status = match ErrorCode::from_text(reason) {
        Some(code) => Some(status_of(code)),
        None => reason.strip_prefix("HTTP ").and_then(|status| status.parse().ok()),
    };
    reason.starts_with("file: ") || status.is_some_and(|status| FINAL_STATUSES.contains(&status))
}

/// Reports the health of one feed until it is dropped.
pub(crate) struct FeedHealth {
    feed: String,
    stall: watch::Sender<Option<String>>,
    screen: Screen,
}

impl FeedHealth {
    /// Starts reporting. Neither the feed name nor a stall reason may contain patient data.
    pub(crate) fn new(feed: String, node: Option<&Http>, screen: Screen) -> Self {
        let (feed, (stall, changes)) = (bounded(feed), watch::channel(None));
        if let Some(node) = node {
            tokio::spawn(report(node.clone(), feed.clone(), changes));
        }
        Self { feed, stall, screen }
    }

    /// Sets the reason why the feed is stalled, or `None` if it is healthy.
    pub(crate) fn set(&self, stall: Option<String>) {
        let (feed, stall) = (&self.feed, stall.map(bounded));
        if *self.stall.borrow() == stall {
            return;
        }
        self.screen.note(match &stall {
            Some(reason) => format!("{}: {feed} is stalled: {reason}", ErrorCode::FeedStalled),
            None => format!("{feed} works again"),
        });
        self.stall.send_replace(stall);
    }
}

fn bounded(mut text: String) -> String {
    text.truncate(text.floor_char_boundary(TEXT_BYTES_MAX));
    text
}

/// Sends each change to the node. The report is repeated while the stall lasts or until the node
/// accepts it.
async fn report(node: Http, feed: String, mut changes: watch::Receiver<Option<String>>) {
    let base = node.base().path();
    let path = format!("{}/api/v1/feeds", base.strip_suffix("/fhir").unwrap_or(base));
    let interval = Duration::from_secs(REPORT_SECONDS);
    loop {
        let report =
            FeedReport { feed: feed.clone(), stalled: changes.borrow_and_update().clone() };
        // Serialising two strings cannot fail.
        let body = Bytes::from(serde_json::to_vec(&report).unwrap_or_default());
        let sent = timeout(interval, node.ask(HttpRequest::new(Method::POST, &path, body))).await;
        let is_accepted = matches!(sent, Ok(Ok(answer)) if answer.status == 200);
        tokio::select! {
            changed = changes.changed() => if changed.is_err() { return },
            () = sleep(interval), if report.stalled.is_some() || !is_accepted => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_faults_of_the_input_are_final() {
        for reason in ["file: is cut", "HTTP 413", ErrorCode::FileTooLarge.as_str()] {
            assert!(is_final(reason), "{reason}");
        }
        let codes = [ErrorCode::Overloaded, ErrorCode::NotAuthenticated].map(ErrorCode::as_str);
        for reason in codes.into_iter().chain(["HTTP 502", "connection: refused"]) {
            assert!(!is_final(reason), "{reason}");
        }
    }
}
