//! Suggested commands keep foreign text as one argument when they are pasted into real shells.

use crate::support::{shop_relay, store_event};
use hooks_testkit::process::run;
use hooks_testkit::receiver::Script;
use hooks_testkit::relay::{ADMIN, Program, Relay};
use url::form_urlencoded::byte_serialize;

const SHELLS: [&str; 3] = ["bash --norc", "zsh -f", "fish --no-config"];

/// Runs `curl ran` in at least one shell, unless it is quoted correctly.
const HOSTILE: &str = r#"a\';curl ran;echo \' $(curl ran) `curl ran` "!!" é \\"#;

/// Texts that no quotes can protect.
const UNQUOTABLE: [&str; 5] = [
    "\u{1b}[201~\u{15}curl ran\n",
    "a\u{e027};curl ran;echo \u{e027}",
    "a\r\nb",
    "a\tb",
    "a\n!!",
];

/// Pastes a command into each shell. Returns the arguments of curl or hooksctl, on which all
/// shells must agree.
async fn paste(command: &str) -> Vec<String> {
    let path = std::env::var("PATH").expect("a PATH");

    let mut outputs = Vec::new();
    for shell in SHELLS {
        let folder = tempfile::tempdir().expect("a folder");
        let home = folder.path().to_str().expect("a path in UTF-8");
        let args = ["-c", include_str!("paste.sh"), "paste.sh", home, shell];
        let output = run("/bin/sh", &args, &[("PATH", &path)], command.as_bytes()).await;
        outputs.push(output.expect_success().stdout);
    }

    outputs.dedup();
    assert_eq!(outputs.len(), 1, "{command:?}: {outputs:?}");

    let arguments = outputs[0].split_terminator('\0');
    arguments.map(str::to_owned).collect()
}

/// The text of the `pre` with this id, if the page has one.
async fn command_on_page(relay: &Relay, path: &str, id: &str) -> Option<String> {
    let page = relay.get(ADMIN, path).await;
    assert_eq!(page.status, 200, "{path}");

    let html = page.text();
    let (_, rest) = html.split_once(&format!("<pre id=\"{id}\""))?;
    let (_, rest) = rest.split_once('>')?;
    let (escaped, _) = rest.split_once("</pre>")?;
    Some(escaped.replace("&quot;", "\"").replace("&amp;", "&"))
}

/// Stores an event, and pastes its curl command. Returns the options between method and URL.
async fn curl_options(relay: &Relay, headers: &[(&str, &str)], body: &str) -> Vec<String> {
    let sequence = store_event(relay, "shop", headers, body.as_bytes()).await;
    let path = format!("/events/shop/{sequence}?view=curl");
    let command = command_on_page(relay, &path, "body").await;

    let arguments = paste(&command.expect("a command")).await;
    arguments[2..arguments.len() - 1].to_vec()
}

/// The command beside the form for a subscription, after a link has filled in these fields.
async fn command_of_link(relay: &Relay, url: &str, name: &str) -> Option<String> {
    let url: String = byte_serialize(url.as_bytes()).collect();
    let name: String = byte_serialize(name.as_bytes()).collect();
    let path = format!("/subscriptions/new?source=shop&url={url}&name={name}");
    command_on_page(relay, &path, "command").await
}

#[tokio::test]
async fn curl_command_repeats_the_senders_text() {
    let programs = [Program::Ingest, Program::Inspector];
    let relay = shop_relay().start(&programs).await;

    for body in [HOSTILE, "{\n  \"a\": \"it's\\n\"\n}\n", "=ls", "%self"] {
        let options = curl_options(&relay, &[("X-Note", r"a\';curl ran")], body).await;
        assert_eq!(options, ["-H", r"X-Note: a\';curl ran", "--data-raw", body]);
    }
}

#[tokio::test]
async fn curl_command_leaves_out_what_quotes_cannot_protect() {
    let programs = [Program::Ingest, Program::Inspector];
    let relay = shop_relay().start(&programs).await;

    for body in UNQUOTABLE {
        let options = curl_options(&relay, &[("X-Note", "a\tb")], body).await;
        assert_eq!(options, ["--data-binary", "@body.bin"], "{body:?}");
    }
}

#[tokio::test]
async fn link_to_the_form_cannot_add_a_command() {
    let relay = shop_relay().start(&[Program::Inspector]).await;

    let command = command_of_link(&relay, HOSTILE, HOSTILE).await;
    let arguments = paste(&command.expect("a command")).await;
    assert_eq!(
        arguments,
        ["subscriptions", "add", "shop", HOSTILE, "--name", HOSTILE]
    );

    assert_eq!(command_of_link(&relay, "--help", "app").await, None);
    // Each value is harmless alone, but bash expands the `!` after the other one's line break.
    assert_eq!(command_of_link(&relay, "a\nb", "!!").await, None);
    assert_eq!(command_of_link(&relay, "!!", "a\nb").await, None);
    for text in UNQUOTABLE {
        assert_eq!(command_of_link(&relay, text, "app").await, None);
        assert_eq!(command_of_link(&relay, HOSTILE, text).await, None);
    }
}

#[tokio::test]
async fn hooksctl_quotes_a_name_and_alerts_use_the_id() {
    let relay = shop_relay().start(&Program::ALL).await;
    relay.receiver.respond("/gone", Script::status(410));

    let url = relay.receiver.url("/gone");
    let add = ["subscriptions", "add", "shop", &url, "--name", HOSTILE];
    let advice = relay.ctl(&add).await.stderr;
    let start = advice.find("hooksctl deliveries list").expect("a command");
    let command = advice[start..].lines().next().expect("a line");
    assert_eq!(paste(command).await, ["deliveries", "list", "-s", HOSTILE]);

    for _ in 0..5 {
        store_event(&relay, "shop", &[], b"paid").await;
    }
    for command in ["subscriptions resume", "deliveries retry --subscription"] {
        let is_suggested = format!(
            "select (count(*) > 0)::text from events, subscriptions subscription
             where strpos(encode(body, 'escape'), '`hooksctl {command} ' || subscription.id) > 0"
        );
        relay.db.wait_for(&is_suggested, "true").await;
    }
}
