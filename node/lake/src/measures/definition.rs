//! Parses a definition file: a header, and the criteria of each population.

use std::collections::BTreeMap;

use serde::Serialize;

use super::limits::{DEFINITION_BYTES_MAX, NAME_CHARACTERS_MAX};

/// The kind of definition.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Kind {
    /// A clinical quality measure.
    Measure,
    /// A disease registry.
    Registry,
}

/// The unit that is counted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Counts {
    /// Each person is counted once.
    People,
    /// Each hospital encounter is counted.
    Stays,
}

/// Whether a high or a low rate is better.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Goal {
    /// A high rate is better.
    High,
    /// A low rate is better: the numerator counts undesirable outcomes.
    Low,
}

/// A population of a definition.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Population {
    /// The initial population: all subjects that the definition covers.
    Initial,
    /// The eligible part of the initial population. Defaults to all of it.
    Denominator,
    /// Denominator exclusions: subjects removed from the denominator.
    Excluded,
    /// Denominator exceptions: subjects removed unless they are in the numerator.
    Excepted,
    /// The subjects that meet the criterion.
    Numerator,
}

impl Population {
    /// Each population with the keyword that introduces it in a file.
    const ALL: [(&str, Self); 5] = [
        ("initial population", Self::Initial),
        ("denominator", Self::Denominator),
        ("excluded", Self::Excluded),
        ("excepted", Self::Excepted),
        ("numerator", Self::Numerator),
    ];

    /// Returns the name used in files and in output.
    #[must_use]
    pub fn label(self) -> &'static str {
        Self::ALL.iter().find(|(_, one)| *one == self).map_or("", |(label, _)| *label)
    }
}

/// The criteria of one population.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Section {
    /// The criteria as human-readable text.
    pub words: String,
    /// The criteria as a `SELECT` of `patient_key`, plus `encounter_id` if encounters are counted.
    pub sql: String,
}

/// A measure or a registry.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Definition {
    /// Whether it is a measure or a registry.
    pub kind: Kind,
    /// The name that identifies the definition.
    pub name: String,
    /// The human-readable title.
    pub title: String,
    /// The source specification and its version.
    pub source: String,
    /// The version of this definition.
    pub version: String,
    /// The unit that is counted.
    pub counts: Counts,
    /// Whether a high or a low rate is better.
    pub goal: Goal,
    /// Omissions and simplifications relative to the source specification.
    pub simplified: Vec<String>,
    /// The criteria of each population.
    pub populations: BTreeMap<Population, Section>,
}

/// An error in a definition file.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum DefinitionError {
    /// The file exceeds the size limit.
    #[error("a definition is at most {DEFINITION_BYTES_MAX} bytes long")]
    TooLong,
    /// The name is invalid.
    #[error(
        "invalid name {0:?}: the file name may contain only lowercase letters, digits and hyphens"
    )]
    Name(String),
    /// A line is invalid.
    #[error("line {line}: {reason}")]
    Line {
        /// The line number, starting at 1.
        line: usize,
        /// A description of the error.
        reason: String,
    },
    /// A required header line or population is missing.
    #[error("{0} is missing: write a line `-- {0}: ...`")]
    Missing(&'static str),
    /// A placeholder in braces is neither a time nor a code set.
    #[error("{{{0}}} is neither a set of codes nor a time such as {{start}} or {{end - 1 year}}")]
    Braces(String),
}

/// The header field that an indented comment line continues.
enum OpenField {
    Nothing,
    Simplified,
    Source,
    Population(Population),
}

/// A line-by-line parser of definition files.
struct Reader {
    definition: Definition,
    open: OpenField,
}

impl Reader {
    /// Parses a line of the form `-- key: value`.
    fn key(&mut self, key: &str, value: &str) -> Result<(), String> {
        let definition = &mut self.definition;
        let value = value.to_owned();
        self.open = OpenField::Nothing;
        if let Some((_, population)) = Population::ALL.iter().find(|(name, _)| *name == key) {
            let section = Section { words: value, sql: String::new() };
            if definition.populations.insert(*population, section).is_some() {
                return Err(format!("{key} is defined twice"));
            }
            self.open = OpenField::Population(*population);
            return Ok(());
        }
        match key {
            "title" => definition.title = value,
            "version" => definition.version = value,
            "source" => {
                definition.source = value;
                self.open = OpenField::Source;
            }
            "simplified" => {
                definition.simplified.push(value);
                self.open = OpenField::Simplified;
            }
            "counts" => {
                definition.counts = match value.as_str() {
                    "people" => Counts::People,
                    "stays" => Counts::Stays,
                    _ => return Err("counts must be people or stays".to_owned()),
                }
            }
            "good" => {
                definition.goal = match value.as_str() {
                    "high" => Goal::High,
                    "low" => Goal::Low,
                    _ => return Err("good must be high or low".to_owned()),
                }
            }
            _ => {
                let known = "title, source, version, counts, good, simplified, initial population, \
                             denominator, excluded, excepted and numerator";
                return Err(format!("{key:?} is unknown; the valid keys are {known}"));
            }
        }
        Ok(())
    }

    /// Appends an indented comment line to the previous field.
    fn append_continuation(&mut self, text: &str) {
        let definition = &mut self.definition;
        let before = match self.open {
            OpenField::Nothing => None,
            OpenField::Simplified => definition.simplified.last_mut(),
            OpenField::Source => Some(&mut definition.source),
            OpenField::Population(of) => {
                definition.populations.get_mut(&of).map(|one| &mut one.words)
            }
        };
        if let Some(before) = before {
            before.push(' ');
            before.push_str(text);
        }
    }

    fn line(&mut self, line: &str) -> Result<(), String> {
        if let Some(comment) = line.strip_prefix("--") {
            if let Some(text) = comment.strip_prefix("   ") {
                self.append_continuation(text.trim());
                return Ok(());
            }
            let (key, value) = comment.split_once(':').unwrap_or((comment, ""));
            return self.key(key.trim(), value.trim());
        }
        if line.trim().is_empty() {
            return Ok(());
        }
        let OpenField::Population(of) = self.open else {
            return Err(
                "a SELECT must follow a population line, such as `-- numerator: ...`".into()
            );
        };
        if let Some(section) = self.definition.populations.get_mut(&of) {
            section.sql.push_str(line);
            section.sql.push('\n');
        }
        Ok(())
    }
}

impl Definition {
    /// Parses a definition file.
    ///
    /// # Errors
    /// Returns [`DefinitionError`] if the file is invalid, with the line number where applicable.
    pub fn read(kind: Kind, name: &str, text: &str) -> Result<Self, DefinitionError> {
        let is_name = |sign: u8| sign.is_ascii_lowercase() || sign.is_ascii_digit() || sign == b'-';
        if name.is_empty() || name.len() > NAME_CHARACTERS_MAX || !name.bytes().all(is_name) {
            return Err(DefinitionError::Name(name.to_owned()));
        }
        if text.len() > DEFINITION_BYTES_MAX {
            return Err(DefinitionError::TooLong);
        }
        let definition = Self {
            kind,
            name: name.to_owned(),
            title: String::new(),
            source: String::new(),
            version: String::new(),
            counts: Counts::People,
            goal: Goal::High,
            simplified: Vec::new(),
            populations: BTreeMap::new(),
        };
        let mut reader = Reader { definition, open: OpenField::Nothing };
        for (line, number) in text.trim_start_matches('\u{feff}').lines().zip(1..) {
            let read = reader.line(line);
            read.map_err(|reason| DefinitionError::Line { line: number, reason })?;
        }
        let definition = reader.definition;
        for of in [Population::Initial, Population::Numerator] {
            let has = definition.populations.get(&of).is_some_and(|one| !one.sql.is_empty());
            if !has {
                return Err(DefinitionError::Missing(of.label()));
            }
        }
        if definition.title.is_empty() {
            return Err(DefinitionError::Missing("title"));
        }
        Ok(definition)
    }

    /// Returns the name of the table function by which queries refer to the definition.
    #[must_use]
    pub fn function(&self) -> String {
        let kind = match self.kind {
            Kind::Measure => "measure",
            Kind::Registry => "registry",
        };
        format!("{kind}_{}", self.name.replace('-', "_"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "-- title: T\n-- source: A\n--   and B\n-- counts: stays\n-- good: low\n\
                        -- simplified: this\n\n-- initial population: all\nSELECT 1\n\n\
                        -- numerator: those\n--   who are\nSELECT 2\nFROM x\n";

    fn read(text: &str) -> Result<Definition, DefinitionError> {
        Definition::read(Kind::Measure, "a-b", text)
    }

    #[test]
    fn definition_is_parsed() {
        let definition = read(TEXT).unwrap();
        assert_eq!(definition.function(), "measure_a_b");
        assert_eq!((definition.counts, definition.goal), (Counts::Stays, Goal::Low));
        assert_eq!(definition.source, "A and B");
        assert_eq!(definition.simplified, ["this"]);
        let numerator = &definition.populations[&Population::Numerator];
        let expected = ("those who are", "SELECT 2\nFROM x\n");
        assert_eq!((numerator.words.as_str(), numerator.sql.as_str()), expected);
    }

    #[test]
    fn errors_are_reported_with_their_line() {
        for (text, expected) in [
            (TEXT.replace("-- title: T\n", ""), "title is missing: write a line `-- title: ...`"),
            (TEXT.replace("SELECT 1", ""), "initial population is missing"),
            (TEXT.replace("-- good: low", "-- good: bad"), "line 5: good must be high or low"),
            (TEXT.replace("-- good: low", "-- goal: low"), "line 5: \"goal\" is unknown"),
            (TEXT.replace("-- good: low", "SELECT 3"), "line 5: a SELECT must follow"),
            (format!("{TEXT}-- numerator: x\n"), "line 15: numerator is defined twice"),
            (" ".repeat(DEFINITION_BYTES_MAX + 1), "a definition is at most"),
        ] {
            let error = read(&text).unwrap_err().to_string();
            assert!(error.starts_with(expected), "{error}");
        }
        for name in ["", "A", "a b", "a;b"] {
            let read = Definition::read(Kind::Measure, name, TEXT);
            assert_eq!(read, Err(DefinitionError::Name(name.to_owned())));
        }
    }
}
