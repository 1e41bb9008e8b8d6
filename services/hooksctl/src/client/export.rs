//! Reads the export of a source from the subscribe service.

use super::Endpoint;
use anyhow::{Context as _, Result, bail};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use hooks_core::api::Unjudged;
use hooks_subscribe_api::ListQuery;

/// The pages of one source's export, oldest first.
///
/// The pages end with the event that was the newest when the export began, so that a busy source
/// cannot keep the export running.
pub struct ExportPages {
    source: String,
    /// The numbers of the first and the last event in the query's range.
    first: i64,
    last: i64,
    next: Option<ListQuery>,
    /// The events so far that were left out, because the search cannot read them.
    pub unjudged: Unjudged,
}

impl ExportPages {
    /// Finds where the query's range starts and ends. Returns `None` if it has no events.
    pub async fn open(
        endpoint: &Endpoint,
        source: &str,
        query: &ListQuery,
    ) -> Result<Option<Self>> {
        let whole_range = ListQuery {
            q: None,
            ..query.clone()
        };
        let Some(ends) = endpoint.ends(source, &whole_range).await? else {
            return Ok(None);
        };
        let (first, last) = ends.into_inner();

        let first_page = ListQuery {
            after: Some(first - 1),
            before: last.checked_add(1),
            ..query.clone()
        };
        Ok(Some(Self {
            source: source.to_owned(),
            first,
            last,
            next: Some(first_page),
            unjudged: Unjudged::default(),
        }))
    }

    /// Whether there is another page.
    pub fn has_more(&self) -> bool {
        self.next.is_some()
    }

    /// Fetches the next page's lines. The last line lacks its final JSON member `last` and its line
    /// break, which the caller adds. Returns `None` if no event of that page matches the search.
    pub async fn fetch(&mut self, endpoint: &Endpoint) -> Result<Option<Bytes>> {
        let Some(query) = &self.next else {
            return Ok(None);
        };

        let page = endpoint.export_page(&self.source, query).await?;
        self.next = page.next;
        self.unjudged.extend(page.unjudged);
        Ok(page.open_lines)
    }

    /// Says how far the export has got, as in `github 40%`.
    pub fn progress(&self) -> String {
        let position = self.next.as_ref().and_then(|query| query.after);
        let checked = position.unwrap_or(self.last) - (self.first - 1);
        let percent = checked as f64 * 100.0 / (self.last - self.first + 1) as f64;
        format!("{} {percent:.0}%", self.source)
    }
}

/// Returns the body of an exported event, from its members `body` and `body_base64`.
pub fn decode_body(text: Option<String>, base64: Option<String>) -> Result<Bytes> {
    let base64 = base64.filter(|encoded| !encoded.is_empty());
    match (text, base64) {
        (Some(text), None) => Ok(text.into()),
        (None, Some(encoded)) => {
            let bytes = STANDARD
                .decode(encoded)
                .context("`body_base64` is invalid")?;
            Ok(bytes.into())
        }
        _ => bail!("exactly one of `body` and `body_base64` must have a value"),
    }
}
