//! Compiles a source's settings into a [`Verifier`], which checks the source's requests.
//!
//! A verifier has one or more *schemes*, each of which is one way to authenticate a request. A
//! *table* is the settings of one scheme, before they are compiled.

use crate::SettingsError;
use crate::config::report::ValidationReport;
use crate::config::responses::{Ack, RejectionResponse};
use crate::config::scheme_tree::{self, SchemeTree, Table};
use crate::config::settings::VerifierSettings;
use crate::handshake::OpenTexts;
use crate::keys::store::KeyRequest;
use crate::mask::credentials;
use crate::presets::preset;
use crate::request::selector::Selector;
use crate::request::{Request, RequestView};
use crate::schemes::renewable::{NotRenewable, Renewable};
use crate::schemes::settings::{BodySize, SchemeSettings};
use crate::schemes::{Scheme, time_rule};
use crate::secret_check::mistaken_secrets;
use crate::verdict::{Endpoint, Reason, Rejection, SchemeSummary, Verdict, VerifiedEvent};
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::collections::BTreeSet;
use std::time::Duration;
use time::OffsetDateTime;

/// Verifies the requests of one source. Immutable: compile a new one when a secret changes.
#[derive(Debug)]
pub struct Verifier {
    schemes: SchemeTree<Scheme>,
    ack: Ack,
    reject: RejectionResponse,
    body_size_limit: Option<u64>,
    preset: Option<&'static str>,
    needs_secret: bool,
    credential_parameters: Vec<String>,
}

/// A verifier, and warnings about the settings that it was compiled from.
#[derive(Debug)]
pub struct CompiledVerifier {
    /// The verifier for the source's requests.
    pub verifier: Verifier,
    /// Weaknesses of valid settings, such as a short secret or a signature that does not cover the
    /// body.
    pub warnings: Vec<String>,
}

impl Verifier {
    /// Compiles a source's settings.
    ///
    /// # Errors
    /// The errors in the settings, each with its key path relative to the source. An error inside
    /// a nested mapping hides those of keys that don't fit together.
    pub fn compile(settings: &VerifierSettings) -> Result<CompiledVerifier, Vec<SettingsError>> {
        let tree = scheme_tree::resolve(&settings.verifier).map_err(|error| vec![error])?;
        let report = ValidationReport::default();
        let tables = tree.leaves();
        let preset = tables.iter().find_map(|table| table.preset);

        let ack = responses("ack", &tables, settings.ack.as_ref(), &report)
            .fold(Ack::default_for(preset), |ack, more| {
                ack.with(more, &report)
            });
        let reject = responses("reject", &tables, settings.reject.as_ref(), &report)
            .fold(RejectionResponse::DEFAULT, RejectionResponse::with);
        let body_size_limit =
            read_first("body_size_limit", &tables, &report).map(|BodySize(bytes)| bytes);
        let schemes = tree.convert(&|table| Scheme::compile(table, settings, &report));

        let needs_secret = report.needs_secret.get();
        let (errors, mut warnings) = report.into_parts();
        let mistakes = mistaken_secrets(settings);
        let mut schemes = match schemes {
            Some(schemes) if errors.is_empty() => schemes,
            _ => return Err(explain_errors(errors, &mistakes)),
        };

        schemes.share_open_texts();

        for mistake in &mistakes {
            warnings.push(format!("{} {}", mistake.key, mistake.message));
        }
        schemes.warn_about_unprotected_bodies(&mut warnings);

        let verifier = Self {
            schemes,
            ack,
            reject,
            body_size_limit,
            preset,
            needs_secret,
            credential_parameters: credential_parameters(&settings.verifier),
        };
        Ok(CompiledVerifier { verifier, warnings })
    }

    /// Whether a secret must be set before events can be verified. Only possible with
    /// [`VerifierSettings::secret_is_optional`]. False if the provider sends the secret in a
    /// handshake.
    pub fn needs_secret(&self) -> bool {
        self.needs_secret
    }

    /// The names of the query parameters that hold the source's credential, in lower case.
    pub fn credential_parameters(&self) -> &[String] {
        &self.credential_parameters
    }

    /// Whether the provider sends the secret in a handshake.
    pub fn stores_secret(&self) -> bool {
        self.schemes.leaves().into_iter().any(Scheme::stores_secret)
    }

    /// Verifies one request. Never panics, whatever the request contains.
    pub fn verify(&self, request: &Request<'_>, now: OffsetDateTime) -> Verdict {
        self.schemes.verify(&RequestView::new(*request), now)
    }

    /// The public keys that must be fetched (see [`super::KeyStore::fill`]) before this request can
    /// be verified: at most one for each scheme.
    pub fn required_keys(&self, request: &Request<'_>) -> Vec<KeyRequest> {
        let view = RequestView::new(*request);
        self.schemes
            .leaves()
            .into_iter()
            .filter_map(|scheme| scheme.check.required_key(&view))
            .collect()
    }

    /// Whether a scheme reads the event's type from the body.
    pub fn has_type_in_body(&self) -> bool {
        self.schemes
            .leaves()
            .into_iter()
            .any(Scheme::has_type_in_body)
    }

    /// Reads the type of a verified request again, after its body has been decompressed.
    pub fn event_type(&self, request: &Request<'_>) -> Option<String> {
        let view = RequestView::new(*request);
        let schemes = self.schemes.leaves().into_iter();
        schemes
            .filter(|scheme| scheme.applies(&view) == Ok(true))
            .find_map(|scheme| scheme.event_type(&view))
    }

    /// The values of `WWW-Authenticate` for a 401. Some senders reveal their password only after
    /// they have seen this header.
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

    /// Whether the verifier responds to any handshake.
    pub fn has_handshakes(&self) -> bool {
        self.summary()
            .iter()
            .any(|alternative| !alternative.handshakes.is_empty())
    }

    /// The status for a rejected request.
    pub fn reject_status(&self, reason: Reason) -> u16 {
        self.reject.status(reason)
    }

    /// The body for a rejected request, if the provider expects a certain one.
    pub fn reject_body(&self) -> Option<&str> {
        self.reject.body.as_deref()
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
    pub fn summary(&self) -> Vec<SchemeSummary> {
        self.schemes.summary()
    }
}

#[cfg(test)]
impl Verifier {
    /// What one alternative reads from a request, without verifying it.
    pub(super) fn read(&self, alternative: usize, request: &Request<'_>) -> VerifiedEvent {
        self.schemes.leaves()[alternative].read(&RequestView::new(*request), None)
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

fn credential_parameters(verifier: &Value) -> Vec<String> {
    let locations = credentials::selectors(verifier).into_iter();
    locations
        .filter_map(|location| match location {
            Selector::Query(name) => Some(name.to_ascii_lowercase()),
            _ => None,
        })
        .collect()
}

/// Reads a key that applies to the whole verifier, from the first table that has it.
fn read_first<T: DeserializeOwned>(
    key: &str,
    tables: &[&Table],
    report: &ValidationReport,
) -> Option<T> {
    let table = tables.iter().find(|table| table.has(key))?;
    report.read(&table.key_path(key), &table.map[key])
}

/// The settings of the response `key` (`ack` or `reject`), in the order in which they apply: first
/// the scheme's settings, then the source's, which override them one by one.
fn responses<T: DeserializeOwned>(
    key: &str,
    tables: &[&Table],
    of_source: Option<&Value>,
    report: &ValidationReport,
) -> impl Iterator<Item = T> {
    let of_scheme = read_first(key, tables, report);
    let of_source = of_source.and_then(|value| report.read(key, value));
    [of_scheme, of_source].into_iter().flatten()
}

/// Replaces each error about a secret with the likely mistake, if one is known.
///
/// "Looks like an API key" helps more than "is not base64".
fn explain_errors(
    mut errors: Vec<SettingsError>,
    mistakes: &[SettingsError],
) -> Vec<SettingsError> {
    for error in &mut errors {
        if let Some(mistake) = mistakes.iter().find(|mistake| mistake.key == error.key) {
            *error = mistake.clone();
        }
    }
    errors
}

impl SchemeTree<Scheme> {
    /// Tells each scheme which texts the handshakes of all schemes sign for anybody
    /// ([`OpenTexts`]), because the schemes can share a secret.
    fn share_open_texts(&mut self) {
        let open_texts =
            OpenTexts::union(self.leaves().into_iter().map(|scheme| &scheme.open_texts));

        for scheme in self.leaves_mut() {
            scheme.open_texts = open_texts.clone();
        }
    }

    /// Warns about each scheme that leaves the body unprotected, unless another part protects it.
    fn warn_about_unprotected_bodies(&self, warnings: &mut Vec<String>) {
        for (scheme, summary) in self.leaves().into_iter().zip(self.summary()) {
            if !summary.body_protected
                && let Some(warning) = scheme.check.coverage().body_warning
                && !warnings.iter().any(|earlier| earlier == warning)
            {
                warnings.push(warning.to_owned());
            }
        }
    }

    /// Summarizes each scheme in the tree.
    fn summary(&self) -> Vec<SchemeSummary> {
        let parts: Vec<Vec<SchemeSummary>> = match self {
            Self::FirstOf(schemes) => return schemes.iter().map(Scheme::summary).collect(),
            Self::All(parts) | Self::Any(parts) => parts.iter().map(Self::summary).collect(),
        };
        if matches!(self, Self::Any(_)) {
            return parts.into_iter().flatten().collect();
        }

        // All parts must succeed, so what one part covers protects the others too.
        let any_covers =
            |covers: fn(&SchemeSummary) -> bool| parts.iter().any(|part| part.iter().all(covers));
        let body = any_covers(|alternative| alternative.body_protected);
        let time = any_covers(|alternative| alternative.time_protected);
        let age = any_covers(|alternative| alternative.age_protected);
        let prevents_replays = any_covers(|alternative| !alternative.compares_url);

        let mut alternatives: Vec<SchemeSummary> = parts.into_iter().flatten().collect();
        for alternative in &mut alternatives {
            alternative.body_protected |= body;
            alternative.time_protected |= time;
            alternative.age_protected |= age;
            alternative.compares_url &= !prevents_replays;
        }
        alternatives
    }

    /// Describes to users how the schemes are combined. `None` for a single scheme.
    fn rule(&self) -> Option<String> {
        let mut rule = match self {
            Self::FirstOf(schemes) if schemes.len() > 1 => format!(
                "the first of {} that the request is meant for decides",
                schemes.len()
            ),
            Self::FirstOf(_) => return None,
            Self::All(parts) => format!("all {} must hold", parts.len()),
            Self::Any(parts) => format!("any one of {} is enough", parts.len()),
        };

        if let Self::All(parts) | Self::Any(parts) = self {
            for (at, part) in parts.iter().enumerate() {
                if let Some(inner_rule) = part.rule() {
                    rule += &format!("; in part {}: {}", at + 1, inner_rule);
                }
            }
        }
        Some(rule)
    }

    fn verify(&self, view: &RequestView<'_>, now: OffsetDateTime) -> Verdict {
        match self {
            Self::FirstOf(schemes) => {
                first_applicable(schemes, view, now).unwrap_or_else(Verdict::Rejected)
            }
            Self::All(parts) => verify_all(parts, view, now),
            Self::Any(parts) => verify_any(parts, view, now),
        }
    }
}

/// Verifies a request with the first alternative that applies to it and finds its signature.
fn first_applicable(
    schemes: &[Scheme],
    view: &RequestView<'_>,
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

        // If there is only one scheme, let it report what is missing.
        if schemes.len() == 1 || scheme.check.is_present(view)? {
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

/// Verifies a request that must pass every part.
///
/// A part may respond to a handshake once all parts before it have succeeded.
fn verify_all(
    parts: &[SchemeTree<Scheme>],
    view: &RequestView<'_>,
    now: OffsetDateTime,
) -> Verdict {
    let mut merged: Option<VerifiedEvent> = None;
    for part in parts {
        let verified = match part.verify(view, now) {
            Verdict::Ok(verified) => verified,
            other => return other,
        };
        merged = match merged {
            Some(earlier) => Some(merge(earlier, verified)),
            None => Some(verified),
        };
    }

    match merged {
        Some(verified) => Verdict::Ok(verified),
        None => Verdict::Rejected(Rejection::new(Reason::ConfigError, "nothing is checked")),
    }
}

/// Combines what two parts have read from a request.
///
/// The event's id, time and type each come from the earlier part if it has one. But an id that
/// prevents replays, such as a one-time token, takes precedence over other ids.
fn merge(earlier: VerifiedEvent, later: VerifiedEvent) -> VerifiedEvent {
    let only_later_prevents_replays =
        earlier.min_dedupe_window.is_none() && later.min_dedupe_window.is_some();
    let keeps_earlier_id = earlier.dedupe.is_some() && !only_later_prevents_replays;

    // The type counts only if it comes from the same part as the id. The URL alone counts only if
    // neither part prevents replays.
    let (with_id, other, has_own_type) = if keeps_earlier_id {
        (&earlier, &later, true)
    } else {
        (&later, &earlier, earlier.event_type.is_none())
    };
    let compares_type = with_id.compares_type && has_own_type;
    let endpoint = match with_id.endpoint {
        Endpoint::Url => other.endpoint,
        endpoint => endpoint,
    };

    VerifiedEvent {
        compares_type,
        endpoint,
        is_interaction: earlier.is_interaction || later.is_interaction,
        timestamp: earlier.timestamp.or(later.timestamp),
        scheme: earlier.scheme.or(later.scheme),
        event_type: earlier.event_type.clone().or(later.event_type.clone()),
        ..if keeps_earlier_id { earlier } else { later }
    }
}

/// Verifies a request that must pass one of the parts.
///
/// If all parts fail, returns the rejection of the part that the request came closest to passing.
/// The earlier part wins a tie.
fn verify_any(
    parts: &[SchemeTree<Scheme>],
    view: &RequestView<'_>,
    now: OffsetDateTime,
) -> Verdict {
    let mut best_rejection: Option<Rejection> = None;
    for part in parts {
        match part.verify(view, now) {
            Verdict::Rejected(rejection) => match &best_rejection {
                Some(earlier) if progress(earlier) >= progress(&rejection) => {}
                _ => best_rejection = Some(rejection),
            },
            response => return response,
        }
    }

    Verdict::Rejected(
        best_rejection.unwrap_or_else(|| Rejection::new(Reason::ConfigError, "nothing is checked")),
    )
}

/// How far a rejected request got in the order of checks.
fn progress(rejection: &Rejection) -> u8 {
    match rejection.reason {
        Reason::MissingHeader => 0,
        // The signature has matched, but the body is not an event.
        Reason::Malformed if rejection.advice.is_some() => 2,
        Reason::Malformed | Reason::BadSignature | Reason::IpDenied | Reason::ConfigError => 1,
        Reason::Stale | Reason::Future => 2,
    }
}

/// The HTTP methods that a source accepts events with, unless it configures its own list.
pub fn default_methods(verifier: &Value) -> Vec<String> {
    let presets = scheme_tree::tables(verifier)
        .into_iter()
        .filter_map(|table| preset(table.preset?));
    let more: BTreeSet<&String> = presets.flat_map(|preset| preset.more_methods).collect();

    ["POST", "PUT"]
        .map(str::to_owned)
        .into_iter()
        .chain(more.into_iter().cloned())
        .collect()
}

/// The age from which a source's events are stale, because a handler would reject their signed
/// time. `None` means no limit. This is the maximum age that verification accepts, unless the
/// scheme has a shorter `stale_after`. Needs no secrets.
///
/// # Errors
/// When the verifier cannot be resolved to tables, or a `timestamp` in it cannot be read.
pub fn stale_after(settings: &VerifierSettings) -> Result<Option<Duration>, SettingsError> {
    let tree = scheme_tree::resolve(&settings.verifier)?;
    let report = ValidationReport::default();
    let limit = age_limit(&tree, settings, &report).flatten();

    let (errors, _warnings) = report.into_parts();
    match errors.into_iter().next() {
        Some(error) => Err(error),
        None => Ok(limit.map(time::Duration::unsigned_abs)),
    }
}

/// The [`stale_after`] of a tree of schemes. `None` if no scheme reads a time, and `Some(None)` if
/// the time has no limit.
fn age_limit(
    tree: &SchemeTree<Table>,
    settings: &VerifierSettings,
    report: &ValidationReport,
) -> Option<Option<time::Duration>> {
    let part_limit = |part: &SchemeTree<Table>| age_limit(part, settings, report);
    match tree {
        SchemeTree::FirstOf(tables) => tables
            .iter()
            .filter(|table| time_rule::reads_time(&table.map))
            .map(|table| time_rule::read(table, settings, report).stale_after)
            .reduce(looser),
        SchemeTree::Any(parts) => parts.iter().filter_map(part_limit).reduce(looser),
        SchemeTree::All(parts) => parts.iter().filter_map(part_limit).reduce(stricter),
    }
}

/// The shorter of two limits, where `None` means no limit.
fn stricter(a: Option<time::Duration>, b: Option<time::Duration>) -> Option<time::Duration> {
    [a, b].into_iter().flatten().min()
}

/// The longer of two limits, where `None` means no limit.
fn looser(a: Option<time::Duration>, b: Option<time::Duration>) -> Option<time::Duration> {
    Some(a?.max(b?))
}

/// The URL to enter at the provider. This is the verifier's `url`, or else the source's
/// `public_url`, or else the relay's URL followed by `path`. `None` if no URL is configured.
pub fn public_address(settings: &VerifierSettings, path: &str) -> Option<String> {
    let tables = scheme_tree::tables(&settings.verifier);
    let table = tables
        .iter()
        .find(|table| table.map.contains_key("url"))
        .or(tables.first())?;

    let address = SchemeSettings::valid_keys(table).address(settings).ok()?;
    if !address.is_known() {
        return None;
    }
    Some(address.url(path))
}
