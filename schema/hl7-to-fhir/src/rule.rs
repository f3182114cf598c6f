//! Mapping rules, which define the value of an element. The syntax in a map is:
//!
//! ```text
//! [?] SOURCE [as KIND] [by CODES] [if CONDITION]
//! ```
//!
//! A question mark marks a default, which is used only if there is no other value.

use schema_hl7::SegmentName;

/// A rule that produces a value.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Rule {
    /// Whether the rule is a default, used only if there is no other value.
    pub(crate) is_default: bool,
    pub(crate) source: Source,
    pub(crate) kind: Kind,
    /// The name of the code table that translates the value.
    pub(crate) codes: Option<String>,
    pub(crate) conditions: Vec<Condition>,
    /// The line number in the map file.
    pub(crate) line: usize,
}

/// Where a value comes from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Source {
    /// `'text'`.
    Text(String),
    Path(Path),
    /// `STF-3.2+STF-3.1`: several values joined with spaces.
    Joined(Vec<Path>),
    /// The message's patient.
    Patient,
    /// The message's encounter.
    Stay,
    /// A placeholder for a required element that the message does not supply.
    Unknown,
    /// Marks the element as no longer applicable.
    Nothing,
    /// References to the related resources of another map.
    Generated(String),
}

/// A path to part of a message: `OBX[3=64994-7]-5.1`, `OBR>NTE-3`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Path {
    /// The segment that this one must follow, if any.
    pub(crate) behind: Option<SegmentName>,
    pub(crate) segment: SegmentName,
    /// A filter on the segments with that name.
    pub(crate) pick: Option<SegmentFilter>,
    /// The field number. 0 means the segment itself.
    pub(crate) field: usize,
    pub(crate) component: usize,
    pub(crate) subcomponent: usize,
}

/// A filter that selects segments by the value of a component.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct SegmentFilter {
    pub(crate) field: usize,
    pub(crate) component: usize,
    pub(crate) values: Vec<String>,
}

/// A precondition of a rule.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Condition {
    pub(crate) path: Path,
    /// The accepted values. Empty means any value.
    pub(crate) values: Vec<String>,
    pub(crate) is_negated: bool,
}

/// The target type of a value.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Kind {
    /// The first component, unchanged.
    Plain,
    /// The complete text.
    Text,
    Code,
    Concept {
        table: String,
    },
    /// A coded element translated by the rule's code table, or nothing if the code is not listed.
    Coded,
    /// EI, with its type in table 0203.
    Identifier {
        kind: String,
    },
    /// CX, with the default type to use if it specifies none.
    Number {
        kind: String,
    },
    Boolean,
    Amount(Amount),
    Timing,
    Contact,
    Address,
    Name,
    Practitioner,
    /// A practitioner identified only by a number (CX).
    Staff,
    Place,
    Organization,
    /// A text with its author and time, from NTE.
    Note,
    /// The attachments in OBX segments.
    Documents,
    /// A reference to a resource of another map by identifier. `name` is the kind of identifier.
    Link {
        map: String,
        name: String,
    },
}

/// Numbers and times.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Amount {
    /// CQ, or a number whose unit is in another field.
    Quantity {
        unit: Option<Path>,
    },
    Money,
    /// A quantity or money with a negative value, whichever sign the sender wrote.
    Negative(Box<Self>),
    Decimal,
    /// A positive integer.
    Count,
    /// A duration in minutes, from a number whose unit is in another field.
    Minutes {
        unit: Option<Path>,
    },
    Date,
    Time,
    /// An instant, optionally shifted by the duration at `later`, in the unit at `unit`.
    Instant {
        later: Option<Path>,
        unit: Option<Path>,
    },
}

impl Rule {
    /// Parses a rule.
    ///
    /// # Errors
    /// Returns a description of the syntax error.
    pub(crate) fn parse(text: &str, line: usize) -> Result<Self, String> {
        let words = tokenize(text);
        let mut words = words.iter().map(String::as_str).peekable();
        let is_default = words.next_if_eq(&"?").is_some();
        let source = Source::parse(words.next().ok_or("the rule is empty")?)?;
        let kind = match words.next_if_eq(&"as") {
            Some(_) => Kind::parse(words.next().ok_or("`as` needs a kind")?)?,
            None => Kind::Plain,
        };
        let codes = match words.next_if_eq(&"by") {
            Some(_) => Some(words.next().ok_or("`by` needs a table of codes")?.to_owned()),
            None => None,
        };
        let conditions = match words.next() {
            None => Vec::new(),
            Some("if") => Condition::parse_all(&words.collect::<Vec<_>>())?,
            Some(other) => {
                return Err(format!("`{other}` is not understood: expected as, by or if"));
            }
        };
        Ok(Self { is_default, source, kind, codes, conditions, line })
    }
}

impl Source {
    fn parse(text: &str) -> Result<Self, String> {
        if let Some(text) = text.strip_prefix('\'').and_then(|text| text.strip_suffix('\'')) {
            return Ok(Self::Text(text.to_owned()));
        }
        match text {
            "patient" => return Ok(Self::Patient),
            "stay" => return Ok(Self::Stay),
            "unknown" => return Ok(Self::Unknown),
            "nothing" => return Ok(Self::Nothing),
            _ => {}
        }
        match call(text) {
            ("made", Some(map)) => Ok(Self::Generated(map.to_owned())),
            _ if text.contains('+') => {
                text.split('+').map(Path::parse).collect::<Result<_, _>>().map(Self::Joined)
            }
            _ => Path::parse(text).map(Self::Path),
        }
    }
}

impl Path {
    /// Returns a path that matches all segments with the given name.
    pub(crate) const fn of(segment: SegmentName) -> Self {
        let (field, component, subcomponent) = (0, 0, 0);
        Self { behind: None, segment, pick: None, field, component, subcomponent }
    }

    /// Parses a path.
    ///
    /// # Errors
    /// Returns a description of the syntax error.
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        let wrong =
            || format!("`{text}` is not a valid message path; expected a path such as OBR-4.1");
        let (behind, rest) = match text.split_once('>') {
            Some((behind, rest)) => (Some(segment_name(behind).ok_or_else(wrong)?), rest),
            None => (None, text),
        };
        let (segment, rest) = rest.split_at_checked(3).ok_or_else(wrong)?;
        let segment = segment_name(segment).ok_or_else(wrong)?;
        let (pick, rest) = match rest.strip_prefix('[') {
            Some(rest) => {
                let (pick, rest) = rest.split_once(']').ok_or_else(wrong)?;
                (Some(SegmentFilter::parse(pick).ok_or_else(wrong)?), rest)
            }
            None => (None, rest),
        };
        let numbers = match rest.strip_prefix('-') {
            Some(numbers) => numbers_of(numbers).ok_or_else(wrong)?,
            None if rest.is_empty() => [0; 3],
            None => return Err(wrong()),
        };
        let [field, component, subcomponent] = numbers;
        Ok(Self { behind, segment, pick, field, component, subcomponent })
    }
}

impl SegmentFilter {
    /// Parses a filter such as `3=a|b` or `3.4=a`.
    fn parse(text: &str) -> Option<Self> {
        let (place, values) = text.split_once('=')?;
        let [field, component, _] = numbers_of(place)?;
        Some(Self { field, component: component.max(1), values: values_of(values) })
    }
}

impl Condition {
    /// Parses conditions such as `OBR-2 and not ORC-1=CA|DC and MSH-9.2!=S12`.
    pub(crate) fn parse_all(words: &[&str]) -> Result<Vec<Self>, String> {
        words.split(|word| *word == "and").map(Self::parse).collect()
    }

    /// Parses conditions from a standalone string.
    ///
    /// # Errors
    /// Returns a description of the syntax error.
    pub(crate) fn parse_text(text: &str) -> Result<Vec<Self>, String> {
        let words = tokenize(text);
        Self::parse_all(&words.iter().map(String::as_str).collect::<Vec<_>>())
    }

    fn parse(words: &[&str]) -> Result<Self, String> {
        let (is_negated, text) = match words {
            [text] => (false, *text),
            ["not", text] => (true, *text),
            _ => return Err("a condition must be a path or path=value".to_owned()),
        };
        // The equals sign within brackets belongs to the path.
        let from = text.find(']').unwrap_or(0);
        let Some(at) = text.get(from..).and_then(|rest| rest.find('=')).map(|at| at + from) else {
            return Ok(Self { path: Path::parse(text)?, values: Vec::new(), is_negated });
        };
        let (path, values) = text.split_at(at);
        let is_other = path.ends_with('!');
        let values = values_of(values.trim_start_matches('='));
        let path = Path::parse(path.trim_end_matches('!'))?;
        Ok(Self { path, values, is_negated: is_negated != is_other })
    }
}

impl Kind {
    fn parse(text: &str) -> Result<Self, String> {
        let (name, arguments) = call(text);
        let mut arguments = arguments.into_iter().flat_map(|all| all.split(',')).map(str::trim);
        let mut word = || arguments.next().unwrap_or_default().to_owned();
        let kind = match name {
            "text" => Self::Text,
            "code" => Self::Code,
            "concept" => Self::Concept { table: word() },
            "coded" => Self::Coded,
            "identifier" => Self::Identifier { kind: word() },
            "number" => Self::Number { kind: word() },
            "quantity" => Self::Amount(Amount::Quantity { unit: path(&word())? }),
            "money" => Self::Amount(Amount::Money),
            "negative-quantity" => {
                Self::Amount(Amount::Negative(Box::new(Amount::Quantity { unit: None })))
            }
            "negative-money" => Self::Amount(Amount::Negative(Box::new(Amount::Money))),
            "decimal" => Self::Amount(Amount::Decimal),
            "count" => Self::Amount(Amount::Count),
            "minutes" => Self::Amount(Amount::Minutes { unit: path(&word())? }),
            "boolean" => Self::Boolean,
            "date" => Self::Amount(Amount::Date),
            "time" => Self::Amount(Amount::Time),
            "instant" => {
                Self::Amount(Amount::Instant { later: path(&word())?, unit: path(&word())? })
            }
            "timing" => Self::Timing,
            "contact" => Self::Contact,
            "address" => Self::Address,
            "name" => Self::Name,
            "practitioner" => Self::Practitioner,
            "staff" => Self::Staff,
            "place" => Self::Place,
            "organization" => Self::Organization,
            "note" => Self::Note,
            "documents" => Self::Documents,
            "link" => Self::Link { map: word(), name: word() },
            _ => return Err(format!("there is no kind `{name}`")),
        };
        match arguments.next() {
            Some(_) => Err(format!("`{name}` has too many arguments")),
            None => Ok(kind),
        }
    }
}

/// Splits `name(arguments)` into the name and the arguments.
fn call(text: &str) -> (&str, Option<&str>) {
    match text.split_once('(') {
        Some((name, rest)) => (name, rest.strip_suffix(')')),
        None => (text, None),
    }
}

fn path(text: &str) -> Result<Option<Path>, String> {
    if text.is_empty() { Ok(None) } else { Path::parse(text).map(Some) }
}

/// Parses a segment name.
pub(crate) fn segment_name(text: &str) -> Option<SegmentName> {
    let bytes: [u8; 3] = text.as_bytes().try_into().ok()?;
    SegmentName::new(bytes)
}

/// Splits `|`-separated values, each of which may be quoted.
fn values_of(text: &str) -> Vec<String> {
    text.split('|').map(|value| value.trim_matches('\'').to_owned()).collect()
}

/// Parses up to three dot-separated numbers.
fn numbers_of(text: &str) -> Option<[usize; 3]> {
    let mut numbers = [0; 3];
    for (index, part) in text.split('.').enumerate() {
        *numbers.get_mut(index)? = part.parse().ok().filter(|number| *number > 0)?;
    }
    Some(numbers)
}

/// Splits text at whitespace, except inside quotes, brackets or parentheses.
fn tokenize(text: &str) -> Vec<String> {
    let (mut words, mut word) = (Vec::new(), String::new());
    let (mut is_quoted, mut depth) = (false, 0_usize);
    for letter in text.chars() {
        match letter {
            '\'' => is_quoted = !is_quoted,
            '(' | '[' if !is_quoted => depth += 1,
            ')' | ']' if !is_quoted => depth = depth.saturating_sub(1),
            _ => {}
        }
        if letter.is_whitespace() && !is_quoted && depth == 0 {
            words.extend((!word.is_empty()).then(|| std::mem::take(&mut word)));
        } else {
            word.push(letter);
        }
    }
    words.extend((!word.is_empty()).then_some(word));
    words
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rule_has_a_source_a_kind_codes_and_conditions() {
        let text = "? OBX[3=64994-7|'a b']-5.1 as concept(0064) by funding if not ORC-1=CA|DC";
        let rule = Rule::parse(text, 7).unwrap();
        assert!(rule.is_default);
        let Source::Path(path) = &rule.source else { panic!("{rule:?}") };
        assert_eq!((path.field, path.component), (5, 1));
        assert_eq!(path.pick.as_ref().unwrap().field, 3);
        assert_eq!(rule.kind, Kind::Concept { table: "0064".to_owned() });
        assert_eq!(rule.codes.as_deref(), Some("funding"));
        let condition = &rule.conditions[0];
        assert!(condition.is_negated);
        assert_eq!(condition.values, ["CA", "DC"]);
    }

    #[test]
    fn invalid_rules_are_rejected_with_a_reason() {
        for (text, reason) in [
            ("", "is empty"),
            ("OBR", ""),
            ("OB-4", "not a valid message path"),
            ("OBR-x", "not a valid message path"),
            ("OBR-4 as colour", "no kind `colour`"),
            ("OBR-4 like code", "`like` is not understood"),
            ("OBR-4 as concept(1,2)", "too many"),
            ("OBR-4 if OBR-5 OBR-6", "condition"),
            ("OBR-4 by", "table of codes"),
        ] {
            match Rule::parse(text, 1) {
                Ok(_) => assert_eq!(reason, "", "{text}"),
                Err(error) => assert!(!reason.is_empty() && error.contains(reason), "{error}"),
            }
        }
    }
}
