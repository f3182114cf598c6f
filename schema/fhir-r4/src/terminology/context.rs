//! Determines the value set and the code system versions that an operation uses.

use std::rc::Rc;

use super::Terminology;
use super::arguments::Arguments;
use super::refusal::TerminologyError;
use super::set::{CodeSet, Resolver, Versions};
use crate::definitions::{STRUCTURE_URL, type_definition};

/// Creates a value set resolver with the versions specified in the parameters.
pub(super) fn resolver<'a>(
    terms: &'a dyn Terminology,
    arguments: &'a Arguments,
) -> Result<Resolver<'a>, TerminologyError> {
    let versions = |name: &str| -> Result<Vec<(&'a str, &'a str)>, TerminologyError> {
        let pair = |text: &'a str| {
            text.split_once('|').ok_or_else(|| {
                TerminologyError::invalid(format!(
                    "the parameter `{name}` must have the format `system|version`"
                ))
            })
        };
        arguments.texts(name)?.into_iter().map(pair).collect()
    };
    let versions = Versions {
        usual: versions("system-version")?,
        checked: versions("check-system-version")?,
        forced: versions("force-system-version")?,
    };
    Ok(Resolver::new(terms, versions))
}

/// Returns the value set that is supplied inline, named by `url`, or bound to the element in
/// `context`.
pub(super) fn requested_value_set<'a>(
    resolver: &Resolver<'a>,
    arguments: &'a Arguments,
) -> Result<Rc<CodeSet<'a>>, TerminologyError> {
    let sent = arguments.resource("valueSet", "ValueSet")?;
    let (url, context) = (arguments.text("url")?, arguments.text("context")?);
    match (sent, url, context) {
        (Some(sent), None, None) => resolver.read(sent).map(Rc::new),
        (None, Some(url), None) => match arguments.text("valueSetVersion")? {
            Some(version) if !url.contains('|') => resolver.find(&format!("{url}|{version}")),
            _ => resolver.find(url),
        },
        (None, None, Some(context)) => resolver.find(bound_value_set(context)?),
        _ => Err(TerminologyError::invalid(
            "exactly one of `url`, `valueSet` and `context` is required",
        )),
    }
}

/// Returns the value set bound to an element such as
/// `http://hl7.org/fhir/StructureDefinition/Patient#Patient.gender`.
fn bound_value_set(context: &str) -> Result<&'static str, TerminologyError> {
    let path = context.strip_prefix(STRUCTURE_URL).and_then(|rest| rest.split_once('#'));
    let bound = path.and_then(|(_, path)| {
        let (of, name) = path.rsplit_once('.')?;
        type_definition(of)?.element(name.trim_end_matches("[x]"))?.binding
    });
    let bound = bound.filter(|bound| !bound.value_set.is_empty());
    let bound =
        bound.ok_or_else(|| TerminologyError::not_found("value set of the element", context))?;
    Ok(bound.value_set)
}
