//! The status of push subscriptions: one in tiles, many in a table.

use super::fields::filter_text;
use super::layout::finding;
use super::words::{Tone, count, duration, percent, status};
use crate::api::push::shown_url;
use crate::error::Error;
use crate::http::Call;
use crate::ops::push::subscriptions::Subscription;
use crate::ops::standing::why;
use crate::phrases::counted;
use crate::store;
use crate::store::standing::Standing;
use maud::{Markup, Render, html};
use std::collections::HashMap;
use time::OffsetDateTime;

/// Maximum number of rows in a table.
const MOST: usize = 50;
/// Deliveries from which success rate and durations are calculated.
const NEWEST_OF_ONE: i64 = 200;
const NEWEST_OF_MANY: i64 = 20;
/// [`Subscription::open`] and `failed` are counted up to this number.
const COUNTED: i64 = 1_000;

/// A subscription with its status.
#[derive(Debug)]
pub struct Row {
    pub one: Subscription,
    pub tone: Tone,
    /// The status in words.
    pub why: String,
    standing: Standing,
}

/// Subscriptions with their status: those that need attention first, then those with the longest backlog.
#[derive(Debug)]
pub struct Board {
    pub rows: Vec<Row>,
    hidden: usize,
}

/// Whether somebody should look at a subscription.
pub fn needs_attention(one: &Subscription) -> bool {
    one.state == "disabled"
        || one.state == "active" && one.probe_at.is_some()
        || one.failed > 0
        || is_retrying(one)
}

/// Whether the receiver fails, but nothing was given up yet. That can last for days.
pub fn is_retrying(one: &Subscription) -> bool {
    let is_failing = one.state == "active" && one.failing_since.is_some() && one.open > 0;
    is_failing && one.probe_at.is_none() && one.failed == 0
}

fn tone(one: &Subscription, workers: usize) -> Tone {
    match one.state.as_str() {
        _ if needs_attention(one) && !is_retrying(one) => Tone::Bad,
        "active" if one.behind + one.open == 0 => Tone::Good,
        "active" if workers == 0 => Tone::Bad,
        "active" => Tone::Busy,
        _ => Tone::Idle,
    }
}

impl Board {
    pub async fn of(call: &Call, mut all: Vec<Subscription>) -> Result<Self, Error> {
        all.sort_by_key(|one| (!needs_attention(one), -(one.behind + one.open), one.settings.name.clone()));
        let hidden = all.len().saturating_sub(MOST);
        all.truncate(MOST);
        let ids: Vec<&str> = all.iter().map(|one| one.id.as_str()).collect();
        let newest = if ids.len() == 1 { NEWEST_OF_ONE } else { NEWEST_OF_MANY };
        let db = call.session().await?;
        let mut standing: HashMap<String, Standing> = store::standing::standing(&db, &ids, newest).await?;
        let processes = store::listeners::instances(&db).await?;
        let workers = processes.iter().filter(|one| one.alive && one.service == "push-worker").count();
        let now = OffsetDateTime::now_utc();
        let rows = all.into_iter().map(|one| {
            let standing = standing.remove(&one.id).unwrap_or_default();
            Row { tone: tone(&one, workers), why: why(&one, &standing, workers, now), one, standing }
        });
        Ok(Self { rows: rows.collect(), hidden })
    }

    /// One row per subscription. Shows `empty` if there are none.
    pub fn table(&self, empty: impl Render) -> Markup {
        html! { div.card.scroll { table.rows {
            thead { tr { th { "Subscription" } th { "Source" } th { "Status" } th.num { "Failed" } th.num { "Pending" } } }
            tbody {
                @for row in &self.rows { tr {
                    td.lead { a href=(row.path()) { (row.one.settings.name) } small { (shown_url(&row.one.settings.url)) } }
                    td { (row.one.source) @if let Some(filter) = &row.one.settings.r#where { small { code { (filter_text(filter)) } } } }
                    td.wrap { (status(row.tone, &row.why)) }
                    td.num data-l="failed" { @if row.one.failed > 0 { a.bad href=(row.deliveries("failed")) { (count(row.one.failed, COUNTED)) } } @else { "0" } }
                    td.num data-l="pending" { @if row.pending() > 0 { a href=(row.deliveries("pending")) { (count(row.pending(), i64::MAX)) } } @else { "0" } }
                } }
                @if self.rows.is_empty() { tr { td.none colspan="5" { (empty) } } }
            }
        } }
        @if self.hidden > 0 { p.faint { "The other " (counted(self.hidden as i64, "subscription")) " are up to date or have a shorter backlog." } } }
    }

    /// The status of the first subscription in a sentence and in tiles.
    pub fn tiles(&self) -> Markup {
        html! { @if let Some(row) = self.rows.first() { (row.tiles()) } }
    }
}

impl Row {
    pub fn path(&self) -> String {
        format!("/push/{}", self.one.id)
    }

    pub fn deliveries(&self, state: &str) -> String {
        format!("/deliveries?subscription={}&state={state}", self.one.id)
    }

    pub fn pending(&self) -> i64 {
        self.one.behind + self.one.open
    }

    fn tiles(&self) -> Markup {
        let (one, standing) = (&self.one, &self.standing);
        let longest = standing.due_seconds.filter(|seconds| *seconds > 0.0);
        let review = html! { @if one.failed > 0 { a.button href=(self.deliveries("failed")) { "Review" } } };
        html! {
            ul.findings { (finding(self.tone, html! { (self.why) @if one.failed > 0 { " Failed deliveries are not retried automatically." } }, review)) }
            div.tiles {
                a.tile href=(self.deliveries("pending")) { b { (count(self.pending(), i64::MAX)) } span { "Pending" } }
                a class=(if one.failed > 0 { "tile bad" } else { "tile" }) href=(self.deliveries("failed")) { b { (count(one.failed, COUNTED)) } span { "Failed" } }
                div.tile { b { (longest.map_or("–".to_owned(), duration)) } span { "Longest wait" } }
                div.tile { b { (percent(standing.succeeded, standing.attempts)) } span { "Success rate of " (counted(standing.attempts, "attempt")) } }
                div.tile { b { (millis(standing.median_ms)) } span { "Median response, 95% within " (millis(standing.slow_ms)) } }
                div.tile { b { (standing.busy) " of " (one.settings.max_in_flight) } span { "Requests in progress" } }
            }
        }
    }
}

fn millis(ms: Option<f64>) -> String {
    ms.map_or("–".to_owned(), |ms| duration(ms / 1000.0))
}
