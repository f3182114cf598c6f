//! The official tables and their fields, from `omop/fields.tsv`.

use std::sync::LazyLock;

static TABLES: LazyLock<Vec<Table>> = LazyLock::new(|| read(include_str!("../../omop/fields.tsv")));

/// A table of the OMOP common data model.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Table {
    /// The name, in lower case.
    pub name: &'static str,
    /// Its fields in the official order.
    pub fields: Vec<Field>,
}

/// A field of a table.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Field {
    /// The name, in lower case.
    pub name: &'static str,
    /// The data type.
    pub kind: Kind,
    /// Whether it is never null.
    pub is_required: bool,
    /// Whether it is the primary key.
    pub is_key: bool,
    /// The referenced table, if the field is a foreign key.
    pub refers_to: Option<&'static str>,
}

/// The data type of a field.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// An integer.
    Integer,
    /// A decimal number.
    Float,
    /// Text, with an optional maximum length in characters.
    Text(Option<usize>),
    /// `2026-12-24`.
    Date,
    /// `2026-12-24 18:00:00`, without a zone.
    DateTime,
}

impl Table {
    pub(super) fn position(&self, field: &str) -> Option<usize> {
        self.fields.iter().position(|known| known.name == field)
    }
}

/// The tables of OMOP CDM 5.4, in the official order.
#[must_use]
pub fn tables() -> &'static [Table] {
    &TABLES
}

pub(super) fn table(name: &str) -> Option<&'static Table> {
    tables().iter().find(|table| table.name == name)
}

fn read(text: &'static str) -> Vec<Table> {
    let mut tables: Vec<Table> = Vec::new();
    for line in text.lines().filter(|line| !line.starts_with('#')) {
        let mut cells = line.split('\t');
        let mut next = || cells.next().unwrap_or_default();
        let name = next();
        let field = Field {
            name: next(),
            kind: kind(next()),
            is_required: !next().is_empty(),
            is_key: !next().is_empty(),
            refers_to: Some(next()).filter(|table| !table.is_empty()),
        };
        match tables.last_mut().filter(|table| table.name == name) {
            Some(table) => table.fields.push(field),
            None => tables.push(Table { name, fields: vec![field] }),
        }
    }
    tables
}

fn kind(text: &str) -> Kind {
    match text {
        "integer" => Kind::Integer,
        "float" => Kind::Float,
        "date" => Kind::Date,
        "datetime" => Kind::DateTime,
        text => {
            let length = text.strip_prefix("varchar(").and_then(|rest| rest.strip_suffix(')'));
            Kind::Text(length.and_then(|length| length.parse().ok()))
        }
    }
}
