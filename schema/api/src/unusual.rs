//! Access anomalies: accesses on one day that deviate from the user's baseline.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::value::Time;

/// A page of unusual accesses, the most unusual first.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct UnusualList {
    /// The start of the day, in the site's time zone.
    pub from: Time,
    /// End of the examined period.
    pub to: Time,
    /// The number of users and systems that opened charts or were denied access.
    pub people: usize,
    /// The findings.
    pub findings: Vec<Unusual>,
    /// Token for the next page, to be passed as `after`; null on the last page.
    pub next: Option<String>,
    /// False while older records are still being read.
    pub complete: bool,
}

/// A more conventional name for [`UnusualList`].
pub type AccessAnomalyList = UnusualList;

/// An activity that a user performed more often than usual.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Unusual {
    /// The kind: many charts, charts outside the ward, denials, a new purpose, or new hours.
    #[schemars(extend("enum" = ["charts", "elsewhere", "denied", "purpose", "hours"]))]
    pub kind: String,
    /// The user or system.
    pub principal: String,
    /// A description, for example `opened 41 charts outside SURG1`.
    pub words: String,
    /// The number of occurrences on that day.
    pub times: u32,
    /// The median of previous days; null for new users.
    pub usual: Option<u32>,
    /// The number of active days in the last 90 days.
    pub days: usize,
    /// The first occurrence on that day.
    pub since: Time,
    /// The last occurrence on that day.
    pub until: Time,
    /// The API path of the audit records.
    pub records: String,
}

/// A more conventional name for [`Unusual`].
pub type AccessAnomaly = Unusual;
