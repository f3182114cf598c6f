//! Numbers with units.

use std::borrow::Cow;
use std::fmt;

use rust_decimal::Decimal;

/// A number with a unit.
#[derive(Clone, PartialEq, Eq)]
pub struct Quantity<'a> {
    /// The number.
    pub value: Decimal,
    /// Its unit.
    pub unit: Unit<'a>,
}

/// A unit.
#[derive(Clone, PartialEq, Eq)]
pub enum Unit<'a> {
    /// A calendar unit, whose length may depend on the date.
    Calendar(CalendarUnit),
    /// A UCUM code, or `1` for a unitless number.
    Code(Cow<'a, str>),
}

/// A calendar unit. Variants are ordered from longest to shortest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum CalendarUnit {
    /// `year`
    Year,
    /// `month`
    Month,
    /// `week`
    Week,
    /// `day`
    Day,
    /// `hour`
    Hour,
    /// `minute`
    Minute,
    /// `second`
    Second,
    /// `millisecond`
    Millisecond,
}

impl CalendarUnit {
    const ALL: [(Self, &'static str, &'static str); 8] = [
        (Self::Year, "year", "a"),
        (Self::Month, "month", "mo"),
        (Self::Week, "week", "wk"),
        (Self::Day, "day", "d"),
        (Self::Hour, "hour", "h"),
        (Self::Minute, "minute", "min"),
        (Self::Second, "second", "s"),
        (Self::Millisecond, "millisecond", "ms"),
    ];

    /// Parses a unit name in singular or plural.
    #[must_use]
    pub fn of(word: &str) -> Option<Self> {
        let single = word.strip_suffix('s').unwrap_or(word);
        Self::ALL.iter().find(|(_, name, _)| *name == single).map(|(unit, ..)| *unit)
    }

    /// Returns the code of the corresponding UCUM unit.
    #[must_use]
    pub fn code(self) -> &'static str {
        Self::ALL.iter().find(|(unit, ..)| *unit == self).map_or("1", |(.., code)| code)
    }

    /// Returns the calendar unit that corresponds to a UCUM code.
    #[must_use]
    pub fn from_ucum_code(code: &str) -> Option<Self> {
        Self::ALL.iter().find(|(.., known)| *known == code).map(|(unit, ..)| *unit)
    }

    /// Returns whether the unit's length depends on the date.
    #[must_use]
    pub fn has_variable_length(self) -> bool {
        matches!(self, Self::Year | Self::Month)
    }
}

impl Quantity<'_> {
    /// Returns a quantity that borrows this one's unit.
    pub(super) fn borrowed(&self) -> Quantity<'_> {
        let unit = match &self.unit {
            Unit::Calendar(unit) => Unit::Calendar(*unit),
            Unit::Code(code) => Unit::Code(Cow::Borrowed(code)),
        };
        Quantity { value: self.value, unit }
    }

    /// Returns a copy that owns its unit.
    pub(super) fn owned(&self) -> Quantity<'static> {
        let unit = match &self.unit {
            Unit::Calendar(unit) => Unit::Calendar(*unit),
            Unit::Code(code) if *code == "1" => Unit::ONE,
            Unit::Code(code) => Unit::Code(Cow::Owned(code.clone().into_owned())),
        };
        Quantity { value: self.value, unit }
    }
}

impl Unit<'_> {
    /// The unit of unitless numbers.
    pub const ONE: Unit<'static> = Unit::Code(Cow::Borrowed("1"));

    /// Parses the unit in a quoted string.
    pub(super) fn of(code: String) -> Unit<'static> {
        CalendarUnit::of(&code).map_or(Unit::Code(Cow::Owned(code)), Unit::Calendar)
    }
}

impl fmt::Display for CalendarUnit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = Self::ALL.iter().find(|(unit, ..)| unit == self).map_or("", |(_, name, _)| name);
        f.write_str(name)
    }
}

impl fmt::Display for Unit<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Calendar(unit) => unit.fmt(f),
            Self::Code(code) => f.write_str(code),
        }
    }
}

/// Formats the quantity in `FHIRPath` syntax: `4 days`, `5.2 'mg'`.
impl fmt::Display for Quantity<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.unit {
            Unit::Calendar(unit) if self.value == Decimal::ONE => {
                write!(f, "{} {unit}", self.value)
            }
            Unit::Calendar(unit) => write!(f, "{} {unit}s", self.value),
            Unit::Code(code) => write!(f, "{} '{code}'", self.value),
        }
    }
}

/// Omits the value, which may be patient data.
impl fmt::Debug for Quantity<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Quantity(..)")
    }
}
