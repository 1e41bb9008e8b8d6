//! Builds a [`Scheme`] from its settings, and reports settings that don't fit together.

use super::check::{Check, CompileContext, SignsUrl};
use super::renewable::{NotRenewable, Renewable};
use super::settings::SchemeSettings;
use super::signed_parts::SignedParts;
use super::timestamp::TimeLocation;
use super::{Scheme, basic, jws, signature, special, time_rule, token};
use crate::Secret;
use crate::config::report::ValidationReport;
use crate::config::scheme_tree::Table;
use crate::config::scheme_type::SchemeType;
use crate::config::settings::VerifierSettings;
use crate::handshake::{HandshakeContext, HandshakeRule, OpenTexts};
use crate::request::public_url::PublicUrl;
use crate::request::selector::Selector;
use crate::verdict::DuplicatePolicy;
use time::Duration;

/// The maximum number of secrets of one scheme. No rotation needs that many.
const MAX_SECRETS: usize = 10;

impl Scheme {
    /// Compiles one table. It is valid only if the report gets no error.
    pub(crate) fn compile(
        table: &Table,
        settings: &VerifierSettings,
        report: &ValidationReport,
    ) -> Option<Self> {
        let scheme = SchemeSettings::read(table, report)?;
        let secrets = scheme.secrets(settings);
        if secrets.len() > MAX_SECRETS {
            report.error(
                "secrets",
                format!("must have at most {MAX_SECRETS} entries"),
            );
        }

        let address = scheme.address(settings).unwrap_or_else(|message| {
            match scheme.url {
                Some(_) => report.error(table.key_path("url"), message),
                None => report.error("public_url", message),
            }
            PublicUrl::Unset
        });
        let time = time_rule::compile(scheme.timestamp.as_ref(), settings, report);
        let challenges = handshakes(&scheme, settings, &secrets, report);
        let awaits_secret = challenges.iter().any(|rule| rule.store_secret.is_some());

        let context = CompileContext {
            settings,
            table,
            scheme: &scheme,
            report,
            secrets: &secrets,
            address: &address,
            time: &time,
            awaits_secret,
        };
        let check = compile_check(&context)?;
        if secrets.is_empty() && awaits_secret {
            report.warn("no secret yet: the source waits for the provider's handshake");
        }

        let mut compiled = Self {
            open_texts: open_texts(&context, check.as_ref(), &challenges),
            has_one_time_token: has_one_time_token(check.as_ref(), scheme.duplicates),
            accepts_late_retries: time.accepts_late_retries,
            time_in_body: match scheme.duplicates {
                Some(DuplicatePolicy::SignedBody) => time_in_body(&context, check.as_ref()),
                _ => None,
            },
            renewal: renewal(&context, check.as_ref()),
            only_if: scheme.only_if,
            address,
            check,
            limits: time.limits,
            challenges,
            body_start: scheme.body_begins,
            id: scheme.id,
            id_join: scheme.id_join,
            id_join_fallback: scheme.id_join_fallback,
            version: scheme.version,
            id_with_event_type: scheme.id_with_event_type,
            duplicate_policy: scheme.duplicates.unwrap_or_default(),
            unique_bodies: scheme.unique_bodies,
            is_interactive: scheme.interactive,
            is_interactive_without_id: scheme.interactive_without_id,
            event_type: scheme.event_type,
            signed_parts: SignedParts::default(),
            has_secret: !secrets.is_empty(),
            handshake_until: settings.handshake_until,
        };

        compiled.signed_parts = SignedParts::new(&compiled);
        if compiled.has_one_time_token {
            time_rule::fit_into_retention(&mut compiled.limits, settings, report);
        }
        Some(compiled)
    }
}

/// Compiles `challenge`. The scheme's token and origins override those of the source.
fn handshakes(
    scheme: &SchemeSettings,
    settings: &VerifierSettings,
    secrets: &[Secret],
    report: &ValidationReport,
) -> Vec<HandshakeRule> {
    let context = HandshakeContext {
        secret: secrets.first(),
        verify_token: scheme
            .verify_token
            .as_ref()
            .or(settings.verify_token.as_ref()),
        cloudevents_origins: if scheme.allowed_origins.is_empty() {
            &settings.cloudevents_origins
        } else {
            &scheme.allowed_origins
        },
        report,
    };

    let rules = scheme.challenge.iter();
    rules
        .map(|rule| HandshakeRule::compile(rule, &context))
        .collect()
}

/// The texts that the scheme's handshakes sign for anybody. Reports those that could be events.
fn open_texts(
    context: &CompileContext<'_>,
    check: &dyn Check,
    challenges: &[HandshakeRule],
) -> OpenTexts {
    let signs_body = check.coverage().body_warning.is_none();

    let mut patterns = Vec::new();
    for (number, rule) in challenges.iter().enumerate() {
        match rule.open_texts(signs_body) {
            Ok(of_rule) => patterns.extend(of_rule),
            Err(error) => context.error(&format!("challenge[{number}].accept"), error),
        }
    }
    patterns.extend(check.open_text());
    OpenTexts(patterns)
}

/// Whether the relay can renew the signatures of this check. `None` if it signs no time.
fn renewal(
    context: &CompileContext<'_>,
    check: &dyn Check,
) -> Option<Result<Renewable, NotRenewable>> {
    if !check.coverage().covers_time {
        return None;
    }

    let signed_url = match check.renewable() {
        Ok(SignsUrl(true)) => Some(context.address.url("")),
        Ok(SignsUrl(false)) => None,
        Err(reason) => return Some(Err(reason)),
    };
    let tolerance = context.time.sdk_max_age.map(Duration::unsigned_abs);
    Some(Ok(Renewable::new(context.table, signed_url, tolerance)))
}

/// Whether the scheme signs a one-time token instead of the body, as Mailgun's does.
///
/// A second request with the same token is dropped as a duplicate, which would lose events if the
/// provider reused the token. So the id must be signed, and so must a time, unless the id alone
/// identifies an event (`duplicates: any_body`).
fn has_one_time_token(check: &dyn Check, duplicates: Option<DuplicatePolicy>) -> bool {
    if !check.signs_id_without_body() {
        return false;
    }

    match duplicates {
        None => check.coverage().covers_time,
        Some(DuplicatePolicy::AnyBody) => true,
        Some(
            DuplicatePolicy::SameBody | DuplicatePolicy::Redelivery | DuplicatePolicy::SignedBody,
        ) => false,
    }
}

/// The selector of the time inside the signed body, which `duplicates: signed_body` needs. Reports
/// an error if the scheme has no such time.
fn time_in_body(context: &CompileContext<'_>, check: &dyn Check) -> Option<Selector> {
    let signs_body = check.coverage().body_warning.is_none();
    if let TimeLocation::Selectors(selectors) = &context.time.from
        && let [selector @ Selector::Json(_)] = selectors.as_slice()
        && signs_body
    {
        return Some(selector.clone());
    }

    let message = "`signed_body` needs {body} in `signed`, and one `json:` selector in \
        `timestamp.from`; otherwise use `same_body`";
    context.error("duplicates", message);
    None
}

/// Compiles the check for the table's `type`.
fn compile_check(context: &CompileContext<'_>) -> Option<Box<dyn Check>> {
    context.require("type", "is required, unless `preset` names a provider");

    match context.scheme.r#type? {
        SchemeType::Signature(kind) => signature::compile(context, kind),
        SchemeType::Jws => jws::compile(context),
        SchemeType::Token => token::compile(context),
        SchemeType::Basic => basic::compile(context),
        SchemeType::Adyen => special::adyen::compile(context),
        SchemeType::AppStore => special::app_store::compile(context),
        SchemeType::Braintree => special::braintree::compile(context),
        SchemeType::Contentful => special::contentful::compile(context),
        SchemeType::Ip => special::ip::compile(context),
        SchemeType::PayPal => special::paypal::compile(context),
        SchemeType::Publish => Some(Box::new(special::publish::NoWebhooks)),
        SchemeType::Sns => special::sns::compile(context),
        SchemeType::Twilio => special::twilio::compile(context),
    }
}
