//! Errors in a view definition or in producing its rows. They give the location in the definition
//! and may quote the definition, but never include a value from a resource.

use schema_fhir_r4::fhirpath::PathError;
use thiserror::Error;

/// An error in parsing a definition or in producing the rows of a resource.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{}{fault}", if .place.is_empty() { String::new() } else { format!("{}: ", .place) })]
pub struct ViewError {
    /// The location in the definition, such as `select[0].column[2].path`. Empty means the entire
    /// definition.
    pub place: Box<str>,
    /// The fault at that location.
    pub fault: ViewFault,
}

/// The kind of fault.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum ViewFault {
    /// A member is missing or has the wrong format.
    #[error("{0} is needed here")]
    Expected(&'static str),
    /// The member is not allowed here.
    #[error("there is no such member here")]
    UnknownMember,
    /// An unsupported modifier extension changes the meaning of the definition.
    #[error("modifier extensions are not supported")]
    Modified,
    /// The definition is for another version of FHIR.
    #[error("the definition is not for FHIR R4")]
    OtherVersion,
    /// There is no such type.
    #[error("FHIR R4 has no type of this name")]
    UnknownType,
    /// The name is not valid for a column or constant.
    #[error("a name must start with a letter and contain only letters, digits and underscores")]
    BadName,
    /// The name is already in use. Case is ignored.
    #[error("the name `{0}` is taken")]
    NameTaken(Box<str>),
    /// The path could not be read or evaluated.
    #[error(transparent)]
    Path(#[from] PathError),
    /// The path uses a constant that the definition does not declare.
    #[error("there is no constant `{0}`")]
    UnknownConstant(Box<str>),
    /// More than one of `forEach`, `forEachOrNull` and `repeat`.
    #[error("a select can have only one of forEach, forEachOrNull and repeat")]
    SeveralLoops,
    /// The selects of `unionAll` give different columns.
    #[error("this select's columns differ from the first in its unionAll")]
    UnionDiffers,
    /// The values are complex, and the definition does not declare their type.
    #[error("the values are complex, so their type must be declared")]
    TypeMissing,
    /// The values are not of the declared type.
    #[error("the values are not of the declared type")]
    TypeDiffers,
    /// Several values for one cell.
    #[error("there are several values, but the column is not a collection")]
    SeveralValues,
    /// A condition of `where` is neither true nor false.
    #[error("a condition must be true or false")]
    NoCondition,
    /// Selects are nested too deeply.
    #[error("selects are nested more than {0} deep")]
    TooDeep(usize),
    /// There are too many columns.
    #[error("there are more than {0} columns")]
    TooManyColumns(usize),
    /// A resource produces too many rows.
    #[error("one resource gives more than {0} rows")]
    TooManyRows(usize),
    /// The rows of one resource are too large.
    #[error("the rows of one resource have more than {0} bytes")]
    TooLarge(usize),
}

impl ViewFault {
    /// Attaches a location in the definition to the fault.
    pub(super) fn at(self, place: &str) -> ViewError {
        ViewError { place: place.into(), fault: self }
    }
}
