//! Tests that blinded keys round-trip, ranges contain the same rows, and no personal string remains
//! in a key.

use actors_store::KeyRange;
use actors_store::keys::{self, EntityRef};

use super::*;

const ANNA: EntityRef<'_> =
    EntityRef { hash: 0x8123_4567_89ab_cdef, tenant: "north", kind: 1, key: "MRN-4711" };

fn places() -> KeyBlinder {
    KeyBlinder::new(&[3; 32])
}

fn placed(key: &[u8]) -> (Vec<u8>, Vec<u8>) {
    let (mut stored, mut texts) = (Vec::new(), Vec::new());
    places().blind_key(key, &mut stored, &mut texts).unwrap();
    (stored, texts)
}

fn all_kinds() -> Vec<(Bytes, KeyOwner)> {
    let of_anna = KeyOwner::Entity(ANNA.hash);
    let index = |name: &str| keys::index(name, "north");
    vec![
        (keys::journal(ANNA, 300), of_anna),
        (keys::snapshot(ANNA), of_anna),
        (keys::command_done(ANNA, "LAB", b"id\0with zero"), of_anna),
        (keys::outbox(ANNA, 0), of_anna),
        (keys::entity_range(Family::Inbox, ANNA).begin, of_anna),
        (keys::timer(3, -70_000, ANNA, "silence"), of_anna),
        (keys::resource(ANNA, "Observation", "o1", 2), of_anna),
        (keys::audit_by_entity(ANNA, 1, 2), KeyOwner::Tenant),
        (keys::message_done("north", "LAB", "MSG1"), KeyOwner::Tenant),
        (keys::audit_leaf(1, 2), KeyOwner::Store),
        (keys::quarantine(u64::MAX), KeyOwner::Store),
        (keys::raw_chunk(&[0; 32], None, 1), KeyOwner::Store),
        (keys::raw_chunk(&[0; 32], Some(ANNA), 1), KeyOwner::Named(1)),
        (index("live5").unsigned(1).unsigned(ANNA.hash).text(ANNA.key).finish(), of_anna),
        (index("known").unsigned(1).text(ANNA.key).finish(), KeyOwner::Named(1)),
        (
            index("identifier").text("123").text("").unsigned(1).text("k").finish(),
            KeyOwner::Named(1),
        ),
        (index("timer-of").unsigned(1).text(ANNA.key).text("silence").finish(), KeyOwner::Tenant),
        (index("waiting").bytes(&[0xFF; 32]).finish(), KeyOwner::Tenant),
    ]
}

#[test]
fn every_key_round_trips_and_has_its_owner() {
    for (key, whose) in all_kinds() {
        let (stored, texts) = placed(&key);
        let read = StoredKey::read(&stored).unwrap();
        assert_eq!(read.seen.key_owner(), Some(whose), "{key:?}");
        let (mut one, mut two) = (Vec::new(), Vec::new());
        let seen = places().blind_key(&key, &mut one, &mut two).unwrap();
        assert_eq!(seen.key_owner(), Some(whose), "{key:?}");
        let mut again = Vec::new();
        read.unblind(&texts, &mut again).unwrap();
        assert_eq!(again, key);
    }
}

#[test]
fn no_personal_string_remains_in_a_key() {
    for (key, _) in all_kinds() {
        let (stored, _) = placed(&key);
        for text in [&b"4711"[..], b"MSG1", b"with zero", b"123", b"o1"] {
            assert!(!stored.windows(text.len()).any(|part| part == text), "{key:?}");
        }
    }
}

/// Every range of the key layout contains the same rows before and after blinding.
#[test]
fn blinded_ranges_contain_the_same_rows() {
    let keys: Vec<Bytes> = all_kinds().into_iter().map(|(key, _)| key).collect();
    let resources = keys::index("resource", "north").text("Observation");
    let mut ranges = vec![
        keys::family_range(Family::Journal),
        keys::family_range(Family::Index),
        keys::entity_range(Family::Journal, ANNA),
        keys::entity_range(Family::Resource, ANNA),
        keys::journal_from(ANNA, 256),
        keys::journal_from(ANNA, 301),
        keys::timers_due(3, -70_000),
        keys::timers_due(3, -70_001),
        keys::resource_versions(ANNA, "Observation", "o1"),
        keys::resources_of_type(ANNA, "Observation"),
        keys::resources_of_type(ANNA, "Obs"),
        keys::raw_range(&[0; 32]),
        KeyRange::prefix(&resources.finish()),
        KeyRange::prefix(&keys::index("known", "north").unsigned(1).finish()),
        KeyRange::prefix(&keys::index("identifier", "north").text("123").finish()),
        KeyRange::prefix(&keys::index("identifier", "north").text("124").finish()),
    ];
    ranges.extend(keys.iter().map(|key| KeyRange::single(key)));
    for range in ranges {
        let places = places();
        let below = KeyRange {
            begin: places.bound(&range.begin).unwrap(),
            end: places.bound(&range.end).unwrap(),
        };
        for key in &keys {
            let (stored, _) = placed(key);
            assert_eq!(below.contains(&stored), range.contains(key), "{range:?} {key:?}");
        }
    }
}

#[test]
fn keys_outside_the_layout_are_rejected() {
    let (mut stored, mut texts) = (Vec::new(), Vec::new());
    for key in [&b""[..], b"k", b"\x02j", b"\x02nobody\x00", b"\x02j\x00\x02open"] {
        assert!(places().blind_key(key, &mut stored, &mut texts).is_err(), "{key:?}");
    }
    assert!(places().bound(b"\x02m\x00\x02north\x00\x02LA").is_err(), "part of a text");
    assert!(is_clear(&keys::meta("shard-count")) && is_clear(&keys::owner(1)));
    assert!(is_clear(&keys::family_range(Family::Meta).end));
    assert!(!is_clear(&keys::snapshot(ANNA)) && !is_clear(b"") && !is_clear(b"\x02mine\x00"));
}
