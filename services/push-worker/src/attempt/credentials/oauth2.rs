//! Requests tokens with the client credentials grant (RFC 6749, section 4.4).

use super::token::{MAX_RESPONSE_BYTES, Token, TokenError};
use crate::attempt::config::WorkerConfig;
use crate::attempt::network::Network;
use crate::attempt::sender::{OutgoingRequest, Response};
use hooks_http1::destination::ResolveError;
use hooks_http1::{Request, TlsClient, request_target};
use hooks_net::{redirect, retry_after};
use hooks_outgoing::USER_AGENT;
use hooks_push_api::encrypted::{ClientAuth, OAuth2};
use hooks_push_api::oauth2::{self, ClientCredentials};
use hooks_verify::mask::Secrets;
use serde_json::Value;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use time::OffsetDateTime;
use tokio::time::{Instant, timeout_at};
use url::form_urlencoded::Serializer;

/// The lifetime of a token without a usable `expires_in`.
const DEFAULT_LIFETIME: Duration = Duration::from_secs(300);
/// Keeps an absurd `expires_in` from overflowing the clock.
const MAX_LIFETIME: Duration = Duration::from_secs(365 * 86_400);

/// The setting `oauth2`, ready for use.
#[derive(Debug)]
pub struct Client {
    settings: OAuth2,
    tls: Option<TlsClient>,
    /// Whether to form-encode the id and the secret for Basic authentication. RFC 6749 requires
    /// that, but many servers don't decode them, so this remembers which encoding has worked.
    form_encodes: AtomicBool,
}

impl Client {
    pub fn new(settings: &OAuth2, tls: Option<TlsClient>) -> Self {
        Self {
            settings: settings.clone(),
            tls,
            form_encodes: AtomicBool::new(true),
        }
    }

    /// Requests a new token.
    ///
    /// If the server rejects Basic credentials, tries once more with the other encoding (see
    /// `form_encodes`), and keeps using that encoding if it works.
    pub async fn request_token(
        &self,
        network: &Network,
        config: &WorkerConfig,
        deadline: Instant,
    ) -> Result<Token, TokenError> {
        let form_encodes = self.form_encodes.load(Ordering::Relaxed);
        let has_other_form =
            self.settings.client_auth == ClientAuth::Basic && self.credentials().has_two_forms();

        let first = match self.exchange(form_encodes, network, config, deadline).await {
            Err(error) if has_other_form && error.may_be_about_credentials() => error,
            result => return result,
        };

        let second = self
            .exchange(!form_encodes, network, config, deadline)
            .await;
        if second.is_ok() {
            self.form_encodes.store(!form_encodes, Ordering::Relaxed);
        }
        second.map_err(|second| combine(first, second))
    }

    /// Sends one token request, with the same destination policy, proxy and deadline as the
    /// delivery.
    async fn exchange(
        &self,
        form_encodes: bool,
        network: &Network,
        config: &WorkerConfig,
        deadline: Instant,
    ) -> Result<Token, TokenError> {
        let policy = &config.push.policy;
        let url = policy
            .check_url(&self.settings.token_url)
            .map_err(ResolveError::Blocked)?;
        let resolving = policy.resolve(&url, &network.resolver);
        let addresses = timeout_at(deadline, resolving)
            .await
            .map_err(|_| TokenError::Timeout)??;

        let outgoing = OutgoingRequest {
            request: self.request(request_target(&url), form_encodes),
            url,
            tls: self.tls.clone(),
            erasure_check: None,
            // One more byte shows whether the response is too long.
            needed_body: Some(MAX_RESPONSE_BYTES + 1),
            error_recording: None,
        };
        let response = config
            .sender
            .send(outgoing, addresses, deadline, &network.cut_off)
            .await?;

        match self.read(&response, network.clock.now()) {
            // The deadline has cut the body off.
            Err(TokenError::NoToken { .. }) if Instant::now() >= deadline => {
                Err(TokenError::Timeout)
            }
            result => result,
        }
    }

    fn request(&self, target: String, form_encodes: bool) -> Request {
        let OAuth2 {
            client_id,
            client_secret,
            scopes,
            params,
            client_auth,
            ..
        } = &self.settings;

        let mut form = Serializer::new(String::new());
        form.append_pair("grant_type", "client_credentials");
        if !scopes.is_empty() {
            form.append_pair("scope", &scopes.join(" "));
        }
        form.extend_pairs(params.iter().map(|(name, value)| (name, value.expose())));
        if *client_auth == ClientAuth::Body {
            form.append_pair("client_id", client_id)
                .append_pair("client_secret", client_secret.expose());
        }

        let mut request = Request {
            method: "POST".to_owned(),
            target,
            headers: Vec::new(),
            body: form.finish().into(),
        };
        request.add("Content-Type", "application/x-www-form-urlencoded");
        request.add("Accept", "application/json");
        request.add("User-Agent", USER_AGENT);
        if *client_auth == ClientAuth::Basic {
            request.add("Authorization", &self.credentials().basic(form_encodes));
        }
        request
    }

    fn credentials(&self) -> ClientCredentials<'_> {
        ClientCredentials {
            id: &self.settings.client_id,
            secret: self.settings.client_secret.expose(),
        }
    }

    /// Reads the token from a response, or returns an error that says why there is no token.
    fn read(&self, response: &Response, now: OffsetDateTime) -> Result<Token, TokenError> {
        let status = response.status;
        let secrets = self.secrets();

        if let Some(location) = &response.location {
            let location = secrets.mask(location);
            return Err(TokenError::Redirected {
                status,
                origin: redirect::origin(&location),
                target: redirect::target(&location).into(),
            });
        }

        let json = serde_json::from_slice::<Value>(&response.body).unwrap_or_default();
        if (200..300).contains(&status) {
            if let Some(token) = json["access_token"].as_str()
                && is_header_value(token)
            {
                return Ok(Token::new(token, lifetime(&json["expires_in"])));
            }
            if response.body.len() > MAX_RESPONSE_BYTES {
                return Err(TokenError::TooLong);
            }
            // Some servers report an error with status 200.
            if json["error"].is_null() {
                return Err(TokenError::NoToken { status });
            }
        }

        let retry_after = response.retry_after.as_deref();
        Err(TokenError::Rejected {
            status,
            code: oauth2::error_code(&json, &secrets),
            description: oauth2::error_description(&json, &secrets).map(Into::into),
            retry_after: retry_after.and_then(|value| retry_after::parse(value, now)),
        })
    }

    /// Returns the secrets to mask in a response that quotes the request.
    fn secrets(&self) -> Secrets {
        let mut secrets = self.credentials().secrets();
        for value in self.settings.params.values() {
            secrets.add(value.expose());
        }
        secrets.add_query(&self.settings.token_url);
        secrets
    }
}

fn is_header_value(token: &str) -> bool {
    !token.is_empty() && token.bytes().all(|byte| byte.is_ascii_graphic())
}

/// Merges the errors from both encodings of the credentials, because either response may name the
/// real cause.
fn combine(mut first: TokenError, second: TokenError) -> TokenError {
    if !second.may_be_about_credentials() {
        return second;
    }

    let joined = oauth2::join_descriptions(first.detail(), second.detail());
    if let TokenError::Rejected { description, .. } = &mut first {
        *description = joined.map(Into::into);
    }
    first
}

/// Reads `expires_in`, which is in seconds. Some servers send it as a string.
fn lifetime(expires_in: &Value) -> Duration {
    let seconds = expires_in
        .as_f64()
        .or_else(|| expires_in.as_str()?.trim().parse().ok());

    match seconds {
        Some(seconds) if seconds > 0.0 => {
            Duration::from_secs_f64(seconds.min(MAX_LIFETIME.as_secs_f64()))
        }
        _ => DEFAULT_LIFETIME,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn lifetime_is_a_number_a_string_or_the_default() {
        for (value, seconds) in [
            (json!(60), 60),
            (json!("3599"), 3599),
            (json!(1e300), MAX_LIFETIME.as_secs()),
        ] {
            assert_eq!(lifetime(&value).as_secs(), seconds);
        }

        for value in [
            Value::Null,
            json!(0),
            json!(-1),
            json!("soon"),
            json!("NaN"),
        ] {
            assert_eq!(lifetime(&value), DEFAULT_LIFETIME);
        }
    }

    #[test]
    fn error_has_only_the_status_and_the_code() {
        let settings = json!({"token_url": "", "client_id": "id", "client_secret": "hunter2"});
        let client = Client::new(&serde_json::from_value(settings).expect("settings"), None);
        let no_token = "200, but without a valid access_token";

        for (status, body, expected) in [
            (
                401,
                r#"{"error":"invalid_client","error_description":"hunter2"}"#,
                "401 (invalid_client)",
            ),
            (400, r#"{"error":"the secret is wrong"}"#, "400"),
            (400, r#"{"error":"bad_hunter2"}"#, "400 (bad_***)"),
            (302, r#"{"access_token":"abc"}"#, "302"),
            (200, r#"{"error":"invalid_scope"}"#, "200 (invalid_scope)"),
            (200, r#"{"access_token":"a\r\nX-Forged: 1"}"#, no_token),
            (200, "[]", no_token),
            (200, "<html>", no_token),
        ] {
            let response = Response {
                status,
                body: body.into(),
                ..Response::default()
            };

            let error = client
                .read(&response, OffsetDateTime::UNIX_EPOCH)
                .expect_err(body);

            assert_eq!(
                error.to_string(),
                format!("the server responded with status {expected}")
            );
        }
    }
}
