//! Interchanges, groups and transactions, as they come: trailers may be missing or count wrongly.

use schema_drafts::LeftOut;
use schema_types::error_code::ErrorCode;

use crate::limits::{OWN_SEGMENTS_MAX, SERVICE_LINES_MAX, SHARED_SEGMENTS_MAX};
use crate::segment::Segment;

/// From ISA to IEA.
pub(crate) struct Interchange<'a> {
    pub(crate) isa: &'a Segment<'a>,
    pub(crate) iea: Option<&'a Segment<'a>>,
    /// TA1 segments: answers to interchanges of ours.
    pub(crate) answers: Vec<&'a Segment<'a>>,
    pub(crate) groups: Vec<Group<'a>>,
}

/// From GS to GE.
pub(crate) struct Group<'a> {
    pub(crate) gs: Option<&'a Segment<'a>>,
    pub(crate) ge: Option<&'a Segment<'a>>,
    pub(crate) sets: Vec<Set<'a>>,
    /// The first segment that opens a claim, payment or member outside any transaction.
    pub(crate) stray: Option<&'a Segment<'a>>,
}

/// A transaction set: from ST to SE.
pub(crate) struct Set<'a> {
    pub(crate) isa: &'a Segment<'a>,
    pub(crate) gs: Option<&'a Segment<'a>>,
    /// Which one of the file it is, from 1.
    pub(crate) index: usize,
    /// From ST on, without SE.
    pub(crate) segments: &'a [Segment<'a>],
    pub(crate) se: Option<&'a Segment<'a>>,
    /// Whether the file ends within it.
    pub(crate) is_cut: bool,
}

/// The interchanges of a file.
pub(crate) fn interchanges<'a>(segments: &'a [Segment<'a>]) -> Vec<Interchange<'a>> {
    let mut found: Vec<Interchange<'a>> = Vec::new();
    let (mut at, mut index) = (0, 0);
    while let Some(segment) = segments.get(at) {
        at += 1;
        if segment.name() == "ISA" {
            found.push(Interchange { isa: segment, iea: None, answers: vec![], groups: vec![] });
            continue;
        }
        let Some(interchange) = found.last_mut() else { continue };
        match segment.name() {
            "IEA" => interchange.iea = Some(segment),
            "TA1" => interchange.answers.push(segment),
            "GS" => interchange.groups.push(Group::new(Some(segment))),
            "GE" => interchange.group().ge = Some(segment),
            "ST" => {
                let begin = at - 1;
                let rest = segments.get(at..).unwrap_or_default();
                let length = rest.iter().take_while(|one| !is_envelope(one)).count();
                at += length;
                let se = segments.get(at).filter(|one| one.name() == "SE");
                index += 1;
                let isa = interchange.isa;
                let group = interchange.group();
                group.sets.push(Set {
                    isa,
                    gs: group.gs,
                    index,
                    segments: segments.get(begin..at).unwrap_or_default(),
                    se,
                    is_cut: segments.get(at).is_none(),
                });
                at += usize::from(se.is_some());
            }
            name => {
                let group = interchange.group();
                let is_content = ["CLM", "CLP", "INS", "BPR", "HL"].contains(&name);
                group.stray = group.stray.or(is_content.then_some(segment));
            }
        }
    }
    found
}

fn is_envelope(segment: &Segment<'_>) -> bool {
    ["ISA", "GS", "ST", "SE", "GE", "IEA"].contains(&segment.name())
}

impl<'a> Group<'a> {
    fn new(gs: Option<&'a Segment<'a>>) -> Self {
        Self { gs, ge: None, sets: vec![], stray: None }
    }
}

impl<'a> Interchange<'a> {
    /// The group that is open.
    fn group(&mut self) -> &mut Group<'a> {
        if self.groups.last().is_none_or(|group| group.ge.is_some()) {
            self.groups.push(Group::new(None));
        }
        let last = self.groups.len() - 1;
        &mut self.groups[last]
    }
}

impl Set<'_> {
    /// `837`, `835` and so on.
    pub(crate) fn kind(&self) -> &str {
        self.segments.first().map_or("", |st| st.at(1))
    }

    /// The guide that it follows, for example `005010X222A1`.
    pub(crate) fn guide(&self) -> &str {
        let own = self.segments.first().map_or("", |st| st.at(3));
        if own.is_empty() { self.gs.map_or("", |gs| gs.at(8)) } else { own }
    }

    /// Where a segment of it stands.
    pub(crate) fn place(&self, segment: &Segment<'_>) -> String {
        format!("ST[{}].{}[{}]", self.index, segment.name(), segment.number)
    }
}

/// A claim, member or payment with everything that it depends on.
pub(crate) struct Unit<'a> {
    pub(crate) set: &'a Set<'a>,
    /// What stands above it: sender, provider, subscriber.
    pub(crate) above: Vec<&'a [Segment<'a>]>,
    pub(crate) own: &'a [Segment<'a>],
}

impl Unit<'_> {
    /// Where it begins.
    pub(crate) fn place(&self) -> String {
        self.own
            .first()
            .map_or_else(|| format!("ST[{}]", self.set.index), |one| self.set.place(one))
    }

    /// What is left out when the unit as a whole cannot be read.
    pub(crate) fn left(&self, code: ErrorCode, reason: &str) -> LeftOut {
        LeftOut::new(code, self.place(), reason)
    }

    /// # Errors
    /// When it has more segments or service lines than one unit may have.
    pub(crate) fn check_size(&self) -> Result<(), LeftOut> {
        let shared: usize = self.above.iter().map(|segments| segments.len()).sum();
        if shared > SHARED_SEGMENTS_MAX || self.own.len() > OWN_SEGMENTS_MAX {
            let reason = format!(
                "it has more than {OWN_SEGMENTS_MAX} segments, or more than {SHARED_SEGMENTS_MAX} \
                 above it"
            );
            return Err(self.left(ErrorCode::FileTooLarge, &reason));
        }
        let is_line =
            |segment: &&Segment<'_>| matches!(segment.name(), "SV1" | "SV2" | "SV3" | "SVC");
        if self.own.iter().filter(is_line).count() > SERVICE_LINES_MAX {
            let reason = format!("it has more than {SERVICE_LINES_MAX} service lines");
            return Err(self.left(ErrorCode::FileTooLarge, &reason));
        }
        Ok(())
    }

    /// An interchange that has only this unit, in UTF-8.
    pub(crate) fn bytes(&self) -> Vec<u8> {
        let Set { isa, gs, segments, .. } = self.set;
        let Some(st) = segments.first() else { return Vec::new() };
        let marks = st.marks;
        let mut text = String::new();
        let mut write = |segment: &str| {
            text.push_str(segment);
            text.push(marks.terminator);
            if marks.terminator != '\n' {
                text.push('\n');
            }
        };
        write(isa.text());
        if let Some(gs) = gs {
            write(gs.text());
        }
        let body = self.above.iter().copied().flatten().chain(self.own);
        let mut count = 2;
        write(st.text());
        for segment in body {
            count += 1;
            write(segment.text());
        }
        let trailer = |name: &str, count: usize, control: &str| {
            [name, &count.to_string(), control].join(&marks.element.to_string())
        };
        write(&trailer("SE", count, st.at(2)));
        if let Some(gs) = gs {
            write(&trailer("GE", 1, gs.at(6)));
        }
        write(&trailer("IEA", usize::from(gs.is_some()), isa.at(13)));
        text.into_bytes()
    }
}
