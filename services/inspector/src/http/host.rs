//! Checks the host names under which the inspector may be reached. Without this check, a web page
//! could reach an inspector on its visitor's machine through a host name that resolves to 127.0.0.1
//! (DNS rebinding).

use crate::config::InspectorConfig;
use actix_web::http::header::HeaderMap;
use hooks_net::remote::is_localhost;
use hooks_net::untrusted_url;
use std::net::IpAddr;
use url::Url;

/// The host name in a `Host` header, without the port. None if the header is invalid.
fn host_name(host: &str) -> Option<String> {
    let url = untrusted_url::parse(&format!("http://{host}/")).ok()?;
    let is_only_host = url.path() == "/"
        && url.query().is_none()
        && url.username().is_empty()
        && !host.contains(['/', '?', '#', '@', '\\']);
    if !is_only_host {
        return None;
    }

    url.host_str().map(str::to_ascii_lowercase)
}

fn public_url(config: &InspectorConfig) -> Option<Url> {
    Url::parse(config.public_url.as_deref()?).ok()
}

/// Whether a `Host` header has a loopback name, one of `inspector.hosts`, or the host of
/// `public_url`.
pub fn is_allowed_host(host: &str, config: &InspectorConfig) -> bool {
    let Some(name) = host_name(host) else {
        return false;
    };
    let is_same = |allowed_name: &str| allowed_name.eq_ignore_ascii_case(&name);

    let allowed_names = &config.inspector.hosts;
    if is_loopback(&name) || allowed_names.iter().map(String::as_str).any(is_same) {
        return true;
    }
    public_url(config).is_some_and(|url| url.host_str().is_some_and(is_same))
}

fn is_loopback(name: &str) -> bool {
    let without_brackets = name.trim_start_matches('[').trim_end_matches(']');
    let address = without_brackets.parse::<IpAddr>();
    is_localhost(name) || address.is_ok_and(|address| address.is_loopback())
}

/// Whether a client on this machine sent the request itself. A tunnel also connects from loopback,
/// but its requests name another host or say that they were forwarded.
pub fn is_direct(peer: Option<IpAddr>, host: &str, headers: &HeaderMap) -> bool {
    let is_forwarded = headers.keys().any(|name| {
        let name = name.as_str();
        matches!(name, "forwarded" | "via") || name.starts_with("x-forwarded-")
    });
    let is_local_peer = peer.is_some_and(|peer| peer.to_canonical().is_loopback());

    is_local_peer && host_name(host).is_some_and(|name| is_loopback(&name)) && !is_forwarded
}

/// The path of `public_url`, such as `/hooks`, if the request came through that address. Otherwise
/// empty. The proxy strips this path from requests, so it must be added back to links.
pub fn prefix(host: &str, direct: bool, config: &InspectorConfig) -> String {
    let Some(url) = public_url(config) else {
        return String::new();
    };
    if host_name(host).as_deref() != url.host_str() {
        return String::new();
    }

    // Proxies may leave the port out of `Host`, so ports are compared only for direct requests.
    if direct && !same_host(url.as_str(), host) {
        return String::new();
    }
    url.path().trim_end_matches('/').to_owned()
}

/// Whether the URL of an `Origin` or `Referer` header has this host. The default ports may be
/// omitted.
pub fn same_host(url: &str, host: &str) -> bool {
    let Ok(url) = untrusted_url::parse(url) else {
        return false;
    };
    if !matches!(url.scheme(), "http" | "https") || !same_host_name(&url, host) {
        return false;
    }

    let host_url = untrusted_url::parse(&format!("{}://{host}/", url.scheme())).ok();
    let host_port = host_url.as_ref().and_then(Url::port_or_known_default);
    host_port == url.port_or_known_default()
}

/// Whether a URL has the name in this `Host` header, with any port.
fn same_host_name(url: &Url, host: &str) -> bool {
    let Some(name) = url.host_str() else {
        return false;
    };
    host_name(host) == Some(name.to_ascii_lowercase())
}

/// Whether browsers send this host's cookies to the URL too. Cookies ignore ports.
pub fn shares_cookies(url: &str, host: &str) -> bool {
    untrusted_url::parse(url).is_ok_and(|url| url.host_str() == host_name(host).as_deref())
}

/// Whether the browser used TLS, according to the trusted proxy or else to `public_url`.
pub fn is_https(
    host: &str,
    forwarded_proto: Option<&str>,
    from_trusted_proxy: bool,
    config: &InspectorConfig,
) -> bool {
    if from_trusted_proxy && let Some(proto) = forwarded_proto {
        return proto
            .split(',')
            .next_back()
            .is_some_and(|last| last.trim().eq_ignore_ascii_case("https"));
    }

    public_url(config).is_some_and(|url| url.scheme() == "https" && same_host_name(&url, host))
}

#[cfg(test)]
mod tests {
    use super::*;
    use actix_web::http::header::{HeaderName, HeaderValue};

    #[test]
    fn host_name_is_parsed_from_the_host_header() {
        assert_eq!(host_name("LOCALHOST:8082").as_deref(), Some("localhost"));
        assert_eq!(host_name("[::1]:80").as_deref(), Some("[::1]"));
        for bad in ["", "a/b", "evil@localhost", "localhost#x", "localhost\\x"] {
            assert_eq!(host_name(bad), None, "{bad}");
        }

        assert!(is_loopback("127.3.4.5"));
        assert!(is_loopback("[::1]"));
        assert!(!is_loopback("localhost.evil.com"));
    }

    /// Whether a request with this one header counts as direct.
    fn direct(peer: &str, host: &str, header: &str) -> bool {
        let mut headers = HeaderMap::new();
        let name = HeaderName::try_from(header).expect(header);
        headers.insert(name, HeaderValue::from_static("x"));
        is_direct(peer.parse().ok(), host, &headers)
    }

    #[test]
    fn only_unforwarded_requests_from_this_machine_are_direct() {
        for peer in ["127.0.0.1", "::1", "::ffff:127.0.0.1"] {
            assert!(direct(peer, "localhost:8082", "accept"), "{peer}");
        }
        for peer in ["192.0.2.2", "::ffff:192.0.2.2", ""] {
            assert!(!direct(peer, "localhost:8082", "accept"), "{peer}");
        }

        assert!(direct("::1", "127.0.0.1:8082", "accept"));
        assert!(direct("::1", "[::1]:8082", "accept"));
        for host in [
            "hooks.example.com",
            "192.0.2.2:8082",
            "localhost.example.com",
            "",
        ] {
            assert!(!direct("127.0.0.1", host, "accept"), "{host}");
        }

        for header in [
            "forwarded",
            "via",
            "x-forwarded-for",
            "x-forwarded-proto",
            "x-forwarded-host",
        ] {
            assert!(!direct("127.0.0.1", "localhost:8082", header), "{header}");
        }
    }

    #[test]
    fn origin_must_match_host_and_port() {
        assert!(same_host("http://localhost:8082", "localhost:8082"));
        assert!(same_host(
            "https://hooks.example.com",
            "hooks.example.com:443"
        ));

        for (url, host) in [
            ("null", "localhost"),
            ("http://localhost:1", "localhost:2"),
            ("http://evil.com", "localhost"),
            ("http://localhost.evil.com", "localhost"),
        ] {
            assert!(!same_host(url, host), "{url} {host}");
        }
    }
}
