//! Integration tests of the gateways, through real sockets and through the router, on the in-memory
//! store.

#[cfg(test)]
mod http;
#[cfg(test)]
mod mllp;
