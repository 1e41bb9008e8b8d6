//! Tests of reading, changing and checking settings.

use super::*;
use serde_json::json;

fn members(value: Value) -> Map<String, Value> {
    serde_json::from_value(value).expect("an object")
}

fn fields(errors: &[FieldError]) -> Vec<&str> {
    let mut fields: Vec<_> = errors.iter().map(|error| error.field.as_str()).collect();
    fields.sort_unstable();
    fields
}

#[test]
fn missing_members_have_defaults() {
    let subscription = NewSubscription::read(members(
        json!({"name": "n", "source": "s", "url": "https://example.com"}),
    ));
    let subscription = subscription.expect("a subscription");

    assert_eq!(
        subscription,
        NewSubscription::new("n", "s", "https://example.com")
    );
    assert!(subscription.errors().is_empty());

    let start = |json: &str| serde_json::from_str::<StartPosition>(json).ok();
    assert_eq!(start("0"), Some(StartPosition::After(0)));
    assert_eq!(start("\"latest\""), Some(StartPosition::Latest));
    assert_eq!(start("-1"), None);
    assert_eq!(start("\"oldest\""), None);
}

#[test]
fn all_unreadable_members_are_reported() {
    let wrong = json!({"name": "n", "start": "oldest", "sources": "s", "rate": "fast"});

    let errors = NewSubscription::read(members(wrong)).expect_err("faults");

    assert_eq!(
        fields(&errors),
        ["rate", "source", "sources", "start", "url"]
    );
}

#[test]
fn null_removes_the_rate_and_a_missing_member_keeps_it() {
    let limited = SubscriptionSettings {
        rate: Some(2.5),
        ..SubscriptionSettings::default()
    };

    let rate_omitted = limited.with(&members(json!({"ordered": true})));
    assert_eq!(rate_omitted.expect("settings").rate, Some(2.5));

    let rate_removed = limited.with(&members(json!({"rate": null})));
    assert_eq!(rate_removed.expect("settings").rate, None);

    let required_removed = limited.with(&members(json!({"ordered": null})));
    assert_eq!(fields(&required_removed.expect_err("a fault")), ["ordered"]);
}

#[test]
fn unknown_on_failure_is_reported_with_the_choices() {
    let change = Map::from_iter([("on_failure".to_owned(), json!("panic"))]);

    let errors = SubscriptionSettings::default()
        .with(&change)
        .expect_err("invalid");

    assert_eq!(
        errors,
        [FieldError::new("on_failure", "must be continue or stop")]
    );
}

#[test]
fn all_invalid_settings_are_reported() {
    let mut bad = NewSubscription::new("", "s", "https://example.com");
    bad.secret = Some("short".into());
    bad.settings = SubscriptionSettings {
        max_in_flight: 0,
        rate: Some(-1.0),
        recorded_response_bytes: 5000,
        success_statuses: vec![302, 600],
        signing: SigningScheme::Preset("morse".into()),
        r#where: Some(json!({"body": {"$gt": true}})),
        retry: Some(json!({"schedule": ["5 minutes"]})),
        ..bad.settings
    };

    let expected = [
        "max_in_flight",
        "name",
        "rate",
        "recorded_response_bytes",
        "retry.schedule[0]",
        "secret",
        "signing",
        "success_statuses",
        "where.body.$gt",
    ];
    assert_eq!(fields(&bad.errors()), expected);
}
