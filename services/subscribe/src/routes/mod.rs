//! The public routes, and the table that describes them for the OpenAPI document.

mod auth;
mod cors;
mod events;
mod input;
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
use hooks_core::api::Page;
use hooks_core::api::SearchPage;
use hooks_server::admission::EVENT_STREAM;
use hooks_server::body_memory::DownloadMemory;
use hooks_server::routes::Operation;
use hooks_subscribe_api::config::SubscribeSettings;
use hooks_subscribe_api::{EventCount, EventDetail, EventSummary, SourceList, StreamEvent, export};
use input::{Query, RequestContext};
use serde::de::DeserializeOwned;
use serde_json::json;
use std::sync::Arc;
use tokio_util::sync::CancellationToken;
use utoipa::{IntoParams, ToSchema};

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
pub fn table() -> [Route; 8] {
    [
        Route::with_query("/subscribe", stream::subscribe_several)
            .streams()
            .json::<SourceList>()
            .about(
                "streamSources",
                "Stream the events of several sources, or list the sources",
                "The `event` of each message is its source, and the `id` has a cursor for each \
                 source, such as `a:123,b:7`. Without `source`, the response is the list of the \
                 sources that the token can read.",
            ),
        Route::with_query("/subscribe/{source}", stream::subscribe)
            .streams()
            .about(
                "streamEvents",
                "Stream the events of a source",
                "An endless stream of server-sent events: first what is stored after the cursor, \
                 then new events as they arrive. The `data` of each message is an `Event`, its \
                 `id` the event's sequence. The initial backfill skips stale events.",
            ),
        Route::with_query("/subscribe/{source}/count", events::count)
            .json::<EventCount>()
            .about(
                "countEvents",
                "Count the stored events after a sequence",
                "Subtracting sequences would also count the numbers that a restore or a failover \
                 has skipped.",
            ),
        Route::with_query("/subscribe/{source}/events", events::list)
            .filters()
            .json::<SearchPage<EventSummary>>()
            .about(
                "listEvents",
                "List stored events, newest first",
                "One request searches at most thirty days, so a page can be empty and still have \
                 a `next`.",
            ),
        Route::with_query("/subscribe/{source}/export", events::export)
            .filters()
            .media(export::MEDIA_TYPE)
            .about(
                "exportEvents",
                "Export stored events as JSON lines, oldest first",
                "Each line has the headers and the exact body of an event. A response has one \
                 page, which can be empty. The header `Link` names the next one, and \
                 `X-Hooks-Unreadable` up to 20 events whose body a condition cannot read.",
            ),
        Route::with_query("/subscribe/{source}/messages", events::messages)
            .filters()
            .json::<Page<StreamEvent<'_>>>()
            .about(
                "listMessages",
                "List stored events with their content, oldest first",
                "Each event has the same members as its message in the stream. A page can be \
                 empty and still have a `next`. The header `X-Hooks-Unreadable` names up to 20 \
                 events whose body a condition cannot read.",
            ),
        Route::new("/subscribe/{source}/events/{sequence}", events::show)
            .json::<EventDetail<'_>>()
            .about(
                "getEvent",
                "Show an event, its deliveries and its duplicates",
                "The event has the same members as its message in the stream.",
            ),
        Route::new("/subscribe/{source}/events/{sequence}/body", events::body)
            .media(events::OCTET_STREAM)
            .about(
                "getEventBody",
                "Download the body of an event, byte for byte",
                "The body is untrusted, so it is an attachment that browsers do not interpret.",
            ),
    ]
}

/// A handler with its description.
pub struct Route {
    pub path: &'static str,
    pub operation: Operation,
    handler: actix_web::Route,
}

impl Route {
    /// A route without a query.
    fn new<H>(path: &'static str, handler: H) -> Self
    where
        H: Handler<(RequestContext,), Output: Responder>,
    {
        Self::at(path, web::get().to(handler))
    }

    /// A route whose query parameters are described by the type that its handler reads.
    fn with_query<H, Q>(path: &'static str, handler: H) -> Self
    where
        H: Handler<(RequestContext, Query<Q>), Output: Responder>,
        Q: DeserializeOwned + IntoParams + 'static,
    {
        let mut route = Self::at(path, web::get().to(handler));
        route.operation.add_query::<Q>();
        route
    }

    fn at(path: &'static str, handler: actix_web::Route) -> Self {
        let mut operation = Operation::default();
        if path.contains("{source}") {
            let schema = json!({"type": "string"});
            operation.add_path_parameter("source", "The source's name", schema);
        }
        if path.contains("{sequence}") {
            let schema = json!({"type": "integer", "format": "int64", "minimum": 1});
            operation.add_path_parameter("sequence", "The event's sequence", schema);
        }

        Self {
            path,
            operation,
            handler,
        }
    }

    fn about(mut self, id: &'static str, summary: &'static str, details: &'static str) -> Self {
        self.operation.id = id;
        self.operation.summary = summary;
        self.operation.details = Some(details);
        self
    }

    fn json<T: ToSchema>(mut self) -> Self {
        self.operation.add_json::<T>();
        self
    }

    fn media(mut self, media_type: &str) -> Self {
        self.operation.add_media(media_type);
        self
    }

    /// Marks a route that takes a filter in a header.
    fn filters(mut self) -> Self {
        self.operation
            .add_header("X-Hooks-Where", "`where`, if it is too long for the URL");
        self
    }

    /// Marks a stream, which clients can resume and filter.
    fn streams(mut self) -> Self {
        self.operation
            .add_response(EVENT_STREAM, json!({"type": "string"}));
        self.operation
            .add_header("Last-Event-ID", "The `id` of the last message that arrived");
        self.filters()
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
