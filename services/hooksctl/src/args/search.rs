//! The search arguments that the commands for finding stored events share.

use crate::error::{CommandError, Exit, ExitExt as _};
use hooks_filter::EventSearch;
use hooks_inspector_api::events::SearchQuery;
use hooks_subscribe_api::ListQuery;
use std::io::{BufRead as _, Read as _};

/// How much is read for `--containing -`. The inspector has a lower limit for the text itself.
const MAX_LINE_BYTES: usize = 64 << 10;

/// A source, and a search in the syntax of the console or a text to scan for.
#[derive(Debug, clap::Args)]
pub struct SearchArgs {
    /// Source of the events [default: all]
    ///
    /// A first argument that cannot be a name, such as ada@example.com, starts the search. To
    /// search all sources for a word such as cus_123, use --search.
    source: Option<String>,
    /// A word, or a condition such as body.amount>=1000
    #[arg(value_name = "SEARCH")]
    words: Vec<String>,
    /// The same search as an option
    ///
    /// Words, a filter in the short form, or both: 'cus_123 type=invoice.paid'. Or a filter in
    /// JSON.
    #[arg(long, value_name = "TEXT")]
    search: Option<String>,
    /// A word must be the whole value of a field
    #[arg(long, conflicts_with = "containing", hide_short_help = true)]
    whole_values: bool,
    /// Events with this address, id or word; - reads it
    ///
    /// Finds the same events as `events erase --containing`. It sees unmasked headers, so only
    /// administrators may use it. It also talks to the inspector.
    #[arg(long, value_name = "TEXT")]
    containing: Option<String>,
    /// Also where that text is part of a longer one
    #[arg(long)]
    include_partial: bool,
}

/// The events that [`SearchArgs`] select.
pub struct EventSelection {
    /// The source to search, or `None` for all sources.
    pub source: Option<String>,
    /// The search as a single string, or `None` if it selects every event.
    pub text: Option<String>,
    /// The parsed form of `text`.
    pub search: EventSearch,
    /// The text of `--containing`.
    pub containing: Option<String>,
    /// Whether a partial match of that text selects an event too.
    pub include_partial: bool,
}

impl SearchArgs {
    /// Parses the search, and reads standard input for `--containing -`.
    ///
    /// # Errors
    /// If the search is invalid, or if more than one of search words, `--search` and `--containing`
    /// is given.
    pub fn read(&self) -> anyhow::Result<EventSelection> {
        let mut source = None;
        let mut words = Vec::new();
        match self.source.as_deref() {
            Some(word) if could_be_source_name(word) => source = Some(word.to_owned()),
            Some(word) => words.push(word),
            None => {}
        }
        words.extend(self.words.iter().map(String::as_str));

        let ways = [
            !words.is_empty(),
            self.search.is_some(),
            self.containing.is_some(),
        ];
        if ways.into_iter().filter(|is_used| *is_used).count() > 1 {
            return Err(
                CommandError::usage("use only one of a search, --search and --containing").into(),
            );
        }

        // clap ignores `requires` if another option conflicts with the required one.
        if self.include_partial && self.containing.is_none() {
            return Err(CommandError::usage("--include-partial needs --containing").into());
        }

        let text = self.search.clone().unwrap_or_else(|| words.join(" "));
        let search =
            EventSearch::parse(&text).map_err(|errors| CommandError::usage(errors.to_string()))?;
        let search = search.with_whole_values(self.whole_values);

        Ok(EventSelection {
            source,
            text: if search.is_empty() { None } else { Some(text) },
            search,
            containing: read_containing(self.containing.as_deref())?,
            include_partial: self.include_partial,
        })
    }
}

fn could_be_source_name(word: &str) -> bool {
    word.chars()
        .all(|c| c.is_ascii_alphanumeric() || "._-".contains(c))
}

impl EventSelection {
    /// The source and the search, as parameters for the inspector.
    pub fn inspector_query(&self) -> SearchQuery {
        SearchQuery {
            source: self.source.clone(),
            q: self.text.clone(),
            whole_values: self.search.wants_whole_values().then_some(true),
            ..SearchQuery::default()
        }
    }

    /// The search, as parameters for the subscribe service.
    pub fn subscribe_query(&self) -> ListQuery {
        ListQuery {
            q: self.text.clone(),
            whole_values: self.search.wants_whole_values(),
            ..ListQuery::default()
        }
    }

    /// Suggests `--search` if the source was not found, because the user may have meant the first
    /// argument as a value to search for.
    pub fn explain(&self, error: anyhow::Error) -> anyhow::Error {
        if let Some(word) = &self.source
            && error.is_exit(Exit::NotFound)
        {
            let message =
                format!("{error:#}\nTo search all sources for this value, use --search {word}");
            return CommandError::not_found(message).into();
        }
        error
    }
}

/// Reads the text of `--containing`. `-` stands for a line of standard input.
pub fn read_containing(option: Option<&str>) -> anyhow::Result<Option<String>> {
    if option != Some("-") {
        return Ok(option.map(str::to_owned));
    }

    let input = std::io::stdin().lock().take(MAX_LINE_BYTES as u64 + 1);
    let line = input.lines().next().transpose()?.unwrap_or_default();
    if line.len() > MAX_LINE_BYTES {
        return Err(CommandError::usage("--containing: the line is longer than 64 KiB").into());
    }
    Ok(Some(line))
}
