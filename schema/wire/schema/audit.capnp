# The stored audit record of one access. The audit log hashes these bytes.
@0xcb6414ea253749d1;

using Common = import "common.capnp";

enum Action {
  unknown @0;
  create @1;
  read @2;
  update @3;
  delete @4;
  execute @5;
}

struct AuditRecord {
  atUnixMicros @0 :Int64;  # by the node's clock
  principal @1 :Text;  # the user or system that acted
  purpose @2 :Text;  # HL7 v3 PurposeOfUse code, for example TREAT
  action @3 :Action;  # never unknown
  entity @4 :Common.EntityId;  # the entity that was accessed
  operation @5 :Text;  # for example adt-a01
  outcome :union {
    unset @6 :Void;
    done @7 :Void;
    repeated @8 :Void;  # a duplicate; no second effect
    denied @9 :Text;  # stable error code
    rejected @10 :Text;  # stable error code
  }
  source @11 :Text;  # the source of the command
  commandId @12 :Text;  # unique within the source
  message @13 :Data;  # SHA-256 of the message that caused it, 32 bytes; null: none
  sequence @14 :UInt64;  # journal sequence number after the command
  events @15 :UInt32;  # number of events that the command produced
  client @16 :Text;  # the client's network address, for example 192.0.2.7; null: unknown
  patients @17 :Data;  # patients whose data was disclosed, see patient_set.rs; null: not recorded
}
