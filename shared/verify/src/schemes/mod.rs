//! A compiled table of the configuration: how to verify a request, and what to read from it afterwards.

mod basic;
pub(crate) mod check;
mod event_type;
mod jws;
pub(crate) mod renewable;
mod signature;
mod signature_header;
pub(crate) mod special;
pub(crate) mod template;
pub(crate) mod timestamp;
mod token;
pub(crate) mod transform;

use crate::config::fields::Fields;
use crate::config::settings::Settings;
use crate::handshake::{self, Challenge, OpenTexts};
use crate::message::{Message, Signed};
use crate::request::address::Address;
use crate::request::selector::{self, Selector};
use crate::request::{View, media_type};
use crate::verdict::{
    Dedupe, DuplicatePolicy, Reason, Rejection, Summary, Verdict, Verified, id_text, type_text,
};
use check::{Check, Context, SignedTime, SignsUrl, TimeFrom, TimeRule};
use event_type::TypeFrom;
use renewable::{NotRenewable, Renewable};
use timestamp::{Limits, MAX_VALIDITY, Unit};

use crate::{Secret, SignError};
use serde_json::{Map, Value};
use sha2::{Digest as _, Sha256};
use time::{Duration, OffsetDateTime};

/// More than any rotation needs.
const MAX_SECRETS: usize = 10;

/// A request that is verified in the last moment of its validity is compared with earlier ones a little later.
const VALIDITY_MARGIN: Duration = Duration::minutes(5);

#[derive(Debug)]
pub(crate) struct Scheme {
    only_if: Vec<(Selector, String)>,
    pub(crate) check: Box<dyn Check>,
    pub(crate) limits: Limits,
    pub(crate) address: Address,
    /// `None` if the scheme signs no time.
    pub(crate) renewal: Option<Result<Renewable, NotRenewable>>,
    challenges: Vec<Challenge>,
    /// What the handshakes of this table sign for anybody. A verifier adds those of its other tables.
    pub(crate) open_texts: OpenTexts,
    id: Vec<Selector>,
    id_join: Vec<Selector>,
    id_join_fallback: Vec<Selector>,
    id_with_event_type: bool,
    duplicate_policy: DuplicatePolicy,
    has_one_time_token: bool,
    /// Where the body has its signed time. Set only for [`DuplicatePolicy::SignedBody`].
    time_in_body: Option<Selector>,
    unique_bodies: bool,
    is_interactive: bool,
    event_type: Vec<TypeFrom>,
    has_secret: bool,
    handshake_until: Option<OffsetDateTime>,
}

impl Scheme {
    /// Compiles one table. Returns `None` if it is invalid; the report has the reasons.
    pub(crate) fn compile(fields: Fields<'_>, settings: &Settings) -> Option<Self> {
        let secrets = secrets(&fields, settings);
        if secrets.len() > MAX_SECRETS {
            fields.report.error(
                "secrets",
                format!("must have at most {MAX_SECRETS} entries"),
            );
        }
        let address = address(&fields, settings);
        let time = time_rule(&fields, settings);
        let id = fields.parsed("id", Selector::parse);
        let challenges = handshake::read(&fields, settings, &secrets);
        let awaits_secret = challenges.iter().any(|rule| rule.store_secret.is_some());
        let context = Context {
            settings,
            fields: &fields,
            secrets: &secrets,
            address: &address,
            time: &time,
            id: &id,
            awaits_secret,
        };
        let check = check(&context);
        if secrets.is_empty() && awaits_secret {
            fields
                .report
                .warn("no secret yet: the source waits for the provider's handshake");
        }
        let signs_body = check
            .as_ref()
            .is_none_or(|check| check.coverage().exposed.is_none());
        let open_texts = challenges
            .iter()
            .flat_map(|rule| rule.open_texts(signs_body, fields.report));
        let open_texts = OpenTexts(
            open_texts
                .chain(check.as_ref().and_then(|check| check.open_text()))
                .collect(),
        );
        let duplicate_policy = fields.named("duplicates", &DuplicatePolicy::NAMES);
        let scheme = check.map(|check| Self {
            has_one_time_token: has_one_time_token(check.as_ref(), duplicate_policy),
            time_in_body: duplicate_policy
                .filter(|policy| *policy == DuplicatePolicy::SignedBody)
                .and_then(|_| time_in_body(&fields, &time, signs_body)),
            only_if: only_if(&fields),
            renewal: check.coverage().time.then(|| {
                let SignsUrl(signs_url) = check.renewable()?;
                let tolerance = time.sdk_max_age.map(Duration::unsigned_abs);
                Ok(Renewable::new(
                    &fields,
                    signs_url.then(|| address.url("")),
                    tolerance,
                ))
            }),
            address: address.clone(),
            check,
            limits: time.limits,
            challenges,
            open_texts,
            id: id.clone(),
            id_join: fields.parsed("id_join", Selector::parse),
            id_join_fallback: fields.parsed("id_join_fallback", Selector::parse),
            id_with_event_type: fields.flag("id_with_event_type", false),
            duplicate_policy: duplicate_policy.unwrap_or_default(),
            unique_bodies: fields.flag("unique_bodies", false),
            is_interactive: fields.flag("interactive", false),
            event_type: fields.parsed("event_type", TypeFrom::parse),
            has_secret: !secrets.is_empty(),
            handshake_until: settings.handshake_until,
        });
        for key in ["type", "preset", "ack", "reject", "body_size_limit"] {
            let _ = fields.raw(key);
        }
        fields.finish();
        scheme
    }

    pub(crate) fn renewable(&self) -> Option<Renewable> {
        self.renewal?.ok()
    }

    pub(crate) fn stores_secret(&self) -> bool {
        self.challenges
            .iter()
            .any(|rule| rule.store_secret.is_some())
    }

    pub(crate) fn applies(&self, view: &View<'_>) -> Result<bool, Rejection> {
        for (selector, wanted) in &self.only_if {
            let Some(value) = selector.get(view)? else {
                return Ok(false);
            };
            let is_type = matches!(selector, Selector::Header(name) if name.eq_ignore_ascii_case("content-type"));
            let same = if is_type {
                media_type(&value).eq_ignore_ascii_case(wanted.as_bytes())
            } else {
                *value == *wanted.as_bytes()
            };
            if !same {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Responds to unsigned handshakes. Called before any other check.
    pub(crate) fn unsigned_challenge(
        &self,
        view: &View<'_>,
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
    pub(crate) fn verify(&self, view: &View<'_>, now: OffsetDateTime) -> Verdict {
        match self.genuine(view, now) {
            Err(rejection) => Verdict::Rejected(rejection),
            Ok(timestamp) => {
                let rule = self
                    .challenges
                    .iter()
                    .find(|rule| rule.signed && rule.matches(view));
                let response = rule
                    .map(|rule| rule.respond(view))
                    .or_else(|| self.check.respond(view));
                response
                    .unwrap_or_else(|| Verdict::Ok(self.use_once(view, self.read(view, timestamp))))
            }
        }
    }

    /// Identifies an event by what is signed, if its signature must not be used twice: a one-time token fits every body,
    /// and a signed body fits every id.
    fn use_once(&self, view: &View<'_>, verified: Verified) -> Verified {
        if let Some(time) = &self.time_in_body {
            // The window starts at the stored event. A retry may be signed anew while that event's signature is valid.
            let validity = self
                .limits
                .validity()
                .map_or(MAX_VALIDITY, |one| MAX_VALIDITY.min(one + one));
            return Verified {
                dedupe: Some(Dedupe::Ids(vec![digest_without(time, view)])),
                min_dedupe_window: Some((validity + VALIDITY_MARGIN).unsigned_abs()),
                ..verified
            };
        }
        if !self.has_one_time_token {
            return verified;
        }
        let validity = self.limits.validity();
        let dedupe = if self.duplicate_policy == DuplicatePolicy::AnyBody && validity.is_some() {
            self.check
                .signed_token(view, SignedTime::Omitted)
                .map(|token| Dedupe::Ids(vec![hex::encode(token)]))
        } else {
            self.check
                .signed_token(view, SignedTime::Included)
                .map(Dedupe::SignedContent)
        };
        let window = (validity.unwrap_or(MAX_VALIDITY) + VALIDITY_MARGIN).unsigned_abs();
        match dedupe {
            Some(_) => Verified {
                dedupe,
                min_dedupe_window: Some(window),
                ..verified
            },
            None => verified,
        }
    }

    fn genuine(
        &self,
        view: &View<'_>,
        now: OffsetDateTime,
    ) -> Result<Option<OffsetDateTime>, Rejection> {
        let proved = self
            .check
            .prove(view, now)
            .map_err(|rejection| self.explain_missing_secret(rejection));
        let signed_at = proved?;
        if self.signs_open_text(view) {
            return Err(Rejection::bad_signature(
                "the signature proves nothing, because a handshake of this source signs the same text for anybody",
            ));
        }
        let Some(signed_at) = signed_at else {
            return Ok(None);
        };
        self.limits.check(signed_at, now)?;
        // Without time limits the time may be too far away to be stored. The event then has none.
        Ok(timestamp::storable(signed_at))
    }

    /// Whether anybody could have obtained the request's signature from a handshake.
    pub(crate) fn signs_open_text(&self, view: &View<'_>) -> bool {
        !self.open_texts.0.is_empty() && self.check.signs_any_of(&self.open_texts, view)
    }

    /// Without a secret no signature can match. Explains that the source waits for the provider to send it.
    fn explain_missing_secret(&self, rejection: Rejection) -> Rejection {
        let waits = !self.has_secret && self.stores_secret();
        if !waits || rejection.reason != Reason::BadSignature {
            return rejection;
        }
        let detail = "no secret is known yet: the source waits for the handshake in which the provider sends it";
        Rejection::new(Reason::ConfigError, detail)
    }

    /// Signs a request as the provider would.
    pub(crate) fn sign(&self, message: &Message<'_>) -> Result<Signed, SignError> {
        let mut signed = Signed::default();
        signed.add_default(&self.id, message.id);
        // Only where the provider itself sends the type. Later selectors are for variants, such as GitLab's.
        if let (Some(event_type), [TypeFrom::Value(usual), ..]) =
            (message.event_type, self.event_type.as_slice())
        {
            signed.add_default(std::slice::from_ref(usual), event_type);
        }
        for (selector, value) in &self.only_if {
            signed.put(selector, value, message)?;
        }
        self.check.sign(message, &mut signed)?;
        Ok(signed)
    }

    pub(crate) fn has_type_in_body(&self) -> bool {
        self.event_type.iter().any(TypeFrom::in_body)
    }

    pub(crate) fn event_type(&self, view: &View<'_>) -> Option<String> {
        event_type::read(&self.event_type, view)
            .or_else(|| type_text(self.check.event_type(view)?.as_bytes()))
    }

    pub(crate) fn read(&self, view: &View<'_>, timestamp: Option<OffsetDateTime>) -> Verified {
        let event_type = self.event_type(view);
        let join = |parts: &[Selector]| -> Vec<String> {
            let parts = parts
                .iter()
                .map(|selector| selector.peek(view).map(|id| id_text(&id)));
            parts.collect::<Option<_>>().unwrap_or_default()
        };
        let mut ids: Vec<String> = if self.id_join.is_empty() {
            selector::peek_first(&self.id, view)
                .iter()
                .map(|id| id_text(id))
                .collect()
        } else {
            join(&self.id_join)
        };
        if ids.is_empty() {
            ids = join(&self.id_join_fallback);
        }
        let delivery_id = (!ids.is_empty()).then(|| ids.join("/"));
        let dedupe = if !ids.is_empty() {
            ids.extend(
                self.id_with_event_type
                    .then(|| event_type.clone().unwrap_or_default()),
            );
            if view.is_query_only() && self.duplicate_policy.compares_content() {
                // Contentful signs neither an empty query nor what follows a second `?`.
                let query = view.request.target.split('?').nth(1);
                ids.extend(query.filter(|query| !query.is_empty()).map(str::to_owned));
            }
            Some(Dedupe::Ids(ids))
        } else {
            let content = timestamp
                .filter(|_| !self.check.is_reusable())
                .and_then(|_| self.check.content(view));
            content
                .map(Dedupe::SignedContent)
                .or(self.unique_bodies.then_some(Dedupe::Body))
        };
        let scheme = self.renewable().map(|scheme| scheme.id);
        Verified {
            timestamp,
            delivery_id,
            event_type,
            dedupe,
            min_dedupe_window: None,
            duplicate_policy: self.duplicate_policy,
            is_interaction: self.is_interactive,
            scheme,
        }
    }

    pub(crate) fn summary(&self) -> Summary {
        let coverage = self.check.coverage();
        let max_age = self
            .limits
            .max_age
            .filter(|_| coverage.time)
            .map(Duration::whole_seconds);
        let id = if self.id_join.is_empty() {
            &self.id
        } else {
            &self.id_join
        };
        Summary {
            what: coverage.what,
            body_protected: coverage.exposed.is_none(),
            is_reusable: self.check.is_reusable(),
            time_protected: coverage.time,
            age_protected: max_age.is_some(),
            max_age,
            id: id.iter().map(Selector::spelling).collect(),
            id_event_type: self
                .event_type
                .iter()
                .filter(|_| self.id_with_event_type)
                .map(TypeFrom::spelling)
                .collect(),
            duplicate_policy: self.duplicate_policy,
            unique_bodies: self.unique_bodies,
            has_one_time_token: self.has_one_time_token,
            is_interactive: self.is_interactive,
            handshakes: self
                .challenges
                .iter()
                .map(|rule| rule.kind)
                .chain(self.check.handshake())
                .collect(),
        }
    }
}

/// Whether each signature belongs to one event, although it does not cover the body. Dropping events by a value that the
/// provider reuses would lose them, so this requires a signed id. Unless the id alone identifies an event, it also
/// requires a signed time.
fn has_one_time_token(check: &dyn Check, duplicates: Option<DuplicatePolicy>) -> bool {
    check.signs_id_without_body()
        && match duplicates {
            None => check.coverage().time,
            Some(DuplicatePolicy::AnyBody) => true,
            Some(
                DuplicatePolicy::SameBody
                | DuplicatePolicy::Redelivery
                | DuplicatePolicy::SignedBody,
            ) => false,
        }
}

fn time_in_body(fields: &Fields<'_>, time: &TimeRule, signs_body: bool) -> Option<Selector> {
    if let TimeFrom::Selectors(selectors) = &time.from
        && let [selector @ Selector::Json(_)] = selectors.as_slice()
        && signs_body
    {
        return Some(selector.clone());
    }
    let message = "`signed_body` needs {body} in `signed`, and one `json:` selector in `timestamp.from`; otherwise use `same_body`";
    fields.error("duplicates", message);
    None
}

/// SHA-256 of the body without one value. A value with escapes stays in, because it is no slice of the body.
fn digest_without(selector: &Selector, view: &View<'_>) -> String {
    let body = view.request.body;
    let around = selector.peek(view).and_then(|value| {
        let start = value.as_ptr().addr().checked_sub(body.as_ptr().addr())?;
        body.get(..start).zip(body.get(start + value.len()..))
    });
    let (before, after) = around.unwrap_or((body, &[]));
    hex::encode(
        Sha256::new()
            .chain_update(before)
            .chain_update(after)
            .finalize(),
    )
}

fn check(context: &Context<'_>) -> Option<Box<dyn Check>> {
    let fields = context.fields;
    let Some(kind) = fields.text("type") else {
        if !fields.has("type") {
            fields.error("type", "is required, unless `preset` names a provider");
        }
        return None;
    };
    match kind {
        "hmac" | "hash" | "ed25519" | "ecdsa_p256_sha256" => signature::compile(context, kind),
        "jws" => jws::compile(context),
        "token" => token::compile(context),
        "basic" => basic::compile(context),
        other => special::compile(other, context),
    }
}

/// The table's own secrets, or else the source's.
pub(crate) fn secrets(fields: &Fields<'_>, settings: &Settings) -> Vec<Secret> {
    let own = ["secret", "secrets"]
        .iter()
        .flat_map(|key| fields.texts(key))
        .map(Secret::from)
        .collect();
    if fields.has("secret") || fields.has("secrets") {
        own
    } else {
        settings.secrets.clone()
    }
}

/// The public URL: the table's own, or else the source's, or else one derived from the relay's.
pub(crate) fn address(fields: &Fields<'_>, settings: &Settings) -> Address {
    let in_table = fields.text("url");
    let own = in_table.or(settings.public_url.as_deref());
    Address::new(own, settings.base_url.as_deref()).unwrap_or_else(|message| {
        match in_table {
            Some(_) => fields.error("url", message),
            None => fields.report.error("public_url", message),
        }
        Address::Unknown
    })
}

fn only_if(fields: &Fields<'_>) -> Vec<(Selector, String)> {
    fields.entries(
        "only_if",
        "must map selectors to values",
        |selector, wanted| {
            let text = selector::scalar(wanted)
                .ok_or_else(|| format!("the value of `{selector}` must be a string"))?;
            Ok((
                Selector::parse(selector)?,
                String::from_utf8_lossy(&text).into_owned(),
            ))
        },
    )
}

/// The tolerance of the libraries of Stripe and Standard Webhooks.
const DEFAULT_MAX_AGE: Duration = Duration::seconds(300);

/// Longer limits cause a warning, because replayed requests are accepted for longer than most users expect.
const LONG_AGE: Duration = Duration::hours(24);

/// Whether this table reads a signed time. Some types do so without a `timestamp` key.
pub(crate) fn reads_time(table: &Map<String, Value>) -> bool {
    let kind = table.get("type").and_then(Value::as_str);
    table.contains_key("timestamp") || matches!(kind, Some("contentful" | "paypal" | "sns"))
}

pub(crate) fn time_rule(fields: &Fields<'_>, settings: &Settings) -> TimeRule {
    let Some(table) = fields.table("timestamp") else {
        let limits = Limits {
            max_age: None,
            max_future: None,
        };
        return TimeRule {
            from: TimeFrom::Nowhere,
            unit: Unit::Seconds,
            limits,
            sdk_max_age: None,
            stale_after: None,
        };
    };
    let unit = table.named("unit", &Unit::NAMES).unwrap_or(Unit::Seconds);
    let from = match table.texts("from").as_slice() {
        [] => TimeFrom::Nowhere,
        ["signature"] => TimeFrom::Signature,
        _ => TimeFrom::Selectors(table.parsed("from", Selector::parse)),
    };
    let default_age = settings
        .default_skew
        .and_then(|window| Duration::try_from(window).ok());
    let written_age = seconds(&table, "max_age");
    let own_age = written_age.unwrap_or(Some(default_age.unwrap_or(DEFAULT_MAX_AGE)));
    let own_future = seconds(&table, "max_future");
    let sdk_max_age = seconds(&table, "sdk_max_age").or(written_age).flatten();
    let own_stale = seconds(&table, "stale_after").flatten();
    table.finish();
    let window = settings.skew_window.filter(|window| !window.is_zero());
    let window = window.and_then(|window| Duration::try_from(window).ok());
    if let (None, Some(Some(own)), Some(default)) = (window, written_age, default_age)
        && own != default
    {
        fields.report.warn(format!(
            "the top-level skew_window ({} s) does not apply, because this scheme has its own limit of {} s; set \
             skew_window on the source to change it",
            default.whole_seconds(),
            own.whole_seconds()
        ));
    }
    let max_age = window.map_or(own_age, Some);
    let limits = Limits {
        max_age,
        max_future: own_future.unwrap_or(max_age),
    };
    match max_age {
        None => fields
            .report
            .warn("the age of a request is not limited, so it can be replayed at any time"),
        Some(age) if age > LONG_AGE => {
            fields.report.warn(format!(
                "requests are accepted for {} hours",
                age.whole_hours()
            ));
        }
        Some(_) => {}
    }
    let stale_after = window.or(own_stale.into_iter().chain(max_age).min());
    TimeRule {
        from,
        unit,
        limits,
        sdk_max_age,
        stale_after,
    }
}

/// Reads a number of seconds. The inner `None` (`null`) means no limit, the outer one a missing or invalid key.
fn seconds(table: &Fields<'_>, key: &str) -> Option<Option<Duration>> {
    match table.raw(key)? {
        Value::Null => Some(None),
        Value::Number(number) if number.as_f64().is_some_and(|n| (0.0..=1e10).contains(&n)) => {
            Some(number.as_f64().map(Duration::seconds_f64))
        }
        _ => {
            table.error(key, "must be a number of seconds, or null for no limit");
            None
        }
    }
}
