# Stored formats of the facility entity: events, state, and the notices sent to it.
@0x88a629ab3db13b57;

using Common = import "common.capnp";

enum BedStatus {
  unknown @0;
  ready @1;
  reserved @2;
  dirty @3;
  cleaning @4;
  blocked @5;
  closed @6;
}

struct BedKey {
  ward @0 :Text;  # PL.1
  room @1 :Text;  # may be empty
  bed @2 :Text;  # may be empty
}

# The facility's copy of an encounter, identified by patient and encounter id.
struct Stay {
  encounter @0 :Text;  # encounter id, unique within the patient
  patient @1 :Common.EntityId;  # the patient
  revision @2 :UInt64;  # incremented by the patient entity
  movements @3 :List(Common.Movement);  # sorted by time, kind, message id
}

struct BedStatusSet {
  bed @0 :BedKey;  # the bed
  status @1 :BedStatus;  # the new status; never unknown
  atUnixMicros @2 :Int64;  # when it was set
}

# Finished encounters that were evicted from the in-memory state.
struct StaysLeft {
  stays @0 :List(StayName);
  untilUnixMicros @1 :Int64;  # none of them occupied a bed from this time on
}

struct StayName {
  patient @0 :Common.EntityId;  # the patient
  encounter @1 :Text;  # encounter id, unique within the patient
}

struct FacilityEvent {
  union {
    unset @0 :Void;
    stayNoted @1 :Stay;  # a patient's encounter changed
    bedStatusSet @2 :BedStatusSet;  # a bed's status was set
    resourceStored @3 :Common.ResourceMeta;  # a version of a resource was stored
    staysLeft @4 :StaysLeft;  # finished encounters were evicted from the in-memory state
  }
}

struct FacilityState {
  stays @0 :List(Stay);  # sorted by patient and encounter
  beds @1 :List(BedStatusSet);  # all beds ever seen, sorted by ward, room, bed
  resources @2 :List(Common.ResourceMeta);  # current versions, sorted by type and id
  leftUntilUnixMicros @3 :Int64;  # `stays` is complete from this time on; 0: for all times
}

struct FacilityNotice {
  union {
    unset @0 :Void;
    stayChanged @1 :Stay;  # an encounter changed; contains the complete encounter
  }
}
