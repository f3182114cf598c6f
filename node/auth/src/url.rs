//! Checks of the URLs in the directory file.

/// Returns the scheme and authority of a web URL, as browsers send them in `Origin`.
pub(crate) fn origin_of(url: &str) -> Option<&str> {
    let rest = url.strip_prefix("https://").or_else(|| url.strip_prefix("http://"))?;
    let authority = rest.split(['/', '?', '#']).next().filter(|text| !text.is_empty())?;
    let origin = url.get(..url.len() - rest.len() + authority.len())?;
    let default_port = if url.starts_with("https") { ":443" } else { ":80" };
    (!authority.contains(['@', '\\'])).then(|| origin.strip_suffix(default_port).unwrap_or(origin))
}

pub(crate) fn is_plain(url: &str) -> bool {
    url.bytes().all(|byte| byte.is_ascii_graphic() && byte != b'#')
}

/// Returns whether a URL uses HTTPS, or HTTP on a loopback address.
pub(crate) fn is_protected_url(url: &str) -> bool {
    let Some(origin) = origin_of(url).filter(|_| is_plain(url)) else { return false };
    let Some(authority) = origin.strip_prefix("http://") else { return true };
    let is_port = |rest: &str| {
        rest.is_empty() || rest.strip_prefix(':').is_some_and(|port| port.parse::<u16>().is_ok())
    };
    let hosts = ["localhost", "127.0.0.1", "[::1]"];
    hosts.into_iter().any(|host| authority.strip_prefix(host).is_some_and(is_port))
}
