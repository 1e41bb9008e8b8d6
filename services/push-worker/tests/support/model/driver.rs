//! Plays a story on PostgreSQL, with the statements of the worker and one transaction at a time.

use super::operator::{NamedEvent, Operator, body_of, change, settings_of, subscription_id};
use super::reference::{Checked, Reference, State, Stored};
use super::story::{
    Action, Activity, Minutes, RETRY_AFTER, Recovery, Response, SCHEDULE, Step, Story,
};
use crate::support::rig::{self, Rig, SOURCE};
use hooks_core::db::PROTOCOL_VERSION;
use hooks_core::db::reschedule::{self, Outage};
use hooks_core::event::delivery::DeliveryState;
use hooks_inspector_api::report::EventOutcome;
use hooks_inspector_domain::books;
use hooks_inspector_domain::event_log::store::events::EventRow;
use hooks_postgres::{Connection, FromRow as _};
use hooks_push_api::{DueReason, KeyRule, OrderingKey, Outcome};
use hooks_push_worker::claim::plan::Revisit;
use hooks_push_worker::store::{
    self, AttemptRecord, ClaimedDelivery, CursorMove, FilteredSubscription, MatchingEvent,
    PageLimit,
};
use hooks_push_worker::work::verdict::Verdict;
use serde_json::json;
use std::collections::VecDeque;
use std::time::Duration;
use time::OffsetDateTime;
use tokio_postgres::{Client, Row, Statement};
use uuid::Uuid;

/// So long that only [`Activity::LoseLeases`] ends it.
const LEASE: Duration = Duration::from_hours(100_000);
const PAGE: PageLimit = PageLimit {
    events: 4,
    bytes: 1 << 20,
};
/// How many transactions of one action are followed by activities. These could otherwise add
/// deliveries as fast as the action handles them.
const MAX_INTERRUPTIONS: usize = 5;

const RESET: &str =
    "delete from deliveries; delete from changed_keys; delete from cancelled_backlogs;
    delete from events; delete from event_days; delete from subscriptions;
    update source_heads set last_sequence = 0;
    insert into subscriptions (id, source, name, url, secret, created_by)
    values ('sub_model', 'render', 'model', 'http://127.0.0.1:9/', '', 'tester');
    insert into subscription_cursors (subscription_id, source, cursor)
    values ('sub_model', 'render', 0)";

/// One row for each event, oldest first.
const STATES: &str = "select sequence, events.received_at, id, state, claim_token, replaced_by,
        coalesce(cycle_attempts, 0) as tries,
        sequence <= (select cursor from subscription_cursors) as is_reached
    from events left join deliveries using (sequence)
    order by sequence";

const EVENTS: &str = "select *, 0::bigint as body_bytes from events order by sequence";

/// A database and its connections, which serve one story after another.
pub struct Driver {
    rig: Rig,
    /// Both workers use these two, because they never run at the same time.
    claiming: Connection,
    filtering: Connection,
    operator: Operator,
    /// An operator's connection that is never stopped.
    setup: Connection,
    observer: Client,
    states: Statement,
}

#[derive(Default)]
struct Worker {
    page: Option<FilteredPage>,
    /// Its open requests, including those that another worker has taken over.
    claims: VecDeque<ClaimedDelivery>,
}

struct FilteredPage {
    subscription: FilteredSubscription,
    new_cursor: i64,
    matching: Vec<MatchingEvent>,
}

/// One story that is being played.
struct Play<'a> {
    driver: &'a Driver,
    reference: Reference,
    workers: [Worker; 2],
}

impl Driver {
    pub async fn new() -> Self {
        let rig = Rig::new().await;
        let observer = rig.db.client().await;
        Self {
            claiming: rig.claiming_session().await,
            filtering: rig.connection().await,
            operator: Operator::new(&rig).await,
            setup: rig.operator().await,
            states: observer.prepare(STATES).await.expect(STATES),
            observer,
            rig,
        }
    }

    /// Plays the steps, and then lets a healthy receiver get what is left.
    pub async fn play(&self, story: &Story) -> Checked {
        self.observer.batch_execute(RESET).await.expect(RESET);

        let mut settings = settings_of(story.settings.order);
        settings["max_in_flight"] = json!(story.settings.max_in_flight);
        settings["where"] = json!(story.settings.has_filter.then_some("n?"));
        settings["on_failure"] = json!(if story.settings.stops {
            "stop"
        } else {
            "continue"
        });
        change(&self.setup, settings).await;

        let mut play = Play {
            driver: self,
            reference: Reference::new(story.settings),
            workers: Default::default(),
        };
        for step in &story.steps {
            match step {
                Step::Run(activity) => play.run(*activity).await?,
                Step::Wait(minutes) => play.wait(*minutes).await,
                Step::Act(action, between) => play.act(*action, between).await?,
                Step::Recover(recovery) => play.recover(*recovery).await?,
            }
        }

        play.reference.check_report(&self.report().await)?;
        play.drain().await?;
        play.reference.check_report(&self.report().await)
    }

    /// Each event's outcome and number of attempts in the product's books, oldest first.
    async fn report(&self) -> Vec<(EventOutcome, i32)> {
        let rows = self.observer.query(EVENTS, &[]).await.expect(EVENTS);
        let events = Vec::from_iter(rows.iter().map(EventRow::from_row));

        let found = books::store::subscriptions(&self.setup, &[SOURCE.to_owned()]).await;
        let subscriptions = [(SOURCE.to_owned(), found.expect("subscriptions"))].into();
        let entries = books::entries(&self.setup, &subscriptions, &events).await;

        let entries = entries.expect("entries").into_iter().flatten();
        entries
            .map(|entry| (entry.outcome, entry.attempts))
            .collect()
    }

    async fn rows(&self) -> Vec<Row> {
        self.observer.query(&self.states, &[]).await.expect(STATES)
    }
}

impl Play<'_> {
    async fn compare(&mut self, new_tokens: &[Uuid]) -> Checked {
        let stored: Vec<Stored> = self.driver.rows().await.iter().map(stored).collect();
        self.reference.compare(&stored, new_tokens)
    }

    async fn wait(&mut self, minutes: Minutes) {
        self.driver.rig.advance(60.0 * minutes as f64).await;
        let age = format!("update attempts set started_at = started_at - interval '{minutes} min'");
        self.driver.observer.batch_execute(&age).await.expect(&age);
        self.reference.wait(minutes);
    }

    async fn recover(&mut self, recovery: Recovery) -> Checked {
        let outage = match recovery {
            // The story's time stands still for the minutes that a slow machine may take.
            Recovery::Short(minutes) => {
                Outage::Short(OffsetDateTime::now_utc() - Duration::from_mins(minutes + 4))
            }
            Recovery::Long => Outage::Long,
        };
        reschedule::end_outage(&self.driver.filtering, subscription_id().as_str(), outage)
            .await
            .expect("ended");

        let stored: Vec<Stored> = self.driver.rows().await.iter().map(stored).collect();
        self.reference.recover(recovery, &stored)?;
        self.reference.compare(&stored, &[])
    }

    async fn drain(&mut self) -> Checked {
        if !self.reference.is_active {
            self.act(Action::Resume, &[]).await?;
        }
        self.run(Activity::LoseLeases(1)).await?;

        // Each round creates or ends a delivery.
        for _ in 0..2 * self.reference.customers().len() + 1 {
            if self.reference.has_open_events() {
                self.wait(SCHEDULE[1]).await;
                self.run(Activity::Work(0, Response::Accepted)).await?;
            }
        }
        self.reference.check_end()
    }

    async fn run(&mut self, activity: Activity) -> Checked {
        match activity {
            Activity::Arrive(customer) => {
                self.driver.rig.event(&body_of(customer), &[]).await;
                self.reference.arrive(customer);
            }
            Activity::Read(worker) => self.read(worker).await,
            Activity::Write(worker) => self.write(worker).await?,
            Activity::Claim(worker, budget) => self.claim(worker, budget).await?,
            Activity::Record(worker, response) => self.record(worker, response).await?,
            Activity::Release(worker) => self.release(worker).await?,
            Activity::LoseLeases(worker) => self.lose_leases(worker).await,
            Activity::Work(worker, response) => {
                self.read(worker).await;
                self.write(worker).await?;
                self.claim(worker, 10).await?;
                while !self.workers[worker].claims.is_empty() {
                    self.record(worker, response).await?;
                }
            }
        }
        Ok(())
    }

    async fn read(&mut self, worker: usize) {
        let db = &self.driver.filtering;
        let found = store::list_filtered_subscriptions(db, PROTOCOL_VERSION, &[], &[]).await;
        let Some(subscription) = found.expect("subscriptions").pop() else {
            return;
        };

        let filters = store::load_filters(db, &[&subscription.id]).await;
        let filter = filters.expect("filters").remove(0);
        let rule = KeyRule::new(
            filter.ordering_key.map(OrderingKey::from),
            filter.is_debounced,
        );

        let page = store::next_events(db, SOURCE, subscription.cursor, subscription.newest, PAGE);
        let page = page.await.expect("events");
        let matching = page.events.iter().map(|event| MatchingEvent {
            sequence: event.sequence,
            received_at: event.received_at,
            key_hash: rule
                .as_ref()
                .and_then(|rule| rule.hash(&subscription.id, &event.document)),
        });

        self.workers[worker].page = Some(FilteredPage {
            matching: matching.collect(),
            new_cursor: page.last,
            subscription,
        });
    }

    async fn write(&mut self, worker: usize) -> Checked {
        let Some(page) = self.workers[worker].page.take() else {
            return Ok(());
        };

        let cursor_move = CursorMove {
            subscription: &subscription_id(),
            filter_id: page.subscription.filter_id,
            old_cursor: page.subscription.cursor,
            new_cursor: page.new_cursor,
            is_caught_up: false,
            matching: &page.matching,
            unreadable: &[],
        };
        let log_version = page.subscription.log_version;
        store::store_matches(
            &self.driver.filtering,
            PROTOCOL_VERSION,
            log_version,
            &[cursor_move],
        )
        .await
        .expect("passed");
        self.compare(&[]).await
    }

    /// Claims until the worker has something to send, or would wait.
    async fn claim(&mut self, worker: usize, budget: usize) -> Checked {
        let db = &self.driver.claiming;
        let mut request = rig::claim_request(budget);
        request.lease.length = LEASE;
        request.max_lost_claims = 1_000;

        loop {
            let batch = rig::claim(db, &request).await.expect("a claim");
            let (erased, claims): (Vec<_>, Vec<_>) = batch
                .claims
                .into_iter()
                .partition(|claim| batch.events[&claim.event_key()].is_erased);
            for claim in &erased {
                store::cancel_erased(db, std::slice::from_ref(claim))
                    .await
                    .expect("cancelled");
            }

            let tokens: Vec<Uuid> = claims.iter().map(|claim| claim.token).collect();
            self.compare(&tokens).await?;
            if !claims.is_empty() {
                return self.start_requests(worker, claims);
            }

            let mut revisits = batch.unfinished.iter();
            let has_more = revisits.any(|(_, when)| *when == Revisit::After(Duration::ZERO));
            if !has_more && erased.is_empty() {
                return self.reference.found_nothing();
            }
        }
    }

    fn start_requests(&mut self, worker: usize, mut claims: Vec<ClaimedDelivery>) -> Checked {
        claims.sort_by_key(|claim| claim.sequence);
        let requests: Vec<_> = claims
            .iter()
            .map(|claim| {
                (
                    index_of(claim.sequence),
                    claim.token,
                    claim.retry_budget_used as usize,
                )
            })
            .collect();

        self.workers[worker].claims.extend(claims);
        self.reference.claimed(&requests)
    }

    async fn record(&mut self, worker: usize, response: Response) -> Checked {
        let Some(claim) = self.workers[worker].claims.pop_front() else {
            return Ok(());
        };

        let receipt = rig::record(&self.driver.claiming, attempt(&claim, response)).await;
        self.reference.record(
            index_of(claim.sequence),
            claim.token,
            response,
            receipt.owner,
        )?;
        self.compare(&[]).await
    }

    async fn release(&mut self, worker: usize) -> Checked {
        let Some(claim) = self.workers[worker].claims.pop_front() else {
            return Ok(());
        };

        store::release(&self.driver.claiming, std::slice::from_ref(&claim))
            .await
            .expect("released");
        self.reference
            .release(index_of(claim.sequence), claim.token);
        self.compare(&[]).await
    }

    async fn lose_leases(&mut self, worker: usize) {
        let sql = "update deliveries set claim_expires_at = now() where claim_token = $1";
        for claim in &self.workers[worker].claims {
            self.driver.rig.db.execute(sql, &[&claim.token]).await;
            self.reference
                .lose_lease(index_of(claim.sequence), claim.token);
        }
    }

    async fn act(&mut self, action: Action, between: &[Activity]) -> Checked {
        let Some(events) = self.events_of(action).await else {
            return Ok(());
        };
        let indexes: Vec<usize> = events
            .iter()
            .map(|event| index_of(event.sequence))
            .collect();
        self.reference.begin(action, &indexes);

        let operator = &self.driver.operator;
        let mut acting = Box::pin(operator.act(action, &events));
        // The action must end even after a fault, because the next story uses its connection.
        let mut checked = Ok(());
        for finished_transactions in 0.. {
            tokio::select! {
                () = &mut acting => break,
                () = operator.wants_to_begin() => {}
            }

            if finished_transactions > 0 && checked.is_ok() {
                let is_interrupted = finished_transactions <= MAX_INTERRUPTIONS;
                checked = self
                    .interrupt(if is_interrupted { between } else { &[] })
                    .await;
            }
            operator.allow_transaction();
        }

        checked?;
        self.compare(&[]).await?;
        self.reference.end_action()
    }

    async fn interrupt(&mut self, activities: &[Activity]) -> Checked {
        // The story's time stands still, however slow the machine is.
        let sql = "update subscription_cursors set held_until = held_until + interval '1 day'";
        self.driver.observer.batch_execute(sql).await.expect(sql);

        self.compare(&[]).await?;
        for activity in activities {
            self.run(*activity).await?;
        }
        Ok(())
    }

    /// The events that an action applies to. None if it needs one, and there is none.
    async fn events_of(&self, action: Action) -> Option<Vec<NamedEvent>> {
        let rows = self.driver.rows().await;
        let events = rows
            .iter()
            .zip(self.reference.customers())
            .map(|(row, customer)| NamedEvent {
                sequence: row.get("sequence"),
                received_at: row.get("received_at"),
                delivery: row.get("id"),
                customer,
            });
        let mut events: Vec<NamedEvent> = events.collect();

        let choice = match action {
            Action::Retry(choice) | Action::Cancel(choice) | Action::Replay(choice) => {
                events.retain(|event| event.delivery.is_some());
                choice
            }
            Action::Erase(choice) => choice,
            Action::EraseAll(customer) => {
                events.retain(|event| event.customer == customer);
                return Some(events);
            }
            _ => return Some(events),
        };
        let index = choice.checked_rem(events.len())?;
        Some(vec![events.swap_remove(index)])
    }
}

fn index_of(sequence: i64) -> usize {
    sequence as usize - 1
}

fn stored(row: &Row) -> Stored {
    let state = match row.get("state") {
        None if row.get("is_reached") => State::Cancelled,
        None => State::InLog,
        Some(DeliveryState::Pending) => State::Pending,
        Some(DeliveryState::Processing) => State::Claimed(row.get("claim_token")),
        Some(DeliveryState::Delivered) => State::Delivered,
        Some(DeliveryState::Failed) => State::Failed,
        Some(DeliveryState::Cancelled) => match row.get("replaced_by") {
            Some(sequence) => State::Replaced(index_of(sequence)),
            None => State::Cancelled,
        },
    };

    let tries: i32 = row.get("tries");
    Stored {
        state,
        tries: tries as usize,
    }
}

/// What a worker records for a response. Its own verdict would have a random jitter.
fn attempt(claim: &ClaimedDelivery, response: Response) -> AttemptRecord {
    let retry = |minutes, reason| {
        let verdict = Verdict::Retry(Duration::from_mins(minutes), reason);
        rig::result(claim, Outcome::HttpError, verdict)
    };

    let mut record = match (response, SCHEDULE.get(claim.retry_budget_used as usize)) {
        (Response::Accepted, _) => rig::success(claim),
        (Response::LastError, _) | (_, None) => rig::final_failure(claim),
        (Response::Busy, Some(&wait)) if wait < RETRY_AFTER => {
            retry(RETRY_AFTER, DueReason::RetryAfter)
        }
        (_, Some(&wait)) => retry(wait, DueReason::Schedule),
    };
    if response == Response::Busy {
        record.result.retry_after = Some(Duration::from_mins(RETRY_AFTER));
    }
    record
}
