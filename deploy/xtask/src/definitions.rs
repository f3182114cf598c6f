//! Generates the tables of `schema/fhir-r4` from the official FHIR R4 definitions, or checks that
//! they are current. The definitions are an npm package that only this task needs; builds never do.

mod searches;
mod structures;
mod terminology;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, bail};
use serde_json::Value;

/// Published by HL7 under CC0. Contains all definitions of the standard as well as the examples.
const PACKAGE: &str = "hl7.fhir.r4.examples@4.0.1";
const TABLES: &str = "schema/fhir-r4/definitions";
const DOWNLOADS: &str = "target/definitions";

/// The text of each table, by file name.
type Tables = BTreeMap<&'static str, String>;

/// Writes the tables.
///
/// # Errors
/// Fails if the package cannot be downloaded or a table cannot be written.
pub(crate) fn write(root: &Path) -> Result<()> {
    for (name, text) in generate(root)? {
        let path = root.join(TABLES).join(name);
        let is_same = fs::read_to_string(&path).is_ok_and(|old| old == text);
        if !is_same {
            fs::write(&path, text).with_context(|| format!("writing {name}"))?;
        }
        println!("{} {TABLES}/{name}", if is_same { "unchanged" } else { "wrote" });
    }
    Ok(())
}

/// Checks that the committed tables match the definitions.
///
/// # Errors
/// Fails in the same cases as `write`, or if any table differs.
pub(crate) fn check(root: &Path) -> Result<()> {
    let fresh = generate(root)?;
    for (name, text) in &fresh {
        let committed = fs::read_to_string(root.join(TABLES).join(name)).unwrap_or_default();
        if committed != *text {
            let line = committed.lines().zip(text.lines()).take_while(|(a, b)| a == b).count() + 1;
            bail!(
                "{TABLES}/{name} does not match the definitions, starting at line {line}; run \
                 `cargo xtask gen` and commit"
            );
        }
    }
    println!("tables of FHIR R4 are current: {} files", fresh.len());
    Ok(())
}

fn generate(root: &Path) -> Result<Tables> {
    let definitions = Definitions::read(&ensure_package_unpacked(root)?)?;
    Ok(Tables::from([
        ("structures.txt", structures::structures(&definitions)?),
        ("invariants.txt", structures::invariants(&definitions)?),
        ("search-parameters.txt", searches::parameters(&definitions)?),
        ("compartments.txt", searches::compartments(&definitions)?),
        ("code-systems.ndjson", terminology::code_systems(&definitions)),
        ("value-sets.ndjson", terminology::value_sets(&definitions)),
        ("concept-maps.ndjson", terminology::concept_maps(&definitions)),
    ]))
}

/// Returns the directory of the unpacked package, downloading it on first use.
fn ensure_package_unpacked(root: &Path) -> Result<PathBuf> {
    let downloads = root.join(DOWNLOADS);
    let package = downloads.join("package");
    if package.join("package.json").is_file() {
        return Ok(package);
    }
    fs::create_dir_all(&downloads).with_context(|| format!("creating {DOWNLOADS}"))?;
    let output = Command::new("npm")
        .args(["pack", "--silent", PACKAGE])
        .current_dir(&downloads)
        .output()
        .context("`npm` is required to download the FHIR R4 definitions but is missing")?;
    if !output.status.success() {
        bail!(
            "npm could not download {PACKAGE}: {}",
            String::from_utf8_lossy(&output.stderr).trim()
        );
    }
    let archive = String::from_utf8_lossy(&output.stdout).trim().to_owned();
    let status = Command::new("tar").args(["xzf", &archive]).current_dir(&downloads).status();
    if !status.context("`tar` could not be started")?.success() {
        bail!("{archive} could not be unpacked");
    }
    Ok(package)
}

/// The definitions, indexed by resource type and then by URL.
pub(crate) struct Definitions {
    by_type: BTreeMap<String, BTreeMap<String, Value>>,
}

impl Definitions {
    fn read(package: &Path) -> Result<Self> {
        const DEFINITION_TYPES: [&str; 6] = [
            "CodeSystem",
            "CompartmentDefinition",
            "ConceptMap",
            "SearchParameter",
            "StructureDefinition",
            "ValueSet",
        ];
        let mut by_type: BTreeMap<String, BTreeMap<String, Value>> = BTreeMap::new();
        for entry in fs::read_dir(package).context("reading the package")? {
            let path = entry?.path();
            let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
            let Some(kind) =
                DEFINITION_TYPES.iter().find(|kind| name.starts_with(&format!("{kind}-")))
            else {
                continue;
            };
            let text = fs::read_to_string(&path).with_context(|| format!("reading {name}"))?;
            let parsed: Value = serde_json::from_str(&text).with_context(|| name.to_owned())?;
            let url = text_at(&parsed, "url").to_owned();
            // Keep only the official definitions. The example resources in the package have other
            // URLs, or an id that starts with `example`.
            let is_official = ["http://hl7.org/fhir/", "http://terminology.hl7.org/"]
                .iter()
                .any(|base| url.starts_with(base));
            let id = text_at(&parsed, "id");
            let is_example = id.starts_with("example") && !id.starts_with("examplescenario");
            if is_official && !is_example {
                by_type.entry((*kind).to_owned()).or_default().insert(url, parsed);
            }
        }
        Ok(Self { by_type })
    }

    pub(crate) fn all(&self, kind: &str) -> impl Iterator<Item = &Value> {
        self.by_type.get(kind).into_iter().flat_map(BTreeMap::values)
    }
}

/// Returns the string value of a JSON member, or an empty string if there is none.
pub(crate) fn text_at<'a>(value: &'a Value, member: &str) -> &'a str {
    value.get(member).and_then(Value::as_str).unwrap_or_default()
}

/// Returns the items of a JSON array member, or an empty slice if there is none.
pub(crate) fn list_at<'a>(value: &'a Value, member: &str) -> &'a [Value] {
    value.get(member).and_then(Value::as_array).map_or(&[], Vec::as_slice)
}

/// Collapses whitespace, so that the text fits in a column of a tab-separated line.
pub(crate) fn collapse_whitespace(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}
