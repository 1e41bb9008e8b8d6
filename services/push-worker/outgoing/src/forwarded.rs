//! Decides which stored headers are forwarded with an event.

use hooks_http1::{Header, can_be_mistaken_for, end_to_end_headers};

/// The relay sets these headers itself.
const RELAY_PREFIX: &[u8] = b"x-hooks-";

/// The stored headers to forward with the event, in their original order and spelling. They include
/// credentials: the caller decides whether to forward those.
pub fn forwarded_headers(stored: &[Header]) -> impl Iterator<Item = &Header> {
    end_to_end_headers(stored).filter(|(name, _)| !is_relay_header(name))
}

fn is_relay_header(name: &[u8]) -> bool {
    name.get(..RELAY_PREFIX.len())
        .is_some_and(|prefix| can_be_mistaken_for(prefix, RELAY_PREFIX))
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
