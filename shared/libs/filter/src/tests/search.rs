//! Searches with bare values.

use crate::{Document, EventParts, EventSearch, Filter, SearchableEvent};

fn finds(search: &str, content_type: &str, body: &str) -> bool {
    let headers = [("Content-Type", content_type), ("X-Region", " eu ")];
    let document = Document::event(&EventParts {
        event_type: Some("order.paid, order.sent"),
        method: "POST",
        target: b"/ingest/shop?tenant=a%20b",
        headers: &headers.map(|(name, value)| (name.into(), value.into())),
        body: body.to_owned().into(),
    });
    let event = SearchableEvent {
        ids: &["evt_1"],
        document: &document,
        is_credential: &|name| name == "pin",
        has_credential_in_body: false,
    };

    EventSearch::parse(search).expect(search).matches(&event)
}

#[test]
fn bare_value_matches_whole_values_but_no_names_or_credentials() {
    let body = r#"{"to" : [{"mail": "ada\u0040example.com"}], "n": 1.50,
        "say": "a \"b\" = c", "ok": true,
        "pin": "1234", "in": {"pin": {"old": ["5678"]}, "next": "pin"}}"#;

    for search in [
        "ada@example.com",
        "Ada@Example.com EVT_1",
        "1.50 true",
        r#""a \"b\" = c""#,
        "pin",
        "eu",
        "\"a b\"",
        "order.sent",
        "evt_1 ada@example.com n>1",
        "",
    ] {
        assert!(finds(search, "application/json", body), "{search}");
    }

    for search in [
        "ada",
        "to.mail=Ada@example.com",
        "mail",
        "to",
        "x-region",
        "1234",
        "5678",
        "eu us",
        "eu n>2",
        "POST",
    ] {
        assert!(!finds(search, "application/json", body), "{search}");
    }
}

#[test]
fn bare_value_is_found_in_forms_and_at_any_depth() {
    let form = "application/x-www-form-urlencoded";
    assert!(finds(
        "ada@example.com",
        form,
        "to=ada%40example.com&pin=1234"
    ));
    assert!(!finds("1234", form, "to=ada%40example.com&pin=1234"));

    assert!(finds(
        "deep",
        "",
        &format!("{}\"deep\"{}", "[".repeat(50_000), "]".repeat(50_000))
    ));
}

#[test]
fn filters_reject_bare_values() {
    for typo in ["type push", "wamid.NQ==", "type=push cus_123", "\"a b\""] {
        assert!(
            EventSearch::parse(typo).is_ok() && Filter::read(typo).is_err(),
            "{typo}"
        );
    }
}
