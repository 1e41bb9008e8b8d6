//! Each program checks the keys of hooks.yaml that it uses, and ignores the rest of other sections.

use hooks_testkit::TIMEOUT;
use hooks_testkit::config::ConfigFile;
use hooks_testkit::process::run;
use hooks_testkit::relay::Program::{self, Ingest, Inspector, PushWorker, Subscribe};
use hooks_testkit::relay::Relay;

/// Services listen before they reach the database.
const NO_DATABASE: &str = "postgres://hooks@127.0.0.1:1/hooks";

#[tokio::test]
async fn only_the_programs_that_use_a_key_reject_it() {
    let cases: [(&str, &str, &[Program]); 9] = [
        ("ingest: {colour: red}", "ingest.colour", &[Ingest]),
        ("subscribe: {colour: red}", "subscribe.colour", &[Subscribe]),
        ("push: {colour: red}", "push.colour", &[PushWorker]),
        ("inspector: {colour: red}", "inspector.colour", &[Inspector]),
        (
            "inspector: {audit_retention: red}",
            "inspector.audit_retention",
            &[PushWorker, Inspector],
        ),
        (
            "push: {allow_destinations: [red]}",
            "push.allow_destinations",
            &[PushWorker, Inspector],
        ),
        (
            "push: {proxy: nonsense}",
            "push.proxy",
            &[PushWorker, Inspector],
        ),
        (
            "push: {no_proxy: ['a:1']}",
            "push.no_proxy[0]",
            &[PushWorker, Inspector],
        ),
        ("colours: {sky: red}", "colours", &Program::ALL),
    ];

    for (yaml, key, rejecting) in cases {
        let config = ConfigFile::write(yaml);
        for program in Program::ALL {
            let process = program.launch_on(&config, NO_DATABASE).start();
            if rejecting.contains(&program) {
                process.wait_log(key, TIMEOUT).await;
                assert!(
                    !process.wait_exit(TIMEOUT).await.success(),
                    "{program:?}: {key}"
                );
            } else {
                process.admin().await;
            }
        }

        let path = config.path().display().to_string();
        let check = run("hooksctl", &["sources", "check", &path], &[], b"").await;
        assert_eq!(check.code(), 1, "{check:?}");
        assert!(check.stderr.contains(key), "{check:?}");
    }
}

#[tokio::test]
async fn ingest_stores_events_despite_an_unknown_key_of_the_inspector() {
    let yaml =
        "inspector: {colour: red}\nsources: {door: {verifier: bearer, secret: key-of-the-door}}";
    let relay = Relay::builder(yaml).start(&[Ingest]).await;

    let response = relay
        .post(
            "door",
            &[("Authorization", "Bearer key-of-the-door")],
            b"open",
        )
        .await;

    assert_eq!(response.status, 202);
}
