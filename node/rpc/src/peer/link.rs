//! The integration with `ractor` and its cluster crate, `ractor_cluster`. It has two kinds of
//! actor: the gateway, which is the only one that peers can reach, and one host actor per session,
//! which replaces the cluster crate's node server.
//!
//! The node server is replaced because it accepts its own connections, performs TLS handshakes
//! sequentially without a timeout, and resolves duplicate connections by unauthenticated names. The
//! crate's sessions are still used for framing, writing and creating local proxies of remote
//! gateways.

use std::sync::{Arc, OnceLock, Weak};

use ractor::message::{BoxedDowncastErr, SerializedMessage};
use ractor::registry::pid_registry;
use ractor::{Actor, ActorId, ActorProcessingErr, ActorRef, Message, SupervisionEvent};
use ractor_cluster::node::{NodeConnectionMode, SessionCheckReply};
use ractor_cluster::{
    ClusterBidiStream, NetworkStream, NodeServerMessage, NodeSession, NodeSessionMessage,
};
use tokio::sync::oneshot;

use super::id::PeerId;
use super::node::Node;
use super::stream::MeteredStream;

/// A batch for a gateway. The bytes are moved, and copied once into the cluster's frame.
pub(crate) struct GatewayMessage(pub(crate) Vec<u8>);

impl Message for GatewayMessage {
    fn serializable() -> bool {
        true
    }

    fn serialize(self) -> Result<SerializedMessage, BoxedDowncastErr> {
        Ok(SerializedMessage::Cast { variant: String::new(), args: self.0, metadata: None })
    }

    fn deserialize(message: SerializedMessage) -> Result<Self, BoxedDowncastErr> {
        match message {
            SerializedMessage::Cast { args, .. } => Ok(Self(args)),
            SerializedMessage::Call { .. } | SerializedMessage::CallReply(..) => {
                Err(BoxedDowncastErr)
            }
        }
    }
}

/// The actor that receives the batches of all peers. There is one per network.
pub(crate) struct Gateway;

/// A reference from a gateway to its network, set once the network exists.
pub(crate) type NodeSlot = Arc<OnceLock<Weak<Node>>>;

impl Actor for Gateway {
    type Msg = GatewayMessage;
    type State = NodeSlot;
    type Arguments = NodeSlot;

    async fn pre_start(
        &self,
        _myself: ActorRef<Self::Msg>,
        slot: NodeSlot,
    ) -> Result<Self::State, ActorProcessingErr> {
        Ok(slot)
    }

    async fn handle(
        &self,
        _myself: ActorRef<Self::Msg>,
        batch: Self::Msg,
        slot: &mut Self::State,
    ) -> Result<(), ActorProcessingErr> {
        if let Some(node) = slot.get().and_then(Weak::upgrade) {
            node.receive(&batch.0);
        }
        Ok(())
    }
}

/// Runs one session of the cluster crate.
pub(crate) struct SessionHost;

/// The arguments for starting a session of the cluster crate.
pub(crate) struct HostStart {
    pub(crate) number: u64,
    pub(crate) own: PeerId,
    pub(crate) is_server: bool,
    /// The cluster cookie, derived from this connection's secret and therefore unique to it.
    pub(crate) cookie: String,
    pub(crate) stream: MeteredStream,
    pub(crate) frame_bytes_max: u64,
    /// The actor ID of the peer's gateway, from its greeting.
    pub(crate) gateway: u64,
    /// Receives the peer's gateway once it is reachable. Dropped if it cannot be reached.
    pub(crate) ready: oneshot::Sender<ActorRef<GatewayMessage>>,
}

pub(crate) struct HostState {
    session: ActorRef<NodeSessionMessage>,
    gateway: ActorId,
    ready: Option<oneshot::Sender<ActorRef<GatewayMessage>>>,
}

impl HostState {
    /// Called when the cluster session has exchanged its state, so a local proxy of the peer's
    /// gateway exists.
    fn become_ready(&mut self) {
        // Stop monitoring the registry. Otherwise every entity that starts or stops in this process
        // would send a message to every session. The local gateways are already announced, and no
        // other actor is remotable.
        pid_registry::demonitor(self.session.get_id());
        let children = self.session.get_cell().get_children();
        let mirror = children.into_iter().find(|child| child.get_id() == self.gateway);
        if let (Some(ready), Some(mirror)) = (self.ready.take(), mirror) {
            drop(ready.send(mirror.into()));
        }
    }
}

impl Actor for SessionHost {
    type Msg = NodeServerMessage;
    type State = HostState;
    type Arguments = HostStart;

    async fn pre_start(
        &self,
        myself: ActorRef<Self::Msg>,
        start: HostStart,
    ) -> Result<Self::State, ActorProcessingErr> {
        // `ractor_cluster` does not export the type of a node name. To obtain a value, build a
        // message with a default name and destructure it.
        let holder = NodeServerMessage::UpdateSession {
            actor_id: myself.get_id(),
            name: Default::default(),
        };
        let NodeServerMessage::UpdateSession { mut name, .. } = holder else {
            return Err("no name".into());
        };
        name.name = start.own.certificate_name();
        name.connection_string.clone_from(&name.name);
        let mode = NodeConnectionMode::Isolated;
        let session = NodeSession::new(
            start.number,
            start.is_server,
            start.cookie,
            myself.clone(),
            name,
            mode,
        )
        .with_max_inbound_frame_size(start.frame_bytes_max);
        let (reader, writer) = Box::new(start.stream).split();
        let stream =
            NetworkStream::External { peer_label: None, local_label: None, reader, writer };
        let (session, _) = Actor::spawn_linked(None, session, stream, myself.get_cell()).await?;
        let gateway = ActorId::Remote { node_id: start.number, pid: start.gateway };
        Ok(HostState { session, gateway, ready: Some(start.ready) })
    }

    async fn handle(
        &self,
        _myself: ActorRef<Self::Msg>,
        message: Self::Msg,
        state: &mut Self::State,
    ) -> Result<(), ActorProcessingErr> {
        match message {
            // Duplicate connections are resolved before they become sessions; see `directory`.
            NodeServerMessage::CheckSession { reply, .. } => {
                drop(reply.send(SessionCheckReply::NoOtherConnection));
            }
            NodeServerMessage::ConnectionReady(_) => state.become_ready(),
            NodeServerMessage::GetSessions(reply) => drop(reply.send(Default::default())),
            NodeServerMessage::ConnectionOpened { .. }
            | NodeServerMessage::ConnectionOpenedExternal { .. }
            | NodeServerMessage::ConnectionAuthenticated(_)
            | NodeServerMessage::UpdateSession { .. }
            | NodeServerMessage::SubscribeToEvents { .. }
            | NodeServerMessage::UnsubscribeToEvents(_)
            | NodeServerMessage::PortChanged { .. } => {}
        }
        Ok(())
    }

    async fn handle_supervisor_evt(
        &self,
        myself: ActorRef<Self::Msg>,
        event: SupervisionEvent,
        _state: &mut Self::State,
    ) -> Result<(), ActorProcessingErr> {
        // The session is the only child.
        if matches!(
            event,
            SupervisionEvent::ActorTerminated(..) | SupervisionEvent::ActorFailed(..)
        ) {
            myself.stop(None);
        }
        Ok(())
    }
}
