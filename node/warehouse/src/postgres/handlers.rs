//! Handles the PostgreSQL wire protocol messages of one connection.

use std::fmt;
use std::sync::Arc;

use async_trait::async_trait;
use futures::{Sink, SinkExt as _, stream};
use node_lake::sql::protocol::Column;
use pgwire::api::auth::cleartext::CleartextPasswordAuthStartupHandler;
use pgwire::api::auth::{
    AuthSource, DefaultServerParameterProvider, LoginInfo, Password, StartupHandler,
};
use pgwire::api::portal::{Format, Portal};
use pgwire::api::query::{ExtendedQueryHandler, SimpleQueryHandler};
use pgwire::api::results::{FieldInfo, QueryResponse, Response, Tag};
use pgwire::api::stmt::QueryParser;
use pgwire::api::store::PortalStore;
use pgwire::api::{ClientInfo, ClientPortalStore, PgWireServerHandlers, Type};
use pgwire::error::{ErrorInfo, PgWireError, PgWireResult};
use pgwire::messages::PgWireBackendMessage;

use super::node::{Login, Node, NodeResult, QueryFailure};
use super::session::{Outcome, Prepared, Session};
use super::statements::{SessionCommand, split};
use super::values::{fields, literal, row};

/// A client connection. Clones share the same session.
#[derive(Clone)]
pub(super) struct Connection(Arc<Session>);

impl fmt::Debug for Connection {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("Connection")
    }
}

impl Connection {
    pub(super) fn new(node: Arc<Node>) -> Self {
        Self(Arc::new(Session::new(node)))
    }
}

fn to_wire_error(error: &QueryFailure) -> PgWireError {
    let code = match error.status {
        400 => "42601",
        401 => "28P01",
        403 => "42501",
        413 => "54000",
        422 => "0A000",
        429 => "53300",
        503 | 504 => "57014",
        _ => "58000",
    };
    let (severity, code) = ("ERROR".to_owned(), code.to_owned());
    PgWireError::UserError(Box::new(ErrorInfo::new(severity, code, error.message.clone())))
}

/// Sends the warnings of a result as PostgreSQL `NoticeResponse` messages.
async fn warn<C>(client: &mut C, outcome: &Outcome) -> PgWireResult<()>
where
    C: Sink<PgWireBackendMessage> + Unpin + Send,
    PgWireError: From<C::Error>,
{
    let Outcome::Rows(told) = outcome else { return Ok(()) };
    for message in told.warnings() {
        let warning = ErrorInfo::new("WARNING".to_owned(), "01000".to_owned(), message);
        client.send(PgWireBackendMessage::NoticeResponse(warning.into())).await?;
    }
    Ok(())
}

fn response(outcome: Outcome, format: Option<&Format>) -> Response {
    match outcome {
        Outcome::Formality(SessionCommand::Done(word)) => Response::Execution(Tag::new(word)),
        Outcome::Formality(SessionCommand::Begin) => Response::TransactionStart(Tag::new("BEGIN")),
        Outcome::Formality(SessionCommand::End(word)) => Response::TransactionEnd(Tag::new(word)),
        Outcome::Formality(SessionCommand::Show(_)) => Response::EmptyQuery,
        Outcome::Rows(told) => Response::Query(rows(told, format)),
    }
}

fn rows(told: NodeResult, format: Option<&Format>) -> QueryResponse {
    let NodeResult { columns, rows, .. } = told;
    let shown = Arc::new(fields(&columns, format));
    let described: (Vec<Column>, Arc<Vec<FieldInfo>>) = (columns, Arc::clone(&shown));
    let rows = rows.into_iter().map(move |one| {
        let message = "a value is out of range for the binary format of its type".to_owned();
        row(&described.0, &described.1, &one)
            .ok_or_else(|| to_wire_error(&QueryFailure { status: 422, message }))
    });
    QueryResponse::new(shown, stream::iter(rows))
}

#[expect(elided_lifetimes_in_paths, reason = "the macro misinterprets an explicit lifetime")]
#[async_trait]
impl AuthSource for Connection {
    async fn get_password(&self, login: &LoginInfo) -> PgWireResult<Password> {
        // The password is a token, which only the node can verify, so there is no stored password
        // to return.
        Err(PgWireError::InvalidPassword(login.user().unwrap_or_default().to_owned()))
    }

    async fn verify_password(
        &self,
        login: &LoginInfo,
        password: &[u8],
    ) -> PgWireResult<Option<()>> {
        let database = login.database().unwrap_or_default();
        let shown = Login {
            user: login.user().unwrap_or_default().to_owned(),
            purpose: database.to_uppercase(),
            token: String::from_utf8_lossy(password).into_owned(),
        };
        self.0.log_in(shown, database).await.map_err(|error| match error.status {
            403 => to_wire_error(&QueryFailure {
                message: format!(
                    "{}: the database name must be a purpose of use, such as HOPERAT",
                    error.message
                ),
                ..error
            }),
            _ => to_wire_error(&error),
        })?;
        Ok(None)
    }
}

#[async_trait]
impl SimpleQueryHandler for Connection {
    async fn do_query<C>(&self, client: &mut C, query: &str) -> PgWireResult<Vec<Response>>
    where
        C: ClientInfo + ClientPortalStore + Sink<PgWireBackendMessage> + Unpin + Send + Sync,
        C::PortalStore: PortalStore,
        C::Error: fmt::Debug,
        PgWireError: From<<C as Sink<PgWireBackendMessage>>::Error>,
    {
        let mut responses = Vec::new();
        for statement in split(query) {
            let answered = async {
                let prepared = self.0.prepare(statement, &[]).await?;
                self.0.run(&prepared, &[]).await
            };
            let outcome = answered.await.map_err(|error| to_wire_error(&error))?;
            warn(client, &outcome).await?;
            responses.push(response(outcome, None));
        }
        Ok(responses)
    }
}

#[async_trait]
impl QueryParser for Connection {
    type Statement = Arc<Prepared>;

    async fn parse_sql<C>(
        &self,
        _: &C,
        sql: &str,
        types: &[Option<Type>],
    ) -> PgWireResult<Option<Self::Statement>>
    where
        C: ClientInfo + Unpin + Send + Sync,
    {
        let statements = split(sql);
        let [statement] = statements.as_slice() else {
            if statements.is_empty() {
                return Ok(None);
            }
            let message = "cannot prepare more than one statement at a time".to_owned();
            return Err(to_wire_error(&QueryFailure { status: 400, message }));
        };
        let prepared = self.0.prepare(statement, types).await;
        prepared.map(|prepared| Some(Arc::new(prepared))).map_err(|error| to_wire_error(&error))
    }

    fn get_parameter_types(&self, statement: &Self::Statement) -> PgWireResult<Vec<Type>> {
        Ok(statement.parameters.clone())
    }

    fn get_result_schema(
        &self,
        statement: &Self::Statement,
        format: Option<&Format>,
    ) -> PgWireResult<Vec<FieldInfo>> {
        Ok(fields(&statement.columns, format))
    }
}

#[async_trait]
impl ExtendedQueryHandler for Connection {
    type Statement = Arc<Prepared>;
    type QueryParser = Self;

    fn query_parser(&self) -> Arc<Self> {
        Arc::new(self.clone())
    }

    async fn do_query<C>(
        &self,
        client: &mut C,
        portal: &Portal<Self::Statement>,
        _: usize,
    ) -> PgWireResult<Response>
    where
        C: ClientInfo + ClientPortalStore + Sink<PgWireBackendMessage> + Unpin + Send + Sync,
        C::PortalStore: PortalStore<Statement = Self::Statement>,
        C::Error: fmt::Debug,
        PgWireError: From<<C as Sink<PgWireBackendMessage>>::Error>,
    {
        let prepared = &portal.statement.statement;
        let mut literals = Vec::new();
        for (at, kind) in prepared.parameters.iter().enumerate() {
            let given = portal.parameters.get(at).and_then(Option::as_deref);
            let known = literal(kind, portal.parameter_format.format_for(at), given);
            literals.push(known.ok_or_else(|| {
                let message = format!("parameter ${} is not a valid {}", at + 1, kind.name());
                to_wire_error(&QueryFailure { status: 400, message })
            })?);
        }
        let outcome =
            self.0.run(prepared, &literals).await.map_err(|error| to_wire_error(&error))?;
        warn(client, &outcome).await?;
        Ok(response(outcome, Some(&portal.result_column_format)))
    }
}

impl PgWireServerHandlers for Connection {
    fn simple_query_handler(&self) -> Arc<impl SimpleQueryHandler> {
        Arc::new(self.clone())
    }

    fn extended_query_handler(&self) -> Arc<impl ExtendedQueryHandler> {
        Arc::new(self.clone())
    }

    fn startup_handler(&self) -> Arc<impl StartupHandler> {
        let mut told = DefaultServerParameterProvider::default();
        "16.6".clone_into(&mut told.server_version);
        told.is_superuser = false;
        told.default_transaction_read_only = true;
        Arc::new(CleartextPasswordAuthStartupHandler::new(self.clone(), told))
    }
}
