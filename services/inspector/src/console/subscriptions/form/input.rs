//! Converts the input of the subscription form into changes of settings. Each field has the name of
//! its setting.

use super::filter_choice::FilterChoice;
use crate::console::subscriptions::{destination, retry_schedule};
use crate::http::error::Error;
use crate::http::{Pairs, RequestContext};
use crate::push::ordering::preset_key;
use hooks_input::duration::{self, ExactDuration};
use hooks_inspector_api::push::{Subscription, complete_url};
use hooks_push_api::SigningScheme;
use hooks_push_api::encrypted::EncryptedSetting;
use hooks_push_api::settings::SubscriptionSettings;
use hooks_verify::OrderingSetup;
use serde_json::{Map, Value};

/// The name of the field for the retry schedule, which is also its path in errors.
pub const RETRY: &str = "retry.schedule";
/// The name of the switch that turns on the ordering key suggested by the provider's preset.
pub const PRESET_KEY: &str = "preset_key";
/// The settings that keep their value if their field is empty.
const KEPT_IF_EMPTY: [&str; 2] = ["url", "signing"];

/// What the user has entered, together with the settings that the form started from.
#[derive(Debug)]
pub struct FormInput<'a> {
    pub source: &'a str,
    /// None if the subscription is new.
    pub subscription: Option<&'a Subscription>,
    /// The submitted fields. A setting whose field is missing stays unchanged.
    pub sent: &'a Pairs,
    /// The settings that the form started from: the stored ones, or the defaults if the
    /// subscription is new.
    pub before: SubscriptionSettings,
    /// The ordering key that suits the source's provider.
    pub preset_key: Option<&'static OrderingSetup>,
}

impl<'a> FormInput<'a> {
    pub fn new(context: &RequestContext, source: &'a str, sent: &'a Pairs) -> Self {
        let mut defaults = SubscriptionSettings::default();
        if context.state.is_published(source) {
            defaults.signing = SigningScheme::StandardWebhooks;
        }

        Self {
            source,
            subscription: None,
            sent,
            before: defaults,
            preset_key: preset_key(context, source),
        }
    }

    pub fn editing(
        context: &RequestContext,
        subscription: &'a Subscription,
        sent: &'a Pairs,
    ) -> Self {
        Self {
            subscription: Some(subscription),
            before: subscription.settings.clone(),
            ..Self::new(context, &subscription.source, sent)
        }
    }

    pub fn filter(&self) -> FilterChoice {
        FilterChoice::from_form(self.sent)
            .unwrap_or_else(|| FilterChoice::of(self.before.r#where.as_ref()))
    }

    /// Returns whether the switch for the preset's ordering key is on, and the text of the field
    /// for a custom ordering key.
    pub fn ordering(&self) -> (bool, String) {
        if let Some(text) = self.sent.raw("ordering_key") {
            return (self.sent.flag(PRESET_KEY), text.to_owned());
        }

        let Some(key) = &self.before.ordering_key else {
            return (false, String::new());
        };
        let fields = Vec::from(key.clone());
        if self
            .preset_key
            .is_some_and(|preset| preset.fields == fields)
        {
            return (true, String::new());
        }
        (false, key.to_string())
    }

    /// The settings that the form changes, as the API takes them.
    ///
    /// # Errors
    /// If the ticked types, or a line of headers or parameters, can't be read.
    pub fn changes(&self) -> Result<Map<String, Value>, Error> {
        self.filter_change()?;

        let stored_fields = destination::fields_from_settings(&self.before);
        let mut changes = self.plain_changes();
        changes.extend(destination::changes(self.sent, &stored_fields)?);
        Ok(changes)
    }

    /// The settings with the form's changes, except for the encrypted ones.
    pub fn settings(&self) -> SubscriptionSettings {
        // Apply them one by one, so that a value that cannot be read does not undo the others.
        let mut settings = self.before.clone();
        for change in self.plain_changes() {
            if let Ok(updated) = settings.with(&Map::from_iter([change])) {
                settings = updated;
            }
        }
        settings
    }

    /// The new filter. None if its fields are unchanged, so that the stored filter stays exactly as
    /// it was written.
    pub fn filter_change(&self) -> Result<Option<Value>, Error> {
        let filter = self.filter();
        if filter.is_same(&FilterChoice::of(self.before.r#where.as_ref())) {
            return Ok(None);
        }
        filter.setting().map(Some)
    }

    /// The changes to the settings that are not encrypted.
    pub fn plain_changes(&self) -> Map<String, Value> {
        let form = self.sent;
        let Ok(Value::Object(before)) = serde_json::to_value(&self.before) else {
            return Map::new();
        };

        let mut settings = before.clone();
        settings.retain(|name, _| {
            form.raw(name).is_some() && name != "where" && name.parse::<EncryptedSetting>().is_err()
        });
        settings.retain(|name, _| form.has(name) || !KEPT_IF_EMPTY.contains(&name.as_str()));

        for (name, setting) in &mut settings {
            // A checkbox may come after a hidden field that holds its value when unchecked. A
            // checked box then sends two values, and the last one counts.
            let text = form.all(name).last().unwrap_or_default().trim();
            *setting = read_setting(name, setting, text);
        }
        if let Some(Value::String(url)) = settings.get_mut("url") {
            *url = complete_url(url).into_owned();
        }
        if let Some(key) = settings.get_mut("ordering_key") {
            *key = self.ordering_key();
        }
        if let Ok(Some(filter)) = self.filter_change() {
            settings.insert("where".to_owned(), filter);
        }
        if let Some(text) = form.raw(RETRY)
            && text != retry_schedule::write(self.before.retry.as_ref())
        {
            settings.insert("retry".to_owned(), retry_schedule::read(text));
        }

        settings.retain(|name, setting| {
            before.get(name) != Some(setting) && self.is_changed_by(name, setting)
        });
        settings
    }

    /// Whether a value is invalid, or means something else than the setting's. Other JSON can mean
    /// the same, such as the rate `0.1`, which is stored with less precision.
    fn is_changed_by(&self, name: &str, value: &Value) -> bool {
        let change = Map::from_iter([(name.to_owned(), value.clone())]);
        self.before.with(&change).ok().as_ref() != Some(&self.before)
    }

    /// The value of the setting `ordering_key`. An ordering key that the user has typed overrides
    /// the one that the preset suggests.
    fn ordering_key(&self) -> Value {
        let (uses_preset, text) = self.ordering();
        if !text.trim().is_empty() {
            return text.split(',').map(str::trim).collect();
        }

        match self.preset_key {
            Some(preset) if uses_preset => preset.fields.clone().into(),
            _ => Value::Null,
        }
    }
}

/// Converts the text of a duration field into its setting. Invalid text becomes `0s`, for the same
/// reason as in [`read_whole_number`].
fn read_duration(text: &str) -> Value {
    if text.trim().is_empty() {
        return Value::Null;
    }

    match duration::parse(text) {
        Ok(length) => ExactDuration::from(length).to_string().into(),
        Err(_) => "0s".into(),
    }
}

/// Converts a field's text into the type of its `stored` setting. An empty field removes an
/// optional setting.
fn read_setting(name: &str, stored: &Value, text: &str) -> Value {
    match (name, stored) {
        ("debounce" | "timeout", _) => read_duration(text),
        ("max_in_flight", _) => read_whole_number(text),
        ("rate", _) if !text.is_empty() => text.parse().map_or(0.into(), Value::Number),
        (_, Value::Bool(_)) => Value::from(text == "true"),
        (_, Value::String(_)) => Value::from(text),
        (_, Value::Array(_)) => text
            .split([',', ' '])
            .filter(|item| !item.is_empty())
            .map(read_whole_number)
            .collect(),
        _ if text.is_empty() => Value::Null,
        _ => serde_json::from_str(text).unwrap_or_else(|_| Value::from(text)),
    }
}

/// Reads a whole number. Invalid text becomes 0, which is out of range, so validation reports the
/// allowed range for this field together with the form's other errors.
fn read_whole_number(text: &str) -> Value {
    Value::from(text.parse::<u16>().unwrap_or(0))
}
