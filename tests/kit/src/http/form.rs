//! The forms of the console, sent as a browser sends them.

use super::{RawResponse, exchange, get, request};
use std::net::SocketAddr;

/// Submits a form from a page of the same site, with additional `headers`.
pub async fn post_form(
    address: SocketAddr,
    path: &str,
    headers: &[(&str, &str)],
    fields: &[(&str, &str)],
) -> RawResponse {
    let body = url::form_urlencoded::Serializer::new(String::new())
        .extend_pairs(fields)
        .finish();

    let host = address.to_string();
    let origin = format!("http://{host}");
    let of_a_browser = [
        ("Host", host.as_str()),
        ("Origin", origin.as_str()),
        ("Content-Type", "application/x-www-form-urlencoded"),
    ];
    let headers = [&of_a_browser[..], headers].concat();
    exchange(address, &request("POST", path, &headers, body.as_bytes())).await
}

/// The CSRF token of the session with this `Cookie`, as the forms of its account's page have it.
pub async fn csrf_token(address: SocketAddr, cookie: &str) -> String {
    let page = get(address, "/me", &[("Cookie", cookie)]).await.text();

    let field = page.split_once(r#"name="csrf_token" value=""#);
    let (_, rest) = field.unwrap_or_else(|| panic!("no form in {page}"));
    let (token, _) = rest.split_once('"').expect("a quoted value");
    token.to_owned()
}

impl RawResponse {
    /// The `name=value` of each cookie that the response sets. A sign-in sets the session's first.
    pub fn cookies(&self) -> Vec<String> {
        let headers = self.head.header_all("set-cookie").into_iter();
        headers
            .map(String::from_utf8_lossy)
            .filter_map(|header| header.split(';').next().map(str::to_owned))
            .collect()
    }
}
