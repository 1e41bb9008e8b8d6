//! Every interface selects the same events.

use crate::support::mcp::Agent;
use crate::support::relay::{
    TOKEN, add_subscription, as_listener, assert_says, store_demo, whole_relay,
};
use hooks_testkit::TIMEOUT;
use hooks_testkit::events::NewEvent;
use hooks_testkit::http::get;
use hooks_testkit::process::Signal;
use hooks_testkit::receiver::Receiver;
use hooks_testkit::relay::{ADMIN, Hooksctl, Program, Relay};
use serde_json::{Value, json};
use url::form_urlencoded::byte_serialize;

/// More than a block of the index, and more than one request to subscribe scans.
const EVENTS: i64 = 1_300;

fn body(number: i64) -> String {
    let name = match number {
        3 => r#""Müller""#,
        40 => r#""Jürgen Müller""#,
        900 => r#""J\u00dcRGEN M\u00dcLLER""#,
        1_100 => "\"Mu\u{308}ller, Anna\"",
        1_299 => r#""Müllerstraße""#,
        _ => r#""Ada Byron""#,
    };
    format!(
        r#"{{"name": {name}, "id": "cus_{number}", "rest": {}}}"#,
        number % 11
    )
}

async fn relay_with_events() -> Relay {
    let relay = whole_relay("").await;
    let bodies: Vec<String> = (1..=EVENTS).map(body).collect();
    relay.db.append_bodies(&NewEvent::of("demo"), &bodies).await;
    relay
}

fn sequences(events: impl IntoIterator<Item = Value>) -> Vec<i64> {
    let sequence = |event: Value| event["sequence"].as_i64().expect("a sequence");
    events.into_iter().map(sequence).collect()
}

fn json_lines(text: &str) -> Vec<i64> {
    sequences(
        text.lines()
            .map(|line| serde_json::from_str(line).expect(line)),
    )
}

fn reversed(mut numbers: Vec<i64>) -> Vec<i64> {
    numbers.reverse();
    numbers
}

async fn all_pages(relay: &Relay, program: Program, path: &str) -> Vec<i64> {
    let address = relay.address(program);
    let headers = [address.to_string(), format!("Bearer {ADMIN}")];
    let headers = [("Host", &*headers[0]), ("Authorization", &*headers[1])];

    let mut found = Vec::new();
    let mut next = Some(path.to_owned());
    while let Some(path) = next {
        let page = get(address, &path, &headers).await.json();
        found.extend(sequences(page["items"].as_array().expect(&path).clone()));
        next = page["next"].as_str().map(str::to_owned);
    }
    found
}

async fn with_mcp(client: &mut Agent, search: &str) -> Vec<i64> {
    let mut found = Vec::new();
    let mut before = json!(0);
    while !before.is_null() {
        let arguments = json!({"source": "demo", "search": search, "before": before, "limit": 50});
        let page = client.call("list_events", arguments).await;
        for event in page["events"].as_array().expect("events") {
            found.push(
                event["event"].as_str().expect("an event")["demo/".len()..]
                    .parse()
                    .expect("an event"),
            );
        }
        before = page["next_before"].clone();
    }
    reversed(found)
}

async fn erasure_plan(relay: &Relay, mut query: Value) -> Vec<i64> {
    let mut found = Vec::new();
    loop {
        let plan = relay.call(ADMIN, "POST", "/api/erasures/plan", query.clone());
        let plan = plan.await.json();
        found.extend(sequences(
            plan["events"].as_array().expect("a plan").clone(),
        ));
        if plan["next"].is_null() {
            found.sort();
            return found;
        }
        query["cursor"] = plan["next"].clone();
    }
}

async fn replay_plan(hooksctl: &Hooksctl, options: &[&str]) -> Vec<i64> {
    let replay = ["replay", "demo", "--subscription", "a", "--dry-run"];
    let plan = hooksctl.json(&[&replay, options].concat()).await;
    let ranges = plan[0]["events"]
        .as_str()
        .expect("events")
        .split_terminator(',');
    let numbers = ranges.flat_map(|range| {
        let (first, last) = range.split_once("..").unwrap_or((range, range));
        first.parse().expect("an event")..=last.parse().expect("an event")
    });
    numbers.collect()
}

#[tokio::test]
async fn every_interface_finds_the_same_events() {
    let relay = relay_with_events().await;
    let add = [
        "subscriptions",
        "add",
        "demo",
        "http://127.0.0.1:9/",
        "--name",
        "a",
    ];
    relay
        .ctl(&[&add[..], &["--after", "latest"]].concat())
        .await;
    let mut agents = [
        Agent::as_admin(&relay, &[]).await,
        Agent::start(as_listener(&relay).env(), &[]).await,
    ];

    let many: Vec<String> = (1_000..1_100).map(|n| format!("cus_{n}")).collect();
    let many = format!("id={}", many.join(","));
    let questions: [(&str, bool, Vec<i64>); 9] = [
        ("müller", false, vec![3, 40, 900, 1_100]),
        ("müller", true, vec![3]),
        ("\"jürgen müller\"", false, vec![40, 900]),
        ("MÜLLER rest>6", false, vec![40, 900]),
        ("id=cus_17", false, vec![17]),
        (
            r#"{"body": {"id": {"$in": ["cus_5", "cus_1300"]}}}"#,
            false,
            vec![5, 1_300],
        ),
        (&many, false, (1_000..1_100).collect()),
        ("rest=0", false, (11..=EVENTS).step_by(11).collect()),
        ("nobody", false, vec![]),
    ];

    let is_indexed = "select max(last_sequence) from search_words";
    relay.db.wait_for(is_indexed, &EVENTS.to_string()).await;
    for (search, whole_values, expected) in questions {
        let mut answers = Vec::new();

        let q: String = byte_serialize(search.as_bytes()).collect();
        let query = format!("q={q}&whole_values={whole_values}&limit=60");
        for (program, path) in [
            (Program::Inspector, "/api/events?source=demo&"),
            (Program::Subscribe, "/subscribe/demo/events?"),
            (Program::Subscribe, "/subscribe/demo/messages?"),
        ] {
            let [oldest, newest] =
                ["asc", "desc"].map(|order| format!("{path}{query}&order={order}"));
            answers.push((path, all_pages(&relay, program, &oldest).await));
            answers.push((path, reversed(all_pages(&relay, program, &newest).await)));
        }

        let mut options = vec!["--search", search];
        options.extend(whole_values.then_some("--whole-values"));
        for hooksctl in [relay.hooksctl(ADMIN), as_listener(&relay)] {
            let list = [
                &["events", "list", "demo", "--asc", "-n", "500"],
                &options[..],
            ]
            .concat();
            answers.push(("list", sequences(hooksctl.json(&list).await)));
            let export = hooksctl
                .run(&[&["events", "export"], &options[..]].concat())
                .await;
            answers.push(("export", json_lines(&export.expect_success().stdout)));
        }

        let mut options = vec!["--search", search];
        options.extend((!whole_values).then_some("--words"));
        answers.push((
            "replay",
            replay_plan(&relay.hooksctl(ADMIN), &options).await,
        ));
        let erasure = json!({"q": search, "words": !whole_values});
        answers.push(("erasure", erasure_plan(&relay, erasure).await));

        if !whole_values {
            for agent in &mut agents {
                answers.push(("mcp", with_mcp(agent, search).await));
            }
            let export = relay.get(ADMIN, &format!("/events/export?q={q}")).await;
            let mut exported = json_lines(&export.text());
            exported.sort();
            answers.push(("console", exported));
        }

        for (interface, answer) in answers {
            assert_eq!(answer, expected, "{search} with {interface}");
        }
    }
}

#[tokio::test]
async fn replay_keeps_whole_values_and_its_plan_names_the_events() {
    let relay = relay_with_events().await;
    let add = [
        "subscriptions",
        "add",
        "demo",
        "http://127.0.0.1:9/",
        "--name",
        "a",
    ];
    relay
        .ctl(&[&add[..], &["--after", "latest"]].concat())
        .await;
    let plan = [
        "replay",
        "demo",
        "--subscription",
        "a",
        "--dry-run",
        "--search",
        "müller",
    ];

    let whole = relay.ctl(&plan).await.stdout;
    assert!(
        whole.contains("demo/3.") && whole.contains("add --words"),
        "{whole}"
    );
    let with_words = relay.ctl(&[&plan[..], &["--words"]].concat()).await;
    assert!(
        with_words.stdout.contains("demo/3,40,900,1100."),
        "{with_words:?}"
    );
    assert_eq!(erasure_plan(&relay, json!({"q": "müller"})).await, [3]);
}

#[tokio::test]
async fn scattered_events_are_sent_and_exported_in_order() {
    let relay = relay_with_events().await;
    let receiver = Receiver::start().await;
    let expected: Vec<i64> = (11..=EVENTS).step_by(11).collect();

    let to = receiver.url("/");
    let replay = [
        "replay", "demo", "--since", "1 week", "--where", "rest=0", "--to", &to, "-y",
    ];
    as_listener(&relay).run(&replay).await.expect_success();
    let sent = receiver.requests().into_iter().map(|request| request.body);
    assert!(sent.eq(expected.iter().map(|number| body(*number).into_bytes())));

    let export = relay
        .ctl(&["events", "export", "--containing", "byron"])
        .await;
    assert_eq!(json_lines(&export.stdout).len(), EVENTS as usize - 5);
    assert_eq!(export.stdout.matches(r#""last":true"#).count(), 1);
}

#[tokio::test]
async fn search_of_an_export_works_without_the_inspector_and_reports_a_wrong_source() {
    let relay = relay_with_events().await;
    let export = |source| ["events", "export", source, "--search", "id=cus_17"];

    assert_says(
        &relay.hooksctl(ADMIN).run(&export("dem")).await,
        3,
        &["dem"],
    );

    relay.inspector().signal(Signal::Term);
    relay.inspector().wait_exit(TIMEOUT).await;
    for token in [ADMIN, TOKEN] {
        let output = relay.hooksctl(token).run(&export("demo")).await;
        assert_eq!(json_lines(&output.expect_success().stdout), [17]);
    }
}

#[tokio::test]
async fn deliveries_are_shown_by_every_name_of_their_event() {
    let relay = whole_relay("").await;
    let receiver = Receiver::start().await;
    add_subscription(&relay, "a", &receiver.url("/"), &[]).await;
    store_demo(&relay, "msg_1", b"{}").await;
    let delivered = "select count(*) from deliveries where state = 'delivered'";
    relay.db.wait_for(delivered, "1").await;

    let event = &relay
        .hooksctl(ADMIN)
        .json(&["events", "show", "demo/1"])
        .await[0];
    for name in ["demo/1", "msg_1", event["event_id"].as_str().unwrap()] {
        let shown = relay
            .hooksctl(ADMIN)
            .json(&["deliveries", "show", name])
            .await;
        assert_eq!(sequences(shown), [1], "{name}");
    }
}
