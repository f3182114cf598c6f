//! Derives patient locations from ADT events, regardless of arrival order. Written from the
//! definitions in HL7 v2.5.1 chapter 3, as a time-ordered list of facts and independently of the
//! product's fold.

use schema_types::clinical::{EncounterClass, Location, Movement, MovementKind};

/// The phase of an encounter.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum EncounterPhase {
    Unheard,
    Planned,
    Here,
    Left,
    Void,
}

/// Returns the ward and facility that the inpatient of this encounter occupies, if any.
#[must_use]
pub fn occupied_location(movements: &[&Movement]) -> Option<Location> {
    let mut ordered: Vec<&Movement> = movements.to_vec();
    ordered.sort_by(|one, other| order(one).cmp(&order(other)));
    ordered.dedup_by(|later, first| identity(later) == identity(first));
    let is_begun_by_update = !ordered.iter().any(|one| implies_start(one.kind));
    let mut stay = OracleEncounter::new(is_begun_by_update);
    ordered.iter().for_each(|movement| stay.apply_movement(movement));
    let is_in_bed = stay.phase == EncounterPhase::Here && stay.class == EncounterClass::Inpatient;
    stay.place.filter(|place| is_in_bed && !place.ward.is_empty())
}

/// The event time, source timestamp and arrival order, followed by the event kind, message id and
/// source.
type MovementIdentity<'a> = ((i64, i64, u64), MovementKind, &'a str, &'a str);

type MovementOrder<'a> =
    (MovementIdentity<'a>, EncounterClass, &'a Option<Location>, &'a Option<Location>);

fn order(movement: &Movement) -> MovementOrder<'_> {
    (identity(movement), movement.class, &movement.location, &movement.prior_location)
}

fn identity(movement: &Movement) -> MovementIdentity<'_> {
    let source = movement.provenance.source.as_str();
    let reported_at = movement.stated_at.unix_micros();
    let times = (movement.at.unix_micros(), reported_at, movement.arrival);
    (times, movement.kind, &movement.message_id, source)
}

/// Returns whether an ADT event of this kind implies that the encounter has started.
const fn implies_start(kind: MovementKind) -> bool {
    match kind {
        MovementKind::PreAdmit
        | MovementKind::Update
        | MovementKind::CancelAdmit
        | MovementKind::CancelPreAdmit
        | MovementKind::Discharge => false,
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
    }
}

struct OracleEncounter {
    phase: EncounterPhase,
    class: EncounterClass,
    place: Option<Location>,
    /// The previous locations of transfers that have not been cancelled.
    left: Vec<Option<Location>>,
    is_begun_by_update: bool,
}

impl OracleEncounter {
    const fn new(is_begun_by_update: bool) -> Self {
        let class = EncounterClass::Unknown;
        Self {
            phase: EncounterPhase::Unheard,
            class,
            place: None,
            left: Vec::new(),
            is_begun_by_update,
        }
    }

    fn apply_movement(&mut self, movement: &Movement) {
        self.update_class(movement);
        let is_before = matches!(self.phase, EncounterPhase::Unheard | EncounterPhase::Planned);
        let is_here = self.phase == EncounterPhase::Here;
        match movement.kind {
            MovementKind::PreAdmit if is_before => {
                self.phase = EncounterPhase::Planned;
                self.place.clone_from(&movement.location);
            }
            MovementKind::Admit
            | MovementKind::Register
            | MovementKind::ToInpatient
            | MovementKind::ToOutpatient => {
                if !is_here {
                    self.arrive_at(movement.location.clone());
                } else if movement.location.is_some() {
                    self.place.clone_from(&movement.location);
                }
            }
            MovementKind::Transfer => self.transfer(movement, is_before),
            MovementKind::Update => {
                let implies = self.phase == EncounterPhase::Unheard && self.is_begun_by_update;
                if implies && self.class == EncounterClass::Inpatient {
                    self.arrive_at(None);
                }
                self.fill_missing_location(movement);
            }
            MovementKind::CancelAdmit => self.void_encounter(),
            MovementKind::CancelPreAdmit if is_before => self.void_encounter(),
            MovementKind::CancelTransfer if is_before => self.arrive_at(movement.location.clone()),
            MovementKind::CancelTransfer if is_here => {
                // Some senders specify the bed that the cancelled transfer led to. The event's
                // location is therefore used only if it differs from the current one.
                let left = self.left.pop().flatten();
                let names_another = movement.location.is_some() && movement.location != self.place;
                let back = if names_another { movement.location.clone() } else { left };
                self.place = back.or(self.place.take());
            }
            MovementKind::CancelDischarge if is_before => self.arrive_at(movement.location.clone()),
            MovementKind::CancelDischarge => {
                if self.phase == EncounterPhase::Left {
                    self.phase = EncounterPhase::Here;
                }
                if self.phase == EncounterPhase::Here && movement.location.is_some() {
                    self.place.clone_from(&movement.location);
                }
            }
            // A patient on leave keeps the bed.
            MovementKind::Leave
            | MovementKind::Return
            | MovementKind::CancelLeave
            | MovementKind::CancelReturn => {
                if is_before {
                    self.arrive_at(movement.location.clone());
                }
            }
            MovementKind::Discharge if self.phase != EncounterPhase::Void => {
                if self.phase == EncounterPhase::Planned {
                    self.place = None;
                }
                self.phase = EncounterPhase::Left;
            }
            MovementKind::PreAdmit
            | MovementKind::CancelPreAdmit
            | MovementKind::CancelTransfer
            | MovementKind::Discharge => {}
        }
    }

    fn void_encounter(&mut self) {
        self.arrive_at(None);
        self.phase = EncounterPhase::Void;
    }

    fn arrive_at(&mut self, place: Option<Location>) {
        self.phase = EncounterPhase::Here;
        self.left.clear();
        self.place = place;
    }

    fn transfer(&mut self, movement: &Movement, is_before: bool) {
        if is_before {
            self.arrive_at(movement.prior_location.clone());
        }
        if self.phase == EncounterPhase::Here && movement.location.is_some() {
            let left = self.place.take().or_else(|| movement.prior_location.clone());
            self.left.push(left);
            self.place.clone_from(&movement.location);
        }
    }

    fn fill_missing_location(&mut self, movement: &Movement) {
        if self.phase == EncounterPhase::Here && self.place.is_none() {
            self.place.clone_from(&movement.location);
        }
    }

    /// Updates the encounter class. An explicit class takes precedence over the one implied by the
    /// event.
    fn update_class(&mut self, movement: &Movement) {
        let implied = match movement.kind {
            MovementKind::Admit | MovementKind::ToInpatient => Some(EncounterClass::Inpatient),
            MovementKind::ToOutpatient => Some(EncounterClass::Outpatient),
            MovementKind::PreAdmit => Some(EncounterClass::PreAdmission),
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
            | MovementKind::CancelReturn => None,
        };
        let stated = Some(movement.class).filter(|class| *class != EncounterClass::Unknown);
        self.class = stated.or(implied).unwrap_or(self.class);
    }
}

#[cfg(test)]
mod tests {
    use actors_core::encounter::fold_encounter;
    use proptest::prelude::*;
    use schema_types::clinical::Provenance;
    use schema_types::time::Timestamp;

    use super::*;

    fn place(ward: u8) -> Option<Location> {
        let ward = format!("W{ward}");
        (ward != "W0").then(|| Location { ward, ..Location::default() })
    }

    fn movement() -> impl Strategy<Value = Movement> {
        let kinds = proptest::sample::select(MovementKind::ALL);
        let classes = proptest::sample::select(EncounterClass::ALL);
        (kinds, classes, (0..6_i64, 0..3_i64), 0..3_u8, 0..4_u8, 0..4_u8).prop_map(
            |(kind, class, (at, reported_at), id, location, prior)| Movement {
                kind,
                at: Timestamp::from_unix_seconds(at),
                message_id: format!("m{id}"),
                class,
                location: place(location),
                prior_location: place(prior),
                provenance: Provenance::default(),
                stated_at: Timestamp::from_unix_seconds(reported_at),
                arrival: 0,
            },
        )
    }

    proptest! {
        #[test]
        fn agrees_with_the_fold_of_the_product(
            movements in proptest::collection::vec(movement(), 0..9)
        ) {
            let folded = fold_encounter(&movements, None);
            let theirs = folded.occupies_bed().then_some(folded.location).flatten();
            let ours = occupied_location(&movements.iter().collect::<Vec<_>>());
            prop_assert_eq!(ours, theirs);
            let reversed: Vec<&Movement> = movements.iter().rev().collect();
            let forward: Vec<&Movement> = movements.iter().collect();
            prop_assert_eq!(occupied_location(&reversed), occupied_location(&forward));
        }
    }
}
