//! Prints events and their deliveries as they happen. Both come from the inspector.

use super::console::Console;
use super::lines::{self, Outcome};
use crate::client::Inspector;
use crate::client::stream::{Frame, Parser};
use crate::output::delivery::{event_name, last_problem};
use crate::output::{counted, hooksctl, printable, quoted};
use anyhow::Result;
use hooks_core::event::delivery::{DeliveryId, DeliveryState};
use hooks_inspector_api::events::EventSummary;
use hooks_inspector_api::push::{Delivery, DeliveryQuery};
use hooks_inspector_api::quantity::time_left;
use reqwest::Response;
use std::collections::HashMap;
use std::time::Duration;
use time::OffsetDateTime;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep};

/// The pause before reconnecting. The inspector restarts when its configuration changes.
const RECONNECT_PAUSE: Duration = Duration::from_millis(300);
/// The shortest and the longest pause between two polls of the deliveries. The pause is short after
/// a new event. Otherwise it lasts until the next attempt is due, within these limits.
const SHORT_PAUSE: Duration = Duration::from_millis(500);
const LONG_PAUSE: Duration = Duration::from_secs(10);
/// How long after an event its first attempt can take to appear.
const FIRST_ATTEMPT_WINDOW: Duration = Duration::from_secs(5);

/// An open connection to the inspector's stream of new events.
#[derive(Debug)]
pub struct Feed {
    inspector: Inspector,
    response: Response,
    parser: Parser,
    /// The status of the deliveries that existed before this `dev` started. They are printed only
    /// if their status changes.
    earlier_statuses: HashMap<DeliveryId, FeedStatus>,
}

impl Feed {
    pub async fn open(inspector: Inspector) -> Result<Self> {
        let response = inspector.live_events(None).await?;
        let earlier = newest_deliveries(&inspector).await?.unwrap_or_default();
        Ok(Self {
            inspector,
            response,
            parser: Parser::default(),
            earlier_statuses: status_by_id(&earlier),
        })
    }

    /// Prints until the task is aborted.
    pub async fn run(self, console: Console) {
        let inspector = self.inspector.clone();
        let earlier_statuses = self.earlier_statuses.clone();
        let received = Notify::new();

        tokio::join!(
            self.watch_events(console, &received),
            watch_deliveries(console, &inspector, &received, earlier_statuses)
        );
    }

    /// Prints each new event, and notifies `received` of it.
    async fn watch_events(mut self, console: Console, received: &Notify) {
        loop {
            while let Some(frame) = self.parser.next_frame() {
                if let Frame::Message { event, data, .. } = frame
                    && event == "received"
                    && let Ok(event) = serde_json::from_str(&data)
                {
                    show_event(console, &event);
                    received.notify_one();
                }
            }

            match self.response.chunk().await {
                Ok(Some(bytes)) if self.parser.feed(&bytes).is_ok() => {}
                _ => self.reconnect().await,
            }
        }
    }

    /// Reconnects, and continues after the stream's last id, so that no event is missed.
    async fn reconnect(&mut self) {
        loop {
            sleep(RECONNECT_PAUSE).await;
            if let Ok(response) = self.inspector.live_events(self.parser.last_id()).await {
                self.response = response;
                return;
            }
        }
    }
}

fn show_event(console: Console, event: &EventSummary) {
    let subject = format!("{}/{}", printable(&event.source), event.sequence);
    let event_type = console.lines.lock().event_type(event.event_type.as_deref());
    let bytes = event.body_bytes.unsigned_abs();
    lines::print(
        console,
        &subject,
        Outcome::Received { bytes },
        &event_type,
        None,
    );
}

/// Polls the newest deliveries, and prints those that have changed.
async fn watch_deliveries(
    console: Console,
    inspector: &Inspector,
    received: &Notify,
    mut last_statuses: HashMap<DeliveryId, FeedStatus>,
) {
    let mut poll_quickly_until = Instant::now();

    loop {
        let page = newest_deliveries(inspector).await;
        let mut pause = if Instant::now() < poll_quickly_until {
            SHORT_PAUSE
        } else {
            LONG_PAUSE
        };

        if let Ok(Some(deliveries)) = page {
            let now = OffsetDateTime::now_utc();

            show_changes(console, &deliveries, &last_statuses, now);
            last_statuses = status_by_id(&deliveries);

            for delivery in &deliveries {
                if !delivery.state.is_final() {
                    pause = pause.min(time_to_next_attempt(delivery, now).max(SHORT_PAUSE));
                }
            }
        }

        tokio::select! {
            () = sleep(pause) => {}
            () = received.notified() => poll_quickly_until = Instant::now() + FIRST_ATTEMPT_WINDOW,
        }
    }
}

async fn newest_deliveries(inspector: &Inspector) -> Result<Option<Vec<Delivery>>> {
    let mut pages = inspector.deliveries(&DeliveryQuery::default())?;
    pages.next().await
}

fn status_by_id(deliveries: &[Delivery]) -> HashMap<DeliveryId, FeedStatus> {
    deliveries
        .iter()
        .map(|delivery| (delivery.id.clone(), FeedStatus::from(delivery)))
        .collect()
}

fn show_changes(
    console: Console,
    deliveries: &[Delivery],
    last_statuses: &HashMap<DeliveryId, FeedStatus>,
    now: OffsetDateTime,
) {
    for delivery in deliveries {
        let status = FeedStatus::from(delivery);
        let previous = last_statuses.get(&delivery.id).copied();
        if status != previous.unwrap_or(FeedStatus::Nothing) {
            show_delivery(console, delivery, status, now);
        }
    }
}

/// A delivery's status as the feed shows it. The feed prints a line whenever this changes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum FeedStatus {
    /// There is nothing to show, for example before the first attempt.
    Nothing,
    /// The delivery waits for its debounce period to end.
    Waiting,
    /// A newer event has replaced this one during the debounce period.
    Replaced,
    Delivered,
    /// The status stays the same through all retries, so only the first failure gets a line.
    Retrying,
    Failed,
}

impl From<&Delivery> for FeedStatus {
    fn from(delivery: &Delivery) -> Self {
        match delivery.state {
            DeliveryState::Delivered => FeedStatus::Delivered,
            DeliveryState::Failed => FeedStatus::Failed,
            DeliveryState::Cancelled if delivery.replaced_by.is_some() => FeedStatus::Replaced,
            DeliveryState::Pending if delivery.waits_for_period => FeedStatus::Waiting,
            DeliveryState::Pending | DeliveryState::Processing
                if last_problem(delivery).is_some() =>
            {
                FeedStatus::Retrying
            }
            DeliveryState::Pending | DeliveryState::Processing | DeliveryState::Cancelled => {
                FeedStatus::Nothing
            }
        }
    }
}

fn time_to_next_attempt(delivery: &Delivery, now: OffsetDateTime) -> Duration {
    delivery
        .next_attempt_at
        .and_then(|at| (at.0 - now).try_into().ok())
        .unwrap_or_default()
}

fn show_delivery(console: Console, delivery: &Delivery, status: FeedStatus, now: OffsetDateTime) {
    let event = event_name(delivery);
    let name = printable(&delivery.subscription_name);
    let target = format!("→ {name}");
    let problem = match delivery.last_status {
        Some(status @ 400..) => status.to_string(),
        _ => last_problem(delivery).unwrap_or_else(|| "not sent".to_owned()),
    };

    match status {
        FeedStatus::Nothing => {}
        FeedStatus::Waiting => {
            let seconds = time_to_next_attempt(delivery, now).as_secs_f64().ceil();
            let result = format!("{target}: {} for newer events", time_left(seconds));
            lines::print(console, &event, Outcome::Waiting, &result, None)
        }
        FeedStatus::Replaced => {
            let newer = printable(&delivery.replacement().unwrap_or_default());
            let result = format!("{target}: replaced by {newer}");
            lines::print(console, &event, Outcome::Cancelled, &result, None)
        }
        FeedStatus::Delivered => lines::print(console, &event, Outcome::Delivered, &target, None),
        FeedStatus::Retrying => {
            let seconds = time_to_next_attempt(delivery, now)
                .as_secs_f64()
                .ceil()
                .max(1.0);
            let result = format!(
                "{target}: {problem}, next attempt in {}",
                time_left(seconds)
            );
            lines::print(console, &event, Outcome::Retrying, &result, None);
        }
        FeedStatus::Failed => {
            let name = quoted(&name);
            let command = hooksctl!("deliveries retry {event} --subscription {name}").to_string();
            let attempts = counted(delivery.history_length(), "attempt");
            let result = format!("{target}: {problem}, after {attempts}");
            lines::print(console, &event, Outcome::GivenUp, &result, Some(&command));
            if let Some(warning) = delivery.resend_warning() {
                console.warn(warning);
            }
        }
    }
}
