//! Verifies, creates and renews signatures for the scheme types `hmac`, `hash`, `ed25519` and
//! `ecdsa_p256_sha256`. A template such as `{timestamp}.{body}` defines the text that they sign.

mod compile;

pub(super) use compile::{compile, format};

use super::check::{Check, Coverage, SignedTime, SignsUrl};
use super::hook0::Hook0Signature;
use super::renewable::{self, NotRenewable, RenewedSignature};
use super::signature_header::{OfferedSignatures, SignatureFormat};
use super::signed_parts::endpoint_id;
use super::template::{Template, TemplatePiece, TemplateValues};
use super::timestamp::{TimeLocation, TimeUnit};
use super::transform::hubspot_decode;
use crate::SignError;
use crate::handshake::OpenTexts;
use crate::keys::algorithm::{Algorithm, any_equal};
use crate::keys::mac::Sink;
use crate::message::{Message, SigningChanges};
use crate::request::public_url::{self, PublicUrl};
use crate::request::selector::{self, Selector};
use crate::request::{Request, RequestView};
use crate::verdict::{Reason, Rejection};
use sha2::{Digest as _, Sha256};
use std::borrow::Cow;
use time::{Duration, OffsetDateTime};

#[derive(Debug)]
struct TemplateCheck {
    algorithm: Algorithm,
    /// The locations where the signature may be.
    signature: Vec<Selector>,
    /// Whether to try the signatures at all these locations, instead of only at the first location
    /// that has a value.
    signature_any: bool,
    format: SignatureFormat,
    /// The texts that the provider may have signed. One match is enough.
    templates: Vec<Template>,
    /// Whether the signature header may also have a [`Hook0Signature`].
    accepts_hook0_v1: bool,
    time: TimeLocation,
    unit: TimeUnit,
    id: Vec<Selector>,
    /// Other values that a request must have.
    require: Vec<(Selector, String)>,
    address: PublicUrl,
    secrets_are_newest_first: bool,
    /// The [`endpoint_id`] of each secret. Empty unless the secrets may belong to several webhooks.
    secret_endpoints: Vec<i64>,
}

const UNKNOWN_URL: &str =
    "this scheme signs the URL: set `public_url` to the one entered at the provider";

fn signs_id(templates: &[Template]) -> bool {
    templates
        .iter()
        .any(|template| template.contains(&TemplatePiece::Id))
}

/// Reads a timestamp that is outside the signature header.
fn required_timestamp<'v>(
    selectors: &[Selector],
    view: &'v RequestView<'_>,
) -> Result<Cow<'v, [u8]>, Rejection> {
    selector::required(selectors, view).map_err(|rejection| {
        // A time missing from the body means a malformed body, not a missing header.
        let is_missing = rejection.reason == Reason::MissingHeader;
        if is_missing && selectors.iter().all(Selector::in_body) {
            return Rejection::malformed(rejection.detail);
        }
        rejection
    })
}

/// The parts of a request that are read before anything is hashed.
struct SignatureInput<'v, 'r> {
    /// The decoded signatures in the request.
    candidates: Vec<Vec<u8>>,
    hook0_v1: Option<Hook0Signature>,
    /// The signed time, as a duration since 1970.
    time: Option<Duration>,
    template_values: TemplateValues<'v, 'r>,
}

impl TemplateCheck {
    /// The request's signature headers or fields, not yet parsed.
    fn signatures<'v>(&self, view: &'v RequestView<'_>) -> Result<Vec<Cow<'v, [u8]>>, Rejection> {
        let mut values = Vec::new();
        for selector in &self.signature {
            let allows_several = self.signature_any
                || self.format.has_several()
                || matches!(selector, Selector::HeaderFamily(_));
            if allows_several {
                // Among several signatures, an unreadable one is ignored.
                values.extend(selector.all(view));
            } else {
                values.extend(selector.get(view)?);
            }

            if !values.is_empty() && !self.signature_any {
                break;
            }
        }
        Ok(values)
    }

    /// Checks that the signature, the time and the id are present where needed, then parses them.
    fn read<'v, 'r>(
        &'v self,
        view: &'v RequestView<'r>,
    ) -> Result<SignatureInput<'v, 'r>, Rejection> {
        let signatures = self.signatures(view)?;
        if signatures.is_empty() {
            return Err(Rejection::missing(self.credential_name()));
        }

        let separate_time = match &self.time {
            TimeLocation::Selectors(selectors) => Some(required_timestamp(selectors, view)?),
            TimeLocation::Nowhere | TimeLocation::Signature => None,
        };

        let id = if signs_id(&self.templates) {
            Some(selector::required(&self.id, view)?)
        } else {
            None
        };

        let mut offered = OfferedSignatures::default();
        for value in &signatures {
            self.format.read(value, &mut offered)?;
        }
        if self.format.has_time() && offered.time.is_none() {
            return Err(Rejection::malformed(
                "the signature header has no timestamp",
            ));
        }

        let timestamp = separate_time.or(offered.time.map(Cow::Owned));
        let time = match &timestamp {
            Some(text) => Some(self.unit.read(text).ok_or_else(|| self.unreadable_time())?),
            None => None,
        };

        let hook0_v1 = if self.accepts_hook0_v1 && timestamp.is_some() {
            Hook0Signature::read(&signatures[0], view)
        } else {
            None
        };

        let template_values = TemplateValues {
            view,
            timestamp,
            id,
            address: &self.address,
        };
        Ok(SignatureInput {
            candidates: offered.candidates,
            hook0_v1,
            time,
            template_values,
        })
    }

    fn time_selectors(&self) -> &[Selector] {
        match &self.time {
            TimeLocation::Selectors(selectors) => selectors,
            TimeLocation::Nowhere | TimeLocation::Signature => &[],
        }
    }

    /// The signature for each template and, within that, for each secret.
    fn all_signatures(&self, template_values: &TemplateValues<'_, '_>) -> Option<Vec<Vec<u8>>> {
        let mut signatures = Vec::new();
        for template in &self.templates {
            signatures.extend(self.sign_template(template, template_values).ok()?);
        }
        Some(signatures)
    }

    /// Signs the text of one template with each secret.
    fn sign_template(
        &self,
        template: &Template,
        template_values: &TemplateValues<'_, '_>,
    ) -> Result<Vec<Vec<u8>>, Rejection> {
        self.algorithm
            .sign(|secret, sink| template.feed(template_values, secret, sink))
    }

    /// Whether one of the request's signatures was made over this template's text.
    fn is_signed_with(&self, template: &Template, input: &SignatureInput<'_, '_>) -> bool {
        let feed = |secret: &[u8], sink: &mut Sink<'_>| {
            template.feed(&input.template_values, secret, sink)
        };
        self.algorithm.matches(&input.candidates, 0, feed) == Ok(true)
    }

    /// Rejects a request that this template cannot verify, whatever its signature is.
    fn check_template_applies(
        &self,
        template: &Template,
        view: &RequestView<'_>,
    ) -> Result<(), Rejection> {
        if template.needs_url() && !self.address.is_known() {
            return Err(Rejection::new(Reason::ConfigError, UNKNOWN_URL));
        }
        if let Some(rejection) = reject_empty_signed_text(template, view) {
            return Err(rejection);
        }
        if template.signs_form_payload() && !begins_like_form(view.request.body) {
            return Err(Rejection::bad_signature(
                "a form field is signed, but the body is not a form",
            ));
        }
        Ok(())
    }

    /// Adds what a request needs before it is signed: the required values, the time and the id.
    fn put_signed_values(
        &self,
        template: &Template,
        time: &str,
        message: &Message<'_>,
        changes: &mut SigningChanges,
    ) -> Result<(), SignError> {
        for (selector, value) in &self.require {
            changes.put(selector, value, message)?;
        }

        if let TimeLocation::Selectors(selectors) = &self.time {
            changes.put_all(selectors, time, message)?;
        }

        // An id in the body, such as Mailgun's token, is part of the event and stays.
        let needs_id_field = template
            .fields()
            .filter(|field| self.id.first() == Some(*field))
            .any(|field| !field.in_body() || !field.is_in(&message.view()));
        if template.contains(&TemplatePiece::Id) || needs_id_field {
            changes.put_all(&self.id, message.id, message)?;
        }
        Ok(())
    }

    /// The new signatures that replace the `offered` ones, made with the same secrets. `None` if no
    /// configured secret made any offered signature.
    ///
    /// `old` and `new` are [`Self::all_signatures`] of `text_count` texts, for the old and the new
    /// time.
    fn renewed_signatures(
        &self,
        offered: &[Vec<u8>],
        old: &[Vec<u8>],
        new: &[Vec<u8>],
        text_count: usize,
    ) -> Option<Vec<Vec<u8>>> {
        let secret_count = old.len().checked_div(text_count)?;

        let mut renewed_signatures = Vec::new();
        for (index, signature) in old.iter().enumerate() {
            if !bool::from(any_equal(offered, signature)) {
                continue;
            }

            // Also sign with the secrets that are newer than the first match. Later matches add no
            // such secrets, because the same secret can appear again further down the list.
            if self.secrets_are_newest_first && renewed_signatures.is_empty() {
                let newest = index - index % secret_count;
                renewed_signatures.extend_from_slice(&new[newest..index]);
            }
            if !renewed_signatures.contains(&new[index]) {
                renewed_signatures.push(new[index].clone());
            }
        }

        if renewed_signatures.is_empty() {
            return None;
        }
        Some(renewed_signatures)
    }

    /// The header's entries for a new [`Hook0Signature`]. `None` unless a configured secret made the
    /// old one, because nothing else vouches for the headers that it names.
    fn renewed_hook0_entries(
        &self,
        signature: &Hook0Signature,
        values: &TemplateValues<'_, '_>,
        new_time: &str,
    ) -> Option<String> {
        let body = values.view.request.body;
        let old = signature.sign(&self.algorithm, values.timestamp.as_deref()?, body);
        let new = signature.sign(&self.algorithm, new_time.as_bytes(), body);

        let offered = std::slice::from_ref(&signature.offered);
        let renewed = self.renewed_signatures(offered, &old, &new, 1)?;
        Some(signature.entries(renewed.first()?))
    }

    fn has_id_without_body(&self, template: &Template) -> bool {
        let has_id = template.contains(&TemplatePiece::Id)
            || template.fields().any(|field| self.id.contains(field));
        has_id && !template.covers_body()
    }

    fn unreadable_time(&self) -> Rejection {
        let location = match &self.time {
            TimeLocation::Selectors(selectors) => selector::describe(selectors),
            TimeLocation::Nowhere | TimeLocation::Signature => {
                "the timestamp in the signature header".into()
            }
        };
        Rejection::malformed(format!("{location} is not in this scheme's time format"))
    }

    /// A rejection that names a missing header, if every template signs a header that the request
    /// lacks.
    ///
    /// Verification treats a missing header as an empty text. So if no signature matched, the
    /// likely cause is that the header was lost in transit.
    fn missing_signed_header(&self, view: &RequestView<'_>) -> Option<Rejection> {
        let missing_headers: Vec<&Selector> = self
            .templates
            .iter()
            .map(|template| first_missing_header(template, view))
            .collect::<Option<_>>()?;

        let name = missing_headers.first()?;
        Some(Rejection::missing(format!(
            "{name}, which is part of the signed text,"
        )))
    }
}

fn first_missing_header<'t>(
    template: &'t Template,
    view: &RequestView<'_>,
) -> Option<&'t Selector> {
    template
        .fields()
        .filter(|selector| matches!(selector, Selector::Header(_)))
        .find(|selector| matches!(selector.get(view), Ok(None)))
}

/// SHA-256 of a template's text, without any secret.
fn text_digest(template: &Template, template_values: &TemplateValues<'_, '_>) -> Option<[u8; 32]> {
    let mut hash = Sha256::new();
    template
        .feed(template_values, b"", &mut |bytes| hash.update(bytes))
        .ok()?;
    Some(hash.finalize().into())
}

/// Rejects a request that has none of the signed body fields. A signature over nothing would be
/// valid for any body.
fn reject_empty_signed_text(template: &Template, view: &RequestView<'_>) -> Option<Rejection> {
    if template.covers_body() {
        return None;
    }

    let mut fields = template
        .fields()
        .filter(|selector| selector.in_body())
        .peekable();
    let first = *fields.peek()?;

    if fields.all(|selector| matches!(selector.get(view), Ok(None))) {
        return Some(Rejection::missing(first));
    }
    None
}

/// Whether a body begins with a field's name or a multipart boundary.
///
/// An attacker could otherwise embed a signed form field in a string of forged JSON, and a handler
/// may parse that body as JSON whatever its content type.
fn begins_like_form(body: &[u8]) -> bool {
    match body.first() {
        Some(byte) => byte.is_ascii_alphanumeric() || b"_-%".contains(byte),
        None => true,
    }
}

impl Check for TemplateCheck {
    fn is_present(&self, view: &RequestView<'_>) -> Result<bool, Rejection> {
        Ok(!self.signatures(view)?.is_empty())
    }

    fn recognizes(&self, view: &RequestView<'_>) -> bool {
        let Ok(input) = self.read(view) else {
            return false;
        };

        // Cloudinary's SHA-1 and SHA-256 signatures differ only in length, so sign an empty text to
        // learn the length of this scheme's signatures.
        let examples: Result<Vec<Vec<u8>>, Rejection> = self.algorithm.sign(|_, _| Ok(()));
        let length = examples.unwrap_or_default().first().map(Vec::len);
        input
            .candidates
            .iter()
            .any(|candidate| Some(candidate.len()) == length)
    }

    fn credential_name(&self) -> String {
        selector::describe(&self.signature)
    }

    fn authenticate(
        &self,
        view: &RequestView<'_>,
        _now: OffsetDateTime,
    ) -> Result<Option<Duration>, Rejection> {
        let SignatureInput {
            candidates,
            hook0_v1,
            time,
            template_values,
        } = self.read(view)?;

        for (selector, expected) in &self.require {
            if selector.get(view)?.as_deref() != Some(expected.as_bytes()) {
                return Err(Rejection::bad_signature(format!(
                    "{selector} is not `{expected}`"
                )));
            }
        }

        if let Some(signature) = &hook0_v1
            && signature.matches(&self.algorithm, &template_values)?
        {
            return Ok(time);
        }

        if candidates.is_empty() && hook0_v1.is_none() {
            return Err(Rejection::bad_signature(format!(
                "{} has no signature in this scheme's format",
                self.credential_name()
            )));
        }

        for template in &self.templates {
            self.check_template_applies(template, view)?;

            let feed =
                |secret: &[u8], sink: &mut Sink<'_>| template.feed(&template_values, secret, sink);
            let length = if template.covers_body() {
                view.request.body.len()
            } else {
                0
            };
            if self.algorithm.matches(&candidates, length, feed)? {
                return Ok(time);
            }
        }

        Err(self
            .missing_signed_header(view)
            .unwrap_or_else(|| Rejection::bad_signature("the signature does not match the secret")))
    }

    fn covers_open_text(&self, open: &OpenTexts, view: &RequestView<'_>) -> bool {
        let Ok(SignatureInput {
            template_values, ..
        }) = self.read(view)
        else {
            return false;
        };
        if !self.algorithm.is_shared() {
            return false;
        }

        // Handshakes compute only HMACs. A template with the secret in it is a plain hash.
        self.templates
            .iter()
            .filter(|template| !template.contains(&TemplatePiece::Secret))
            .any(|template| open.contains(|sink| drop(template.feed(&template_values, b"", sink))))
    }

    fn sign(&self, message: &Message<'_>, changes: &mut SigningChanges) -> Result<(), SignError> {
        let template = self
            .templates
            .first()
            .ok_or(SignError::UnsupportedScheme("nothing is signed"))?;

        let count = if self.signature_any {
            1
        } else {
            self.signature.len()
        };
        let (locations, optional_locations) = self.signature.split_at(count);
        if locations.iter().any(Selector::in_body) && template.covers_body() {
            return Err(SignError::UnsupportedScheme(
                "the signature is inside the body that it covers, so the relay cannot create it",
            ));
        }

        let time = self.unit.write(message.now);
        self.put_signed_values(template, &time, message, changes)?;

        // Sign the request as the receiver will see it.
        let headers = changes.resulting_headers(message);
        let view = RequestView::new(Request {
            method: message.method,
            target: public_url::path_and_query(message.url),
            headers: &headers,
            body: changes.body.as_deref().unwrap_or(message.body),
            remote_addr: None,
        });
        let address = PublicUrl::new(Some(message.url), None).map_err(SignError::InvalidUrl)?;
        let template_values = TemplateValues {
            view: &view,
            timestamp: Some(time.as_bytes().into()),
            id: Some(message.id.as_bytes().into()),
            address: &address,
        };

        let signatures = self
            .sign_template(template, &template_values)
            .map_err(SignError::Malformed)?;
        let value = self.format.write(&time, &signatures);

        // Also replace any other signature that the request already has, such as Mailgun's
        // `parent-signature`, because a receiver may check that signature instead.
        let occupied_locations: Vec<&Selector> = optional_locations
            .iter()
            .filter(|location| location.is_in(&view))
            .collect();
        for location in occupied_locations {
            changes.put(location, &value, message)?;
        }

        changes.put_all(locations, &value, message)
    }

    fn renewable(&self) -> Result<SignsUrl, NotRenewable> {
        if !self.algorithm.is_shared() {
            return Err(NotRenewable::PrivateKey);
        }
        if !self.templates.iter().all(Template::covers_body) {
            return Err(NotRenewable::BodyNotSigned);
        }
        if self.time_selectors().iter().any(Selector::in_body) {
            return Err(NotRenewable::TimeInBody);
        }

        let mut locations = self.signature.iter().chain(self.time_selectors());
        if !locations.all(|location| matches!(location, Selector::Header(_))) {
            return Err(NotRenewable::Format);
        }

        Ok(SignsUrl(self.templates.iter().any(Template::covers_url)))
    }

    fn renew(&self, view: &RequestView<'_>, now: OffsetDateTime) -> Option<RenewedSignature> {
        let SignatureInput {
            candidates,
            hook0_v1,
            template_values,
            ..
        } = self.read(view).ok()?;

        let time = self.unit.write(now);
        let hook0_entries = hook0_v1
            .and_then(|signature| self.renewed_hook0_entries(&signature, &template_values, &time));

        let mut headers = view.request.headers.to_vec();
        for name in self.time_selectors().iter().filter_map(Selector::header) {
            renewable::replace_header(&mut headers, name, &time);
        }

        // Signing with the old time shows which secrets the provider has used.
        let old = self.all_signatures(&template_values)?;
        let renewed_view = RequestView::new(Request {
            headers: &headers,
            ..view.request
        });
        let timestamp = Some(time.as_bytes().into());
        let new = self.all_signatures(&TemplateValues {
            view: &renewed_view,
            timestamp,
            id: template_values.id,
            address: &self.address,
        })?;

        let text_count = self.templates.len();
        let for_request = self.renewed_signatures(&candidates, &old, &new, text_count);
        let has_same_secret = for_request.is_some() || hook0_entries.is_some();
        let for_request = if has_same_secret {
            for_request.unwrap_or_default()
        } else {
            new.iter().take(1).cloned().collect()
        };

        for name in self.signature.iter().filter_map(Selector::header) {
            // Each header keeps its own secret, because Box has a header for each of its two keys.
            let mut offered = OfferedSignatures::default();
            for line in view.header_lines(name) {
                let _ = self.format.read(line, &mut offered);
            }

            let for_header = self.renewed_signatures(&offered.candidates, &old, &new, text_count);
            let signatures = for_header.as_ref().unwrap_or(&for_request);

            // Keep each signature's key id, because a handler may choose its secret by that id.
            let mut value = self
                .format
                .write_with_key_ids(&time, signatures, |signature| {
                    let at = new.iter().position(|other| other == signature)?;
                    offered.key_id_of(&old[at])
                });
            value.push_str(hook0_entries.as_deref().unwrap_or_default());
            renewable::replace_header(&mut headers, name, &value);
        }

        Some(RenewedSignature {
            headers,
            has_same_secret,
        })
    }

    fn content_digest(&self, view: &RequestView<'_>) -> Option<[u8; 32]> {
        let input = self.read(view).ok()?;

        // Hash the template that was signed. Otherwise a request with another spelling of HubSpot's
        // URL would count as a new event. The request is genuine, so if no other template matches,
        // the first must.
        let (first, others) = self.templates.split_first()?;
        let template = others
            .iter()
            .find(|template| self.is_signed_with(template, &input))
            .unwrap_or(first);

        text_digest(template, &input.template_values)
    }

    fn is_reusable(&self) -> bool {
        self.templates.iter().any(Template::ignores_body)
    }

    fn signs(&self, location: &Selector) -> bool {
        self.templates.iter().all(|template| {
            let is_signed_id = template.contains(&TemplatePiece::Id) && self.id.contains(location);
            is_signed_id
                || (location.in_body() && template.covers_body())
                || template.fields().any(|field| field == location)
        })
    }

    fn signed_endpoint(&self, view: &RequestView<'_>) -> Option<i64> {
        if self.templates.iter().all(Template::covers_url) {
            // One signature can be valid for several spellings of a URL.
            let url = self.address.url(view.request.target);
            return Some(endpoint_id(&hubspot_decode(&url)));
        }

        if self.secret_endpoints.is_empty() {
            return None;
        }

        // During a rotation, a request can have a signature for each secret. Anybody could remove
        // one of those, so neither identifies the webhook.
        let input = self.read(view).ok()?;
        if input.candidates.len() != 1 {
            return None;
        }

        let signatures = self.all_signatures(&input.template_values)?;
        let at = signatures
            .iter()
            .position(|signature| any_equal(&input.candidates, signature).into())?;
        Some(self.secret_endpoints[at % self.secret_endpoints.len()])
    }

    fn signs_id_without_body(&self) -> bool {
        self.templates
            .iter()
            .any(|template| self.has_id_without_body(template))
    }

    fn signed_token(&self, view: &RequestView<'_>, time: SignedTime) -> Option<[u8; 32]> {
        let input = self.read(view).ok()?;
        let template = self
            .templates
            .iter()
            .filter(|template| self.has_id_without_body(template))
            .find(|template| self.is_signed_with(template, &input))?
            .with_timestamp_for(self.time_selectors());

        let mut template_values = input.template_values;
        if time == SignedTime::Omitted
            && let Some(timestamp) = &mut template_values.timestamp
        {
            // Keep the time's leading zeros, because an attacker may have moved them there from the
            // end of the token, which does not change the time's value.
            let zeros = timestamp.iter().take_while(|byte| **byte == b'0').count();
            *timestamp = Cow::Owned(vec![b'0'; zeros]);
        }

        text_digest(&template, &template_values)
    }

    fn coverage(&self) -> Coverage {
        let body_warning = if self.templates.iter().all(Template::covers_body) {
            None
        } else {
            Some("the signature does not cover the body, which could be changed in transit")
        };

        Coverage {
            what: format!("{} in {}", self.algorithm.name(), self.credential_name()),
            body_warning,
            covers_time: self.time != TimeLocation::Nowhere,
        }
    }
}
