//! Reads the documents of the manual into sections, which the pages, the sidebar and the search use.

use maud::Html;
use pulldown_cmark::{Event, HeadingLevel, Options, Parser, Tag, TagEnd};
use std::collections::BTreeMap;
use url::Url;

/// The path of the first page of the documentation.
pub(crate) const INDEX: &str = "/help";
/// A reference page with more lines than this (about ten screens) has its sections collapsed.
/// Guides stay open, because people read them through, and could miss a collapsed warning.
const MAX_UNFOLDED_LINES: usize = 400;

/// The contents of each document and image, by its path below `docs`.
pub type Files = BTreeMap<String, &'static [u8]>;

/// The manual, which the program hands to [`crate::app::build`].
#[derive(derive_more::Debug)]
pub struct Manual {
    #[debug(skip)]
    files: Files,
    pub(crate) documents: Vec<Document>,
}

impl Manual {
    /// Parses the Markdown documents among `files`.
    pub fn parse(files: Files) -> Self {
        let documents = files
            .iter()
            .filter(|(name, _)| name.ends_with(".md"))
            .map(|(name, bytes)| Document::parse(name, &String::from_utf8_lossy(bytes), &files))
            .collect();
        Self { files, documents }
    }

    /// The document that is served at this path.
    pub(crate) fn document(&self, path: &str) -> Option<&Document> {
        self.documents.iter().find(|document| document.path == path)
    }

    /// The contents of a file, by its path below `docs`.
    pub(crate) fn file(&self, name: &str) -> Option<&'static [u8]> {
        self.files.get(name).copied()
    }
}

#[derive(Debug)]
pub(crate) struct Document {
    pub path: String,
    pub title: String,
    /// The sections in order. The first one is the introduction below the title.
    pub sections: Vec<Section>,
    /// The heading level whose sections start collapsed. None if all of them are open.
    pub folded_level: Option<HeadingLevel>,
}

/// A heading, and what follows it up to the next heading of any level.
#[derive(Debug)]
pub(crate) struct Section {
    pub level: HeadingLevel,
    pub id: String,
    pub heading: String,
    pub html: Html,
    pub text: String,
    pub links: Vec<String>,
}

impl Document {
    pub fn link_to(&self, section: &Section) -> String {
        match section.level {
            HeadingLevel::H1 => self.path.clone(),
            _ => format!("{}#{}", self.path, section.id),
        }
    }

    fn parse(name: &str, markdown: &str, files: &Files) -> Self {
        let events = events(name, markdown, files);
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
            html: Html::from_already_escaped(html),
            text: plain_text(body),
            links: links.collect(),
        })
    }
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
fn events<'a>(name: &str, markdown: &'a str, files: &Files) -> Vec<Event<'a>> {
    let mut parser = Parser::new_ext(markdown, Options::ENABLE_TABLES);
    let mut events = Vec::new();
    while let Some(mut event) = parser.next() {
        match &mut event {
            Event::Start(Tag::Link { dest_url, .. } | Tag::Image { dest_url, .. }) => {
                if let Some(to) = rewrite_link(name, dest_url, files) {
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
pub(crate) fn anchor(heading: &str) -> String {
    heading
        .to_lowercase()
        .replace(' ', "-")
        .replace(|c: char| !c.is_alphanumeric() && c != '-' && c != '_', "")
}

/// Converts a link in the document `from` into a path of the inspector. External links stay as they
/// are. None if the link points to a file of the repository that is not served.
fn rewrite_link(from: &str, link: &str, files: &Files) -> Option<String> {
    let base = Url::parse(&format!("file:///docs/{from}")).ok()?;
    let target = base.join(link).ok()?;
    if target.scheme() != "file" {
        return Some(link.to_owned());
    }

    let name = target.path().strip_prefix("/docs/")?;
    if !files.contains_key(name) {
        return None;
    }

    let path = path_of(name);
    match target.fragment() {
        Some(fragment) => Some(format!("{path}#{fragment}")),
        None => Some(path),
    }
}
