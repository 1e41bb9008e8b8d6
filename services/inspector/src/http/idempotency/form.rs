//! Makes every form act once. After a double click or a reload, the browser gets the first result
//! again, with its secret, its redirect or its cookies.
//!
//! Each form gets a random *form key* when its page is sent. Two requests are duplicates if their
//! session, form key, address and fields are all equal, so a form that was edited counts as new.
//! Handlers never see the form key.

use super::claim::{ANONYMOUS, Claim, Earlier, REPLAYED_HEADER, credential, digest};
use crate::http::access::Access;
use crate::http::context::FORM_TYPE;
use crate::http::error::Error;
use crate::http::route::Route;
use crate::http::{Body, RequestContext, Response};
use hooks_inspector_api::ErrorCode;
use serde::{Deserialize, Serialize};

/// The name of the hidden field. `form-keys.js` knows it too.
const FIELD: &str = "form_key";
/// A form key is this many random bytes, written in hexadecimal.
const KEY_BYTES: usize = 16;
/// How long a page or a cookie is given out again. Either may contain a secret, which somebody who
/// finds the tab open later must not get by reloading it.
const SHOWN_AGAIN_SECONDS: f64 = 600.0;
/// The headers that are stored with a response.
const KEPT_HEADERS: [&str; 4] = ["Content-Type", "Location", "Set-Cookie", "Referrer-Policy"];

/// Adds a new form key to each form of a page that is sent with POST.
///
/// This rewrites finished HTML, as `prefix` does, because a form that forgot its key would work
/// until somebody clicked twice. `<` and `>` are escaped everywhere except in tags.
pub fn add_keys(mut response: Response) -> Response {
    if let Body::Page(html) = &mut response.body {
        *html = with_keys(html);
    }
    response
}

fn with_keys(html: &str) -> String {
    let mut out = String::with_capacity(html.len());
    let mut rest = html;

    while let Some(start) = rest.find("<form ")
        && let Some(length) = rest[start..].find('>')
    {
        let (through_tag, after_tag) = rest.split_at(start + length + 1);
        out.push_str(through_tag);
        if through_tag[start..].contains(r#" method="post""#) {
            let key = hex::encode(rand::random::<[u8; KEY_BYTES]>());
            let field = maud::html! { input type="hidden" name=(FIELD) value=(key); };
            out.push_str(&field.into_string());
        }
        rest = after_tag;
    }

    out.push_str(rest);
    out
}

/// Calls the handler, or returns its response to the same form if that was sent before.
pub async fn once(route: &Route, mut context: RequestContext) -> Result<Response, Error> {
    let Some(form_key) = take_key(&mut context)? else {
        return (route.handler)(context).await;
    };
    if route.memory.is_zero() {
        return (route.handler)(context).await;
    }

    let claim = claim(route, &context, &form_key)?;
    if let Some(earlier) = claim.begin(route.memory).await? {
        return replay(earlier);
    }

    let result = claim.hold_during((route.handler)(context.clone())).await;
    let stored = match &result {
        Ok(response) if is_remembered(route, response) => Some(StoredPage::write(response)),
        _ => None,
    };
    claim.finish(stored).await;
    result
}

/// Removes the form key from the request's body, and returns it.
fn take_key(context: &mut RequestContext) -> Result<Option<Vec<u8>>, Error> {
    if !context.incoming.has_media_type(FORM_TYPE) {
        return Ok(None);
    }

    let prefix = format!("{FIELD}=");
    let (keys, fields): (Vec<&[u8]>, Vec<&[u8]>) = context
        .body
        .split(|byte| *byte == b'&')
        .partition(|pair| pair.starts_with(prefix.as_bytes()));
    let Some(pair) = keys.first() else {
        return Ok(None);
    };

    let key = hex::decode(&pair[prefix.len()..]).unwrap_or_default();
    if key.len() != KEY_BYTES {
        return Err(Error::invalid("the form is damaged: open its page again"));
    }
    context.body = fields.join(&b'&').into();
    Ok(Some(key))
}

fn claim<'a>(
    route: &Route,
    context: &'a RequestContext,
    form_key: &[u8],
) -> Result<Claim<'a>, Error> {
    let key = digest(&[
        form_key,
        context.incoming.path.as_bytes(),
        context.incoming.query_string.as_bytes(),
        &context.body,
    ]);

    // Signing in replaces the session, so a duplicate may come with another one.
    if route.access == Access::Public {
        return Claim::new(&context.state, ANONYMOUS, &key, &[]);
    }

    // A stored page is only for a caller who still has the rights with which it was rendered.
    let sources = context.caller.visible_sources();
    let mut rights = vec![context.caller.role().as_str().as_bytes()];
    rights.extend(sources.names().into_iter().flatten().map(String::as_bytes));
    Claim::new(&context.state, credential(context), &key, &rights)
}

/// Whether a duplicate gets this response. A rejected form has done nothing, so it may run again.
///
/// On a public route, only the redirect after a sign-in is stored, so that unauthenticated clients
/// can't fill the table.
fn is_remembered(route: &Route, response: &Response) -> bool {
    if route.access == Access::Public {
        return response.status == 303;
    }
    response.status < 400
}

fn replay(earlier: Earlier) -> Result<Response, Error> {
    let already_sent = || {
        let message = "this form was already sent, so nothing was done again, and its result can \
                       no longer be shown";
        Error::gone(ErrorCode::IdempotencyMismatch, message)
    };
    let Earlier::Finished {
        status,
        text,
        age_seconds,
    } = earlier
    else {
        return Err(already_sent());
    };

    let response = StoredPage::read(status, &text)?;
    let may_have_secret =
        matches!(response.body, Body::Page(_)) || response.header("Set-Cookie").is_some();
    if may_have_secret && age_seconds > SHOWN_AGAIN_SECONDS {
        return Err(already_sent());
    }
    Ok(response.with_header(REPLAYED_HEADER, "true"))
}

/// The response to a form, which is a page or a redirect.
#[derive(Serialize, Deserialize)]
struct StoredPage {
    headers: Vec<(String, String)>,
    html: Option<String>,
}

impl StoredPage {
    fn write(response: &Response) -> (u16, String) {
        let headers = response.headers.iter();
        let page = Self {
            headers: headers
                .map(|(name, value)| ((*name).to_owned(), value.clone()))
                .collect(),
            html: match &response.body {
                Body::Page(html) => Some(html.clone()),
                _ => None,
            },
        };

        (response.status, serde_json::json!(page).to_string())
    }

    fn read(status: u16, text: &str) -> Result<Response, Error> {
        let page: Self = serde_json::from_str(text).map_err(|_| Error::Internal)?;

        let mut response = Response::empty(status).body(page.html.map_or(Body::Empty, Body::Page));
        for (name, value) in page.headers {
            if let Some(name) = KEPT_HEADERS.into_iter().find(|kept| *kept == name) {
                response = response.with_header(name, value);
            }
        }
        Ok(response)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_forms_that_post_get_a_key_and_each_gets_its_own() {
        let page = maud::html! {
            form action="/jump" title=r#" method="post""# {}
            p { r#"<form method="post">"# }
            form.inline method="post" action="/a" {}
            form method="post" action="/b" {}
        };

        let html = with_keys(&page.into_string());

        let field = r#"><input type="hidden" name="form_key" value=""#;
        let parts: Vec<&str> = html.split(field).collect();
        assert_eq!(parts.len(), 3, "{html}");
        assert!(parts[0].ends_with(r#"action="/a""#), "{html}");
        assert_ne!(parts[1][..32], parts[2][..32]);
    }
}
