//! The PostgreSQL baseline of the `fhir` benchmark. Resources are stored as an application would
//! store them: JSONB with a GIN index, a B-tree for each ordered search, a version history and an
//! audit row per operation. Each operation is one prepared statement and one commit.

use std::collections::VecDeque;
use std::ops::Range;

use futures::stream::{self, TryStreamExt};
use serde_json::{Value, json};
use tokio_postgres::types::ToSql;
use tokio_postgres::{Client, Error, Statement};

use super::{Server, code};
use crate::comparison::fhir::client::{CallerContext, Task};
use crate::comparison::fhir::loading::{LOADERS, pieces};
use crate::comparison::fhir::mix::Step;
use crate::comparison::fhir::population::{self, Draws, IDENTIFIER_SYSTEM, Population};
use crate::comparison::fhir::search_kind::{SearchKind, SearchValues};
use crate::error::BenchError;
use crate::load::Caller;

const TABLES: &str = r#"
    CREATE TABLE resource (type text, id text, version bigint, body jsonb, PRIMARY KEY (type, id));
    CREATE TABLE version (type text, id text, version bigint, body jsonb,
      PRIMARY KEY (type, id, version));
    CREATE TABLE access (number bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
      at timestamptz DEFAULT now(), caller text, action text, place text);
    CREATE INDEX ON resource USING gin (body jsonb_path_ops);
    CREATE INDEX ON resource ((body #>> '{code,coding,0,code}'), id) WHERE type = 'Observation';
    CREATE INDEX ON resource ((body #>> '{subject,reference}'), (body #>> '{code,coding,0,code}'),
      (body ->> 'effectiveDateTime')) WHERE type = 'Observation';
    CREATE INDEX ON resource ((lower(body #>> '{name,0,family}')) COLLATE "C")
      WHERE type = 'Patient';
    CREATE INDEX ON resource ((body ->> 'status'), (body #>> '{period,end}') COLLATE "C")
      WHERE type = 'Encounter';"#;
const LOAD: &str = "
    WITH made AS (INSERT INTO resource SELECT of, id, 1, body::jsonb
        FROM unnest($1::text[], $2::text[], $3::text[]) AS sent (of, id, body) RETURNING *),
      kept AS (INSERT INTO version SELECT * FROM made)
    INSERT INTO access (caller, action, place) SELECT 'bench', 'create', id FROM made";
const CREATE: &str = "
    WITH made AS (INSERT INTO resource VALUES ('Observation', $1, 1, $2::text::jsonb) RETURNING *),
      kept AS (INSERT INTO version SELECT * FROM made)
    INSERT INTO access (caller, action, place) SELECT 'bench', 'create', id FROM made";
const UPDATE: &str = "
    WITH made AS (UPDATE resource SET version = version + 1, body = $2::text::jsonb
        WHERE type = 'Observation' AND id = $1 RETURNING *),
      kept AS (INSERT INTO version SELECT * FROM made)
    INSERT INTO access (caller, action, place) SELECT 'bench', 'update', id FROM made";
const DELETE: &str = "
    WITH gone AS (DELETE FROM resource WHERE type = 'Observation' AND id = $1 RETURNING *),
      kept AS (INSERT INTO version SELECT type, id, version + 1, NULL FROM gone)
    INSERT INTO access (caller, action, place) SELECT 'bench', 'delete', id FROM gone";
const READ: &str = "
    WITH noted AS (INSERT INTO access (caller, action, place) VALUES ('bench', 'read', $2))
    SELECT body::text FROM resource WHERE type = $1 AND id = $2";
/// The SQL prefix that makes a search write an audit row.
const AUDIT_SEARCH: &str = "
    WITH noted AS (INSERT INTO access (caller, action) VALUES ('bench', 'search')) ";

/// Returns the SQL of a search.
const fn sql(question: SearchKind) -> &'static str {
    match question {
        SearchKind::Code => {
            "SELECT body::text FROM resource WHERE type = 'Observation'
               AND body #>> '{code,coding,0,code}' = $1 ORDER BY id LIMIT 20"
        }
        SearchKind::PatientAndCode => {
            "SELECT body::text FROM resource WHERE type = 'Observation'
               AND body #>> '{subject,reference}' = $1 AND body #>> '{code,coding,0,code}' = $2
             ORDER BY body ->> 'effectiveDateTime' DESC LIMIT 20"
        }
        SearchKind::Family => {
            "SELECT body::text FROM resource WHERE type = 'Patient'
               AND lower(body #>> '{name,0,family}') COLLATE \"C\" >= $1
               AND lower(body #>> '{name,0,family}') COLLATE \"C\" < $2 LIMIT 20"
        }
        SearchKind::Identifier => {
            "SELECT body::text FROM resource WHERE type = 'Patient'
               AND body @> $1::text::jsonb LIMIT 20"
        }
        SearchKind::StatusAndDate => {
            "SELECT body::text FROM resource WHERE type = 'Encounter' AND body ->> 'status' = $1
               AND (body #>> '{period,end}') COLLATE \"C\" >= $2
             ORDER BY (body #>> '{period,end}') COLLATE \"C\" LIMIT 20"
        }
        SearchKind::Chain => {
            "SELECT found.body::text FROM resource patient JOIN resource found
                 ON found.type = 'Observation'
                 AND found.body #>> '{subject,reference}' = 'Patient/' || patient.id
             WHERE patient.type = 'Patient' AND patient.body @> $1::text::jsonb
             ORDER BY found.id LIMIT 20"
        }
        SearchKind::Include => {
            "SELECT found.body::text, patient.body::text FROM (SELECT body FROM resource
                 WHERE type = 'Observation' AND body #>> '{code,coding,0,code}' = $1
                 ORDER BY id LIMIT 20) found
               LEFT JOIN resource patient ON patient.type = 'Patient'
                 AND patient.id = substr(found.body #>> '{subject,reference}', 9)"
        }
    }
}

/// Returns the SQL parameters of a search.
fn parameters(question: SearchKind, population: Population, wanted: &SearchValues) -> Vec<String> {
    let SearchValues { patient, code, day } = wanted;
    let identifier = || {
        let number = population::identifier(*patient);
        json!({ "identifier": [{ "system": IDENTIFIER_SYSTEM, "value": number }] }).to_string()
    };
    match question {
        SearchKind::Code | SearchKind::Include => vec![(*code).to_owned()],
        SearchKind::PatientAndCode => {
            vec![format!("Patient/{}", population::patient_id(*patient)), (*code).to_owned()]
        }
        SearchKind::Family => {
            let name = population.family(*patient).to_lowercase();
            vec![name.clone(), format!("{name}~")]
        }
        SearchKind::Identifier | SearchKind::Chain => vec![identifier()],
        SearchKind::StatusAndDate => vec!["cancelled".to_owned(), day.clone()],
    }
}

fn failed(error: impl std::fmt::Display) -> BenchError {
    BenchError::outside("PostgreSQL", error)
}

impl Server {
    /// Creates the resource tables.
    ///
    /// # Errors
    /// Returns [`BenchError::Outside`] if connecting or a statement fails.
    pub async fn make_resource_tables(&self) -> Result<(), BenchError> {
        self.connect().await.map_err(failed)?.batch_execute(TABLES).await.map_err(failed)
    }

    /// Stores patients in transactions of the same size as those sent to the node.
    ///
    /// # Errors
    /// Returns [`BenchError::Outside`] if connecting or a statement fails.
    pub async fn load_resources(
        &self,
        population: Population,
        patients: Range<u64>,
    ) -> Result<(), BenchError> {
        stream::iter(pieces(patients).map(Ok))
            .try_for_each_concurrent(LOADERS, |piece| async move {
                let client = self.connect().await?;
                let all = piece.flat_map(|patient| population.resources(patient));
                let (mut types, mut ids, mut bodies) = (Vec::new(), Vec::new(), Vec::new());
                for one in all {
                    types.push(one.of);
                    ids.push(one.id);
                    bodies.push(one.body.to_string());
                }
                client.execute(LOAD, &[&types, &ids, &bodies]).await.map(drop)
            })
            .await
            .map_err(failed)?;
        // Update the statistics that the query planner uses.
        let client = self.connect().await.map_err(failed)?;
        client.batch_execute("VACUUM ANALYZE resource").await.map_err(failed)
    }

    /// Opens connections that run the same workload as the node's callers. Searches write an audit
    /// row only if `is_audited` is set.
    ///
    /// # Errors
    /// Returns [`BenchError::Outside`] if connecting or preparing a statement fails.
    pub async fn clients(
        &self,
        known: &CallerContext,
        task: Task,
        is_audited: bool,
        callers: usize,
    ) -> Result<Vec<PostgresClient>, BenchError> {
        let mut clients = Vec::new();
        for number in 0..u64::try_from(callers).unwrap_or(u64::MAX) {
            let client = self.connect().await.map_err(failed)?;
            let work = Work::prepare(&client, task, is_audited).await.map_err(failed)?;
            clients.push(PostgresClient {
                client,
                work,
                draws: known.draws(number),
                name: format!("{:x}-{number:x}", known.run),
                known: known.clone(),
                made: 0,
                own: VecDeque::new(),
            });
        }
        Ok(clients)
    }
}

/// The workload of a connection, with its prepared statements.
enum Work {
    Ask(SearchKind, Statement),
    Mix(Box<Prepared>),
}

struct Prepared {
    create: Statement,
    read: Statement,
    update: Statement,
    find: Statement,
    delete: Statement,
}

impl Work {
    async fn prepare(client: &Client, task: Task, is_audited: bool) -> Result<Self, Error> {
        let noted = if is_audited { AUDIT_SEARCH } else { "" };
        let search = |question| format!("{noted}{}", sql(question));
        Ok(match task {
            Task::Ask(question) => Self::Ask(question, client.prepare(&search(question)).await?),
            Task::Mix => Self::Mix(Box::new(Prepared {
                create: client.prepare(CREATE).await?,
                read: client.prepare(READ).await?,
                update: client.prepare(UPDATE).await?,
                find: client.prepare(&search(SearchKind::Identifier)).await?,
                delete: client.prepare(DELETE).await?,
            })),
        })
    }
}

/// A caller with its own PostgreSQL connection.
pub struct PostgresClient {
    client: Client,
    work: Work,
    known: CallerContext,
    draws: Draws,
    name: String,
    made: u64,
    /// The observations that this caller has created and not deleted, with their patients.
    own: VecDeque<(String, u64)>,
}

impl PostgresClient {
    /// Runs a search and returns the number of matching rows.
    async fn run_search(&mut self, question: SearchKind) -> Result<usize, Error> {
        let wanted = SearchValues::draw(self.known.patients, &mut self.draws);
        let values = parameters(question, self.known.population, &wanted);
        let values: Vec<&(dyn ToSql + Sync)> =
            values.iter().map(|value| value as &(dyn ToSql + Sync)).collect();
        let statement = match &self.work {
            Work::Ask(_, statement) => statement,
            Work::Mix(prepared) => &prepared.find,
        };
        Ok(self.client.query(statement, &values).await?.len())
    }

    /// Runs one operation of the mixed workload and returns the number of rows found or changed.
    async fn step(&mut self, step: Step) -> Result<usize, Error> {
        let Work::Mix(prepared) = &self.work else { return Ok(0) };
        let count = |rows: u64| usize::try_from(rows).unwrap_or(usize::MAX);
        let client = &self.client;
        match step {
            Step::Find => self.run_search(SearchKind::Identifier).await,
            Step::Read => {
                let patient = self.draws.below(self.known.patients);
                let (of, id) = population::any_resource(patient, &mut self.draws);
                Ok(client.query(&prepared.read, &[&of, &id]).await?.len())
            }
            Step::Delete => {
                let (id, _) = self.own.pop_front().unwrap_or_default();
                client.execute(&prepared.delete, &[&id]).await.map(count)
            }
            Step::Create | Step::Update => {
                let is_new = step == Step::Create;
                let kept = if is_new { None } else { self.own.pop_front() };
                self.made += u64::from(is_new);
                let (id, patient) = kept.unwrap_or_else(|| {
                    let patient = self.draws.below(self.known.patients);
                    (format!("{}-{:x}", self.name, self.made), patient)
                });
                let mut body = self.known.observation(patient, &mut self.draws);
                body["id"] = Value::from(id.clone());
                let statement = if is_new { &prepared.create } else { &prepared.update };
                let rows = client.execute(statement, &[&id, &body.to_string()]).await?;
                self.own.push_back((id, patient));
                Ok(count(rows))
            }
        }
    }
}

impl Caller for PostgresClient {
    async fn call(&mut self) -> Result<u32, String> {
        let done = match &self.work {
            Work::Ask(question, _) => self.run_search(*question).await,
            Work::Mix(_) => {
                let step = Step::draw(&mut self.draws, self.own.len());
                self.step(step).await
            }
        };
        match done {
            Ok(0) => Err("nothing-found".to_owned()),
            Ok(_) => Ok(1),
            Err(error) => Err(code(&error)),
        }
    }
}
