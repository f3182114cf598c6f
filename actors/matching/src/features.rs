//! The normalised features of a person that the matching model compares.

use schema_types::patient::AdministrativeSex;

use crate::address::Address;
use crate::birth::Birth;
use crate::frequent::Rarity;
use crate::identity::demographics::Traits;
use crate::limits::{GIVEN_NAMES_MAX, NUMBERS_MAX};
use crate::names::{self, Name, Suffix};
use crate::numbers::{self, Number};
use crate::person::Person;

/// A person's demographics normalised for comparison. Built once and compared with many records.
#[derive(Clone)]
pub struct Features {
    pub(crate) family: Name,
    pub(crate) given: Name,
    /// How common the family and given names are. Agreement on a common name is weaker evidence.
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
