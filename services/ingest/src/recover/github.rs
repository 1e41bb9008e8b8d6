//! Reads a webhook's deliveries from GitHub's API. GitHub lists them for three days, and sends a
//! delivery again on request.

use super::api::{DeliveryPage, ProviderApi, ProviderDelivery, StopReason, WebhookSettings};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use hooks_core::{ExposeSecret as _, Secret};
use hooks_net::untrusted_url;
use reqwest::Method;
use reqwest::header::{HeaderMap, LINK};
use ring::signature::{RSA_PKCS1_SHA256, RsaKeyPair};
use rustls::pki_types::PrivateKeyDer;
use rustls::pki_types::pem::PemObject as _;
use serde::Deserialize;
use serde_json::json;
use std::time::Duration;
use time::OffsetDateTime;

/// How far an app's token is backdated, in seconds. GitHub recommends this against clock drift.
const TOKEN_BACKDATE_SECONDS: i64 = 60;
/// How long an app's token is valid, in seconds. GitHub allows at most ten minutes.
const TOKEN_LIFETIME_SECONDS: i64 = 540;

/// The time between two requests for a redelivery. GitHub asks for a second, and the rest allows for
/// a request that is delayed on its way.
pub const REDELIVERY_INTERVAL: Duration = Duration::from_millis(1100);

/// The event types that GitHub sends although a webhook's `events` does not list them.
const UNLISTED_TYPES: &[&str] = &["ping"];
/// Further unlisted event types, for a GitHub App. An app receives some of them without
/// subscribing, and the API leaves the others out of its `events`.
const UNLISTED_APP_TYPES: &[&str] = &[
    "check_run",
    "check_suite",
    "github_app_authorization",
    "installation",
    "installation_repositories",
    "installation_target",
    "meta",
    "security_advisory",
];

/// The settings of a webhook or of a GitHub App, as the API returns them.
#[derive(Debug, Deserialize)]
struct Hook {
    /// Whether the webhook is enabled. An app has no such field.
    active: Option<bool>,
    events: Vec<String>,
    /// An app has no such field either.
    config: Option<HookConfig>,
}

#[derive(Debug, Deserialize)]
struct HookConfig {
    url: Option<String>,
}

/// Fetches the settings of the webhook whose API path is `hook`. With `is_app`, fetches the
/// settings of the GitHub App instead.
///
/// Recovery does not need them, so they are empty if that fails. Only a rate limit is an error,
/// because no further request may follow it.
pub async fn fetch_settings(
    api: &mut ProviderApi,
    hook: &str,
    is_app: bool,
) -> Result<WebhookSettings, StopReason> {
    let path = if is_app { "app" } else { hook };
    match api.call(Method::GET, path, &[]).await {
        Ok(response) => Ok(parse_settings(&response.body, is_app).unwrap_or_default()),
        Err(stop @ StopReason::RateLimited(_)) => Err(stop),
        Err(_) => Ok(WebhookSettings::default()),
    }
}

fn parse_settings(body: &[u8], is_app: bool) -> Option<WebhookSettings> {
    let Hook {
        active,
        mut events,
        config,
    } = serde_json::from_slice(body).ok()?;

    let unlisted_for_app = if is_app { UNLISTED_APP_TYPES } else { &[] };
    let unlisted = UNLISTED_TYPES.iter().chain(unlisted_for_app);
    events.extend(unlisted.map(|name| (*name).to_owned()));
    Some(WebhookSettings {
        url: config.and_then(|config| config.url),
        ..WebhookSettings::new(active, events)
    })
}

/// One attempt to deliver an event, as GitHub lists it. All attempts for an event share its `guid`.
#[derive(Debug, Deserialize)]
struct Delivery {
    id: i64,
    guid: String,
    #[serde(with = "time::serde::rfc3339")]
    delivered_at: OffsetDateTime,
    status_code: i64,
}

/// Fetches one page of deliveries, newest first. `hook` is the webhook's path in the API.
pub async fn fetch_page(
    api: &mut ProviderApi,
    hook: &str,
    cursor: Option<&str>,
) -> Result<DeliveryPage, StopReason> {
    let mut query = vec![("per_page", "100")];
    query.extend(cursor.map(|cursor| ("cursor", cursor)));
    let response = api
        .call(Method::GET, &format!("{hook}/deliveries"), &query)
        .await?;

    let deliveries: Vec<Delivery> = serde_json::from_slice(&response.body).map_err(|error| {
        StopReason::Failed(format!(
            "its list of deliveries is not as documented: {error}"
        ))
    })?;

    let deliveries = deliveries.into_iter().map(|delivery| ProviderDelivery {
        id: delivery.guid,
        at: delivery.delivered_at,
        status: u16::try_from(delivery.status_code).ok(),
        api_version: None,
        content: delivery.id.to_string(),
    });
    Ok(DeliveryPage {
        deliveries: deliveries.collect(),
        next: next_cursor(&response.headers),
    })
}

/// Requests another delivery of the event. GitHub sends it shortly afterwards.
pub async fn redeliver(api: &mut ProviderApi, hook: &str, attempt: &str) -> Result<(), StopReason> {
    let path = format!("{hook}/deliveries/{attempt}/attempts");
    api.call(Method::POST, &path, &[]).await?;
    Ok(())
}

/// Takes the cursor from the `Link` header, and ignores the rest of the URL.
fn next_cursor(headers: &HeaderMap) -> Option<String> {
    let links = headers.get(LINK)?.to_str().ok()?;
    let next = links
        .split(',')
        .find(|link| link.contains("rel=\"next\""))?;

    let (_, after_bracket) = next.split_once('<')?;
    let (address, _) = after_bracket.split_once('>')?;
    let url = untrusted_url::parse(address).ok()?;

    url.query_pairs()
        .find(|(name, _)| name == "cursor")
        .map(|(_, cursor)| cursor.into_owned())
}

/// Creates the JSON Web Token for the requests of an app, signed with its private key.
pub fn app_token(app: &str, key: &Secret, now: OffsetDateTime) -> Result<String, StopReason> {
    let pair = parse_private_key(key).ok_or_else(invalid_key)?;

    let claims = json!({
        "iat": now.unix_timestamp() - TOKEN_BACKDATE_SECONDS,
        "exp": now.unix_timestamp() + TOKEN_LIFETIME_SECONDS,
        "iss": app,
    });
    let header = URL_SAFE_NO_PAD.encode(r#"{"alg":"RS256","typ":"JWT"}"#);
    let payload = URL_SAFE_NO_PAD.encode(claims.to_string());
    let message = format!("{header}.{payload}");

    let random = ring::rand::SystemRandom::new();
    let mut signature = vec![0; pair.public().modulus_len()];
    pair.sign(
        &RSA_PKCS1_SHA256,
        &random,
        message.as_bytes(),
        &mut signature,
    )
    .map_err(|_| invalid_key())?;

    Ok(format!("{message}.{}", URL_SAFE_NO_PAD.encode(signature)))
}

fn parse_private_key(pem: &Secret) -> Option<RsaKeyPair> {
    match PrivateKeyDer::from_pem_slice(pem.expose_secret().as_bytes()).ok()? {
        PrivateKeyDer::Pkcs1(der) => RsaKeyPair::from_der(der.secret_pkcs1_der()).ok(),
        other => RsaKeyPair::from_pkcs8(other.secret_der()).ok(),
    }
}

fn invalid_key() -> StopReason {
    StopReason::Setup("`key` is not the private key of the app in PEM format".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn token_of_an_app_is_signed_with_its_key() {
        // This key was generated for the tests.
        let pem = include_str!("test-key.pem");
        let now = time::macros::datetime!(2026-01-01 00:00 UTC);

        let token = app_token("Iv1.abc", &Secret::from(pem), now).expect("a token");

        let (signed, signature) = token.rsplit_once('.').expect("three parts");
        let claims = URL_SAFE_NO_PAD
            .decode(signed.split_once('.').expect("two parts").1)
            .expect("base64");
        let claims: serde_json::Value = serde_json::from_slice(&claims).expect("JSON");
        assert_eq!(
            claims,
            json!({"iat": 1_767_225_540, "exp": 1_767_226_140, "iss": "Iv1.abc"})
        );

        let der = PrivateKeyDer::from_pem_slice(pem.as_bytes()).expect("a key");
        let pair = RsaKeyPair::from_der(der.secret_der()).expect("a key");
        let key = ring::signature::UnparsedPublicKey::new(
            &ring::signature::RSA_PKCS1_2048_8192_SHA256,
            pair.public().as_ref(),
        );
        let signature = URL_SAFE_NO_PAD.decode(signature).expect("base64");
        key.verify(signed.as_bytes(), &signature)
            .expect("a valid signature");

        let error = app_token("1", &Secret::from("ghp_token"), now)
            .expect_err("no key")
            .to_string();
        assert!(
            error.contains("PEM") && !error.contains("ghp_token"),
            "{error}"
        );
    }

    fn cursor_in(link: &'static str) -> Option<String> {
        let value = reqwest::header::HeaderValue::from_static(link);
        next_cursor(&HeaderMap::from_iter([(LINK, value)]))
    }

    #[test]
    fn cursor_comes_from_the_next_link() {
        let next = "<https://api.github.com/repositories/1/hooks/2/deliveries\
                    ?per_page=100&cursor=v1_3%3D>; rel=\"next\"";
        let previous = "<https://api.github.com/x?cursor=v1_3>; rel=\"prev\"";

        assert_eq!(cursor_in(next), Some("v1_3=".to_owned()));
        assert_eq!(cursor_in(previous), None);
        assert_eq!(cursor_in("nonsense; rel=\"next\""), None);
    }
}
