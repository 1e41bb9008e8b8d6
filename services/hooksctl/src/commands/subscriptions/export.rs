//! `hooksctl subscriptions export`: prints the subscriptions in the form that `subscriptions apply`
//! reads.

use super::masks::{UrlPaths, mask_secrets, settings_as_json};
use crate::args::Global;
use crate::error::CommandError;
use crate::output::fields::json_line;
use crate::output::{Hint, printable, raw, role};
use anyhow::{Result, ensure};
use hooks_inspector_api::push::Subscription;
use hooks_push_api::settings::SubscriptionSettings;
use serde_json::{Map, Value, json};

/// Print the subscriptions as YAML for `subscriptions apply`
///
/// Leaves out signing secrets. Credentials, scripts and the paths of URLs become `***`, for which
/// `subscriptions apply` keeps the stored value.
///
/// Talks to: the inspector.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Show the paths of URLs, which may be secret
    #[arg(long)]
    show_urls: bool,
}

pub(crate) async fn run(global: &Global, args: Args) -> Result<()> {
    let subscriptions = global.inspector()?.subscriptions(None).await?;
    // Only administrators may export, because others get shortened URLs, which `apply` would save.
    if !role::may_be_admin() {
        let text = format!(
            "only administrators see all settings: sign in with `{}`",
            Hint::login("--admin")
        );
        return Err(CommandError::rejected(text).into());
    }

    let url_paths = UrlPaths::from_option(args.show_urls);
    let mut entries = Map::new();
    for subscription in &subscriptions {
        entries.insert(
            subscription.settings.name.clone(),
            entry(subscription, url_paths)?,
        );
    }

    let file = json!({"push": {"subscriptions": entries}});
    if global.json {
        json_line(&file)
    } else {
        raw(serde_yaml::to_string(&file)?.as_bytes())
    }
}

/// Returns a subscription's entry in hooks.yaml, without the settings that have their default.
fn entry(subscription: &Subscription, url_paths: UrlPaths) -> Result<Value> {
    let Subscription {
        source,
        settings,
        encrypted_names,
        ..
    } = subscription;
    ensure!(
        settings.encrypted().names().len() == encrypted_names.len(),
        "the inspector cannot decrypt the settings of {}: add their key to HOOKS_SECRET_KEYS, or \
         set them again",
        printable(&settings.name)
    );

    let defaults = settings_as_json(&SubscriptionSettings::default())?;
    let mut entry = json!({"source": source});
    for (name, value) in settings_as_json(&mask_secrets(settings, url_paths))? {
        match name.as_str() {
            // The name is the key of the entry.
            "name" => {}
            // The default of `signing` depends on the source, so it is always written.
            "signing" => entry["signing"] = value,
            setting if value == defaults[setting] => {}
            "transform" => entry["transform_file"] = value,
            other => entry[other] = value,
        }
    }

    escape(&mut entry);
    Ok(entry)
}

/// Escapes `${` in all strings, so that `apply` doesn't expand it as an environment variable.
fn escape(value: &mut Value) {
    match value {
        Value::String(text) => *text = text.replace("${", "$${"),
        Value::Array(items) => items.iter_mut().for_each(escape),
        Value::Object(members) => members.values_mut().for_each(escape),
        _ => {}
    }
}
