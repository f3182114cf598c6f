//! A person's demographics as recorded, and their normalised form for comparison. This module does
//! not read records.

use schema_types::patient::{AdministrativeSex, Identifier, PersonName};
use schema_types::phi::Phi;

use crate::birth::Birth;
use crate::limits::GIVEN_NAMES_MAX;

/// The demographics in a record. Unknown values are left empty.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Person {
    /// The family name, including any suffix such as `JR`.
    pub family: Phi<String>,
    /// All given names in order, in one string or several.
    pub given: Vec<Phi<String>>,
    /// `YYYY`, `YYYY-MM`, `YYYY-MM-DD` or `YYYYMMDD`.
    pub birth_date: Phi<String>,
    /// Administrative sex.
    pub sex: Option<AdministrativeSex>,
    /// Address on one line, its parts in any order.
    pub address: Phi<String>,
    /// Telephone numbers.
    pub phones: Vec<Phi<String>>,
    /// The person's identifiers, each with its assigning authority and type.
    pub identifiers: Vec<Identifier>,
    /// The suffix of the name, such as `JR`, if it is not part of `family`.
    pub suffix: Phi<String>,
    /// Former names and aliases.
    pub other_names: Vec<Phi<PersonName>>,
    /// Birth dates that were estimated or corrected.
    pub other_birth_dates: Vec<Phi<String>>,
    /// For a multiple birth the order from 1, or 0 if the order is unknown.
    pub birth_order: Option<u8>,
    /// Whether the sender marked the identity as unknown.
    pub is_unidentified: bool,
}

impl Person {
    pub(crate) fn name(&self) -> PersonName {
        let given = self.given.iter().take(GIVEN_NAMES_MAX);
        PersonName {
            family: self.family.expose().clone(),
            given: given.map(|name| name.expose().clone()).collect(),
            prefix: String::new(),
            suffix: self.suffix.expose().clone(),
        }
    }

    /// Returns whether the birth date and sex are both explicitly unknown, as is typical with an
    /// alias.
    pub(crate) fn is_undescribed(&self) -> bool {
        let birth_date = self.birth_date.expose();
        self.sex == Some(AdministrativeSex::Unknown)
            && !birth_date.is_empty()
            && Birth::read(birth_date).is_none()
    }
}
