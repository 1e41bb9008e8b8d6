//! CSRF protection. A change from a browser must come from our own page, which is checked twice: by
//! `Sec-Fetch-Site`, `Origin` or `Referer`, and by a token that only our pages know. The token is
//! derived from the session's secret, so it is not stored and changes with every sign-in.

use super::access::Access;
use super::caller::{Browser, Caller};
use super::error::Error;
use super::{IncomingRequest, same_host};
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

/// Rejects changes that do not come from our pages. Requests with a bearer token are exempt,
/// because no page can make a browser send one. For requests without credentials, such as signing
/// in, only the origin is checked.
///
/// Public routes need no CSRF token, because they never act on behalf of an existing session.
pub fn check(
    caller: &Caller,
    access: Access,
    incoming: &IncomingRequest,
    form_token: Option<&str>,
) -> Result<(), Error> {
    if caller.token.is_some() || incoming.headers.contains_key("authorization") {
        return Ok(());
    }

    let browser = match access {
        Access::Public => None,
        _ => caller.browser.as_ref(),
    };
    check_origin(browser, incoming)?;

    let Some(browser) = browser else {
        return Ok(());
    };
    let request_token = incoming
        .header("x-hooks-csrf")
        .or(form_token)
        .unwrap_or_default();
    let is_correct = bool::from(request_token.as_bytes().ct_eq(browser.csrf.as_bytes()));
    if !is_correct {
        return Err(Error::Csrf(
            "csrf: the CSRF token is missing or outdated; reload the page",
        ));
    }
    Ok(())
}

/// Rejects a request from another site. `session` is the session for which the request would act.
fn check_origin(session: Option<&Browser>, incoming: &IncomingRequest) -> Result<(), Error> {
    const OTHER_SITE: Error = Error::Csrf("csrf: the request comes from another site");

    match incoming.header("sec-fetch-site") {
        // This also covers pages with `Referrer-Policy: no-referrer`, whose `Origin` is `null`.
        Some("same-origin") => return Ok(()),
        Some("cross-site" | "same-site") => return Err(OTHER_SITE),
        _ => {}
    }

    match incoming.header("origin").or(incoming.header("referer")) {
        Some(url) if same_host(url, &incoming.host) => Ok(()),
        Some(_) => Err(OTHER_SITE),
        // Browsers always send `Origin` with a change, so this client is a program. Without a
        // session, there is nothing to abuse.
        None if session.is_none() => Ok(()),
        None => Err(Error::Csrf(
            "csrf: the request has neither Origin nor Referer; send one that names this host",
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn incoming(headers: &[(&'static str, &str)]) -> IncomingRequest {
        IncomingRequest {
            host: "localhost:8082".into(),
            prefix: String::new(),
            headers: headers
                .iter()
                .map(|(name, value)| (*name, (*value).to_owned()))
                .collect(),
            ..IncomingRequest::default()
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

    /// Whether a change passes with these headers, if it comes with a session.
    fn passes(headers: &[(&'static str, &str)], form_token: Option<&str>) -> bool {
        check(
            &signed_in(),
            Access::Browser,
            &incoming(headers),
            form_token,
        )
        .is_ok()
    }

    #[test]
    fn session_needs_origin_and_token() {
        let our_origin = ("origin", "http://localhost:8082");
        let token = session_token("s");

        assert!(passes(&[our_origin, ("x-hooks-csrf", &token)], None));
        assert!(passes(&[our_origin], Some(&token)));
        assert!(!passes(&[our_origin], None));
        assert!(!passes(&[our_origin], Some(&session_token("other"))));

        let cross_site = [our_origin, ("sec-fetch-site", "cross-site")];
        assert!(!passes(&[], Some(&token)));
        assert!(!passes(&[("origin", "null")], Some(&token)));
        assert!(!passes(&[("origin", "http://evil")], Some(&token)));
        assert!(!passes(&cross_site, Some(&token)));

        let hidden_origin = [("origin", "null"), ("sec-fetch-site", "same-origin")];
        assert!(passes(&hidden_origin, Some(&token)));
        assert!(!passes(&hidden_origin, None));
    }

    #[test]
    fn anonymous_change_is_accepted_from_programs_but_not_from_other_sites() {
        let caller = Caller::default();
        let from_program = incoming(&[]);
        let from_other_site = incoming(&[("origin", "http://evil")]);

        assert!(check(&caller, Access::Public, &from_program, None).is_ok());
        assert!(check(&caller, Access::Public, &from_other_site, None).is_err());
    }
}
