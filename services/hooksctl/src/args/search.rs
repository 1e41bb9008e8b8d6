//! The search of the commands that find stored events.

use crate::error::CommandError;
use hooks_filter::EventSearch;

/// A search in the syntax of the web pages, as arguments or as an option.
#[derive(Debug, clap::Args)]
pub struct SearchArgs {
    /// Any value, or a condition such as body.amount>=1000
    #[arg(conflicts_with = "filter")]
    search: Vec<String>,
    /// The same search as an option
    ///
    /// Values, a filter in the short form, or both: 'cus_123 type=invoice.paid'. Or a filter in JSON.
    #[arg(long = "where", value_name = "SEARCH")]
    filter: Option<String>,
}

impl SearchArgs {
    /// The search as one text. None if it selects every event.
    ///
    /// # Errors
    /// The search is invalid.
    pub fn text(&self) -> Result<Option<String>, CommandError> {
        let text = self.filter.clone().unwrap_or_else(|| self.search.join(" "));
        let search = EventSearch::parse(&text).map_err(|errors| CommandError::usage(errors.to_string()))?;
        Ok((!search.is_empty()).then_some(text))
    }
}
