//! The OpenAPI document of the event routes, generated from the route table.

use crate::routes;
use actix_web::http::Method;
use actix_web::{HttpResponse, web};
use hooks_server::routes::Document;
use hooks_subscribe_api::{Notice, StreamEvent};
use serde_json::json;

/// The server in the checked-in document: where `hooksctl dev` runs this service.
pub const DEFAULT_SERVER: &str = "http://localhost:8081";

/// Builds the document as JSON text. A test compares it with `openapi.json`.
pub fn text(server: &str) -> String {
    let mut document = Document::default();
    let error = json!({
        "description": "One line that says why",
        "content": {"text/plain": {"schema": {"type": "string"}}},
    });

    for route in routes::table() {
        let entry = document.add(&Method::GET, route.path, "events", &route.operation);
        entry["responses"]["default"] = error.clone();
    }

    // The `data` of a stream's messages.
    document.add_schema::<StreamEvent<'_>>();
    document.add_schema::<Notice<'_>>();

    let info = json!({
        "title": "hooks-subscribe",
        "description":
            "Streams the events of a source in order, and lists and shows stored events.",
        "license": {"name": env!("CARGO_PKG_LICENSE"), "identifier": env!("CARGO_PKG_LICENSE")},
        "version": env!("CARGO_PKG_VERSION"),
    });
    let token = json!({
        "type": "http",
        "scheme": "bearer",
        "description": "A token of kind `listener` whose scopes contain the source's name.",
    });

    let mut document = document.finish(info, server, json!({"token": token}));
    document["security"] = json!([{"token": []}]);
    format!("{document:#}\n")
}

/// Adds `GET /openapi.json`. The server's URL in the document is relative, so that it is correct
/// behind any proxy.
pub fn route(config: &mut web::ServiceConfig) {
    config.service(routes::only_get("/openapi.json", web::get().to(serve)));
}

async fn serve() -> HttpResponse {
    HttpResponse::Ok()
        .content_type("application/json")
        .body(text("/"))
}
