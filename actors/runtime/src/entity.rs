//! The entities on this node. Each has one supervised actor that is loaded from the store, decides
//! its commands in order and is passivated when idle.

pub(crate) mod access;
pub(crate) mod activation;
pub(crate) mod actor;
pub(crate) mod command;
pub(crate) mod context;
pub(crate) mod decide;
pub(crate) mod dispatch;
pub(crate) mod holds;
pub(crate) mod passivation;
pub(crate) mod registry;
pub(crate) mod residents;
pub(crate) mod row_builder;
pub(crate) mod supervision;
