//! Builds the request to a receiver: [`Draft::new`], then [`Draft::transform`] if there is a
//! script, then [`Draft::finish`].

use crate::forwarded::forwarded_headers;
use crate::overrides::is_override_header;
use crate::plan::{CREDENTIAL_HEADERS, OutgoingEvent, RequestPlan, SendReason, is_among};
use crate::script::{Outcome, Runner, ScriptInput, ScriptRun, TransformedRequest};
use crate::signing::{Signing, hooks_signature};
use crate::sub_path::{SubPath, UnsafePath};
use hooks_core::event::hops::{HOPS, hops};
use hooks_http1::{Request, request_target};
use hooks_verify::{ExposeSecret as _, Header, Message, SignError};
use std::borrow::Cow;
use std::time::Duration;
use time::OffsetDateTime;
use url::Url;

/// The `User-Agent` of pushed requests whose event has none.
pub const USER_AGENT: &str = concat!("hooks/", env!("CARGO_PKG_VERSION"));

/// A request under construction. It still lacks the headers of the [`RequestPlan`] and the relay's
/// signatures, which [`Draft::finish`] adds.
#[derive(derive_more::Debug)]
pub struct Draft {
    /// The destination, with the path and query to send. It has the origin of the plan's URL.
    #[debug(skip)]
    pub url: Url,
    /// The request so far. Its target is the path and query of `url`.
    #[debug(skip)]
    pub request: Request,
    /// Whether the provider's signature is intact. If a script has changed what it covers, the
    /// signature is removed and must not be renewed.
    pub keeps_signature: bool,
}

/// A script, and where it runs.
#[derive(derive_more::Debug, Clone, Copy)]
pub struct Script<'a> {
    /// The pool of child processes that run scripts.
    pub runner: &'a Runner,
    /// The name of the script's queue. Scripts in the same queue run one after another.
    pub key: &'a str,
    /// The script's source code.
    #[debug(skip)]
    pub text: &'a str,
    /// How long to wait for a free child process.
    pub wait: Duration,
}

/// Why a draft cannot be sent. The error names the invalid part, but never quotes a header's value.
#[derive(Debug, thiserror::Error)]
pub enum FinishError {
    /// The scheme cannot sign this body.
    #[error(transparent)]
    Sign(#[from] SignError),
    /// The request line or a header has characters that HTTP does not allow.
    #[error(transparent)]
    Invalid(std::io::Error),
}

impl Draft {
    /// Starts a request from the stored event. The plan decides whether the event's method, path
    /// and credentials are kept.
    ///
    /// # Errors
    /// When the event's path is preserved and could lead outside the plan's URL.
    pub fn new(event: &OutgoingEvent<'_>, plan: &RequestPlan) -> Result<Self, UnsafePath> {
        let url = destination(event, plan)?;
        let method = if plan.preserve_method {
            event.method
        } else {
            "POST"
        };

        let request = Request {
            method: method.to_owned(),
            target: request_target(&url),
            headers: stored_headers(event, plan),
            body: event.body.clone(),
        };
        Ok(Self {
            url,
            request,
            keeps_signature: true,
        })
    }

    /// Removes the headers that scripts cannot see, so that the draft can be shown to a person.
    pub fn without_hidden_headers(mut self, event: &OutgoingEvent<'_>) -> Self {
        let is_hidden = event
            .locations
            .hidden_from_scripts(event.target, event.headers);
        self.request.headers.retain(|(name, _)| !is_hidden(name));
        self
    }

    /// Like [`Self::without_hidden_headers`], but keeps those headers and masks their values.
    pub fn with_hidden_headers_masked(mut self, event: &OutgoingEvent<'_>) -> Self {
        let is_hidden = event
            .locations
            .hidden_from_scripts(event.target, event.headers);
        for (name, value) in &mut self.request.headers {
            if is_hidden(name) {
                *value = hooks_verify::mask::MASK.into();
            }
        }
        self
    }

    /// Runs a script, which sees none of the provider's credentials. Removes the provider's
    /// signature if the script breaks it. After an error, the caller must not send anything.
    pub async fn transform(
        self,
        event: &OutgoingEvent<'_>,
        plan: &RequestPlan,
        script: Script<'_>,
    ) -> ScriptRun<Self> {
        let locations = event.locations;
        let input = ScriptInput {
            request: &self.request,
            // This URL's query may contain the source's credentials. The runner hides them from the
            // script, and puts them back if the script returns a new URL.
            url: &self.url,
            base_url: &plan.url,
            event_type: event.event_type,
            event_id: event.id,
            masked_target: &locations.masked_target(event.target),
            is_credential: &locations.hidden_from_scripts(event.target, event.headers),
        };

        let run = script
            .runner
            .run(script.key, script.text, input, script.wait)
            .await;

        let result = run.result.map(|outcome| match outcome {
            Outcome::Send(transformed) => {
                Outcome::Send(Box::new(Self::from_transformed(*transformed, event)))
            }
            Outcome::Cancel => Outcome::Cancel,
        });
        ScriptRun {
            result,
            logs: run.logs,
            duration: run.duration,
        }
    }

    /// Takes a script's result, and removes the provider's signature if it no longer matches.
    fn from_transformed(transformed: TransformedRequest, event: &OutgoingEvent<'_>) -> Self {
        let TransformedRequest {
            mut request,
            url,
            changed,
        } = transformed;

        let has_new_content = changed.body || changed.method;
        let is_broken = event.locations.remove_broken_signature(
            &mut request.headers,
            has_new_content,
            &changed.headers,
        );

        Self {
            url,
            request,
            keeps_signature: !is_broken,
        }
    }

    /// Copies a renewed provider signature from the stored event to the request. `old` and `new`
    /// are the event's headers before and after the renewal, in the same order.
    pub fn copy_signature(&mut self, old: &[Header], new: &[Header]) {
        for (old_header, new_header) in old.iter().zip(new) {
            if old_header == new_header {
                continue;
            }

            for header in &mut self.request.headers {
                if header == old_header {
                    header.clone_from(new_header);
                }
            }
        }
    }

    /// Adds the plan's headers, the `bearer` token, the signatures and the relay's own headers, in
    /// this order. Returns the destination and the request. The request's query can differ from the
    /// destination's, because some schemes put their signature into the query.
    ///
    /// # Errors
    /// When the request cannot be signed, or is not valid HTTP.
    pub fn finish(
        self,
        event: &OutgoingEvent<'_>,
        plan: &RequestPlan,
        bearer: Option<&str>,
        reason: SendReason<'_>,
        now: OffsetDateTime,
    ) -> Result<(Url, Request), FinishError> {
        let Self {
            url, mut request, ..
        } = self;

        for (name, value) in &plan.headers {
            request.set(name, value.expose_secret());
        }
        if let Some(token) = bearer {
            request.set("Authorization", &format!("Bearer {token}"));
        }

        if let Some(signing) = &plan.signing {
            sign_event(signing, &mut request, &url, event, now)?;
        }

        set_relay_headers(&mut request, event, reason);
        describe_event(&mut request, event);
        if !plan.secrets.is_empty() {
            let digest = event.digest_of(&request.body);
            let value = hooks_signature(&plan.secrets, now.unix_timestamp(), event.id, &digest);
            request.set("X-Hooks-Signature", &value);
        }

        request.check().map_err(FinishError::Invalid)?;
        Ok((url, request))
    }
}

/// The plan's URL, with the event's path and query if the plan preserves them.
fn destination(event: &OutgoingEvent<'_>, plan: &RequestPlan) -> Result<Url, UnsafePath> {
    if !plan.preserve_path {
        return Ok(plan.url.clone());
    }

    let sub_path = if plan.forward_credentials {
        SubPath::of(&String::from_utf8_lossy(event.target))
    } else {
        SubPath::of(&event.locations.target_for_receivers(event.target))
    };
    sub_path.append_to(&plan.url)
}

/// The stored headers to send, in their original order and spelling.
fn stored_headers(event: &OutgoingEvent<'_>, plan: &RequestPlan) -> Vec<Header> {
    let headers = if plan.forward_credentials {
        Cow::Borrowed(event.headers)
    } else {
        event
            .locations
            .mask_credential_copies(event.target, event.headers)
    };

    forwarded_headers(&headers)
        .filter(|(name, _)| should_send_header(name, event, plan))
        .cloned()
        .collect()
}

fn should_send_header(name: &[u8], event: &OutgoingEvent<'_>, plan: &RequestPlan) -> bool {
    let locations = event.locations;
    if !plan.forward_credentials
        && (is_among(name, &CREDENTIAL_HEADERS) || locations.is_credential_header(name))
    {
        return false;
    }

    // The receiver needs the headers of the scheme to verify the signature.
    let is_scheme_header = locations
        .scheme_headers
        .iter()
        .any(|header| name.eq_ignore_ascii_case(header.as_bytes()));
    if !is_scheme_header && is_override_header(name) {
        return false;
    }
    if locations.marks_retry(name, event.headers) {
        return false;
    }

    plan.keep_proxy_headers || !locations.is_added_by_proxy(name, event.headers)
}

/// Sets the headers that identify the event and say why it is sent.
fn set_relay_headers(request: &mut Request, event: &OutgoingEvent<'_>, reason: SendReason<'_>) {
    request.set("X-Hooks-Source", event.source);
    request.set("X-Hooks-Provider-Id", event.provider_id);
    request.set("X-Hooks-Event-Id", event.id);
    if !matches!(reason, SendReason::Test) {
        request.set("X-Hooks-Sequence", &event.sequence.to_string());
    }

    if let SendReason::Attempt {
        delivery, number, ..
    } = reason
    {
        request.set("X-Hooks-Delivery", delivery);
        request.set("X-Hooks-Attempt", &number.to_string());
    }
    if reason.is_replay() {
        request.set("X-Hooks-Replay", "1");
    }

    request.set(HOPS, &hops(event.headers).saturating_add(1).to_string());
    if !matches!(reason, SendReason::Forward { .. }) && !request.has("User-Agent") {
        request.add("User-Agent", USER_AGENT);
    }
}

/// Adds headers with the event's type and, if the event has a sub-path or a query, its original
/// path. Query parameters that contain credentials are omitted.
fn describe_event(request: &mut Request, event: &OutgoingEvent<'_>) {
    if let Some(event_type) = event.event_type {
        request.set("X-Hooks-Event-Type", event_type);
    }

    let target = event.locations.target_for_receivers(event.target);
    let (path, _) = target.split_once('?').unwrap_or((&target, ""));
    let SubPath {
        path: sub_path,
        query,
    } = SubPath::of(&target);
    if !query.is_empty() {
        request.set("X-Hooks-Original-Path", &format!("{path}?{query}"));
    } else if !sub_path.is_empty() {
        request.set("X-Hooks-Original-Path", path);
    }
}

/// Signs a request in a provider's format. If the event may already be signed in that format, the
/// signer also gets the request's headers, so that it can model the new signature on the old one.
fn sign_event(
    signing: &Signing,
    request: &mut Request,
    url: &Url,
    event: &OutgoingEvent<'_>,
    now: OffsetDateTime,
) -> Result<(), SignError> {
    let (id, may_have_same_format) = match signing {
        Signing::StandardWebhooks(_) => (event.id, false),
        Signing::Preset(signer) => (event.id, signer.fits(event.locations)),
        Signing::Source(_) => (event.provider_id, true),
    };
    let headers = if may_have_same_format {
        with_verified_token(request, event)
    } else {
        Vec::new()
    };

    let message = Message {
        method: &request.method,
        url: url.as_str(),
        headers: &headers,
        body: &request.body,
        id,
        event_type: event.event_type,
        now,
    };
    let changes = signing.changes(message)?;
    crate::signing::apply_signature(request, url, changes);
    Ok(())
}

/// The request's headers, with the event's `Authorization` if ingest has verified that header.
///
/// That header is normally removed as a credential, but the signer needs the old token's claims to
/// create a new token.
fn with_verified_token(request: &Request, event: &OutgoingEvent<'_>) -> Vec<Header> {
    const NAME: &str = "authorization";

    let mut headers = request.headers.clone();
    let is_verified = event
        .locations
        .scheme_headers
        .iter()
        .any(|name| name == NAME);
    if is_verified && !request.has(NAME) {
        let token = event
            .headers
            .iter()
            .find(|(name, _)| name.eq_ignore_ascii_case(NAME.as_bytes()));
        headers.extend(token.cloned());
    }
    headers
}

#[cfg(test)]
mod tests {
    use super::*;
    use hooks_verify::{Locations, Secret};
    use time::macros::datetime;

    const NOW: OffsetDateTime = datetime!(2026-05-09 14:00 UTC);

    fn plan() -> RequestPlan {
        RequestPlan {
            url: Url::parse("https://example.com/in?x=1").expect("a URL"),
            preserve_method: false,
            preserve_path: false,
            forward_credentials: false,
            keep_proxy_headers: false,
            headers: Vec::new(),
            signing: None,
            secrets: vec![Secret::from("s")],
        }
    }

    fn build(plan: &RequestPlan, headers: &[(&str, &str)]) -> Result<Request, FinishError> {
        let headers: Vec<Header> = headers
            .iter()
            .map(|&(name, value)| (name.into(), value.into()))
            .collect();
        let event = OutgoingEvent {
            source: "render",
            sequence: 7,
            id: "evt_1",
            provider_id: "msg_1",
            event_type: None,
            method: "PUT",
            target: b"/ingest/render",
            headers: &headers,
            body: &"{}".into(),
            body_sha256: &[],
            locations: &Locations::default(),
        };

        let reason = SendReason::Attempt {
            delivery: "dlv_1",
            number: 2,
            replay: false,
        };
        let draft = Draft::new(&event, plan).expect("a safe path");
        draft
            .finish(&event, plan, None, reason, NOW)
            .map(|(_, request)| request)
    }

    fn header_values<'a>(request: &'a Request, name: &str) -> Vec<&'a str> {
        let named = request
            .headers
            .iter()
            .filter(|(known, _)| known.eq_ignore_ascii_case(name.as_bytes()));
        named
            .map(|(_, value)| std::str::from_utf8(value).expect("text"))
            .collect()
    }

    #[test]
    fn stored_headers_are_sent_without_credentials_and_connection_headers() {
        let headers = [
            ("Host", "relay"),
            ("Connection", "close, X-Hop"),
            ("X-Hop", "1"),
            ("Content-Length", "9"),
            ("Accept-Encoding", "gzip"),
            ("Proxy-Authorization", "x"),
            ("Cookie", "c"),
            ("Authorization", "a"),
            ("X-Hooks-Event-Id", "forged"),
            ("X-Twice", "1"),
            ("x-twice", "2"),
            ("Webhook-Id", "msg_1"),
            ("Content-Type", "application/json"),
        ];

        let request = build(&plan(), &headers).expect("sendable");

        for name in [
            "host",
            "connection",
            "x-hop",
            "content-length",
            "accept-encoding",
            "proxy-authorization",
        ] {
            assert!(!request.has(name), "{name}");
        }
        assert!(header_values(&request, "cookie").is_empty());
        assert!(header_values(&request, "authorization").is_empty());
        assert_eq!(header_values(&request, "x-twice"), ["1", "2"]);
        assert_eq!(header_values(&request, "x-hooks-event-id"), ["evt_1"]);
        assert_eq!(header_values(&request, "webhook-id"), ["msg_1"]);
        assert_eq!(request.method, "POST");

        let sent: Vec<_> = request
            .headers
            .iter()
            .take(4)
            .map(|(name, _)| &name[..])
            .collect();
        assert_eq!(
            sent,
            [&b"X-Twice"[..], b"x-twice", b"Webhook-Id", b"Content-Type"],
            "original spelling"
        );

        let plan = RequestPlan {
            forward_credentials: true,
            preserve_method: true,
            ..plan()
        };
        let request = build(&plan, &headers).expect("sendable");
        assert_eq!(header_values(&request, "cookie"), ["c"]);
        assert_eq!(request.method, "PUT");
    }

    #[test]
    fn own_headers_are_set_once_each() {
        let request = build(&plan(), &[]).expect("sendable");
        for (name, value) in [
            ("x-hooks-source", "render"),
            ("x-hooks-sequence", "7"),
            ("x-hooks-provider-id", "msg_1"),
            ("x-hooks-event-id", "evt_1"),
            ("x-hooks-delivery", "dlv_1"),
            ("x-hooks-attempt", "2"),
        ] {
            assert_eq!(header_values(&request, name), [value]);
        }
        assert!(header_values(&request, "x-hooks-replay").is_empty());
        assert!(header_values(&request, "x-hooks-signature")[0].starts_with("t=1778335200,v3="));
    }

    #[test]
    fn standard_webhooks_signature_replaces_that_of_the_provider() {
        let secrets = [
            "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw",
            "whsec_b2xkLXNlY3JldC1vbGQtc2VjcmV0",
        ]
        .map(Secret::from);
        let signing = Signing::preset("standard_webhooks", &secrets).expect("valid secrets");
        let plan = RequestPlan {
            signing: Some(signing),
            ..plan()
        };
        let headers = [
            ("webhook-id", "msg_1"),
            ("Svix-Signature", "v1,old"),
            ("webhook-signature", "v1,old"),
        ];

        let request = build(&plan, &headers).expect("sendable");

        assert_eq!(header_values(&request, "webhook-id"), ["evt_1"]);
        assert_eq!(header_values(&request, "webhook-timestamp"), ["1778335200"]);
        let signatures = header_values(&request, "webhook-signature");
        assert_eq!(signatures.len(), 1);
        assert_eq!(signatures[0].matches("v1,").count(), 2, "both secrets sign");
        assert!(header_values(&request, "svix-signature").is_empty());
        assert!(header_values(&request, "x-gitlab-event").is_empty());
    }

    #[test]
    fn signature_with_the_secret_of_the_source_keeps_the_id_of_the_provider() {
        let secret = Secret::from("whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw");
        let signer = hooks_verify::Signer::new(&"svix".into(), &secret).expect("a valid secret");
        let plan = RequestPlan {
            signing: Some(Signing::Source(signer)),
            ..plan()
        };

        assert_eq!(
            header_values(&build(&plan, &[]).expect("sendable"), "svix-id"),
            ["msg_1"]
        );
    }

    #[test]
    fn preset_signature_passes_the_verifier_of_that_preset() {
        use hooks_verify::{Verdict, Verifier, VerifierSettings};
        let secret = Secret::from("a-secret-of-some-length");
        let signing = Signing::preset("github", std::slice::from_ref(&secret))
            .expect("a preset that can sign");
        let plan = RequestPlan {
            signing: Some(signing),
            ..plan()
        };

        let request = build(&plan, &[("X-Hub-Signature-256", "sha256=old")]).expect("sendable");
        assert_eq!(header_values(&request, "x-hub-signature-256").len(), 1);

        let settings = VerifierSettings {
            verifier: "github".into(),
            secrets: vec![secret],
            ..VerifierSettings::default()
        };
        let verifier = Verifier::compile(&settings).expect("compiles").verifier;
        let headers = &request.headers;
        let request = hooks_verify::Request {
            method: "POST",
            target: "/in?x=1",
            headers,
            body: &request.body,
            remote_addr: None,
        };

        assert!(
            matches!(verifier.verify(&request, NOW), Verdict::Ok(_)),
            "{headers:?}"
        );

        assert!(Signing::preset("morse", &[Secret::from("x")]).is_err());
    }

    #[test]
    fn error_about_invalid_header_does_not_contain_its_value() {
        let error = build(&plan(), &[("X-Odd", "hunter2\u{1}")])
            .expect_err("unencodable")
            .to_string();
        assert!(
            error.contains("X-Odd") && !error.contains("hunter2"),
            "{error}"
        );
        assert!(build(&plan(), &[("bad name", "x")]).is_err());
    }
}
