//! `medulla ingest`: files, folders and archives to a running node, as a client would send them.
//!
//! Messages of one HL7 file go in order over one connection; files go at the same time over
//! several. FHIR documents of a file go at the same time, since their order does not matter.

mod buckets;
mod documents;
mod envelope;
pub(crate) mod fhir;
pub(crate) mod files;
pub(crate) mod kind;
mod tally;
mod unread;
mod watch;
mod wide;
mod workers;
mod writers;

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use kind::Format;
use node_env::Clock;
use node_env::real::RealClock;
use tally::Tally;
use workers::Pipeline;

use crate::client::http::{Base, Http, Identity};
use crate::failure::Failure;
use crate::progress::Progress;
use crate::screen::Screen;

/// Files that others refer to: Synthea's readme says to load them first.
const DIRECTORIES: [&str; 2] = ["hospitalinformation", "practitionerinformation"];

/// Send files to a running node as a client would.
#[derive(Debug, Clone, clap::Args)]
#[command(after_help = "Example:\n  medulla ingest ./messages --to mllp://127.0.0.1:2575\n  \
    medulla ingest ./mixed --to mllp://127.0.0.1:2575 --to http://127.0.0.1:8080/fhir --json\n  \
    medulla ingest ./drop --watch 10 --source lab --to http://127.0.0.1:8080/fhir\n  \
    medulla ingest s3://drop/lab --config medulla.toml --watch 60 \\\n    \
    --to http://127.0.0.1:8080/fhir\n\n\
    Exit status:\n  0  the node took all of it, or had it already\n  \
    1  something was refused, waits in quarantine or was not sent: the last lines say why\n  \
    2  wrong usage")]
pub(crate) struct IngestArguments {
    /// Files or folders, also .gz and .tar.gz: HL7 v2, FHIR, C-CDA, X12, DICOM, exports of
    /// wearables. FHIR resources may stand one per line, be printed over several lines, or be a
    /// JSON list. `s3://bucket/prefix` is what is there in the object store of `--config`
    #[arg(required = true, value_name = "PATH")]
    paths: Vec<PathBuf>,
    /// Where to: mllp://host:port or http://host:port/fhir (mllps and https in TLS); give both for
    /// mixed folders
    #[arg(long, required = true, value_name = "URL")]
    to: Vec<String>,
    /// Configuration file whose `[object_store]` says where buckets are; that of a node will do
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// What the files hold
    #[arg(long, value_enum, default_value = "auto")]
    format: Format,
    /// Connections, and FHIR requests, at the same time
    #[arg(long, default_value_t = 4, value_parser = clap::value_parser!(u16).range(1..=256))]
    concurrency: u16,
    /// Stop after so many messages
    #[arg(long, value_name = "N")]
    limit: Option<u64>,
    /// Who sends, for FHIR; it is audited
    #[arg(long, value_name = "NAME")]
    principal: Option<String>,
    /// Stay, and look into the folders every so many seconds: what is put there is sent and moved
    /// to `sent` or `refused` beside it
    #[arg(long, value_name = "SECONDS", value_parser = clap::value_parser!(u32).range(1..=86_400))]
    watch: Option<u32>,
    /// The system that the files come from, for formats that do not name it
    #[arg(long, value_name = "NAME")]
    source: Option<String>,
    /// Whom the files are about, where they do not say it, as an export of Apple Health: any number
    /// of a known patient, or system|number
    #[arg(long, value_name = "PATIENT")]
    patient: Option<String>,
}

/// Where each kind goes.
#[derive(Debug, Clone)]
pub(crate) struct Targets {
    /// `host:port`.
    pub(crate) mllp: Option<String>,
    /// Whether that is in TLS.
    pub(crate) is_tls: bool,
    /// With the path of the FHIR interface in its base.
    pub(crate) fhir: Option<Http>,
    pub(crate) about: About,
}

/// What is said of files that do not say it themselves.
#[derive(Debug, Clone, Default)]
pub(crate) struct About {
    /// The system that they come from.
    pub(crate) sender: Option<String>,
    /// The person whom they are about.
    pub(crate) patient: Option<String>,
}

impl Targets {
    pub(crate) fn parse(urls: &[String], principal: Option<String>) -> Result<Self, Failure> {
        let mut targets = Self { mllp: None, is_tls: false, fhir: None, about: About::default() };
        for url in urls {
            let secured = url.strip_prefix("mllps://");
            targets.is_tls |= secured.is_some();
            let is_second = match secured.or_else(|| url.strip_prefix("mllp://")) {
                Some(address) => {
                    let address = address.trim_end_matches('/');
                    if !address.contains(':') {
                        return Err(Failure::usage(format!("the URL names no port: {url}")));
                    }
                    targets.mllp.replace(address.to_owned()).is_some()
                }
                None => {
                    let purpose = Some("TREAT".to_owned());
                    let identity = Identity { principal: principal.clone(), purpose };
                    targets.fhir.replace(Http::new(Base::parse(url)?, identity)).is_some()
                }
            };
            if is_second {
                return Err(Failure::usage(format!("one URL of each kind: {url}")));
            }
        }
        Ok(targets)
    }
}

/// Runs the command.
pub(crate) async fn run(arguments: IngestArguments, screen: Screen) -> Result<(), Failure> {
    let mut targets = Targets::parse(&arguments.to, arguments.principal)?;
    targets.about = About { sender: arguments.source, patient: arguments.patient };
    let (paths, buckets) = buckets::told_apart(&arguments.paths, arguments.config.as_deref())?;
    if let Some(seconds) = arguments.watch {
        let pipeline = Pipeline {
            targets,
            format: arguments.format,
            concurrency: usize::from(arguments.concurrency),
            tally: Arc::default(),
            progress: Arc::new(Progress::new(screen, 0, "files")),
            called: None,
        };
        return watch::watch((&paths, &buckets), seconds, &pipeline, screen).await;
    }
    let clock = RealClock::new();
    let files = files::find(&paths)?;
    let objects = buckets::find(&buckets).await?;
    let count = u64::try_from(files.len() + objects.len()).unwrap_or(u64::MAX);
    let (first, others): (Vec<_>, Vec<_>) = files.into_iter().partition(|path| is_directory(path));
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
    if tally.is_all_taken() { Ok(()) } else { Err(Failure::Checked) }
}

fn is_directory(path: &Path) -> bool {
    let name = path.file_name().map(|name| name.to_string_lossy().to_ascii_lowercase());
    name.is_some_and(|name| DIRECTORIES.iter().any(|known| name.starts_with(known)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn targets_are_read_and_wrong_ones_refused() {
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
