//! Converts the unit spellings of apps to UCUM.

/// App spellings and their UCUM codes.
const UNITS: [(&str, &str); 108] = [
    ("%", "%"),
    ("count/min", "/min"),
    ("beats/min", "/min"),
    ("breaths/min", "/min"),
    ("bpm", "/min"),
    ("/min", "/min"),
    ("count/s", "/s"),
    ("count", "{count}"),
    ("steps", "{steps}"),
    ("kcal", "kcal"),
    ("Cal", "kcal"),
    ("cal", "cal"),
    ("kJ", "kJ"),
    ("J", "J"),
    ("fm", "fm"),
    ("pm", "pm"),
    ("nm", "nm"),
    ("um", "um"),
    ("mm", "mm"),
    ("cm", "cm"),
    ("m", "m"),
    ("km", "km"),
    ("in", "[in_i]"),
    ("ft", "[ft_i]"),
    ("yd", "[yd_i]"),
    ("mi", "[mi_i]"),
    ("fg", "fg"),
    ("pg", "pg"),
    ("ng", "ng"),
    ("ug", "ug"),
    ("mcg", "ug"),
    ("mg", "mg"),
    ("g", "g"),
    ("kg", "kg"),
    ("Metric Ton", "t"),
    ("gr", "[gr]"),
    ("oz", "[oz_av]"),
    ("lb", "[lb_av]"),
    ("st", "[stone_av]"),
    ("Ton", "[ston_av]"),
    ("K", "K"),
    ("C", "Cel"),
    ("degC", "Cel"),
    ("F", "[degF]"),
    ("degF", "[degF]"),
    ("mmHg", "mm[Hg]"),
    ("inHg", "[in_i'Hg]"),
    ("Pa", "Pa"),
    ("kPa", "kPa"),
    ("mg/dL", "mg/dL"),
    ("mg/L", "mg/L"),
    ("g/L", "g/L"),
    ("mmol/L", "mmol/L"),
    ("ps", "ps"),
    ("ns", "ns"),
    ("us", "us"),
    ("ms", "ms"),
    ("s", "s"),
    ("sec", "s"),
    ("min", "min"),
    ("h", "h"),
    ("hr", "h"),
    ("d", "d"),
    ("wk", "wk"),
    ("Mo", "mo"),
    ("yr", "a"),
    ("uL", "uL"),
    ("mL", "mL"),
    ("cL", "cL"),
    ("dL", "dL"),
    ("L", "L"),
    ("fl_oz_us", "[foz_us]"),
    ("cup_us", "[cup_us]"),
    ("L/min", "L/min"),
    ("mL/min", "mL/min"),
    ("L/s", "L/s"),
    ("mL/min·kg", "mL/min/kg"),
    ("ml/min·kg", "mL/min/kg"),
    ("mL/kg·min", "mL/min/kg"),
    ("kcal/hr·kg", "kcal/h/kg"),
    ("dBASPL", "dB[SPL]"),
    ("dBHL", "=dB HL"),
    ("dB", "dB"),
    ("m/s", "m/s"),
    ("km/h", "km/h"),
    ("km/hr", "km/h"),
    ("mi/hr", "[mi_i]/h"),
    ("min/km", "min/km"),
    ("min/mi", "min/[mi_i]"),
    ("kg/m2", "kg/m2"),
    ("kg/m^2", "kg/m2"),
    ("m/s^2", "m/s2"),
    ("rad/s", "rad/s"),
    ("deg", "deg"),
    ("IU", "[iU]"),
    ("W", "W"),
    ("S", "S"),
    ("mcS", "uS"),
    ("uS", "uS"),
    ("V", "V"),
    ("mcV", "uV"),
    ("uV", "uV"),
    ("lux", "lx"),
    ("lx", "lx"),
    ("ppm", "[ppm]"),
    ("mT", "mT"),
    ("uT", "uT"),
    ("Hz", "Hz"),
];

/// Returns the UCUM code of a unit. An unrecognised unit is returned as written, prefixed with `=`.
pub(crate) fn ucum(unit: &str) -> String {
    let unit = unit.trim();
    let known = UNITS.iter().find(|(spelling, _)| *spelling == unit).map(|(_, ucum)| *ucum);
    match known {
        Some(ucum) => ucum.to_owned(),
        // Apple includes the molar mass in the unit: `mmol<180.1558800000541>/L`.
        None => match unit.split_once('<').zip(unit.split_once('>')) {
            Some(((before, _), (_, after))) => ucum(&format!("{before}{after}")),
            None => format!("={unit}"),
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn app_spellings_convert_to_ucum() {
        let units = ["count/min", "degF", "mmol<180.1558800000541>/L", "appleEffortScore", "a<b>c"];
        let read = units.map(ucum);
        assert_eq!(read, ["/min", "[degF]", "mmol/L", "=appleEffortScore", "=ac"]);
    }
}
