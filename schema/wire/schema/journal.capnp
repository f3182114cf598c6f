# Stored records other than the audit log: journal, snapshots, outbox, timers, resources, quarantine
# and idempotency records.
@0xf44985690da0d0bb;

using Common = import "common.capnp";
using Patient = import "patient.capnp";
using Device = import "device.capnp";
using Facility = import "facility.capnp";

struct JournalRecord {
  sequence @0 :UInt64;  # of the first event, within the entity, from 1
  recordedAtUnixMicros @1 :Int64;  # when it was recorded
  source @2 :Text;  # the source of the command
  commandId @3 :Text;  # unique within the source
  principal @4 :Text;  # the user or system that acted
  message @5 :Data;  # SHA-256 of the archived message, 32 bytes; null: none
  eventKind @6 :Common.EntityKind;  # the kind of entity; never unknown
  # The encoded events in order, each preceded by its length (four bytes, big-endian). Null in the
  # current format, which appends the events after the Cap'n Proto message.
  event @7 :Data;
}

struct SnapshotRecord {
  sequence @0 :UInt64;  # of the last event included
  stateHash @1 :Data;  # SHA-256 of state, 32 bytes; null: all zero
  kind @2 :Common.EntityKind;  # the kind of entity; never unknown
  state @3 :Data;  # the encoded state; null in the current format, which appends it to the message
  outboxNext @4 :UInt64;  # next outbox sequence number
}

struct DedupeRecord {
  content @0 :Data;  # SHA-256 of the command's content, 32 bytes; null: all zero
  outcome :union {
    unset @1 :Void;
    accepted @2 :Void;
    rejected @3 :Rejection;  # the reason for the rejection
  }
  reply @4 :Data;  # the data needed to respond to a duplicate
  atUnixMicros @5 :Int64;  # when the command was decided
  # The journal sequence number that the command's first event had, or would have had; from 1.
  # 0: unknown, because the record predates this field.
  sequence @6 :UInt64;
}

struct Rejection {
  code @0 :Text;  # stable error code
  reason @1 :Text;  # without patient data
}

struct OutboxRecord {
  sender @0 :Common.EntityId;  # the sending entity
  receiver @1 :Common.EntityId;  # the receiving entity
  sequence @2 :UInt64;  # within the sender
  atUnixMicros @3 :Int64;  # when it was decided
  notice :union {
    unset @4 :Void;
    patient @5 :Patient.PatientNotice;  # the receiver is a patient
    device @6 :Device.DeviceNotice;  # the receiver is a device
    facility @7 :Facility.FacilityNotice;  # the receiver is a facility
  }
}

struct TimerRecord {
  entity @0 :Common.EntityId;  # the owner of the timer
  name @1 :Text;  # unique within the entity
  dueUnixMicros @2 :Int64;  # when it fires
}

struct StoredResource {
  meta @0 :Common.ResourceMeta;  # the resource's metadata
  body :union {
    unset @1 :Void;
    json @2 :Data;  # FHIR JSON as it was sent
    observation @3 :Common.Observation;  # did not arrive as FHIR; rendered when read
    deleted @4 :Void;
  }
}

struct QuarantineRecord {
  id @0 :Text;  # the id shown to operators
  receivedAtUnixMicros @1 :Int64;  # when it arrived
  source @2 :Text;  # sending system, if known
  channel @3 :Text;  # mllp, fhir or file
  code @4 :Text;  # stable error code
  reason @5 :Text;  # without patient data
  location @6 :Text;  # segment, field or path; may be empty
  raw :union {
    unset @7 :Void;
    inline @8 :Data;  # the bytes as received
    archived @9 :Archived;  # the bytes are in the archive
  }
  contentType @10 :Text;  # media type
  attempts @11 :UInt32;  # number of processing attempts
  resolvedAt :union {
    unset @12 :Void;  # unresolved
    unixMicros @13 :Int64;  # when it was resolved
  }
  resolution @14 :Text;  # how it was resolved; may be empty
  tenant @15 :Text;  # the sender's tenant; null: the record predates multi-tenancy
}

# A reference to bytes in the archive of raw messages.
struct Archived {
  digest @0 :Data;  # SHA-256 of the bytes, 32 bytes; null: all zero
  lengthBytes @1 :UInt64;  # size in bytes
}

struct MessageRecord {
  content @0 :Data;  # SHA-256 of the message, 32 bytes; null: all zero
  firstSeenAtUnixMicros @1 :Int64;  # when it first arrived
  replyCode @2 :Text;  # for example AA; may be empty
  entity @3 :Common.EntityId;  # the subject of the message; null: unknown
}
