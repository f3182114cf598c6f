//! The ADT trigger events (HL7 v2.9 chapter 3) and how Medulla handles them. Every standard event
//! is covered.

use schema_types::clinical::MovementKind;

/// The effect of an ADT event.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum EventMeaning {
    /// A change to an encounter, such as an admission, transfer or discharge.
    Moves(MovementKind),
    /// Two patients change beds; each is transferred.
    Swaps,
    /// Updates demographics and observations without changing an encounter.
    Person,
    /// Merges two patient records.
    Merges,
    /// Changes a patient identifier.
    Renumbers,
    /// Changes the visit number of an encounter.
    RenamesVisit,
    /// Links two records of the same patient.
    Links,
    /// Unlinks two records.
    Unlinks,
    /// An event that cannot be applied automatically and needs manual review.
    NotFollowed(&'static str),
    /// An event without patient data.
    Nothing,
}

/// Event numbers, without the `A` prefix, and their effects.
const EVENTS: [(u8, EventMeaning); 61] = {
    use EventMeaning::{
        Links, Merges, Moves, NotFollowed, Nothing, Person, RenamesVisit, Renumbers, Swaps, Unlinks,
    };
    use MovementKind::{
        Admit, CancelAdmit, CancelDischarge, CancelLeave, CancelPreAdmit, CancelReturn,
        CancelTransfer, Discharge, Leave, PreAdmit, Register, Return, ToInpatient, ToOutpatient,
        Transfer, Update,
    };
    const MOVED: &str = "data is not moved between patients automatically: check both records";
    const DELETED: &str = "a record cannot be deleted by an HL7 message";
    [
        (1, Moves(Admit)),
        (2, Moves(Transfer)),
        (3, Moves(Discharge)),
        (4, Moves(Register)),
        (5, Moves(PreAdmit)),
        (6, Moves(ToInpatient)),
        (7, Moves(ToOutpatient)),
        (8, Moves(Update)),
        // Patient tracking (departing, arriving). The bed is assigned by A02.
        (9, Person),
        (10, Moves(Update)),
        (11, Moves(CancelAdmit)),
        (12, Moves(CancelTransfer)),
        (13, Moves(CancelDischarge)),
        // Pending events. A pending admission is recorded as planned. A pending transfer or
        // discharge has not happened yet, so it does not change the encounter.
        (14, Moves(PreAdmit)),
        (15, Person),
        (16, Person),
        (17, Swaps),
        (18, Merges),
        // Patient query and bed status update.
        (19, Nothing),
        (20, Nothing),
        (21, Moves(Leave)),
        (22, Moves(Return)),
        (23, NotFollowed(DELETED)),
        (24, Links),
        (25, Person),
        (26, Person),
        (27, Moves(CancelPreAdmit)),
        (28, Person),
        (29, NotFollowed(DELETED)),
        (30, Merges),
        (31, Person),
        (32, Person),
        (33, Person),
        (34, Merges),
        // Accounts are not stored, so an account merge updates only the patient.
        (35, Person),
        (36, Merges),
        (37, Unlinks),
        (38, Moves(CancelPreAdmit)),
        (39, Merges),
        (40, Merges),
        (41, Person),
        (42, RenamesVisit),
        (43, NotFollowed(MOVED)),
        (44, NotFollowed(MOVED)),
        (45, NotFollowed(MOVED)),
        (46, Renumbers),
        (47, Renumbers),
        (48, Person),
        (49, Person),
        (50, RenamesVisit),
        (51, Person),
        (52, Moves(CancelLeave)),
        (53, Moves(CancelReturn)),
        // Changes of doctor, and allergy updates.
        (54, Moves(Update)),
        (55, Moves(Update)),
        (56, Person),
        (57, Person),
        (58, Person),
        (59, Person),
        (60, Person),
        (61, Moves(Update)),
    ]
};

/// Returns the effect of an ADT event, or `None` if no version of the standard defines it.
pub(super) fn meaning(trigger: &str) -> Option<EventMeaning> {
    let number: u8 = trigger.strip_prefix('A').filter(|digits| digits.len() == 2)?.parse().ok()?;
    if number == 62 {
        return Some(EventMeaning::Moves(MovementKind::Update));
    }
    EVENTS.iter().find(|(known, _)| *known == number).map(|(_, meaning)| *meaning)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_event_of_the_standard_has_a_meaning() {
        for number in 1..=62 {
            assert!(meaning(&format!("A{number:02}")).is_some(), "A{number:02}");
        }
        assert_eq!(meaning("A38"), Some(EventMeaning::Moves(MovementKind::CancelPreAdmit)));
        assert_eq!(meaning("A99"), None);
        assert_eq!(meaning("B01"), None);
    }
}
