//! Authenticates the relay to a receiver: with headers, a password, an OAuth2 token or a client
//! certificate.

mod oauth2;
mod token;
mod token_cache;

pub use token::{Token, TokenError};

use crate::attempt::config::WorkerConfig;
use crate::attempt::network::Network;
use hooks_core::{FieldError, Secret};
use hooks_http1::{PemError, PemSettings, TlsClient};
use hooks_push_api::encrypted::{BasicAuth, Headers, SecretText, Tls};
use hooks_push_api::oauth2::ClientCredentials;
use hooks_push_api::settings::SubscriptionSettings;
use hooks_verify::mask::Secrets;
use std::sync::Arc;
use token_cache::TokenCache;
use tokio::time::Instant;

/// The settings `headers`, `basic_auth`, `oauth2` and `tls`, ready for use. Editing a subscription
/// creates new `Credentials`, which discards its OAuth2 token, TLS sessions and connections.
#[derive(Debug, Default)]
pub struct Credentials {
    /// The headers to add, including the `Authorization` of `basic_auth`.
    headers: Headers,
    oauth2: Option<(oauth2::Client, TokenCache)>,
    /// The subscription's own TLS settings. If None, requests use the system trust store and no
    /// client certificate.
    pub tls: Option<TlsClient>,
    /// The secrets to mask if a response repeats them.
    secrets: Secrets,
}

impl Credentials {
    /// Prepares the credentials in decrypted settings.
    ///
    /// # Errors
    /// If `tls` has an invalid certificate or key. The message contains no secret.
    pub fn new(settings: &SubscriptionSettings) -> Result<Self, FieldError> {
        let mut headers = settings.headers.clone().unwrap_or_default();
        let mut secrets = Secrets::default();
        if let Some(BasicAuth { username, password }) = &settings.basic_auth {
            let credentials = ClientCredentials {
                id: username,
                secret: password.expose(),
            };
            headers.insert("Authorization".to_owned(), credentials.basic(false).into());
            secrets.add(password.expose());
            secrets.add(&format!("{username}:{}", password.expose()));
        }

        for value in headers.values() {
            secrets.add_header(value.expose());
        }
        // The URL's query can contain a secret, and must be masked now: attempts don't store it, so
        // the inspector couldn't mask it later. The inspector does mask the path for
        // non-administrators.
        secrets.add_query(&settings.url);

        let pem = settings.tls.as_ref().map(pem);
        let tls = pem.map(|pem| tls_client(pem.connector())).transpose()?;
        let oauth2 = match &settings.oauth2 {
            Some(oauth2) => {
                let token_tls = pem
                    .map(|pem| tls_client(pem.connector_with_machine_roots()))
                    .transpose()?;
                Some((
                    oauth2::Client::new(oauth2, token_tls),
                    TokenCache::default(),
                ))
            }
            None => None,
        };

        Ok(Self {
            headers,
            oauth2,
            tls,
            secrets,
        })
    }

    /// Returns the token for the next request, or None without `oauth2`.
    pub async fn token(
        &self,
        network: &Network,
        config: &WorkerConfig,
        deadline: Instant,
    ) -> Result<Option<Arc<Token>>, TokenError> {
        let Some((client, cache)) = &self.oauth2 else {
            return Ok(None);
        };

        // Boxed, so that this large future doesn't enlarge the futures of attempts without OAuth2.
        let token = Box::pin(cache.get(client.request_token(network, config, deadline), deadline));
        Ok(Some(token.await?))
    }

    /// Returns the headers that every request gets.
    pub fn headers(&self) -> Vec<(String, Secret)> {
        self.headers
            .iter()
            .map(|(name, value)| (name.clone(), value.expose().into()))
            .collect()
    }

    /// Reports that the receiver has responded to this token with status 401.
    pub fn token_was_rejected(&self, token: &Arc<Token>) {
        if let Some((_, cache)) = &self.oauth2 {
            cache.discard(token, Instant::now());
        }
    }

    /// Reports that a request with a token has succeeded.
    pub fn token_was_accepted(&self) {
        if let Some((_, cache)) = &self.oauth2 {
            cache.reset_pause();
        }
    }

    /// Adds the credentials of a request to the secrets that are masked in its response.
    pub fn add_secrets_to(&self, secrets: &mut Secrets, token: Option<&Token>) {
        secrets.add_all(&self.secrets);
        if let Some(token) = token {
            secrets.add_all(&token.secrets);
        }
    }
}

fn pem(tls: &Tls) -> PemSettings<'_> {
    PemSettings {
        ca: tls.ca.as_deref(),
        cert: tls.cert.as_deref(),
        key: tls.key.as_ref().map(SecretText::expose),
    }
}

fn tls_client(
    connector: Result<tokio_rustls::TlsConnector, PemError>,
) -> Result<TlsClient, FieldError> {
    connector
        .map(TlsClient::new)
        .map_err(|error| format!("tls.{} {error}", error.field()).into())
}
