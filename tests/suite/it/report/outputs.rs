//! The forms of a report, and who may see what in them.

use crate::support::pages::assert_has;
use crate::support::report::{cells, ctl, run, send, shop};
use hooks_testkit::relay::ADMIN;
use serde_json::json;

#[tokio::test]
async fn spreadsheet_gets_text_and_no_credential() {
    let relay = shop().await;
    let body = json!({
        "type": "=HYPERLINK(\"x\")",
        "id": 820_982_911_946_154_508_u64,
        "name": "Zoë, \"the\nbaker\"",
        "amount": -500,
        "paid": false,
        "items": [{"sku": "a"}, {"sku": "b"}],
        "auth": {"access_token": "hunter2"},
        "payload": "{\"password\": \"hunter2\"}",
    });
    send(&relay, body).await;

    let fields = "id,name,amount,paid,items.sku,auth.access_token,payload,nothing";
    let output = ctl(&relay, &format!("report --field {fields} --csv")).await;

    let row = &cells(&output.stdout)[1];
    assert_eq!(row[2], "'=HYPERLINK(\"x\")");
    assert_eq!(
        row[10..],
        [
            "'820982911946154508",
            "Zoë, \"the\nbaker\"",
            "-500",
            "false",
            "a, b",
            "***",
            "***",
            ""
        ]
    );
    assert_has(&output.stderr, &["at `nothing`"]);

    let path = format!("/api/report?events=true&format=csv&fields={fields}");
    assert_eq!(relay.get(ADMIN, &path).await.text(), output.stdout);

    let header = run(&relay, "report --field headers.x-api-key").await;
    assert_has(&header.stderr, &["is not in the body"]);
    assert!(header.code() != 0 && header.stdout.is_empty());
}
