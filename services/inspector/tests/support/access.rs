//! Calls routes as every kind of caller, and compares the results with the table of routes.

use super::access::Gate::{In, Status};
use super::test_app::{As, Browser, TestApp};
use actix_web::http::Method;
use hooks_inspector::http::access::Access;
use hooks_inspector::http::route::Route;
use uuid::Uuid;

/// One caller of each kind.
pub struct Callers {
    expired: String,
    revoked: String,
    listener: String,
    listener_admin: String,
    pat_without_scope: String,
    pat_source: String,
    pat_account: String,
    pat_admin: String,
    pat_admin_of_member: String,
    token_of_deactivated: String,
    member: Browser,
    operator: Browser,
    pat_of_operator: String,
    pat_operator: String,
    pat_operator_of_member: String,
    listener_of_operator: String,
    pub admin: Browser,
}

async fn callers(app: &TestApp) -> Callers {
    let admin = app.user("admin", "ada@example.com", &[]).await;
    let member = app.user("member", "mem@example.com", &["alpha"]).await;
    let operator = app.user("operator", "op@example.com", &["alpha"]).await;
    let deactivated = app.user("member", "gone@example.com", &["alpha"]).await;

    let expired = app
        .token("pat", &["admin", "account"], Some(admin.user_id))
        .await;
    let revoked = app
        .token("pat", &["admin", "account"], Some(admin.user_id))
        .await;
    let token_of_deactivated = app
        .token("pat", &["account"], Some(deactivated.user_id))
        .await;

    app.db
        .execute(
            "update tokens set expires_at = now() - interval '1 second' where secret_hash = $1",
            &[&hooks_core::secrets::token::hash(&expired)],
        )
        .await;
    app.db
        .execute(
            "update tokens set revoked_at = now() where secret_hash = $1",
            &[&hooks_core::secrets::token::hash(&revoked)],
        )
        .await;
    app.db
        .execute(
            "update users set deactivated_at = now() where email = 'gone@example.com'",
            &[],
        )
        .await;

    Callers {
        expired,
        revoked,
        listener: app.token("listener", &["alpha"], Some(admin.user_id)).await,
        listener_admin: app.token("listener", &["admin"], None).await,
        pat_without_scope: app.token("pat", &[], Some(admin.user_id)).await,
        pat_source: app.token("pat", &["alpha"], Some(member.user_id)).await,
        pat_account: app.token("pat", &["account"], Some(member.user_id)).await,
        pat_admin: app.token("pat", &["admin"], None).await,
        pat_admin_of_member: app.token("pat", &["admin"], Some(member.user_id)).await,
        token_of_deactivated,
        pat_of_operator: app
            .token("pat", &["admin", "account"], Some(operator.user_id))
            .await,
        pat_operator: app.token("pat", &["operator", "alpha"], None).await,
        pat_operator_of_member: app
            .token("pat", &["operator", "alpha"], Some(member.user_id))
            .await,
        listener_of_operator: app
            .token(
                "listener",
                &["operator", "account", "alpha"],
                Some(operator.user_id),
            )
            .await,
        operator,
        member,
        admin,
    }
}

/// The result of the permission check: a status, or access.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Gate {
    In,
    Status(u16),
}

/// Lets a valid caller in if the route requires one of these kinds of access.
fn admitted_to(route: &Route, kinds: &[Access]) -> Gate {
    if kinds.contains(&route.access) {
        In
    } else {
        Status(403)
    }
}

/// The expected result of the permission check for each caller.
fn expected(route: &Route) -> Vec<(&'static str, Gate)> {
    use Access::{Admin, Browser, Operator, Public, Reader, User};

    if route.access == Public {
        return EVERYBODY.iter().map(|name| (*name, In)).collect();
    }

    // Pages redirect anonymous callers to the sign-in page. The API and changes return 401.
    let anonymous = if route.is_page() && route.method == Method::GET {
        Status(303)
    } else {
        Status(401)
    };
    // A missing CSRF token only matters for changes.
    let missing_csrf = if route.changes() { Status(403) } else { In };
    let only = |kinds: &[Access]| admitted_to(route, kinds);

    vec![
        ("nobody", anonymous),
        ("nonsense", anonymous),
        ("expired", anonymous),
        ("revoked", anonymous),
        ("deactivated", anonymous),
        ("listener", Status(403)),
        ("listener admin", only(&[Reader, Operator, Admin])),
        ("pat without scope", Status(403)),
        ("pat source", only(&[Reader])),
        ("pat account", only(&[User, Reader])),
        ("pat admin", only(&[Reader, Operator, Admin])),
        ("pat admin of a member", Status(403)),
        ("member", only(&[Browser, User, Reader])),
        ("operator", only(&[Browser, User, Reader, Operator])),
        ("pat of an operator", only(&[User, Reader, Operator])),
        ("pat operator", only(&[Reader, Operator])),
        ("pat operator of a member", only(&[Reader])),
        ("listener of an operator", Status(403)),
        ("admin", In),
        ("admin without csrf", missing_csrf),
        ("admin with a wrong csrf", missing_csrf),
    ]
}

const EVERYBODY: &[&str] = &["nobody", "listener", "pat account", "member", "admin"];

/// Fills the path parameters with ids that do not exist, so that no handler does anything.
fn concrete_path(route: &Route) -> String {
    route
        .path
        .replace("{source}", "nosuch")
        .replace("{folder}", "nosuch")
        .replace("{sequence}", "1")
        .replace("{name}", "nosuch")
        .replace("{code}", &Uuid::nil().to_string())
        .replace("{id}", &Uuid::nil().to_string())
}

/// Recognises responses of the permission check by their codes. Anything else comes from a handler.
fn gate_for(response: &hooks_testkit::http::RawResponse) -> Gate {
    let to_sign_in = response
        .header("location")
        .is_some_and(|to| to.starts_with("/login?next="));
    if response.status == 303 && to_sign_in {
        return Status(303);
    }

    // Responses to HEAD have no body with a code.
    if response.body.is_empty() && matches!(response.status, 401 | 403) {
        return Status(response.status);
    }

    let body: serde_json::Value = serde_json::from_slice(&response.body).unwrap_or_default();
    let code = body["error"]["code"].as_str().unwrap_or_default();
    match (response.status, code) {
        (401, "unauthorized") => Status(401),
        (403, "forbidden" | "csrf") => Status(403),
        _ => In,
    }
}

/// What a caller presents. The tests of all routes take one kind each, so they run side by side.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Credential {
    Invalid,
    Listener,
    Personal,
    Session,
}

impl Credential {
    pub const ALL: [Self; 4] = [Self::Invalid, Self::Listener, Self::Personal, Self::Session];

    fn of(caller: &str) -> Self {
        match caller.split(' ').next() {
            Some("listener") => Self::Listener,
            Some("pat") => Self::Personal,
            Some("member" | "operator" | "admin") => Self::Session,
            _ => Self::Invalid,
        }
    }
}

/// Calls these routes as every caller who has one of these credentials.
pub async fn assert_gates(mut routes: Vec<&Route>, credentials: &[Credential]) {
    let app = TestApp::open().await;
    let callers = callers(&app).await;
    let mut wrong_csrf = callers.admin.clone();
    wrong_csrf.csrf = callers.member.csrf.clone();

    let mut errors = Vec::new();

    // Signing out ends the session that other routes need. So it comes last, with a fresh session
    // each time.
    routes.sort_by_key(|route| route.path.ends_with("/logout"));
    for route in routes {
        for (name, gate) in expected(route) {
            if !credentials.contains(&Credential::of(name)) {
                continue;
            }

            let fresh_session;
            let caller = match name {
                "nobody" => As::Nobody,
                "nonsense" => As::Token("hk_nonsense"),
                "expired" => As::Token(&callers.expired),
                "revoked" => As::Token(&callers.revoked),
                "deactivated" => As::Token(&callers.token_of_deactivated),
                "listener" => As::Token(&callers.listener),
                "listener admin" => As::Token(&callers.listener_admin),
                "pat without scope" => As::Token(&callers.pat_without_scope),
                "pat source" => As::Token(&callers.pat_source),
                "pat account" => As::Token(&callers.pat_account),
                "pat admin" => As::Token(&callers.pat_admin),
                "pat admin of a member" => As::Token(&callers.pat_admin_of_member),
                "pat of an operator" => As::Token(&callers.pat_of_operator),
                "pat operator" => As::Token(&callers.pat_operator),
                "pat operator of a member" => As::Token(&callers.pat_operator_of_member),
                "listener of an operator" => As::Token(&callers.listener_of_operator),
                "operator" if route.path.ends_with("/logout") => {
                    fresh_session = app.sign_in("op@example.com").await;
                    As::Browser(&fresh_session)
                }
                "operator" => As::Browser(&callers.operator),
                "member" if route.path.ends_with("/logout") => {
                    fresh_session = app.sign_in("mem@example.com").await;
                    As::Browser(&fresh_session)
                }
                "member" => As::Browser(&callers.member),
                "admin" if route.path.ends_with("/logout") => {
                    fresh_session = app.sign_in("ada@example.com").await;
                    As::Browser(&fresh_session)
                }
                "admin" => As::Browser(&callers.admin),
                "admin without csrf" => As::BrowserWithoutCsrf(&callers.admin),
                "admin with a wrong csrf" => As::Browser(&wrong_csrf),
                other => panic!("no caller `{other}`"),
            };

            let path = concrete_path(route);
            let response = match route.method {
                Method::GET if route.operation.is_event_stream() => {
                    app.open_stream(caller, &path).await
                }
                Method::GET => app.get(caller, &path).await,
                _ => {
                    app.call(
                        caller,
                        route.method.as_str(),
                        &path,
                        serde_json::Value::Null,
                    )
                    .await
                }
            };

            assert!(
                response.status < 500,
                "{} {path} as {name}: {} {}",
                route.method.as_str(),
                response.status,
                response.text()
            );
            if gate_for(&response) != gate {
                errors.push(format!(
                    "{} {} as {name}: expected {gate:?}, got {} {}",
                    route.method.as_str(),
                    route.path,
                    response.status,
                    response.text().trim()
                ));
            }
        }
    }

    assert!(errors.is_empty(), "{}", errors.join("\n"));
}
