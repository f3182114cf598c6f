//! Selection of a code's display text in the requested language.

use std::borrow::Cow;

use serde_json::Value;

use super::grammars::is_matching_language;
use super::members::Member;

/// The requested languages, most preferred first.
#[derive(Debug, Clone, Default)]
pub(super) struct Languages<'a> {
    requested: Vec<&'a str>,
    /// Whether to omit the display instead of falling back to another language.
    is_strict: bool,
}

impl<'a> Languages<'a> {
    /// Parses `de`, or a list as in `Accept-Language`: `de-CH, de;q=0.9, *;q=0`.
    pub(super) fn new(text: Option<&'a str>) -> Self {
        let mut languages = Self::default();
        for one in text.into_iter().flat_map(|text| text.split(',')) {
            let (language, weight) = one.split_once(';').unwrap_or((one, ""));
            let weight = weight.trim().trim_start_matches("q=");
            let is_unwanted = !weight.is_empty() && weight.trim_matches(['0', '.']).is_empty();
            match language.trim() {
                "*" => languages.is_strict = is_unwanted,
                "" => {}
                language if !is_unwanted => languages.requested.push(language),
                _ => {}
            }
        }
        languages
    }

    /// Returns the display text of a value set member.
    pub(super) fn display(&self, member: &Member<'a>) -> Option<Cow<'a, str>> {
        let (concepts, defined) = match &member.concept {
            Some((concepts, place)) => (Some(concepts), concepts.at(*place)),
            None => (None, None),
        };
        let defined = defined.map(|concept| concept.definition);
        let usual = [member.listed, defined].into_iter().flatten();
        let usual = usual.filter_map(|one| one["display"].as_str()).next();
        let own = concepts.and_then(|concepts| concepts.system()["language"].as_str());
        for requested in &self.requested {
            if own.is_some_and(|own| is_matching_language(own, requested)) && usual.is_some() {
                return usual.map(Cow::from);
            }
            let named = [member.listed, defined].into_iter().flatten();
            let mut named = named.filter_map(|one| designation(one, requested));
            if let Some(found) = named.next() {
                return Some(found.into());
            }
        }
        // A code system without a language is assumed to be in English, like the standard.
        let is_english = own.is_none() && self.wants("en");
        let is_refused = self.is_strict && !self.requested.is_empty() && !is_english;
        usual.filter(|_| !is_refused).map(Cow::from)
    }

    fn wants(&self, language: &str) -> bool {
        self.requested.iter().any(|requested| is_matching_language(requested, language))
    }

    /// Returns whether `text` is a display or designation of the member, ignoring case. If the
    /// member has names in a requested language, only those are accepted.
    pub(super) fn is_name(&self, member: &Member<'_>, text: &str) -> bool {
        let own = member
            .concept
            .as_ref()
            .and_then(|(concepts, _)| concepts.system()["language"].as_str());
        let mut names = Vec::new();
        for definition in member.definitions() {
            names.extend(definition["display"].as_str().map(|name| (own.unwrap_or("en"), name)));
            let others = definition["designation"].as_array().into_iter().flatten();
            names.extend(others.filter_map(|one| {
                Some((one["language"].as_str().unwrap_or_default(), one["value"].as_str()?))
            }));
        }
        if names.iter().any(|(language, _)| self.wants(language)) {
            names.retain(|(language, _)| self.wants(language));
        }
        let text = text.to_lowercase();
        names.is_empty() || names.iter().any(|(_, name)| name.to_lowercase() == text)
    }
}

/// Returns a concept's designation in a language. A synonym is used only if there is no preferred
/// designation.
fn designation<'a>(concept: &'a Value, language: &str) -> Option<&'a str> {
    let all = || concept["designation"].as_array().into_iter().flatten();
    let is_selected = |one: &&Value| {
        one["language"].as_str().is_some_and(|of| is_matching_language(of, language))
    };
    let is_name = |one: &&Value| {
        let of = one["use"]["code"].as_str();
        of.is_none_or(|of| ["display", "preferredForLanguage"].contains(&of))
    };
    let found = all().filter(is_selected).find(is_name).or_else(|| all().find(is_selected));
    found?["value"].as_str()
}
