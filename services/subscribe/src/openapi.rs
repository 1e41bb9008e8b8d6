//! The OpenAPI document of the event routes, generated from the route table.

use crate::routes;
use actix_web::{HttpResponse, web};
use utoipa::OpenApi;
use utoipa::openapi::security::{HttpAuthScheme, HttpBuilder, SecurityScheme};
use utoipa::openapi::{Components, HttpMethod, Server};

/// The server in the checked-in document: where `hooksctl dev` runs this service.
pub const DEFAULT_SERVER: &str = "http://localhost:8081";

#[derive(OpenApi)]
#[openapi(
    info(
        description = "Streams the events of a source in order, and lists and shows stored events."
    ),
    security(("token" = [])),
)]
struct ApiDescription;

/// Builds the document as JSON text. A test compares it with `openapi.json`.
pub fn text(server: &str) -> String {
    let mut document = ApiDescription::openapi();
    document.servers = Some(vec![Server::new(server)]);

    let components = document.components.get_or_insert_with(Components::new);
    for route in routes::table() {
        document
            .paths
            .add_path_operation(route.path, vec![HttpMethod::Get], route.operation);
        components.schemas.extend(route.schemas);
    }

    let token = HttpBuilder::new()
        .scheme(HttpAuthScheme::Bearer)
        .description(Some(
            "A token of kind `listener` whose scopes contain the source's name.",
        ));
    components.add_security_scheme("token", SecurityScheme::Http(token.build()));

    document.to_pretty_json().unwrap_or_default() + "\n"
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
