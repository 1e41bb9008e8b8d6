//! What a user reads about an invalid key of a verifier.

use super::presets::{preset_settings, settings};
use crate::{ExposeSecret as _, Renewer, Verifier};
use serde_json::{Value, json};

fn first_error(verifier: Value) -> String {
    Verifier::compile(&settings(verifier)).unwrap_err()[0].to_string()
}

#[test]
fn error_names_the_key_and_not_the_secret() {
    for (verifier, expected) in [
        (
            json!({"preset": "github", "secrt": "hunter2"}),
            "verifier.secrt: unknown key (did you mean `secret`?)",
        ),
        (
            json!("hunter2".repeat(4)),
            "verifier: there is no such preset; see ",
        ),
        (
            json!({"type": "basic", "secret:hunter2": null}),
            "verifier.secret:…: unknown key (did you mean `secret`?)",
        ),
        (
            json!({"preset": "github", "form": "header:X"}),
            "verifier.form: unknown key (did you mean `format`?); valid keys here: ack, algorithm, \
             allowed_origins, body_begins,",
        ),
        (
            json!({"combien": "all", "of": ["github", "stripe"]}),
            "verifier.combien: unknown key (did you mean `combine`?)",
        ),
        (
            json!({"preset": "stripe", "timestamp": {"max_ag": 1}}),
            "verifier.timestamp.max_ag: unknown key (did you mean `max_age`?)",
        ),
        (
            json!({"preset": "github", "secrets": ["hunter2", 7]}),
            "verifier.secrets[1]: must be a string, not a number",
        ),
        (
            json!({"preset": "plaid", "key_api": "hunter2"}),
            "verifier.key_api: must be a mapping, not a string",
        ),
        (
            json!({"type": "basic", "id": null}),
            "verifier.id: must be a list, not null",
        ),
        (
            json!({"preset": "github", "prefix": "Bearer "}),
            "verifier.prefix: is only for type jws, token",
        ),
        (
            json!({"preset": "github", "algorithm": "HS256"}),
            "verifier.algorithm: is for type jws",
        ),
        (
            json!({"preset": "google_pubsub", "key": {}}),
            "verifier.key: is not for RS256",
        ),
    ] {
        let error = first_error(verifier);

        assert!(error.starts_with(expected), "{error}");
        assert!(!error.contains("hunter2"), "{error}");
    }
}

#[test]
fn contentful_accepts_the_keys_that_enter_its_id() {
    let renewals = |verifier: Value| {
        let mut settings = preset_settings("contentful");
        settings.verifier = verifier;
        Verifier::compile(&settings).unwrap().verifier.renewals()
    };

    let with_key = renewals(json!({"preset": "contentful", "encoding": "hex"}));

    assert_ne!(with_key, renewals(json!("contentful")));
}

#[test]
fn renewal_survives_an_unknown_key_unless_it_is_nested() {
    let settings = preset_settings("stripe");
    let renewals = Verifier::compile(&settings).unwrap().verifier.renewals();
    let exported = Renewer::export(&settings).unwrap();

    for (key, is_renewed) in [("unheard_of", true), ("key", false)] {
        let mut changed: Value = serde_json::from_str(exported.expose_secret()).unwrap();
        changed["verifier"][0][key] = json!({"unheard_of": 1});

        let renewer = Renewer::read(&changed.to_string().into());

        let scheme = renewer.scheme(renewals[0].unwrap().id);
        assert_eq!(scheme.is_some(), is_renewed, "{key}");
    }
}
