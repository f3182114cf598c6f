//! Generates synthetic people and error-laden duplicates of their records, deterministically from a
//! seed. Errors include typing and OCR errors, missing and swapped fields, and another person's
//! values; a person may have several duplicates. Some people share a household and family name,
//! some are twins, and some have their father's name.

use actors_matching::Person;
use schema_types::patient::{AdministrativeSex, Identifier};
use schema_types::phi::Phi;

/// A record as a table row.
#[derive(Clone)]
pub(crate) struct Row {
    pub(crate) given: String,
    pub(crate) family: String,
    /// House number, street, building, locality, postcode, state.
    pub(crate) address: [String; 6],
    /// `YYYYMMDD`.
    pub(crate) birth: String,
    /// Social security number.
    pub(crate) number: String,
    pub(crate) sex: Option<AdministrativeSex>,
    pub(crate) phone: String,
    /// Whether the identifier is typed as a social security number.
    pub(crate) is_number_typed: bool,
}

impl Default for Row {
    fn default() -> Self {
        Self {
            given: String::new(),
            family: String::new(),
            address: Default::default(),
            birth: String::new(),
            number: String::new(),
            sex: None,
            phone: String::new(),
            is_number_typed: true,
        }
    }
}

/// A record labelled with the person it belongs to.
#[derive(Clone)]
pub(crate) struct Labelled {
    pub(crate) of: usize,
    pub(crate) row: Row,
}

impl Row {
    /// Converts the row to the matching engine's input.
    pub(crate) fn person(&self) -> Person {
        let address: Vec<&str> =
            self.address.iter().map(String::as_str).filter(|part| !part.is_empty()).collect();
        let number = Identifier {
            system: "urn:example:number".to_owned(),
            value: Phi::new(self.number.clone()),
            type_code: if self.is_number_typed { "SS".to_owned() } else { String::new() },
        };
        Person {
            family: Phi::new(self.family.clone()),
            given: vec![Phi::new(self.given.clone())],
            birth_date: Phi::new(self.birth.clone()),
            sex: self.sex,
            address: Phi::new(address.join(", ")),
            phones: vec![Phi::new(self.phone.clone())],
            identifiers: vec![number],
            ..Person::default()
        }
    }
}

/// A seeded pseudo-random number generator (SplitMix64).
pub(crate) struct Dice(pub(crate) u64);

impl Dice {
    pub(crate) fn below(&mut self, end: usize) -> usize {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut mixed = self.0;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        usize::try_from((mixed ^ (mixed >> 31)) >> 33).unwrap() % end
    }

    pub(crate) fn percent(&mut self, chance: usize) -> bool {
        self.below(100) < chance
    }

    fn of<'a>(&mut self, words: &'a str) -> &'a str {
        let words: Vec<&str> = words.split_whitespace().collect();
        words[self.below(words.len())]
    }
}

/// The parameters of a synthetic data set.
#[derive(Clone, Copy)]
pub(crate) struct Plan {
    pub(crate) people: usize,
    /// The percentage of people who have duplicates.
    pub(crate) copied_percent: usize,
    /// Maximum number of duplicates per person.
    pub(crate) copies_max: usize,
    /// Maximum number of errors per duplicate.
    pub(crate) mistakes_max: usize,
    /// The percentage of people who live with a person of the same family name.
    pub(crate) related_percent: usize,
    /// Whether records include sex and telephone number.
    pub(crate) has_more: bool,
    pub(crate) seed: u64,
}

/// Generates people, each followed by their duplicates.
pub(crate) fn invent(plan: Plan) -> Vec<Labelled> {
    let dice = &mut Dice(plan.seed);
    let mut records: Vec<Labelled> = Vec::new();
    let mut last: Option<Row> = None;
    for of in 0..plan.people {
        let other = last.take().filter(|_| dice.percent(plan.related_percent));
        let row = match other {
            Some(other) => relative(dice, &other),
            None => person(dice),
        };
        last = Some(row.clone());
        let observed = seen(dice, &row, plan.has_more);
        records.push(Labelled { of, row: observed.clone() });
        if !dice.percent(plan.copied_percent) {
            continue;
        }
        for _ in 0..=dice.below(plan.copies_max).min(dice.below(plan.copies_max)) {
            let row = poor_copy(dice, &observed, plan.mistakes_max);
            records.push(Labelled { of, row });
        }
    }
    records
}

/// Returns a person's original record, with a few fields missing at random.
fn seen(dice: &mut Dice, row: &Row, has_more: bool) -> Row {
    let mut row = row.clone();
    for (field, missing_percent) in [(0, 4), (1, 1), (3, 3), (4, 14), (8, 3)] {
        if dice.percent(missing_percent) {
            field_of(&mut row, field).clear();
        }
    }
    if !has_more {
        (row.sex, row.phone) = (None, String::new());
    }
    row
}

const FREQUENT: &str = "\
smith jones williams brown wilson taylor white martin nguyen ryan campbell clarke green webb \
matthews reid morrison blake lowe bishop mccarthy muller schmidt weber garcia lopez \
price-austin o'brien van-dyk hoffmann mayer";
const GIVEN: &str = "\
joshua thomas jacob chloe kyle nicholas isabella james sarah riley emily lachlan jack eliza \
daniel sophie luke liam alexandra adam benjamin emma cooper holly caleb mitchell stephanie \
hayden georgia william robert michael elizabeth margaret anna maria peter hans karl lena mia \
ella ethan noah zara hugo imogen finn tiana amber connor blake samuel charlotte olivia lucy \
grace ruby harry oscar max leo alice edward catherine patrick helena jasmin tobias felix \
clara amelie henri louise marcus";
const STARTS: &str = "\
bar kel mor tan wil hof ber gal stro fen dur lin pas cor hal mar rob sten tre vos kra bel \
dom fitz gro hen jar lam mun nor pet ros sal tor ul var wen yar zim";
const MIDDLES: &str = "\
a e i o u an en in on er ar el il or am em ow ing ett ins ber der ges lo ri ta ve";
const ENDS: &str = "\
son ton ley man field ford well ski sen berg ner ham worth by low ini etti ard ell ic";
const STREETS: &str = "\
street street street place place crescent circuit avenue road close drive court";

fn rare(dice: &mut Dice) -> String {
    let middle = if dice.percent(60) { dice.of(MIDDLES) } else { "" };
    [dice.of(STARTS), middle, dice.of(ENDS)].concat()
}

fn digits(dice: &mut Dice, count: usize) -> String {
    (0..count).map(|_| char::from(b'0' + u8::try_from(dice.below(10)).unwrap())).collect()
}

fn birth(dice: &mut Dice, first_year: usize, years: usize) -> String {
    let year = first_year + dice.below(years);
    format!("{year}{:02}{:02}", 1 + dice.below(12), 1 + dice.below(28))
}

fn person(dice: &mut Dice) -> Row {
    let family = if dice.percent(35) { dice.of(FREQUENT).to_owned() } else { rare(dice) };
    let given = if dice.percent(85) { dice.of(GIVEN).to_owned() } else { rare(dice) };
    let house = 1 + dice.below(60) * (1 + 4 * usize::from(dice.percent(20)));
    let building = if dice.percent(70) {
        format!("{} {}", rare(dice), dice.of("park farm lodge house"))
    } else {
        String::new()
    };
    let address = [
        house.to_string(),
        format!("{} {}", rare(dice), dice.of(STREETS)),
        building,
        if dice.percent(30) {
            format!("{} {}", dice.of("port mount north lake"), rare(dice))
        } else {
            rare(dice)
        },
        (2000 + dice.below(4000)).to_string(),
        dice.of("nsw nsw vic vic qld wa sa tas").to_owned(),
    ];
    let sex = if dice.percent(50) { AdministrativeSex::Female } else { AdministrativeSex::Male };
    let (number, phone) = (digits(dice, 7), format!("04{}", digits(dice, 8)));
    Row {
        given,
        family,
        address,
        birth: birth(dice, 1900, 100),
        number,
        sex: Some(sex),
        phone,
        ..Row::default()
    }
}

/// Generates a member of the same household: a twin, a son with his father's name, or another
/// relative.
fn relative(dice: &mut Dice, other: &Row) -> Row {
    let mut row = person(dice);
    row.family.clone_from(&other.family);
    row.address.clone_from(&other.address);
    if dice.percent(50) {
        row.phone.clone_from(&other.phone);
    }
    match dice.below(10) {
        0 => {
            row.birth.clone_from(&other.birth);
            while row.given == other.given {
                dice.of(GIVEN).clone_into(&mut row.given);
            }
        }
        1 => {
            row.given.clone_from(&other.given);
            row.sex = other.sex;
            let year: usize = other.birth[..4].parse().unwrap();
            row.birth = birth(dice, year + 18, 25);
        }
        _ => {}
    }
    row
}

/// Returns a field by number: given name, family name, six address parts, birth date, identifier,
/// telephone.
fn field_of(row: &mut Row, field: usize) -> &mut String {
    match field {
        0 => &mut row.given,
        1 => &mut row.family,
        2..=7 => &mut row.address[field - 2],
        8 => &mut row.birth,
        9 => &mut row.number,
        _ => &mut row.phone,
    }
}

/// Returns a copy with one or more errors.
pub(crate) fn poor_copy(dice: &mut Dice, row: &Row, mistakes_max: usize) -> Row {
    let mut copy = row.clone();
    for _ in 0..=dice.below(mistakes_max).min(dice.below(mistakes_max)) {
        match dice.below(20) {
            0 => std::mem::swap(&mut copy.given, &mut copy.family),
            1 => copy.address.swap(1, 2),
            2 if dice.percent(20) => copy.address = person(dice).address,
            _ => {
                let field = dice.below(11);
                let other = field_of(&mut person(dice), field).clone();
                mistake(dice, field_of(&mut copy, field), field, other);
            }
        }
    }
    copy
}

/// Introduces one error into a field. `other` is another person's value for that field.
fn mistake(dice: &mut Dice, value: &mut String, field: usize, other: String) {
    if value.is_empty() {
        return;
    }
    let is_digits = matches!(field, 2 | 6 | 8..);
    match dice.below(100) {
        0..12 if field != 9 => value.clear(),
        12..25 => *value = other,
        25..32 if field == 8 => {
            let (month, day) = (value[4..6].to_owned(), value[6..].to_owned());
            value.replace_range(4.., &format!("{day}{month}"));
        }
        _ => mistype(dice, value, is_digits),
    }
}

/// Introduces one typing or OCR error.
fn mistype(dice: &mut Dice, value: &mut String, is_digits: bool) {
    const LOOKS_LIKE: [(&str, &str); 10] = [
        ("m", "rn"),
        ("rn", "m"),
        ("l", "1"),
        ("o", "0"),
        ("s", "5"),
        ("cl", "d"),
        ("b", "8"),
        ("w", "vv"),
        ("g", "q"),
        ("i", "j"),
    ];
    let mut letters: Vec<char> = value.chars().collect();
    let at = dice.below(letters.len());
    let letter = if is_digits {
        digits(dice, 1)
    } else {
        dice.of("a b c d e f g h i j k l m n o p q r s t u v w x y z").to_owned()
    };
    let letter = letter.chars().next().unwrap();
    match dice.below(if is_digits { 5 } else { 7 }) {
        0 if !is_digits => letters.insert(at, letter),
        1 if letters.len() > 1 && !is_digits => {
            letters.remove(at);
        }
        0..=2 => letters[at] = letter,
        3 | 4 if at > 0 => letters.swap(at - 1, at),
        5 => letters.insert(at, ' '),
        6 => {
            let (seen, read) = LOOKS_LIKE[dice.below(LOOKS_LIKE.len())];
            *value = value.replacen(seen, read, 1);
            return;
        }
        _ => letters[at] = letter,
    }
    *value = letters.into_iter().collect();
}
