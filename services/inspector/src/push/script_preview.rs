//! Runs a script on stored events, and sends nothing.

use super::{OperatorError, filter};
use crate::event_log::store::erased;
use crate::http::RequestContext;
use crate::http::error::Error;
use crate::ui::body::DisplayedBody;
use bytes::Bytes;
use hooks_core::event::Event;
use hooks_core::{FieldError, Secret, Timestamp};
use hooks_filter::Filter;
use hooks_http1::Request;
use hooks_inspector_api::push::{
    PreviewedEvent, ScriptPreview, ScriptPreviewRequest, ScriptResult, Subscription,
};
use hooks_outgoing::script::{self, Outcome};
use hooks_outgoing::{Draft, OutgoingEvent, RequestPlan, Script, SendReason, Signing};
use hooks_push_api::settings::SubscriptionSettings;
use hooks_verify::{Header, Locations};
use serde_json::json;
use std::time::{Duration, Instant};
use time::OffsetDateTime;
use url::Url;

/// After this time, a preview starts no further event. Even with [`CHILD_PROCESS_WAIT`] added, the
/// response then comes before the route's timeout of 30 seconds.
const TIME_BUDGET: Duration = Duration::from_secs(15);
/// Scripts run in shared child processes. This is how long a run waits for a free one.
const CHILD_PROCESS_WAIT: Duration = Duration::from_secs(5);
/// How much of each body is shown. Twenty such bodies keep the response near one megabyte.
const MAX_SHOWN_BYTES: usize = 64 * 1024;
/// When a script is saved, it is run on this many events, to try it on several event types.
const DRY_RUN_EVENTS: usize = 10;
/// The time limit of that dry run. The response must not time out, because it may contain the only
/// copy of a new secret.
const DRY_RUN_TIME: Duration = Duration::from_secs(8);

/// The subscription for which a script runs. It need not be saved.
#[derive(Debug, Clone, Copy)]
pub struct ScriptTarget<'a> {
    /// Tells the scripts of different subscriptions apart, such as by their ids.
    pub key: &'a str,
    pub source: &'a str,
    pub settings: &'a SubscriptionSettings,
}

impl<'a> From<&'a Subscription> for ScriptTarget<'a> {
    fn from(subscription: &'a Subscription) -> Self {
        Self {
            key: &subscription.id,
            source: &subscription.source,
            settings: &subscription.settings,
        }
    }
}

/// Runs the request's script, or else the subscription's, on the newest events that match the
/// subscription's filter.
///
/// # Errors
/// 400 if `last` is out of range or the script is missing or invalid, 503 if no child
/// process is free. A script that fails for an event is a result, not an error.
pub(crate) async fn preview(
    context: &RequestContext,
    subscription: ScriptTarget<'_>,
    request: ScriptPreviewRequest,
) -> Result<ScriptPreview, Error> {
    let started = Instant::now();
    let last = request.last.unwrap_or(ScriptPreviewRequest::DEFAULT_EVENTS);
    let max = ScriptPreviewRequest::MAX_EVENTS;
    if !(1..=max).contains(&last) {
        return Err(Error::invalid(format!(
            "last: must be a whole number from 1 to {max}"
        )));
    }

    let stored_script = subscription.settings.transform.as_ref();
    let Some(script) = request.transform.as_ref().or(stored_script) else {
        let message = "is required, because the subscription has no script";
        return Err(Error::invalid_field("transform", message));
    };
    let scripts = &context.state.scripts;
    scripts.check(script).await.map_err(OperatorError::from)?;

    let events = newest(context, subscription, last as usize).await?;
    let mut preview = ScriptPreview::default();
    for event in events {
        let ScriptRun { result, logs } = run(context, subscription, script, &event).await?;
        preview.events.push(PreviewedEvent {
            sequence: event.sequence,
            received_at: Timestamp(event.received_at),
            event_type: event.event_type,
            result,
            logs,
        });

        if started.elapsed() > TIME_BUDGET {
            break;
        }
    }

    remove_erased(context, subscription.source, &mut preview).await?;
    Ok(preview)
}

/// Removes the events that were erased while the script ran.
async fn remove_erased(
    context: &RequestContext,
    source: &str,
    preview: &mut ScriptPreview,
) -> Result<(), Error> {
    let event_keys: Vec<_> = preview
        .events
        .iter()
        .map(|event| (source, event.sequence))
        .collect();
    let erased = erased::among(&*context.connection().await?, &event_keys).await?;

    preview
        .events
        .retain(|event| !erased.contains(&(source.to_owned(), event.sequence)));
    Ok(())
}

/// Tries the script of a subscription that was just saved, if it has one. This never fails, because
/// the change is already stored.
pub(crate) async fn warnings(context: &RequestContext, subscription: &Subscription) -> Vec<String> {
    let Some(script) = &subscription.settings.transform else {
        return Vec::new();
    };

    match tokio::time::timeout(
        DRY_RUN_TIME,
        first_failure(context, subscription.into(), script),
    )
    .await
    {
        Ok(Ok(failure)) => failure.into_iter().collect(),
        _ => vec![
            "the script could not be tried on recent events; check it with `subscriptions preview`"
                .to_owned(),
        ],
    }
}

/// Describes the first recent event for which the script fails. Without events, it tries a sample.
async fn first_failure(
    context: &RequestContext,
    subscription: ScriptTarget<'_>,
    script: &str,
) -> Result<Option<String>, Error> {
    let source = subscription.source;
    let events = newest(context, subscription, DRY_RUN_EVENTS).await?;

    if events.is_empty()
        && let ScriptResult::Error { message } = run(context, subscription, script, &sample(source))
            .await?
            .result
    {
        return Ok(Some(format!(
            "the script fails for a sample event, which may lack the fields of real ones: {message}"
        )));
    }

    for event in events {
        let result = run(context, subscription, script, &event).await?.result;
        let ScriptResult::Error { message } = result else {
            continue;
        };

        // The message can quote an event that was erased meanwhile.
        let db = context.connection().await?;
        let sequence = event.sequence;
        if erased::among(&db, &[(source, sequence)]).await?.is_empty() {
            return Ok(Some(format!(
                "the script fails for {source}/{sequence}, so such events are not sent: {message}"
            )));
        }
    }

    Ok(None)
}

/// Builds a sample event. It has the members that all alerts have, so that scripts for alerts pass.
fn sample(source: &str) -> Event {
    let now = OffsetDateTime::now_utc();
    let event_type = "hooks.test";
    let body =
        json!({"type": event_type, "text": "This is a test from hooks.", "at": Timestamp(now)});

    Event {
        source: source.to_owned(),
        sequence: 0,
        received_at: now,
        event_id: hooks_core::event::ids::test_id(now),
        provider_id: None,
        event_type: Some(event_type.to_owned()),
        provider_timestamp: None,
        method: "POST".to_owned(),
        target: format!("/ingest/{source}").into_bytes(),
        headers: vec![(b"Content-Type".to_vec(), b"application/json".to_vec())],
        has_raw_headers: true,
        remote_addr: None,
        body: body.to_string().into(),
        body_sha256: Vec::new(),
    }
}

/// The newest events that match the subscription's filter.
async fn newest(
    context: &RequestContext,
    subscription: ScriptTarget<'_>,
    count: usize,
) -> Result<Vec<Event>, Error> {
    let filter = Filter::try_from(subscription.settings.r#where.as_ref().unwrap_or(&json!({})))
        .map_err(|errors| Error::invalid(errors.to_string()))?;
    filter::newest_matching(context, subscription.source, filter, count).await
}

/// What a script did with one event.
struct ScriptRun {
    result: ScriptResult,
    /// The output of `console.log`.
    logs: Vec<String>,
}

async fn run(
    context: &RequestContext,
    subscription: ScriptTarget<'_>,
    script: &str,
    event: &Event,
) -> Result<ScriptRun, OperatorError> {
    let plan = plan(subscription.settings)?;
    let run = build(
        context,
        Some(runnable(context, subscription, script)),
        event,
        &plan,
        Draft::without_hidden_headers,
        |draft, _| describe_request(draft.url, draft.request),
    );
    run.await
}

/// Builds the request that a replay of this event would send, with the code that push-workers use.
/// The request is signed with `secret`. The provider's credentials are masked, and those of the
/// subscription are left out.
pub(crate) async fn replayed_request(
    context: &RequestContext,
    subscription: &Subscription,
    event: &Event,
    secret: &Secret,
) -> Result<ScriptResult, OperatorError> {
    let settings = &subscription.settings;
    let secrets = vec![secret.clone()];
    let plan = RequestPlan {
        signing: settings
            .signing
            .preset()
            .and_then(|name| Signing::preset(name, &secrets).ok()),
        secrets,
        // Headers are masked below, but a credential in the path would be shown.
        forward_credentials: settings.forward_credentials && !settings.preserve_path,
        ..plan(settings)?
    };

    let reason = SendReason::Attempt {
        delivery: "dlv_…",
        number: 1,
        replay: true,
    };
    let script = settings.transform.as_deref();
    let script = script.map(|text| runnable(context, subscription.into(), text));
    let run = build(
        context,
        script,
        event,
        &plan,
        Draft::with_hidden_headers_masked,
        |draft, outgoing| match draft.finish(
            outgoing,
            &plan,
            None,
            reason,
            OffsetDateTime::now_utc(),
        ) {
            Ok((url, request)) => describe_request(url, request),
            Err(error) => ScriptResult::Error {
                message: error.to_string(),
            },
        },
    );
    Ok(run.await?.result)
}

fn plan(settings: &SubscriptionSettings) -> Result<RequestPlan, OperatorError> {
    Ok(RequestPlan {
        url: Url::parse(&settings.url).map_err(|_| FieldError::new("url", "is not a valid URL"))?,
        preserve_method: settings.preserve_method,
        preserve_path: settings.preserve_path,
        keep_proxy_headers: settings.keep_proxy_headers,
        // A preview shows no credential, neither the sender's nor the subscription's, and no
        // signature of the relay.
        forward_credentials: false,
        headers: Vec::new(),
        signing: None,
        secrets: Vec::new(),
    })
}

fn runnable<'a>(
    context: &'a RequestContext,
    subscription: ScriptTarget<'a>,
    text: &'a str,
) -> Script<'a> {
    Script {
        runner: &context.state.scripts,
        key: subscription.key,
        text,
        wait: CHILD_PROCESS_WAIT,
    }
}

/// Whether a masked body may still have the source's credential. Masking reads bytes, whereas a
/// script gets the body decompressed and in UTF-8.
fn may_still_contain_credential(locations: &Locations, headers: &[Header], body: &Bytes) -> bool {
    if !locations.has_credential_in_body() {
        return false;
    }

    let converted = DisplayedBody::read(headers, body, None, locations);
    converted.format.is_compressed() || converted.conversion_exposed_credential()
}

/// Drafts the request for an event, removes credentials with `hide`, runs the script if there is
/// one, and passes the draft to `describe`.
async fn build(
    context: &RequestContext,
    script: Option<Script<'_>>,
    event: &Event,
    plan: &RequestPlan,
    hide: fn(Draft, &OutgoingEvent<'_>) -> Draft,
    describe: impl FnOnce(Draft, &OutgoingEvent<'_>) -> ScriptResult,
) -> Result<ScriptRun, OperatorError> {
    let locations = context.state.schemes.locations(&event.source);
    let body = locations
        .masked_body(&event.headers, &event.body)
        .map_or(event.body.clone(), Into::into);
    if may_still_contain_credential(&locations, &event.headers, &body) {
        let message = "no preview is available, because the credential in this body cannot be \
            masked in its encoding";
        return Ok(ScriptRun {
            result: ScriptResult::Error {
                message: message.to_owned(),
            },
            logs: Vec::new(),
        });
    }

    let outgoing = OutgoingEvent {
        body: &body,
        body_sha256: &[],
        ..OutgoingEvent::new(event, &locations)
    };

    let draft = match Draft::new(&outgoing, plan) {
        Ok(draft) => hide(draft, &outgoing),
        Err(error) => {
            let message = error.to_string();
            return Ok(ScriptRun {
                result: ScriptResult::Error { message },
                logs: Vec::new(),
            });
        }
    };

    let Some(script) = script else {
        return Ok(ScriptRun {
            result: describe(draft, &outgoing),
            logs: Vec::new(),
        });
    };

    let run = draft.transform(&outgoing, plan, script).await;

    let result = match run.result {
        Ok(Outcome::Send(draft)) => describe(*draft, &outgoing),
        Ok(Outcome::Cancel) => ScriptResult::Cancel,
        Err(script::Error::Script(error)) => ScriptResult::Error {
            message: error.to_string(),
        },
        Err(error) => return Err(error.into()),
    };
    Ok(ScriptRun {
        result,
        logs: run.logs,
    })
}

fn describe_request(url: Url, request: Request) -> ScriptResult {
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    ScriptResult::Send {
        url: url.into(),
        headers: request
            .headers
            .iter()
            .map(|(name, value)| [text(name), text(value)])
            .collect(),
        body: text(&request.body[..request.body.len().min(MAX_SHOWN_BYTES)]),
        body_bytes: request.body.len(),
        method: request.method,
    }
}
