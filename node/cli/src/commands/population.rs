//! Code shared by `medulla measure` and `medulla registry`: resolving the definition, querying the
//! node, and grouping counts by ward, month, age, sex or area.

use chrono::NaiveDate;
use node_lake::measures::{self, Counts, Definition, Kind, Period};
use serde_json::{Value, json};

use super::formatting::plain;
use super::measure::explain_hidden_identities;
use super::spreadsheet;
use crate::client::remote::{Api, Remote};
use crate::environment;
use crate::failure::Failure;
use crate::nearest::nearest;
use crate::screen::Screen;

/// Minimum number of people in each count for an area. It applies to every caller, because counts
/// by area are used for maps, which tend to be shared.
const PEOPLE_PER_AREA_MIN: u64 = 5;

/// A dimension by which people or encounters are grouped.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(super) enum GroupDimension {
    /// The last ward before the end of the encounter or period.
    Unit,
    /// The hospital of that ward.
    Facility,
    /// The month in which the encounter ended; people are counted over the year ending with each
    /// month.
    Month,
    /// Ten-year age bands.
    Age,
    /// Administrative sex.
    Sex,
    /// Postal code of the address; counts of fewer than five people are suppressed.
    Area,
}

/// Options for the period, the cohort and the output format.
#[derive(Debug, Clone, clap::Args)]
pub(crate) struct CountArguments {
    /// Year, quarter, month or date range: 2026, 2026-Q1, 2026-03, 2026-01-01..2026-06-30 [default:
    /// this year]
    #[arg(long, value_name = "PERIOD")]
    period: Option<String>,
    /// Only members of this cohort, see `medulla cohort`
    #[arg(long, value_name = "NAME")]
    cohort: Option<String>,
    /// Write CSV to standard output
    #[arg(long)]
    csv: bool,
    #[command(flatten)]
    remote: Remote,
}

/// Options for grouping counts.
#[derive(Debug, Clone, clap::Args)]
pub(crate) struct GroupArguments {
    /// Group by these dimensions, separated by commas: age,sex
    #[arg(long, value_enum, value_name = "WHAT", value_delimiter = ',')]
    by: Vec<GroupDimension>,
    /// Use only the first N characters of a postal code, for larger areas
    #[arg(long, value_name = "N", requires = "by")]
    #[arg(value_parser = clap::value_parser!(u8).range(1..))]
    area_characters: Option<u8>,
}

/// Returns the current date in UTC.
fn today() -> NaiveDate {
    let now = environment::real().clock.wall_unix_micros();
    chrono::DateTime::from_timestamp_micros(now).unwrap_or_default().date_naive()
}

/// Resolves a built-in name or a file path to a definition.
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
            || format!("the known names are {}", names.join(", ")),
            |near| format!("did you mean {near}?"),
        );
        return Err(Failure::usage(format!("{name} is unknown; {meant}")));
    }
    let text = std::fs::read_to_string(path);
    let text = text.map_err(|error| Failure::usage(format!("{name}: {}", error.kind())))?;
    let stem = path.file_stem().and_then(|stem| stem.to_str()).unwrap_or_default();
    Definition::read(kind, stem, &text).map_err(|error| Failure::usage(format!("{name}: {error}")))
}

/// A query for one definition.
pub(super) struct PopulationQuery {
    definition: Definition,
    pub(super) period: Period,
    cohort: Option<String>,
    pub(super) has_csv: bool,
    api: Api,
}

impl PopulationQuery {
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

    /// Returns a `WITH` clause that defines the rows of the measure or registry as table `m`. It
    /// comes first in the query, so that the name of the measure or registry appears in the audit
    /// log.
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

    /// Returns the heading line that describes the query.
    pub(super) fn head(&self) -> String {
        let cohort = self.cohort.as_ref().map(|name| format!(", members of {name}"));
        format!("{}, {}{}", self.definition.title, self.period, cohort.unwrap_or_default())
    }

    /// Queries the node for the counts of each group.
    async fn groups(&self, by: &GroupArguments) -> Result<(GroupCounts, ResultNotices), Failure> {
        let (mut counts, mut notices) = (GroupCounts(Vec::new()), ResultNotices::default());
        let is_by_month =
            by.by.contains(&GroupDimension::Month) && self.definition.counts == Counts::People;
        if !is_by_month {
            let groups = groups(by);
            let query = build_count_query(&self.source(self.period)?, &groups);
            let answer = self.ask(&query).await.map_err(explain_hidden_identities)?;
            counts.read(&answer, groups.len());
            notices.collect_from(&answer);
            return Ok((counts, notices));
        }
        if by.by.len() > 1 {
            return Err(Failure::usage(
                "when people are counted, --by month cannot be combined with other dimensions",
            ));
        }
        for (month, year) in self.period.years_by_month(today()) {
            let query = build_count_query(&self.source(year)?, &[]);
            let answer = self.ask(&query).await.map_err(explain_hidden_identities)?;
            let before = counts.0.len();
            counts.read(&answer, 0);
            counts.0.iter_mut().skip(before).for_each(|group| group.of = vec![json!(month)]);
            notices.collect_from(&answer);
        }
        Ok((counts, notices))
    }

    /// Counts each group and prints the result.
    pub(super) async fn count(&self, by: GroupArguments, screen: &Screen) -> Result<(), Failure> {
        if by.area_characters.is_some() && !by.by.contains(&GroupDimension::Area) {
            return Err(Failure::usage("--area-characters requires --by area"));
        }
        let (mut counts, notices) = self.groups(&by).await?;
        let has_areas = by.by.contains(&GroupDimension::Area);
        let left_out =
            notices.left_out + if has_areas { counts.suppress_small_groups() } else { 0 };
        let names: Vec<&str> = by.by.iter().map(|by| by.label()).collect();
        let (columns, rows) = counts.to_table(&names, self.definition.kind);
        if self.has_csv {
            spreadsheet::write(&columns, &rows);
        } else if !screen.is_json {
            screen.say(self.head());
            spreadsheet::table(&columns, &rows).print(screen);
        }
        if left_out > 0 {
            screen.note(format!("{left_out} groups of too few people are not shown"));
        }
        notices.print_notices(screen);
        let rows = spreadsheet::objects(&columns, &rows);
        let mut result = json!({
            "name": self.definition.name, "title": self.definition.title,
            "period": self.period.to_string(), "groups_left_out": left_out,
            "version": notices.version,
        });
        if by.by == [GroupDimension::Area] {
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

/// The metadata and warnings of query results.
#[derive(Debug, Default)]
pub(super) struct ResultNotices {
    left_out: u64,
    is_cut: bool,
    is_behind: bool,
    warnings: std::collections::BTreeSet<String>,
    pub(super) version: Value,
}

impl ResultNotices {
    pub(super) fn collect_from(&mut self, answer: &Value) {
        self.left_out += answer["groups_left_out"].as_u64().unwrap_or(0);
        self.is_cut |= answer["truncated"] == true;
        self.is_behind |= answer["is_fresh"] == false;
        self.warnings.extend(super::sql::incomplete_tables(answer));
        self.version = answer["version"].clone();
    }

    pub(super) fn print_notices(&self, screen: &Screen) {
        if self.is_cut {
            screen.note("there are more rows than are shown");
        }
        if self.is_behind {
            screen.note("the lake is behind: the most recent data may be missing");
        }
        self.warnings.iter().for_each(|warning| screen.note(warning));
    }
}

impl GroupDimension {
    /// Returns the name of the dimension's column.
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

/// Returns the SQL expressions to group by.
fn groups(by: &GroupArguments) -> Vec<String> {
    let group = |wanted: &GroupDimension| match wanted {
        GroupDimension::Unit | GroupDimension::Facility | GroupDimension::Sex => {
            format!("m.{}", wanted.label())
        }
        GroupDimension::Month => "substr(CAST(m.counted_at AS VARCHAR), 1, 7)".to_owned(),
        GroupDimension::Age => "m.age / 10 * 10".to_owned(),
        GroupDimension::Area => match by.area_characters {
            Some(characters) => format!("substr(m.postal_code, 1, {characters})"),
            None => "m.postal_code".to_owned(),
        },
    };
    by.by.iter().map(group).collect()
}

/// The SQL conditions that divide the initial population into disjoint subsets. Only disjoint
/// subsets are counted, so that subtracting one count from another cannot reveal a small group.
const PARTS: [&str; 5] = [
    "NOT m.is_denominator",
    "m.is_excluded",
    "m.is_excepted",
    "m.is_numerator",
    "m.is_denominator AND NOT m.is_excluded AND NOT m.is_excepted AND NOT m.is_numerator",
];

fn build_count_query(source: &str, groups: &[String]) -> String {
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

/// One group: its dimension values, and its counts for each subset in `PARTS`.
struct Group {
    of: Vec<Value>,
    parts: [u64; 5],
    people: [u64; 5],
}

impl Group {
    fn has_few(&self) -> bool {
        let is_few = |people: &u64| (1..PEOPLE_PER_AREA_MIN).contains(people);
        self.people.iter().any(is_few) || self.people.iter().sum::<u64>() < PEOPLE_PER_AREA_MIN
    }
}

/// The groups of a query result.
struct GroupCounts(Vec<Group>);

impl GroupCounts {
    /// Adds the groups of a query result, whose first `names` columns are the dimension values.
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

    /// Suppresses groups with few people. If only one is suppressed, the smallest remaining group
    /// is suppressed too, so that the first cannot be derived from the total. Returns the number
    /// suppressed.
    fn suppress_small_groups(&mut self) -> u64 {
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

    /// Returns the columns and rows for display.
    fn to_table<'n>(&self, names: &[&'n str], kind: Kind) -> (Vec<&'n str>, Vec<Vec<Value>>) {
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

/// Returns a percentage with one decimal place, rounded half up, or null if `all` is 0.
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

    fn counted(groups: &[(&str, [u64; 5])]) -> GroupCounts {
        let group = |(of, parts): &(&str, [u64; 5])| Group {
            of: vec![json!(of)],
            parts: *parts,
            people: *parts,
        };
        GroupCounts(groups.iter().map(group).collect())
    }

    #[test]
    fn rates_omit_exclusions_and_exceptions() {
        let counted = counted(&[("A", [1, 2, 3, 10, 20]), ("B", [0, 4, 0, 0, 0])]);
        let (columns, rows) = counted.to_table(&["unit"], Kind::Measure);
        assert_eq!(columns[..2], ["unit", "initial_population"]);
        assert_eq!(
            rows[0],
            [json!("A"), json!(36), json!(35), json!(2), json!(3), json!(10), json!(33.3)]
        );
        assert_eq!(rows[1][6], json!(null), "no patients remain");
        assert_eq!(
            [percent(1, 8), percent(1, 2000), percent(1, 1)],
            [json!(12.5), json!(0.1), json!(100.0)]
        );
    }

    #[test]
    fn small_areas_are_suppressed_and_not_derivable_from_the_total() {
        let big = [0, 0, 0, 50, 50];
        let mut one = counted(&[("1", big), ("2", [0, 0, 0, 4, 50]), ("3", [0, 0, 0, 20, 20])]);
        assert_eq!(one.suppress_small_groups(), 2);
        assert_eq!(one.0.iter().map(|group| plain(&group.of[0])).collect::<Vec<_>>(), ["1"]);
        let mut two = counted(&[("1", big), ("2", [0, 0, 0, 0, 4]), ("3", [0, 1, 0, 20, 20])]);
        assert_eq!((two.suppress_small_groups(), two.0.len()), (2, 1));
        let mut none = counted(&[("1", big), ("2", [0, 0, 0, 0, 5])]);
        assert_eq!(none.suppress_small_groups(), 0);
    }
}
