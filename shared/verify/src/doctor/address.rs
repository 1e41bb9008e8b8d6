//! Mistakes in the URL, for schemes that sign it.

use super::{Case, Hypothesis, with_keys};
use crate::config::plan;
use crate::config::settings::Settings;
use crate::request::address;
use crate::request::recorded::OwnedRequest;
use serde_json::json;
use std::collections::BTreeSet;

/// Longer URLs are not varied. The sender chooses them, and each has a variant for every part of its path.
const MAX_URL_BYTES: usize = 2048;
/// How many parts of a path a proxy may have added.
const MAX_ADDED_PARTS: usize = 4;
/// Each URL costs a pass over the body.
const MAX_URLS: usize = 100;

/// Tries URLs that may have been entered at the provider instead. Only one copy of the request is in memory at a time.
pub(super) fn hypotheses<'c>(case: &'c Case<'c>) -> impl Iterator<Item = Hypothesis> + 'c {
    let settings = case.settings;
    let in_verifier = in_verifier(case);
    let key = if in_verifier.is_some() {
        "the verifier's `url`"
    } else {
        "public_url"
    };
    let known = known(case, in_verifier.as_deref());
    let named = forwarded(case, known.as_deref())
        .into_iter()
        .flat_map(|url| spellings(&url));
    let named = named.map(|(url, _)| (url, "the one in the request's headers"));
    let mut tried: BTreeSet<String> = known.iter().cloned().collect();
    let urls = known
        .into_iter()
        .flat_map(|url| spellings(&url))
        .chain(named);
    let hypothesis = move |(url, what): (String, &str)| {
        // The verifier takes the query from the request, so change both.
        let request = OwnedRequest {
            target: address::path_and_query(&url).to_owned(),
            ..case.request.clone()
        };
        let settings = match in_verifier {
            Some(_) => with_keys(settings, json!({"url": url}))?,
            None => Settings {
                public_url: Some(url),
                ..settings.clone()
            },
        };
        let meaning = format!(
            "The provider signed a different URL: {what}. Set {key} to the one entered at the provider."
        );
        Some(Hypothesis {
            settings: Some(settings),
            request: Some(request),
            meaning,
        })
    };
    urls.filter(move |(url, _)| tried.insert(url.clone()))
        .take(MAX_URLS)
        .filter_map(hypothesis)
}

/// The URL that is set inside the verifier.
fn in_verifier(case: &Case<'_>) -> Option<String> {
    let tables = plan::tables(&case.settings.verifier);
    tables
        .iter()
        .find_map(|table| table.map.get("url")?.as_str())
        .map(str::to_owned)
}

/// The URL that the settings yield for this request.
fn known(case: &Case<'_>, in_verifier: Option<&str>) -> Option<String> {
    let own = in_verifier.or(case.settings.public_url.as_deref());
    let address = address::Address::new(own, case.settings.base_url.as_deref()).ok()?;
    address
        .is_known()
        .then(|| address.url(&case.request.target))
}

/// The URLs that the request may have had before a proxy changed it, according to its headers. Uses the configured host
/// if the headers name none.
fn forwarded(case: &Case<'_>, known: Option<&str>) -> Vec<String> {
    let value = |name: &str| {
        let found = case
            .request
            .headers
            .iter()
            .find(|(key, _)| key.eq_ignore_ascii_case(name.as_bytes()));
        found
            .and_then(|(_, value)| std::str::from_utf8(value).ok())
            .map(|text| text.trim().to_owned())
    };
    let named = ["X-Forwarded-Host", "X-Original-Host", "Host"]
        .iter()
        .filter_map(|name| value(name));
    // RFC 7239.
    let standard = value("Forwarded").and_then(|text| {
        let pair = |pair: &str| {
            pair.trim()
                .split_once('=')
                .map(|(name, value)| (name.to_ascii_lowercase(), value.to_owned()))
        };
        let host = text
            .split([',', ';'])
            .filter_map(pair)
            .find(|(name, _)| name == "host");
        host.map(|(_, host)| host.trim_matches('"').to_owned())
    });
    let hosts = named.chain(standard).map(|host| format!("https://{host}"));
    let origin = known.map(|url| address::origin(url).to_owned());
    let target = case.request.target.clone();
    let prefixed =
        value("X-Forwarded-Prefix").map(|prefix| format!("/{}{target}", prefix.trim_matches('/')));
    let paths: Vec<String> = ["X-Original-URL", "X-Original-URI", "X-Forwarded-Uri"]
        .iter()
        .filter_map(|name| value(name))
        .filter(|path| path.starts_with('/'))
        .chain(prefixed)
        .chain([target])
        .collect();
    let absolute = |origin: String| {
        paths
            .iter()
            .map(move |path| format!("{origin}{path}"))
            .collect::<Vec<_>>()
    };
    hosts.chain(origin).flat_map(absolute).collect()
}

/// Variants of a URL.
fn spellings(url: &str) -> Vec<(String, &'static str)> {
    if url.len() > MAX_URL_BYTES {
        return Vec::new();
    }
    let mut found = vec![(url.to_owned(), "as configured")];
    let (whole, query) = match url.split_once('?') {
        Some((whole, query)) => (whole, format!("?{query}")),
        None => (url, String::new()),
    };
    if let Some(rest) = url.strip_prefix("https://") {
        found.push((format!("http://{rest}"), "with http, not https"));
    } else if let Some(rest) = url.strip_prefix("http://") {
        found.push((format!("https://{rest}"), "with https, not http"));
    }
    match whole.strip_suffix('/') {
        Some(bare) => found.push((
            format!("{bare}{query}"),
            "without the slash at the end of the path",
        )),
        None => found.push((
            format!("{whole}/{query}"),
            "with a slash at the end of the path",
        )),
    }
    if !query.is_empty() {
        found.push((whole.to_owned(), "without the query"));
    }
    if let Some((scheme, rest)) = url.split_once("://") {
        let end = rest.find(['/', '?']).unwrap_or(rest.len());
        let port = if scheme == "https" { ":443" } else { ":80" };
        if !rest[..end].contains(':') {
            found.push((
                format!("{scheme}://{}{port}{}", &rest[..end], &rest[end..]),
                "with an explicit port",
            ));
        }
    }
    let decoded = percent_encoding::percent_decode_str(url)
        .decode_utf8_lossy()
        .into_owned();
    found.push((decoded, "with its percent codes decoded"));
    found.extend(shorter_paths(whole, &query));
    found
}

/// Removes the first parts of the path one by one, because a proxy may have added them.
fn shorter_paths(whole: &str, query: &str) -> Vec<(String, &'static str)> {
    let origin = address::origin(whole);
    let mut found = Vec::new();
    let mut rest = address::path_and_query(whole).trim_start_matches('/');
    while let Some((_, after)) = rest.split_once('/')
        && found.len() < MAX_ADDED_PARTS
    {
        found.push((
            format!("{origin}/{after}{query}"),
            "without the first parts of its path",
        ));
        rest = after;
    }
    found
}
