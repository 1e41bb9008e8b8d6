//! An OpenID Connect provider that responds as the test tells it to.

use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine as _};
use hooks_testkit::receiver::{Receiver, Script};
use rcgen::{KeyPair, PKCS_ED25519, SigningKey as _};
use serde_json::{Value, json};
use url::Url;

pub const DISCOVERY: &str = "/.well-known/openid-configuration";
pub const CODE: &str = "code-of-the-provider";

pub struct Provider {
    pub server: Receiver,
    pub key: KeyPair,
}

pub fn encode(bytes: impl AsRef<[u8]>) -> String {
    BASE64_URL_SAFE_NO_PAD.encode(bytes)
}

pub fn new_key() -> KeyPair {
    KeyPair::generate_for(&PKCS_ED25519).expect("a key")
}

/// The header and the claims of a token.
pub fn unsigned(algorithm: &str, key_id: &str, claims: &Value) -> String {
    format!(
        "{}.{}",
        encode(json!({"alg": algorithm, "kid": key_id}).to_string()),
        encode(claims.to_string())
    )
}

pub fn signed(key: &KeyPair, key_id: &str, claims: &Value) -> String {
    let text = unsigned("EdDSA", key_id, claims);
    format!(
        "{text}.{}",
        encode(key.sign(text.as_bytes()).expect("a signature"))
    )
}

pub fn document(value: &Value) -> Script {
    Script::status(200)
        .header("Content-Type", "application/json")
        .body(value.to_string())
}

/// A response of the token endpoint.
pub fn tokens(id_token: &str) -> Script {
    document(&json!({
        "access_token": "access-of-the-provider",
        "token_type": "Bearer",
        "id_token": id_token,
    }))
}

pub fn parameter(encoded: impl AsRef<[u8]>, name: &str) -> String {
    let (_, value) = url::form_urlencoded::parse(encoded.as_ref())
        .find(|(key, _)| key == name)
        .unwrap_or_else(|| panic!("no parameter {name}"));
    value.into_owned()
}

pub fn now() -> i64 {
    time::OffsetDateTime::now_utc().unix_timestamp()
}

/// Replaces members of an object. `null` removes one.
fn changed(mut object: Value, changes: &Value) -> Value {
    let members = object.as_object_mut().expect("an object");
    members.extend(changes.as_object().expect("an object").clone());
    members.retain(|_, value| !value.is_null());
    object
}

/// The address at the provider to which the inspector sends a browser.
pub struct Authorization(pub Url);

impl Authorization {
    pub fn get(&self, name: &str) -> String {
        parameter(self.0.query().unwrap_or_default(), name)
    }

    /// The path to which the provider sends the browser back.
    pub fn callback(&self) -> String {
        format!("/login/oidc?code={CODE}&state={}", self.get("state"))
    }
}

impl Provider {
    pub fn on(server: Receiver) -> Self {
        let provider = Self {
            server,
            key: new_key(),
        };
        provider.describe(&json!({}));
        provider.publish(&provider.key, "first");

        let unknown_code = Script::status(400).body(r#"{"error":"invalid_grant"}"#);
        provider.server.respond("/token", unknown_code);
        provider
    }

    /// Serves the discovery document with these changes. It also offers `none`, as some providers
    /// do.
    pub fn describe(&self, changes: &Value) {
        let usual = json!({
            "issuer": self.server.url(""),
            "authorization_endpoint": self.server.url("/authorize"),
            "token_endpoint": self.server.url("/token"),
            "userinfo_endpoint": self.server.url("/userinfo"),
            "jwks_uri": self.server.url("/keys"),
            "response_types_supported": ["code"],
            "subject_types_supported": ["public"],
            "id_token_signing_alg_values_supported": ["EdDSA", "none"],
        });
        self.server
            .respond(DISCOVERY, document(&changed(usual, changes)));
    }

    pub fn publish(&self, key: &KeyPair, id: &str) {
        let key = json!({
            "kty": "OKP",
            "crv": "Ed25519",
            "use": "sig",
            "kid": id,
            "x": encode(key.public_key_raw()),
        });
        self.server
            .respond("/keys", document(&json!({"keys": [key]})));
    }

    /// Ada's valid claims, with these changes.
    pub fn claims(&self, authorization: &Authorization, changes: &Value) -> Value {
        let usual = json!({
            "iss": self.server.url(""), "aud": "hooks", "iat": now() - 600, "exp": now() + 600,
            "nonce": authorization.get("nonce"),
            "sub": "ada", "name": "Ada", "email": "ada@example.com",
        });
        changed(usual, changes)
    }

    /// Issues this token for every code, however often it is used. Only the inspector can reject
    /// it.
    pub fn issue(&self, authorization: &Authorization, changes: &Value) -> String {
        let token = signed(&self.key, "first", &self.claims(authorization, changes));
        self.server.respond("/token", tokens(&token));
        token
    }
}
