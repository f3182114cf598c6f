//! What an element is made of, as it is written in a map:
//!
//! ```text
//! [?] SOURCE [as KIND] [by CODES] [if CONDITION]
//! ```
//!
//! A question mark marks a value that only fills a gap.

use schema_hl7::SegmentName;

/// One way to make a value.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Rule {
    /// Whether it only holds where nobody said anything else.
    pub(crate) is_default: bool,
    pub(crate) source: Source,
    pub(crate) kind: Kind,
    /// The table of codes that translates it.
    pub(crate) codes: Option<String>,
    pub(crate) conditions: Vec<Condition>,
    /// Where it stands in its file.
    pub(crate) line: usize,
}

/// Where a value comes from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Source {
    /// `'text'`.
    Text(String),
    Path(Path),
    /// `STF-3.2+STF-3.1`: texts with a blank between them.
    Joined(Vec<Path>),
    /// The person whom the message is about.
    Patient,
    /// The stay that the message names.
    Stay,
    /// Something that the standard requires and nobody says.
    Unknown,
    /// That it holds no longer.
    Nothing,
    /// Resources of another map about the same thing.
    Made(String),
}

/// Part of a message: `OBX[3=64994-7]-5.1`, `OBR>NTE-3`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Path {
    /// Behind which segment it stands, if that matters.
    pub(crate) behind: Option<SegmentName>,
    pub(crate) segment: SegmentName,
    /// Which of the segments of that name.
    pub(crate) pick: Option<Pick>,
    /// 0: the segment itself.
    pub(crate) field: usize,
    pub(crate) component: usize,
    pub(crate) subcomponent: usize,
}

/// What a segment must say to be meant.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Pick {
    pub(crate) field: usize,
    pub(crate) component: usize,
    pub(crate) values: Vec<String>,
}

/// What must hold for a rule.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Condition {
    pub(crate) path: Path,
    /// One of these; empty: anything.
    pub(crate) values: Vec<String>,
    pub(crate) is_negated: bool,
}

/// What a value becomes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Kind {
    /// The first component, as it stands.
    Plain,
    /// All of the text.
    Text,
    Code,
    Concept {
        table: String,
    },
    /// A coded element as its table of codes has it, or nothing.
    Coded,
    /// EI, with its type in table 0203.
    Identifier {
        kind: String,
    },
    /// CX, with the type that it has when it states none.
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
    /// The same by the number alone (CX).
    Staff,
    Place,
    Organization,
    /// A text with its author and time, from NTE.
    Note,
    /// The attachments in OBX segments.
    Documents,
    /// A resource of another map, by a number: its kind of name.
    Link {
        map: String,
        name: String,
    },
}

/// Numbers and times.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Amount {
    /// CQ, or a number whose unit stands elsewhere.
    Quantity {
        unit: Option<Path>,
    },
    Money,
    /// A quantity or money with a negative value, whichever sign the sender wrote.
    Negative(Box<Self>),
    Decimal,
    /// A whole number above 0.
    Count,
    /// Minutes, from a number whose unit stands elsewhere.
    Minutes {
        unit: Option<Path>,
    },
    Date,
    Time,
    /// An instant, perhaps so much later, in a unit.
    Instant {
        later: Option<Path>,
        unit: Option<Path>,
    },
}

impl Rule {
    /// Reads a rule.
    ///
    /// # Errors
    /// What is wrong with it.
    pub(crate) fn parse(text: &str, line: usize) -> Result<Self, String> {
        let words = words_of(text);
        let mut words = words.iter().map(String::as_str).peekable();
        let is_default = words.next_if_eq(&"?").is_some();
        let source = Source::parse(words.next().ok_or("a rule says nothing")?)?;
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
            ("made", Some(map)) => Ok(Self::Made(map.to_owned())),
            _ if text.contains('+') => {
                text.split('+').map(Path::parse).collect::<Result<_, _>>().map(Self::Joined)
            }
            _ => Path::parse(text).map(Self::Path),
        }
    }
}

impl Path {
    /// All segments of a name.
    pub(crate) const fn of(segment: SegmentName) -> Self {
        let (field, component, subcomponent) = (0, 0, 0);
        Self { behind: None, segment, pick: None, field, component, subcomponent }
    }

    /// Reads a path.
    ///
    /// # Errors
    /// What is wrong with it.
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        let wrong = || format!("`{text}` is no place in a message such as OBR-4.1");
        let (behind, rest) = match text.split_once('>') {
            Some((behind, rest)) => (Some(segment_name(behind).ok_or_else(wrong)?), rest),
            None => (None, text),
        };
        let (segment, rest) = rest.split_at_checked(3).ok_or_else(wrong)?;
        let segment = segment_name(segment).ok_or_else(wrong)?;
        let (pick, rest) = match rest.strip_prefix('[') {
            Some(rest) => {
                let (pick, rest) = rest.split_once(']').ok_or_else(wrong)?;
                (Some(Pick::parse(pick).ok_or_else(wrong)?), rest)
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

impl Pick {
    /// `3=a|b`, `3.4=a`.
    fn parse(text: &str) -> Option<Self> {
        let (place, values) = text.split_once('=')?;
        let [field, component, _] = numbers_of(place)?;
        Some(Self { field, component: component.max(1), values: values_of(values) })
    }
}

impl Condition {
    /// `OBR-2 and not ORC-1=CA|DC and MSH-9.2!=S12`.
    pub(crate) fn parse_all(words: &[&str]) -> Result<Vec<Self>, String> {
        words.split(|word| *word == "and").map(Self::parse).collect()
    }

    /// Reads conditions from a text of their own.
    ///
    /// # Errors
    /// What is wrong with them.
    pub(crate) fn parse_text(text: &str) -> Result<Vec<Self>, String> {
        let words = words_of(text);
        Self::parse_all(&words.iter().map(String::as_str).collect::<Vec<_>>())
    }

    fn parse(words: &[&str]) -> Result<Self, String> {
        let (is_negated, text) = match words {
            [text] => (false, *text),
            ["not", text] => (true, *text),
            _ => return Err("a condition is a place, or a place = a value".to_owned()),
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

/// A name, and what stands in parentheses behind it.
fn call(text: &str) -> (&str, Option<&str>) {
    match text.split_once('(') {
        Some((name, rest)) => (name, rest.strip_suffix(')')),
        None => (text, None),
    }
}

fn path(text: &str) -> Result<Option<Path>, String> {
    if text.is_empty() { Ok(None) } else { Path::parse(text).map(Some) }
}

/// A segment name.
pub(crate) fn segment_name(text: &str) -> Option<SegmentName> {
    let bytes: [u8; 3] = text.as_bytes().try_into().ok()?;
    SegmentName::new(bytes)
}

/// Values between bars, each perhaps in quotes.
fn values_of(text: &str) -> Vec<String> {
    text.split('|').map(|value| value.trim_matches('\'').to_owned()).collect()
}

/// Up to three numbers with points between them.
fn numbers_of(text: &str) -> Option<[usize; 3]> {
    let mut numbers = [0; 3];
    for (index, part) in text.split('.').enumerate() {
        *numbers.get_mut(index)? = part.parse().ok().filter(|number| *number > 0)?;
    }
    Some(numbers)
}

/// Words between blanks; what stands in quotes, brackets or parentheses is one word.
fn words_of(text: &str) -> Vec<String> {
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
    fn what_is_misspelt_is_refused_with_the_reason() {
        for (text, reason) in [
            ("", "says nothing"),
            ("OBR", ""),
            ("OB-4", "no place"),
            ("OBR-x", "no place"),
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
