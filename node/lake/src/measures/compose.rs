//! Composes one SQL query from the populations of a definition.

use super::codes::{code_sets, sql_literal};
use super::definition::{Counts, Definition, DefinitionError, Goal, Kind, Population};
use super::period::{Period, shift_date};

/// Common table expressions that definitions can use in addition to the lake's tables.
const COMMON: &str = include_str!("../../measures/common.txt");

/// SQL for the last location of each person before the end of the period.
const LOCATION_OF_PERSON: &str = "place AS (
  SELECT patient_key, last_value(facility ORDER BY start_at) AS facility,
    last_value(unit ORDER BY start_at) AS unit
  FROM {all stay: facility, unit, start_at} AS s WHERE start_at < {end} GROUP BY patient_key)";
/// SQL for the location in which each encounter ended.
const LOCATION_OF_ENCOUNTER: &str = "place AS (
  SELECT d.patient_key, d.encounter_id, last_value(s.facility ORDER BY s.start_at) AS facility,
    last_value(s.unit ORDER BY s.start_at) AS unit
  FROM discharge d JOIN {all stay: facility, unit, start_at} AS s
    ON s.patient_key = d.patient_key AND s.start_at < d.ended_at
  GROUP BY d.patient_key, d.encounter_id)";

/// The populations other than the initial one, with their table names in the query.
const OTHERS: [(Population, &str); 4] = [
    (Population::Denominator, "asked"),
    (Population::Excluded, "excluded"),
    (Population::Excepted, "excepted"),
    (Population::Numerator, "met"),
];

impl Definition {
    /// Returns the SQL query for a period. Its result has one row per person or encounter of the
    /// initial population, with the columns `patient_key`, `encounter_id` (for encounters),
    /// `counted_at` (the end of the encounter or period), `age`, `sex`, `postal_code`, the last
    /// `facility` and `unit` up to that time, `is_denominator`, `is_excluded`, `is_excepted`,
    /// `is_numerator` and `is_gap`.
    ///
    /// # Errors
    /// Returns [`DefinitionError::Braces`] if a placeholder is invalid.
    pub fn sql(&self, period: Period) -> Result<String, DefinitionError> {
        let (keys, at) = match self.counts {
            Counts::People => ("patient_key", "{end - 1 day}"),
            Counts::Stays => ("patient_key, encounter_id", "initial.counted_at"),
        };
        let mut tables = Vec::new();
        let mut joins = String::new();
        for (of, name) in [(Population::Initial, "initial")].iter().chain(&OTHERS) {
            let Some(section) = self.populations.get(of) else { continue };
            let has_time = *of == Population::Initial && self.counts == Counts::Stays;
            let columns = if has_time { format!("{keys}, counted_at") } else { keys.to_owned() };
            let members = section.sql.trim();
            let distinct = format!("SELECT DISTINCT {columns} FROM (\n{members}\n) AS one");
            tables.push(format!("{name} AS ({distinct})"));
            if *of != Population::Initial {
                joins.push_str(&format!("\nLEFT JOIN {name} ON {}", self.join_condition(name)));
            }
        }
        tables.push(match self.counts {
            Counts::People => LOCATION_OF_PERSON.to_owned(),
            Counts::Stays => LOCATION_OF_ENCOUNTER.to_owned(),
        });
        let own: Vec<String> = keys.split(", ").map(|key| format!("initial.{key}")).collect();
        let own = own.join(", ");
        let tables = with_common(&tables.join(",\n"));
        let text = format!(
            "WITH {tables}\nSELECT {own}, {at} AS counted_at, people.age, people.sex, \
             people.postal_code, place.facility, place.unit,\n  {}\nFROM initial \
             JOIN people ON people.patient_key = initial.patient_key{joins}\n\
             LEFT JOIN place ON {}",
            self.flags(),
            self.join_condition("place"),
        );
        expand_placeholders(&text, period)
    }

    /// Returns the condition that joins the table `name` to the initial population.
    fn join_condition(&self, name: &str) -> String {
        let person = format!("{name}.patient_key = initial.patient_key");
        match self.counts {
            Counts::People => person,
            Counts::Stays => format!("{person} AND {name}.encounter_id = initial.encounter_id"),
        }
    }

    /// Returns the flag columns that show which populations a row belongs to. An excluded row is
    /// neither an exception nor in the numerator, and exceptions apply only if the numerator is not
    /// met.
    fn flags(&self) -> String {
        let is_in = |of: Population, unless: &'static str| {
            let name = OTHERS.iter().find(|(one, _)| *one == of).map_or("", |(_, name)| *name);
            match self.populations.contains_key(&of) {
                true => format!("{name}.patient_key IS NOT NULL"),
                false => unless.to_owned(),
            }
        };
        let denominator = is_in(Population::Denominator, "true");
        let excluded = is_in(Population::Excluded, "false");
        let excepted = is_in(Population::Excepted, "false");
        let met = is_in(Population::Numerator, "false");
        let counted = format!("{denominator} AND NOT ({excluded})");
        let gap = match (self.kind, self.goal) {
            (Kind::Registry, _) => "false".to_owned(),
            (Kind::Measure, Goal::High) => {
                format!("{counted} AND NOT ({met}) AND NOT ({excepted})")
            }
            (Kind::Measure, Goal::Low) => format!("{counted} AND {met}"),
        };
        format!(
            "{denominator} AS is_denominator,\n  {denominator} AND {excluded} AS is_excluded,\n  \
             {counted} AND NOT ({met}) AND {excepted} AS is_excepted,\n  \
             {counted} AND {met} AS is_numerator,\n  {gap} AS is_gap"
        )
    }

    /// Returns the sorted names of the code sets that the definition uses.
    #[must_use]
    pub fn code_set_names(&self) -> Vec<&'static str> {
        let texts = self.populations.values().map(|section| section.sql.as_str());
        let texts: Vec<&str> = texts.collect();
        let is_named = |name: &&String| {
            let (plain, of_table) = (format!("{{{name}}}"), format!(".{name}}}"));
            texts.iter().any(|text| text.contains(&plain) || text.contains(&of_table))
        };
        code_sets().keys().filter(is_named).map(String::as_str).collect()
    }
}

/// Prepends the tables of [`COMMON`] that `own` needs, directly or transitively.
fn with_common(own: &str) -> String {
    let lines = COMMON.lines().filter(|line| !line.starts_with("--") && !line.is_empty());
    let mut common: Vec<(&str, String)> = Vec::new();
    for line in lines {
        match line.split_once(" AS (").filter(|(name, _)| is_sql_identifier(name)) {
            Some((name, _)) => common.push((name, line.to_owned())),
            None => {
                if let Some((_, text)) = common.last_mut() {
                    text.push('\n');
                    text.push_str(line);
                }
            }
        }
    }
    let mut whole = own.to_owned();
    for (name, text) in common.iter().rev() {
        let mut words = whole.split(|sign: char| !sign.is_ascii_alphanumeric() && sign != '_');
        // Always include `merged`, because the `{all ...}` placeholders expanded later refer to it.
        if *name == "merged" || *name == "people" || words.any(|word| word == *name) {
            whole = format!("{}\n{whole}", text.trim_end_matches(',').to_owned() + ",");
        }
    }
    whole
}

/// Expands the placeholders in braces and removes comments.
fn expand_placeholders(text: &str, period: Period) -> Result<String, DefinitionError> {
    let lines = text.lines().filter(|line| !line.trim_start().starts_with("--"));
    let text = lines.collect::<Vec<_>>().join("\n");
    let (mut whole, mut rest) = (String::with_capacity(text.len() * 2), text.as_str());
    while let Some((before, after)) = rest.split_once('{') {
        let Some((inner, behind)) = after.split_once('}') else {
            return Err(DefinitionError::Braces(after.lines().next().unwrap_or_default().into()));
        };
        whole.push_str(before);
        let meant = expand_placeholder(inner.trim(), period);
        whole.push_str(&meant.ok_or_else(|| DefinitionError::Braces(inner.to_owned()))?);
        rest = behind;
    }
    whole.push_str(rest);
    Ok(whole)
}

/// Returns the SQL for one placeholder, or `None` if it is invalid.
fn expand_placeholder(inner: &str, period: Period) -> Option<String> {
    let number = |day: chrono::NaiveDate| day.format("%Y%m%d").to_string();
    match inner {
        "first_day_number" => return Some(number(period.first())),
        "last_day_number" => return Some(number(period.last())),
        _ => {}
    }
    if let Some((table, columns)) = inner.strip_prefix("all ").and_then(|all| all.split_once(':')) {
        return table_with_merged_rows(table, columns);
    }
    let bounds = [("start", period.first()), ("end", period.end())];
    for (name, day) in bounds {
        let by = inner.strip_prefix(name).filter(|by| by.is_empty() || by.starts_with(' '));
        if let Some(by) = by {
            let day = shift_date(day, by)?;
            return Some(format!("TIMESTAMP {}", sql_literal(&format!("{day}T00:00:00Z"))));
        }
    }
    let (table, name) = match inner.split_once('.') {
        Some((table, name)) => (Some(table), name),
        None => (None, inner),
    };
    let is_table = table.is_none_or(is_sql_identifier);
    code_sets().get(name).filter(|_| is_table).map(|set| set.condition(table))
}

/// Returns a subquery in which the rows of merged records appear twice: under their own key, and
/// under the surviving record's key. The rows under their own key never match in a join, because
/// `people` excludes merged records.
fn table_with_merged_rows(table: &str, columns: &str) -> Option<String> {
    let columns: Vec<&str> = columns.split(',').map(str::trim).collect();
    if !columns.iter().chain([&table]).all(|name| is_sql_identifier(name)) {
        return None;
    }
    let own = columns.join(", ");
    let of_table: Vec<String> = columns.iter().map(|name| format!("one.{name}")).collect();
    Some(format!(
        "(SELECT patient_key, {own} FROM {table} UNION ALL SELECT merged.patient_key, {} \
         FROM merged JOIN {table} AS one ON one.patient_key = merged.record_key)",
        of_table.join(", ")
    ))
}

fn is_sql_identifier(name: &str) -> bool {
    !name.is_empty() && name.chars().all(|sign| sign.is_ascii_alphanumeric() || sign == '_')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn placeholders_are_expanded() {
        let period = Period::read("2026").unwrap();
        for (text, expected) in [
            ("at < {end}", "at < TIMESTAMP '2027-01-01T00:00:00Z'"),
            ("{start - 30 days}", "TIMESTAMP '2025-12-02T00:00:00Z'"),
            ("{last_day_number}", "20261231"),
            ("a\n-- {no} comment\nb", "a\nb"),
            (
                "{all stay: unit,\n start_at}",
                "(SELECT patient_key, unit, start_at FROM stay UNION ALL \
                 SELECT merged.patient_key, one.unit, one.start_at \
                 FROM merged JOIN stay AS one ON one.patient_key = merged.record_key)",
            ),
        ] {
            assert_eq!(expand_placeholders(text, period).unwrap(), expected);
        }
        let found = expand_placeholders("{d.hba1c}", period).unwrap();
        assert!(found.starts_with("((d.system IN ('http://loinc.org')"), "{found}");
        for text in
            ["{nothing}", "{all stay: a;b}", "{start 1 day}", "{open", "{d;x.hba1c}", "{starting}"]
        {
            assert!(
                matches!(expand_placeholders(text, period), Err(DefinitionError::Braces(_))),
                "{text}"
            );
        }
    }
}
