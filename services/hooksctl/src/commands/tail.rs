//! `hooksctl tail`: prints events as they arrive.

use crate::args::period::parse_after;
use crate::args::{Global, Where};
use crate::client::stream::{
    CatchUp, Comment, Connected, Message, MessageBody, MissedEvents, ReaderOptions, StreamItem,
    StreamQueue,
};
use crate::error::CommandError;
use crate::interrupt::unless_interrupted;
use crate::output::fields::time;
use crate::output::{EventLines, Screen, compact_excerpt, counted, printable, stdout_is_terminal};
use crate::ranges::Ranges;
use anyhow::Result;
use console::{Alignment, pad_str};
use futures_util::stream::{self, BoxStream, Stream, StreamExt as _, select_all};
use hooks_core::Secret;
use hooks_push_api::settings::StartPosition;
use hooks_subscribe_api::json_line::escape_non_ascii;
use serde_json::{Map, Value};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The width of the column that shows a body's size.
const SIZE_WIDTH: usize = "1023.9 KiB".len();

/// Print events as they arrive
///
/// Begins with the stored events, whatever their age, and misses none when it has to reconnect.
/// Several sources have one connection each. Sources of another deployment need its token: set
/// HOOKS_SOURCE_TOKENS=SOURCE=TOKEN,… and --all follows them, too.
///
/// Talks to: the subscribe service.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Sources to follow
    #[arg(
        value_name = "SOURCE",
        required_unless_present = "all",
        conflicts_with = "all"
    )]
    sources: Vec<String>,
    /// Follow every source that the token can read
    #[arg(long)]
    all: bool,
    /// Start after this event, or with new ones (latest)
    #[arg(
        long,
        allow_negative_numbers = true,
        value_parser = parse_after,
        default_value = "0",
        hide_default_value = true,
        value_name = "NUMBER"
    )]
    after: StartPosition,
    /// Stop after this many events
    #[arg(long, short = 'n', value_name = "N")]
    limit: Option<u64>,
    #[command(flatten)]
    matching: Where,
}

pub(crate) async fn run(global: &Global, args: Args) -> Result<()> {
    let endpoint = global.subscribe()?;
    let tokens = source_tokens()?;

    let mut sources = if args.all {
        [endpoint.sources().await?, tokens.keys().cloned().collect()].concat()
    } else {
        args.sources
    };
    sources.sort_unstable();
    sources.dedup();
    if sources.len() > 1 && matches!(args.after, StartPosition::After(1..)) {
        return Err(CommandError::usage(
            "--after NUMBER works with one source, because each has its own numbers",
        )
        .into());
    }

    let mut streams = Vec::new();
    for source in &sources {
        let options = ReaderOptions {
            forward_target: None,
            endpoint: match tokens.get(source) {
                Some(token) => endpoint.with_token(token.clone()),
                None => endpoint.clone(),
            },
            source: source.clone(),
            filter: args.matching.filter.clone(),
            catch_up: match args.matching.filter {
                Some(_) => CatchUp::List,
                None => CatchUp::FilledBackfill,
            },
        };
        streams.push(follow(options, args.after));
    }

    let mut lines = EventLines::for_stdout();
    for source in &sources {
        lines.fit_source(source);
    }

    let has_one_source = sources.len() == 1;
    let mut tail = Tail {
        screen: Screen::plain(global.json),
        has_one_source,
        is_interactive: stdout_is_terminal() && !global.json,
        last: BTreeMap::new(),
        lines,
    };
    if tail.is_interactive && !has_one_source {
        tail.screen
            .note(&format!("following {}, Ctrl-C to stop", sources.join(", ")));
    }

    let result = unless_interrupted(tail.show_all(select_all(streams), args.limit)).await;
    for (source, last) in &tail.last {
        tail.screen.note(&format!("last event: {source}/{last}"));
    }
    result
}

/// Reads per-source tokens from HOOKS_SOURCE_TOKENS. They are needed when several deployments share
/// one address, because each deployment accepts only its own tokens.
fn source_tokens() -> Result<BTreeMap<String, Secret>, CommandError> {
    let text = std::env::var("HOOKS_SOURCE_TOKENS").unwrap_or_default();
    text.split_terminator(',').map(parse_source_token).collect()
}

fn parse_source_token(pair: &str) -> Result<(String, Secret), CommandError> {
    match pair.trim().split_once('=') {
        Some((source, token)) if hooks_input::name::check(source).is_ok() && !token.is_empty() => {
            Ok((source.to_owned(), Secret::from(token)))
        }
        _ => Err(CommandError::usage(
            "HOOKS_SOURCE_TOKENS: expected SOURCE=TOKEN; separate several with commas",
        )),
    }
}

/// Something that has arrived on the stream of a source.
struct SourceItem {
    source: Arc<str>,
    item: StreamItem,
}

/// Opens the stream of one source, which reconnects by itself.
fn follow(options: ReaderOptions, after: StartPosition) -> BoxStream<'static, SourceItem> {
    let source: Arc<str> = options.source.as_str().into();
    let items = stream::unfold(StreamQueue::start(options, after), move |mut queue| {
        let source = Arc::clone(&source);
        async move {
            let item = queue.next().await?;
            Some((SourceItem { source, item }, queue))
        }
    });
    items.boxed()
}

/// Prints what arrives on the streams.
struct Tail {
    screen: Screen,
    has_one_source: bool,
    /// Whether a person is watching the output, and so should be told that the command is waiting.
    is_interactive: bool,
    /// The highest sequence seen so far, for each source.
    last: BTreeMap<String, i64>,
    lines: EventLines,
}

impl Tail {
    async fn show_all(
        &mut self,
        mut items: impl Stream<Item = SourceItem> + Unpin,
        limit: Option<u64>,
    ) -> Result<()> {
        let mut remaining = limit.unwrap_or(u64::MAX);

        while remaining > 0
            && let Some(SourceItem { source, item }) = items.next().await
        {
            match item {
                StreamItem::Stopped(error) => return Err(error),
                StreamItem::Message(message) => {
                    self.show(&source, &message)?;
                    remaining -= 1;
                }
                other => self.remark(&source, &other),
            }
        }
        Ok(())
    }

    fn show(&mut self, source: &str, message: &Message) -> Result<()> {
        if message.moves_cursor {
            self.move_to(source, message.sequence);
        }

        if self.screen.json {
            return self.screen.line(&event_json(message)?);
        }
        self.screen.cut_line(&event_line(&mut self.lines, message))
    }

    fn move_to(&mut self, source: &str, sequence: i64) {
        let last = self.last.entry(source.to_owned()).or_default();
        *last = sequence.max(*last);
    }

    /// Reports an item that is not an event, such as a lost connection.
    fn remark(&mut self, source: &str, item: &StreamItem) {
        // With several sources, the prefix says which connection is meant.
        let prefix = if self.has_one_source {
            String::new()
        } else {
            format!("{source}: ")
        };

        match item {
            StreamItem::Comment(Comment::Expired(MissedEvents { count, first, last })) => {
                self.move_to(source, *last);
                let events = counted(*count as i64, "event");
                let range = Ranges::from(*first..=*last);
                self.screen.note(&format!(
                    "retention deleted {events} in between: {source}/{range}"
                ));
            }
            StreamItem::Comment(Comment::AheadOfLog) => self.screen.note(&format!(
                "{prefix}this cursor is ahead of the newest event: nothing comes until the log \
                 gets there (was it restored from a backup?); start lower with --after",
            )),
            StreamItem::Lost(why) => self.screen.note(&format!("{prefix}{why}; reconnecting")),
            StreamItem::Connected(Connected {
                is_reconnect: true, ..
            }) => self.screen.note(&format!("{prefix}connected again")),
            StreamItem::Connected(connected)
                if self.is_interactive
                    && self.has_one_source
                    && connected.newest <= connected.cursor =>
            {
                self.screen
                    .note(&format!("{source}: waiting for events, Ctrl-C to stop"));
            }
            StreamItem::Unjudged {
                sequence, reason, ..
            } => {
                let text = crate::output::describe_unjudged(source, *sequence, *reason);
                self.screen.note(&text);
            }
            StreamItem::Unreadable { sequence, reason } => {
                let event = match sequence {
                    Some(number) => format!("{source}/{number}"),
                    None => format!("an event of {source}"),
                };
                self.screen
                    .note(&format!("{event} cannot be shown: {}", printable(reason)));
            }
            _ => {}
        }
    }
}

/// The event as the stream has it, even if it was fetched with its deliveries and duplicates.
fn event_json(message: &Message) -> serde_json::Result<String> {
    let mut event: Map<String, Value> = serde_json::from_str(&message.to_json()?)?;
    event.shift_remove("deliveries");
    event.shift_remove("duplicates");
    serde_json::to_string(&event).map(escape_non_ascii)
}

fn event_line(lines: &mut EventLines, message: &Message) -> String {
    let event = format!("{}/{}", printable(&message.source), message.sequence);
    let mut line = lines.start(&time(message.received_at), &event);
    if let Some(size) = lines.size(message.body_bytes()) {
        line += &format!("{}  ", pad_str(&size, SIZE_WIDTH, Alignment::Right, None));
    }

    line += &lines.event_type(message.event_type.as_deref());
    if !message.moves_cursor {
        line += "  replay";
    }

    let body = match &message.body {
        MessageBody::Inline(body) => compact_excerpt(body),
        MessageBody::Reference { .. } => "(large)".to_owned(),
    };
    format!("{line}  {body}").trim_end().to_owned()
}
