//! The console and hooksctl show the bodies that search can read, and pages keep their masks.

use crate::support::decoded_bodies::{Console, GZIP, gzip, utf16};
use crate::support::{KEY, store_event};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::json;

#[tokio::test]
async fn decoded_view_has_only_the_paths_that_filters_can_use() {
    let console = Console::start("generic_api_key").await;
    let data = STANDARD.encode(r#"{"emailAddress":"zoe@example.com","historyId":9876543210}"#);
    let body = json!({"message": {"data": data, "messageId": "2070443601311540"}});
    store_event(&console.relay, "door", &[], body.to_string().as_bytes()).await;

    let sent = console.open("1").await.text();
    assert!(sent.contains("view=decoded") && !sent.contains("zoe@example.com"));

    let decoded = console.open("1?view=decoded").await.text();
    assert!(decoded.contains("This view is decoded") && decoded.contains("zoe@example.com"));
    assert!(decoded.contains(r#"data-path="message.messageId""#));
    assert!(!decoded.contains("data.emailAddress"), "{decoded}");
}

#[tokio::test]
async fn no_encoding_gets_a_credential_onto_a_page() {
    // The header admits the requests whose body ingest can't read.
    let verifier = "{combine: any, of: [generic_api_key, {type: token, from: 'json:/pin'}]}";
    let console = Console::start(verifier).await;
    let plain = json!({"pin": KEY, "copy": KEY, "padding": " ".repeat(1_000)}).to_string();
    let with_copy = json!({"pin": KEY, "data": STANDARD.encode(&plain)}).to_string();

    let relay = &console.relay;
    store_event(relay, "door", &[], &utf16(&with_copy)).await;
    store_event(relay, "door", &[], with_copy.as_bytes()).await;
    store_event(relay, "door", &[GZIP], &gzip(&plain)).await;

    for sequence in 1..=3 {
        for view in [
            "",
            "?view=text",
            "?view=decoded",
            "?view=curl",
            "/compare?with=1",
        ] {
            let page = console.open(&format!("{sequence}{view}")).await.text();
            assert!(
                !page.contains(KEY) && !page.contains("exact-body"),
                "{sequence}{view}: {page}"
            );
        }
    }

    let page = console.open("1?view=hex").await.text();
    assert!(page.contains("in the body is masked") && !page.contains(r#"class="hex""#));

    // A script gets the converted body, so its preview could show the credential too.
    let script = tempfile::NamedTempFile::new().expect("a file");
    let code = "function handler(webhook) { console.log(webhook.payload.pin); return webhook; }";
    std::fs::write(&script, code).expect("the script");
    let script_path = script.path().to_str().expect("UTF-8");
    let add = [
        "subscriptions",
        "add",
        "door",
        "http://127.0.0.1:9",
        "--name=shop",
    ];
    relay.ctl(&add).await;

    let preview = [
        "subscriptions",
        "preview",
        "shop",
        "--transform",
        script_path,
    ];
    let shown = relay.try_ctl_with(&preview, &[]).await.stdout;
    assert!(!shown.contains(KEY), "{shown}");
    assert_eq!(shown.matches("no preview").count(), 2, "{shown}");
}
