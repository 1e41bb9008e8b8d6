//! Recognises headers and query parameters that tell a server to use another method or URL, such as
//! `X-HTTP-Method-Override`. Few providers sign them, so anyone who has seen an event can resend it
//! with them added. We don't pass them on, because the receiver would get them in a request that we
//! have authenticated with its own credentials.

/// Headers that override the method in Rack, Express, Symfony, Laravel, ASP.NET, OData services,
/// gateways and Google's APIs.
const METHOD_HEADERS: [&str; 6] = [
    "x-http-method-override",
    "x-http-method",
    "x-method-override",
    "x-original-method",
    "x-forwarded-method",
    "x-envoy-original-method",
];

/// Headers that override the URL in frameworks that expect them from IIS, Envoy, Traefik or another
/// proxy. Ordinary proxy headers such as `X-Forwarded-Host` are not listed, because the setting
/// `keep_proxy_headers` decides whether those are sent.
const URL_HEADERS: [&str; 22] = [
    "x-original-url",
    "x-original-uri",
    "x-original-path",
    "x-original-host",
    "x-rewrite-url",
    "x-override-url",
    "x-http-destinationurl",
    "x-http-host-override",
    "x-host",
    "x-forwarded-url",
    "x-forwarded-uri",
    "x-forwarded-path",
    "x-forwarded-prefix",
    "x-replaced-path",
    "x-envoy-original-path",
    "x-envoy-original-url",
    "x-envoy-original-host",
    "x-script-name",
    // Servers turn these into their variables for the path.
    "script-name",
    "path-info",
    "unencoded-url",
    "iis-wasurlrewritten",
];

/// The [`canonical`] forms of the parameters `_method`, `_HttpMethod` and `$httpMethod`.
const METHOD_PARAMETERS: [&str; 2] = ["-method", "-httpmethod"];

/// Normalises a name, so that all spellings that a server might treat as equal compare equal. CGI,
/// WSGI, Rack and PHP ignore case and don't distinguish `-` from `_`. Some servers treat every
/// non-alphanumeric character like `-`.
fn canonical(name: &[u8]) -> String {
    name.iter()
        .map(|byte| {
            if byte.is_ascii_alphanumeric() {
                char::from(byte.to_ascii_lowercase())
            } else {
                '-'
            }
        })
        .collect()
}

/// Whether a header can override the method or the URL.
pub fn is_override_header(name: &[u8]) -> bool {
    let canonical = canonical(name);

    // A spelling such as `X_Forwarded_Host` must be forged, because no proxy writes it. Proxies
    // don't remove it either, so we have to.
    let imitates_proxy =
        canonical.starts_with("x-forwarded-") && !name.eq_ignore_ascii_case(canonical.as_bytes());
    imitates_proxy
        || METHOD_HEADERS.contains(&canonical.as_str())
        || URL_HEADERS.contains(&canonical.as_str())
}

/// Whether a query parameter with this decoded name can override the method.
pub fn is_override_parameter(name: &str) -> bool {
    readings(name).iter().any(|reading| {
        METHOD_PARAMETERS.contains(&reading.as_str()) || METHOD_HEADERS.contains(&reading.as_str())
    })
}

/// Whether a server could take two decoded names for the same query parameter.
pub fn is_same_parameter(name: &str, other: &str) -> bool {
    let others = readings(other);
    readings(name).iter().any(|name| others.contains(name))
}

/// The [`canonical`] names under which servers may store a query parameter.
fn readings(name: &str) -> [String; 2] {
    // PHP ignores leading spaces and all that follows a NUL, and Rack reads `[a]` as `a`.
    let name = name.trim_start_matches([' ', '[', ']']);
    let whole = name.split('\0').next().unwrap_or_default();

    // PHP and Rack let `a[]` replace `a`. The whole name counts too: PHP reads `a[b` as `a_b`.
    let root = whole.split(['[', ']']).next().unwrap_or_default();
    [root, whole].map(|reading| canonical(reading.as_bytes()))
}
