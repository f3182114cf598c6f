//! Parses `multipart/form-data` uploads (RFC 7578). Fields are decoded as text and the file is left
//! unchanged.

/// The fields and the file of a form.
pub(crate) struct Parts {
    pub(crate) fields: Vec<(String, String)>,
    pub(crate) file: Vec<u8>,
}

/// Extracts the multipart boundary from a `Content-Type` value.
pub(crate) fn boundary(content_type: &str) -> Option<&str> {
    let parameters = content_type.strip_prefix("multipart/form-data")?;
    let boundary = parameters.split(';').find_map(|one| one.trim().strip_prefix("boundary="))?;
    Some(boundary.trim_matches('"')).filter(|boundary| !boundary.is_empty())
}

/// Splits a body into its parts. Malformed parts are skipped.
pub(crate) fn parts(body: &[u8], boundary: &str) -> Parts {
    let mut found = Parts { fields: Vec::new(), file: Vec::new() };
    let between = format!("\r\n--{boundary}");
    let mut rest = body.strip_prefix(between.as_bytes().get(2..).unwrap_or_default());
    while let Some(part) = rest {
        let end = find_bytes(part, between.as_bytes());
        let whole = &part[..end.unwrap_or(part.len())];
        rest = end.map(|end| &part[end + between.len()..]);
        let Some(head) = find_bytes(whole, b"\r\n\r\n") else { continue };
        let (head, content) = (String::from_utf8_lossy(&whole[..head]), &whole[head + 4..]);
        let name = head.split("name=\"").nth(1).and_then(|rest| rest.split('"').next());
        if head.contains("filename=\"") {
            found.file = content.to_vec();
        } else if let Some(name) = name {
            let text = String::from_utf8_lossy(content).into_owned();
            found.fields.push((name.to_owned(), text));
        }
    }
    found
}

fn find_bytes(text: &[u8], wanted: &[u8]) -> Option<usize> {
    text.windows(wanted.len()).position(|window| window == wanted)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_is_parsed_unchanged_alongside_its_fields() {
        let body = b"--x1\r\nContent-Disposition: form-data; name=\"proof\"\r\n\r\nabc\r\n\
            --x1\r\nContent-Disposition: form-data; name=\"file\"; filename=\"a.hl7\"\r\n\
            Content-Type: application/octet-stream\r\n\r\nMSH|\xE4\r\n\r\nPID|\r\n--x1--\r\n";
        let boundary = boundary("multipart/form-data; boundary=x1").unwrap();
        let Parts { fields, file } = parts(body, boundary);
        assert_eq!(fields, [("proof".to_owned(), "abc".to_owned())]);
        assert_eq!(file, b"MSH|\xE4\r\n\r\nPID|");
        assert!(parts(b"--x1", "x1").fields.is_empty());
    }
}
