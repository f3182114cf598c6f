# Stored formats of home monitoring: expected results and patient-specific limits.
@0x87729a192bb2aef2;

using Common = import "common.capnp";

enum CalendarUnit {
  unknown @0;
  day @1;
  week @2;
  month @3;
}

struct DayPart {
  fromMinute @0 :UInt16;  # minutes since local midnight; if after the end: on the previous day
  untilMinute @1 :UInt16;  # when the result is due
}

struct Calendar {
  every @0 :UInt16;  # the period, in multiples of `unit`; never 0
  unit @1 :CalendarUnit;  # never unknown
  weekdays @2 :UInt8;  # bit 0 is Monday; 0: on any day
  parts @3 :List(DayPart);  # in order; empty: at any time
  count @4 :UInt16;  # results expected per period; never 0
}

struct ExpectedResult {
  what :union {
    unset @0 :Void;
    measure @1 :UInt16;  # stable number of the measure; never 0
    code @2 :Text;  # LOINC
  }
  rhythm :union {
    unset @3 :Void;
    instantsUnixMicros @4 :List(Int64);  # in order
    minutes @5 :UInt32;  # the period in minutes; never 0
    calendar @6 :Calendar;  # by local time
  }
  graceMinutes @7 :UInt32;  # grace period after the due time
  fromUnixMicros @8 :Int64;  # start of validity
  untilUnixMicros @9 :Int64;  # end of validity, exclusive
}

enum LimitSign {
  unknown @0;
  above @1;
  atLeast @2;
  below @3;
  atMost @4;
}

struct PersonalLimit {
  measure @0 :UInt16;  # stable number of the measure; never 0
  sign @1 :LimitSign;  # the comparison that violates the limit; never unknown
  value @2 :Common.Decimal;  # in the unit of the measure
  times @3 :UInt8;  # consecutive violations needed; never 0
}

struct Plan {
  zone @0 :Text;  # IANA name or offset; may be empty
  isZoneAssumed @1 :Bool;  # if set, the patient's time zone takes precedence
  expected @2 :List(ExpectedResult);
  limits @3 :List(PersonalLimit);
}

# A resource changed its home monitoring plan.
struct Stated {
  resourceType @0 :Text;  # FHIR type of the resource
  id @1 :Text;  # its id
  plan @2 :Plan;  # the new plan
  atUnixMicros @3 :Int64;  # time of the change
}

struct SeenResult {
  code @0 :Text;  # LOINC
  atUnixMicros @1 :Int64;  # effective time of the latest such result
}

# An active plan.
struct KeptPlan {
  resourceType @0 :Text;  # FHIR type of the resource
  id @1 :Text;  # its id
  plan @2 :Plan;  # the content of the plan
  sinceUnixMicros @3 :Int64;  # results are expected from this time on
  seen @4 :List(SeenResult);  # sorted by code
}
