//! Creates, changes and deletes subscriptions.

use super::first_test;
use super::masks::unmasked_url;
use super::settings::SubscriptionOptions;
use super::show;
use super::stored_events::StoredEvents;
use super::unset::{self, UnsetKey};
use crate::args::{Global, NewSecret, value};
use crate::client::Inspector;
use crate::error::CommandError;
use crate::output::confirm::{confirm, confirm_on_terminal};
use crate::output::delivery::filter_text;
use crate::output::fields::{json_line, warn_about};
use crate::output::{done, hooksctl, labelled_command, line, note, printable, quoted};
use anyhow::Result;
use hooks_core::Timestamp;
use hooks_core::event::delivery::SubscriptionId;
use hooks_input::duration;
use hooks_inspector_api::Role;
use hooks_inspector_api::events::SearchQuery;
use hooks_inspector_api::push::{
    CreateSubscriptionRequest, FilterPreview, FilterPreviewQuery, PauseRequest,
    RotateSecretRequest, SettingsChange, Subscription, Undelivered, complete_url,
    is_disabled_as_gone,
};
use hooks_push_api::alerts::AlertFormat;
use hooks_push_api::settings::StartPosition;
use serde_json::json;
use std::path::PathBuf;
use std::time::Duration;

/// Deliver the events of a source to a URL
///
/// Each request is signed with a secret. A generated one is printed once, alone on standard output.
///
/// Talks to: the inspector.
#[derive(Debug, clap::Args)]
pub struct AddArgs {
    /// Source of the events
    source: String,
    /// Where to send them: 3000, localhost:3000/x or URL
    #[arg(value_parser = unmasked_url)]
    url: String,
    /// Name [default: derived from source and host]
    #[arg(long, value_name = "NAME")]
    name: Option<String>,
    /// Start after this event [default: latest]
    ///
    /// 0 starts with the first stored event. Without this option, a source's first subscription is
    /// offered the stored events: the command asks on a terminal, and otherwise prints how to send
    /// them.
    #[arg(
        long,
        value_parser = crate::args::period::parse_after,
        value_name = "NUMBER"
    )]
    after: Option<StartPosition>,
    /// Start at this time: 2h, 2026-05-09 or 14:00
    #[arg(
        long,
        value_parser = crate::args::period::parse_time,
        conflicts_with = "after",
        hide_short_help = true,
        value_name = "TIME"
    )]
    since: Option<Timestamp>,
    #[command(flatten)]
    secret: GivenSecret,
    #[command(flatten)]
    settings: SubscriptionOptions,
}

/// An existing secret.
#[derive(Debug, clap::Args)]
pub struct GivenSecret {
    /// File with the signing secret; - for stdin
    ///
    /// A line break at its end is not part of the secret. By default, a new secret is generated.
    #[arg(long, value_name = "FILE")]
    secret_file: Option<PathBuf>,
}

impl GivenSecret {
    fn read(&self) -> Result<Option<String>, CommandError> {
        value::optional_secret(self.secret_file.as_deref())
    }
}

/// The position after the last event that was received before `since`.
async fn start_at(inspector: &Inspector, source: &str, since: Timestamp) -> Result<StartPosition> {
    if since.0 > time::OffsetDateTime::now_utc() {
        return Err(CommandError::usage("--since must be in the past").into());
    }

    let query = SearchQuery {
        source: Some(source.to_owned()),
        until: Some(since),
        ..SearchQuery::default()
    };
    let (events, _) = inspector.search_events(&query)?.take(1).await?;
    let last_before = events.first().map_or(0, |event| event.sequence);
    Ok(StartPosition::After(last_before))
}

pub(crate) async fn add(global: &Global, args: AddArgs) -> Result<()> {
    let url = Some(complete_url(&args.url).into_owned());
    let mut request = CreateSubscriptionRequest {
        source: args.source,
        start: args.after.unwrap_or_default(),
        secret: args.secret.read()?,
        declared: false,
        settings: SettingsChange {
            name: args.name,
            url,
            ..args.settings.read()?
        },
    };

    let inspector = global.inspector()?;
    let mut stored = StoredEvents::NotOffered;
    if let Some(since) = args.since {
        request.start = start_at(&inspector, &request.source, since).await?;
    } else if args.after.is_none() {
        let receiver = request.settings.name.as_deref().unwrap_or("this URL");
        let found = StoredEvents::find(&inspector, &request.source).await?;
        stored = found.offer(&request.source, receiver, !global.json)?;
        request.start = stored.start().unwrap_or(request.start);
    }

    let response = inspector.create_subscription(&request).await?;
    let subscription = &response.subscription;
    let name = &subscription.settings.name;
    warn_about(name, &response.warnings);
    if global.json {
        stored.suggest_replay(&subscription.source, name, subscription.cursor);
        return json_line(&response);
    }

    let source = printable(&subscription.source);
    let filter = filter_text(&subscription.settings);
    let mut events = match request.start {
        StartPosition::Latest => format!("New events of {source}"),
        StartPosition::After(0) => format!("All events of {source}"),
        StartPosition::After(sequence) => format!("Events after {source}/{sequence}"),
    };
    if filter.is_some() {
        events += " that match the filter";
    }

    done(&format!(
        "{events} go to {}",
        printable(&subscription.settings.url)
    ));
    report_alert_format(subscription);
    if let Some(period) = subscription.settings.debounce {
        note(&period.describe(subscription.settings.ordering_key.is_some()));
    }

    let preview = try_filter(&inspector, &source, filter.as_deref()).await;
    if let Some(filter) = &filter
        && let Some(preview) = &preview
    {
        report_matches(&source, filter, preview);
    }
    if let Some(preview) = &response.key_preview {
        note(&preview.to_string());
    }
    for text in &subscription.notes {
        note(&format!("\nNote: {}.", printable(text)));
    }

    if request.secret.is_none() {
        print_secret(&response.signing_secret, response.secret_advice.as_deref())?;
    }

    first_test::suggest(&inspector, subscription, request.start, preview.as_ref()).await;
    stored.suggest_replay(&subscription.source, name, subscription.cursor);
    Ok(())
}

/// Prints a generated secret, and says what it is for.
pub(super) fn print_secret(secret: &str, advice: Option<&str>) -> Result<()> {
    match advice {
        Some(advice) => note(&format!("\nSecret, shown only once. {}", printable(advice))),
        None => note("\nSigning secret, for your receiver to verify requests (shown only once):"),
    }
    line(secret)
}

/// Says in which format a subscription gets alerts, if it gets any.
fn report_alert_format(subscription: &Subscription) {
    let Some(format) = subscription.alert_format() else {
        return;
    };

    if format == AlertFormat::Json && subscription.settings.format == AlertFormat::Auto {
        let name = quoted(&printable(&subscription.settings.name));
        let update = hooksctl!("subscriptions update {name} --format slack").needs(Role::Admin);
        note("Alerts are sent as JSON, because the URL is not that of a known chat service.");
        note(&labelled_command("For a self-hosted chat", &update));
    } else {
        note(&format!(
            "Alerts are sent in the {} format.",
            format.title()
        ));
    }
}

/// Finds the recent events that the filter matches, or the newest event if there is no filter.
///
/// An error yields `None` instead of failing the command, because `add` has already created the
/// subscription and must still show its secret.
pub(super) async fn try_filter(
    inspector: &Inspector,
    source: &str,
    filter: Option<&str>,
) -> Option<FilterPreview> {
    let query = FilterPreviewQuery {
        filter: Some(filter.unwrap_or("{}").to_owned()),
        last: filter.is_none().then_some(1),
    };
    inspector.preview_filter(source, &query).await.ok()
}

/// Says how many recent events the filter matches, because a filter that matches nothing is usually
/// a mistake.
pub(super) fn report_matches(source: &str, filter: &str, preview: &FilterPreview) {
    let checked = preview.checked;
    if checked == 0 {
        note(&format!(
            "{source} has no events yet on which to try the filter."
        ));
        return;
    }

    let matching = preview.matching;
    let mut text = format!("The filter matches {matching} of the {checked} most recent events.");
    if let Some(hint) = &preview.hint {
        text += &format!("\n{}", printable(hint));
    }
    if matching == 0 {
        text += &format!("\n{}", see_why(source, filter));
    }
    note(&text);
}

/// The command that explains why a filter matches no recent event.
pub(super) fn see_why(source: &str, filter: &str) -> String {
    let filter = quoted(&printable(filter));
    let try_filter = hooksctl!("filters try {source} --where {filter}");
    labelled_command("See why", &try_filter)
}

/// Change the settings of a subscription
///
/// They apply from the next attempt on. A change of the order shows its warnings first. On a
/// terminal, it then asks if there is a backlog. If a new filter would drop waiting or retrying
/// events, the command says how many and asks, so without a terminal it needs --yes.
///
/// Talks to: the inspector.
#[derive(Debug, clap::Args)]
pub struct UpdateArgs {
    /// Name or id
    subscription: String,
    /// New name
    #[arg(long, value_name = "NAME")]
    name: Option<String>,
    /// New URL
    #[arg(long, value_name = "URL", value_parser = unmasked_url)]
    url: Option<String>,
    #[command(flatten)]
    settings: SubscriptionOptions,
    /// Remove a setting, or restore its default
    ///
    /// KEY is `where`, `rate`, `timeout`, `ordering_key`, `debounce`, `retry`,
    /// `success_statuses`, `preserve_path`, `headers`, `basic_auth`, `oauth2`, `tls` or `transform`.
    /// Other settings have a value for each choice. With `headers` or `tls`, only those that other
    /// options give remain.
    #[arg(long, value_name = "KEY", hide_possible_values = true)]
    unset: Vec<UnsetKey>,
    /// Do not ask
    #[arg(long, short = 'y', hide_short_help = true)]
    yes: bool,
}

pub(crate) async fn update(global: &Global, args: UpdateArgs) -> Result<()> {
    let mut patch = SettingsChange {
        name: args.name,
        url: args.url.map(|url| complete_url(&url).into_owned()),
        ..args.settings.read()?
    };

    for key in &args.unset {
        unset::apply(*key, &mut patch)?;
    }

    if patch.is_empty() {
        return Err(
            CommandError::usage("nothing to change: give at least one option; see --help").into(),
        );
    }

    let inspector = global.inspector()?;
    let id = inspector.subscription_id(&args.subscription).await?;
    if patch.headers.is_some() || patch.tls.is_some() {
        let stored_settings = inspector.subscription(&id).await?.settings.encrypted();
        unset::keep_others(&args.unset, &mut patch, stored_settings);
    }

    let (shown_warnings, accepts_loss) = confirm_effects(&inspector, &id, &patch, args.yes).await?;
    let mut response = inspector
        .update_subscription(&id, &patch, accepts_loss)
        .await?;
    response
        .warnings
        .retain(|warning| !shown_warnings.contains(warning));

    let print_result = show::print(global, &inspector, &response.subscription).await;
    if let Some(preview) = &response.key_preview {
        note(&preview.to_string());
    }

    let subscription = &response.subscription;
    let source = printable(&subscription.source);
    if patch.r#where.is_some()
        && let Some(filter) = filter_text(&subscription.settings)
        && let Some(preview) = try_filter(&inspector, &source, Some(&filter)).await
    {
        report_matches(&source, &filter, &preview);
    }
    warn_about(&subscription.settings.name, &response.warnings);
    print_result
}

/// Before an update changes the filter or the ordering settings, shows its warnings. Returns them,
/// and whether the user accepts that events are dropped.
///
/// Asks for confirmation if undoing the change would not undo its effect: if waiting events are
/// dropped, or if there are warnings about the order and a backlog.
async fn confirm_effects(
    inspector: &Inspector,
    id: &SubscriptionId,
    patch: &SettingsChange,
    yes: bool,
) -> Result<(Vec<String>, bool)> {
    let changes_order =
        patch.ordered.is_some() || patch.ordering_key.is_some() || patch.debounce.is_some();
    if !changes_order && patch.r#where.is_none() {
        return Ok((Vec::new(), false));
    }

    let plan = inspector.plan_update(id, patch).await?;
    warn_about(&plan.subscription.settings.name, &plan.warnings);
    if let Some(dropped) = plan.dropped_events {
        note(&format!(
            "The new filter drops {dropped}. The receiver never gets them, unless you replay them."
        ));
        confirm(yes, "Change it anyway?")?;
    } else if changes_order && !plan.warnings.is_empty() && plan.subscription.open > 0 {
        confirm_on_terminal(yes, "Change it anyway?")?;
    }
    let accepts_loss = patch.r#where.is_some() && (yes || plan.dropped_events.is_some());
    Ok((plan.warnings, accepts_loss))
}

/// Pause a subscription and keep its backlog
///
/// Talks to: the inspector.
#[derive(Debug, clap::Args)]
pub struct PauseArgs {
    /// Name or id
    subscription: String,
    /// Why; shown with its status
    #[arg(long, short = 'r', value_name = "TEXT")]
    reason: Option<String>,
}

pub(crate) async fn pause(global: &Global, args: PauseArgs) -> Result<()> {
    let inspector = global.inspector()?;
    let id = inspector.subscription_id(&args.subscription).await?;

    let request = PauseRequest {
        reason: args.reason,
    };
    inspector.pause_subscription(&id, &request).await?;
    report(global, &id, "paused", &args.subscription)
}

/// Resume a paused or disabled subscription
///
/// Talks to: the inspector.
#[derive(Debug, clap::Args)]
pub struct ResumeArgs {
    /// Name or id
    subscription: String,
}

pub(crate) async fn resume(global: &Global, args: ResumeArgs) -> Result<()> {
    let inspector = global.inspector()?;
    let id = inspector.subscription_id(&args.subscription).await?;

    let before = inspector.subscription(&id).await?;
    inspector.resume_subscription(&id).await?;
    report(global, &id, "resumed", &args.subscription)?;

    let was_gone = is_disabled_as_gone(before.state_by.as_deref(), before.state_reason.as_deref());
    if was_gone && before.failed > 0 {
        let name = quoted(&printable(&before.settings.name));
        let retry = hooksctl!("deliveries retry --subscription {name} --status 410");
        note("The events that got 410 Gone were given up, so resuming doesn't send them.");
        note(&labelled_command("Retry them", &retry));
    }
    Ok(())
}

/// Set or rotate the signing secret
///
/// The old secret stays valid for the overlap. If a request can have several signatures (hooks,
/// standard_webhooks, stripe, svix, …), both secrets sign. If it has only one (github, slack, …),
/// the old secret signs until the overlap ends, then the new one. The command prints which, and
/// until when.
///
/// Talks to: the inspector.
#[derive(Debug, clap::Args)]
#[command(mut_group("new_secret", |group| group.required(true)))]
#[command(override_usage = "hooksctl subscriptions set-secret [OPTIONS] <SUBSCRIPTION>")]
pub struct SetSecretArgs {
    /// Name or id
    subscription: String,
    #[command(flatten)]
    secret: NewSecret,
    /// How long the old secret stays valid [default: 24h]
    ///
    /// Secrets from earlier rotations end by then too. Without this option, they keep their time.
    #[arg(long, value_parser = duration::parse, value_name = "DURATION")]
    overlap: Option<Duration>,
    /// Invalidate all old secrets now
    #[arg(long, conflicts_with = "overlap")]
    now: bool,
}

pub(crate) async fn set_secret(global: &Global, args: SetSecretArgs) -> Result<()> {
    let secret = args.secret.read()?;
    let overlap = if args.now {
        Some(Duration::ZERO)
    } else {
        args.overlap
    };

    let inspector = global.inspector()?;
    let id = inspector.subscription_id(&args.subscription).await?;
    let request = RotateSecretRequest {
        secret,
        overlap_seconds: overlap.map(|overlap| overlap.as_secs()),
    };
    let response = inspector.rotate_secret(&id, &request).await?;
    if global.json {
        return json_line(&response);
    }

    let Subscription {
        previous_secret_until,
        notes,
        ..
    } = &response.subscription;
    if previous_secret_until.is_none() {
        note("only the new secret signs from now on");
    } else {
        // One of the notes says which secret signs until when.
        for text in notes {
            note(&printable(text));
        }
    }

    if !args.secret.generate_secret {
        return Ok(());
    }
    note("\nNew signing secret (shown only once):");
    line(&response.signing_secret)
}

/// Delete a subscription
///
/// Its backlog is cancelled, and its given-up deliveries can no longer be retried. The command
/// first counts both.
///
/// Talks to: the inspector.
#[derive(Debug, clap::Args)]
pub struct RemoveArgs {
    /// Name or id
    subscription: String,
    /// Do not ask
    #[arg(long, short = 'y')]
    yes: bool,
}

pub(crate) async fn remove(global: &Global, args: RemoveArgs) -> Result<()> {
    let inspector = global.inspector()?;
    let id = inspector.subscription_id(&args.subscription).await?;
    let subscription = inspector.subscription(&id).await?;

    let undelivered = inspector.undelivered(&id).await?;
    let name = &subscription.settings.name;
    let url = &subscription.settings.url;
    note(&printable(&format!("{name} to {url} has {undelivered}")));
    let question = if undelivered == Undelivered::default() {
        "Delete it?"
    } else {
        "Delete it, and never deliver those events?"
    };
    confirm(args.yes, question)?;

    inspector.delete_subscription(&id).await?;
    report(global, &id, "deleted", &args.subscription)
}

/// Reports success. `action` is a verb in the past tense, such as "paused".
fn report(global: &Global, id: &SubscriptionId, action: &str, name: &str) -> Result<()> {
    if global.json {
        return json_line(&json!({"id": id, "done": action}));
    }
    done(&format!("{action} {}", printable(name)));
    Ok(())
}
