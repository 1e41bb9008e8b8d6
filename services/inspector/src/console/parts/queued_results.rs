//! Counts the results of the deliveries that a retry or a replay queued, and shows them in a card.

use crate::events::bulk_replay::results;
use crate::http::RequestContext;
use crate::http::error::Error;
use crate::ui::icons::{icon, styled_icon};
use crate::ui::wording::counted;
use crate::ui::wording::grouped;
use hooks_core::event::delivery::SubscriptionId;
use hooks_inspector_api::bulk_replay::{
    BATCH_EVENTS, BatchResults, BusySubscription, ReplayedEvents, ResultCounts,
};
use hooks_push_api::SubscriptionState;
use maud::{Html, html};
use serde::{Deserialize, Serialize};

/// Events of one source that were queued for a subscription. They are run-length encoded, because
/// they are stored in a URL.
#[derive(Serialize, Deserialize)]
pub struct QueuedEvents {
    subscription: SubscriptionId,
    /// For each run of consecutive sequences, the gap before the run and its length. For example,
    /// the events 5, 6, 7 and 10 are `[(4, 3), (2, 1)]`.
    runs: Vec<(i64, u16)>,
}

impl QueuedEvents {
    /// `events` must be positive and ascending.
    pub fn new(subscription: SubscriptionId, events: &[i64]) -> Self {
        let mut runs = Vec::new();
        let mut previous = 0;
        for run in events.chunk_by(|earlier, later| later - earlier == 1) {
            runs.push((run[0] - previous - 1, run.len() as u16));
            previous = run[run.len() - 1];
        }
        Self { subscription, runs }
    }

    /// The number of events.
    pub fn count(&self) -> i64 {
        self.runs.iter().map(|(_, length)| i64::from(*length)).sum()
    }

    fn events(&self) -> Result<Vec<i64>, Error> {
        if self.count() > BATCH_EVENTS as i64 {
            return Err(Error::invalid("the address names too many events"));
        }

        let mut events = Vec::new();
        let mut number: i64 = 0;
        for &(skipped, length) in &self.runs {
            number = number.saturating_add(skipped);
            for _ in 0..length {
                number = number.saturating_add(1);
                events.push(number);
            }
        }
        Ok(events)
    }
}

/// The current results of queued events.
#[derive(Default)]
pub struct QueuedResults {
    /// The results for each pair of subscription and source that the caller may act on.
    pub batches: Vec<BatchResults>,
    /// The number of deliveries whose results were requested, even if they could not be read.
    requested: i64,
}

impl QueuedResults {
    /// Adds the results of more events, which it reads on a database connection of its own.
    pub async fn read_more(
        &mut self,
        context: &RequestContext,
        source: &str,
        queued: &QueuedEvents,
    ) -> Result<(), Error> {
        let replayed = ReplayedEvents {
            source: source.to_owned(),
            subscription: queued.subscription.clone(),
            events: queued.events()?,
        };

        self.requested += queued.count();
        match results(context, &replayed).await {
            // The subscription was deleted meanwhile, or the URL came from another user.
            Err(Error::NotFound(_) | Error::Forbidden(_)) => {}
            result => self.batches.push(result?),
        }
        Ok(())
    }

    /// A subscription that is still making its first attempts, so that the replay's next batch must
    /// wait.
    pub fn waiting_for(&self) -> Option<BusySubscription> {
        self.batches.iter().find_map(BatchResults::waiting_for)
    }

    /// Whether most deliveries to one of the subscriptions have failed.
    pub fn mostly_fails(&self) -> bool {
        self.batches.iter().any(BatchResults::mostly_fails)
    }

    /// The sum of these results' counts and `earlier`.
    pub fn added_to(&self, mut earlier: ResultCounts) -> ResultCounts {
        for batch in &self.batches {
            earlier.add(&batch.counts);
        }
        earlier
    }

    /// Counts these deliveries, together with `earlier`, in the categories that the card shows.
    pub fn tally(&self, earlier: ResultCounts) -> DeliveryTally {
        let counts = self.added_to(earlier);
        let total = self.requested.saturating_add(total_of(&earlier));
        let mut tally = DeliveryTally {
            total,
            delivered: counts.delivered,
            delivered_on_retry: counts.delivered_on_retry,
            failed: counts.retrying.saturating_add(counts.failed),
            without_result: counts.queued,
            unknown: total.saturating_sub(total_of(&counts)),
            ..DeliveryTally::default()
        };

        for batch in &self.batches {
            tally.replaced += batch.replaced;
            if batch.state == SubscriptionState::Active {
                tally.blocked += batch.counts.queued - batch.untried;
            } else {
                tally.paused += batch.counts.queued;
            }
        }

        tally.waiting = counts.queued.saturating_sub(tally.blocked + tally.paused);
        tally.cancelled = counts.cancelled.saturating_sub(tally.replaced);
        tally
    }
}

/// Adds up the counts. The sum saturates, because counts that come from a URL could overflow it.
fn total_of(counts: &ResultCounts) -> i64 {
    let parts = [
        counts.delivered,
        counts.retrying,
        counts.failed,
        counts.cancelled,
        counts.queued,
    ];
    parts.into_iter().fold(0, i64::saturating_add)
}

/// Numbers of queued deliveries, by what has become of them.
#[derive(Clone, Copy, Default)]
pub struct DeliveryTally {
    pub total: i64,
    /// The sum of `waiting`, `paused` and `blocked`.
    pub without_result: i64,
    /// Deliveries that will be sent without anybody having to act.
    pub waiting: i64,
    paused: i64,
    blocked: i64,
    pub delivered: i64,
    delivered_on_retry: i64,
    failed: i64,
    replaced: i64,
    cancelled: i64,
    /// Deliveries that are no longer stored, or that the caller may not see.
    unknown: i64,
}

/// The outcome of a retry or a replay. It reports success only once every delivery has arrived.
pub struct OutcomeCard<'a> {
    pub tally: DeliveryTally,
    /// The name of each subscription.
    pub recipients: Vec<&'a str>,
    /// The words for an attempt that has not succeeded: `failed`, or `failed again`.
    pub failed_words: &'static str,
    /// Whether the page waits for more results.
    pub is_sending: bool,
    /// Whether more deliveries were queued, or will be, than the tally covers.
    pub is_partial: bool,
    /// The address of the page without the card.
    pub dismiss: Option<String>,
    /// A link or a note at the end of the legend.
    pub end: Html,
    /// Paragraphs below the legend.
    pub remarks: Html,
}

impl OutcomeCard<'_> {
    /// Renders the card. `counts.js` refreshes a list more often while it has `data-awaited`.
    pub fn render(&self) -> Html {
        let (sign, title) = self.heading();

        html! { section.outcome.card id="outcome" role="status" data-awaited[self.is_sending] {
            div.line {
                (sign) h2 { (title) }
                @if let Some(path) = &self.dismiss && !self.is_sending {
                    a.button.plain.square.end href=(path) aria-label="Dismiss" { (icon("x")) }
                }
            }
            @if self.tally.total > 0 { (self.meter()) (self.legend()) }
            (self.remarks)
        } }
    }

    /// The icon and the title.
    fn heading(&self) -> (Html, String) {
        let tally = &self.tally;
        let recipient = match self.recipients[..] {
            [name] => name.to_owned(),
            _ => counted(self.recipients.len() as i64, "subscription"),
        };
        let first = if self.is_partial { "the first " } else { "" };
        let deliveries = format!("{first}{} to {recipient}", counted(tally.total, "delivery"));

        if tally.total == 0 {
            let title = "No delivery has been queued".to_owned();
            return (styled_icon("idle", "quiet"), title);
        }
        if self.is_sending {
            return (
                styled_icon("send", "quiet"),
                format!("Sending {deliveries}…"),
            );
        }
        if tally.failed > 0 {
            let title = format!(
                "{} of {deliveries} {}",
                grouped(tally.failed),
                self.failed_words
            );
            return (styled_icon("warn", "wait"), title);
        }
        if self.is_partial || tally.delivered < tally.total {
            let title = format!("{} of {deliveries} arrived", grouped(tally.delivered));
            return (styled_icon("idle", "quiet"), title);
        }

        let title = match tally.total {
            1 => format!("The event was delivered to {recipient}"),
            total => format!("All {} were delivered to {recipient}", grouped(total)),
        };
        (styled_icon("ok", "good"), title)
    }

    fn meter(&self) -> Html {
        let tally = &self.tally;
        let share = |count: i64| format!("{:.1}%", 100.0 * count as f64 / tally.total as f64);

        html! { svg.meter aria-hidden="true" {
            rect width="100%" height="6" {}
            rect width=(share(tally.delivered)) height="6" {}
            @if tally.failed > 0 {
                rect.failed x=(share(tally.delivered)) width=(share(tally.failed)) height="6" {}
            }
        } }
    }

    fn legend(&self) -> Html {
        let tally = &self.tally;
        let others = [
            (tally.waiting, "waiting"),
            (tally.paused, "paused"),
            (tally.blocked, "blocked by an earlier failure"),
            (tally.replaced, "replaced by newer events"),
            (tally.cancelled, "cancelled"),
            (tally.unknown, "not found"),
        ];

        html! { p.legend {
            span.swatch {
                b { (grouped(tally.delivered)) } " delivered"
                @if tally.delivered_on_retry > 0 {
                    " (" (grouped(tally.delivered_on_retry)) " after a retry)"
                }
            }
            @if tally.failed > 0 {
                " " span.swatch.failed { b { (grouped(tally.failed)) } " " (self.failed_words) }
            }
            @for (count, words) in others {
                @if count > 0 { " " span.swatch.idle { b { (grouped(count)) } " " (words) } }
            }
            " " (self.end)
        } }
    }
}
