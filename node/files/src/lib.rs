//! Import of documents, claims, tables and device feeds. The format converters are in `schema/`.
//!
//! | module | purpose |
//! |---|---|
//! | `file` | an uploaded file and the result of its import |
//! | `import` | ingests formats other than FHIR and HL7 v2 ADT events and results |
//! | `device_feed` | ingests device measurements |
//! | `images` | the interface to the image archive |
//! | `rejection` | quarantines rejected files |

pub mod device_feed;
pub mod file;
pub mod images;
pub mod import;
pub mod rejection;
