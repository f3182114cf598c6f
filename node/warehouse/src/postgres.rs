//! The PostgreSQL wire protocol interface of the warehouse. Clients log in with an API token as the
//! password and the purpose of use as the database name. Each query is forwarded to the node, which
//! authorises and audits it. Queries about the server itself are handled here.
//!
//! | module | purpose |
//! |---|---|
//! | `handlers` | the messages of the protocol |
//! | `session`, `statements` | classifying and routing statements |
//! | `node` | forwarding queries to the node |
//! | `catalogue`, `tables`, `adapt` | the PostgreSQL catalogue, as far as clients use it |
//! | `emptiness` | proves that a catalogue query which cannot be planned has no rows |
//! | `values` | text and binary encodings of values, by type |

mod adapt;
mod catalogue;
mod emptiness;
mod handlers;
mod node;
mod session;
mod statements;
mod tables;
mod values;

use std::io;
use std::sync::Arc;

use pgwire::tokio::{TlsAcceptor, process_socket};
use tokio::net::TcpListener;
use tokio::sync::Semaphore;

use self::handlers::Connection;
use self::node::Node;
use crate::limits::POSTGRES_CONNECTIONS_MAX;

/// Serves PostgreSQL clients until the listener fails.
///
/// # Errors
/// Fails if a connection cannot be accepted.
pub async fn serve(
    listener: TcpListener,
    tls: Option<TlsAcceptor>,
    node_url: &str,
) -> io::Result<()> {
    let (node, room) =
        (Arc::new(Node::new(node_url)), Arc::new(Semaphore::new(POSTGRES_CONNECTIONS_MAX)));
    loop {
        let turn = Arc::clone(&room).acquire_owned().await.map_err(io::Error::other)?;
        let (socket, _) = listener.accept().await?;
        let (connection, tls) = (Connection::new(Arc::clone(&node)), tls.clone());
        tokio::spawn(async move {
            if let Err(error) = process_socket(socket, tls, connection).await {
                tracing::debug!(%error, "a PostgreSQL client connection failed");
            }
            drop(turn);
        });
    }
}
