//! What `medulla measure` and `medulla registry` have in common: which definition is meant, the
//! question to the node, and its counts by ward, month, age, sex or area.

use chrono::NaiveDate;
use node_lake::measures::{self, Counts, Definition, Kind, Period};
use serde_json::{Value, json};

use super::measure::nameless;
use super::spreadsheet;
use super::words::plain;
use crate::client::remote::{Api, Remote};
use crate::environment;
use crate::failure::Failure;
use crate::nearest::nearest;
use crate::screen::Screen;

/// People behind each number of an area at least, whoever asks: maps are passed on.
const PEOPLE_AN_AREA_MIN: u64 = 5;

/// By what people and stays are told apart.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(super) enum By {
    /// The last ward until the stay or the period ended.
    Unit,
    /// The hospital of that ward.
    Facility,
    /// The month in which the stay ended; people are counted over the year up to each month.
    Month,
    /// Ten years of age each.
    Age,
    /// Administrative sex.
    Sex,
    /// Postal code of the address; numbers of fewer than five people are left out.
    Area,
}

/// What is counted, and how it is told.
#[derive(Debug, Clone, clap::Args)]
pub(crate) struct CountArguments {
    /// Year, quarter, month or two days: 2026, 2026-Q1, 2026-03, 2026-01-01..2026-06-30
    /// [default: this year]
    #[arg(long, value_name = "PERIOD")]
    period: Option<String>,
    /// Only members of this cohort, see `medulla cohort`
    #[arg(long, value_name = "NAME")]
    cohort: Option<String>,
    /// A file for spreadsheets on standard output
    #[arg(long)]
    csv: bool,
    #[command(flatten)]
    remote: Remote,
}

/// How counts are told apart.
#[derive(Debug, Clone, clap::Args)]
pub(crate) struct GroupArguments {
    /// Count each of these by itself, several separated by commas: age,sex
    #[arg(long, value_enum, value_name = "WHAT", value_delimiter = ',')]
    by: Vec<By>,
    /// Only so many characters of a postal code, for larger areas
    #[arg(long, value_name = "N", requires = "by")]
    #[arg(value_parser = clap::value_parser!(u8).range(1..))]
    area_characters: Option<u8>,
}

/// The day that it is, in UTC.
fn today() -> NaiveDate {
    let now = environment::real().clock.wall_unix_micros();
    chrono::DateTime::from_timestamp_micros(now).unwrap_or_default().date_naive()
}

/// The definition that a name or a file is.
pub(super) fn definition(kind: Kind, name: &str) -> Result<Definition, Failure> {
    let mut known = measures::built_in().iter().filter(|one| one.kind == kind);
    if let Some(found) = known.clone().find(|one| one.name == name) {
        return Ok(found.clone());
    }
    let path = std::path::Path::new(name);
    if path.extension().is_none_or(|extension| extension != "sql") {
        let names: Vec<&str> = known.by_ref().map(|one| one.name.as_str()).collect();
        let part = names.iter().copied().find(|known| !name.is_empty() && known.contains(name));
        let meant = part.or_else(|| nearest(name, names.iter().copied()));
        let meant = meant.map_or_else(
            || format!("there are {}", names.join(", ")),
            |near| format!("did you mean {near}?"),
        );
        return Err(Failure::usage(format!("{name} is unknown; {meant}")));
    }
    let text = std::fs::read_to_string(path);
    let text = text.map_err(|error| Failure::usage(format!("{name}: {}", error.kind())))?;
    let stem = path.file_stem().and_then(|stem| stem.to_str()).unwrap_or_default();
    Definition::read(kind, stem, &text).map_err(|error| Failure::usage(format!("{name}: {error}")))
}

/// A question about one definition.
pub(super) struct Asked {
    definition: Definition,
    pub(super) period: Period,
    cohort: Option<String>,
    pub(super) has_csv: bool,
    api: Api,
}

impl Asked {
    pub(super) fn new(
        definition: Definition,
        arguments: CountArguments,
        screen: &Screen,
    ) -> Result<Self, Failure> {
        let CountArguments { period, cohort, csv, remote } = arguments;
        if csv && screen.is_json {
            return Err(Failure::usage("--csv and --json exclude each other"));
        }
        let period = match period {
            Some(text) => Period::read(&text)
                .map_err(|error| Failure::usage(format!("--period {text}: {error}")))?,
            None => Period::year_of(today()),
        };
        let api = remote.api("HOPERAT")?;
        Ok(Self { definition, period, cohort, has_csv: csv, api })
    }

    /// The rows of the definition as the table `m`, for what follows. It stands first, so that the
    /// audit log has its name.
    pub(super) fn source(&self, period: Period) -> Result<String, Failure> {
        let is_built_in = measures::built_in().contains(&self.definition);
        let rows = match is_built_in {
            true => format!("{}('{period}')", self.definition.function()),
            false => {
                let sql = self.definition.sql(period);
                format!("({})", sql.map_err(|error| Failure::usage(error.to_string()))?)
            }
        };
        let cohort = self.cohort.as_ref().map(|name| {
            let name = name.replace('\'', "''");
            format!(
                " JOIN (SELECT DISTINCT patient_key FROM view_group_member WHERE code = '{name}' \
                 AND coalesce(is_inactive, false) = false) AS c ON c.patient_key = m.patient_key"
            )
        });
        Ok(format!("WITH m AS (SELECT m.* FROM {rows} AS m{})", cohort.unwrap_or_default()))
    }

    pub(super) async fn ask(&self, query: &str) -> Result<Value, Failure> {
        self.api.post("/api/v1/sql".to_owned(), &json!({ "query": query })).await
    }

    /// What is asked, in a line above the answer.
    pub(super) fn head(&self) -> String {
        let cohort = self.cohort.as_ref().map(|name| format!(", members of {name}"));
        format!("{}, {}{}", self.definition.title, self.period, cohort.unwrap_or_default())
    }

    /// The groups as the node counts them.
    async fn groups(&self, by: &GroupArguments) -> Result<(Counted, Told), Failure> {
        let (mut counts, mut told) = (Counted(Vec::new()), Told::default());
        let is_by_month = by.by.contains(&By::Month) && self.definition.counts == Counts::People;
        if !is_by_month {
            let groups = groups(by);
            let query = question(&self.source(self.period)?, &groups);
            let answer = self.ask(&query).await.map_err(nameless)?;
            counts.read(&answer, groups.len());
            told.take(&answer);
            return Ok((counts, told));
        }
        if by.by.len() > 1 {
            return Err(Failure::usage("people are counted by month and nothing else at a time"));
        }
        for (month, year) in self.period.years_by_month(today()) {
            let query = question(&self.source(year)?, &[]);
            let answer = self.ask(&query).await.map_err(nameless)?;
            let before = counts.0.len();
            counts.read(&answer, 0);
            counts.0.iter_mut().skip(before).for_each(|group| group.of = vec![json!(month)]);
            told.take(&answer);
        }
        Ok((counts, told))
    }

    /// Counts each group, and tells them.
    pub(super) async fn count(&self, by: GroupArguments, screen: &Screen) -> Result<(), Failure> {
        if by.area_characters.is_some() && !by.by.contains(&By::Area) {
            return Err(Failure::usage("--area-characters goes with --by area"));
        }
        let (mut counts, told) = self.groups(&by).await?;
        let has_areas = by.by.contains(&By::Area);
        let left_out = told.left_out + if has_areas { counts.leave_out_few() } else { 0 };
        let names: Vec<&str> = by.by.iter().map(|by| by.label()).collect();
        let (columns, rows) = counts.shown(&names, self.definition.kind);
        if self.has_csv {
            spreadsheet::write(&columns, &rows);
        } else if !screen.is_json {
            screen.say(self.head());
            spreadsheet::table(&columns, &rows).print(screen);
        }
        if left_out > 0 {
            screen.note(format!("{left_out} groups of too few people are not shown"));
        }
        told.tell(screen);
        let rows = spreadsheet::objects(&columns, &rows);
        let mut result = json!({
            "name": self.definition.name, "title": self.definition.title,
            "period": self.period.to_string(), "groups_left_out": left_out,
            "version": told.version,
        });
        if by.by == [By::Area] {
            let code = |row: &Value| plain(&row["area"]);
            let areas = rows.into_iter().map(|row| (code(&row), row)).collect();
            result["areas"] = Value::Object(areas);
        } else {
            result["rows"] = Value::Array(rows);
        }
        screen.result(&result);
        Ok(())
    }
}

/// What answers say beside their rows.
#[derive(Debug, Default)]
pub(super) struct Told {
    left_out: u64,
    is_cut: bool,
    is_behind: bool,
    warnings: std::collections::BTreeSet<String>,
    pub(super) version: Value,
}

impl Told {
    pub(super) fn take(&mut self, answer: &Value) {
        self.left_out += answer["groups_left_out"].as_u64().unwrap_or(0);
        self.is_cut |= answer["truncated"] == true;
        self.is_behind |= answer["is_fresh"] == false;
        self.warnings.extend(super::sql::incomplete_tables(answer));
        self.version = answer["version"].clone();
    }

    pub(super) fn tell(&self, screen: &Screen) {
        if self.is_cut {
            screen.note("there are more rows than are shown");
        }
        if self.is_behind {
            screen.note("the lake is behind: what came last may be missing");
        }
        self.warnings.iter().for_each(|warning| screen.note(warning));
    }
}

impl By {
    /// The name of its column.
    const fn label(self) -> &'static str {
        match self {
            Self::Unit => "unit",
            Self::Facility => "facility",
            Self::Month => "month",
            Self::Age => "age",
            Self::Sex => "sex",
            Self::Area => "area",
        }
    }
}

/// The expressions of SQL that tell groups apart.
fn groups(by: &GroupArguments) -> Vec<String> {
    let group = |wanted: &By| match wanted {
        By::Unit | By::Facility | By::Sex => format!("m.{}", wanted.label()),
        By::Month => "substr(CAST(m.counted_at AS VARCHAR), 1, 7)".to_owned(),
        By::Age => "m.age / 10 * 10".to_owned(),
        By::Area => match by.area_characters {
            Some(characters) => format!("substr(m.postal_code, 1, {characters})"),
            None => "m.postal_code".to_owned(),
        },
    };
    by.by.iter().map(group).collect()
}

/// Parts that make up the initial population, each with its condition. Only such are asked for, so
/// that no difference between two of them tells of few people.
const PARTS: [&str; 5] = [
    "NOT m.is_denominator",
    "m.is_excluded",
    "m.is_excepted",
    "m.is_numerator",
    "m.is_denominator AND NOT m.is_excluded AND NOT m.is_excepted AND NOT m.is_numerator",
];

fn question(source: &str, groups: &[String]) -> String {
    let counts = PARTS.map(|part| format!("count(*) FILTER (WHERE {part})"));
    let people = PARTS.map(|part| format!("count(DISTINCT m.patient_key) FILTER (WHERE {part})"));
    let columns: Vec<String> = groups.iter().cloned().chain(counts).chain(people).collect();
    let columns = columns.join(", ");
    let places: Vec<String> = (1..=groups.len()).map(|place| place.to_string()).collect();
    let places = places.join(", ");
    match groups {
        [] => format!("{source} SELECT {columns} FROM m"),
        _ => format!("{source} SELECT {columns} FROM m GROUP BY {places} ORDER BY {places}"),
    }
}

/// One group: what it is, and its parts.
struct Group {
    of: Vec<Value>,
    parts: [u64; 5],
    people: [u64; 5],
}

impl Group {
    fn has_few(&self) -> bool {
        let is_few = |people: &u64| (1..PEOPLE_AN_AREA_MIN).contains(people);
        self.people.iter().any(is_few) || self.people.iter().sum::<u64>() < PEOPLE_AN_AREA_MIN
    }
}

/// The groups of an answer.
struct Counted(Vec<Group>);

impl Counted {
    /// Adds the groups of an answer, whose first columns say what they are.
    fn read(&mut self, answer: &Value, names: usize) {
        let rows = answer["rows"].as_array().into_iter().flatten().filter_map(Value::as_array);
        self.0.extend(rows.map(|row| {
            let number = |at: usize| row.get(names + at).and_then(Value::as_u64).unwrap_or(0);
            Group {
                of: row.iter().take(names).cloned().collect(),
                parts: std::array::from_fn(number),
                people: std::array::from_fn(|at| number(PARTS.len() + at)),
            }
        }));
    }

    /// Leaves out groups of few people, and one more where a single one would follow from the sum
    /// of all. Gives how many.
    fn leave_out_few(&mut self) -> u64 {
        let before = self.0.len();
        self.0.retain(|group| !group.has_few());
        if before == self.0.len() + 1 {
            let size = |group: &Group| group.people.iter().sum::<u64>();
            let least = self.0.iter().map(size).min();
            let least = self.0.iter().position(|group| Some(size(group)) == least);
            if let Some(at) = least {
                self.0.remove(at);
            }
        }
        u64::try_from(before - self.0.len()).unwrap_or_default()
    }

    /// Columns and rows as people read them.
    fn shown<'n>(&self, names: &[&'n str], kind: Kind) -> (Vec<&'n str>, Vec<Vec<Value>>) {
        let mut columns: Vec<&'n str> = names.to_vec();
        columns.extend(match kind {
            Kind::Registry => &["people", "ill", "percent"][..],
            Kind::Measure => &[
                "initial_population",
                "denominator",
                "excluded",
                "excepted",
                "numerator",
                "percent",
            ],
        });
        let row = |one: &Group| {
            let [not_asked, excluded, excepted, numerator, others] = one.parts;
            let counted = numerator + others;
            let denominator = counted + excluded + excepted;
            let percent = percent(numerator, counted);
            let counts = match kind {
                Kind::Registry => vec![json!(counted), json!(numerator), percent],
                Kind::Measure => vec![
                    json!(denominator + not_asked),
                    json!(denominator),
                    json!(excluded),
                    json!(excepted),
                    json!(numerator),
                    percent,
                ],
            };
            one.of.iter().cloned().chain(counts).collect()
        };
        (columns, self.0.iter().map(row).collect())
    }
}

/// With one decimal, rounded half up; null of nobody.
fn percent(part: u64, all: u64) -> Value {
    if all == 0 {
        return Value::Null;
    }
    let tenths = (part * 2000 + all) / (all * 2);
    let text = format!("{}.{}", tenths / 10, tenths % 10);
    text.parse::<f64>().map_or(Value::Null, |number| json!(number))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn counted(groups: &[(&str, [u64; 5])]) -> Counted {
        let group = |(of, parts): &(&str, [u64; 5])| Group {
            of: vec![json!(of)],
            parts: *parts,
            people: *parts,
        };
        Counted(groups.iter().map(group).collect())
    }

    #[test]
    fn rates_are_of_those_who_are_counted() {
        let counted = counted(&[("A", [1, 2, 3, 10, 20]), ("B", [0, 4, 0, 0, 0])]);
        let (columns, rows) = counted.shown(&["unit"], Kind::Measure);
        assert_eq!(columns[..2], ["unit", "initial_population"]);
        assert_eq!(
            rows[0],
            [json!("A"), json!(36), json!(35), json!(2), json!(3), json!(10), json!(33.3)]
        );
        assert_eq!(rows[1][6], json!(null), "nobody is left to count");
        assert_eq!(
            [percent(1, 8), percent(1, 2000), percent(1, 1)],
            [json!(12.5), json!(0.1), json!(100.0)]
        );
    }

    #[test]
    fn areas_of_few_people_are_left_out_and_cannot_be_found_by_the_sum() {
        let big = [0, 0, 0, 50, 50];
        let mut one = counted(&[("1", big), ("2", [0, 0, 0, 4, 50]), ("3", [0, 0, 0, 20, 20])]);
        assert_eq!(one.leave_out_few(), 2);
        assert_eq!(one.0.iter().map(|group| plain(&group.of[0])).collect::<Vec<_>>(), ["1"]);
        let mut two = counted(&[("1", big), ("2", [0, 0, 0, 0, 4]), ("3", [0, 1, 0, 20, 20])]);
        assert_eq!((two.leave_out_few(), two.0.len()), (2, 1));
        let mut none = counted(&[("1", big), ("2", [0, 0, 0, 0, 5])]);
        assert_eq!(none.leave_out_few(), 0);
    }
}
