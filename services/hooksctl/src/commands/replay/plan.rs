//! Shows what a replay would send, and asks the user to confirm it.

use super::{Args, ReplayScope};
use crate::args::Global;
use crate::output::confirm::confirm;
use crate::output::{counted, hooksctl, labelled_command, line, note, printable, quoted};
use crate::ranges::Ranges;
use anyhow::Result;
use hooks_core::event::delivery::SubscriptionId;
use hooks_inspector_api::bulk_replay::ReplayTotals;
use hooks_inspector_api::push::Subscription;
use serde_json::json;
use std::collections::HashMap;

/// A suggested retry names at most this many events.
const MAX_NAMED_EVENTS: u64 = 10;
/// The plan of a search names at most this many numbers or ranges.
const MAX_NAMED_RANGES: usize = 30;

pub const WHOLE_VALUES: &str =
    "A value must be the whole value of a field. To find it as words too, add --words.";

/// The events that a replay will send. Events that arrive while the user decides are not included.
#[derive(Default)]
pub struct ReplayPlan {
    pub events: Ranges,
    pub totals: ReplayTotals,
    /// How many deliveries the replay queues, for all subscriptions together.
    pub deliveries: u64,
    /// For each subscription, the events that the replay skips because they are in its backlog.
    pub unfinished: HashMap<SubscriptionId, Ranges>,
}

impl ReplayPlan {
    /// Prints the plan as the result of a dry run.
    pub fn print(&self, global: &Global, args: &Args) -> Result<()> {
        if !global.json {
            return line(&self.summary(args));
        }

        let plan = json!({
            "count": self.events.count(),
            "events": self.events.to_string(),
            "filtered_out": self.totals.filtered_out,
            "unreadable": self.totals.unreadable,
            "ignored_filter": self.totals.ignored_filter,
            "open": self.totals.open,
            "not_reached": self.totals.not_reached,
            "dry_run": true,
        });
        line(&plan.to_string())
    }

    /// Suggests the commands that send the unfinished deliveries now.
    pub fn suggest_retries(&self, source: &str, recipients: &[Subscription]) {
        for recipient in recipients {
            let Some(unfinished) = self.unfinished.get(&recipient.id) else {
                continue;
            };

            let name = quoted(&printable(&recipient.settings.name));
            let retry = if unfinished.count() <= MAX_NAMED_EVENTS {
                let events = unfinished
                    .numbers()
                    .map(|number| format!("{source}/{number}"));
                let events = Vec::from_iter(events).join(" ");
                hooksctl!("deliveries retry {events} --subscription {name}")
            } else {
                hooksctl!("deliveries retry --subscription {name} --state backlog")
            };
            note(&labelled_command("Retry now", &retry));
        }
    }

    /// Shows the plan and asks, unless the user has named a single event. Fails if they decline.
    pub fn confirm(&self, global: &Global, args: &Args, scope: &ReplayScope) -> Result<()> {
        if scope.is_single() {
            return Ok(());
        }

        let is_unattended = global.json && args.yes;
        if !is_unattended {
            note(&self.summary(args));
        }
        confirm(args.yes, &format!("Replay {}?", self.events.count()))
    }

    fn summary(&self, args: &Args) -> String {
        let mut text = format!(
            "{} of {}",
            describe_event_count(self.events.count() as i64),
            args.selection.source
        );

        if args.listeners {
            text += " to the listeners";
        }
        if !args.subscription.is_empty() {
            text += &format!(" to {}", args.subscription_names());
        }

        if args.search.is_some() && !self.events.is_empty() {
            text += &format!("\nThe search means {}.", self.name_events(args));
        }
        if args.has_whole_values() {
            text += &format!("\n{WHOLE_VALUES}");
        }
        if self.totals.filtered_out > 0 {
            text += &format!(
                "\nA subscription's filter leaves out {}{}.",
                describe_event_count(self.totals.filtered_out.into()),
                self.totals.unreadable_remark()
            );
        }
        if self.totals.ignored_filter > 0 {
            text += &format!(
                "\nThis sends {} that the filter excludes.",
                describe_event_count(self.totals.ignored_filter.into())
            );
        }
        if let Some(sentence) = self.totals.left_alone() {
            text += &format!("\n{sentence}");
        }

        text
    }

    /// Names the first events, as in `demo/3,7..9`.
    fn name_events(&self, args: &Args) -> String {
        let mut named = Ranges::default();
        for range in self.events.iter().take(MAX_NAMED_RANGES) {
            named.push(range.clone());
        }

        let source = &args.selection.source;
        match self.events.count() - named.count() {
            0 => format!("{source}/{named}"),
            more => format!("{source}/{named} and {more} more, which --dry-run --json lists"),
        }
    }
}

pub fn describe_event_count(count: i64) -> String {
    counted(count, "event")
}
