//! A hypothesis about the log's original leaf hashes, represented by the Merkle tree and hash chain
//! that they produce. The verifier tracks two hypotheses when a record and its stored leaf hash
//! disagree, because either could have been altered.

use schema_types::ids::ShardId;

use crate::chain::Chain;
use crate::frontier::Frontier;
use crate::hash::Hash;

#[derive(Debug, Clone)]
pub(crate) struct Track {
    pub(crate) frontier: Frontier,
    pub(crate) chain: Chain,
}

impl Track {
    pub(crate) fn new(shard: ShardId) -> Self {
        Self { frontier: Frontier::new(), chain: Chain::genesis(shard) }
    }

    pub(crate) fn push(&mut self, leaf_hash: &Hash, chain: Chain) {
        self.frontier.append_hash(*leaf_hash);
        self.chain = chain;
    }
}
