//! CORS: which web pages may read this service (stream.md, "In a browser").

use super::input::{LAST_EVENT_ID, WHERE};
use super::stream::KEEPALIVE;
use actix_cors::Cors;
use actix_web::http::{Method, header};
use actix_web::middleware::Condition;

/// Allows pages of these origins. If the list is empty, responses have no CORS headers.
pub fn cors(origins: &[String]) -> Condition<Cors> {
    let rules = Cors::default()
        .allowed_methods([Method::GET])
        .allowed_headers([header::AUTHORIZATION, LAST_EVENT_ID, WHERE])
        .expose_headers([KEEPALIVE])
        .max_age(3600);
    let rules = origins
        .iter()
        .fold(rules, |rules, origin| rules.allowed_origin(origin));
    Condition::new(!origins.is_empty(), rules)
}
