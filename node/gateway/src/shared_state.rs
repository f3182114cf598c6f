//! State that the components of a node share, looked up by type.
//!
//! Each component defines its own state type, so the gateway crate does not depend on the
//! components that use it.

use std::any::Any;
use std::sync::OnceLock;

/// At most one value of each type, created on first use and never removed.
#[derive(Default)]
pub struct SharedState(OnceLock<Box<Entry>>);

struct Entry {
    value: Box<dyn Any + Send + Sync>,
    next: SharedState,
}

impl SharedState {
    /// Returns the value of a type, creating the default value on the first call.
    pub fn get<T: Any + Default + Send + Sync>(&self) -> &T {
        let mut list = self;
        loop {
            let entry = list.0.get_or_init(|| {
                Box::new(Entry { value: Box::new(T::default()), next: Self::default() })
            });
            match entry.value.downcast_ref() {
                Some(value) => return value,
                None => list = &entry.next,
            }
        }
    }
}

impl std::fmt::Debug for SharedState {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("SharedState")
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU8, AtomicU16, Ordering};

    use super::*;

    #[test]
    fn each_type_has_one_value() {
        let state = SharedState::default();
        state.get::<AtomicU8>().store(1, Ordering::Relaxed);
        state.get::<AtomicU16>().store(2, Ordering::Relaxed);
        assert_eq!(state.get::<AtomicU8>().load(Ordering::Relaxed), 1);
        assert_eq!(state.get::<AtomicU16>().load(Ordering::Relaxed), 2);
        assert_eq!(SharedState::default().get::<AtomicU8>().load(Ordering::Relaxed), 0);
    }
}
