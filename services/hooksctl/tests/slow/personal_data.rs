//! Finding a person's data with `events list` and `events export`.

use crate::support::personal_data::{KEY, events, names, start};
use crate::support::relay::{
    TOKEN, as_admin, as_listener, assert_says, store_demo, stream_relay, wait_for_deliveries,
    whole_relay_from, yaml,
};
use hooks_testkit::relay::{ADMIN, Program, Relay};

#[tokio::test]
async fn list_and_export_search_all_sources_including_removed_ones() {
    const OF_BOTH: &str = "hk_listener_of_both_sources_00000000000000000";
    let relay = start().await;
    relay
        .db
        .add_token(OF_BOTH, "listener", &["demo", "old"])
        .await;

    for (command, code, expected, says) in [
        ("list -n 3", 0, "demo/3 demo/2 old/1", "There are more"),
        ("list --asc -n 2", 0, "demo/1 old/1", "There are more"),
        ("list demo --after 1", 0, "demo/3 demo/2", ""),
        ("list demo --before 3 --asc", 0, "demo/1 demo/2", ""),
        ("list old", 0, "old/1", ""),
        ("list ADA@example.com", 0, "demo/3 old/1 demo/1", ""),
        ("list ADA@example.com --whole-values", 0, "old/1 demo/1", ""),
        ("list to=ada@example.com", 0, "demo/1", ""),
        ("list wamid.HBgLMTU1NTAxMjM0NQ==", 0, "demo/2", ""),
        ("list demo type:a.x", 0, "", "write `type=a.x`"),
        ("list --search KEY-of-the-removed-source", 0, "", ""),
        ("list old headers.x-door^=key", 0, "", ""),
        ("list --after 1", 2, "", "need a source"),
        ("export", 0, "demo/1 demo/2 demo/3 old/1.", "the 2 sources"),
        ("export old", 0, "old/1.", ""),
        (
            "export ada@example.com --whole-values",
            0,
            "demo/1 old/1.",
            "use --containing",
        ),
        ("export to=", 0, "", "expected a value"),
        ("export cus_123", 3, "", "--search cus_123"),
        ("export --continue -o all.jsonl", 2, "", "needs a source"),
    ] {
        // An administrator's list comes from the inspector, and a listener's from subscribe.
        for token in [ADMIN, OF_BOTH] {
            let output = events(&relay, token, command).await;
            assert_says(&output, code, &[says]);
            assert_eq!(names(&output), expected, "{command}");
            assert!(!output.stdout.contains(KEY), "{command}");
        }
    }

    assert_eq!(
        names(&events(&relay, TOKEN, "export ada@example.com").await),
        "demo/1 demo/3."
    );
    assert_says(&events(&relay, TOKEN, "export old").await, 3, &[]);

    let add = [
        "subscriptions",
        "add",
        "demo",
        "http://127.0.0.1:9/",
        "--where",
        "wamid.NQ==",
    ];
    assert_says(&as_admin(&relay).run(&add).await, 2, &["expected a value"]);
}

#[tokio::test]
async fn export_that_may_lack_an_event_is_not_marked_as_complete() {
    let relay = start().await;
    let other = stream_relay("").await;
    other.db.add_token(ADMIN, "pat", &["admin"]).await;
    store_demo(&other, "one", b"of somebody else").await;

    let mixed = events(
        &relay,
        ADMIN,
        &format!(
            "export --containing ada@ --server {}",
            other.url(Program::Subscribe)
        ),
    )
    .await;
    assert_says(&mixed, 1, &["demo/1 is missing"]);
    assert_eq!(mixed.stdout, "");

    store_demo(&relay, "binary", b"\x89PNG\xff").await;
    let output = events(&relay, ADMIN, "export --containing ada@").await;
    assert_says(&output, 1, &["left out: demo/4", "not marked as complete"]);
    assert_eq!(names(&output), "demo/1 demo/3 old/1");
}

#[tokio::test]
async fn rows_have_the_summary_and_a_brief_delivery_state() {
    let github = format!("sources:\n  github: {{verifier: github, secret: {KEY}}}\n");
    let relay = whole_relay_from(Relay::builder(&yaml("").replace("sources:\n", &github))).await;
    let not_tls = relay.url(Program::Inspector).replace("http:", "https:");
    as_admin(&relay)
        .run(&[
            "subscriptions",
            "add",
            "github",
            &not_tls,
            "--name",
            "shop",
            "--retry",
            "1h,2h",
        ])
        .await
        .expect_success();

    as_listener(&relay)
        .run(&["send", "github"])
        .await
        .expect_success();
    wait_for_deliveries(&relay, "shop", "pending", 1, 1).await;

    for (args, part) in [
        (&["events", "list", "github"][..], " · "),
        (&["events", "list", "github"], "Retrying: shop"),
        (&["deliveries", "list"], "Retrying: TLS error  "),
        (&["subscriptions", "show", "shop"], " 1h,2h\n"),
    ] {
        let printed = as_admin(&relay).run(args).await.expect_success().stdout;
        assert!(printed.contains(part), "{printed}");
    }
}
