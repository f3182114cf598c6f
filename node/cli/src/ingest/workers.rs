//! The ingest pipeline: one task reads files and passes the messages through bounded channels to
//! several sender tasks.

use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};

use tokio::sync::mpsc::{self, Receiver, Sender};
use tokio::task::JoinSet;

use super::fhir;
use super::files::{self, Closed, Sink, Source};
use super::kind::{Format, Kind, is_without_data};
use super::tally::Tally;
use super::{FileDefaults, Targets};
use crate::client::delivery::{self, DeliveryOutcome};
use crate::client::http::Http;
use crate::client::mllp::Mllp;
use crate::failure::Failure;
use crate::progress::Progress;

/// The capacity of each sender's queue, in messages.
const WAITING_MAX: usize = 64;
/// The default FHIR base path, used if the URL has no path.
const FHIR_PATH: &str = "/fhir";

/// A message or document to send.
struct Item {
    source: Arc<Source>,
    /// The zero-based line number in the file.
    line: u64,
    kind: Kind,
    bytes: Vec<u8>,
}

/// Reads files and sends their content to the node.
pub(crate) struct Pipeline {
    pub(crate) targets: Targets,
    pub(crate) format: Format,
    pub(crate) concurrency: usize,
    pub(crate) tally: Arc<Mutex<Tally>>,
    pub(crate) progress: Arc<Progress>,
    /// The original name of the file, if the file sent is a temporary copy.
    pub(crate) called: Option<String>,
}

impl Pipeline {
    /// Sends the files and waits for all responses. `left` limits the number of messages to send,
    /// and the unused remainder of that limit is returned.
    ///
    /// # Errors
    /// Returns [`Failure::Failed`] if a worker panics.
    pub(crate) async fn run(
        &self,
        files: Vec<PathBuf>,
        left: Option<u64>,
    ) -> Result<Option<u64>, Failure> {
        let mut workers = JoinSet::new();
        let mut lanes = Vec::new();
        if let Some(address) = &self.targets.mllp {
            for _ in 0..self.concurrency {
                let (sender, receiver) = mpsc::channel(WAITING_MAX);
                lanes.push(sender);
                let (address, is_tls) = (address.clone(), self.targets.is_tls);
                workers.spawn(send_hl7(address, is_tls, receiver, Arc::clone(&self.tally)));
            }
        }
        let (documents, queue) = mpsc::channel(WAITING_MAX);
        if let Some(http) = &self.targets.fhir {
            let queue = Arc::new(tokio::sync::Mutex::new(queue));
            for _ in 0..self.concurrency {
                let (http, about) = (http.clone(), self.targets.about.clone());
                let queue = Arc::clone(&queue);
                workers.spawn(send_fhir(http, about, queue, Arc::clone(&self.tally)));
            }
        }
        let mut feeder = Feeder {
            lanes,
            lane: 0,
            documents: self.targets.fhir.is_some().then_some(documents),
            tally: Arc::clone(&self.tally),
            left,
        };
        let (format, progress) = (self.format, Arc::clone(&self.progress));
        let called = self.called.clone();
        let reading = tokio::task::spawn_blocking(move || {
            for path in files {
                let taken = match &called {
                    Some(name) => files::read_as(&path, name, format, &mut feeder),
                    None => files::read(&path, format, &mut feeder),
                };
                let tally = Arc::clone(&feeder.tally);
                progress.add(1, &|| summary(&tally));
                if taken.is_err() {
                    break;
                }
            }
            feeder.left
        });
        let broken = |_| Failure::failed("a task panicked");
        let left = reading.await.map_err(broken)?;
        while let Some(ended) = workers.join_next().await {
            ended.map_err(broken)?;
        }
        Ok(left)
    }
}

fn lock(tally: &Mutex<Tally>) -> std::sync::MutexGuard<'_, Tally> {
    tally.lock().unwrap_or_else(PoisonError::into_inner)
}

fn summary(tally: &Mutex<Tally>) -> String {
    let total = lock(tally).total();
    format!(
        "{} messages, {} quarantined, {} failed",
        total.messages, total.quarantined, total.failed
    )
}

/// Passes items from the reader to the senders. Items without a configured destination are counted
/// as skipped.
struct Feeder {
    lanes: Vec<Sender<Item>>,
    /// The index of the MLLP connection used for the current file.
    lane: usize,
    documents: Option<Sender<Item>>,
    tally: Arc<Mutex<Tally>>,
    left: Option<u64>,
}

impl Feeder {
    /// Counts a message against the limit.
    fn may_send(&mut self) -> Result<(), Closed> {
        match &mut self.left {
            None => Ok(()),
            Some(0) => Err(Closed),
            Some(left) => {
                *left -= 1;
                Ok(())
            }
        }
    }

    /// Queues a document for the next free sender.
    fn document(&mut self, item: Item) -> Result<(), Closed> {
        if self.documents.is_none() {
            return Ok(());
        }
        self.may_send()?;
        let Some(documents) = &self.documents else { return Err(Closed) };
        documents.blocking_send(item).map_err(|_| Closed)
    }
}

impl Sink for Feeder {
    fn file(&mut self, source: &Arc<Source>, kind: Kind) -> Result<(), Closed> {
        if self.left == Some(0) {
            return Err(Closed);
        }
        let mut tally = lock(&self.tally);
        let skipped = match kind {
            Kind::Skipped(reason) => Some(reason),
            Kind::Hl7 => self.lanes.is_empty().then_some("HL7 v2, and no --to mllp://host:port"),
            Kind::Json | Kind::Lines | Kind::Xml | Kind::Foreign(_) => {
                self.documents.is_none().then_some("not HL7 v2, and no --to http://host:port/fhir")
            }
        };
        match skipped {
            Some(reason) => {
                tally.skip(&source.group, reason);
                if !is_without_data(&source.name, kind) {
                    tally.omit(&source.file, &source.name, reason);
                }
            }
            None => tally.file(&source.group),
        }
        // Choose the connection with the most free capacity. Break ties round-robin.
        let count = self.lanes.len();
        let next = (0..count).map(|step| (self.lane + 1 + step) % count);
        self.lane = next.rev().max_by_key(|lane| self.lanes[*lane].capacity()).unwrap_or(0);
        Ok(())
    }

    fn hl7(&mut self, source: &Arc<Source>, bytes: Vec<u8>) -> Result<(), Closed> {
        if self.lanes.is_empty() {
            return Ok(());
        }
        self.may_send()?;
        let Some(lane) = self.lanes.get(self.lane) else { return Err(Closed) };
        let item = Item { source: Arc::clone(source), line: 0, kind: Kind::Hl7, bytes };
        lane.blocking_send(item).map_err(|_| Closed)
    }

    fn fhir(&mut self, source: &Arc<Source>, line: u64, bytes: Vec<u8>) -> Result<(), Closed> {
        self.document(Item { source: Arc::clone(source), line, kind: Kind::Json, bytes })
    }

    fn whole(&mut self, source: &Arc<Source>, kind: Kind, bytes: Vec<u8>) -> Result<(), Closed> {
        self.document(Item { source: Arc::clone(source), line: 0, kind, bytes })
    }

    fn broken(&mut self, source: &Arc<Source>, reason: String) -> Result<(), Closed> {
        lock(&self.tally)
            .message(&source.group, &DeliveryOutcome::Failed(format!("file: {reason}")));
        Ok(())
    }

    fn incomplete(&mut self, source: &Arc<Source>, reason: &str) {
        if !self.lanes.is_empty() {
            let mut tally = lock(&self.tally);
            tally.data_file(&source.file);
            tally.omit(&source.file, &source.name, reason);
        }
    }

    fn list(&mut self, _source: &Arc<Source>) {
        lock(&self.tally).list();
    }

    fn fault(&mut self, source: &Arc<Source>, line: u64, reason: &str) -> Result<(), Closed> {
        let mut tally = lock(&self.tally);
        tally.message(&source.group, &DeliveryOutcome::Failed(format!("file: {reason}")));
        tally.record_error_location(&source.name, line, reason);
        Ok(())
    }
}

async fn send_hl7(
    address: String,
    is_tls: bool,
    mut items: Receiver<Item>,
    tally: Arc<Mutex<Tally>>,
) {
    let mut connection = Mllp::new(address, is_tls);
    while let Some(item) = items.recv().await {
        let fate = connection.deliver(&item.bytes).await;
        let mut tally = lock(&tally);
        tally.data_file(&item.source.file);
        tally.message(&item.source.group, &fate);
    }
}

async fn send_fhir(
    http: Http,
    about: FileDefaults,
    queue: Arc<tokio::sync::Mutex<Receiver<Item>>>,
    tally: Arc<Mutex<Tally>>,
) {
    let path = http.base().path().to_owned();
    let path = if path.is_empty() { FHIR_PATH.to_owned() } else { path };
    loop {
        let item = queue.lock().await.recv().await;
        let Some(Item { source, line, kind, bytes }) = item else { return };
        let question = match kind {
            Kind::Foreign(format) => {
                let FileDefaults { sender, patient } = &about;
                Some(fhir::file_request(
                    &path,
                    source.name.as_str(),
                    sender.as_deref(),
                    patient.as_deref(),
                    format,
                    bytes,
                ))
            }
            Kind::Xml => fhir::xml_request(&path, &source.name, bytes),
            Kind::Hl7 | Kind::Json | Kind::Lines | Kind::Skipped(_) => {
                fhir::json_request(&path, &source.name, line, bytes)
            }
        };
        let Some(question) = question else {
            let (mut tally, reason) = (lock(&tally), "JSON or XML, but not a resource");
            tally.skip(&source.group, reason);
            tally.omit(&source.file, &format!("{}, line {}", source.name, line + 1), reason);
            continue;
        };
        let delivered = delivery::deliver(&http, question).await;
        let mut tally = lock(&tally);
        tally.data_file(&source.file);
        tally.message(&source.group, &delivered.fate);
        delivered.refused_entries.iter().for_each(|code| tally.count_rejected_entry(code));
        if let Some(reason) = &delivered.reason {
            tally.record_error_location(&source.name, line, reason);
        }
    }
}
