//! Creates, edits and deletes managed sources.

use super::settings::SourceOptions;
use super::{captured, report};
use crate::args::{Global, NewSecret, value};
use crate::client::{EventsWouldExpire, Inspector, SecretsWouldBeErased};
use crate::error::CommandError;
use crate::output::confirm::{confirm, prompt};
use crate::output::fields::time;
use crate::output::{Hint, counted, hooksctl, note, printable};
use anyhow::{Context as _, Result};
use hooks_core::config::check_name;
use hooks_input::duration;
use hooks_inspector_api::push::BulkCancel;
use hooks_inspector_api::sources::{
    ChangedSource, ManagedBy, NewSource, NewSourceSecret, SourceChange, SourceStatus,
};
use std::path::PathBuf;
use std::time::Duration;

/// Add a source for a provider
///
/// The source works at once, without a reload. The command prints its URL and what to do at the
/// provider. Only a generated secret goes to standard output.
///
/// If the provider shows its secret only after you enter the URL, add the source without one. It
/// responds with 503 until you run `sources set-secret`.
///
/// You need hooks.yaml for a verifier with secrets of its own (to fetch Plaid's keys), and for
/// recovery from GitHub Enterprise Server.
///
/// Talks to: the inspector.
#[derive(Debug, clap::Args)]
pub struct AddArgs {
    /// Name; it becomes part of the URL
    name: String,
    /// Preset such as stripe, or @FILE with a scheme
    ///
    /// You can leave it out if the source is named after its preset. A YAML mapping also works:
    /// '{preset: paypal, webhook_id: ID}'.
    #[arg(long, value_name = "PRESET")]
    verifier: Option<String>,
    #[command(flatten)]
    secret: NewSecret,
    #[command(flatten)]
    settings: SourceOptions,
    /// Reuse the name of a deleted source
    ///
    /// Tokens, members and subscriptions with this name then get the new events. Event numbers
    /// continue.
    #[arg(long)]
    restore: bool,
    /// Do not ask before stored events expire
    #[arg(long, short = 'y')]
    yes: bool,
}

impl AddArgs {
    /// The value of `--verifier`, or else the preset that has the same name as the source.
    fn verifier(&self) -> Result<&str, CommandError> {
        if let Some(verifier) = &self.verifier {
            return Ok(verifier);
        }

        check_name(&self.name).map_err(|error| CommandError::usage(printable(&error.message)))?;

        // Accept hyphens, because the console suggests the name `lemon-squeezy` for a source with
        // the preset `lemon_squeezy`.
        match hooks_verify::preset(&self.name.replace('-', "_")) {
            Some(preset) => Ok(preset.name),
            None => Err(CommandError::usage(format!(
                "no preset is named `{}`, so name the provider with --verifier, such as \
                 `--verifier stripe`",
                printable(&self.name)
            ))),
        }
    }
}

pub(crate) async fn add(global: &Global, args: AddArgs) -> Result<()> {
    let verifier = args.verifier()?.to_owned();
    let inspector = global.inspector()?;
    let mut new = NewSource {
        settings: args.settings.read(Some(&verifier), &[])?,
        secret: args.secret.read()?,
        generate_secret: args.secret.generate_secret,
        restore: args.restore,
        keep_stored_events: true,
        name: args.name,
    };
    let result = ask_before_expiring(args.yes, async |keep_stored_events| {
        new.keep_stored_events = keep_stored_events;
        inspector.create_source(&new).await
    })
    .await?;

    let mut details = report::setup(&result.source);
    details.extend(report::next_step(global, &result.source));
    report::print(global, &result, "Created", &details)
}

/// Change the settings of a managed source
///
/// Talks to: the inspector.
#[derive(Debug, clap::Args)]
pub struct UpdateArgs {
    /// Source
    name: String,
    /// New preset or @FILE; needs the secrets again
    ///
    /// Secrets are bound to the verifier, so also give --secret-file, and --verify-token and
    /// --recover if the source has those. Otherwise the command asks before it erases them.
    #[arg(long, value_name = "PRESET")]
    verifier: Option<String>,
    #[command(flatten)]
    settings: SourceOptions,
    /// Restore the default of a setting
    #[arg(long, value_name = "KEY")]
    unset: Vec<String>,
    /// Secret for --verifier or --recover; - for stdin
    ///
    /// A new verifier needs its secret. Setting, changing or removing `recover` needs the source's
    /// newest secret again. Earlier ones end at once.
    #[arg(long, value_name = "FILE")]
    secret_file: Option<PathBuf>,
    /// Do not ask before events or secrets are lost
    #[arg(long, short = 'y')]
    yes: bool,
}

pub(crate) async fn update(global: &Global, args: UpdateArgs) -> Result<()> {
    let settings = args.settings.read(args.verifier.as_deref(), &args.unset)?;
    if args.secret_file.is_some() && settings.recover.is_none() && settings.verifier.is_none() {
        return Err(CommandError::usage(
            "--secret-file only goes with a change of `recover` or of the verifier: use \
             `sources set-secret`",
        )
        .into());
    }
    if settings.to_members().is_empty() {
        return Err(
            CommandError::usage("nothing to change: give at least one option; see --help").into(),
        );
    }

    let mut change = SourceChange {
        secret: value::optional_secret(args.secret_file.as_deref())?,
        keep_stored_events: true,
        erase_secrets: false,
        settings,
    };

    let inspector = global.inspector()?;
    let keeps_secret = change.secret.is_none() && change.settings.verifier.is_none();
    if change.settings.recover.is_some() && keeps_secret {
        let source = inspector.source(&args.name).await?;
        if source.managed_by == ManagedBy::Api && source.status == SourceStatus::Active {
            return Err(CommandError::usage(
                "a change of `recover` needs the signing secret again: add --secret-file",
            )
            .into());
        }
    }

    let result = match save_change(&inspector, &args, &mut change).await {
        Ok(result) => result,
        Err(error) => {
            let loss = error.downcast::<SecretsWouldBeErased>()?;
            note(&format!("warning: {loss}"));
            note("Without its secret, a source responds with 503. To keep it, add --secret-file.");
            confirm(args.yes, "Change the verifier anyway?")?;

            change.erase_secrets = true;
            save_change(&inspector, &args, &mut change).await?
        }
    };
    let step = if result.source.status == SourceStatus::NeedsSecret {
        report::next_step(global, &result.source)
    } else {
        None
    };
    report::print(global, &result, "Updated", step.as_slice())
}

/// Sends a change. If the user agrees that events expire, `change` remembers that.
async fn save_change(
    inspector: &Inspector,
    args: &UpdateArgs,
    change: &mut SourceChange,
) -> Result<ChangedSource> {
    ask_before_expiring(args.yes, async |keep_stored_events| {
        change.keep_stored_events &= keep_stored_events;
        inspector.update_source(&args.name, change).await
    })
    .await
}

/// Saves a source. If stored events would expire, shows their number and asks first. `save` takes
/// the request's `keep_stored_events`.
async fn ask_before_expiring(
    yes: bool,
    mut save: impl AsyncFnMut(bool) -> Result<ChangedSource>,
) -> Result<ChangedSource> {
    let expiry = match save(true).await {
        Ok(result) => return Ok(result),
        Err(error) => error.downcast::<EventsWouldExpire>()?,
    };

    note(&format!("warning: {expiry}"));
    note("Maintenance deletes them for good, except those that a subscription still needs.");
    confirm(yes, "Shorten the retention?")?;
    save(false).await
}

/// Set or rotate the secret of a managed source
///
/// The previous secret stays valid for the overlap, so that you have time to update the provider.
///
/// Talks to: the inspector; with --from-provider to the database.
#[derive(Debug, clap::Args)]
#[command(mut_group("new_secret", |group| group.arg("from_provider").required(true)))]
#[command(override_usage = "hooksctl sources set-secret [OPTIONS] <NAME>")]
pub struct SetSecretArgs {
    /// Source
    name: String,
    #[command(flatten)]
    secret: NewSecret,
    /// Accept the secret of the next handshake
    ///
    /// For providers that send their secret in a handshake, such as Asana and Notion, also for
    /// sources in hooks.yaml. A new source accepts it for ten minutes; this option opens that time
    /// again.
    #[arg(long, conflicts_with_all = ["overlap", "now", "cancel_undelivered"])]
    from_provider: bool,
    /// How long the old secret stays valid [default: 24h]
    #[arg(long, value_parser = duration::parse, value_name = "DURATION")]
    overlap: Option<Duration>,
    /// Invalidate the old secret now
    ///
    /// hooks then no longer renews the signatures of events that only the old secret verifies,
    /// because they may be forged. The command first shows how many events are undelivered, and on
    /// a terminal offers to cancel them.
    #[arg(long, conflicts_with = "overlap")]
    now: bool,
    /// With --now: cancel the undelivered events
    #[arg(long, requires = "now", conflicts_with = "overlap")]
    cancel_undelivered: bool,
}

pub(crate) async fn set_secret(global: &Global, args: SetSecretArgs) -> Result<()> {
    if args.from_provider {
        return captured::accept_secret(global, &args.name).await;
    }

    let inspector = global.inspector()?;
    let overlap = if args.now {
        Some(Duration::ZERO)
    } else {
        args.overlap
    };
    let new = NewSourceSecret {
        // The inspector rejects an overlap that is too long.
        overlap_seconds: overlap
            .map(|overlap| u32::try_from(overlap.as_secs()).unwrap_or(u32::MAX)),
        secret: args.secret.read()?,
        generate_secret: args.secret.generate_secret,
    };

    let is_now = new.overlap_seconds == Some(0);
    let should_cancel = is_now && offer_to_cancel(&inspector, &args).await?;
    let result = inspector.set_source_secret(&args.name, &new).await?;

    let mut details = Vec::new();
    if let Some(until) = result.source.previous_secret_expires_at {
        details.push(format!(
            "  The previous secret stays valid until {}.",
            time(until)
        ));
    }
    details.extend(report::next_step(global, &result.source));
    // A generated secret is printed first, so that a later error cannot lose it.
    report::print(global, &result, "Set the secret of", &details)?;

    // Cancel only after replacing the secret, because forged events can arrive as long as the old
    // secret is valid.
    if should_cancel {
        let cancel = cancel_command();
        let problem =
            format!("the secret is set, but not all events were cancelled: run `{cancel}`");
        let count = cancel_undelivered(&inspector, &args.name, CancelMode::Cancel)
            .await
            .context(problem)?;
        note(&format!(
            "Cancelled {}. The events stay stored.",
            counted(count, "delivery")
        ));
    }
    Ok(())
}

/// Shows how many events are undelivered, and so may be forged if the old secret has leaked.
/// Returns whether to cancel them. Without a terminal the answer defaults to no instead of being an
/// error, because an unanswered question must not keep a leaked secret valid. Neither must a count
/// that fails.
async fn offer_to_cancel(inspector: &Inspector, args: &SetSecretArgs) -> Result<bool> {
    let count = match cancel_undelivered(inspector, &args.name, CancelMode::CountOnly).await {
        Ok(count) => count,
        Err(error) => {
            note(&format!(
                "warning: cannot count the undelivered events, which may be forged: {error}"
            ));
            return Ok(args.cancel_undelivered);
        }
    };
    if count == 0 {
        return Ok(args.cancel_undelivered);
    }

    let least = if count > BulkCancel::MAX_EXACT_COUNT {
        "at least "
    } else {
        ""
    };
    note(&format!(
        "The subscriptions of {} have {least}{}. If the old secret has leaked, these may be \
         forged.\nUnless you cancel them, push sends them, but does not renew the provider's \
         signature.",
        printable(&args.name),
        counted(count, "undelivered event"),
    ));

    if args.cancel_undelivered {
        return Ok(true);
    }
    let answer = prompt("Cancel them?", false)?;
    if answer.is_none() {
        note(&format!(
            "To cancel them, run `{}` for each subscription.",
            cancel_command()
        ));
    }
    Ok(answer == Some(true))
}

fn cancel_command() -> Hint {
    hooksctl!("deliveries cancel --subscription NAME --include-given-up")
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum CancelMode {
    Cancel,
    CountOnly,
}

/// Cancels or only counts the undelivered events of all subscriptions of a source.
async fn cancel_undelivered(inspector: &Inspector, source: &str, mode: CancelMode) -> Result<i64> {
    let mut count = 0;
    for subscription in inspector.subscriptions(Some(source)).await? {
        let request = BulkCancel {
            subscription: subscription.id,
            from: None,
            until: None,
            state: None,
            include_failed: true,
            dry_run: mode == CancelMode::CountOnly,
            action_id: (mode == CancelMode::Cancel).then(uuid::Uuid::new_v4),
            resume: false,
        };
        count += inspector.cancel_deliveries(&request).await?.cancelled;
    }
    Ok(count)
}

/// Delete a managed source
///
/// Erases its secrets. Its URL then responds with 404. Its events stay readable, and backlogs
/// are still sent. If hooks.yaml overrides the source, the one in the file continues unchanged.
///
/// Talks to: the inspector.
#[derive(Debug, clap::Args)]
pub struct RemoveArgs {
    /// Source
    name: String,
    /// Do not ask
    #[arg(long, short = 'y')]
    yes: bool,
}

pub(crate) async fn remove(global: &Global, args: RemoveArgs) -> Result<()> {
    let inspector = global.inspector()?;
    let source = inspector.source(&args.name).await?;

    if source.overrides_managed {
        note(
            "hooks.yaml overrides this managed source. The source in the file continues unchanged.",
        );
        confirm(args.yes, "Delete the managed source and erase its secrets?")?;
        let result = inspector.delete_source(&args.name).await?;
        return report::print(global, &result, "Deleted the overridden source", &[]);
    }

    // Only an existing managed source can be deleted. For other sources, skip the question and let
    // the inspector explain why it refuses.
    if source.managed_by == ManagedBy::Api && source.status != SourceStatus::Deleted {
        let subscriptions = counted(source.subscriptions, "subscription");
        note(&format!(
            "{} has {subscriptions}. Its URL will respond with 404. Its events stay.",
            printable(&source.name)
        ));
        confirm(args.yes, "Delete it and erase its secrets?")?;
    }

    let result = inspector.delete_source(&args.name).await?;
    report::print(global, &result, "Deleted", &[])
}
