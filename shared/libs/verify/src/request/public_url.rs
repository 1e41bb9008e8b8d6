//! The URL that a provider signed. It is the one entered at the provider, never the one in the
//! `Host` header.

use crate::SettingsError;

/// A source's public URL, or the base from which it is built.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum PublicUrl {
    /// The full URL that is configured for the source.
    Source(String),
    /// The relay's URL. The request's path and query are appended.
    Base(String),
    /// No URL is configured.
    Unset,
}

impl PublicUrl {
    /// Takes the source's URL if it has one, and otherwise the relay's.
    pub(crate) fn new(
        source_url: Option<&str>,
        base_url: Option<&str>,
    ) -> Result<Self, SettingsError> {
        if let Some(url) = source_url {
            check_absolute(url)?;
            let without_fragment = url.split('#').next().unwrap_or_default();
            return Ok(Self::Source(without_fragment.to_owned()));
        }

        if let Some(url) = base_url {
            check_absolute(url)?;
            return Ok(Self::Base(url.trim_end_matches('/').to_owned()));
        }

        Ok(Self::Unset)
    }

    pub(crate) fn is_known(&self) -> bool {
        *self != Self::Unset
    }

    /// The full URL of a request. Takes the query from the request, because providers add
    /// parameters to it.
    pub(crate) fn url(&self, target: &str) -> String {
        match self {
            Self::Source(url) => {
                let Some((_, query)) = target.split_once('?') else {
                    return url.clone();
                };
                let before_query = url.split('?').next().unwrap_or_default();
                format!("{before_query}?{query}")
            }
            Self::Base(base) => format!("{base}{target}"),
            Self::Unset => target.to_owned(),
        }
    }
}

fn check_absolute(text: &str) -> Result<(), SettingsError> {
    let url = url::Url::parse(text).map_err(|error| format!("is not an absolute URL: {error}"))?;
    if matches!(url.scheme(), "http" | "https") && url.has_host() {
        Ok(())
    } else {
        Err("must begin with http:// or https:// and a host".into())
    }
}

/// Path and query of a URL, exactly as written.
pub(crate) fn path_and_query(address: &str) -> &str {
    if address.starts_with('/') {
        return address;
    }

    let after_scheme = address.find("://").map_or(0, |at| at + "://".len());
    match address[after_scheme..].find(['/', '?']) {
        Some(at) => &address[after_scheme + at..],
        None => "/",
    }
}

/// Scheme, host and port of a URL.
pub(crate) fn origin(address: &str) -> &str {
    // For a URL without a path, `path_and_query` returns `/`, which is not part of the URL.
    address
        .strip_suffix(path_and_query(address))
        .unwrap_or(address)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn configured_url_takes_the_query_of_the_request() {
        let address = PublicUrl::new(Some("https://r.example/in/a?x=1"), None).unwrap();

        assert_eq!(address.url("/ingest/a"), "https://r.example/in/a?x=1");
        assert_eq!(address.url("/ingest/a?y=2"), "https://r.example/in/a?y=2");
    }

    #[test]
    fn base_url_takes_path_and_query_of_the_request() {
        let base = PublicUrl::new(None, Some("https://r.example/")).unwrap();

        assert_eq!(base.url("/ingest/a?y=2"), "https://r.example/ingest/a?y=2");
        assert!(PublicUrl::new(None, Some("r.example")).is_err());
    }

    #[test]
    fn path_is_returned_as_written() {
        assert_eq!(path_and_query("https://r.example/in/a?b=c"), "/in/a?b=c");
        assert_eq!(path_and_query("https://r.example"), "/");
        assert_eq!(path_and_query("/in?x=https://e/"), "/in?x=https://e/");
    }
}
