//! Outbound connections to subscription endpoints (webhooks) and HL7 v2 receivers. They use the
//! node's network, with TLS if the address or the configuration requires it.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use node_client::tls::{TlsConfig, believes_nobody, shake_hands};
use node_gateway::receiver::Receiver;
use node_gateway::webhook_target::WebhookTarget;
use node_outbound::post::Dial;
use schema_env::Network;
use schema_env::net::{BoxedDuplex, NetFuture};

/// Opens connections to subscription endpoints and HL7 v2 receivers.
pub(crate) struct OutboundDialer {
    network: Arc<dyn Network>,
    tls: Arc<TlsConfig>,
    receivers: BTreeMap<String, Arc<TlsConfig>>,
}

impl OutboundDialer {
    /// Creates a dialler that trusts only the certificates configured by the operator.
    pub(crate) fn new(
        network: Arc<dyn Network>,
        tls: Option<Arc<TlsConfig>>,
        receivers: BTreeMap<String, Arc<TlsConfig>>,
    ) -> Self {
        Self { network, tls: tls.unwrap_or_else(|| Arc::new(believes_nobody())), receivers }
    }

    async fn connect(&self, target: &WebhookTarget) -> io::Result<BoxedDuplex> {
        let stream = self.network.connect(&target.address).await?;
        if !target.is_tls {
            return Ok(Box::new(stream));
        }
        shake_hands(&self.tls, &target.address, stream).await
    }

    async fn connect_receiver(&self, receiver: &Receiver) -> io::Result<BoxedDuplex> {
        let stream = self.network.connect(&receiver.address).await?;
        match self.receivers.get(&receiver.name) {
            Some(tls) => shake_hands(tls, &receiver.address, stream).await,
            None if receiver.is_tls => Err(io::ErrorKind::InvalidInput.into()),
            None => Ok(Box::new(stream)),
        }
    }
}

impl Dial for OutboundDialer {
    fn dial<'a>(&'a self, target: &'a WebhookTarget) -> NetFuture<'a, BoxedDuplex> {
        Box::pin(self.connect(target))
    }

    fn dial_receiver<'a>(&'a self, receiver: &'a Receiver) -> NetFuture<'a, BoxedDuplex> {
        Box::pin(self.connect_receiver(receiver))
    }
}
