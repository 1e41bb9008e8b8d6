//! Sends requests to providers, to fetch their public keys and to confirm handshakes. The host is
//! not checked here, because the verifier has either checked it or taken it from `hooks.yaml`.

use hooks_core::service::StartError;
use hooks_net::https;
use hooks_verify::{Fetch, FetchError, FetchFuture, FetchRequest};
use std::time::Duration;

/// The maximum size of a response. It is larger than any certificate, key or key set.
const MAX_RESPONSE_BYTES: usize = 64 * 1024;
/// The time limit for a whole request.
const TIMEOUT: Duration = Duration::from_secs(5);

/// Sends requests over HTTPS only and follows no redirects.
#[derive(Debug, Clone)]
pub struct HttpFetch(reqwest::Client);

impl HttpFetch {
    /// Creates a client that uses the system's trust store.
    ///
    /// # Errors
    /// The client cannot be created.
    pub fn new() -> Result<Self, StartError> {
        Self::with_builder(https::client_builder, TIMEOUT)
    }

    /// Like `new`, but with a custom client and time limit. The limit covers the whole request.
    ///
    /// # Errors
    /// The client cannot be created.
    pub fn with_builder(
        builder: impl FnOnce() -> reqwest::ClientBuilder,
        timeout: Duration,
    ) -> Result<Self, StartError> {
        https::install_tls_provider();

        let client = builder()
            .https_only(true)
            .redirect(reqwest::redirect::Policy::none())
            .timeout(timeout)
            .build();
        client.map(Self).map_err(|error| {
            format!("cannot create the HTTP client for providers' keys: {error}").into()
        })
    }

    async fn get(&self, request: FetchRequest) -> Result<Vec<u8>, FetchError> {
        let outgoing = match request.json {
            None => self.0.get(&request.url),
            Some(body) => self
                .0
                .post(&request.url)
                .header("content-type", "application/json")
                .body(body),
        };

        let mut response = outgoing.send().await.map_err(describe)?;
        if !response.status().is_success() {
            let note = hooks_net::redirect::note(
                response.status().as_u16(),
                response.headers().get("location"),
            );
            return Err(format!("the provider responded with {}{note}", response.status()).into());
        }

        let mut body = Vec::new();
        while let Some(chunk) = response.chunk().await.map_err(describe)? {
            if body.len() + chunk.len() > MAX_RESPONSE_BYTES {
                return Err(
                    format!("the response is longer than {MAX_RESPONSE_BYTES} bytes").into(),
                );
            }
            body.extend_from_slice(&chunk);
        }
        Ok(body)
    }
}

/// Describes a failed request by its host and cause. The rest of the URL is left out, because it
/// can contain a token.
pub(crate) fn describe(error: reqwest::Error) -> String {
    let url = error.url().cloned();
    hooks_net::tls_error::failed_request(&error.without_url(), url.as_ref())
}

impl Fetch for HttpFetch {
    fn fetch(&self, request: FetchRequest) -> FetchFuture<'_> {
        Box::pin(self.get(request))
    }
}
