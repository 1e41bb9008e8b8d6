//! Describes a group of failures in words. A URL identifies the group by error keys, which are
//! hashes of the errors and tell a person nothing, so the description quotes an example of each
//! error.

use crate::http::RequestContext;
use crate::http::error::Error;
use crate::push::api::deliveries::details;
use crate::push::cause::{ErrorKeys, FailureGroup};
use crate::push::failure_groups::{OTHER_RESPONSES, headline_of};
use crate::push::store::deliveries::FailureRow;
use hooks_postgres::Connection;
use maud::{Html, html};

/// Shown for an error without an example, such as after its deliveries were retried.
const NO_EXAMPLE: &str = "An error that no recent failure has";

/// A group with examples of the errors that it selects or leaves out.
#[derive(Debug)]
pub struct NamedGroup {
    pub group: FailureGroup,
    /// For each of the group's error keys, a one-line summary of the newest error with that key.
    headlines: Vec<String>,
}

impl NamedGroup {
    /// Takes the examples from `rows`, the failures of a subscription that the caller may see.
    pub async fn read(
        context: &RequestContext,
        db: &Connection,
        group: FailureGroup,
        rows: &[FailureRow],
    ) -> Result<Self, Error> {
        let keys = match &group.keys {
            ErrorKeys::All => Vec::new(),
            ErrorKeys::Only(key) => vec![*key],
            ErrorKeys::Except(keys) => keys.clone(),
        };

        let mut newest_ids = Vec::new();
        for key in &keys {
            let newest = rows
                .iter()
                .find(|row| row.cause == Some(group.cause) && row.error_key == Some(*key));
            newest_ids.extend(newest.map(|row| row.id.clone()));
        }

        let mut headlines = Vec::new();
        if !newest_ids.is_empty() {
            let examples = details(context, db, &newest_ids).await?;
            headlines.extend(examples.iter().filter_map(headline_of));
        }
        headlines.resize(keys.len(), NO_EXAMPLE.to_owned());

        Ok(Self { group, headlines })
    }

    /// The group in one line, such as `500 · KeyError: 'shipping'`.
    pub fn label(&self) -> String {
        let cause = self.group.cause.label();
        match self.group.keys {
            ErrorKeys::All => cause,
            ErrorKeys::Only(_) => format!("{cause} · {}", self.headlines[0]),
            ErrorKeys::Except(_) => format!("{cause} · {OTHER_RESPONSES}"),
        }
    }

    /// The group as rows of a list of facts.
    pub fn facts(&self) -> Vec<(&'static str, Html)> {
        let cause = self.group.cause.label();
        let errors = html! { @for text in &self.headlines { div { samp { (text) } } } };

        match self.group.keys {
            ErrorKeys::All => vec![("Cause", html! { (cause) })],
            ErrorKeys::Only(_) => vec![
                ("Cause", html! { (cause) ", only with this error" }),
                ("Newest example", errors),
            ],
            ErrorKeys::Except(_) => vec![
                ("Cause", html! { (self.label()) }),
                ("Errors left out", errors),
            ],
        }
    }
}
