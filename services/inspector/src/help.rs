//! Serves the documents of `shared/docs` as pages. They are part of the binary, so they describe the running version and
//! need no other host.

use crate::http::error::Error;
use crate::http::{RequestContext, Response};
use crate::ui::layout::{detail, page};
use maud::{Markup, PreEscaped, html};
use pulldown_cmark::{Event, HeadingLevel, Options, Parser, Tag, TagEnd};
use url::Url;

/// The path of each document below `shared/docs` without `.md`, and its Markdown.
const DOCUMENTS: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/documents.rs"));
const INDEX: &str = "README";

pub async fn index(context: RequestContext) -> Result<Response, Error> {
    let (title, content) = render(INDEX).ok_or(Error::NotFound("page"))?;
    Ok(page(&context, &title, content))
}

pub async fn show(context: RequestContext) -> Result<Response, Error> {
    let name = format!("{}/{}", context.param("folder"), context.param("name"));
    let (title, content) = render(&name).ok_or(Error::NotFound("page"))?;
    Ok(detail(&context, ("Documentation", "/help"), &title, content))
}

fn markdown(name: &str) -> Option<&'static str> {
    DOCUMENTS.iter().find(|(known, _)| *known == name).map(|(_, text)| *text)
}

/// The title and the content of a document.
fn render(name: &str) -> Option<(String, Markup)> {
    let mut parser = Parser::new_ext(markdown(name)?, Options::ENABLE_TABLES);
    let (mut title, mut events) = (String::new(), Vec::new());
    while let Some(event) = parser.next() {
        match event {
            Event::Start(Tag::Heading { level, classes, attrs, .. }) => {
                let end = Event::End(TagEnd::Heading(level));
                let inside: Vec<Event<'_>> = parser.by_ref().take_while(|event| *event != end).collect();
                if level == HeadingLevel::H1 {
                    title = plain_text(&inside);
                    continue;
                }
                let id = Some(anchor(&plain_text(&inside)).into());
                events.push(Event::Start(Tag::Heading { level, id, classes, attrs }));
                events.extend(inside.into_iter().chain([end]));
            }
            Event::Start(Tag::Link { link_type, dest_url, title, id }) => match address(name, &dest_url) {
                Some(to) => {
                    events.push(Event::Start(Tag::Link { link_type, dest_url: to.into(), title, id }))
                }
                None => events.extend(parser.by_ref().take_while(|event| *event != Event::End(TagEnd::Link))),
            },
            // The only HTML in the documents is comments for their tests and generators.
            Event::Html(_) | Event::InlineHtml(_) => {}
            other => events.push(other),
        }
    }
    let mut content = String::new();
    pulldown_cmark::html::push_html(&mut content, events.into_iter());
    Some((title, html! { article.document { (PreEscaped(content)) } }))
}

fn plain_text(events: &[Event<'_>]) -> String {
    let parts = events.iter().filter_map(|event| match event {
        Event::Text(text) | Event::Code(text) => Some(&**text),
        _ => None,
    });
    parts.collect()
}

/// The id that GitHub gives a heading, which is what links in the documents use.
fn anchor(heading: &str) -> String {
    heading
        .to_lowercase()
        .replace(' ', "-")
        .replace(|c: char| !c.is_alphanumeric() && c != '-' && c != '_', "")
}

/// Where a link in the document `from` leads. None for files of the repository that are not served.
fn address(from: &str, link: &str) -> Option<String> {
    let target = Url::parse(&format!("file:///shared/docs/{from}.md")).ok()?.join(link).ok()?;
    if target.scheme() != "file" {
        return Some(link.to_owned());
    }
    let name = target.path().strip_prefix("/shared/docs/")?.strip_suffix(".md")?;
    let path = if name == INDEX { "/help".to_owned() } else { format!("/help/{name}") };
    let fragment = target.fragment().map(|fragment| format!("#{fragment}")).unwrap_or_default();
    markdown(name).map(|_| path + &fragment)
}
