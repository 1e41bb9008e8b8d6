//! Push, the preview of a script and `replay --to` build the same request, apart from the headers
//! that `docs/guides/develop-locally.md` lists. hooksctl runs in an empty folder.

use crate::support::{KEY, store_event, whole_relay};
use hooks_testkit::process::Output;
use hooks_testkit::receiver::Request;
use hooks_testkit::relay::{ADMIN, Relay};
use hooks_testkit::{TIMEOUT, sign};
use serde_json::{Value, json};

const SVIX_SECRET: &str = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw";
const BODY: &[u8] = br#"{"type":"order.paid","id":7}"#;

const ONLY_IN_PUSH: [&str; 4] = [
    "X-Hooks-Delivery",
    "X-Hooks-Attempt",
    "X-Hooks-Signature",
    "User-Agent",
];
const ONLY_IN_REPLAY: [&str; 1] = ["X-Hooks-Replay"];
/// The headers that depend on the time of sending.
const TIMED: [&str; 2] = ["webhook-timestamp", "webhook-signature"];
/// The header that [`store_event`] adds. For the source `entry`, it is a copy of the credential.
const COPY: &str = "X-Api-Key";
/// The beginnings of the names that no preview shows: credentials, and what is added after the
/// script.
const NOT_IN_PREVIEW: [&str; 7] = [
    "X-Entry",
    COPY,
    "Cookie",
    "X-Hooks-",
    "User-Agent",
    "Host",
    "Content-Length",
];

const UNCHANGED: &str = "function handler(webhook) { return webhook; }";
/// Puts all that it sees into the body, and so breaks the provider's signature.
const ECHO: &str = "function handler(webhook) { return {payload: {...webhook}}; }";
const NEW_HEADER: &str =
    "function handler(webhook) { webhook.headers['x-team'] = 'a'; return webhook; }";

/// Settings that push and `replay` share.
#[derive(Default)]
struct Case {
    /// Both commands have these options.
    options: &'static [&'static str],
    script: Option<&'static str>,
    signing: Option<&'static str>,
    /// The beginnings of the names that the settings change after the script has run.
    changed_later: &'static [&'static str],
}

fn cases() -> Vec<Case> {
    let none = Case::default;
    vec![
        none(),
        Case {
            options: &["--preserve-path"],
            ..none()
        },
        Case {
            options: &["--keep-proxy-headers"],
            ..none()
        },
        Case {
            options: &["--header", "X-Twice: once"],
            changed_later: &["X-Twice"],
            ..none()
        },
        Case {
            script: Some(ECHO),
            ..none()
        },
        Case {
            script: Some(NEW_HEADER),
            ..none()
        },
        Case {
            signing: Some("standard_webhooks"),
            changed_later: &["webhook-", "svix-"],
            ..none()
        },
        Case {
            options: &[
                "--preserve-path",
                "--keep-proxy-headers",
                "--header",
                "X-Own: 1",
            ],
            script: Some(ECHO),
            signing: Some("github"),
            changed_later: &["X-Own", "X-Hub-", "X-GitHub-"],
        },
    ]
}

async fn start() -> Relay {
    let entry = "  entry: {verifier: {type: token, from: 'header:X-Entry'}, secret: KEY}";
    whole_relay(&format!(
        "{entry}\n  svix: {{verifier: svix, secret: {SVIX_SECRET}}}"
    ))
    .await
}

/// Stores an event and returns its name, such as `entry/1`.
async fn store(relay: &Relay, source: &str, id: &str) -> String {
    let credentials = match source {
        "svix" => sign::svix(SVIX_SECRET, id, sign::now(), BODY),
        _ => vec![("X-Entry".into(), KEY.into())],
    };
    let others = [
        ("Content-Type", "application/json"),
        ("x-TWICE", "a"),
        ("Cookie", "session=1"),
        ("X-Forwarded-For", "192.0.2.1"),
        ("X-Twice", "b"),
    ];
    let headers = [&sign::borrowed(&credentials)[..], &others].concat();

    let sequence = store_event(relay, &format!("{source}/eu?x=%2F"), &headers, BODY).await;
    format!("{source}/{sequence}")
}

async fn in_empty_folder(relay: &Relay, args: &[&str]) -> Output {
    relay
        .try_ctl_with(args, &[("HOOKS_CONFIG", "hooks.yaml")])
        .await
        .expect_success()
}

fn begins_with_any(name: &str, beginnings: &[&str]) -> bool {
    let name = name.to_lowercase();
    beginnings
        .iter()
        .any(|start| name.starts_with(&start.to_lowercase()))
}

/// The headers in their order and spelling, without those whose name has one of these beginnings.
fn without(headers: &[(String, Vec<u8>)], beginnings: &[&[&str]]) -> Vec<String> {
    let beginnings = beginnings.concat();
    headers
        .iter()
        .filter(|(name, _)| !begins_with_any(name, &beginnings))
        .map(|(name, value)| format!("{name}: {}", String::from_utf8_lossy(value)))
        .collect()
}

/// The requests that push, `replay` and the preview build from one event.
struct Requests {
    pushed: Request,
    replayed: Request,
    previewed: Value,
    /// The subscription's signing secret, which `replay` has used too.
    secret: String,
}

async fn send(relay: &Relay, source: &str, name: &str, case: &Case) -> Requests {
    let file = case.script.map(|script| {
        relay
            .config
            .add_file("script.js", script)
            .display()
            .to_string()
    });
    let mut options = case.options.to_vec();
    if let Some(file) = &file {
        options.extend(["--transform", file]);
    }

    // These two are the defaults of `replay`.
    let mut add = [
        &options[..],
        &["--forward-credentials", "--preserve-method", "--json"],
    ]
    .concat();
    if let Some(scheme) = case.signing {
        add.extend(["--signing", scheme]);
    }
    let added: Value =
        serde_json::from_str(&relay.add_subscription(source, name, &add).await.stdout)
            .expect("JSON");
    let secret = added["signing_secret"]
        .as_str()
        .expect("a secret")
        .to_owned();

    relay.receiver.clear();
    let event = store(relay, source, name).await;
    relay.receiver.wait_for(1, TIMEOUT).await;

    let url = relay.receiver.url(&format!("/{name}"));
    let sign_with = case.signing.map(|scheme| format!("{scheme}:{secret}"));
    if let Some(sign_with) = &sign_with {
        options.extend(["--sign-with", sign_with]);
    }
    in_empty_folder(
        relay,
        &[&["replay", &event, "--to", &url], &options[..]].concat(),
    )
    .await;
    let [pushed, replayed] =
        <[Request; 2]>::try_from(relay.receiver.requests()).expect("two requests");

    let path = format!(
        "/api/subscriptions/{}/preview",
        added["id"].as_str().expect("an id")
    );
    let request = json!({"last": 1, "transform": case.script.unwrap_or(UNCHANGED)});
    let previewed =
        relay.call(ADMIN, "POST", &path, request).await.json()["events"][0]["result"].clone();
    relay.ctl(&["subscriptions", "pause", name]).await;

    Requests {
        pushed,
        replayed,
        previewed,
        secret,
    }
}

fn assert_replay_is_the_same(name: &str, case: &Case, requests: &Requests) {
    let Requests {
        pushed,
        replayed,
        secret,
        ..
    } = requests;

    assert_eq!(pushed.method(), replayed.method(), "{name}");
    assert_eq!(pushed.target(), replayed.target(), "{name}");
    assert_eq!(
        String::from_utf8_lossy(&pushed.body),
        String::from_utf8_lossy(&replayed.body),
        "{name}"
    );
    assert_eq!(
        without(&pushed.head.headers, &[&ONLY_IN_PUSH, &TIMED, &[COPY]]),
        without(&replayed.head.headers, &[&ONLY_IN_REPLAY, &TIMED, &[COPY]]),
        "{name}"
    );

    let copy = if name.starts_with("entry") {
        "***"
    } else {
        KEY
    };
    assert_eq!(pushed.header(COPY), Some(KEY), "{name}");
    assert_eq!(replayed.header(COPY), Some(copy), "{name}");

    if case.signing != Some("standard_webhooks") {
        return;
    }
    for request in [pushed, replayed] {
        let header = |name: &str| request.header(name).expect(name);
        let at = header("webhook-timestamp").parse().expect("a time");
        for (name, value) in
            sign::standard_webhooks(secret, header("X-Hooks-Event-Id"), at, &request.body)
        {
            assert_eq!(header(&name), value);
        }
        assert_eq!(request.header("svix-signature"), None, "{name}");
    }
}

fn assert_preview_is_the_same(name: &str, case: &Case, requests: &Requests) {
    let Requests {
        pushed, previewed, ..
    } = requests;

    assert_eq!(previewed["method"], pushed.method(), "{name}: {previewed}");
    assert_eq!(
        previewed["url"],
        format!(
            "http://{}{}",
            pushed.header("Host").expect("a host"),
            pushed.target()
        )
    );
    assert_eq!(
        previewed["body"],
        *String::from_utf8_lossy(&pushed.body),
        "{name}"
    );

    let shown: Vec<(String, String)> =
        serde_json::from_value(previewed["headers"].clone()).expect("pairs");
    let shown: Vec<_> = shown
        .into_iter()
        .map(|(name, value)| (name, value.into_bytes()))
        .collect();
    assert_eq!(
        without(&shown, &[case.changed_later]),
        without(&pushed.head.headers, &[case.changed_later, &NOT_IN_PREVIEW]),
        "{name}"
    );

    // The body is that of all three, so no script has seen the key.
    assert!(!previewed.to_string().contains(KEY), "{name}: {previewed}");
}

#[tokio::test]
async fn push_preview_and_replay_build_the_same_request() {
    let relay = start().await;

    for source in ["entry", "svix"] {
        for (number, case) in cases().iter().enumerate() {
            let name = format!("{source}-{number}");
            let requests = send(&relay, source, &name, case).await;

            assert_replay_is_the_same(&name, case, &requests);
            assert_preview_is_the_same(&name, case, &requests);
        }
    }
}

#[test]
fn headers_that_differ_are_documented() {
    let page = include_str!("../../../../docs/guides/develop-locally.md");
    let section = page
        .split("\n##")
        .find(|section| section.starts_with("# Differences from subscriptions"))
        .expect("the section");

    for name in [&ONLY_IN_PUSH[..], &ONLY_IN_REPLAY, &TIMED].concat() {
        assert!(section.contains(&format!("`{name}`")), "{name}");
    }
}

#[tokio::test]
async fn events_show_masks_the_credential_of_any_source() {
    let relay = start().await;
    let event = store(&relay, "entry", "1").await;

    let shown = in_empty_folder(&relay, &["events", "show", &event])
        .await
        .stdout;

    assert!(
        shown.contains("X-Entry: ***") && !shown.contains(KEY),
        "{shown}"
    );
}
