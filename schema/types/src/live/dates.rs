//! Packed birth dates for the rows that live queries read, and age calculation.

/// Packs a date into a slot value that sorts chronologically and needs no calendar arithmetic.
/// Returns `None` if the year is outside 0 to 9999, or the month or day is out of range.
#[must_use]
pub const fn packed_date(year: i64, month: i64, day: i64) -> Option<u32> {
    if year < 0 || year > 9_999 || month < 1 || month > 12 || day < 1 || day > 31 {
        return None;
    }
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "checked above")]
    Some(((year << 9) | (month << 5) | day) as u32)
}

/// Returns the completed years between two packed dates, or `None` if `birth` is after `today`.
#[must_use]
pub const fn years_between(birth: u32, today: u32) -> Option<u32> {
    const DAY_OF_YEAR: u32 = (1 << 9) - 1;
    let had_birthday = today & DAY_OF_YEAR >= birth & DAY_OF_YEAR;
    let years = (today >> 9).checked_sub(birth >> 9);
    match years {
        Some(years) if had_birthday => Some(years),
        Some(years) => years.checked_sub(1),
        None => None,
    }
}
