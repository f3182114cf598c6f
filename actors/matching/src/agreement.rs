//! The types used in record comparison: the compared fields and their levels of agreement.

/// The level of agreement between two records in one field, best first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Agreement {
    /// Equal, ignoring accents, case and punctuation.
    Same,
    /// A variant of the same value: a nickname, half of a double name, day and month swapped, or a
    /// reworded address.
    Variant,
    /// Equal in the part that both records have, such as an initial or a year of birth.
    Part,
    /// Differs by one typing error.
    Close,
    /// Differs by several errors, but is more similar than chance would explain.
    Similar,
    /// A different value.
    Different,
    /// Missing from one or both records, so it provides no evidence.
    Missing,
}

impl Agreement {
    /// All levels, best first.
    pub const ALL: [Self; 7] = [
        Self::Same,
        Self::Variant,
        Self::Part,
        Self::Close,
        Self::Similar,
        Self::Different,
        Self::Missing,
    ];

    /// Returns the name used in API responses and tables.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Same => "same",
            Self::Variant => "variant",
            Self::Part => "part",
            Self::Close => "close",
            Self::Similar => "similar",
            Self::Different => "different",
            Self::Missing => "missing",
        }
    }
}

/// A field that is compared.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Field {
    /// Family name.
    Family,
    /// Given names.
    Given,
    /// Whether the family and given names are in the same order in both records.
    NameOrder,
    /// `JR`, `SR`, `III`.
    Suffix,
    /// Date of birth.
    BirthDate,
    /// Administrative sex.
    Sex,
    /// House number.
    House,
    /// The words of the street, building and locality.
    Street,
    /// Postcode.
    Postcode,
    /// Telephone.
    Phone,
    /// Personal identifiers: social security, health card and medical record numbers.
    Number,
}

impl Field {
    /// All fields, in the order of the weight tables.
    pub const ALL: [Self; 11] = [
        Self::Family,
        Self::Given,
        Self::NameOrder,
        Self::Suffix,
        Self::BirthDate,
        Self::Sex,
        Self::House,
        Self::Street,
        Self::Postcode,
        Self::Phone,
        Self::Number,
    ];

    /// Returns the name used in API responses and tables.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Family => "family-name",
            Self::Given => "given-name",
            Self::NameOrder => "name-order",
            Self::Suffix => "suffix",
            Self::BirthDate => "birth-date",
            Self::Sex => "sex",
            Self::House => "house-number",
            Self::Street => "street-and-place",
            Self::Postcode => "postcode",
            Self::Phone => "telephone",
            Self::Number => "number",
        }
    }
}
