# Stored formats of consents and security labels.
@0xe47c0b9a61f3d258;

enum Stance {
  unknown @0;
  unstated @1;  # only the exceptions apply
  deny @2;
  permit @3;
}

# A provision of a consent. An empty list matches everything.
struct Provision {
  stance @0 :Stance;  # never unknown
  fromUnixMicros @1 :Int64;  # start of validity
  untilUnixMicros @2 :Int64;  # end of validity, exclusive
  actors @3 :List(Text);  # people, roles and organisations
  purposes @4 :List(Text);  # HL7 v3 PurposeOfUse codes
  labels @5 :List(Text);  # security labels of the data that it covers
  resourceTypes @6 :List(Text);  # resource types that it covers
  exceptions @7 :List(Provision);  # nested provisions that override this one
}

# The access restrictions that a resource defines: security labels and consent.
struct Marks {
  resourceType @0 :Text;  # FHIR type of the resource
  id @1 :Text;  # its id
  labels @2 :List(Text);  # codes of security labels, sorted
  consent @3 :Provision;  # null: none
}
