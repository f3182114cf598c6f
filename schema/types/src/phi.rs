//! `Phi<T>`: a wrapper that prevents patient data from being printed or serialised by accident
//! (PHI-1).

use std::cell::Cell;
use std::fmt;

use serde::ser::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// Patient data. `Debug` prints a placeholder, and `Display` is not implemented.
///
/// The content must be accessed explicitly, with [`Phi::expose`].
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct Phi<T>(T);

impl<T> Phi<T> {
    /// Wraps `value`.
    pub const fn new(value: T) -> Self {
        Self(value)
    }

    /// Returns the patient data. Use it only for a recipient who is authorised to see it.
    pub const fn expose(&self) -> &T {
        &self.0
    }

    /// Unwraps the patient data.
    pub fn into_exposed(self) -> T {
        self.0
    }
}

impl<T> From<T> for Phi<T> {
    fn from(value: T) -> Self {
        Self(value)
    }
}

impl<T> fmt::Debug for Phi<T> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("<phi>")
    }
}

thread_local! {
    /// Whether this thread is inside [`expose_to_peer`].
    static EXPOSED: Cell<bool> = const { Cell::new(false) };
}

/// A guard that restores `EXPOSED` when the scope ends, including on panic.
struct SerialScope {
    before: bool,
}

impl Drop for SerialScope {
    fn drop(&mut self) {
        EXPOSED.set(self.before);
    }
}

/// Allows patient data to be serialised for another node of this cluster. A [`Phi`] can be
/// serialised only inside `write`, on the current thread. Anywhere else serialisation fails
/// (PHI-1), so that a derived `Serialize` cannot leak patient data into a log line, JSON response
/// or cache file.
///
/// `write` must send its output only to a peer connection.
pub fn expose_to_peer<R>(write: impl FnOnce() -> R) -> R {
    let _scope = SerialScope { before: EXPOSED.replace(true) };
    write()
}

/// # Errors
/// Fails if called outside [`expose_to_peer`].
fn check_scope<S: Serializer>() -> Result<(), S::Error> {
    if EXPOSED.get() {
        return Ok(());
    }
    Err(S::Error::custom("patient data may only be serialised for a peer (PHI-1)"))
}

impl<T: Serialize> Serialize for Phi<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        check_scope::<S>()?;
        self.0.serialize(serializer)
    }
}

impl<'de, T: Deserialize<'de>> Deserialize<'de> for Phi<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        T::deserialize(deserializer).map(Self)
    }
}

/// Serialises raw patient data as a byte string. For use with `#[serde(with = ..)]`.
pub mod raw {
    use super::{Deserialize, Deserializer, Phi, Serialize, Serializer};
    use crate::octets::{OctetBuffer, Octets};

    /// # Errors
    /// Fails if called outside [`super::expose_to_peer`], or if the serializer fails.
    pub fn serialize<S: Serializer>(body: &Phi<Vec<u8>>, serializer: S) -> Result<S::Ok, S::Error> {
        super::check_scope::<S>()?;
        Octets(body.expose()).serialize(serializer)
    }

    /// # Errors
    /// Fails if the deserializer fails.
    pub fn deserialize<'de, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<Phi<Vec<u8>>, D::Error> {
        OctetBuffer::deserialize(deserializer).map(|bytes| Phi::new(bytes.0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn debug_hides_the_content_phi_1() {
        let name = Phi::new(String::from("CANARY-NAME"));
        assert_eq!(format!("{name:?}"), "<phi>");
        assert_eq!(format!("{:#?}", Some(name)), "Some(\n    <phi>,\n)");
    }
}
