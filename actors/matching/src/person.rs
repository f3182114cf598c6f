//! What is known of a person, as it stands in a record, and the same made ready for comparing.
//! Reads no record itself.

use schema_types::patient::{AdministrativeSex, Identifier, PersonName};
use schema_types::phi::Phi;

use crate::address::Address;
use crate::birth::Birth;
use crate::frequent::Rarity;
use crate::identity::Traits;
use crate::limits::{GIVEN_NAMES_MAX, NUMBERS_MAX};
use crate::names::{self, Name, Suffix};
use crate::numbers::{self, Number};

/// What a record says of a person. Whatever is unknown is left empty.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Person {
    /// Family name, with suffixes such as `JR` if they are known.
    pub family: Phi<String>,
    /// All given names in their order, in one text or several.
    pub given: Vec<Phi<String>>,
    /// `YYYY`, `YYYY-MM`, `YYYY-MM-DD` or `YYYYMMDD`.
    pub birth_date: Phi<String>,
    /// Administrative sex.
    pub sex: Option<AdministrativeSex>,
    /// Address on one line, its parts in any order.
    pub address: Phi<String>,
    /// Telephones.
    pub phones: Vec<Phi<String>>,
    /// Numbers of the person, each with who gave it and its type.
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

    /// Whether birth date and sex are both stated as unknown, as with any alias.
    pub(crate) fn is_undescribed(&self) -> bool {
        let birth_date = self.birth_date.expose();
        self.sex == Some(AdministrativeSex::Unknown)
            && !birth_date.is_empty()
            && Birth::read(birth_date).is_none()
    }
}

/// A person made ready for comparing: made once, compared with many.
#[derive(Clone)]
pub struct Features {
    pub(crate) family: Name,
    pub(crate) given: Name,
    /// How surprising it is that a stranger has the family or given name, in either place.
    pub(crate) rarity: Rarity,
    pub(crate) suffix: Option<Suffix>,
    pub(crate) birth: Option<Birth>,
    pub(crate) sex: Option<AdministrativeSex>,
    pub(crate) address: Address,
    pub(crate) phones: Vec<String>,
    pub(crate) numbers: Vec<Number>,
    pub(crate) birth_order: Option<u8>,
    pub(crate) has_temporary_name: bool,
}

impl std::fmt::Debug for Features {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("<phi>")
    }
}

impl From<&Person> for Features {
    fn from(person: &Person) -> Self {
        let given = person.given.iter().take(GIVEN_NAMES_MAX).map(|name| name.expose().as_str());
        let (family, given, suffix) = names::read(person.family.expose(), given);
        let suffix = suffix.or_else(|| names::read_suffix(person.suffix.expose()));
        let traits = Traits::from(person);
        let rarity = Rarity::of(&family, &given);
        let phones = person.phones.iter().take(NUMBERS_MAX);
        let numbers = person.identifiers.iter().take(NUMBERS_MAX);
        Self {
            family,
            given,
            rarity,
            suffix,
            birth: Birth::read(person.birth_date.expose()),
            sex: person.sex.filter(|sex| *sex != AdministrativeSex::Unknown),
            address: Address::read(person.address.expose()),
            phones: phones.filter_map(|phone| numbers::read_phone(phone.expose())).collect(),
            numbers: numbers.filter_map(Number::read).collect(),
            birth_order: traits.birth_order(),
            has_temporary_name: traits.has_temporary_name(),
        }
    }
}
