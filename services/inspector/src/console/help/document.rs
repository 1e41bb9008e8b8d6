//! Reads the embedded documents into sections, which the pages, the sidebar and the search use.

use pulldown_cmark::{Event, HeadingLevel, Options, Parser, Tag, TagEnd};
use std::sync::LazyLock;
use url::Url;

/// The path of each document and image below `docs`, and its contents.
const FILES: &[(&str, &[u8])] = include!(concat!(env!("OUT_DIR"), "/documents.rs"));
/// The path of the first page of the documentation.
pub const INDEX: &str = "/help";
/// A reference page with more lines than this (about ten screens) has its sections collapsed.
/// Guides stay open, because people read them through, and could miss a collapsed warning.
const MAX_UNFOLDED_LINES: usize = 400;

/// All Markdown documents, parsed on first use.
pub static DOCUMENTS: LazyLock<Vec<Document>> = LazyLock::new(|| {
    let markdown = FILES.iter().filter(|(name, _)| name.ends_with(".md"));
    markdown
        .map(|(name, bytes)| Document::parse(name, &String::from_utf8_lossy(bytes)))
        .collect()
});

#[derive(Debug)]
pub struct Document {
    pub path: String,
    pub title: String,
    /// The sections in order. The first one is the introduction below the title.
    pub sections: Vec<Section>,
    /// The heading level whose sections start collapsed. None if all of them are open.
    pub folded_level: Option<HeadingLevel>,
}

/// A heading, and what follows it up to the next heading of any level.
#[derive(Debug)]
pub struct Section {
    pub level: HeadingLevel,
    pub id: String,
    pub heading: String,
    pub html: String,
    pub text: String,
    pub links: Vec<String>,
}

impl Document {
    /// The document that is served at this path.
    pub fn at(path: &str) -> Option<&'static Self> {
        DOCUMENTS.iter().find(|document| document.path == path)
    }

    pub fn link_to(&self, section: &Section) -> String {
        match section.level {
            HeadingLevel::H1 => self.path.clone(),
            _ => format!("{}#{}", self.path, section.id),
        }
    }

    fn parse(name: &str, markdown: &str) -> Self {
        let events = events(name, markdown);
        let parts = events.chunk_by(|_, next| !matches!(next, Event::Start(Tag::Heading { .. })));
        let sections: Vec<Section> = parts.filter_map(Section::parse).collect();
        let title = sections
            .first()
            .map(|first| first.heading.clone())
            .unwrap_or_default();

        let is_long = markdown.lines().count() > MAX_UNFOLDED_LINES;
        let folded_level = if is_long && name.starts_with("reference/") {
            // Collapse the deepest heading level in the document, but no level deeper than H3.
            sections
                .iter()
                .map(|section| section.level.min(HeadingLevel::H3))
                .max()
        } else {
            None
        };

        Self {
            path: path_of(name),
            title,
            sections,
            folded_level,
        }
    }
}

impl Section {
    fn parse(events: &[Event<'_>]) -> Option<Self> {
        let Some(&Event::Start(Tag::Heading { level, .. })) = events.first() else {
            return None;
        };
        let end = events
            .iter()
            .position(|event| *event == Event::End(TagEnd::Heading(level)))?;
        let heading = plain_text(&events[1..end]);
        let body = &events[end + 1..];

        let mut html = String::new();
        pulldown_cmark::html::push_html(&mut html, body.iter().cloned());
        let links = body.iter().filter_map(|event| match event {
            Event::Start(Tag::Link { dest_url, .. }) => Some(dest_url.to_string()),
            _ => None,
        });

        Some(Self {
            level,
            id: anchor(&heading),
            heading,
            html,
            text: plain_text(body),
            links: links.collect(),
        })
    }
}

/// The contents of an embedded file, by its path below `docs`.
pub fn file(name: &str) -> Option<&'static [u8]> {
    FILES
        .iter()
        .find(|(path, _)| *path == name)
        .map(|(_, bytes)| *bytes)
}

/// The path at which a file is served.
fn path_of(name: &str) -> String {
    if name == "README.md" {
        INDEX.to_owned()
    } else {
        format!("{INDEX}/{}", name.trim_end_matches(".md"))
    }
}

/// Parses Markdown, and points its links and images at the inspector.
fn events<'a>(name: &str, markdown: &'a str) -> Vec<Event<'a>> {
    let mut parser = Parser::new_ext(markdown, Options::ENABLE_TABLES);
    let mut events = Vec::new();
    while let Some(mut event) = parser.next() {
        match &mut event {
            Event::Start(Tag::Link { dest_url, .. } | Tag::Image { dest_url, .. }) => {
                if let Some(to) = rewrite_link(name, dest_url) {
                    *dest_url = to.into();
                    events.push(event);
                } else {
                    // The target is not served, so keep only the text of the link.
                    events.extend(parser.by_ref().take_while(|event| !ends_link(event)));
                }
            }
            // The only HTML in the documents is comments for their tests and generators.
            Event::Html(_) | Event::InlineHtml(_) => {}
            _ => events.push(event),
        }
    }
    events
}

fn ends_link(event: &Event<'_>) -> bool {
    matches!(event, Event::End(TagEnd::Link | TagEnd::Image))
}

fn plain_text(events: &[Event<'_>]) -> String {
    let parts = events.iter().map(|event| match event {
        Event::Text(text) | Event::Code(text) => &**text,
        Event::SoftBreak
        | Event::Start(Tag::Paragraph | Tag::Item | Tag::TableCell | Tag::CodeBlock(_)) => " ",
        _ => "",
    });
    parts.collect()
}

/// The id that GitHub gives a heading, which is what links in the documents use.
pub fn anchor(heading: &str) -> String {
    heading
        .to_lowercase()
        .replace(' ', "-")
        .replace(|c: char| !c.is_alphanumeric() && c != '-' && c != '_', "")
}

/// Converts a link in the document `from` into a path of the inspector. External links stay as they
/// are. None if the link points to a file of the repository that is not served.
fn rewrite_link(from: &str, link: &str) -> Option<String> {
    let base = Url::parse(&format!("file:///docs/{from}")).ok()?;
    let target = base.join(link).ok()?;
    if target.scheme() != "file" {
        return Some(link.to_owned());
    }

    let name = target.path().strip_prefix("/docs/")?;
    // Only embedded files are served.
    file(name)?;

    let path = path_of(name);
    match target.fragment() {
        Some(fragment) => Some(format!("{path}#{fragment}")),
        None => Some(path),
    }
}
