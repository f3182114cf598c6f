//! Blocking keys for patient matching: two records are compared only if they share a key. Most keys
//! combine two stable attributes, so that few unrelated people share a key and any single error
//! leaves other keys intact. Among 100,000 people, the most common names and birth dates share a
//! key with a few dozen others. Lookups read a bounded number of rows per key.

use std::collections::BTreeSet;

use sha2::{Digest, Sha256};

use crate::features::Features;
use crate::limits::{BLOCKING_KEYS_MAX, NUMBERS_KEYED_MAX, PHONES_KEYED_MAX};
use crate::names::Name;
use crate::person::Person;
use crate::text::phonetic_code;

/// The version of the key derivation. Keys are stored, so any change to the derivation needs a new
/// version.
pub const KEYS_VERSION: u32 = 1;

/// Returns a person's blocking keys, sorted, at most [`BLOCKING_KEYS_MAX`]. The keys are digests
/// that do not reveal names and are the same on every machine.
#[must_use]
pub fn blocking_keys(person: &Person) -> Vec<String> {
    keys_of(&Features::from(person))
}

/// Returns the blocking keys of a person whose features are already extracted.
#[must_use]
pub fn keys_of(person: &Features) -> Vec<String> {
    let texts = key_texts(person).into_iter().take(BLOCKING_KEYS_MAX);
    let keys: BTreeSet<String> = texts.map(|text| digest(&text)).collect();
    keys.into_iter().collect()
}

fn digest(text: &str) -> String {
    let digest = Sha256::digest(format!("medulla-blocking-{KEYS_VERSION}|{text}"));
    hex::encode(&digest[..8])
}

/// Returns the keys before hashing, each as its kind followed by its values.
fn key_texts(person: &Features) -> Vec<String> {
    let mut keys = Vec::new();
    let (family, given) = (phonetic_code(&person.family.joined), given_sound(&person.given));
    let mut pair = [family.as_str(), given.as_str()];
    pair.sort_unstable();
    let pair = if pair[0].is_empty() { String::new() } else { pair.concat() };
    // The last part of a double name is often used alone.
    let last = person.family.words.last().filter(|last| last.len() > 2);
    let last = last.map_or_else(String::new, |last| phonetic_code(last));
    let mut names = vec![family, given, last];
    names.dedup();
    let birth = person.birth.as_ref().and_then(|birth| birth.full_date()).unwrap_or_default();
    let day = birth.get(4..).unwrap_or_default();
    let address = &person.address;
    let house = address.house.as_deref().unwrap_or_default();
    let postcode = address.postcode.as_deref().unwrap_or_default();
    let street = phonetic_code(&address.longest);
    let mut add = |about: &str, parts: &[&str]| {
        if parts.iter().all(|part| !part.is_empty()) {
            keys.push(format!("{about}|{}", parts.join("|")));
        }
    };
    for number in person.numbers.iter().take(NUMBERS_KEYED_MAX) {
        add("number", &[&number.authority, &number.value]);
    }
    for phone in person.phones.iter().take(PHONES_KEYED_MAX) {
        add("phone", &[phone]);
    }
    add("birth", &[birth]);
    add("names", &[&pair]);
    for name in &names {
        add("name-day", &[name, day]);
        add("name-street", &[name, &street]);
    }
    add("house-postcode", &[house, postcode]);
    add("house-street", &[house, &street]);
    add("day-street", &[day, &street]);
    // If an identifier has one wrong digit, one of its halves is still correct, so each half gets
    // its own blocking keys.
    let personal = person.numbers.iter().find(|number| number.is_personal);
    if let Some(number) = personal.filter(|number| number.value.is_ascii()) {
        let (begin, end) = number.value.split_at(number.value.len() / 2);
        for name in names.iter().take(2) {
            add("number-begins", &[begin, name]);
            add("number-ends", &[end, name]);
        }
    }
    keys
}

/// Returns the phonetic code of the first given name. A first name of up to two letters is probably
/// a fragment, so all given names are used instead.
fn given_sound(given: &Name) -> String {
    let first = given.first();
    phonetic_code(if first.len() > 2 { first } else { &given.joined })
}
