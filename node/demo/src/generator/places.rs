//! Wards, beds and bed allocation in the synthetic hospital. A vacated bed stays reserved for a
//! while, so that it is still free if the move is cancelled.

use std::collections::BTreeMap;

/// The wards of Northgate.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Ward {
    /// Emergency department.
    Emergency,
    /// First medical ward.
    MedicalOne,
    /// Second medical ward.
    MedicalTwo,
    /// Surgical ward.
    Surgical,
    /// Intensive care.
    Intensive,
}

/// Beds per room.
const ROOM_BEDS: usize = 4;
/// The time for which a vacated bed stays reserved, in seconds. Allows for cleaning and cancelled
/// moves.
const BED_RESERVED_SECONDS: i64 = 45 * 60;

impl Ward {
    pub(crate) const ALL: [Self; 5] =
        [Self::Emergency, Self::MedicalOne, Self::MedicalTwo, Self::Surgical, Self::Intensive];

    /// Returns the ward code used in messages.
    pub(crate) const fn code(self) -> &'static str {
        match self {
            Self::Emergency => "ED",
            Self::MedicalOne => "MED1",
            Self::MedicalTwo => "MED2",
            Self::Surgical => "SURG1",
            Self::Intensive => "ICU1",
        }
    }

    /// Returns the ward's bed count in a hospital with the given number of patients.
    pub(crate) const fn beds(self, patients: usize) -> usize {
        let (per_cent, least) = match self {
            Self::Emergency => (14, 4),
            Self::MedicalOne | Self::MedicalTwo => (22, 5),
            Self::Surgical => (18, 4),
            Self::Intensive => (8, 2),
        };
        let wanted = (patients * per_cent).div_ceil(100);
        if wanted > least { wanted } else { least }
    }

    /// Returns the wards to search for a bed, in order, starting with this ward.
    const fn alternatives(self) -> [Self; 3] {
        match self {
            Self::Emergency => [Self::Emergency, Self::MedicalTwo, Self::MedicalOne],
            Self::MedicalOne => [Self::MedicalOne, Self::MedicalTwo, Self::Surgical],
            Self::MedicalTwo => [Self::MedicalTwo, Self::MedicalOne, Self::Surgical],
            Self::Surgical => [Self::Surgical, Self::MedicalTwo, Self::MedicalOne],
            // There is no alternative, because a general ward cannot provide intensive care.
            Self::Intensive => [Self::Intensive; 3],
        }
    }
}

/// A bed, by ward and number within it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct BedLocation {
    pub(crate) ward: Ward,
    number: usize,
}

impl BedLocation {
    /// Formats the HL7 location: ward, room, bed and facility.
    pub(crate) fn location(self) -> String {
        let (room, bed) = (self.number / ROOM_BEDS + 1, self.number % ROOM_BEDS + 1);
        format!("{}^R{room:02}^B{bed}^{}", self.ward.code(), super::FACILITY)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Bed {
    Taken,
    FreeFrom(i64),
}

/// Every bed of the hospital.
#[derive(Debug)]
pub(crate) struct Beds(BTreeMap<BedLocation, Bed>);

impl Beds {
    pub(crate) fn new(patients: usize) -> Self {
        let beds = Ward::ALL.into_iter().flat_map(|ward| {
            (0..ward.beds(patients)).map(move |number| BedLocation { ward, number })
        });
        Self(beds.map(|place| (place, Bed::FreeFrom(i64::MIN))).collect())
    }

    /// Allocates a bed in the requested ward or, if that ward is full, in an overflow ward.
    pub(crate) fn allocate(&mut self, wanted: Ward, at: i64) -> Option<BedLocation> {
        wanted.alternatives().into_iter().find_map(|ward| self.allocate_in(ward, at))
    }

    /// Allocates a bed in this ward only.
    pub(crate) fn allocate_in(&mut self, ward: Ward, at: i64) -> Option<BedLocation> {
        let is_free = |bed: &Bed| matches!(bed, Bed::FreeFrom(from) if *from <= at);
        let found = self.0.iter_mut().find(|(place, bed)| place.ward == ward && is_free(bed));
        found.map(|(place, bed)| {
            *bed = Bed::Taken;
            *place
        })
    }

    /// Reoccupies a recently vacated bed.
    pub(crate) fn reoccupy(&mut self, place: BedLocation) {
        self.0.insert(place, Bed::Taken);
    }

    /// Vacates a bed.
    pub(crate) fn vacate(&mut self, place: BedLocation, at: i64) {
        self.0.insert(place, Bed::FreeFrom(at + BED_RESERVED_SECONDS));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bed_is_allocated_once_and_reserved_after_being_vacated() {
        let mut beds = Beds::new(10);
        let first = beds.allocate_in(Ward::Intensive, 0).unwrap();
        let second = beds.allocate_in(Ward::Intensive, 0).unwrap();
        assert_ne!(first, second);
        assert_eq!(beds.allocate(Ward::Intensive, 0), None, "intensive care has no alternative");
        beds.vacate(first, 100);
        assert_eq!(beds.allocate_in(Ward::Intensive, 100 + BED_RESERVED_SECONDS - 1), None);
        assert_eq!(beds.allocate_in(Ward::Intensive, 100 + BED_RESERVED_SECONDS), Some(first));
    }

    #[test]
    fn full_ward_overflows_to_another_ward() {
        let mut beds = Beds::new(1);
        while beds.allocate_in(Ward::MedicalOne, 0).is_some() {}
        assert_eq!(
            beds.allocate(Ward::MedicalOne, 0).map(|place| place.ward),
            Some(Ward::MedicalTwo)
        );
        assert_eq!(
            BedLocation { ward: Ward::Surgical, number: 5 }.location(),
            "SURG1^R02^B2^NORTHGATE"
        );
    }
}
