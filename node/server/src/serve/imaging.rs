//! The `[imaging]` configuration section: where images are stored and which systems send and
//! receive them.

use std::path::PathBuf;

use node_app::config::imaging::ImagingConfig;
use node_app::imaging::{Peer, Peers};
use node_cli::failure::Failure;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::object_store::folder_or_bucket;

/// The maximum length of an AE title, in characters.
const TITLE_LENGTH_MAX: usize = 16;

/// The `[imaging]` section.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct ImagingSection {
    /// Listen address for DICOM (C-STORE, C-FIND, C-MOVE and others), for example `0.0.0.0:11112`.
    /// If empty, DICOM services are disabled.
    pub(crate) dicom: String,
    /// The node's DICOM application entity (AE) title.
    title: String,
    /// Whether callers must address the node by the AE title in `title`.
    check_title: bool,
    /// Folder for the encrypted images, or `s3://bucket/prefix` in the object store. The nodes of a
    /// cluster must share it. If empty, `images` in the data directory is used.
    pub(super) folder: PathBuf,
    /// Whether DICOM is served without TLS. Most devices need this. Callers are then identified
    /// only by AE title and address, so keep them on an isolated network.
    plain_text: bool,
    /// DICOM peers, one string each. `title=CT1 from=10.0.0.5 account=ct1` may connect from that
    /// address and acts as that account. `title=PACS address=10.0.0.9:104` is a C-MOVE destination.
    /// `issuer=NORTH` sets the assigning authority of the peer's patient IDs.
    peers: Vec<String>,
    /// Whether instances stay available after an IOCM rejection note for quality reasons. Other
    /// rejection notes always hide them.
    show_rejected_for_quality: bool,
}

impl Default for ImagingSection {
    fn default() -> Self {
        Self {
            dicom: String::new(),
            title: "MEDULLA".to_owned(),
            check_title: false,
            folder: PathBuf::new(),
            plain_text: false,
            peers: Vec::new(),
            show_rejected_for_quality: false,
        }
    }
}

impl ImagingSection {
    /// Converts the section to the node's configuration.
    ///
    /// # Errors
    /// Returns [`Failure::Usage`] if an AE title, address or peer is invalid.
    pub(crate) fn config(&self) -> Result<ImagingConfig, Failure> {
        let known = self.peers.iter().map(|text| peer(text)).collect::<Result<_, _>>()?;
        let peers = Peers { title: title(&self.title)?, known, checks_title: self.check_title };
        let (folder, bucket) = folder_or_bucket("[imaging] folder", &self.folder)?;
        let dicom = (!self.dicom.is_empty()).then(|| self.dicom.clone());
        Ok(ImagingConfig {
            folder,
            bucket,
            dicom,
            is_plain: self.plain_text,
            peers,
            shows_rejected_for_quality: self.show_rejected_for_quality,
        })
    }
}

fn title(text: &str) -> Result<String, Failure> {
    let is_plain = |byte: u8| matches!(byte, b' '..=b'~') && byte != b'\\';
    if text.trim().is_empty() || text.len() > TITLE_LENGTH_MAX || !text.bytes().all(is_plain) {
        let reason = format!(
            "[imaging] {text:?} is not a valid AE title: expected up to 16 printable ASCII \
             characters"
        );
        return Err(Failure::usage(reason));
    }
    Ok(text.trim().to_owned())
}

fn peer(text: &str) -> Result<Peer, Failure> {
    let wrong = |what: &str| Failure::usage(format!("[imaging] peer {text:?}: {what}"));
    let mut peer = Peer::default();
    for part in text.split_whitespace() {
        let (key, value) = part.split_once('=').ok_or_else(|| wrong("expected key=value"))?;
        match key {
            "title" => peer.title = title(value)?,
            "address" if value.contains(':') => value.clone_into(&mut peer.address),
            "address" => return Err(wrong("address must be host:port")),
            "from" => {
                let addresses = value.split(',').map(str::parse).collect::<Result<_, _>>();
                peer.calls_from =
                    addresses.map_err(|_| wrong("from must be a list of IP addresses"))?;
            }
            "account" => value.clone_into(&mut peer.account),
            "issuer" => value.clone_into(&mut peer.issuer),
            _ => return Err(wrong("valid keys are title, address, from, account and issuer")),
        }
    }
    if peer.title.is_empty() { Err(wrong("title is missing")) } else { Ok(peer) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dicom_peers_are_parsed() {
        let ct = peer("title=CT1 from=10.0.0.5,::1 account=ct1 issuer=urn:oid:1.2.3").unwrap();
        assert_eq!(
            (ct.title.as_str(), ct.account.as_str(), ct.calls_from.len()),
            ("CT1", "ct1", 2)
        );
        let pacs = peer("title=PACS address=pacs.example:104").unwrap();
        assert_eq!(pacs.address, "pacs.example:104");
        for wrong in [
            "",
            "CT1",
            "from=10.0.0.5",
            "title=CT1 from=somewhere",
            "title=CT1 address=pacs",
            "title=AVERYLONGTITLEINDEED",
            "title=CT1 port=104",
        ] {
            assert!(peer(wrong).is_err(), "{wrong}");
        }
    }
}
