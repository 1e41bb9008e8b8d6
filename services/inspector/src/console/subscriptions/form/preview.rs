//! The preview beside the subscription form, which tries the entered filter and ordering key on the
//! source's newest events.

use super::input::FormInput;
use crate::console::parts::preview_row::preview_row;
use crate::http::RequestContext;
use crate::http::error::Error;
use crate::push::api::subscriptions::not_renewable_note;
use crate::push::filter::{DEFAULT_EVENTS, FilterDryRun, try_filter};
use crate::push::ordering::{KeyDryRun, PREVIEW_TIME, try_keys};
use crate::ui::fields::filter_text;
use crate::ui::icons::styled_icon;
use crate::ui::layout::sentence;
use crate::ui::list_address::{ListAddress, Param};
use crate::ui::task::section;
use crate::ui::wording::counted;
use crate::ui::wording::{grouped, prose};
use hooks_filter::Filter;
use hooks_inspector_api::push::ExcludedBy;
use hooks_inspector_api::sources::UnsentEvents;
use hooks_push_api::settings::SubscriptionSettings;
use maud::{Html, html};
use serde_json::{Value, json};
use time::{Duration, OffsetDateTime};

/// With fewer events than this, the preview doesn't estimate how often they arrive.
const MIN_EVENTS_FOR_RATE: i64 = 20;
/// The preview says how many events each condition of the filter excludes, for at most this many
/// conditions.
const MAX_EXCLUSIONS: usize = 3;

pub struct FormPreview {
    settings: SubscriptionSettings,
    /// The filter's results for the newest events. None if the events could not be read in time.
    pub dry_run: Option<FilterDryRun>,
    /// Why the filter is invalid. The dry run then runs without a filter, only to count event
    /// types.
    filter_error: Option<Error>,
    /// The ordering key's results for the newest events.
    keys: KeyDryRun,
    /// The stored events that the form offers to a source's first subscription.
    pub unsent: Option<UnsentEvents>,
}

impl FormPreview {
    /// Runs the dry runs. This never fails, because the form must also work while the source's
    /// events can't be read.
    pub async fn read(context: &RequestContext, entered: &FormInput<'_>) -> Self {
        let settings = entered.settings();
        let compiled = entered
            .filter_change()
            .and_then(|_| compile(settings.r#where.as_ref()));
        let (filter, filter_error) = match compiled {
            Ok(filter) => (Ok(filter), None),
            Err(error) => (compile(None), Some(error)),
        };

        let mut dry_run = None;
        if let Ok(filter) = filter {
            let scan = try_filter(context, entered.source, filter, DEFAULT_EVENTS);
            dry_run = tokio::time::timeout(PREVIEW_TIME, scan)
                .await
                .ok()
                .and_then(Result::ok);
        }

        let mut keys = KeyDryRun::default();
        match settings.ordering_key.as_ref().map(|key| key.check()) {
            Some(Err(error)) => keys.warnings.push(error.within("ordering key").to_string()),
            _ if dry_run.is_none() || filter_error.is_some() => {}
            _ => keys = try_keys(context, entered.source, &settings).await,
        }

        Self {
            settings,
            dry_run,
            filter_error,
            keys,
            unsent: None,
        }
    }

    pub fn render(&self, context: &RequestContext, entered: &FormInput<'_>) -> Html {
        let card = html! { div.card { @match (&self.filter_error, &self.dry_run) {
            (Some(error), _) => div.empty { p { (sentence(&message_without_field(error))) } },
            (None, None) => div.empty {
                p { "The events can’t be read right now, but you can still save the form." }
            },
            (None, Some(dry_run)) if dry_run.preview.checked == 0 => div.empty {
                h3 { "No events yet" }
                p { "Once " (entered.source) " has some, you can see here which of them match." }
            },
            (None, Some(dry_run)) => (self.matches(context, entered, dry_run)),
        } } };

        html! {
            (section("What this URL would have received", card))
            @if let Some(keys) = &self.keys.preview && keys.checked > 0 { p.quiet { (keys) } }
            @for warning in &self.keys.warnings { p.note.wait { (sentence(warning)) } }
            @if self.settings.signing.keeps_provider_signature()
                && let Some(note) = not_renewable_note(context, entered.source)
            {
                p.note { (sentence(&note)) }
            }
        }
    }

    fn matches(
        &self,
        context: &RequestContext,
        entered: &FormInput<'_>,
        dry_run: &FilterDryRun,
    ) -> Html {
        let preview = &dry_run.preview;
        let newest = counted(preview.checked, "event");
        let share = preview.matching as f64 / preview.checked as f64 * 100.0;

        let search = self
            .settings
            .r#where
            .as_ref()
            .map(filter_text)
            .unwrap_or_default();
        let list = ListAddress::of_source(entered.source).with(Param::Search, &search);
        let has_conditions = !entered.filter().conditions.is_empty();

        html! {
            header.matches.none[preview.matching == 0] {
                @if preview.matching == 0 {
                    p.line {
                        (styled_icon("warn", "wait"))
                        @if preview.checked == 1 { strong { "The newest event would not be sent." } }
                        @else { strong { "None of the newest " (newest) " would be sent." } }
                    }
                } @else {
                    p {
                        b { (grouped(preview.matching)) }
                        @if preview.checked == 1 { " event" } @else { " of the newest " (newest) }
                        @if preview.matching == 1 { " matches" } @else { " match" }
                        @if let Some(rate) = rate_text(dry_run) { ", " (rate) }
                    }
                    svg.meter aria-hidden="true" {
                        rect width="100%" height="100%" {}
                        rect width=(format!("{share:.1}%")) height="100%" {}
                    }
                }
                @if let Some(hint) = &preview.hint { p.advice { (prose(hint)) } }
                @if has_conditions { @for excluded in preview.excluded.iter().take(MAX_EXCLUSIONS) {
                    p.hint { (exclusion(excluded)) }
                } }
            }
            @if !dry_run.rows.is_empty() {
                ol.rows { @for row in &dry_run.rows { (preview_row(&context.state.schemes, row)) } }
            }
            p.foot {
                span.cut {
                    @if entered.subscription.is_some() { "Nothing changes until you save." }
                    @else { "Nothing is sent until you create it." }
                }
                @if preview.matching > 0 {
                    a.link.end href=(list.path()) target="_blank" {
                        "See all" (styled_icon("right", "small"))
                    }
                }
            }
        }
    }
}

/// Compiles the setting `where`. Without one, all events match.
fn compile(setting: Option<&Value>) -> Result<Filter, Error> {
    Filter::try_from(setting.unwrap_or(&json!({})))
        .map_err(|errors| Error::invalid_field("where", errors))
}

/// The message of an error without the name of its field.
fn message_without_field(error: &Error) -> String {
    let messages: Vec<String> = error
        .by_field()
        .into_iter()
        .map(|error| error.message)
        .collect();
    messages.join("; ")
}

fn exclusion(excluded: &ExcludedBy) -> Html {
    html! {
        (counted(excluded.events, "event"))
        @if excluded.unreadable { " excluded, because " (excluded.condition) }
        @else { " excluded by " code { (excluded.condition) } }
    }
}

/// Says how often a matching event has arrived, such as `about 5 per minute`.
fn rate_text(dry_run: &FilterDryRun) -> Option<String> {
    let elapsed = OffsetDateTime::now_utc() - dry_run.oldest_at?;
    if dry_run.preview.checked < MIN_EVENTS_FOR_RATE || elapsed < Duration::MINUTE {
        return None;
    }

    let units = [
        (Duration::MINUTE, "minute"),
        (Duration::HOUR, "hour"),
        (Duration::DAY, "day"),
    ];
    units.into_iter().find_map(|(unit, name)| {
        let rate = dry_run.preview.matching as f64 * (unit / elapsed);
        (rate >= 1.0).then(|| format!("about {} per {name}", grouped(rate.round() as i64)))
    })
}
