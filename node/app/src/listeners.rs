//! The listeners of a node. They are bound before anything else starts, and use TLS if clients must
//! authenticate.

use node_auth::ClientCertificate;
use schema_env::{Listener, Network};

use crate::config::NodeConfig;
use crate::error::NodeError;
use crate::security::Guard;

/// An optional listener.
pub(crate) type OptionalListener = Option<Box<dyn Listener>>;

#[derive(Default)]
pub(crate) struct Listeners {
    pub(crate) mllp: OptionalListener,
    pub(crate) http: OptionalListener,
    pub(crate) rpc: OptionalListener,
    pub(crate) dicom: OptionalListener,
}

impl Listeners {
    pub(crate) async fn bind(
        network: &dyn Network,
        config: &NodeConfig,
    ) -> Result<Self, NodeError> {
        let imaging = config.imaging.as_ref();
        Ok(Self {
            dicom: bind(network, imaging.and_then(|imaging| imaging.dicom.as_ref())).await?,
            mllp: bind(network, config.mllp.as_ref()).await?,
            http: bind(network, config.http.as_ref()).await?,
            rpc: bind(network, config.rpc.as_ref()).await?,
        })
    }

    /// Wraps the listeners in TLS. HL7 v2 senders can authenticate only with a client certificate.
    /// Other clients may use a token instead.
    pub(crate) fn protected(
        self,
        guard: Option<&Guard>,
        config: &NodeConfig,
    ) -> Result<Self, NodeError> {
        let Some(guard) = guard else { return Ok(self) };
        let protect = |listener: OptionalListener, clients| {
            listener.map(|listener| guard.protect(listener, clients)).transpose()
        };
        let is_plain = config.imaging.as_ref().is_some_and(|imaging| imaging.is_plain);
        let dicom = match is_plain {
            true => self.dicom,
            false => protect(self.dicom, ClientCertificate::Required)?,
        };
        Ok(Self {
            dicom,
            mllp: protect(self.mllp, ClientCertificate::Required)?,
            http: self.http.map(|listener| guard.protect_web(listener)),
            rpc: protect(self.rpc, ClientCertificate::Optional)?,
        })
    }
}

async fn bind(
    network: &dyn Network,
    address: Option<&String>,
) -> Result<OptionalListener, NodeError> {
    let Some(address) = address else { return Ok(None) };
    match network.listen(address).await {
        Ok(listener) => Ok(Some(listener)),
        Err(error) if error.kind() == std::io::ErrorKind::AddrInUse => {
            Err(NodeError::AddressInUse { address: address.clone() })
        }
        Err(error) => {
            Err(NodeError::Listen { address: address.clone(), reason: error.to_string() })
        }
    }
}
