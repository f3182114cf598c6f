//! Derives the state of an encounter from its ADT events, including late and duplicate events.
//! Events are ordered by event time, then by the sender's timestamp, then by arrival. The patient
//! entity uses the result for its record, and the facility entity for beds and the census.

use schema_types::clinical::{EncounterClass, Location, Movement, MovementKind};
use schema_types::patient::EncounterStatus;
use schema_types::time::Timestamp;
use serde::{Deserialize, Serialize};

/// The state of an encounter, derived from its ADT events.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FoldedEncounter {
    /// The lifecycle status. `Planned` if no event indicates that the encounter started.
    pub status: EncounterStatus,
    /// The most recently specified class.
    pub class: EncounterClass,
    /// The patient's location if the encounter is open, the reserved location if it is planned, and
    /// otherwise `None`.
    pub location: Option<Location>,
    /// The start time, if known.
    pub started_at: Option<Timestamp>,
    /// The time of discharge.
    pub ended_at: Option<Timestamp>,
    /// Whether the patient is on leave of absence. The encounter continues and the bed stays
    /// assigned.
    #[serde(default)]
    pub on_leave: bool,
}

impl FoldedEncounter {
    /// Returns whether the patient occupies a bed, that is, whether this is an open inpatient
    /// encounter with a location.
    #[must_use]
    pub fn occupies_bed(&self) -> bool {
        self.status == EncounterStatus::Open
            && self.class == EncounterClass::Inpatient
            && self.location.is_some()
    }
}

/// The sort key that defines the canonical order of ADT events.
pub type MovementOrder<'a> = (Timestamp, Timestamp, u64, MovementKind, &'a str, &'a str);

/// Returns the canonical sort key of an ADT event, which is also its identity: a second event with
/// the same key is a duplicate. The kind only breaks ties between events that an earlier release
/// stored without an arrival number. The source is included because message ids are unique only
/// within their source.
#[must_use]
pub fn movement_order(movement: &Movement) -> MovementOrder<'_> {
    let Movement { at, stated_at, arrival, kind, message_id, provenance, .. } = movement;
    (*at, *stated_at, *arrival, *kind, message_id, provenance.source.as_str())
}

/// Folds the ADT events up to and including `until`, or all events if it is `None`. The order of
/// `movements` does not matter, and duplicates are applied once. Costs one sort.
#[must_use]
pub fn fold_encounter(movements: &[Movement], until: Option<Timestamp>) -> FoldedEncounter {
    // An update event (such as ADT^A08) gives the patient's location and so implies an encounter,
    // but it opens the encounter only if no other event does.
    let update_opens = !movements.iter().any(|movement| opens_encounter(movement.kind));
    let mut ordered: Vec<&Movement> =
        movements.iter().filter(|movement| until.is_none_or(|end| movement.at <= end)).collect();
    ordered.sort_by(|one, other| {
        movement_order(one)
            .cmp(&movement_order(other))
            .then_with(|| content_order(one).cmp(&content_order(other)))
    });
    ordered.dedup_by(|later, first| movement_order(later) == movement_order(first));
    let mut fold = Fold::new(update_opens);
    for movement in ordered {
        fold.apply(movement);
    }
    fold.finish()
}

/// Breaks ties between events with the same message id but different content, so that input order
/// cannot affect the result.
fn content_order(movement: &Movement) -> (EncounterClass, &Option<Location>, &Option<Location>) {
    (movement.class, &movement.location, &movement.prior_location)
}

const fn opens_encounter(kind: MovementKind) -> bool {
    match kind {
        MovementKind::Admit
        | MovementKind::Register
        | MovementKind::ToInpatient
        | MovementKind::ToOutpatient
        | MovementKind::Transfer
        | MovementKind::CancelTransfer
        | MovementKind::CancelDischarge
        | MovementKind::Leave
        | MovementKind::Return
        | MovementKind::CancelLeave
        | MovementKind::CancelReturn => true,
        MovementKind::PreAdmit
        | MovementKind::Update
        | MovementKind::CancelAdmit
        | MovementKind::CancelPreAdmit
        | MovementKind::Discharge => false,
    }
}

struct Fold {
    /// `None` until an event sets the status of the encounter.
    status: Option<EncounterStatus>,
    class: EncounterClass,
    location: Option<Location>,
    /// The patient's location before each transfer that has not been cancelled.
    before: Vec<Option<Location>>,
    started_at: Option<Timestamp>,
    ended_at: Option<Timestamp>,
    on_leave: bool,
    update_opens: bool,
}

impl Fold {
    const fn new(update_opens: bool) -> Self {
        Self {
            status: None,
            class: EncounterClass::Unknown,
            location: None,
            before: Vec::new(),
            started_at: None,
            ended_at: None,
            on_leave: false,
            update_opens,
        }
    }

    fn apply(&mut self, movement: &Movement) {
        self.update_class(movement);
        match movement.kind {
            MovementKind::PreAdmit => self.plan(movement),
            MovementKind::Admit
            | MovementKind::Register
            | MovementKind::ToInpatient
            | MovementKind::ToOutpatient => self.open(movement),
            MovementKind::Transfer => self.transfer(movement),
            MovementKind::Update => self.update(movement),
            MovementKind::CancelAdmit => self.cancel_admit(),
            MovementKind::CancelTransfer => self.cancel_transfer(movement),
            MovementKind::CancelDischarge => self.cancel_discharge(movement),
            MovementKind::Discharge => self.discharge(movement.at),
            MovementKind::CancelPreAdmit => self.cancel_pre_admit(),
            MovementKind::Leave | MovementKind::CancelReturn => self.leave(movement, true),
            MovementKind::Return | MovementKind::CancelLeave => self.leave(movement, false),
        }
    }

    fn update_class(&mut self, movement: &Movement) {
        let implied = match movement.kind {
            MovementKind::Admit | MovementKind::ToInpatient => EncounterClass::Inpatient,
            MovementKind::ToOutpatient => EncounterClass::Outpatient,
            MovementKind::PreAdmit => EncounterClass::PreAdmission,
            MovementKind::Register
            | MovementKind::Transfer
            | MovementKind::Update
            | MovementKind::CancelAdmit
            | MovementKind::CancelTransfer
            | MovementKind::CancelDischarge
            | MovementKind::Discharge
            | MovementKind::CancelPreAdmit
            | MovementKind::Leave
            | MovementKind::Return
            | MovementKind::CancelLeave
            | MovementKind::CancelReturn => EncounterClass::Unknown,
        };
        if movement.class != EncounterClass::Unknown {
            self.class = movement.class;
        } else if implied != EncounterClass::Unknown {
            self.class = implied;
        }
    }

    fn has_not_begun(&self) -> bool {
        matches!(self.status, None | Some(EncounterStatus::Planned))
    }

    fn is_open(&self) -> bool {
        self.status == Some(EncounterStatus::Open)
    }

    fn plan(&mut self, movement: &Movement) {
        if self.has_not_begun() {
            self.status = Some(EncounterStatus::Planned);
            self.location.clone_from(&movement.location);
        }
    }

    fn begin(&mut self, at: Timestamp, location: Option<Location>) {
        self.status = Some(EncounterStatus::Open);
        self.started_at = Some(at);
        self.ended_at = None;
        self.on_leave = false;
        self.before.clear();
        self.location = location;
    }

    fn open(&mut self, movement: &Movement) {
        if !self.is_open() {
            self.begin(movement.at, movement.location.clone());
        } else if movement.location.is_some() {
            self.location.clone_from(&movement.location);
        }
    }

    fn transfer(&mut self, movement: &Movement) {
        if self.has_not_begun() {
            self.begin(movement.at, movement.prior_location.clone());
        }
        if self.is_open() && movement.location.is_some() {
            let left = self.location.take().or_else(|| movement.prior_location.clone());
            self.before.push(left);
            self.location.clone_from(&movement.location);
        }
    }

    fn update(&mut self, movement: &Movement) {
        if self.status.is_none() && self.update_opens && self.class == EncounterClass::Inpatient {
            self.begin(movement.at, None);
        }
        if self.is_open() && self.location.is_none() {
            self.location.clone_from(&movement.location);
        }
    }

    fn cancel_admit(&mut self) {
        self.status = Some(EncounterStatus::Cancelled);
        self.started_at = None;
        self.ended_at = None;
        self.location = None;
        self.on_leave = false;
        self.before.clear();
    }

    /// Cancels a pre-admission, unless the encounter has started in the meantime.
    fn cancel_pre_admit(&mut self) {
        if self.has_not_begun() {
            self.cancel_admit();
        }
    }

    /// Moves the patient back to the bed in the message. If the message still specifies the
    /// destination of the cancelled transfer, the previous location is used instead.
    fn cancel_transfer(&mut self, movement: &Movement) {
        if self.has_not_begun() {
            self.begin(movement.at, movement.location.clone());
        } else if self.is_open() {
            let left = self.before.pop().flatten();
            let named =
                movement.location.clone().filter(|named| Some(named) != self.location.as_ref());
            if let Some(returned) = named.or(left) {
                self.location = Some(returned);
            }
        }
    }

    fn leave(&mut self, movement: &Movement, is_away: bool) {
        if self.has_not_begun() {
            self.begin(movement.at, movement.location.clone());
        }
        if self.is_open() {
            self.on_leave = is_away;
        }
    }

    fn cancel_discharge(&mut self, movement: &Movement) {
        if self.has_not_begun() {
            self.begin(movement.at, movement.location.clone());
            return;
        }
        if self.status == Some(EncounterStatus::Discharged) {
            self.status = Some(EncounterStatus::Open);
            self.ended_at = None;
        }
        if self.is_open() && movement.location.is_some() {
            self.location.clone_from(&movement.location);
        }
    }

    fn discharge(&mut self, at: Timestamp) {
        if self.status == Some(EncounterStatus::Planned) {
            // The patient never occupied the reserved location.
            self.location = None;
        }
        if self.status != Some(EncounterStatus::Cancelled) {
            // The last location is retained in case the discharge is cancelled later.
            self.status = Some(EncounterStatus::Discharged);
            self.ended_at = Some(at);
            self.on_leave = false;
        }
    }

    fn finish(self) -> FoldedEncounter {
        let status = self.status.unwrap_or(EncounterStatus::Planned);
        let location = match status {
            EncounterStatus::Planned | EncounterStatus::Open => self.location,
            EncounterStatus::Discharged | EncounterStatus::Cancelled => None,
        };
        let (started_at, ended_at) = (self.started_at, self.ended_at);
        let on_leave = self.on_leave && status == EncounterStatus::Open;
        FoldedEncounter { status, class: self.class, location, started_at, ended_at, on_leave }
    }
}

#[cfg(test)]
#[path = "encounter_test.rs"]
mod tests;
