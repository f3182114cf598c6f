//! Parses maps from TOML and reports errors with line numbers.

use schema_hl7::SegmentName;
use toml::Spanned;
use toml::de::{DeTable, DeValue};

use crate::maps::{MapError, Maps, ResourceMap};
use crate::rule::{Condition, Rule, segment_name};

/// A key and its value, with the line number.
#[derive(Clone, Copy)]
struct Entry<'t> {
    key: &'t str,
    line: usize,
    value: &'t DeValue<'t>,
    lines: Lines<'t>,
}

/// File text, used to convert byte offsets to line numbers.
#[derive(Clone, Copy)]
struct Lines<'t>(&'t str);

impl<'t> Lines<'t> {
    /// Returns the line number of a byte offset, starting at 1.
    fn of(&self, byte: usize) -> usize {
        let before = self.0.as_bytes().get(..byte).unwrap_or_default();
        1 + before.iter().filter(|byte| **byte == b'\n').count()
    }

    /// The entries of a table in the order of the file.
    fn entries(self, table: &'t DeTable<'t>) -> Vec<Entry<'t>> {
        let mut entries: Vec<(usize, Entry<'t>)> = table
            .iter()
            .map(|(key, value)| {
                let start = key.span().start;
                let line = self.of(start);
                (start, Entry { key: key.get_ref(), line, value: value.get_ref(), lines: self })
            })
            .collect();
        entries.sort_by_key(|(start, _)| *start);
        entries.into_iter().map(|(_, entry)| entry).collect()
    }
}

impl<'t> Entry<'t> {
    /// Returns the entries of this value, which must be a table.
    fn entries(&self) -> Result<Vec<Entry<'t>>, MapError> {
        match self.value.as_table() {
            Some(table) => Ok(self.lines.entries(table)),
            None => error_at(self.line, format!("`{}` must be a table", self.key)),
        }
    }

    fn text(&self) -> Result<&'t str, MapError> {
        match self.value.as_str() {
            Some(text) => Ok(text),
            None => error_at(self.line, format!("`{}` must be a string", self.key)),
        }
    }

    /// Returns a string or a list of strings, each with its line number.
    fn texts(&self) -> Result<Vec<(&'t str, usize)>, MapError> {
        let Some(list) = self.value.as_array() else { return Ok(vec![(self.text()?, self.line)]) };
        let one = |one: &'t Spanned<DeValue<'t>>| {
            let line = self.lines.of(one.span().start);
            let reason = || format!("`{}` must be a list of strings", self.key);
            let text = one.get_ref().as_str().map(|text| (text, line));
            text.ok_or_else(|| MapError { line, reason: reason() })
        };
        list.iter().map(one).collect()
    }

    fn rules(&self) -> Result<Vec<Rule>, MapError> {
        let parse = |(text, line): (&str, usize)| {
            Rule::parse(text, line).map_err(|reason| MapError { line, reason })
        };
        self.texts()?.into_iter().map(parse).collect()
    }

    fn segments(&self) -> Result<Vec<SegmentName>, MapError> {
        let parse = |(text, line): (&str, usize)| {
            let reason = || format!("`{text}` is not a valid segment name");
            segment_name(text).ok_or_else(|| MapError { line, reason: reason() })
        };
        self.texts()?.into_iter().map(parse).collect()
    }
}

fn error_at<T>(line: usize, reason: impl Into<String>) -> Result<T, MapError> {
    Err(MapError { line, reason: reason.into() })
}

impl Maps {
    /// Adds the definitions in a file without validating their cross-references.
    pub(crate) fn add(&mut self, text: &str) -> Result<(), MapError> {
        let lines = Lines(text);
        let table = DeTable::parse(text).map_err(|error| {
            let line = lines.of(error.span().map_or(0, |span| span.start));
            MapError { line, reason: error.message().to_owned() }
        })?;
        for kind in lines.entries(table.get_ref()) {
            for named in kind.entries()? {
                let fields = named.entries()?;
                match kind.key {
                    "resource" => self.add_resource(&named, &fields)?,
                    "codes" => self.add_codes(named.key, &fields)?,
                    "message" => self.add_message(named.key, &fields)?,
                    other => {
                        let reason = format!(
                            "unknown section `{other}`; expected resource, codes or message"
                        );
                        return error_at(kind.line, reason);
                    }
                }
            }
        }
        Ok(())
    }

    fn add_codes(&mut self, name: &str, fields: &[Entry<'_>]) -> Result<(), MapError> {
        let codes = self.codes.entry(name.to_owned()).or_default();
        for field in fields {
            let text = field.text()?;
            if field.key == "system" {
                codes.system = text.to_owned();
                continue;
            }
            let (to, display) = text.split_once('|').unwrap_or((text, ""));
            let row = (to.to_owned(), display.to_owned());
            codes.rows.insert(field.key.to_uppercase(), row);
        }
        Ok(())
    }

    fn add_message(&mut self, name: &str, fields: &[Entry<'_>]) -> Result<(), MapError> {
        let rules = self.messages.entry(name.to_owned()).or_default();
        for field in fields {
            match field.key {
                "no-results" => {
                    let codes = field.texts()?.into_iter();
                    rules.no_results = codes.map(|(code, _)| code.to_owned()).collect();
                }
                "also" => rules.also = Some(field.segments()?),
                "of-all" => rules.of_all = field.segments()?.into_iter().next(),
                other => {
                    let reason =
                        format!("unknown key `{other}`; expected no-results, also or of-all");
                    return error_at(field.line, reason);
                }
            }
        }
        Ok(())
    }

    fn add_resource(&mut self, named: &Entry<'_>, fields: &[Entry<'_>]) -> Result<(), MapError> {
        let at = self.resources.iter().position(|map| map.name == named.key);
        let at = at.unwrap_or_else(|| {
            let (name, line) = (named.key.to_owned(), named.line);
            self.resources.push(ResourceMap { name, line, ..ResourceMap::default() });
            self.resources.len() - 1
        });
        fields.iter().try_for_each(|field| self.resources[at].set(field))
    }
}

impl ResourceMap {
    fn set(&mut self, field: &Entry<'_>) -> Result<(), MapError> {
        match field.key {
            "type" => self.resource_type = field.text()?.to_owned(),
            "messages" => {
                let kinds = field.texts()?.into_iter().map(|(kind, _)| {
                    let (kind, trigger) = kind.split_once('^').unwrap_or((kind, ""));
                    (kind.to_owned(), trigger.to_owned())
                });
                self.messages = kinds.collect();
            }
            "begins" => self.begins = field.segments()?,
            "when" => {
                let all = field.texts()?.into_iter().map(|(text, line)| {
                    Condition::parse_text(text).map_err(|reason| MapError { line, reason })
                });
                self.when = all.collect::<Result<_, _>>()?;
            }
            "apart" => self.apart = field.rules()?,
            "is" => self.is = field.rules()?,
            "within" => self.within = field.text()?.to_owned(),
            "or" => self.or = field.text()?.to_owned(),
            "only-changes" => match field.value.as_bool() {
                Some(is_change) => self.is_change = is_change,
                None => return error_at(field.line, "`only-changes` must be true or false"),
            },
            "names" => field.entries()?.iter().try_for_each(|one| replace(&mut self.names, one))?,
            "elements" => {
                field.entries()?.iter().try_for_each(|one| replace(&mut self.elements, one))?;
            }
            other => return error_at(field.line, format!("unknown key `{other}` in a resource")),
        }
        Ok(())
    }
}

/// Sets the rules for a key. The value `false` removes the entry that an earlier file defined.
fn replace(kept: &mut Vec<(String, Vec<Rule>)>, field: &Entry<'_>) -> Result<(), MapError> {
    if field.value.as_bool() == Some(false) {
        kept.retain(|(name, _)| name != field.key);
        return Ok(());
    }
    let rules = field.rules()?;
    match kept.iter_mut().find(|(name, _)| name == field.key) {
        Some((_, known)) => *known = rules,
        None => kept.push((field.key.to_owned(), rules)),
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_overlay_is_rejected_with_line_and_reason() {
        let standard = Maps::standard();
        for (text, line, reason) in [
            ("[resource", 1, ""),
            ("\n[colour.red]\na = 1", 2, "unknown section"),
            ("[resource.order]\ntype = 5", 2, "must be a string"),
            ("[resource.order.elements]\ncode = 'OBR-4 as colour'", 2, "no kind `colour`"),
            ("[resource.order.elements]\ncode = 'OBR-4 as code by nowhere'", 2, "`nowhere`"),
            ("[resource.order.elements]\n'Code' = 'OBR-4'", 2, "not a valid element name"),
            ("[resource.order.elements]\nbasedOn = 'made(nothing)'", 2, "no resource `nothing`"),
            ("\n[resource.mine]\ntype = 'Basic'", 2, "needs type"),
            ("[message.ORM]\nalso = ['DG']", 2, "not a valid segment name"),
            ("[resource.order]\ncolour = 'x'", 2, "unknown key `colour`"),
        ] {
            let error = standard.with(text).unwrap_err();
            assert_eq!(error.line, line, "{text}: {error}");
            assert!(error.reason.contains(reason), "{error}");
        }
    }
}
