//! `medulla deidentify`: de-identification of FHIR and DICOM files for research.

use std::fs;
use std::io::{ErrorKind, Read};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use chrono::DateTime;
use node_deidentify::{BurnedIn, Export, Mode, Refusal};
use node_lake::research::Dates;
use schema_types::error_code::ErrorCode;
use serde_json::json;

use super::research;
use crate::environment;
use crate::failure::{Failure, hint};
use crate::files;
use crate::ingest::files::{Closed, Sink, Source, find, read};
use crate::ingest::kind::{Format, Kind};
use crate::screen::Screen;

/// De-identify FHIR and DICOM files according to Safe Harbor, 45 CFR 164.514(b)(2)
#[derive(Debug, Clone, clap::Args)]
#[command(
    after_help = "Example:\n  medulla deidentify ./fhir > research.ndjson\n  medulla deidentify \
        ./studies --output ./research\n  medulla deidentify --lake ./medulla-data/lake --output \
        ./research-lake\n\nFree text, names, identifiers and all elements not known to be safe \
        are removed. Dates are\nreduced to years, and postal codes to areas. References stay \
        consistent within one run.\n\nDICOM files get new file names and new UIDs. Pixel data is \
        not changed, so images that may have\na burned-in name are rejected (MED-DICOM-002)."
)]
pub struct DeidentifyArguments {
    /// Files or folders: DICOM; .json .ndjson, also .gz and .tar.gz
    #[arg(required_unless_present = "lake", value_name = "PATH")]
    paths: Vec<PathBuf>,
    /// A lake to export to the --output folder: its clinical data without names, identifiers, free
    /// text and locations
    #[arg(long, value_name = "DIR", conflicts_with = "paths", requires = "output")]
    lake: Option<PathBuf>,
    /// With --lake: a secret that gives each person the same key in every export; the file is
    /// created if it does not exist. Anyone who has it can re-identify people
    #[arg(long, value_name = "FILE", requires = "lake")]
    key: Option<PathBuf>,
    /// Keep full dates, shifted by a different number of days for each patient. This is NOT Safe
    /// Harbor and requires an expert determination
    #[arg(long)]
    shift_dates: bool,
    /// Output folder for DICOM files or the lake export; FHIR resources are written to standard
    /// output
    #[arg(long, value_name = "DIR")]
    output: Option<PathBuf>,
    /// Also accept images that may have burned-in names; use this only after each image has been
    /// inspected
    #[arg(long)]
    burned_in_checked: bool,
}

/// Maximum size of a DICOM file, in bytes. Processing needs three times its size in memory.
const DICOM_BYTES_MAX: u64 = 1 << 30;

struct Exporter {
    export: Export,
    documents: u64,
    images: u64,
    problems: Vec<String>,
}

impl Exporter {
    fn dicom(&mut self, path: &Path, arguments: &DeidentifyArguments) -> Result<(), String> {
        let folder = arguments.output.as_ref().ok_or("DICOM files need --output DIR")?;
        let size = fs::metadata(path).map_err(|error| error.kind().to_string())?.len();
        if size > DICOM_BYTES_MAX {
            return Err(format!("larger than {DICOM_BYTES_MAX} bytes"));
        }
        let bytes = fs::read(path).map_err(|error| error.kind().to_string())?;
        let burned_in =
            if arguments.burned_in_checked { BurnedIn::Checked } else { BurnedIn::Refused };
        let image = self.export.dicom(&bytes, burned_in).map_err(|refusal| {
            let (code, reason) = match refusal {
                Refusal::Unreadable => (ErrorCode::DicomUnreadable, "not a supported DICOM file"),
                Refusal::MayShowPatient => {
                    (ErrorCode::DicomMayShowPatient, "its pixels or sounds may show the patient")
                }
            };
            format!("{code}: {reason} ({})", hint(code.as_str()))
        })?;
        let written =
            fs::create_dir_all(folder).and_then(|()| write_new(folder, &image.uid, &image.bytes));
        written.map_err(|error| format!("{}: {}", folder.display(), error.kind()))?;
        self.images += 1;
        Ok(())
    }
}

/// Writes an image under an unused file name. Copies of an image share a UID and must not overwrite
/// each other.
fn write_new(folder: &Path, uid: &str, bytes: &[u8]) -> std::io::Result<()> {
    let mut name = format!("{uid}.dcm");
    for copy in 2_u64.. {
        match files::create(&folder.join(&name), bytes, files::PUBLIC) {
            Ok(()) => return Ok(()),
            Err(error) if error.kind() == ErrorKind::AlreadyExists => {
                name = format!("{uid}-{copy}.dcm");
            }
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

/// Returns whether the file has the DICOM magic bytes after the preamble.
fn is_dicom(path: &Path) -> bool {
    let mut head = [0; 132];
    let read = fs::File::open(path).and_then(|mut file| file.read_exact(&mut head));
    read.is_ok() && head.ends_with(b"DICM")
}

impl Sink for Exporter {
    fn file(&mut self, source: &Arc<Source>, kind: Kind) -> Result<(), Closed> {
        match kind {
            Kind::Json | Kind::Lines => {}
            Kind::Xml | Kind::Foreign(_) => {
                self.problems.push(format!("{}: only FHIR in JSON is supported", source.name));
            }
            Kind::Hl7 => self.problems.push(format!("{}: HL7 v2 is not supported", source.name)),
            Kind::Skipped(reason) => self.problems.push(format!("{}: {reason}", source.name)),
        }
        Ok(())
    }

    fn hl7(&mut self, _: &Arc<Source>, _: Vec<u8>) -> Result<(), Closed> {
        Ok(())
    }

    fn fhir(&mut self, source: &Arc<Source>, line: u64, bytes: Vec<u8>) -> Result<(), Closed> {
        let resource = serde_json::from_slice(&bytes).ok();
        match resource.and_then(|resource| self.export.resource(&resource)) {
            Some(resource) => {
                self.documents += 1;
                crate::screen::output(&resource.to_string());
                if crate::screen::is_stdout_closed() {
                    return Err(Closed);
                }
            }
            // Unparseable input is neither written to the output nor quoted in the message.
            None => {
                self.problems.push(format!("{}, {}: not a FHIR resource", source.name, line + 1));
            }
        }
        Ok(())
    }

    fn whole(&mut self, _: &Arc<Source>, _: Kind, _: Vec<u8>) -> Result<(), Closed> {
        Ok(())
    }

    fn broken(&mut self, source: &Arc<Source>, reason: String) -> Result<(), Closed> {
        self.problems.push(format!("{}: {reason}", source.name));
        Ok(())
    }
}

/// Runs the command.
///
/// # Errors
///
/// Fails if an input cannot be read or converted, or the output cannot be written.
pub fn run(arguments: &DeidentifyArguments, screen: Screen) -> Result<(), Failure> {
    if let Some((lake, output)) = arguments.lake.as_deref().zip(arguments.output.as_deref()) {
        let dates = if arguments.shift_dates { Dates::Shifted } else { Dates::Years };
        return research::run(lake, output, dates, arguments.key.as_deref(), screen);
    }
    let environment = environment::real();
    let mode = if arguments.shift_dates { Mode::ShiftedDates } else { Mode::SafeHarbor };
    let now = DateTime::from_timestamp_micros(environment.clock.wall_unix_micros());
    let export = Export::new(mode, now.unwrap_or_default().date_naive(), environment.rng);
    let mut exporter = Exporter { export, documents: 0, images: 0, problems: Vec::new() };
    for path in find(&arguments.paths)? {
        if is_dicom(&path) {
            if let Err(reason) = exporter.dicom(&path, arguments) {
                exporter.problems.push(format!("{}: {reason}", path.display()));
            }
            continue;
        }
        if read(&path, Format::Auto, &mut exporter).is_err() {
            break;
        }
    }
    let Exporter { documents, images, problems, .. } = exporter;
    problems.iter().for_each(|problem| screen.note(problem));
    let method = match mode {
        Mode::SafeHarbor => "Safe Harbor",
        Mode::ShiftedDates => "shifted dates, not Safe Harbor",
    };
    screen.note(format!("{documents} documents, {images} images, {method}"));
    screen.result(&json!({
        "documents": documents,
        "images": images,
        "method": method,
        "problems": problems.len(),
    }));
    if problems.is_empty() { Ok(()) } else { Err(Failure::Checked) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn copies_of_one_image_do_not_replace_each_other() {
        let folder = tempfile::tempdir().unwrap();
        for bytes in [b"one", b"two"] {
            write_new(folder.path(), "2.25.7", bytes).unwrap();
        }
        let read = |name: &str| fs::read(folder.path().join(name)).unwrap();
        assert_eq!((read("2.25.7.dcm"), read("2.25.7-2.dcm")), (b"one".to_vec(), b"two".to_vec()));
    }
}
