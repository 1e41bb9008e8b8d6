//! The report.

use super::Inspector;
use crate::client::request::JSON_TIMEOUT;
use crate::client::unreachable;
use crate::error::CommandError;
use anyhow::Result;
use hooks_inspector_api::report::{Report, ReportQuery, ReportedEvents};
use reqwest::Method;
use tokio::time::timeout;

impl Inspector {
    /// Reads the totals. Counting can take any time, so only the inspector's silence is limited.
    pub async fn report(&self, query: &ReportQuery) -> Result<Report> {
        let is_silent = |_| {
            let seconds = JSON_TIMEOUT.as_secs();
            let location = self.location();
            CommandError::unreachable(format!("{location} has sent nothing for {seconds} s"))
        };

        let request = self.request(Method::GET, self.query_url(&["api", "report"], query)?)?;
        let about = about(query);
        let sent = timeout(JSON_TIMEOUT, self.send(request, &about)).await;
        let mut response = sent.map_err(is_silent)??;

        let mut body = Vec::new();
        loop {
            let chunk = timeout(JSON_TIMEOUT, response.chunk()).await;
            match chunk.map_err(is_silent)? {
                Ok(Some(chunk)) => body.extend_from_slice(&chunk),
                Ok(None) => return self.parse_body(&body),
                Err(error) => return Err(unreachable(self, &error).into()),
            }
        }
    }

    /// Reads a page of events, and returns it with the query of the next one. A failed request is
    /// repeated, so that a long list survives a restart of the inspector.
    pub async fn reported_events(
        &self,
        query: &ReportQuery,
    ) -> Result<(ReportedEvents, Option<ReportQuery>)> {
        let url = self.query_url(&["api", "report"], query)?;
        let request = || self.api_request(Method::GET, url.clone());
        let page: ReportedEvents = (self.try_repeatedly(request).await?)
            .map_err(|rejection| rejection.explain(self, &about(query)))?;

        let next = page.next.as_deref().and_then(|link| link.split_once('?'));
        let next = next.map(|(_, query)| serde_html_form::from_str(query));
        let next = next.transpose()?;
        Ok((page, next))
    }
}

/// Names what may be missing, for error messages.
fn about(query: &ReportQuery) -> String {
    match (&query.subscription, &query.source) {
        (Some(id), _) => format!("subscription {id}"),
        (None, Some(source)) => format!("source `{source}`"),
        (None, None) => "report".to_owned(),
    }
}
