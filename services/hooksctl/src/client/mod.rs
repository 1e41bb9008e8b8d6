//! Clients for the services.

pub mod definition;
pub mod export;
mod failure;
mod ingest;
mod inspector;
mod once;
mod pages;
pub mod profiles;
pub mod receiver;
mod request;
pub mod signing;
mod stored_events;
pub mod stream;
mod subscribe;

pub use failure::{
    Rejection, asks_for_password, cause, create_token, no_response, not_running, unreachable,
};
pub use inspector::{EventsWouldExpire, Inspector, SecretsWouldBeErased};
pub use pages::Pages;
pub use stored_events::StoredEvents;
pub use subscribe::{number_queries, range_query};

use crate::error::CommandError;
use crate::output::{Hint, with_commands};
use crate::platform::HAS_DEV;
use anyhow::{Context, Result};
use hooks_core::{ExposeSecret as _, Secret};
use hooks_http1::destination::LOOPBACK;
use hooks_net::https;
use hooks_net::remote::{is_localhost, is_loopback};
use hyper_util::client::proxy::matcher::Matcher;
use std::time::Duration;
use url::Url;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// The service behind an endpoint.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ServiceKind {
    Subscribe,
    Inspector,
    Ingest,
}

impl ServiceKind {
    pub const ALL: [Self; 3] = [Self::Inspector, Self::Subscribe, Self::Ingest];

    pub fn name(self) -> &'static str {
        match self {
            ServiceKind::Subscribe => "subscribe",
            ServiceKind::Inspector => "inspector",
            ServiceKind::Ingest => "ingest",
        }
    }

    /// The option that sets the service's address.
    pub fn flag(self) -> &'static str {
        match self {
            ServiceKind::Subscribe => "--server",
            ServiceKind::Inspector => "--inspector",
            ServiceKind::Ingest => "--ingest",
        }
    }

    /// The environment variable that sets the service's address.
    pub fn variable(self) -> &'static str {
        match self {
            ServiceKind::Subscribe => "HOOKS_SERVER",
            ServiceKind::Inspector => "HOOKS_INSPECTOR",
            ServiceKind::Ingest => "HOOKS_INGEST",
        }
    }

    pub fn default_url(self) -> &'static str {
        match self {
            ServiceKind::Subscribe => "http://localhost:8081",
            ServiceKind::Inspector => "http://localhost:8082",
            ServiceKind::Ingest => "http://localhost:8080",
        }
    }

    /// The name of the token in `.hooks/tokens` to use for this service. Subscribe gets the
    /// administrator's token, because it can read every source, even a source created a moment ago.
    pub fn token_name(self) -> &'static str {
        match self {
            ServiceKind::Ingest => "publish",
            ServiceKind::Subscribe | ServiceKind::Inspector => "admin",
        }
    }
}

/// A service's base URL, the token for it, and an HTTP client. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Endpoint {
    pub service: ServiceKind,
    pub base: Url,
    /// Whether the address comes from `.hooks/urls` rather than from the user.
    pub is_from_folder: bool,
    /// The other service for which the user has given an address, if they gave none for this
    /// service. `base` is then only the default, which would lead to a different relay, so requests
    /// fail.
    pub named_instead: Option<ServiceKind>,
    token: Option<Secret>,
    http: reqwest::Client,
}

impl Endpoint {
    /// Whether both send the same token, and so may see the same events.
    pub fn has_token_of(&self, other: &Self) -> bool {
        let [own, other] = [self, other].map(|one| one.token.as_ref().map(Secret::expose_secret));
        own == other
    }

    pub fn new(service: ServiceKind, base: Url, token: Option<Secret>) -> Result<Self> {
        let http = http_client(service, &base)?;
        Ok(Self {
            service,
            base,
            is_from_folder: false,
            named_instead: None,
            token,
            http,
        })
    }

    /// Creates an endpoint that can only call public routes.
    pub fn without_token(service: ServiceKind, base: Url) -> Result<Self> {
        Self::new(service, base, None)
    }

    /// The base URL for errors, with the proxy that requests go through. The proxy's password is
    /// left out.
    pub fn location(&self) -> String {
        let proxy = self
            .base
            .as_str()
            .parse()
            .ok()
            .and_then(|uri| Matcher::from_env().intercept(&uri));
        match proxy {
            Some(proxy) if !is_loopback(&self.base) => format!(
                "{} (through the proxy {}; NO_PROXY bypasses it)",
                self.base,
                proxy.uri()
            ),
            _ => self.base.to_string(),
        }
    }

    /// Appends `segments`, each escaped, to the path of the base URL.
    pub fn url(&self, segments: &[&str]) -> Url {
        let mut url = self.base.clone();
        url.set_query(None);
        url.set_fragment(None);
        if let Ok(mut path) = url.path_segments_mut() {
            path.pop_if_empty().extend(segments);
        }
        url
    }

    /// Returns this service at the address that a browser can open.
    pub fn for_browser(&self) -> Self {
        let base = crate::compose::published_url(self.service.name(), &self.base)
            .unwrap_or_else(|| self.base.clone());
        Self {
            base,
            ..self.clone()
        }
    }

    /// Returns a client of this service that uses another token.
    pub fn with_token(&self, token: Secret) -> Self {
        Self {
            token: Some(token),
            ..self.clone()
        }
    }

    pub fn token(&self) -> Option<&Secret> {
        self.token.as_ref()
    }

    pub fn has_token(&self) -> bool {
        self.token.is_some()
    }

    /// The environment variables that the user must set so that requests have a token.
    pub fn token_variables(&self) -> String {
        if self.is_from_folder || self.named_instead.is_some() {
            format!("HOOKS_TOKEN and {}", self.service.variable())
        } else {
            "HOOKS_TOKEN".to_owned()
        }
    }

    /// Fails if the address comes from `.hooks/urls`. Commands that send or obtain the user's own
    /// token call this, because that file is not trusted with such a token.
    pub fn expect_explicit_address(&self) -> Result<(), CommandError> {
        if self.is_from_folder {
            Err(CommandError::usage(folder_address_message(self)))
        } else {
            Ok(())
        }
    }

    /// Fails if the user has given another service's address at a different relay, but no address
    /// for this service.
    pub fn expect_same_relay(&self) -> Result<(), CommandError> {
        let Some(named) = self.named_instead else {
            return Ok(());
        };

        Err(CommandError::usage(format!(
            "{} ({}) names a relay, but this command needs its {} service: add {} or set {}",
            named.flag(),
            named.variable(),
            self.service.name(),
            self.service.flag(),
            self.service.variable()
        )))
    }

    /// Starts a request with the token. If there is no token, the error says how to get one.
    pub fn request(&self, method: reqwest::Method, url: Url) -> Result<reqwest::RequestBuilder> {
        self.expect_same_relay()?;
        let Some(token) = &self.token else {
            return Err(CommandError::usage(missing_token_message(self)).into());
        };

        if !method.is_safe() {
            crate::output::profile::announce();
        }

        let request = self.http.request(method, url);
        Ok(request.bearer_auth(token.expose_secret()))
    }

    /// Starts a request without the token, for public routes.
    pub fn request_without_token(
        &self,
        method: reqwest::Method,
        url: Url,
    ) -> reqwest::RequestBuilder {
        self.http.request(method, url)
    }
}

fn http_client(service: ServiceKind, base: &Url) -> Result<reqwest::Client> {
    let mut builder = https::client_builder();
    if let Some(name) = base.domain()
        && is_localhost(name)
    {
        builder = builder.resolve_to_addrs(name, &LOOPBACK.map(|address| (address, 0).into()));
    }

    // Under Compose, send the host name that a browser uses, because the inspector accepts only
    // known host names, and puts the name into its links.
    let published_url = crate::compose::published_url(service.name(), base);
    if let Some(url) = &published_url
        && let Ok(host) = url.authority().parse()
    {
        builder = builder.default_headers([(reqwest::header::HOST, host)].into_iter().collect());
    }

    if is_loopback(base) || published_url.is_some() {
        builder = builder.no_proxy();
    }

    builder
        .user_agent(concat!("hooksctl/", env!("CARGO_PKG_VERSION")))
        .connect_timeout(CONNECT_TIMEOUT)
        // Following a redirect could send the token to another server.
        .redirect(reqwest::redirect::Policy::none())
        .build()
        .context("the HTTP client cannot be set up")
}

/// Explains why an address from `.hooks/urls` does not get the user's own token.
fn folder_address_message(endpoint: &Endpoint) -> String {
    let service = endpoint.service;
    let text = format!(
        "the address of the {} service is from .hooks/urls, so it gets only a token from \
         .hooks/tokens, and only without HOOKS_TOKEN and --token. To use another token, name the \
         address with {} or {}",
        service.name(),
        service.flag(),
        service.variable()
    );

    let origin = endpoint.base.origin().ascii_serialization();
    let export = Hint::set_variable(service.variable(), &origin);
    with_commands(&text, &[("if it is your relay", &export)])
}

/// Explains that there is no token, and how to get one.
fn missing_token_message(endpoint: &Endpoint) -> String {
    if endpoint.is_from_folder {
        return folder_address_message(endpoint);
    }

    let service = endpoint.service;
    let login = match service {
        ServiceKind::Inspector => Hint::login(endpoint.base.as_str()),
        ServiceKind::Ingest | ServiceKind::Subscribe => Hint::login("https://…"),
    };
    let create = create_token(service);
    let export = Hint::set_variable("HOOKS_TOKEN", "…");

    let (alternative, commands) = match service {
        ServiceKind::Inspector | ServiceKind::Subscribe => {
            ("sign in, or set HOOKS_TOKEN", vec![("sign in", &login)])
        }
        ServiceKind::Ingest => (
            "use a publish token",
            vec![("create a token", &create), ("and use it", &export)],
        ),
    };
    let name = service.name();
    let text = if HAS_DEV {
        format!(
            "no token for the {name} service: run this in the folder of `hooksctl dev`, or \
             {alternative}"
        )
    } else {
        format!("no token for the {name} service: {alternative}")
    };
    with_commands(&text, &commands)
}
