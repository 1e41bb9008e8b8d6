//! The API routes that list, show and export entries of the audit log.

use super::store;
use super::store::entries::{AuditFilter, AuditRow};
use crate::accounts;
use crate::http::error::Error;
use crate::http::{Json, Query, RequestContext, Response, paging};
use bytes::Bytes;
use futures_util::stream;
use hooks_core::Timestamp;
use hooks_core::api::Page;
use hooks_core::timing::timestamp::check_period;
use hooks_inspector_api::audit::{AuditEvent, AuditExportQuery, AuditQuery, ExportFormat};
use hooks_inspector_api::spreadsheet::{self, Quotes};
use hooks_subscribe_api::json_line::escape_line_breaks;
use serde_json::Value;
use uuid::Uuid;

/// How many rows one statement of an export reads.
const BATCH_SIZE: i64 = 500;

/// Splits a subject of the form `<type>:<id>`. Subscriptions and deliveries may be stored as a bare
/// id, whose prefix then gives the type.
fn split_subject(subject: &str) -> (String, String) {
    let (kind, id) = match subject.split_once(':') {
        Some((kind, id)) => (kind, id),
        None if subject.starts_with("sub_") => ("subscription", subject),
        None if subject.starts_with("dlv_") => ("delivery", subject),
        None => ("", subject),
    };
    (kind.to_owned(), id.to_owned())
}

impl From<AuditRow> for AuditEvent {
    fn from(row: AuditRow) -> Self {
        let (target_type, target_id) = split_subject(&row.subject);
        Self {
            id: row.id.to_string(),
            at: Timestamp(row.at),
            actor: row.actor,
            actor_user_id: row.user_id,
            actor_token_id: row.token_id,
            actor_session_id: row.session_id,
            address: row.address.map(|address| address.to_string()),
            request_id: row.request_id,
            action: row.action,
            outcome: row.outcome,
            target_type,
            target_id,
            affected: row.affected,
            metadata: row.details,
        }
    }
}

/// Builds the filter from the query parameters.
pub fn filter(query: AuditQuery) -> Result<AuditFilter, Error> {
    check_period(query.from, query.until)?;
    let actor_id: Option<Uuid> = query.actor.as_deref().and_then(|text| text.parse().ok());
    let actor = if actor_id.is_some() {
        None
    } else {
        query.actor
    };

    Ok(AuditFilter {
        actor,
        actor_id,
        action: query.action,
        subject: query.target,
        outcome: query.outcome,
        from: query.from.map(Into::into),
        until: query.until.map(Into::into),
        before: paging::decode(query.cursor.as_deref())?,
        limit: query.limit.unwrap_or(paging::DEFAULT_LIMIT),
    })
}

pub(crate) async fn list(
    context: RequestContext,
    Query(query): Query<AuditQuery>,
) -> Result<Json<Page<AuditEvent>>, Error> {
    let page = store::entries::page(&*context.connection().await?, &filter(query)?).await?;

    let next = page.next.map(|id| paging::link(&context, &id));
    Ok(Json(Page {
        items: page.rows.into_iter().map(AuditEvent::from).collect(),
        next,
    }))
}

pub(crate) async fn show(context: RequestContext) -> Result<Json<AuditEvent>, Error> {
    let id = context
        .param("id")
        .parse()
        .map_err(|_| Error::NotFound("audit entry"))?;

    let row = store::entries::get(&*context.connection().await?, id).await?;
    Ok(Json(row.ok_or(Error::NotFound("audit entry"))?.into()))
}

/// Streams all matching rows, newest first, one batch at a time.
pub(crate) async fn export(
    context: RequestContext,
    Query(query): Query<AuditExportQuery>,
) -> Result<Response, Error> {
    let AuditExportQuery {
        actor,
        action,
        target,
        outcome,
        from,
        until,
        format,
    } = query;
    let format = format.unwrap_or(ExportFormat::Csv);
    let query = AuditQuery {
        actor,
        action,
        target,
        outcome,
        from,
        until,
        limit: Some(BATCH_SIZE),
        cursor: None,
    };

    let export = AuditExport {
        next_batch: Some(read_batch(&context, filter(query)?).await?),
        context,
        format,
        header_line: match format {
            ExportFormat::Csv => CSV_HEADER,
            ExportFormat::Jsonl => "",
        },
    };
    let chunks = stream::try_unfold(export, AuditExport::next_chunk);

    let media = match format {
        ExportFormat::Csv => spreadsheet::MEDIA_TYPE,
        ExportFormat::Jsonl => "application/jsonl",
    };
    let name = format!("attachment; filename=\"audit.{format}\"");
    Ok(Response::stream(media, chunks).with_header("Content-Disposition", name))
}

/// An export that is being sent.
struct AuditExport {
    context: RequestContext,
    format: ExportFormat,
    /// The header line of a CSV file. Empty for other formats, and once it has been sent.
    header_line: &'static str,
    /// The batch that was read but not sent yet.
    next_batch: Option<ExportBatch>,
}

struct ExportBatch {
    rows: Vec<AuditRow>,
    /// Selects the batch after this one, if there may be one.
    next_filter: Option<AuditFilter>,
}

/// Fails if the caller is no longer an administrator. This is checked for every batch, because a
/// download can take hours.
async fn read_batch(context: &RequestContext, filter: AuditFilter) -> Result<ExportBatch, Error> {
    let state = context.state.clone();
    let caller = context.caller.clone();
    let task_filter = filter.clone();
    let task = context.state.runtime.spawn(async move {
        let current = accounts::reload_caller(&state, &caller).await?;
        if !current.is_some_and(|caller| caller.is_admin()) {
            return Err(Error::Unauthorized);
        }

        let db = state.connection().await?;
        Ok(store::entries::page(&db, &task_filter).await?)
    });
    let page = task.await.map_err(|_| Error::Internal)??;

    Ok(ExportBatch {
        rows: page.rows,
        next_filter: page.next.map(|id| AuditFilter {
            before: Some(id),
            ..filter
        }),
    })
}

impl AuditExport {
    /// Returns the next chunk of the response, and reads the batch after it.
    async fn next_chunk(mut self) -> Result<Option<(Bytes, Self)>, std::io::Error> {
        let Some(batch) = self.next_batch.take() else {
            return Ok(None);
        };

        let mut text = std::mem::take(&mut self.header_line).as_bytes().to_vec();
        for event in batch.rows.into_iter().map(AuditEvent::from) {
            let line = match self.format {
                ExportFormat::Csv => csv_line(&event),
                ExportFormat::Jsonl => json_line(&event).into_bytes(),
            };
            text.extend(line);
        }

        if let Some(filter) = batch.next_filter {
            match read_batch(&self.context, filter).await {
                Ok(next_batch) => self.next_batch = Some(next_batch),
                // Cut the connection, so that nobody mistakes a partial file for a complete one.
                Err(error) => return Err(std::io::Error::other(error.to_string())),
            }
        }

        Ok(Some((Bytes::from(text), self)))
    }
}

fn json_line(event: &AuditEvent) -> String {
    let mut line = escape_line_breaks(serde_json::to_string(event).unwrap_or_default());
    line.push('\n');
    line
}

const CSV_HEADER: &str = "id,at,actor,actor_user_id,actor_token_id,actor_session_id,address,\
    request_id,action,outcome,target_type,target_id,affected,metadata\r\n";

fn csv_line(event: &AuditEvent) -> Vec<u8> {
    let id = |id: &Option<Uuid>| id.map(|id| id.to_string()).unwrap_or_default();
    let metadata = event
        .metadata
        .as_ref()
        .map(Value::to_string)
        .unwrap_or_default();

    let fields = [
        event.id.clone(),
        event.at.to_string(),
        event.actor.clone(),
        id(&event.actor_user_id),
        id(&event.actor_token_id),
        id(&event.actor_session_id),
        event.address.clone().unwrap_or_default(),
        event.request_id.clone().unwrap_or_default(),
        event.action.clone(),
        event.outcome.to_string(),
        event.target_type.clone(),
        event.target_id.clone(),
        event.affected.to_string(),
        metadata,
    ];

    let cells = fields.map(|field| spreadsheet::without_formulas(&field).into_owned());
    spreadsheet::lines([cells.into()], Quotes::Necessary)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn target_is_split_into_type_and_id() {
        assert_eq!(split_subject("token:1"), ("token".into(), "1".into()));
        assert_eq!(
            split_subject("sub_1"),
            ("subscription".into(), "sub_1".into())
        );
    }
}
