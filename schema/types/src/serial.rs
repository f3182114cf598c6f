//! Custom serde support for domain types whose derived implementation would expose too much or
//! validate too little: stable numbers, digests and names from a fixed list. This module does not
//! choose a byte format. Serde is used for calls between nodes, never for stored data (see
//! `schema/wire`).

use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// Serialises a value as its stable number, so that it can be renamed in the code.
macro_rules! by_number {
    ($($name:ty: $number:ty),* $(,)?) => {
        $(
            impl Serialize for $name {
                fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                    self.number().serialize(serializer)
                }
            }

            impl<'de> Deserialize<'de> for $name {
                fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                    let number = <$number>::deserialize(deserializer)?;
                    Self::from_number(number).ok_or_else(|| {
                        D::Error::custom(concat!("unknown number for ", stringify!($name)))
                    })
                }
            }
        )*
    };
}

mod numbered {
    use super::{Deserialize, Deserializer, Error, Serialize, Serializer};
    use crate::clinical::{EncounterClass, MovementKind};
    use crate::ids::EntityKind;
    use crate::measure::Measure;
    use crate::score::{Band, ScoreModel};

    by_number! {
        EntityKind: u8,
        EncounterClass: u8,
        MovementKind: u8,
        Measure: u16,
        Band: u8,
        ScoreModel: u16,
    }
}

/// A predicate for `skip_serializing_if`. Default values are omitted, which matches the output of
/// earlier releases that did not have the field.
pub(crate) fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}
