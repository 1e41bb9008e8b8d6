//! `send --to` and `replay --file`, in an empty folder and without any service.

use crate::support::relay::assert_says;
use crate::support::without_relay::{KEY, ctl, line, plain};
use hooks_testkit::process::run;
use hooks_testkit::receiver::{Receiver, Request, Script};
use hooks_testkit::sign;
use serde_json::json;

fn assert_signed(request: &Request, body: &[u8]) {
    let signature = format!(
        "sha256={}",
        hex::encode(sign::hmac_sha256(KEY.as_bytes(), body))
    );
    assert_eq!(request.body, body);
    assert_eq!(request.header("x-hub-signature-256"), Some(&*signature));
}

#[tokio::test]
async fn send_signs_as_a_preset_and_fails_if_rejected() {
    let receiver = Receiver::start().await;
    let send = "send github --secret-file - -d {} --type issues --id mine";

    ctl(&receiver, send, KEY).await.expect_success();
    let request = &receiver.requests()[0];
    assert_signed(request, b"{}");
    assert_eq!(request.header("x-github-event"), Some("issues"));
    assert_eq!(request.header("x-github-delivery"), Some("mine"));

    receiver.respond("/hook", Script::status(400));
    assert_says(&ctl(&receiver, send, KEY).await, 1, &[]);
}

#[tokio::test]
async fn edited_file_is_signed_and_sent_in_its_order() {
    let receiver = Receiver::start().await;
    let binary = line(2, &json!({"body": null, "body_base64": "/wA="}));
    let other = line(9, &json!({"event_type": "ping"}));
    let with_bom = format!("\u{feff}{}", plain(3));
    let file = [with_bom, "\r\n".into(), binary, other, plain(1)].concat();
    let replay = "replay --file - --sign-with github:env:KEY --where type=push";

    let plan = ctl(&receiver, &format!("{replay} --dry-run"), &file).await;
    assert!(plan.expect_success().stdout.contains("3 events"));

    let output = ctl(&receiver, replay, file.trim_end()).await;
    assert_says(&output, 0, &["3 delivered", "descend in line 3"]);
    let requests = receiver.requests();
    assert_eq!(requests.len(), 3);
    assert_signed(&requests[0], b"3");
    assert_signed(&requests[1], b"\xff\0");
    assert_signed(&requests[2], b"1");
}

#[tokio::test]
async fn file_chooses_no_host_or_framing_and_sends_no_mask() {
    let receiver = Receiver::start().await;
    receiver.respond_elsewhere(Script::status(200));
    let hostile = json!({
        "path": "http://evil.example/ingest/shop/eu?k=***&a=1",
        "headers": [
            ["Host", "evil.example"], ["Content-Length", "0"], ["Transfer-Encoding", "chunked"],
            ["X-Own", "***"], ["Referer", "/?k=***&a=1"], ["X-Original-Url", "/admin"],
        ],
    });
    let mut file = line(1, &hostile);
    for parent in ["../", "%2e%2e/", "..\\"] {
        file += &line(2, &json!({"path": format!("/ingest/shop/{parent}admin")}));
    }

    let output = ctl(&receiver, "replay --file - --preserve-path", &file).await;

    assert_says(
        &output,
        1,
        &["1 delivered, 3 not accepted", "X-Own is masked"],
    );
    assert_eq!(receiver.requests().len(), 1);
    let request = &receiver.requests()[0];
    assert_eq!(request.target(), "/hook/eu?a=1");
    assert_eq!(request.body, b"1");
    assert_ne!(request.header("host"), Some("evil.example"));
    for name in ["transfer-encoding", "x-own", "referer", "x-original-url"] {
        assert_eq!(request.header(name), None, "{name}");
    }
}

#[tokio::test]
async fn file_that_powershell_has_encoded_is_explained() {
    let receiver = Receiver::start().await;
    let text = format!("\u{feff}{}", plain(1));
    let file: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();

    let url = receiver.url("/hook");
    let args = ["replay", "--file", "-", "--to", &url];
    let output = run("hooksctl", &args, &[], &file).await;

    assert_says(&output, 1, &["UTF-16", "--output"]);
    assert!(receiver.requests().is_empty());
}

#[tokio::test]
async fn each_failure_has_an_exit_code_and_a_reason() {
    let receiver = Receiver::start().await;
    receiver.respond("/hook", Script::status(400));
    let file = [plain(1), plain(2)].concat();

    for (command, code, reason) in [
        ("replay --file -", 1, "2 not accepted"),
        ("replay --file - --exit-on-error", 1, "1 not accepted"),
        ("replay --file - --since 1h", 3, "none of the file's"),
        ("replay --file - --sign-with auto", 2, "works only for"),
        ("replay --file /dev/null", 3, "no events"),
        ("replay --file /dev/zero", 1, "line 1: longer than"),
        ("replay --file missing", 2, "--file missing"),
        ("replay shop/1 --file -", 2, "cannot be used with"),
        ("replay", 2, "EVENTS"),
        ("send strpie", 2, "name a preset"),
        ("send stripe", 2, "--secret-file"),
    ] {
        assert_says(&ctl(&receiver, command, &file).await, code, &[reason]);
    }
}

#[tokio::test]
async fn type_without_a_sample_gets_a_warning_that_lists_those_with_one() {
    let receiver = Receiver::start().await;
    let send = async |event_type: &str| {
        receiver.clear();
        let command = format!("send stripe --secret-file - --type {event_type}");
        let output = ctl(&receiver, &command, KEY).await.expect_success();
        (output.stderr, receiver.requests()[0].json())
    };

    let (warning, _) = send("payout.paid").await;
    let expected = "no sample of payout.paid, so the body is that of charge.succeeded";
    assert!(warning.contains(expected), "{warning}");

    let (_, types) = warning.split_once("with a sample: ").expect("a list");
    let mut objects = Vec::new();
    for event_type in types.trim().split(", ") {
        let (stderr, event) = send(event_type).await;
        assert_eq!(stderr, "");
        assert_eq!(event["type"], event_type);
        objects.push(event["data"]["object"]["object"].clone());
    }
    assert_eq!(
        objects,
        [
            "charge",
            "checkout.session",
            "subscription",
            "invoice",
            "payment_intent"
        ]
    );
}

#[tokio::test]
async fn printed_type_of_an_own_body_is_the_one_that_is_sent() {
    let receiver = Receiver::start().await;

    for (options, printed, warns) in [
        (
            r#"stripe -d {"type":"invoice.paid"}"#,
            "invoice.paid",
            false,
        ),
        (
            r#"stripe -d {"type":"invoice.paid"} --type payout.paid"#,
            "invoice.paid",
            true,
        ),
        ("stripe -d {} --type payout.paid", "(no type)", true),
        ("github -d {}", "push", false),
        ("github -d {} --type ping", "ping", false),
    ] {
        let command = format!("send {options} --secret-file -");
        let output = ctl(&receiver, &command, KEY).await.expect_success();

        assert!(output.stdout.contains(printed), "{output:?}");
        assert_eq!(
            output.stderr.contains("--type has no effect"),
            warns,
            "{output:?}"
        );
    }
}

/// The secret and the body are those of GitHub's documentation.
#[tokio::test]
async fn github_gets_both_signatures_in_place_of_old_ones() {
    let receiver = Receiver::start().await;
    let to = receiver.url("/hook");
    let old = json!({"body": "Hello, World!", "headers": [["X-Hub-Signature", "sha1=00"]]});
    let secret = [("KEY", "It's a Secret to Everybody")];

    for (command, input) in [
        (
            &["send", "github", "-d", "-"][..],
            "Hello, World!".to_owned(),
        ),
        (&["replay", "--file", "-"], line(1, &old)),
    ] {
        receiver.clear();
        let args = [command, &["--to", &to, "--sign-with", "github:env:KEY"]].concat();
        run("hooksctl", &args, &secret, input.as_bytes())
            .await
            .expect_success();

        let head = &receiver.requests()[0].head;
        let sha1 = "sha1=01dc10d0c83e72ed246219cdd91669667fe2ca59";
        let sha256 = "sha256=757107ea0eb2509fc211221cce984b8a37570b6d7586c22c46f4379c8b043e17";
        assert_eq!(head.header_all("x-hub-signature"), [sha1.as_bytes()]);
        assert_eq!(head.header_all("x-hub-signature-256"), [sha256.as_bytes()]);
    }
}

#[tokio::test]
async fn expired_signature_is_explained_once_although_the_handler_responds_with_200() {
    let receiver = Receiver::start().await;
    let signature = format!("ts=1700000000;h1={}", "0".repeat(64));
    let changes = json!({"headers": [["Paddle-Signature", signature]]});
    let file = [line(1, &changes), line(2, &changes)].concat();

    let old = ctl(&receiver, "replay --file -", &file).await;
    assert_says(&old, 0, &["only 5 s", "--sign-with paddle:env:"]);
    assert_eq!(old.stderr.matches("had expired").count(), 1);

    let fresh = ctl(
        &receiver,
        "replay --file - --sign-with paddle:env:KEY",
        &file,
    )
    .await;
    assert_says(&fresh, 0, &["2 delivered"]);
    assert!(!fresh.stderr.contains("expired"), "{}", fresh.stderr);
}
