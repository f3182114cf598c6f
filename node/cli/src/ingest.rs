//! `medulla ingest`: sends files, folders and archives to a running node through its client
//! interfaces.
//!
//! The messages of one HL7 file are sent in order over one connection. Different files are sent
//! concurrently over several connections. The FHIR documents of a file are sent concurrently,
//! because their order does not matter.

mod buckets;
mod documents;
mod envelope;
pub(crate) mod fhir;
pub(crate) mod files;
pub(crate) mod kind;
mod tally;
mod unread;
mod utf16;
mod watch;
mod workers;
mod writers;

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use kind::Format;
use schema_env::Clock;
use schema_env::real::RealClock;
use tally::Tally;
use workers::Pipeline;

use crate::client::http::{BaseUrl, Http, Identity};
use crate::failure::Failure;
use crate::progress::Progress;
use crate::screen::Screen;

/// Name prefixes of files that other files reference. Synthea's README requires them to be loaded
/// first.
const LOAD_FIRST_PREFIXES: [&str; 2] = ["hospitalinformation", "practitionerinformation"];

/// Send files to a running node as a client would.
#[derive(Debug, Clone, clap::Args)]
#[command(
    after_help = "Example:\n  medulla ingest ./messages --to mllp://127.0.0.1:2575\n  medulla \
        ingest ./mixed --to mllp://127.0.0.1:2575 --to http://127.0.0.1:8080/fhir --json\n  \
        medulla ingest ./drop --watch 10 --source lab --to http://127.0.0.1:8080/fhir\n  medulla \
        ingest s3://drop/lab --config medulla.toml --watch 60 \\\n    --to \
        http://127.0.0.1:8080/fhir\n\nExit status:\n  0  the node accepted all input or had \
        already stored it\n  1  some input was rejected, quarantined or not sent: see the last \
        lines of output\n  2  usage error"
)]
pub struct IngestArguments {
    /// Files or folders, including .gz and .tar.gz: HL7 v2, FHIR, C-CDA, X12, DICOM or wearable
    /// exports. FHIR resources may be one per line, pretty-printed or in a JSON array.
    /// `s3://bucket/prefix` reads from the object store configured in `--config`
    #[arg(required = true, value_name = "PATH")]
    paths: Vec<PathBuf>,
    /// Destination: mllp://host:port or http://host:port/fhir (mllps or https for TLS); give both
    /// for folders with mixed formats
    #[arg(long, required = true, value_name = "URL")]
    to: Vec<String>,
    /// Configuration file whose `[object_store]` section locates the buckets; a node's
    /// configuration file can be used
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Format of the files
    #[arg(long, value_enum, default_value = "auto")]
    format: Format,
    /// Number of concurrent connections and FHIR requests
    #[arg(long, default_value_t = 4, value_parser = clap::value_parser!(u16).range(1..=256))]
    concurrency: u16,
    /// Stop after N messages
    #[arg(long, value_name = "N")]
    limit: Option<u64>,
    /// Principal for FHIR requests; recorded in the audit log
    #[arg(long, value_name = "NAME")]
    principal: Option<String>,
    /// Keep running and poll the folders at this interval; new files are sent and then moved to the
    /// `sent` or `refused` subfolder
    #[arg(long, value_name = "SECONDS", value_parser = clap::value_parser!(u32).range(1..=86_400))]
    watch: Option<u32>,
    /// Source system of the files, for formats that do not specify it
    #[arg(long, value_name = "NAME")]
    source: Option<String>,
    /// Patient for files that do not identify one, such as an Apple Health export: any identifier
    /// of an existing patient, or system|number
    #[arg(long, value_name = "PATIENT")]
    patient: Option<String>,
}

/// The destination for each kind of input.
#[derive(Debug, Clone)]
pub(crate) struct Targets {
    /// The MLLP address, as `host:port`.
    pub(crate) mllp: Option<String>,
    /// Whether the MLLP connection uses TLS.
    pub(crate) is_tls: bool,
    /// The HTTP client. Its base URL includes the path of the FHIR endpoint.
    pub(crate) fhir: Option<Http>,
    pub(crate) about: FileDefaults,
}

/// Metadata for files that do not contain it themselves.
#[derive(Debug, Clone, Default)]
pub(crate) struct FileDefaults {
    /// The source system of the files.
    pub(crate) sender: Option<String>,
    /// The patient to whom the files belong.
    pub(crate) patient: Option<String>,
}

impl Targets {
    pub(crate) fn parse(urls: &[String], principal: Option<String>) -> Result<Self, Failure> {
        let mut targets =
            Self { mllp: None, is_tls: false, fhir: None, about: FileDefaults::default() };
        for url in urls {
            let secured = url.strip_prefix("mllps://");
            targets.is_tls |= secured.is_some();
            let is_second = match secured.or_else(|| url.strip_prefix("mllp://")) {
                Some(address) => {
                    let address = address.trim_end_matches('/');
                    if !address.contains(':') {
                        return Err(Failure::usage(format!("the URL has no port: {url}")));
                    }
                    targets.mllp.replace(address.to_owned()).is_some()
                }
                None => {
                    let purpose = Some("TREAT".to_owned());
                    let identity = Identity { principal: principal.clone(), purpose };
                    targets.fhir.replace(Http::new(BaseUrl::parse(url)?, identity)).is_some()
                }
            };
            if is_second {
                return Err(Failure::usage(format!(
                    "expected at most one MLLP URL and one HTTP URL: {url}"
                )));
            }
        }
        Ok(targets)
    }
}

/// Runs the command.
///
/// # Errors
///
/// Fails if an argument is invalid or the input cannot be read or delivered.
pub async fn run(arguments: IngestArguments, screen: Screen) -> Result<(), Failure> {
    let mut targets = Targets::parse(&arguments.to, arguments.principal)?;
    targets.about = FileDefaults { sender: arguments.source, patient: arguments.patient };
    let (paths, buckets) =
        buckets::split_paths_and_buckets(&arguments.paths, arguments.config.as_deref())?;
    if let Some(seconds) = arguments.watch {
        let pipeline = Pipeline {
            targets,
            format: arguments.format,
            concurrency: usize::from(arguments.concurrency),
            tally: Arc::default(),
            progress: Arc::new(Progress::new(screen, 0, "files")),
            called: None,
        };
        return watch::watch(&paths, &buckets, seconds, &pipeline, screen).await;
    }
    let clock = RealClock::new();
    let files = files::find(&paths)?;
    let objects = buckets::find(&buckets).await?;
    let count = u64::try_from(files.len() + objects.len()).unwrap_or(u64::MAX);
    let (first, others): (Vec<_>, Vec<_>) =
        files.into_iter().partition(|path| is_loaded_first(path));
    let tally = Arc::new(Mutex::new(Tally::default()));
    let progress = Arc::new(Progress::new(screen, count, "files"));
    let mut pipeline = Pipeline {
        targets,
        format: arguments.format,
        concurrency: usize::from(arguments.concurrency),
        tally: Arc::clone(&tally),
        progress: Arc::clone(&progress),
        called: None,
    };
    let mut left = arguments.limit;
    for files in [first, others] {
        left = pipeline.run(files, left).await?;
    }
    for object in &objects {
        let copy = object.fetch().await?;
        pipeline.called = Some(object.to_string());
        left = pipeline.run(vec![copy.path().to_owned()], left).await?;
    }
    progress.finish();
    let micros = clock.monotonic_micros();
    let seconds = std::time::Duration::from_micros(micros).as_secs_f64();
    let tally = tally.lock().unwrap_or_else(PoisonError::into_inner);
    tally.print(&screen);
    screen.result(&tally.json(seconds));
    if tally.is_all_accepted() { Ok(()) } else { Err(Failure::Checked) }
}

fn is_loaded_first(path: &Path) -> bool {
    let name = path.file_name().map(|name| name.to_string_lossy().to_ascii_lowercase());
    name.is_some_and(|name| LOAD_FIRST_PREFIXES.iter().any(|known| name.starts_with(known)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_targets_and_rejects_invalid_urls() {
        let parse = |urls: &[&str]| {
            let urls: Vec<String> = urls.iter().map(|&url| url.to_owned()).collect();
            Targets::parse(&urls, None)
        };
        let both = parse(&["mllp://127.0.0.1:2575/", "http://127.0.0.1:8080/fhir"]).unwrap();
        assert_eq!(both.mllp.as_deref(), Some("127.0.0.1:2575"));
        assert_eq!(both.fhir.unwrap().base().path(), "/fhir");
        for wrong in [&["mllp://h"][..], &["ftp://h"], &["mllp://h:1", "mllp://h:2"]] {
            assert!(matches!(parse(wrong), Err(Failure::Usage { .. })), "{wrong:?}");
        }
    }
}
