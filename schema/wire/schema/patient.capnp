# Stored formats of the patient entity: events, state, and the notices sent to it.
@0xd5b74555d180447a;

using Common = import "common.capnp";
using Calls = import "calls.capnp";
using Corrections = import "corrections.capnp";
using Monitoring = import "monitoring.capnp";
using Privacy = import "privacy.capnp";

enum Registration {
  unknown @0;  # no data has been received for this patient
  provisional @1;
  registered @2;
}

enum AdministrativeSex {
  unknown @0;  # unrecognised value; never written
  female @1;
  male @2;
  other @3;
  statedUnknown @4;
}

struct Identifier {
  value @0 :Text;  # the identifier; never null
  system @1 :Text;  # CX.4 or FHIR system URI; may be empty
  typeCode @2 :Text;  # HL7 table 0203, for example MR; may be empty
}

struct PersonName {
  family @0 :Text;  # family name
  given @1 :List(Text);  # given names in order
  prefix @2 :Text;  # such as a title; may be empty
  suffix @3 :Text;  # such as JR; may be empty
}

# An update of one field. Null and unset mean that the stored value is kept.
struct TextUpdate {
  union {
    unset @0 :Void;  # keep
    clear @1 :Void;  # explicitly deleted
    set @2 :Text;  # a new value
  }
}

struct NameUpdate {
  union {
    unset @0 :Void;  # keep
    clear @1 :Void;  # explicitly deleted
    set @2 :PersonName;  # a new value
  }
}

struct SexUpdate {
  union {
    unset @0 :Void;  # keep
    clear @1 :Void;  # explicitly deleted
    set @2 :AdministrativeSex;  # a new value
  }
}

struct TimeUpdate {
  union {
    unset @0 :Void;  # keep
    clear @1 :Void;  # explicitly deleted
    setUnixMicros @2 :Int64;  # a new value
  }
}

struct DemographicsPatch {
  identifiers @0 :List(Identifier);  # to add
  name @1 :NameUpdate;  # legal name
  birthDate @2 :TextUpdate;  # ISO 8601: YYYY, YYYY-MM or YYYY-MM-DD
  sex @3 :SexUpdate;  # administrative sex
  address @4 :TextUpdate;  # on one line
  phone @5 :TextUpdate;  # telephone
  deceasedAt @6 :TimeUpdate;  # when the person died
  details @7 :IdentityDetails;  # to add; null: none
}

struct IdentityDetails {
  otherNames @0 :List(PersonName);  # former names and aliases
  otherBirthDates @1 :List(Text);  # estimated or corrected
  isMultipleBirth @2 :Bool;
  birthOrder @3 :UInt8;  # from 1; 0: unknown
  isUnidentified @4 :Bool;  # the name is an alias
  isIdentified @5 :Bool;  # the source confirmed that the name is not an alias
  removedIdentifiers @6 :List(Identifier);  # only in a patch
}

# A field's value and its source timestamp. A null pointer means that it was never set.
struct StatedText {
  statedAtUnixMicros @0 :Int64;  # source timestamp
  union {
    unset @1 :Void;  # unknown or deleted
    text @2 :Text;  # the value
  }
}

struct StatedName {
  statedAtUnixMicros @0 :Int64;  # source timestamp
  union {
    unset @1 :Void;  # unknown or deleted
    name @2 :PersonName;  # the value
  }
}

struct StatedSex {
  statedAtUnixMicros @0 :Int64;  # source timestamp
  sex @1 :AdministrativeSex;  # unknown: unknown or deleted
}

struct StatedTime {
  statedAtUnixMicros @0 :Int64;  # source timestamp
  union {
    unset @1 :Void;  # unknown or deleted
    unixMicros @2 :Int64;  # the instant
  }
}

struct Demographics {
  identifiers @0 :List(Identifier);  # all seen, sorted
  name @1 :StatedName;  # legal name
  birthDate @2 :StatedText;  # ISO 8601: YYYY, YYYY-MM or YYYY-MM-DD
  sex @3 :StatedSex;  # administrative sex
  address @4 :StatedText;  # on one line
  phone @5 :StatedText;  # telephone
  deceasedAt @6 :StatedTime;  # when the person died
  details @7 :IdentityDetails;  # null: none
}

enum EncounterStatus {
  unknown @0;
  planned @1;
  open @2;
  discharged @3;
  cancelled @4;
}

struct Encounter {
  id @0 :Text;  # unique within the patient
  movements @1 :List(Common.Movement);  # sorted by time, kind, message id
  status @2 :EncounterStatus;  # never unknown
  class @3 :Common.EncounterClass;  # the encounter class
  location @4 :Common.Location;  # null: no location
  startedAt :union {
    unset @5 :Void;
    unixMicros @6 :Int64;  # the instant
  }
  endedAt :union {
    unset @7 :Void;
    unixMicros @8 :Int64;  # the instant
  }
  isOnLeave @9 :Bool;  # leave of absence: the encounter stays open and the bed is kept
}

struct MeasuredValue {
  value @0 :Common.Decimal;  # in the unit of the measure
  effectiveAtUnixMicros @1 :Int64;  # clinically effective time
  recordedAtUnixMicros @2 :Int64;  # when it was recorded here
  observation @3 :Text;  # id of the observation
  isFutureDated @4 :Bool;  # dated after its arrival by more than the tolerance
  provenance @5 :Common.Provenance;  # origin of the data
  statedAtUnixMicros @6 :Int64;  # source timestamp; 0: unknown
  bound @7 :UInt8;  # comparator: 0 exact, 1 <, 2 <=, 3 >=, 4 >
  status @8 :Common.ObservationStatus;  # unknown: final
  abnormality @9 :UInt8;  # index in the list of abnormalities; 0: not specified
  usual @10 :Usual;  # the reference range sent with the value; null: none
}

# The reference range of a value, in the unit of its measure.
struct Usual {
  low @0 :Common.Decimal;  # null: no lower bound
  high @1 :Common.Decimal;  # null: no upper bound
  standing @2 :UInt8;  # the value relative to the range: 0 unknown, 1 below, 2 within, 3 above
}

# The values of one measure.
struct MeasureValues {
  measure @0 :UInt16;  # stable number of the measure; never 0
  values @1 :List(MeasuredValue);  # oldest first
}

enum ScoreModel {
  unknown @0;
  news2 @1;
  mews @2;
  qsofa @3;
  sirs @4;
  shockIndex @5;
  kdigoAki @6;
}

enum Band {
  unknown @0;
  normal @1;
  low @2;
  lowMedium @3;
  medium @4;
  high @5;
}

enum Missing {
  unknown @0;
  absent @1;
  stale @2;
}

struct ScoreInput {
  measure @0 :UInt16;  # stable number of the measure; never 0
  value @1 :Common.Decimal;  # as observed, in the unit of the measure
  observedAtUnixMicros @2 :Int64;  # when it was observed
  observation @3 :Text;  # id of the observation
}

struct ScorePart {
  parameter @0 :UInt16;  # index in the list of parameter names, from 1
  outcome :union {
    unset @1 :Void;
    points @2 :Int32;  # may be negative
    missing @3 :Missing;  # never unknown
  }
  inputs @4 :List(ScoreInput);  # used, or too old to use
}

struct Score {
  model @0 :ScoreModel;  # never unknown
  modelVersion @1 :UInt16;  # of tables and rules
  asOfUnixMicros @2 :Int64;  # the time to which the score applies
  minimum @3 :Common.Decimal;  # lowest total that the missing parts allow
  maximum @4 :Common.Decimal;  # highest total; equal to minimum when complete
  band @5 :Band;  # of the minimum; never unknown
  parts @6 :List(ScorePart);  # every parameter in table order
}

# A score without its parts, which are recalculated from the stored values and the model version.
struct ScoreResult {
  asOfUnixMicros @0 :Int64;  # the time to which the score applies
  minimum @1 :Int32;  # lowest total that the missing parts allow, times 10^minimumScale
  maximum @2 :Int32;  # highest total, times 10^maximumScale
  modelVersion @3 :UInt16;  # of tables and rules
  model @4 :UInt8;  # ordinal of ScoreModel; never 0
  band @5 :UInt8;  # ordinal of Band, of the minimum; never 0
  minimumScale @6 :UInt8;  # digits after the decimal point
  maximumScale @7 :UInt8;  # digits after the decimal point
  isIncomplete @8 :Bool;  # a part had no usable input
  isFutureDated @9 :Bool;  # calculated from future-dated values
}

struct ScoresRecorded {
  results @0 :List(ScoreResult);  # in the order of calculation
}

enum Severity {
  unknown @0;
  warning @1;
  critical @2;
}

struct AlertCondition {
  union {
    unset @0 :Void;
    score @1 :ScoreModel;  # a score reached its threshold
    criticalValue @2 :UInt16;  # stable number of the measure whose value is critical by itself
    deviceSilent @3 :Common.EntityId;  # an associated device went silent
    flaggedResult @4 :Text;  # code of a result that its sender flags as critical
    overdueResult @5 :Text;  # label of an overdue home monitoring result
    personalLimit @6 :UInt16;  # stable number of the measure that violates a patient-specific limit
  }
}

enum AlertStatus {
  unknown @0;
  active @1;
  escalated @2;
  acknowledged @3;
  resolved @4;
}

struct Alert {
  id @0 :Text;  # unique within the patient
  condition @1 :AlertCondition;  # the cause of the alert
  severity @2 :Severity;  # never unknown
  status @3 :AlertStatus;  # never unknown
  observedAtUnixMicros @4 :Int64;  # effective time of the triggering value
  raisedAtUnixMicros @5 :Int64;  # when it was raised here
  changedAtUnixMicros @6 :Int64;  # when it last changed
  escalations @7 :UInt32;  # how often it was escalated
  suppressed @8 :UInt32;  # further triggers counted in this alert
  calmResults @9 :UInt32;  # consecutive results below the threshold
  acknowledgedBy @10 :Text;  # principal; null: not acknowledged
  isFutureDated @11 :Bool;  # whether the triggering value was dated in the future
  trigger @12 :Common.Decimal;  # a score's minimum or a value
  observation @13 :Text;  # id of the triggering observation; null: none
  acknowledgedAtUnixMicros @14 :Int64;  # when its current assignee acknowledged it; 0: unknown
  answeredAtUnixMicros @15 :Int64;  # time of the first response; 0: none
  raisedIn @16 :Common.Location;  # the patient's location when it was raised; null: unknown
  muted @17 :Calls.Mute;  # null: not muted
  callList @18 :List(Calls.CallStep);  # the ward's call list, sorted by time; empty: none
  calls @19 :List(Calls.Call);  # the calls made, oldest first
}

enum LinkRole {
  unknown @0;
  survivor @1;
  retired @2;
}

struct Link {
  other @0 :Common.EntityId;  # the record retired into this one
  sinceUnixMicros @1 :Int64;  # when the records were merged
  provenance @2 :Common.Provenance;  # origin of the merge
  contributions @3 :List(MeasureValues);  # sorted by measure in the order of its declaration
  stays @4 :List(JoinedStay);  # of the other record, sorted by id
  devices @5 :List(DeviceChange);  # of the other record, sorted by id
  plans @6 :List(Monitoring.KeptPlan);  # of the other record, sorted by type and id
}

struct JoinedStay {
  id @0 :Text;  # unique within the other record
  movements @1 :List(Common.Movement);  # in canonical order
}

# Encounters and devices of a retired record.
struct Parts {
  from @0 :Common.EntityId;  # the retired record
  stays @1 :List(JoinedStay);  # the changed encounters, each complete
  devices @2 :List(DeviceChange);  # all, when hasDevices
  hasDevices @3 :Bool;  # whether the devices changed
  plans @4 :List(Monitoring.KeptPlan);  # all, when hasPlans
  hasPlans @5 :Bool;  # whether the plans changed
}

struct DemographicsStated {
  registration @0 :Registration;  # the new minimum registration level
  patch @1 :DemographicsPatch;  # the changed fields
  statedAtUnixMicros @2 :Int64;  # source timestamp
}

struct MovementRecorded {
  encounter @0 :Text;  # id of the encounter
  movement @1 :Common.Movement;  # the ADT event
}

struct ObservationRecorded {
  observation @0 :Common.Observation;  # what was observed
  recordedAtUnixMicros @1 :Int64;  # when it was recorded here
  isFutureDated @2 :Bool;  # dated after its arrival by more than the tolerance
  # The event is also a version of the FHIR resource with the observation's id. The version number
  # is the event's journal sequence number.
  isResource @3 :Bool;
}

# A change to the open alert of a condition. The event type determines which fields are used.
struct AlertChange {
  condition @0 :AlertCondition;  # identifies the alert
  atUnixMicros @1 :Int64;  # time of the change
  trigger @2 :Common.Decimal;  # suppressed, severityChanged: the triggering score or value
  severity @3 :Severity;  # severityChanged: the new severity
  by @4 :Text;  # acknowledged: the principal
}

# An action on an open alert that leaves it open.
struct AlertHandled {
  condition @0 :AlertCondition;  # identifies the alert
  atUnixMicros @1 :Int64;  # time of the action
  by @2 :Text;  # principal; null: triggered by a timer
  union {
    unset @3 :Void;
    muted @4 :Calls.Mute;  # calls are suspended; `by` and `since` come from the event
    unmuted @5 :Void;  # the alert is active again
    called @6 :Void;  # the next escalation step is called immediately
    listed @7 :List(Calls.CallStep);  # the ward's call list was assigned to the alert
    told @8 :Calls.Call;  # the outcome of a call; only number and outcome are used
  }
}

struct DeviceChange {
  device @0 :Common.EntityId;  # the device
  atUnixMicros @1 :Int64;  # effective time
}

struct LinkAdded {
  other @0 :Common.EntityId;  # the other record
  role @1 :LinkRole;  # this record's side; never unknown
  atUnixMicros @2 :Int64;  # time of the merge
  provenance @3 :Common.Provenance;  # origin of the merge
}

# A reference to another record, with a time.
struct RecordAndTime {
  other @0 :Common.EntityId;  # the other record
  atUnixMicros @1 :Int64;  # effective time
}

struct Contribution {
  from @0 :Common.EntityId;  # the retired record
  measure @1 :UInt16;  # stable number of the measure; never 0
  value @2 :MeasuredValue;  # what was measured
}

struct PatientEvent {
  union {
    unset @0 :Void;
    demographicsStated @1 :DemographicsStated;  # demographics were received
    movementRecorded @2 :MovementRecorded;  # an ADT event was received
    observationRecorded @3 :ObservationRecorded;  # an observation was received
    scoreRecorded @4 :Score;  # a score was recalculated; written only by earlier releases
    alertRaised @5 :Alert;  # an alert was raised
    alertSuppressed @6 :AlertChange;  # a further trigger was counted
    alertSeverityChanged @7 :AlertChange;  # the severity changed
    alertCalmed @8 :AlertChange;  # a result below the threshold was seen
    alertAcknowledged @9 :AlertChange;  # a user acknowledged the alert
    alertEscalated @10 :AlertChange;  # the alert was not acknowledged in time
    alertResolved @11 :AlertChange;  # the alert ended
    resourceStored @12 :Common.ResourceMeta;  # a version of a resource was stored
    deviceAssociated @13 :DeviceChange;  # a device was associated with this patient
    deviceDissociated @14 :DeviceChange;  # a device association ended
    linkAdded @15 :LinkAdded;  # two records were merged
    linkRemoved @16 :RecordAndTime;  # two records were unmerged
    contributionReceived @17 :Contribution;  # a value of a record retired into this one
    scoresRecorded @18 :ScoresRecorded;  # scores were recalculated
    resourceMarked @19 :Privacy.Marks;  # a resource's security labels or consent changed
    partsReceived @20 :Parts;  # encounters and devices of a record retired into this one
    alertHandled @21 :AlertHandled;  # an action on an alert that stays open
    monitoringStated @22 :Monitoring.Stated;  # a home monitoring plan changed
    correctionRecorded @23 :Corrections.Recorded;  # misfiled data was corrected
  }
}

struct PatientState {
  registration @0 :Registration;  # registration status
  demographics @1 :Demographics;  # name, identifiers and other demographics
  encounters @2 :List(Encounter);  # sorted by id
  measures @3 :List(MeasureValues);  # sorted by measure in the order of its declaration
  observationsTotal @4 :UInt64;  # ever recorded
  obsolete5 @5 :List(Score);  # scores with their parts, of earlier versions; see results
  alerts @6 :List(Alert);  # open, one per condition, sorted by condition
  resolvedAlerts @7 :List(Alert);  # recent, oldest first
  alertsTotal @8 :UInt64;  # ever raised
  resources @9 :List(Common.ResourceMeta);  # current versions, sorted by type and id
  devices @10 :List(DeviceChange);  # associated devices, sorted by id
  links @11 :List(Link);  # records retired into this one, sorted by id
  mergedInto @12 :RecordAndTime;  # the surviving record and the merge time; null: not retired
  results @13 :List(ScoreResult);  # the current one of each model, in the order of declaration
  marks @14 :List(Privacy.Marks);  # labels and consents of resources, sorted by type and id
  newestHour @15 :UInt32;  # hours since 1970 of the last of news2Hours
  news2Hours @16 :List(UInt16);  # last result of each hour: minute * 256 + points + 1; 0: none
  plans @17 :List(Monitoring.KeptPlan);  # home monitoring plans, sorted by type and id
  corrections @18 :List(Corrections.Correction);  # oldest first
}

# Values of a retired record.
struct Contributions {
  from @0 :Common.EntityId;  # the retired record
  values @1 :List(ContributedValue);  # with their measures
}

struct ContributedValue {
  measure @0 :UInt16;  # stable number of the measure; never 0
  value @1 :MeasuredValue;  # what was measured
}

struct Retired {
  into @0 :Common.EntityId;  # the surviving record
  atUnixMicros @1 :Int64;  # time of the merge
  provenance @2 :Common.Provenance;  # origin of the merge
}

struct DeviceObservations {
  device @0 :Common.EntityId;  # the device
  observations @1 :List(Common.Observation);  # what it measured
}

struct DeviceAssociation {
  device @0 :Common.EntityId;  # the device
  isAssociated @1 :Bool;  # whether it is associated with this patient
  atUnixMicros @2 :Int64;  # effective time
}

struct DeviceSilence {
  device @0 :Common.EntityId;  # the device
  isSilent @1 :Bool;  # whether it has stopped sending
  atUnixMicros @2 :Int64;  # effective time
}

struct PatientNotice {
  union {
    unset @0 :Void;
    contribution @1 :Contributions;  # values of a record retired into this one
    retired @2 :Retired;  # this record was retired into another
    separated @3 :RecordAndTime;  # this record was unmerged
    deviceObservations @4 :DeviceObservations;  # a device measured this patient
    deviceAssociation @5 :DeviceAssociation;  # a device association started or ended
    deviceSilence @6 :DeviceSilence;  # a device stopped or resumed sending
    parts @7 :Parts;  # encounters and devices of a record retired into this one
    movement @8 :MovementRecorded;  # an ADT event for an encounter of this retired record
  }
}
