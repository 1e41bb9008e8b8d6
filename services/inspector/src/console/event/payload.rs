//! The payload of an event in several views, its headers, and the request as a command.

use super::curl;
use super::detail_data::{EventData, MAX_BODY_BYTES};
use crate::console::parts::tree;
use crate::events::api::content_type;
use crate::events::search::search_for;
use crate::http::RequestContext;
use crate::http::error::Error;
use crate::ui::body::{self, View};
use crate::ui::fields::copy_icon;
use crate::ui::icons::icon;
use crate::ui::links::{event_path, with_query};
use crate::ui::list_address::{ListAddress, Param};
use crate::ui::words::size;
use bytes::Bytes;
use hooks_core::event::{Event, body_memory};
use hooks_filter::BodyFormat;
use hooks_verify::mask::MASK;
use maud::{Markup, html};

/// The body of an event in the view that the address asks for.
pub struct Payload<'a> {
    context: &'a RequestContext,
    data: &'a EventData,
    /// The content of a compressed body. Only the view Hex shows the compressed bytes.
    decompressed: Option<Bytes>,
    /// The views that suit the body, the best first. An empty or a large body has none.
    views: Vec<View>,
    /// The view that the address names, or else the best one.
    view: Option<View>,
    shows_curl: bool,
}

impl<'a> Payload<'a> {
    pub async fn read(context: &'a RequestContext, data: &'a EventData) -> Result<Self, Error> {
        let event = &data.event;
        let mut decompressed = None;
        let mut views = Vec::new();
        if (1..=MAX_BODY_BYTES).contains(&data.body_bytes) {
            decompressed = decompress(context, event).await?;
            views = body::views(
                &content_type(event),
                decompressed.as_ref().unwrap_or(&event.body),
            );
        }
        // The browser would load the compressed bytes.
        views.retain(|view| *view != View::Image || decompressed.is_none());

        let requested_name = context.query.get("view");
        let shows_curl = requested_name == Some("curl");
        let requested = views
            .iter()
            .find(|view| requested_name == Some(view.name()));
        let view = requested.or(views.first()).copied().filter(|_| !shows_curl);

        Ok(Self {
            context,
            data,
            decompressed,
            views,
            view,
            shows_curl,
        })
    }

    fn path(&self) -> String {
        event_path(&self.data.event.source, self.data.event.sequence, "")
    }

    /// Whether the clipboard gets the stored bytes. It can hold only text, and must not get a
    /// credential that the page masks.
    fn can_copy_bytes(&self) -> bool {
        let is_readable = matches!(self.view, Some(View::Json | View::Form | View::Text));
        is_readable && self.decompressed.is_none() && !self.data.is_body_masked
    }

    /// The controls beside the tabs. They all need scripts.
    pub fn controls(&self) -> Markup {
        let has_text = self.view.is_some_and(|view| view != View::Image);

        html! {
            @if has_text {
                label.find data-script hidden {
                    (icon("search"))
                    input id="find" aria-label="Find in the payload" placeholder="Find in payload"
                        autocomplete="off" spellcheck="false";
                    output {}
                }
            }
            @if self.view == Some(View::Json) {
                button.plain.square.wide id="fold-all" type="button" aria-label="Fold all" title="Fold all" hidden {
                    (icon("fold"))
                }
            }
            @if self.can_copy_bytes() {
                (copy_icon("exact-body", "Copy the payload"))
                a id="exact-body" href={ (self.path()) "/body" } hidden { "Download" }
            } @else if self.shows_curl {
                (copy_icon("body", "Copy the command"))
            } @else if has_text {
                (copy_icon("body", "Copy the text as it is shown"))
            }
        }
    }

    pub fn panel(&self) -> Markup {
        let data = self.data;
        let shown = match (&self.decompressed, self.view) {
            (Some(decompressed), Some(view)) if view != View::Hex => decompressed,
            _ => &data.event.body,
        };
        let tree = match self.view {
            Some(View::Json) => body::read_json(shown).and_then(|json| tree::show(json.root())),
            _ => None,
        };
        let is_plain_json = self.view == Some(View::Json) && tree.is_none();
        let claims_json = content_type(&data.event).contains("json");
        let here = self.path();

        html! {
            div.panel.json[tree.is_some()] id="payload" tabindex="0" role="group" aria-label="Payload" {
                @if data.is_body_masked {
                    p.hint { "The credential in the body is masked. The download has it." }
                }
                @if is_plain_json {
                    p.hint { "This payload has too many values to fold. Find still searches all that is shown." }
                }
                @if claims_json && self.view == Some(View::Text) && !self.views.contains(&View::Json) {
                    p.hint { "This payload is not one JSON value, or is nested too deeply to fold." }
                }
                @match (tree, self.view) {
                    (Some(tree), _) => { div id="body" { (tree) } (self.line_tools()) },
                    (None, Some(view)) => (body::show(view, shown, &format!("{here}/body?inline=1"))),
                    _ if self.shows_curl => (curl::show(self.context, data)),
                    _ if data.body_bytes == 0 => p.quiet { "The body is empty." },
                    _ => p.quiet {
                        "The body is too large to show (" (size(data.body_bytes.unsigned_abs())) "). "
                        a href={ (here) "/body" } { "Download it" } " instead."
                    },
                }
            }
        }
    }

    /// The tools that `payload.js` moves to the current line.
    fn line_tools(&self) -> Markup {
        let list = ListAddress::of_source(&self.data.event.source);

        html! { span.tools id="line-tools" hidden {
            button.plain id="copy-path" type="button" { "Copy path" }
            button.plain id="copy-value" type="button" { "Copy value" }
            a.button.plain id="find-events" href=(list.path()) {
                "Find events"
            }
        } }
    }

    /// The line below the payload, with the current path, the size and the views.
    pub fn foot(&self) -> Markup {
        let list = ListAddress::of(&self.context.query);

        html! { div.foot {
            code.cut id="current-path" {}
            span.cut.wide id="path-remark" {}
            span.end {
                (size(self.data.body_bytes.unsigned_abs()))
                @if let Some(body) = &self.decompressed { ", decompressed " (size(body.len() as u64)) }
            }
            nav.views aria-label="Format" { @for view in &self.views {
                a href=(with_query(&self.path(), list.query().with("view", Some(view.name()))))
                    aria-current=[(self.view == Some(*view)).then_some("true")]
                {
                    (title(*view))
                }
            } }
        } }
    }
}

/// Decompresses a body, unless the result is too large to show or would reveal a credential, which
/// is masked only in plain bodies.
async fn decompress(context: &RequestContext, event: &Event) -> Result<Option<Bytes>, Error> {
    let format = BodyFormat::from_headers(&event.headers);
    let locations = context.state.schemes.locations(&event.source);
    if !format.is_compressed() || locations.has_credential_in_body() {
        return Ok(None);
    }

    let _turn = body_memory::turn().await;
    let body = event.body.clone();
    let task = tokio::task::spawn_blocking(move || format.decompress(&body).ok());
    let content = task.await.map_err(|_| Error::Internal)?;
    Ok(content.filter(|content| content.len() as i64 <= MAX_BODY_BYTES && *content != event.body))
}

fn title(view: View) -> &'static str {
    match view {
        View::Json => "JSON",
        View::Form => "Form",
        View::Image => "Image",
        View::Text => "Text",
        View::Hex => "Hex",
    }
}

/// Renders the headers. Their text content is what the request had, so that it can be copied.
pub fn headers(context: &RequestContext, event: &Event) -> Markup {
    let headers = context
        .state
        .schemes
        .shown_headers(&event.source, &event.target, &event.headers);

    html! { dl.pairs id="body" { @for (name, value) in headers { div {
        dt { (name) span hidden { ": " } }
        dd {
            @if value.contains(MASK) {
                span.quiet title="A credential, not shown" { (value) }
            } @else {
                (header_value(&event.source, &name, &value))
            }
            "\n"
        }
    } } } }
}

/// The value as a link to the events that have the same header, if a search can find them.
fn header_value(source: &str, name: &str, value: &str) -> Markup {
    let path = format!("headers.{}", name.to_ascii_lowercase());

    html! { @match search_for(&path, value.trim_ascii()) {
        Some(search) => {
            @let href = ListAddress::of_source(source).with(Param::Search, &search).path();
            a.s title={ "Find events with " (search) } href=(href) { (value) }
        }
        None => (value),
    } }
}
