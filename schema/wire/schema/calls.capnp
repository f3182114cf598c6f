# Stored formats of alert escalation: call lists, calls and muting.
@0xc4a1f6d27b90e35a;

using Common = import "common.capnp";

# Suspends the calls for an alert for a limited time.
struct Mute {
  by @0 :Text;  # principal
  reason @1 :Text;  # free text from the user
  sinceUnixMicros @2 :Int64;  # start of the mute
  untilUnixMicros @3 :Int64;  # when the alert becomes active again
  trigger @4 :Common.Decimal;  # the triggering score or value when it was muted
}

enum CallWay {
  unknown @0;
  screen @1;  # the console and applications that subscribe to alerts
  pager @2;  # the paging system of the site
}

struct CallStep {
  afterMinutes @0 :UInt32;  # minutes without a response
  whom @1 :Text;  # a name or a role
  way @2 :CallWay;  # never unknown
}

enum CallOutcome {
  unknown @0;
  waiting @1;
  delivered @2;
  failed @3;
}

struct Call {
  number @0 :UInt32;  # sequence number within the alert, from 1
  atUnixMicros @1 :Int64;  # time of the call
  whom @2 :Text;  # a name or a role; empty: all alert subscribers
  way @3 :CallWay;  # never unknown
  by @4 :Text;  # the principal who requested the call; null: escalation after a timeout
  outcome @5 :CallOutcome;  # never unknown
}
