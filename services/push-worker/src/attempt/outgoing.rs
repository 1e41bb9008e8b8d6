//! Builds the request to the receiver, in two steps. [`draft`] takes the stored body and headers, without those of the
//! original connection. [`finish`] adds credentials, signatures and the relay's own headers. A script runs in between.

use crate::attempt::credentials::{Credentials, Token};
use crate::attempt::sender::{Outgoing, USER_AGENT};
use crate::attempt::signing::{self, Signing};
use hooks_api::FieldError;
use hooks_api::push::settings::Settings;
use hooks_core::Secret;
use hooks_core::event::{Event, Header};
use hooks_http1::{HOPS, Request, SubPath, forwarded_headers, hops, request_target};
use hooks_verify::{Locations, Message, Signed};
use std::borrow::Cow;
use time::OffsetDateTime;
use url::Url;

const CREDENTIALS: [&str; 2] = ["cookie", "authorization"];
/// The provider's headers that a new Standard Webhooks signature replaces.
const STANDARD: [&str; 6] =
    ["webhook-id", "webhook-timestamp", "webhook-signature", "svix-id", "svix-timestamp", "svix-signature"];

/// How to authenticate and sign the requests of a subscription, and which headers to remove.
#[derive(Debug)]
pub struct Shape {
    pub signing: Signing,
    /// The signing secrets, newest first. There are two during a rotation.
    pub secrets: Vec<Secret>,
    /// Where the source has or had its credentials.
    pub locations: Locations,
    pub credentials: Credentials,
}

/// Identifies a request.
#[derive(Debug, Clone, Copy)]
pub enum Label<'a> {
    Attempt {
        delivery: &'a str,
        /// From 1. The history can show another number, because it is assigned when the attempt is recorded, and a late
        /// attempt of another worker may be recorded first.
        number: i32,
        replay: bool,
    },
    Test,
}

/// A request without the subscription's credentials and without signatures of the relay.
#[derive(Debug)]
pub struct Draft {
    /// The destination, with the path and query to send. It has the origin of the subscription's URL.
    pub url: Url,
    pub request: Request,
}

/// Applies the stored headers and `preserve_path`. Fails if the event's path could lead outside `url`.
pub fn draft(url: &Url, settings: &Settings, shape: &Shape, event: &Event) -> Result<Draft, FieldError> {
    let url = match settings.preserve_path {
        true => sub_path(settings, shape, event)
            .append_to(url)
            .map_err(|error| format!("preserve_path cannot be applied: {error}"))?,
        false => url.clone(),
    };
    let request = Request {
        method: if settings.preserve_method { event.method.clone() } else { "POST".to_owned() },
        target: request_target(&url),
        headers: stored_headers(settings, shape, event),
        body: event.body.clone(),
    };
    Ok(Draft { url, request })
}

fn sub_path(settings: &Settings, shape: &Shape, event: &Event) -> SubPath {
    match settings.forward_credentials {
        true => SubPath::of(&String::from_utf8_lossy(&event.target)),
        false => SubPath::of(&shape.locations.target(&event.target)),
    }
}

/// Adds `headers` and the authorization, then signs. Errors contain the name of the invalid part, but not its value.
pub fn finish(
    Draft { url, mut request }: Draft,
    shape: &Shape,
    token: Option<&Token>,
    event: &Event,
    label: Label<'_>,
    now: OffsetDateTime,
) -> Result<Outgoing, FieldError> {
    shape.credentials.add_to(&mut request, token);
    sign(&mut request, &url, shape, event, now)?;
    set_own(&mut request, event, label);
    request.describe_event(event.event_type.as_deref(), &shape.locations.target(&event.target));
    let value =
        signing::hooks_signature(&shape.secrets, now.unix_timestamp(), &event.event_id, &request.body);
    request.set("X-Hooks-Signature", &value);
    request.check().map_err(|error| error.to_string())?;
    Ok(Outgoing { url, request, tls: shape.credentials.tls.clone(), erasure_check: None })
}

fn set_own(request: &mut Request, event: &Event, label: Label<'_>) {
    request.set("X-Hooks-Source", &event.source);
    request.set("X-Hooks-Delivery-Id", event.delivery_id());
    request.set("X-Hooks-Event-Id", &event.event_id);
    if let Label::Attempt { delivery, number, replay } = label {
        request.set("X-Hooks-Sequence", &event.sequence.to_string());
        request.set("X-Hooks-Push-Id", delivery);
        request.set("X-Hooks-Attempt", &number.to_string());
        if replay {
            request.set("X-Hooks-Replay", "1");
        }
    }
    request.set(HOPS, &hops(&event.headers).saturating_add(1).to_string());
    if !request.has("User-Agent") {
        request.add("User-Agent", USER_AGENT);
    }
}

fn sign(
    request: &mut Request,
    url: &Url,
    shape: &Shape,
    event: &Event,
    now: OffsetDateTime,
) -> Result<(), FieldError> {
    let (signer, event_type) = match &shape.signing {
        Signing::Hooks => return Ok(()),
        Signing::StandardWebhooks(signer) => {
            for name in STANDARD {
                request.remove(name);
            }
            // The specification has no header for the type. The preset would add GitLab's.
            (signer, None)
        }
        Signing::Preset(signer) => (signer, event.event_type.as_deref()),
    };
    let message = Message {
        method: &request.method,
        url: url.as_str(),
        body: &request.body,
        id: &event.event_id,
        event_type,
        now,
    };
    let Signed { headers, defaults, query, body, replaces } =
        signer.sign(&message).map_err(|error| error.to_string())?;
    request.rewrite(url, &replaces, &headers, &defaults, &query);
    if let Some(body) = body {
        request.body = body.into();
    }
    Ok(())
}

/// The stored headers to send, in their original order and spelling.
fn stored_headers(settings: &Settings, shape: &Shape, event: &Event) -> Vec<Header> {
    let locations = &shape.locations;
    let headers = match settings.forward_credentials {
        true => Cow::Borrowed(event.headers.as_slice()),
        false => locations.without_copies(&event.target, &event.headers),
    };
    let is_credential = |name: &[u8]| {
        CREDENTIALS.iter().any(|known| name.eq_ignore_ascii_case(known.as_bytes()))
            || locations.is_credential_header(name)
    };
    let goes = |name: &[u8]| {
        (settings.forward_credentials || !is_credential(name))
            && (settings.keep_proxy_headers || !locations.is_added_by_proxy(name, &event.headers))
    };
    forwarded_headers(&headers).filter(|(name, _)| goes(name)).cloned().collect()
}

/// The URL for the history: without query, fragment, user and password, and not too long.
pub fn without_query(url: &str) -> String {
    let shown = match Url::parse(url) {
        Ok(mut url) => {
            url.set_query(None);
            url.set_fragment(None);
            let _ = url.set_username("");
            let _ = url.set_password(None);
            url.to_string()
        }
        Err(_) => url.split(['?', '#']).next().unwrap_or_default().to_owned(),
    };
    shown.chars().filter(|c| !c.is_control()).take(2000).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use time::macros::datetime;

    const NOW: OffsetDateTime = datetime!(2026-05-09 14:00 UTC);

    fn event(headers: &[(&str, &str)]) -> Event {
        Event {
            source: "render".into(),
            sequence: 7,
            received_at: NOW,
            event_id: "evt_1".into(),
            provider_id: Some("msg_1".into()),
            event_type: None,
            provider_timestamp: None,
            method: "PUT".into(),
            target: b"/ingest/render".to_vec(),
            headers: headers.iter().map(|(n, v)| (n.as_bytes().to_vec(), v.as_bytes().to_vec())).collect(),
            exact: true,
            remote_addr: None,
            body: bytes::Bytes::from_static(b"{}"),
            body_sha256: Vec::new(),
        }
    }

    fn shape() -> Shape {
        Shape {
            signing: Signing::Hooks,
            secrets: vec![Secret::from("s")],
            locations: Locations::default(),
            credentials: Credentials::default(),
        }
    }

    fn build(
        url: &Url,
        settings: &Settings,
        shape: &Shape,
        event: &Event,
        label: Label<'_>,
        now: OffsetDateTime,
    ) -> Result<Outgoing, FieldError> {
        finish(draft(url, settings, shape, event)?, shape, None, event, label, now)
    }

    fn built(shape: &Shape, event: &Event) -> Result<Outgoing, FieldError> {
        let url = Url::parse("https://example.com/in?x=1").expect("a URL");
        build(
            &url,
            &Settings::default(),
            shape,
            event,
            Label::Attempt { delivery: "dlv_1", number: 2, replay: false },
            NOW,
        )
    }

    fn text<'a>(outgoing: &'a Outgoing, name: &str) -> Vec<&'a str> {
        let headers = outgoing.request.headers.iter();
        let named = headers.filter(|(known, _)| known.eq_ignore_ascii_case(name.as_bytes()));
        named.map(|(_, value)| std::str::from_utf8(value).expect("text")).collect()
    }

    #[test]
    fn stored_headers_are_sent_without_credentials_and_connection_headers() {
        let event = event(&[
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
        ]);
        let outgoing = built(&shape(), &event).expect("sendable");
        for gone in
            ["host", "connection", "x-hop", "content-length", "accept-encoding", "proxy-authorization"]
        {
            assert!(!outgoing.request.has(gone), "{gone}");
        }
        assert!(text(&outgoing, "cookie").is_empty() && text(&outgoing, "authorization").is_empty());
        assert_eq!(text(&outgoing, "x-twice"), ["1", "2"]);
        assert_eq!(text(&outgoing, "x-hooks-event-id"), ["evt_1"]);
        assert_eq!(text(&outgoing, "webhook-id"), ["msg_1"]);
        assert_eq!(outgoing.request.method, "POST");
        let sent: Vec<_> = outgoing.request.headers.iter().take(4).map(|(name, _)| &name[..]).collect();
        assert_eq!(sent, [&b"X-Twice"[..], b"x-twice", b"Webhook-Id", b"Content-Type"], "original spelling");
        let settings = Settings { forward_credentials: true, preserve_method: true, ..Settings::default() };
        let (url, label) = (outgoing.url, Label::Attempt { delivery: "dlv_1", number: 2, replay: false });
        let outgoing = build(&url, &settings, &shape(), &event, label, NOW).expect("sendable");
        assert_eq!((text(&outgoing, "cookie"), outgoing.request.method.as_str()), (vec!["c"], "PUT"));
    }

    #[test]
    fn own_headers_are_set_once_each() {
        let outgoing = built(&shape(), &event(&[])).expect("sendable");
        for (name, value) in [
            ("x-hooks-source", "render"),
            ("x-hooks-sequence", "7"),
            ("x-hooks-delivery-id", "msg_1"),
            ("x-hooks-event-id", "evt_1"),
            ("x-hooks-push-id", "dlv_1"),
            ("x-hooks-attempt", "2"),
        ] {
            assert_eq!(text(&outgoing, name), [value]);
        }
        assert!(text(&outgoing, "x-hooks-replay").is_empty());
        assert!(text(&outgoing, "x-hooks-signature")[0].starts_with("t=1778335200,v1="));
    }

    #[test]
    fn standard_webhooks_signature_replaces_that_of_the_provider() {
        let secrets = ["whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw", "whsec_b2xkLXNlY3JldC1vbGQtc2VjcmV0"]
            .map(Secret::from);
        let signing = Signing::read("standard_webhooks", &secrets).expect("valid secrets");
        let shape = Shape { signing, ..shape() };
        let event =
            event(&[("webhook-id", "msg_1"), ("Svix-Signature", "v1,old"), ("webhook-signature", "v1,old")]);
        let outgoing = built(&shape, &event).expect("sendable");
        assert_eq!(text(&outgoing, "webhook-id"), ["evt_1"]);
        assert_eq!(text(&outgoing, "webhook-timestamp"), ["1778335200"]);
        let signatures = text(&outgoing, "webhook-signature");
        assert_eq!((signatures.len(), signatures[0].matches("v1,").count()), (1, 2), "both secrets sign");
        assert!(text(&outgoing, "svix-signature").is_empty() && text(&outgoing, "x-gitlab-event").is_empty());
    }

    #[test]
    fn preset_signature_passes_the_verifier_of_that_preset() {
        use hooks_verify::{Settings, Verdict, Verifier};
        let secret = Secret::from("a-secret-of-some-length");
        let signing = Signing::read("github", std::slice::from_ref(&secret)).expect("a preset that can sign");
        let shape = Shape { signing, ..shape() };
        let outgoing = built(&shape, &event(&[("X-Hub-Signature-256", "sha256=old")])).expect("sendable");
        assert_eq!(text(&outgoing, "x-hub-signature-256").len(), 1);
        let settings = Settings { verifier: "github".into(), secrets: vec![secret], ..Settings::default() };
        let verifier = Verifier::compile(&settings).expect("compiles").verifier;
        let headers = outgoing.request.headers;
        let request = hooks_verify::Request {
            method: "POST",
            target: "/in?x=1",
            headers: &headers,
            body: &outgoing.request.body,
            remote_addr: None,
        };
        assert!(matches!(verifier.verify(&request, NOW), Verdict::Ok(_)), "{headers:?}");
        assert!(Signing::read("morse", &[Secret::from("x")]).is_err());
    }

    #[test]
    fn error_about_invalid_header_does_not_contain_its_value() {
        let error = built(&shape(), &event(&[("X-Odd", "hunter2\u{1}")])).expect_err("unencodable");
        assert!(error.message.contains("X-Odd") && !error.message.contains("hunter2"), "{error}");
        assert!(built(&shape(), &event(&[("bad name", "x")])).is_err());
    }

    #[test]
    fn url_in_history_has_no_query_or_user() {
        assert_eq!(without_query("https://u:p@example.com:8443/a?token=x#y"), "https://example.com:8443/a");
        assert_eq!(without_query("not a url?token=x"), "not a url");
    }
}
