//! Appends the path and query of an event to the URL of its receiver.

use crate::overrides::{is_override_parameter, is_same_parameter};
use hooks_verify::mask::MASK;
use percent_encoding::percent_decode_str;
use url::{Url, form_urlencoded};

/// What follows `/ingest/<source>` in the target of an event, in its original encoding.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SubPath {
    /// The path, such as `/eu`. Empty if there is none.
    pub path: String,
    /// The query without `?`, such as `x=1&y=2`. Empty if there is none.
    pub query: String,
}

/// Why an event's path could lead outside the receiver's URL. The path can't be trusted: most
/// providers don't sign it, so anyone who has seen a request can resend it with another path.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum UnsafePath {
    /// Some servers read a backslash as a slash.
    #[error("the path contains a backslash")]
    Backslash,
    /// Some servers decode a path twice, so they would read `%252e%252e` as `..`.
    #[error("the path still contains `%` after decoding")]
    Percent,
    /// A segment starts with `..`. That also catches `..;`, which Java servers read as `..`.
    #[error("the path has a segment that starts with `..`")]
    Parent,
    /// URL parsers drop tabs and line breaks, so two dots with a tab between them would become
    /// `..`.
    #[error("the path contains a control character")]
    Control,
}

impl SubPath {
    /// Extracts the sub-path and query from a target such as `/ingest/shop/eu?x=1`. Parameters
    /// whose value is `***` (masked credentials) are omitted. For a published event, both parts are
    /// empty.
    pub fn of(target: &str) -> Self {
        let (target, _fragment) = target.split_once('#').unwrap_or((target, ""));
        let (path, query) = target.split_once('?').unwrap_or((target, ""));

        // A target can also be a whole URL (RFC 9112, section 3.2.2).
        let path = match path.split_once("://") {
            Some((_scheme, rest)) if !path.starts_with('/') => rest,
            _ => path,
        };

        let segments: Vec<&str> = path.splitn(4, '/').collect();
        let sub_path = match segments[..] {
            [_host, _ingest, _source, rest] if !rest.is_empty() => format!("/{rest}"),
            _ => String::new(),
        };

        let parameters: Vec<&str> = pairs(query).filter(|pair| !is_masked(pair)).collect();
        Self {
            path: sub_path,
            query: parameters.join("&"),
        }
    }

    /// Returns `url` with this path and query appended. Omits parameters that would override a
    /// parameter of `url` or the HTTP method. Nothing is decoded, and only characters that a URL
    /// cannot contain are encoded.
    ///
    /// # Errors
    /// When the path could lead outside the path of `url`.
    pub fn append_to(&self, url: &Url) -> Result<Url, UnsafePath> {
        check_path(&self.path)?;

        let mut joined = url.clone();
        let rest = self.path.strip_prefix('/').unwrap_or(&self.path);
        if !rest.is_empty() {
            let base_path = url.path().strip_suffix('/').unwrap_or(url.path());
            joined.set_path(&format!("{base_path}/{rest}"));
        }

        // Encode tabs and line breaks. Otherwise the URL parser would drop them, which could change
        // a parameter's name after `may_append` has checked it.
        let query = self
            .query
            .replace('\t', "%09")
            .replace('\n', "%0A")
            .replace('\r', "%0D");
        let base_query = url.query().unwrap_or_default();
        let new_pairs: Vec<&str> = pairs(&query)
            .filter(|pair| may_append(pair, base_query))
            .collect();
        if !new_pairs.is_empty() {
            let all_pairs: Vec<&str> = pairs(base_query).chain(new_pairs).collect();
            joined.set_query(Some(&all_pairs.join("&")));
        }

        Ok(joined)
    }
}

/// Whether a parameter is safe to append: it must not override the HTTP method or a parameter of
/// `base_query`.
fn may_append(pair: &str, base_query: &str) -> bool {
    names(pair).all(|name| {
        let repeats_base = names(base_query).any(|base_name| is_same_parameter(&name, &base_name));
        !repeats_base && !is_override_parameter(&name)
    })
}

fn check_path(path: &str) -> Result<(), UnsafePath> {
    let decoded: Vec<u8> = percent_decode_str(path).collect();
    if decoded.contains(&b'\\') {
        Err(UnsafePath::Backslash)
    } else if decoded.contains(&b'%') {
        Err(UnsafePath::Percent)
    } else if decoded.iter().any(u8::is_ascii_control) {
        Err(UnsafePath::Control)
    } else if decoded
        .split(|byte| *byte == b'/')
        .any(|segment| segment.starts_with(b".."))
    {
        Err(UnsafePath::Parent)
    } else {
        Ok(())
    }
}

/// Whether a parameter's value is masked, as in `key=***`.
pub fn is_masked(pair: &str) -> bool {
    pair.strip_suffix(MASK)
        .is_some_and(|rest| rest.ends_with('='))
}

/// The parameters of a query, still encoded.
pub fn pairs(query: &str) -> impl Iterator<Item = &str> {
    query.split('&').filter(|pair| !pair.is_empty())
}

/// The decoded names of a query's parameters. In lower case, because ASP.NET ignores case.
fn names(query: &str) -> impl Iterator<Item = String> {
    // Some servers also separate parameters with `;`.
    query
        .split(';')
        .flat_map(|part| form_urlencoded::parse(part.as_bytes()))
        .map(|(name, _)| name.to_lowercase())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn joined(base: &str, target: &str) -> Result<String, UnsafePath> {
        let url = Url::parse(&format!("https://shop.example{base}")).expect("a URL");
        SubPath::of(target)
            .append_to(&url)
            .map(|url| hooks_http1::request_target(&url))
    }

    #[test]
    fn path_and_query_are_appended_in_their_original_encoding() {
        for (base, target, expected) in [
            ("/in", "/ingest/shop/eu?x=1", "/in/eu?x=1"),
            ("/in/", "/ingest/shop/eu/", "/in/eu/"),
            (
                "",
                "/ingest/shop/a%2fb/%C3%a9?q=a+b%20c&flag",
                "/a%2fb/%C3%a9?q=a+b%20c&flag",
            ),
            ("/in", "/ingest/shop/", "/in"),
            ("/in", "http://relay/ingest/shop/eu?x=1#top", "/in/eu?x=1"),
            ("/in?a=1", "/publish/shop", "/in?a=1"),
            (
                "/in",
                "/ingest/shop/a..b?token=***&x=../y",
                "/in/a..b?x=../y",
            ),
            (
                "/in",
                "/ingest/shop?_method=PUT&%5FMethod=PUT&+.method=PUT&_method[]=PUT&a;_method=PUT",
                "/in",
            ),
            (
                "/in?_method=PUT",
                "/ingest/shop?method=a&pay_method=b",
                "/in?_method=PUT&method=a&pay_method=b",
            ),
            (
                "/in?id=1",
                "/ingest/shop?id=2&%69d=3&ID=4&id[]=5&ids=6&ids=7",
                "/in?id=1&ids=6&ids=7",
            ),
        ] {
            assert_eq!(joined(base, target).as_deref(), Ok(expected));
        }
    }

    #[test]
    fn no_spelling_overrides_a_parameter_of_the_url() {
        let base = "/in?id=1&tenant_id=1";
        for query in [
            "x=1;id=2",
            "+id=2",
            "id%00x=2",
            "[id]=2",
            "tenant.id=2",
            "tenant+id=2",
            "tenant[id=2",
        ] {
            let target = format!("/ingest/shop?{query}&tenant=a;b");
            let expected = format!("{base}&tenant=a;b");
            assert_eq!(joined(base, &target), Ok(expected), "{query}");
        }
    }

    #[test]
    fn paths_that_could_leave_the_url_are_rejected() {
        for (path, expected) in [
            ("../admin", UnsafePath::Parent),
            ("a/%2e%2E/admin", UnsafePath::Parent),
            ("..%2fadmin", UnsafePath::Parent),
            ("a%2f..%2fadmin", UnsafePath::Parent),
            ("..;/admin", UnsafePath::Parent),
            ("%252e%252e/admin", UnsafePath::Percent),
            ("100%", UnsafePath::Percent),
            ("a\\..\\admin", UnsafePath::Backslash),
            ("a%5c..", UnsafePath::Backslash),
            (".\t./admin", UnsafePath::Control),
        ] {
            assert_eq!(
                joined("/in", &format!("/ingest/shop/{path}")),
                Err(expected),
                "{path}"
            );
        }
    }
}
