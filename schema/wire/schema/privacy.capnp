# Stored forms of consents and security labels.
@0xe47c0b9a61f3d258;

enum Stance {
  unknown @0;
  unstated @1;  # only exceptions decide
  deny @2;
  permit @3;
}

# A rule of a consent; an empty list holds everywhere.
struct Provision {
  stance @0 :Stance;  # never unknown
  fromUnixMicros @1 :Int64;  # from when on
  untilUnixMicros @2 :Int64;  # until when, exclusive
  actors @3 :List(Text);  # people, roles and organisations
  purposes @4 :List(Text);  # HL7 v3 PurposeOfUse codes
  labels @5 :List(Text);  # of what it is about
  resourceTypes @6 :List(Text);  # of what it is about
  exceptions @7 :List(Provision);  # rules that decide otherwise
}

# What a resource says about who may see the record.
struct Marks {
  resourceType @0 :Text;  # FHIR type of the resource
  id @1 :Text;  # its id
  labels @2 :List(Text);  # codes of security labels, sorted
  consent @3 :Provision;  # null: none
}
