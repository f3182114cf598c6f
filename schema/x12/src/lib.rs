//! X12: claims, payments, enrolment and the questions about them, as FHIR resources; and the
//! answers that a receiver owes.
//!
//! | module | what it does |
//! |---|---|
//! | `text`, `segment`, `envelope`, `hierarchy`, `find` | bytes to segments and loops |
//! | `dictionary` | which segments and elements there are |
//! | `context`, `shelf` | a transaction, and the drafts of one part, while they are read |
//! | `party`, `insured`, `coverage`, `codes`, `money`, `payment` | what all transactions have |
//! | `claim` | 837 |
//! | `remittance` | 835 |
//! | `enrolment` | 834 |
//! | `eligibility` | 270, 271 |
//! | `status` | 276, 277 |
//! | `review` | 278 |
//! | `premium` | 820 |
//! | `answered` | TA1, 997 and 999 that came |
//! | `acknowledge` | TA1, 997 and 999 that are owed |
//! | `identity` | which stored claim a claim or a response is about |
//! | `unpaid` | what of the claims is not paid, since when and why |

mod acknowledge;
mod answered;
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
mod party;
mod payment;
mod premium;
mod read;
mod reasons;
mod remittance;
mod review;
mod segment;
mod shelf;
mod status;
mod systems;
mod text;
mod unpaid;

pub use acknowledge::{Answer, Verdict, acknowledge};
pub use identity::{ClaimMatch, answered_claim, payer_numbers, same_claim};
pub use read::{read, read_parts, test_interchanges};
pub use unpaid::{Unpaid, Why, unpaid};
