//! Events in Stripe's API. Stripe retries for three days and lists events for thirty. It does not redeliver on request,
//! so ingest stores what the API returns.

use super::api::{Api, DeliveryPage, ProviderDelivery, Stop};
use reqwest::Method;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::value::RawValue;
use time::{Duration, OffsetDateTime};

/// Maximum number of types that the API accepts as a filter.
const MAX_TYPES: usize = 20;
/// The first attempt for a newer event may still be on its way.
const FIRST_ATTEMPT: Duration = Duration::MINUTE;

#[derive(Debug, Deserialize)]
struct List<T> {
    data: Vec<T>,
    has_more: bool,
}

#[derive(Debug, Deserialize)]
struct Endpoint {
    id: String,
    url: String,
    enabled_events: Vec<String>,
}

#[derive(Debug, Deserialize)]
struct Event {
    id: String,
    #[serde(with = "time::serde::timestamp")]
    created: OffsetDateTime,
    r#type: String,
}

/// The event types that the webhook gets; `*` stands for all. Without `hook`, finds the webhook by its URL.
pub async fn enabled_types(
    api: &mut Api,
    hook: Option<&str>,
    source: &str,
) -> Result<Vec<String>, Stop> {
    let list: List<Endpoint> = get(api, "v1/webhook_endpoints", &[("limit", "100")]).await?;
    let path = format!("/ingest/{source}");
    let is_ours = |endpoint: &Endpoint| match hook {
        Some(id) => endpoint.id == id,
        None => endpoint
            .url
            .split(['?', '#'])
            .next()
            .is_some_and(|url| url.ends_with(&path)),
    };
    // Staging and production often differ only in the host, and in their event types.
    let found: Vec<Endpoint> = list.data.into_iter().filter(is_ours).collect();
    <[_; 1]>::try_from(found).map(|[endpoint]| endpoint.enabled_events).map_err(|found| {
        let count = found.len();
        let wanted = hook.map_or_else(|| format!("a URL that ends in {path}"), |id| format!("the id {id}"));
        Stop::Setup(format!(
            "the Stripe account has {count} webhook endpoints with {wanted}: set `hook` to the id of yours"
        ))
    })
}

/// One page of the events that Stripe could not deliver, or with `delivered_too` of all, newest first. `until` and
/// `now` limit their time.
pub async fn page(
    api: &mut Api,
    types: &[String],
    until: OffsetDateTime,
    now: OffsetDateTime,
    cursor: Option<&str>,
    delivered_too: bool,
) -> Result<DeliveryPage, Stop> {
    let since = until.unix_timestamp().to_string();
    let before = (now - FIRST_ATTEMPT).unix_timestamp().to_string();
    let mut query = vec![
        ("limit", "100"),
        ("created[gte]", since.as_str()),
        ("created[lte]", before.as_str()),
    ];
    query.extend((!delivered_too).then_some(("delivery_success", "false")));
    query.extend(cursor.map(|cursor| ("starting_after", cursor)));
    let all = types.iter().any(|kind| kind == "*");
    if !all && types.len() <= MAX_TYPES {
        query.extend(types.iter().map(|kind| ("types[]", kind.as_str())));
    }
    let list: List<Box<RawValue>> = get(api, "v1/events", &query).await?;
    let (mut sent, mut last) = (Vec::new(), None);
    for raw in list.data {
        let event: Event = serde_json::from_str(raw.get()).map_err(unexpected)?;
        last = Some(event.id.clone());
        if all || types.contains(&event.r#type) {
            sent.push(ProviderDelivery {
                id: event.id,
                at: event.created,
                status: None,
                content: raw.get().to_owned(),
            });
        }
    }
    Ok(DeliveryPage {
        sent,
        next: last.filter(|_| list.has_more),
    })
}

async fn get<T: DeserializeOwned>(
    api: &mut Api,
    path: &str,
    query: &[(&str, &str)],
) -> Result<T, Stop> {
    serde_json::from_slice(&api.call(Method::GET, path, query).await?.body).map_err(unexpected)
}

fn unexpected(error: serde_json::Error) -> Stop {
    Stop::Failed(format!("a response is not as documented: {error}"))
}
