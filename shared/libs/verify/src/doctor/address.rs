//! Looks for mistakes in the configured URL, which break verification if the scheme signs the URL.

use super::{Case, Hypothesis, with_options};
use crate::config::scheme_tree;
use crate::config::settings::VerifierSettings;
use crate::request::public_url;
use crate::request::recorded::OwnedRequest;
use serde_json::json;
use std::collections::BTreeSet;

/// Variants are not tried for a longer URL. The sender chooses the URL, so this bounds the work.
const MAX_URL_BYTES: usize = 2048;
/// The maximum number of path segments that a proxy is assumed to have added.
const MAX_ADDED_PARTS: usize = 4;
/// The maximum number of URLs to try. Each costs a pass over the body.
const MAX_URLS: usize = 100;

/// A URL that the provider may have signed.
struct UrlVariant {
    url: String,
    /// How it differs from the configured URL, in words for the user.
    difference: &'static str,
}

/// The setting that contains a source's URL.
#[derive(Clone, Copy)]
enum UrlSetting {
    VerifierUrl,
    PublicUrl,
}

/// One hypothesis for each other URL that the user may have entered at the provider. They are
/// created lazily, so that only one copy of the request is in memory at a time.
pub(super) fn hypotheses<'c>(case: &'c Case<'c>) -> impl Iterator<Item = Hypothesis> + 'c {
    let verifier_url = url_in_verifier(case);
    let setting = match verifier_url {
        Some(_) => UrlSetting::VerifierUrl,
        None => UrlSetting::PublicUrl,
    };
    let configured_url = configured_url(case, verifier_url.as_deref());

    let from_headers = forwarded_urls(case, configured_url.as_deref())
        .into_iter()
        .flat_map(|url| variants(&url))
        .map(|variant| UrlVariant {
            difference: "the one in the request's headers",
            ..variant
        });

    let mut tried_urls: BTreeSet<String> = configured_url.iter().cloned().collect();
    configured_url
        .into_iter()
        .flat_map(|url| variants(&url))
        .chain(from_headers)
        .filter(move |variant| tried_urls.insert(variant.url.clone()))
        .take(MAX_URLS)
        .filter_map(move |variant| hypothesis(case, setting, variant))
}

fn hypothesis(case: &Case<'_>, setting: UrlSetting, variant: UrlVariant) -> Option<Hypothesis> {
    let UrlVariant { url, difference } = variant;

    // The verifier takes the query from the request, so change the request as well as the settings.
    let request = OwnedRequest {
        target: public_url::path_and_query(&url).to_owned(),
        ..case.request.clone()
    };
    let settings = match setting {
        UrlSetting::VerifierUrl => with_options(case.settings, json!({"url": url}))?,
        UrlSetting::PublicUrl => VerifierSettings {
            public_url: Some(url),
            ..case.settings.clone()
        },
    };

    let key = match setting {
        UrlSetting::VerifierUrl => "the verifier's `url`",
        UrlSetting::PublicUrl => "public_url",
    };
    let meaning = format!(
        "The provider signed a different URL: {difference}. Set {key} to the one entered at the \
         provider."
    );
    Some(Hypothesis {
        settings: Some(settings),
        request: Some(request),
        meaning,
    })
}

/// The URL that is set inside the verifier.
fn url_in_verifier(case: &Case<'_>) -> Option<String> {
    let tables = scheme_tree::tables(&case.settings.verifier);
    tables
        .iter()
        .find_map(|table| table.map.get("url")?.as_str())
        .map(str::to_owned)
}

/// The URL that the settings yield for this request.
fn configured_url(case: &Case<'_>, verifier_url: Option<&str>) -> Option<String> {
    let source_url = verifier_url.or(case.settings.public_url.as_deref());
    let address = public_url::PublicUrl::new(source_url, case.settings.base_url.as_deref()).ok()?;
    if !address.is_known() {
        return None;
    }
    Some(address.url(&case.request.target))
}

/// The URLs that the request may have had before a proxy changed it, according to its headers. Uses
/// the configured host if the headers name none.
fn forwarded_urls(case: &Case<'_>, configured_url: Option<&str>) -> Vec<String> {
    let request = case.request;
    let origins = ["X-Forwarded-Host", "X-Original-Host", "Host"]
        .into_iter()
        .filter_map(|name| header(request, name))
        .chain(header(request, "Forwarded").and_then(forwarded_host))
        .map(|host| format!("https://{host}"))
        .chain(configured_url.map(|url| public_url::origin(url).to_owned()));

    let target = &request.target;
    let mut paths: Vec<String> = ["X-Original-URL", "X-Original-URI", "X-Forwarded-Uri"]
        .into_iter()
        .filter_map(|name| header(request, name))
        .filter(|path| path.starts_with('/'))
        .map(str::to_owned)
        .collect();
    if let Some(prefix) = header(request, "X-Forwarded-Prefix") {
        paths.push(format!("/{}{target}", prefix.trim_matches('/')));
    }
    paths.push(target.clone());

    origins
        .flat_map(|origin| paths.iter().map(move |path| format!("{origin}{path}")))
        .collect()
}

/// The trimmed value of the first header with this name, if it is text.
fn header<'r>(request: &'r OwnedRequest, name: &str) -> Option<&'r str> {
    let (_, value) = request
        .headers
        .iter()
        .find(|(key, _)| key.eq_ignore_ascii_case(name.as_bytes()))?;
    std::str::from_utf8(value).ok().map(str::trim)
}

/// The first host in the value of a `Forwarded` header (RFC 7239).
fn forwarded_host(value: &str) -> Option<&str> {
    let (_, host) = value
        .split([',', ';'])
        .filter_map(|pair| pair.trim().split_once('='))
        .find(|(name, _)| name.eq_ignore_ascii_case("host"))?;
    Some(host.trim_matches('"'))
}

/// A URL and the URLs that are commonly confused with it.
fn variants(url: &str) -> Vec<UrlVariant> {
    if url.len() > MAX_URL_BYTES {
        return Vec::new();
    }

    let mut variants = Vec::new();
    let mut add = |url, difference| variants.push(UrlVariant { url, difference });
    add(url.to_owned(), "as configured");

    if let Some(rest) = url.strip_prefix("https://") {
        add(format!("http://{rest}"), "with http, not https");
    } else if let Some(rest) = url.strip_prefix("http://") {
        add(format!("https://{rest}"), "with https, not http");
    }

    // `query` includes its `?`.
    let (before_query, query) = url.split_at(url.find('?').unwrap_or(url.len()));
    match before_query.strip_suffix('/') {
        Some(bare) => add(
            format!("{bare}{query}"),
            "without the slash at the end of the path",
        ),
        None => add(
            format!("{before_query}/{query}"),
            "with a slash at the end of the path",
        ),
    }
    if !query.is_empty() {
        add(before_query.to_owned(), "without the query");
    }

    if let Some(with_port) = with_default_port(url) {
        add(with_port, "with an explicit port");
    }

    let decoded = percent_encoding::percent_decode_str(url).decode_utf8_lossy();
    add(decoded.into_owned(), "with its percent codes decoded");

    for shorter in shorter_paths(before_query, query) {
        add(shorter, "without the first parts of its path");
    }
    variants
}

/// Adds the scheme's default port to a URL. `None` if the URL already has a port.
fn with_default_port(url: &str) -> Option<String> {
    let (scheme, rest) = url.split_once("://")?;
    let (host, target) = rest.split_at(rest.find(['/', '?']).unwrap_or(rest.len()));
    if host.contains(':') {
        return None;
    }

    let port = if scheme == "https" { ":443" } else { ":80" };
    Some(format!("{scheme}://{host}{port}{target}"))
}

/// Removes the first parts of the path one by one, because a proxy may have added them.
fn shorter_paths(before_query: &str, query: &str) -> Vec<String> {
    let origin = public_url::origin(before_query);
    let mut rest = public_url::path_and_query(before_query).trim_start_matches('/');

    let mut urls = Vec::new();
    while let Some((_, after)) = rest.split_once('/')
        && urls.len() < MAX_ADDED_PARTS
    {
        urls.push(format!("{origin}/{after}{query}"));
        rest = after;
    }
    urls
}
