//! The setup guide of a source. This page shows the address and the secret that the provider needs,
//! and then whether the provider's next request is accepted.

use super::secret_form::{self, SecretOptions};
use super::{path, rejection_path, status};
use crate::console::parts::guide::{
    self, forward_command, notes, provider_cli, public_address_hint, receiver_end, test_command,
};
use crate::console::parts::problem_view;
use crate::console::parts::source_tile::source_icon;
use crate::http::error::Error;
use crate::http::{RequestContext, Response};
use crate::problems;
use crate::sources::api::sources::describe;
use crate::sources::{managed, store};
use crate::ui::fields::copyable;
use crate::ui::form_errors::{FormErrors, form_again};
use crate::ui::layout::{crumb, notice, saved_warnings, sentence, status_line};
use crate::ui::links::{event_path, new_subscription_path};
use crate::ui::task::{self, FlowEnd, TaskPage, TaskStep, flow, heading};
use crate::ui::wording::{Tone, date_time, prose};
use hooks_inspector_api::shell::quoted;
use hooks_inspector_api::sources::{ChangedSource, RejectedRequest, Source, SourceStatus};
use hooks_verify::{Preset, ProviderCli};
use maud::{Html, html};

/// How often the page looks for a new request, in seconds.
const REFRESH_SECONDS: u8 = 2;

/// The source's newest event and newest rejected request at the time of a change, such as a new
/// secret. These two say nothing about whether the change works, so the page waits for later
/// requests.
#[derive(Debug, Clone, Copy, Default)]
pub struct Baseline {
    sequence: i64,
    rejection_id: i64,
}

impl Baseline {
    pub async fn now(context: &RequestContext, source: &Source) -> Result<Self, Error> {
        let rejection = newest_rejected(context, source).await?;
        Ok(Self {
            sequence: source.last_sequence,
            rejection_id: rejection.map_or(0, |rejection| rejection.id),
        })
    }

    fn from_query(context: &RequestContext) -> Result<Self, Error> {
        let query = &context.query;
        Ok(Self {
            sequence: query.number("event", 0, i64::MAX)?.unwrap_or(0),
            rejection_id: query.number("rejected", 0, i64::MAX)?.unwrap_or(0),
        })
    }

    fn link(self, source: &Source) -> String {
        format!(
            "{}/setup?event={}&rejected={}",
            path(&source.name),
            self.sequence,
            self.rejection_id
        )
    }
}

async fn newest_rejected(
    context: &RequestContext,
    source: &Source,
) -> Result<Option<RejectedRequest>, Error> {
    let db = context.connection().await?;
    Ok(store::rejected::newest_unexpected(&db, source).await?)
}

pub(crate) async fn show(context: RequestContext) -> Result<Response, Error> {
    let source = describe(&context, context.param("name")).await?;
    if !has_guide(&source) {
        return Ok(Response::see_other(path(&source.name)));
    }

    let page = SetupPage::load(&context, &source, Baseline::from_query(&context)?).await?;
    Ok(page.render(html! {}, None, None))
}

/// Whether the source has a setup guide, which is the case if it receives webhooks from a provider.
pub fn has_guide(source: &Source) -> bool {
    source.status != SourceStatus::Deleted
        && source.name != hooks_core::config::SYSTEM_SOURCE
        && source.verifier.as_deref() != Some("publish")
}

pub(crate) async fn set_secret(context: RequestContext) -> Result<Response, Error> {
    let source = describe(&context, context.param("name")).await?;
    let baseline = Baseline::now(&context, &source).await?;
    let secret = secret_form::read(&context.form()?);

    match managed::set_secret(&context, &source.name, secret).await {
        Ok(changed) => after_change(&context, changed, baseline, "secret_saved").await,
        Err(error) => {
            let page = SetupPage::load(&context, &source, baseline).await?;
            form_again(error, |error| page.render(html! {}, None, Some(error)))
        }
    }
}

/// Redirects to the setup guide after a change. `done` selects the success message.
///
/// A generated secret or a warning would be lost in a redirect, so if there is one, this renders
/// the guide directly.
pub(crate) async fn after_change(
    context: &RequestContext,
    changed: ChangedSource,
    baseline: Baseline,
    done: &str,
) -> Result<Response, Error> {
    let ChangedSource {
        source,
        applied,
        secret,
        warnings,
    } = changed;

    if !has_guide(&source) {
        return Ok(Response::see_other(format!(
            "{}?done={done}",
            path(&source.name)
        )));
    }
    if applied && secret.is_none() && warnings.is_empty() {
        return Ok(Response::see_other(format!(
            "{}&done={done}",
            baseline.link(&source)
        )));
    }

    // A generated secret is shown only once, so render the page even if loading fails. The page
    // refreshes its result by itself.
    let page = SetupPage::load(context, &source, baseline)
        .await
        .unwrap_or_else(|_| SetupPage::new(context, &source, baseline));

    let messages = html! {
        (saved_warnings(&warnings))
        @if !applied { p.note.wait { "Saved. Not every service uses the change yet." } }
    };
    Ok(page.render(messages, secret.as_deref(), None))
}

struct SetupPage<'a> {
    context: &'a RequestContext,
    source: &'a Source,
    preset: Option<Preset>,
    baseline: Baseline,
    /// The newest request after the baseline, if it was rejected.
    rejected: Option<RejectedRequest>,
}

impl<'a> SetupPage<'a> {
    fn new(context: &'a RequestContext, source: &'a Source, baseline: Baseline) -> Self {
        let preset = source.verifier.as_deref().and_then(hooks_verify::preset);
        Self {
            context,
            source,
            preset,
            baseline,
            rejected: None,
        }
    }

    async fn load(
        context: &'a RequestContext,
        source: &'a Source,
        baseline: Baseline,
    ) -> Result<Self, Error> {
        let mut page = Self::new(context, source, baseline);
        let Some(rejection) = newest_rejected(context, source).await? else {
            return Ok(page);
        };

        let has_later_event = source
            .last_provider_received_at
            .is_some_and(|at| at.0 >= rejection.at.0);
        if rejection.id > baseline.rejection_id && !has_later_event {
            page.rejected = Some(rejection);
        }
        Ok(page)
    }

    fn provider(&self) -> &str {
        self.preset.map_or("your provider", |preset| preset.title)
    }

    /// The provider's command-line tool, if that is the easiest way to get its events here.
    fn cli(&self) -> Option<&'static ProviderCli> {
        provider_cli(self.context, self.source, self.preset?)
    }

    fn render(
        &self,
        messages: Html,
        generated_secret: Option<&str>,
        error: Option<&Error>,
    ) -> Response {
        let errors = &FormErrors::new(self.context, error).rename("secrets", "secret");
        let setup = self.preset.and_then(|preset| preset.setup);
        let secret_first =
            generated_secret.is_some() || setup.is_some_and(|setup| !setup.url_first);

        let mut steps = vec![self.address_step()];
        if let Some(step) = self.secret_step(generated_secret, errors) {
            steps.insert(if secret_first { 0 } else { 1 }, step);
        }
        steps.push(self.event_step());

        // Refreshing the steps would remove a generated secret or an error from the page.
        let refresh = (generated_secret.is_none() && error.is_none()).then_some(REFRESH_SECONDS);
        let name = &self.source.name;
        let title = format!("Set up {name}");
        let link = self.baseline.link(self.source);
        let work = html! {
            div {
                (crumb((name, &path(name))))
                (heading(&title, html! {
                    "Connect " (self.provider()) " to the relay, and see its first request."
                    (self.subscribe_first())
                }))
            }
            (notice(self.context))
            (messages)
            div id="steps" data-fresh=[refresh] { (errors.render_above(task::steps(&steps))) }
            // `fresh.js` refreshes the page from this link, because the page's own URL may be the
            // target of a form.
            a id="fresh-from" href=(link) hidden {}
        };
        let effect = html! { div.stays {
            div role="status" { (self.live_view()) }
            noscript { a.button href=(link) { "Check again" } }
            @if let Some(preset) = self.preset { (notes(preset)) }
        } };

        let page = TaskPage {
            title: &format!("{title} · {name}"),
            work,
            effect_label: "Live view",
            effect,
        };
        page.respond(self.context)
    }

    /// Suggests a subscription before the provider is connected. The form opens in another tab,
    /// because this page may show a generated secret.
    fn subscribe_first(&self) -> Html {
        let source = self.source;
        let has_receiver = source.subscriptions + source.listeners > 0;

        html! { @if !has_receiver && source.last_provider_sequence.is_none() {
            " If your handler is deployed, "
            a href=(new_subscription_path(&source.name)) target="_blank" { "subscribe it first" }
            ", so that it gets every event as it arrives."
        } }
    }

    /// The sequence of the provider's newest event, if it has arrived since the last change.
    fn provider_event(&self) -> Option<i64> {
        let newest = self.source.last_provider_sequence;
        newest.filter(|sequence| *sequence > self.baseline.sequence)
    }

    /// Whether an event of the provider was verified since the last change.
    fn works(&self) -> bool {
        self.provider_event().is_some() && self.rejected.is_none()
    }

    fn live_view(&self) -> Html {
        let source = self.source;
        let sender = FlowEnd {
            icon: source_icon(&self.context.state.schemes, &source.name),
            name: self.preset.map_or("Provider", |preset| preset.title),
            state: if self.works() {
                "Connected"
            } else {
                "Not connected"
            },
            is_connected: self.works(),
        };

        let receiver = receiver_end(&[source]);

        html! { div.card id="result" data-fresh=(REFRESH_SECONDS) {
            (flow(sender, &format!("Source {}", source.name), receiver))
            ul.status-lines { (self.result()) }
        } }
    }

    /// What became of the newest request. It has no relative times, so that screen readers announce
    /// only real changes.
    fn result(&self) -> Html {
        let source = self.source;
        if let Some(draft) = problems::source::unusable(source) {
            let problem = draft.about(&problems::source::subject(source)).problem;
            return status_line(
                problem_view::tone(&problem),
                problem_view::text(&problem),
                html! {},
            );
        }
        if let Some(rejected) = &self.rejected {
            return rejection(rejected);
        }

        if source.last_sequence <= self.baseline.sequence {
            let which = if source.last_sequence == 0 {
                "first"
            } else {
                "next"
            };
            let words = html! {
                strong { "Waiting for the " (which) " event." }
                @if !self.context.state.keeps_rejected(&source.name) {
                    " This source does not record rejected requests, so they do not appear here."
                }
            };
            return status_line(Tone::Busy, words, html! {});
        }

        let Some(sequence) = self.provider_event() else {
            return self.sample_result();
        };

        let words = html! {
            strong { "It works." } " Event " (source.name) "/" (sequence)
            " was verified and stored."
            @if source.previous_secret_expires_at.is_some() {
                " It may have used the previous secret."
            }
            @if source.subscriptions + source.listeners == 0 {
                " To get the next ones on your laptop, run "
                code { (forward_command(&source.name)) } "."
            }
        };
        let needs_receiver = source.subscriptions == 0;
        let links = html! {
            @if needs_receiver {
                a.button.primary href=(new_subscription_path(&source.name)) { "Send events to a URL" }
            }
            a.button.primary[!needs_receiver] href=(event_path(&source.name, sequence, "")) {
                "View event"
            }
        };
        status_line(Tone::Good, words, links)
    }

    /// The result while the only new events are samples from `hooksctl send` or recovered events.
    /// hooks signs those itself, so they don't prove that the provider has the same secret.
    fn sample_result(&self) -> Html {
        let words = html! {
            strong { "Stored, but hooks has signed this event itself." }
            " Only a webhook from "
            (self.provider()) " can show that the secret is right."
        };

        let sample_path = event_path(&self.source.name, self.source.last_sequence, "");
        let link = html! { a.button href=(sample_path) { "View event" } };
        status_line(Tone::Busy, words, link)
    }

    fn address_step(&self) -> TaskStep {
        let url = self
            .source
            .url
            .clone()
            .unwrap_or_else(|| guide::address(self.context, &self.source.name));

        // Some providers show their secret only after the address has been entered. For them,
        // having the secret proves that this step is done.
        let setup = self.preset.and_then(|preset| preset.setup);
        let has_shown_secret = setup.is_some_and(|setup| setup.url_first && setup.secret.is_some())
            && self.source.status == SourceStatus::Active;
        let is_done = self.works() || has_shown_secret;

        let Some(cli) = self.cli() else {
            return TaskStep {
                title: format!("Enter this address at {}", self.provider()),
                is_done,
                content: html! {
                    @if let Some(setup) = setup { p { (prose(&setup.url)) } }
                    div.command { (copyable("url", &url)) }
                    (public_address_hint(self.context, self.source))
                },
            };
        };

        TaskStep {
            title: format!("Forward {}’s events to this machine", self.provider()),
            is_done,
            content: html! {
                p { (prose(&cli.text)) }
                (task::command("listen", &cli.forward_command(&quoted(&url))))
                details {
                    summary { "Use a public address instead" }
                    (guide::ways_to_a_public_address(self.context))
                }
            },
        }
    }

    /// The step for the secret. None if the source has no secret that the user must know about.
    fn secret_step(&self, generated_secret: Option<&str>, errors: &FormErrors) -> Option<TaskStep> {
        if let Some(secret) = generated_secret {
            return Some(TaskStep {
                title: format!("Enter this secret at {}", self.provider()),
                is_done: false,
                content: html! {
                    p { "Copy it now. It is shown only once." }
                    div.command { (copyable("secret", secret)) }
                    (status::previous_secret(self.source))
                },
            });
        }

        let facts = self.preset.and_then(|preset| preset.setup?.secret.as_ref());
        let text = match self.cli() {
            Some(cli) => Some(&cli.secret),
            None => facts.map(|facts| &facts.text),
        };
        let help = html! { @if let Some(text) = text { p { (prose(text)) } } };
        let Some(options) = SecretOptions::of(self.context, self.source) else {
            return facts.map(|_| TaskStep {
                title: "Secret".to_owned(),
                is_done: self.works(),
                content: help,
            });
        };

        let is_missing = self.source.status == SourceStatus::NeedsSecret;
        // The form that replaces the secret would distract from the next step, so it stays
        // collapsed unless something has gone wrong.
        let needs_form = self.rejected.is_some() || errors.has_any();
        let form = secret_form::form(self.context, self.source, options, errors);

        Some(TaskStep {
            title: if is_missing {
                "Paste the secret"
            } else {
                "The secret is set"
            }
            .to_owned(),
            is_done: !is_missing,
            content: html! {
                (status::previous_secret(self.source))
                @if is_missing { (help) (form) }
                @else { details open[needs_form] { summary { "Replace it" } (help) (form) } }
            },
        })
    }

    fn event_step(&self) -> TaskStep {
        let can_send = self.context.state.dev.is_some()
            && self
                .preset
                .is_some_and(|preset| hooks_verify::can_sign(preset.verifier));

        let name = &self.source.name;
        let has_receiver = self.source.subscriptions + self.source.listeners > 0;

        TaskStep {
            title: "Send an event".to_owned(),
            is_done: self.works(),
            content: html! {
                @if can_send && !has_receiver {
                    p { "To get the events to your handler, first leave this running:" }
                    (task::command("forward", &forward_command(name)))
                }
                p {
                    @match self.cli() {
                        Some(cli) => { "Run " code { (cli.trigger) } },
                        None => { "Trigger an event at " (self.provider()) },
                    }
                    ", and this page shows the result."
                    @if can_send { " You can also try your handler with a signed sample:" }
                }
                @if can_send { (task::command("send", &test_command(self.context, name))) }
            },
        }
    }
}

fn rejection(rejected: &RejectedRequest) -> Html {
    let words = html! {
        strong { "A request was rejected" } " at " (date_time(rejected.at)) "."
        @for reason in &rejected.reasons { p.reason { (sentence(reason)) } }
    };

    let actions = html! { a.button href=(rejection_path(rejected)) { "View request" } };
    status_line(Tone::Bad, words, actions)
}
