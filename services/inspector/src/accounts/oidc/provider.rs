//! Talks to the provider: discovery, the exchange of a code, and the checks of the ID token.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use futures_util::future::BoxFuture;
use hooks_core::ExposeSecret as _;
use hooks_core::config::OidcSettings;
use hooks_core::remote::is_loopback;
use openidconnect::core::{
    CoreAuthenticationFlow, CoreClient, CoreClientAuthMethod, CoreIdToken, CoreIdTokenClaims,
    CoreIdTokenVerifier, CoreProviderMetadata, CoreTokenResponse, CoreUserInfoClaims,
};
use openidconnect::{
    AccessToken, AsyncHttpClient, AuthType, AuthorizationCode, ClaimsVerificationError, ClientId,
    ClientSecret, CsrfToken, DiscoveryError, EndpointMaybeSet, EndpointNotSet, EndpointSet,
    HttpRequest, HttpResponse, IssuerUrl, Nonce, OAuth2TokenResponse as _, PkceCodeChallenge,
    PkceCodeVerifier, RedirectUrl, RequestTokenError, Scope, SubjectIdentifier, TokenResponse as _,
};
use parking_lot::Mutex;
use sha2::{Digest, Sha256};
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};
use subtle::ConstantTimeEq;
use url::Url;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
const MAX_RESPONSE_BYTES: usize = 1 << 20;
const KEEP_DISCOVERY: Duration = Duration::from_secs(3600);
/// The minimum time between two fetches that invalid signatures cause.
const KEY_REFRESH: Duration = Duration::from_secs(60);
const CLOCK_SKEW: Duration = Duration::from_secs(60);
/// The limit of OpenID Connect Core, section 2.
const MAX_SUBJECT_BYTES: usize = 255;

type Client = CoreClient<
    EndpointSet,
    EndpointNotSet,
    EndpointNotSet,
    EndpointNotSet,
    EndpointMaybeSet,
    EndpointMaybeSet,
>;

/// Why the provider identified nobody. No message contains a code or a token.
#[derive(Debug, thiserror::Error)]
pub enum Failure {
    #[error(
        "the sign-in provider cannot be used: {0}; retry, or ask an administrator to check `inspector.oidc`"
    )]
    Unusable(String),
    #[error("the provider rejected the sign-in: {0}")]
    Denied(String),
    #[error("the provider's ID token is invalid: {0}")]
    InvalidToken(String),
}

impl Failure {
    /// Anybody can put an `error` into a link, so only what looks like a code is shown.
    pub fn denied(code: &str) -> Self {
        let is_code = code.len() <= 64
            && code
                .bytes()
                .all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
        Self::Denied(if is_code { code } else { "unknown error" }.to_owned())
    }
}

fn unusable(reason: impl ToString) -> Failure {
    Failure::Unusable(reason.to_string())
}

fn request_failed(error: reqwest::Error) -> Failure {
    unusable(hooks_http1::root_cause(&error, error.url()))
}

/// Who has signed in. Only `subject` selects an account.
#[derive(Debug)]
pub struct Identity {
    pub subject: String,
    pub email: Option<String>,
    pub name: Option<String>,
}

/// The cookie of one sign-in. All secrets of the flow are derived from it.
#[derive(derive_more::Debug, Clone, Copy)]
pub struct Seed<'a>(#[debug(skip)] pub &'a str);

impl Seed<'_> {
    pub fn hash(self) -> Vec<u8> {
        Sha256::digest(self.0).to_vec()
    }

    pub fn matches_state(self, state: &str) -> bool {
        self.derive("state")
            .as_bytes()
            .ct_eq(state.as_bytes())
            .into()
    }

    fn derive(self, label: &str) -> String {
        URL_SAFE_NO_PAD.encode(Sha256::digest(format!("hooks oidc {label}\0{}", self.0)))
    }
}

/// Remembers the provider's endpoints and keys.
#[derive(Debug, Default)]
pub struct Provider {
    discovered: Mutex<Option<Arc<Discovered>>>,
    keys_refreshed_at: Mutex<Option<Instant>>,
}

impl Provider {
    /// Where the browser signs in.
    pub async fn authorization_url(
        &self,
        settings: &OidcSettings,
        seed: Seed<'_>,
    ) -> Result<Url, Failure> {
        let client = self.cached(settings).await?.client(settings)?;
        let (state, nonce) = (
            CsrfToken::new(seed.derive("state")),
            Nonce::new(seed.derive("nonce")),
        );
        let verifier = PkceCodeVerifier::new(seed.derive("verifier"));
        let (url, ..) = client
            .authorize_url(
                CoreAuthenticationFlow::AuthorizationCode,
                move || state,
                move || nonce,
            )
            .add_scopes(["email", "profile"].map(|scope| Scope::new(scope.to_owned())))
            .set_pkce_challenge(PkceCodeChallenge::from_code_verifier_sha256(&verifier))
            .url();
        Ok(url)
    }

    /// Exchanges a code and checks the ID token. With `needs_email`, asks the userinfo endpoint if the token has none.
    pub async fn identify(
        &self,
        settings: &OidcSettings,
        seed: Seed<'_>,
        code: &str,
        needs_email: bool,
    ) -> Result<Identity, Failure> {
        let provider = self.cached(settings).await?;
        let tokens = provider.exchange(settings, seed, code).await?;
        let token = tokens
            .id_token()
            .ok_or_else(|| unusable("it sent no ID token"))?;
        let claims = match provider.verify(settings, seed, token) {
            // A new key can have the id of the old one, or none.
            Err(ClaimsVerificationError::SignatureVerification(_)) if self.take_key_refresh() => {
                self.discover(settings).await?.verify(settings, seed, token)
            }
            other => other,
        };
        let claims = claims.map_err(|error| Failure::InvalidToken(error.to_string()))?;
        let mut identity = Identity {
            subject: claims.subject().to_string(),
            email: claims.email().map(|email| email.to_string()),
            name: claims
                .name()
                .and_then(|name| name.get(None))
                .map(|name| name.to_string()),
        };
        if needs_email
            && identity.email.is_none()
            && let Some(info) = provider
                .user_info(settings, tokens.access_token(), claims.subject())
                .await
        {
            identity.email = info.email().map(|email| email.to_string());
            identity.name = identity
                .name
                .or_else(|| Some(info.name()?.get(None)?.to_string()));
        }
        Ok(identity)
    }

    /// Runs discovery now.
    pub async fn check(&self, settings: &OidcSettings) -> Result<(), Failure> {
        self.discover(settings).await.map(drop)
    }

    fn take_key_refresh(&self) -> bool {
        let mut last = self.keys_refreshed_at.lock();
        let is_due = last.is_none_or(|at| at.elapsed() >= KEY_REFRESH);
        if is_due {
            *last = Some(Instant::now());
        }
        is_due
    }

    async fn cached(&self, settings: &OidcSettings) -> Result<Arc<Discovered>, Failure> {
        let known = self.discovered.lock().clone();
        match known.filter(|known| known.metadata.issuer().as_str() == settings.issuer) {
            Some(known) if known.at.elapsed() < KEEP_DISCOVERY => Ok(known),
            _ => self.discover(settings).await,
        }
    }

    async fn discover(&self, settings: &OidcSettings) -> Result<Arc<Discovered>, Failure> {
        let issuer = IssuerUrl::new(settings.issuer.clone()).map_err(unusable)?;
        let http = Http::new(issuer.url())?;
        let metadata = CoreProviderMetadata::discover_async(issuer, &http)
            .await
            .map_err(|error| match error {
                DiscoveryError::Request(failure) => failure,
                // This message has both issuers.
                DiscoveryError::Validation(message) => unusable(message),
                DiscoveryError::Parse(error) => unusable(format!(
                    "its discovery document or keys are invalid: {error}"
                )),
                other => unusable(other),
            })?;
        http.check(metadata.authorization_endpoint().url())?;
        http.check(
            metadata
                .token_endpoint()
                .ok_or_else(|| unusable("it has no token endpoint"))?
                .url(),
        )?;
        metadata
            .userinfo_endpoint()
            .map_or(Ok(()), |endpoint| http.check(endpoint.url()))?;
        let discovered = Arc::new(Discovered {
            metadata,
            http,
            at: Instant::now(),
        });
        *self.discovered.lock() = Some(discovered.clone());
        Ok(discovered)
    }
}

#[derive(Debug)]
struct Discovered {
    metadata: CoreProviderMetadata,
    http: Http,
    at: Instant,
}

impl Discovered {
    fn client(&self, settings: &OidcSettings) -> Result<Client, Failure> {
        let only_post = self
            .metadata
            .token_endpoint_auth_methods_supported()
            .is_some_and(|methods| {
                methods.contains(&CoreClientAuthMethod::ClientSecretPost)
                    && !methods.contains(&CoreClientAuthMethod::ClientSecretBasic)
            });
        let id = ClientId::new(settings.client_id.clone());
        let secret = ClientSecret::new(settings.client_secret.expose_secret().to_owned());
        Ok(
            CoreClient::from_provider_metadata(self.metadata.clone(), id, Some(secret))
                .set_auth_type(if only_post {
                    AuthType::RequestBody
                } else {
                    AuthType::BasicAuth
                })
                .set_redirect_uri(
                    RedirectUrl::new(settings.redirect_url.clone()).map_err(unusable)?,
                ),
        )
    }

    async fn exchange(
        &self,
        settings: &OidcSettings,
        seed: Seed<'_>,
        code: &str,
    ) -> Result<CoreTokenResponse, Failure> {
        let client = self.client(settings)?;
        let request = client
            .exchange_code(AuthorizationCode::new(code.to_owned()))
            .map_err(unusable)?;
        let request = request.set_pkce_verifier(PkceCodeVerifier::new(seed.derive("verifier")));
        request
            .request_async(&self.http)
            .await
            .map_err(|error| match error {
                RequestTokenError::Request(failure) => failure,
                RequestTokenError::ServerResponse(response) => {
                    Failure::denied(response.error().as_ref())
                }
                // The details can quote a token.
                _ => unusable("the response of its token endpoint is invalid"),
            })
    }

    fn verify(
        &self,
        settings: &OidcSettings,
        seed: Seed<'_>,
        token: &CoreIdToken,
    ) -> Result<CoreIdTokenClaims, ClaimsVerificationError> {
        let (id, metadata) = (ClientId::new(settings.client_id.clone()), &self.metadata);
        // Without the client secret, the verifier accepts only signatures of the provider's own keys.
        let verifier = CoreIdTokenVerifier::new_public_client(
            id.clone(),
            metadata.issuer().clone(),
            metadata.jwks().clone(),
        )
        .set_allowed_algs(metadata.id_token_signing_alg_values_supported().clone())
        .set_other_audience_verifier_fn(|_| true)
        .set_time_fn(|| (SystemTime::now() - CLOCK_SKEW).into());
        let claims = token.claims(&verifier, &Nonce::new(seed.derive("nonce")))?;
        // The crate checks neither of these.
        if claims.authorized_party().is_some_and(|party| *party != id) {
            return Err(ClaimsVerificationError::InvalidAudience(
                "`azp` names another client".to_owned(),
            ));
        }
        if !(1..=MAX_SUBJECT_BYTES).contains(&claims.subject().len()) {
            return Err(ClaimsVerificationError::InvalidSubject(
                "`sub` is empty or too long".to_owned(),
            ));
        }
        Ok(claims.clone())
    }

    /// None if the endpoint is missing, fails, or describes another subject.
    async fn user_info(
        &self,
        settings: &OidcSettings,
        token: &AccessToken,
        subject: &SubjectIdentifier,
    ) -> Option<CoreUserInfoClaims> {
        let client = self.client(settings).ok()?;
        let request = client
            .user_info(token.clone(), Some(subject.clone()))
            .ok()?;
        request.request_async(&self.http).await.ok()
    }
}

/// Sends bounded requests over verified TLS, and follows no redirect.
#[derive(Debug)]
struct Http {
    client: reqwest::Client,
    /// Whether the issuer itself uses plain HTTP, which the configuration allows only on loopback.
    is_plain: bool,
}

impl Http {
    fn new(issuer: &Url) -> Result<Self, Failure> {
        // Installs the TLS provider of the process. This fails only if one is already installed.
        let _ = rustls::crypto::ring::default_provider().install_default();
        let builder = reqwest::Client::builder()
            .user_agent(concat!("hooks/", env!("CARGO_PKG_VERSION")))
            .redirect(reqwest::redirect::Policy::none())
            .timeout(REQUEST_TIMEOUT);
        let builder = if is_loopback(issuer) {
            builder.no_proxy()
        } else {
            builder
        };
        Ok(Self {
            client: builder.build().map_err(request_failed)?,
            is_plain: issuer.scheme() == "http",
        })
    }

    fn check(&self, url: &Url) -> Result<(), Failure> {
        match url.scheme() {
            "https" => Ok(()),
            "http" if self.is_plain && is_loopback(url) => Ok(()),
            _ => Err(unusable(format!("its endpoint {url} must use HTTPS"))),
        }
    }

    async fn send(&self, request: HttpRequest) -> Result<HttpResponse, Failure> {
        let request = reqwest::Request::try_from(request).map_err(request_failed)?;
        self.check(request.url())?;
        let mut received = self.client.execute(request).await.map_err(request_failed)?;
        if received.status().is_redirection() {
            return Err(unusable(format!(
                "{} responds with a redirect",
                received.url()
            )));
        }
        let mut response = HttpResponse::new(Vec::new());
        *response.status_mut() = received.status();
        response.headers_mut().clone_from(received.headers());
        while let Some(piece) = received.chunk().await.map_err(request_failed)? {
            if response.body().len() + piece.len() > MAX_RESPONSE_BYTES {
                return Err(unusable(format!(
                    "its response is longer than {MAX_RESPONSE_BYTES} bytes"
                )));
            }
            response.body_mut().extend_from_slice(&piece);
        }
        Ok(response)
    }
}

impl<'c> AsyncHttpClient<'c> for Http {
    type Error = Failure;
    type Future = BoxFuture<'c, Result<HttpResponse, Failure>>;

    fn call(&'c self, request: HttpRequest) -> Self::Future {
        Box::pin(self.send(request))
    }
}
