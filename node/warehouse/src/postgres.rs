//! The warehouse for tools that speak to a PostgreSQL server: they log in with an API token as the
//! password and the purpose of use as the name of the database. Each question goes to the node,
//! which judges and records it; what tools ask about the server itself is answered here.
//!
//! | module | what it does |
//! |---|---|
//! | `handlers` | the messages of the protocol |
//! | `session`, `statements` | what a statement is, and who answers it |
//! | `node` | questions to the node |
//! | `catalogue`, `tables`, `adapt` | the catalogue of PostgreSQL, as far as tools look into it |
//! | `emptiness` | proves that a catalogue query which cannot be planned has no rows |
//! | `values` | values as text and binary, by type |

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
use crate::limits::TOOLS_MAX;

/// Answers tools until the listener fails.
///
/// # Errors
/// When no connection can be taken any more.
pub async fn serve(
    listener: TcpListener,
    tls: Option<TlsAcceptor>,
    node_url: &str,
) -> io::Result<()> {
    let (node, room) = (Arc::new(Node::new(node_url)), Arc::new(Semaphore::new(TOOLS_MAX)));
    loop {
        let turn = Arc::clone(&room).acquire_owned().await.map_err(io::Error::other)?;
        let (socket, _) = listener.accept().await?;
        let (connection, tls) = (Connection::new(Arc::clone(&node)), tls.clone());
        tokio::spawn(async move {
            if let Err(error) = process_socket(socket, tls, connection).await {
                tracing::debug!(%error, "a tool went away");
            }
            drop(turn);
        });
    }
}
