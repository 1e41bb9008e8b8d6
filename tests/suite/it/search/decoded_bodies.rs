//! The console and hooksctl show the bodies that search can read, and pages keep their masks.

use crate::support::decoded_bodies::{Console, GZIP, gzip, utf16};
use crate::support::store_event;

#[tokio::test]
async fn converted_bodies_are_shown_and_compared_but_downloaded_exactly() {
    let console = Console::start("generic_api_key").await;
    let wide = utf16(r#"{"name":"Zoë"}"#);
    store_event(&console.relay, "door", &[], &wide).await;
    store_event(&console.relay, "door", &[GZIP], &gzip(r#"{"name":"René"}"#)).await;

    let page = console.open("1").await.text();
    assert!(page.contains(r#"data-path="name""#), "{page}");
    assert_eq!(console.open("1/body").await.body, wide);

    let comparison = console.open("2/compare?with=1").await.text();
    for (event, name) in [("door/1", "Zoë"), ("door/2", "René")] {
        assert!(comparison.contains(name), "{comparison}");

        let output = console.relay.ctl(&["events", "show", event]).await;
        assert!(output.stdout.contains(name), "{event}");
    }
}
