//! The schema of an entry of `push.subscriptions`. It has the settings of the API, with their
//! comments and defaults. [`Subscription`] describes those that are different in a file.

use super::derived::keys;
use hooks_input::schema;
use hooks_input::settings::{HttpUrl, SecretText, Span, Variable};
use hooks_push_api::alerts::AlertFormat;
use hooks_push_api::settings::{NewSubscription, SubscriptionSettings};
use hooks_push_api::{OnFailure, RetrySchedule};
use hooks_verify::schema::PresetSchema;
use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use utoipa::{PartialSchema, ToSchema};

/// # Subscriptions
///
/// Under `push.subscriptions.<name>`. A reload does not apply them: run
/// `hooksctl subscriptions apply`. See
/// [Keep staging and production as code](../guides/recipes.md#keep-staging-and-production-as-code).
#[derive(JsonSchema)]
#[schemars(rename = "subscription", deny_unknown_fields)]
#[schemars(extend("required" = ["source", "url"], "x-read-by" = ["hooksctl"]))]
#[expect(dead_code, reason = "only its schema is needed")]
struct Subscription {
    /// The source whose events are sent: one from `sources`, or `hooks.system`.
    source: String,

    /// The receiver's URL. A private address needs `push.allow_destinations`.
    url: HttpUrl,

    /// Sends only events that match this [filter](../guides/filter.md), such as
    /// `type=push amount>=1000`.
    #[schemars(extend("type" = ["string", "object", "null"], "x-otherwise" = "all events"))]
    r#where: Value,

    /// Events with the same value of this field, such as `data.object.customer`, are sent one at a
    /// time, in [order](../concepts/ordering.md). Of up to four fields, the first that has a value
    /// decides. Not with `ordered`.
    ordering_key: Option<Vec<String>>,

    /// A delivery waits this long, from `1s` to `1h`, and a newer event with the same key replaces
    /// it. **Replaced events are not sent.** Without `ordering_key`, all events have one key. Not
    /// with `ordered`.
    debounce: Option<Span<0>>,

    /// Where a new subscription begins. `latest` sends only new events. A sequence number sends the
    /// events after it; 0 sends all that are stored.
    #[schemars(extend("anyOf" = [{"enum": ["latest"]}, {"type": "integer", "minimum": 0}]))]
    start: Value,

    /// The signing secret: 16 to 512 printable ASCII characters without spaces. It applies only
    /// when the subscription is created.
    #[schemars(extend("x-otherwise" = "generated"))]
    secret: Option<SecretText>,

    /// How requests are signed: `hooks`, `standard_webhooks`, or in the scheme of another preset.
    /// For a source with `verifier: publish`, the default is `standard_webhooks`.
    signing: Signing,

    /// The retries of this subscription.
    #[schemars(extend("x-otherwise" = "`push.retry`"))]
    retry: Option<RetrySchedule>,

    /// Headers to add to every request, such as `{X-Api-Key: "${BILLING_KEY}"}`. At most 32, and
    /// 8 KiB together.
    #[schemars(extend("maxProperties" = 32))]
    headers: Option<BTreeMap<String, String>>,

    /// Credentials for HTTP Basic authentication.
    basic_auth: Option<BasicAuth>,

    /// Sends a bearer token from the OAuth2 client credentials grant.
    oauth2: Option<OAuth2>,

    /// `ca` replaces the machine's certificate authorities for this receiver. `cert` and `key` are
    /// the client certificate.
    tls: Option<Certificates>,

    /// The path of a JavaScript file that changes each request, relative to the folder of
    /// `hooks.yaml`. The script cannot be written inline, because `${…}` would mean a variable.
    /// `***` keeps the stored script.
    transform_file: Option<String>,

    /// Ignored: the name of the entry always applies.
    #[schemars(extend("x-otherwise" = "the entry's name"))]
    name: String,
}

struct Signing;

schema!(Signing, "signing", |generator| {
    "title": "string",
    "anyOf": [{"const": "hooks"}, generator.subschema_for::<PresetSchema>()],
    "not": {"const": "publish"},
});

struct BasicAuth;

schema!(BasicAuth, "basic_auth", |_| {
    "title": "`{username, password}`",
    "type": "object",
    "required": ["username", "password"],
    "additionalProperties": false,
    "properties": {"username": {"type": "string"}, "password": {"type": "string"}},
});

struct OAuth2;

schema!(OAuth2, "oauth2", |generator| {
    "title": "OAuth2 client",
    "description": "A mapping with `token_url`, `client_id` and `client_secret`. Optional: \
        `scopes` (a list), `params` (more form fields, such as `audience`) and `client_auth` \
        (`basic` by default, or `body`).",
    "type": "object",
    "required": ["token_url", "client_id", "client_secret"],
    "additionalProperties": false,
    "properties": {
        "token_url": generator.subschema_for::<HttpUrl>(),
        "client_id": {"type": "string"},
        "client_secret": generator.subschema_for::<SecretText>(),
        "scopes": {"type": "array", "items": {"type": "string"}},
        "params": {"type": "object", "additionalProperties": {"type": "string"}},
        "client_auth": {
            "anyOf": [{"enum": ["basic", "body"]}, generator.subschema_for::<Variable>()],
        },
    },
});

struct Certificates;

schema!(Certificates, "certificates", |_| {
    "title": "certificates",
    "description": "A mapping with `ca`, `cert` and `key` in PEM format, or with their paths in \
        `ca_file`, `cert_file` and `key_file`. A relative path starts in the folder of \
        `hooks.yaml`.",
    "type": "object",
    "propertyNames": {"enum": ["ca", "cert", "key", "ca_file", "cert_file", "key_file"]},
    "additionalProperties": {"type": ["string", "null"]},
});

/// Adds the definition `subscription`, and returns a reference to it.
pub fn define(generator: &mut SchemaGenerator) -> Schema {
    let reference = generator.subschema_for::<Subscription>();
    let properties = generator.definitions_mut()["subscription"]["properties"]
        .as_object_mut()
        .expect("the keys of a subscription");

    for (name, property) in keys(&json!(SubscriptionSettings::schema())) {
        // `hooks.yaml` has `transform_file` instead.
        if name != "transform" && !properties.contains_key(name) {
            properties.insert(name.clone(), with_words(name, property.clone()));
        }
    }

    let defaults = json!(NewSubscription::new("", "", ""));
    for (name, key) in properties {
        if defaults[name] != "" {
            key["default"] = defaults[name].clone();
        }
    }
    reference
}

/// Replaces a reference to an enum of the API with its words.
fn with_words(name: &str, property: Value) -> Value {
    let Some(target) = property["$ref"].as_str() else {
        return property;
    };

    let (_, words) = [
        (OnFailure::name(), OnFailure::schema()),
        (AlertFormat::name(), AlertFormat::schema()),
    ]
    .into_iter()
    .find(|(kind, _)| target.ends_with(&**kind))
    .unwrap_or_else(|| panic!("describe the setting `{name}` in the struct `Subscription`"));
    json!({"description": property["description"], "enum": json!(words)["enum"]})
}
