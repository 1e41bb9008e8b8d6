//! Parses the address given with `--to`.

use crate::error::CommandError;
use hooks_core::config::dev::{COMPOSE_HOST, in_compose};
use hooks_http1::{Route, request_target};
use hooks_inspector_api::push::complete_url;
use hooks_net::remote::is_loopback;
use url::Url;

const EXAMPLES: &str = "write a port such as 3000, or a URL such as http://localhost:3000/webhooks";

/// The http or https URL of the target, which is the receiver that `--to` names.
#[derive(Debug, Clone)]
pub struct TargetUrl {
    url: Url,
    /// The host and port to connect to. The host is not resolved yet.
    pub route: Route,
}

impl TargetUrl {
    /// Parses a URL, or an abbreviated local address: `3000`, `:3000/webhooks`,
    /// `localhost:3000/x`.
    pub fn parse(text: &str) -> Result<Self, CommandError> {
        let mut url = Url::parse(&complete_url(text))
            .map_err(|_| invalid_target(text, "which is not a URL"))?;
        url.set_fragment(None);
        let route = Route::to(&url, Vec::new())
            .map_err(|error| invalid_target(text, &format!("which {error}")))?;

        if !url.username().is_empty() || url.password().is_some() {
            return Err(CommandError::usage(
                "--to must not hold a user or password: use --header 'Authorization: VALUE'",
            ));
        }
        if in_compose() && is_loopback(&url) {
            let host = url.host_str().unwrap_or_default();
            let port = route.port;
            return Err(CommandError::usage(format!(
                "in a container, {host} is the container itself; to reach your machine, use \
                 {}://{COMPOSE_HOST}:{port}{}",
                url.scheme(),
                url.path()
            )));
        }

        Ok(Self { url, route })
    }

    /// The whole URL, for schemes that sign it.
    pub fn url(&self) -> &Url {
        &self.url
    }

    /// Path and query for the request line.
    pub fn path(&self) -> String {
        request_target(&self.url)
    }

    /// The URL without its query, which may contain a secret.
    pub fn display_url(&self) -> &str {
        without_query(self.url.as_str())
    }

    /// Where the target must listen: `port 3000`, or `example.com:443` for another machine.
    pub fn describe_address(&self) -> String {
        match self.route.host.as_str() {
            "localhost" | "127.0.0.1" | "::1" => format!("port {}", self.route.port),
            host => format!("{host}:{}", self.route.port),
        }
    }
}

fn invalid_target(text: &str, reason: &str) -> CommandError {
    let target = without_secrets(text);
    CommandError::usage(format!("--to is `{target}`, {reason}; {EXAMPLES}"))
}

/// The given text without parts that may be secret.
fn without_secrets(text: &str) -> String {
    match without_query(text).rsplit_once('@') {
        Some((_, rest)) => format!("…@{rest}"),
        None => without_query(text).to_owned(),
    }
}

fn without_query(text: &str) -> &str {
    text.split('?').next().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn url_is_split_into_parts() {
        let target = TargetUrl::parse("http://localhost:3000/a%2Fb?token=x#f").expect("a URL");
        assert_eq!(target.route.authority, "localhost:3000");
        assert_eq!(target.path(), "/a%2Fb?token=x");
        assert_eq!(target.display_url(), "http://localhost:3000/a%2Fb");
        assert_eq!(target.describe_address(), "port 3000");

        let target = TargetUrl::parse("https://[::1]").expect("a URL");
        assert_eq!(
            (
                target.route.host.as_str(),
                target.route.port,
                target.route.tls
            ),
            ("::1", 443, true)
        );
        assert_eq!(
            (target.route.authority.as_str(), target.path().as_str()),
            ("[::1]", "/")
        );

        assert_eq!(
            TargetUrl::parse("https://example.com")
                .expect("a URL")
                .describe_address(),
            "example.com:443"
        );
    }

    #[test]
    fn port_is_a_valid_target() {
        for (text, expected) in [
            ("3000", "http://localhost:3000/"),
            ("3000/webhooks?x=1", "http://localhost:3000/webhooks?x=1"),
            (":3000/webhooks", "http://localhost:3000/webhooks"),
            ("localhost:3000/x", "http://localhost:3000/x"),
            ("127.0.0.1:3000", "http://127.0.0.1:3000/"),
            ("[::1]:3000/x", "http://[::1]:3000/x"),
        ] {
            assert_eq!(TargetUrl::parse(text).expect(text).url().as_str(), expected);
        }
    }

    #[test]
    fn error_for_an_invalid_target_names_the_option_and_no_secret() {
        let invalid_targets = [
            "",
            "webhooks",
            "localhost",
            "99999",
            "ftp://x",
            "http://",
            "http://user:hunter2@x",
            "user:hunter2@x",
            "x?token=hunter2",
        ];

        for text in invalid_targets {
            let error = TargetUrl::parse(text).expect_err(text).to_string();
            assert!(
                error.contains("--to") && !error.contains("hunter2"),
                "{error}"
            );
        }
    }
}
