//! Tests an outage that is longer than a test can wait.

use super::cursor::CursorFile;
use super::keyboard::Keyboard;
use super::run::{ForwardProgress, ForwardRun, LONG_OUTAGE};
use crate::client::receiver::{TargetClient, TargetUrl, Trust};
use crate::client::stream::SleepAwareInstant;
use crate::client::{Endpoint, ServiceKind};
use crate::forwarding::{AttemptPrinter, Forwarder, RetryRule, unchanged_plan};
use crate::output::Screen;
use hooks_core::Secret;
use hooks_push_api::settings::StartPosition;
use hooks_testkit::receiver::Receiver;
use hooks_testkit::relay::{Program, Relay};
use hooks_testkit::{TIMEOUT, port, until};
use std::time::Duration;
use support::{SECRET, TOKEN, store_demo, stream_relay_from};

#[path = "../../../tests/support/relay.rs"]
#[allow(dead_code, reason = "the other tests use the rest of it")]
mod support;

/// Builds a forwarder whose target has been unreachable for a long time.
fn run(relay: &Relay, port: u16) -> ForwardRun {
    let url = relay.url(Program::Subscribe).parse().expect("a URL");
    let endpoint =
        Endpoint::new(ServiceKind::Subscribe, url, Some(Secret::from(TOKEN))).expect("an endpoint");
    let target = TargetUrl::parse(&format!("127.0.0.1:{port}")).expect("a target");
    let plan = unchanged_plan(&target);
    let client =
        TargetClient::new(target, Duration::from_secs(30), &Trust::System).expect("a client");

    ForwardRun {
        reporter: None,
        keyboard: Keyboard::default(),
        forwarder: Forwarder::new(client, plan, None),
        endpoint,
        cursor: CursorFile::at(relay.config.dir().join("cursor")),
        printer: AttemptPrinter::new(Screen::plain(false), "demo", Default::default()),
        filter: None,
        source: "demo".to_owned(),
        is_first_run: false,
        rule: RetryRule::default(),
        exit_on_error: false,
        progress: ForwardProgress::default(),
        unreachable_since: Some(SleepAwareInstant::before_now(LONG_OUTAGE * 2)),
        needs_restart: false,
    }
}

async fn wait_for_cursor(cursor: &CursorFile, expected: i64) {
    until(TIMEOUT, "the cursor", async || match cursor.read() {
        Ok(Some(sequence)) if sequence == expected => Ok(()),
        other => Err(format!("{other:?}")),
    })
    .await;
}

#[tokio::test]
async fn events_that_become_stale_during_an_outage_are_skipped() {
    hooks_net::https::install_tls_provider();
    let relay = stream_relay_from(&format!(
        "sources:\n  demo:\n    verifier: standard_webhooks\n    secret: {SECRET}\n    \
         skew_window: 3s\n"
    ))
    .await;
    let port = port::free();
    let mut run = run(&relay, port);
    let cursor = CursorFile::at(relay.config.dir().join("cursor"));

    let test = async {
        // Both arrive live and wait in the queue.
        wait_for_cursor(&cursor, 0).await;
        store_demo(&relay, "one", b"stale").await;
        store_demo(&relay, "two", b"stale").await;
        until(TIMEOUT, "both to be stale", async || {
            let stale = "select count(*) from events where provider_timestamp < now() - interval \
                         '4 seconds'";
            let count: i64 = relay.db.query_one(stale, &[]).await.get(0);
            if count == 2 { Ok(()) } else { Err(count) }
        })
        .await;

        let receiver = Receiver::start_on(([127, 0, 0, 1], port).into()).await;
        wait_for_cursor(&cursor, 2).await;
        store_demo(&relay, "three", b"fresh").await;
        wait_for_cursor(&cursor, 3).await;

        let bodies: Vec<_> = receiver
            .requests()
            .into_iter()
            .map(|request| request.body)
            .collect();
        assert_eq!(bodies, [b"fresh"]);
    };

    tokio::select! {
        ended = run.follow(StartPosition::After(0)) => panic!("it ended: {ended:?}"),
        () = test => {}
    }
}
