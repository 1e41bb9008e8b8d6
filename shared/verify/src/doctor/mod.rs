//! Explains why a request fails verification. The doctor undoes common mistakes one at a time, in the settings or in
//! the request, and verifies again. If the signature then matches, the cause is proved and reported as a fact.
//! Otherwise the doctor reports hints as possibilities, or says that it found no cause.
//!
//! The doctor needs the secrets, so it runs where they are. Its texts never contain a secret, a signature or any other
//! value from the request.

mod address;
mod body;
mod hints;
mod scheme;
mod secret;

use crate::Secret;
use crate::config::plan::{self, Tree};
use crate::config::settings::Settings;
use crate::request::recorded::OwnedRequest;
use crate::verdict::{ChallengeResponse, Reason, Rejection, Verdict};
use crate::{SettingsError, Verifier};
use serde_json::Value;
use time::OffsetDateTime;

/// A request to explain, with the settings of its source.
#[derive(Debug, Clone)]
pub struct Case<'a> {
    /// The settings of the source that received the request.
    pub settings: &'a Settings,
    /// The request with its credentials, not masked.
    pub request: &'a OwnedRequest,
    /// The time to verify at, usually when the request arrived.
    pub now: OffsetDateTime,
    /// The secrets of other sources, each with the source's name.
    pub others: &'a [(String, Secret)],
}

/// The result of an examination.
#[derive(Debug, Clone)]
pub struct Diagnosis {
    /// `ok`, `challenge` or the reason for the rejection.
    pub verdict: &'static str,
    /// Full sentences. The first is the most important.
    pub reasons: Vec<String>,
    /// Whether the cause is proved, not only suspected. True for a valid request.
    pub certain: bool,
    /// The response, if the request is a handshake.
    pub response: Option<ChallengeResponse>,
}

impl Diagnosis {
    /// Whether the request passes, as an event or as a handshake.
    pub fn is_accepted(&self) -> bool {
        matches!(self.verdict, "ok" | "challenge")
    }
}

/// One change to the settings or the request, and what it means if the signature then matches.
struct Hypothesis {
    settings: Option<Settings>,
    request: Option<OwnedRequest>,
    meaning: String,
}

impl Hypothesis {
    fn settings(settings: Settings, meaning: impl Into<String>) -> Self {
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
        Some(compiled.verifier.verify(&request.request(), now))
    }

    fn proves(&self, case: &Case<'_>) -> bool {
        self.verdict(case, case.now)
            .is_some_and(|verdict| is_signed(&verdict))
    }
}

/// Whether the signature was right, even if the time was not.
fn is_signed(verdict: &Verdict) -> bool {
    match verdict {
        Verdict::Ok(_) => true,
        // An unsigned handshake proves nothing.
        Verdict::Challenge(response) => response.proved,
        Verdict::Rejected(rejection) => matches!(rejection.reason, Reason::Stale | Reason::Future),
    }
}

/// Explains the verdict on one request.
pub fn examine(case: &Case<'_>) -> Diagnosis {
    match Verifier::compile(case.settings) {
        Err(errors) => unusable(case, &errors),
        Ok(compiled) => match compiled.verifier.verify(&case.request.request(), case.now) {
            Verdict::Ok(_) => diagnosis("ok", vec![genuine(&compiled.verifier)], true),
            Verdict::Challenge(response) => Diagnosis {
                response: Some(response),
                ..diagnosis(
                    "challenge",
                    vec![
                        "This is a handshake. The relay responds to it and does not store it."
                            .into(),
                    ],
                    true,
                )
            },
            Verdict::Rejected(rejection) => explain(case, &rejection),
        },
    }
}

/// Says what was verified. Not every scheme has a signature or a timestamp.
fn genuine(verifier: &Verifier) -> String {
    let alternatives = verifier.summary();
    let mut what: Vec<&str> = alternatives
        .iter()
        .map(|alternative| alternative.what.as_str())
        .collect();
    what.dedup();
    let limited = alternatives
        .iter()
        .all(|alternative| alternative.time_protected && alternative.max_age.is_some());
    let time = if limited {
        ", and the time is within limits"
    } else {
        ""
    };
    format!(
        "The request is valid: the configured check matches ({}){time}.",
        what.join("; ")
    )
}

fn diagnosis(verdict: &'static str, reasons: Vec<String>, certain: bool) -> Diagnosis {
    Diagnosis {
        verdict,
        reasons,
        certain,
        response: None,
    }
}

/// The settings do not compile. The cause may be a secret that was copied with its quotes or a line break, so try those
/// changes first.
fn unusable(case: &Case<'_>, errors: &[SettingsError]) -> Diagnosis {
    let mut reasons: Vec<String> = secret::hypotheses(case)
        .into_iter()
        .filter(|hypothesis| hypothesis.proves(case))
        .map(|hypothesis| hypothesis.meaning)
        .collect();
    reasons.dedup();
    reasons.extend(
        errors
            .iter()
            .map(|error| format!("The settings are invalid: {error}.")),
    );
    diagnosis(Reason::ConfigError.as_str(), reasons, true)
}

fn explain(case: &Case<'_>, rejection: &Rejection) -> Diagnosis {
    let first = sentence(&rejection.detail);
    let word = rejection.reason.as_str();
    match rejection.reason {
        Reason::Stale | Reason::Future => diagnosis(word, hints::clock(case, rejection), true),
        Reason::ConfigError | Reason::IpDenied => diagnosis(word, vec![first], true),
        Reason::MissingHeader => {
            let mut reasons = hints::missing(case);
            reasons.insert(0, first);
            diagnosis(word, reasons, true)
        }
        // A handshake is rejected for its token or origin, not for its signature, so other secrets cannot help.
        Reason::BadSignature if rejection.handshake.is_some() => diagnosis(word, vec![first], true),
        Reason::Malformed | Reason::BadSignature => search(case, rejection, first),
    }
}

fn search(case: &Case<'_>, rejection: &Rejection, first: String) -> Diagnosis {
    let word = rejection.reason.as_str();
    // If several changes make the signature match, they describe the same cause. Report the likeliest.
    if let Some(proved) = hypotheses(case).find(|hypothesis| hypothesis.proves(case)) {
        return diagnosis(word, vec![proved.meaning, first], true);
    }
    if let Some(SettingsError { key, message }) = crate::mistaken_secrets(case.settings).first() {
        return diagnosis(
            word,
            vec![format!("The source's {key} {message}"), first],
            false,
        );
    }
    let mut reasons = hints::without_proof(case);
    reasons.insert(0, first);
    // A malformed value is itself a proved cause.
    let is_proved = rejection.reason == Reason::Malformed;
    if !is_proved {
        reasons.push(
            if reasons.len() > 1 {
                ONLY_HINTS
            } else {
                NO_EXPLANATION
            }
            .into(),
        );
    }
    diagnosis(word, reasons, is_proved)
}

/// Used when no change made the signature match.
const NO_EXPLANATION: &str = "No common mistake explains this. The secret may \
be a different one, or the request was changed in transit or forged.";

/// As `NO_EXPLANATION`, when there are hints.
const ONLY_HINTS: &str = "No common mistake explains this for certain. The secret may \
also be a different one, or the request was changed in transit or forged.";

/// All changes to try, the likeliest first.
fn hypotheses<'c>(case: &'c Case<'c>) -> impl Iterator<Item = Hypothesis> + 'c {
    secret::hypotheses(case)
        .into_iter()
        .chain(secret::from_other_sources(case))
        .chain(scheme::hypotheses(case))
        .chain(scheme::units(case))
        .chain(body::hypotheses(case))
        .chain(address::hypotheses(case))
        .chain(scheme::from_other_presets(case))
}

fn sentence(detail: &str) -> String {
    let mut chars = detail.chars();
    match chars.next() {
        Some(first) => format!("{}{}.", first.to_uppercase(), chars.as_str()),
        None => String::new(),
    }
}

/// Replaces keys of the scheme. `None` for lists and combinations, because it is unclear which part a key is for.
fn with_keys(settings: &Settings, keys: Value) -> Option<Settings> {
    let plan = plan::resolve(&settings.verifier)
        .ok()
        .filter(|_| !settings.verifier.is_array());
    let Some(Tree::FirstOf(tables)) = plan else {
        return None;
    };
    let changed = tables.into_iter().map(|mut table| {
        plan::override_keys(&mut table.map, keys.as_object()?);
        Some(Value::Object(table.map))
    });
    Some(Settings {
        verifier: changed.collect::<Option<_>>()?,
        ..settings.clone()
    })
}
