//! Hints about a rejected request, for cases in which no corrected setting proves the cause. Each
//! hint states a fact about the request, and suggests what it may mean.

use super::{Case, Hypothesis, provider, scheme};
use crate::config::formats::texts;
use crate::config::scheme_tree::{self, Table};
use crate::config::scheme_type::SchemeType;
use crate::presets::{preset, presets};
use crate::request::RequestView;
use crate::request::selector::{Selector, peek_first};
use crate::schemes::settings::SchemeSettings;
use crate::schemes::timestamp::{TimeLocation, TimeUnit, storable};
use crate::verdict::{Reason, Rejection, Verdict};
use time::Duration;

/// At most this many presets are suggested.
const MAX_SUGGESTIONS: usize = 3;
/// The number of digits of a Unix time in milliseconds, between the years 2001 and 2286.
const MILLISECOND_DIGITS: usize = 13;

/// Explains a request whose signature is right, but whose time is outside the limits.
pub(super) fn explain_time(case: &Case<'_>, rejection: &Rejection) -> Vec<String> {
    let fact = format!(
        "The signature is right; the request was {}.",
        rejection.detail
    );
    let cause = match rejection.lifetime_claim {
        Some(claim) => format!(
            "The token's claim {claim} sets this limit. Check both clocks, and that the sender \
             creates a new token for each request. The source's skew_window is the leeway."
        ),
        None => clock_cause(case, rejection.reason),
    };
    vec![fact, cause]
}

/// The likely cause of a time outside the limits: another unit, a wrong clock or a delay.
fn clock_cause(case: &Case<'_>, reason: Reason) -> String {
    let other_units = verdicts_in_other_units(case);
    for (hypothesis, verdict) in &other_units {
        if matches!(verdict, Verdict::Ok(_)) {
            return hypothesis.meaning.clone();
        }
    }

    let unchanged = Hypothesis {
        settings: None,
        request: None,
        meaning: String::new(),
    };
    if !is_beyond_clock_error(case, &unchanged, reason) {
        let cause = if reason == Reason::Future {
            "This machine's clock or the sender's is wrong by about that much."
        } else {
            "The request was delayed or sent again, or one of the two clocks is wrong by about \
             that much."
        };
        return cause.into();
    }

    // Look for a unit in which a wrong clock or a delay could explain the difference.
    for (hypothesis, verdict) in &other_units {
        if let Verdict::Rejected(Rejection { reason, detail, .. }) = verdict
            && matches!(reason, Reason::Stale | Reason::Future)
            && !is_beyond_clock_error(case, hypothesis, *reason)
        {
            return format!(
                "{} In that unit, the request was {detail}.",
                hypothesis.meaning
            );
        }
    }

    "That is too much for a wrong clock. The timestamp is in another unit than this scheme's, \
     perhaps microseconds, or it is not a time."
        .into()
}

/// Verifies the request once with each time unit.
fn verdicts_in_other_units(case: &Case<'_>) -> Vec<(Hypothesis, Verdict)> {
    let mut verdicts = Vec::new();
    for hypothesis in scheme::time_units(case) {
        if let Some(verdict) = hypothesis.verdict(case, case.now) {
            verdicts.push((hypothesis, verdict));
        }
    }
    verdicts
}

/// The largest difference that a wrong clock can explain.
const MAX_CLOCK_ERROR: Duration = Duration::days(20 * 365);

/// Whether the time is too far off for a wrong clock or a delay.
fn is_beyond_clock_error(case: &Case<'_>, hypothesis: &Hypothesis, reason: Reason) -> bool {
    let shifted_now = match reason {
        Reason::Future => case.now.checked_add(MAX_CLOCK_ERROR),
        _ => case.now.checked_sub(MAX_CLOCK_ERROR),
    };

    let verdict = shifted_now.and_then(|now| hypothesis.verdict(case, now));
    verdict.is_some_and(|verdict| verdict.as_str() == reason.as_str())
}

/// Explains a request that lacks a required value, by describing what it has instead.
pub(super) fn explain_missing(case: &Case<'_>) -> Vec<String> {
    let view = RequestView::new(case.request.as_request());
    let tables = scheme_tree::tables(&case.settings.verifier);
    let expected_headers: Vec<Selector> = tables.iter().flat_map(signature_headers).collect();

    // A scheme without signature headers has its signature elsewhere. So does SNS, whose header
    // only identifies the sender.
    let is_sns = has_sns(&tables);
    let in_headers = !expected_headers.is_empty() && !is_sns;
    if in_headers && expected_headers.iter().any(|header| header.is_in(&view)) {
        return vec![
            "The signature itself is there. Something between the sender and the relay may have \
             removed the missing value."
                .into(),
        ];
    }

    if has_only_sha1_header(&expected_headers, &view) {
        return vec![
            "The request has only the older SHA-1 header X-Hub-Signature. GitHub and Meta also \
             send X-Hub-Signature-256: check whether a proxy removes it."
                .into(),
            "If the provider signs only with SHA-1, set `verifier: intercom` for Intercom. For \
             others, extend the preset: `{preset: github, algorithm: sha1, signature: \
             'header:X-Hub-Signature', format: 'sha1={sig}'}`."
                .into(),
        ];
    }

    let mut reasons = Vec::new();
    let other_presets = presets_with_present_headers(case, &expected_headers, &view);
    if !other_presets.is_empty() {
        reasons.push(format!(
            "The request has the signature headers of {}. Check that it was sent to the right \
             source, and that `verifier` is right.",
            other_presets.join(", ")
        ));
    }

    if in_headers && case.request.headers.is_empty() {
        reasons.push("The request has no headers at all.".into());
    } else if in_headers && other_presets.is_empty() {
        reasons.push(
            "None of the request's headers belongs to a known signature scheme. Perhaps the \
             sender does not sign (no secret is set there), it uses a scheme of its own, or a \
             proxy removed the header."
                .into(),
        );
    }

    let verdict = Reason::MissingHeader.as_str();
    reasons.extend(provider::known_causes(&case.settings.verifier, verdict));
    if other_presets.is_empty() {
        reasons.extend(unsigned_advice(&tables));
    }
    reasons
}

/// Says what to do if the sender has not signed the request.
///
/// Suggests a `challenge` only for a custom scheme. A preset already has its provider's handshakes,
/// so the unsigned request is most likely an event, which a `challenge` would acknowledge without
/// storing it.
fn unsigned_advice(tables: &[Table]) -> Option<String> {
    let Some(preset) = tables.iter().find_map(|table| preset(table.preset?)) else {
        if tables.iter().any(Table::has_handshakes) {
            return None;
        }
        return Some(UNSIGNED_TEST.into());
    };

    let setup = preset.setup?;
    let secret = setup.secret.as_ref().map_or("", |secret| &secret.text);
    let steps = format!("{} {secret}", setup.url);
    Some(format!(
        "Check the webhook's settings at {} against these steps. {}",
        preset.title,
        steps.trim_end()
    ))
}

const UNSIGNED_TEST: &str = "If the sender tests its URL without a signature, describe that test \
    in the verifier, such as `challenge: [{when: {json: {/type: ping}}, signed: false, respond: \
    {status: 200}}]`. No event may meet `when`, because such requests are not stored.";

pub(super) const RAW_SNS_MESSAGE: &str = "Amazon SNS sent this message raw, without its \
    signature. Turn off raw message delivery in the settings of the SNS subscription.";

/// Whether the source expects an SNS signature, but SNS sent the message raw, without one.
pub(super) fn is_raw_sns_message(case: &Case<'_>) -> bool {
    let view = RequestView::new(case.request.as_request());
    let is_raw = view
        .header_lines("x-amz-sns-rawdelivery")
        .any(|value| value.eq_ignore_ascii_case(b"true"));

    is_raw && has_sns(&scheme_tree::tables(&case.settings.verifier))
}

fn has_sns(tables: &[Table]) -> bool {
    tables
        .iter()
        .any(|table| table.scheme_type() == Some(SchemeType::Sns))
}

/// Whether the scheme expects GitHub's SHA-256 header, and the request has the older one.
fn has_only_sha1_header(expected_headers: &[Selector], view: &RequestView<'_>) -> bool {
    let expects_sha256 = expected_headers
        .iter()
        .any(|selector| selector.is_header_named("X-Hub-Signature-256"));

    // Other providers use the older header name for other digests.
    expects_sha256
        && view
            .header_lines("X-Hub-Signature")
            .any(|value| value.starts_with(b"sha1="))
}

/// The presets whose signature header is in the request, ignoring the `expected_headers`.
fn presets_with_present_headers(
    case: &Case<'_>,
    expected_headers: &[Selector],
    view: &RequestView<'_>,
) -> Vec<&'static str> {
    let siblings = provider::siblings(&case.settings.verifier);
    let is_sibling = |name: &str| siblings.iter().any(|sibling| sibling.name == name);

    let mut names: Vec<&str> = presets()
        .filter(|preset| preset.alias_of.is_none() || is_sibling(preset.name))
        .filter(|preset| {
            scheme_tree::tables(preset.verifier)
                .iter()
                .flat_map(signature_headers)
                .any(|header| !expected_headers.contains(&header) && header.is_in(view))
        })
        .map(|preset| preset.name)
        .collect();

    // List the provider's own presets first, and then `standard_webhooks`. Many presets share its
    // header, so it could otherwise be cut off.
    names.sort_by_key(|name| (!is_sibling(name), *name != "standard_webhooks"));
    names.truncate(MAX_SUGGESTIONS);
    names
}

/// The headers that a scheme reads its signature from. `Authorization` is left out, because many
/// schemes use it.
fn signature_headers(table: &Table) -> Vec<Selector> {
    let listed = |key: &str| table.map.get(key).and_then(texts).unwrap_or_default();
    let built_in = match table.scheme_type() {
        Some(SchemeType::Twilio) => "header:X-Twilio-Signature",
        Some(SchemeType::Contentful) => "header:X-Contentful-Signature",
        Some(SchemeType::PayPal) => "header:PAYPAL-TRANSMISSION-SIG",
        Some(SchemeType::Sns) => "header:x-amz-sns-message-type",
        Some(
            SchemeType::Signature(_)
            | SchemeType::Jws
            | SchemeType::Token
            | SchemeType::Basic
            | SchemeType::Adyen
            | SchemeType::AppStore
            | SchemeType::Braintree
            | SchemeType::Ip
            | SchemeType::Publish,
        )
        | None => "",
    };

    let texts = listed("signature")
        .into_iter()
        .chain(listed("from"))
        .chain([built_in]);
    texts
        .filter_map(|text| Selector::parse(text).ok())
        .filter(|selector| match selector {
            Selector::Header(name) => !name.eq_ignore_ascii_case("authorization"),
            Selector::HeaderFamily(_) => true,
            Selector::Query(_) | Selector::Form(_) | Selector::Json(_) | Selector::Claim(_) => {
                false
            }
        })
        .collect()
}

/// Describes what is unusual about a request for which no change made the signature match.
pub(super) fn possible_causes(case: &Case<'_>) -> Vec<String> {
    let view = RequestView::new(case.request.as_request());
    let mut reasons = Vec::new();

    if let Some(encoding) = view.header_lines("content-encoding").next()
        && !encoding.eq_ignore_ascii_case(b"identity")
        && is_text(&case.request.body)
    {
        reasons.push(
            "The headers say that the body is compressed, but it is plain text. Probably a proxy \
             unpacked it. A signature of the compressed bytes can then no longer be verified."
                .into(),
        );
    }

    reasons.extend(live_mode_hint(&view));

    let announces_body = view
        .header_lines("content-length")
        .any(|length| length != b"0");
    if announces_body && case.request.body.is_empty() {
        reasons.push(
            "The headers announce a body, but there is none. Perhaps a proxy consumed it.".into(),
        );
    }

    let tables = scheme_tree::tables(&case.settings.verifier);
    reasons.extend(repeated_header_hint(&tables, &view));

    if let Some(table) = tables.first()
        && is_in_milliseconds(table, &view)
    {
        reasons.push(
            "The timestamp has 13 digits, like milliseconds, but this scheme uses seconds.".into(),
        );
    }
    reasons
}

/// Points out whether a Stripe event is from live or test mode, because each mode has its own
/// secret.
fn live_mode_hint(view: &RequestView<'_>) -> Option<String> {
    let is_live: bool = view.json()?.get("livemode")?.as_written().parse().ok()?;
    let mode = if is_live { "live" } else { "test" };
    let other = if is_live { "test" } else { "live" };

    Some(format!(
        "This is a {mode} mode event. Check that the configured secret is not the one for \
         {other} mode."
    ))
}

fn repeated_header_hint(tables: &[Table], view: &RequestView<'_>) -> Option<String> {
    // A scheme with `split` accepts several lines, as Mollie sends them during a rotation.
    let with_one_line = tables
        .iter()
        .filter(|table| !table.map.contains_key("split"));

    for selector in with_one_line.flat_map(signature_headers) {
        if let Selector::Header(name) = selector
            && view.header_lines(&name).count() > 1
        {
            return Some(format!(
                "{name} appears more than once. Perhaps a proxy added a second one."
            ));
        }
    }
    None
}

/// Whether the body is plain text, which compressed data never is.
fn is_text(body: &[u8]) -> bool {
    let plain = |c: char| !c.is_control() || c.is_whitespace();
    !body.is_empty() && std::str::from_utf8(body).is_ok_and(|text| text.chars().all(plain))
}

/// Whether a timestamp looks like milliseconds where the scheme expects seconds.
fn is_in_milliseconds(table: &Table, view: &RequestView<'_>) -> bool {
    let timestamp = SchemeSettings::valid_keys(table)
        .timestamp
        .unwrap_or_default();
    let TimeLocation::Selectors(selectors) = timestamp.from else {
        return false;
    };

    let value = peek_first(&selectors, view).unwrap_or_default();
    let is_time = value.len() == MILLISECOND_DIGITS
        && TimeUnit::Millis.read(&value).and_then(storable).is_some();
    is_time && timestamp.unit == TimeUnit::Seconds
}
