//! Downloads the events of the list as JSON lines, newest first.

use super::filter::parse_filter;
use crate::accounts;
use crate::event_log::store::events::{EventRow, show_on_day};
use crate::events::{EventFilter, list};
use crate::http::error::Error;
use crate::http::{RequestContext, Response, steps};
use crate::ui::list_address::ListAddress;
use bytes::Bytes;
use futures_util::future::{ready, try_join_all};
use futures_util::{TryStreamExt as _, stream};
use hooks_core::Timestamp;
use hooks_core::timing::day::Day;
use hooks_inspector_api::audit::AuditAction;
use hooks_inspector_domain::store::audit::{self, AuditEntry};
use hooks_server::body_memory;
use hooks_subscribe_api::export::{LineEndings, MEDIA_TYPE, OpenLine, open_line};
use serde_json::json;

/// The number of events that one query for the list reads.
const PAGE_EVENTS: usize = 200;
/// Once the bodies in one part of the response exceed this size, the part takes no more events.
const CHUNK_BYTES: i64 = 4 << 20;

/// A part of the response. Its lines are encoded only when the client reads them.
type ResponsePart = Box<dyn Iterator<Item = Bytes> + Send>;

/// Streams all events that match the filter of the list.
///
/// An error in the middle closes the connection without the last chunk, so that the browser reports
/// a failed download.
pub(crate) async fn download(context: RequestContext) -> Result<Response, Error> {
    let address = ListAddress::of(&context.query);
    let mut filter = parse_filter(&context, &address, PAGE_EVENTS)?;
    filter.without_deliveries = true;
    // Check the subscription and the rights now. Once the download has begun, an error can only abort
    // it.
    let visible = context.caller.visible_sources();
    let sources = filter
        .sources(&*context.read_connection().await?, &visible)
        .await?;
    for source in &sources {
        context.check_reads_bodies(source)?;
    }
    record_export(&context, &filter).await?;

    let runtime = context.state.runtime.clone();
    let export = ExportState {
        context,
        filter,
        page_rest: Vec::new(),
        has_more: true,
        endings: LineEndings::default(),
    };

    let chunks = steps(runtime, export, ExportState::step)
        .map_ok(|part| stream::iter(part.map(Ok::<_, std::io::Error>)))
        .try_flatten();

    let chunks = chunks.try_filter(|chunk| ready(!chunk.is_empty()));
    Ok(Response::stream(MEDIA_TYPE, chunks)
        .with_header(
            "Content-Disposition",
            "attachment; filename=\"events.jsonl\"",
        )
        .with_header("X-Accel-Buffering", "no"))
}

/// Writes the audit row. This happens before the first byte is sent, so that an interrupted
/// download is audited too.
async fn record_export(context: &RequestContext, filter: &EventFilter) -> Result<(), Error> {
    // Truncate the name, because it comes from the URL and need not be a real source's name.
    let source = filter.source.as_ref().map(|name| format!("{name:.100}"));

    // The text of a search is left out. It may be personal data, and an erasure doesn't remove
    // anything from the audit log.
    let details = json!({
        "source": source,
        "from": filter.from.map(Timestamp),
        "until": filter.until.map(Timestamp),
        "filtered": filter.has_conditions(),
    });
    let entry = AuditEntry::new(AuditAction::EventExport, "events").details(details);

    let db = context.connection().await?;
    Ok(audit::record(&db, &context.actor(), entry).await?)
}

/// The state of one download.
struct ExportState {
    context: RequestContext,
    /// Selects the next page.
    filter: EventFilter,
    /// The rest of the current page.
    page_rest: Vec<EventRow>,
    /// Whether another page follows.
    has_more: bool,
    endings: LineEndings,
}

impl ExportState {
    /// Reads the next part of the response, which can be empty. Returns `self` too, unless the
    /// download is complete.
    async fn step(mut self) -> Result<(ResponsePart, Option<Self>), Error> {
        if self.page_rest.is_empty() && !self.has_more {
            let ending = Bytes::from(self.endings.finish());
            return Ok((Box::new(std::iter::once(ending)), None));
        }

        self.check_access().await?;
        if self.page_rest.is_empty() {
            self.read_page().await?;
        }
        let lines = self.read_chunk().await?;
        Ok((Box::new(lines.into_iter().flatten()), Some(self)))
    }

    /// Fails if the caller's permissions have changed. This is checked for every part, because a
    /// download can take hours.
    async fn check_access(&self) -> Result<(), Error> {
        if !accounts::has_same_read_access(&self.context.state, &self.context.caller).await? {
            return Err(Error::Unauthorized);
        }
        Ok(())
    }

    async fn read_page(&mut self) -> Result<(), Error> {
        let visible = self.context.caller.visible_sources();
        let page = list(
            &*self.context.read_connection().await?,
            &visible,
            &self.filter,
        )
        .await?;

        self.page_rest = page.rows.into_iter().map(|(row, _)| row).collect();
        self.has_more = page.next.is_some();
        self.filter.below = page.next;
        Ok(())
    }

    /// Reads the next events of the page, until their bodies exceed [`CHUNK_BYTES`].
    async fn read_chunk(&mut self) -> Result<Vec<OpenLine>, Error> {
        let mut bytes = 0;
        let mut count = 0;
        while count < self.page_rest.len() && bytes <= CHUNK_BYTES {
            bytes += self.page_rest[count].body_bytes;
            count += 1;
        }
        let rows: Vec<EventRow> = self.page_rest.drain(..count).collect();

        // `reserve` times out if other downloads hold the memory. We then join the back of the
        // queue, which lets smaller downloads go first.
        let client = self.context.caller.client_id();
        let memory = loop {
            let budget = &self.context.state.download_memory;
            if let Some(memory) = budget.reserve(client, bytes as usize).await {
                break memory;
            }
        };
        let db = self.context.read_connection().await?;
        let _permit = body_memory::large_body_permit().await;

        let mut reads = Vec::new();
        for row in &rows {
            let day = Day::containing(row.received_at);
            reads.push(show_on_day(&db, &row.source, row.sequence, day, i64::MAX));
        }

        let mut lines = Vec::new();
        // Erased events are not found, nor are those that retention has deleted since they were
        // listed.
        for (event, _) in try_join_all(reads).await?.into_iter().flatten() {
            self.context.check_reads_bodies(&event.source)?;
            let locations = self.context.state.schemes.locations(&event.source);
            let mut line = open_line(&event, &locations).after(&mut self.endings);
            line.wrap_body(|body| memory.attach(body));
            lines.push(line);
        }
        Ok(lines)
    }
}
