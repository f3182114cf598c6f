//! Converts X12 claims, payments, enrolments and related inquiries to FHIR resources, and generates
//! the acknowledgements that a receiver must send.
//!
//! | module | purpose |
//! |---|---|
//! | `text`, `segment`, `envelope`, `hierarchy`, `find` | parsing bytes into segments and loops |
//! | `dictionary` | segment and element definitions |
//! | `context`, `part_builder` | the current transaction and the resources of one `Part` |
//! | `party`, `insured`, `coverage`, `codes`, `money`, `payment` | shared structures |
//! | `claim` | 837 |
//! | `remittance` | 835 |
//! | `enrolment` | 834 |
//! | `eligibility` | 270, 271 |
//! | `status` | 276, 277 |
//! | `review` | 278 |
//! | `premium` | 820 |
//! | `received_acks` | received TA1, 997 and 999 |
//! | `acknowledge` | outgoing TA1, 997 and 999 |
//! | `identity` | matching claims and responses to stored claims |
//! | `unpaid` | unpaid claim amounts, with their age and reasons |

mod acknowledge;
mod claim;
mod codes;
mod context;
mod coverage;
mod dictionary;
mod eligibility;
mod enrolment;
mod envelope;
mod find;
mod hierarchy;
mod identity;
mod insured;
pub mod limits;
mod money;
mod part_builder;
mod party;
mod payment;
mod premium;
mod read;
mod reasons;
mod received_acks;
mod remittance;
mod review;
mod segment;
mod segment_values;
mod status;
mod systems;
mod text;
mod unpaid;

pub use acknowledge::{Verdict, X12Acknowledgement, acknowledge};
pub use identity::{ClaimMatch, match_claim, match_response_to_claim, payer_numbers};
pub use read::{read, read_parts, test_interchanges};
pub use unpaid::{Unpaid, UnpaidReason, unpaid};
