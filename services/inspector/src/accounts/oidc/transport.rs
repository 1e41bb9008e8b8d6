//! The HTTP client for all requests to the OIDC provider.

use super::failure::{ProviderFailure, unusable};
use hooks_net::https;
use hooks_net::remote::is_loopback;
use openidconnect::HttpResponse;
use reqwest::RequestBuilder;
use std::time::Duration;
use url::Url;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
const MAX_RESPONSE_BYTES: usize = 1 << 20;

/// Sends requests over verified TLS, with limits on time and response size. Follows no redirects.
#[derive(Debug)]
pub struct ProviderClient {
    client: reqwest::Client,
    /// Whether the issuer itself uses plain HTTP, which the configuration allows only on loopback.
    is_plain: bool,
}

impl ProviderClient {
    pub fn new(issuer: &Url) -> Result<Self, ProviderFailure> {
        let mut builder = https::client_builder()
            .user_agent(concat!("hooks/", env!("CARGO_PKG_VERSION")))
            .redirect(reqwest::redirect::Policy::none())
            .timeout(REQUEST_TIMEOUT);
        if is_loopback(issuer) {
            builder = builder.no_proxy();
        }

        Ok(Self {
            client: builder.build().map_err(request_failed)?,
            is_plain: issuer.scheme() == "http",
        })
    }

    /// Fails unless the URL uses HTTPS. Plain HTTP is allowed only if both the URL and the issuer
    /// are on loopback.
    pub fn check(&self, url: &Url) -> Result<(), ProviderFailure> {
        match url.scheme() {
            "https" => Ok(()),
            "http" if self.is_plain && is_loopback(url) => Ok(()),
            _ => Err(unusable(format!("its endpoint {url} must use HTTPS"))),
        }
    }

    pub fn get(&self, url: &Url) -> RequestBuilder {
        self.client.get(url.clone())
    }

    pub fn post_form(&self, url: &Url, form: String) -> RequestBuilder {
        self.client
            .post(url.clone())
            .header("Content-Type", "application/x-www-form-urlencoded")
            .body(form)
    }

    /// Sends a request that asks for JSON.
    pub async fn fetch(&self, request: RequestBuilder) -> Result<HttpResponse, ProviderFailure> {
        let request = request.header("Accept", "application/json").build();
        let request = request.map_err(request_failed)?;
        self.check(request.url())?;

        let mut upstream = self.client.execute(request).await.map_err(request_failed)?;
        if upstream.status().is_redirection() {
            return Err(unusable(format!(
                "{} responds with a redirect",
                upstream.url()
            )));
        }

        let mut response = HttpResponse::new(Vec::new());
        *response.status_mut() = upstream.status();
        while let Some(chunk) = upstream.chunk().await.map_err(request_failed)? {
            if response.body().len() + chunk.len() > MAX_RESPONSE_BYTES {
                return Err(unusable(format!(
                    "its response is longer than {MAX_RESPONSE_BYTES} bytes"
                )));
            }
            response.body_mut().extend_from_slice(&chunk);
        }
        Ok(response)
    }
}

fn request_failed(error: reqwest::Error) -> ProviderFailure {
    unusable(hooks_net::tls_error::root_cause(&error, error.url()))
}
