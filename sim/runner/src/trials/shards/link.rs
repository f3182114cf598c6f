//! The node-to-node transport, with one stream per call and length-prefixed frames in both
//! directions.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use actors_runtime::{Forward, ForwardError, Runtime};
use bytes::Bytes;
use futures::future::BoxFuture;
use schema_env::{BoxedStream, Network};
use schema_types::ids::ShardId;
use sim_world::HostContext;
use sim_world::time::HostTime;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::ShardMoves;
use crate::setup::address;

const PORT: u16 = 7100;
/// Maximum frame size, in bytes.
const FRAME_BYTES_MAX: u32 = 16 << 20;
/// Connection timeout, in milliseconds.
const CONNECT_MS: u64 = 500;

/// Forwards a node's calls to the other nodes.
pub(super) struct NodeLink {
    host: u8,
    time: Arc<HostTime>,
    network: Arc<dyn Network>,
    moves: Arc<ShardMoves>,
}

impl NodeLink {
    pub(super) fn new(context: &HostContext, moves: Arc<ShardMoves>) -> Self {
        let (time, network) = (Arc::clone(&context.time), Arc::clone(&context.network));
        Self { host: context.host, time, network, moves }
    }
}

impl Forward for NodeLink {
    fn call(
        &self,
        hash: u64,
        call: Bytes,
        deadline_ms: u64,
    ) -> BoxFuture<'_, Result<Vec<u8>, ForwardError>> {
        let now = self.time.world_micros();
        let shard = self.moves.shard_of(hash, now);
        let owner = self.moves.at(shard, now).map(|(_, owner)| owner);
        Box::pin(async move {
            let owner = owner.filter(|owner| *owner != self.host).ok_or(ForwardError::Unreached)?;
            let address = address(owner, PORT);
            let patience = Duration::from_millis(CONNECT_MS);
            let connecting = tokio::time::timeout(patience, self.network.connect(&address));
            let Ok(Ok(mut stream)) = connecting.await else { return Err(ForwardError::Unreached) };
            let exchange = async {
                write_frame(&mut stream, &call).await?;
                read_frame(&mut stream).await
            };
            let answer = tokio::time::timeout(Duration::from_millis(deadline_ms), exchange).await;
            answer.ok().and_then(Result::ok).ok_or(ForwardError::Lost)
        })
    }

    fn shard_at(&self, hash: u64) -> Option<ShardId> {
        Some(self.moves.shard_of(hash, self.time.world_micros()))
    }
}

/// Serves calls from other nodes until the process ends.
pub(super) async fn serve(runtime: Runtime, context: &HostContext) -> io::Result<()> {
    let listener = context.network.listen(&context.address(PORT)).await?;
    loop {
        let Ok(mut stream) = listener.accept().await else { continue };
        let runtime = runtime.clone();
        tokio::spawn(async move {
            let Ok(call) = read_frame(&mut stream).await else { return };
            let answer = runtime.serve_call(&call).await;
            // The caller may have disconnected.
            drop(write_frame(&mut stream, &answer).await);
        });
    }
}

async fn write_frame(stream: &mut BoxedStream, bytes: &[u8]) -> io::Result<()> {
    let length = u32::try_from(bytes.len()).map_err(|_| io::ErrorKind::InvalidInput)?;
    stream.write_all(&[&length.to_be_bytes()[..], bytes].concat()).await?;
    stream.flush().await
}

async fn read_frame(stream: &mut BoxedStream) -> io::Result<Vec<u8>> {
    let length = stream.read_u32().await?;
    if length > FRAME_BYTES_MAX {
        return Err(io::ErrorKind::InvalidData.into());
    }
    let mut bytes = vec![0; usize::try_from(length).unwrap_or(0)];
    stream.read_exact(&mut bytes).await?;
    Ok(bytes)
}
