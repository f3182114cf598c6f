//! Common names, for which agreement is weaker evidence. The frequencies are rough figures for the
//! countries where each name is common, and err on the high side. A name that is not listed is
//! treated as rare.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use crate::names::Name;

/// Names grouped by the surprisal (negative log probability) of an unrelated person having the
/// name, in hundredths of a bit.
type Tiers = [(i32, &'static str); 3];

/// Family names with frequencies of one in 120, 350 and 1000 people.
const FAMILY: Tiers = [
    (
        690,
        "smith johnson williams brown jones nguyen kim lee wang li zhang singh garcia muller \
khan silva",
    ),
    (
        845,
        "miller davis rodriguez martinez hernandez lopez gonzalez wilson anderson thomas \
taylor moore jackson martin perez thompson white harris sanchez clark ramirez lewis \
robinson schmidt schneider fischer weber meyer wagner becker schulz hoffmann patel \
kaur chen liu tran pham ali ahmed wood walker hall green evans roberts wright hughes \
edwards turner rossi ferrari dubois kowalski novak andersen hansen jensen",
    ),
    (
        1000,
        "young allen king scott torres hill flores adams nelson baker rivera campbell \
mitchell carter gomez phillips parker cruz diaz reyes morris cook rogers morgan \
cooper peterson bailey reed kelly howard ward cox richardson watson brooks bennett \
gray james ruiz price clarke ryan murphy obrien webb mason hunt bauer koch richter \
klein wolf schroder neumann schwarz zimmermann braun kruger hofmann hartmann lange \
marshall stewart shaw simpson ellis murray graham stevens reid matthews palmer mills \
barnes knight",
    ),
];

/// Given names with frequencies of one in 60, 150 and 400 people.
const GIVEN: Tiers = [
    (
        590,
        "james john robert michal william david mary maria mohammed muhammad ana anna peter \
thomas",
    ),
    (
        720,
        "joseph richard charles christopher daniel matthew anthony mark paul steven andrew \
joshua kenneth george patricia jennifer linda elizabeth barbara susan jessica sarah \
karen lisa nancy jack emma jacob nicholas chloe emily hans karl jose juan luis \
carlos ahmed ali thomas james olivia sophie",
    ),
    (
        865,
        "brian edward ronald timothy jason jeffrey ryan gary eric stephen jonathan larry \
justin scott brandon benjamin samuel frank gregory raymond alexander patrick betty \
sandra margaret ashley kimberly donna carol michelle amanda melissa deborah \
stephanie rebecca laura sharon cynthia kathleen amy angela lachlan luke liam adam \
isabella charlotte grace ella mia lucy hannah georgia holly ethan oliver harry noah \
andreas stefan christian martin wolfgang klaus monika petra ursula sabine claudia \
julia marie jean",
    ),
];

/// The surprisal of an unrelated person having the same name, in hundredths of a bit. `None` for a
/// rare name.
#[derive(Clone, Copy)]
pub(crate) struct Rarity {
    pub(crate) family: Option<i32>,
    pub(crate) given: Option<i32>,
}

impl Rarity {
    /// Looks up the rarity of a person's names.
    pub(crate) fn of(family: &Name, given: &Name) -> Self {
        static KNOWN: LazyLock<[BTreeMap<&str, i32>; 2]> =
            LazyLock::new(|| [FAMILY, GIVEN].map(by_name));
        let [families, givens] = &*KNOWN;
        let (family, given) = (families.get(&*family.joined), givens.get(given.first()));
        Self { family: family.copied(), given: given.copied() }
    }
}

/// Indexes the tiers by name. A name listed in two tiers gets the first.
fn by_name(tiers: Tiers) -> BTreeMap<&'static str, i32> {
    let named = |(surprise, names): (i32, &'static str)| {
        names.split_whitespace().map(move |name| (name, surprise))
    };
    tiers.into_iter().rev().flat_map(named).collect()
}
