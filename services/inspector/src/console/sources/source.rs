//! The page of a source.

use super::connection::{ConnectionPanel, first_handshake};
use super::{path, removal, settings, settings_path, status};
use crate::console::parts::guide::forward_command;
use crate::console::parts::histogram::Bars;
use crate::console::parts::newest::NewestEvents;
use crate::console::parts::problem_view;
use crate::console::parts::source_tile::source_icon;
use crate::console::parts::source_wiring::{self, SUBSCRIPTION_COLUMNS, Wiring, WiringDetail};
use crate::events::{EventFilter, EventPage};
use crate::http::error::Error;
use crate::http::{RequestContext, Response};
use crate::problems::Problems;
use crate::sources::api::sources::describe;
use crate::sources::store::sources::{first_handshake_until, select_heads};
use crate::ui::icons::{icon, styled_icon};
use crate::ui::layout::{crumb, full_page, notice};
use crate::ui::links::{SOURCES, event_path, new_subscription_path};
use crate::ui::list_address::ListAddress;
use crate::ui::period;
use crate::ui::wording::{Tone, grouped, time_ago};
use hooks_inspector_api::overview::Period;
use hooks_inspector_api::problems::{Problem, ProblemQuery};
use hooks_inspector_api::quantity::noun;
use hooks_inspector_api::sources::{Source, SourceStatus};
use maud::{Html, html};
use time::OffsetDateTime;

/// How many events the page lists. This makes the list about as tall as the panel beside it.
const NEWEST_EVENTS: usize = 8;

pub(crate) async fn show(context: RequestContext) -> Result<Response, Error> {
    let source = describe(&context, context.param("name")).await?;
    let name = &source.name;
    let period = period::chosen(&context, Period::Day);

    let query = ProblemQuery {
        source: Some(name.clone()),
        subscription: None,
    };
    let problems = Problems::read(&context, std::slice::from_ref(&source), Some(&query)).await?;
    let handshake_until = first_handshake_until(&*context.connection().await?, name).await?;

    let mut wirings = Wiring::read_all(&context, &[&source], period, WiringDetail::Full).await?;
    let mut wiring = wirings.pop().ok_or(Error::NotFound("source"))?;
    wiring.read_targets(&context, &problems).await?;

    let newest = NewestEvents::read(&context, name, None, NEWEST_EVENTS).await?;
    let bars = read_bars(&context, name, period, &newest.events).await?;
    let connection = ConnectionPanel::read(&context, &source).await?;

    let main = html! { main.page id="main" {
        (crumb(SOURCES))
        div.head { (heading(&context, &source, &problems)) (actions(&context, &source, period)) }
        (notice(&context))
        (status_lines(&context, &source, &problems, handshake_until))
        (wiring_card(&context, &wiring))
        div.split {
            section { (newest.render(&context, histogram(name, &bars))) }
            (connection.render())
        }
    } };
    Ok(full_page(
        &context,
        &format!("{name} · {}", SOURCES.0),
        main,
    ))
}

async fn read_bars(
    context: &RequestContext,
    name: &str,
    period: Period,
    newest: &EventPage,
) -> Result<Bars, Error> {
    let mut bars = Bars::new(period, OffsetDateTime::now_utc());

    // If the page lists all of the source's events, count them directly, which is more exact than
    // the sampled counts.
    if newest.next.is_none() {
        for (event, _) in &newest.rows {
            bars.add(event.received_at, 1);
        }
        return Ok(bars);
    }

    let db = context.connection().await?;
    let heads = select_heads(&db, Some(name)).await?;
    bars.read_events(&db, &heads, false).await?;
    Ok(bars)
}

fn histogram(name: &str, bars: &Bars) -> Html {
    let count: i64 = bars.iter().map(|bar| bar.count).sum();
    let legend = html! {
        span.swatch {
            b { @if bars.is_sampled { "about " } (grouped(count)) } " " (noun(count, "event"))
        }
        " " span.end { (bars.span_name()) }
    };
    bars.render(
        legend,
        &ListAddress::of_source(name),
        &EventFilter::default(),
    )
}

fn heading(context: &RequestContext, source: &Source, problems: &Problems) -> Html {
    let name = &source.name;
    let icon_name = source_icon(&context.state.schemes, name);

    // The green tick tells users that the source works, so show it only if the provider has sent an
    // event and the relay is healthy.
    let (mut tone, label) = status::short(source, problems);
    let is_relay_troubled = problems.of_relay().any(Problem::needs_attention);
    if tone == Tone::Good && (source.last_provider_sequence.is_none() || is_relay_troubled) {
        tone = Tone::Idle;
    }

    html! { div.block {
        span class={ "tile " (icon_name) " large" } { (icon(icon_name)) }
        div {
            h1 { (name) }
            ul.facts {
                li { (styled_icon(tone.icon(), tone.class())) (label) }
                li { span { @match source.last_received_at {
                    Some(at) if source.last_sequence > 0 => {
                        "Last event "
                        a href=(event_path(name, source.last_sequence, "")) { (time_ago(at.0)) }
                    },
                    _ => "No events yet",
                } } }
            }
        }
    } }
}

fn actions(context: &RequestContext, source: &Source, period: Period) -> Html {
    let name = &source.name;

    html! { div.buttons {
        (period::links(&path(name), "", period))
        @if context.caller.is_admin() && source.status != SourceStatus::Deleted {
            a.button href=(new_subscription_path(name)) { (icon("plus")) "New subscription" }
        }
        @if settings::is_offered(context, source) { a.button href=(settings_path(name)) { "Settings" } }
    } }
}

/// Lists what keeps the source from receiving events. Empty if nothing does.
fn status_lines(
    context: &RequestContext,
    source: &Source,
    problems: &Problems,
    handshake_until: Option<OffsetDateTime>,
) -> Html {
    let relevant = problems.of_source(&source.name).chain(problems.of_relay());
    let mut lines = Vec::from_iter(relevant.map(|problem| problem_view::line(context, problem)));
    if source.status == SourceStatus::Deleted {
        lines.push(removal::deleted_line(context, source));
    } else if let Some(until) = handshake_until {
        lines.push(first_handshake(context, &source.name, until));
    }

    html! { @if !lines.is_empty() { ul.status-lines { @for line in &lines { (line) } } } }
}

fn wiring_card(context: &RequestContext, wiring: &Wiring<'_>) -> Html {
    let source = wiring.source;
    let content = html! {
        (wiring.render(context, None, &wiring.targets(context)))
        @if source.listeners == 0 && source.status != SourceStatus::Deleted { p.foot { span.cut {
            "To get events on your computer, run "
            code { (forward_command(&source.name)) } "."
        } } }
    };
    source_wiring::card(SUBSCRIPTION_COLUMNS, content)
}
