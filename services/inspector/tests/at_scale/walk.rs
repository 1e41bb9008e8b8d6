//! The requests for each route. They cover every filter and every kind of paging.

use actix_web::http::Method;
use hooks_inspector::http::access::Access;
use hooks_inspector::http::route::Route;
use hooks_inspector::routes::table;
use time::format_description::well_known::Rfc3339;
use time::{Duration, OffsetDateTime};

/// Objects of the large database to use in paths.
#[derive(Debug)]
pub struct Places {
    /// A time in the middle of the log (RFC 3339).
    pub middle: String,
    pub failed_delivery: String,
    pub pending_delivery: String,
    pub user: String,
    pub token: String,
}

const LISTS_OF_EVENTS: &[&str] = &[
    "",
    "source=alpha",
    "source=theta",
    "source=hooks.system",
    "type=payment.made",
    "type=nothing-of-the-kind",
    "provider_id=d-alpha-123456",
    "q=data.id = evt-delta-17",
    "q=data.id = evt-nowhere-1",
    "q=evt-delta-17",
    "q=evt-nowhere-1",
    "q=header.x-event = star",
    "q=header.x-event = star and data.kind = star and source = nothing",
    "q=data.kind?",
    "q=data.nothing?",
    "state=failures",
    "state=waiting",
    "state=delivered",
    "state=none",
    "state=failures&source=gamma",
    "state=waiting&source=theta",
    "last=24h",
    "until={middle}",
    "from={middle}",
    "from=1970-01-01T00:00:00Z",
    "from={middle}&until={middle}",
    "source=beta&until={middle}&state=delivered",
    "source=alpha&until={middle}&q=data.kind = ping",
];

/// What only the pages can list or count.
const WORKSPACES: &[&str] = &[
    "state=failures&subscription=sub_down",
    "state=failures&subscription=sub_down&cause=503",
    // The failures of `sub_down` have the status 503 in the large database, and 500 in the aged.
    "state=failures&subscription=sub_down&cause=503.0000000000000001",
    "state=failures&subscription=sub_down&cause=500.not.0000000000000001",
    "state=failures&until={middle}",
    "state=failures&type=payment.made",
    "state=waiting&subscription=sub_paused",
    "state=waiting&subscription=sub_keyed",
    "state=waiting&subscription=sub_replayed&until={middle}",
    "state=waiting&last=24h",
    "state=waiting&q=data.kind = ping",
    "subscription=sub_busy&last=1h",
    "type=payment.made&counts=1",
];

const LISTS_OF_DELIVERIES: &[&str] = &[
    "",
    "state=pending",
    "state=processing",
    "state=delivered",
    "state=failed",
    "state=cancelled",
    "source=alpha",
    "source=gamma&state=failed",
    "source=theta",
    "source=theta&state=failed",
    "subscription=sub_busy",
    "subscription=sub_busy&state=failed",
    "subscription=sub_busy&state=processing",
    "subscription=sub_down&state=failed",
    "subscription=sub_replayed&state=pending",
    "subscription=sub_quiet&state=cancelled",
    "from={middle}",
    "until={middle}",
    "until={middle}&state=failed",
    "subscription=sub_busy&until={middle}",
    "subscription=sub_busy&from={middle}&until={middle}",
];

const AUDITS: &[&str] = &[
    "",
    "actor=rare",
    "actor=person7@example.com",
    "actor={user}",
    "action=token.create",
    "action=rare.action",
    "action=rare.",
    "action=nothing.",
    "target=rare:1",
    "target=token:77",
    "outcome=rejected",
    "outcome=rejected&actor=nobody",
    "from={middle}",
    "until={middle}",
    "from={middle}&until={middle}",
];

/// The requests for all reading routes, and whether members should send each, too.
pub fn paths(places: &Places) -> Vec<(String, bool)> {
    let mut all = Vec::new();
    for route in table().iter().filter(|route| route.method == Method::GET) {
        if route.operation.is_event_stream() {
            continue;
        }

        let paths = requests(route, places)
            .unwrap_or_else(|| panic!("GET {}: add its requests to walk.rs", route.path));
        let is_for_members = route.access == Access::Reader
            && (!route.is_page()
                || ["/", "/events", "/sources", "/subscriptions"].contains(&route.path));
        all.extend(paths.into_iter().map(|path| (path, is_for_members)));
    }
    all
}

/// The requests for a reading route; None if the route is missing here.
fn requests(route: &Route, places: &Places) -> Option<Vec<String>> {
    assert_eq!(route.method, Method::GET);
    let path = route.path.strip_prefix("/api").unwrap_or(route.path);

    let Some(queries) = queries_for(route, path) else {
        return paths_to_objects(route, path, places);
    };
    Some(
        queries
            .iter()
            .map(|query| with_query(route.path, query, places))
            .collect(),
    )
}

/// The queries for a route that names no particular object. `path` is its path without `/api`.
fn queries_for(route: &Route, path: &str) -> Option<Vec<&'static str>> {
    let queries = |all: &[&'static str]| Some(all.to_vec());

    match path {
        "/events" if route.is_page() => queries(&[LISTS_OF_EVENTS, WORKSPACES].concat()),
        "/events" => queries(&[LISTS_OF_EVENTS, &["summaries=true"]].concat()),
        "/events/completions" => queries(&["", "source=theta&prefix=data"]),
        // An export may contain all events. This is a part of them.
        "/events/export" => queries(&["from={middle}&until={middle}"]),
        // A report reads all events of its period. These are about an hour of a busy source.
        "/report" => queries(&[
            "source=alpha&from={middle}&until={hour_later}&by=hour,type",
            "from={middle}&until={hour_later}&type=star",
            "subscription=sub_busy&from={middle}&until={hour_later}&events=true&fields=data.id",
        ]),
        "/deliveries" => queries(LISTS_OF_DELIVERIES),
        "/audit" => queries(AUDITS),
        // An export may contain the whole audit log. These are parts of it.
        "/audit/export" => queries(&[
            "action=rare.",
            "target=rare:1&format=jsonl",
            "from={middle}&until={middle}",
        ]),
        "/" | "/overview" => queries(&["", "span=day", "span=week"]),
        "/problems" => queries(&["", "source=alpha", "subscription=sub_down"]),
        "/help" => queries(&[""]),
        "/jump" => queries(&["", "q=alpha/300000", "q=77", "q=nowhere", "q=new+source"]),
        "/listeners" => queries(&["", "source=alpha"]),
        "/rejected" => queries(&["", "source=alpha", "source=alpha&cause=bad_signature"]),
        "/subscriptions/new" => queries(&["", "source=theta", "source=alpha&where=type=nothing"]),
        "/subscriptions" if !route.is_page() => queries(&["", "source=alpha"]),
        "/tokens" => queries(&[
            "",
            "include_revoked=1",
            "owner=system",
            "owner={user}",
            "kind=pat",
        ]),
        "/users" => queries(&["", "role=admin", "role=member"]),
        "/invites" => queries(&["", "consumed=true", "consumed=false"]),
        "/sources" if route.is_page() => queries(&["", "span=hour", "span=week"]),
        "/subscriptions" => queries(&["", "span=hour", "span=week", "source=alpha"]),
        "/sources" | "/me" | "/login" | "/signup" | "/enter" | "/device" | "/oidc"
        | "/openapi.json" => queries(&[""]),
        _ => None,
    }
}

/// The requests for the other routes, most of which name an object. `path` is without `/api`.
fn paths_to_objects(route: &Route, path: &str, places: &Places) -> Option<Vec<String>> {
    let once = |id: &str| Some(vec![route.path.replace("{id}", id)]);

    match path {
        // Needs a provider, and reads only by unique keys.
        "/login/oidc" => Some(Vec::new()),
        "/audit/{id}" => once("77"),
        // For a whole list, it repeats `POST /api/events/replay`.
        "/events/replay" => Some(vec!["/events/replay?id=alpha/300000&id=alpha/5".to_owned()]),
        "/events/forward-results" => {
            // As many events as a page may name. The first half has results.
            let ids =
                Vec::from_iter((49_969..=50_032).map(|number| format!("id=epsilon/{number}")));
            Some(vec![format!("/events/forward-results?{}", ids.join("&"))])
        }
        "/events/compare" => Some(vec![
            "/events/compare?id=alpha/300000&id=alpha/5".to_owned(),
        ]),
        "/deliveries/retry" | "/deliveries/cancel" => Some(bulk_previews(path)),
        "/events/{source}/{sequence}"
        | "/events/{source}/{sequence}/body"
        | "/events/{source}/{sequence}/replay"
        | "/events/{source}/{sequence}/erase"
        | "/events/{source}/{sequence}/compare" => {
            let events = [
                ("alpha", 1),
                ("alpha", 300_000),
                ("alpha", 600_000),
                ("theta", 5),
                ("alpha", 9_999_999),
            ];
            let paths = events.map(|(source, sequence)| {
                route
                    .path
                    .replace("{source}", source)
                    .replace("{sequence}", &sequence.to_string())
            });
            Some(paths.to_vec())
        }
        "/deliveries/{id}" | "/deliveries/{id}/cancel" => Some(
            [
                &places.failed_delivery,
                &places.pending_delivery,
                "dlv_nothing",
            ]
            .map(|id| route.path.replace("{id}", id))
            .to_vec(),
        ),
        "/subscriptions/{id}"
        | "/subscriptions/{id}/status"
        | "/subscriptions/{id}/findings"
        | "/subscriptions/{id}/rotate-secret"
        | "/subscriptions/{id}/delete"
        | "/subscriptions/{id}/undelivered"
        | "/subscriptions/{id}/settings" => Some(
            [
                "sub_busy",
                "sub_down",
                "sub_replayed",
                "sub_paused",
                "sub_ordered",
                "sub_keyed",
            ]
            .map(|id| route.path.replace("{id}", id))
            .to_vec(),
        ),
        "/subscriptions/{id}/balance" => Some(vec![with_query(
            "/subscriptions/sub_busy/balance",
            "from={middle}&until={hour_later}&outcome=given_up",
            places,
        )]),
        "/subscriptions/{id}/tests/{test}" => Some(vec![
            route
                .path
                .replace("{id}", "sub_busy")
                .replace("{test}", "none"),
        ]),
        "/subscriptions/{id}/test-delivery" => Some(vec![format!(
            "/subscriptions/sub_down/test-delivery?delivery={}",
            places.failed_delivery
        )]),
        _ if path.starts_with("/sources/") => paths_to_sources(route, path),
        "/help/{folder}/{name}" => Some(vec!["/help/guides/deliver".to_owned()]),
        "/assets/{file}" => Some(vec![route.path.replace("{file}", "style.css")]),
        // Its address depends on the build, and it reads no more than the style does.
        "/assets/{folder}/{name}" => Some(Vec::new()),
        "/tokens/{id}" | "/tokens/{id}/revoke" | "/me/tokens/{id}/revoke" => once(&places.token),
        "/users/{id}" | "/users/{id}/deactivate" | "/users/{id}/reset-password" => {
            once(&places.user)
        }
        // These search a list for the id, so one that is not in it costs the same.
        "/problems/{id}/dismiss" | "/me/sessions/{id}/end" | "/users/invites/{id}/revoke" => {
            once(&places.user)
        }
        _ => None,
    }
}

/// The requests for the routes that name a source.
fn paths_to_sources(route: &Route, path: &str) -> Option<Vec<String>> {
    match path {
        "/sources/{name}" if route.is_page() => Some(
            ["alpha", "alpha?span=week", "theta"]
                .map(|name| route.path.replace("{name}", name))
                .to_vec(),
        ),
        "/sources/{name}"
        | "/sources/{name}/rotate"
        | "/sources/{name}/recover"
        | "/sources/{name}/settings/recover"
        | "/sources/{name}/setup"
        | "/sources/{name}/settings"
        | "/sources/{name}/delete" => Some(
            ["alpha", "theta"]
                .map(|name| route.path.replace("{name}", name))
                .to_vec(),
        ),
        "/sources/{source}/filter" => Some(
            ["alpha", "theta"]
                .map(|name| format!("/api/sources/{name}/filter?where=data.kind=ping&last=1000"))
                .to_vec(),
        ),
        "/sources/{source}/rejected" | "/sources/{source}/accept-secret" => {
            Some(vec![route.path.replace("{source}", "alpha")])
        }
        "/sources/{source}/rejected/{id}" => Some(
            ["latest", "1"]
                .map(|id| route.path.replace("{source}", "alpha").replace("{id}", id))
                .to_vec(),
        ),
        _ => None,
    }
}

/// Appends a query to a path, with its placeholders filled in and its spaces escaped.
fn with_query(path: &str, query: &str, places: &Places) -> String {
    if query.is_empty() {
        return path.to_owned();
    }

    let middle = OffsetDateTime::parse(&places.middle, &Rfc3339).expect("a time");
    let hour_later = (middle + Duration::HOUR).format(&Rfc3339).expect("a time");
    let query = query
        .replace("{middle}", &places.middle)
        .replace("{hour_later}", &hour_later)
        .replace("{user}", &places.user)
        .replace(' ', "%20");
    format!("{path}?{query}")
}

/// The addresses that preview a bulk action. Only a retry accepts a cause.
fn bulk_previews(path: &str) -> Vec<String> {
    let mut queries = vec![
        "",
        "?subscription=sub_busy",
        "?source=beta&last=1h",
        "?state=failures",
        "?state=waiting",
    ];
    if path == "/deliveries/retry" {
        queries.push("?subscription=sub_busy&cause=401.0000000000000001");
        queries.push("?subscription=sub_busy&cause=500.not.0000000000000001");
    }

    queries
        .iter()
        .map(|query| format!("{path}{query}"))
        .collect()
}
