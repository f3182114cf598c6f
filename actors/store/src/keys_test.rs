//! Tests of the key layout: keys round-trip through their parsers, and ranges contain exactly the
//! intended keys.

use super::*;

const HASHES: [u64; 7] = [0, 1, 255, 256, 1 << 40, u64::MAX - 1, u64::MAX];

fn entity(hash: u64, key: &'static str) -> EntityRef<'static> {
    EntityRef { hash, tenant: "north", kind: 1, key }
}

#[test]
fn keys_round_trip_through_parsers() {
    for hash in HASHES {
        let who = entity(hash, "p\0 1");
        let owned = parse_entity(Family::Snapshot, &snapshot(who)).unwrap();
        assert_eq!(owned.as_ref(), who);
        assert_eq!(parse_entity(Family::DataKey, &data_key(who)).unwrap().as_ref(), who);
        let parsed = parse_sequenced(Family::Journal, &journal(who, hash)).unwrap();
        assert_eq!((parsed.0.as_ref(), parsed.1), (who, hash));
        let parsed = parse_sequenced(Family::Outbox, &outbox(who, 9)).unwrap();
        assert_eq!((parsed.0.as_ref(), parsed.1), (who, 9));
        let parsed = parse_audit_by_entity(&audit_by_entity(who, 7, hash)).unwrap();
        assert_eq!((parsed.0.as_ref(), parsed.1, parsed.2), (who, 7, hash));
        let parsed = parse_timer(&timer(u16::MAX, -5, who, "silence")).unwrap();
        assert_eq!((parsed.shard, parsed.due_unix_micros), (u16::MAX, -5));
        assert_eq!((parsed.entity.as_ref(), parsed.name.as_str()), (who, "silence"));
    }
    assert_eq!(parse_owner(&owner(17)), Ok(17));
    assert_eq!(parse_audit(Family::AuditLeaf, &audit_leaf(3, 4)), Ok((3, 4)));
    assert_eq!(parse_audit(Family::AuditHead, &audit_head(3, 4)), Ok((3, 4)));
    assert!(parse_owner(&quarantine(12)).is_err());
}

#[test]
fn sequences_sort_by_number() {
    let who = entity(5, "p");
    for pair in [0, 1, 9, 10, 255, 256, 65_535, 65_536, u64::MAX].windows(2) {
        assert!(journal(who, pair[0]) < journal(who, pair[1]), "{pair:?}");
        assert!(audit_leaf(1, pair[0]) < audit_leaf(1, pair[1]), "{pair:?}");
        assert!(resource(who, "A", "b", pair[0]) < resource(who, "A", "b", pair[1]), "{pair:?}");
    }
}

#[test]
fn time_index_keys_sort_by_time_then_sequence() {
    let who = entity(7, "p");
    let places = [(i64::MIN, 1), (-5, 9), (-5, 256), (0, 0), (1, 3), (i64::MAX, 1)];
    for part in [TimeIndexEntryKind::Row, TimeIndexEntryKind::Block] {
        for pair in places.windows(2) {
            assert!(moment(who, part, pair[0]) < moment(who, part, pair[1]), "{pair:?}");
            assert_eq!(parse_time_index_key(&moment(who, part, pair[0])), Ok(pair[0]));
            assert!(moments(who, part).contains(&moment(who, part, pair[0])));
        }
    }
    assert!(
        !moments(who, TimeIndexEntryKind::Row).intersects(&moments(who, TimeIndexEntryKind::Block))
    );
}

#[test]
fn families_do_not_overlap() {
    let all = [
        Family::Owner,
        Family::HoldMark,
        Family::Journal,
        Family::Snapshot,
        Family::CommandDone,
        Family::MessageDone,
        Family::AuditLeaf,
        Family::AuditHead,
        Family::AuditByEntity,
        Family::Outbox,
        Family::Inbox,
        Family::Timer,
        Family::Resource,
        Family::Moment,
        Family::Index,
        Family::DataKey,
        Family::Quarantine,
        Family::Raw,
        Family::Meta,
    ];
    for (position, first) in all.iter().enumerate() {
        for second in &all[position + 1..] {
            let apart = !family_range(*first).intersects(&family_range(*second));
            assert!(apart, "{first:?} {second:?}");
        }
    }
}

#[test]
fn ranges_contain_only_their_own_keys() {
    let range = entity_range(Family::Journal, entity(5, "p"));
    assert!(range.contains(&journal(entity(5, "p"), 0)));
    assert!(range.contains(&journal(entity(5, "p"), u64::MAX)));
    assert!(!range.contains(&journal(entity(5, "p1"), 0)));
    assert!(!range.contains(&journal(entity(6, "p"), 0)));
    let from = journal_from(entity(5, "p"), 7);
    assert!(!from.contains(&journal(entity(5, "p"), 6)));
    assert!(from.contains(&journal(entity(5, "p"), 7)));
    let due = timers_due(2, 1000);
    for (shard, micros, inside) in
        [(2, -1, true), (2, 0, true), (2, 1000, true), (2, 1001, false), (1, 5, false)]
    {
        assert_eq!(due.contains(&timer(shard, micros, entity(9, "p"), "n")), inside, "{micros}");
    }
    assert!(audit_leaves_from(1, 256).contains(&audit_leaf(1, u64::MAX)));
    assert!(!audit_leaves_from(1, 256).contains(&audit_leaf(1, 255)));
    assert!(!audit_leaves_from(1, 256).contains(&audit_leaf(2, 256)));
    assert!(raw_range(&[7; 32]).contains(&raw_chunk(&[7; 32], Some(entity(1, "p")), 0)));
    assert!(!raw_range(&[7; 32]).contains(&raw_chunk(&[8; 32], None, 0)));
    let versions = resource_versions(entity(1, "p"), "Patient", "x");
    assert!(versions.contains(&resource(entity(1, "p"), "Patient", "x", 3)));
    assert!(!versions.contains(&resource(entity(1, "p"), "Patient", "x1", 3)));
    let of_type = resources_of_type(entity(1, "p"), "Patient");
    assert!(of_type.contains(&resource(entity(1, "p"), "Patient", "x1", 3)));
    assert!(!of_type.contains(&resource(entity(1, "p"), "Patients", "x1", 3)));
}
