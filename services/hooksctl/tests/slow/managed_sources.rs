//! Managed sources with the commands that add them, sign for them and report on them.

use crate::support::dev::{Project, stop};
use crate::support::managed_sources::{
    SECRET, assert_prints, ctl, database, elsewhere, elsewhere_without, listed_status,
};
use crate::support::relay::{as_admin, assert_says, push_relay};
use hooks_testkit::process::Output;
use hooks_testkit::receiver::{Certificate, Receiver, Script};
use hooks_testkit::{TIMEOUT, until};
use serde_json::{Value, json};
use std::net::SocketAddr;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, copy_bidirectional};
use tokio::net::{TcpListener, TcpStream};

#[tokio::test]
async fn suggested_send_command_works_as_printed() {
    let project = Project::new();
    let dev = project.start(&[]).await;

    let add = "sources add local --verifier github --generate-secret";
    let send = suggested_test(ctl(&project, add).await);
    assert_prints(&ctl(&project, &send).await, "local/1 accepted");

    let cases: [(&str, &[&str]); 2] = [
        ("remote", &[]),
        ("inspector-only", &["HOOKS_INGEST", "HOOKS_SERVER"]),
    ];
    for (name, unset) in cases {
        let add = format!("sources add {name} --verifier stripe --secret-file -");
        let send = suggested_test(elsewhere_without(&project, unset, &add, SECRET).await);

        let sent = elsewhere_without(&project, unset, &send, SECRET).await;
        assert_prints(&sent, &format!("{name}/1 accepted"));
    }

    stop(dev).await;
}

/// The arguments of the command that `sources add` suggests as a test.
fn suggested_test(added: Output) -> String {
    let text = added.expect_success().stderr;
    let step = text
        .lines()
        .find(|line| line.starts_with("Try a sample:") || line.starts_with("Test it:"));
    let (_, arguments) = step.expect(&text).split_once("hooksctl ").expect(&text);
    arguments.to_owned()
}

#[tokio::test]
async fn file_refers_to_managed_sources_and_doctor_reports_their_problems() {
    let project = Project::new();
    let dev = project.start(&[]).await;
    ctl(&project, "sources add orders --verifier publish")
        .await
        .expect_success();
    assert_prints(&ctl(&project, "publish orders test {}").await, "orders/1");

    let declare = |source: &str| {
        let yaml = format!(
            "push:\n  subscriptions:\n    shop: {{source: {source}, url: 'http://127.0.0.1:1/'}}\n"
        );
        std::fs::write(project.path("push.yaml"), yaml).expect("write");
    };

    declare("orders");
    ctl(&project, "subscriptions apply push.yaml --yes --json")
        .await
        .expect_success();

    declare("ordres");
    let output = ctl(&project, "subscriptions apply push.yaml --yes").await;
    assert_says(&output, 2, &["no source `ordres`"]);

    let output = ctl(&project, "subscriptions show shop --json").await;
    assert_prints(&output, r#""signing":"standard_webhooks""#);

    for name in ["code", "broken"] {
        ctl(
            &project,
            &format!("sources add {name} --verifier github --generate-secret"),
        )
        .await
        .expect_success();
    }

    let file = project.read("hooks.yaml").expect("hooks.yaml");
    std::fs::write(
        project.path("hooks.yaml"),
        file + "  code: {verifier: github, secret: of-the-file}\n",
    )
    .expect("write");

    let client = database(&project).await;
    let tamper = r#"update hooks_relay.sources set verifier = '"gitlab"' where name = 'broken';
        insert into hooks_relay.service_instances
            (id, service, version, config_hash, revision, started_at, seen_at)
        values (gen_random_uuid(), 'subscribe', '0', 'old', 0, now(), now() + interval '1 hour')"#;
    client.batch_execute(tamper).await.expect("tamper");

    let expected = [
        "broken: Invalid",
        "code: hooks.yaml overrides",
        "not applied by subscribe",
    ];
    until(TIMEOUT, "all results", async || {
        let report = ctl(&project, "doctor").await.stdout;
        if expected.iter().all(|part| report.contains(part)) {
            Ok(())
        } else {
            Err(report)
        }
    })
    .await;
    let output = ctl(&project, "sources check broken").await;
    assert_says(&output, 1, &["`broken` is invalid"]);

    let output = ctl(&project, "sources update orders --retention 1d").await;
    assert_says(&output, 0, &["do not use it yet"]);

    client
        .batch_execute("delete from hooks_relay.service_instances where version = '0'")
        .await
        .expect("deleted");
    let is_overridden = async || {
        elsewhere(&project, "sources list", "")
            .await
            .stdout
            .contains("overrides")
    };
    until(TIMEOUT, "the inspector's reload", is_overridden).await;
    let output = ctl(&project, "sources rm code").await;
    assert_says(&output, 2, &["continues unchanged", "--yes"]);

    let output = ctl(&project, "sources rm code --yes").await;
    assert_says(&output, 0, &["Deleted the overridden source code"]);
    assert!(
        !ctl(&project, "sources list")
            .await
            .stdout
            .contains("overrides")
    );
    assert_eq!(listed_status(&project, "code").await, "active file");
    stop(dev).await;
}

/// Starts a proxy that connects every tunnel to `target`, because a managed source has no
/// `api_url`. Returns its URL.
async fn proxy_to(target: SocketAddr) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let url = format!("http://{}", listener.local_addr().expect("an address"));
    tokio::spawn(async move {
        while let Ok((mut client, _)) = listener.accept().await {
            tokio::spawn(async move {
                let mut head = Vec::new();
                while !head.ends_with(b"\r\n\r\n") {
                    head.push(client.read_u8().await?);
                }
                client.write_all(b"HTTP/1.1 200 OK\r\n\r\n").await?;
                copy_bidirectional(&mut client, &mut TcpStream::connect(target).await?).await
            });
        }
    });
    url
}

/// Stripe's API, with one event of an hour ago.
async fn stripe(project: &Project) -> Receiver {
    let certificate = Certificate::self_signed(&["api.stripe.com"]);
    std::fs::write(project.path("stripe.pem"), certificate.pem()).expect("write");
    let api = Receiver::start_tls(certificate).await;
    let list = |item: Value| {
        Script::status(200).body(json!({"data": [item], "has_more": false}).to_string())
    };
    let endpoint =
        json!({"id": "we_1", "url": "https://a.example/ingest/pay", "enabled_events": ["*"]});
    api.respond("/v1/webhook_endpoints", list(endpoint));
    let created = hooks_testkit::sign::now() - 3600;
    api.respond(
        "/v1/events",
        list(json!({"id": "evt_1", "type": "invoice.paid", "created": created})),
    );
    api
}

#[tokio::test]
async fn managed_source_recovers_only_with_the_settings_that_its_secret_was_entered_for() {
    let project = Project::new();
    let api = stripe(&project).await;
    let launch = project
        .launch(&["dev", "--ports", "0"])
        .env("HTTPS_PROXY", proxy_to(api.address()).await);
    let dev = launch
        .env(
            "SSL_CERT_FILE",
            project.path("stripe.pem").display().to_string(),
        )
        .start();
    dev.wait_log("Ctrl-C stops", crate::support::dev::START)
        .await;

    elsewhere(
        &project,
        "sources add pay --verifier stripe --secret-file -",
        SECRET,
    )
    .await
    .expect_success();
    let output = elsewhere(&project, "sources recover pay", "").await;
    assert_says(&output, 4, &["has no `recover`"]);
    let turn_on = "sources update pay --recover stripe --recover-key rk_test_private";
    assert_says(&ctl(&project, turn_on).await, 2, &["--secret-file"]);

    let mistyped = elsewhere(
        &project,
        &format!("{turn_on} --secret-file -"),
        "whsec_mistyped",
    )
    .await;
    assert!(
        mistyped.stderr.contains("newest signing secret"),
        "{}",
        mistyped.stderr
    );

    elsewhere(&project, &format!("{turn_on} --secret-file -"), SECRET)
        .await
        .expect_success();
    assert_eq!(
        api.wait_for(1, TIMEOUT).await[0].header("authorization"),
        Some("Bearer rk_test_private")
    );

    // Neither of these changes needs the key.
    ctl(&project, "sources set-secret pay --generate-secret")
        .await
        .expect_success();
    ctl(&project, "sources update pay --retention 7d")
        .await
        .expect_success();
    let output = elsewhere(&project, "sources recover pay", "").await;
    assert_prints(&output, "1 sent, 0 in the log, 1 fetched");

    let output = elsewhere(&project, "send pay --secret-file -", SECRET).await;
    assert_prints(&output, "pay/2 accepted");
    assert!(!dev.logs().contains("rk_test_private"));

    let tamper = r#"update hooks_relay.sources set settings = jsonb_set(settings, '{recover,key}',
        '"sha256:0"')
        where name = 'pay'"#;
    database(&project)
        .await
        .batch_execute(tamper)
        .await
        .expect("tamper");
    let is_invalid = async || {
        ctl(&project, "sources list")
            .await
            .stdout
            .contains("cannot be decrypted")
    };
    until(TIMEOUT, "the invalid source", is_invalid).await;

    let client = database(&project).await;
    until(TIMEOUT, "the report of ingest", async || {
        let reported = "select from hooks_relay.sources where problem is not null";
        !client.query(reported, &[]).await.expect("rows").is_empty()
    })
    .await;
    elsewhere(
        &project,
        "sources update pay --unset recover --secret-file -",
        SECRET,
    )
    .await
    .expect_success();
    assert_prints(&ctl(&project, "send pay").await, "pay/3 accepted");
    stop(dev).await;
}

#[tokio::test]
async fn new_verifier_takes_the_secret_again_or_asks() {
    let project = Project::new();
    let dev = project.start(&[]).await;
    let add = "sources add pay --verifier stripe --secret-file -";
    elsewhere(&project, add, SECRET).await.expect_success();

    let update = "sources update pay --verifier github";
    let unanswered = ctl(&project, update).await;
    assert_says(&unanswered, 2, &["erases its secret", "--yes"]);
    assert_eq!(listed_status(&project, "pay").await, "active api");

    let with_secret = format!("{update} --secret-file -");
    let output = elsewhere(&project, &with_secret, SECRET).await;
    output.expect_success();
    assert_prints(&ctl(&project, "send pay").await, "pay/1 accepted");

    let agreed = ctl(&project, "sources update pay --verifier stripe --yes").await;
    agreed.expect_success();
    assert_eq!(listed_status(&project, "pay").await, "needs_secret api");

    stop(dev).await;
}

#[tokio::test]
async fn source_is_added_used_rotated_and_deleted_without_a_reload() {
    let project = Project::new();
    let dev = project.start(&[]).await;

    add_without_a_secret(&project).await;
    set_the_secret(&project).await;
    sign_for_a_receiver(&project).await;
    use_from_elsewhere_and_rotate(&project).await;
    update_delete_and_restore(&project).await;
    turn_managed_sources_off(&project).await;

    stop(dev).await;
}

async fn add_without_a_secret(project: &Project) {
    let added = ctl(
        project,
        "sources add billing --verifier stripe --retention 7d",
    )
    .await;
    assert_says(
        &added,
        0,
        &[
            "503 until it has a secret",
            "/ingest/billing",
            "stripe listen --forward-to",
            "set-secret",
        ],
    );
    assert!(!added.stderr.contains("do not use it yet"), "{added:?}");
    assert_eq!(listed_status(project, "billing").await, "needs_secret api");
    assert_eq!(listed_status(project, "demo").await, "active file");

    let output = ctl(project, "send billing").await;
    assert_says(&output, 2, &["no secret yet", "set-secret billing"]);
    assert_prints(&ctl(project, "doctor").await, "billing: Needs a secret");

    let output = elsewhere(project, "doctor", "").await;
    assert_prints(&output, "billing: Needs a secret");
}

async fn set_the_secret(project: &Project) {
    let set_secret = "sources set-secret billing --secret-file -";
    let api_key = hooks_testkit::sign::stripe_api_key("0123456789abcdef");
    let mistaken = elsewhere(project, set_secret, &format!("{api_key}\n")).await;
    assert_says(&mistaken, 2, &["looks like an API key"]);
    assert!(!mistaken.stderr.contains("0123456789"), "{mistaken:?}");

    assert_eq!(listed_status(project, "billing").await, "needs_secret api");

    let line = format!("STRIPE_SECRET=\"{SECRET}\" \n\n");
    let output = elsewhere(project, set_secret, &line).await;
    assert_says(&output, 0, &["is in quotes", "saved without that"]);
    assert_prints(&ctl(project, "send billing").await, "billing/1 accepted");

    let output = elsewhere(project, set_secret, "whsec_of_the_next_endpoint").await;
    assert_says(&output, 0, &["previous secret stays valid"]);

    let output = ctl(project, "tail billing --after 0 --limit 1").await;
    assert_prints(&output, "billing");
    assert_prints(&ctl(project, "sources check billing").await, "7 days");
    assert_prints(&ctl(project, "sources check").await, "billing");
}

async fn use_from_elsewhere_and_rotate(project: &Project) {
    let output = elsewhere(project, "send billing", "").await;
    assert_says(&output, 2, &["--secret-file"]);

    let output = elsewhere(project, "sources check billing", "").await;
    assert_prints(&output, "7 days");

    let output = elsewhere(project, "sources show billing", "").await;
    assert_prints(&output, r#"retention="7d""#);

    let send = "send billing --secret-file -";
    let output = elsewhere(project, send, SECRET).await;
    assert_prints(&output, "billing/2 accepted");

    let rotated = ctl(
        project,
        "sources set-secret billing --generate-secret --now",
    )
    .await
    .expect_success();
    let output = elsewhere(project, send, &rotated.stdout).await;
    assert_prints(&output, "billing/3 accepted");

    let output = elsewhere(project, send, SECRET).await;
    assert_says(&output, 4, &["no longer valid"]);

    let explain = "sources explain billing";
    let is_explained = async || {
        ctl(project, explain)
            .await
            .stdout
            .contains("current secret it still does not")
    };
    until(TIMEOUT, "the rejected request", is_explained).await;
    assert_prints(&elsewhere(project, explain, "").await, "add --secret-file");

    let with_secret = elsewhere(project, &format!("{explain} --secret-file -"), SECRET).await;
    assert_prints(&with_secret, "With this secret it verifies");
}

async fn update_delete_and_restore(project: &Project) {
    ctl(
        project,
        "sources update billing --unset retention --set dedupe_window=1h",
    )
    .await
    .expect_success();
    let checked = ctl(project, "sources check billing").await;
    assert_prints(&checked, "30 days");
    assert_prints(&checked, "within 1 hour");

    let output = ctl(project, "sources update demo --retention 1d").await;
    assert_says(&output, 4, &["hooks.yaml"]);

    let output = ctl(project, "sources update billing --set colour=red").await;
    assert_says(&output, 2, &["colour"]);
    assert_says(&ctl(project, "sources rm billing").await, 2, &["--yes"]);

    let output = ctl(project, "sources rm billing --yes").await;
    assert_says(&output, 0, &["Deleted billing"]);
    assert_eq!(listed_status(project, "billing").await, "deleted api");
    let add = "sources add billing --verifier github --generate-secret";
    assert_says(&ctl(project, add).await, 4, &["--restore"]);

    ctl(project, &format!("{add} --restore"))
        .await
        .expect_success();
    assert_prints(&ctl(project, "send billing").await, "billing/4 accepted");

    let output = ctl(project, "send biling").await;
    assert_says(&output, 3, &["hooksctl sources list"]);
}

async fn turn_managed_sources_off(project: &Project) {
    let file = project.read("hooks.yaml").expect("hooks.yaml");
    std::fs::write(
        project.path("hooks.yaml"),
        file + "managed_sources: false\n",
    )
    .expect("write");

    until(TIMEOUT, "the inspector's reload", async || {
        let list = ctl(project, "sources list").await.stdout;
        list.contains("managed_sources: false")
    })
    .await;
}

/// `auto` signs with the managed secret, but never the output of a script.
async fn sign_for_a_receiver(project: &Project) {
    let receiver = Receiver::start().await;
    let replay = format!("replay billing/1 --to {}", receiver.url("/"));
    ctl(project, &format!("{replay} --sign-with auto"))
        .await
        .expect_success();
    assert!(
        receiver.wait_for(1, TIMEOUT).await[0]
            .header("stripe-signature")
            .is_some()
    );

    let refused = elsewhere(project, &format!("{replay} --sign-with auto"), "").await;
    assert_says(
        &refused,
        2,
        &[
            "this folder has none",
            "--sign-with PRESET:env:WEBHOOK_SECRET",
        ],
    );

    std::fs::write(project.path("script.js"), "").expect("write");
    for with in ["auto", &format!("stripe:{SECRET}")] {
        let output = ctl(
            project,
            &format!("{replay} --transform script.js --sign-with {with}"),
        )
        .await;
        assert_says(&output, 2, &["never signed as the provider"]);
    }
}

#[tokio::test]
async fn leaked_secret_is_replaced_although_the_backlog_cannot_be_counted() {
    let relay = push_relay("").await;
    let add = ["sources", "add", "github", "--generate-secret"];
    let source = as_admin(&relay).json(&add).await.remove(0);

    // The receiver plays an inspector that can only set the secret.
    let inspector = Receiver::start().await;
    let path = "/api/sources/github/secret";
    inspector.respond(path, Script::status(200).body(source.to_string()));
    inspector.respond_elsewhere(Script::status(500));

    let output = as_admin(&relay)
        .run_with(
            &[
                "sources",
                "set-secret",
                "github",
                "--generate-secret",
                "--now",
            ],
            &[("HOOKS_INSPECTOR", &inspector.url(""))],
        )
        .await;

    assert_says(&output, 0, &["cannot count", "Set the secret of"]);
    assert_eq!(inspector.requests_to(path)[0].json()["overlap_seconds"], 0);
}
