//! The parts that forms and lists share: fields, choices, buttons.

use super::form_errors::{FormErrors, error_id};
use super::icons::icon;
use super::layout::csrf;
use super::wording::prose;
use crate::http::RequestContext;
use hooks_verify::mask::MASK;
use maud::{Html, html};
use serde_json::Value;
use time::macros::format_description;

/// The maximum length of a subscription's name that the API accepts.
pub const MAX_NAME_LENGTH: usize = 200;
/// The maximum length of a subscription's URL that the API accepts.
pub const MAX_URL_LENGTH: usize = 2048;

/// A field with fixed choices.
pub fn choice(name: &str, label: &str, options: &[(&str, &str)], chosen: Option<&str>) -> Html {
    html! { label { (label) select name=(name) {
        @for (value, text) in options {
            option value=(value) selected[chosen.unwrap_or_default() == *value] { (text) }
        }
    } } }
}

/// A field of a form, with its label, its hint and its errors.
///
/// The methods that take [`FormErrors`] render it. In a form that is shown again, it has what was
/// entered. An invalid field has `autofocus`, so browsers go to the first one.
#[derive(Debug, Default)]
pub struct Field<'a> {
    name: &'a str,
    label: &'a str,
    id: String,
    hint: &'a str,
    value: Option<&'a str>,
    kind: Option<&'a str>,
    placeholder: Option<&'a str>,
    autocomplete: &'a str,
    input_mode: Option<&'a str>,
    min_length: Option<usize>,
    max_length: Option<usize>,
    required: bool,
    autofocus: bool,
    short: bool,
    secrecy: Secrecy,
}

/// What a field does with its text when its form is shown again.
#[derive(Debug, Default, Clone, Copy)]
enum Secrecy {
    #[default]
    Shown,
    /// See [`Field::secret`].
    Secret,
    /// See [`Field::masking`].
    Masked(fn(&str) -> String),
}

/// The text of a field, and what follows the field if that text is not what was typed.
#[derive(Default)]
struct Content {
    text: Option<String>,
    remark: Html,
}

impl Content {
    fn shown(text: Option<&str>) -> Self {
        Self {
            text: text.map(str::to_owned),
            ..Self::default()
        }
    }

    fn asked_again() -> Self {
        Self {
            text: None,
            remark: html! { small.again { "Enter it again, because pages never show it." } },
        }
    }
}

impl<'a> Field<'a> {
    /// Starts a field. Its `name` is also the path by which it finds its errors.
    pub fn new(name: &'a str, label: &'a str) -> Self {
        Self {
            name,
            label,
            id: format!("field-{name}"),
            autocomplete: "off",
            ..Self::default()
        }
    }

    /// Sets the id, for a page that has several fields with this name.
    pub fn id(mut self, id: String) -> Self {
        self.id = id;
        self
    }

    /// Sets the text below the field, which may have code between backticks.
    pub fn hint(mut self, hint: &'a str) -> Self {
        self.hint = hint;
        self
    }

    /// Sets the text that the field starts with.
    pub fn value(mut self, value: &'a str) -> Self {
        self.value = Some(value);
        self
    }

    /// Makes this the field for a secret that the relay stores. If the form is shown again, the
    /// field has a mask that stands for what was typed, unless the secret itself was rejected.
    pub fn secret(mut self) -> Self {
        self.secrecy = Secrecy::Secret;
        // `new-password` keeps browsers from filling in the user's own password.
        self.kind("password").autocomplete("new-password")
    }

    /// Declares that the text may contain secrets, which `mask` replaces. If the form is shown
    /// again, each masked line stands for what was typed, until the user edits that line.
    pub fn masking(mut self, mask: fn(&str) -> String) -> Self {
        self.secrecy = Secrecy::Masked(mask);
        self
    }

    /// Sets the `type` of the input, such as `email`. A `password` is asked for again if the form
    /// is rejected; see also [`Self::secret`].
    pub fn kind(mut self, kind: &'a str) -> Self {
        self.kind = Some(kind);
        self
    }

    pub fn placeholder(mut self, placeholder: &'a str) -> Self {
        self.placeholder = Some(placeholder);
        self
    }

    pub fn autocomplete(mut self, autocomplete: &'a str) -> Self {
        self.autocomplete = autocomplete;
        self
    }

    pub fn input_mode(mut self, input_mode: &'a str) -> Self {
        self.input_mode = Some(input_mode);
        self
    }

    pub fn min_length(mut self, min_length: usize) -> Self {
        self.min_length = Some(min_length);
        self
    }

    pub fn max_length(mut self, max_length: usize) -> Self {
        self.max_length = Some(max_length);
        self
    }

    pub fn required(mut self) -> Self {
        self.required = true;
        self
    }

    pub fn autofocus(mut self) -> Self {
        self.autofocus = true;
        self
    }

    /// Makes the input only as wide as a number needs.
    pub fn short(mut self) -> Self {
        self.short = true;
        self
    }

    /// Renders a field for one line.
    pub fn input(&self, errors: &FormErrors) -> Html {
        let is_invalid = errors.has(self.name);
        let Content { text, remark } = self.content(errors);
        let control = html! {
            input class=[self.short.then_some("short")] id=(self.id) type=[self.kind]
                name=(self.name) value=[text] placeholder=[self.placeholder]
                required[self.required] minlength=[self.min_length] maxlength=[self.max_length]
                inputmode=[self.input_mode] autocomplete=(self.autocomplete)
                autocapitalize="none" spellcheck="false"
                aria-describedby=[self.described_by(is_invalid)]
                aria-invalid=[is_invalid.then_some("true")] autofocus[is_invalid || self.autofocus];
            (remark)
        };
        self.around(control, errors)
    }

    /// Renders a field for several lines.
    pub fn textarea(&self, rows: u8, errors: &FormErrors) -> Html {
        let is_invalid = errors.has(self.name);
        let Content { text, remark } = self.content(errors);
        let control = html! {
            textarea id=(self.id) name=(self.name) rows=(rows) placeholder=[self.placeholder]
                autocomplete=(self.autocomplete) autocapitalize="none" spellcheck="false"
                aria-describedby=[self.described_by(is_invalid)]
                aria-invalid=[is_invalid.then_some("true")] autofocus[is_invalid]
            {
                // Browsers drop a leading line break, so add one in case the value starts with its
                // own.
                @if let Some(text) = text { "\n" (text) }
            }
            (remark)
        };
        self.around(control, errors)
    }

    /// Renders a list of choices. Each has a value and a text.
    pub fn select(&self, options: &[(&str, &str)], errors: &FormErrors) -> Html {
        let is_invalid = errors.has(self.name);
        let is_offered = |sent: &&str| options.iter().any(|(value, _)| value == sent);
        let chosen = errors.sent(self.name).filter(is_offered).or(self.value);
        let control = html! {
            select id=(self.id) name=(self.name) aria-describedby=[self.described_by(is_invalid)]
                aria-invalid=[is_invalid.then_some("true")] autofocus[is_invalid]
            {
                @for (value, text) in options {
                    option value=(value) selected[chosen == Some(*value)] { (text) }
                }
            }
        };
        self.around(control, errors)
    }

    /// Renders a single checkbox. If it is checked, it sends its value, which defaults to `true`.
    pub fn checkbox(&self, checked: bool, errors: &FormErrors) -> Html {
        let is_invalid = errors.has(self.name);
        let value = self.value.unwrap_or("true");
        let checked = errors.is_chosen(self.name, value, checked);
        html! {
            (always_sent(self.name))
            label.check {
                input type="checkbox" name=(self.name) value=(value)
                    checked[checked] aria-describedby=[is_invalid.then(|| error_id(self.name))]
                    aria-invalid=[is_invalid.then_some("true")] autofocus[is_invalid];
                span { (self.label) @if !self.hint.is_empty() { " " small { (prose(self.hint)) } } }
            }
            (self.error(errors))
        }
    }

    /// Renders a group of radio buttons. Each has a value, a label and a hint.
    pub fn radios(&self, options: &[(&str, &str, &str)], errors: &FormErrors) -> Html {
        let choices = html! { @for (value, label, hint) in options {
            @let checked = errors.is_chosen(self.name, value, self.value == Some(*value));
            (check("radio", self.name, value, label, hint, checked))
        } };
        self.group(errors, choices)
    }

    /// Renders a group of other choices; see [`check`] and [`FormErrors::is_chosen`].
    pub fn group(&self, errors: &FormErrors, choices: Html) -> Html {
        let is_invalid = errors.has(self.name);
        html! {
            fieldset aria-describedby=[is_invalid.then(|| error_id(self.name))]
                tabindex=[is_invalid.then_some("-1")] autofocus[is_invalid]
            {
                legend { (self.label) }
                (self.error(errors))
                (choices)
            }
        }
    }

    /// What was entered, without its secrets, or else the text that the field starts with.
    fn content(&self, errors: &FormErrors) -> Content {
        let Some(typed) = errors.sent(self.name) else {
            return Content::shown(self.value);
        };
        if typed.is_empty() {
            return Content::shown(Some(typed));
        }

        let masked = match self.secrecy {
            Secrecy::Masked(mask) => mask(typed),
            Secrecy::Secret if !errors.has(self.name) => MASK.to_owned(),
            Secrecy::Shown if self.kind != Some("password") => typed.to_owned(),
            // The error says what to enter.
            _ if errors.has(self.name) => return Content::default(),
            _ => return Content::asked_again(),
        };
        if masked.lines().eq(typed.lines()) {
            return Content::shown(Some(typed));
        }

        match errors.keep(self.name, &masked, typed) {
            Some(hidden) => Content {
                text: Some(masked),
                remark: html! { (hidden) small.kept { "What you entered is hidden, but still there." } },
            },
            None => Content::asked_again(),
        }
    }

    /// Puts the label, the errors and the hint around a control.
    fn around(&self, control: Html, errors: &FormErrors) -> Html {
        html! { div.field {
            label for=(self.id) { (self.label) }
            (control)
            (self.error(errors))
            @if !self.hint.is_empty() { small id=(self.hint_id()) { (prose(self.hint)) } }
        } }
    }

    fn error(&self, errors: &FormErrors) -> Html {
        errors.take(self.name, self.label).unwrap_or_default()
    }

    fn hint_id(&self) -> String {
        format!("{}-hint", self.id)
    }

    /// The ids of the elements that screen readers announce with the control.
    fn described_by(&self, is_invalid: bool) -> Option<String> {
        let mut ids = Vec::new();
        if is_invalid {
            ids.push(error_id(self.name));
        }
        if !self.hint.is_empty() {
            ids.push(self.hint_id());
        }

        if ids.is_empty() {
            return None;
        }
        Some(ids.join(" "))
    }
}

/// A hidden field to put before checkboxes. Browsers send nothing for a box that isn't checked, so
/// without it, clearing a box would look like leaving it out of the form.
pub fn always_sent(name: &str) -> Html {
    html! { input type="hidden" name=(name) value=""; }
}

/// A checkbox or radio button of a [`Field::group`], with a hint beside its label.
pub fn check(kind: &str, name: &str, value: &str, label: &str, hint: &str, checked: bool) -> Html {
    html! { label.check {
        input type=(kind) name=(name) value=(value) checked[checked];
        span { (label) @if !hint.is_empty() { " " small { (hint) } } }
    } }
}

/// A text field for filtering a list. It shows the current value of its query parameter.
pub fn text(context: &RequestContext, name: &str, label: &str, example: &str) -> Html {
    let value = context.query.get(name).unwrap_or_default();
    html! { label {
        (label)
        input name=(name) value=(value) placeholder=(example) maxlength="300" autocomplete="off";
    } }
}

/// A field for filtering a list by time, in UTC. The page's JavaScript changes that to the
/// reader's time zone. Its page must call `typed_times::redirect`.
pub fn timestamp_field(context: &RequestContext, name: &str, label: &str) -> Html {
    let format = format_description!("[year]-[month]-[day] [hour]:[minute]:[second]");
    let parameter = context.query.get(name).unwrap_or_default();
    let value = hooks_core::timing::timestamp::parse(parameter)
        .ok()
        .and_then(|at| at.format(format).ok())
        .unwrap_or_default();

    html! { label {
        (label) span data-utc { " (UTC)" }
        input data-time name=(name) value=(value) placeholder="9:00, 2h or yesterday"
            maxlength="100" autocomplete="off";
    } }
}

/// A button that sends a form without asking for confirmation.
pub fn button(context: &RequestContext, action: &str, text: &str, class: &str) -> Html {
    html! { form.inline method="post" action=(action) {
        (csrf(&context.caller)) button class=(class) { (text) }
    } }
}

/// A button that copies the text of an element to the clipboard. It is hidden without JavaScript.
pub fn copy_icon(id: &str, label: &str) -> Html {
    html! {
        button.plain.square type="button" data-copy=(id) aria-label=(label) title=(label) hidden {
            (icon("copy"))
        }
    }
}

/// Text that users paste elsewhere, with a button that copies it.
pub fn copyable(id: &str, text: &str) -> Html {
    html! { span.copy { code id=(id) { (text) } (copy_icon(id, "Copy")) } }
}

/// The links below a list: to the newest rows unless the page shows them, and to older ones.
pub fn paging(context: &RequestContext, next: Option<&str>) -> Html {
    let query = context.query.with("cursor", None);
    let first = if query.is_empty() {
        context.incoming.path.clone()
    } else {
        format!("{}?{query}", context.incoming.path)
    };

    html! { @if next.is_some() || context.query.has("cursor") { nav.buttons aria-label="Pages" {
        @if context.query.has("cursor") { a.button href=(first) { "Newest" } }
        @if let Some(href) = next { a.button href=(href) rel="next" { "Older" } }
    } } }
}

/// A filter as it was written.
pub fn filter_text(filter: &Value) -> String {
    match filter {
        Value::String(short_form) => short_form.clone(),
        json => json.to_string(),
    }
}
