//! Appointment booking rules. A free slot can be booked by one appointment: it is busy while that
//! appointment is active, and becomes free again when the appointment is cancelled. A practitioner
//! cannot have two appointments at the same time unless the slot is marked as overbooked.
//!
//! Statuses are the codes of <https://hl7.org/fhir/R4/appointment.html> and
//! <https://hl7.org/fhir/R4/slot.html>. The rules are not part of `decide`, because a booking spans
//! several entities, whose states do not contain the times or statuses of these resources.

use schema_types::time::Timestamp;

/// A period: its start and its exclusive end.
pub type Span = (Timestamp, Timestamp);

/// The reason a slot cannot be booked.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Conflict {
    /// The slot is not free.
    SlotTaken,
    /// A practitioner has another appointment or a busy slot at that time.
    PractitionerBusy,
}

/// The effect of a booking on its slot.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Booking {
    /// The slot keeps its status.
    Unchanged,
    /// The slot becomes busy regardless of the practitioners' calendars.
    Reserve,
    /// The slot becomes busy if the practitioners' calendars pass [`check_calendar_entry`].
    ReserveIfAvailable(Span),
}

/// The fields of a slot that the rules use.
#[derive(Debug, Clone, Copy)]
pub struct Slot<'a> {
    /// The status code.
    pub status: &'a str,
    /// The period, if it is valid.
    pub span: Option<Span>,
    /// Whether the slot may overlap other appointments of its practitioners.
    pub is_overbooked: bool,
}

impl Slot<'_> {
    /// Returns whether the slot ends after `now`. Other slots are not booked, because the
    /// appointment is then only a historical record.
    #[must_use]
    pub fn is_upcoming(&self, now: Timestamp) -> bool {
        self.span.is_some_and(|(_, end)| end > now)
    }

    /// Decides the booking of an upcoming slot. `is_occupied` is whether another active appointment
    /// refers to it. An import may contain slots that another system has already filled, possibly
    /// with this same appointment, so it accepts a slot that is not free.
    ///
    /// # Errors
    /// Returns [`Conflict::SlotTaken`] if the slot cannot be booked.
    pub fn book(&self, is_occupied: bool, is_import: bool) -> Result<Booking, Conflict> {
        if is_occupied {
            return Err(Conflict::SlotTaken);
        }
        if self.status != "free" {
            return if is_import { Ok(Booking::Unchanged) } else { Err(Conflict::SlotTaken) };
        }
        let checked_span = self.span.filter(|_| !self.is_overbooked && !is_import);
        Ok(checked_span.map_or(Booking::Reserve, Booking::ReserveIfAvailable))
    }

    /// Returns whether the slot becomes free once no active appointment refers to it. A slot that
    /// was blocked for another reason, such as `busy-unavailable`, remains blocked.
    #[must_use]
    pub fn is_releasable(&self) -> bool {
        self.status == "busy"
    }
}

/// Returns whether an appointment with this status occupies its slots.
#[must_use]
pub fn is_active(appointment_status: &str) -> bool {
    matches!(appointment_status, "pending" | "booked" | "arrived" | "checked-in" | "fulfilled")
}

/// Returns whether a participant with this status must be available for the appointment.
#[must_use]
pub fn is_attending(participant_status: &str) -> bool {
    participant_status != "declined"
}

/// Checks a requested period against the status and period of a practitioner's other appointment or
/// slot.
///
/// # Errors
/// Returns [`Conflict::PractitionerBusy`] if that entry is active or busy and overlaps the period.
pub fn check_calendar_entry(
    requested: Span,
    status: &str,
    span: Option<Span>,
) -> Result<(), Conflict> {
    let is_taken = is_active(status) || status == "busy";
    let overlaps = span.is_some_and(|(start, end)| start < requested.1 && end > requested.0);
    if is_taken && overlaps { Err(Conflict::PractitionerBusy) } else { Ok(()) }
}

/// Returns whether an appointment becomes booked: it awaits responses, and all participants have
/// accepted.
#[must_use]
pub fn becomes_booked<'a>(
    appointment_status: &str,
    participant_statuses: impl IntoIterator<Item = &'a str>,
) -> bool {
    matches!(appointment_status, "proposed" | "pending")
        && participant_statuses.into_iter().all(|status| status == "accepted")
}

#[cfg(test)]
mod tests {
    use super::*;

    const SPAN: Span = span(10, 20);
    const FREE: Slot<'static> = Slot { status: "free", span: Some(SPAN), is_overbooked: false };
    const BUSY: Slot<'static> = Slot { status: "busy", ..FREE };

    const fn span(start: i64, end: i64) -> Span {
        (Timestamp::from_unix_seconds(start), Timestamp::from_unix_seconds(end))
    }

    #[test]
    fn a_slot_is_booked_once() {
        assert_eq!(FREE.book(false, false), Ok(Booking::ReserveIfAvailable(SPAN)));
        assert_eq!(FREE.book(true, false), Err(Conflict::SlotTaken));
        assert_eq!(BUSY.book(false, false), Err(Conflict::SlotTaken));
        assert_eq!(BUSY.book(true, true), Err(Conflict::SlotTaken));
    }

    #[test]
    fn imports_and_overbooked_slots_skip_the_calendar_check() {
        assert_eq!(FREE.book(false, true), Ok(Booking::Reserve));
        assert_eq!(BUSY.book(false, true), Ok(Booking::Unchanged));
        assert_eq!(Slot { is_overbooked: true, ..FREE }.book(false, false), Ok(Booking::Reserve));
    }

    #[test]
    fn past_slots_are_not_booked_and_blocked_slots_are_not_released() {
        assert!(FREE.is_upcoming(SPAN.0) && !FREE.is_upcoming(SPAN.1));
        assert!(BUSY.is_releasable());
        assert!(!Slot { status: "busy-unavailable", ..FREE }.is_releasable());
    }

    #[test]
    fn only_active_overlapping_entries_conflict() {
        for (status, other, conflicts) in [
            ("booked", span(19, 30), true),
            ("busy", span(0, 11), true),
            ("booked", span(20, 30), false),
            ("booked", span(0, 10), false),
            ("cancelled", SPAN, false),
        ] {
            let result = check_calendar_entry(SPAN, status, Some(other));
            assert_eq!(result.is_err(), conflicts, "{status} {other:?}");
        }
    }

    #[test]
    fn an_open_appointment_is_booked_once_all_accept() {
        assert!(becomes_booked("proposed", ["accepted", "accepted"]));
        assert!(!becomes_booked("pending", ["accepted", "tentative"]));
        assert!(!becomes_booked("cancelled", ["accepted"]));
    }
}
