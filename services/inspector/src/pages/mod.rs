//! The pages: HTML rendered on the server, from the same functions as the API. Only the live list and the copy
//! buttons need scripts.

mod account;
mod add_source;
mod assets;
mod audit;
mod body;
mod bulk;
mod compare;
mod curl;
mod deliveries;
mod delivery;
mod entrance;
mod event;
mod events;
mod fields;
mod first_run;
mod json;
mod layout;
mod links;
mod outcome;
mod overview;
mod payload;
mod people;
mod plot;
mod push;
mod rejected;
mod replay;
mod result;
mod searches;
mod sources;
mod standing;
mod story;
mod subscription;
mod timeline;
mod tokens;
mod tree;
mod trial;
pub mod words;

pub use layout::failure;

use crate::access::Access;
use crate::route::{Method, Route, route};

/// The routes of the pages.
pub fn routes() -> Vec<Route> {
    let mut all = vec![
        route!(Get "/" Reader overview::show),
        route!(Get "/assets/{file}" Public assets::file),
        route!(Get "/login" Public entrance::login),
        route!(Post "/login" Public entrance::sign_in),
        route!(Post "/logout" Browser entrance::sign_out),
        route!(Get "/enter" Public entrance::enter),
        route!(Post "/enter" Public entrance::use_link),
        route!(Get "/signup" Public entrance::signup),
        route!(Post "/signup" Public entrance::sign_up),
        route!(Get "/device" Browser entrance::device),
        route!(Post "/device" Browser entrance::answer_device),
        route!(Get "/me" Browser account::show),
        route!(Post "/me/tokens" Browser account::create_token),
        route!(Post "/me/tokens/{id}/revoke" Browser account::revoke_token),
        route!(Post "/me/password" Browser account::password),
        route!(Post "/me/sessions/{id}/end" Browser account::end_session),
        route!(Get "/events" Reader events::list),
        route!(Get "/events/live" Reader events::live).media(&["text/event-stream"]),
        route!(Get "/events/replay" Reader replay::plan),
        route!(Post "/events/replay" Reader replay::many),
        route!(Get "/events/compare" Reader compare::pick),
        route!(Post "/events/searches" Browser searches::save),
        route!(Post "/events/searches/delete" Browser searches::delete),
        route!(Get "/events/{source}/{sequence}" Reader event::show),
        route!(Get "/events/{source}/{sequence}/body" Reader event::raw),
        route!(Get "/events/{source}/{sequence}/compare" Reader compare::show),
        route!(Post "/events/{source}/{sequence}/replay" Reader replay::one),
    ];
    all.extend(operating());
    all
}

fn operating() -> Vec<Route> {
    vec![
        route!(Get "/deliveries" Reader deliveries::list),
        route!(Get "/deliveries/retry" Admin bulk::plan_retry),
        route!(Post "/deliveries/retry" Admin bulk::retry),
        route!(Get "/deliveries/cancel" Admin bulk::plan_cancel),
        route!(Post "/deliveries/cancel" Admin bulk::cancel),
        route!(Get "/deliveries/{id}" Reader delivery::show),
        route!(Post "/deliveries/{id}/retry" Admin delivery::retry),
        route!(Post "/deliveries/{id}/cancel" Admin delivery::cancel),
        route!(Get "/sources" Reader sources::list),
        route!(Get "/sources/{name}" Reader sources::show),
        route!(Post "/sources/{source}/renew-secret" Admin sources::renew_secret),
        route!(Get "/sources/{source}/rejected/{id}" Admin rejected::show),
        route!(Get "/rejected" Admin rejected::list),
        route!(Get "/listeners" Reader sources::listeners),
        route!(Get "/push" Reader push::list),
        route!(Post "/push" Admin push::create),
        route!(Get "/push/{id}" Reader subscription::show),
        route!(Post "/push/{id}/change" Admin subscription::change),
        route!(Post "/push/{id}/try" Admin subscription::try_filter),
        route!(Post "/push/{id}/pause" Admin push::pause),
        route!(Post "/push/{id}/resume" Admin push::resume),
        route!(Post "/push/{id}/test" Admin push::test),
        route!(Get "/push/{id}/tests/{test}" Admin push::show_test),
        route!(Post "/push/{id}/send-backlog" Admin push::send_backlog),
        route!(Post "/push/{id}/rotate-secret" Admin push::rotate),
        route!(Post "/push/{id}/delete" Admin push::delete),
        route!(Get "/tokens" Admin tokens::list),
        route!(Post "/tokens" Admin tokens::create),
        route!(Post "/tokens/{id}/revoke" Admin tokens::revoke),
        route!(Get "/users" Admin people::list),
        route!(Post "/users/invites" Admin people::invite),
        route!(Post "/users/invites/{id}/revoke" Admin people::revoke_invite),
        route!(Post "/users/{id}/change" Admin people::change),
        route!(Post "/users/{id}/deactivate" Admin people::deactivate),
        route!(Post "/users/{id}/reactivate" Admin people::reactivate),
        route!(Get "/audit" Admin audit::list),
    ]
}
