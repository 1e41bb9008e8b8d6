//! A *scheme* says how to verify a request, and how to read the event's id and type from it
//! afterwards. Each scheme is compiled from a *table*, a mapping in a preset or in the
//! configuration.

mod basic;
mod body_start;
pub(crate) mod check;
mod compile;
mod event_type;
pub(crate) mod expiry;
mod hook0;
mod jws;
mod parties;
pub(crate) mod renewable;
pub(crate) mod settings;
mod signature;
mod signature_header;
mod signed_parts;
pub(crate) mod special;
pub(crate) mod template;
pub(crate) mod time_rule;
pub(crate) mod timestamp;
mod token;
pub(crate) mod transform;

use crate::handshake::{HandshakeRule, OpenTexts};
use crate::message::{Message, SigningChanges};
use crate::request::edit::split_around;
use crate::request::public_url::PublicUrl;
use crate::request::selector::Selector;
use crate::request::{RequestView, media_type};
use crate::verdict::{
    Dedupe, DuplicatePolicy, Endpoint, Reason, Rejection, SchemeSummary, Verdict, VerifiedEvent,
    id_text, type_text,
};
use body_start::BodyStart;
use check::{Check, SignedTime};
use event_type::{EventTypeLocation, FoundType};
use renewable::{NotRenewable, Renewable};
use signed_parts::SignedParts;
use timestamp::{MAX_VALIDITY, TimeLimits};

use crate::SignError;
use sha2::{Digest as _, Sha256};
use time::{Duration, OffsetDateTime};

/// For how long a used signature is still remembered after it has expired. A request that passes
/// verification at the last moment is checked for duplicates a little later.
const VALIDITY_MARGIN: Duration = Duration::minutes(5);

/// A compiled scheme. Most fields correspond to keys of its table, which
/// `docs/reference/verifiers.md` describes.
#[derive(Debug)]
pub(crate) struct Scheme {
    /// The values that a request must have for this scheme to apply.
    only_if: Vec<(Selector, String)>,
    pub(crate) check: Box<dyn Check>,
    pub(crate) limits: TimeLimits,
    pub(crate) address: PublicUrl,
    /// Whether the relay can renew the signatures. `None` if the scheme signs no time.
    pub(crate) renewal: Option<Result<Renewable, NotRenewable>>,
    challenges: Vec<HandshakeRule>,
    /// The texts that this scheme's handshakes sign for anybody, and that therefore prove nothing.
    /// The verifier adds the texts of its other schemes.
    pub(crate) open_texts: OpenTexts,
    /// `None` unless the provider signs other texts with the same secret.
    body_start: Option<BodyStart>,
    id: Vec<Selector>,
    id_join: Vec<Selector>,
    id_join_fallback: Vec<Selector>,
    id_with_event_type: bool,
    /// Where a request says which version of the event it contains.
    version: Vec<Selector>,
    duplicate_policy: DuplicatePolicy,
    has_one_time_token: bool,
    accepts_late_retries: bool,
    /// Where the body has its signed time. `None` unless the policy is
    /// [`DuplicatePolicy::SignedBody`].
    time_in_body: Option<Selector>,
    unique_bodies: bool,
    is_interactive: bool,
    is_interactive_without_id: bool,
    event_type: Vec<EventTypeLocation>,
    signed_parts: SignedParts,
    has_secret: bool,
    handshake_until: Option<OffsetDateTime>,
}

/// How to recognize that a signature is used again, so that the request counts as a duplicate.
struct ReplayGuard {
    dedupe: Dedupe,
    /// For how long a second use could pass the time limits.
    validity: Duration,
}

impl Scheme {
    pub(crate) fn renewable(&self) -> Option<Renewable> {
        self.renewal?.ok()
    }

    pub(crate) fn stores_secret(&self) -> bool {
        self.challenges
            .iter()
            .any(|rule| rule.store_secret.is_some())
    }

    /// Whether the request meets the conditions in `only_if`.
    pub(crate) fn applies(&self, view: &RequestView<'_>) -> Result<bool, Rejection> {
        for (selector, expected) in &self.only_if {
            let Some(value) = selector.get(view)? else {
                return Ok(false);
            };

            let is_match = if selector.is_header_named("content-type") {
                media_type(&value).eq_ignore_ascii_case(expected.as_bytes())
            } else {
                *value == *expected.as_bytes()
            };
            if !is_match {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Responds to unsigned handshakes. Called before any other check.
    pub(crate) fn unsigned_challenge(
        &self,
        view: &RequestView<'_>,
        now: OffsetDateTime,
    ) -> Option<Verdict> {
        if let Some(verdict) = self.check.challenge(view) {
            return Some(verdict);
        }

        let may_store = !self.has_secret || self.handshake_until.is_some_and(|until| now < until);
        self.challenges
            .iter()
            .filter(|rule| !rule.signed && (may_store || !rule.needs_no_secret))
            .find(|rule| rule.matches(view))
            .map(|rule| rule.respond(view))
    }

    /// Checks the signature, then the time. Then responds to a handshake or reads the event.
    pub(crate) fn verify(&self, view: &RequestView<'_>, now: OffsetDateTime) -> Verdict {
        let timestamp = match self.authenticate(view, now) {
            Ok(timestamp) => timestamp,
            Err(rejection) => return Verdict::Rejected(rejection),
        };

        let handshake = self
            .challenges
            .iter()
            .find(|rule| rule.signed && rule.matches(view));
        if let Some(handshake) = handshake {
            return handshake.respond(view);
        }
        if let Some(verdict) = self.check.respond(view) {
            return verdict;
        }

        let mut verified = self.read(view, timestamp);
        let guard = self
            .replay_guard(view)
            .or_else(|| self.late_retry_guard(&verified));
        if let Some(guard) = guard {
            verified.dedupe = Some(guard.dedupe);
            verified.min_dedupe_window = Some((guard.validity + VALIDITY_MARGIN).unsigned_abs());
        }
        Verdict::Ok(verified)
    }

    /// If the scheme's signatures must not be used twice, returns a guard that identifies the event
    /// by its signed content.
    ///
    /// Without the guard, an attacker could send a one-time token again with another body, or a
    /// signed body again with another id.
    fn replay_guard(&self, view: &RequestView<'_>) -> Option<ReplayGuard> {
        if let Some(time) = &self.time_in_body {
            let validity = self.validity_with_retries();
            let dedupe = Dedupe::Ids(vec![digest_without(time, view)]);
            return Some(ReplayGuard { dedupe, validity });
        }

        if !self.has_one_time_token {
            return None;
        }

        let validity = self.limits.validity();
        let dedupe = if self.duplicate_policy == DuplicatePolicy::AnyBody && validity.is_some() {
            let token = self.check.signed_token(view, SignedTime::Omitted)?;
            Dedupe::Ids(vec![hex::encode(token)])
        } else {
            Dedupe::SignedContent(self.check.signed_token(view, SignedTime::Included)?)
        };
        Some(ReplayGuard {
            dedupe,
            validity: validity.unwrap_or(MAX_VALIDITY),
        })
    }

    /// If the scheme accepts late retries, returns a guard that extends the usual detection of
    /// duplicates for as long as such a retry can arrive.
    ///
    /// Without the guard, anybody who can read events could replay a request once `dedupe_window`
    /// has ended.
    fn late_retry_guard(&self, verified: &VerifiedEvent) -> Option<ReplayGuard> {
        if !self.accepts_late_retries {
            return None;
        }

        Some(ReplayGuard {
            dedupe: verified.dedupe.clone()?,
            validity: self.validity_with_retries(),
        })
    }

    /// For how long after an event was stored a request for that event can still pass the time
    /// limits.
    ///
    /// This is twice the validity of one signature, because the provider may sign a retry again
    /// just before the first signature expires.
    fn validity_with_retries(&self) -> Duration {
        match self.limits.validity() {
            Some(validity) => MAX_VALIDITY.min(validity + validity),
            None => MAX_VALIDITY,
        }
    }

    /// Checks the signature, then the time limits. Returns the signed time, if there is one.
    fn authenticate(
        &self,
        view: &RequestView<'_>,
        now: OffsetDateTime,
    ) -> Result<Option<OffsetDateTime>, Rejection> {
        let signed_at = self
            .check
            .authenticate(view, now)
            .map_err(|rejection| self.explain_missing_secret(rejection))?;

        self.expect_event_text(view)?;

        let Some(signed_at) = signed_at else {
            return Ok(None);
        };
        self.limits.check(signed_at, now)?;

        // Without time limits, the signed time may be outside the range that can be stored. The
        // event then gets no timestamp.
        Ok(timestamp::storable(signed_at))
    }

    /// Rejects a request whose signature may have been made for something other than an event: by a
    /// handshake of the source, or by the provider for another purpose.
    pub(crate) fn expect_event_text(&self, view: &RequestView<'_>) -> Result<(), Rejection> {
        if !self.open_texts.0.is_empty() && self.check.covers_open_text(&self.open_texts, view) {
            return Err(Rejection::bad_signature(
                "the signature proves nothing, because a handshake of this source signs the same \
                 text for anybody",
            ));
        }

        match &self.body_start {
            Some(start) => start.check(view.request.body),
            None => Ok(()),
        }
    }

    /// Replaces "bad signature" with the real cause if the source still waits for its secret.
    fn explain_missing_secret(&self, rejection: Rejection) -> Rejection {
        let awaits_secret = !self.has_secret && self.stores_secret();
        if !awaits_secret || rejection.reason != Reason::BadSignature {
            return rejection;
        }

        let detail = "no secret is known yet: the source waits for the handshake in which the \
            provider sends it";
        Rejection::new(Reason::ConfigError, detail)
    }

    /// Signs a request as the provider would.
    pub(crate) fn sign(&self, message: &Message<'_>) -> Result<SigningChanges, SignError> {
        let view = message.view();
        let is_signed = self.check.is_present(&view) == Ok(true);
        let mut signed = SigningChanges::default();

        // If a signed request already has a header for the id or the type, add no other. For
        // example, a request with `webhook-id` does not also get `svix-id`.
        let type_headers = self.type_headers();
        for (locations, value) in [
            (&self.id, Some(message.id)),
            (&type_headers, message.event_type),
        ] {
            let has_own = is_signed
                && locations
                    .iter()
                    .any(|location| location.header().is_some() && location.is_in(&view));
            if !has_own && let Some(value) = value {
                signed.add_default(locations, value);
            }
        }

        if self.applies(&view) != Ok(true) {
            for (selector, value) in &self.only_if {
                signed.put(selector, value, message)?;
            }
        }
        self.check.sign(message, &mut signed)?;
        Ok(signed)
    }

    /// The headers in which the provider usually sends the event's type. They are listed at the
    /// start of `event_type`. A header that is listed after a field of the body is only a fallback,
    /// so signing doesn't set it.
    fn type_headers(&self) -> Vec<Selector> {
        self.event_type
            .iter()
            .map_while(|from| match from {
                EventTypeLocation::Value(location @ Selector::Header(_)) => Some(location.clone()),
                _ => None,
            })
            .collect()
    }

    pub(crate) fn has_type_in_body(&self) -> bool {
        self.event_type.iter().any(EventTypeLocation::in_body)
    }

    pub(crate) fn event_type(&self, view: &RequestView<'_>) -> Option<String> {
        Some(self.find_type(view)?.text)
    }

    fn find_type(&self, view: &RequestView<'_>) -> Option<FoundType> {
        event_type::read(&self.event_type, view).or_else(|| {
            Some(FoundType {
                text: type_text(self.check.event_type(view)?.as_bytes())?,
                searched: self.event_type.len(),
            })
        })
    }

    /// Reads the event's id and type from a genuine request.
    pub(crate) fn read(
        &self,
        view: &RequestView<'_>,
        timestamp: Option<OffsetDateTime>,
    ) -> VerifiedEvent {
        let found_type = self.find_type(view);
        let is_type_signed = found_type
            .as_ref()
            .is_some_and(|found| self.signed_parts.signs_types_before(found.searched));
        let event_type = found_type.map(|found| found.text);

        // A one-time token is used up by any request.
        let endpoint = if self.has_one_time_token {
            Endpoint::Unknown
        } else {
            self.signed_parts.endpoint(self.check.as_ref(), view)
        };

        let ids = self.ids(view);
        let is_interaction =
            self.is_interactive || (self.is_interactive_without_id && ids.is_empty());
        let provider_id = if ids.is_empty() {
            None
        } else {
            Some(ids.join("/"))
        };

        let dedupe = if ids.is_empty() {
            self.dedupe_by_content(view, timestamp)
        } else {
            Some(self.dedupe_by_ids(view, ids, event_type.as_deref()))
        };

        let scheme = self.renewable().map(|scheme| scheme.id);
        VerifiedEvent {
            timestamp,
            provider_id,
            event_type,
            dedupe,
            compares_type: is_type_signed && !self.has_one_time_token,
            endpoint,
            min_dedupe_window: None,
            duplicate_policy: self.duplicate_policy,
            is_interaction,
            scheme,
        }
    }

    /// The parts of the provider's id for this delivery. Empty if the request has no id.
    fn ids(&self, view: &RequestView<'_>) -> Vec<String> {
        let ids = if self.id_join.is_empty() {
            self.single_id(view).map(|id| vec![id])
        } else {
            all_id_parts(&self.id_join, view)
        };

        ids.or_else(|| all_id_parts(&self.id_join_fallback, view))
            .unwrap_or_default()
    }

    /// The first value that one of the selectors in `id` finds.
    fn single_id(&self, view: &RequestView<'_>) -> Option<String> {
        self.id.iter().find_map(|location| match location {
            Selector::Claim(name) => Some(id_text(self.check.claim(view, name)?.as_bytes())),
            _ => Some(id_text(&location.peek(view)?)),
        })
    }

    /// Identifies an event by its id, and by whatever else distinguishes events with that id.
    fn dedupe_by_ids(
        &self,
        view: &RequestView<'_>,
        mut ids: Vec<String>,
        event_type: Option<&str>,
    ) -> Dedupe {
        if self.id_with_event_type {
            ids.push(event_type.unwrap_or_default().to_owned());
        }

        // Two endpoints can get the same event in different API versions. Keep both events, because
        // a handler may ignore either version.
        if let Some(version) = self.version.iter().find_map(|location| location.peek(view)) {
            ids.push(id_text(&version));
        }

        if view.is_query_only() && self.duplicate_policy.compares_content() {
            // Without a body, the query is the event's content. Leave out an empty query and
            // anything after a second `?`, because Contentful doesn't sign them.
            let query = view.request.target.split('?').nth(1).unwrap_or_default();
            if !query.is_empty() {
                ids.push(query.to_owned());
            }
        }
        Dedupe::Ids(ids)
    }

    /// Identifies an event that has no id. `None` if different events can have the same content.
    fn dedupe_by_content(
        &self,
        view: &RequestView<'_>,
        timestamp: Option<OffsetDateTime>,
    ) -> Option<Dedupe> {
        // Prefer the body, because it also identifies a retry that was signed with a new time.
        if self.unique_bodies {
            return Some(Dedupe::Body);
        }

        if timestamp.is_some()
            && !self.check.is_reusable()
            && let Some(digest) = self.check.content_digest(view)
        {
            return Some(Dedupe::SignedContent(digest));
        }
        None
    }

    pub(crate) fn summary(&self) -> SchemeSummary {
        let coverage = self.check.coverage();
        let max_age = if coverage.covers_time {
            self.limits.max_age.map(Duration::whole_seconds)
        } else {
            None
        };

        let id_event_type = if self.id_with_event_type {
            self.event_type
                .iter()
                .map(EventTypeLocation::spelling)
                .collect()
        } else {
            Vec::new()
        };
        let id = if self.id_join.is_empty() {
            &self.id
        } else {
            &self.id_join
        };

        SchemeSummary {
            description: coverage.what,
            body_protected: coverage.body_warning.is_none(),
            is_reusable: self.check.is_reusable(),
            time_protected: coverage.covers_time,
            age_protected: max_age.is_some(),
            max_age,
            id: id.iter().map(Selector::spelling).collect(),
            id_event_type,
            version: self.version.iter().map(Selector::spelling).collect(),
            duplicate_policy: self.duplicate_policy,
            compares_url: !self.signed_parts.prevents_replays(),
            unique_bodies: self.unique_bodies,
            has_one_time_token: self.has_one_time_token,
            accepts_late_retries: self.accepts_late_retries,
            is_interactive: self.is_interactive,
            handshakes: self
                .challenges
                .iter()
                .map(|rule| rule.kind)
                .chain(self.check.handshake_kind())
                .collect(),
        }
    }
}

/// The value of each selector, as the parts of a composite id. `None` if any value is missing.
fn all_id_parts(selectors: &[Selector], view: &RequestView<'_>) -> Option<Vec<String>> {
    selectors
        .iter()
        .map(|selector| selector.peek(view).map(|id| id_text(&id)))
        .collect()
}

/// SHA-256 of the body, leaving out the value that the selector points to.
///
/// If the value contains JSON escapes, the whole body is hashed. Decoding copies such a value, so
/// its position in the body is unknown.
fn digest_without(selector: &Selector, view: &RequestView<'_>) -> String {
    let body = view.request.body;
    let mut hash = Sha256::new();

    if let Some(value) = selector.peek(view)
        && let Some((before, after)) = split_around(body, &value)
    {
        hash.update(before);
        hash.update(after);
    } else {
        hash.update(body);
    }
    hex::encode(hash.finalize())
}
