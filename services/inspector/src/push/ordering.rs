//! Tries `ordering_key` and `debounce` on the newest events, and warns of risky changes.

use super::filter::{DEFAULT_EVENTS, fold_newest};
use crate::event_log::filter_input;
use crate::http::RequestContext;
use hooks_core::event::Event;
use hooks_filter::{Document, Filter};
use hooks_inspector_api::push::Subscription;
use hooks_inspector_api::quantity::grouped;
use hooks_inspector_domain::push::ordering::{fit_into_sentence, visible_key};
use hooks_inspector_domain::push::subscriptions::MAX_REKEYED;
use hooks_push_api::settings::SubscriptionSettings;
use hooks_push_api::{KeyPreview, KeyRule, OrderingKey};
use hooks_verify::{Locations, OrderingSetup};
use std::collections::{HashMap, HashSet};
use std::ops::ControlFlow;
use std::time::Duration;
use uuid::Uuid;

/// How long a form, or the response to saving a subscription, waits for a preview.
pub const PREVIEW_TIME: Duration = Duration::from_secs(5);

/// The result of applying a subscription's ordering key and `debounce` to the newest events.
#[derive(Debug, Default)]
pub struct KeyDryRun {
    /// How many recent events have the `ordering_key`. None if the subscription has no such
    /// setting.
    pub preview: Option<KeyPreview>,
    /// Warnings about settings that are probably a mistake.
    pub warnings: Vec<String>,
}

/// Tries `ordering_key` and `debounce` on the newest events that match the filter. The result is
/// empty if the subscription has neither, or if the events can't be read. This must not fail,
/// because the response still has to show a new subscription's secret.
pub(crate) async fn try_keys(
    context: &RequestContext,
    source: &str,
    settings: &SubscriptionSettings,
) -> KeyDryRun {
    let Some(counter) = count_keys(context, source, settings).await else {
        return KeyDryRun::default();
    };

    let mut dry_run = KeyDryRun::default();
    // A preset's ordering key names a field for each kind of event, and some kinds may not have
    // arrived yet. So for such a key, warn only if no event has it at all.
    let fields = settings.ordering_key.clone().map(Vec::from);
    let is_presets_key = preset_key(context, source).map(|key| &key.fields) == fields.as_ref();
    if !is_presets_key || counter.preview.with_key == 0 {
        dry_run.warnings.extend(counter.preview.warnings());
    }
    if settings.debounce.is_some() {
        dry_run.warnings.extend(counter.types.warning);
    }
    if settings.ordering_key.is_some() {
        dry_run.preview = Some(counter.preview);
    }
    dry_run
}

/// The ordering key that suits the source's provider.
pub fn preset_key(context: &RequestContext, source: &str) -> Option<&'static OrderingSetup> {
    let scheme = context.state.schemes.get(source)?;
    hooks_verify::preset(&scheme.verifier)?
        .setup?
        .ordering
        .as_ref()
}

/// Warns if a change lets events overtake open deliveries, and says how to avoid that.
///
/// Open deliveries keep their old ordering key or have none, so new events neither replace them nor
/// wait for them. They only get new keys in a change from `ordered`, and only up to
/// [`MAX_REKEYED`].
pub fn overtaking_warning(before: &Subscription, after: &SubscriptionSettings) -> Option<String> {
    // `open` is exact up to 10,000.
    let can_get_keys = after.has_keys() && before.open <= MAX_REKEYED;
    let keeps_order = if before.settings.ordered {
        can_get_keys
    } else {
        key_rule(&before.settings) == key_rule(after)
    };
    if before.open == 0 || after.ordered || keeps_order {
        return None;
    }

    let mut warning = "newer events can overtake the deliveries in the backlog at this change, \
                       so older state can arrive last. To avoid that, first let them end"
        .to_owned();
    if can_get_keys {
        warning += ". Or change to `ordered` (in order for all events) first, wait for open \
                    requests to end, and then make this change";
    } else if before.settings.ordered && after.has_keys() {
        warning += &format!(", until at most {} are left", grouped(MAX_REKEYED));
    }
    Some(warning)
}

fn key_rule(settings: &SubscriptionSettings) -> Option<KeyRule> {
    KeyRule::new(settings.ordering_key.clone(), settings.debounce.is_some())
}

async fn count_keys(
    context: &RequestContext,
    source: &str,
    settings: &SubscriptionSettings,
) -> Option<KeyCounter> {
    let key = settings.ordering_key.clone();
    let rule = key_rule(settings)?;
    let filter = match &settings.r#where {
        Some(filter) => Some(Filter::try_from(filter).ok()?),
        None => None,
    };
    let counter = KeyCounter {
        preview: KeyPreview {
            checked: 0,
            with_key: 0,
            different: Some(0),
            missing: key.map(Vec::from).unwrap_or_default(),
        },
        hashes: HashSet::new(),
        locations: context.state.schemes.locations(source),
        types: MixedTypes::default(),
        rule,
        filter,
    };

    let scan = fold_newest(
        context,
        source,
        DEFAULT_EVENTS,
        counter,
        |counter, event| {
            counter.add(&event);
            ControlFlow::Continue(())
        },
    );
    let Ok(Ok(counter)) = tokio::time::timeout(PREVIEW_TIME, scan).await else {
        return None;
    };
    Some(counter)
}

/// Builds a [`KeyPreview`] event by event.
struct KeyCounter {
    rule: KeyRule,
    filter: Option<Filter>,
    /// Where the source has its credentials.
    locations: Locations,
    /// The hashes of the ordering keys seen so far.
    hashes: HashSet<Uuid>,
    types: MixedTypes,
    preview: KeyPreview,
}

impl KeyCounter {
    fn add(&mut self, event: &Event) {
        let document = Document::event(&filter_input(event));
        if let Some(filter) = &self.filter
            && !filter.decide(&document).is_match()
        {
            return;
        }

        self.preview.checked += 1;
        self.preview.missing.retain(|name| {
            let field = OrderingKey::from(vec![name.clone()]);
            field.find(&document).is_none()
        });

        let Some(hash) = self.rule.hash("", &document) else {
            return;
        };
        self.preview.with_key += 1;
        self.hashes.insert(hash);

        // If a key is a credential, don't report how many keys differ. That number would reveal
        // whether a guess in one event equals the credential in another.
        if let KeyRule::Fields(key) = &self.rule
            && visible_key(key, event, &document, &self.locations).is_none()
        {
            self.preview.different = None;
            return;
        }

        if let Some(different) = &mut self.preview.different {
            *different = self.hashes.len() as i64;
        }
        if let Some(event_type) = &event.event_type {
            self.types.add(hash, event_type);
        }
    }
}

/// Finds an ordering key whose events have different types. With `debounce`, an event of one type
/// would then replace an event of another.
#[derive(Default)]
struct MixedTypes {
    /// The type of the newest event of each key.
    newest: HashMap<Uuid, String>,
    warning: Option<String>,
}

impl MixedTypes {
    /// Call this for the events from the newest to the oldest.
    fn add(&mut self, key_hash: Uuid, event_type: &str) {
        let newest = self
            .newest
            .entry(key_hash)
            .or_insert_with(|| event_type.to_owned());
        if newest.as_str() == event_type || self.warning.is_some() {
            return;
        }

        self.warning = Some(format!(
            "`{}` can be replaced by `{}`; use a filter (`--where`) to select one kind of event",
            fit_into_sentence(event_type),
            fit_into_sentence(newest)
        ));
    }
}
