//! `send --to` and `replay --file`, in an empty folder and without any service.

use crate::support::relay::assert_says;
use crate::support::without_relay::{ctl, line, plain};
use hooks_testkit::receiver::{Receiver, Script};
use serde_json::json;

#[tokio::test]
async fn broken_line_stops_the_replay_with_its_number() {
    let receiver = Receiver::start().await;
    let changes = [
        json!({"method": "GET / HTTP/1.1\r\nA:"}),
        json!({"method": "CONNECT"}),
        json!({"path": "/a\nb"}),
        json!({"headers": [["A", "b\r\nC: d"]]}),
        json!({"headers": [["A\nB", "***"]]}),
        json!({"headers": [["A", {"base64": "DQo="}]]}),
        json!({"headers": vec![["A", "b"]; 257]}),
        json!({"source": "\u{1b}[2J"}),
        json!({"sequence": "\u{1b}[2J"}),
        json!({"body": null}),
    ];
    let lines = changes.iter().map(|change| line(2, change));

    for broken in lines.chain(["{\"source\":\n".to_owned()]) {
        receiver.clear();
        let file = [plain(1), broken, plain(3)].concat();
        let output = ctl(&receiver, "replay --file -", &file).await;

        assert_says(&output, 1, &["error: line 2: "]);
        assert!(!output.stderr.contains('\u{1b}'));
        assert_eq!(receiver.requests().len(), 1, "{file}");
    }
}

#[tokio::test]
async fn handler_that_fails_once_fails_the_command_with_its_message() {
    let page = "<!DOCTYPE html>\n<html>\n<head>\n<title>Error</title>\n</head>\n<body>\n\
                <pre>TypeError: order is undefined<br> &nbsp;at handle</pre>\n</body>\n</html>";

    for command in ["replay --file -", "send stripe --sign-with stripe:env:KEY"] {
        let receiver = Receiver::start().await;
        let fail_once = || [Script::status(500).body(page), Script::status(200)];

        receiver.respond_in_turn("/hook", fail_once());
        let output = ctl(&receiver, command, &plain(1)).await;
        assert_says(&output, 1, &[]);
        let without_markup = " TypeError: order is undefined\n";
        assert!(output.stdout.contains(without_markup), "{output:?}");
        assert!(output.stdout.contains("   at handle\n"), "{output:?}");
        assert_eq!(receiver.requests().len(), 1);

        receiver.respond_in_turn("/hook", fail_once());
        let retrying = format!("{command} --max-attempts 2");
        ctl(&receiver, &retrying, &plain(1)).await.expect_success();
    }
}
