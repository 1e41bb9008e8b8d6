//! Tests the form of a subscription, its command, and the page that follows it.

use crate::support::event_pages::{assert_order, open, page_text};
use crate::support::subscription_form::URL;
use crate::support::test_app::{As, Browser, Stored, TestApp};
use serde_json::{Value, json};

async fn create(app: &TestApp, ada: &Browser, settings: Value) -> String {
    let created = app
        .call(As::Browser(ada), "POST", "/api/subscriptions", settings)
        .await;
    assert_eq!(created.status, 201, "{}", created.text());
    created.json()["id"].as_str().expect("an id").to_owned()
}

async fn stored(app: &TestApp, ada: &Browser, id: &str) -> Value {
    let path = format!("/api/subscriptions/{id}");
    app.get(As::Browser(ada), &path).await.json()
}

/// The value of the text field with this name.
fn value_of(page: &str, name: &str) -> String {
    let (_, rest) = page
        .split_once(&format!(" name=\"{name}\" value=\""))
        .unwrap_or_else(|| panic!("no {name}: {page}"));
    let (value, _) = rest.split_once('"').expect("an end");
    value.replace("&quot;", "\"").replace("&gt;", ">")
}

#[tokio::test]
async fn filter_that_checkboxes_cannot_express_is_shown_as_text_and_kept() {
    let (app, ada) = open(&["a", "b"]).await;

    for filter in [
        json!({"$or": [{"type": "a"}, {"body": {"amount": {"$gt": 5}}}]}),
        json!("amount>5  type!=a"),
    ] {
        let settings = json!({"source": "alpha", "url": URL, "where": filter});
        let id = create(&app, &ada, settings).await;
        let page = app
            .get(As::Browser(&ada), &format!("/subscriptions/{id}/settings"))
            .await
            .text();
        assert!(page.contains("value=\"all\" checked"), "{page}");

        let text = value_of(&page, "where");
        let fields = [("events", "all"), ("where", &text), ("rate", "7")];
        app.form(Some(&ada), &format!("/subscriptions/{id}/change"), &fields)
            .await;

        let saved = stored(&app, &ada, &id).await;
        assert_eq!(saved["rate"].as_f64(), Some(7.0));
        assert_eq!(saved["where"], filter);
    }
}

#[tokio::test]
async fn type_that_matches_nothing_is_never_reported_as_up_to_date() {
    let (app, ada) = open(&["invoice.paid", "invoice.created"]).await;
    let fields = [
        ("source", "alpha"),
        ("url", URL),
        ("events", "some"),
        ("type", "invoice.payed"),
    ];

    let preview = page_text(&app.form(Some(&ada), "/subscriptions/new", &fields).await);
    assert_order(
        &preview,
        &[
            "None of the newest 2 events would be sent.",
            "The nearest one is invoice.paid.",
        ],
    );
    app.db
        .wait_for("select count(*) from subscriptions", "0")
        .await;

    let created = page_text(&app.form(Some(&ada), "/subscriptions", &fields).await);
    assert!(
        created.contains("matches none of the newest 2"),
        "{created}"
    );
    assert!(!created.contains("Deliver this event"), "{created}");

    for path in ["/", "/subscriptions", "/sources/alpha"] {
        let page = page_text(&app.get(As::Browser(&ada), path).await);
        assert!(!page.contains("Up to date"), "{path}: {page}");
    }
}

#[tokio::test]
async fn command_beside_the_form_masks_credentials() {
    let (app, ada) = open(&["a"]).await;
    let fields = [
        ("source", "alpha"),
        ("url", "https://relay:hunter2@example.com/in?key=hunter2"),
        ("headers", "X-Api-Key: hunter2"),
        ("basic_auth.username", "hunter2"),
        ("basic_auth.password", "hunter2"),
        ("transform.script", "const key = 'hunter2';"),
    ];

    let page = page_text(&app.form(Some(&ada), "/subscriptions/new", &fields).await);

    let (_, command) = page
        .split_once("hooksctl subscriptions add")
        .expect("a command");
    assert!(!command.contains("hunter2"), "{command}");
    for part in [
        "'https://example.com/in?***'",
        "--header 'X-Api-Key: ***'",
        "--basic-auth '***:***'",
    ] {
        assert!(command.contains(part), "no {part}: {command}");
    }
}

#[tokio::test]
async fn switch_sets_the_key_of_the_preset_and_a_typed_key_replaces_it() {
    let (app, ada) = open(&[]).await;
    let source = [("verifier", "stripe"), ("secret", "whsec_0123456789abcdef")];
    app.form(Some(&ada), "/sources", &source).await;
    let id = create(&app, &ada, json!({"source": "stripe", "url": URL})).await;

    for (switch, typed, expected) in [
        (
            Some("true"),
            "",
            json!(["data.object.customer", "data.object.id"]),
        ),
        (Some("true"), "account", json!(["account"])),
        (None, "", Value::Null),
    ] {
        let mut fields = vec![("ordering_key", typed), ("allow_overtaking", "true")];
        fields.extend(switch.map(|value| ("preset_key", value)));
        app.form(Some(&ada), &format!("/subscriptions/{id}/change"), &fields)
            .await;

        let key = match stored(&app, &ada, &id).await["ordering_key"].take() {
            Value::String(field) => json!([field]),
            other => other,
        };
        assert_eq!(key, expected, "{switch:?} {typed}");
    }
}

#[tokio::test]
async fn late_retries_are_promised_only_where_the_signature_is_renewed() {
    let (app, ada) = open(&[]).await;
    for verifier in ["stripe", "gitlab"] {
        let source = [("verifier", verifier), ("secret", "whsec_0123456789abcdef")];
        app.form(Some(&ada), "/sources", &source).await;
    }
    // As ingest describes a source whose signatures it can renew.
    let renewable = "insert into sources (name, renew_after) values ('stripe', '{\"a\": 60}')
        on conflict (name) do update set renew_after = excluded.renew_after";
    app.db.execute(renewable, &[]).await;

    let created = async |source: &str, renew_signatures: &str| {
        let name = format!("{source}-{renew_signatures}");
        let fields = [
            ("source", source),
            ("url", URL),
            ("name", &name),
            ("renew_signatures", renew_signatures),
        ];
        page_text(&app.form(Some(&ada), "/subscriptions", &fields).await)
    };

    let renewed = created("stripe", "true").await;
    assert_order(
        &renewed,
        &[
            "keeps its Stripe secret",
            "even on a late retry",
            "Optional",
        ],
    );

    let kept = created("stripe", "false").await;
    assert!(kept.contains("keeps its Stripe secret"), "{kept}");
    assert!(!kept.contains("even on a late retry"), "{kept}");
    assert!(!kept.contains("nothing to change"), "{kept}");

    // GitLab's token is not passed on.
    let removed = created("gitlab", "true").await;
    assert!(
        removed.contains("verifies requests with this secret"),
        "{removed}"
    );
    assert!(!removed.contains("nothing to change"), "{removed}");
}

#[tokio::test]
async fn shown_request_names_a_forwarded_token_without_its_value() {
    let (app, ada) = open(&[]).await;
    let source = [("verifier", "gitlab"), ("secret", "hunter2-of-gitlab")];
    app.form(Some(&ada), "/sources", &source).await;
    let headers = [("X-Gitlab-Token", "hunter2-of-gitlab")];
    let event = Stored {
        headers: &headers,
        ..Stored::default()
    };
    app.store("gitlab", "1 minute", &[event]).await;

    for is_forwarded in [true, false] {
        let flag = is_forwarded.to_string();
        let fields = [
            ("source", "gitlab"),
            ("url", URL),
            ("name", &flag),
            ("forward_credentials", &flag),
        ];
        let page = page_text(&app.form(Some(&ada), "/subscriptions", &fields).await);

        assert!(!page.contains("hunter2"), "{page}");
        let line = "X-Gitlab-Token: *** The provider’s token";
        assert_eq!(page.contains(line), is_forwarded, "{page}");
    }
}

#[tokio::test]
async fn only_types_that_a_filter_can_name_are_offered() {
    let (app, ada) = open(&["plain", "two words", "<img>", "a,b", "any*"]).await;

    let page = app
        .get(As::Browser(&ada), "/subscriptions/new")
        .await
        .text();

    let boxes = page.split("name=\"type\" value=\"").skip(1);
    let offered: Vec<_> = boxes.filter_map(|rest| rest.split('"').next()).collect();
    assert_eq!(offered, ["plain", "two words"]);
}

#[tokio::test]
async fn reloading_the_response_creates_no_second_subscription() {
    let (app, ada) = open(&["a"]).await;
    let fields = [("source", "alpha"), ("url", URL), ("name", "")];
    assert_eq!(
        app.form(Some(&ada), "/subscriptions", &fields).await.status,
        200
    );

    let again = app.form(Some(&ada), "/subscriptions", &fields).await;

    assert_eq!(again.status, 400);
    assert!(again.text().contains("alpha-handler</code> already sends"));
    let other_events = [&fields[..], &[("where", "type=a")]].concat();
    assert_eq!(
        app.form(Some(&ada), "/subscriptions", &other_events)
            .await
            .status,
        200
    );
}

#[tokio::test]
async fn only_the_first_subscription_is_offered_the_stored_events() {
    let (app, ada) = open(&["a", "b"]).await;
    let form = async || {
        let path = "/subscriptions/new?source=alpha";
        page_text(&app.get(As::Browser(&ada), path).await)
    };

    let offer = "alpha has stored 2 events that no subscription has received.";
    assert_order(&form().await, &["All stored events", offer, "More options"]);

    let fields = [("source", "alpha"), ("url", URL), ("start", "0")];
    let created = page_text(&app.form(Some(&ada), "/subscriptions", &fields).await);
    assert!(!created.contains(offer), "{created}");
    let cursor = "select cursor from subscription_cursors";
    app.db.wait_for(cursor, "0").await;

    let second = form().await;
    assert!(!second.contains(offer), "{second}");
    assert_order(&second, &["More options", "All stored events"]);
}

#[tokio::test]
async fn skipped_events_are_offered_again_without_the_event_of_the_test() {
    let (app, ada) = open(&["a", "b", "c"]).await;
    let fields = [("source", "alpha"), ("url", URL), ("start", "latest")];
    let created = app.form(Some(&ada), "/subscriptions", &fields).await.text();

    let row = app.db.query_one("select id from subscriptions", &[]).await;
    let test = format!("/subscriptions/{}/test-delivery", row.get::<_, &str>(0));
    app.form(Some(&ada), &test, &[("sequence", "3")]).await;
    let deliver = "update deliveries set state = 'delivered', completed_at = now()";
    app.db.execute(deliver, &[]).await;

    let link = "/events/replay?source=alpha&state=none";
    assert!(created.contains(&link.replace('&', "&amp;")), "{created}");
    let plan = page_text(&app.get(As::Browser(&ada), link).await);
    assert!(plan.contains("2 events"), "{plan}");
}
