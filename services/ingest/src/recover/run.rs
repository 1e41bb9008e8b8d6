//! One recovery run for one source. It goes through the provider's list of *deliveries* (the
//! webhooks that the provider has sent or tried to send), and recovers those that are missing from
//! the event log.

use super::api::{
    DeliveryPage, MAX_REQUESTS, ProviderApi, ProviderDelivery, StopReason, WebhookSettings,
};
use super::{github, stripe};
use crate::http::error::IngestError;
use crate::intake::state::Ingest;
use crate::sources::ReadySource;
use crate::store::recovery as store;
use hooks_core::config::{RecoveryProvider, Retention};
use hooks_ingest_api::recovery::RecoveryReport;
use hooks_postgres::{Connection, query};
use hooks_verify::Reason;
use reqwest::StatusCode;
use std::collections::HashSet;
use time::{Duration, OffsetDateTime};
use tokio_postgres::Row;

/// The number of API requests that are reserved for redeliveries, so that reading a long list can't
/// use them all.
const RESERVED_REQUESTS: u32 = MAX_REQUESTS / 2;
/// How far before a delivery's time to search the event log for its event. The delivery may be a
/// redelivery, which GitHub allows for three days, and GitHub Enterprise Server for seven.
const ARRIVAL_LOOKBACK: Duration = Duration::days(8);
/// GitHub certainly still has a delivery that is younger than this.
const CERTAINLY_LISTED_FOR: Duration = Duration::days(2);
/// How far consecutive passes overlap. A delivery may be listed a while after it began, and the
/// provider's clock may differ.
const OVERLAP: Duration = Duration::minutes(10);

/// The part of the provider's list that is being checked, from the newest delivery back to `until`.
/// It can take several runs.
#[derive(Debug, Clone)]
pub struct RecoveryPass {
    pub until: OffsetDateTime,
    /// When the first run of this pass began. `None` if the pass has not begun.
    pub began_at: Option<OffsetDateTime>,
    /// The provider's cursor for the next page to read. `None` before the first page and after the
    /// last.
    pub cursor: Option<String>,
    /// Whether an operator requested the pass. A manual pass recovers every missing event, even one
    /// that ingest has rejected or has already requested too often.
    pub is_manual: bool,
    /// The cursors of Stripe's pages that have missing events, newest first. The first page has an
    /// empty cursor. Stripe lists the newest event first, but events must be stored oldest first,
    /// so these pages are fetched again after the end of the list is reached.
    pub unstored_pages: Vec<String>,
}

/// A change to the number of times that a delivery was requested.
#[derive(Clone, Copy)]
enum RequestCountChange {
    /// Counts a request that is about to be sent.
    Add,
    /// Undoes the count. The delivery still moves to the end of the queue.
    UndoAndPostpone,
    /// Undoes the count, as if the delivery had never been requested.
    Undo,
}

/// One run for one source, with what it has found so far.
pub struct RecoveryRun<'a> {
    pub connection: &'a Connection,
    pub ingest: &'a Ingest,
    pub source: &'a ReadySource,
    pub provider: &'a RecoveryProvider,
    pub api: ProviderApi,
    pub now: OffsetDateTime,
    /// The webhook's settings at the provider. They are empty until the run has fetched them.
    pub webhook: WebhookSettings,
    /// Whether to count the missing events without recovering them.
    pub dry_run: bool,
    /// Whether an operator requested this run.
    pub is_manual: bool,
    pub report: RecoveryReport,
    /// The provider's ids of the events that this run has already looked at.
    pub seen_ids: HashSet<String>,
}

impl RecoveryRun<'_> {
    /// Reads as much of the provider's list as the limit on API requests allows, and recovers the
    /// missing events.
    pub async fn execute(&mut self, pass: &mut RecoveryPass) -> Result<(), StopReason> {
        let began_at = *pass.began_at.get_or_insert(self.now);
        self.read_webhook().await?;

        // An earlier run may have reached the end of the list without storing all of its pages.
        let mut has_read_list = pass.cursor.is_none() && !pass.unstored_pages.is_empty();
        while !has_read_list && (self.dry_run || self.api.requests_left() > RESERVED_REQUESTS) {
            let page = self
                .fetch_page(pass, began_at, pass.cursor.as_deref())
                .await?;
            let missing = self.find_missing(page.deliveries, pass).await?;

            if !self.dry_run && !missing.is_empty() {
                match self.provider {
                    RecoveryProvider::GitHub { .. } => {
                        self.queue_redeliveries(&missing, pass).await?
                    }
                    // Stripe's events are stored oldest first, so all but the last page must wait.
                    RecoveryProvider::Stripe { .. } if page.next.is_none() => {
                        self.store(missing).await?
                    }
                    RecoveryProvider::Stripe { .. } => {
                        // The first page has no cursor, and is saved as an empty one.
                        let cursor = pass.cursor.clone().unwrap_or_default();
                        pass.unstored_pages.push(cursor);
                    }
                }
            }

            has_read_list = page.next.is_none();
            pass.cursor = page.next;
        }

        if has_read_list {
            self.store_pages(pass, began_at).await?;
            self.report.abandoned = self.count_abandoned(pass).await?;
            pass.until = pass.until.max(began_at - OVERLAP);
            pass.began_at = None;
            pass.is_manual = false;
        }

        if self.dry_run {
            return Ok(());
        }

        self.request_redeliveries().await?;
        if has_read_list {
            Ok(())
        } else {
            Err(StopReason::BudgetExhausted)
        }
    }

    async fn read_webhook(&mut self) -> Result<(), StopReason> {
        self.webhook = match self.provider {
            RecoveryProvider::Stripe { hook } => {
                stripe::fetch_settings(&mut self.api, hook.as_deref(), &self.source.name).await?
            }
            RecoveryProvider::GitHub { hook, app } => {
                github::fetch_settings(&mut self.api, hook, app.is_some()).await?
            }
        };
        Ok(())
    }

    /// Fetches the page at a cursor, without the deliveries that are older than the pass.
    async fn fetch_page(
        &mut self,
        pass: &RecoveryPass,
        began_at: OffsetDateTime,
        cursor: Option<&str>,
    ) -> Result<DeliveryPage, StopReason> {
        let mut page = match self.provider {
            RecoveryProvider::GitHub { hook, .. } => {
                github::fetch_page(&mut self.api, hook, cursor).await?
            }
            RecoveryProvider::Stripe { .. } => {
                let filter = stripe::EventFilter {
                    event_types: self.webhook.event_types.as_deref(),
                    since: pass.until,
                    now: began_at,
                    includes_delivered: pass.is_manual,
                };
                stripe::fetch_page(&mut self.api, &filter, cursor).await?
            }
        };

        let older_count = remove_where(&mut page.deliveries, |delivery| delivery.at < pass.until);
        if older_count > 0 {
            page.next = None;
        }
        Ok(page)
    }

    /// Keeps only the deliveries to recover. Uses the newest attempt of each event, which is listed
    /// first.
    async fn find_missing(
        &mut self,
        mut deliveries: Vec<ProviderDelivery>,
        pass: &RecoveryPass,
    ) -> Result<Vec<ProviderDelivery>, StopReason> {
        deliveries.retain(|delivery| self.seen_ids.insert(delivery.id.clone()));
        self.report.sent += deliveries.len();

        let stored_ids = self.stored_ids(&deliveries).await?;
        deliveries.retain(|delivery| !stored_ids.contains(&delivery.id));
        self.report.stored += stored_ids.len();

        let cutoff = self.retention_cutoff();
        self.report.expired += remove_where(&mut deliveries, |delivery| delivery.at <= cutoff);

        if !pass.is_manual && !deliveries.is_empty() {
            let abandoned_ids = self.abandoned_ids(&deliveries).await?;
            self.report.rejected +=
                remove_where(&mut deliveries, |delivery| self.was_rejected(delivery));
            deliveries.retain(|delivery| !abandoned_ids.contains(&delivery.id));
        }

        self.report.missing += deliveries.len();
        self.report.other_version += deliveries
            .iter()
            .filter(|delivery| self.webhook.has_other_version(delivery))
            .count();
        Ok(deliveries)
    }

    /// Returns the ids of the deliveries that were already requested too often.
    async fn abandoned_ids(
        &self,
        deliveries: &[ProviderDelivery],
    ) -> Result<HashSet<String>, StopReason> {
        let source = self.source.name.as_ref();
        let provider_ids = provider_ids(deliveries);

        let query = query!(store::ABANDONED {
            source,
            provider_ids
        });
        let rows = self.connection.rows(query).await?;
        Ok(rows.iter().map(|row| row.get("provider_id")).collect())
    }

    /// Counts the deliveries that are still missing although their third and last redelivery was
    /// requested since `pass.until`. This reads the database, because the provider's list has no
    /// entry for a redelivery request that the provider has refused.
    async fn count_abandoned(&self, pass: &RecoveryPass) -> Result<usize, StopReason> {
        if pass.is_manual {
            return Ok(0);
        }

        let source = self.source.name.as_ref();
        let query = query!(store::LAST_REQUESTED {
            source,
            since: pass.until
        });
        let rows = self.connection.rows(query).await?;
        let mut deliveries: Vec<ProviderDelivery> = rows.iter().map(queued_delivery).collect();

        let stored_ids = self.stored_ids(&deliveries).await?;
        deliveries.retain(|delivery| !stored_ids.contains(&delivery.id));
        Ok(deliveries.len())
    }

    /// Whether ingest rejected the delivery, judged by the status that the provider got.
    fn was_rejected(&self, delivery: &ProviderDelivery) -> bool {
        let Some(status) = delivery.status else {
            return false;
        };

        // 404, 408 and 429 can also come from a proxy, or from a relay without the source.
        let is_usual_rejection = (400..500).contains(&status) && !matches!(status, 404 | 408 | 429);
        is_usual_rejection || status == self.source.verifier.reject_status(Reason::BadSignature)
    }

    /// The time before which retention deletes the source's events.
    fn retention_cutoff(&self) -> OffsetDateTime {
        match self.source.definition.retention {
            Retention::For(retention) => self.now - retention,
            Retention::Forever => OffsetDateTime::UNIX_EPOCH,
        }
    }

    /// Returns the ids of the deliveries whose events are in the event log.
    async fn stored_ids(
        &self,
        deliveries: &[ProviderDelivery],
    ) -> Result<HashSet<String>, StopReason> {
        let Some(earliest) = deliveries.iter().map(|delivery| delivery.at).min() else {
            return Ok(HashSet::new());
        };

        let source = self.source.name.as_ref();
        let provider_ids = provider_ids(deliveries);
        let since = earliest - ARRIVAL_LOOKBACK;

        // Another webhook may have sent the same event to another URL of this source. But if this
        // webhook's delivery has succeeded, its URL may just have changed since.
        let target = self.webhook.target(source).map(str::as_bytes);
        let succeeded: Vec<&str> = deliveries
            .iter()
            .filter(|delivery| matches!(delivery.status, Some(200..300)))
            .map(|delivery| delivery.id.as_str())
            .collect();

        let query = query!(store::IN_LOG {
            source,
            provider_ids,
            since,
            succeeded,
            target
        });
        let rows = self.connection.rows(query).await?;
        Ok(rows.iter().map(|row| row.get("provider_id")).collect())
    }

    /// Stores the missing events of Stripe's pages, oldest first.
    async fn store_pages(
        &mut self,
        pass: &mut RecoveryPass,
        began_at: OffsetDateTime,
    ) -> Result<(), StopReason> {
        while let Some(cursor) = pass.unstored_pages.last() {
            let cursor = if cursor.is_empty() {
                None
            } else {
                Some(cursor.as_str())
            };
            let mut deliveries = self.fetch_page(pass, began_at, cursor).await?.deliveries;

            let stored_ids = self.stored_ids(&deliveries).await?;
            let cutoff = self.retention_cutoff();
            deliveries
                .retain(|delivery| !stored_ids.contains(&delivery.id) && delivery.at > cutoff);

            self.store(deliveries).await?;
            pass.unstored_pages.pop();
        }
        Ok(())
    }

    /// Stores events of one of Stripe's pages, oldest first.
    async fn store(&mut self, missing: Vec<ProviderDelivery>) -> Result<(), StopReason> {
        for delivery in missing.into_iter().rev() {
            if self.webhook.has_other_version(&delivery) {
                log::warn!(source = self.source.name.as_ref(), provider_id = delivery.id.as_str();
                    "a fetched event has another API version than the endpoint, so its handler \
                     may ignore or misread it");
            }

            let body = delivery.content.into();
            match self.ingest.store_fetched(self.source, body).await {
                Ok(is_new) => self.report.fetched += usize::from(is_new),
                Err(error @ (IngestError::NotStorable | IngestError::Rejected { .. })) => {
                    let source = self.source.name.as_ref();
                    log::warn!(source, provider_id = delivery.id.as_str();
                        "a fetched event cannot be stored: {}", error.detail());
                    self.report.rejected += 1;
                }
                Err(error) => {
                    return Err(StopReason::Failed(format!(
                        "{} is not stored: {}",
                        delivery.id,
                        error.detail()
                    )));
                }
            }
        }
        Ok(())
    }

    /// Queues deliveries in the database, to be requested from GitHub.
    async fn queue_redeliveries(
        &self,
        missing: &[ProviderDelivery],
        pass: &RecoveryPass,
    ) -> Result<(), StopReason> {
        let source = self.source.name.as_ref();
        let provider_ids = provider_ids(missing);
        let attempts: Vec<&str> = missing
            .iter()
            .map(|delivery| delivery.content.as_str())
            .collect();
        let times: Vec<OffsetDateTime> = missing.iter().map(|delivery| delivery.at).collect();

        let query = query!(store::QUEUE_REDELIVERIES {
            source,
            provider_ids,
            attempts,
            delivery_times: times,
            is_manual: pass.is_manual
        });
        self.connection.run(query).await?;
        Ok(())
    }

    /// Asks GitHub to send the queued deliveries again, oldest first. The queue includes deliveries
    /// from earlier runs that still haven't arrived.
    async fn request_redeliveries(&mut self) -> Result<(), StopReason> {
        let RecoveryProvider::GitHub { hook, app } = self.provider else {
            return Ok(());
        };

        // A missing permission is reported at the end, after the other deliveries were tried.
        let mut permission = Ok(());
        loop {
            let queued = self.next_queued().await?;
            if queued.is_empty() {
                return permission;
            }

            for delivery in self.remove_arrived(queued).await? {
                self.wait_for_turn(app.as_deref()).await?;
                self.update_count(&delivery, RequestCountChange::Add)
                    .await?;
                let is_still_listed = self.now - delivery.at < CERTAINLY_LISTED_FOR;

                match github::redeliver(&mut self.api, hook, &delivery.content).await {
                    Ok(()) => self.report.requested += 1,
                    // GitHub also responds with 404 if a token may read deliveries, but not request
                    // them.
                    Err(StopReason::Rejected(StatusCode::NOT_FOUND)) if is_still_listed => {
                        self.update_count(&delivery, RequestCountChange::UndoAndPostpone)
                            .await?;
                        permission = Err(StopReason::Denied(StatusCode::NOT_FOUND));
                    }
                    Err(StopReason::Rejected(status)) => {
                        let source = self.source.name.as_ref();
                        log::warn!(source, provider_id = delivery.id.as_str();
                            "the provider does not repeat a delivery: {status}");
                    }
                    // The request may have reached GitHub, so the event may still arrive.
                    Err(stop @ StopReason::Failed(_)) => {
                        self.update_count(&delivery, RequestCountChange::UndoAndPostpone)
                            .await?;
                        return Err(stop);
                    }
                    Err(stop) => {
                        self.update_count(&delivery, RequestCountChange::Undo)
                            .await?;

                        // A missing permission matters more to the operator than a used-up budget.
                        if matches!(stop, StopReason::BudgetExhausted) && permission.is_err() {
                            return permission;
                        }
                        return Err(stop);
                    }
                }
            }
        }
    }

    /// Waits until this run may request a redelivery. A token doesn't reveal its account, so all
    /// sources with tokens for one API take turns. An app is an account of its own.
    ///
    /// At this pace a run can take minutes, so it stops when an operator requests another one.
    async fn wait_for_turn(&self, app: Option<&str>) -> Result<(), StopReason> {
        let source = self.source.name.as_ref();
        let account = format!("{} {}", self.api.base_url(), app.unwrap_or("token"));
        let interval_seconds = github::REDELIVERY_INTERVAL.as_secs_f64();

        let query = query!(store::TAKE_TURN {
            source,
            account,
            interval_seconds
        });
        let Some(turn) = self.connection.row(query).await? else {
            return Err(StopReason::Interrupted);
        };

        let wait = std::time::Duration::from_secs_f64(turn.get("wait_seconds"));
        tokio::time::sleep(wait).await;
        Ok(())
    }

    /// Reads the next queued deliveries that may be requested now.
    async fn next_queued(&self) -> Result<Vec<ProviderDelivery>, StopReason> {
        let source = self.source.name.as_ref();
        let retention_cutoff = self.retention_cutoff();
        let query = query!(store::NEXT_REDELIVERIES {
            source,
            retention_cutoff,
            run_began_at: self.now,
            is_manual: self.is_manual
        });
        let rows = self.connection.rows(query).await?;
        Ok(rows.iter().map(queued_delivery).collect())
    }

    /// Marks the queued deliveries that are in the log by now, and returns the others.
    async fn remove_arrived(
        &self,
        mut deliveries: Vec<ProviderDelivery>,
    ) -> Result<Vec<ProviderDelivery>, StopReason> {
        let stored_ids = self.stored_ids(&deliveries).await?;

        let source = self.source.name.as_ref();
        let provider_ids: Vec<&String> = stored_ids.iter().collect();
        let query = query!(store::MARK_ARRIVED {
            source,
            provider_ids
        });
        self.connection.run(query).await?;

        deliveries.retain(|delivery| !stored_ids.contains(&delivery.id));
        Ok(deliveries)
    }

    async fn update_count(
        &self,
        delivery: &ProviderDelivery,
        change: RequestCountChange,
    ) -> Result<(), StopReason> {
        let source = self.source.name.as_ref();
        let increment: i32 = match change {
            RequestCountChange::Add => 1,
            RequestCountChange::UndoAndPostpone | RequestCountChange::Undo => -1,
        };
        let is_requested = !matches!(change, RequestCountChange::Undo);

        let query = query!(store::COUNT_REDELIVERY_REQUEST {
            source,
            provider_id: delivery.id,
            increment,
            is_requested
        });
        self.connection.run(query).await?;
        Ok(())
    }
}

/// Reads a row of `redelivery_requests`.
fn queued_delivery(row: &Row) -> ProviderDelivery {
    ProviderDelivery {
        id: row.get("provider_id"),
        at: row.get("delivered_at"),
        status: None,
        api_version: None,
        content: row.get("attempt"),
    }
}

fn provider_ids(deliveries: &[ProviderDelivery]) -> Vec<&str> {
    deliveries
        .iter()
        .map(|delivery| delivery.id.as_str())
        .collect()
}

/// Removes the deliveries that `select` picks, and returns how many there were.
fn remove_where(
    deliveries: &mut Vec<ProviderDelivery>,
    select: impl Fn(&ProviderDelivery) -> bool,
) -> usize {
    deliveries
        .extract_if(.., |delivery| select(delivery))
        .count()
}
