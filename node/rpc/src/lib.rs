//! The Cap'n Proto RPC server of a node (<https://capnproto.org/rpc.html>). It exposes patients,
//! devices and facilities as capabilities that can be restricted, can expire and can be revoked. It
//! also supports batches, and subscriptions that resume without gaps or duplicates. The calls are
//! documented in `rpc.capnp`. The entities make all domain decisions.

mod access;
mod admin;
mod alerts;
pub mod auth;
mod capability;
mod cohort;
mod connection;
mod device;
mod facility;
pub mod failure;
mod gate;
mod history;
pub mod limits;
mod observe;
mod patient;
mod patient_ref;
pub mod peer;
pub mod secured;
mod server;
mod service;
mod session;
mod stream;
mod subscribe;
mod timeline;
mod timestamps;
mod to_wire;

pub use auth::{
    Authenticator, Credentials, DevelopmentAuthenticator, Grants, Token, TokenAuthenticator,
};
pub use failure::Failure;
pub use limits::RpcLimits;
pub use server::{RpcExecution, RpcParts, RpcServer};
