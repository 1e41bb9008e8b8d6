//! Finds the hop-by-hop headers of a request, which only describe the connection on which it
//! arrived, and so cannot be forwarded.

/// The name and the value of a header, as bytes.
pub type Header = (Vec<u8>, Vec<u8>);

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

/// The headers that are not hop-by-hop, in their original order and spelling.
pub fn end_to_end_headers(headers: &[Header]) -> impl Iterator<Item = &Header> {
    let connection_headers = named_in_connection(headers);

    headers.iter().filter(move |(name, _)| {
        let name = name.to_ascii_lowercase();
        !is_hop_by_hop(&name) && !connection_headers.contains(&name)
    })
}

/// Whether a header describes the connection or the framing of the body.
pub fn is_hop_by_hop(lowercase_name: &[u8]) -> bool {
    let is_listed = HOP_BY_HOP
        .iter()
        .any(|listed| listed.as_bytes() == lowercase_name);
    is_listed || lowercase_name.starts_with(PROXY_PREFIX)
}

/// Whether an application could mistake the header `candidate` for `name`. CGI, WSGI, Rack and PHP
/// turn `X_Hooks_Source` and `X-Hooks-Source` into the same variable. Some servers treat every
/// non-alphanumeric character that way.
pub fn can_be_mistaken_for(candidate: &[u8], name: &[u8]) -> bool {
    if candidate.len() != name.len() {
        return false;
    }

    candidate.iter().zip(name).all(|(actual, expected)| {
        let is_separator = matches!(expected, b'-' | b'_') && !actual.is_ascii_alphanumeric();
        is_separator || actual.eq_ignore_ascii_case(expected)
    })
}

/// The headers that the request's own `Connection` header limits to one connection.
fn named_in_connection(headers: &[Header]) -> Vec<Vec<u8>> {
    headers
        .iter()
        .filter(|(name, _)| name.eq_ignore_ascii_case(b"connection"))
        .flat_map(|(_, value)| value.split(|byte| *byte == b','))
        .map(|name| name.trim_ascii().to_ascii_lowercase())
        .filter(|name| !name.is_empty())
        .collect()
}
