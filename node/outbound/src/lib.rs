//! Delivery to other systems: FHIR subscriptions and outbound HL7 v2. The HTTP handlers of the
//! subscription operations are in `node/fhir`.
//!
//! | module | purpose |
//! |---|---|
//! | `subscriptions` | finds subscription events and sends notifications |
//! | `hl7` | sends HL7 v2 messages to receivers |
//! | `change` | determines which resources a command changed |
//! | `post` | sends one HTTP request to a subscriber |

pub(crate) mod change;
pub mod hl7;
pub mod post;
pub mod subscriptions;
