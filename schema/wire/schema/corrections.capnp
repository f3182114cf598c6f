# Stored formats of corrections of misfiled data.
@0xc9a3e1f47b52d806;

using Common = import "common.capnp";
using Patient = import "patient.capnp";

enum Kind {
  unknown @0;  # unrecognised value; never written
  move @1;
  retract @2;
  split @3;
  revert @4;
}

enum ItemChange {
  unknown @0;  # unrecognised value; never written
  written @1;
  removed @2;  # rejected if it is sent again
  released @3;  # removed; the id can be used again
}

struct Item {
  resourceType @0 :Text;  # FHIR type
  id @1 :Text;  # logical id
  change @2 :ItemChange;  # the effect on this record
  previousVersion @3 :UInt64;  # the version that a revert restores; 0: none
  fingerprint @4 :UInt64;  # hash of the removed or written content
}

# One record's part of a correction.
struct Correction {
  id @0 :Text;  # the same in both records, and in the revert
  kind @1 :Kind;  # the operation
  isSource @2 :Bool;  # the data was originally filed in this record
  other @3 :Common.EntityId;  # the other record; null for a retraction
  reason @4 :Text;  # as entered by the user
  by @5 :Text;  # the user
  atUnixMicros @6 :Int64;  # when it was made
  sequence @7 :UInt64;  # journal sequence number of its event
  items @8 :List(Item);  # sorted by type and id
  messages @9 :List(Data);  # SHA-256 of the source messages of a split, sorted
  encounters @10 :List(Text);  # encounters that lose these messages' ADT events, or all of them
}

struct Recorded {
  correction @0 :Correction;  # this record's part
  demographics @1 :Patient.Demographics;  # replaces the record's; null: unchanged
  registration @2 :Patient.Registration;  # replaces the record's if demographics is set
}
