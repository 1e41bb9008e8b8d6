//! The relay's ids: a prefix and a ULID in lower case. The first ten of its 26 characters are the
//! time in milliseconds, so that ids sort roughly by age. The others are 80 random bits.

use time::OffsetDateTime;
use ulid::Ulid;

/// The maximum length of a client's `X-Request-Id`. The limit keeps log lines short.
const MAX_REQUEST_ID_BYTES: usize = 128;

/// Generates the id of an event, `evt_…`. It is the same for every attempt and replay, so receivers
/// can use it to detect duplicates.
pub fn event_id(now: OffsetDateTime) -> String {
    with_prefix("evt_", now)
}

/// Generates the id of the delivery of one event to one subscription, `dlv_…`.
pub fn delivery_id(now: OffsetDateTime) -> String {
    with_prefix("dlv_", now)
}

/// Generates the id of a subscription, `sub_…`.
pub fn subscription_id(now: OffsetDateTime) -> String {
    with_prefix("sub_", now)
}

/// Generates the id of a test of a subscription, `test_…`.
pub fn test_id(now: OffsetDateTime) -> String {
    with_prefix("test_", now)
}

/// Generates the id of an HTTP request whose client did not send one, `req_…`.
fn request_id(now: OffsetDateTime) -> String {
    with_prefix("req_", now)
}

/// The id of a request: the client's `X-Request-Id` if it is short and printable, or else a new id.
pub fn request_id_or_new(header: Option<&[u8]>, now: OffsetDateTime) -> String {
    if let Some(bytes) = header
        && (1..=MAX_REQUEST_ID_BYTES).contains(&bytes.len())
        && bytes.iter().all(u8::is_ascii_graphic)
    {
        return String::from_utf8_lossy(bytes).into_owned();
    }
    request_id(now)
}

fn with_prefix(prefix: &str, now: OffsetDateTime) -> String {
    let unix_millis = (now.unix_timestamp_nanos() / 1_000_000).max(0) as u64;
    let ulid = Ulid::from_parts(unix_millis, rand::random());

    let mut id = String::with_capacity(prefix.len() + ulid::ULID_LEN);
    id.push_str(prefix);
    id.push_str(ulid.array_to_str(&mut [0; ulid::ULID_LEN]));
    id[prefix.len()..].make_ascii_lowercase();
    id
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: i64) -> OffsetDateTime {
        OffsetDateTime::UNIX_EPOCH + time::Duration::seconds(seconds)
    }

    #[test]
    fn printable_request_id_is_kept() {
        assert_eq!(request_id_or_new(Some(b"abc-1"), at(0)), "abc-1");
        for bad in [
            None,
            Some(&b""[..]),
            Some(b"a b"),
            Some(b"a\x80"),
            Some(&[b'x'; 129]),
        ] {
            assert!(request_id_or_new(bad, at(0)).starts_with("req_"));
        }
    }

    #[test]
    fn ids_are_unique_and_sort_by_time() {
        let old = event_id(at(1));
        let new = event_id(at(2));
        assert_eq!(old.len(), 30);
        assert!(old.starts_with("evt_") && old < new, "{old} {new}");

        let unique: std::collections::HashSet<_> = (0..1000).map(|_| delivery_id(at(5))).collect();
        assert_eq!(unique.len(), 1000);
    }
}
