//! The client with which recovery calls a provider's API. Each recovery run may send only a limited
//! number of requests.

use super::redirects::{self, MovedPath};
use hooks_core::config::RecoverSettings;
use hooks_net::{redirect, retry_after};
use hooks_postgres::StoreError;
use reqwest::header::{CONTENT_LENGTH, HeaderMap};
use reqwest::{Method, StatusCode, Url};
use serde::Serialize;
use std::time::{Duration, Instant};
use time::OffsetDateTime;

/// The maximum number of requests per run.
pub const MAX_REQUESTS: u32 = 1_000;
/// The time limit of a run. It is less than the ten minutes for which GitHub accepts the token of
/// an app.
const MAX_TIME: Duration = Duration::from_secs(480);
/// The maximum size of a response. It is enough for a page of a hundred large events.
const MAX_RESPONSE_BYTES: usize = 64 << 20;
/// The maximum number of redirects that one call follows.
const MAX_REDIRECTS: usize = 5;
/// How long to wait when a provider limits requests but names no time.
pub const DEFAULT_WAIT: Duration = Duration::from_secs(60);
/// The bounds for a wait that a provider asks for.
const MIN_WAIT: Duration = Duration::from_secs(1);
const MAX_WAIT: Duration = Duration::from_secs(6 * 3600);

/// Why a run ends before it has requested everything.
#[derive(Debug, thiserror::Error)]
pub enum StopReason {
    #[error("stopped after {MAX_REQUESTS} requests or 8 minutes; the next run continues")]
    BudgetExhausted,
    #[error("stopped for a run that an operator has requested; the next run continues")]
    Interrupted,
    #[error("the provider allows no more requests for {} s; a later run continues", .0.as_secs())]
    RateLimited(Duration),
    /// The token is wrong or lacks a permission.
    #[error("the provider responds with {0}")]
    Denied(StatusCode),
    /// The provider rejects this one request.
    #[error("the provider responds with {0}")]
    Rejected(StatusCode),
    /// The configuration does not match the provider's settings.
    #[error("{0}")]
    Setup(String),
    #[error("the provider's API cannot be used: {0}")]
    Failed(String),
    #[error(transparent)]
    Store(#[from] StoreError),
}

impl From<tokio_postgres::Error> for StopReason {
    fn from(error: tokio_postgres::Error) -> Self {
        Self::Store(error.into())
    }
}

impl From<reqwest::Error> for StopReason {
    fn from(error: reqwest::Error) -> Self {
        Self::Failed(crate::http::fetch::describe(error))
    }
}

/// A client for a provider's API, with the remaining budget of one run.
pub struct ProviderApi {
    client: reqwest::Client,
    base_url: String,
    token: String,
    requests_left: u32,
    deadline: Instant,
    /// The last redirect of this run, so that later requests go straight to the new place.
    moved: Option<MovedPath>,
}

/// An event that the provider has sent, or tried to send.
pub struct ProviderDelivery {
    /// The provider's id for the event, which the event log stores as `provider_id`.
    pub id: String,
    pub at: OffsetDateTime,
    /// The status of the response that the provider got, if its API reports that.
    pub status: Option<u16>,
    /// The version of Stripe's API in which the event was created.
    pub api_version: Option<String>,
    /// GitHub's id of this attempt, or Stripe's event as JSON.
    pub content: String,
}

/// One page of the provider's list of deliveries, newest first.
pub struct DeliveryPage {
    pub deliveries: Vec<ProviderDelivery>,
    /// The provider's cursor for the next page. `None` on the last page.
    pub next: Option<String>,
}

/// How the webhook is set up at the provider. The inspector reads it from the stored report.
#[derive(Debug, Clone, Default, Serialize)]
pub struct WebhookSettings {
    /// Whether the webhook is enabled. None if that is unknown.
    pub is_enabled: Option<bool>,
    /// The only event types that the provider sends. None if it sends all, or if that is unknown.
    pub event_types: Option<Vec<String>>,
    /// The version of Stripe's API in which the webhook gets events. None means the account's
    /// default.
    #[serde(skip)]
    pub api_version: Option<String>,
    /// The URL of GitHub's webhook. It may contain a credential, so it is not stored.
    #[serde(skip)]
    pub url: Option<String>,
}

impl WebhookSettings {
    /// Creates the settings. In `types`, both GitHub and Stripe write `*` for all event types.
    pub fn new(is_enabled: Option<bool>, types: Vec<String>) -> Self {
        let sends_all = types.iter().any(|name| name == "*");
        Self {
            is_enabled,
            event_types: if sends_all { None } else { Some(types) },
            api_version: None,
            url: None,
        }
    }

    /// The path and query with which the webhook's requests reach this source. None if the URL is
    /// unknown, or has another path, which a proxy rewrites.
    pub fn target(&self, source: &str) -> Option<&str> {
        let url = self.url.as_deref()?.split('#').next()?;
        let route = format!("/ingest/{source}");
        let target = &url[url.find(&route)?..];

        let after_route = target[route.len()..].chars().next();
        matches!(after_route, None | Some('/' | '?')).then_some(target)
    }

    /// Whether the API has returned this event in another version than the webhook would get.
    pub fn has_other_version(&self, delivery: &ProviderDelivery) -> bool {
        match (&self.api_version, &delivery.api_version) {
            (Some(expected), Some(actual)) => expected != actual,
            _ => false,
        }
    }
}

pub struct ApiResponse {
    pub body: Vec<u8>,
    pub headers: HeaderMap,
}

impl ProviderApi {
    pub fn new(client: reqwest::Client, recover: &RecoverSettings, token: String) -> Self {
        let deadline = Instant::now() + MAX_TIME;
        Self {
            client,
            base_url: recover.api_url.clone(),
            token,
            requests_left: MAX_REQUESTS,
            deadline,
            moved: None,
        }
    }

    /// The address of the API, without a slash at the end.
    pub fn base_url(&self) -> &str {
        &self.base_url
    }

    /// How many requests this run may still send.
    pub fn requests_left(&self) -> u32 {
        self.requests_left
    }

    /// Sends one request and reads its response. Follows redirects within the API's origin, with
    /// the same method. Any other status but 2xx is an error.
    pub async fn call(
        &mut self,
        method: Method,
        path: &str,
        query: &[(&str, &str)],
    ) -> Result<ApiResponse, StopReason> {
        let mut url = Url::parse(&format!("{}/{path}", self.base_url))
            .map_err(|error| StopReason::Setup(format!("`api_url` is invalid: {error}")))?;
        if !query.is_empty() {
            url.query_pairs_mut().extend_pairs(query);
        }

        let configured_path = url.path().to_owned();
        if let Some(moved) = &self.moved {
            moved.apply(&mut url);
        }

        for _ in 0..=MAX_REDIRECTS {
            let (status, response) = self.send(&method, &url).await?;
            if status.is_success() {
                return Ok(response);
            }

            let location = header_text(&response.headers, "location");
            let Some(target) = redirects::target(&url, status, location) else {
                let now = OffsetDateTime::now_utc();
                return Err(classify_failure(
                    status,
                    &response.headers,
                    &response.body,
                    now,
                ));
            };
            self.moved = Some(MovedPath::between(&configured_path, target.path()));
            url = target;
        }

        let message = format!("it redirects more than {MAX_REDIRECTS} times");
        Err(StopReason::Failed(message))
    }

    async fn send(
        &mut self,
        method: &Method,
        url: &Url,
    ) -> Result<(StatusCode, ApiResponse), StopReason> {
        if self.requests_left == 0 || Instant::now() > self.deadline {
            return Err(StopReason::BudgetExhausted);
        }
        self.requests_left -= 1;

        let mut request = self.client.request(method.clone(), url.clone());
        // The library omits the length of an empty body, and servers may respond with 411.
        if *method == Method::POST {
            request = request.header(CONTENT_LENGTH, 0);
        }

        let response = request.bearer_auth(&self.token).send().await?;
        let status = response.status();
        let headers = response.headers().clone();
        let body = read_body(response).await?;
        Ok((status, ApiResponse { body, headers }))
    }
}

async fn read_body(mut response: reqwest::Response) -> Result<Vec<u8>, StopReason> {
    let mut body = Vec::new();
    while let Some(chunk) = response.chunk().await? {
        if body.len() + chunk.len() > MAX_RESPONSE_BYTES {
            return Err(StopReason::Failed(format!(
                "a response is longer than {MAX_RESPONSE_BYTES} bytes"
            )));
        }
        body.extend_from_slice(&chunk);
    }
    Ok(body)
}

/// Decides what an unsuccessful response means for the run.
fn classify_failure(
    status: StatusCode,
    headers: &HeaderMap,
    body: &[u8],
    now: OffsetDateTime,
) -> StopReason {
    let may_be_rate_limit = matches!(status.as_u16(), 403 | 429 | 503);
    if may_be_rate_limit && let Some(wait) = rate_limit_wait(status, headers, body, now) {
        return StopReason::RateLimited(wait.clamp(MIN_WAIT, MAX_WAIT));
    }

    if matches!(status, StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN) {
        return StopReason::Denied(status);
    }
    if status.is_client_error() {
        return StopReason::Rejected(status);
    }

    let note = redirect::note(status.as_u16(), header_text(headers, "location"));
    let advice = if status.is_redirection() {
        "; the key goes to no other origin, so change `api_url` if the API has moved"
    } else {
        ""
    };
    StopReason::Failed(format!("it responds with {status}{note}{advice}"))
}

/// How long the response asks to wait. `None` if it shows no sign of a rate limit.
fn rate_limit_wait(
    status: StatusCode,
    headers: &HeaderMap,
    body: &[u8],
    now: OffsetDateTime,
) -> Option<Duration> {
    if let Some(value) = retry_after::value(status.as_u16(), |name| header_text(headers, name)) {
        return Some(retry_after::parse(value, now).unwrap_or(DEFAULT_WAIT));
    }

    if header_number(headers, "x-ratelimit-remaining") == Some(0) {
        let reset_at = header_number(headers, "x-ratelimit-reset")?;
        return Some(time_until(reset_at, now));
    }

    // GitHub sends its secondary limits as 403 without any of these headers.
    let body_names_limit = String::from_utf8_lossy(body).contains("rate limit");
    if status == StatusCode::TOO_MANY_REQUESTS || body_names_limit {
        return Some(DEFAULT_WAIT);
    }
    None
}

fn header_text<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    headers.get(name)?.to_str().ok()
}

fn header_number(headers: &HeaderMap, name: &str) -> Option<i64> {
    header_text(headers, name)?.trim().parse().ok()
}

/// The time from `now` to a Unix timestamp. Zero if that is in the past.
fn time_until(unix_timestamp: i64, now: OffsetDateTime) -> Duration {
    let seconds = unix_timestamp.saturating_sub(now.unix_timestamp());
    Duration::from_secs(seconds.max(0).unsigned_abs())
}

#[cfg(test)]
mod tests {
    use super::*;
    use time::macros::datetime;

    fn classify(status: u16, headers: &[(&'static str, &str)], body: &str) -> String {
        let headers = headers.iter().map(|(name, value)| {
            (
                reqwest::header::HeaderName::from_static(name),
                value.parse().expect("a value"),
            )
        });
        let status = StatusCode::from_u16(status).expect("a status");
        let now = datetime!(2026-01-01 00:00 UTC);

        let reason = classify_failure(status, &headers.collect(), body.as_bytes(), now);
        format!("{reason:?}")
    }

    #[test]
    fn rate_limits_are_not_taken_for_missing_permissions() {
        assert_eq!(
            classify(429, &[("retry-after", "7")], ""),
            "RateLimited(7s)"
        );
        assert_eq!(
            classify(503, &[("retry-after", "7")], ""),
            "RateLimited(7s)"
        );
        assert_eq!(
            classify(403, &[("retry-after", "Thu, 01 Jan 2026 00:10:00 GMT")], ""),
            "RateLimited(600s)"
        );
        assert_eq!(
            classify(403, &[("retry-after", "soon")], ""),
            "RateLimited(60s)"
        );
        assert_eq!(
            classify(429, &[("retry-after", "60.5")], ""),
            "RateLimited(60.5s)"
        );

        let both = [("retry-after", "1876"), ("x-ratelimit-reset-after", "2")];
        assert_eq!(classify(429, &both, ""), "RateLimited(2s)");

        let exhausted_quota = [
            ("x-ratelimit-remaining", "0"),
            ("x-ratelimit-reset", "1767225630"),
        ];
        assert_eq!(classify(403, &exhausted_quota, ""), "RateLimited(30s)");

        assert_eq!(
            classify(403, &[], "You have exceeded a secondary rate limit"),
            "RateLimited(60s)",
            "GitHub names no time"
        );
        assert_eq!(classify(429, &[], ""), "RateLimited(60s)");
        assert_eq!(
            classify(429, &[("retry-after", "99999999")], ""),
            "RateLimited(21600s)"
        );

        assert_eq!(
            classify(
                403,
                &[("x-ratelimit-remaining", "4999")],
                "Resource not accessible"
            ),
            "Denied(403)"
        );
        assert_eq!(
            classify(401, &[("x-ratelimit-remaining", "0")], ""),
            "Denied(401)"
        );
        assert_eq!(classify(422, &[], ""), "Rejected(422)");

        let moved = classify(301, &[("location", "https://example.com/a?key=k")], "");
        assert!(
            moved.contains("redirects to https://example.com; the key goes to no other"),
            "{moved}"
        );
        assert!(classify(502, &[], "").starts_with("Failed"));
    }
}
