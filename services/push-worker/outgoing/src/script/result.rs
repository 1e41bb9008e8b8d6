//! Validates what a script returned, and applies it to the request. This runs in the parent,
//! because a child may be compromised.

use super::protocol::{BodyKind, HandlerResult};
use super::webhook::{CONTENT_ENCODING, CONTENT_TYPE, ScriptView, parameter_name, set_query};
use super::{MAX_BODY_BYTES, ScriptError};
use crate::forwarded::forwarded_headers;
use crate::sub_path::{SubPath, pairs};
use hooks_http1::{Request, request_target};
use hooks_net::untrusted_url;
use std::collections::BTreeMap;
use url::Url;

const METHODS: [&str; 4] = ["POST", "PUT", "PATCH", "DELETE"];
/// The limits for the headers that a script sets. By default, Apache accepts 100 headers and nginx
/// accepts 32 KiB of headers.
const MAX_HEADERS: usize = 100;
const MAX_HEADER_BYTES: usize = 32 << 10;
/// Headers that describe the original body's bytes. They are removed if a script replaces the body.
const BODY_HEADERS: [&str; 5] = [
    CONTENT_ENCODING,
    "content-md5",
    "content-digest",
    "repr-digest",
    "digest",
];

/// What a script decided.
#[derive(Debug)]
pub enum Outcome<T = TransformedRequest> {
    /// Send this request.
    Send(Box<T>),
    /// Send nothing.
    Cancel,
}

/// A request after its script has run.
#[derive(derive_more::Debug)]
pub struct TransformedRequest {
    /// The new request. Its target is the path and query of `url`. Headers that the script did not
    /// change keep their order and bytes.
    #[debug(skip)]
    pub request: Request,
    /// The new destination, which has the same origin as before.
    #[debug(skip)]
    pub url: Url,
    /// How the request differs from the input.
    pub changed: ChangedParts,
}

/// The parts of a request that a script changed. A signature over any of them is no longer valid.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ChangedParts {
    /// Whether the method changed.
    pub method: bool,
    /// Whether the bytes of the body changed.
    pub body: bool,
    /// The headers that were added, changed or removed, in lower case and sorted.
    pub headers: Vec<String>,
}

/// Changes to headers, by lower-case name.
type HeaderEdits = BTreeMap<String, HeaderEdit>;

struct HeaderEdit {
    /// The name as the script wrote it.
    spelling: String,
    /// The new value, or None to remove the header.
    value: Option<String>,
}

/// Builds the request that a script asks for, if it is allowed.
pub fn apply(
    view: &ScriptView<'_>,
    returned: HandlerResult,
    body: Vec<u8>,
) -> Result<Outcome, ScriptError> {
    if returned.cancel {
        return Ok(Outcome::Cancel);
    }

    let original = view.input.request;
    let url = new_url(view, &returned)?;
    let mut request = Request {
        target: request_target(&url),
        ..original.clone()
    };
    if let Some(method) = returned.method
        && method != original.method
    {
        request.method = check_method(&method)?;
    }

    let edits = returned
        .headers
        .map(|headers| header_edits(view, headers))
        .unwrap_or_default();
    if let Some(kind) = returned.body {
        set_body(view, &mut request, kind, body)?;
    }
    edit_headers(&mut request, &edits)?;
    request
        .check()
        .map_err(|error| ScriptError::invalid(error.to_string()))?;

    let changed = ChangedParts {
        method: request.method != original.method,
        body: request.body != original.body,
        headers: changed_headers(original, &request),
    };
    Ok(Outcome::Send(Box::new(TransformedRequest {
        request,
        url,
        changed,
    })))
}

fn check_method(method: &str) -> Result<String, ScriptError> {
    let method = method.to_ascii_uppercase();
    if !METHODS.contains(&method.as_str()) {
        let message = format!("method must be one of {}", METHODS.join(", "));
        return Err(ScriptError::invalid(message));
    }
    Ok(method)
}

/// The destination that the script asks for. Errors never quote a URL, because its path can be a
/// credential.
fn new_url(view: &ScriptView<'_>, returned: &HandlerResult) -> Result<Url, ScriptError> {
    let original = view.input.url;
    let mut url = if let Some(url) = &returned.url
        && url != view.url.as_str()
    {
        check_length(url)?;
        Url::parse(url).map_err(|error| {
            ScriptError::invalid(format!("url must be an absolute URL: {error}"))
        })?
    } else if returned.path.is_some() || returned.query.is_some() {
        hookdeck_url(view, returned)?
    } else {
        return Ok(original.clone());
    };

    // Check the scheme too, because a `blob:` URL has the origin of the URL that it contains.
    if url.scheme() != original.scheme() || url.origin() != original.origin() {
        return Err(ScriptError::invalid(
            "url must keep its scheme, host and port",
        ));
    }
    if !url.username().is_empty() || url.password().is_some() {
        return Err(ScriptError::invalid(
            "url must not contain a user or password; use basic_auth",
        ));
    }
    // Check the length again, because parsing percent-encodes characters, which lengthens the URL.
    check_length(url.as_str())?;

    url.set_fragment(None);
    restore_hidden_parameters(view, &mut url);
    Ok(url)
}

fn check_length(url: &str) -> Result<(), ScriptError> {
    if url.len() > untrusted_url::MAX_BYTES {
        let kib = untrusted_url::MAX_BYTES >> 10;
        return Err(ScriptError::invalid(format!("url exceeds {kib} KiB")));
    }
    Ok(())
}

/// Appends the path and query from a Hookdeck-style script to the subscription's URL. For a part
/// that the script left unchanged, the event's own path or query is used, but only if the
/// subscription preserves paths.
fn hookdeck_url(view: &ScriptView<'_>, returned: &HandlerResult) -> Result<Url, ScriptError> {
    let is_preserved = view.input.url != view.input.base_url;
    let fallback = if is_preserved {
        view.sub_path.clone()
    } else {
        SubPath::default()
    };

    let query = returned.query.as_deref().unwrap_or(&fallback.query);
    let sub_path = SubPath {
        path: returned.path.clone().unwrap_or(fallback.path),
        query: query.trim_start_matches('?').to_owned(),
    };
    sub_path
        .append_to(view.input.base_url)
        .map_err(|error| ScriptError::invalid(error.to_string()))
}

/// Puts the provider's credentials back into the query, replacing parameters of the same name.
fn restore_hidden_parameters(view: &ScriptView<'_>, url: &mut Url) {
    if view.hidden_parameters.is_empty() {
        return;
    }

    let query = url.query().unwrap_or_default().to_owned();
    let mut parameters: Vec<&str> = pairs(&query).collect();
    for hidden in &view.hidden_parameters {
        parameters.retain(|pair| parameter_name(pair) != parameter_name(hidden));
    }

    parameters.extend(&view.hidden_parameters);
    set_query(url, &parameters);
}

/// The differences between the headers that the script received and those that it returned.
fn header_edits(view: &ScriptView<'_>, returned: Vec<(String, Option<String>)>) -> HeaderEdits {
    // A header is removed unless the script returns it. `Content-Type` is an exception: scripts
    // written for Svix add a header by assigning a new object, and expect the content type to stay.
    let mut edits = HeaderEdits::new();
    for name in view.headers.keys().filter(|name| *name != CONTENT_TYPE) {
        let removal = HeaderEdit {
            spelling: name.clone(),
            value: None,
        };
        edits.insert(name.clone(), removal);
    }

    let (unchanged, changed): (Vec<_>, Vec<_>) = returned
        .into_iter()
        .partition(|(name, value)| value.is_some() && view.headers.get(name) == value.as_ref());
    for (name, _) in unchanged {
        edits.remove(&name);
    }
    for (spelling, value) in changed {
        edits.insert(
            spelling.to_ascii_lowercase(),
            HeaderEdit { spelling, value },
        );
    }
    edits
}

fn edit_headers(request: &mut Request, edits: &HeaderEdits) -> Result<(), ScriptError> {
    let mut added: Vec<(&String, &String)> = Vec::new();
    for edit in edits.values() {
        if let Some(value) = &edit.value {
            added.push((&edit.spelling, value));
        }
    }

    let added_bytes: usize = added
        .iter()
        .map(|(name, value)| name.len() + value.len())
        .sum();

    let max_edits = request.headers.len() + MAX_HEADERS;
    if added.len() > MAX_HEADERS || added_bytes > MAX_HEADER_BYTES || edits.len() > max_edits {
        let limits = format!(
            "{MAX_HEADERS} headers with {} KiB together",
            MAX_HEADER_BYTES >> 10
        );
        return Err(ScriptError::invalid(format!(
            "a script can set at most {limits}"
        )));
    }

    for (name, HeaderEdit { spelling, .. }) in edits {
        if is_reserved(name) {
            return Err(ScriptError::invalid(format!(
                "the header {spelling:?} is reserved; do not set it"
            )));
        }
        request.remove(name);
    }

    for (name, value) in added {
        request.add(name, value);
    }
    Ok(())
}

/// Whether only the relay may set this header.
fn is_reserved(name: &str) -> bool {
    let header = [(name.into(), Vec::new())];
    let is_forwardable = forwarded_headers(&header).next().is_some();
    name == CONTENT_ENCODING || !is_forwardable
}

fn set_body(
    view: &ScriptView<'_>,
    request: &mut Request,
    kind: BodyKind,
    body: Vec<u8>,
) -> Result<(), ScriptError> {
    if body.len() > MAX_BODY_BYTES || std::str::from_utf8(&body).is_err() {
        return Err(ScriptError::invalid(
            "the new body is too large or not UTF-8",
        ));
    }

    request.body = body.into();
    for name in BODY_HEADERS {
        request.remove(name);
    }

    let content_type = view.headers.get(CONTENT_TYPE).map_or("", String::as_str);
    if matches!(kind, BodyKind::Json) && content_type != "application/json" {
        request.set("Content-Type", "application/json");
    }

    // The new text is UTF-8, whatever the original's charset was.
    if matches!(kind, BodyKind::Text)
        && let Some((media_type, parameters)) = content_type.split_once(';')
        && parameters.to_ascii_lowercase().contains("charset")
    {
        request.set("Content-Type", &format!("{media_type}; charset=utf-8"));
    }
    Ok(())
}

/// The lower-case names of the headers whose values differ, sorted.
fn changed_headers(before: &Request, after: &Request) -> Vec<String> {
    #[derive(Default)]
    struct Values<'a> {
        before: Vec<&'a [u8]>,
        after: Vec<&'a [u8]>,
    }

    let mut headers: BTreeMap<Vec<u8>, Values<'_>> = BTreeMap::new();
    for (name, value) in &before.headers {
        let values = headers.entry(name.to_ascii_lowercase()).or_default();
        values.before.push(value);
    }
    for (name, value) in &after.headers {
        let values = headers.entry(name.to_ascii_lowercase()).or_default();
        values.after.push(value);
    }

    headers
        .into_iter()
        .filter(|(_, values)| values.before != values.after)
        .map(|(name, _)| String::from_utf8_lossy(&name).into_owned())
        .collect()
}
