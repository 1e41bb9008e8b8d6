//! Exchanges an authorisation code for tokens. Only the members of the response that are needed are
//! read, so the others may have any type.

use super::failure::{ProviderFailure, TokenEndpointRejection, unusable};
use super::transport::ProviderClient;
use hooks_core::ExposeSecret as _;
use hooks_inspector_api::config::OidcSettings;
use hooks_push_api::oauth2::{self, ClientCredentials};
use serde_json::Value;
use std::sync::atomic::{AtomicBool, Ordering};
use url::Url;
use url::form_urlencoded::Serializer;

/// The tokens for which a code was exchanged.
#[derive(derive_more::Debug)]
#[debug("Tokens")]
pub struct Tokens {
    pub id_token: String,
    pub access_token: Option<String>,
}

/// The exchange of one code.
#[derive(derive_more::Debug)]
#[debug("Exchange")]
pub struct CodeExchange<'a> {
    pub http: &'a ProviderClient,
    pub url: &'a Url,
    pub settings: &'a OidcSettings,
    /// Whether the provider accepts the client's credentials only in the body.
    pub credentials_in_body: bool,
    pub code: &'a str,
    pub code_verifier: &'a str,
}

impl CodeExchange<'_> {
    /// Requests the tokens. Providers disagree on whether Basic credentials are form-encoded, so if
    /// the provider rejects the credentials, this tries once more in the other form.
    ///
    /// `skips_encoding` remembers the form that the provider accepts.
    pub async fn run(&self, skips_encoding: &AtomicBool) -> Result<Tokens, ProviderFailure> {
        let encodes = !skips_encoding.load(Ordering::Relaxed);
        let first = match self.request(encodes).await? {
            Ok(tokens) => return Ok(tokens),
            Err(rejection) => rejection,
        };
        if !self.other_form_may_help(&first) {
            return Err(classify(first));
        }

        let second = self.request(!encodes).await?;
        match second {
            Err(second) if !second.is_about_code() => Err(classify(combine(first, second))),
            // The provider accepts the second form, so remember it. This sign-in can still fail if
            // the first request has used up the code, but the next sign-in will work.
            result => {
                skips_encoding.store(encodes, Ordering::Relaxed);
                result.map_err(ProviderFailure::CodeRejected)
            }
        }
    }

    /// Whether to retry with the other form of Basic credentials: with or without form-encoding.
    fn other_form_may_help(&self, rejection: &TokenEndpointRejection) -> bool {
        !self.credentials_in_body
            && self.credentials().has_two_forms()
            && !rejection.is_about_code()
            && oauth2::may_be_about_credentials(rejection.status, rejection.code.as_deref())
    }

    /// Sends one request. The outer error means that no usable response arrived.
    async fn request(
        &self,
        encodes: bool,
    ) -> Result<Result<Tokens, TokenEndpointRejection>, ProviderFailure> {
        let mut request = self.http.post_form(self.url, self.form());
        if !self.credentials_in_body {
            request = request.header("Authorization", self.credentials().basic(encodes));
        }
        let response = self.http.fetch(request).await?;

        let status = response.status();
        let json: Value = serde_json::from_slice(response.body()).unwrap_or_default();
        if status.is_client_error() || !json["error"].is_null() {
            return Ok(Err(self.rejection(status.as_u16(), &json)));
        }
        if !status.is_success() {
            return Err(unusable(format!(
                "its token endpoint responds with status {status}"
            )));
        }
        if !json.is_object() {
            return Err(unusable(
                "the response of its token endpoint is not a JSON object",
            ));
        }

        let Some(id_token) = json["id_token"].as_str() else {
            return Err(unusable(
                "it sent no ID token, so the client may lack the scope `openid`",
            ));
        };
        Ok(Ok(Tokens {
            id_token: id_token.to_owned(),
            access_token: json["access_token"].as_str().map(str::to_owned),
        }))
    }

    fn form(&self) -> String {
        let mut form = Serializer::new(String::new());
        form.append_pair("grant_type", "authorization_code");
        form.append_pair("code", self.code);
        form.append_pair("code_verifier", self.code_verifier);
        form.append_pair("redirect_uri", &self.settings.redirect_url);

        if self.credentials_in_body {
            form.append_pair("client_id", self.credentials().id);
            form.append_pair("client_secret", self.credentials().secret);
        }
        form.finish()
    }

    fn rejection(&self, status: u16, response: &Value) -> TokenEndpointRejection {
        let mut secrets = self.credentials().secrets();
        secrets.add(self.code);
        secrets.add(self.code_verifier);

        TokenEndpointRejection {
            status,
            code: oauth2::error_code(response, &secrets),
            description: oauth2::error_description(response, &secrets),
        }
    }

    fn credentials(&self) -> ClientCredentials<'_> {
        ClientCredentials {
            id: &self.settings.client_id,
            secret: self.settings.client_secret.expose_secret(),
        }
    }
}

/// Whether the provider clearly rejects the id or the secret.
fn is_about_client(rejection: &TokenEndpointRejection) -> bool {
    match rejection.code.as_deref() {
        Some("invalid_client" | "unauthorized_client") => true,
        _ => rejection.status == 401 && !rejection.is_about_code(),
    }
}

/// Decides whether a rejection is about the client, the endpoint or the code.
fn classify(rejection: TokenEndpointRejection) -> ProviderFailure {
    if is_about_client(&rejection) {
        ProviderFailure::ClientRejected(rejection)
    } else if rejection.code.is_none() && rejection.status > 400 {
        // This is not an OAuth error. It comes from a wrong path or a firewall, for example.
        unusable(format!(
            "its token endpoint responds with status {}",
            rejection.status
        ))
    } else {
        ProviderFailure::CodeRejected(rejection)
    }
}

/// Merges the rejections of both forms of Basic credentials. The result blames the client's
/// credentials only if both responses do.
fn combine(
    first: TokenEndpointRejection,
    second: TokenEndpointRejection,
) -> TokenEndpointRejection {
    let description =
        oauth2::join_descriptions(first.description.as_deref(), second.description.as_deref());
    let decisive_rejection = if is_about_client(&first) {
        second
    } else {
        first
    };

    TokenEndpointRejection {
        description,
        ..decisive_rejection
    }
}
