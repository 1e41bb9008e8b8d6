//! A retry schedule as text: `5s, 1m`.

use crate::http::RequestContext;
use crate::ui::wording::{counted, duration};
use hooks_input::duration::ExactDuration;
use hooks_push_api::RetrySchedule;
use maud::{Html, html};
use serde_json::Value;
use std::time::Duration;

/// The text for a schedule without retries. An empty field means the relay's default instead.
const NONE: &str = "none";

/// Converts the text of the field into the setting.
pub fn read(text: &str) -> Value {
    if text.trim().is_empty() {
        Value::Null
    } else {
        RetrySchedule::setting(text)
    }
}

/// The text of the field, with the waits as they were written.
pub fn write(setting: Option<&Value>) -> String {
    let waits = setting.and_then(|setting| setting["schedule"].as_array());
    let Some(waits) = waits else {
        return String::new();
    };
    join_waits(waits.iter().filter_map(Value::as_str).map(str::to_owned))
}

/// The relay's default schedule as text.
pub fn of_relay(context: &RequestContext) -> String {
    join_waits(
        context
            .state
            .config
            .push
            .retry
            .waits()
            .iter()
            .map(wait_text),
    )
}

/// Renders a summary of the schedule that applies, such as `3 attempts over about 65 s`, with the
/// list of its waits below.
pub fn describe(context: &RequestContext, setting: Option<&Value>) -> Html {
    let custom_schedule = setting.and_then(|setting| RetrySchedule::from_value(setting).ok());
    let schedule = custom_schedule
        .as_ref()
        .unwrap_or(&context.state.config.push.retry);
    let attempts = counted(schedule.max_attempts(), "attempt");

    let waits = schedule.waits();
    if waits.is_empty() {
        return html! { "None (" (attempts) ")" };
    }

    let seconds: f64 = waits.iter().map(Duration::as_secs_f64).sum();
    html! { (attempts) " over about " (duration(seconds)) small { (join_waits(waits.iter().map(wait_text))) } }
}

fn join_waits(waits: impl Iterator<Item = String>) -> String {
    waits
        .reduce(|list, wait| format!("{list}, {wait}"))
        .unwrap_or_else(|| NONE.to_owned())
}

fn wait_text(wait: &Duration) -> String {
    ExactDuration::from(*wait).to_string()
}
