//! X12 envelopes: interchanges, functional groups and transaction sets. Missing trailers and
//! incorrect trailer counts are tolerated.

use schema_conversion::SkippedItem;
use schema_types::error_code::ErrorCode;

use crate::limits::{OWN_SEGMENTS_MAX, SERVICE_LINES_MAX, SHARED_SEGMENTS_MAX};
use crate::segment::Segment;

/// An interchange, from ISA to IEA.
pub(crate) struct Interchange<'a> {
    pub(crate) isa: &'a Segment<'a>,
    pub(crate) iea: Option<&'a Segment<'a>>,
    /// TA1 segments, which acknowledge interchanges that we sent.
    pub(crate) answers: Vec<&'a Segment<'a>>,
    pub(crate) groups: Vec<Group<'a>>,
}

/// A functional group, from GS to GE.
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
    /// The 1-based index of the transaction set in the file.
    pub(crate) index: usize,
    /// The segments from ST up to, but not including, SE.
    pub(crate) segments: &'a [Segment<'a>],
    pub(crate) se: Option<&'a Segment<'a>>,
    /// Whether the file ends inside this transaction set.
    pub(crate) is_cut: bool,
}

/// Groups the segments of a file into interchanges.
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
    /// Returns the open functional group, starting one if necessary.
    fn group(&mut self) -> &mut Group<'a> {
        if self.groups.last().is_none_or(|group| group.ge.is_some()) {
            self.groups.push(Group::new(None));
        }
        let last = self.groups.len() - 1;
        &mut self.groups[last]
    }
}

impl Set<'_> {
    /// Returns the transaction set identifier, such as `837` or `835`.
    pub(crate) fn kind(&self) -> &str {
        self.segments.first().map_or("", |st| st.at(1))
    }

    /// Returns the implementation guide, for example `005010X222A1`.
    pub(crate) fn guide(&self) -> &str {
        let own = self.segments.first().map_or("", |st| st.at(3));
        if own.is_empty() { self.gs.map_or("", |gs| gs.at(8)) } else { own }
    }

    /// Returns the path of a segment in this transaction set.
    pub(crate) fn segment_path(&self, segment: &Segment<'_>) -> String {
        format!("ST[{}].{}[{}]", self.index, segment.name(), segment.number)
    }
}

/// The segments of one claim, member or payment, with the loops that enclose it.
pub(crate) struct Unit<'a> {
    pub(crate) set: &'a Set<'a>,
    /// The enclosing loops: sender, provider and subscriber.
    pub(crate) above: Vec<&'a [Segment<'a>]>,
    pub(crate) own: &'a [Segment<'a>],
}

impl Unit<'_> {
    /// Returns the path of the unit's first segment.
    pub(crate) fn start_path(&self) -> String {
        self.own
            .first()
            .map_or_else(|| format!("ST[{}]", self.set.index), |one| self.set.segment_path(one))
    }

    /// Builds the report for a unit that is skipped entirely because it cannot be read.
    pub(crate) fn skip_report(&self, code: ErrorCode, reason: &str) -> SkippedItem {
        SkippedItem::new(code, self.start_path(), reason)
    }

    /// # Errors
    /// Fails if the unit exceeds the limit on segments or service lines.
    pub(crate) fn check_size(&self) -> Result<(), SkippedItem> {
        let shared: usize = self.above.iter().map(|segments| segments.len()).sum();
        if shared > SHARED_SEGMENTS_MAX || self.own.len() > OWN_SEGMENTS_MAX {
            let reason = format!(
                "the loop has more than {OWN_SEGMENTS_MAX} segments, or its enclosing loops have \
                 more than {SHARED_SEGMENTS_MAX}"
            );
            return Err(self.skip_report(ErrorCode::FileTooLarge, &reason));
        }
        let is_line =
            |segment: &&Segment<'_>| matches!(segment.name(), "SV1" | "SV2" | "SV3" | "SVC");
        if self.own.iter().filter(is_line).count() > SERVICE_LINES_MAX {
            let reason = format!("the claim has more than {SERVICE_LINES_MAX} service lines");
            return Err(self.skip_report(ErrorCode::FileTooLarge, &reason));
        }
        Ok(())
    }

    /// Serialises a UTF-8 interchange that contains only this unit.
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
