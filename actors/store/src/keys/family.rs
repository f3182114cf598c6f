//! The key families and their tags, which give an overview of the store's contents. The key
//! builders are in `keys`.

/// The kind of record that a key identifies. Its tag is the first element of every key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Family {
    /// `own/{shard}`: the owner of a shard and its epoch.
    Owner,
    /// `h/{shard}`: the shard's fencing mark. It is replaced on every claim, and when the shard's
    /// owner stops keeping its entities locked for the atomic groups of other nodes.
    HoldMark,
    /// `j/{entity}/{sequence}`: journal of an entity.
    Journal,
    /// `s/{entity}`: snapshot of an entity.
    Snapshot,
    /// `d/{entity}/{source}/{command id}`: idempotency record of a command, with the digest of its
    /// reply.
    CommandDone,
    /// `m/{tenant}/{source}/{message control id}`: idempotency record of an ingested message.
    MessageDone,
    /// `a/{shard}/{index}`: audit leaf.
    AuditLeaf,
    /// `ah/{shard}/{size}`: signed audit head.
    AuditHead,
    /// `ap/{entity}/{shard}/{index}`: audit leaves that concern an entity.
    AuditByEntity,
    /// `o/{entity}/{sequence}`: message awaiting delivery to another entity.
    Outbox,
    /// `oi/{entity}/…`: reserved. These rows are never written, but a store that contains them can
    /// still be opened.
    Inbox,
    /// `t/{shard}/{due}/{entity}/{name}`: timer.
    Timer,
    /// `f/{entity}/{resource type}/{id}/{version}`: resource stored in full.
    Resource,
    /// `w/{entity}/{part}/{time}/{sequence}`: time index that maps an effective time to a position
    /// in the entity's journal.
    Moment,
    /// `x/{index}/{tenant}/...`: index entry.
    Index,
    /// `k/{entity}`: represents the entity's data key; see `node/store-sealed`.
    DataKey,
    /// `q/{quarantine id}`: quarantined input.
    Quarantine,
    /// `r/{sha256}/{tenant}/{kind}/{key}/{chunk}`: raw message archive. The key names the entity
    /// whose data key encrypts the message. Messages that do not belong to a single entity use
    /// `r/{sha256}/{chunk}`.
    Raw,
    /// `meta/{name}`: store metadata.
    Meta,
}

impl Family {
    /// Returns the tag that starts every key of this family.
    #[must_use]
    pub const fn tag(self) -> &'static str {
        match self {
            Self::Owner => "own",
            Self::HoldMark => "h",
            Self::Journal => "j",
            Self::Snapshot => "s",
            Self::CommandDone => "d",
            Self::MessageDone => "m",
            Self::AuditLeaf => "a",
            Self::AuditHead => "ah",
            Self::AuditByEntity => "ap",
            Self::Outbox => "o",
            Self::Inbox => "oi",
            Self::Timer => "t",
            Self::Resource => "f",
            Self::Moment => "w",
            Self::Index => "x",
            Self::DataKey => "k",
            Self::Quarantine => "q",
            Self::Raw => "r",
            Self::Meta => "meta",
        }
    }

    /// Returns the family with the given tag, if any.
    #[must_use]
    pub const fn from_tag(tag: &[u8]) -> Option<Self> {
        Some(match tag {
            b"own" => Self::Owner,
            b"h" => Self::HoldMark,
            b"j" => Self::Journal,
            b"s" => Self::Snapshot,
            b"d" => Self::CommandDone,
            b"m" => Self::MessageDone,
            b"a" => Self::AuditLeaf,
            b"ah" => Self::AuditHead,
            b"ap" => Self::AuditByEntity,
            b"o" => Self::Outbox,
            b"oi" => Self::Inbox,
            b"t" => Self::Timer,
            b"f" => Self::Resource,
            b"w" => Self::Moment,
            b"x" => Self::Index,
            b"k" => Self::DataKey,
            b"q" => Self::Quarantine,
            b"r" => Self::Raw,
            b"meta" => Self::Meta,
            _other => return None,
        })
    }
}
