//! Parsing and formatting of S3 URIs.

use std::fmt;
use std::str::FromStr;

use object_store::path::Path;

use crate::limits::{BUCKET_CHARACTERS_MAX, NAME_BYTES_MAX};

/// The URI scheme of an S3 location.
const SCHEME: &str = "s3://";

/// An S3 location, which consists of a bucket and a key prefix: `s3://bucket/prefix`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct S3Uri {
    bucket: String,
    /// The key prefix, without leading or trailing slashes. May be empty.
    prefix: String,
}

/// The error for an invalid S3 URI.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is not a valid S3 URI: expected s3://bucket or s3://bucket/prefix")]
pub struct InvalidS3Uri(String);

impl S3Uri {
    /// Returns whether `text` has the S3 scheme, and so refers to a bucket instead of a folder.
    #[must_use]
    pub fn has_s3_scheme(text: &str) -> bool {
        text.starts_with(SCHEME)
    }

    /// Returns the name of the bucket.
    #[must_use]
    pub fn bucket(&self) -> &str {
        &self.bucket
    }

    /// Returns the location `name` under this one.
    ///
    /// # Errors
    /// Returns [`InvalidS3Uri`] if `name` is invalid.
    pub fn within(&self, name: &str) -> Result<Self, InvalidS3Uri> {
        format!("{self}/{name}").parse()
    }

    /// Returns the full key of an object, or `None` if the name is invalid.
    pub(crate) fn path(&self, name: &str) -> Option<Path> {
        let whole = if self.prefix.is_empty() {
            name.to_owned()
        } else {
            format!("{}/{name}", self.prefix)
        };
        let path = Path::parse(&whole).ok()?;
        // Reject a name that the parser changes: it strips leading and trailing slashes, and the
        // result would address a different object.
        let is_same = path.as_ref() == whole && !name.is_empty();
        (is_same && whole.len() <= NAME_BYTES_MAX).then_some(path)
    }

    /// Returns the prefix as a path, or `None` if it is empty.
    pub(crate) fn prefix_path(&self) -> Option<Path> {
        if self.prefix.is_empty() { None } else { Path::parse(&self.prefix).ok() }
    }

    /// Returns an object's name relative to the prefix.
    pub(crate) fn relative_name<'a>(&self, path: &'a Path) -> Option<&'a str> {
        let text = path.as_ref();
        let own = match self.prefix.as_str() {
            "" => text,
            prefix => text.strip_prefix(prefix)?.strip_prefix('/')?,
        };
        (!own.is_empty()).then_some(own)
    }
}

impl fmt::Display for S3Uri {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{SCHEME}{}", self.bucket)?;
        if self.prefix.is_empty() { Ok(()) } else { write!(formatter, "/{}", self.prefix) }
    }
}

impl FromStr for S3Uri {
    type Err = InvalidS3Uri;

    fn from_str(text: &str) -> Result<Self, InvalidS3Uri> {
        let wrong = || InvalidS3Uri(text.to_owned());
        let rest = text.strip_prefix(SCHEME).ok_or_else(wrong)?;
        let (bucket, prefix) = rest.split_once('/').unwrap_or((rest, ""));
        let prefix = prefix.strip_suffix('/').unwrap_or(prefix);
        let is_plain = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit();
        let is_name = (3..=BUCKET_CHARACTERS_MAX).contains(&bucket.len())
            && bucket.bytes().all(|byte| is_plain(byte) || matches!(byte, b'-' | b'.'))
            && bucket.bytes().next().is_some_and(is_plain)
            && bucket.bytes().next_back().is_some_and(is_plain)
            && !bucket.contains("..");
        let place = Self { bucket: bucket.to_owned(), prefix: prefix.to_owned() };
        let is_prefix = prefix.is_empty() || place.path("x").is_some();
        if is_name && is_prefix { Ok(place) } else { Err(wrong()) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bucket_is_named_like_a_folder() {
        for (text, bucket, object) in [
            ("s3://images", "images", "ab/cd"),
            ("s3://images/", "images", "ab/cd"),
            ("s3://north.clinic/a b/images/", "north.clinic", "a b/images/ab/cd"),
        ] {
            let place: S3Uri = text.parse().unwrap();
            assert_eq!(place.bucket(), bucket);
            assert_eq!(place.path("ab/cd").unwrap().as_ref(), object);
            assert_eq!(place.relative_name(&place.path("ab/cd").unwrap()), Some("ab/cd"));
            assert_eq!(place.to_string().parse(), Ok(place.clone()), "{text}");
            for wrong in ["", "/a", "a/", "a//b", "../a", "a\n", &"a".repeat(NAME_BYTES_MAX + 1)] {
                assert_eq!(place.path(wrong), None, "{wrong:?}");
            }
        }
        let place: S3Uri = "s3://drop/lab".parse().unwrap();
        assert_eq!(place.relative_name(&Path::parse("lab").unwrap()), None, "the folder itself");
        assert_eq!(place.relative_name(&Path::parse("labour/a").unwrap()), None, "another folder");
        assert_eq!(place.within("sent").unwrap().to_string(), "s3://drop/lab/sent");
    }

    #[test]
    fn invalid_s3_uris_are_rejected() {
        for text in [
            "",
            "images",
            "/images",
            "s3:/images",
            "s3://",
            "s3:///a",
            "s3://ab",
            "s3://Images",
            "s3://user@host",
            "s3://a_b_c",
            "s3://-abc",
            "s3://a..b",
            "s3://abc/../d",
            "s3://abc//d",
            "S3://abc",
        ] {
            assert_eq!(text.parse::<S3Uri>(), Err(InvalidS3Uri(text.to_owned())), "{text}");
        }
    }
}
