//! `medulla omop`: converts FHIR files to tables of the OMOP common data model, for research tools.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{BufReader, BufWriter, Write as _};
use std::path::{Path, PathBuf};

use chrono::DateTime;
use schema_views::omop::{
    Athena, Context, Keys, Mapper, Numbers, OmopRow, Periods, Resources, Source, cdm_source,
    concepts, tables, write_csv,
};
use serde_json::{Value, json};

use super::resources::for_each_resource;
use crate::environment;
use crate::failure::Failure;
use crate::files;
use crate::screen::{Screen, Table};

/// Convert FHIR files to tables of the OMOP common data model 5.4
#[derive(Debug, Clone, clap::Args)]
#[command(after_help = "Example:\n  medulla export --out ./export\n  medulla omop ./export --out \
        ./omop\n\nEach table is a CSV file with the official fields. Ids are stable across runs \
        into the same\nfolder, where they are stored in `ids.tsv` and `ids.key`. Without \
        vocabularies every concept id\nis 0, and the codes are in the source value columns.")]
pub struct OmopArguments {
    /// Files or folders with FHIR: .json .ndjson, also .gz and .tar.gz
    #[arg(required = true, value_name = "PATH")]
    paths: Vec<PathBuf>,
    /// The folder for the tables; created if it does not exist
    #[arg(long, value_name = "DIR")]
    out: PathBuf,
    /// Folder with CONCEPT.csv and CONCEPT_RELATIONSHIP.csv, as downloaded from OHDSI Athena
    #[arg(long, value_name = "DIR")]
    vocabularies: Option<PathBuf>,
    /// The name of the data set, for the cdm_source table
    #[arg(long, value_name = "NAME", default_value = "Medulla")]
    name: String,
}

/// Resource types that the mapping looks up through references from other resources.
const REFERRED_TO: [&str; 7] = [
    "Encounter",
    "Location",
    "Medication",
    "Organization",
    "Patient",
    "Practitioner",
    "PractitionerRole",
];

/// Resources indexed by the references that point to them.
#[derive(Default)]
struct ResourcesByReference(BTreeMap<String, Value>);

impl ResourcesByReference {
    fn add(&mut self, resource: &Value) {
        let of = resource["resourceType"].as_str().unwrap_or_default();
        if let (true, Some(id)) = (REFERRED_TO.contains(&of), resource["id"].as_str()) {
            self.0.insert(format!("{of}/{id}"), resource.clone());
            self.0.insert(format!("urn:uuid:{id}"), resource.clone());
        }
    }
}

impl Resources for ResourcesByReference {
    fn find(&self, reference: &str) -> Option<Cow<'_, Value>> {
        self.0.get(reference).map(Cow::Borrowed)
    }
}

fn file_failure(path: &Path) -> impl Fn(std::io::Error) -> Failure + '_ {
    move |error| Failure::failed(format!("{}: {}", path.display(), error.kind()))
}

/// Loads the key from which the folder's ids are derived, creating it on the first run.
fn keys(folder: &Path) -> Result<Keys, Failure> {
    let path = folder.join("ids.key");
    let known = fs::read(&path).ok().and_then(|bytes| <[u8; 16]>::try_from(bytes).ok());
    if let Some(known) = known {
        return Ok(Keys::new(known));
    }
    let mut drawn = [0; 16];
    environment::real().rng.fill(&mut drawn);
    files::replace(&path, &drawn, files::PRIVATE).map_err(file_failure(&path))?;
    Ok(Keys::new(drawn))
}

fn athena(folder: &Path) -> Result<Athena, Failure> {
    let open = |name: &str| {
        let path = folder.join(name);
        File::open(&path).map(BufReader::new).map_err(file_failure(&path))
    };
    let read = Athena::read(open("CONCEPT.csv")?, open("CONCEPT_RELATIONSHIP.csv")?);
    read.map_err(|error| Failure::failed(format!("{}: {error}", folder.display())))
}

/// Writes a CSV file for each table that has rows, and returns the row counts.
fn write_tables(
    folder: &Path,
    rows: &[OmopRow],
    screen: Screen,
) -> Result<serde_json::Map<String, Value>, Failure> {
    let mut counts = Table::new(&["table", "rows"]);
    let mut written = serde_json::Map::new();
    for table in tables() {
        let count = rows.iter().filter(|row| row.table == table.name).count();
        let path = folder.join(format!("{}.csv", table.name));
        if count == 0 {
            // Remove the file that an earlier run may have left.
            drop(fs::remove_file(&path));
            continue;
        }
        let mut file = BufWriter::new(File::create(&path).map_err(file_failure(&path))?);
        write_csv(table.name, rows, &mut file)
            .map_err(|error| Failure::failed(format!("{}: {error}", path.display())))?;
        file.flush().map_err(file_failure(&path))?;
        counts.row([table.name.to_owned(), count.to_string()]);
        written.insert(table.name.to_owned(), json!(count));
    }
    counts.print(&screen);
    Ok(written)
}

/// Runs the command.
///
/// # Errors
///
/// Fails if an input cannot be read or converted, or the output cannot be written.
pub fn run(arguments: &OmopArguments, screen: Screen) -> Result<(), Failure> {
    let folder = &arguments.out;
    fs::create_dir_all(folder).map_err(file_failure(folder))?;
    let vocabulary = arguments.vocabularies.as_deref().map(athena).transpose()?;
    let mapper = Mapper::new(keys(folder)?);
    let mut known = ResourcesByReference::default();
    for_each_resource(&arguments.paths, screen, &mut |resource| known.add(&resource))?;
    let now = environment::real().clock.wall_unix_micros();
    let today = DateTime::from_timestamp_micros(now).unwrap_or_default().date_naive();
    let usual = Context::default();
    let context = Context {
        vocabulary: vocabulary.as_ref().map_or(usual.vocabulary, |athena| athena as _),
        resources: &known,
        extracted_on: Some(today),
        local: None,
    };
    let (mut rows, mut periods) = (Vec::<OmopRow>::new(), Periods::default());
    let mut left: BTreeMap<String, u64> = BTreeMap::new();
    let quiet = Screen::coloured(true, crate::screen::Colours::Never);
    let unread = for_each_resource(&arguments.paths, quiet, &mut |resource| {
        let found = mapper.rows(&resource, &context);
        found.rows.iter().for_each(|row| periods.record_dates(row));
        rows.extend(found.rows);
        for one in found.left {
            let of = if one.table.is_empty() { "no table" } else { one.table };
            *left.entry(format!("{of}: {}", one.reason)).or_default() += 1;
        }
    })?;
    rows.extend(periods.rows());
    if vocabulary.is_none() {
        rows.extend(concepts());
    }
    let source = cdm_source(&Source {
        name: arguments.name.clone(),
        abbreviation: arguments.name.chars().take(25).collect(),
        holder: arguments.name.clone(),
        description: None,
        extracted_on: today,
        released_on: today,
        vocabulary_version: None,
    });
    rows.extend(source.ok());
    let ids = folder.join("ids.tsv");
    let mut numbers = match File::open(&ids) {
        Ok(file) => Numbers::read(BufReader::new(file))
            .map_err(|error| Failure::failed(format!("{}: {error}", ids.display())))?,
        Err(_) => Numbers::default(),
    };
    let numbered = numbers.all(rows);
    for one in numbered.left {
        *left.entry(format!("{}: {}", one.table, one.reason)).or_default() += 1;
    }
    let written = write_tables(folder, &numbered.rows, screen)?;
    let mut kept = Vec::new();
    numbers.write(&mut kept).map_err(file_failure(&ids))?;
    files::replace(&ids, &kept, files::PRIVATE).map_err(file_failure(&ids))?;
    for (reason, count) in &left {
        screen.note(format!("{count} left out, {reason}"));
    }
    screen.result(&json!({ "rows": written, "left_out": left }));
    if unread > 0 {
        return Err(Failure::failed(format!("{unread} files or documents could not be read")));
    }
    Ok(())
}
