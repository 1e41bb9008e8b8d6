//! The compiled verification of a source.

use crate::SettingsError;
use crate::config::fields::{Fields, Report};
use crate::config::plan::{self, Table, Tree};
use crate::config::responses::{self, Ack};
use crate::config::settings::Settings;
use crate::handshake::OpenTexts;
use crate::keys::store::KeyRequest;
use crate::presets::preset;
use crate::request::{Request, View};
use crate::schemes::renewable::{NotRenewable, Renewable};
use crate::schemes::{self, Scheme};
use crate::setup::mistaken_secrets;
use crate::verdict::{Reason, Rejection, Summary, Verdict, Verified};
use serde_json::Value;
use std::collections::BTreeSet;
use std::time::Duration;
use time::OffsetDateTime;

/// Verifies the requests of one source. Immutable: compile a new one when a secret changes.
#[derive(Debug)]
pub struct Verifier {
    schemes: Tree<Scheme>,
    ack: Ack,
    reject_status: u16,
    body_size_limit: Option<u64>,
    preset: Option<&'static str>,
    needs_secret: bool,
}

/// A verifier, and warnings for its owner.
#[derive(Debug)]
pub struct Compiled {
    /// Ready to verify requests.
    pub verifier: Verifier,
    /// Weaknesses of valid settings, such as a short secret or a signature that does not cover the body.
    pub warnings: Vec<String>,
}

impl Verifier {
    /// Compiles a source's settings.
    ///
    /// # Errors
    /// All errors in the settings, each with its key path relative to the source.
    pub fn compile(settings: &Settings) -> Result<Compiled, Vec<SettingsError>> {
        let plan = plan::resolve(&settings.verifier).map_err(|error| vec![error])?;
        let report = Report::default();
        let tables = plan.leaves();
        let preset = tables.iter().find_map(|table| table.preset);
        // The source's own `ack` and `reject` override those in the tables.
        let own = |key: &str, value| Fields::from_value(key, value, &report);
        let with = |key: &str| {
            tables
                .iter()
                .find(|table| table.map.contains_key(key))
                .map(|t| t.fields(&report))
        };
        let acks = with("ack").and_then(|table| table.table("ack")).into_iter();
        let acks = acks.chain(settings.ack.as_ref().and_then(|value| own("ack", value)));
        let ack = acks.fold(Ack::default_for(preset.is_some()), Ack::read);
        let rejection = settings
            .reject
            .as_ref()
            .and_then(|value| own("reject", value));
        let rejection = rejection.or_else(|| with("reject")?.table("reject"));
        let reject_status =
            rejection.map_or(responses::DEFAULT_REJECT_STATUS, responses::reject_status);
        let body_size_limit = with("body_size_limit").and_then(|table| {
            table.typed(
                "body_size_limit",
                "must be a size such as 1MiB",
                responses::size,
            )
        });
        let schemes = plan.convert(&|table| Scheme::compile(table.fields(&report), settings));
        let needs_secret = report.needs_secret.get();
        let (errors, mut warnings) = report.into_parts();
        let mistakes = mistaken_secrets(settings);
        let Some(mut schemes) = schemes.filter(|_| errors.is_empty()) else {
            // "Looks like an API key" helps more than "is not base64".
            let explained = |error: SettingsError| {
                mistakes
                    .iter()
                    .find(|mistake| mistake.key == error.key)
                    .cloned()
                    .unwrap_or(error)
            };
            return Err(errors.into_iter().map(explained).collect());
        };
        let open_texts = OpenTexts::union(
            schemes
                .leaves()
                .into_iter()
                .map(|scheme| &scheme.open_texts),
        );
        schemes
            .leaves_mut()
            .into_iter()
            .for_each(|scheme| scheme.open_texts = open_texts.clone());
        warnings.extend(
            mistakes
                .iter()
                .map(|mistake| format!("{} {}", mistake.key, mistake.message)),
        );
        for (scheme, summary) in schemes.leaves().into_iter().zip(schemes.summary()) {
            let exposed = scheme
                .check
                .coverage()
                .exposed
                .filter(|_| !summary.body_protected);
            warnings.extend(
                exposed
                    .map(str::to_owned)
                    .filter(|warning| !warnings.contains(warning)),
            );
        }
        let verifier = Self {
            schemes,
            ack,
            reject_status,
            body_size_limit,
            preset,
            needs_secret,
        };
        Ok(Compiled { verifier, warnings })
    }

    /// Whether a secret must be set before events can be verified. Only possible with
    /// [`Settings::secret_is_optional`]. False if the provider sends the secret in a handshake.
    pub fn needs_secret(&self) -> bool {
        self.needs_secret
    }

    /// Whether the provider sends the secret in a handshake.
    pub fn stores_secret(&self) -> bool {
        self.schemes.leaves().into_iter().any(Scheme::stores_secret)
    }

    /// Verifies one request. Never panics, whatever the request contains.
    pub fn verify(&self, request: &Request<'_>, now: OffsetDateTime) -> Verdict {
        self.schemes.verify(&View::new(*request), now)
    }

    /// The key that must be fetched (see [`super::KeyStore::fill`]) before this request can be verified.
    pub fn required_key(&self, request: &Request<'_>) -> Option<KeyRequest> {
        let view = View::new(*request);
        self.schemes
            .leaves()
            .into_iter()
            .find_map(|scheme| scheme.check.required_key(&view))
    }

    /// Whether a scheme reads the event's type from the body.
    pub fn has_type_in_body(&self) -> bool {
        self.schemes
            .leaves()
            .into_iter()
            .any(Scheme::has_type_in_body)
    }

    /// The type of a request that was verified before. For a body that had to be decompressed first.
    pub fn event_type(&self, request: &Request<'_>) -> Option<String> {
        let view = View::new(*request);
        let schemes = self.schemes.leaves().into_iter();
        schemes
            .filter(|scheme| scheme.applies(&view) == Ok(true))
            .find_map(|scheme| scheme.event_type(&view))
    }

    /// The values of `WWW-Authenticate` for a 401. Some senders reveal their password only after they have seen one.
    pub fn www_authenticate(&self) -> Vec<&'static str> {
        let mut all: Vec<_> = self
            .schemes
            .leaves()
            .iter()
            .filter_map(|scheme| scheme.check.www_authenticate())
            .collect();
        all.sort_unstable();
        all.dedup();
        all
    }

    /// For each alternative that signs a time, whether the relay can renew its signatures.
    pub fn renewals(&self) -> Vec<Result<Renewable, NotRenewable>> {
        self.schemes
            .leaves()
            .into_iter()
            .filter_map(|scheme| scheme.renewal)
            .collect()
    }

    /// The response to a stored event.
    pub fn ack(&self) -> &Ack {
        &self.ack
    }

    /// The status for a rejected request.
    pub fn reject_status(&self, reason: Reason) -> u16 {
        responses::rejection_status(reason, self.reject_status)
    }

    /// The largest body that this provider sends, in bytes, if that is more than usual.
    pub fn body_size_limit(&self) -> Option<u64> {
        self.body_size_limit
    }

    /// The preset that the verifier is based on. For several presets, the first one.
    pub fn preset(&self) -> Option<&'static str> {
        self.preset
    }

    /// How the alternatives in [`Self::summary`] are combined. `None` if there is only one.
    pub fn rule(&self) -> Option<String> {
        self.schemes.rule()
    }

    /// Summarizes each alternative, for `sources check` and the documentation.
    pub fn summary(&self) -> Vec<Summary> {
        self.schemes.summary()
    }
}

#[cfg(test)]
impl Verifier {
    /// What one alternative reads from a request, without verifying it.
    pub(super) fn read(&self, alternative: usize, request: &Request<'_>) -> Verified {
        self.schemes.leaves()[alternative].read(&View::new(*request), None)
    }

    /// For each alternative, the maximum age and the maximum time in the future, in seconds.
    pub(super) fn limits(&self) -> Vec<(Option<i64>, Option<i64>)> {
        let seconds = |limit: Option<time::Duration>| limit.map(time::Duration::whole_seconds);
        let limits = self
            .schemes
            .leaves()
            .into_iter()
            .map(|scheme| scheme.limits);
        limits
            .map(|limits| (seconds(limits.max_age), seconds(limits.max_future)))
            .collect()
    }
}

impl Tree<Scheme> {
    /// If all parts must succeed, what one part covers protects the others too.
    fn summary(&self) -> Vec<Summary> {
        let parts: Vec<Vec<Summary>> = match self {
            Self::FirstOf(schemes) => return schemes.iter().map(Scheme::summary).collect(),
            Self::All(parts) | Self::Any(parts) => parts.iter().map(Self::summary).collect(),
        };
        let any_covers = |what: fn(&Summary) -> bool| {
            matches!(self, Self::All(_))
                && parts
                    .iter()
                    .any(|alternatives| alternatives.iter().all(what))
        };
        let body = any_covers(|alternative| alternative.body_protected);
        let time = any_covers(|alternative| alternative.time_protected);
        let age = any_covers(|alternative| alternative.age_protected);
        let mut alternatives: Vec<Summary> = parts.into_iter().flatten().collect();
        for alternative in &mut alternatives {
            alternative.body_protected |= body;
            alternative.time_protected |= time;
            alternative.age_protected |= age;
        }
        alternatives
    }

    fn rule(&self) -> Option<String> {
        let (own, parts) = match self {
            Self::FirstOf(schemes) if schemes.len() > 1 => (
                format!(
                    "the first of {} that the request is meant for decides",
                    schemes.len()
                ),
                [].as_slice(),
            ),
            Self::FirstOf(_) => return None,
            Self::All(parts) => (format!("all {} must hold", parts.len()), parts.as_slice()),
            Self::Any(parts) => (
                format!("any one of {} is enough", parts.len()),
                parts.as_slice(),
            ),
        };
        let inner = parts
            .iter()
            .enumerate()
            .filter_map(|(at, part)| Some(format!("; in part {}: {}", at + 1, part.rule()?)));
        Some(own + &inner.collect::<String>())
    }

    fn verify(&self, view: &View<'_>, now: OffsetDateTime) -> Verdict {
        match self {
            Self::FirstOf(schemes) => {
                first_applicable(schemes, view, now).unwrap_or_else(Verdict::Rejected)
            }
            Self::All(parts) => all(parts, view, now),
            Self::Any(parts) => any(parts, view, now),
        }
    }
}

/// The first alternative that applies to the request and finds its signature decides.
fn first_applicable(
    schemes: &[Scheme],
    view: &View<'_>,
    now: OffsetDateTime,
) -> Result<Verdict, Rejection> {
    let mut missing: Vec<String> = Vec::new();
    for scheme in schemes {
        if !scheme.applies(view)? {
            continue;
        }
        if let Some(verdict) = scheme.unsigned_challenge(view, now) {
            return Ok(verdict);
        }
        // A single scheme reports on its own what is missing.
        if schemes.len() == 1 || scheme.check.present(view)? {
            return Ok(scheme.verify(view, now));
        }
        missing.push(scheme.check.credential_name());
    }
    missing.dedup();
    Err(match missing.as_slice() {
        [] => Rejection::missing("the value that selects the version of the scheme"),
        names => Rejection::missing(names.join(" or ")),
    })
}

/// Every part must succeed. The event's id, time and type each come from the first part that has one, but a
/// one-time token precedes other ids.
/// A part may respond to a handshake once all parts before it have succeeded.
fn all(parts: &[Tree<Scheme>], view: &View<'_>, now: OffsetDateTime) -> Verdict {
    let mut first: Option<Verified> = None;
    for part in parts {
        let verified = match part.verify(view, now) {
            Verdict::Ok(verified) => verified,
            other => return other,
        };
        let earlier = first.unwrap_or_else(|| verified.clone());
        let keeps_id = match (earlier.min_dedupe_window, verified.min_dedupe_window) {
            (None, Some(_)) => false,
            _ => earlier.dedupe.is_some(),
        };
        first = Some(Verified {
            is_interaction: earlier.is_interaction || verified.is_interaction,
            timestamp: earlier.timestamp.or(verified.timestamp),
            scheme: earlier.scheme.or(verified.scheme),
            event_type: earlier.event_type.clone().or(verified.event_type.clone()),
            ..if keeps_id { earlier } else { verified }
        });
    }
    match first {
        Some(verified) => Verdict::Ok(verified),
        None => Verdict::Rejected(Rejection::new(Reason::ConfigError, "nothing is checked")),
    }
}

/// One part is enough. If all fail, returns the most useful rejection: the first that is not about something missing.
fn any(parts: &[Tree<Scheme>], view: &View<'_>, now: OffsetDateTime) -> Verdict {
    let mut rejected: Option<Rejection> = None;
    for part in parts {
        match part.verify(view, now) {
            Verdict::Rejected(rejection) => match &rejected {
                Some(kept) if kept.reason != Reason::MissingHeader => {}
                _ => rejected = Some(rejection),
            },
            response => return response,
        }
    }
    Verdict::Rejected(
        rejected.unwrap_or_else(|| Rejection::new(Reason::ConfigError, "nothing is checked")),
    )
}

/// The HTTP methods that carry the events of a source that lists none itself.
pub fn default_methods(verifier: &Value) -> Vec<String> {
    let presets = plan::tables(verifier)
        .into_iter()
        .filter_map(|table| preset(table.preset?));
    let more: BTreeSet<&String> = presets.flat_map(|preset| preset.more_methods).collect();
    ["POST", "PUT"]
        .map(str::to_owned)
        .into_iter()
        .chain(more.into_iter().cloned())
        .collect()
}

/// From what age a handler would reject a source's events. `None` means no limit. It is the age that verification
/// accepts, unless the scheme has a shorter `stale_after`. Needs no secrets.
///
/// # Errors
/// When the verifier cannot be resolved to tables, or a `timestamp` in it cannot be read.
pub fn stale_after(settings: &Settings) -> Result<Option<Duration>, SettingsError> {
    let plan = plan::resolve(&settings.verifier)?;
    let report = Report::default();
    let limit = age_limit(&plan, settings, &report).flatten();
    match report.into_parts().0.into_iter().next() {
        Some(error) => Err(error),
        None => Ok(limit.map(time::Duration::unsigned_abs)),
    }
}

/// The [`stale_after`] of a plan. The outer `None` means that it reads no time, the inner one that it has no
/// limit.
fn age_limit(
    plan: &Tree<Table>,
    settings: &Settings,
    report: &Report,
) -> Option<Option<time::Duration>> {
    let part_limit = |part: &Tree<Table>| age_limit(part, settings, report);
    match plan {
        Tree::FirstOf(tables) => {
            let timed = tables
                .iter()
                .filter(|table| schemes::reads_time(&table.map));
            let limit =
                |table: &Table| schemes::time_rule(&table.fields(report), settings).stale_after;
            timed.map(limit).reduce(looser)
        }
        Tree::Any(parts) => parts.iter().filter_map(part_limit).reduce(looser),
        Tree::All(parts) => parts
            .iter()
            .filter_map(part_limit)
            .reduce(|a, b| a.into_iter().chain(b).min()),
    }
}

fn looser(a: Option<time::Duration>, b: Option<time::Duration>) -> Option<time::Duration> {
    Some(a?.max(b?))
}

/// The URL to enter at the provider: the one in the verifier's tables, or else the source's, or else the relay's
/// followed by `path`. `None` if no URL is configured.
pub fn public_address(settings: &Settings, path: &str) -> Option<String> {
    let tables = plan::tables(&settings.verifier);
    let table = tables
        .iter()
        .find(|table| table.map.contains_key("url"))
        .or(tables.first())?;
    let report = Report::default();
    let address = schemes::address(&table.fields(&report), settings);
    address.is_known().then(|| address.url(path))
}
