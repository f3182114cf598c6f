//! Identifiers in the identity decision: their kind, and how strongly a shared value links an input
//! to a record.

use schema_types::patient::Identifier;
use schema_types::phi::Phi;

use crate::identity::demographics::Support;
use crate::numbers::register_of;
use crate::placeholder::{
    is_record_placeholder, is_secondary_placeholder, is_spreadsheet_damage,
    is_unissued_social_security, normalize,
};

/// Identifier types for insurance numbers and documents, from HL7 table 0203 and national tables.
const SECONDARY_TYPES: &str = "DL PPN MA MCD MCR MCT BR BRN CZ MI NII NIIP PEN PRC RR SR WP HC \
    GKV PKV KVZ10 KVNR INS";

/// Substrings of the names of authorities that issue insurance and document numbers.
const SECONDARY_AUTHORITIES: [&str; 11] = [
    "insur",
    "member",
    "payer",
    "medicaid",
    "passport",
    "driver",
    "kvid",
    "kvnr",
    "gkv",
    "policy",
    "subscriber",
];

/// How specific an identifier is to one patient, the least specific first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum IdentifierKind {
    /// An insurance or document number. Family members may share it.
    Secondary,
    /// A number from a national register. Senders sometimes fill it with a placeholder or a
    /// parent's number.
    National,
    /// A number that a system assigned to the patient, without the type `MR`.
    Local,
    /// A medical record number.
    MedicalRecord,
}

impl IdentifierKind {
    /// Classifies an identifier by its type and the name of its assigning authority.
    #[must_use]
    pub fn of(identifier: &Identifier) -> Self {
        let type_code = identifier.type_code.trim().to_ascii_uppercase();
        let system = normalize(&identifier.system);
        match type_code.as_str() {
            "MR" | "MRN" => Self::MedicalRecord,
            "PI" | "PT" => Self::Local,
            _ if !identifier.is_of_person() => Self::Secondary,
            code if SECONDARY_TYPES.split(' ').any(|known| known == code) => Self::Secondary,
            code if register_of(code, &system).is_some() => Self::National,
            _ if SECONDARY_AUTHORITIES.iter().any(|part| system.contains(part)) => Self::Secondary,
            _ => Self::Local,
        }
    }

    /// Returns whether a system assigns this kind of identifier to exactly one patient.
    #[must_use]
    pub const fn is_record_number(self) -> bool {
        matches!(self, Self::Local | Self::MedicalRecord)
    }
}

/// An identifier with the canonical name of its assigning authority.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PatientIdentifier {
    /// The canonical name of the assigning authority. Empty if unknown.
    authority: String,
    /// Whether the sender specified the authority. If not, the authority is the sender's facility
    /// or is unknown.
    is_authority_stated: bool,
    register: Option<&'static str>,
    value: Phi<String>,
    kind: IdentifierKind,
    is_placeholder: bool,
}

impl PatientIdentifier {
    /// Creates an identifier. `authority` is the canonical name for all aliases of the assigning
    /// authority. If the identifier has no authority, pass the sending facility or an empty string.
    #[must_use]
    pub fn new(identifier: &Identifier, authority: String) -> Self {
        let kind = IdentifierKind::of(identifier);
        let value = normalize(identifier.value.expose());
        let type_code = identifier.type_code.trim().to_ascii_uppercase();
        let register = register_of(&type_code, &normalize(&identifier.system));
        let register = register.filter(|_| kind == IdentifierKind::National);
        let is_placeholder = match kind.is_record_number() {
            true => is_record_placeholder(&value),
            false => {
                is_secondary_placeholder(&value)
                    || register == Some("social-security") && is_unissued_social_security(&value)
            }
        };
        let is_placeholder = is_placeholder || is_spreadsheet_damage(identifier.value.expose());
        let is_authority_stated = !identifier.system.is_empty();
        let value = identifier.value.clone();
        Self { authority, is_authority_stated, register, value, kind, is_placeholder }
    }

    /// Returns the kind of identifier.
    #[must_use]
    pub const fn kind(&self) -> IdentifierKind {
        self.kind
    }

    /// Returns the canonical name of the assigning authority, which is empty if unknown.
    #[must_use]
    pub fn authority(&self) -> &str {
        &self.authority
    }

    /// Returns the common ways of writing a national number. Empty for other identifiers.
    #[must_use]
    pub fn spellings(&self) -> Vec<String> {
        let value = normalize(self.value.expose());
        let grouped = |(first, second): (usize, usize), separator: &str| {
            let groups = [value.get(..first)?, value.get(first..second)?, value.get(second..)?];
            Some(groups.join(separator))
        };
        let others = match value.len() {
            9 => [grouped((3, 5), "-"), grouped((3, 5), " ")],
            10 => [grouped((3, 6), "-"), grouped((3, 6), " ")],
            _ => [None, None],
        };
        let all = others.into_iter().flatten().chain([value.to_uppercase()]);
        all.filter(|_| self.register.is_some()).collect()
    }

    /// Returns whether both have the same value, ignoring their authorities.
    #[must_use]
    pub fn has_value_of(&self, other: &Self) -> bool {
        normalize(self.value.expose()) == normalize(other.value.expose())
    }

    /// Returns whether the value is a placeholder for a missing identifier.
    #[must_use]
    pub const fn is_placeholder(&self) -> bool {
        self.is_placeholder
    }

    /// Marks the identifier as a placeholder because too many records share it.
    pub const fn mark_as_placeholder(&mut self) {
        self.is_placeholder = true;
    }

    /// Returns whether both have the same value and the same assigning authority.
    #[must_use]
    pub fn is_same(&self, other: &Self) -> bool {
        let is_one_register = self.register.is_some() && self.register == other.register;
        self.is_equal_in_value(other) && (is_one_register || self.has_authority_of(other))
    }

    /// Compares the values, ignoring separators in national numbers, since registers define their
    /// numbers without them.
    fn is_equal_in_value(&self, other: &Self) -> bool {
        let is_national = self.register.is_some() || other.register.is_some();
        self.value == other.value || is_national && self.has_value_of(other)
    }

    fn has_authority_of(&self, other: &Self) -> bool {
        let is_stated = self.is_authority_stated && other.is_authority_stated;
        // An authority implied by the sending facility applies to that facility's record numbers,
        // but not to other identifiers such as the SSN in PID-19.
        let is_same_class = self.kind.is_record_number() == other.kind.is_record_number();
        self.authority == other.authority && (is_stated || is_same_class)
    }

    /// Returns whether both could be the same identifier, given that one of them specifies no
    /// authority.
    fn may_be(&self, other: &Self) -> bool {
        let could_be = |bare: &Self, other: &Self| {
            !bare.is_authority_stated
                && (bare.kind == IdentifierKind::Local
                    || bare.kind.is_record_number() == other.kind.is_record_number())
        };
        self.is_equal_in_value(other) && (could_be(self, other) || could_be(other, self))
    }
}

/// Returns whether one authority assigned record numbers to both sides and they share none of those
/// numbers.
pub(super) fn record_numbers_differ(a: &[PatientIdentifier], b: &[PatientIdentifier]) -> bool {
    fn usable(all: &[PatientIdentifier]) -> impl Iterator<Item = &PatientIdentifier> {
        all.iter().filter(|one| one.kind.is_record_number() && !one.is_placeholder)
    }
    usable(a).any(|one| {
        let is_comparable = |other: &&PatientIdentifier| other.authority == one.authority;
        // A medical record number that differs is not outweighed by a less specific identifier from
        // the same authority that both sides share.
        let is_common = |own: &PatientIdentifier| {
            own.kind >= one.kind && usable(b).any(|other| own.is_same(other))
        };
        usable(b).any(|other| is_comparable(&other))
            && !usable(a).filter(is_comparable).any(is_common)
    })
}

/// An identifier that an input and a record share.
#[derive(Debug, Clone, Copy)]
pub(super) struct Link {
    /// The less specific of the identifier's kinds in the input and in the record.
    pub(super) kind: IdentifierKind,
    /// Whether it is the input's primary identifier.
    pub(super) is_primary: bool,
    /// Whether both sides have the same assigning authority.
    pub(super) is_exact: bool,
    /// Whether the input specifies an authority for the identifier.
    pub(super) has_own_authority: bool,
    /// Whether the input specifies an authority or its facility implies one.
    pub(super) has_authority: bool,
    /// Whether the input specifies an authority while the record's authority is unknown.
    is_foreign: bool,
    pub(super) is_placeholder: bool,
    /// Whether the identifier is a placeholder or is shared by different people.
    pub(super) is_shared: bool,
}

impl Link {
    /// Returns the shared identifier that links the input to the record most strongly. `reused`
    /// specifies, for each identifier of the input, whether different people have it.
    pub(super) fn strongest(
        input: &[PatientIdentifier],
        primary: usize,
        reused: &[bool],
        record: &[PatientIdentifier],
    ) -> Option<Self> {
        let pairs = input.iter().enumerate().flat_map(|one| record.iter().map(move |b| (one, b)));
        let links = pairs.filter_map(|((at, own), other)| {
            let is_exact = own.is_same(other);
            let link = Self {
                kind: own.kind.min(other.kind),
                is_primary: at == primary,
                is_exact,
                has_own_authority: own.is_authority_stated,
                has_authority: !own.authority.is_empty(),
                is_foreign: other.authority.is_empty() && own.is_authority_stated,
                is_placeholder: own.is_placeholder,
                is_shared: own.is_placeholder || reused[at],
            };
            // An identifier that is a placeholder or is shared by different people links to a
            // candidate only if the input has no better identifier.
            let is_usable = link.is_primary
                || !link.is_shared
                || (link.kind == IdentifierKind::MedicalRecord && !link.is_placeholder);
            ((is_exact || own.may_be(other)) && is_usable).then_some(link)
        });
        links.max_by_key(|link| (link.is_primary, link.rank()))
    }

    /// Returns a key that orders links by strength.
    pub(super) fn rank(&self) -> (bool, bool, bool) {
        let is_specific = self.kind.is_record_number() && !self.is_placeholder;
        (is_specific && self.is_exact, self.is_primary, is_specific)
    }

    /// Returns how well the demographics must agree for a match through this identifier.
    pub(super) const fn support_required(&self, is_record_described: bool) -> Support {
        if self.is_shared && !self.kind.is_record_number() || self.is_placeholder {
            return Support::Confirms;
        }
        match self.kind {
            _ if self.is_foreign && !self.is_exact && is_record_described => Support::Consistent,
            IdentifierKind::MedicalRecord => Support::Doubtful,
            IdentifierKind::Local if self.is_primary => Support::Doubtful,
            IdentifierKind::Secondary if !self.is_primary => Support::Consistent,
            IdentifierKind::Local | IdentifierKind::National | IdentifierKind::Secondary => {
                Support::Neutral
            }
        }
    }
}
