//! Explains why a request fails verification. The doctor undoes common mistakes one at a time, in
//! the settings or in the request, and verifies again. If the signature then matches, the cause is
//! proved and reported as a fact. Otherwise the doctor reports hints as possibilities, or says that
//! it found no cause.
//!
//! The doctor needs the secrets, so it runs where they are. Its texts never contain a secret, a
//! signature or any other value from the request.

mod address;
mod body;
mod hints;
mod provider;
mod scheme;
mod secret;

pub use provider::known_causes;

use crate::Secret;
use crate::config::scheme_tree::{self, SchemeTree};
use crate::config::settings::VerifierSettings;
use crate::request::recorded::OwnedRequest;
use crate::verdict::{ChallengeResponse, Reason, Rejection, Verdict};
use crate::{SettingsError, Verifier};
use serde_json::Value;
use time::OffsetDateTime;

/// A request to diagnose, with the settings of its source.
#[derive(Debug, Clone)]
pub struct Case<'a> {
    /// The settings of the source that received the request.
    pub settings: &'a VerifierSettings,
    /// The request with its credentials, not masked.
    pub request: &'a OwnedRequest,
    /// The time to verify at, usually when the request arrived.
    pub now: OffsetDateTime,
    /// The secrets of the relay's other sources, each after its source's name. The doctor tries
    /// them too, in case two sources were mixed up.
    pub others: &'a [(String, Secret)],
}

/// The result of [`examine`].
#[derive(Debug, Clone)]
pub struct Diagnosis {
    /// `ok`, `challenge` or the reason for the rejection.
    pub verdict: &'static str,
    /// The explanation in full sentences. The first is the most important.
    pub reasons: Vec<String>,
    /// Whether the cause is proved, not only suspected. True for a valid request.
    pub certain: bool,
    /// What the relay would respond, if the request is a handshake.
    pub response: Option<ChallengeResponse>,
}

impl Diagnosis {
    /// A diagnosis whose cause is proved.
    fn proved(verdict: &'static str, reasons: Vec<String>) -> Self {
        Self {
            verdict,
            reasons,
            certain: true,
            response: None,
        }
    }

    /// A diagnosis that has only hints.
    fn suspected(verdict: &'static str, reasons: Vec<String>) -> Self {
        Self {
            certain: false,
            ..Self::proved(verdict, reasons)
        }
    }

    /// Whether the request passes, as an event or as a handshake.
    pub fn is_accepted(&self) -> bool {
        matches!(self.verdict, "ok" | "challenge")
    }
}

/// One change to the settings or the request, and what it means if the signature then matches.
struct Hypothesis {
    settings: Option<VerifierSettings>,
    request: Option<OwnedRequest>,
    meaning: String,
}

impl Hypothesis {
    fn settings(settings: VerifierSettings, meaning: impl Into<String>) -> Self {
        Self {
            settings: Some(settings),
            request: None,
            meaning: meaning.into(),
        }
    }

    fn request(request: OwnedRequest, meaning: impl Into<String>) -> Self {
        Self {
            settings: None,
            request: Some(request),
            meaning: meaning.into(),
        }
    }

    /// The verdict at a given time. `None` if the changed settings are invalid.
    fn verdict(&self, case: &Case<'_>, now: OffsetDateTime) -> Option<Verdict> {
        let settings = self.settings.as_ref().unwrap_or(case.settings);
        let request = self.request.as_ref().unwrap_or(case.request);
        let compiled = Verifier::compile(settings).ok()?;
        Some(compiled.verifier.verify(&request.as_request(), now))
    }

    /// Whether the signature matches after this change.
    fn proves(&self, case: &Case<'_>) -> bool {
        self.verdict(case, case.now)
            .is_some_and(|verdict| signature_matches(&verdict))
    }
}

/// Whether the signature was right, even if the time was not.
fn signature_matches(verdict: &Verdict) -> bool {
    match verdict {
        Verdict::Ok(_) => true,
        // An unsigned handshake proves nothing.
        Verdict::Challenge(response) => response.is_signed,
        Verdict::Rejected(rejection) => matches!(rejection.reason, Reason::Stale | Reason::Future),
    }
}

/// Explains the verdict on one request.
pub fn examine(case: &Case<'_>) -> Diagnosis {
    let verifier = match Verifier::compile(case.settings) {
        Ok(compiled) => compiled.verifier,
        Err(errors) => return explain_invalid_settings(case, &errors),
    };

    match verifier.verify(&case.request.as_request(), case.now) {
        Verdict::Ok(_) => Diagnosis::proved("ok", vec![describe_valid_request(&verifier)]),
        Verdict::Challenge(response) => {
            let reason = "This is a handshake. The relay responds to it and does not store it.";
            Diagnosis {
                response: Some(response),
                ..Diagnosis::proved("challenge", vec![reason.into()])
            }
        }
        Verdict::Rejected(rejection) => explain(case, &rejection),
    }
}

/// Says what was verified. Not every scheme has a signature or a timestamp.
fn describe_valid_request(verifier: &Verifier) -> String {
    let alternatives = verifier.summary();
    let mut checks: Vec<&str> = alternatives
        .iter()
        .map(|alternative| alternative.description.as_str())
        .collect();
    checks.dedup();

    let is_time_limited = alternatives
        .iter()
        .all(|alternative| alternative.time_protected && alternative.max_age.is_some());
    let time = if is_time_limited {
        ", and the time is within limits"
    } else {
        ""
    };

    format!(
        "The request is valid: the configured check matches ({}){time}.",
        checks.join("; ")
    )
}

/// Explains settings that do not compile.
///
/// First checks whether the secret is to blame: it may have been copied with its quotes or a line
/// break, or the sender may use it as plain text instead of decoding it.
fn explain_invalid_settings(case: &Case<'_>, errors: &[SettingsError]) -> Diagnosis {
    let mut reasons: Vec<String> = secret::hypotheses(case)
        .into_iter()
        .filter(|hypothesis| hypothesis.proves(case))
        .map(|hypothesis| hypothesis.meaning)
        .collect();
    reasons.dedup();

    let mut decodings = provider::sibling_presets(case)
        .into_iter()
        .chain(scheme::key_decodings(case));
    if let Some(cause) = decodings.find(|hypothesis| hypothesis.proves(case)) {
        reasons.push(cause.meaning);
    }

    reasons.extend(
        errors
            .iter()
            .map(|error| format!("The settings are invalid: {error}.")),
    );
    Diagnosis::proved(Reason::ConfigError.as_str(), reasons)
}

fn explain(case: &Case<'_>, rejection: &Rejection) -> Diagnosis {
    let detail = sentence(&rejection.detail);
    if let Some(advice) = rejection.advice {
        return Diagnosis::proved(rejection.reason.as_str(), vec![detail, advice.into()]);
    }

    let reasons = match rejection.reason {
        Reason::Stale | Reason::Future => {
            let known = known_causes(&case.settings.verifier, rejection.reason.as_str());
            [hints::explain_time(case, rejection), known].concat()
        }
        Reason::ConfigError | Reason::IpDenied => vec![detail],
        _ if hints::is_raw_sns_message(case) => vec![hints::RAW_SNS_MESSAGE.into(), detail],
        Reason::MissingHeader => [vec![detail], hints::explain_missing(case)].concat(),
        // A handshake is rejected for its token or origin, not for its signature, so other secrets
        // cannot help.
        Reason::BadSignature if rejection.handshake.is_some() => vec![detail],
        Reason::Malformed | Reason::BadSignature => return search_cause(case, rejection, detail),
    };
    Diagnosis::proved(rejection.reason.as_str(), reasons)
}

/// Looks for a change that makes the signature match, and falls back to hints.
fn search_cause(case: &Case<'_>, rejection: &Rejection, detail: String) -> Diagnosis {
    let verdict = rejection.reason.as_str();

    // If several changes make the signature match, they describe the same cause. Report the
    // likeliest.
    if let Some(cause) = hypotheses(case).find(|hypothesis| hypothesis.proves(case)) {
        return Diagnosis::proved(verdict, vec![cause.meaning, detail]);
    }

    let verifier = &case.settings.verifier;
    let known = known_causes(verifier, verdict);
    if let Some(SettingsError { key, message }) = crate::mistaken_secrets(case.settings).first() {
        let mistake = format!("The source's {key} {}.", message.trim_end_matches('.'));
        return Diagnosis::suspected(verdict, [vec![mistake, detail], known].concat());
    }

    let hints = [hints::possible_causes(case), known].concat();
    let conclusion = if hints.is_empty() {
        NO_EXPLANATION
    } else {
        ONLY_HINTS
    };
    let mut reasons = vec![detail];
    reasons.extend(hints);

    // A malformed value is itself a proved cause.
    if rejection.reason == Reason::Malformed {
        return Diagnosis::proved(verdict, reasons);
    }

    reasons.extend(provider::secret_steps(verifier));
    reasons.push(conclusion.into());
    Diagnosis::suspected(verdict, reasons)
}

/// The conclusion if no change made the signature match, and there are no hints.
const NO_EXPLANATION: &str = "No common mistake explains this. The secret may be a different \
    one, or the request was changed in transit or forged.";

/// As `NO_EXPLANATION`, when there are hints.
const ONLY_HINTS: &str = "No common mistake explains this for certain. The secret may also be a \
    different one, or the request was changed in transit or forged.";

/// All changes to try, the likeliest first.
fn hypotheses<'c>(case: &'c Case<'c>) -> impl Iterator<Item = Hypothesis> + 'c {
    provider::public_secrets(case)
        .into_iter()
        .chain(secret::hypotheses(case))
        .chain(secret::from_other_sources(case))
        // A wrong URL comes before the provider's other presets, because `hubspot_legacy` matches
        // with any URL.
        .chain(address::hypotheses(case))
        .chain(provider::sibling_presets(case))
        .chain(scheme::hypotheses(case))
        .chain(scheme::time_units(case))
        .chain(body::hypotheses(case))
        .chain(scheme::from_other_presets(case))
}

/// Capitalizes a rejection's detail and adds a full stop.
fn sentence(detail: &str) -> String {
    let mut chars = detail.chars();
    match chars.next() {
        Some(first) => format!("{}{}.", first.to_uppercase(), chars.as_str()),
        None => String::new(),
    }
}

/// The settings with these options of the scheme overridden, such as `{"encoding": "hex"}`. `None`
/// if the verifier is a list or a combination, because it is then unclear which part to change.
fn with_options(settings: &VerifierSettings, options: Value) -> Option<VerifierSettings> {
    if settings.verifier.is_array() {
        return None;
    }
    let Ok(SchemeTree::FirstOf(tables)) = scheme_tree::resolve(&settings.verifier) else {
        return None;
    };

    let changed_tables = tables.into_iter().map(|mut table| {
        crate::presets::override_keys(&mut table.map, options.as_object()?);
        Some(Value::Object(table.map))
    });
    Some(VerifierSettings {
        verifier: changed_tables.collect::<Option<_>>()?,
        ..settings.clone()
    })
}
