//! Builds the `webhook` argument of a script: the request without its credentials.

use super::protocol::{HeaderMap, JobEvent};
use crate::forwarded::forwarded_headers;
use crate::plan::{CREDENTIAL_HEADERS, is_among};
use crate::sub_path::{SubPath, is_masked, pairs};
use hooks_http1::Request;
use serde_json::{Map, Value, json};
use url::Url;

pub const CONTENT_TYPE: &str = "content-type";
pub const CONTENT_ENCODING: &str = "content-encoding";

/// A request before its script has run.
#[derive(derive_more::Debug, Clone, Copy)]
pub struct ScriptInput<'a> {
    /// The stored method, headers and body, without the subscription's credentials. Its target is
    /// ignored.
    #[debug(skip)]
    pub request: &'a Request,
    /// Where the request would go without a script: `base_url`, with the event's path and query if
    /// they are preserved.
    #[debug(skip)]
    pub url: &'a Url,
    /// The subscription's own URL.
    #[debug(skip)]
    pub base_url: &'a Url,
    /// The event's type, if it has one.
    pub event_type: Option<&'a str>,
    /// The event's id.
    pub event_id: &'a str,
    /// Path and query as received, with `***` for credentials, such as
    /// `/ingest/shop/eu?x=1&key=***`. Empty for a published event.
    pub masked_target: &'a str,
    /// Selects the headers to hide from the script, besides `Authorization` and `Cookie`. Hidden
    /// headers are still sent.
    #[debug(skip)]
    pub is_credential: &'a (dyn Fn(&[u8]) -> bool + Sync),
}

/// What a script sees of a [`ScriptInput`], which is everything but the credentials. The script's
/// result is compared with this view to find out what the script changed.
#[derive(Debug)]
pub struct ScriptView<'a> {
    pub input: &'a ScriptInput<'a>,
    pub headers: HeaderMap,
    /// The destination without `hidden_parameters`.
    pub url: Url,
    /// The provider's credentials in the destination's query, as `name=value`.
    pub hidden_parameters: Vec<&'a str>,
    /// The event's path and query, without credentials.
    pub sub_path: SubPath,
}

impl<'a> ScriptView<'a> {
    pub fn new(input: &'a ScriptInput<'a>) -> Self {
        let (_, event_query) = input.masked_target.split_once('?').unwrap_or_default();
        let masked_pairs: Vec<&str> = pairs(event_query).filter(|pair| is_masked(pair)).collect();

        let query = input.url.query().unwrap_or_default();
        let (hidden_parameters, visible_parameters): (Vec<_>, Vec<_>) = pairs(query)
            .partition(|pair| is_provider_credential(pair, &masked_pairs, input.base_url));

        let mut url = input.url.clone();
        if !hidden_parameters.is_empty() {
            set_query(&mut url, &visible_parameters);
        }

        Self {
            input,
            headers: visible_headers(input),
            url,
            hidden_parameters,
            sub_path: SubPath::of(input.masked_target),
        }
    }

    /// Converts the view into the form that is sent to a child process.
    pub fn event(&self) -> JobEvent {
        let webhook = json!({
            "method": self.input.request.method,
            "url": self.url.as_str(),
            "headers": self.headers,
            "eventType": self.input.event_type,
            "eventId": self.input.event_id,
            "path": self.sub_path.path,
            "query": parse_query(&self.sub_path.query),
            "rawQuery": self.sub_path.query,
        });

        let headers = &self.input.request.headers;
        let format = headers
            .iter()
            .filter(|(name, _)| is_among(name, &[CONTENT_TYPE, CONTENT_ENCODING]))
            .cloned()
            .collect();

        JobEvent {
            webhook: webhook.to_string(),
            format,
        }
    }
}

/// Whether a query parameter is masked in the event, and is not part of the subscription's URL.
fn is_provider_credential(pair: &str, masked_pairs: &[&str], base_url: &Url) -> bool {
    let has_masked_name = masked_pairs
        .iter()
        .any(|masked| parameter_name(masked) == parameter_name(pair));
    let base_query = base_url.query().unwrap_or_default();

    has_masked_name && !pairs(base_query).any(|base_pair| base_pair == pair)
}

/// The headers that a script sees, with the values of each name joined by commas.
///
/// `Content-Encoding` is hidden, because the script receives the body decompressed.
fn visible_headers(input: &ScriptInput<'_>) -> HeaderMap {
    let mut headers = HeaderMap::new();
    for (name, value) in forwarded_headers(&input.request.headers) {
        if is_among(name, &CREDENTIAL_HEADERS)
            || is_among(name, &[CONTENT_ENCODING])
            || (input.is_credential)(name)
        {
            continue;
        }

        let value = String::from_utf8_lossy(value.trim_ascii());
        headers
            .entry(String::from_utf8_lossy(name).to_ascii_lowercase())
            .and_modify(|earlier| *earlier = format!("{earlier}, {value}"))
            .or_insert_with(|| value.into_owned());
    }
    headers
}

/// Turns a query into an object. A repeated name gets a list of values, as it does in filters.
fn parse_query(query: &str) -> Map<String, Value> {
    let mut parameters = Map::new();
    for (name, value) in form_urlencoded::parse(query.as_bytes()) {
        match parameters.get_mut(&*name) {
            None => _ = parameters.insert(name.into_owned(), value.into()),
            Some(Value::Array(values)) => values.push(value.into()),
            Some(first) => *first = json!([first.take(), value]),
        }
    }
    parameters
}

/// The decoded name of a parameter.
pub fn parameter_name(pair: &str) -> Option<std::borrow::Cow<'_, str>> {
    form_urlencoded::parse(pair.as_bytes())
        .next()
        .map(|(name, _)| name)
}

pub fn set_query(url: &mut Url, pairs: &[&str]) {
    if pairs.is_empty() {
        url.set_query(None);
    } else {
        url.set_query(Some(&pairs.join("&")));
    }
}
