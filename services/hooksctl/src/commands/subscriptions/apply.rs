//! `hooksctl subscriptions apply`: brings the subscriptions in line with `hooks.yaml`.

use super::masks::UrlPaths;
use super::plan::{Declaration, PlanStep, plan};
use super::stored_events::StoredEvents;
use crate::args::Global;
use crate::client::Inspector;
use crate::client::definition::is_published;
use crate::error::{CommandError, Exit};
use crate::output::confirm::confirm;
use crate::output::fields::{json_line, warn_about};
use crate::output::{
    Colour, Paint, counted, done, hooksctl, indented_prose, labelled, note, printable,
};
use crate::whole_config::WholeConfig;
use anyhow::{Context as _, Result};
use hooks_core::FieldError;
use hooks_core::config::{self, SYSTEM_SOURCE, Service};
use hooks_core::event::delivery::SubscriptionId;
use hooks_http1::PemSettings;
use hooks_inspector_api::push::{SettingsChange, Subscription, SubscriptionWithSecret};
use hooks_outgoing::script::{self, Runner};
use hooks_push_api::SigningScheme;
use hooks_push_api::declared;
use hooks_push_api::encrypted::{EncryptedSetting, MASK};
use hooks_push_api::settings::NewSubscription;
use serde_json::{Map, Value, json};
use std::path::{Path, PathBuf};

/// Apply the subscriptions in hooks.yaml
///
/// Shows the changes, then asks. Subscriptions are matched by name; others are only deleted with
/// --prune. A secret in the file applies when the subscription is created; later, use
/// `subscriptions set-secret`. Generated secrets are printed once. Only this command expands the
/// variables and reads the files in `push.subscriptions`.
///
/// If a source gets its first subscriptions and they have no `start`, the command asks whether to
/// send them the stored events. With --yes, it prints how to do that.
///
/// Talks to: the inspector.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Configuration file
    #[arg(
        env = "HOOKS_CONFIG",
        default_value = "hooks.yaml",
        value_name = "FILE"
    )]
    file: PathBuf,
    /// Only show the changes
    ///
    /// Exits with 1 if there are any.
    #[arg(long, conflicts_with = "yes")]
    dry_run: bool,
    /// Do not ask
    #[arg(long, short = 'y')]
    yes: bool,
    /// Delete what `apply` created and the file no longer has
    #[arg(long)]
    prune: bool,
    /// Show the paths of URLs, which may be secret
    #[arg(long)]
    show_urls: bool,
}

pub(crate) async fn run(global: &Global, args: Args) -> Result<()> {
    let config = config::load::<WholeConfig>(&args.file, Service::HooksctlWithoutSecrets)
        .map_err(|error| CommandError::failed(indented_prose(&error.to_string())))?;
    let mut subscriptions = read_subscriptions(&args.file, &config).await?;
    let lacks_section = matches!(config.push.subscriptions, None | Some(Value::Null));
    if args.prune && lacks_section {
        let advice =
            "is missing. To let --prune delete all that `apply` has created, set it to `{}`";
        return Err(invalid(&args.file, &[FieldError::new("push.subscriptions", advice)]).into());
    }

    let inspector = global.inspector()?;
    check_managed_sources(&inspector, &args.file, &config, &mut subscriptions).await?;

    let url_paths = UrlPaths::from_option(args.show_urls);
    let declarations: Vec<Declaration> = subscriptions
        .into_iter()
        .map(|new| Declaration::new(new, &config, url_paths))
        .collect();
    let plan = plan(&inspector, &declarations, args.prune).await?;
    for step in &plan {
        show(global, step)?;
    }

    let changes: Vec<&PlanStep> = plan
        .iter()
        .filter(|step| !matches!(step, PlanStep::Undeclared { delete: false, .. }))
        .collect();
    if args.prune && changes.len() < plan.len() {
        note(&format!(
            "--prune keeps subscriptions that `apply` has not created. `{}` deletes them.",
            hooksctl!("subscriptions rm")
        ));
    }
    if declarations
        .iter()
        .any(|entry| has_unused_secret(entry, &plan))
    {
        note(&format!(
            "Existing subscriptions keep their signing secrets, even if `secret` differs. `{}` \
             changes one.",
            hooksctl!("subscriptions set-secret")
        ));
    }

    if changes.is_empty() {
        done(&format!(
            "nothing to do: {} up to date",
            counted(declarations.len() as i64, "subscription")
        ));
        return Ok(());
    }
    if args.dry_run {
        note(&counted(changes.len() as i64, "change"));
        return Err(CommandError::silent(Exit::Failure).into());
    }

    confirm(args.yes, "Apply these changes?")?;

    // Ask before the first change, after which a source's other subscriptions would not be first.
    let may_ask = !args.yes && !global.json;
    let mut decided = Vec::new();
    for step in changes {
        let stored = offer_stored_events(&inspector, &config, step, may_ask).await?;
        decided.push((step, stored));
    }

    for (step, stored) in decided {
        apply(global, &inspector, step, stored).await?;
    }
    Ok(())
}

/// Offers the stored events, if the step creates a subscription whose entry has no `start`.
async fn offer_stored_events(
    inspector: &Inspector,
    config: &WholeConfig,
    step: &PlanStep,
    may_ask: bool,
) -> Result<StoredEvents> {
    match step {
        PlanStep::Create { subscription } | PlanStep::Replace { subscription, .. }
            if !has_key(config, subscription.name(), "start") =>
        {
            let source = &subscription.desired.source;
            StoredEvents::offer(inspector, source, subscription.name(), may_ask).await
        }
        _ => Ok(StoredEvents::NotOffered),
    }
}

/// Whether the file sets this key for the subscription `name`, instead of leaving its default.
fn has_key(config: &WholeConfig, name: &str, key: &str) -> bool {
    let subscriptions = config.push.subscriptions.as_ref();
    subscriptions.is_some_and(|all| !all[name][key].is_null())
}

/// Whether the file gives a secret that `apply` ignores, because the subscription already exists.
fn has_unused_secret(entry: &Declaration, plan: &[PlanStep]) -> bool {
    if entry.desired.secret.is_none() {
        return false;
    }

    let is_created = plan.iter().any(|step| match step {
        PlanStep::Create { subscription } | PlanStep::Replace { subscription, .. } => {
            subscription.name() == entry.name()
        }
        PlanStep::Update { .. } | PlanStep::Undeclared { .. } => false,
    });
    !is_created
}

/// Reads and validates the subscriptions in the file, expanding their variables and included files.
async fn read_subscriptions(
    file: &Path,
    config: &WholeConfig,
) -> Result<Vec<NewSubscription>, CommandError> {
    let folder = file.parent().unwrap_or(Path::new(""));
    let variable = |name: &str| std::env::var(name).ok();
    let subscriptions = declared::read(config, &config.push, folder, &variable)
        .map_err(|errors| invalid(file, &errors))?;

    let runner = Runner::new();
    let mut errors = Vec::new();
    for new in &subscriptions {
        errors.extend(content_errors(&runner, new).await);
    }

    if !errors.is_empty() {
        return Err(invalid(file, &errors));
    }
    Ok(subscriptions)
}

fn invalid(file: &Path, errors: &[FieldError]) -> CommandError {
    let lines: Vec<String> = errors.iter().map(FieldError::to_string).collect();
    let list = format!("{}:\n  {}", file.display(), lines.join("\n  "));
    CommandError::failed(indented_prose(&list))
}

/// Checks that the sources outside the file exist, before anything is changed. Also sets
/// the default of `signing`, which depends on the source.
async fn check_managed_sources(
    inspector: &Inspector,
    file: &Path,
    config: &WholeConfig,
    desired: &mut [NewSubscription],
) -> Result<()> {
    let is_in_file =
        |source: &str| source == SYSTEM_SOURCE || config.file_sources().contains_key(source);
    if desired.iter().all(|new| is_in_file(&new.source)) {
        return Ok(());
    }

    let sources = inspector.sources().await?;
    let mut errors = Vec::new();
    for new in desired.iter_mut().filter(|new| !is_in_file(&new.source)) {
        let name = &new.settings.name;
        let has_signing = has_key(config, name, "signing");
        let source = sources
            .iter()
            .find(|source| source.name == new.source && source.configured);

        match source {
            Some(source) if is_published(source) && !has_signing => {
                new.settings.signing = SigningScheme::StandardWebhooks
            }
            Some(_) => {}
            None => errors.push(FieldError::new(
                format!("push.subscriptions.{name}.source"),
                format!(
                    "there is no source `{}`: use one that `{}` shows",
                    new.source,
                    hooksctl!("sources list")
                ),
            )),
        }
    }

    if errors.is_empty() {
        Ok(())
    } else {
        Err(invalid(file, &errors).into())
    }
}

/// Validates a subscription's certificates and script in advance. Otherwise the inspector might
/// reject them after `apply` has already made other changes.
async fn content_errors(runner: &Runner, new: &NewSubscription) -> Vec<FieldError> {
    let field = |key: &str| format!("push.subscriptions.{}.{key}", new.settings.name);
    let mut errors = Vec::new();

    // A private key of `***` stands for the stored key, which only the inspector has. So the
    // inspector checks such TLS settings, in its dry run of the update.
    if let Some(tls) = &new.settings.tls
        && !tls.key.as_ref().is_some_and(|key| key.is_mask())
    {
        let pem = PemSettings {
            ca: tls.ca.as_deref(),
            cert: tls.cert.as_deref(),
            key: tls.key.as_ref().map(|key| key.expose()),
        };
        if let Err(error) = pem.check() {
            let path = field(&format!("tls.{}", error.field()));
            errors.push(FieldError::new(path, error));
        }
    }

    // On platforms that cannot run scripts, such as Windows, only the inspector checks them.
    if script::IS_SUPPORTED
        && let Some(script) = &new.settings.transform
        && script != MASK
        && let Err(error) = runner.check(script).await
    {
        errors.push(FieldError::new(field("transform_file"), error));
    }

    errors
}

fn print_step(colour: Colour, sign: &str, text: &str) -> Result<()> {
    let label = format!("{} ", Paint::stdout().paint(colour, sign));
    labelled(&label, text)
}

/// Prints one of the planned changes.
fn show(global: &Global, step: &PlanStep) -> Result<()> {
    if global.json {
        return json_line(step);
    }

    match step {
        PlanStep::Create { subscription } => print_step(Colour::Good, "+", &describe(subscription)),
        PlanStep::Update {
            name,
            patch,
            old,
            key_preview,
            warnings,
            ..
        } => {
            let text = format!("{}: {}", printable(name), describe_changes(old, patch));
            print_step(Colour::Warning, "~", &text)?;

            if let Some(preview) = key_preview {
                note(&preview.to_string());
            }
            warn_about(name, warnings);
            Ok(())
        }
        PlanStep::Replace { id, subscription } => {
            let text = format!(
                "{} (replaces {id}, which has another source)",
                describe(subscription)
            );
            print_step(Colour::Bad, "!", &text)
        }
        PlanStep::Undeclared {
            name,
            id,
            delete: true,
        } => {
            let text = format!("{} ({id}) is not in the file: delete it", printable(name));
            print_step(Colour::Bad, "-", &text)
        }
        PlanStep::Undeclared {
            name,
            id,
            delete: false,
        } => {
            let text = format!("{} ({id}) is not in the file: not changed", printable(name));
            labelled("  ", &Paint::stdout().paint(Colour::Faint, &text))
        }
    }
}

fn describe(new: &Declaration) -> String {
    let NewSubscription {
        source, settings, ..
    } = &new.without_secrets;
    let names: Vec<String> = settings
        .encrypted()
        .names()
        .iter()
        .map(ToString::to_string)
        .collect();
    let with = if names.is_empty() {
        String::new()
    } else {
        format!(", with {}", names.join(", "))
    };

    printable(&format!(
        "{}: {source} to {}{with}",
        settings.name, settings.url
    ))
}

/// Lists each setting with its old and new value. The encrypted ones are only named.
fn describe_changes(old: &Map<String, Value>, patch: &Map<String, Value>) -> String {
    let changes: Vec<String> = patch
        .iter()
        .map(|(name, value)| match name.parse::<EncryptedSetting>() {
            Ok(_) if value.is_null() => format!("{name} removed"),
            Ok(_) if old[name].is_null() => format!("{name} added"),
            Ok(_) => format!("{name} changed"),
            // The default timeout depends on the subscription's signature, so no value is shown.
            Err(_) if name == "timeout" && value.is_null() => {
                format!("{name} {} → default", old[name])
            }
            Err(_) => format!("{name} {} → {value}", old[name]),
        })
        .collect();

    printable(&changes.join(", "))
}

async fn apply(
    global: &Global,
    inspector: &Inspector,
    step: &PlanStep,
    stored: StoredEvents,
) -> Result<()> {
    match step {
        PlanStep::Create { subscription } => {
            let new = &subscription.desired;
            let created = create(global, inspector, new, &new.settings.name, stored).await?;
            stored.suggest_replay(&created);
            Ok(())
        }
        PlanStep::Update {
            id,
            name,
            request,
            warnings: plan_warnings,
            ..
        } => {
            let mut result = inspector.update_subscription(id, request).await?;
            result
                .warnings
                .retain(|warning| !plan_warnings.contains(warning));
            warn_about(name, &result.warnings);
            done(&format!("changed {}", printable(name)));
            Ok(())
        }
        PlanStep::Replace { id, subscription } => {
            replace(global, inspector, id, &subscription.desired, stored).await
        }
        PlanStep::Undeclared { id, .. } => delete(inspector, id).await,
    }
}

/// Replaces a subscription with one of the same name.
///
/// The old subscription is deleted only when the new one exists. Names are unique, so the new
/// subscription has a temporary name while both exist.
async fn replace(
    global: &Global,
    inspector: &Inspector,
    old: &SubscriptionId,
    new: &NewSubscription,
    stored: StoredEvents,
) -> Result<()> {
    let name = &new.settings.name;
    let temporary_name = format!("replaces-{old}");
    let id = create(global, inspector, new, &temporary_name, stored)
        .await?
        .id;
    let problem = format!(
        "the new `{}` is still named `{temporary_name}`",
        printable(name)
    );

    delete(inspector, old)
        .await
        .with_context(|| format!("{problem}: delete the old one, then rename it"))?;

    let rename = SettingsChange {
        name: Some(name.clone()),
        ..SettingsChange::default()
    };
    let renamed = inspector
        .update_subscription(&id, &rename)
        .await
        .with_context(|| format!("{problem}: rename it"))?;
    stored.suggest_replay(&renamed.subscription);
    Ok(())
}

async fn delete(inspector: &Inspector, id: &SubscriptionId) -> Result<()> {
    inspector.delete_subscription(id).await?;
    done(&format!("deleted {id}"));
    Ok(())
}

/// Creates a subscription under `stored_name`, and prints its secret if that was generated.
async fn create(
    global: &Global,
    inspector: &Inspector,
    new: &NewSubscription,
    stored_name: &str,
    stored: StoredEvents,
) -> Result<Subscription> {
    let mut request = NewSubscription {
        declared: true,
        start: stored.start().unwrap_or(new.start),
        ..new.clone()
    };
    stored_name.clone_into(&mut request.settings.name);
    let SubscriptionWithSecret {
        subscription,
        signing_secret,
        key_preview,
        warnings,
        secret_advice,
    } = inspector.create_subscription(&request.into()).await?;

    if let Some(preview) = &key_preview {
        note(&preview.to_string());
    }
    let name = &new.settings.name;
    warn_about(name, &warnings);
    for text in &subscription.notes {
        note(&printable(&format!("note: {name}: {text}.")));
    }

    let is_generated = new.secret.is_none();
    if global.json {
        let mut object = json!({"created": subscription.id, "name": name});
        if is_generated {
            object["signing_secret"] = json!(signing_secret);
        }
        json_line(&object)?;
        return Ok(subscription);
    }

    done(&format!("created {}", printable(name)));
    if is_generated {
        super::change::print_secret(&signing_secret, secret_advice.as_deref())?;
    }
    Ok(subscription)
}
