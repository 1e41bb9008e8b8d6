//! Tests what the palette finds, and for whom.

use crate::support::jump::{paths, relay, results};

#[tokio::test]
async fn first_result_is_what_an_id_or_a_name_means() {
    let (app, ada, warehouse) = relay().await;
    let subscription_path = format!("/subscriptions/{warehouse}");

    for (text, path) in [
        ("evt_1Q", "/events/alpha/2"),
        (" alpha #2 ", "/events/alpha/2"),
        ("2", "/events/alpha/2"),
        (&format!("dlv_{warehouse}_2"), "/events/alpha/2"),
        ("ALP", "/sources/alpha"),
        ("house", &subscription_path),
        (&warehouse, &subscription_path),
        ("audit", "/audit"),
        ("new subscription", "/subscriptions/new"),
        ("add stripe", "/sources?new&verifier=stripe"),
        ("alpha/3", "/events?q=alpha%2F3"),
        ("one", "/events?q=one"),
        ("<b>\0", "/events?q=%3Cb%3E"),
        (
            "",
            &format!("/events?state=failures&subscription={warehouse}"),
        ),
    ] {
        assert_eq!(paths(&results(&app, &ada, text).await)[0], path, "{text}");
    }

    let guide = paths(&results(&app, &ada, "rotate secret").await);
    assert!(guide[1].starts_with("/help/"), "{guide:?}");
}
