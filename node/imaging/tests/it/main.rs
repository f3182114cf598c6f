//! Tests of the image archive and its services over real sockets.

#![expect(clippy::disallowed_methods, reason = "the corpus path is an environment variable")]
#![expect(clippy::unwrap_used, reason = "a panic fails the test")]

mod archive;
mod bucket;
mod corpus;
mod durability;
mod identity;
mod pixels;
mod rejections;
mod research;
mod scu;
mod services;
mod steps;
mod web;
mod world;
