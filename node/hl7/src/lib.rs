//! Inbound HL7 v2 and MLLP. The encoding is in `schema/hl7`, and delivery to receivers is in
//! `node/outbound`.
//!
//! | module | purpose |
//! |---|---|
//! | `message` | decodes, applies and acknowledges messages |
//! | `mllp` | the MLLP listener and its connections |

pub mod message;
pub mod mllp;
