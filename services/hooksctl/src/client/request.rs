//! Sends requests and parses their JSON responses. The typed clients build on this.

use super::failure::Rejection;
use super::{Endpoint, unreachable};
use crate::error::{CommandError, Exit, ExitExt as _};
use crate::output::printable;
use crate::output::role;
use anyhow::Result;
use bytes::Bytes;
use reqwest::{Method, RequestBuilder, Response};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::time::Duration;
use url::Url;

/// Time limit for a JSON response. It is longer than the inspector's own time limit.
pub(super) const JSON_TIMEOUT: Duration = Duration::from_secs(40);
/// Time limit for the body of an event, which can be as large as 32 MiB.
pub(super) const DOWNLOAD_TIMEOUT: Duration = Duration::from_secs(300);
/// The pauses before the repetitions of a request. They bridge a lost response or a restart, but a
/// user who waits at the terminal learns of an outage within seconds.
const PAUSES: [Duration; 4] = [
    Duration::from_millis(250),
    Duration::from_millis(500),
    Duration::from_secs(1),
    Duration::from_secs(2),
];

/// In all methods, `about` names the requested object for error messages, such as "source `demo`".
impl Endpoint {
    /// The URL of a path with a query.
    pub(super) fn query_url(&self, segments: &[&str], query: &impl Serialize) -> Result<Url> {
        let mut url = self.url(segments);
        let query = serde_html_form::to_string(query)?;
        if !query.is_empty() {
            url.set_query(Some(&query));
        }
        Ok(url)
    }

    /// Starts a request with the token and the time limit for a JSON response.
    pub(super) fn api_request(&self, method: Method, url: Url) -> Result<RequestBuilder> {
        Ok(self.request(method, url)?.timeout(JSON_TIMEOUT))
    }

    pub(super) async fn get<T: DeserializeOwned>(&self, url: Url, about: &str) -> Result<T> {
        let request = self.api_request(Method::GET, url)?;
        let response = self.send(request, about).await?;
        self.parse(response).await
    }

    pub(super) async fn post<T: DeserializeOwned>(
        &self,
        url: Url,
        body: &impl Serialize,
        about: &str,
    ) -> Result<T> {
        let request = self.api_request(Method::POST, url)?.json(body);
        let response = self.send(request, about).await?;
        self.parse(response).await
    }

    /// As [`Self::post`], for a request that is safe to repeat.
    pub(super) async fn post_repeatedly<T: DeserializeOwned>(
        &self,
        url: Url,
        body: &impl Serialize,
        about: &str,
    ) -> Result<T> {
        let request = || Ok(self.api_request(Method::POST, url.clone())?.json(body));
        self.try_repeatedly(request)
            .await?
            .map_err(|rejection| rejection.explain(self, about))
    }

    /// Sends a request that is safe to repeat, until its response arrives and is final, or the
    /// [`PAUSES`] are used up.
    pub(super) async fn try_repeatedly<T: DeserializeOwned>(
        &self,
        request: impl Fn() -> Result<RequestBuilder>,
    ) -> Result<Result<T, Rejection>> {
        let mut pauses = PAUSES.into_iter();
        loop {
            let result = match self.try_send(request()?).await {
                Ok(Ok(response)) => self.parse(response).await.map(Ok),
                Ok(Err(rejection)) => Ok(Err(rejection)),
                Err(error) => Err(error),
            };

            let may_pass = match &result {
                Ok(Ok(_)) => false,
                Ok(Err(rejection)) => rejection.may_pass(),
                Err(error) => error.is_exit(Exit::Unreachable),
            };
            let Some(pause) = pauses.next().filter(|_| may_pass) else {
                return result;
            };
            drop(result);
            tokio::time::sleep(pause).await;
        }
    }

    pub(super) async fn patch<T: DeserializeOwned>(
        &self,
        url: Url,
        body: &impl Serialize,
        about: &str,
    ) -> Result<T> {
        let request = self.api_request(Method::PATCH, url)?.json(body);
        let response = self.send(request, about).await?;
        self.parse(response).await
    }

    /// Posts to a route whose response has no content.
    pub(super) async fn post_expecting_no_content(
        &self,
        url: Url,
        body: &impl Serialize,
        about: &str,
    ) -> Result<()> {
        let request = self.api_request(Method::POST, url)?.json(body);
        self.send(request, about).await?;
        Ok(())
    }

    pub(super) async fn delete(&self, url: Url, about: &str) -> Result<()> {
        let request = self.api_request(Method::DELETE, url)?;
        self.send(request, about).await?;
        Ok(())
    }

    pub(super) async fn download(&self, url: Url, about: &str) -> Result<Bytes> {
        let request = self.request(Method::GET, url)?.timeout(DOWNLOAD_TIMEOUT);
        let response = self.send(request, about).await?;
        self.bytes(response).await
    }

    /// Sends a request. Fails unless the response has a 2xx status.
    pub(super) async fn send(&self, request: RequestBuilder, about: &str) -> Result<Response> {
        self.try_send(request)
            .await?
            .map_err(|rejection| rejection.explain(self, about))
    }

    /// Sends a request, and returns a response without a 2xx status as a [`Rejection`] for the
    /// caller to handle.
    ///
    /// The outer error means that there was no response.
    pub(super) async fn try_send(
        &self,
        request: RequestBuilder,
    ) -> Result<Result<Response, Rejection>> {
        let response = request
            .send()
            .await
            .map_err(|error| unreachable(self, &error))?;

        let role_header = response.headers().get(hooks_inspector_api::ROLE_HEADER);
        if let Some(user_role) = role_header.and_then(|value| value.to_str().ok()?.parse().ok()) {
            role::remember(user_role);
        }

        if !response.status().is_success() {
            return Ok(Err(Rejection::read(response).await));
        }
        Ok(Ok(response))
    }

    pub(super) async fn bytes(&self, response: Response) -> Result<Bytes> {
        Ok(response
            .bytes()
            .await
            .map_err(|error| unreachable(self, &error))?)
    }

    pub(super) async fn parse<T: DeserializeOwned>(&self, response: Response) -> Result<T> {
        self.parse_body(&self.bytes(response).await?)
    }

    pub(super) fn parse_body<T: DeserializeOwned>(&self, body: &[u8]) -> Result<T> {
        serde_json::from_slice(body).map_err(|error| {
            if error.is_data() {
                self.unexpected_response(&printable(&error.to_string()))
            } else {
                self.unexpected_response("it is not JSON")
            }
        })
    }

    /// The error for a response that hooksctl doesn't understand, probably because it comes from
    /// another service or another version.
    pub(super) fn unexpected_response(&self, problem: &str) -> anyhow::Error {
        let location = self.location();
        let service = self.service.name();
        CommandError::failed(format!(
            "unexpected response from {location}: {problem}. Is it the {service} service, in the \
             version of hooksctl?"
        ))
        .into()
    }
}

/// The body of a request that has no parameters: `{}`.
#[derive(Serialize)]
pub(super) struct NoParameters {}
