//! Irregular spellings of complete units, and the text normalisation that precedes every lookup.
//!
//! Sources: units seen in public HL7 v2 messages and interface tables, and ISO+ of HL7 v2.5.1,
//! chapter 7. Parts of units, such as `mcg` or `hr`, are in [`super::symbol`].

/// Normalises unit text: removes annotations, unifies character variants (micro, degree, powers,
/// dots) and keeps spaces only between words. Returns `None` for an unterminated annotation or a
/// character that cannot occur in a unit.
pub(super) fn normalise_unit_text(text: &str) -> Option<String> {
    let mut plain = String::with_capacity(text.len());
    let mut is_annotation = false;
    for character in text.chars() {
        match character {
            '{' if !is_annotation => is_annotation = true,
            '}' if is_annotation => is_annotation = false,
            _ if is_annotation => {}
            'µ' | 'μ' => plain.push('u'),
            '°' | 'º' => plain.push_str("deg"),
            '℃' => plain.push_str("degc"),
            '℉' => plain.push_str("degf"),
            '×' => plain.push('x'),
            '·' | '•' | '⋅' => plain.push('.'),
            '−' | '–' => plain.push('-'),
            '⁄' | '∕' => plain.push('/'),
            // `#` means "number of", as in `#/HPF`.
            '#' => {}
            character if character.is_whitespace() => {
                if !plain.ends_with([' ', '/']) {
                    plain.push(' ');
                }
            }
            character => match superscript_digit(character) {
                Some(digit) => {
                    // 10⁹ is 10*9, m² is m2.
                    if plain.ends_with("10") {
                        plain.push('*');
                    }
                    plain.push(digit);
                }
                None if character.is_ascii_graphic() => {
                    if character == '/' && plain.ends_with(' ') {
                        plain.pop();
                    }
                    plain.push(character);
                }
                None => return None,
            },
        }
    }
    (!is_annotation).then(|| trim_separators(plain))
}

fn superscript_digit(character: char) -> Option<char> {
    const POWERS: [char; 10] = ['⁰', '¹', '²', '³', '⁴', '⁵', '⁶', '⁷', '⁸', '⁹'];
    POWERS.iter().zip('0'..).find_map(|(power, digit)| (*power == character).then_some(digit))
}

/// Trims the separators left by a removed annotation, such as the final solidus of
/// `mL/min/{1.73_m2}`.
fn trim_separators(plain: String) -> String {
    let trimmed = plain.trim().trim_end_matches(['/', '.']).trim_start_matches('.').trim();
    let trimmed = if trimmed.is_empty() && plain.contains('/') { "1" } else { trimmed };
    if trimmed.len() == plain.len() { plain } else { trimmed.to_owned() }
}

/// Looks up the code for a complete unit spelling, ignoring case and spaces.
pub(super) fn phrase(plain: &str) -> Option<&'static str> {
    let folded: String =
        plain.chars().filter(|one| *one != ' ').map(|one| one.to_ascii_lowercase()).collect();
    let folded = folded.trim_end_matches('.');
    // A qualified percentage, such as `% SpO2` or `% of total Hb`.
    if let Some(what) = folded.strip_prefix('%')
        && what.bytes().all(|byte| byte.is_ascii_alphanumeric())
    {
        return Some("%");
    }
    rate(folded).or_else(|| body(folded)).or_else(|| laboratory(folded))
}

/// Rewrites a 24-hour collection unit, such as `mL/24 hr`, to the UCUM form with `/d`.
pub(super) fn per_day(plain: String) -> String {
    const DAYS: [&str; 6] = ["/24h", "/24hr", "/24hrs", "/24hours", "/24hour", "/24.h"];
    let folded = plain.to_ascii_lowercase().replace(' ', "");
    let is_day = DAYS.iter().any(|day| folded.ends_with(day));
    match plain.rsplit_once('/') {
        Some((amount, _)) if is_day => format!("{amount}/d"),
        _ => plain,
    }
}

fn rate(folded: &str) -> Option<&'static str> {
    Some(match folded {
        "/min" | "1/min" | "min-1" | "min^-1" | "permin" | "perminute" | "/minute" | "x/min"
        | "bpm" | "b.p.m" | "b/min" | "beatspermin" | "beatsperminute" | "beatsperminutes"
        | "cpm" | "schlaege/min" => "/min",
        "rpm"
        | "brpm"
        | "br/min"
        | "rr/min"
        | "breathspermin"
        | "breathsperminute"
        | "breathperminute"
        | "respirationsperminute"
        | "respperminute" => "/min",
        "litersperminute" | "litresperminute" | "literperminute" | "litreperminute" | "lpm"
        | "l/m" | "ltr/min" | "ltrs/min" => "L/min",
        _ => return None,
    })
}

fn body(folded: &str) -> Option<&'static str> {
    Some(match folded {
        "mmhg"
        | "mm(hg)"
        | "mm[hg]"
        | "mm/hg"
        | "mm_hg"
        | "mm-hg"
        | "torr"
        | "millimetersofmercury"
        | "millimetresofmercury"
        | "mmofhg" => "mm[Hg]",
        "cmh2o" | "cmh20" | "cm(h2o)" | "cm[h2o]" | "cm_h2o" | "cm_h20" | "cmofh2o" | "cmwater" => {
            "cm[H2O]"
        }
        "c" | "cel" | "cdeg" | "oc" | "degc" | "deg.c" | "deg_c" | "degreec" | "degreesc"
        | "degreecelsius" | "degreescelsius" | "degcelsius" | "celsius" | "celcius"
        | "centigrade" | "gradc" | "gradcelsius" | "(cel)" => "Cel",
        "f" | "degf" | "fdeg" | "of" | "fahr" | "deg.f" | "deg_f" | "degreef" | "degreesf"
        | "degreefahrenheit" | "degreesfahrenheit" | "degfahrenheit" | "fahrenheit"
        | "farenheit" | "[degf]" | "(degf)" => "[degF]",
        "lb" | "lbs" | "lb_av" | "[lb_av]" | "lb(s)" | "pound" | "pounds" => "[lb_av]",
        "st" | "stone" | "stones" => "[stone_av]",
        "oz" | "ozs" | "ounce" | "ounces" | "[oz_av]" => "[oz_av]",
        "in" | "ins" | "inch" | "inches" | "in_i" | "[in_i]" => "[in_i]",
        "ft" | "foot" | "feet" | "[ft_i]" => "[ft_i]",
        "kgs" | "kilos" | "kilo" | "kilogram" | "kilograms" => "kg",
        "cms" | "centimeter" | "centimeters" | "centimetre" | "centimetres" => "cm",
        "mtr" | "mtrs" | "meter" | "meters" | "metre" | "metres" => "m",
        "kg/m^2" | "kg/sqm" | "kg/sq.m" | "kg/m**2" | "kg/(m2)" => "kg/m2",
        "%" | "percent" | "percentage" | "pct" | "prozent" | "vol%" | "vol.%" | "%(vol)"
        | "%(v/v)" => "%",
        "cc" | "ccs" | "mls" | "milliliter" | "milliliters" | "millilitre" | "millilitres" => "mL",
        "ltr" | "ltrs" | "liter" | "liters" | "litre" | "litres" => "L",
        _ => return None,
    })
}

fn laboratory(folded: &str) -> Option<&'static str> {
    Some(match folded {
        "g%" | "gm%" | "gms%" | "gr%" | "grams%" | "gr/dl" | "gm.dl" | "gms/dl" | "gm./dl"
        | "g/100ml" | "gm/100ml" => "g/dL",
        "gr/l" => "g/L",
        "mg%" | "mgs%" | "mgm%" | "mg.dl" | "mg/100ml" | "mgs/100ml" => "mg/dL",
        "ug%" | "mcg%" => "ug/dL",
        "meq%" => "meq/dL",
        "ph" => "[pH]",
        "inr" | "ratio" | "fraction" | "index" | "score" | "points" | "point" | "pts"
        | "unitless" => "1",
        "10*3.ul" => "10*3/uL",
        "ml/min/1.73m2" | "ml/min/1.73m^2" | "ml/min/1.73sqm" | "ml/min/1.73m*2"
        | "ml/min/1.73" | "ml/min/1.73sq.m" | "ml/min/bsa" | "ml/min/1.73m" => "mL/min",
        "mm/hr" | "mm/h" | "mm/1hr" | "mm/1h" | "mm/1sthr" | "mm/1sthour" | "mmhr" => "mm/h",
        "sec" | "secs" | "second" | "seconds" => "s",
        _ => return None,
    })
}
