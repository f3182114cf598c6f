//! Tracks the listed peers and their sessions, and decides which of two connections between the
//! same nodes is kept. Performs no I/O: the caller closes sessions.

use std::collections::BTreeMap;
use std::sync::{Arc, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};

use tokio::task::AbortHandle;

use super::envelope::SessionToken;
use super::fault::PeerFault;
use super::handler::PeerWork;
use super::id::PeerId;
use super::session::{PeerSession, Phase};

/// The state of one peer.
pub(crate) struct PeerRecord {
    pub(crate) address: String,
    pub(crate) session: Option<Arc<PeerSession>>,
    pub(crate) work: Arc<PeerWork>,
    /// Whether this node has offered a session and is waiting for the response.
    is_offering: bool,
    /// The number of failed dials since the last session.
    pub(crate) attempts: u32,
    /// The reason why there is no session.
    pub(crate) fault: PeerFault,
    /// The time since which there has been no session.
    pub(crate) since_micros: u64,
    pub(crate) dialer: Option<AbortHandle>,
}

impl PeerRecord {
    pub(crate) fn new(address: String, work: PeerWork, since_micros: u64) -> Self {
        Self {
            address,
            session: None,
            work: Arc::new(work),
            is_offering: false,
            attempts: 0,
            fault: PeerFault::NotYetDialled,
            since_micros,
            dialer: None,
        }
    }

    /// Returns the session, unless it has ended and is only awaiting removal.
    fn current(&self) -> Option<&Arc<PeerSession>> {
        let is_over = |session: &&Arc<PeerSession>| matches!(session.phase(), Phase::Ended(_));
        self.session.as_ref().filter(|session| !is_over(session))
    }
}

/// The next action of a dialer.
pub(crate) enum DialerAction {
    /// The peer is no longer listed.
    Stop,
    /// Dial this address.
    Dial(String),
    /// Wait until this session has ended.
    Wait(Arc<PeerSession>),
}

/// The peers of a network.
#[derive(Default)]
pub(crate) struct PeerDirectory {
    peers: RwLock<BTreeMap<PeerId, PeerRecord>>,
    tokens: RwLock<BTreeMap<SessionToken, Arc<PeerSession>>>,
}

impl PeerDirectory {
    pub(crate) fn peers(&self) -> RwLockReadGuard<'_, BTreeMap<PeerId, PeerRecord>> {
        self.peers.read().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn peers_mut(&self) -> RwLockWriteGuard<'_, BTreeMap<PeerId, PeerRecord>> {
        self.peers.write().unwrap_or_else(PoisonError::into_inner)
    }

    fn tokens_mut(&self) -> RwLockWriteGuard<'_, BTreeMap<SessionToken, Arc<PeerSession>>> {
        self.tokens.write().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the session with the token of a batch.
    pub(crate) fn session_of(&self, token: SessionToken) -> Option<Arc<PeerSession>> {
        self.tokens.read().unwrap_or_else(PoisonError::into_inner).get(&token).cloned()
    }

    /// Returns the budgets for a listed peer's in-progress requests.
    pub(crate) fn work_of(&self, peer: PeerId) -> Option<Arc<PeerWork>> {
        self.peers().get(&peer).map(|record| Arc::clone(&record.work))
    }

    /// Returns the next action for a peer's dialer.
    pub(crate) fn next_dialer_action(&self, peer: PeerId) -> DialerAction {
        let peers = self.peers();
        let Some(record) = peers.get(&peer) else { return DialerAction::Stop };
        match record.current() {
            Some(session) => DialerAction::Wait(Arc::clone(session)),
            None => DialerAction::Dial(record.address.clone()),
        }
    }

    /// Records that a session is about to be offered to a peer. Fails if the peer's own connection
    /// has arrived in the meantime. Call this only after the socket has connected. An offering node
    /// may reject the peer's connection, and a node that cannot reach the peer must not do that.
    pub(crate) fn offer(&self, peer: PeerId) -> Result<(), PeerFault> {
        let mut peers = self.peers_mut();
        let record = peers.get_mut(&peer).ok_or(PeerFault::Removed)?;
        if record.current().is_some() {
            return Err(PeerFault::Duplicate);
        }
        record.is_offering = true;
        Ok(())
    }

    /// Records a failed dial and returns the number of attempts.
    pub(crate) fn dial_failed(&self, peer: PeerId, fault: PeerFault) -> u32 {
        let mut peers = self.peers_mut();
        let Some(record) = peers.get_mut(&peer) else { return 0 };
        record.is_offering = false;
        record.attempts = record.attempts.saturating_add(1);
        record.fault = fault;
        record.attempts
    }

    /// Registers a session that this node dialled, unless the peer's own connection already exists.
    pub(crate) fn dialed(&self, session: &Arc<PeerSession>) -> Result<(), PeerFault> {
        let mut peers = self.peers_mut();
        let record = peers.get_mut(&session.peer).ok_or(PeerFault::Removed)?;
        record.is_offering = false;
        if record.current().is_some() {
            return Err(PeerFault::Duplicate);
        }
        self.install(record, session);
        Ok(())
    }

    /// Registers a session that a peer dialled and returns the session that it replaces. Fails if
    /// the peer's connection is not the one to keep.
    pub(crate) fn incoming(
        &self,
        own: PeerId,
        session: &Arc<PeerSession>,
    ) -> Result<Option<Arc<PeerSession>>, PeerFault> {
        let mut peers = self.peers_mut();
        let record = peers.get_mut(&session.peer).ok_or(PeerFault::UnknownPeer)?;
        let current = record.current().cloned();
        let existing = current.as_ref().map(|current| Existing {
            is_ours: current.initiator == own,
            is_same_incarnation: current.incarnation == session.incarnation,
        });
        let dialled = InboundSession {
            is_own_id_smaller: own < session.peer,
            is_offering: record.is_offering,
            existing,
        };
        if !dialled.is_kept() {
            return Err(PeerFault::Duplicate);
        }
        self.install(record, session);
        Ok(current)
    }

    fn install(&self, record: &mut PeerRecord, session: &Arc<PeerSession>) {
        record.session = Some(Arc::clone(session));
        record.fault = PeerFault::Opening;
        self.tokens_mut().insert(session.token, Arc::clone(session));
    }

    /// Records that the session is open for calls.
    pub(crate) fn opened(&self, session: &PeerSession) {
        if let Some(record) = self.peers_mut().get_mut(&session.peer) {
            record.attempts = 0;
        }
    }

    /// Removes a session that has ended.
    pub(crate) fn closed(&self, session: &PeerSession, fault: PeerFault, now_micros: u64) {
        self.tokens_mut().remove(&session.token);
        let mut peers = self.peers_mut();
        let Some(record) = peers.get_mut(&session.peer) else { return };
        if record.session.as_ref().is_some_and(|current| current.number == session.number) {
            record.session = None;
            record.fault = fault;
            record.since_micros = now_micros;
        }
    }

    /// Returns all sessions.
    pub(crate) fn sessions(&self) -> Vec<Arc<PeerSession>> {
        self.peers().values().filter_map(|record| record.session.clone()).collect()
    }
}

/// The session that exists when another connection from the same peer arrives.
#[derive(Debug, Clone, Copy)]
struct Existing {
    is_ours: bool,
    is_same_incarnation: bool,
}

/// A session that a peer dialled, with this side's current state for the same peer.
#[derive(Debug, Clone, Copy)]
struct InboundSession {
    is_own_id_smaller: bool,
    /// Whether this side is dialling the peer too.
    is_offering: bool,
    existing: Option<Existing>,
}

impl InboundSession {
    /// Returns whether the inbound session is kept. Both sides must reach the same decision: the
    /// connection opened by the smaller ID wins, and a node dials only while it has no session.
    fn is_kept(self) -> bool {
        match self.existing {
            None => !(self.is_own_id_smaller && self.is_offering),
            // The peer also dialled the existing session. It dials only when it has no session, so
            // it must have lost that one.
            Some(Existing { is_ours: false, .. }) => true,
            // The peer has restarted, so it no longer has the existing session.
            Some(Existing { is_same_incarnation: false, .. }) => true,
            // Both sides dialled. If the peer has in fact lost this node's session, missing
            // heartbeats will reveal it.
            Some(Existing { is_ours: true, is_same_incarnation: true }) => !self.is_own_id_smaller,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_of_two_connections_is_kept() {
        let ours = |is_same_incarnation| Some(Existing { is_ours: true, is_same_incarnation });
        let theirs = Some(Existing { is_ours: false, is_same_incarnation: true });
        let cases = [
            // Each case: whether this node's ID is smaller, whether it is offering, the existing
            // session, and whether the inbound session is kept.
            (true, false, None, true),
            (true, true, None, false),
            (false, false, None, true),
            (false, true, None, true),
            (true, false, theirs, true),
            (false, false, theirs, true),
            (true, false, ours(false), true),
            (false, false, ours(false), true),
            (true, false, ours(true), false),
            (false, false, ours(true), true),
        ];
        for (is_own_id_smaller, is_offering, existing, expected) in cases {
            let dialled = InboundSession { is_own_id_smaller, is_offering, existing };
            assert_eq!(dialled.is_kept(), expected, "{dialled:?}");
        }
    }

    #[test]
    fn crossed_dials_end_in_one_session() {
        // Both sides make an offer before receiving the other's. Exactly one of the two is
        // accepted.
        let lets_in = |is_own_id_smaller| {
            InboundSession { is_own_id_smaller, is_offering: true, existing: None }.is_kept()
        };
        let (smaller_lets_in, larger_lets_in) = (lets_in(true), lets_in(false));
        assert_eq!((smaller_lets_in, larger_lets_in), (false, true));
    }
}
