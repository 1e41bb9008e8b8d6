//! Recognizes a signature that its provider's libraries consider expired. This needs neither the
//! source nor its secret, and verifies nothing, so it is only good for warnings.

use super::settings::SchemeSettings;
use super::signature_header::{OfferedSignatures, SignatureFormat};
use super::special::contentful;
use super::timestamp::{TimeLocation, TimeUnit};
use super::{jws, signature, time_rule};
use crate::config::report::ValidationReport;
use crate::config::scheme_tree::{self, Table};
use crate::config::scheme_type::SchemeType;
use crate::config::settings::VerifierSettings;
use crate::presets::presets;
use crate::request::selector::{self, Selector};
use crate::request::{Request, RequestView};
use serde_json::Value;
use std::sync::LazyLock;
use time::{Duration, OffsetDateTime};

/// The age from which the SDKs of Stripe, Slack and Standard Webhooks reject a signature.
pub const USUAL_TOLERANCE: Duration = Duration::minutes(5);

/// One rule for each preset scheme whose signatures expire.
static RULES: LazyLock<Vec<ExpiryRule>> = LazyLock::new(|| {
    let mut rules = Vec::new();
    for preset in presets().filter(|preset| preset.alias_of.is_none()) {
        for table in scheme_tree::tables(preset.verifier) {
            rules.extend(ExpiryRule::read(preset.name, &table));
        }
    }
    rules
});

/// A signature that is too old for its provider's libraries.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExpiredSignature {
    /// The presets that have signatures of this format.
    pub presets: Vec<&'static str>,
    /// For how long the signature was valid.
    pub lifetime: std::time::Duration,
}

impl ExpiredSignature {
    /// Finds an expired signature in a request. If several presets use the signature's format, it
    /// counts as expired only if it is too old for all of them.
    pub fn find(request: &Request<'_>, now: OffsetDateTime) -> Option<Self> {
        let view = RequestView::new(*request);
        let now = now - OffsetDateTime::UNIX_EPOCH;

        let mut presets = Vec::new();
        let mut lifetime = Duration::ZERO;
        for rule in RULES.iter() {
            let Some(signed_at) = rule.signed_at(&view) else {
                continue;
            };
            if now.saturating_sub(signed_at) <= rule.lifetime {
                return None;
            }

            presets.push(rule.preset);
            lifetime = lifetime.max(rule.lifetime);
        }

        if presets.is_empty() {
            return None;
        }
        presets.dedup();
        Some(Self {
            presets,
            lifetime: lifetime.unsigned_abs(),
        })
    }
}

/// For how long the provider's libraries accept a signature of this `verifier`. `None` if it does
/// not expire. If there are several alternatives, returns the shortest lifetime.
pub fn signature_lifetime(verifier: &Value) -> Option<std::time::Duration> {
    let shortest = scheme_tree::tables(verifier)
        .iter()
        .filter_map(lifetime)
        .min()?;
    Some(shortest.unsigned_abs())
}

fn lifetime(table: &Table) -> Option<Duration> {
    let report = ValidationReport::default();
    let time = time_rule::read(table, &VerifierSettings::default(), &report);
    let token_seconds = table.map.get("token_lifetime").and_then(Value::as_i64);

    let limits = [
        time.sdk_max_age,
        time.stale_after,
        token_seconds.map(Duration::seconds),
    ];
    limits.into_iter().flatten().min()
}

/// Where a preset has its signature and its time, and for how long they are valid.
struct ExpiryRule {
    preset: &'static str,
    signature: Vec<Selector>,
    /// Text before a token, such as `Bearer `.
    prefix: String,
    /// `None` for a token, whose time is a claim.
    format: Option<SignatureFormat>,
    time: TimeLocation,
    unit: TimeUnit,
    lifetime: Duration,
}

impl ExpiryRule {
    /// Returns `None` if the table's signatures do not expire.
    fn read(preset: &'static str, table: &Table) -> Option<Self> {
        let lifetime = lifetime(table)?;
        let scheme = SchemeSettings::valid_keys(table);
        let format = signature::format(&scheme).ok();
        let time = scheme.timestamp.unwrap_or_default();

        let mut rule = Self {
            preset,
            signature: scheme.signature,
            prefix: scheme.prefix.unwrap_or_default(),
            format,
            time: time.from,
            unit: time.unit,
            lifetime,
        };

        match table.scheme_type()? {
            SchemeType::Jws => rule.format = None,
            SchemeType::Contentful => {
                rule.signature = vec![Selector::Header(contentful::SIGNATURE.into())];
                rule.time =
                    TimeLocation::Selectors(vec![Selector::Header(contentful::TIMESTAMP.into())]);
                rule.unit = TimeUnit::Millis;
            }
            _ => {}
        }
        Some(rule)
    }

    /// When a request was signed, as a duration since 1970. `None` if it has another format.
    fn signed_at(&self, view: &RequestView<'_>) -> Option<Duration> {
        let value = selector::first(&self.signature, view).ok()??;
        let Some(format) = &self.format else {
            return self.issued_at(&value);
        };

        let mut offered = OfferedSignatures::default();
        format.read(&value, &mut offered).ok()?;
        if offered.candidates.is_empty() {
            return None;
        }

        let text = match &self.time {
            TimeLocation::Selectors(locations) => {
                selector::peek_first(locations, view)?.into_owned()
            }
            TimeLocation::Signature | TimeLocation::Nowhere => offered.time?,
        };
        self.unit.read(&text)
    }

    /// When a token was issued. If the preset has no timestamp claim, this is the token's `exp`
    /// minus its lifetime.
    fn issued_at(&self, value: &[u8]) -> Option<Duration> {
        let claims = jws::unverified_claims(value.strip_prefix(self.prefix.as_bytes())?)?;
        if let TimeLocation::Selectors(locations) = &self.time
            && let [Selector::Claim(name)] = locations.as_slice()
        {
            let text = selector::scalar(claims.get(name)?)?;
            return self.unit.read(&text);
        }

        let expires_at = Duration::seconds(claims.get("exp")?.as_i64()?);
        Some(expires_at.saturating_sub(self.lifetime))
    }
}
