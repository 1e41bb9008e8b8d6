//! CSRF protection. A change from a browser must come from our own page, which is checked twice: by `Sec-Fetch-Site`,
//! `Origin` or `Referer`, and by a token that only our pages know. The token is derived from the session's secret, so
//! it is not stored and changes with every sign-in.

use super::caller::Caller;
use super::error::Error;
use super::{Incoming, same_host};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use sha2::{Digest, Sha256};
use subtle::ConstantTimeEq;

/// The CSRF token of a session.
pub fn session_token(session_secret: &str) -> String {
    let mut digest = Sha256::new();
    digest.update(b"hooks csrf\0");
    digest.update(session_secret.as_bytes());
    URL_SAFE_NO_PAD.encode(digest.finalize())
}

/// Rejects changes that do not come from our pages. Requests with a bearer token are exempt, because no page can make a
/// browser send one. For requests without credentials, such as signing in, only the origin is checked.
///
/// Public routes never act for the session whose cookie came along, so they do not need its token.
pub fn check(
    caller: &Caller,
    public: bool,
    incoming: &Incoming,
    field: Option<&str>,
) -> Result<(), Error> {
    if caller.token.is_some() || incoming.headers.contains_key("authorization") {
        return Ok(());
    }
    let browser = caller.browser.as_ref().filter(|_| !public);
    check_origin(browser.is_some(), incoming)?;
    let Some(browser) = browser else {
        return Ok(());
    };
    let given = incoming
        .header("x-hooks-csrf")
        .or(field)
        .unwrap_or_default();
    if bool::from(given.as_bytes().ct_eq(browser.csrf.as_bytes())) {
        Ok(())
    } else {
        Err(Error::Csrf(
            "csrf: the CSRF token is missing or outdated; reload the page",
        ))
    }
}

fn check_origin(has_session: bool, incoming: &Incoming) -> Result<(), Error> {
    const ELSEWHERE: Error = Error::Csrf("csrf: the request comes from another site");
    match incoming.header("sec-fetch-site") {
        // Also for pages with `Referrer-Policy: no-referrer`, whose `Origin` is `null`.
        Some("same-origin") => return Ok(()),
        Some("cross-site" | "same-site") => return Err(ELSEWHERE),
        _ => {}
    }
    match incoming.header("origin").or(incoming.header("referer")) {
        Some(url) if same_host(url, &incoming.host) => Ok(()),
        Some(_) => Err(ELSEWHERE),
        // Browsers always send `Origin` with a change. This is a program, which has no cookie to abuse.
        None if !has_session => Ok(()),
        None => Err(Error::Csrf(
            "csrf: the request has neither Origin nor Referer; send one that names this host",
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::http::caller::Browser;

    fn incoming(headers: &[(&'static str, &str)]) -> Incoming {
        Incoming {
            host: "localhost:8082".into(),
            prefix: String::new(),
            headers: headers
                .iter()
                .map(|(name, value)| (*name, (*value).to_owned()))
                .collect(),
            ..Incoming::default()
        }
    }

    fn signed_in() -> Caller {
        let browser = Browser {
            session_id: uuid::Uuid::nil(),
            csrf: session_token("s"),
        };
        Caller {
            browser: Some(browser),
            ..Caller::default()
        }
    }

    #[test]
    fn session_needs_origin_and_token() {
        let ours = ("origin", "http://localhost:8082");
        let token = session_token("s");
        assert!(
            check(
                &signed_in(),
                false,
                &incoming(&[ours, ("x-hooks-csrf", &token)]),
                None
            )
            .is_ok()
        );
        assert!(check(&signed_in(), false, &incoming(&[ours]), Some(&token)).is_ok());
        assert!(check(&signed_in(), false, &incoming(&[ours]), None).is_err());
        assert!(check(&signed_in(), false, &incoming(&[]), Some(&token)).is_err());
        assert!(
            check(
                &signed_in(),
                false,
                &incoming(&[("origin", "null")]),
                Some(&token)
            )
            .is_err()
        );
        assert!(
            check(
                &signed_in(),
                false,
                &incoming(&[("origin", "http://evil")]),
                Some(&token)
            )
            .is_err()
        );
        assert!(
            check(
                &signed_in(),
                false,
                &incoming(&[ours, ("sec-fetch-site", "cross-site")]),
                Some(&token)
            )
            .is_err()
        );
        let hidden = incoming(&[("origin", "null"), ("sec-fetch-site", "same-origin")]);
        assert!(check(&signed_in(), false, &hidden, Some(&token)).is_ok());
        assert!(check(&signed_in(), false, &hidden, None).is_err());
        assert!(
            check(
                &signed_in(),
                false,
                &incoming(&[ours]),
                Some(&session_token("other"))
            )
            .is_err()
        );
    }

    #[test]
    fn anonymous_change_is_accepted_from_programs_but_not_from_other_sites() {
        assert!(check(&Caller::default(), true, &incoming(&[]), None).is_ok());
        assert!(
            check(
                &Caller::default(),
                true,
                &incoming(&[("origin", "http://evil")]),
                None
            )
            .is_err()
        );
    }
}
