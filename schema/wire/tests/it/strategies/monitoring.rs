//! Generated remote monitoring plans.

use schema_types::clinical::ResourceKey;
use schema_types::patient::{
    CalendarRhythm, CalendarUnit, DayPart, ExpectedResult, KeptPlan, LimitSign, MonitoringPlan,
    PersonalLimit, ResultKind, Rhythm,
};

use super::Tape;

impl Tape {
    fn u16(&mut self) -> u16 {
        u16::from(self.byte()) * 257
    }

    pub(super) fn monitoring_plan(&mut self) -> MonitoringPlan {
        MonitoringPlan {
            zone: self.text(),
            is_zone_assumed: self.flag(),
            expected: self.list(Self::expected_result),
            limits: self.list(|tape| PersonalLimit {
                measure: tape.measure(),
                sign: tape.pick(&[
                    LimitSign::Above,
                    LimitSign::AtLeast,
                    LimitSign::Below,
                    LimitSign::AtMost,
                ]),
                value: tape.decimal(),
                times: tape.byte(),
            }),
        }
    }

    fn expected_result(&mut self) -> ExpectedResult {
        ExpectedResult {
            what: match self.flag() {
                true => ResultKind::Measure(self.measure()),
                false => ResultKind::Code(self.text()),
            },
            rhythm: match self.byte() % 3 {
                0 => Rhythm::Instants(self.list(Self::time)),
                1 => Rhythm::Minutes(self.u32()),
                _ => Rhythm::Calendar(CalendarRhythm {
                    every: self.u16(),
                    unit: self.pick(&[CalendarUnit::Day, CalendarUnit::Week, CalendarUnit::Month]),
                    weekdays: self.byte(),
                    parts: self
                        .list(|tape| DayPart { from_minute: tape.u16(), until_minute: tape.u16() }),
                    count: self.u16(),
                }),
            },
            grace_minutes: self.u32(),
            from: self.time(),
            until: self.time(),
        }
    }

    pub(super) fn kept_plan(&mut self) -> (ResourceKey, KeptPlan) {
        let kept = KeptPlan {
            plan: self.monitoring_plan(),
            since: self.time(),
            seen: self.map(|tape| (tape.text(), tape.time())),
        };
        (self.resource_meta().key, kept)
    }
}
