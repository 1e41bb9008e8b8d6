//! Pages with a task on the left and its effect on the right, and the parts that they share.

use super::assets;
use super::fields::copy_icon;
use super::icons::icon;
use super::layout::full_page;
use crate::http::{RequestContext, Response};
use maud::{Html, Output, ToHtml, html};

/// A page with two columns.
#[derive(Debug)]
pub struct TaskPage<'a> {
    pub title: &'a str,
    /// The left column, which begins with the heading.
    pub work: Html,
    /// The label of the right column, for screen readers.
    pub effect_label: &'a str,
    pub effect: Html,
}

impl TaskPage<'_> {
    pub fn respond(self, context: &RequestContext) -> Response {
        let main = html! { main.task id="main" {
            div.work { (self.work) }
            aside.effect aria-label=(self.effect_label) { (self.effect) }
        } };
        full_page(context, self.title, main)
    }
}

/// The title of a task, and a sentence that says what it is for.
pub fn heading(title: &str, lead: impl ToHtml) -> Html {
    html! { header { h1 { (title) } p { (lead) } } }
}

/// A labelled part of the right column.
pub fn section(label: &str, content: Html) -> Html {
    html! { section { h2.label { (label) } (content) } }
}

/// The button that sends a form to `action` for a new preview. If JavaScript is on, it is hidden,
/// and every change of the form updates the element with the id `preview`.
pub fn preview_button(action: &str) -> Html {
    html! {
        button.large.unscripted formaction=(action) formnovalidate data-previews { "Update preview" }
    }
}

/// A command for a shell, with a button that copies it.
pub fn command(id: &str, text: &str) -> Html {
    html! { div.command.shell { pre id=(id) { (text) } (copy_icon(id, "Copy the command")) } }
}

/// One of the numbered steps of a task.
#[derive(Debug)]
pub struct TaskStep {
    pub title: String,
    pub is_done: bool,
    pub content: Html,
}

/// Renders steps in their order. The first that isn't done is the current one.
pub fn steps(steps: &[TaskStep]) -> Html {
    let current = steps.iter().position(|step| !step.is_done);

    html! { ol.steps { @for (index, step) in steps.iter().enumerate() {
        li.block aria-current=[(current == Some(index)).then_some("step")] {
            @if step.is_done {
                span.step.done { (icon("check")) span.sr { "Done: " } }
            } @else {
                span.step { (index + 1) }
            }
            div { h2 { (step.title) } (step.content) }
        }
    } } }
}

/// The sender or the receiver in a [`flow`].
#[derive(Debug)]
pub struct FlowEnd<'a> {
    pub icon: &'a str,
    pub name: &'a str,
    pub state: &'a str,
    pub is_connected: bool,
}

impl ToHtml for FlowEnd<'_> {
    fn append_html_to(&self, output: &mut Output) {
        output.push(html! { div {
            span.node.on[self.is_connected] { (icon(self.icon)) }
            b.cut { (self.name) } " " span.hint { (self.state) }
        } });
    }
}

/// Draws the path of a webhook: from its sender through the relay to its receiver.
pub fn flow(sender: FlowEnd<'_>, relay_state: &str, receiver: FlowEnd<'_>) -> Html {
    html! { div.flow {
        (sender)
        hr.on[sender.is_connected];
        div {
            img src=(assets::icon_path()) alt="" width="52" height="52";
            b { "hooks" } " " span.hint { (relay_state) }
        }
        hr.on[receiver.is_connected];
        (receiver)
    } }
}
