//! Live terminal output of the demo: hourly ward occupancy, and alerts as the node raises them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};

use node_cli::client::events::Events;
use node_cli::client::remote::Api;
use node_cli::commands::formatting::{at, time_at};
use node_cli::failure::Failure;
use node_cli::progress::Progress;
use node_cli::screen::{Colour, Screen};
use serde_json::Value;
use tokio::task::JoinHandle;

use crate::generator::Ward;
use crate::limits::ALERTS_SHOWN_MAX;

/// Width of the bar of one ward.
const BAR_WIDTH: u64 = 6;

/// Subscribes to a node's alerts and prints them.
pub(crate) struct AlertFeed {
    task: JoinHandle<()>,
    printed: Arc<Mutex<PrintedAlerts>>,
}

#[derive(Debug, Default)]
struct PrintedAlerts {
    known: BTreeSet<(String, String)>,
    this_hour: usize,
}

impl AlertFeed {
    /// Starts the subscription.
    ///
    /// # Errors
    /// Fails if the node rejects the request.
    pub(crate) async fn start(
        api: &Api,
        screen: Screen,
        progress: Arc<Progress>,
    ) -> Result<Self, Failure> {
        let mut events = Events::open(api, "/api/v1/alerts/watch").await?;
        let printed = Arc::new(Mutex::new(PrintedAlerts::default()));
        let shared = Arc::clone(&printed);
        let task = tokio::spawn(async move {
            while let Some(event) = events.next().await {
                let mut shared = shared.lock().unwrap_or_else(PoisonError::into_inner);
                if shared.should_print(&event) {
                    progress.say(&line(&screen, &event));
                }
            }
        });
        Ok(Self { task, printed })
    }

    /// Starts a new hour. Returns the number of alerts in the previous hour that were not printed.
    pub(crate) fn next_hour(&self) -> usize {
        let mut printed = self.printed.lock().unwrap_or_else(PoisonError::into_inner);
        let more = printed.this_hour.saturating_sub(ALERTS_SHOWN_MAX);
        printed.this_hour = 0;
        more
    }

    /// Stops the subscription.
    pub(crate) fn stop(self) {
        self.task.abort();
    }
}

impl PrintedAlerts {
    /// Returns whether the event is a new alert that should be printed.
    fn should_print(&mut self, event: &Value) -> bool {
        let (patient, id) = (at(event, "/patient"), at(event, "/id"));
        let is_alert = !patient.is_empty() && !id.is_empty();
        if !is_alert || at(event, "/status") == "resolved" || !self.known.insert((patient, id)) {
            return false;
        }
        self.this_hour += 1;
        self.this_hour <= ALERTS_SHOWN_MAX
    }
}

fn line(screen: &Screen, alert: &Value) -> String {
    let patient = at(alert, "/patient");
    let short = patient.rsplit('.').next().unwrap_or_default();
    let observed = time_at(alert, "/observed_at");
    let time = observed.get(11..16).unwrap_or_default();
    format!(
        "  alert {time}  {short}  {} {}  {}",
        at(alert, "/condition"),
        at(alert, "/trigger"),
        screen.paint_band(&at(alert, "/severity")),
    )
}

/// Formats the line for one hour: an occupancy bar, patient count and bed count for each ward.
pub(crate) fn hour_line(
    screen: &Screen,
    time: &str,
    census: &BTreeMap<String, u64>,
    patients: usize,
) -> String {
    let wards = Ward::ALL.map(|ward| {
        let count = census.get(ward.code()).copied().unwrap_or(0);
        let beds = u64::try_from(ward.beds(patients)).unwrap_or(u64::MAX).max(1);
        let filled = (count * BAR_WIDTH).div_ceil(beds).min(BAR_WIDTH);
        let bar = |length: u64, mark: &str| mark.repeat(usize::try_from(length).unwrap_or(0));
        let bar = format!("{}{}", bar(filled, "#"), bar(BAR_WIDTH - filled, "."));
        let bar = if count * 10 >= beds * 9 { screen.paint(Colour::Yellow, &bar) } else { bar };
        format!("{} {bar} {count:>3}/{beds}", ward.code())
    });
    format!("{}  {}", screen.paint(Colour::Bold, time), wards.join("  "))
}

/// Extracts the patient count per ward from a census response.
pub(crate) fn parse_ward_counts(answer: &Value) -> BTreeMap<String, u64> {
    let wards = answer.get("wards").and_then(Value::as_object);
    let counted = wards.into_iter().flatten();
    counted
        .filter_map(|(ward, count)| Some((ward.clone(), count.as_u64()?)))
        .filter(|(_, count)| *count > 0)
        .collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn alerts_are_printed_once_and_limited_per_hour() {
        let mut printed = PrintedAlerts::default();
        let event = |id: usize, status: &str| {
            let id = format!("news2-{id}");
            json!({"patient": "N.N1", "id": id, "status": status})
        };
        assert!(printed.should_print(&event(1, "active")));
        assert!(!printed.should_print(&event(1, "escalated")), "the same alert");
        assert!(!printed.should_print(&event(2, "resolved")));
        assert!(!printed.should_print(&json!({"lagged": true})));
        let news = (3..20).filter(|id| printed.should_print(&event(*id, "active"))).count();
        assert_eq!(news, ALERTS_SHOWN_MAX - 1);
    }

    #[test]
    fn an_hour_shows_every_ward() {
        let screen = Screen::coloured(true, node_cli::screen::Colours::Never);
        let census = parse_ward_counts(&json!({"wards": {"ICU1": 3, "MED1": 0, "OPD": 0}}));
        assert_eq!(census.len(), 1, "empty wards are omitted");
        let line = hour_line(&screen, "08:00", &census, 40);
        assert!(line.contains("ICU1") && line.contains("3/4") && line.contains("MED1"), "{line}");
    }
}
