//! The cookie names that are reserved for the inspector. Browsers send the inspector's cookies to
//! every path and port of its host, so ingest can receive them too. The inspector therefore uses
//! only these names, and ingest never stores a cookie that has one of them.

use hooks_verify::Header;

/// The prefix in the name of every cookie that the inspector sets.
pub const PREFIX: &str = "hooks_";

/// What may precede [`PREFIX`]: nothing, or a prefix that makes browsers restrict the cookie.
const BROWSER_PREFIXES: [&str; 3] = ["", "__Host-", "__Secure-"];

/// Whether a cookie is the inspector's. Takes its name, or any text that begins with the name.
pub fn is_reserved(cookie: &[u8]) -> bool {
    let mut names = BROWSER_PREFIXES
        .iter()
        .filter_map(|start| cookie.trim_ascii().strip_prefix(start.as_bytes()));
    names.any(|name| name.starts_with(PREFIX.as_bytes()))
}

/// Removes the inspector's cookies from the `Cookie` headers, and drops any header that is then
/// empty. The other cookies keep their bytes and their order.
pub fn remove_reserved(headers: &mut Vec<Header>) {
    headers.retain_mut(|(name, value)| {
        let cookies = || value.split(|byte| *byte == b';');
        if !name.eq_ignore_ascii_case(b"cookie") || !cookies().any(is_reserved) {
            return true;
        }

        let others: Vec<&[u8]> = cookies().filter(|cookie| !is_reserved(cookie)).collect();
        *value = others.join(&b';').trim_ascii().to_vec();
        !value.is_empty()
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_reserved_cookies_are_removed() {
        let others = "my_hooks_session=1;a=hooks_session=2;  Hooks_x=3; hooks=4; __Host-a=5";
        for (cookies, expected) in [
            ("hooks_session=s", None),
            ("__Host-hooks_a=1;\t__Secure-hooks_b=2", None),
            ("hooks_session=s; a=1", Some("a=1")),
            (
                "a=\"1\";b; hooks_session=s;  c= 3; hooks_later=t",
                Some("a=\"1\";b;  c= 3"),
            ),
            (others, Some(others)),
            ("", Some("")),
        ] {
            let other_header: Header = ("X-Note".into(), "hooks_session=s".into());
            let mut headers = vec![other_header.clone(), ("cOOkie".into(), cookies.into())];

            remove_reserved(&mut headers);

            let mut expected_headers = vec![other_header];
            expected_headers.extend(expected.map(|value| ("cOOkie".into(), value.into())));
            assert_eq!(headers, expected_headers, "{cookies}");
        }
    }
}
