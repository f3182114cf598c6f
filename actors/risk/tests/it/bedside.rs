//! Tests of on-demand bedside scores: table boundaries, published examples, real-world diagnosis
//! code formats, and properties that hold for any input.

mod charlson;
mod corpus;
mod edges;
mod liver;
mod missing;
mod people;
mod properties;
