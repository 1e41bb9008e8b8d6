//! Suggests how to test a new subscription.
//!
//! The suggestions prefer a real event or a provider's sample to `subscriptions test`, whose body
//! has none of the provider's fields and so can make a correct handler fail.

use crate::client::Inspector;
use crate::client::definition::Definition;
use crate::client::signing::config_file;
use crate::discovery::ingest_url;
use crate::output::{Hint, hooksctl, labelled_command, note, printable, quoted};
use hooks_inspector_api::Role;
use hooks_inspector_api::push::{FilterPreview, Subscription};
use hooks_inspector_api::sources::{Source, SourceStatus};
use hooks_push_api::settings::StartPosition;
use hooks_verify::{can_sign, is_published};

/// Prints the commands that get a first event to the receiver and show its response.
///
/// `preview` has the stored events that the subscription's filter matches.
pub async fn suggest(
    inspector: &Inspector,
    subscription: &Subscription,
    start: StartPosition,
    preview: Option<&FilterPreview>,
) {
    let source = printable(&subscription.source);
    let name = quoted(&printable(&subscription.settings.name));
    let wait = hooksctl!("deliveries list -s {name} --wait");
    note("");

    // `subscriptions test` does suit a subscription to alerts, because a chat shows the test as an
    // ordinary message.
    if subscription.alert_format().is_some() {
        let test = hooksctl!("subscriptions test {name}").needs(Role::Operator);
        return note(&labelled_command("Send a test message", &test));
    }

    let newest = preview.and_then(|preview| preview.examples.first());
    if let Some(newest) = newest
        && matches!(start, StartPosition::After(last) if last < newest.sequence)
    {
        return note(&labelled_command("Check that they arrive", &wait));
    }

    // Stored events may be signed with the previous secret, which the handler would reject.
    let details = inspector.source(&subscription.source).await.ok();
    let has_new_secret = details
        .as_ref()
        .is_some_and(|source| source.previous_secret_expires_at.is_some());

    if let Some(newest) = newest
        && !has_new_secret
    {
        let event = format!("{source}/{}", newest.sequence);
        let replay = hooksctl!("replay {event} --subscription {name}").needs(Role::Operator);
        note("You can test it with a stored event, but your handler will act on that event.");
        return note(&labelled_command("If that is safe", &replay));
    }

    if let Some(source) = &details
        && let Some(send) = sample_command(source, subscription).await
    {
        note(&labelled_command("Send a sample", &send));
        return note(&labelled_command("Then check that it arrives", &wait));
    }

    if subscription.settings.r#where.is_some() {
        note(&format!(
            "To test it, send {source} a real event that matches the filter."
        ));
    } else {
        note(&format!("To test it, send {source} a real event."));
    }
    let list = hooksctl!("deliveries list -s {name}");
    note(&labelled_command("Then check that it arrives", &list));
}

/// Returns a command that sends a sample event to the subscription's source, if that is suitable.
///
/// Samples are suggested only in development, because they reach every subscription of the source.
async fn sample_command(source: &Source, subscription: &Subscription) -> Option<Hint> {
    let is_development = ingest_url().is_some();
    let may_exclude_sample = subscription.settings.r#where.is_some();
    if !is_development || may_exclude_sample {
        return None;
    }

    let name = printable(&source.name);
    if source.status != SourceStatus::Active {
        return None;
    }

    // The inspector doesn't show the verifiers of hooks.yaml, so look where `send` does.
    let definition = Definition::find(&config_file(), &source.name)
        .await
        .ok()??;
    let verifier = definition.settings().verifier;

    if is_published(&verifier) {
        Some(hooksctl!("publish {name} test '{{}}'"))
    } else if can_sign(&verifier) {
        Some(hooksctl!("send {name}"))
    } else {
        None
    }
}
