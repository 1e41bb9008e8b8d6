//! Plans `subscriptions apply`: compares the subscriptions that hooks.yaml declares with those that
//! exist, and lists the changes to make.
//!
//! `***` stands for a secret. It hides the value in output, and in hooks.yaml it means "keep the
//! stored value".

use super::masks::{UrlPaths, hidden_url, mask_secrets, restore_masked, settings_as_json};
use crate::client::Inspector;
use crate::output::hooksctl;
use crate::whole_config::WholeConfig;
use anyhow::{Context as _, Result, bail};
use hooks_core::event::delivery::SubscriptionId;
use hooks_inspector_api::push::{SettingsChange, Subscription};
use hooks_push_api::KeyPreview;
use hooks_push_api::encrypted::MASK;
use hooks_push_api::settings::{NewSubscription, SubscriptionSettings};
use serde::Serialize;
use serde_json::{Map, Value};

/// A subscription in the file. It is serialized without secrets.
#[derive(Clone, Serialize)]
#[serde(transparent)]
pub struct Declaration {
    /// What the file asks for, with variables and files expanded.
    #[serde(skip)]
    pub desired: NewSubscription,
    /// A copy for output, with the secrets and the script masked. Variables in the URL are not
    /// expanded, because they may contain a credential.
    pub without_secrets: NewSubscription,
}

impl Declaration {
    pub fn new(desired: NewSubscription, config: &WholeConfig, url_paths: UrlPaths) -> Self {
        let mut settings = mask_secrets(&desired.settings, url_paths);
        let url_in_file = config
            .push
            .subscriptions
            .as_ref()
            .and_then(|all| all[&settings.name]["url"].as_str())
            .unwrap_or(MASK);

        // `settings.url` is now `https://host/***` if its path had to be hidden. That is shown
        // only if the file spells out the host, because a variable's value may be secret.
        let has_no_hidden_path = settings.url == desired.settings.url;
        let has_no_path_in_file = !url_in_file.contains(['/', '?']);
        if has_no_hidden_path || has_no_path_in_file {
            // The file's own text, such as `${SHOP_URL}`, is safe to show.
            url_in_file.clone_into(&mut settings.url);
        } else if !url_in_file.starts_with(settings.url.trim_end_matches(MASK)) {
            // The host is from a variable and the path may be secret, so hide the whole URL.
            MASK.clone_into(&mut settings.url);
        }

        Self {
            without_secrets: NewSubscription {
                secret: None,
                settings,
                ..desired.clone()
            },
            desired,
        }
    }

    pub fn name(&self) -> &str {
        &self.desired.settings.name
    }
}

/// What `apply` does with one subscription, which it identifies by name. A step is serialized
/// without secrets.
#[derive(Serialize)]
#[serde(tag = "action", rename_all = "snake_case")]
pub enum PlanStep {
    Create {
        subscription: Box<Declaration>,
    },
    Update {
        id: SubscriptionId,
        name: String,
        /// The settings that change, with the values to show.
        patch: Map<String, Value>,
        /// The current values of those settings.
        old: Map<String, Value>,
        key_preview: Option<Box<KeyPreview>>,
        warnings: Vec<String>,
        #[serde(skip)]
        request: Box<SettingsChange>,
    },
    /// The source of a subscription cannot change, so a new subscription replaces it.
    Replace {
        id: SubscriptionId,
        subscription: Box<Declaration>,
    },
    /// The subscription exists, but is not in the file. It is deleted only with `--prune`, and only
    /// if `apply` created it.
    Undeclared {
        id: SubscriptionId,
        name: String,
        delete: bool,
    },
}

/// Returns the steps that turn the existing subscriptions into those in the file. The deletions of
/// `--prune` come last, so that they don't happen if an earlier step fails.
pub(crate) async fn plan(
    inspector: &Inspector,
    declarations: &[Declaration],
    prune: bool,
) -> Result<Vec<PlanStep>> {
    let existing = inspector.subscriptions(None).await?;
    let mut steps = Vec::new();

    for entry in declarations {
        let name = entry.name();
        let current = existing
            .iter()
            .find(|current| current.settings.name == name);
        let step = step(inspector, entry, current)
            .await
            .with_context(|| format!("push.subscriptions.{name}"))?;
        steps.extend(step);
    }

    for subscription in existing {
        let name = subscription.settings.name;
        let is_in_file = declarations.iter().any(|entry| entry.name() == name);
        if !is_in_file {
            let is_created_by_apply = subscription.declared;
            steps.push(PlanStep::Undeclared {
                id: subscription.id,
                name,
                delete: prune && is_created_by_apply,
            });
        }
    }

    Ok(steps)
}

/// Plans the step for one entry. `current` is the existing subscription with its name, if any.
async fn step(
    inspector: &Inspector,
    entry: &Declaration,
    current: Option<&Subscription>,
) -> Result<Option<PlanStep>> {
    if let Some(current) = current
        && current.source == entry.desired.source
    {
        return update(inspector, entry, current).await;
    }

    // A new subscription has no stored value for `***` to keep, so reject `***` before any change.
    restore_masked(
        entry.desired.settings.clone(),
        &SubscriptionSettings::default(),
    )?;

    let subscription = Box::new(entry.clone());
    Ok(Some(match current {
        // `declared` says whether `apply` has created the subscription.
        Some(current) if !current.declared => bail!(
            "a subscription with this name has another source, and `apply` has not created it: \
             use another name, or delete it with `{}`",
            hooksctl!("subscriptions rm {}", current.id)
        ),
        Some(current) => PlanStep::Replace {
            id: current.id.clone(),
            subscription,
        },
        None => PlanStep::Create { subscription },
    }))
}

/// Plans the update of a subscription. Returns `None` if nothing would change.
///
/// The signing secret is not compared: it only matters when a subscription is created.
async fn update(
    inspector: &Inspector,
    entry: &Declaration,
    current: &Subscription,
) -> Result<Option<PlanStep>> {
    let desired = restore_masked(entry.desired.settings.clone(), &current.settings)?;
    let request = if current.encrypted_names.is_empty() {
        SettingsChange::between(&current.settings, &desired)
    } else {
        // Only the inspector can compare secrets, so it gets all settings.
        SettingsChange::from(desired)
    };
    if request.is_empty() {
        return Ok(None);
    }

    let dry_run = inspector.plan_update(&current.id, &request).await?;
    // Always hide the old URL's path, because it may have come from a variable with a secret.
    let old_settings = SubscriptionSettings {
        url: hidden_url(&current.settings.url),
        ..mask_secrets(&current.settings, UrlPaths::Hide)
    };
    let mut old = settings_as_json(&old_settings)?;
    let mut patch = settings_as_json(&entry.without_secrets.settings)?;
    for values in [&mut old, &mut patch] {
        values.retain(|setting, _| dry_run.changed.contains(setting));
    }

    if patch.is_empty() {
        return Ok(None);
    }
    Ok(Some(PlanStep::Update {
        id: current.id.clone(),
        name: current.settings.name.clone(),
        patch,
        old,
        key_preview: dry_run.key_preview.map(Box::new),
        warnings: dry_run.warnings,
        request: request.into(),
    }))
}
