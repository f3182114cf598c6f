# Types shared by several entities: ids, decimals, codes, observations, ADT events, resources.
# Rules for all schemas here: ordinals are only appended; a retired field remains as `obsoleteN @N`;
# enum value 0 is `unknown`; the first member of a union is `unset`; null text equals empty text.
@0xcf41600399f5e24b;

enum EntityKind {
  unknown @0;
  patient @1;
  device @2;
  facility @3;
}

struct EntityId {
  tenant @0 :Text;  # tenant name
  kind @1 :EntityKind;  # never unknown
  key @2 :Text;  # FHIR id alphabet, 1 to 64 characters
}

# A decimal with the precision of its source: (-1)^isNegative * (low + high * 2^64) * 10^-scale.
# 1.50 and 1.5 are stored differently.
struct Decimal {
  low @0 :UInt64;  # lower 64 bits of the magnitude
  high @1 :UInt32;  # upper 32 bits of the magnitude
  scale @2 :UInt8;  # digits after the decimal point, 0 to 28
  isNegative @3 :Bool;  # never set when the magnitude is 0
}

struct Provenance {
  source @0 :Text;  # sending system
  position @1 :Text;  # position in the message, for example OBX-3; may be empty
  message @2 :Data;  # SHA-256 of the archived message, 32 bytes; null: all zero
}

struct Code {
  code @0 :Text;  # the code
  system @1 :Text;  # URI (FHIR) or name (HL7 v2 table 0396); may be empty
  display @2 :Text;  # display text; may be empty
}

struct Quantity {
  value @0 :Decimal;  # with the precision of the source
  unit @1 :Text;  # UCUM code, or the source's own unit text
}

# A series of samples: FHIR SampledData, HL7 NA and MA.
struct Samples {
  origin @0 :Quantity;  # value of a zero sample
  periodMilliseconds @1 :Decimal;  # between samples
  factor @2 :Decimal;  # multiplier of each sample
  data @3 :Text;  # the samples as sent
}

enum ObservationStatus {
  unknown @0;
  preliminary @1;
  final @2;
  corrected @3;
  withdrawn @4;
}

struct Observation {
  id @0 :Text;  # unique within the patient
  code @1 :Code;  # what was observed
  category @2 :Text;  # FHIR category code, for example vital-signs; may be empty
  value :union {
    unset @3 :Void;
    quantity @4 :Quantity;  # a number with its unit
    coded @5 :Code;  # a code
    text @6 :Text;  # may contain patient data
    samples @7 :Samples;  # a series of samples
    absent @8 :Text;  # reason; may be empty
  }
  measure @9 :UInt16;  # stable number of the measure; 0: not a known measure
  measured @10 :Decimal;  # the value in the unit of the measure; meaningless when measure is 0
  effectiveAtUnixMicros @11 :Int64;  # clinically effective time
  status @12 :ObservationStatus;  # never unknown
  device @13 :EntityId;  # null: none
  encounter @14 :Text;  # id of the encounter; null: none
  provenance @15 :Provenance;  # origin of the data
  issues @16 :List(Text);  # stable error codes, for example MED-CLIN-001
  statedAtUnixMicros @17 :Int64;  # source timestamp; 0: unknown
  bound @18 :UInt8;  # comparator: 0 exact, 1 <, 2 <=, 3 >=, 4 >
  unit @19 :Text;  # unit of a text value; may be empty
  flags @20 :List(Text);  # abnormal flags as sent
  referenceRange @21 :Text;  # as sent; may be empty
  note @22 :Text;  # notes, one per line; may be empty
  namedPatient @23 :EntityId;  # as named by a device's message; null: none
}

struct Location {
  facility @0 :Text;  # PL.4 or the sending facility
  ward @1 :Text;  # PL.1
  room @2 :Text;  # PL.2; may be empty
  bed @3 :Text;  # PL.3; may be empty
}

enum MovementKind {
  unknown @0;
  preAdmit @1;
  admit @2;
  register @3;
  toInpatient @4;
  toOutpatient @5;
  transfer @6;
  update @7;
  cancelAdmit @8;
  cancelTransfer @9;
  cancelDischarge @10;
  discharge @11;
  cancelPreAdmit @12;
  leave @13;
  return @14;
  cancelLeave @15;
  cancelReturn @16;
}

enum EncounterClass {
  unknown @0;  # not specified by the source
  inpatient @1;
  outpatient @2;
  emergency @3;
  preAdmission @4;
  virtual @5;
}

struct Movement {
  kind @0 :MovementKind;  # never unknown
  atUnixMicros @1 :Int64;  # event time
  messageId @2 :Text;  # message control id: breaks ties and identifies duplicates
  class @3 :EncounterClass;  # as specified in the message
  location @4 :Location;  # PV1-3; null: not specified
  priorLocation @5 :Location;  # PV1-6; null: not specified
  provenance @6 :Provenance;  # origin of the data
  statedAtUnixMicros @7 :Int64;  # source timestamp; 0: unknown
  arrival @8 :UInt64;  # order of arrival among the patient's ADT events; 0: not recorded
}

# Metadata of a stored FHIR resource. Type and id identify it within its entity.
struct ResourceMeta {
  resourceType @0 :Text;  # FHIR type, for example Observation
  id @1 :Text;  # logical id
  version @2 :UInt64;  # 1 for the first version
  updatedAtUnixMicros @3 :Int64;  # when this version was stored
  isDeleted @4 :Bool;  # whether this version is a deletion
  digest @5 :Data;  # SHA-256 of the body as sent, 32 bytes; null: all zero
  date :union {  # clinical date for search and timelines
    unset @6 :Void;
    unixMicros @7 :Int64;  # the instant
  }
  codes @8 :List(Code);  # for code search
  categories @9 :List(Code);  # for category search
  status @10 :Text;  # short status for display; may be empty
}
