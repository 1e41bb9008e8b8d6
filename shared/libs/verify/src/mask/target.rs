//! Masks credentials in a request's *target*, which is its path and query. A credential's value can
//! be repeated in the path or in another parameter, so such *copies* are masked too.

use super::{MASK, MIN_SECRET_LENGTH, Secrets, body};
use hooks_decode::form;
use std::collections::BTreeSet;

/// The maximum number of values whose copies are searched for. The sender chooses how many there
/// are, and each costs a pass over the target. Real requests have one or two.
const MAX_VALUES: usize = 16;

/// How a query parameter is masked.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Masking {
    Nothing,
    Value,
    /// The value, and its copies if it has at least [`MIN_SECRET_LENGTH`] bytes.
    ValueAndLongCopies,
    /// The value and its copies, unless it is too short for [`Secrets`] to search for.
    ValueAndCopies,
}

/// Returns the path and query with credentials masked. `masking` gets each decoded name.
pub(super) fn masked_target(target: &str, masking: impl Fn(&str) -> Masking) -> String {
    let Some((path, query)) = target.split_once('?') else {
        return target.to_owned();
    };
    let (route, sub_path) = split_route(path);

    let values = values_to_find(query, &masking);
    if values.len() > MAX_VALUES {
        return format!("{route}?{MASK}={MASK}");
    }
    let mut secrets = Secrets::default();
    for value in values {
        secrets.add(value);
    }

    let query = body::pairs(query.as_bytes(), |name| masking(name) != Masking::Nothing);
    let query = mask_query(&String::from_utf8_lossy(&query), &secrets);
    let sub_path = mask_path(sub_path, &secrets);
    format!("{route}{sub_path}?{query}")
}

/// Splits a path after `/ingest/<source>`. That prefix is never masked: everybody knows its text,
/// so a mask in it would reveal the credential.
fn split_route(path: &str) -> (&str, &str) {
    let Some(rest) = path.strip_prefix("/ingest/") else {
        return ("", path);
    };

    let sub_path = rest.trim_start_matches(|character| character != '/');
    path.split_at(path.len() - sub_path.len())
}

/// The values whose copies must be masked, as they were sent.
fn values_to_find(query: &str, masking: impl Fn(&str) -> Masking) -> BTreeSet<&str> {
    let mut values = BTreeSet::new();
    for (name, value) in query.split('&').filter_map(|pair| pair.split_once('=')) {
        let name = form::decode(name.as_bytes());
        let masks_copies = match masking(&String::from_utf8_lossy(&name)) {
            Masking::Nothing | Masking::Value => false,
            Masking::ValueAndLongCopies => value.len() >= MIN_SECRET_LENGTH,
            Masking::ValueAndCopies => true,
        };
        if masks_copies {
            values.insert(value);
        }
    }
    values
}

/// Masks each segment that contains a secret, or the whole path if a secret spans several.
fn mask_path(path: &str, secrets: &Secrets) -> String {
    if !secrets.are_in(path) {
        return path.to_owned();
    }

    let segments: Vec<&str> = path
        .split('/')
        .map(|segment| {
            if secrets.are_in(segment) {
                MASK
            } else {
                segment
            }
        })
        .collect();
    let masked = segments.join("/");

    if secrets.are_in(&masked) {
        return format!("/{MASK}");
    }
    masked
}

/// Masks each parameter that contains a secret, or the whole query if a secret spans several.
fn mask_query(query: &str, secrets: &Secrets) -> String {
    if !secrets.are_in(query) {
        return query.to_owned();
    }

    let pairs: Vec<String> = query
        .split('&')
        .map(|pair| mask_pair(pair, secrets))
        .collect();
    let masked = pairs.join("&");

    if secrets.are_in(&masked) {
        return format!("{MASK}={MASK}");
    }
    masked
}

/// If a parameter contains a secret, masks its whole value, because push and the forwarder
/// recognize a fully masked parameter and omit it.
fn mask_pair(pair: &str, secrets: &Secrets) -> String {
    if !secrets.are_in(pair) {
        return pair.to_owned();
    }

    match pair.split_once('=') {
        Some((name, _)) if !secrets.are_in(name) => format!("{name}={MASK}"),
        _ => format!("{MASK}={MASK}"),
    }
}

#[cfg(test)]
mod tests {
    use crate::mask::locations::Locations;
    use serde_json::json;

    fn locations() -> Locations {
        Locations::from_verifier(&json!({"type": "token", "from": "query:pin"}))
    }

    #[test]
    fn copies_of_the_sources_key_are_masked_for_readers_and_receivers() {
        for (target, expected) in [
            ("/eu/sesame?pin=sesame&a=%2F", "/eu/***?pin=***&a=%2F"),
            ("?a=is-sesame&p%69n=%73esame", "?a=***&p%69n=***"),
            ("?pin=sesame&sesame&sesame=1", "?pin=***&***=***&***=***"),
            ("?pin=a%2Bb/c&url=%3Fp%3Da%252bb%2Fc", "?pin=***&url=***"),
            ("/eu/ab/cd?pin=ab%2Fcd%3D", "/***?pin=***"),
            ("?pin=ab%26cd&a=ab&cd", "?***=***"),
            ("?pin=shop", "?pin=***"),
            ("/1?pin=&key=1&page=1", "/1?pin=***&key=***&page=1"),
        ] {
            let target = format!("/ingest/shop{target}");
            let expected = format!("/ingest/shop{expected}");

            assert_eq!(locations().masked_target(target.as_bytes()), expected);
            assert_eq!(
                locations().target_for_receivers(target.as_bytes()),
                expected
            );
        }
    }

    #[test]
    fn value_that_only_looks_like_a_credential_stays_in_the_receivers_path() {
        let target = b"/ingest/a/SHOP-1234?key=SHOP-1234";

        assert_eq!(locations().masked_target(target), "/ingest/a/***?key=***");
        assert_eq!(
            locations().target_for_receivers(target),
            "/ingest/a/SHOP-1234?key=***"
        );
    }

    #[test]
    fn target_with_too_many_credentials_is_hidden() {
        let pairs: Vec<String> = (0..2000).map(|n| format!("pin=sesame-{n}")).collect();
        let target = format!("/ingest/a/sesame-1999?{}", pairs.join("&"));

        assert_eq!(
            locations().masked_target(target.as_bytes()),
            "/ingest/a?***=***"
        );
    }
}
