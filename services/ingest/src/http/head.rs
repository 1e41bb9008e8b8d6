//! Chooses which version of a request's *head* (its request line and headers) to store. The raw
//! head keeps the headers' order and spelling, so it is preferred if it agrees with what actix
//! parsed.

use hooks_ingest_api::cookies;
use hooks_server::MAX_HEADERS;
use hooks_verify::Header;

/// The head as actix parsed it. Verification uses only this version.
#[derive(Debug)]
pub struct ParsedHead<'a> {
    pub method: &'a str,
    /// Path and query.
    pub target: &'a str,
    pub headers: &'a [Header],
}

/// The head to store.
#[derive(Debug, PartialEq, Eq)]
pub struct CapturedHead {
    pub target: Vec<u8>,
    pub headers: Vec<Header>,
    /// True if the headers have the sender's order and spelling.
    pub has_raw_headers: bool,
}

/// Returns the raw head if it is equivalent to `parsed`, and `parsed` otherwise.
///
/// The event log therefore never contains a head that was not verified.
pub fn capture(raw: Option<&[u8]>, parsed: &ParsedHead<'_>) -> CapturedHead {
    if let Some(raw) = raw
        && let Some(head) = exact_head(raw, parsed)
    {
        return head;
    }

    CapturedHead {
        target: parsed.target.as_bytes().to_vec(),
        headers: parsed.headers.to_vec(),
        has_raw_headers: false,
    }
}

/// Parses the raw head. Returns `None` unless it is equivalent to `parsed`.
fn exact_head(raw: &[u8], parsed: &ParsedHead<'_>) -> Option<CapturedHead> {
    let mut slots = [httparse::EMPTY_HEADER; MAX_HEADERS];
    let mut request = httparse::Request::new(&mut slots);
    if !request.parse(raw).ok()?.is_complete() || request.method? != parsed.method {
        return None;
    }

    let target = request.path?;
    if !same_target(target, parsed.target) {
        return None;
    }

    let mut headers: Vec<Header> = request
        .headers
        .iter()
        .map(|header| (header.name.into(), header.value.trim_ascii().to_vec()))
        .collect();
    // The inspector's cookies were already removed from the parsed head.
    cookies::remove_reserved(&mut headers);
    if normalise(&headers) != normalise(parsed.headers) {
        return None;
    }

    Some(CapturedHead {
        target: target.as_bytes().to_vec(),
        headers,
        has_raw_headers: true,
    })
}

/// Whether two request targets are the same, apart from the scheme, host and fragment, which actix
/// drops.
fn same_target(raw: &str, parsed: &str) -> bool {
    let path = match raw.split_once("://") {
        Some((_, after_scheme)) if !raw.starts_with('/') => match after_scheme.find('/') {
            Some(slash) => &after_scheme[slash..],
            None => "/",
        },
        _ => raw,
    };
    path == parsed || path.split('#').next() == Some(parsed)
}

/// Sorts the headers and lower-cases their names, for comparison.
fn normalise(headers: &[Header]) -> Vec<(Vec<u8>, &[u8])> {
    let mut normalised: Vec<_> = headers
        .iter()
        .map(|(name, value)| (name.to_ascii_lowercase(), value.trim_ascii()))
        .collect();
    normalised.sort_unstable();
    normalised
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pairs(list: &[(&str, &[u8])]) -> Vec<Header> {
        list.iter()
            .map(|(name, value)| (name.as_bytes().to_vec(), value.to_vec()))
            .collect()
    }

    const RAW: &[u8] =
        b"POST /in/a?x=%2F HTTP/1.1\r\nX-B: 2 \r\nHOST: h\r\nx-b:\xff1\r\nEmpty:\r\n\r\n";

    #[test]
    fn matching_raw_head_keeps_order_spelling_and_bytes() {
        let headers = pairs(&[
            ("empty", b""),
            ("host", b"h"),
            ("x-b", b"\xff1"),
            ("x-b", b"2"),
        ]);
        let parsed = ParsedHead {
            method: "POST",
            target: "/in/a?x=%2F",
            headers: &headers,
        };

        let captured = capture(Some(RAW), &parsed);

        assert!(captured.has_raw_headers);
        assert_eq!(captured.target, b"/in/a?x=%2F");
        assert_eq!(
            captured.headers,
            pairs(&[
                ("X-B", b"2"),
                ("HOST", b"h"),
                ("x-b", b"\xff1"),
                ("Empty", b"")
            ])
        );
    }

    #[test]
    fn mismatching_raw_head_is_replaced_by_the_parsed_one() {
        let all_headers = pairs(&[
            ("empty", b""),
            ("host", b"h"),
            ("x-b", b"\xff1"),
            ("x-b", b"2"),
        ]);
        let fewer_headers = pairs(&[("empty", b""), ("host", b"h"), ("x-b", b"2")]);

        for (method, target, headers) in [
            ("PUT", "/in/a?x=%2F", &all_headers),
            ("POST", "/in/a?x=/", &all_headers),
            ("POST", "/in/a?x=%2F", &fewer_headers),
        ] {
            let parsed = ParsedHead {
                method,
                target,
                headers,
            };

            let captured = capture(Some(RAW), &parsed);

            assert_eq!(
                captured,
                CapturedHead {
                    target: target.into(),
                    headers: headers.clone(),
                    has_raw_headers: false
                }
            );
        }

        let parsed = ParsedHead {
            method: "POST",
            target: "/",
            headers: &all_headers,
        };
        assert!(!capture(None, &parsed).has_raw_headers);
    }

    #[test]
    fn absolute_targets_and_fragments_match_the_parsed_target() {
        assert!(same_target("http://h:1/a?b", "/a?b"));
        assert!(same_target("http://h", "/"));
        assert!(same_target("/a?b#c", "/a?b"));
        assert!(!same_target("/a", "/b"));
        assert!(same_target("/to/http://x", "/to/http://x"));
    }
}
