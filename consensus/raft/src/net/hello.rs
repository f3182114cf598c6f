//! The connection handshake. The first frame identifies the cluster, the sender, the recipient and
//! the disk incarnation (the random id of a node's Raft directory). Nodes of other clusters, and
//! node ids reused with another disk, are rejected before any request is read.

use std::io;
use std::time::Duration;

use schema_env::Duplex;
use schema_types::cluster::NodeId;
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::frame::{self, Frame};
use crate::codec;
use crate::config::{ClusterId, Incarnation};
use crate::error::IdReused;
use crate::limits::HELLO_TIMEOUT_MS;
use crate::transport::Connection;

/// The first bytes of a connection, including the protocol version.
const MAGIC: [u8; 6] = *b"MRFT\x01\0";
const HELLO_FRAME: u64 = 0;

/// The identity that this node presents to its peers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct LocalIdentity {
    pub(crate) cluster: ClusterId,
    pub(crate) node: NodeId,
    pub(crate) incarnation: Incarnation,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct Hello {
    cluster: [u8; 16],
    from: u64,
    incarnation: Incarnation,
    to: u64,
    /// The expected incarnation of the recipient, or `None` if the sender is requesting it.
    expected: Option<Incarnation>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
enum HelloResponse {
    Welcome { incarnation: Incarnation },
    WrongCluster,
    WrongNode,
    IdReused(IdReused),
}

/// The reason why a connection could not be established.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum HelloError {
    #[error("connection failed: {0}")]
    Connect(io::ErrorKind),
    #[error("handshake timed out")]
    Timeout,
    #[error("the peer uses a different protocol")]
    Garbage,
    #[error("the peer belongs to another cluster")]
    WrongCluster,
    #[error("the peer is not the expected node")]
    WrongNode,
    #[error(transparent)]
    IdReused(IdReused),
}

impl From<io::Error> for HelloError {
    fn from(error: io::Error) -> Self {
        Self::Connect(error.kind())
    }
}

fn deadline() -> Duration {
    Duration::from_millis(HELLO_TIMEOUT_MS)
}

async fn send<T: Serialize>(stream: &mut dyn Duplex, value: &T) -> Result<(), HelloError> {
    let body = codec::encode(value).map_err(|_codec| HelloError::Garbage)?;
    let mut stream = stream;
    frame::write(&mut stream, &Frame { id: HELLO_FRAME, body }).await?;
    Ok(stream.flush().await?)
}

/// Performs the handshake on an outbound connection and returns the peer's disk incarnation.
pub(crate) async fn dial(
    connection: &mut Connection,
    me: &LocalIdentity,
    to: NodeId,
    expected: Option<Incarnation>,
) -> Result<Incarnation, HelloError> {
    if connection.proved_peer.is_some_and(|proved| proved != to) {
        return Err(HelloError::WrongNode);
    }
    let work = async {
        let stream = connection.stream.as_mut();
        let hello = Hello {
            cluster: me.cluster.0,
            from: me.node.0,
            incarnation: me.incarnation,
            to: to.0,
            expected,
        };
        stream.write_all(&MAGIC).await?;
        send(stream, &hello).await?;
        let mut raw = stream;
        let answer = frame::read(&mut raw).await?;
        codec::decode::<HelloResponse>(&answer.body).map_err(|_codec| HelloError::Garbage)
    };
    let answer = tokio::time::timeout(deadline(), work).await;
    match answer.map_err(|_elapsed| HelloError::Timeout)?? {
        HelloResponse::Welcome { incarnation } => Ok(incarnation),
        HelloResponse::WrongCluster => Err(HelloError::WrongCluster),
        HelloResponse::WrongNode => Err(HelloError::WrongNode),
        HelloResponse::IdReused(reused) => Err(HelloError::IdReused(reused)),
    }
}

/// Performs the handshake on an inbound connection. `known` returns the incarnation recorded for a
/// node id.
pub(crate) async fn accept(
    connection: &mut Connection,
    me: &LocalIdentity,
    known: impl Fn(NodeId) -> Option<Incarnation>,
) -> Result<NodeId, HelloError> {
    let proved = connection.proved_peer;
    let work = async {
        let mut stream = connection.stream.as_mut();
        let mut magic = [0; MAGIC.len()];
        stream.read_exact(&mut magic).await?;
        if magic != MAGIC {
            return Err(HelloError::Garbage);
        }
        let first = frame::read(&mut stream).await?;
        let hello: Hello = codec::decode(&first.body).map_err(|_codec| HelloError::Garbage)?;
        let (answer, outcome) = validate_hello(&hello, me, proved, known(NodeId(hello.from)));
        send(stream, &answer).await?;
        outcome
    };
    tokio::time::timeout(deadline(), work).await.map_err(|_elapsed| HelloError::Timeout)?
}

fn validate_hello(
    hello: &Hello,
    me: &LocalIdentity,
    proved: Option<NodeId>,
    known: Option<Incarnation>,
) -> (HelloResponse, Result<NodeId, HelloError>) {
    let from = NodeId(hello.from);
    if hello.cluster != me.cluster.0 {
        return (HelloResponse::WrongCluster, Err(HelloError::WrongCluster));
    }
    if hello.to != me.node.0 || proved.is_some_and(|proved| proved != from) {
        return (HelloResponse::WrongNode, Err(HelloError::WrongNode));
    }
    let reused = |node: NodeId, known, found| {
        let reused = IdReused { node: node.0, known, found };
        (HelloResponse::IdReused(reused), Err(HelloError::IdReused(reused)))
    };
    if let Some(expected) = hello.expected.filter(|expected| *expected != me.incarnation) {
        return reused(me.node, expected, me.incarnation);
    }
    if let Some(known) = known.filter(|known| *known != hello.incarnation) {
        return reused(from, known, hello.incarnation);
    }
    (HelloResponse::Welcome { incarnation: me.incarnation }, Ok(from))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn me(node: u64) -> LocalIdentity {
        let byte = u8::try_from(node).unwrap();
        let incarnation = Incarnation([byte; 16]);
        LocalIdentity { cluster: ClusterId([1; 16]), node: NodeId(node), incarnation }
    }

    async fn meet(
        dialler: LocalIdentity,
        to: u64,
        expected: Option<Incarnation>,
        proved: [Option<NodeId>; 2],
    ) -> (Result<Incarnation, HelloError>, Result<NodeId, HelloError>) {
        let (near, far) = tokio::io::duplex(1 << 12);
        let mut near = Connection { stream: Box::new(near), proved_peer: proved[0] };
        let mut far = Connection { stream: Box::new(far), proved_peer: proved[1] };
        let known = |node: NodeId| (node.0 == 1).then_some(me(1).incarnation);
        let acceptor = me(2);
        tokio::join!(
            dial(&mut near, &dialler, NodeId(to), expected),
            accept(&mut far, &acceptor, known)
        )
    }

    #[tokio::test]
    async fn handshake_succeeds_between_matching_nodes() {
        let expected = Some(me(2).incarnation);
        let met = meet(me(1), 2, expected, [Some(NodeId(2)), Some(NodeId(1))]).await;
        assert_eq!(met, (Ok(me(2).incarnation), Ok(NodeId(1))));
        let asked = meet(me(3), 2, None, [None, None]).await;
        assert_eq!(asked, (Ok(me(2).incarnation), Ok(NodeId(3))));
    }

    #[tokio::test]
    async fn wrong_cluster_or_node_is_rejected() {
        let stranger = LocalIdentity { cluster: ClusterId([9; 16]), ..me(1) };
        let met = meet(stranger, 2, None, [None, None]).await;
        assert_eq!(met, (Err(HelloError::WrongCluster), Err(HelloError::WrongCluster)));
        let met = meet(me(1), 3, None, [None, None]).await;
        assert_eq!(met, (Err(HelloError::WrongNode), Err(HelloError::WrongNode)));
        let met = meet(me(1), 2, None, [None, Some(NodeId(4))]).await;
        assert_eq!(met, (Err(HelloError::WrongNode), Err(HelloError::WrongNode)));
    }

    #[tokio::test]
    async fn id_reused_with_another_disk_is_rejected_on_both_sides() {
        let fresh = LocalIdentity { incarnation: Incarnation([8; 16]), ..me(1) };
        let reused = IdReused { node: 1, known: me(1).incarnation, found: fresh.incarnation };
        let error = HelloError::IdReused(reused);
        let met = meet(fresh, 2, None, [None, None]).await;
        assert_eq!(met, (Err(error.clone()), Err(error)));
        let old = Incarnation([7; 16]);
        let reused = IdReused { node: 2, known: old, found: me(2).incarnation };
        let error = HelloError::IdReused(reused);
        let met = meet(me(1), 2, Some(old), [None, None]).await;
        assert_eq!(met, (Err(error.clone()), Err(error)));
    }

    #[tokio::test(start_paused = true)]
    async fn invalid_bytes_or_timeout_close_the_connection() {
        for (bytes, error) in [
            (&b"GET / HTTP/1.1\r\n\r\n"[..], HelloError::Garbage),
            (
                &b"MRFT\x01\0\xff\xff\xff\xff00000000"[..],
                HelloError::Connect(io::ErrorKind::InvalidData),
            ),
            (&b"MR"[..], HelloError::Timeout),
        ] {
            let (mut near, far) = tokio::io::duplex(1 << 12);
            let mut far = Connection { stream: Box::new(far), proved_peer: None };
            near.write_all(bytes).await.unwrap();
            assert_eq!(accept(&mut far, &me(2), |_| None).await, Err(error));
        }
    }
}
