//! Tests that error codes are unique.

use std::collections::BTreeSet;

use schema_types::error_code::ErrorCode;

#[test]
fn no_two_errors_share_a_code() {
    let texts: BTreeSet<_> = ErrorCode::ALL.iter().map(|code| code.as_str()).collect();
    assert_eq!(texts.len(), ErrorCode::ALL.len());
}
