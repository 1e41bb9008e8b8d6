//! Repeats the intended permissions independently of the route table. A new route must be added
//! here, and a route with other permissions fails the test.

use hooks_inspector::http::access::Access;
use hooks_inspector::routes::table;
use std::collections::BTreeSet;

/// Anyone: everything that is needed before signing in.
const PUBLIC: &[&str] = &[
    "POST /api/auth/device/start",
    "POST /api/auth/device/poll",
    "GET /api/openapi.json",
    "GET /assets/{file}",
    "GET /assets/{folder}/{name}",
    "GET /login",
    "POST /login",
    "GET /login/oidc",
    "POST /login/oidc",
    "GET /enter",
    "POST /enter",
    "GET /signup",
    "POST /signup",
];

/// Users who are signed in in a browser.
const BROWSER: &[&str] = &[
    "POST /logout",
    "GET /device",
    "POST /device",
    "GET /me",
    "POST /me/tokens",
    "GET /me/tokens/{id}/revoke",
    "POST /me/tokens/{id}/revoke",
    "POST /me/password",
    "POST /me/oidc",
    "GET /me/sessions/{id}/end",
    "POST /me/sessions/{id}/end",
];

/// Users in a browser, or with one of their tokens that has the scope `account`.
const PERSON: &[&str] = &[
    "GET /api/me",
    "PATCH /api/me",
    "POST /api/me/tokens",
    "POST /api/me/tokens/{id}/revoke",
];

/// Anyone who may see a source. The handler limits what they see.
const READER: &[&str] = &[
    "GET /api/events",
    "GET /api/report",
    "GET /api/events/completions",
    "GET /api/events/live",
    "GET /api/events/{source}/{sequence}",
    "GET /api/events/{source}/{sequence}/body",
    "POST /api/events/{source}/{sequence}/replay-to-listeners",
    "GET /api/sources",
    "GET /api/sources/{name}",
    "GET /api/listeners",
    "GET /api/overview",
    "GET /api/problems",
    "GET /jump",
    "GET /help",
    "GET /help/{folder}/{name}",
    "GET /api/subscriptions",
    "GET /api/subscriptions/{id}",
    "GET /api/deliveries",
    "GET /api/deliveries/{id}",
    "GET /",
    "GET /events",
    "GET /events/live",
    "GET /events/forward-results",
    "GET /events/{source}/{sequence}",
    "GET /events/{source}/{sequence}/body",
    "GET /events/{source}/{sequence}/compare",
    "GET /events/{source}/{sequence}/replay",
    "POST /events/{source}/{sequence}/replay",
    "GET /events/export",
    "GET /events/replay",
    "GET /events/compare",
    "GET /deliveries/{id}",
    "GET /sources",
    "GET /sources/{name}",
    "GET /subscriptions",
    "GET /subscriptions/{id}",
    "GET /api/subscriptions/{id}/status",
    "GET /api/subscriptions/{id}/findings",
    "GET /subscriptions/{id}/findings",
    "GET /subscriptions/{id}/balance",
];

/// Operators, within their sources.
const OPERATOR: &[&str] = &[
    "POST /api/subscriptions/{id}/pause",
    "POST /api/subscriptions/{id}/resume",
    "POST /api/subscriptions/{id}/test",
    "GET /api/subscriptions/{id}/tests/{test}",
    "POST /api/events/replay",
    "POST /api/events/replay-results",
    "POST /events/replay",
    "POST /api/deliveries/retry",
    "POST /api/deliveries/cancel",
    "POST /api/deliveries/{id}/cancel",
    "GET /deliveries/retry",
    "POST /deliveries/retry",
    "POST /deliveries/retry/preview",
    "GET /deliveries/cancel",
    "POST /deliveries/cancel",
    "POST /deliveries/{id}/retry",
    "GET /deliveries/{id}/cancel",
    "POST /deliveries/{id}/cancel",
    "POST /subscriptions/{id}/pause",
    "POST /subscriptions/{id}/resume",
    "POST /subscriptions/{id}/test",
    "GET /subscriptions/{id}/tests/{test}",
    "POST /api/sources/{name}/recover",
    "GET /sources/{name}/recover",
    "POST /sources/{name}/recover",
];

/// Administrators.
const ADMIN: &[&str] = &[
    "GET /api/tokens",
    "POST /api/tokens",
    "GET /api/tokens/{id}",
    "POST /api/tokens/{id}/revoke",
    "GET /api/users",
    "GET /api/users/{id}",
    "PATCH /api/users/{id}",
    "POST /api/users/{id}/deactivate",
    "POST /api/users/{id}/reactivate",
    "POST /api/users/{id}/reset-password",
    "POST /api/users/{id}/connect-link",
    "GET /api/oidc",
    "GET /api/invites",
    "POST /api/invites",
    "DELETE /api/invites/{code}",
    "POST /api/erasures/plan",
    "POST /api/erasures",
    "GET /events/{source}/{sequence}/erase",
    "POST /events/{source}/{sequence}/erase",
    "GET /api/audit",
    "GET /api/audit/export",
    "GET /api/audit/{id}",
    "POST /api/sources",
    "PATCH /api/sources/{name}",
    "DELETE /api/sources/{name}",
    "POST /api/sources/{name}/secret",
    "GET /api/sources/{source}/filter",
    "GET /api/sources/{source}/rejected",
    "GET /api/sources/{source}/rejected/{id}",
    "POST /api/problems/{id}/dismiss",
    "GET /problems/{id}/dismiss",
    "POST /problems/{id}/dismiss",
    "POST /api/sources/{source}/accept-secret",
    "GET /sources/{source}/accept-secret",
    "POST /sources/{source}/accept-secret",
    "GET /sources/{name}/settings/recover",
    "POST /sources/{name}/settings/recover",
    "POST /sources",
    "GET /sources/{name}/setup",
    "POST /sources/{name}/secret",
    "GET /sources/{name}/rotate",
    "POST /sources/{name}/rotate",
    "GET /sources/{name}/settings",
    "POST /sources/{name}/settings",
    "GET /sources/{name}/delete",
    "POST /sources/{name}/delete",
    "POST /sources/{name}/restore",
    "POST /api/subscriptions",
    "POST /api/subscriptions/apply",
    "PATCH /api/subscriptions/{id}",
    "DELETE /api/subscriptions/{id}",
    "POST /api/subscriptions/{id}/rotate-secret",
    "POST /subscriptions",
    "GET /subscriptions/new",
    "POST /subscriptions/new",
    "POST /subscriptions/{id}/test-delivery",
    "GET /subscriptions/{id}/test-delivery",
    "POST /start/hide",
    "POST /sources/new/preview",
    "GET /subscriptions/{id}/rotate-secret",
    "POST /subscriptions/{id}/rotate-secret",
    "GET /api/subscriptions/{id}/undelivered",
    "GET /subscriptions/{id}/delete",
    "POST /subscriptions/{id}/delete",
    "GET /tokens",
    "POST /tokens",
    "GET /tokens/{id}/revoke",
    "POST /tokens/{id}/revoke",
    "GET /users",
    "POST /users/invites",
    "GET /users/invites/{id}/revoke",
    "POST /users/invites/{id}/revoke",
    "POST /users/{id}/change",
    "POST /users/{id}/connect-link",
    "GET /users/{id}/reset-password",
    "POST /users/{id}/reset-password",
    "GET /users/{id}/deactivate",
    "POST /users/{id}/deactivate",
    "POST /users/{id}/reactivate",
    "GET /audit",
    "GET /rejected",
    "GET /sources/{source}/rejected/{id}",
    "GET /subscriptions/{id}/settings",
    "POST /subscriptions/{id}/change",
    "POST /subscriptions/{id}/try",
    "POST /subscriptions/{id}/preview",
    "POST /api/subscriptions/{id}/preview",
];

#[test]
fn routes_have_the_intended_permissions() {
    let routes_by_access = [
        (Access::Public, PUBLIC),
        (Access::Browser, BROWSER),
        (Access::User, PERSON),
        (Access::Reader, READER),
        (Access::Operator, OPERATOR),
        (Access::Admin, ADMIN),
    ];
    let intended: BTreeSet<String> = routes_by_access
        .iter()
        .flat_map(|(access, routes)| {
            routes
                .iter()
                .map(move |route| format!("{route} {access:?}"))
        })
        .collect();

    let served: BTreeSet<String> = table()
        .iter()
        .map(|route| {
            format!(
                "{} {} {:?}",
                route.method.as_str(),
                route.path,
                route.access
            )
        })
        .collect();

    let unlisted: Vec<_> = served.difference(&intended).collect();
    let unserved: Vec<_> = intended.difference(&served).collect();
    assert!(
        unlisted.is_empty() && unserved.is_empty(),
        "not placed here: {unlisted:#?}\nnot served so: {unserved:#?}"
    );
}
