# The actor RPC API for applications. A session returns patients, devices and facilities as
# capabilities, which can be restricted and revoked, and can expire. These types are never stored.
#
# Evolution: ordinals are only appended; a retired field remains as `obsoleteN @N`; enum value 0 is
# `unknown`; an absent field keeps the earlier behaviour. Old clients work with every later server.
#
# Errors: a failed call raises an exception whose reason contains, after any RPC layer prefix,
# `<code> retryAfterMs=<n>: <text>`, for example `MED-NODE-001 retryAfterMs=50: overloaded: store
# queue; ...`. Codes are stable and documented in deploy/runbooks/errors. The text is for display
# and contains no patient data. Items of a batch fail individually, each with a Failure in its
# result.
#
# Patients: reads and writes identify a patient by key, or by record number with an optional
# assigning authority (NORTH.700001). A number that matches several patients gives MED-PAT-002.
#
# Times: microseconds since the Unix epoch, UTC. A missing required time is rejected (MED-NODE-013).
# So are times within 48 days of 1970-01-01, before 1800 or after 2199, because they were probably
# given in seconds, milliseconds or nanoseconds.
#
# Text: an absent text field is empty.
#
# deadlineMs: the timeout in milliseconds from arrival; 0: the node's default. After MED-NODE-012
# (deadline exceeded) a write may still take effect. Retry with the same command id to find out.
#
# Durability: all returned or pushed data is already durable (ACK-1) and audited (AUD-1).
@0xfe1c4b35471c5340;

struct Failure {
  code @0 :Text;  # stable, for example MED-NODE-001
  message @1 :Text;  # for display; no patient data
  retryAfterMs @2 :UInt64;  # 0: no hint
}

# (-1)^isNegative * (low + high * 2^64) * 10^-scale; keeps the precision of its source. 37.5 is
# low=375 scale=1.
struct Decimal {
  low @0 :UInt64;  # lower 64 bits of the magnitude
  high @1 :UInt32;  # upper 32 bits of the magnitude
  scale @2 :UInt8;  # digits after the decimal point, 0 to 28
  isNegative @3 :Bool;
}

struct Coded {
  code @0 :Text;
  system @1 :Text;  # URI or HL7 name; empty: LOINC, if this is an observation code
  display @2 :Text;  # display text; may be empty
}

# The parts of a record that a capability allows or a call requests.
enum Field {
  unknown @0;
  demographics @1;  # name, birth date, sex
  vitals @2;  # latest value of each measure
  scores @3;
  alerts @4;  # open alerts
  stays @5;
  devices @6;
  timeline @7;  # also: subscriptions to a patient
  explanations @8;
}

# Restricts a capability. An absent field adds no restriction. Permissions can never be widened.
struct Restrictions {
  readOnly @0 :Bool;  # true: no writes
  fields @1 :List(Field);  # empty: unchanged
  purpose @2 :Text;  # one of the granted purposes; empty: unchanged
  expiresInMs @3 :UInt64;  # from now; 0: unchanged
}

# The starting point of a subscription.
struct StartAt {
  union {
    now @0 :Void;  # only future events
    beginning @1 :Void;  # all stored events
    after @2 :Data;  # a position issued from this data directory; remains valid after a restart
  }
}

# --- Login and sessions ---------------------------------------------------------------------------

# The bootstrap capability of a connection. A connection that does not log in is closed.
interface Gateway {
  info @0 () -> (node :Text, version :Text, apiVersion :UInt32);

  # MED-AUTH-002: the credentials are rejected. MED-AUTH-001: unknown purpose of use.
  login @1 (credentials :Credentials, client :ClientInfo) -> (session :Session);
}

struct Credentials {
  union {
    unset @0 :Void;
    development :group {  # accepted by nodes started with --insecure-dev only
      principal @1 :Text;  # the caller's name in the audit log
      purpose @2 :Text;  # HL7 v3 PurposeOfUse code, for example TREAT
    }
    # The same bearer token as for HTTP; MED-AUTH-007 if it is rejected.
    bearer :group {
      token @3 :Text;
      purpose @4 :Text;  # HL7 v3 PurposeOfUse code
    }
  }
}

struct ClientInfo {
  name @0 :Text;
  version @1 :Text;
}

# The operations available to a principal. Every call is authorised: MED-AUTH-003 revoked or closed,
# MED-AUTH-004 expired, MED-AUTH-005 denied. MED-NODE-001: too many calls in flight.
interface Session {
  patient @0 (key :Text) -> (patient :Patient);

  device @1 (key :Text) -> (device :Device);

  facility @2 (key :Text) -> (facility :Facility);

  cohort @3 (expression :Text) -> (cohort :Cohort);

  alerts @4 () -> (alerts :Alerts);

  admin @5 () -> (admin :Admin);

  # Each item has its own result, in order. At most 1,024 items.
  observeMany @6 (items :List(PatientObservation), deadlineMs :UInt32)
      -> (results :List(ObserveResult));

  # For loads of any size: see ObservationStream.
  observeStream @7 () -> (stream :ObservationStream);

  # Summaries of at most 1,024 patients, each audited. Default fields: vitals, scores, alerts.
  readMany @8 (patients :List(Text), fields :List(Field), deadlineMs :UInt32)
      -> (results :List(StateResult));

  restrict @9 (restrictions :Restrictions) -> (session :Session, revoker :Revoker);

  # Restarts the session's lifetime. Cannot revive an ended session or extend a restriction.
  renew @10 () -> (expiresInMs :UInt64);

  # Revokes the session and all capabilities derived from it.
  close @11 () -> ();
}

interface Revoker {
  # Revokes the capability returned with this revoker, and all capabilities derived from it.
  revoke @0 () -> ();
}

# --- Patients -------------------------------------------------------------------------------------

struct NewObservation {
  id @0 :Text;  # unique per patient, FHIR id alphabet; empty: derived from the command id.
                # An existing id with different content corrects the earlier observation.
  code @1 :Coded;  # what was observed
  category @2 :Text;  # FHIR category code, for example vital-signs; may be empty
  value :union {
    unset @3 :Void;  # rejected
    quantity @4 :Quantity;
    coded @5 :Coded;
    text @6 :Text;
  }
  effectiveAtUnixMicros @7 :Int64;  # clinically effective time; 0 is rejected
  device @8 :Text;  # key of the device that measured it; may be empty
  encounter @9 :Text;  # id or visit number of the encounter; may be empty
}

struct Quantity {
  value @0 :Decimal;  # must be set, also for 0
  unit @1 :Text;  # UCUM; MED-CLIN-003 if it is incompatible with the code
}

struct PatientObservation {
  patient @0 :Text;  # key or number
  observation @1 :NewObservation;
  commandId @2 :Text;  # see Patient.observe
}

struct Receipt {
  # The patient's journal sequence after the command. A duplicate gets the original receipt. If that
  # can no longer be reconstructed, the sequence is 0 and the lists are empty.
  sequence @0 :UInt64;
  repeated @1 :Bool;  # an earlier call with this command id already took effect (ONCE-1)
  recorded @2 :Bool;  # false: the same observation was already stored
  scores @3 :List(Score);  # results that changed
  alerts @4 :List(Alert);  # alerts that were raised, changed or resolved
  issues @5 :List(Text);  # data quality codes; with MED-CLIN-002 it is stored but not scored
}

struct ObserveResult {
  union {
    failure @0 :Failure;
    receipt @1 :Receipt;
  }
}

interface Patient {
  # commandId is an idempotency key, unique per principal: a retry has no second effect. The same id
  # with different content is rejected with MED-NODE-011. Empty: no deduplication.
  # The first observation for an unknown patient creates the patient under the key that was used.
  observe @0 (observation :NewObservation, commandId :Text, deadlineMs :UInt32)
      -> (receipt :Receipt);

  # MED-PAT-001: there is no such patient.
  state @1 (fields :List(Field), deadlineMs :UInt32) -> (state :LiveState);

  # Sorted by effective time, latest first. cursor: the `next` value of the previous page.
  timeline @2 (window :TimeWindow, limit :UInt32, cursor :Data, deadlineMs :UInt32)
      -> (items :List(TimelineItem), next :Data);

  # model: its label; empty: all. asOfUnixMicros 0: the current results.
  explain @3 (model :Text, asOfUnixMicros :Int64, deadlineMs :UInt32)
      -> (explanations :List(Explanation));

  # All events of this patient, in journal order.
  subscribe @4 (start :StartAt, subscriber :PatientSubscriber) -> (subscription :Subscription);

  restrict @5 (restrictions :Restrictions) -> (patient :Patient, revoker :Revoker);
}

struct TimeWindow {
  fromUnixMicros @0 :Int64;  # inclusive
  toUnixMicros @1 :Int64;  # exclusive; 0: no end
}

# push provides flow control: it returns when the items are in the server's window, before they are
# durable. Keep at most windowItems items in outstanding pushes. finish returns the counts of the
# outcomes and at most 1,024 failures.
interface ObservationStream {
  push @0 (items :List(PatientObservation)) -> ();

  # Returns when every pushed item has an outcome. The stream accepts no further items.
  finish @1 () -> (summary :StreamSummary);
}

struct StreamSummary {
  recorded @0 :UInt64;  # newly stored and durable
  repeated @1 :UInt64;  # duplicates of stored items
  failed @2 :UInt64;
  failures @3 :List(StreamFailure);  # the first failures
}

struct StreamFailure {
  index @0 :UInt64;  # position of the item in the stream, from 0
  failure @1 :Failure;
}

struct LiveState {
  patient @0 :Text;  # key
  registration @1 :Text;  # unknown, provisional, registered
  answeredAtUnixMicros @2 :Int64;  # the node's time
  observationsTotal @3 :UInt64;
  demographics @4 :Demographics;  # null: not requested
  vitals @5 :List(Vital);
  scores @6 :List(Score);
  alerts @7 :List(Alert);
  stays @8 :List(Stay);
  devices @9 :List(Text);  # keys of the associated devices
}

struct StateResult {
  union {
    failure @0 :Failure;
    state @1 :LiveState;
  }
}

struct Demographics {
  family @0 :Text;
  given @1 :List(Text);
  birthDate @2 :Text;  # YYYY, YYYY-MM or YYYY-MM-DD
  sex @3 :Text;  # female, male, other, unknown; empty: never specified
}

struct Vital {
  measure @0 :Text;  # label, for example heart-rate
  value @1 :Decimal;
  unit @2 :Text;  # UCUM
  effectiveAtUnixMicros @3 :Int64;
  recordedAtUnixMicros @4 :Int64;
  observation @5 :Text;  # id
  isFutureDated @6 :Bool;
}

struct Score {
  model @0 :Text;  # label, for example news2
  modelVersion @1 :UInt16;
  asOfUnixMicros @2 :Int64;
  minimum @3 :Decimal;  # lowest total that the missing parts allow
  maximum @4 :Decimal;  # highest; equal to minimum when nothing is missing
  band @5 :Text;  # normal, low, low-medium, medium, high
  isComplete @6 :Bool;
}

struct Alert {
  id @0 :Text;  # unique within the patient
  condition @1 :Text;  # news2, critical-potassium, device-silent
  severity @2 :Text;  # warning, critical
  status @3 :Text;  # active, escalated, acknowledged, resolved
  observedAtUnixMicros @4 :Int64;
  raisedAtUnixMicros @5 :Int64;
  changedAtUnixMicros @6 :Int64;
  trigger @7 :Decimal;  # the triggering score or value
  observation @8 :Text;  # id; may be empty
  acknowledgedBy @9 :Text;  # may be empty
  escalations @10 :UInt32;
  suppressed @11 :UInt32;  # further triggers counted in this alert
  device @12 :Text;  # key of the silent device; may be empty
}

struct Stay {
  id @0 :Text;
  status @1 :Text;  # planned, open, discharged, cancelled
  class @2 :Text;  # inpatient, outpatient, emergency, pre-admission, virtual, unknown
  location @3 :Location;  # null: no location
  startedAtUnixMicros @4 :Int64;  # 0: unknown
  endedAtUnixMicros @5 :Int64;  # 0: not ended
}

struct Location {
  facility @0 :Text;
  ward @1 :Text;
  room @2 :Text;
  bed @3 :Text;
}

struct TimelineItem {
  atUnixMicros @0 :Int64;  # clinically effective time
  sequence @1 :UInt64;  # journal sequence; scores that were calculated together share it
  recordedAtUnixMicros @2 :Int64;
  kind @3 :Text;  # observation, movement, score, alert, resource, device, link, person
  text @4 :Text;  # a one-line summary for display
  detail :union {
    none @5 :Void;
    observation @6 :ObservationView;
    score @7 :Score;
    alert @8 :Alert;
    movement @9 :MovementView;
  }
}

struct ObservationView {
  id @0 :Text;
  code @1 :Coded;
  measure @2 :Text;  # label; empty: not a known measure
  value @3 :Decimal;  # in the measure's unit; meaningless without a measure
  unit @4 :Text;  # of the measure
  status @5 :Text;  # preliminary, final, corrected, withdrawn
  device @6 :Text;  # key; may be empty
}

struct MovementView {
  encounter @0 :Text;
  kind @1 :Text;  # admit, transfer, discharge, ...
  location @2 :Location;  # null: not specified
}

struct Explanation {
  score @0 :Score;
  parts @1 :List(ScorePart);
}

struct ScorePart {
  parameter @0 :Text;  # for example respiratory-rate
  outcome :union {
    points @1 :Int32;
    missing @2 :Text;  # absent or stale; never counted as zero
  }
  inputs @3 :List(ScoreInput);
}

struct ScoreInput {
  measure @0 :Text;
  value @1 :Decimal;
  observedAtUnixMicros @2 :Int64;
  observation @3 :Text;  # id
  ageMicros @4 :Int64;  # at the time of the score
  source @5 :Text;  # sending system; may be empty
}

# --- Subscriptions and alerts ---------------------------------------------------------------------

# Pushes deliver only durable events, each once and in order. Returning from push acknowledges it,
# and at most 4 are outstanding. After 10 s without an acknowledgement, the server calls end
# (MED-RPC-001) and drops the subscriber. Nothing is lost: resubscribe after the last position.
interface PatientSubscriber {
  push @0 (items :List(TimelineItem), position :Data) -> ();
  end @1 (failure :Failure) -> ();
}

interface AlertSubscriber {
  push @0 (items :List(AlertItem), position :Data) -> ();
  end @1 (failure :Failure) -> ();
}

interface Subscription {
  # The position after the last acknowledged push.
  position @0 () -> (position :Data);

  cancel @1 () -> ();  # dropping the capability also cancels
}

struct AlertItem {
  patient @0 :Text;  # key
  sequence @1 :UInt64;  # the patient's journal sequence of this change
  atUnixMicros @2 :Int64;
  change @3 :AlertChange;
  condition @4 :Text;
  alert @5 :Alert;  # its state at the time of the push; null: the alert no longer existed
}

enum AlertChange {
  unknown @0;
  raised @1;
  severityChanged @2;
  acknowledged @3;
  escalated @4;
  resolved @5;
}

interface Alerts {
  # Open alerts of at most `limit` patients (0: 100, maximum 1,000). Subscribe after `position` to
  # receive every change made after this page was read.
  list @0 (limit :UInt32, cursor :Data) -> (alerts :List(PatientAlert), next :Data, position :Data);

  acknowledge @1 (patient :Text, alert :Text, commandId :Text)
      -> (alert :Alert, repeated :Bool);  # MED-PAT-004: no such open alert

  resolve @2 (patient :Text, alert :Text, commandId :Text) -> (alert :Alert, repeated :Bool);

  subscribe @3 (start :StartAt, filter :AlertFilter, subscriber :AlertSubscriber)
      -> (subscription :Subscription);
}

struct PatientAlert {
  patient @0 :Text;  # key
  alert @1 :Alert;
}

# All fields that are set must match. An empty filter matches all patients.
struct AlertFilter {
  patient @0 :Text;  # key
  facility @1 :Text;  # the facility of the patient's open encounter at the time of the push
  ward @2 :Text;  # the ward of that encounter
}

# --- Devices, facilities, cohorts and administration ----------------------------------------------

interface Device {
  # MED-DEV-001: there is no such device.
  state @0 (deadlineMs :UInt32) -> (state :DeviceState);

  restrict @1 (restrictions :Restrictions) -> (device :Device, revoker :Revoker);
}

struct DeviceState {
  key @0 :Text;
  patient @1 :Text;  # key of the associated patient; empty: none
  sinceUnixMicros @2 :Int64;  # of the association; 0: none
  isSilent @3 :Bool;
  batteryPercent @4 :Int16;  # -1: unknown
  clockOffsetMicros @5 :Int64;  # device clock minus hospital clock
}

interface Facility {
  # MED-FAC-001: there is no such facility. atUnixMicros 0: after all recorded events.
  census @0 (atUnixMicros :Int64, deadlineMs :UInt32) -> (wards :List(WardCensus));

  beds @1 (deadlineMs :UInt32) -> (beds :List(Bed));

  restrict @2 (restrictions :Restrictions) -> (facility :Facility, revoker :Revoker);
}

struct WardCensus {
  ward @0 :Text;
  occupied @1 :UInt32;  # beds with a patient
}

struct Bed {
  ward @0 :Text;
  room @1 :Text;
  bed @2 :Text;
  status @3 :Text;  # ready, reserved, dirty, cleaning, blocked, closed, occupied, conflict
  # Keys of the occupants; empty for those hidden from the caller. More than one occupant is a
  # conflict that staff must resolve.
  patients @4 :List(Text);
}

# A query over all entities, in the syntax of `medulla query`. MED-QRY-001: invalid query.
interface Cohort {
  run @0 (rowsMax :UInt32, deadlineMs :UInt32) -> (result :CohortResult);
  cancel @1 () -> ();  # runs in progress end with MED-RPC-002
}

struct CohortResult {
  columns @0 :List(CohortColumn);
  rows @1 :List(CohortRow);
  isTruncated @2 :Bool;  # there are more rows than these
  isComplete @3 :Bool;  # false: entities that predate live queries are still being indexed
  entitiesRead @4 :UInt64;  # number of entities scanned
  entitiesMatched @5 :UInt64;  # number of entities that matched the filter
  storeVersion @6 :UInt64;  # the store version at which all rows were read
}

struct CohortColumn {
  name @0 :Text;
  unit @1 :Text;  # UCUM; empty: none
}

struct CohortRow {
  values @0 :List(CohortValue);  # in the order of the columns
  key @1 :Text;  # of the entity; empty when the rows are groups
}

struct CohortValue {
  union {
    missing @0 :Void;  # no value; distinct from zero and from empty text
    text @1 :Text;
    number @2 :Float64;  # in the unit of the column
    timeUnixMicros @3 :Int64;
    flag @4 :Bool;
  }
}

# Node administration for operators. Returns no patient data.
interface Admin {
  nodes @0 () -> (nodes :List(NodeInfo));
  shards @1 () -> (shards :List(ShardInfo));
  health @2 () -> (isReady :Bool, reason :Text);  # reason: why the node is not ready
  metrics @3 () -> (metrics :List(Metric));
}

struct NodeInfo {
  name @0 :Text;
  version @1 :Text;
  residentPatients @2 :UInt64;
  residentDevices @3 :UInt64;
  residentFacilities @4 :UInt64;
}

struct ShardInfo {
  shard @0 :UInt16;
  epoch @1 :UInt64;
  owner @2 :Text;  # node name
  auditRecords @3 :UInt64;
}

struct Metric {
  name @0 :Text;
  value @1 :UInt64;
}
