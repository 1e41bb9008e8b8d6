//! Reads and writes the inspector's cookies. All their names begin with the reserved prefix
//! `hooks_`, which this module adds and strips. Browsers can send these cookies to ingest too, and
//! the prefix tells ingest not to store them with an event.

use actix_web::cookie::{Cookie, SameSite};
use hooks_ingest_api::cookies::PREFIX;
use std::collections::HashMap;

/// The inspector's cookies in a request.
#[derive(derive_more::Debug, Clone, Default)]
pub struct Cookies(#[debug(skip)] HashMap<String, String>);

impl Cookies {
    /// Reads the `Cookie` headers. Of two cookies with the same name, the first counts.
    ///
    /// `HttpRequest::cookies` fails as a whole if any cookie is not UTF-8, so another application
    /// on the same host could sign users out. It also percent-decodes names, which ingest does not.
    pub fn parse<'a>(headers: impl Iterator<Item = &'a [u8]>) -> Self {
        let readable = headers
            .flat_map(|header| header.split(|byte| *byte == b';'))
            .filter_map(|pair| Cookie::parse(std::str::from_utf8(pair).ok()?).ok());

        let mut cookies = HashMap::new();
        for cookie in readable {
            if let Some(name) = cookie.name().strip_prefix(PREFIX) {
                cookies
                    .entry(name.to_owned())
                    .or_insert_with(|| cookie.value().to_owned());
            }
        }
        Self(cookies)
    }

    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.0.keys().map(String::as_str)
    }

    pub fn get(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(String::as_str)
    }
}

/// Builds a `Set-Cookie` header. JavaScript cannot read the cookie, and other sites cannot send it
/// with a form. A `max_age` of 0 removes it.
pub fn set_cookie(name: &str, value: &str, max_age: u64, is_secure: bool) -> String {
    let seconds = i64::try_from(max_age).unwrap_or(i64::MAX);
    Cookie::build(format!("{PREFIX}{name}"), value)
        .path("/")
        .max_age(time::Duration::seconds(seconds))
        .http_only(true)
        .same_site(SameSite::Lax)
        .secure(is_secure)
        .finish()
        .to_string()
}

/// Whether a header sets a cookie without the reserved prefix. No response may do that, because
/// ingest would store such a cookie.
pub(super) fn sets_unreserved_cookie(name: &str, value: &str) -> bool {
    name.eq_ignore_ascii_case("set-cookie")
        && !hooks_ingest_api::cookies::is_reserved(value.as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cookie_is_found_among_others() {
        let headers = [
            &b"a=1; hooks_session=x.y"[..],
            b"\xff",
            b"hooks_b=2; hooks_session=z",
        ];

        let cookies = Cookies::parse(headers.into_iter());

        assert_eq!(
            ["session", "b", "a"].map(|name| cookies.get(name)),
            [Some("x.y"), Some("2"), None]
        );
    }

    #[test]
    fn only_reserved_names_can_be_set() {
        let cookie = set_cookie("theme", "dark", 1, false);

        assert!(!sets_unreserved_cookie("Set-Cookie", &cookie));
        assert!(sets_unreserved_cookie("set-cookie", "theme=dark"));
    }
}
