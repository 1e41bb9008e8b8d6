//! Decides which stored headers can be forwarded. Hop-by-hop headers can't, because they only
//! describe the connection on which the event arrived.

use hooks_verify::Header;

/// Headers that apply to a single connection (RFC 9110, section 7.6.1), and headers that every
/// client sets itself.
const HOP_BY_HOP: [&str; 10] = [
    "connection",
    "keep-alive",
    "te",
    "trailer",
    "transfer-encoding",
    "upgrade",
    "host",
    "content-length",
    "expect",
    "accept-encoding",
];
const PROXY_PREFIX: &[u8] = b"proxy-";
/// The relay sets these headers itself.
const RELAY_PREFIX: &[u8] = b"x-hooks-";

/// The stored headers to forward with the event, in their original order and spelling. They include
/// credentials: the caller decides whether to forward those.
pub fn forwarded_headers(stored: &[Header]) -> impl Iterator<Item = &Header> {
    let connection_headers = named_in_connection(stored);

    stored.iter().filter(move |(name, _)| {
        let name = name.to_ascii_lowercase();
        !is_hop_by_hop(&name) && !is_relay_header(&name) && !connection_headers.contains(&name)
    })
}

/// Whether a header describes the connection or the framing of the body.
pub fn is_hop_by_hop(lowercase_name: &[u8]) -> bool {
    let is_listed = HOP_BY_HOP
        .iter()
        .any(|listed| listed.as_bytes() == lowercase_name);
    is_listed || lowercase_name.starts_with(PROXY_PREFIX)
}

fn is_relay_header(name: &[u8]) -> bool {
    name.get(..RELAY_PREFIX.len())
        .is_some_and(|prefix| can_be_mistaken_for(prefix, RELAY_PREFIX))
}

/// Whether an application could mistake the header `candidate` for `name`. CGI, WSGI, Rack and PHP
/// turn `X_Hooks_Source` and `X-Hooks-Source` into the same variable. Some servers treat every
/// non-alphanumeric character that way.
pub(crate) fn can_be_mistaken_for(candidate: &[u8], name: &[u8]) -> bool {
    if candidate.len() != name.len() {
        return false;
    }

    candidate.iter().zip(name).all(|(actual, expected)| {
        let is_separator = matches!(expected, b'-' | b'_') && !actual.is_ascii_alphanumeric();
        is_separator || actual.eq_ignore_ascii_case(expected)
    })
}

/// The headers that the request's own `Connection` header limits to one connection.
fn named_in_connection(stored: &[Header]) -> Vec<Vec<u8>> {
    stored
        .iter()
        .filter(|(name, _)| name.eq_ignore_ascii_case(b"connection"))
        .flat_map(|(_, value)| value.split(|byte| *byte == b','))
        .map(|name| name.trim_ascii().to_ascii_lowercase())
        .filter(|name| !name.is_empty())
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn headers(pairs: &[(&str, &str)]) -> Vec<Header> {
        pairs
            .iter()
            .map(|(name, value)| (name.as_bytes().to_vec(), value.as_bytes().to_vec()))
            .collect()
    }

    #[test]
    fn headers_of_the_connection_are_not_forwarded() {
        let stored = headers(&[
            ("hOST", "hooks.example.com"),
            ("X-A", "1"),
            ("Connection", "close, X-Bound"),
            ("x-a", ""),
            ("X-BOUND", "2"),
            ("Content-Length", "3"),
            ("Expect", "100-continue"),
            ("Proxy-Authorization", "x"),
            ("X-Hooks-Sequence", "forged"),
            ("Authorization", "Basic abc"),
            ("Content-Encoding", "gzip"),
        ]);
        let expected = headers(&[
            ("X-A", "1"),
            ("x-a", ""),
            ("Authorization", "Basic abc"),
            ("Content-Encoding", "gzip"),
        ]);

        assert_eq!(
            forwarded_headers(&stored).cloned().collect::<Vec<_>>(),
            expected
        );
    }

    #[test]
    fn headers_that_look_like_the_relays_are_dropped() {
        let forged = [
            "X_Hooks_Source",
            "x_hooks-event_id",
            "X-HOOKS_REPLAY",
            "X.Hooks.Source",
            "X-Hooks-",
        ];
        let others = [
            "X-Hook-Id",
            "XHooks-Source",
            "X-Hooksy",
            "X-Hooks",
            "My-X-Hooks-Source",
            "X_Request_Id",
        ];

        let stored: Vec<_> = forged
            .iter()
            .chain(&others)
            .map(|name| (*name, "1"))
            .collect();
        let expected = headers(&others.map(|name| (name, "1")));
        assert_eq!(
            forwarded_headers(&headers(&stored))
                .cloned()
                .collect::<Vec<_>>(),
            expected
        );
    }
}
