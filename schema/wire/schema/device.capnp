# Stored formats of the device entity: events, state, and the notices sent to it.
@0xa0978ec96d702a80;

using Common = import "common.capnp";

# The information about the device itself in a batch of samples.
struct SampleSummary {
  samples @0 :UInt32;  # observations in the batch
  sequence :union {  # the device's sequence number of the batch
    unset @1 :Void;
    number @2 :UInt64;  # as assigned by the device
  }
  deviceTimeUnixMicros @3 :Int64;  # time of the latest sample, by the device's clock
  receivedAtUnixMicros @4 :Int64;  # when the batch arrived
  isStoredAndForwarded @5 :Bool;  # sent late because the device was offline
  battery :union {
    unset @6 :Void;
    percent @7 :UInt8;  # charge, 0 to 100
  }
  provenance @8 :Common.Provenance;  # origin of the data
}

struct SamplesReceived {
  summary @0 :SampleSummary;  # of the batch
  missed @1 :UInt64;  # sequence numbers skipped just before it
  clockOffsetMicros @2 :Int64;  # device clock minus hospital clock, after this batch
}

struct SamplesOutOfOrder {
  summary @0 :SampleSummary;  # of the batch
  hasFilledGap @1 :Bool;  # it filled a known gap
}

struct PatientChange {
  patient @0 :Common.EntityId;  # the associated patient
  atUnixMicros @1 :Int64;  # effective time
}

struct Instant {
  atUnixMicros @0 :Int64;  # effective time
}

struct IntervalSet {
  intervalMicros @0 :Int64;  # expected between batches
}

struct DeviceEvent {
  union {
    unset @0 :Void;
    samplesReceived @1 :SamplesReceived;  # a batch arrived in order
    samplesOutOfOrder @2 :SamplesOutOfOrder;  # a batch was late or a duplicate
    associated @3 :PatientChange;  # associated with a patient
    dissociated @4 :PatientChange;  # the association ended
    wentSilent @5 :Instant;  # no data arrived within the timeout
    spokeAgain @6 :Instant;  # data is arriving again
    intervalSet @7 :IntervalSet;  # the expected interval was set
    resourceStored @8 :Common.ResourceMeta;  # a version of a resource was stored
    associationsCorrected @9 :Associations;  # an association was backdated or shortened
    clockStepNoted @10 :ClockStepNoted;  # a suspected clock step was recorded or resolved
    valuesReattributed @11 :ValuesReattributed;  # stored values were reattributed
  }
}

struct Associations {
  association @0 :PatientChange;  # the current one; null: none
  pastAssociations @1 :List(PastAssociation);  # oldest first
}

# Live batches with timestamps behind the estimated device clock.
struct ClockStep {
  offsetMicros @0 :Int64;  # the clock offset if the clock was set back
  sinceUnixMicros @1 :Int64;  # arrival time of the first such batch
  earliestUnixMicros @2 :Int64;  # earliest time assigned to their observations
  latestUnixMicros @3 :Int64;  # latest time assigned to their observations
  isInitial @4 :Bool;  # the device had sent no earlier batch
}

struct ClockStepNoted {
  step @0 :ClockStep;  # null: resolved
}

struct ValuesReattributed {
  holder @0 :Common.EntityId;  # the entity that stored them
  count @1 :UInt32;  # number of values that were moved or given a new time
}

struct PastAssociation {
  patient @0 :Common.EntityId;  # the associated patient
  fromUnixMicros @1 :Int64;  # start of the association
  toUnixMicros @2 :Int64;  # end of the association
}

# A gap as an inclusive range of sequence numbers.
struct Gap {
  first @0 :UInt64;  # lowest missing number
  last @1 :UInt64;  # highest missing number
}

struct DeviceState {
  association @0 :PatientChange;  # the current patient and start time; null: none
  pastAssociations @1 :List(PastAssociation);  # oldest first
  samplesTotal @2 :UInt64;  # samples that arrived
  outOfOrderTotal @3 :UInt64;  # late or duplicate batches
  lastSequence :union {  # highest sequence number seen
    unset @4 :Void;
    number @5 :UInt64;  # as assigned by the device
  }
  gaps @6 :List(Gap);  # open, oldest first
  missedTotal @7 :UInt64;  # sequence numbers ever skipped, even if received later
  clockOffsetMicros @8 :Int64;  # device clock minus hospital clock
  lastReceivedAt :union {  # when a batch last arrived
    unset @9 :Void;
    unixMicros @10 :Int64;  # the instant
  }
  intervalMicros @11 :Int64;  # expected between batches; 0: unknown
  silentSince :union {
    unset @12 :Void;
    unixMicros @13 :Int64;  # the instant
  }
  battery :union {
    unset @14 :Void;
    percent @15 :UInt8;  # charge, 0 to 100
  }
  resources @16 :List(Common.ResourceMeta);  # current versions, sorted by type and id
  clockStep @17 :ClockStep;  # not confirmed yet; null: none
}

# Observations from this device reached a patient through another interface.
struct SamplesSeen {
  patient @0 :Common.EntityId;  # the subject of the observations
  summary @1 :SampleSummary;  # of the batch
}

struct AssociationEnded {
  patient @0 :Common.EntityId;  # the patient who was discharged or died
  sinceUnixMicros @1 :Int64;  # start of the association
  atUnixMicros @2 :Int64;  # time of the discharge or death
}

# Stored values that must be reattributed.
struct Reattribution {
  holder @0 :Common.EntityId;  # the entity that stores them
  fromUnixMicros @1 :Int64;  # start of the measurement period, inclusive
  toUnixMicros @2 :Int64;  # end of the measurement period, exclusive
  recordedSinceUnixMicros @3 :Int64;  # values recorded earlier are not affected
  shiftMicros @4 :Int64;  # correction of their times
  beforeSequence @5 :UInt64;  # cursor in the holder's journal
}

struct DeviceNotice {
  union {
    unset @0 :Void;
    samplesSeen @1 :SamplesSeen;  # its samples reached a patient through another interface
    associationEnded @2 :AssociationEnded;  # its patient was discharged or died
    reattribute @3 :Reattribution;  # from the device to itself
  }
}
