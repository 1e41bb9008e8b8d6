//! Amazon SNS: an RSA signature of some of the message's fields. Amazon publishes the key in a
//! certificate.

use super::FOREIGN_CERTIFICATE;
use crate::ExposeSecret as _;
use crate::keys::certificate::{Certificate, Issuer, RsaHash};
use crate::keys::encoding::Encoding;
use crate::keys::store::KeyRequest;
use crate::request::RequestView;
use crate::request::json::Json;
use crate::schemes::check::{Check, CompileContext, Coverage};
use crate::schemes::timestamp::TimeUnit;
use crate::verdict::{ChallengeResponse, Rejection, Verdict};
use sha2::{Digest as _, Sha256};
use std::borrow::Cow;
use std::sync::Arc;
use time::{Duration, OffsetDateTime};

/// Where SES (two formats), S3, EventBridge and CloudWatch put the type in their messages.
const TYPES_IN_MESSAGE: [&str; 5] = [
    "eventType",
    "notificationType",
    "Records/0/eventName",
    "detail-type",
    "NewStateValue",
];
/// The signed fields of a notification, in their order.
const NOTIFICATION: [&str; 6] = [
    "Message",
    "MessageId",
    "Subject",
    "Timestamp",
    "TopicArn",
    "Type",
];
/// The signed fields of a message that confirms or ends a subscription, in their order.
const CONFIRMATION: [&str; 7] = [
    "Message",
    "MessageId",
    "SubscribeURL",
    "Timestamp",
    "Token",
    "TopicArn",
    "Type",
];

#[derive(Debug)]
struct Sns {
    /// The accepted topics. A valid signature is not enough, because anyone with an AWS account can
    /// have SNS sign messages for a topic of their own.
    topics: Vec<String>,
    certificates: super::Certificates,
}

pub(crate) fn compile(context: &CompileContext<'_>) -> Option<Box<dyn Check>> {
    let mut topics = context.scheme.topic_arns.clone();
    for secret in context.secrets {
        topics.push(secret.expose_secret().to_owned());
    }

    let is_missing = topics.is_empty() && !context.accepts_missing_secret();
    if is_missing || topics.iter().any(String::is_empty) {
        context.error(
            "topic_arns",
            "must list the topics, none empty: anyone with an Amazon account can sign",
        );
    }

    Some(Box::new(Sns {
        topics,
        certificates: super::Certificates::read(context),
    }))
}

/// An SNS message, with its `Type`.
struct SnsMessage<'v> {
    body: Json<'v>,
    kind: Cow<'v, str>,
}

impl<'v> SnsMessage<'v> {
    fn parse(view: &'v RequestView<'_>) -> Option<Self> {
        view.expect_short_body().ok()?;
        let body = view.json()?;
        Some(Self {
            body,
            kind: body.get("Type")?.text()?,
        })
    }

    fn text(&self, name: &str) -> Option<Cow<'v, str>> {
        self.body.get(name)?.text()
    }

    fn is_confirmation(&self) -> bool {
        matches!(
            &*self.kind,
            "SubscriptionConfirmation" | "UnsubscribeConfirmation"
        )
    }

    fn signed_names(&self) -> &'static [&'static str] {
        if self.is_confirmation() {
            &CONFIRMATION
        } else {
            &NOTIFICATION
        }
    }

    /// Rejects a message that can be read with other values than those that Amazon signed.
    fn expect_unambiguous(&self) -> Result<(), Rejection> {
        // The body itself is not signed, and a handler's parser may pick another member than we do.
        for name in self.signed_names() {
            if self.body.is_ambiguous(name) {
                return Err(Rejection::malformed(format!(
                    "the message has {name} more than once, or in another case"
                )));
            }
        }

        // Line breaks separate the signed fields. Moving `Subject` into the id would keep the
        // signature valid, but make a new event.
        if self.text("MessageId").is_some_and(|id| id.contains('\n')) {
            return Err(Rejection::malformed("MessageId has a line break"));
        }
        Ok(())
    }

    fn signed_text(&self) -> String {
        self.signed_names()
            .iter()
            .filter_map(|name| Some(format!("{name}\n{}\n", self.text(name)?)))
            .collect()
    }

    fn certificate_url(&self) -> Option<String> {
        // Messages that SNS delivers to Lambda have the second spelling.
        let url = self
            .text("SigningCertURL")
            .or_else(|| self.text("SigningCertUrl"))?;
        Issuer::Sns.certificate_url(&url)
    }
}

impl Sns {
    fn has_topic(&self, message: &SnsMessage<'_>) -> bool {
        self.topics
            .iter()
            .any(|allowed| Some(allowed.as_str()) == message.text("TopicArn").as_deref())
    }

    /// Parses the message, and checks that it has the fields that verification needs.
    fn message<'v>(&self, view: &'v RequestView<'_>) -> Result<SnsMessage<'v>, Rejection> {
        view.expect_short_body()?;
        let message =
            SnsMessage::parse(view).ok_or_else(|| Rejection::missing("Type of the message"))?;

        for name in ["Signature", "SignatureVersion", "Timestamp"] {
            if message.text(name).unwrap_or_default().is_empty() {
                return Err(Rejection::missing(format!("{name} of the message")));
            }
        }

        if message.kind != "Notification" && !message.is_confirmation() {
            return Err(Rejection::malformed("the message has an unknown Type"));
        }

        message.expect_unambiguous()?;
        Ok(message)
    }
}

impl Check for Sns {
    fn is_present(&self, view: &RequestView<'_>) -> Result<bool, Rejection> {
        Ok(SnsMessage::parse(view).is_some_and(|message| message.text("Signature").is_some()))
    }

    fn credential_name(&self) -> String {
        "Signature of the message".into()
    }

    fn event_type(&self, view: &RequestView<'_>) -> Option<String> {
        let root = view.json()?;
        let message = root.get("Message").and_then(Json::text).unwrap_or_default();
        let inner = Json::parse(message.as_bytes());

        let inner_type = TYPES_IN_MESSAGE
            .iter()
            .find_map(|path| inner?.at(path.split('/'))?.text());
        let event_type = inner_type.or_else(|| root.get("Type")?.text())?;
        Some(event_type.into_owned())
    }

    fn required_key(&self, view: &RequestView<'_>) -> Option<KeyRequest> {
        let message = self.message(view).ok()?;
        if !self.has_topic(&message) {
            return None;
        }

        let url = message.certificate_url()?;
        self.certificates.required_key(url)
    }

    fn authenticate(
        &self,
        view: &RequestView<'_>,
        now: OffsetDateTime,
    ) -> Result<Option<Duration>, Rejection> {
        let message = self.message(view)?;
        let time = message
            .text("Timestamp")
            .and_then(|text| TimeUnit::Rfc3339.read(text.as_bytes()))
            .ok_or_else(|| Rejection::malformed("Timestamp of the message is not a time"))?;
        let hash = match message.text("SignatureVersion").as_deref() {
            Some("1") => RsaHash::Sha1,
            Some("2") => RsaHash::Sha256,
            _ => {
                return Err(Rejection::bad_signature(
                    "the signature has an unknown version",
                ));
            }
        };

        let url = message.certificate_url().ok_or_else(|| {
            Rejection::bad_signature("SigningCertURL is not a URL of Amazon SNS")
                .with_advice(FOREIGN_CERTIFICATE)
        })?;
        Rejection::check(
            self.has_topic(&message),
            "the message's topic is not in topic_arns",
        )?;

        let certificate: Arc<Certificate> = self.certificates.get(&url)?;
        let signature = message
            .text("Signature")
            .and_then(|text| Encoding::Base64.decode(text.as_bytes()));
        let is_genuine = signature.is_some_and(|signature| {
            certificate.is_valid_at(now)
                && certificate.verifies(hash, message.signed_text().as_bytes(), &signature)
        });
        Rejection::check(is_genuine, "the message's signature does not match")?;

        self.certificates.protect_from_eviction(url, now);
        Ok(Some(time))
    }

    fn handshake_kind(&self) -> Option<&'static str> {
        Some("subscription")
    }

    fn respond(&self, view: &RequestView<'_>) -> Option<Verdict> {
        let message = SnsMessage::parse(view)?;
        if message.kind != "SubscriptionConfirmation" {
            return None;
        }

        let confirm = message
            .text("SubscribeURL")
            .and_then(|url| Issuer::Sns.provider_url(&url));
        let Some(confirm) = confirm else {
            let rejection = Rejection::malformed("SubscribeURL is not a URL of Amazon SNS");
            return Some(Verdict::Rejected(rejection.with_handshake("subscription")));
        };

        Some(Verdict::Challenge(ChallengeResponse {
            status: 200,
            headers: Vec::new(),
            body: Vec::new(),
            kind: "subscription",
            is_signed: true,
            store_secret: None,
            confirm: Some(confirm.to_string()),
        }))
    }

    fn content_digest(&self, view: &RequestView<'_>) -> Option<[u8; 32]> {
        Some(Sha256::digest(SnsMessage::parse(view)?.signed_text()).into())
    }

    fn coverage(&self) -> Coverage {
        Coverage {
            what: "RSA in the message".into(),
            body_warning: None,
            covers_time: true,
        }
    }
}
