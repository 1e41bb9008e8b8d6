//! Onboarding for a new relay. Until the "first visit" has ended, administrators see three steps on
//! the home page: see an event arrive, get it to their handler, and connect a provider.

use crate::console::parts::guide::{
    forward_command, ingest_address, providers, receiver_end, test_command,
};
use crate::console::parts::preview_row::preview_row;
use crate::console::parts::problem_view;
use crate::console::parts::source_tile::{preset_icon, source_icon, tile};
use crate::console::sources::setup::has_guide;
use crate::event_log::store::events::EventRow;
use crate::event_log::titles::{PreviewRow, Titles};
use crate::events::search::completion::recent;
use crate::http::error::Error;
use crate::http::{RequestContext, Response};
use crate::overview::store;
use crate::problems::Problems;
use crate::push::store::totals::{self, TotalsScope};
use crate::ui::layout::{csrf, full_page};
use crate::ui::links::{event_path, new_subscription_path};
use crate::ui::plot::Axis;
use crate::ui::task::{self, FlowEnd, TaskStep, command, flow, heading};
use crate::ui::wording::{grouped, short_time, without_scheme};
use hooks_core::config::SYSTEM_SOURCE;
use hooks_inspector_api::problems::{ProblemKind, Severity};
use hooks_inspector_api::sources::{Source, SourceStatus};
use hooks_postgres::Connection;
use maud::{Html, html};
use time::{Duration, OffsetDateTime};

/// The source that `hooksctl dev` and Compose come with. Its events are tests.
const DEMO_SOURCE: &str = "demo";
/// The number of providers that get a button in the last step.
const OFFERED_PROVIDERS: usize = 3;
/// How many of the newest events the page lists.
const MAX_ROWS: usize = 5;
/// How often the page looks for progress, in seconds.
const REFRESH_SECONDS: u8 = 2;

/// The progress of the onboarding steps.
pub struct FirstVisit<'a> {
    context: &'a RequestContext,
    /// All sources except the relay's own.
    sources: Vec<&'a Source>,
    /// Whether a listener has connected or a delivery has succeeded.
    has_receiver: bool,
}

pub(crate) async fn hide(context: RequestContext) -> Result<Response, Error> {
    store::end_first_visit(&*context.connection().await?).await?;
    Ok(Response::see_other("/"))
}

impl<'a> FirstVisit<'a> {
    /// Reads the progress. None if the caller is not an administrator, or the first visit has
    /// ended.
    ///
    /// Once all steps are done, this records in the database that the first visit has ended.
    /// Otherwise the steps would return when the data that shows them as done expires.
    pub async fn read(
        context: &'a RequestContext,
        sources: &'a [Source],
    ) -> Result<Option<Self>, Error> {
        if !context.caller.is_admin() {
            return Ok(None);
        }

        let db = context.connection().await?;
        if store::has_first_visit_ended(&db).await? {
            return Ok(None);
        }

        let sources: Vec<_> = sources
            .iter()
            .filter(|source| source.name != SYSTEM_SOURCE)
            .collect();
        let visit = Self {
            context,
            has_receiver: has_receiver(&db, &sources).await?,
            sources,
        };

        if visit.has_receiver && visit.provider().is_some() {
            store::end_first_visit(&db).await?;
            return Ok(None);
        }
        Ok(Some(visit))
    }

    /// A source that is connected to a real provider: it has accepted an event other than a sample,
    /// and it is not the demo source.
    pub fn provider(&self) -> Option<&'a Source> {
        self.sources
            .iter()
            .copied()
            .find(|source| source.last_provider_received_at.is_some() && source.name != DEMO_SOURCE)
    }

    /// The source to use in example commands: the active source with the newest event. If no source
    /// has an event yet, the demo source is preferred.
    fn example_source(&self) -> Option<&'a str> {
        let active = self
            .sources
            .iter()
            .filter(|source| source.status == SourceStatus::Active);
        let best =
            active.max_by_key(|source| (source.last_received_at, source.name == DEMO_SOURCE));
        best.map(|source| source.name.as_str())
    }

    /// The card at the top of the overview when a provider is connected, but no receiver yet.
    pub fn last_step(&self, provider: &Source) -> Html {
        let step = self.receive_step(Some(&provider.name));

        html! { section.last-step.card id="first-steps" {
            div.block {
                span.step.current { "2" }
                div {
                    h2 { "One step is left: get the events of " (provider.name) " to your handler" }
                    (step.content)
                }
            }
            (hide_form(self.context, "", "Hide this step"))
        } }
    }

    /// The page that replaces the overview until a provider is connected.
    pub async fn page(&self, problems: &Problems) -> Result<Response, Error> {
        let context = self.context;
        let rows = self.newest_events().await?;
        let steps = [
            self.event_step(rows.first()),
            self.receive_step(self.example_source()),
            self.provider_step(),
        ];

        let lead = match steps.iter().filter(|step| step.is_done).count() {
            0 => "Three steps take a webhook all the way to your handler.",
            1 => "One step done, two to go.",
            _ => "Two steps done, one to go.",
        };
        let main = html! { main.task.first id="main" {
            div.work id="first-visit" data-fresh=(REFRESH_SECONDS) data-whole-page {
                (heading("Welcome to hooks", lead))
                (problem_view::attention_list(context, &problems.all))
                (task::steps(&steps))
                (hide_form(context, "These steps stay here until you’ve done them.", "Hide them"))
            }
            aside.effect aria-label="Live view" aria-live="polite" {
                (self.live_view(problems, &rows))
            }
        } };
        Ok(full_page(context, "Welcome", main))
    }

    async fn newest_events(&self) -> Result<Vec<PreviewRow>, Error> {
        let db = self.context.connection().await?;
        let events = recent(&db, &names(&self.sources)).await?;
        let positions: Vec<_> = events
            .iter()
            .take(MAX_ROWS)
            .map(EventRow::position)
            .collect();
        let titles = Titles::read(&db, &self.context.state.schemes, &positions).await?;

        let rows = positions.into_iter().filter_map(|event| {
            let title = titles.get(&event.source, event.sequence)?.clone();
            Some(PreviewRow { event, title })
        });
        Ok(rows.collect())
    }

    fn event_count(&self) -> i64 {
        let with_events = self
            .sources
            .iter()
            .filter(|source| source.last_received_at.is_some());
        with_events.map(|source| source.last_sequence).sum()
    }

    fn event_step(&self, newest: Option<&PreviewRow>) -> TaskStep {
        let send = self
            .example_source()
            .map(|source| test_command(self.context, source));

        let content = html! { @match (newest, &send) {
            (Some(PreviewRow { event, .. }), _) => {
                p {
                    "It arrived at " (short_time(event.at)) ". "
                    a href=(event_path(&event.source, event.sequence, "")) { "Open it" }
                    @if send.is_some() { ", or send another:" } @else { "." }
                }
                @if let Some(send) = &send { (command("send", send)) }
            },
            (None, Some(send)) => {
                p { "Start with a sample. You don’t need a provider yet." }
                (command("send", send))
            },
            (None, None) => p { "No source accepts events yet, so begin with step 3." },
        } };
        TaskStep {
            title: "See an event arrive".to_owned(),
            is_done: self.event_count() > 0,
            content,
        }
    }

    fn newest_sequence(&self, name: &str) -> Option<i64> {
        let source = self.sources.iter().find(|source| source.name == name)?;
        source.last_received_at.and(Some(source.last_sequence))
    }

    fn receive_step(&self, source: Option<&str>) -> TaskStep {
        let mut forward = forward_command(source.unwrap_or("SOURCE"));
        if let Some(sequence) = source.and_then(|name| self.newest_sequence(name))
            && !self.has_receiver
        {
            // Without `--after`, `hooksctl forward` would skip the event that arrived in step 1.
            forward += &format!(" --after {}", sequence - 1);
        }
        let subscribe_path = source.map_or("/subscriptions/new".to_owned(), new_subscription_path);

        let content = html! { @if receiver_end(&self.sources).is_connected && self.has_receiver {
            p { "Every new event now goes on to your handler." }
        } @else {
            @if self.has_receiver {
                p { "Your receiver is no longer connected. To get new events again, run this:" }
            } @else {
                p { "Run this on your laptop while you develop, with your handler’s port and path." }
            }
            (command("forward", &forward))
            div.quiet { "Already deployed? " a.link href=(subscribe_path) { "Deliver to a URL instead" } }
        } };
        TaskStep {
            title: "Get it to your handler".to_owned(),
            is_done: self.has_receiver,
            content,
        }
    }

    fn provider_step(&self) -> TaskStep {
        let waiting = self
            .sources
            .iter()
            .filter(|source| has_guide(source) && source.name != DEMO_SOURCE)
            .min_by_key(|source| source.status != SourceStatus::NeedsSecret);

        let content = html! {
            p { "You’ll get a URL to give them, and every signature is checked for you." }
            div.buttons.offers {
                @for preset in providers().iter().take(OFFERED_PROVIDERS) {
                    a.button.large href={ "/sources?new&verifier=" (preset.name) } {
                        (tile(preset_icon(preset.name))) (preset.title)
                    }
                }
                a.button.plain.large href="/sources?new" { "All providers" }
            }
            @if let Some(source) = waiting { div.quiet {
                "The source " (source.name) " is waiting for its first event from the provider. "
                a.link href={ "/sources/" (source.name) "/setup" } { "Finish setting it up" }
            } }
        };
        TaskStep {
            title: "Connect a provider".to_owned(),
            is_done: false,
            content,
        }
    }

    /// A diagram of what is connected so far, above the newest events.
    fn live_view(&self, problems: &Problems, rows: &[PreviewRow]) -> Html {
        let state = &self.context.state;
        let count = grouped(self.event_count());
        let is_accepting = !problems.of_relay().any(|problem| {
            let is_ingest_down = problem.kind == ProblemKind::ServiceDown
                && problem.subject.name == "ingest"
                && problem.severity == Severity::Error;
            is_ingest_down || problem.kind == ProblemKind::CannotStore
        });

        let received = format!("{count} received");
        let sender = match rows.first() {
            Some(row) => FlowEnd {
                icon: source_icon(&state.schemes, &row.event.source),
                name: "Test event",
                state: &received,
                is_connected: true,
            },
            None => FlowEnd {
                icon: "globe",
                name: "Provider",
                state: "None yet",
                is_connected: false,
            },
        };
        let relay_state = if !is_accepting {
            "Not ready".to_owned()
        } else if rows.is_empty() {
            "Ready".to_owned()
        } else {
            format!("{count} stored")
        };
        let receiver = receiver_end(&self.sources);
        let address = ingest_address(self.context);

        html! { div.card id="live-view" data-fresh=(REFRESH_SECONDS) {
            header.line {
                @if is_accepting { span.pulse {} b { "Listening" } }
                @else { b.bad { "Not accepting webhooks" } }
                @if let Some(address) = address { code.end.quiet.cut { (without_scheme(address)) } }
            }
            (flow(sender, &relay_state, receiver))
            @if rows.is_empty() {
                div.empty {
                    h2 { "Waiting for your first event" }
                    p { "It will appear here as soon as it arrives." }
                }
            } @else {
                ol.rows { @for row in rows { (preview_row(&state.schemes, row)) } }
                @if !self.has_receiver { p.foot { "After step 2, your events go on to your receiver." } }
            }
        } }
    }
}

fn names(sources: &[&Source]) -> Vec<String> {
    sources.iter().map(|source| source.name.clone()).collect()
}

async fn has_receiver(db: &Connection, sources: &[&Source]) -> Result<bool, Error> {
    let names = names(sources);
    if store::has_had_listener(db, &names).await? {
        return Ok(true);
    }
    if let Some(source) = sources.iter().find(|source| source.listeners > 0) {
        store::sample_listeners(db, &source.name, source.listeners).await?;
        return Ok(true);
    }

    let week = Axis::aligned(Duration::WEEK, OffsetDateTime::now_utc());
    let subject = TotalsScope::Sources(&names);
    let totals = totals::read(db, subject, week.from..week.to, week.slot_length()).await?;
    Ok(totals.iter().any(|total| total.succeeded > 0))
}

fn hide_form(context: &RequestContext, text: &str, label: &str) -> Html {
    html! { form.line.hint method="post" action="/start/hide" {
        (csrf(&context.caller)) (text) button.link { (label) }
    } }
}
