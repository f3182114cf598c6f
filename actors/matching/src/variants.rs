//! Interchangeable variants of given names: nicknames and equivalents in other languages. Not every
//! related name is included: `Anna` and `Hannah` are as likely to be two people as one.

use std::collections::BTreeMap;
use std::sync::LazyLock;

/// Returns a bit set of the groups that contain a normalised name. Two names are variants of each
/// other if they share a group.
pub(crate) fn variant_groups(name: &str) -> u128 {
    static FORMS: LazyLock<BTreeMap<&str, u128>> = LazyLock::new(|| {
        let mut forms = BTreeMap::new();
        for (at, group) in GROUPS.iter().enumerate() {
            group.split(' ').for_each(|name| *forms.entry(name).or_default() |= 1 << at);
        }
        forms
    });
    FORMS.get(name).copied().unwrap_or(0)
}

/// Each group needs one bit of a `u128`.
const _: () = assert!(GROUPS.len() <= 128);

/// Each entry lists the variants of one name. Names are normalised, so an `e` after `a`, `o` or `u`
/// is omitted.
const GROUPS: [&str; 99] = [
    "william will bill billy willy willie wilhelm liam guillaume",
    "robert rob bob bobby robbie bert roberto rupert",
    "richard rick dick ricky rich richie ricardo",
    "james jim jimmy jamie jem",
    "john jack johnny jon johann johannes hans jan juan jean giovanni ivan jonny",
    "joseph jo joy josef jose giuseppe josip sepp",
    "michal mike mick mickey michel migul michele mikhail micha mitch",
    "thomas tom tommy tomas tomasz",
    "charles charlie chuck chas carl karl carlos carlo",
    "david dave davy davey davide",
    "daniel dan danny dani",
    "edward ed eddie ted teddy ned eduard eduardo",
    "edwin ed eddie",
    "edmund ed eddie ted",
    "henry harry hank heinrich heinz henri enriqu hal",
    "harold harry hal",
    "george georg jorge giorgio jurgen jorg",
    "peter pete pedro pietro pierre piotr petr",
    "paul pablo paolo pavel pawel",
    "steven stephen steve stefan stephan esteban stefano",
    "andrew andy drew andreas andre andres andrea andrzej",
    "anthony tony anton antonio antoine",
    "benjamin ben benny benji",
    "samul sam sammy",
    "samantha sam sammy sammie",
    "alexander alex alec sandy sasha alexandre alejandro alessandro xander lex al",
    "alexandra alex sandra sandy sasha alexa alessandra alejandra lexi",
    "alexis alex lexi",
    "christopher chris kit christoph topher cristobal",
    "christian chris",
    "christine chris chrissy christina tina kristin kristina kirsten christa christie",
    "nicholas nick nicky nicolas nikolaus niklas klaus nico nicola",
    "nicole nicky nikki nicola nicolette",
    "matthew matt matty matthias mathias mateo matteo",
    "patrick pat paddy patricio",
    "patricia pat patty trish tricia patsy",
    "timothy tim timmy",
    "gregory greg gregg gregor grigori",
    "jeffrey jeff geoffrey geoff",
    "gerald gerry jerry gerard gerhard gerd",
    "lawrence larry laurie lorenz lorenzo lars laurence",
    "leonard leo len lenny leon leonardo leonhard",
    "frederick fred freddy freddie friedrich fritz federico frederic",
    "frank francis francisco franz francois francesco frankie paco franklin",
    "kenneth ken kenny",
    "ronald ron ronnie",
    "donald don donnie donny",
    "douglas doug dougie",
    "raymond ray raimund ramon",
    "walter walt wally",
    "albert al bert bertie alberto albrecht",
    "alfred alf fred alfie al alfredo",
    "arthur art artie arturo",
    "zachary zach zack zac zak",
    "nathan nate nat nathaniel nathanal",
    "jonathan jon jonny john jonty",
    "joshua josh",
    "jacob jake jakob jacqus jack",
    "oliver ollie olivier noll",
    "maximilian max maxim",
    "vincent vince vinnie vincenzo vicente",
    "victor vic viktor vittorio",
    "philip phil pip filip felipe philippe",
    "elizabeth liz lizzie beth betty eliza elisabeth elsie lisa libby elspeth betsy lise \
liesel elisa",
    "isabella isabel bella izzy isabelle isobel bel",
    "margaret maggie meg peggy margarethe greta marge margie margarita margurite rita \
gretchen daisy",
    "catherine kate katie cathy kathy katharina kathryn katherine cat kat katja catarina \
caitlin kitty kathrin kay",
    "mary molly polly maria marie mariam maryam",
    "ann anna anne annie nan nancy anja annika annette anita",
    "hannah hanna hannelore johanna",
    "johanna jo joanna joanne joan jana",
    "susan su suzie susanna susanne suzanne susie",
    "rebecca becky becca rebekka beck",
    "jennifer jen jenny jenna",
    "jessica jess jessie",
    "stephanie steph steffi stefanie stevie",
    "victoria vicky vicki tori viktoria",
    "deborah debbie deb debra",
    "barbara barb babs barbie babette",
    "dorothy dot dottie dolly dorothea dora thea",
    "theodore ted teddy theo theodor",
    "theresa terry tess tessa teresa therese resi",
    "terence terry",
    "eleanor ellie nell nora ella eleonore elinor lenora",
    "helen helena ellen nell elena lena helene",
    "abigail abby gail abbey abbie",
    "emily em emmy emilia millie",
    "amelia millie amalia",
    "pamela pam",
    "kimberly kim kimberley kimmy",
    "veronica ronnie vera veronika",
    "virginia ginny ginger",
    "charlotte lottie charlie lotte carlotta",
    "caroline carol carrie karoline carolina carolyn lina",
    "sarah sally sara sadie",
    "natalie nat natalia natasha nathalie",
    "madeline maddie maddy madeleine magdalena lena",
    "olivia liv livvy ollie",
    "muhammad mohammed mohamed muhammed mohammad mohamad mohamud md",
];

#[cfg(test)]
mod tests {
    use super::*;
    use crate::text::folded;

    #[test]
    fn nicknames_share_a_group() {
        for (a, b) in [("william", "bill"), ("michael", "mike"), ("samuel", "sam")] {
            assert_ne!(variant_groups(&folded(a)) & variant_groups(&folded(b)), 0, "{a} {b}");
        }
        for (a, b) in [("bill", "robert"), ("anna", "ella")] {
            assert_eq!(variant_groups(a) & variant_groups(b), 0, "{a} {b}");
        }
    }

    #[test]
    fn listed_names_are_normalised() {
        let names = GROUPS.iter().flat_map(|group| group.split(' '));
        assert_eq!(names.filter(|name| folded(name) != **name).count(), 0);
    }
}
