//! The API routes for subscriptions, and the notes and advice that their responses and pages share.

use crate::http::error::Error;
use crate::http::{
    Created, Json, NoContent, OptionalJson, PartialJson, Query, RequestContext, WithHeader,
};
use crate::push::{
    credential, encrypted, ordering, script_preview, secrets, settings_context, subscriptions,
    test_requests, timeout,
};
use crate::ui::wording;
use hooks_core::api::Page;
use hooks_core::event::delivery::SubscriptionId;
use hooks_core::{ExposeSecret as _, FieldError, Secret};
use hooks_http1::destination::origin;
use hooks_input::{body, name};
use hooks_inspector_api::ErrorCode;
use hooks_inspector_api::push::{
    Attempt, PauseRequest, RotateSecretRequest, Subscription, SubscriptionQuery, SubscriptionTest,
    SubscriptionWithSecret, TestResult, UpdateSubscriptionQuery, UpdatedSubscription,
};
use hooks_push_api::alerts::AlertFormat;
use hooks_push_api::encrypted::EncryptedSetting;
use hooks_push_api::rejection::{self, READ_FIRST};
use hooks_push_api::settings::{NewSubscription, SubscriptionSettings, sign_by_default};
use hooks_push_api::{KeyPreview, Outcome, RemovedCredential};
use hooks_verify::{SignatureObstacle, signs_forms, signs_url};
use serde_json::{Map, Value, json};
use std::time::Duration;

/// Notes on how the subscription's requests are signed and authenticated.
pub fn notes(context: &RequestContext, subscription: &Subscription) -> Vec<String> {
    let mut notes = Vec::new();
    notes.extend(unreadable_settings_note(context, subscription));
    notes.extend(secrets::rotation(subscription));
    notes.extend(late_events_note(context, subscription));
    if has_signed_url(context, subscription) {
        notes.extend(signature_advice(context, subscription));
    }
    notes.extend(timeout::note(&context.state, subscription));
    notes.extend(credential::note(context, subscription));
    notes.extend(response_note(context, subscription));
    notes
}

/// Warns that an action in the handler's response is lost, if the provider would act on it.
fn response_note(context: &RequestContext, subscription: &Subscription) -> Option<String> {
    let source = context.state.source(&subscription.source)?;
    let reader = hooks_verify::ResponseReader::of(&source.verifier)?;
    if !reader.is_usual() {
        return None;
    }
    Some(reader.note().trim_end_matches('.').to_owned())
}

/// The name of the provider whose signature reaches the receiver. None if the subscription has a
/// script, because a script may remove the signature.
pub fn signing_provider(
    context: &RequestContext,
    subscription: &Subscription,
) -> Option<&'static str> {
    let scheme = context.state.schemes.get(&subscription.source)?;
    let has_script = subscription
        .encrypted_names
        .contains(&EncryptedSetting::Transform);
    if !forwards_signature(context, subscription) || has_script {
        return None;
    }

    let preset = hooks_verify::preset(&scheme.verifier).filter(|preset| preset.setup.is_some());
    Some(preset.map_or("the provider", |preset| preset.title))
}

/// Whether the source's provider signs its requests, and a handler can go on checking that.
pub fn forwards_signature(context: &RequestContext, subscription: &Subscription) -> bool {
    if let Some(credential) = credential::of_source(context, &subscription.source)
        && credential.is_signature
        && (credential.expires || !subscription.settings.forward_credentials)
    {
        return false;
    }

    let scheme = context.state.schemes.get(&subscription.source);
    let provider_signs = scheme
        .is_some_and(|scheme| scheme.body_protected || scheme.time_protected)
        && !context.state.is_published(&subscription.source);
    provider_signs && subscription.settings.signing.keeps_provider_signature()
}

fn has_signed_url(context: &RequestContext, subscription: &Subscription) -> bool {
    let source = context.state.source(&subscription.source);
    source.is_some_and(|source| signs_url(&source.verifier))
}

/// Says why a handler can't check the provider's signature behind a relay, if that is so.
pub fn signature_advice(context: &RequestContext, subscription: &Subscription) -> Option<String> {
    let source = context.state.source(&subscription.source)?;
    rejection::signature_advice(
        &source.verifier,
        &subscription.settings.signing,
        &subscription.id,
        subscription.declared,
    )
}

/// A note for a new signing secret, which keeps users from putting it in place of the provider's
/// secret in a handler that already works.
pub fn secret_advice(context: &RequestContext, subscription: &Subscription) -> Option<String> {
    let provider = signing_provider(context, subscription)?;
    Some(format!("Not needed to check the signature of {provider}."))
}

/// Warns that a test request is JSON, if the subscription signs like a provider that sends forms.
fn form_advice(subscription: &Subscription) -> Option<String> {
    let preset = hooks_verify::preset(subscription.settings.signing.preset()?)?;
    if !signs_forms(preset.verifier) {
        return None;
    }

    Some(format!(
        "A test request is JSON, so a handler that expects a form from {} rejects it. To try the \
         subscription, make sure that it has your handler's secret, and let the provider send an \
         event to {}.",
        preset.title, subscription.source
    ))
}

/// Explains to an administrator why the encrypted settings are missing.
fn unreadable_settings_note(
    context: &RequestContext,
    subscription: &Subscription,
) -> Option<String> {
    let is_missing = !subscription.encrypted_names.is_empty()
        && subscription.settings.encrypted().names().is_empty();
    if !is_missing || !context.caller.is_admin() {
        return None;
    }

    let note = "the inspector cannot decrypt the credentials or the script; add their key to \
                HOOKS_SECRET_KEYS, or set them again";
    Some(note.to_owned())
}

/// Warns if a handler that checks the provider's signature will reject late events.
fn late_events_note(context: &RequestContext, subscription: &Subscription) -> Option<String> {
    let source = &subscription.source;
    let scheme = context.state.schemes.get(source)?;
    if !subscription.settings.signing.keeps_provider_signature() {
        return None;
    }

    if subscription.renews_signatures == Some(false) {
        let note = "the provider's signature cannot be renewed, because ingest has not handed over \
                    the secret; check that ingest runs with this source and with HOOKS_SECRET_KEYS";
        return Some(note.to_owned());
    }
    if let Some(note) = not_renewable_note(context, source) {
        // A signed URL has its own note.
        if has_signed_url(context, subscription) {
            return Some(note);
        }
        return signature_advice(context, subscription).or(Some(note));
    }
    if subscription.renews_signatures == Some(true) {
        return None;
    }

    let is_on =
        subscription.settings.renew_signatures && context.state.source(source)?.renew_signatures;
    if is_on || !scheme.time_protected {
        return None;
    }

    let mut note = "`renew_signatures` is off, so late events keep their old signature".to_owned();
    if let Some(lifetime) = scheme.signature_lifetime {
        let lifetime = wording::duration(lifetime.as_secs_f64());
        note += &format!(", which expires after {lifetime}");
    }
    Some(format!("{note}; turn it on, {OLD_SIGNATURE_ADVICE}"))
}

/// Warns if the provider's signature ages during the wait of `debounce`, and is not renewed.
fn ageing_warning(context: &RequestContext, subscription: &Subscription) -> Option<String> {
    let period = subscription.settings.debounce?;
    late_events_note(context, subscription)?;

    Some(format!(
        "events wait {period}, and the provider's signature is not renewed; if it gets too old, \
         {OLD_SIGNATURE_ADVICE}"
    ))
}

const OLD_SIGNATURE_ADVICE: &str =
    "let the handler check X-Hooks-Signature instead, or turn off its check of the time";

/// Why the signatures of a source cannot be renewed, and what a handler must do instead.
pub fn not_renewable_note(context: &RequestContext, source: &str) -> Option<String> {
    let reason = context.state.schemes.get(source)?.not_renewable?;
    let verifier = &context.state.source(source)?.verifier;
    if let Some(obstacle @ SignatureObstacle::TimeInBody(_)) = SignatureObstacle::of(verifier) {
        return Some(obstacle.note());
    }

    Some(format!(
        "late events of {source} keep the provider's old signature, because {reason}; \
         {OLD_SIGNATURE_ADVICE}"
    ))
}

/// Advice for a receiver that may have rejected a late event because of the provider's old
/// signature in this attempt.
pub fn old_signature_advice(age_seconds: f64, attempt: &Attempt) -> String {
    let age = wording::duration(age_seconds);
    let advice = match attempt.signature {
        Some(renewal) => wording::signature(renewal).to_owned(),
        None => format!("It was not renewed: {OLD_SIGNATURE_ADVICE}."),
    };

    if attempt.outcome == Outcome::Succeeded {
        return format!(
            "The provider's signature was {age} old and had expired, so check that \
             your handler has processed the event. {advice}"
        );
    }
    format!(
        "The receiver may have rejected the provider's signature, which was {age} old. {advice}"
    )
}

fn with_notes(context: &RequestContext, subscription: Subscription) -> Subscription {
    Subscription {
        notes: notes(context, &subscription),
        ..subscription
    }
}

/// Adds the encrypted settings, with masks in place of secrets, if the caller is an administrator.
async fn add_encrypted(
    context: &RequestContext,
    subscriptions: &mut [Subscription],
) -> Result<(), Error> {
    let has_any = subscriptions
        .iter()
        .any(|subscription| !subscription.encrypted_names.is_empty());

    if has_any
        && context.caller.is_admin()
        && let Some(keyring) = &context.state.keyring
    {
        encrypted::add_masked(&*context.connection().await?, keyring, subscriptions).await?;
    }
    Ok(())
}

async fn with_encrypted(
    context: &RequestContext,
    mut subscription: Subscription,
) -> Result<Subscription, Error> {
    add_encrypted(context, std::slice::from_mut(&mut subscription)).await?;
    Ok(subscription)
}

/// Lists the subscriptions that the caller may see, sorted by name, without their encrypted
/// settings.
pub(crate) async fn visible(
    context: &RequestContext,
    source: Option<&str>,
) -> Result<Vec<Subscription>, Error> {
    let visible = context.caller.visible_sources();
    let all = subscriptions::list(&*context.connection().await?, source).await?;

    Ok(all
        .into_iter()
        .filter(|subscription| visible.covers(&subscription.source))
        .map(|subscription| redact_url(context, subscription))
        .collect())
}

/// A URL without its query, which may contain a credential of the receiver.
pub fn shown_url(url: &str) -> String {
    match url.split_once('?') {
        Some((before, _)) => format!("{before}?…"),
        None => url.to_owned(),
    }
}

/// Like [`shown_url`], but also hides the path of a chat's webhook, because anybody who knows that
/// path can post to the chat.
pub fn listed_url(subscription: &Subscription) -> String {
    url_without_secrets(&subscription.settings, &subscription.source)
}

/// Like [`listed_url`], for settings that were not redacted for the caller. Only administrators see
/// more than the origin.
pub fn url_for_caller(
    context: &RequestContext,
    settings: &SubscriptionSettings,
    source: &str,
) -> String {
    if !context.caller.is_admin() {
        return origin(&settings.url);
    }
    url_without_secrets(settings, source)
}

fn url_without_secrets(settings: &SubscriptionSettings, source: &str) -> String {
    let url = &settings.url;
    if settings.may_be_chat(source) {
        format!("{}/…", origin(url))
    } else {
        shown_url(url)
    }
}

/// Hides the path and query of the URL from everybody but administrators.
fn redact_url(context: &RequestContext, mut subscription: Subscription) -> Subscription {
    if !context.caller.is_admin() {
        // Detect the format of alerts first, because that needs the whole URL.
        subscription.settings.format = subscription.alert_format().unwrap_or_default();
        subscription.settings.url = origin(&subscription.settings.url);
    }
    subscription
}

pub(crate) async fn list(
    context: RequestContext,
    Query(query): Query<SubscriptionQuery>,
) -> Result<Json<Page<Subscription>>, Error> {
    // Reading only the source of a named subscription is cheaper than reading all.
    let mut source = query.source;
    if source.is_none()
        && let Some(name) = &query.name
    {
        let db = context.connection().await?;
        let its_source = subscriptions::source_of(&db, name).await?;
        // No source has an empty name, so an unknown subscription gives an empty list.
        source = Some(its_source.unwrap_or_default());
    }

    let mut all = visible(&context, source.as_deref()).await?;
    if let Some(name) = &query.name {
        all.retain(|subscription| subscription.settings.name == *name);
    }

    add_encrypted(&context, &mut all).await?;
    Ok(Json(all.into()))
}

/// Reads a new subscription from a request or a form, and derives its name if it has none.
pub fn parse_new_subscription(
    context: &RequestContext,
    mut fields: Map<String, Value>,
) -> Result<NewSubscription, Error> {
    if fields.contains_key("sources") {
        return Err(Error::invalid(
            "sources: a subscription has one source; send `source` instead",
        ));
    }

    let source = take_text(&mut fields, "source")?.ok_or_else(|| body::missing("source"))?;
    let url = take_text(&mut fields, "url")?.ok_or_else(|| body::missing("url"))?;
    let url = url.trim();
    let name = take_text(&mut fields, "name")?.unwrap_or_else(|| default_name(&source, url));

    sign_by_default(&mut fields, context.state.is_published(&source));
    fields.insert("source".into(), source.into());
    fields.insert("url".into(), url.into());
    fields.insert("name".into(), name.into());

    let mut new = NewSubscription::read(fields)?;
    if new.settings.timeout.is_none() {
        new.settings.timeout = timeout::default(&context.state, &new.source, &new.settings);
    }
    Ok(new)
}

/// Removes a member and returns its text. Null and blank text count as missing.
fn take_text(fields: &mut Map<String, Value>, name: &str) -> Result<Option<String>, FieldError> {
    let text = body::take::<Option<String>>(fields, name)?.flatten();
    Ok(text.filter(|text| !text.trim().is_empty()))
}

/// Derives a name such as `shop to example.com 3fa9c`. Five random hex digits make it unique.
fn default_name(source: &str, url: &str) -> String {
    let url = url::Url::parse(url).ok();
    let host = url.as_ref().and_then(url::Url::host_str).unwrap_or("?");
    let suffix = rand::random::<u32>() & 0xfffff;

    format!("{source} to {host} {suffix:05x}")
}

/// Fails unless the source is configured.
pub(super) fn ensure_source(context: &RequestContext, source: &str) -> Result<(), Error> {
    if !context.state.knows_source(source) {
        return Err(Error::invalid_as(
            ErrorCode::UnknownSource,
            format!("unknown source `{source}`"),
        ));
    }
    Ok(())
}

/// Creates a subscription to a source that is configured.
pub(crate) async fn create_subscription(
    context: &RequestContext,
    new: &NewSubscription,
) -> Result<(Subscription, Secret), Error> {
    ensure_source(context, &new.source)?;

    let created = subscriptions::create(
        &*context.connection().await?,
        &settings_context(context)?,
        new,
    )
    .await?;

    let subscription = with_encrypted(context, created.subscription).await?;
    Ok((subscription, created.secret))
}

pub(crate) async fn create(
    context: RequestContext,
    PartialJson(fields, _): PartialJson<NewSubscription>,
) -> Result<Created<SubscriptionWithSecret>, Error> {
    let new = parse_new_subscription(&context, fields)?;
    let (subscription, secret) = create_subscription(&context, &new).await?;

    let (key_preview, warnings) = try_new(&context, &subscription).await;
    Ok(Created(SubscriptionWithSecret {
        key_preview,
        warnings,
        ..with_secret(&context, subscription, &secret)
    }))
}

/// Tries the ordering key and the script of a new subscription on recent events. Returns the
/// preview of the ordering key, and all warnings.
pub(crate) async fn try_new(
    context: &RequestContext,
    subscription: &Subscription,
) -> (Option<KeyPreview>, Vec<String>) {
    let keys = ordering::try_keys(context, &subscription.source, &subscription.settings).await;
    let mut warnings = script_preview::warnings(context, subscription).await;
    warnings.extend(keys.warnings);
    warnings.extend(ageing_warning(context, subscription));
    warnings.extend(timeout::warning(&context.state, &subscription.settings));
    (keys.preview, warnings)
}

fn with_secret(
    context: &RequestContext,
    subscription: Subscription,
    secret: &Secret,
) -> SubscriptionWithSecret {
    SubscriptionWithSecret {
        secret_advice: secret_advice(context, &subscription),
        subscription: with_notes(context, subscription),
        signing_secret: secret.expose_secret().to_owned(),
        key_preview: None,
        warnings: Vec::new(),
    }
}

/// Fails with "not found" unless the caller may see the subscription in the path.
pub(crate) async fn ensure_visible(context: &RequestContext) -> Result<(), Error> {
    find(context).await?;
    Ok(())
}

/// Returns the subscription if the caller may see it.
pub(crate) async fn find(context: &RequestContext) -> Result<Subscription, Error> {
    let id = &context.id::<SubscriptionId>();
    // PostgreSQL rejects text with NUL.
    if id.contains('\0') {
        return Err(Error::NotFound("subscription"));
    }

    let subscription = subscriptions::show(&*context.connection().await?, id).await?;
    let visible = context.caller.visible_sources();
    if !visible.covers(&subscription.source) {
        return Err(Error::NotFound("subscription"));
    }

    with_encrypted(context, redact_url(context, subscription)).await
}

pub(crate) async fn show(context: RequestContext) -> Result<Json<Subscription>, Error> {
    let subscription = find(&context).await?;
    Ok(Json(with_notes(&context, subscription)))
}

/// Changes settings of a subscription if the caller may see it.
pub(crate) async fn change(
    context: &RequestContext,
    settings: &Map<String, Value>,
    accept_loss: bool,
) -> Result<UpdatedSubscription, Error> {
    let query = UpdateSubscriptionQuery {
        dry_run: false,
        accept_loss,
    };
    change_or_check(context, settings, &query).await
}

/// Fails if [`change`] would reject the settings. Saves nothing.
pub(crate) async fn check(
    context: &RequestContext,
    settings: &Map<String, Value>,
) -> Result<(), Error> {
    let query = UpdateSubscriptionQuery {
        dry_run: true,
        accept_loss: false,
    };
    change_or_check(context, settings, &query).await?;
    Ok(())
}

/// If the changes remove the timeout, sets the subscription's default timeout instead. A
/// subscription that has no timeout stays as it is.
pub(super) fn with_default_timeout(
    context: &RequestContext,
    before: &Subscription,
    mut changes: Map<String, Value>,
) -> Result<Map<String, Value>, Error> {
    let after = before.settings.with(&changes)?;
    if before.settings.timeout.is_some() && after.timeout.is_none() {
        let default = timeout::default(&context.state, &before.source, &after);
        changes.insert("timeout".to_owned(), json!(default));
    }
    Ok(changes)
}

async fn change_or_check(
    context: &RequestContext,
    settings: &Map<String, Value>,
    query: &UpdateSubscriptionQuery,
) -> Result<UpdatedSubscription, Error> {
    // Reject unknown members and wrong types before anything is read.
    SubscriptionSettings::default().with(settings)?;
    let before = find(context).await?;
    let settings = &with_default_timeout(context, &before, settings.clone())?;

    let db = context.connection().await?;
    let editor = settings_context(context)?;
    let mut updated = if query.dry_run {
        subscriptions::dry_run(&db, &editor, &before, settings).await?
    } else {
        let on_loss = if query.accept_loss {
            subscriptions::OnLoss::Accept
        } else {
            subscriptions::OnLoss::Refuse
        };
        subscriptions::update(&db, &editor, &before.id, settings, on_loss).await?
    };
    // If each request held two connections, the pool could deadlock.
    drop(db);

    let subscription = with_encrypted(context, updated.subscription).await?;
    updated.subscription = with_notes(context, subscription);

    // Apply the requested settings again, because after a dry run the subscription still has its
    // old ones.
    let mut edited = updated.subscription.clone();
    edited.settings = edited.settings.with(settings)?;
    if query.dry_run {
        // A dry run doesn't try the script, which may take seconds.
        edited.settings.transform = None;
    }

    let changed = &updated.changed;
    let (key_preview, mut warnings) = try_change(context, &edited, changed).await;
    warnings.extend(change_warnings(context, &before, &edited, changed));

    Ok(UpdatedSubscription {
        key_preview,
        warnings,
        ..updated
    })
}

/// Tries the script and the ordering key on recent events, if the `changed` settings affect them.
/// Returns the preview of a new ordering key, and the warnings.
pub(super) async fn try_change(
    context: &RequestContext,
    edited: &Subscription,
    changed: &[String],
) -> (Option<KeyPreview>, Vec<String>) {
    let has_changed = |setting: &str| changed.iter().any(|name| name == setting);
    let mut preview = None;
    let mut warnings = Vec::new();

    if has_changed("transform") || has_changed("where") {
        warnings = script_preview::warnings(context, edited).await;
    }

    let replaces_other_events =
        edited.settings.debounce.is_some() && (has_changed("debounce") || has_changed("where"));
    if has_changed("ordering_key") || replaces_other_events {
        let keys = ordering::try_keys(context, &edited.source, &edited.settings).await;
        warnings.extend(keys.warnings);
        if has_changed("ordering_key") {
            preview = keys.preview;
        }
    }
    (preview, warnings)
}

/// The warnings about a change that need no events.
pub(super) fn change_warnings(
    context: &RequestContext,
    before: &Subscription,
    edited: &Subscription,
    changed: &[String],
) -> Vec<String> {
    let has_changed = |setting: &str| changed.iter().any(|name| name == setting);
    let mut warnings = Vec::new();

    if has_changed("debounce") || has_changed("renew_signatures") {
        warnings.extend(ageing_warning(context, edited));
    }
    if has_changed("timeout") {
        warnings.extend(timeout::warning(&context.state, &edited.settings));
    }
    warnings.extend(ordering::overtaking_warning(before, &edited.settings));
    warnings
}

pub(crate) async fn update(
    context: RequestContext,
    (Query(query), PartialJson(fields, _)): (
        Query<UpdateSubscriptionQuery>,
        PartialJson<SubscriptionSettings>,
    ),
) -> Result<Json<UpdatedSubscription>, Error> {
    if fields.is_empty() {
        return Err(Error::invalid("the body has no settings to update"));
    }

    Ok(Json(change_or_check(&context, &fields, &query).await?))
}

/// The maximum length of the reason for a pause, as [`PauseRequest`] documents it.
const MAX_REASON_CHARS: usize = 200;

/// Checks the reason for a pause, and cuts it if it is too long.
pub fn parse_reason(text: Option<&str>) -> Result<Option<String>, Error> {
    let Some(text) = text else { return Ok(None) };
    name::check_text(text).map_err(|error| error.within("reason"))?;
    Ok(Some(text.chars().take(MAX_REASON_CHARS).collect()))
}

pub(crate) async fn pause(
    context: RequestContext,
    OptionalJson(input): OptionalJson<PauseRequest>,
) -> Result<NoContent, Error> {
    ensure_visible(&context).await?;
    let reason = parse_reason(input.reason.as_deref())?;

    let db = context.connection().await?;
    subscriptions::pause(&db, &context.actor(), &context.id(), reason.as_deref()).await?;
    Ok(NoContent)
}

pub(crate) async fn resume(context: RequestContext) -> Result<NoContent, Error> {
    ensure_visible(&context).await?;

    let db = context.connection().await?;
    subscriptions::resume(&db, &context.actor(), &context.id()).await?;
    Ok(NoContent)
}

pub(crate) async fn remove(context: RequestContext) -> Result<NoContent, Error> {
    ensure_visible(&context).await?;

    let db = context.connection().await?;
    subscriptions::delete(&db, &context.actor(), &context.id()).await?;
    Ok(NoContent)
}

const MAX_OVERLAP_SECONDS: u64 = 30 * 86_400;

/// Rotates the secret of the subscription that the path names. Returns the subscription and its new
/// secret.
pub(crate) async fn rotate(
    context: &RequestContext,
    secret: Option<Secret>,
    overlap_seconds: Option<u64>,
) -> Result<(Subscription, Secret), Error> {
    if overlap_seconds.is_some_and(|seconds| seconds > MAX_OVERLAP_SECONDS) {
        return Err(Error::invalid(format!(
            "overlap_seconds: must be at most {MAX_OVERLAP_SECONDS} (30 days)"
        )));
    }

    let overlap = overlap_seconds.map(Duration::from_secs);
    let db = context.connection().await?;
    let id = &context.id();
    let secret =
        secrets::rotate_secret(&db, &settings_context(context)?, id, secret, overlap).await?;
    let subscription = subscriptions::show(&db, id).await?;

    // If each request held two connections, the pool could deadlock.
    drop(db);
    Ok((with_encrypted(context, subscription).await?, secret))
}

pub(crate) async fn rotate_secret(
    context: RequestContext,
    OptionalJson(input): OptionalJson<RotateSecretRequest>,
) -> Result<Json<SubscriptionWithSecret>, Error> {
    ensure_visible(&context).await?;

    let chosen_secret = input.secret.map(Secret::from);
    let (subscription, secret) = rotate(&context, chosen_secret, input.overlap_seconds).await?;
    Ok(Json(with_secret(&context, subscription, &secret)))
}

/// Requests a test. `Location` is the path of its result.
pub(crate) async fn test(context: RequestContext) -> Result<WithHeader<NoContent>, Error> {
    let subscription = find(&context).await?;

    let db = context.connection().await?;
    let test = test_requests::request(&db, &context.actor(), &subscription.id).await?;

    let location = format!("/api/subscriptions/{}/tests/{test}", subscription.id);
    Ok(WithHeader(NoContent, "Location", location))
}

const UNSIGNED_TEST: &str = "A test does not have the provider's signature, so a handler that \
                             checks that signature will reject it.";
const UNCONFIRMED_TEST: &str = "Teams responds before it runs the workflow, so check that the \
                                message has appeared. If not, the workflow's run history says why.";

/// Reads the test that the path names.
pub(crate) async fn find_test(
    context: &RequestContext,
    subscription: &Subscription,
) -> Result<TestResult, Error> {
    let id = context.param("test");
    // PostgreSQL rejects text with NUL.
    if id.contains('\0') {
        return Err(Error::NotFound("test"));
    }

    let db = context.connection().await?;
    let test = test_requests::show(&db, &subscription.id, id, context.caller.role()).await?;
    let test = test.ok_or(Error::NotFound("test"))?;

    let note = test_note(context, subscription, &test).map(str::to_owned);
    if test.outcome == Some(Outcome::Timeout) {
        let advice = Some(timeout::advice(&context.state, subscription));
        return Ok(TestResult { test, note, advice });
    }

    let (id, source) = (&subscription.id, &subscription.source);
    let advice = credential::rejection_advice(context, &db, id, source, test.status).await?;
    let advice = test_advice(context, subscription, &test, advice)
        .or_else(|| rejected_test_advice(context, subscription, &test));
    Ok(TestResult { test, note, advice })
}

/// Advice for a test request that may have been rejected because tests never carry the source's
/// credential. `for_events` is the advice for real events, if the subscription removes their
/// credential.
fn test_advice(
    context: &RequestContext,
    subscription: &Subscription,
    test: &SubscriptionTest,
    for_events: Option<String>,
) -> Option<String> {
    let is_relevant = for_events.is_some() || subscription.settings.forward_credentials;
    if !is_relevant || !RemovedCredential::may_cause(test.status) {
        return None;
    }

    let source = &subscription.source;
    let credential = credential::of_source(context, source)?;
    let limit = format!("A test never has {credential}, so try an event of {source} instead.");
    match for_events {
        Some(advice) => Some(format!("{advice} {limit}")),
        None => Some(limit),
    }
}

/// Explains a rejected test that no credential of the source explains.
fn rejected_test_advice(
    context: &RequestContext,
    subscription: &Subscription,
    test: &SubscriptionTest,
) -> Option<String> {
    let is_rejected = test.error.is_some() && RemovedCredential::may_cause(test.status);
    if !is_rejected || subscription.alert_format().is_some() {
        return None;
    }

    if has_signed_url(context, subscription)
        && let Some(advice) = signature_advice(context, subscription)
    {
        return Some(advice + ".");
    }
    // A correct handler rejects an unsigned test, so nothing may be wrong.
    if test_note(context, subscription, test).is_some() {
        return None;
    }
    form_advice(subscription).or_else(|| Some(READ_FIRST.to_owned()))
}

/// Says why the response to a test may be misleading.
fn test_note(
    context: &RequestContext,
    subscription: &Subscription,
    test: &SubscriptionTest,
) -> Option<&'static str> {
    let status = test.status?;

    if forwards_signature(context, subscription) && !test.has_provider_signature {
        return Some(UNSIGNED_TEST);
    }

    if status == 202 && subscription.alert_format() == Some(AlertFormat::Teams) {
        return Some(UNCONFIRMED_TEST);
    }
    None
}

pub(crate) async fn show_test(context: RequestContext) -> Result<Json<TestResult>, Error> {
    let subscription = find(&context).await?;
    Ok(Json(find_test(&context, &subscription).await?))
}
