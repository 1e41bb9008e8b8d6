//! Builds the check of a signature type from its settings, and reports settings that don't fit
//! together.

use super::{TemplateCheck, UNKNOWN_URL, signs_id};
use crate::config::fields::Fields;
use crate::config::scheme_type::SignatureType;
use crate::keys::algorithm::Algorithm;
use crate::keys::encoding::Encoding;
use crate::request::selector::Selector;
use crate::schemes::check::{Check, CompileContext, TimeLocation};
use crate::schemes::signature_header::SignatureFormat;
use crate::schemes::signed_parts::endpoint_id;
use crate::schemes::template::{Template, TemplatePiece};
use crate::{ExposeSecret as _, SettingsError};
use serde_json::Value;

pub(crate) fn compile(context: &CompileContext<'_>, kind: SignatureType) -> Option<Box<dyn Check>> {
    let fields = context.fields;
    let signature = fields.parsed("signature", Selector::parse);
    if signature.is_empty() {
        fields.error(
            "signature",
            "must name at least one selector for the signature",
        );
    }

    let format = read_format(fields);
    let templates = fields.parsed("signed", Template::parse);
    let signature_any = fields.flag("signature_any", false);
    let accepts_hook0_v1 = fields.flag("hook0_v1", false);
    if accepts_hook0_v1 && kind != SignatureType::Hmac {
        // The signed text has no secret, so anybody could compute its plain hash.
        fields.error("hook0_v1", "is only for type hmac");
    }
    let require = read_requirements(fields);
    let algorithm = Algorithm::compile(kind, context)?;

    check_templates(context, kind, &templates);
    check_time(context, &templates, format.as_ref());
    if context.id.is_empty() && signs_id(&templates) {
        fields.error(
            "id",
            "`signed` contains {id}, so `id` must say where to find it",
        );
    }

    Some(Box::new(TemplateCheck {
        algorithm,
        signature,
        signature_any,
        format: format?,
        templates,
        accepts_hook0_v1: accepts_hook0_v1 && kind == SignatureType::Hmac,
        time: context.time.from.clone(),
        unit: context.time.unit,
        id: context.id.to_vec(),
        require,
        address: context.address.clone(),
        secrets_are_newest_first: context.settings.secrets_are_newest_first,
        secret_endpoints: secret_endpoints(context),
    }))
}

fn secret_endpoints(context: &CompileContext<'_>) -> Vec<i64> {
    // Secrets that have an order are versions of one secret, and a renewal signs with the newer
    // ones too.
    if context.secrets.len() < 2 || context.settings.secrets_are_newest_first {
        return Vec::new();
    }

    let secrets = context.secrets.iter();
    secrets
        .map(|secret| endpoint_id(secret.expose_secret()))
        .collect()
}

/// Reads the format of the signature header from `split`, `encoding`, `format`,
/// `repeat_format` and `single_signature`.
pub(crate) fn read_format(fields: &Fields<'_>) -> Option<SignatureFormat> {
    let split = fields.typed(
        "split",
        "must be \" \", \",\" or \";\"",
        |value| match value.as_str()? {
            text @ (" " | "," | ";") => text.chars().next(),
            _ => None,
        },
    );
    let encoding = fields
        .one_of("encoding", &Encoding::NAMES)
        .unwrap_or(Encoding::Hex);
    let format = fields.text("format").unwrap_or("{sig}");
    let is_single = fields.flag("single_signature", false);
    let is_repeated = fields.flag("repeat_format", false);

    SignatureFormat::parse(format, split, encoding)
        .and_then(|format| format.with_repetition(is_repeated))
        .map(|format| format.with_single_signature(is_single))
        .map_err(|message| fields.error("format", message))
        .ok()
}

fn read_requirements(fields: &Fields<'_>) -> Vec<(Selector, String)> {
    let rules = fields.typed("require", "must be a list of {at, equals}", Value::as_array);
    fields.valid(
        "require",
        rules.into_iter().flatten().map(parse_requirement),
    )
}

fn parse_requirement(rule: &Value) -> Result<(Selector, String), SettingsError> {
    let problem = "each entry has `at` (a selector) and `equals` (a text)";
    let selector = rule["at"].as_str().ok_or(problem)?;
    let expected = rule["equals"].as_str().ok_or(problem)?;

    Ok((Selector::parse(selector)?, expected.to_owned()))
}

/// Reports templates that do not fit the scheme's type, or that need a URL which is not set.
fn check_templates(context: &CompileContext<'_>, kind: SignatureType, templates: &[Template]) {
    let fields = context.fields;
    if templates.is_empty() && !fields.has("signed") {
        fields.error("signed", "must define what is signed, such as \"{body}\"");
    }

    for template in templates {
        let has_secret = template.contains(&TemplatePiece::Secret);
        if has_secret && kind != SignatureType::Hash {
            fields.error("signed", "{secret} is only for type hash");
        }
        if !has_secret && kind == SignatureType::Hash {
            fields.error("signed", "must contain {secret} for type hash");
        }

        if template.needs_url() && !context.address.is_known() {
            // A table with `only_if` is one version of a scheme. Its other versions may work
            // without the URL.
            if fields.has("only_if") {
                fields.report.warn(format!(
                    "public_url: {UNKNOWN_URL}; requests of this version are rejected"
                ));
            } else {
                fields.report.error("public_url", UNKNOWN_URL);
            }
        }
    }
}

/// Reports a timestamp that cannot be found, or that is not signed.
fn check_time(
    context: &CompileContext<'_>,
    templates: &[Template],
    format: Option<&SignatureFormat>,
) {
    let fields = context.fields;
    let has_timestamp = |template: &Template| template.contains(&TemplatePiece::Timestamp);

    match &context.time.from {
        TimeLocation::Nowhere if fields.has("timestamp") => {
            fields.error("timestamp.from", "must say where to find the timestamp");
        }
        TimeLocation::Nowhere => {
            if templates.iter().any(has_timestamp) || format.is_some_and(SignatureFormat::has_time)
            {
                fields.error(
                    "timestamp",
                    "the scheme uses {timestamp}, so `timestamp.from` must say where to find it",
                );
            }
        }
        TimeLocation::Signature => {
            if format.is_some_and(|format| !format.has_time()) {
                fields.error(
                    "timestamp.from",
                    "`signature` needs {timestamp} in `format`",
                );
            }
            if !templates.iter().all(has_timestamp) {
                fields.error("timestamp", UNSIGNED_TIME);
            }
        }
        TimeLocation::Selectors(selectors) => {
            let is_signed = templates
                .iter()
                .all(|template| has_timestamp(template) || signs_time_field(template, selectors));
            if !is_signed {
                fields.error("timestamp", UNSIGNED_TIME);
            }
        }
    }
}

const UNSIGNED_TIME: &str =
    "the timestamp is not signed, so anyone could forge it: add it to `signed`";

/// Whether the template signs the timestamp at these selectors without using `{timestamp}`, by
/// including its field or the whole body.
fn signs_time_field(template: &Template, selectors: &[Selector]) -> bool {
    !selectors.is_empty()
        && selectors.iter().all(|selector| {
            (selector.in_body() && template.covers_body())
                || template.fields().any(|field| field == selector)
        })
}
