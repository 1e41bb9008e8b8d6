//! Talks to the provider: discovery, the exchange of a code, and the checks of the ID token.

use super::failure::{ProviderFailure, unusable};
use super::id_token::{self, Identity, InvalidToken};
use super::token_endpoint::{CodeExchange, Tokens};
use super::transport::ProviderClient;
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use hooks_inspector_api::config::OidcSettings;
use openidconnect::core::{
    CoreAuthenticationFlow, CoreClient, CoreClientAuthMethod, CoreJsonWebKeySet,
    CoreProviderMetadata,
};
use openidconnect::{
    ClientId, CsrfToken, IssuerUrl, Nonce, PkceCodeChallenge, PkceCodeVerifier, RedirectUrl, Scope,
};
use parking_lot::Mutex;
use sha2::{Digest, Sha256};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::{Duration, Instant};
use subtle::ConstantTimeEq;
use url::Url;
use uuid::Uuid;

/// How long the provider's endpoints and public keys are cached.
const DISCOVERY_LIFETIME: Duration = Duration::from_secs(3600);
/// An invalid signature makes the inspector fetch the provider's keys again, but at most this
/// often.
const KEY_REFRESH_INTERVAL: Duration = Duration::from_secs(60);

/// The random value in the cookie of one sign-in. The `state`, the nonce and the PKCE verifier are
/// all derived from it.
#[derive(derive_more::Debug, Clone, Copy)]
pub struct SignInSeed<'a>(#[debug(skip)] pub &'a str);

impl SignInSeed<'_> {
    /// The hash under which the pending sign-in is stored.
    pub fn hash(self) -> Vec<u8> {
        Sha256::digest(self.0).to_vec()
    }

    /// Compares the `state` that the browser has brought back, in constant time.
    pub fn matches_state(self, state: &str) -> bool {
        let expected_state = self.derive("state");
        expected_state.as_bytes().ct_eq(state.as_bytes()).into()
    }

    fn derive(self, label: &str) -> String {
        URL_SAFE_NO_PAD.encode(Sha256::digest(format!("hooks oidc {label}\0{}", self.0)))
    }
}

/// Remembers the provider's endpoints and keys.
#[derive(Debug, Default)]
pub struct OidcProvider {
    discovery: Mutex<Option<Arc<Discovery>>>,
    keys_refreshed_at: Mutex<Option<Instant>>,
    /// Whether the provider needs Basic credentials without form-encoding.
    skips_encoding: AtomicBool,
}

impl OidcProvider {
    /// The provider's URL at which the browser signs in.
    pub async fn authorization_url(
        &self,
        settings: &OidcSettings,
        seed: SignInSeed<'_>,
    ) -> Result<Url, ProviderFailure> {
        let metadata = self.cached_discovery(settings).await?.metadata.clone();
        let client_id = ClientId::new(settings.client_id.clone());
        let redirect_url = RedirectUrl::new(settings.redirect_url.clone()).map_err(unusable)?;
        let client = CoreClient::from_provider_metadata(metadata, client_id, None)
            .set_redirect_uri(redirect_url);

        let state = CsrfToken::new(seed.derive("state"));
        let nonce = Nonce::new(seed.derive("nonce"));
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

    /// Exchanges a code and checks the ID token. With `needs_email`, asks the userinfo endpoint if
    /// the token contains no email address.
    pub async fn identify(
        &self,
        settings: &OidcSettings,
        seed: SignInSeed<'_>,
        code: &str,
        needs_email: bool,
    ) -> Result<Identity, ProviderFailure> {
        let provider = self.cached_discovery(settings).await?;
        let tokens = self.exchange(&provider, settings, seed, code).await?;

        let verification = match provider.verify(settings, seed, &tokens) {
            // The provider may have rotated its keys. A new key can reuse the old key's id or have
            // no id, so any bad signature is a reason to fetch the keys again.
            Err(InvalidToken::Signature(_) | InvalidToken::UnlistedAlgorithm(_))
                if self.take_key_refresh() =>
            {
                self.discover(settings)
                    .await?
                    .verify(settings, seed, &tokens)
            }
            other => other,
        };
        let mut identity =
            verification.map_err(|error| ProviderFailure::InvalidToken(error.to_string()))?;

        if needs_email
            && identity.email.is_none()
            && let Some(info) = provider.user_info(&tokens).await
            && info.subject == identity.subject
        {
            identity.email = info.email;
            identity.name = identity.name.or(info.name);
        }
        Ok(identity)
    }

    /// Runs discovery now, and tests the client's credentials with an invented code.
    ///
    /// If the provider checks the code before the credentials, this misses a wrong client secret.
    pub async fn check(&self, settings: &OidcSettings) -> Result<(), ProviderFailure> {
        let provider = self.discover(settings).await?;

        let code = Uuid::new_v4().to_string();
        match self
            .exchange(&provider, settings, SignInSeed(&code), &code)
            .await
        {
            Ok(_) | Err(ProviderFailure::CodeRejected(_)) => Ok(()),
            Err(failure) => Err(failure),
        }
    }

    async fn exchange(
        &self,
        provider: &Discovery,
        settings: &OidcSettings,
        seed: SignInSeed<'_>,
        code: &str,
    ) -> Result<Tokens, ProviderFailure> {
        let exchange = CodeExchange {
            http: &provider.http,
            url: &provider.token_url,
            settings,
            credentials_in_body: provider.needs_credentials_in_body(),
            code,
            code_verifier: &seed.derive("verifier"),
        };
        exchange.run(&self.skips_encoding).await
    }

    /// Returns whether the keys may be fetched again now. If so, starts the next interval.
    fn take_key_refresh(&self) -> bool {
        let mut refreshed_at = self.keys_refreshed_at.lock();
        if refreshed_at.is_some_and(|time| time.elapsed() < KEY_REFRESH_INTERVAL) {
            return false;
        }

        *refreshed_at = Some(Instant::now());
        true
    }

    async fn cached_discovery(
        &self,
        settings: &OidcSettings,
    ) -> Result<Arc<Discovery>, ProviderFailure> {
        let cache = self.discovery.lock().clone();
        if let Some(discovery) = cache
            && discovery.metadata.issuer().as_str() == settings.issuer
            && discovery.fetched_at.elapsed() < DISCOVERY_LIFETIME
        {
            return Ok(discovery);
        }

        self.discover(settings).await
    }

    /// Fetches the provider's endpoints and keys, and caches them.
    async fn discover(&self, settings: &OidcSettings) -> Result<Arc<Discovery>, ProviderFailure> {
        let issuer = IssuerUrl::new(settings.issuer.clone()).map_err(unusable)?;
        let http = ProviderClient::new(issuer.url())?;
        let metadata = fetch_metadata(&http, &issuer).await?;
        let keys = fetch_keys(&http, metadata.jwks_uri().url()).await?;
        let metadata = metadata.set_jwks(keys);

        http.check(metadata.authorization_endpoint().url())?;
        let Some(token_endpoint) = metadata.token_endpoint() else {
            return Err(unusable("it has no token endpoint"));
        };
        http.check(token_endpoint.url())?;
        if let Some(endpoint) = metadata.userinfo_endpoint() {
            http.check(endpoint.url())?;
        }

        let discovery = Arc::new(Discovery {
            token_url: token_endpoint.url().clone(),
            metadata,
            http,
            fetched_at: Instant::now(),
        });
        *self.discovery.lock() = Some(discovery.clone());
        Ok(discovery)
    }
}

/// Fetches the discovery document, which must name the same issuer (OpenID Connect Discovery,
/// section 4.3).
async fn fetch_metadata(
    http: &ProviderClient,
    issuer: &IssuerUrl,
) -> Result<CoreProviderMetadata, ProviderFailure> {
    let url = issuer
        .join(".well-known/openid-configuration")
        .map_err(unusable)?;
    let response = http.fetch(http.get(&url)).await?;
    let status = response.status();
    if !status.is_success() {
        return Err(unusable(format!("{url} responds with status {status}")));
    }

    let mut json = serde_json::Deserializer::from_slice(response.body());
    let metadata: CoreProviderMetadata = serde_path_to_error::deserialize(&mut json)
        .map_err(|error| unusable(format!("its discovery document is invalid: {error}")))?;

    let actual = metadata.issuer().as_str();
    let expected = issuer.as_str();
    if actual != expected {
        return Err(unusable(format!(
            "its issuer is `{actual}`, not `{expected}`"
        )));
    }
    Ok(metadata)
}

/// Fetches the public keys. A provider that signs with a shared secret may have none. The provider
/// Glewlwyd, for example, then responds with 403.
async fn fetch_keys(
    http: &ProviderClient,
    url: &Url,
) -> Result<CoreJsonWebKeySet, ProviderFailure> {
    let response = http.fetch(http.get(url)).await?;
    let status = response.status();

    let keys: CoreJsonWebKeySet = serde_json::from_slice(response.body()).unwrap_or_default();
    if !status.is_success() || keys.keys().is_empty() {
        return Err(unusable(format!(
            "{url} has no public keys (status {status}); if it signs ID tokens with HS256 or \
             HS512, change that to RS256"
        )));
    }
    Ok(keys)
}

/// The provider's endpoints and keys, with the client that reaches them.
#[derive(Debug)]
struct Discovery {
    token_url: Url,
    metadata: CoreProviderMetadata,
    http: ProviderClient,
    fetched_at: Instant,
}

impl Discovery {
    fn needs_credentials_in_body(&self) -> bool {
        let Some(methods) = self.metadata.token_endpoint_auth_methods_supported() else {
            return false;
        };
        methods.contains(&CoreClientAuthMethod::ClientSecretPost)
            && !methods.contains(&CoreClientAuthMethod::ClientSecretBasic)
    }

    fn verify(
        &self,
        settings: &OidcSettings,
        seed: SignInSeed<'_>,
        tokens: &Tokens,
    ) -> Result<Identity, InvalidToken> {
        let nonce = Nonce::new(seed.derive("nonce"));
        id_token::verify(
            &tokens.id_token,
            &self.metadata,
            &settings.client_id,
            &nonce,
        )
    }

    /// Asks the userinfo endpoint. None if it is missing or fails.
    async fn user_info(&self, tokens: &Tokens) -> Option<Identity> {
        let url = self.metadata.userinfo_endpoint()?.url();
        let request = self
            .http
            .get(url)
            .bearer_auth(tokens.access_token.as_ref()?);

        let response = self.http.fetch(request).await.ok()?;
        if !response.status().is_success() {
            return None;
        }

        let claims = serde_json::from_slice(response.body()).ok()?;
        Identity::from_claims(&claims)
    }
}
