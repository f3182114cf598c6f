//! Saved queries. They are stored in a browser cookie, not on the node.

use axum::http::HeaderMap;

use crate::address::{url_decode, url_encode};
use crate::session::cookie;

/// The language of a query. Each language has its own cookie.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum QueryLanguage {
    /// The live query language.
    Live,
    /// SQL.
    Sql,
}

impl QueryLanguage {
    /// Returns the language of a console page, given its path or URL.
    pub(crate) fn of_page(page: &str) -> Self {
        let path = page.trim_start_matches("/console/").split('?').next();
        if path == Some("sql") { Self::Sql } else { Self::Live }
    }

    const fn cookie(self) -> &'static str {
        match self {
            Self::Live => "medulla-questions",
            Self::Sql => "medulla-sql",
        }
    }
}

/// The maximum number of saved queries. The oldest is dropped first.
const SAVED_MAX: usize = 10;
/// The maximum total size in bytes. Browsers allow 4,096 per cookie, including its name.
const BYTES_MAX: usize = 3_600;
/// The maximum length of a name, in characters.
pub(crate) const NAME_CHARS_MAX: usize = 60;

/// A query and the name that the user gave it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct SavedQuery {
    pub(crate) name: String,
    pub(crate) question: String,
}

impl SavedQuery {
    /// Reads the saved queries from the request's cookie, most recent first.
    pub(crate) fn of(headers: &HeaderMap, language: QueryLanguage) -> Vec<Self> {
        let text = cookie(headers, language.cookie()).unwrap_or_default();
        let pairs = text.split('&').filter_map(|pair| pair.split_once('='));
        let saved = pairs.map(|(name, question)| Self {
            name: url_decode(name),
            question: url_decode(question),
        });
        saved.take(SAVED_MAX).collect()
    }
}

/// Builds the cookie that stores the queries, dropping the oldest if there are too many.
pub(crate) fn cookie_of(saved: &[SavedQuery], language: QueryLanguage) -> String {
    let mut text = String::new();
    for one in saved.iter().take(SAVED_MAX) {
        let pair = format!("{}={}", url_encode(&one.name), url_encode(&one.question));
        if text.len() + pair.len() < BYTES_MAX {
            text.push_str(if text.is_empty() { "" } else { "&" });
            text.push_str(&pair);
        }
    }
    let year = 365 * 24 * 3_600;
    let name = language.cookie();
    format!("{name}={text}; Path=/console; HttpOnly; SameSite=Strict; Max-Age={year}")
}

#[cfg(test)]
mod tests {
    use axum::http::{HeaderValue, header};

    use super::*;

    #[test]
    fn saved_queries_round_trip_through_the_cookie() {
        let one = |name: &str, question: &str| SavedQuery {
            name: name.to_owned(),
            question: question.to_owned(),
        };
        let saved = vec![one("Wer ist krank? & wo", "news2 >= 7 and unit = 'A;B'"), one("二", "a")];
        let text = cookie_of(&saved, QueryLanguage::Sql);
        let mut headers = HeaderMap::new();
        let value = text.split(';').next().unwrap();
        headers.insert(header::COOKIE, HeaderValue::from_str(value).unwrap());
        assert_eq!(SavedQuery::of(&headers, QueryLanguage::Sql), saved);
        assert_eq!(SavedQuery::of(&headers, QueryLanguage::Live), []);
        for (page, language) in [
            ("sql", QueryLanguage::Sql),
            ("/console/sql?q=a", QueryLanguage::Sql),
            ("/console/query?q=sql", QueryLanguage::Live),
        ] {
            assert_eq!(QueryLanguage::of_page(page), language, "{page}");
        }
        let many: Vec<SavedQuery> =
            (0..20).map(|n| one(&n.to_string(), &"x".repeat(900))).collect();
        assert!(
            cookie_of(&many, QueryLanguage::Live).len() < 4_000,
            "browsers reject larger cookies"
        );
    }
}
