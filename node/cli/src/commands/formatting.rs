//! Formats JSON values as text for tables.

use serde_json::Value;

/// Returns the string, number or boolean at a JSON pointer as text, or an empty string if there is
/// none.
pub fn at(value: &Value, pointer: &str) -> String {
    value.pointer(pointer).map(plain).unwrap_or_default()
}

/// Formats a value without quotes.
pub fn plain(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(text) => text.clone(),
        Value::Array(items) => items.iter().map(plain).collect::<Vec<_>>().join(", "),
        Value::Bool(_) | Value::Number(_) | Value::Object(_) => value.to_string(),
    }
}

/// Returns the array at a JSON pointer, or an empty slice if there is none.
pub fn list<'a>(value: &'a Value, pointer: &str) -> &'a [Value] {
    value.pointer(pointer).and_then(Value::as_array).map_or(&[], Vec::as_slice)
}

/// Formats a time in the user's time zone, with its offset.
pub fn time(text: &str) -> String {
    crate::local_time::format_local(text)
}

/// Formats the time at a JSON pointer.
pub fn time_at(value: &Value, pointer: &str) -> String {
    time(&at(value, pointer))
}

/// Formats an age, given in seconds, in the most readable unit.
pub(crate) fn age(seconds: i64) -> String {
    match seconds {
        ..0 => "in the future".to_owned(),
        0..120 => format!("{seconds} s"),
        120..7_200 => format!("{} min", seconds / 60),
        7_200..172_800 => format!("{} h", seconds / 3_600),
        _ => format!("{} d", seconds / 86_400),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn values_are_formatted_as_text() {
        let value = json!({"a": {"b": 1}, "c": "x", "d": null, "e": [1, 2]});
        assert_eq!((at(&value, "/a/b"), at(&value, "/c")), ("1".to_owned(), "x".to_owned()));
        assert_eq!((at(&value, "/d"), at(&value, "/z")), (String::new(), String::new()));
        assert_eq!(list(&value, "/e").len() + list(&value, "/z").len(), 2);
        let ages = [(-1, "in the future"), (90, "90 s"), (600, "10 min"), (7_200, "2 h")];
        for (seconds, words) in ages {
            assert_eq!(age(seconds), words);
        }
    }
}
