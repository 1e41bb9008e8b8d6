//! Builds a [`Scheme`] from its settings, and reports settings that don't fit together.

use super::body_start::BodyStart;
use super::check::{Check, CompileContext, SignsUrl, TimeLocation};
use super::event_type::EventTypeLocation;
use super::renewable::{NotRenewable, Renewable};
use super::signed_parts::SignedParts;
use super::{Scheme, basic, jws, signature, special, time_rule, token};
use crate::Secret;
use crate::config::fields::Fields;
use crate::config::scheme_type::SchemeType;
use crate::config::settings::VerifierSettings;
use crate::handshake::{self, OpenTexts};
use crate::request::public_url::PublicUrl;
use crate::request::selector::{self, Selector};
use crate::verdict::DuplicatePolicy;
use time::Duration;

/// The maximum number of secrets of one scheme. No rotation needs that many.
const MAX_SECRETS: usize = 10;

impl Scheme {
    /// Compiles one table. Returns `None` if it is invalid; the report has the reasons.
    pub(crate) fn compile(fields: Fields<'_>, settings: &VerifierSettings) -> Option<Self> {
        let secrets = secrets(&fields, settings);
        if secrets.len() > MAX_SECRETS {
            fields.report.error(
                "secrets",
                format!("must have at most {MAX_SECRETS} entries"),
            );
        }

        let address = address(&fields, settings);
        let time = time_rule::read(&fields, settings);
        let id = fields.parsed("id", Selector::parse);
        let challenges = handshake::read(&fields, settings, &secrets);
        let awaits_secret = challenges.iter().any(|rule| rule.store_secret.is_some());

        let context = CompileContext {
            settings,
            fields: &fields,
            secrets: &secrets,
            address: &address,
            time: &time,
            id: &id,
            awaits_secret,
        };
        let check = compile_check(&context);
        if secrets.is_empty() && awaits_secret {
            fields
                .report
                .warn("no secret yet: the source waits for the provider's handshake");
        }

        // An invalid check counts as signing the body, so that it causes no further errors.
        let signs_body = match &check {
            Some(check) => check.coverage().body_warning.is_none(),
            None => true,
        };

        let mut open_texts = OpenTexts::default();
        for rule in &challenges {
            open_texts
                .0
                .extend(rule.open_texts(signs_body, fields.report));
        }
        if let Some(check) = &check {
            open_texts.0.extend(check.open_text());
        }

        let duplicate_policy = fields.one_of("duplicates", &DuplicatePolicy::NAMES);
        let mut scheme = check.map(|check| Self {
            has_one_time_token: has_one_time_token(check.as_ref(), duplicate_policy),
            accepts_late_retries: time.accepts_late_retries,
            time_in_body: match duplicate_policy {
                Some(DuplicatePolicy::SignedBody) => time_in_body(&context, check.as_ref()),
                _ => None,
            },
            only_if: only_if(&fields),
            renewal: renewal(&context, check.as_ref()),
            address: address.clone(),
            check,
            limits: time.limits,
            challenges,
            open_texts,
            body_start: BodyStart::read(&fields),
            id: id.clone(),
            id_join: fields.parsed("id_join", Selector::parse),
            id_join_fallback: fields.parsed("id_join_fallback", Selector::parse),
            version: fields.parsed("version", Selector::parse),
            id_with_event_type: fields.flag("id_with_event_type", false),
            duplicate_policy: duplicate_policy.unwrap_or_default(),
            unique_bodies: fields.flag("unique_bodies", false),
            is_interactive: fields.flag("interactive", false),
            is_interactive_without_id: fields.flag("interactive_without_id", false),
            event_type: fields.parsed("event_type", EventTypeLocation::parse),
            signed_parts: SignedParts::default(),
            has_secret: !secrets.is_empty(),
            handshake_until: settings.handshake_until,
        });

        if let Some(scheme) = &mut scheme {
            scheme.signed_parts = SignedParts::new(scheme);
            if scheme.has_one_time_token {
                time_rule::fit_into_retention(&mut scheme.limits, settings, fields.report);
            }
        }

        // These keys are read elsewhere. Mark them as read, so that they are not reported.
        for key in ["type", "preset", "ack", "reject", "body_size_limit"] {
            let _ = fields.raw(key);
        }
        fields.finish();
        scheme
    }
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
    Some(Ok(Renewable::new(context.fields, signed_url, tolerance)))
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
    context.fields.error("duplicates", message);
    None
}

/// Compiles the check for the table's `type`.
fn compile_check(context: &CompileContext<'_>) -> Option<Box<dyn Check>> {
    let fields = context.fields;
    let Some(name) = fields.text("type") else {
        if !fields.has("type") {
            fields.error("type", "is required, unless `preset` names a provider");
        }
        return None;
    };

    let Some(scheme_type) = SchemeType::from_name(name) else {
        let advice = crate::presets::advice(name)
            .map(|advice| format!("; {advice}"))
            .unwrap_or_default();
        fields.error(
            "type",
            format!("`{name}` is not a type of verifier{advice}"),
        );
        return None;
    };

    match scheme_type {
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

/// The table's own secrets, or else the source's.
pub(crate) fn secrets(fields: &Fields<'_>, settings: &VerifierSettings) -> Vec<Secret> {
    let table_secrets = ["secret", "secrets"]
        .iter()
        .flat_map(|key| fields.texts(key))
        .map(Secret::from)
        .collect();

    if fields.has("secret") || fields.has("secrets") {
        table_secrets
    } else {
        settings.secrets.clone()
    }
}

/// The public URL: the table's `url`, or else the source's `public_url`, or else a URL based on the
/// relay's.
pub(crate) fn address(fields: &Fields<'_>, settings: &VerifierSettings) -> PublicUrl {
    let in_table = fields.text("url");
    let source_url = in_table.or(settings.public_url.as_deref());

    PublicUrl::new(source_url, settings.base_url.as_deref()).unwrap_or_else(|message| {
        match in_table {
            Some(_) => fields.error("url", message),
            None => fields.report.error("public_url", message),
        }
        PublicUrl::Unset
    })
}

fn only_if(fields: &Fields<'_>) -> Vec<(Selector, String)> {
    fields.entries(
        "only_if",
        "must map selectors to values",
        |selector, expected| {
            let text = selector::scalar(expected)
                .ok_or_else(|| format!("the value of `{selector}` must be a string"))?;
            Ok((
                Selector::parse(selector)?,
                String::from_utf8_lossy(&text).into_owned(),
            ))
        },
    )
}
