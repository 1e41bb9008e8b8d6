//! How a source is connected to its provider: address, signature, rejections, recovery and
//! handshakes.

use super::rejected::{explanation, rejected_today};
use super::{path, recovery, setup};
use crate::console::parts::guide;
use crate::console::parts::source_tile::provider_name;
use crate::http::error::Error;
use crate::http::{RequestContext, Response};
use crate::sources::api::sources::{describe, last_runs, open_secret_window};
use crate::sources::store;
use crate::sources::store::sources::CapturedSecret;
use crate::ui::confirm::{self, Confirmation};
use crate::ui::fields::{copy_icon, copyable};
use crate::ui::icons::styled_icon;
use crate::ui::layout::status_line;
use crate::ui::list_address::ListAddress;
use crate::ui::wording::counted;
use crate::ui::wording::{Tone, date_and_age, prose, time_ago};
use hooks_core::config::{Retention, SYSTEM_SOURCE};
use hooks_ingest_api::recovery::Recovery;
use hooks_input::duration::ExactDuration;
use hooks_inspector_api::overview::Rejections;
use hooks_inspector_api::sources::{Handshake, ManagedBy, RejectedRequest, Source, SourceStatus};
use maud::{Html, html};
use time::OffsetDateTime;

/// The "Connection" panel on a source's page. It holds only what the caller may see.
pub struct ConnectionPanel<'a> {
    context: &'a RequestContext,
    source: &'a Source,
    rejections: Option<Rejections>,
    newest_rejected: Option<RejectedRequest>,
    recovery: Option<Recovery>,
    captured: Option<CapturedSecret>,
    handshakes: Vec<Handshake>,
}

impl<'a> ConnectionPanel<'a> {
    /// Reads the panel's data. This takes database connections from the pool by itself.
    pub async fn read(context: &'a RequestContext, source: &'a Source) -> Result<Self, Error> {
        let name = source.name.as_str();
        let rejections = rejected_today(context).await?;

        let db = context.connection().await?;
        let causes = if context.caller.is_admin() {
            store::rejected::causes(&db, Some(name), None).await?
        } else {
            Vec::new()
        };

        Ok(Self {
            context,
            source,
            rejections: rejections.into_iter().find(|recent| recent.source == name),
            newest_rejected: causes.into_iter().next().map(|cause| cause.newest),
            recovery: last_runs(context, &db, name).await?,
            captured: store::sources::captured_secret(&db, name).await?,
            handshakes: store::sources::handshakes(&db, name).await?,
        })
    }

    pub fn render(&self) -> Html {
        let (context, source) = (self.context, self.source);
        let is_admin = context.caller.is_admin();
        let is_built_in = source.name == SYSTEM_SOURCE;
        let has_provider = setup::has_guide(source);

        html! { aside aria-label="Connection" {
            div.head {
                h2 { "Connection" @if let Some(name) = provider_name(source) { " to " (name) } }
                @if is_admin && has_provider { div.buttons {
                    a.link href={ (path(&source.name)) "/setup" } {
                        "Setup guide" (styled_icon("right", "small"))
                    }
                } }
            }
            div.card {
                @if !is_built_in && source.status != SourceStatus::Deleted { (self.address()) }
                dl.facts {
                    @if has_provider { dt { "Signature" } dd { (signature(source)) } }
                    @if is_admin && !is_built_in { dt { "Rejected" } dd { (self.rejected()) } }
                    (recovery::fact(context, source, self.recovery.as_ref()))
                    @if let Some(retention) = &source.retention {
                        dt { "Retention" } dd { (retention_text(retention)) }
                    }
                    dt { "Managed" } dd { (management(source)) }
                }
                (self.handshake_fold())
            }
        } }
    }

    /// The address to enter at the provider, or to which an application publishes.
    fn address(&self) -> Html {
        let (context, name) = (self.context, &self.source.name);
        let is_published = context.state.is_published(name);
        let url = match &self.source.url {
            Some(url) => url.clone(),
            None if is_published => format!("https://YOUR-HOST/publish/{name}"),
            None => guide::address(context, name),
        };

        html! {
            div.command { span.copy { code id="url" { (url) } (copy_icon("url", "Copy the address")) } }
            @if is_published {
                p {
                    "Your application needs a publish token, and this source accepts no webhooks. \
                     To publish a test event:"
                }
                div.command { (copyable("send", &guide::test_command(context, name))) }
            } @else {
                (guide::public_address_hint(context, self.source))
            }
        }
    }

    fn rejected(&self) -> Html {
        let name = &self.source.name;

        html! {
            @if let Some(recent) = &self.rejections {
                a href=(ListAddress::of_source(name).at("/rejected")) {
                    (counted(recent.requests, "request"))
                }
                " in 24 hours" (recent.qualifier())
            } @else {
                "None in 24 hours"
            }
            @if let Some(newest) = &self.newest_rejected {
                " " small { "The newest: " (explanation(newest)) }
            } @else if !self.context.state.keeps_rejected(name) {
                " " small { "Their details are not recorded (" code { "record_rejected: false" } ")." }
            }
        }
    }

    /// A collapsed list of the handshakes with which the provider has checked the endpoint, and the
    /// status of the secret if a handshake has delivered it.
    fn handshake_fold(&self) -> Html {
        let scheme = self.context.state.schemes.get(&self.source.name);
        let expects_handshakes = scheme.is_some_and(|scheme| !scheme.handshakes.is_empty());
        if !expects_handshakes && self.captured.is_none() && self.handshakes.is_empty() {
            return html! {};
        }

        html! { details.more {
            summary { "Handshakes" }
            p.quiet { (hooks_verify::HANDSHAKE_NOTE) }
            @if let Some(secret) = &self.captured { (self.captured_secret(secret)) }
            @if self.handshakes.is_empty() {
                p {
                    "None yet. " (provider_name(self.source).unwrap_or("Your provider"))
                    " sends one when you enter the address there."
                }
            } @else {
                dl.facts { @for handshake in &self.handshakes {
                    dt { (time_ago(handshake.at.0)) }
                    dd { (handshake.kind) " " small { (handshake.outcome) } }
                } }
            }
        } }
    }

    fn captured_secret(&self, secret: &CapturedSecret) -> Html {
        let now = OffsetDateTime::now_utc();
        let renewable_until = secret.renewable_until.filter(|until| *until > now);

        html! {
            dl.facts {
                dt { "Secret received" } dd { (date_and_age(secret.captured_at)) }
                dt { "New secret" }
                dd { @match renewable_until {
                    Some(until) => { "accepted until " (date_and_age(until)) },
                    None => "rejected: only the first one is accepted",
                } }
            }
            @if renewable_until.is_none() && self.context.caller.is_admin() {
                div.buttons { (accept_secret_link(&self.source.name)) }
            }
        }
    }
}

fn signature(source: &Source) -> Html {
    html! {
        @for check in &source.checks { div { (prose(check)) } }
        @if source.verifier.is_some() { small { (protection_text(source)) } }
    }
}

fn protection_text(source: &Source) -> &'static str {
    match (source.body_protected, source.time_protected) {
        (true, true) => "It covers the body and the time.",
        (true, false) => "It covers the body, not the time. An old request could be sent again.",
        (false, true) => "It covers the time, not the body. The body could be changed on the way.",
        (false, false) => {
            "No signature covers the body. Whoever sees one request can forge others."
        }
    }
}

fn retention_text(retention: &str) -> String {
    match Retention::parse(retention) {
        Ok(Retention::For(period)) => {
            let exact = ExactDuration::from(period);
            counted(exact.count as i64, exact.unit.name)
        }
        Ok(Retention::Forever) => "Forever".to_owned(),
        Err(_) => retention.to_owned(),
    }
}

/// Says where the source is defined, and so where to change it.
fn management(source: &Source) -> Html {
    if source.name == SYSTEM_SOURCE {
        return html! { "By hooks, which stores its own events here" };
    }

    html! {
        @match source.managed_by {
            ManagedBy::Api => { "In the console, with " code { "hooksctl" } " or through the API" },
            ManagedBy::File => {
                "In " code { "hooks.yaml" } " "
                small { "It is read-only here, so edit the file to change it." }
            },
        }
        @if source.overrides_managed {
            " " small { "The file overrides a managed source of the same name." }
        }
    }
}

/// A status line for a source that gets its secret from the provider's first handshake. It says
/// until when that handshake is accepted, or that the time has run out.
pub fn first_handshake(context: &RequestContext, source: &str, until: OffsetDateTime) -> Html {
    if until > OffsetDateTime::now_utc() {
        let words = html! {
            "The provider's handshake is accepted until " (date_and_age(until)) "."
        };
        return status_line(Tone::Idle, words, html! {});
    }

    let words = html! {
        "The time for the provider's handshake expired at " (date_and_age(until))
        ". An administrator can open it again here or with "
        code { "hooksctl sources set-secret --from-provider " (source) } "."
    };
    let actions = html! { @if context.caller.is_admin() { (accept_secret_link(source)) } };
    status_line(Tone::Warning, words, actions)
}

fn accept_secret_path(source: &str) -> String {
    format!("{}/accept-secret", path(source))
}

fn accept_secret_link(source: &str) -> Html {
    confirm::link(&accept_secret_path(source), "Accept a new secret", "button")
}

/// Asks whether the provider may send a new secret.
pub(crate) async fn confirm_accepting(context: RequestContext) -> Result<Response, Error> {
    let name = describe(&context, context.param("source")).await?.name;

    let confirmation = Confirmation {
        question: format!("Accept a new secret for {name}?"),
        consequence: html! {
            "For ten minutes, anybody who sends a handshake can set it. A current secret stays \
             valid until then."
        },
        action: accept_secret_path(&name),
        back: path(&name),
        button: Some("Accept a new secret".to_owned()),
        ..Confirmation::default()
    };
    Ok(confirmation.respond(&context))
}

pub(crate) async fn accept_secret(context: RequestContext) -> Result<Response, Error> {
    open_secret_window(&context).await?;
    let path = path(context.param("source"));
    Ok(Response::see_other(format!("{path}?done=renewable")))
}
