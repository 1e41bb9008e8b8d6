//! Forms that edit something stored.
//!
//! Such a form saves only the settings that differ from what it showed, so that it doesn't undo
//! what somebody else has saved since. If they have changed one of the same settings, that is a
//! *conflict*: nothing is saved, and the form shows both values.
//!
//! The form renders [`Edit::fields`], and saves [`Edit::changes`]. The code that writes compares
//! the request's [`Shown`] with what is stored while it holds its lock, so no change can slip in
//! between. After any error, the form reads its `Edit` again, and shows itself with
//! [`Edit::errors`] and [`Edit::status`].

use super::form_errors::FormErrors;
use crate::http::error::Error;
use crate::http::form_state::Shown;
use crate::http::{Pairs, RequestContext};
use maud::{Html, html};
use serde_json::{Map, Value};

/// How a form relates to the settings that it edits.
pub trait EditForm {
    /// The new value of each setting whose fields in `form` differ from what was `shown`.
    fn changes(&self, shown: &Map<String, Value>, form: &Pairs) -> Map<String, Value>;

    /// The name of the setting that a field belongs to.
    fn setting_of<'a>(&self, field: &'a str) -> &'a str {
        field
    }

    fn label(&self, setting: &str) -> String;

    /// A value for people to read, without secrets. It is a stored value or one of the changes.
    fn text(&self, setting: &str, value: &Value) -> String;
}

/// What a user has changed in a form.
#[derive(derive_more::Debug)]
pub struct Edit {
    stored: Shown,
    /// The new values of the settings that the user has changed.
    #[debug(skip)]
    pub changes: Map<String, Value>,
    /// The form without the fields of the other settings, which show what is stored now.
    #[debug(skip)]
    pub touched: Pairs,
    conflicts: Vec<Conflict>,
}

#[derive(Debug)]
struct Conflict {
    label: String,
    theirs: String,
    yours: String,
}

impl Edit {
    /// A form that has just been opened.
    pub fn new(stored: Shown) -> Self {
        Self {
            stored,
            changes: Map::new(),
            touched: Pairs::default(),
            conflicts: Vec::new(),
        }
    }

    /// Reads the request's form. `stored` is what the form would show if it were opened now.
    pub fn read(
        context: &RequestContext,
        kind: &impl EditForm,
        stored: Shown,
    ) -> Result<Self, Error> {
        let form = context.form()?;
        let sent = Shown::sent(context)?;
        let shown = sent.as_ref().unwrap_or(&stored);
        let changes = kind.changes(&shown.values, &form);

        let is_untouched = |field: &&str| {
            let setting = kind.setting_of(field);
            shown.values.contains_key(setting) && !changes.contains_key(setting)
        };
        let untouched: Vec<&str> = form.names().filter(is_untouched).collect();
        let touched = form.without(&untouched);

        let text = |setting: &str, values: &Map<String, Value>| match values.get(setting) {
            None | Some(Value::Null) => String::new(),
            Some(Value::Bool(is_on)) => if *is_on { "On" } else { "Off" }.to_owned(),
            Some(value) => kind.text(setting, value),
        };
        let describe = |setting: String| Conflict {
            label: kind.label(&setting),
            theirs: text(&setting, &stored.values),
            yours: text(&setting, &changes),
        };
        let conflicts = shown.versions.conflicts(&stored.versions, &changes);
        let conflicts = conflicts.into_iter().map(describe).collect();

        Ok(Self {
            stored,
            changes,
            touched,
            conflicts,
        })
    }

    /// The stored value of a setting, without secrets.
    pub fn stored(&self, setting: &str) -> &Value {
        self.stored.values.get(setting).unwrap_or(&Value::Null)
    }

    /// The stored values with the user's changes.
    pub fn result(&self) -> Map<String, Value> {
        let mut values = self.stored.values.clone();
        values.extend(self.changes.clone());
        values
    }

    /// The errors for the form's fields. A conflict takes the place of any error, because it may be
    /// the cause.
    pub fn errors(&self, context: &RequestContext, error: Option<&Error>) -> FormErrors {
        let error = error.filter(|_| self.conflicts.is_empty());
        FormErrors::new(context, error).keeping(self.touched.clone())
    }

    /// The status of a page that shows the form again instead of saving it.
    pub fn status(&self, error: Option<&Error>) -> u16 {
        if self.conflicts.is_empty() {
            error.map_or(200, Error::status)
        } else {
            409
        }
    }

    /// Renders the conflicts, and the hidden field that says what the form shows. Once the user has
    /// seen a conflict, saving again replaces the other value.
    pub fn fields(&self, context: &RequestContext) -> Html {
        html! {
            input type="hidden" name=(Shown::FIELD) value=(self.stored.sealed(context));
            @if !self.conflicts.is_empty() {
                div.conflict id="conflict" role="alert" tabindex="-1" autofocus {
                    p {
                        strong { "Nothing was saved. " }
                        "Somebody else has changed the same setting since you opened this form. \
                         To replace their value with yours, save again."
                    }
                    table {
                        thead { tr { th { "Setting" } th { "Saved now" } th { "Yours" } } }
                        tbody { @for conflict in &self.conflicts { (conflict.row()) } }
                    }
                }
            }
        }
    }
}

impl Conflict {
    fn row(&self) -> Html {
        let value = |text: &str| {
            html! { @if text.is_empty() { span.quiet { "Not set" } } @else { samp { (text) } } }
        };

        html! { tr {
            th scope="row" { (self.label) }
            td.theirs { (value(&self.theirs)) }
            td.yours {
                (value(&self.yours))
                @if self.yours == self.theirs { small { "They differ only in what isn’t shown." } }
            }
        } }
    }
}
