//! Reads the audit log. Rows are only ever added, so their ids rise with time.

use hooks_inspector_api::audit::AuditOutcome;
use hooks_postgres::{Connection, FromRow, StoreError, query};
use serde_json::Value;
use std::collections::HashMap;
use std::net::IpAddr;
use std::ops::Range;
use time::{Duration, OffsetDateTime};
use uuid::Uuid;

hooks_postgres::statements! {
    LIST = include_str!("list.sql");

    /// The lowest and the highest id; null if the audit log is empty.
    BOUNDS =
        "select (select id from hooks_relay.audit order by id limit 1) as lowest,
             (select id from hooks_relay.audit order by id desc limit 1) as highest";

    /// The first row with an id of at least `$id`.
    AT = "select id, at from hooks_relay.audit where id >= $id order by id limit 1";

    /// The newest 20 actions on each of the given subjects, without rejected actions.
    FOR_SUBJECTS =
        "select entry.*
         from unnest($subjects::text[]) as requested (subject)
         cross join lateral (
             select id, at, actor, user_id, token_id, session_id, address, request_id, action,
                 subject, outcome, affected, details
             from hooks_relay.audit
             where audit.subject = requested.subject and outcome = 'done'
             order by id desc
             limit 20
         ) entry";

    NAMES = include_str!("names.sql");
}

/// The maximum number of rows that are read for one page if no index leads to the matching rows.
const SCAN_LIMIT: i64 = 20_000;
/// How much older a row may be than a row with a lower id. Time and id are set in one statement, so
/// this only has to allow for a clock that was set back.
const CLOCK_TOLERANCE: Duration = Duration::minutes(1);

/// An entry of the audit log as it is stored.
#[derive(Debug, Clone, FromRow)]
pub struct AuditRow {
    pub id: i64,
    pub at: OffsetDateTime,
    pub actor: String,
    pub user_id: Option<Uuid>,
    pub token_id: Option<Uuid>,
    pub session_id: Option<Uuid>,
    pub address: Option<IpAddr>,
    pub request_id: Option<String>,
    pub action: String,
    pub subject: String,
    pub outcome: AuditOutcome,
    pub affected: i64,
    pub details: Option<Value>,
}

/// Selects rows, newest first.
#[derive(Debug, Clone, Default)]
pub struct AuditFilter {
    /// The actor's name: an email address or `token NAME`.
    pub actor: Option<String>,
    /// The id of a user, token or session.
    pub actor_id: Option<Uuid>,
    pub action: Option<String>,
    pub subject: Option<String>,
    pub outcome: Option<AuditOutcome>,
    pub from: Option<OffsetDateTime>,
    pub until: Option<OffsetDateTime>,
    /// Only rows with a lower id.
    pub before: Option<i64>,
    pub limit: i64,
}

impl AuditFilter {
    /// Whether an index leads straight to the matching rows.
    fn can_use_index(&self) -> bool {
        if self.subject.is_some() {
            return true;
        }

        let has_exact_action = self
            .action
            .as_ref()
            .is_some_and(|name| !name.ends_with('.'));
        let has_other_condition =
            self.actor.is_some() || self.actor_id.is_some() || self.outcome.is_some();
        has_exact_action && !has_other_condition
    }
}

/// A page of rows, and the id below which the next page begins. The next page may be empty, because
/// a page reads a limited number of rows.
#[derive(Debug, Default)]
pub struct AuditPage {
    pub rows: Vec<AuditRow>,
    pub next: Option<i64>,
}

/// Reads a page of the matching rows, newest first.
pub(crate) async fn page(db: &Connection, filter: &AuditFilter) -> Result<AuditPage, StoreError> {
    let Some(mut ids) = all_ids(db).await? else {
        return Ok(AuditPage::default());
    };

    if let Some(from) = filter.from {
        ids.start = first_at(db, ids.start, ids.end, from.saturating_sub(CLOCK_TOLERANCE)).await?;
    }
    if let Some(until) = filter.until {
        ids.end = first_at(
            db,
            ids.start,
            ids.end,
            until.saturating_add(CLOCK_TOLERANCE),
        )
        .await?;
    }
    if let Some(before) = filter.before {
        ids.end = ids.end.min(before);
    }

    let scan_start = if filter.can_use_index() {
        ids.start
    } else {
        ids.start.max(ids.end.saturating_sub(SCAN_LIMIT))
    };
    let mut rows = list(db, filter, scan_start..ids.end).await?;

    // One extra row tells whether there are more.
    if rows.len() as i64 > filter.limit {
        rows.truncate(usize::try_from(filter.limit).unwrap_or_default());
        let next = rows.last().map(|row| row.id);
        return Ok(AuditPage { rows, next });
    }

    let has_unread_rows = scan_start > ids.start;
    Ok(AuditPage {
        rows,
        next: has_unread_rows.then_some(scan_start),
    })
}

/// Reads the row with this id.
pub(crate) async fn get(db: &Connection, id: i64) -> Result<Option<AuditRow>, StoreError> {
    let filter = AuditFilter {
        limit: 1,
        ..AuditFilter::default()
    };
    Ok(list(db, &filter, id..id.saturating_add(1)).await?.pop())
}

async fn list(
    db: &Connection,
    filter: &AuditFilter,
    ids: Range<i64>,
) -> Result<Vec<AuditRow>, StoreError> {
    let limit = filter.limit + 1;
    let query = query!(LIST {
        actor: filter.actor,
        actor_id: filter.actor_id,
        action: filter.action,
        subject: filter.subject,
        outcome: filter.outcome,
        from: filter.from,
        until: filter.until,
        from_id: ids.start,
        before_id: ids.end,
        limit
    });

    Ok(db.list(query).await?)
}

/// Reads the newest 20 actions on each of these subjects, without rejected actions.
pub(crate) async fn by_subjects(
    db: &Connection,
    subjects: &[String],
) -> Result<Vec<AuditRow>, StoreError> {
    Ok(db.list(query!(FOR_SUBJECTS { subjects })).await?)
}

/// Reads the range that contains all ids. Returns `None` if the audit log is empty.
async fn all_ids(db: &Connection) -> Result<Option<Range<i64>>, StoreError> {
    let Some(row) = db.row(query!(BOUNDS)).await? else {
        return Ok(None);
    };

    let lowest: Option<i64> = row.try_get("lowest")?;
    let highest: Option<i64> = row.try_get("highest")?;
    match (lowest, highest) {
        (Some(lowest), Some(highest)) => Ok(Some(lowest..highest + 1)),
        _ => Ok(None),
    }
}

/// The first id in [low, high) whose row was written at `timestamp` or later, or `high` if there is
/// none. Ids rise with time, so this is a binary search.
async fn first_at(
    db: &Connection,
    mut low: i64,
    mut high: i64,
    timestamp: OffsetDateTime,
) -> Result<i64, StoreError> {
    while low < high {
        let middle = low + (high - low) / 2;
        let Some(row) = db.row(query!(AT { id: middle })).await? else {
            high = middle;
            continue;
        };

        let id: i64 = row.try_get("id")?;
        let at: OffsetDateTime = row.try_get("at")?;
        if at < timestamp {
            low = id + 1
        } else {
            high = middle
        }
    }
    Ok(low)
}

/// Maps the ids or email addresses of actors and targets to names. Unknown ids are left out.
pub(crate) async fn names(
    db: &Connection,
    ids: &[&str],
) -> Result<HashMap<String, String>, StoreError> {
    let uuids: Vec<Uuid> = ids.iter().filter_map(|id| id.parse().ok()).collect();
    let texts: Vec<String> = ids.iter().map(|id| id.to_lowercase()).collect();

    db.rows(query!(NAMES { uuids, texts }))
        .await?
        .iter()
        .map(|row| Ok((row.try_get("id")?, row.try_get("name")?)))
        .collect()
}
