//! The table of all routes: method, path, who may use it, the handler, and the texts of the API
//! description. The handler's signature gives the rest of the description. Nothing else is served,
//! and the access test checks every row.

use crate::findings;
use crate::http::access::Access;
use crate::http::error::Error;
use crate::http::openapi;
use crate::http::route::{Route, route};
use crate::http::{RequestContext, Response};
use crate::ui;
use actix_web::http::Method;
use std::sync::OnceLock;

/// All routes, feature by feature. If two paths match a request, the path with fewer parameters
/// wins (see `http::configure`).
pub fn table() -> &'static [Route] {
    static TABLE: OnceLock<Vec<Route>> = OnceLock::new();
    TABLE.get_or_init(|| {
        [
            overview(),
            events_api(),
            events_pages(),
            erasure(),
            subscriptions_api(),
            deliveries_api(),
            push_pages(),
            sources_api(),
            sources_pages(),
            accounts_api(),
            accounts_admin_api(),
            accounts_pages(),
            audit(),
            service(),
        ]
        .into_iter()
        .flatten()
        .collect()
    })
}

fn overview() -> Vec<Route> {
    use crate::console::overview;
    use crate::overview::api;
    vec![
        route!(GET "/api/overview" Reader api::show)
            .about("getOverview", "Show the status of the relay"),
        route!(GET "/api/problems" Reader api::problems)
            .about("listProblems", "List what is wrong now"),
        route!(POST "/api/problems/{id}/dismiss" Admin api::dismiss).about(
            "dismissProblem",
            "Dismiss a warning about missing webhooks, unreadable events or a stopped service; \
             `id` is its `next_step.occurrence_id`",
        ),
        route!(GET "/problems/{id}/dismiss" Admin overview::confirm_dismiss),
        route!(POST "/problems/{id}/dismiss" Admin overview::dismiss),
        route!(GET "/" Reader overview::show),
        route!(POST "/start/hide" Admin overview::first_visit::hide),
    ]
}

fn events_api() -> Vec<Route> {
    use crate::events::{api, bulk_replay};
    vec![
        route!(GET "/api/events" Reader api::list)
            .about("listEvents", "List and search events, newest first"),
        route!(GET "/api/events/completions" Reader api::completions).about(
            "completeSearch",
            "Suggest event types and fields for a search, from recent events",
        ),
        route!(GET "/api/events/live" Reader api::live::live)
            .about(
                "streamEvents",
                "Stream matching events: `received`, `changed` (deliveries, erasure) and `missed` \
                 messages",
            )
            .media("text/event-stream"),
        route!(GET "/api/events/{source}/{sequence}" Reader api::show)
            .about("getEvent", "Show an event"),
        route!(GET "/api/events/{source}/{sequence}/body" Reader api::body)
            .about("getEventBody", "Download the body of an event")
            .media("application/octet-stream"),
        route!(GET "/api/report" Reader crate::report::api::show)
            .about(
                "getReport",
                "Count what has become of events for each subscription, or list them with `events`",
            )
            .media("text/csv"),
        route!(POST "/api/events/replay" Operator bulk_replay::api)
            .about("replayEvents", "Replay a batch of events to subscriptions"),
        route!(POST "/api/events/replay-results" Operator bulk_replay::results_api).about(
            "getReplayResults",
            "Count the results of a replay or a retry; changes nothing",
        ),
        route!(
            POST "/api/events/{source}/{sequence}/replay-to-listeners"
            Reader api::replay_to_listeners
        )
        .about(
            "replayToListeners",
            "Replay an event to the connected listeners",
        )
        .idempotent(),
    ]
}

fn events_pages() -> Vec<Route> {
    use crate::console::{event, list, replay};
    vec![
        route!(GET "/events" Reader list::show),
        route!(GET "/events/live" Reader list::live::stream).media("text/event-stream"),
        route!(GET "/events/forward-results" Reader list::live::forward_results),
        route!(GET "/events/export" Reader list::export::download)
            .media(hooks_subscribe_api::export::MEDIA_TYPE),
        route!(GET "/events/replay" Reader replay::show),
        route!(POST "/events/replay" Operator replay::progress::advance).repeatable(),
        route!(GET "/events/compare" Reader event::compare::pick),
        route!(GET "/events/{source}/{sequence}" Reader event::detail::show),
        route!(GET "/events/{source}/{sequence}/body" Reader event::detail::raw),
        route!(GET "/events/{source}/{sequence}/compare" Reader event::compare::show),
        route!(GET "/events/{source}/{sequence}/replay" Reader event::replay::confirm),
        route!(POST "/events/{source}/{sequence}/replay" Reader event::replay::replay),
    ]
}

fn erasure() -> Vec<Route> {
    use crate::console::event;
    use crate::erasure::api;
    vec![
        route!(POST "/api/erasures/plan" Admin api::plan)
            .large_body()
            .about("planErasure", "Find events to erase; changes nothing"),
        route!(POST "/api/erasures" Admin api::erase)
            .large_body()
            .about(
                "eraseEvents",
                "Erase the content of events and cancel their deliveries, for good",
            ),
        route!(GET "/events/{source}/{sequence}/erase" Admin event::erase::confirm),
        route!(POST "/events/{source}/{sequence}/erase" Admin event::erase::erase),
    ]
}

fn subscriptions_api() -> Vec<Route> {
    use crate::push::api;
    vec![
        route!(GET "/api/sources/{source}/filter" Admin api::preview::filter).about(
            "previewFilter",
            "Apply a filter to the newest events of a source",
        ),
        route!(GET "/api/subscriptions" Reader api::subscriptions::list)
            .about("listSubscriptions", "List subscriptions"),
        route!(POST "/api/subscriptions" Admin api::subscriptions::create)
            .large_body()
            .about(
                "createSubscription",
                "Create a subscription; its signing secret is shown only once",
            )
            .requires(&["source", "url"])
            .idempotent(),
        route!(POST "/api/subscriptions/apply" Admin api::apply::apply)
            .body_limit(api::apply::MAX_BODY_BYTES)
            .about(
                "applySubscriptions",
                "Create, change and delete subscriptions, all or none; `dry_run` only checks",
            )
            .idempotent(),
        route!(GET "/api/subscriptions/{id}" Reader api::subscriptions::show)
            .about("getSubscription", "Show a subscription"),
        route!(GET "/api/subscriptions/{id}/status" Reader api::status::show).about(
            "getSubscriptionStatus",
            "Show the status of a subscription and what holds it up",
        ),
        route!(GET "/api/subscriptions/{id}/findings" Reader findings::list).about(
            "listSubscriptionFindings",
            "Say what the failing events of a subscription have in common",
        ),
        route!(PATCH "/api/subscriptions/{id}" Admin api::subscriptions::update)
            .large_body()
            .about(
                "updateSubscription",
                "Update the settings of a subscription; `dry_run` only checks them",
            ),
        route!(DELETE "/api/subscriptions/{id}" Admin api::subscriptions::remove).about(
            "deleteSubscription",
            "Delete a subscription and cancel its backlog",
        ),
        route!(POST "/api/subscriptions/{id}/pause" Operator api::subscriptions::pause).about(
            "pauseSubscription",
            "Pause a subscription; its backlog is kept",
        ),
        route!(POST "/api/subscriptions/{id}/resume" Operator api::subscriptions::resume).about(
            "resumeSubscription",
            "Resume a paused or disabled subscription",
        ),
        route!(
            POST "/api/subscriptions/{id}/rotate-secret"
            Admin api::subscriptions::rotate_secret
        )
        .about(
            "rotateSubscriptionSecret",
            "Rotate the signing secret; the new one is shown only once",
        )
        .idempotent(),
        route!(POST "/api/subscriptions/{id}/test" Operator api::subscriptions::test)
            .about(
                "testSubscription",
                "Send one test request; the `Location` header links to its result",
            )
            .idempotent(),
        route!(
            GET "/api/subscriptions/{id}/tests/{test}"
            Operator api::subscriptions::show_test
        )
        .about("getSubscriptionTest", "Show the result of a test"),
        route!(POST "/api/subscriptions/{id}/preview" Admin api::preview::script)
            .large_body()
            .about(
                "previewSubscriptionScript",
                "Run a script on the newest events; nothing is sent or saved",
            ),
    ]
}

fn deliveries_api() -> Vec<Route> {
    use crate::push::{api, undelivered};
    vec![
        route!(GET "/api/subscriptions/{id}/undelivered" Admin undelivered::show).about(
            "countUndeliveredEvents",
            "Count the events that a subscription would never deliver if it were deleted",
        ),
        route!(GET "/api/deliveries" Reader api::deliveries::list)
            .about("listDeliveries", "List deliveries, newest first"),
        route!(POST "/api/deliveries/retry" Operator api::deliveries::bulk_retry).about(
            "retryDeliveries",
            "Retry `failed` and `pending` deliveries that match a filter; `dry_run` only counts them",
        ),
        route!(POST "/api/deliveries/cancel" Operator api::deliveries::bulk_cancel).about(
            "cancelDeliveries",
            "Cancel `pending` or `failed` deliveries of a subscription; `dry_run` only counts them",
        ),
        route!(GET "/api/deliveries/{id}" Reader api::deliveries::show).about(
            "getDelivery",
            "Show a delivery with its status and its attempts",
        ),
        route!(POST "/api/deliveries/{id}/cancel" Operator api::deliveries::cancel)
            .about("cancelDelivery", "Cancel a `pending` or `failed` delivery").idempotent(),
    ]
}

fn push_pages() -> Vec<Route> {
    use crate::console::{deliveries, event, subscriptions};
    vec![
        route!(GET "/deliveries/retry" Operator deliveries::bulk::plan_retry),
        route!(POST "/deliveries/retry" Operator deliveries::bulk::retry),
        route!(POST "/deliveries/retry/preview" Operator deliveries::bulk::preview_retry).repeatable(),
        route!(GET "/deliveries/cancel" Operator deliveries::bulk::plan_cancel),
        route!(POST "/deliveries/cancel" Operator deliveries::bulk::cancel),
        route!(GET "/deliveries/{id}" Reader event::lone_delivery::show),
        route!(POST "/deliveries/{id}/retry" Operator deliveries::delivery::retry),
        route!(GET "/deliveries/{id}/cancel" Operator deliveries::delivery::confirm_cancel),
        route!(POST "/deliveries/{id}/cancel" Operator deliveries::delivery::cancel),
        route!(GET "/subscriptions" Reader subscriptions::list::list),
        route!(POST "/subscriptions" Admin subscriptions::created::create).large_body(),
        route!(GET "/subscriptions/new" Admin subscriptions::new_subscription::show),
        route!(POST "/subscriptions/new" Admin subscriptions::new_subscription::preview)
            .large_body()
            .repeatable(),
        route!(GET "/subscriptions/{id}" Reader subscriptions::subscription::show),
        route!(GET "/subscriptions/{id}/settings" Admin subscriptions::settings::show),
        route!(POST "/subscriptions/{id}/change" Admin subscriptions::settings::change)
            .large_body(),
        route!(POST "/subscriptions/{id}/try" Admin subscriptions::settings::preview).large_body().repeatable(),
        route!(POST "/subscriptions/{id}/preview" Admin subscriptions::script_preview::show)
            .large_body()
            .repeatable(),
        route!(POST "/subscriptions/{id}/pause" Operator subscriptions::list::pause),
        route!(POST "/subscriptions/{id}/resume" Operator subscriptions::list::resume),
        route!(POST "/subscriptions/{id}/test" Operator subscriptions::list::test),
        route!(GET "/subscriptions/{id}/tests/{test}" Operator subscriptions::list::show_test),
        route!(GET "/subscriptions/{id}/findings" Reader subscriptions::findings::show),
        route!(GET "/subscriptions/{id}/balance" Reader subscriptions::balance::show),
        route!(POST "/subscriptions/{id}/test-delivery" Admin subscriptions::created::test_delivery::start)
            .sent_repeatedly(),
        route!(GET "/subscriptions/{id}/test-delivery" Admin subscriptions::created::test_delivery::show),
        route!(
            GET "/subscriptions/{id}/rotate-secret"
            Admin subscriptions::confirmations::rotation
        ),
        route!(POST "/subscriptions/{id}/rotate-secret" Admin subscriptions::list::rotate),
        route!(GET "/subscriptions/{id}/delete" Admin subscriptions::confirmations::deletion),
        route!(POST "/subscriptions/{id}/delete" Admin subscriptions::list::delete),
    ]
}

fn sources_api() -> Vec<Route> {
    use crate::sources::api;
    vec![
        route!(GET "/api/sources" Reader api::sources::list).about("listSources", "List sources"),
        route!(GET "/api/sources/{name}" Reader api::sources::show)
            .about("getSource", "Show a source"),
        route!(POST "/api/sources" Admin api::managed::create)
            .about(
                "createSource",
                "Create a managed source; a generated secret is shown only once",
            )
            .requires(&["name", "verifier"])
            .idempotent(),
        route!(PATCH "/api/sources/{name}" Admin api::managed::update).about(
            "updateSource",
            "Update the settings of a managed source; null restores a default",
        ),
        route!(DELETE "/api/sources/{name}" Admin api::managed::delete).about(
            "deleteSource",
            "Delete a managed source and erase its secrets; its events stay",
        ),
        route!(POST "/api/sources/{name}/secret" Admin api::managed::set_secret)
            .about(
                "setSourceSecret",
                "Set or rotate the secret of a managed source",
            )
            .idempotent(),
        route!(POST "/api/sources/{name}/recover" Operator api::recovery::request).about(
            "recoverEvents",
            "Ask the provider for missed events; the source shows the result",
        ),
        route!(POST "/api/sources/{source}/accept-secret" Admin api::sources::accept_secret).about(
            "acceptSourceSecret",
            "Let the provider set or replace its secret within the next ten minutes",
        ),
        route!(GET "/api/sources/{source}/rejected" Admin api::rejected::list).about(
            "listRejectedRequests",
            "List rejected requests of a source, newest first",
        ),
        route!(GET "/api/sources/{source}/rejected/{id}" Admin api::rejected::show).about(
            "getRejectedRequest",
            "Show a rejected request and why it was rejected; use `latest` for the newest",
        ),
        route!(GET "/api/listeners" Reader api::sources::listeners)
            .about("listListeners", "List connected listeners"),
    ]
}

fn sources_pages() -> Vec<Route> {
    use crate::console::{list, sources};
    vec![
        route!(GET "/sources" Reader sources::list::list),
        route!(GET "/sources/{name}" Reader sources::source::show),
        route!(POST "/sources" Admin sources::add_source::create),
        route!(POST "/sources/new/preview" Admin sources::add_source::preview).repeatable(),
        route!(GET "/sources/{name}/setup" Admin sources::setup::show),
        route!(POST "/sources/{name}/secret" Admin sources::setup::set_secret),
        route!(GET "/sources/{name}/rotate" Admin sources::rotation::confirm),
        route!(POST "/sources/{name}/rotate" Admin sources::rotation::rotate),
        route!(GET "/sources/{name}/settings" Admin sources::settings::show),
        route!(POST "/sources/{name}/settings" Admin sources::settings::save).large_body(),
        route!(GET "/sources/{name}/recover" Operator sources::recovery::confirm_request),
        route!(POST "/sources/{name}/recover" Operator sources::recovery::request),
        route!(GET "/sources/{name}/settings/recover" Admin sources::recovery::confirm_change),
        route!(POST "/sources/{name}/settings/recover" Admin sources::recovery::save),
        route!(GET "/sources/{name}/delete" Admin sources::removal::confirm),
        route!(POST "/sources/{name}/delete" Admin sources::removal::delete),
        route!(POST "/sources/{name}/restore" Admin sources::removal::restore),
        route!(GET "/sources/{source}/accept-secret" Admin sources::connection::confirm_accepting),
        route!(POST "/sources/{source}/accept-secret" Admin sources::connection::accept_secret),
        route!(GET "/sources/{source}/rejected/{id}" Admin sources::rejected::show),
        route!(GET "/rejected" Admin list::rejected::list),
    ]
}

fn accounts_api() -> Vec<Route> {
    use crate::accounts::api;
    vec![
        route!(POST "/api/auth/device/start" Public api::device::start).about(
            "startDevicePairing",
            "Start pairing a command line with a user account",
        ),
        route!(POST "/api/auth/device/poll" Public api::device::poll).about(
            "pollDevicePairing",
            "Fetch the token of an approved pairing; returns 202 while approval is pending",
        ),
        route!(GET "/api/me" User api::me::show).about("getMe", "Show your account"),
        route!(PATCH "/api/me" User api::me::rename).about("updateMe", "Update your name"),
        route!(POST "/api/me/tokens" User api::me::create_token)
            .about(
                "createMyToken",
                "Create a token for yourself; its text is shown only once",
            )
            .idempotent(),
        route!(POST "/api/me/tokens/{id}/revoke" User api::me::revoke_token).about(
            "revokeMyToken",
            "Revoke one of your tokens; use `self` for the token of this request",
        ),
    ]
}

fn accounts_admin_api() -> Vec<Route> {
    use crate::accounts::api;
    vec![
        route!(GET "/api/tokens" Admin api::tokens::list).about("listTokens", "List all tokens"),
        route!(POST "/api/tokens" Admin api::tokens::create)
            .about(
                "createToken",
                "Create a token without an owner; its text is shown only once",
            )
            .idempotent(),
        route!(GET "/api/tokens/{id}" Admin api::tokens::show).about("getToken", "Show a token"),
        route!(POST "/api/tokens/{id}/revoke" Admin api::tokens::revoke)
            .about("revokeToken", "Revoke a token"),
        route!(GET "/api/users" Admin api::users::list).about("listUsers", "List all users"),
        route!(GET "/api/users/{id}" Admin api::users::show).about("getUser", "Show a user"),
        route!(PATCH "/api/users/{id}" Admin api::users::update)
            .about("updateUser", "Update the name, role or sources of a user"),
        route!(POST "/api/users/{id}/deactivate" Admin api::users::deactivate).about(
            "deactivateUser",
            "Deactivate a user, revoke their tokens and end their sessions",
        ),
        route!(POST "/api/users/{id}/reactivate" Admin api::users::reactivate)
            .about("reactivateUser", "Reactivate a user"),
        route!(POST "/api/users/{id}/reset-password" Admin api::users::reset_password).about(
            "resetUserPassword",
            "Set a new password for a user and end their sessions",
        ),
        route!(POST "/api/users/{id}/connect-link" Admin api::users::connect_link)
            .about(
                "createConnectLink",
                "Create a one-time link that connects a user to single sign-on",
            )
            .idempotent(),
        route!(GET "/api/oidc" Admin api::users::oidc_status)
            .about("getOidcStatus", "Check single sign-on"),
        route!(GET "/api/invites" Admin api::invites::list).about("listInvites", "List invites"),
        route!(POST "/api/invites" Admin api::invites::create)
            .about(
                "createInvite",
                "Create an invite; its code is shown only once",
            )
            .idempotent(),
        route!(DELETE "/api/invites/{code}" Admin api::invites::revoke)
            .about("revokeInvite", "Revoke an invite by its id or code"),
    ]
}

fn accounts_pages() -> Vec<Route> {
    use crate::console::accounts;
    vec![
        route!(GET "/login" Public accounts::login::login),
        route!(POST "/login" Public accounts::login::sign_in),
        route!(POST "/login/oidc" Public accounts::oidc::start),
        route!(GET "/login/oidc" Public accounts::oidc::finish),
        route!(POST "/me/oidc" Browser accounts::oidc::connect),
        route!(POST "/logout" Browser accounts::login::sign_out),
        route!(GET "/enter" Public accounts::login::enter),
        route!(POST "/enter" Public accounts::login::use_link),
        route!(GET "/signup" Public accounts::login::signup),
        route!(POST "/signup" Public accounts::login::sign_up),
        route!(GET "/device" Browser accounts::login::device),
        route!(POST "/device" Browser accounts::login::decide_device),
        route!(GET "/me" Browser accounts::account::show),
        route!(POST "/me/tokens" Browser accounts::account::create_token),
        route!(GET "/me/tokens/{id}/revoke" Browser accounts::account::confirm_revoke_token),
        route!(POST "/me/tokens/{id}/revoke" Browser accounts::account::revoke_token),
        route!(POST "/me/password" Browser accounts::account::password),
        route!(GET "/me/sessions/{id}/end" Browser accounts::account::confirm_end_session),
        route!(POST "/me/sessions/{id}/end" Browser accounts::account::end_session),
        route!(GET "/tokens" Admin accounts::tokens::list),
        route!(POST "/tokens" Admin accounts::tokens::create),
        route!(GET "/tokens/{id}/revoke" Admin accounts::tokens::confirm_revoke),
        route!(POST "/tokens/{id}/revoke" Admin accounts::tokens::revoke),
        route!(GET "/users" Admin accounts::users::list),
        route!(POST "/users/invites" Admin accounts::users::invite),
        route!(GET "/users/invites/{id}/revoke" Admin accounts::users::confirm_revoke_invite),
        route!(POST "/users/invites/{id}/revoke" Admin accounts::users::revoke_invite),
        route!(POST "/users/{id}/change" Admin accounts::users::change),
        route!(POST "/users/{id}/connect-link" Admin accounts::users::connect_link),
        route!(GET "/users/{id}/reset-password" Admin accounts::users::confirm_reset_password),
        route!(POST "/users/{id}/reset-password" Admin accounts::users::reset_password),
        route!(GET "/users/{id}/deactivate" Admin accounts::users::confirm_deactivate),
        route!(POST "/users/{id}/deactivate" Admin accounts::users::deactivate),
        route!(POST "/users/{id}/reactivate" Admin accounts::users::reactivate),
    ]
}

fn audit() -> Vec<Route> {
    use crate::audit::api;
    use crate::console::audit;
    vec![
        route!(GET "/api/audit" Admin api::list)
            .about("listAuditEntries", "List the audit log, newest first"),
        route!(GET "/api/audit/export" Admin api::export)
            .about("exportAudit", "Download the audit log as CSV or JSON lines")
            .media("text/csv")
            .media("application/jsonl"),
        route!(GET "/api/audit/{id}" Admin api::show)
            .about("getAuditEntry", "Show an entry of the audit log"),
        route!(GET "/audit" Admin audit::list),
    ]
}

fn service() -> Vec<Route> {
    use crate::console::{help, jump};
    vec![
        route!(GET "/api/openapi.json" Public description)
            .about("getOpenapi", "Get this API description")
            .media("application/json"),
        route!(GET "/assets/{file}" Public ui::assets::file),
        route!(GET "/assets/{folder}/{name}" Public ui::assets::script),
        route!(GET "/jump" Reader jump::show),
        route!(GET "/help" Reader help::index),
        route!(GET "/help/{folder}/{name}" Reader help::show),
    ]
}

/// Serves the OpenAPI document, whose server URL is the address at which the caller reaches this
/// service.
async fn description(context: RequestContext) -> Result<Response, Error> {
    let text = openapi::text(table(), &context.incoming.base_url(&context.state));
    Ok(Response::new(200, "application/json", text).with_header("Cache-Control", "max-age=300"))
}
