//! Marks tests that need data or tools from outside the repository.
//!
//! The test harness cannot skip a test at run time, and a test that returns early is reported as
//! passed. [`macro@requires`] therefore decides at compile time, so that `cargo test` lists each
//! skipped test with the reason and counts it as ignored.

use proc_macro::TokenStream;

/// The external inputs: name, the environment variable that provides it, and a description.
const INPUTS: [(&str, &str, &str); 4] = [
    ("corpus", "MEDULLA_CORPUS", "the public test data"),
    ("capnp", "MEDULLA_TEST_TOOLS", "the capnp compiler"),
    ("python", "MEDULLA_TEST_TOOLS", "Python with hl7, requests and pycapnp"),
    ("foundationdb", "MEDULLA_FDB_CLUSTER_FILE", "a FoundationDB cluster"),
];

/// Skips the test unless the environment variable of the named input is set, as in
/// `#[requires(corpus)]`. If the variable is set and the input is missing, the test must fail.
///
/// # Panics
/// Fails the compilation if the input is unknown.
#[proc_macro_attribute]
pub fn requires(input: TokenStream, test: TokenStream) -> TokenStream {
    let is_set = |variable: &str| std::env::var_os(variable).is_some_and(|value| !value.is_empty());
    let prefix = prefix(&input.to_string(), is_set).expect("the input is listed in INPUTS");
    let mut tokens: TokenStream = prefix.parse().expect("the prefix is valid Rust");
    tokens.extend(test);
    tokens
}

/// Returns the source text that precedes the test, or `None` if the input is unknown.
fn prefix(input: &str, is_set: impl Fn(&str) -> bool) -> Option<String> {
    let (_, variable, description) = INPUTS.iter().find(|(name, ..)| *name == input)?;
    // `option_env!` makes Cargo compile the test again when the variable changes.
    let dependency = format!("const _: Option<&str> = option_env!({variable:?});");
    if is_set(variable) {
        return Some(dependency);
    }
    let reason = format!("needs {description}: set {variable} (see deploy/docs/testing.md)");
    Some(format!("{dependency} #[ignore = {reason:?}]"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn test_is_skipped_only_if_its_variable_is_unset() {
        let is_set = |variable: &str| variable == "MEDULLA_CORPUS";
        assert!(!prefix("corpus", is_set).unwrap().contains("ignore"));
        assert!(prefix("capnp", is_set).unwrap().contains("set MEDULLA_TEST_TOOLS"));
        assert_eq!(prefix("unknown", is_set), None);
    }
}
