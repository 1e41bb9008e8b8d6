//! The public routes. Their parameters and responses in the OpenAPI document come from the
//! signatures of the handlers.

mod auth;
mod cors;
mod events;
mod input;
mod output;
mod reports;
mod request_id;
mod stream;

pub use cors::cors;
pub use reports::ReportPolicy;
pub use request_id::request_id;
pub use stream::WaitingStreams;

use crate::error::RequestError;
use crate::hub::Hub;
use crate::registry::Registry;
use crate::store::Database;
use crate::watchers::TokenUse;
use actix_web::{Handler, HttpResponse, Responder, web};
use hooks_core::Clock;
use hooks_server::body_memory::DownloadMemory;
use hooks_subscribe_api::config::SubscribeSettings;
use input::Input;
use output::{Output, Schemas};
use std::sync::Arc;
use tokio_util::sync::CancellationToken;
use utoipa::PartialSchema as _;
use utoipa::openapi::path::{Operation, OperationBuilder};
use utoipa::openapi::{Content, ResponseBuilder};

/// Shared state of the routes.
#[derive(Debug)]
pub struct AppState {
    pub hub: Arc<Hub>,
    pub registry: Registry,
    pub database: Database,
    pub clock: Clock,
    pub settings: SubscribeSettings,
    pub token_use: TokenUse,
    pub download_memory: DownloadMemory,
    pub waiting_streams: WaitingStreams,
    pub reports: Arc<ReportPolicy>,
    pub shutdown: CancellationToken,
}

/// The routes that the OpenAPI document describes.
pub fn table() -> [Route; 7] {
    [
        Route::get("/subscribe", stream::subscribe_several, "streamSources").about(
            "Stream the events of several sources, or list the sources",
            "The `event` of each message is its source, and the `id` has a cursor for each source, \
             such as `a:123,b:7`. Without `source`, the response is the list of the sources that \
             the token can read.",
        ),
        Route::get("/subscribe/{source}", stream::subscribe, "streamEvents").about(
            "Stream the events of a source",
            "An endless stream of server-sent events: first what is stored after the cursor, then \
             new events as they arrive. The `data` of each message is an `Event`, its `id` the \
             event's sequence. The initial backfill skips stale events.",
        ),
        Route::get("/subscribe/{source}/count", events::count, "countEvents").about(
            "Count the stored events after a sequence",
            "Subtracting sequences would also count the numbers that a restore or a failover has \
             skipped.",
        ),
        Route::get("/subscribe/{source}/events", events::list, "listEvents").about(
            "List stored events, newest first",
            "One request searches at most thirty days, so a page can be empty and still have a \
             `next`.",
        ),
        Route::get("/subscribe/{source}/export", events::export, "exportEvents").about(
            "Export stored events as JSON lines, oldest first",
            "Each line has the headers and the exact body of an event. A response has one page, \
             which can be empty. The header `Link` names the next one.",
        ),
        Route::get(
            "/subscribe/{source}/events/{sequence}",
            events::show,
            "getEvent",
        )
        .about(
            "Show an event, its deliveries and its duplicates",
            "The event has the same members as its message in the stream.",
        ),
        Route::get(
            "/subscribe/{source}/events/{sequence}/body",
            events::body,
            "getEventBody",
        )
        .about(
            "Download the body of an event, byte for byte",
            "The body is untrusted, so it is an attachment that browsers do not interpret.",
        ),
    ]
}

/// A handler with its description.
pub struct Route {
    pub path: &'static str,
    pub operation: Operation,
    /// The schemas that the operation refers to.
    pub schemas: Schemas,
    handler: actix_web::Route,
}

impl Route {
    fn get<H, I, O>(path: &'static str, handler: H, operation_id: &str) -> Self
    where
        H: Handler<I, Output = Result<O, RequestError>>,
        I: Input + 'static,
        O: Output + Responder + 'static,
    {
        let mut schemas = Schemas::new();
        let success = O::describe(ResponseBuilder::new().description("Success"), &mut schemas);
        let error = ResponseBuilder::new()
            .description("One line that says why")
            .content("text/plain", Content::new(Some(String::schema())));

        let operation = OperationBuilder::new()
            .tag("events")
            .operation_id(Some(operation_id))
            .parameters(Some(I::parameters()))
            .response("200", success)
            .response("default", error);

        Self {
            path,
            operation: operation.build(),
            schemas,
            handler: web::get().to(handler),
        }
    }

    fn about(mut self, summary: &str, description: &str) -> Self {
        self.operation.summary = Some(summary.to_owned());
        self.operation.description = Some(description.to_owned());
        self
    }
}

/// Adds the routes. All of them accept only GET, except the one for the reports of `forward`.
pub fn routes(config: &mut web::ServiceConfig) {
    // `/subscribe/_healthz` lets `hooksctl doctor` check the service through a proxy. It can't hide
    // a source, because no source's name begins with `_`.
    for path in ["/healthz", "/subscribe/_healthz"] {
        config.service(only_get(
            path,
            web::get().to(hooks_core::service::admin::healthz),
        ));
    }

    for route in table() {
        config.service(only_get(route.path, route.handler));
    }

    // Only hooksctl uses this route, so it is not in the OpenAPI document.
    config.service(
        web::resource("/subscribe/{source}/results")
            .guard(actix_web::guard::Post())
            .to(reports::record),
    );
}

/// The response for unknown paths.
pub async fn not_found() -> Result<HttpResponse, RequestError> {
    Err(RequestError::NotFound)
}

/// Creates a resource that responds with 405 to everything but its GET `route`.
pub fn only_get(path: &str, route: actix_web::Route) -> actix_web::Resource {
    web::resource(path)
        .route(route)
        .default_service(web::to(method_not_allowed))
}

async fn method_not_allowed() -> Result<HttpResponse, RequestError> {
    Err(RequestError::MethodNotAllowed)
}
