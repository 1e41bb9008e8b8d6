//! `combine: all` and `combine: any`.

use crate::{OwnedRequest, Reason, Verdict, Verifier, VerifierSettings};
use serde_json::{Value, json};
use time::OffsetDateTime;

fn token(header: &str, secret: &str) -> Value {
    json!({
        "type": "token",
        "from": format!("header:{header}"),
        "secret": secret,
        "id": format!("header:Id-{header}"),
    })
}

fn compiled(combine: &str, of: &[Value]) -> Verifier {
    let settings = VerifierSettings {
        verifier: json!({"combine": combine, "of": of}),
        ..VerifierSettings::default()
    };
    Verifier::compile(&settings).unwrap().verifier
}

fn verdict(verifier: &Verifier, headers: &[(&str, &str)]) -> Verdict {
    let bytes =
        |(name, value): &(&str, &str)| (name.as_bytes().to_vec(), value.as_bytes().to_vec());
    let request = OwnedRequest {
        method: "POST".into(),
        target: "/".into(),
        headers: headers.iter().map(bytes).collect(),
        body: Vec::new(),
        remote_addr: None,
    };

    verifier.verify(&request.as_request(), OffsetDateTime::UNIX_EPOCH)
}

fn rejection_reason(verdict: Verdict) -> Reason {
    match verdict {
        Verdict::Rejected(rejection) => rejection.reason,
        other => panic!("{other:?}"),
    }
}

#[test]
fn all_needs_every_part_and_takes_the_id_from_the_first() {
    let all = compiled("all", &[token("A", "one"), token("B", "two")]);
    let good = [("A", "one"), ("B", "two"), ("Id-A", "a"), ("Id-B", "b")];

    let Verdict::Ok(verified) = verdict(&all, &good) else {
        panic!("rejected")
    };
    assert_eq!(verified.provider_id.as_deref(), Some("a"));

    assert_eq!(
        rejection_reason(verdict(&all, &[("A", "one"), ("B", "x")])),
        Reason::BadSignature
    );
    assert_eq!(
        rejection_reason(verdict(&all, &[("A", "x"), ("B", "two")])),
        Reason::BadSignature
    );
    assert_eq!(
        rejection_reason(verdict(&all, &[("A", "one")])),
        Reason::MissingHeader
    );
    assert_eq!(
        rejection_reason(verdict(&all, &[("B", "two")])),
        Reason::MissingHeader
    );
}

#[test]
fn any_needs_one_part_and_takes_the_id_from_it() {
    let any = compiled("any", &[token("A", "one"), token("B", "two")]);

    for (headers, id) in [
        (&[("A", "one"), ("Id-A", "a")][..], "a"),
        (&[("B", "two"), ("Id-B", "b")], "b"),
        (
            &[("A", "x"), ("B", "two"), ("Id-A", "a"), ("Id-B", "b")],
            "b",
        ),
        (
            &[("A", "one"), ("B", "two"), ("Id-A", "a"), ("Id-B", "b")],
            "a",
        ),
    ] {
        let Verdict::Ok(verified) = verdict(&any, headers) else {
            panic!("rejected: {headers:?}")
        };
        assert_eq!(verified.provider_id.as_deref(), Some(id), "{headers:?}");
    }

    // A wrong signature is reported rather than a missing one.
    assert_eq!(
        rejection_reason(verdict(&any, &[("B", "x")])),
        Reason::BadSignature
    );
    assert_eq!(
        rejection_reason(verdict(&any, &[("A", "x")])),
        Reason::BadSignature
    );
    assert_eq!(rejection_reason(verdict(&any, &[])), Reason::MissingHeader);
}

#[test]
fn combinations_nest_and_use_the_sources_secrets() {
    let both = json!({"combine": "all", "of": [token("A", "one"), token("B", "two")]});
    let nested = compiled("any", &[both, token("C", "three")]);

    assert_eq!(verdict(&nested, &[("C", "three")]).as_str(), "ok");
    assert_eq!(
        verdict(&nested, &[("A", "one"), ("B", "two")]).as_str(),
        "ok"
    );
    assert_eq!(
        rejection_reason(verdict(&nested, &[("A", "one")])),
        Reason::MissingHeader
    );

    let bare = |header: &str| json!({"type": "token", "from": format!("header:{header}")});
    let settings = VerifierSettings {
        verifier: json!({"combine": "all", "of": [bare("A"), bare("B")]}),
        secrets: vec!["shared".into()],
        ..VerifierSettings::default()
    };
    let shared = Verifier::compile(&settings).unwrap().verifier;

    assert_eq!(
        verdict(&shared, &[("A", "shared"), ("B", "shared")]).as_str(),
        "ok"
    );
    assert_eq!(
        crate::credentials(&settings.verifier),
        ["header:A", "header:B"]
    );

    assert_eq!(shared.summary().len(), 2);
    assert_eq!(shared.rule().as_deref(), Some("all 2 must hold"));
    assert_eq!(
        nested.rule().as_deref(),
        Some("any one of 2 is enough; in part 1: all 2 must hold")
    );
}

#[test]
fn preset_is_that_of_the_first_part() {
    let of = [
        json!({"preset": "standard_webhooks", "secret": "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw"}),
        json!({"preset": "github", "secret": "0123456789abcdef"}),
    ];
    let any = compiled("any", &of);

    assert_eq!(any.preset(), Some("standard_webhooks"));
    assert_eq!(
        rejection_reason(verdict(&any, &[("X-Hub-Signature-256", "sha256=00")])),
        Reason::BadSignature
    );
}

#[test]
fn fault_in_any_part_is_reported() {
    for combine in ["all", "any"] {
        let invalid = json!({"type": "token", "from": "nowhere"});
        let settings = VerifierSettings {
            verifier: json!({"combine": combine, "of": [token("A", "one"), invalid]}),
            ..VerifierSettings::default()
        };

        let errors = Verifier::compile(&settings).unwrap_err();

        assert!(
            errors
                .iter()
                .any(|error| error.key == "verifier.of[1].from"),
            "{errors:?}"
        );
    }
}
