//! Tests `debounce` without a worker: the setting, its warning, and the keys of replays.

use crate::support::debounce_setting::{RANGE, Site};
use crate::support::test_app::{As, Stored};
use hooks_inspector_domain::push::subscriptions::MAX_REKEYED;
use serde_json::json;

#[tokio::test]
async fn several_types_for_one_key_get_a_warning() {
    let site = Site::open().await;
    let warning = site.created["warnings"][0].as_str().expect("a warning");
    assert!(
        warning.starts_with(r"`saved` can be replaced by `moved\u{60}`"),
        "{warning}"
    );
    assert!(site.created["key_preview"].is_null());

    for (change, warns) in [
        (json!({"debounce": "1m"}), true),
        (json!({"where": "site=7"}), true),
        (json!({"where": "type=saved"}), false),
        (json!({"ordering_key": "site"}), true),
        (json!({"ordering_key": "body.id"}), false),
        (json!({"ordering_key": "site", "debounce": null}), false),
        // The warning would reveal that two credentials are equal.
        (json!({"ordering_key": "password"}), false),
    ] {
        let tried = site.patch("?dry_run=true", change.clone()).await;
        assert_eq!(tried["debounce"], "30s", "{tried}");

        let warnings = tried["warnings"].to_string();
        assert_eq!(warnings.contains("can be replaced"), warns, "{change}");
    }
}

#[tokio::test]
async fn forms_set_and_remove_the_period() {
    let site = Site::open().await;
    let ada = site.app.user("admin", "ada@example.com", &[]).await;
    let change = format!("/subscriptions/{}/change", site.id);
    let with_period = "select count(debounce) from subscriptions";

    for (path, text, says, count) in [
        (change.as_str(), "soon", RANGE, 1),
        (change.as_str(), "5m", "can be replaced", 1),
        (change.as_str(), " ", "", 0),
        ("/subscriptions", "soon", r#"value="soon""#, 0),
        ("/subscriptions", "5m", "can be replaced", 1),
    ] {
        let fields = [
            ("source", "alpha"),
            (
                "url",
                if path == change {
                    "http://127.0.0.1:9/"
                } else {
                    "http://127.0.0.1:9/new"
                },
            ),
            ("debounce", text),
        ];
        let page = site.app.form(Some(&ada), path, &fields).await.text();

        assert!(page.contains(says), "{page}");
        assert_eq!(site.count(with_period).await, count, "{path} {text}");
    }
}

#[tokio::test]
async fn replays_and_retries_share_one_key_and_replace_nothing() {
    let site = Site::open().await;
    site.patch("", json!({"debounce": null})).await;
    site.replay(1).await;
    let fail =
        "update deliveries set state = 'failed', failure = 'exhausted', completed_at = now()";
    site.app.db.execute(fail, &[]).await;

    site.patch("", json!({"debounce": "1h"})).await;
    let all = json!({"subscription": site.id});
    site.app
        .call(As::Token(&site.admin), "POST", "/api/deliveries/retry", all)
        .await;
    site.replay(2).await;

    let with_same_key = "select count(*) from deliveries
        where state = 'pending' and period_ends_at is null group by key_hash
        having key_hash is not null";
    assert_eq!(site.count(with_same_key).await, 2);

    // It would overtake the events that the subscription has not reached.
    site.app
        .store("alpha", "1 hour", &[Stored::default()])
        .await;
    assert!(!site.replay(3).await);
}

#[tokio::test]
async fn change_warns_if_new_events_can_overtake_open_deliveries() {
    let site = Site::open().await;
    let remove = json!({"debounce": null});
    assert_eq!(site.warnings("?dry_run=true", &remove).await, "[]");

    site.replay(1).await;
    // Each change builds on the one before.
    for (change, warns) in [
        (json!({"debounce": "1m"}), false),
        (json!({"debounce": null}), true),
        (json!({"debounce": "1m"}), true),
        (json!({"ordering_key": "site"}), true),
        (json!({"ordering_key": "body.id"}), true),
        (json!({"debounce": null}), false),
        (json!({"ordering_key": "site"}), true),
        (json!({"debounce": "1m"}), false),
        (json!({"ordering_key": null}), true),
        (json!({"debounce": null, "ordered": true}), false),
        (json!({"debounce": "1m", "ordered": false}), false),
        (json!({"debounce": null, "ordered": true}), false),
        (json!({"rate": 5}), false),
        (json!({"ordered": false}), true),
        (json!({"rate": 6}), false),
        (json!({"ordering_key": "site"}), true),
        (json!({"ordering_key": null}), true),
        (json!({"ordered": true}), false),
        (json!({"ordering_key": "site", "ordered": false}), false),
    ] {
        for query in ["?dry_run=true", ""] {
            let warnings = site.warnings(query, &change).await;
            assert_eq!(warnings.contains("can overtake"), warns, "{change}{query}");
        }
    }
}

#[tokio::test]
async fn change_from_ordered_warns_if_too_many_deliveries_need_a_key() {
    let site = Site::open().await;
    site.patch("", json!({"debounce": null, "ordered": true}))
        .await;
    let to_key = json!({"ordering_key": "site", "ordered": false});
    let insert = "insert into deliveries (id, subscription_id, source, sequence, received_at,
            state, next_attempt_at)
        select 'dlv_' || n, $1::text, 'alpha', n, now(), 'pending', now()
        from generate_series(1, $2::bigint) n
        on conflict (id) do nothing";

    for (open, warns) in [(MAX_REKEYED, false), (MAX_REKEYED + 1, true)] {
        site.app.db.execute(insert, &[&site.id, &open]).await;

        let warnings = site.warnings("?dry_run=true", &to_key).await;
        assert_eq!(warnings.contains("until at most"), warns, "{warnings}");
    }
}

#[tokio::test]
async fn form_asks_before_it_lets_events_overtake() {
    let site = Site::open().await;
    site.replay(1).await;
    let ada = site.app.user("admin", "ada@example.com", &[]).await;
    let path = format!("/subscriptions/{}/change", site.id);
    let with_key = "select count(ordering_key) from subscriptions";
    let mut fields = vec![("order", "key"), ("ordering_key", "site")];

    let page = site.app.form(Some(&ada), &path, &fields).await.text();
    for part in ["can overtake", "Or change to", "allow_overtaking"] {
        assert!(page.contains(part), "{part}: {page}");
    }
    assert_eq!(site.count(with_key).await, 0);

    fields.push(("allow_overtaking", "true"));
    let page = site.app.form(Some(&ada), &path, &fields).await.text();
    assert!(!page.contains("can overtake"), "{page}");
    assert_eq!(site.count(with_key).await, 1);
}

#[tokio::test]
async fn period_warns_if_the_signature_ages_and_is_not_renewed() {
    let site = Site::with_verifier("stripe").await;

    for (change, warns) in [
        (json!({"debounce": "5m"}), false),
        (json!({"renew_signatures": false}), true),
        (json!({"rate": 5}), false),
        (json!({"debounce": null}), false),
        (json!({"debounce": "10m"}), true),
    ] {
        let warnings = site.warnings("", &change).await;
        assert_eq!(warnings.contains("is not renewed"), warns, "{change}");
    }
}
