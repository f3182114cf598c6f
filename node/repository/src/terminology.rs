//! Runs terminology queries over the stored and the standard definitions. The stored definitions
//! that a query needs only become known while it runs, so missing ones are loaded and the query is
//! run again.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};

use node_gateway::context::Gateway;
use node_gateway::definitions::{Catalogue, Definition, StoredDefinitions, TYPES};
use node_gateway::error::ApiError;
use schema_fhir_r4::terminology::{Concepts, Layered, Standard, Terminology, TerminologyError};
use schema_types::error_code::ErrorCode;
use serde_json::Value;

/// Maximum number of times a query is run.
const ROUNDS_MAX: usize = 64;
/// Maximum total size in bytes of the stored definitions that one query may load.
const DEFINITION_BYTES_MAX: usize = 64 * 1024 * 1024;

/// A resource type and an id.
type Key = (&'static str, String);

/// Runs a terminology query. Stored definitions take precedence over standard ones. The inner
/// result is the terminology's result or error.
///
/// # Errors
/// Fails if the store cannot be read or the query needs too many stored definitions.
pub async fn consult<T: Send + 'static>(
    gateway: &Gateway,
    question: impl Fn(&dyn Terminology) -> Result<T, TerminologyError> + Send + Sync + 'static,
) -> Result<Result<T, TerminologyError>, ApiError> {
    let mut catalogues = BTreeMap::new();
    for of in TYPES {
        catalogues
            .insert(of, gateway.shared.get::<StoredDefinitions>().current(gateway, of).await?);
    }
    let mut known = LoadedDefinitions { catalogues, definitions: BTreeMap::new() };
    let question = Arc::new(question);
    let mut bytes = 0;
    for _ in 0..ROUNDS_MAX {
        let ask = Arc::clone(&question);
        let query = move || {
            let (answer, missed) = known.ask(&*ask);
            (known, answer, missed)
        };
        let failed =
            |_| ApiError::new(ErrorCode::EntityFailed, "the terminology query failed unexpectedly");
        let (answer, missed);
        (known, answer, missed) = gateway.offload.run(query).await.map_err(failed)?;
        if missed.is_empty() {
            return Ok(answer);
        }
        for (of, id) in missed {
            let found = gateway.shared.get::<StoredDefinitions>().read(gateway, of, &id).await?;
            bytes += found.as_ref().map_or(0, |found| found.bytes);
            known.definitions.insert((of, id), found);
        }
        if bytes > DEFINITION_BYTES_MAX {
            break;
        }
    }
    let reason = "the terminology query needs too many stored definitions";
    Err(ApiError::new(ErrorCode::EntityLimit, reason))
}

/// The catalogues of the stored definitions, and the definitions loaded so far.
struct LoadedDefinitions {
    catalogues: BTreeMap<&'static str, Arc<Catalogue>>,
    /// The loaded definitions. `None` if a definition was deleted in the meantime.
    definitions: BTreeMap<Key, Option<Arc<Definition>>>,
}

impl LoadedDefinitions {
    /// Runs a query and returns its result with the definitions that it needed but that are not
    /// loaded.
    fn ask<T>(
        &self,
        question: &dyn Fn(&dyn Terminology) -> Result<T, TerminologyError>,
    ) -> (Result<T, TerminologyError>, BTreeSet<Key>) {
        let read = self.definitions.values().flatten().map(|definition| &definition.resource);
        let layered = Layered::new(read, &Standard);
        let noting = MissTracker { known: self, layered, missed: Mutex::default() };
        let answer = question(&noting);
        (answer, noting.missed.into_inner().unwrap_or_else(PoisonError::into_inner))
    }
}

/// A terminology that records which requested definitions are not loaded yet.
struct MissTracker<'a> {
    known: &'a LoadedDefinitions,
    layered: Layered<'a>,
    missed: Mutex<BTreeSet<Key>>,
}

impl MissTracker<'_> {
    fn record_missing(&self, of: &'static str, is_wanted: impl Fn(&str) -> bool) {
        let catalogue = self.known.catalogues.get(of);
        let entries = catalogue.into_iter().flat_map(|catalogue| &catalogue.entries);
        for (id, _) in entries.filter(|(_, entry)| is_wanted(&entry.url)) {
            let key = (of, id.clone());
            if !self.known.definitions.contains_key(&key) {
                self.missed.lock().unwrap_or_else(PoisonError::into_inner).insert(key);
            }
        }
    }

    fn record_missing_url(&self, of: &'static str, url: &str) {
        let url = url.split('|').next().unwrap_or(url);
        self.record_missing(of, |stored| stored == url);
    }
}

impl Terminology for MissTracker<'_> {
    fn code_system(&self, url: &str) -> Option<&Value> {
        self.record_missing_url("CodeSystem", url);
        self.layered.code_system(url)
    }

    fn concepts(&self, url: &str) -> Option<Arc<Concepts<'_>>> {
        self.record_missing_url("CodeSystem", url);
        self.layered.concepts(url)
    }

    fn value_set(&self, url: &str) -> Option<&Value> {
        self.record_missing_url("ValueSet", url);
        self.layered.value_set(url)
    }

    fn concept_map(&self, url: &str) -> Option<&Value> {
        self.record_missing_url("ConceptMap", url);
        self.layered.concept_map(url)
    }

    fn concept_maps(&self) -> Vec<&Value> {
        self.record_missing("ConceptMap", |_| true);
        self.layered.concept_maps()
    }
}
