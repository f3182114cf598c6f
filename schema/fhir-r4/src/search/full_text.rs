//! Full-text search of the narrative (`_text`) or the entire resource (`_content`), for example
//! `(bone or liver) and "stage 2"`.

use serde_json::Value;

use super::condition::{Condition, Criterion, Modifier, QueryValue};
use super::index::IndexedResource;
use super::limits::{COMPARISONS_MAX, DEPTH_MAX};
use super::normalisation::normalise_search_text;
use super::problem::{ProblemKind, SearchProblem};
use super::reader::{Read, Reader};
use super::value::SearchValue;
use crate::definitions::SearchParameter;

/// Parses search terms with `and`, `or`, `not`, parentheses and quotes. Adjacent terms without an
/// operator are combined with `and`.
pub(super) fn read(
    reader: &Reader<'_>,
    parameter: &'static SearchParameter,
    text: &str,
) -> Read<Condition> {
    let mut words = FullTextParser { reader, parameter, rest: text, count: 0 };
    let condition = words.any(0)?;
    if words.rest.trim_start().is_empty() { Ok(condition) } else { Err(words.malformed()) }
}

struct FullTextParser<'a> {
    reader: &'a Reader<'a>,
    parameter: &'static SearchParameter,
    rest: &'a str,
    count: usize,
}

impl FullTextParser<'_> {
    fn malformed(&self) -> SearchProblem {
        let reason = "expected words combined with and, or, not, quotes and parentheses";
        SearchProblem::value(self.reader.name, reason)
    }

    fn any(&mut self, depth: usize) -> Read<Condition> {
        let mut any = vec![self.all(depth)?];
        while self.consume_keyword("or") {
            any.push(self.all(depth)?);
        }
        Ok(if any.len() == 1 { any.remove(0) } else { Condition::Any(any) })
    }

    fn all(&mut self, depth: usize) -> Read<Condition> {
        let mut all = vec![self.one(depth)?];
        loop {
            let is_more = self.consume_keyword("and")
                || !self.rest.is_empty() && !self.rest.starts_with(')') && !self.peek_keyword("or");
            if !is_more {
                break;
            }
            all.push(self.one(depth)?);
        }
        Ok(if all.len() == 1 { all.remove(0) } else { Condition::All(all) })
    }

    fn one(&mut self, depth: usize) -> Read<Condition> {
        self.count += 1;
        if depth > DEPTH_MAX || self.count > COMPARISONS_MAX {
            let reason = format!(
                "at most {COMPARISONS_MAX} words and {DEPTH_MAX} levels of parentheses are allowed"
            );
            return Err(self.reader.problem(ProblemKind::TooCostly, reason));
        }
        if self.consume_keyword("not") {
            return Ok(Condition::Not(Box::new(self.one(depth + 1)?)));
        }
        self.rest = self.rest.trim_start();
        if let Some(inner) = self.rest.strip_prefix('(') {
            self.rest = inner;
            let condition = self.any(depth + 1)?;
            self.rest = self.rest.trim_start().strip_prefix(')').ok_or_else(|| self.malformed())?;
            return Ok(condition);
        }
        let (word, rest) = match self.rest.strip_prefix('"') {
            Some(quoted) => quoted.split_once('"').ok_or_else(|| self.malformed())?,
            None => {
                let end = self.rest.find([' ', '(', ')', '"']).unwrap_or(self.rest.len());
                self.rest.split_at(end)
            }
        };
        if normalise_search_text(word).is_empty() {
            return Err(self.malformed());
        }
        self.rest = rest.trim_start();
        let values = vec![QueryValue::String(word.to_owned())];
        let parameter = self.parameter;
        Ok(Condition::Own(Criterion { parameter, modifier: Modifier::Text, values }))
    }

    fn peek_keyword(&self, word: &str) -> bool {
        let head = self.rest.get(..word.len()).is_some_and(|head| head.eq_ignore_ascii_case(word));
        head && self.rest.get(word.len()..).is_some_and(|rest| rest.starts_with([' ', '(', '"']))
    }

    /// Consumes the operator `word` if it comes next.
    fn consume_keyword(&mut self, word: &str) -> bool {
        self.rest = self.rest.trim_start();
        let is_next = self.peek_keyword(word);
        if is_next {
            self.rest = self.rest.get(word.len()..).unwrap_or_default();
        }
        is_next
    }
}

impl IndexedResource {
    /// Adds the texts that `_text` and `_content` search. They are long, so `index` omits them.
    pub fn add_texts(&mut self, resource: &Value) {
        let narrative = resource.get("text").and_then(|text| text.get("div"));
        if let Some(narrative) = narrative.and_then(Value::as_str) {
            self.values.push(("_text", SearchValue::String(without_tags(narrative))));
        }
        self.add_content(resource);
    }

    fn add_content(&mut self, value: &Value) {
        match value {
            Value::String(text) => {
                let text = if text.starts_with("<div") { without_tags(text) } else { text.clone() };
                self.values.push(("_content", SearchValue::String(text)));
            }
            Value::Array(items) => items.iter().for_each(|item| self.add_content(item)),
            Value::Object(members) => members.values().for_each(|value| self.add_content(value)),
            Value::Null | Value::Bool(_) | Value::Number(_) => {}
        }
    }
}

/// Returns the visible text of a narrative, without tags.
fn without_tags(narrative: &str) -> String {
    let mut text = String::with_capacity(narrative.len());
    for (index, part) in narrative.split('<').enumerate() {
        let visible =
            if index == 0 { part } else { part.split_once('>').map_or("", |(_, text)| text) };
        text.push(' ');
        text.push_str(visible);
    }
    let entities = [("&lt;", "<"), ("&gt;", ">"), ("&quot;", "\""), ("&#39;", "'"), ("&amp;", "&")];
    entities.iter().fold(text, |text, (entity, letter)| text.replace(entity, letter))
}
