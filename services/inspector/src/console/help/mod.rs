//! Serves the documents of `docs` as pages. They are part of the binary, so they describe
//! the running version and need no other host.

mod search;

pub use search::best_sections;

use crate::http::error::Error;
use crate::http::{RequestContext, Response};
use crate::manual::{Document, INDEX, Manual, Section, anchor};
use crate::ui::layout::{detail_with, page_with};
use maud::{Html, html};
use pulldown_cmark::HeadingLevel;

const BACK: (&str, &str) = ("Documentation", INDEX);
/// The content security policy for SVG diagrams. It allows inline styles, because a diagram defines
/// its light and dark colours in a `style` element.
const DIAGRAM_POLICY: &str =
    "default-src 'none'; style-src 'unsafe-inline'; frame-ancestors 'none'";

/// The path of the section about the provider with this title.
pub fn provider_section(title: &str) -> String {
    format!("{INDEX}/reference/providers#{}", anchor(title))
}

/// Shows the first page of the documentation, or the results of a search.
pub(crate) async fn index(context: RequestContext) -> Result<Response, Error> {
    let manual = context.state.manual;
    let query = context.query.get("q").unwrap_or_default().trim();
    if query.is_empty() {
        let index = manual.document(INDEX).ok_or(Error::NotFound("page"))?;
        return Ok(page_with(
            &context,
            &index.title,
            search::form(""),
            content(manual, index),
        ));
    }

    let results = html! {
        article.document { (search::results(manual, query)) }
        (sidebar(manual, INDEX))
    };
    Ok(detail_with(
        &context,
        BACK,
        "Search results",
        search::form(query),
        results,
    ))
}

/// Shows a document, a diagram or a screenshot.
pub(crate) async fn show(context: RequestContext) -> Result<Response, Error> {
    let manual = context.state.manual;
    let name = format!("{}/{}", context.param("folder"), context.param("name"));
    if name.ends_with(".svg")
        && let Some(diagram) = manual.file(&name)
    {
        return Ok(Response::new(200, "image/svg+xml", diagram)
            .with_header("Content-Security-Policy", DIAGRAM_POLICY));
    }
    if name.ends_with(".png")
        && let Some(screenshot) = manual.file(&name)
    {
        return Ok(Response::new(200, "image/png", screenshot));
    }

    let document = manual
        .document(&format!("{INDEX}/{name}"))
        .ok_or(Error::NotFound("page"))?;
    Ok(detail_with(
        &context,
        BACK,
        &document.title,
        search::form(""),
        content(manual, document),
    ))
}

fn content(manual: &Manual, document: &Document) -> Html {
    // Each part is a section, followed by the deeper ones that are folded with it.
    let parts = document.sections.chunk_by(|_, next| {
        document
            .folded_level
            .is_some_and(|level| next.level > level)
    });

    html! {
        (table_of_contents(document))
        article.document {
            @for (first, nested) in parts.filter_map(<[Section]>::split_first) {
                @if document.folded_level == Some(first.level) {
                    // The id is on the content, because browsers expand `details` for a link to its
                    // content, but not for a link to its summary.
                    details {
                        summary { (heading(first, None)) }
                        div id=(first.id) {
                            (first.html)
                            @for section in nested { (open_section(section)) }
                        }
                    }
                } @else {
                    (open_section(first)) @for section in nested { (open_section(section)) }
                }
            }
        }
        (sidebar(manual, &document.path))
    }
}

fn open_section(section: &Section) -> Html {
    html! { (heading(section, Some(&section.id))) (section.html) }
}

fn heading(section: &Section, id: Option<&str>) -> Html {
    match section.level {
        HeadingLevel::H1 => html! {},
        HeadingLevel::H2 => html! { h2 id=[id] { (section.heading) } },
        HeadingLevel::H3 => html! { h3 id=[id] { (section.heading) } },
        _ => html! { h4 id=[id] { (section.heading) } },
    }
}

fn table_of_contents(document: &Document) -> Html {
    let sections: Vec<_> = document
        .sections
        .iter()
        .filter(|section| section.level == HeadingLevel::H2)
        .collect();

    html! { @if sections.len() > 2 {
        nav.contents aria-label="On this page" {
            strong { "On this page" }
            @for section in sections { a href=(document.link_to(section)) { (section.heading) } }
        }
    } }
}

/// Links to the documents, grouped and ordered as on the index page.
fn sidebar(manual: &Manual, here: &str) -> Html {
    let current = |path: &str| (path == here).then_some("page");
    let groups = manual
        .document(INDEX)
        .into_iter()
        .flat_map(|index| &index.sections);

    html! { nav.documents aria-label="Documentation" {
        @for group in groups.filter(|group| !group.links.is_empty()) {
            details open[group.links.iter().any(|link| current(link).is_some())] {
                summary { (group.heading) }
                @for document in group.links.iter().filter_map(|link| manual.document(link)) {
                    a href=(document.path) aria-current=[current(&document.path)] {
                        (document.title)
                    }
                }
            }
        }
    } }
}
