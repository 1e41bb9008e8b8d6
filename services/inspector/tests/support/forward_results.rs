//! Users who each run `forward` on their own machine.

use super::event_pages::page_text;
use super::test_app::{As, Browser, Stored, TestApp};
use hooks_inspector::app::Dependencies;
use hooks_inspector_api::dev::DevSettings;
use hooks_testkit::db::TestDb;
use uuid::Uuid;

pub const EVENT: &str = "/events/alpha/1";
/// Everything that shows the event's row, or updates it.
const LISTS: [&str; 4] = [
    "/events",
    EVENT,
    "/sources/alpha",
    "/events/forward-results?id=alpha/1",
];
pub const BUTTON: &str = "Replay to my laptop";

/// An administrator and two members, who can all read an event.
pub struct Team {
    pub app: TestApp,
    pub ada: Browser,
    pub bob: Browser,
    pub eve: Browser,
}

impl Team {
    pub async fn with(dev: Option<DevSettings>) -> Self {
        let dependencies = Dependencies {
            dev,
            ..Dependencies::default()
        };
        let yaml = "push: {allow_destinations: [loopback]}\n\
            sources:\n  alpha: {verifier: stripe}\n  beta: {verifier: github}\n";
        let app = TestApp::with(TestDb::create().await, yaml, dependencies).await;
        app.store("alpha", "2 hours", &[Stored::default()]).await;

        Self {
            ada: app.user("admin", "ada@example.com", &[]).await,
            bob: app.user("member", "bob@example.com", &["alpha"]).await,
            eve: app.user("member", "eve@example.com", &["alpha"]).await,
            app,
        }
    }

    /// Connects a forwarder to this port, with a new token of this user. Returns the listener's id.
    pub async fn connect(&self, owner: Option<&str>, port: u16) -> String {
        let sql = "with token as (
                insert into tokens (id, name, kind, scopes, secret_hash, owner_id)
                values (gen_random_uuid(), 'cli', 'listener', '{alpha}', sha256(random()::text::bytea),
                    (select id from users where email = $1 || '@example.com'))
                returning id)
            insert into listeners (id, instance, token_id, source, since, cursor, seen_at, forward_target)
            select gen_random_uuid(), gen_random_uuid(), id, 'alpha', now(), 1, now() + interval '1 hour', $2
            from token
            returning id";
        let target = format!("http://localhost:{port}");
        self.app
            .db
            .query_one(sql, &[&owner, &target])
            .await
            .get::<_, Uuid>(0)
            .to_string()
    }

    pub async fn report(&self, listener: &str, is_replay: bool, status: i32, response: &str) {
        let sql = "insert into forward_results (source, sequence, token_id, client_id, target,
                is_replay, is_signed, duration_ms, status, response)
            select source, 1, token_id, token_id, forward_target, $2, false, 27, $3, nullif($4, '')
            from listeners where id::text = $1";
        self.app
            .db
            .execute(sql, &[&listener, &is_replay, &status, &response])
            .await;
    }

    pub async fn send(&self, caller: &Browser, listener: &str, port: u16) -> u16 {
        let fields = [
            ("to", "laptop"),
            ("listener", listener),
            ("target", &format!("http://localhost:{port}")),
        ];
        self.app
            .form(Some(caller), &format!("{EVENT}/replay"), &fields)
            .await
            .status
    }

    /// Asserts what the event's row says about the laptop, wherever it is shown.
    pub async fn assert_row(&self, caller: &Browser, expected: Option<&str>) {
        for path in LISTS {
            let page = self.page(caller, path).await;
            match expected {
                Some(words) => assert!(page.contains(words), "{path}: {page}"),
                None => assert!(!page.contains("our laptop: "), "{path}: {page}"),
            }
        }
    }

    pub async fn page(&self, caller: &Browser, path: &str) -> String {
        page_text(&self.app.get(As::Browser(caller), path).await)
    }
}
