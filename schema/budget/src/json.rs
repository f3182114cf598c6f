//! Parses JSON within the memory budget. One pass over the bytes estimates the size of the parsed
//! value, and the parser allocates arrays and objects without spare capacity. This halves the
//! memory of a typical FHIR resource, whose arrays have one item and whose objects have one or two
//! members.

use std::fmt;

use serde::de::{DeserializeSeed, Deserializer, Error, MapAccess, SeqAccess, Visitor};
use serde_json::{Map, Value};

use crate::{Budget, OverBudget, PARSED_ALLOWANCE_BYTES};

/// The size of one value, excluding its heap allocations.
const VALUE_BYTES: usize = 72;
/// Additional bytes of an object member: its name, its hash and its slot in the table.
const MEMBER_BYTES: usize = 40;
/// Bytes of the hash table of a small object.
const OBJECT_BYTES: usize = 56;
/// The average bytes lost to rounding in a string's allocation.
const STRING_BYTES: usize = 6;
/// Additional bytes for a string in an array, such as a given name. Such strings are also indexed
/// and stored in the owning entity's state. A given name uses 400 to 480 bytes of peak memory.
const LISTED_STRING_BYTES: usize = 480;
/// Bytes per digit. Numbers store their digits as text.
const DIGIT_BYTES: usize = 4;
/// Inputs up to this length always fit the allowance, whatever they contain.
pub const UNCHECKED_BYTES_MAX: usize = PARSED_ALLOWANCE_BYTES / (VALUE_BYTES + OBJECT_BYTES);

/// The member name under which serde_json passes the digits of a number to a visitor.
const NUMBER_TOKEN: &str = "$serde_json::private::Number";

/// The reason why an input was not parsed.
#[derive(Debug, thiserror::Error)]
pub enum ParseError {
    /// The parsed value would exceed the memory budget.
    #[error(transparent)]
    OverBudget(#[from] OverBudget),
    /// The input is not valid JSON.
    #[error(transparent)]
    Syntax(#[from] serde_json::Error),
}

/// Parses an input within its budget.
///
/// # Errors
/// Returns [`ParseError`] if the input exceeds its budget or is not valid JSON.
pub fn parse(bytes: &[u8]) -> Result<Value, ParseError> {
    check(bytes)?;
    Ok(parse_unchecked(bytes)?)
}

/// Checks that the parsed value of a text fits the budget. Allocates nothing; invalid JSON is left
/// to the parser.
///
/// # Errors
/// Returns [`OverBudget`] if the estimated size exceeds the budget.
pub fn check(bytes: &[u8]) -> Result<(), OverBudget> {
    if bytes.len() <= UNCHECKED_BYTES_MAX {
        return Ok(());
    }
    Budget::for_input(bytes.len()).charge(estimate(bytes))
}

/// Estimates the size of the parsed value in bytes.
fn estimate(bytes: &[u8]) -> usize {
    let (mut total, mut in_string, mut is_escaped) = (0_usize, false, false);
    // A stack with one bit per open container, set for an array. The lowest bit is the innermost
    // container.
    let mut arrays = 0_u128;
    for byte in bytes {
        let cost = if in_string {
            in_string = is_escaped || *byte != b'"';
            is_escaped = !is_escaped && *byte == b'\\';
            1
        } else {
            in_string = *byte == b'"';
            match byte {
                b'[' | b'{' => arrays = (arrays << 1) | u128::from(*byte == b'['),
                b']' | b'}' => arrays >>= 1,
                _ => {}
            }
            match byte {
                b'"' if arrays & 1 == 1 => STRING_BYTES + LISTED_STRING_BYTES,
                b'"' => STRING_BYTES,
                b',' | b'[' => VALUE_BYTES,
                b'{' => VALUE_BYTES + OBJECT_BYTES,
                b':' => MEMBER_BYTES,
                b'0'..=b'9' => DIGIT_BYTES,
                _ => 0,
            }
        };
        total = total.saturating_add(cost);
    }
    total
}

/// Parses a text that was checked or stored earlier. The value equals that of
/// [`serde_json::from_slice`].
///
/// # Errors
/// Fails in the same cases as [`serde_json::from_slice`].
pub fn parse_unchecked(bytes: &[u8]) -> serde_json::Result<Value> {
    let mut deserializer = serde_json::Deserializer::from_slice(bytes);
    let value = Compact(&mut Vec::new()).deserialize(&mut deserializer)?;
    deserializer.end()?;
    Ok(value)
}

/// Builds values. The stack holds the members of all open objects, so that each object is allocated
/// once, when its size is known.
struct Compact<'a>(&'a mut Vec<(String, Value)>);

impl<'de> DeserializeSeed<'de> for Compact<'_> {
    type Value = Value;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Value, D::Error> {
        deserializer.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for Compact<'_> {
    type Value = Value;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("a JSON value")
    }

    fn visit_unit<E>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_bool<E>(self, value: bool) -> Result<Value, E> {
        Ok(Value::Bool(value))
    }

    fn visit_i64<E>(self, value: i64) -> Result<Value, E> {
        Ok(Value::from(value))
    }

    fn visit_u64<E>(self, value: u64) -> Result<Value, E> {
        Ok(Value::from(value))
    }

    fn visit_str<E>(self, value: &str) -> Result<Value, E> {
        Ok(Value::from(value))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut access: A) -> Result<Value, A::Error> {
        let mut items = Vec::new();
        while let Some(item) = access.next_element_seed(Compact(self.0))? {
            if items.len() == items.capacity() {
                items.reserve_exact(items.len().div_ceil(2).max(1));
            }
            items.push(item);
        }
        Ok(Value::Array(items))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut access: A) -> Result<Value, A::Error> {
        let start = self.0.len();
        while let Some(name) = access.next_key::<String>()? {
            if self.0.len() == start && name == NUMBER_TOKEN {
                let digits: String = access.next_value()?;
                return digits.parse().map(Value::Number).map_err(A::Error::custom);
            }
            let value = access.next_value_seed(Compact(self.0))?;
            self.0.push((name, value));
        }
        let mut members = Map::with_capacity(self.0.len() - start);
        for (name, value) in self.0.drain(start..) {
            members.insert(name, value);
        }
        Ok(Value::Object(members))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn list(item: &str, count: usize) -> Vec<u8> {
        format!("[{}]", vec![item; count].join(",")).into_bytes()
    }

    #[test]
    fn values_equal_those_of_serde_json() {
        let texts = [
            r#"{"b":1.0,"a":{"c":[1e-22,-0,-7,100,18446744073709551616],"d":{}},"e":[[],null]}"#,
            r#" [true, "a\"\u00e9", {"x":1,"y":2,"x":3}] "#,
            "1.50",
        ];
        for text in texts {
            let expected: Value = serde_json::from_str(text).unwrap();
            assert_eq!(parse(text.as_bytes()).unwrap().to_string(), expected.to_string());
        }
        for text in ["", "{", "[1,]", "1 2", &"[".repeat(1_000)] {
            assert!(matches!(parse(text.as_bytes()), Err(ParseError::Syntax(_))), "{text}");
        }
        assert_eq!(size_of::<Value>(), VALUE_BYTES);
    }

    #[test]
    fn dense_inputs_are_rejected_and_ordinary_ones_are_not() {
        for item in [r#""a""#, r#""n123456""#, "0", "[]", "{}", r#"{"a":{"b":1}}"#, r#""\\""#] {
            assert_eq!(check(&list(item, 300_000)), Err(OverBudget), "{item}");
            assert_eq!(check(&list(item, 10_000)), Ok(()), "{item}");
        }
        for length in [12, 16, 32] {
            let name = format!(r#""{}""#, "n".repeat(length));
            assert_eq!(check(&list(&name, 100_000)), Err(OverBudget), "names of {length} bytes");
        }
        let concept = r#"{"code":"A12345","display":"Cholera"}"#;
        assert_eq!(check(&list(concept, 100_000)), Ok(()));
        let text = format!(r#""\"{}""#, "{[,:".repeat(300_000));
        assert_eq!(check(text.as_bytes()), Ok(()), "strings contain no structure");
    }
}
