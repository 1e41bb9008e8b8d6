//! Hints when no signature matches. Each text states a fact about the request and suggests what it may mean.

use super::{Case, Hypothesis, scheme};
use crate::config::fields::{Report, texts};
use crate::config::plan::{self, Table};
use crate::presets::{Preset, presets};
use crate::request::View;
use crate::request::selector::{Selector, peek_first};
use crate::schemes::timestamp::{Unit, storable};
use crate::verdict::{Reason, Rejection, Verdict};
use serde_json::Value;
use time::Duration;

/// At most this many presets are suggested.
const MAX_SUGGESTIONS: usize = 3;

/// Explains a request whose signature is right, but whose time is outside the limits.
pub(super) fn clock(case: &Case<'_>, rejection: &Rejection) -> Vec<String> {
    let fact = format!(
        "The signature is right; the request was {}.",
        rejection.detail
    );
    let unchanged = Hypothesis {
        settings: None,
        request: None,
        meaning: String::new(),
    };
    let far = is_beyond_clock_error(case, &unchanged, rejection.reason);
    let meaning = if let Some(meaning) = in_another_unit(case, far) {
        meaning
    } else if far {
        "That is too much for a wrong clock. The timestamp is in another unit than this scheme's, perhaps microseconds, or it is not a time.".into()
    } else if rejection.reason == Reason::Future {
        "This machine's clock or the sender's is wrong by about that much.".into()
    } else {
        "The request was delayed or sent again, or one of the two clocks is wrong by about that much.".into()
    };
    vec![fact, meaning]
}

/// Finds a time unit that makes the time right. If the time is `far` off, also accepts a unit in which a wrong clock or
/// a delay could explain the difference.
fn in_another_unit(case: &Case<'_>, far: bool) -> Option<String> {
    let mut units: Vec<(Hypothesis, Verdict)> = scheme::units(case)
        .into_iter()
        .filter_map(|hypothesis| {
            hypothesis
                .verdict(case, case.now)
                .map(|verdict| (hypothesis, verdict))
        })
        .collect();
    if let Some(right) = units
        .iter()
        .position(|(_, verdict)| matches!(verdict, Verdict::Ok(_)))
    {
        return Some(units.swap_remove(right).0.meaning);
    }
    units
        .into_iter()
        .find_map(|(hypothesis, verdict)| match verdict {
            Verdict::Rejected(Rejection {
                reason: reason @ (Reason::Stale | Reason::Future),
                detail,
                ..
            }) if far && !is_beyond_clock_error(case, &hypothesis, reason) => Some(format!(
                "{} In that unit, the request was {detail}.",
                hypothesis.meaning
            )),
            _ => None,
        })
}

/// No clock is wrong by more than this.
const MAX_CLOCK_ERROR: Duration = Duration::days(20 * 365);

/// Whether the time is too far off for a wrong clock or a delay.
fn is_beyond_clock_error(case: &Case<'_>, hypothesis: &Hypothesis, reason: Reason) -> bool {
    let nearer = match reason {
        Reason::Future => case.now.checked_add(MAX_CLOCK_ERROR),
        _ => case.now.checked_sub(MAX_CLOCK_ERROR),
    };
    let verdict = nearer.and_then(|now| hypothesis.verdict(case, now));
    verdict.is_some_and(|verdict| verdict.as_str() == reason.as_str())
}

/// Something is missing. Describes what the request has instead.
pub(super) fn missing(case: &Case<'_>) -> Vec<String> {
    let view = View::new(case.request.request());
    let has = |selector: &Selector| !selector.all(&view).is_empty();
    let tables = plan::tables(&case.settings.verifier);
    let own: Vec<Selector> = tables.iter().flat_map(signature_headers).collect();
    // Other schemes have the signature in the body. The SNS header identifies the sender, but is not a signature.
    let is_sns = tables
        .iter()
        .any(|table| table.map.get("type").is_some_and(|kind| kind == "sns"));
    let in_headers = !own.is_empty() && !is_sns;
    if in_headers && own.iter().any(has) {
        return vec!["The signature itself is there. Something between the sender and the relay may have removed the missing value.".into()];
    }
    // Other providers use the older header name for other digests.
    let wants_sha256 = |selector: &Selector| matches!(selector, Selector::Header(name) if name.eq_ignore_ascii_case("X-Hub-Signature-256"));
    if own.iter().any(wants_sha256)
        && view
            .header_lines("X-Hub-Signature")
            .any(|value| value.starts_with(b"sha1="))
    {
        return vec![
            "The request has only the older SHA-1 header X-Hub-Signature. GitHub and Meta also send X-Hub-Signature-256: check whether a proxy removes it.".into(),
            "If the provider signs only with SHA-1, set `verifier: intercom` for Intercom. For others, extend the preset: `{preset: github, algorithm: sha1, signature: 'header:X-Hub-Signature', format: 'sha1={sig}'}`.".into(),
        ];
    }
    let mut reasons = Vec::new();
    let has_signature_headers = |preset: &Preset| {
        let headers = plan::tables(preset.verifier)
            .iter()
            .flat_map(signature_headers)
            .collect::<Vec<_>>();
        headers
            .iter()
            .any(|selector| !own.contains(selector) && has(selector))
    };
    let others =
        presets().filter(|preset| preset.alias_of.is_none() && has_signature_headers(preset));
    let others: Vec<&str> = others
        .map(|preset| preset.name)
        .take(MAX_SUGGESTIONS)
        .collect();
    if !others.is_empty() {
        reasons.push(format!("The request has the signature headers of {}. Check that it was sent to the right source, and that `verifier` is right.", others.join(", ")));
    }
    if in_headers && case.request.headers.is_empty() {
        reasons.push("The request has no headers at all.".into());
    } else if in_headers && others.is_empty() {
        reasons.push("None of the request's headers belongs to a known signature scheme. Perhaps the sender does not sign (no secret is set there), it uses a scheme of its own, or a proxy removed the header.".into());
    }
    reasons
}

/// The headers that a scheme reads its signature from, without `Authorization`, which many schemes use.
fn signature_headers(table: &Table) -> Vec<Selector> {
    let listed = |key: &str| table.map.get(key).and_then(texts).unwrap_or_default();
    let built_in = match table.map.get("type").and_then(Value::as_str) {
        Some("twilio") => "header:X-Twilio-Signature",
        Some("contentful") => "header:X-Contentful-Signature",
        Some("paypal") => "header:PAYPAL-TRANSMISSION-SIG",
        Some("sns") => "header:x-amz-sns-message-type",
        _ => "",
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

/// No change made the signature match. Describes what is unusual about the request.
pub(super) fn without_proof(case: &Case<'_>) -> Vec<String> {
    let view = View::new(case.request.request());
    let mut reasons = Vec::new();
    if let Some(encoding) = view.header_lines("content-encoding").next()
        && !encoding.eq_ignore_ascii_case(b"identity")
        && is_text(&case.request.body)
    {
        reasons.push("The headers say that the body is compressed, but it is plain text. Probably a proxy unpacked it. A signature of the compressed bytes can then no longer be verified.".into());
    }
    if let Some(live) = view
        .json()
        .and_then(|body| body.get("livemode"))
        .and_then(|live| live.written().parse::<bool>().ok())
    {
        let (mode, other) = if live {
            ("live", "test")
        } else {
            ("test", "live")
        };
        reasons.push(format!(
            "This is a {mode} mode event. Check that the configured secret is not the one for {other} mode."
        ));
    }
    if case.request.body.is_empty()
        && view
            .header_lines("content-length")
            .any(|length| length != b"0")
    {
        reasons.push(
            "The headers announce a body, but there is none. Perhaps a proxy consumed it.".into(),
        );
    }
    let tables = plan::tables(&case.settings.verifier);
    reasons.extend(tables.iter().flat_map(signature_headers).find_map(
        |selector| match &selector {
            Selector::Header(name) if view.header_lines(name).count() > 1 => Some(format!(
                "{name} appears more than once. Perhaps a proxy added a second one."
            )),
            _ => None,
        },
    ));
    if tables
        .first()
        .is_some_and(|table| is_in_milliseconds(table, &view))
    {
        reasons.push(
            "The timestamp has 13 digits, like milliseconds, but this scheme uses seconds.".into(),
        );
    }
    reasons
}

/// Compressed data is never valid text.
fn is_text(body: &[u8]) -> bool {
    let plain = |c: char| !c.is_control() || c.is_whitespace();
    !body.is_empty() && std::str::from_utf8(body).is_ok_and(|text| text.chars().all(plain))
}

/// Whether a timestamp looks like milliseconds where the scheme expects seconds.
fn is_in_milliseconds(table: &Table, view: &View<'_>) -> bool {
    let report = Report::default();
    let Some(timestamp) = table.fields(&report).table("timestamp") else {
        return false;
    };
    let selectors = timestamp.parsed("from", Selector::parse);
    let value = peek_first(&selectors, view).unwrap_or_default();
    let is_time = value.len() == 13 && Unit::Millis.read(&value).and_then(storable).is_some();
    is_time && matches!(timestamp.text("unit"), None | Some("s"))
}
