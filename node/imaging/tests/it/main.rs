//! Tests of the image archive and its services over real sockets.

#![expect(clippy::disallowed_methods, reason = "tests find the corpus by environment")]
#![expect(clippy::print_stdout, reason = "what was skipped is for whoever runs the test")]
#![expect(clippy::unwrap_used, reason = "a helper that cannot go on fails the test")]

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
