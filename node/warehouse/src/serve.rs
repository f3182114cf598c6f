//! Serves a node's queries over the line-based protocol in `node_lake::sql::protocol`. Queries run
//! concurrently, and a failed query never terminates the process.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use node_lake::sql::protocol::{Question, Refusal, Reply, Request};
use schema_types::error_code::ErrorCode;
use tokio::sync::{Semaphore, mpsc, oneshot};

use crate::engine::Engine;
use crate::error::WarehouseError;
use crate::limits::{QUERIES_QUEUED_MAX, QUERIES_RUNNING_MAX};

/// The callback that receives replies.
pub type ReplySink = Arc<dyn Fn(&Reply) + Send + Sync>;

/// The pending queries, each with the sender that cancels it.
type PendingQueries = Arc<Mutex<BTreeMap<u64, oneshot::Sender<()>>>>;

/// Serves queries until the input channel closes.
pub async fn serve(engine: Arc<Engine>, mut lines: mpsc::Receiver<String>, sink: ReplySink) {
    let (room, open) = (Arc::new(Semaphore::new(QUERIES_RUNNING_MAX)), PendingQueries::default());
    let held = || open.lock().unwrap_or_else(PoisonError::into_inner);
    while let Some(line) = lines.recv().await {
        match serde_json::from_str(&line) {
            Ok(Request::Ask(question)) => {
                let is_full = held().len() >= QUERIES_QUEUED_MAX;
                if is_full || held().contains_key(&question.id) {
                    let message =
                        "too many queries are pending, or this query id is already in use"
                            .to_owned();
                    let refusal = Refusal { id: question.id, code: ErrorCode::Overloaded, message };
                    sink(&Reply::Refused(refusal));
                    continue;
                }
                let (end, ended) = oneshot::channel();
                held().insert(question.id, end);
                let (engine, room) = (Arc::clone(&engine), Arc::clone(&room));
                let (open, sink) = (Arc::clone(&open), Arc::clone(&sink));
                tokio::spawn(async move {
                    let reply = tokio::select! {
                        reply = execute_query(&engine, &room, &question) => reply,
                        _ = ended => error_reply(question.id, &WarehouseError::Cancelled),
                    };
                    open.lock().unwrap_or_else(PoisonError::into_inner).remove(&question.id);
                    sink(&reply);
                });
            }
            Ok(Request::Cancel(id)) => drop(held().remove(&id).map(|end| end.send(()))),
            Err(error) => {
                let message = format!("this line is not a valid request: {error}");
                sink(&Reply::Refused(Refusal { id: 0, code: ErrorCode::BadRequest, message }));
            }
        }
    }
}

async fn execute_query(engine: &Engine, room: &Semaphore, question: &Question) -> Reply {
    let _turn = room.acquire().await;
    match engine.run_query(question).await {
        Ok(answer) => Reply::Answer(answer),
        Err(error) => error_reply(question.id, &error),
    }
}

fn error_reply(id: u64, error: &WarehouseError) -> Reply {
    Reply::Refused(Refusal { id, code: error.code(), message: error.to_string() })
}
