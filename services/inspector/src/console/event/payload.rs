//! Renders an event's payload (as JSON, text, hex, a `curl` command and so on) and its headers.

use super::detail_data::{EventData, MAX_BODY_BYTES};
use super::{curl, decoded};
use crate::console::parts::tree;
use crate::events::search::search_for;
use crate::http::RequestContext;
use crate::http::error::Error;
use crate::ui::body::{BodyView, DisplayedBody};
use crate::ui::fields::copy_icon;
use crate::ui::icons::icon;
use crate::ui::links::{event_path, with_query};
use crate::ui::list_address::{ListAddress, Param};
use crate::ui::wording::size;
use bytes::Bytes;
use hooks_core::event::Event;
use hooks_filter::BodyFormat;
use hooks_server::body_memory;
use hooks_verify::mask::MASK;
use maud::{Html, html};

/// The body of an event, in the view that the query parameter `view` asks for.
pub struct Payload<'a> {
    context: &'a RequestContext,
    data: &'a EventData,
    body: DisplayedBody,
    /// The views that suit the body, best first. Empty if the body is empty or too large to show.
    views: Vec<BodyView>,
    /// The requested view, or else the best one. None if `views` is empty or `shows_curl` is set.
    view: Option<BodyView>,
    shows_curl: bool,
}

impl<'a> Payload<'a> {
    pub async fn read(context: &'a RequestContext, data: &'a EventData) -> Result<Self, Error> {
        let event = &data.event;
        let mut body = read_body(context, event).await?;
        if may_unwrap(context, event) {
            body.decoded = body.json.as_ref().and_then(decoded::decode);
        }

        let mut views = Vec::new();
        if (1..=MAX_BODY_BYTES).contains(&data.body_bytes) {
            views = body.views();
        }

        let requested_name = context.query.get("view");
        let shows_curl = requested_name == Some("curl");
        let requested = views
            .iter()
            .find(|view| requested_name == Some(view.name()));
        let view = requested.or(views.first()).copied().filter(|_| !shows_curl);

        Ok(Self {
            context,
            data,
            body,
            views,
            view,
            shows_curl,
        })
    }

    fn path(&self) -> String {
        event_path(&self.data.event.source, self.data.event.sequence, "")
    }

    /// The URL of a view. It keeps the parameters of the list beside the event.
    fn view_path(&self, view: BodyView) -> String {
        let list = ListAddress::of(&self.context.query);
        with_query(&self.path(), list.query().with("view", Some(view.name())))
    }

    fn is_masked(&self) -> bool {
        self.data.is_body_masked || self.body.conversion_exposed_credential()
    }

    fn shows_json(&self) -> bool {
        matches!(self.view, Some(BodyView::Json | BodyView::Decoded))
    }

    /// The current view as a tree, if it is JSON and not too large.
    fn tree(&self) -> Option<Html> {
        let sent = self.body.json.as_ref()?.root();
        match self.view? {
            BodyView::Json => tree::show(sent),
            BodyView::Decoded => tree::show_decoded(self.body.decoded.as_ref()?.root(), sent),
            _ => None,
        }
    }

    /// Whether the copy button copies the exact stored bytes instead of the text on the page. The
    /// clipboard can only hold text, and must not get a credential that the page masks.
    fn can_copy_bytes(&self) -> bool {
        let is_readable = matches!(
            self.view,
            Some(BodyView::Json | BodyView::Form | BodyView::Text)
        );
        is_readable && self.body.is_stored_as_text() && !self.is_masked() && self.may_download()
    }

    fn may_download(&self) -> bool {
        self.context.may_read_bodies(&self.data.event.source)
    }

    /// The controls beside the tabs, which all need JavaScript.
    pub fn controls(&self) -> Html {
        let has_text = self.view.is_some_and(|view| view != BodyView::Image);

        html! {
            @if has_text {
                label.find data-script hidden {
                    (icon("search"))
                    input id="find" aria-label="Find in the payload" placeholder="Find in payload"
                        autocomplete="off" spellcheck="false";
                    output {}
                }
            }
            @if self.shows_json() {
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

    pub fn panel(&self) -> Html {
        let data = self.data;
        let tree = self.tree();
        let is_plain_json = self.shows_json() && tree.is_none();
        let claims_json = self.body.format.media_type().contains("json");
        let here = self.path();

        html! {
            div.panel.json[tree.is_some()] id="payload" tabindex="0" role="group" aria-label="Payload" {
                @if !self.may_download() {
                    p.hint { "The credential in the body is masked, and only administrators can download the body." }
                } @else if self.is_masked() {
                    p.hint { "The credential in the body is masked. The download has it." }
                }
                @if self.view == Some(BodyView::Decoded) {
                    p.hint {
                        "This view is decoded, up to " (decoded::MAX_LAYERS) " layers deep, and doesn’t check the signatures of tokens. "
                        "Your handler gets the encoded values, and a filter can’t name the fields inside them."
                    }
                } @else if self.shows_json() && self.body.decoded.is_some() {
                    p.hint {
                        "Some values hold encoded JSON. "
                        a.link href=(self.view_path(BodyView::Decoded)) { "Show them decoded" } "."
                    }
                }
                @if self.view == Some(BodyView::Form) && self.body.format.is_multipart() {
                    p.hint { "Files are shown by their names. The download has their content." }
                }
                @if is_plain_json {
                    p.hint { "This payload has too many values to fold. Find still searches all that is shown." }
                }
                @if claims_json && self.view == Some(BodyView::Text) && !self.views.contains(&BodyView::Json) {
                    p.hint { "This payload is not one JSON value, or is nested too deeply to fold." }
                }
                @match (tree, self.view) {
                    (Some(tree), _) => { div id="body" { (tree) } (self.line_tools()) },
                    (None, Some(view)) => (self.body.show(view, &format!("{here}/body?inline=1"))),
                    _ if self.shows_curl => (curl::show(self.context, data, self.is_masked())),
                    _ if data.body_bytes == 0 => p.quiet { "The body is empty." },
                    _ => p.quiet {
                        "The body is too large to show (" (size(data.body_bytes.unsigned_abs())) "). "
                        @if self.may_download() { a href={ (here) "/body" } { "Download it" } " instead." }
                    },
                }
            }
        }
    }

    /// The buttons that `payload.js` moves to the current line of the JSON tree.
    fn line_tools(&self) -> Html {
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
    pub fn foot(&self) -> Html {
        html! { div.foot {
            code.cut id="current-path" {}
            span.cut.wide id="path-remark" {}
            span.end {
                (size(self.data.body_bytes.unsigned_abs()))
                @if let Some(bytes) = self.body.decompressed_bytes { ", decompressed " (size(bytes as u64)) }
            }
            nav.views aria-label="Format" { @for view in &self.views {
                a href=(self.view_path(*view))
                    aria-current=[(self.view == Some(*view)).then_some("true")]
                {
                    (title(*view))
                }
            } }
        } }
    }
}

/// Reads the body of an event for a page. Its stored bytes must be masked already.
pub(crate) async fn read_body(
    context: &RequestContext,
    event: &Event,
) -> Result<DisplayedBody, Error> {
    let decompressed = decompress(context, event).await?;
    let locations = context.state.schemes.locations(&event.source);
    Ok(DisplayedBody::read(
        &event.headers,
        &event.body,
        decompressed.as_ref(),
        &locations,
    ))
}

/// Whether a page may decompress the body or decode its values. If the source has its credential in
/// the body, either could reveal a copy that masking doesn't find.
fn may_unwrap(context: &RequestContext, event: &Event) -> bool {
    let locations = context.state.schemes.locations(&event.source);
    !locations.has_credential_in_body()
}

/// Decompresses a body, unless the result is too large to show or could reveal a credential.
async fn decompress(context: &RequestContext, event: &Event) -> Result<Option<Bytes>, Error> {
    let format = BodyFormat::from_headers(&event.headers);
    if !format.is_compressed() || !may_unwrap(context, event) {
        return Ok(None);
    }

    let _permit = body_memory::large_body_permit().await;
    let body = event.body.clone();
    let task = tokio::task::spawn_blocking(move || format.decompress(&body).ok());
    let content = task.await.map_err(|_| Error::Internal)?;
    Ok(content.filter(|content| content.len() as i64 <= MAX_BODY_BYTES && *content != event.body))
}

fn title(view: BodyView) -> &'static str {
    match view {
        BodyView::Json => "JSON",
        BodyView::Decoded => "Decoded",
        BodyView::Form => "Form",
        BodyView::Image => "Image",
        BodyView::Text => "Text",
        BodyView::Hex => "Hex",
    }
}

/// Renders the headers. Hidden separators make them copy as lines of `Name: value`.
pub fn headers(context: &RequestContext, event: &Event) -> Html {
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
fn header_value(source: &str, name: &str, value: &str) -> Html {
    let path = format!("headers.{}", name.to_ascii_lowercase());

    html! { @match search_for(&path, value.trim_ascii()) {
        Some(search) => {
            @let href = ListAddress::of_source(source).with(Param::Search, &search).path();
            a.s title={ "Find events with " (search) } href=(href) { (value) }
        }
        None => (value),
    } }
}
