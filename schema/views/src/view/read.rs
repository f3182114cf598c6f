//! Parses view definitions.

use schema_fhir_r4::definitions::resource_types;
use schema_fhir_r4::fhirpath::{Path, PathFault};
use serde_json::Value;

use super::constant::{RESERVED_NAMES, constants};
use super::kind::{self, ColumnKind};
use super::limits::{COLUMNS_MAX, NESTING_MAX};
use super::member::{Members, is_name};
use super::select::{Cell, Origin, Part, Select, Source};
use super::shape::{End, Shape, TypeContext};
use super::tokens::{PathToken, tokenize_path};
use super::{Column, Expression, Row, View, ViewError, ViewFault, keys};

/// The allowed members of a definition: those that define rows, and the metadata common to all
/// published resources.
const VIEW_MEMBERS: [&str; 37] = [
    "resource",
    "fhirVersion",
    "constant",
    "select",
    "where",
    "profile",
    "resourceType",
    "meta",
    "implicitRules",
    "language",
    "text",
    "contained",
    "url",
    "identifier",
    "version",
    "versionAlgorithmString",
    "versionAlgorithmCoding",
    "name",
    "title",
    "status",
    "experimental",
    "date",
    "publisher",
    "contact",
    "description",
    "useContext",
    "jurisdiction",
    "purpose",
    "copyright",
    "copyrightLabel",
    "approvalDate",
    "lastReviewDate",
    "effectivePeriod",
    "author",
    "editor",
    "topic",
    "relatedArtifact",
];
const SELECT_MEMBERS: [&str; 6] =
    ["column", "select", "forEach", "forEachOrNull", "repeat", "unionAll"];
const COLUMN_MEMBERS: [&str; 7] =
    ["path", "name", "type", "collection", "description", "tag", "tags"];
const CONDITION_MEMBERS: [&str; 2] = ["path", "description"];

/// The supported FHIR versions: R4, and R4B, which revises a few resources.
const VERSIONS: [&str; 3] = ["4.0", "4.1", "4.3"];

/// A column that is being parsed.
struct PendingColumn {
    name: Box<str>,
    /// The type of the values, if declared or inferable.
    kind: Option<ColumnKind>,
    is_collection: bool,
    /// Whether the column is `%rowIndex`, which has a value even in an otherwise empty row.
    is_index: bool,
    place: String,
}

impl PendingColumn {
    /// Merges in the corresponding column from another select of a union, and returns whether the
    /// two are compatible. If one has no type, it takes the other's.
    fn merge(&mut self, other: &Self) -> bool {
        let is_same_kind = self.kind.zip(other.kind).is_none_or(|(one, other)| one == other);
        self.kind = self.kind.or(other.kind);
        self.name == other.name && self.is_collection == other.is_collection && is_same_kind
    }
}

pub(super) fn view(definition: &Value) -> Result<View, ViewError> {
    let members = Members::of(definition, String::new())?;
    if members.text("resourceType")?.is_some_and(|of| of != "ViewDefinition") {
        return Err(ViewFault::Expected("a ViewDefinition").at("resourceType"));
    }
    members.reject_unknown(&VIEW_MEMBERS)?;
    let name = members.text("name")?;
    if name.is_some_and(|name| !is_name(name)) {
        return Err(ViewFault::BadName.at("name"));
    }
    let resource = members.required_text("resource")?;
    let resource = resource_types().iter().find(|of| **of == resource);
    let resource = *resource.ok_or_else(|| ViewFault::UnknownType.at("resource"))?;
    check_version(&members)?;
    let constants = constants(&members)?;
    let types: Vec<_> = constants.iter().map(|one| (one.name, one.of)).collect();
    let known = TypeContext { resource, constants: &types };
    let mut reader = Reader { known, warnings: Vec::new() };
    let this = Shape::of(resource);
    let filters = reader.filters(&members, &this)?;
    let (root, drafts) =
        reader.content(&members, Origin::Same, &this, Position { start: 0, depth: 0 })?;
    let warnings = reader.warnings;
    Ok(View {
        name: name.map(Into::into),
        resource,
        columns: columns(drafts)?,
        constants: constants.into_iter().map(|one| (one.name.into(), one.value)).collect(),
        filters,
        root,
        warnings,
    })
}

fn check_version(members: &Members<'_>) -> Result<(), ViewError> {
    let (mut is_stated, mut is_ours) = (false, false);
    for (version, place) in members.list("fhirVersion")? {
        let version = version.as_str().ok_or_else(|| ViewFault::Expected("text").at(&place))?;
        is_stated = true;
        is_ours |= VERSIONS.iter().any(|ours| {
            version.strip_prefix(ours).is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
        });
    }
    let is_other = is_stated && !is_ours;
    if is_other { Err(ViewFault::OtherVersion.at("fhirVersion")) } else { Ok(()) }
}

/// Returns the columns of the entire view. Names are compared case-insensitively, as in SQL tables.
fn columns(drafts: Vec<PendingColumn>) -> Result<Vec<Column>, ViewError> {
    let mut columns: Vec<Column> = Vec::new();
    for draft in drafts {
        if columns.iter().any(|known| known.name.eq_ignore_ascii_case(&draft.name)) {
            return Err(ViewFault::NameTaken(draft.name).at(&draft.place));
        }
        let kind = draft.kind.unwrap_or(ColumnKind::Text);
        columns.push(Column { name: draft.name, kind, is_collection: draft.is_collection });
    }
    if columns.is_empty() {
        return Err(ViewFault::Expected("a column").at("select"));
    }
    Ok(columns)
}

/// The position of a select: the number of preceding columns and the nesting depth.
#[derive(Clone, Copy)]
struct Position {
    start: usize,
    depth: usize,
}

impl Position {
    /// Returns the position of a nested select that follows `columns` columns of this one.
    fn inner(self, columns: usize) -> Self {
        Self { start: self.start + columns, depth: self.depth + 1 }
    }
}

struct Reader<'v> {
    known: TypeContext<'v>,
    warnings: Vec<ViewError>,
}

impl Reader<'_> {
    fn filters(
        &mut self,
        members: &Members<'_>,
        this: &Shape,
    ) -> Result<Vec<Expression>, ViewError> {
        let mut filters = Vec::new();
        for condition in members.objects("where")? {
            condition.reject_unknown(&CONDITION_MEMBERS)?;
            let (text, place) = (condition.required_text("path")?, condition.place_of("path"));
            let (filter, shape) = self.expression(text, &place, this)?;
            if shape.kind().is_some_and(|kind| kind != ColumnKind::Boolean) {
                return Err(ViewFault::NoCondition.at(&place));
            }
            filters.push(filter);
        }
        Ok(filters)
    }

    /// Parses a select and returns it with the columns that it adds.
    fn select(
        &mut self,
        members: &Members<'_>,
        around: &Shape,
        position: Position,
    ) -> Result<(Select, Vec<PendingColumn>), ViewError> {
        if position.depth > NESTING_MAX {
            return Err(ViewFault::TooDeep(NESTING_MAX).at(members.place()));
        }
        members.reject_unknown(&SELECT_MEMBERS)?;
        let (origin, this) = self.origin(members, around)?;
        self.content(members, origin, &this, position)
    }

    fn content(
        &mut self,
        members: &Members<'_>,
        mut origin: Origin,
        this: &Shape,
        position: Position,
    ) -> Result<(Select, Vec<PendingColumn>), ViewError> {
        let (mut cells, mut parts, mut drafts) = (Vec::new(), Vec::new(), Vec::new());
        for column in members.objects("column")? {
            let (source, draft) = self.column(&column, this)?;
            cells.push(Cell { column: position.start + drafts.len(), source });
            drafts.push(draft);
        }
        for inner in members.objects("select")? {
            let (select, more) = self.select(&inner, this, position.inner(drafts.len()))?;
            parts.push(Part::Select(select));
            drafts.extend(more);
        }
        let branches = members.objects("unionAll")?;
        if !branches.is_empty() {
            let (union, more) = self.union(&branches, this, position.inner(drafts.len()))?;
            parts.push(Part::Union(union));
            drafts.extend(more);
        }
        if drafts.len() > COLUMNS_MAX {
            return Err(ViewFault::TooManyColumns(COLUMNS_MAX).at(members.place()));
        }
        if let Origin::EachOr(_, blank) = &mut origin {
            *blank = drafts.iter().map(|draft| Value::from(draft.is_index.then_some(0))).collect();
        }
        Ok((Select { origin, cells, parts }, drafts))
    }

    fn union(
        &mut self,
        branches: &[Members<'_>],
        this: &Shape,
        position: Position,
    ) -> Result<(Vec<Select>, Vec<PendingColumn>), ViewError> {
        let (mut selects, mut drafts) = (Vec::new(), None::<Vec<PendingColumn>>);
        for branch in branches {
            let (select, more) = self.select(branch, this, position)?;
            selects.push(select);
            let Some(drafts) = &mut drafts else {
                drafts = Some(more);
                continue;
            };
            let is_same = drafts.len() == more.len()
                && drafts.iter_mut().zip(&more).all(|(one, other)| one.merge(other));
            if !is_same {
                return Err(ViewFault::UnionDiffers.at(branch.place()));
            }
        }
        Ok((selects, drafts.unwrap_or_default()))
    }

    /// Returns the items over which a select iterates, and their inferred types (`Shape`).
    fn origin(
        &mut self,
        members: &Members<'_>,
        around: &Shape,
    ) -> Result<(Origin, Shape), ViewError> {
        let (each, or_null) = (members.text("forEach")?, members.text("forEachOrNull")?);
        let repeat = members.list("repeat")?;
        Ok(match (each, or_null, &repeat[..]) {
            (None, None, []) => (Origin::Same, around.clone()),
            (Some(text), None, []) => {
                let (path, shape) = self.expression(text, &members.place_of("forEach"), around)?;
                (Origin::Each(path), shape)
            }
            (None, Some(text), []) => {
                let place = members.place_of("forEachOrNull");
                let (path, shape) = self.expression(text, &place, around)?;
                (Origin::EachOr(path, Row::new()), shape)
            }
            (None, None, paths) => {
                let mut texts = Vec::new();
                let mut expressions = Vec::new();
                for (text, place) in paths {
                    let text =
                        text.as_str().ok_or_else(|| ViewFault::Expected("text").at(place))?;
                    // Most `repeat` paths are applied to the result of another path, so their input
                    // shape is unknown.
                    expressions.push(self.expression(text, place, &Shape::OPEN)?.0);
                    texts.push(tokenize_path(text));
                }
                (Origin::Repeat(expressions), self.repeated(&texts, around))
            }
            _ => return Err(ViewFault::SeveralLoops.at(members.place())),
        })
    }

    /// Returns the shape of everything reachable by applying the paths repeatedly.
    fn repeated(&self, paths: &[Vec<PathToken<'_>>], around: &Shape) -> Shape {
        /// Recursive types reach a fixed point within a few steps.
        const ROUNDS_MAX: usize = 8;
        let (mut from, mut found) = (around.clone(), Shape::none());
        for _ in 0..ROUNDS_MAX {
            let reached = paths.iter().map(|path| self.known.shape(path, &from));
            let next = reached.fold(found.clone(), Shape::or);
            if next == found {
                return found;
            }
            found = next;
            from = found.clone();
        }
        Shape::OPEN
    }

    fn column(
        &mut self,
        members: &Members<'_>,
        this: &Shape,
    ) -> Result<(Source, PendingColumn), ViewError> {
        members.reject_unknown(&COLUMN_MEMBERS)?;
        let text = members.required_text("path")?;
        // A path that is a single element name also serves as the column name.
        let name = match members.text("name")? {
            None if is_name(text) => text,
            _ => members.required_text("name")?,
        };
        if !is_name(name) {
            return Err(ViewFault::BadName.at(&members.place_of("name")));
        }
        let place = members.place_of("path");
        let (expression, shape) = self.expression(text, &place, this)?;
        let found = shape.kind();
        let at_type = members.place_of("type");
        let kind = match members.text("type")? {
            Some(declared) => {
                let declared = kind::parse_declared_type(declared);
                let declared = declared.ok_or_else(|| ViewFault::UnknownType.at(&at_type))?;
                Some(ColumnKind::of(declared))
            }
            None if found == Some(ColumnKind::Elements) => {
                return Err(ViewFault::TypeMissing.at(members.place()));
            }
            None => found,
        };
        if kind.zip(found).is_some_and(|(kind, found)| !kind.accepts_kind(found)) {
            return Err(ViewFault::TypeDiffers.at(&at_type));
        }
        let is_index = tokenize_path(text) == [PathToken::Variable("rowIndex")];
        let source = match shape.end {
            End::Other if is_index => Source::Index,
            End::Other => Source::Path(expression),
            End::Key => Source::Key(expression),
            End::Join => Source::Join(expression),
        };
        let is_collection = members.flag("collection")?;
        let place = members.place().to_owned();
        Ok((source, PendingColumn { name: name.into(), kind, is_collection, is_index, place }))
    }

    /// Parses a path whose input items have the given shape.
    fn expression(
        &mut self,
        text: &str,
        place: &str,
        this: &Shape,
    ) -> Result<(Expression, Shape), ViewError> {
        let parse =
            |text: &str| Path::parse(text).map_err(|fault| ViewFault::from(fault).at(place));
        let written = parse(text)?;
        let words = tokenize_path(text);
        let has_own = words.contains(&PathToken::Name("defineVariable"));
        let is_known = |name: &str| {
            has_own
                || self.known.constants.iter().any(|(known, _)| *known == name)
                || RESERVED_NAMES.contains(&name)
                || name.starts_with("vs-")
                || name.starts_with("ext-")
        };
        for word in &words {
            if let PathToken::Variable(name) = word
                && !is_known(name)
            {
                return Err(ViewFault::UnknownConstant((*name).into()).at(place));
            }
        }
        if let Some([of]) = this.types.as_deref()
            && let Err(error) = written.check(of)
            && error.fault == PathFault::UnknownElement
        {
            self.warnings.push(ViewFault::from(error).at(place));
        }
        let shape = self.known.shape(&words, this);
        let has_index = words.contains(&PathToken::Variable("rowIndex"));
        let (path, added) = match keys::rewrite_per_item(text) {
            Some((text, added)) => (parse(&text)?, added),
            None => (written, Vec::new()),
        };
        Ok((Expression { path, place: place.into(), has_index, added }, shape))
    }
}
