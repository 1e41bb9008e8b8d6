//! Every request passes these steps: check the host, identify the caller, check permissions, read
//! the body, check CSRF, run the handler unless the request is a duplicate.

use super::access::Access;
use super::caller::{Caller, Identification, RequestOrigin};
use super::context::{FORM_TYPE, IncomingRequest, RequestContext};
use super::error::Error;
use super::response::{Body, Response};
use super::route::Route;
use super::{Cookies, Pairs, cookie, csrf, host, idempotency, prefix};
use crate::accounts;
use crate::state::AppState;
use actix_web::body::SizedStream;
use actix_web::http::header::{HeaderMap, HeaderName, HeaderValue};
use actix_web::http::{Method, StatusCode};
use actix_web::{HttpRequest, HttpResponse, web};
use bytes::{Bytes, BytesMut};
use futures_util::{FutureExt, StreamExt, stream};
use hooks_core::event::ids;
use hooks_http1::destination::LOOPBACK;
use hooks_inspector_api::{ADMIN_SCOPE_CHALLENGE, ErrorDetail, ErrorResponse, ROLE_HEADER};
use hooks_server::admission::{self, EVENT_STREAM, RequestKind};
use hooks_server::body_memory;
use hooks_telemetry::log_limit::LogLimit;
use log::Level;
use std::collections::{BTreeMap, HashMap};
use std::convert::Infallible;
use std::panic::AssertUnwindSafe;
use std::time::Duration;
use tokio::time::timeout;

/// How long a client waits for a handler. The handler itself keeps running after that.
const HANDLER_TIMEOUT: Duration = Duration::from_secs(30);
/// How long a browser waits before it reconnects, if it was rejected because too many streams are
/// open.
const FULL_RECONNECT_MILLIS: u64 = 5_000;
/// How much of a `User-Agent` header is stored with sessions and pairings.
const MAX_USER_AGENT_CHARS: usize = 256;

/// The request headers that handlers can use.
const HANDLER_HEADERS: &[&str] = &[
    "accept",
    "authorization",
    "content-type",
    "idempotency-key",
    "last-event-id",
    "origin",
    "referer",
    "sec-fetch-site",
    "x-hooks-csrf",
    "x-hooks-refresh",
    "x-hooks-without-list",
];

/// Allows only our own scripts, styles and images, and forbids frames.
const CONTENT_POLICY: &str = "default-src 'none'; style-src 'self'; script-src 'self'; \
    img-src 'self'; connect-src 'self'; form-action 'self'; base-uri 'none'; \
    frame-ancestors 'none'";

/// The headers that every response gets, unless it sets them itself.
const DEFAULT_HEADERS: [(&str, &str); 7] = [
    ("X-Content-Type-Options", "nosniff"),
    ("X-Frame-Options", "DENY"),
    ("Referrer-Policy", "same-origin"),
    ("Cross-Origin-Opener-Policy", "same-origin"),
    ("Cross-Origin-Resource-Policy", "same-origin"),
    ("Content-Security-Policy", CONTENT_POLICY),
    ("Cache-Control", "no-store"),
];

/// Registers every route of the table, and a 405 response for the other methods of each path.
pub fn configure(config: &mut web::ServiceConfig, table: &'static [Route]) {
    let mut paths: BTreeMap<&str, Vec<&'static Route>> = BTreeMap::new();
    for route in table {
        paths.entry(route.path).or_default().push(route);
    }

    // Fixed paths come first: `/api/events/live` is not a source named `live`.
    let mut paths: Vec<_> = paths.into_iter().collect();
    paths.sort_by_key(|(path, _)| path.matches('{').count());
    for (path, routes) in paths {
        config.service(resource(path, routes));
    }

    config.default_service(web::to(not_found));
}

/// Builds actix's resource for the routes of one path. A `GET` route also serves `HEAD`.
fn resource(path: &str, routes: Vec<&'static Route>) -> actix_web::Resource {
    let mut resource = web::resource(path);
    let mut methods = Vec::new();
    for route in routes {
        let handler = move |request, payload, state| serve(route, request, payload, state);
        methods.push(route.method.as_str());
        resource = resource.route(web::method(route.method.clone()).to(handler));

        if route.method == Method::GET {
            methods.push("HEAD");
            resource = resource.route(web::head().to(handler));
        }
    }

    let allow = methods.join(", ");
    resource.default_service(web::to(move |request, state| {
        method_not_allowed(request, state, allow.clone())
    }))
}

async fn method_not_allowed(
    request: HttpRequest,
    state: web::Data<AppState>,
    allow: String,
) -> HttpResponse {
    let incoming = incoming(&request, &state.current());
    let error = Error::MethodNotAllowed(allow);
    reject(&incoming, &Caller::default(), error)
}

async fn not_found(request: HttpRequest, state: web::Data<AppState>) -> HttpResponse {
    let state = state.current();
    let incoming = incoming(&request, &state);

    let error = if host::is_allowed_host(&incoming.host, &state.config) {
        Error::NotFound("page")
    } else {
        Error::WrongHost
    };
    reject(&incoming, &Caller::default(), error)
}

/// Takes one request through the steps that are listed at the top of this file.
async fn serve(
    route: &'static Route,
    request: HttpRequest,
    payload: web::Payload,
    state: web::Data<AppState>,
) -> HttpResponse {
    let state = state.current();
    let incoming = incoming(&request, &state);

    let is_stream = request_kind(route) == RequestKind::Stream;
    if is_stream {
        admission::mark_as_stream(&request);
    }

    let mut caller = Caller::default();
    let admission = admit(route, &request, payload, &state, &incoming, &mut caller).await;
    let (context, renewed_cookie) = match admission {
        Ok(admission) => admission,
        Err(Error::Unauthorized) if route.is_page() && route.method == Method::GET => {
            return finish(&incoming, redirect_to_sign_in(&request));
        }
        // The first click of a double click has already ended the session.
        Err(Error::Unauthorized) if route.path == "/logout" && wants_page(&incoming) => {
            return finish(&incoming, Response::see_other("/login"));
        }
        Err(Error::Full) if is_stream && admission::is_event_source(&request) => {
            return finish(&incoming, reconnect_later());
        }
        Err(error) => return reject(&incoming, &caller, error),
    };

    let mut response = match run_handler(route, context, &state).await {
        Ok(response) => response,
        Err(error) => return reject(&incoming, &caller, error),
    };

    if route.access != Access::Public {
        response = response.with_header(ROLE_HEADER, caller.role().as_str());
    }
    if let Some(cookie) = renewed_cookie
        && response.header("Set-Cookie").is_none()
    {
        response = response.with_header("Set-Cookie", cookie);
    }
    finish(&incoming, response)
}

fn request_kind(route: &Route) -> RequestKind {
    if route.operation.is_event_stream() {
        RequestKind::Stream
    } else {
        RequestKind::Other
    }
}

/// A stream that ends at once and asks the browser to retry. It replaces a 503, after which an
/// `EventSource` would never reconnect.
fn reconnect_later() -> Response {
    let text = format!(": {}\nretry: {FULL_RECONNECT_MILLIS}\n\n", Error::Full);
    Response::stream(EVENT_STREAM, stream::iter([Ok(text.into())]))
}

/// Redirects to the sign-in page, which then leads back to the requested one.
fn redirect_to_sign_in(request: &HttpRequest) -> Response {
    let target = request.uri().path_and_query();
    let next = target.map_or("/", |path| path.as_str());
    Response::see_other(format!("/login?next={}", crate::http::encode(next)))
}

/// Runs all checks that precede the handler. Returns the handler's context, and the `Set-Cookie`
/// header to respond with if the session was extended.
///
/// `caller` is set as soon as the caller is known, so that an error page can be rendered for them.
async fn admit(
    route: &'static Route,
    request: &HttpRequest,
    payload: web::Payload,
    state: &AppState,
    incoming: &IncomingRequest,
    caller: &mut Caller,
) -> Result<(RequestContext, Option<String>), Error> {
    if !host::is_allowed_host(&incoming.host, &state.config) {
        return Err(Error::WrongHost);
    }

    let identification = identify(route, state, incoming).await?;
    *caller = identification.caller;
    if let Some(rejection) = route.access.rejection(caller) {
        return Err(rejection);
    }
    if route.access != Access::Public {
        admission::admit(request, caller.client_id(), request_kind(route))
            .await
            .map_err(|_| Error::Full)?;
    }

    let body = read_body(payload, route.max_body_bytes, state.body_time).await?;
    if route.changes() {
        state.pool.check_commits_can_finish()?;
        check_csrf(route, caller, incoming, &body)?;
    }

    let query = Pairs::parse(&incoming.query_string);
    route.check_query(&query)?;

    let params = request
        .match_info()
        .iter()
        .map(|(name, value)| (name.to_owned(), decode(value)))
        .collect();
    let context = RequestContext {
        // Identifying the caller may have loaded the sources.
        state: state.current(),
        caller: caller.clone(),
        incoming: incoming.clone(),
        params,
        query,
        body,
        may_use_standby: state.standby.is_some() && !route.changes(),
    };

    if !route.is_page() && route.changes() && route.operation.body.is_none() {
        context.expect_no_members()?;
    }

    Ok((context, identification.renewed_cookie))
}

/// Runs the CSRF check, with the token from the body if that is a form.
fn check_csrf(
    route: &Route,
    caller: &Caller,
    incoming: &IncomingRequest,
    body: &[u8],
) -> Result<(), Error> {
    let form = if incoming.has_media_type(FORM_TYPE) {
        Pairs::parse(&String::from_utf8_lossy(body))
    } else {
        Pairs::default()
    };
    csrf::check(caller, route.access, incoming, form.get("csrf_token"))
}

/// Identifies the caller. On public routes, callers with invalid credentials count as anonymous;
/// elsewhere they are rejected.
async fn identify(
    route: &'static Route,
    state: &AppState,
    incoming: &IncomingRequest,
) -> Result<Identification, Error> {
    // Assets must load without the database. Shared caches may keep them, so they must not carry
    // the cookie of a renewed session either.
    if route.is_asset() {
        return Ok(Identification::default());
    }

    let cookie = incoming
        .cookies
        .get(accounts::SESSION_COOKIE)
        .map(str::to_owned);
    if cookie.is_none() && incoming.header("authorization").is_none() {
        return Ok(Identification::default());
    }

    // Statements run on the runtime that owns the connections.
    let state = state.clone();
    let incoming = incoming.clone();
    let runtime = state.runtime.clone();
    let task = runtime
        .spawn(async move { accounts::identify(&state, &incoming, cookie.as_deref()).await });

    match task.await.map_err(|_| Error::Internal)? {
        Err(Error::Unauthorized | Error::SignInRequired(_)) if route.access == Access::Public => {
            Ok(Identification::default())
        }
        other => other,
    }
}

/// Runs the handler on the runtime that owns the database connections. A panic fails only this
/// request.
async fn run_handler(
    route: &'static Route,
    context: RequestContext,
    state: &AppState,
) -> Result<Response, Error> {
    let call = AssertUnwindSafe(call_handler(route, context)).catch_unwind();
    let task = state.runtime.spawn(call);

    match timeout(HANDLER_TIMEOUT, task).await {
        Ok(Ok(Ok(response))) => response,
        Ok(_) => {
            log::error!(route = route.path; "handler panicked");
            Err(Error::Internal)
        }
        Err(_) if route.changes() => Err(Error::StillRunning(HANDLER_TIMEOUT.as_secs())),
        Err(_) => Err(Error::TimeLimit),
    }
}

/// Calls the handler. If it fails and may have used the standby, calls it again on the primary.
async fn call_handler(
    route: &'static Route,
    mut context: RequestContext,
) -> Result<Response, Error> {
    if route.idempotent {
        return idempotency::header::once(route, context).await;
    }
    if route.is_page() && route.changes() {
        return idempotency::form::once(route, context).await;
    }

    match (route.handler)(context.clone()).await {
        // A standby cancels reads that conflict with replication.
        Err(Error::Unavailable | Error::Busy | Error::TimeLimit | Error::Internal)
            if context.may_use_standby =>
        {
            context.may_use_standby = false;
            (route.handler)(context).await
        }
        result => result,
    }
}

/// Reads a body of at most `limit` bytes, which must arrive within `time`.
async fn read_body(
    mut payload: web::Payload,
    limit: usize,
    time: Duration,
) -> Result<Bytes, Error> {
    let reading = async {
        let mut body = BytesMut::new();
        while let Some(chunk) = payload.next().await {
            let chunk = chunk.map_err(|_| Error::BrokenBody)?;
            if body.len() + chunk.len() > limit {
                return Err(Error::TooLarge(limit));
            }
            body.extend_from_slice(&chunk);
        }
        Ok(body.freeze())
    };

    timeout(time, reading)
        .await
        .map_err(|_| Error::SlowBody(time.as_secs()))?
}

/// Collects what is known about a request before its body is read.
fn incoming(request: &HttpRequest, state: &AppState) -> IncomingRequest {
    let headers = request.headers();
    let host = header_text(headers, "host")
        .or_else(|| request.uri().host())
        .unwrap_or_default();
    let peer = request.peer_addr().map(|address| address.ip());

    let proxies = &state.config.trusted_proxies;
    let from_proxy =
        peer.is_some_and(|peer| proxies.iter().any(|net| net.contains(&peer.to_canonical())));
    let forwarded_proto = header_text(headers, "x-forwarded-proto");

    // In Compose, connections come from the gateway of its network. They count as local, because
    // `dev` is only set if the port is published on loopback alone.
    let in_compose = state.dev.as_ref().is_some_and(|dev| dev.in_compose);
    let effective_peer = if in_compose { Some(LOOPBACK[0]) } else { peer };
    let direct = host::is_direct(effective_peer, host, headers);

    IncomingRequest {
        method: request.method().to_string(),
        path: request.path().to_owned(),
        query_string: request.query_string().to_owned(),
        https: host::is_https(host, forwarded_proto, from_proxy, &state.config),
        prefix: host::prefix(host, direct, &state.config),
        direct,
        host: host.to_owned(),
        origin: origin(request, state),
        headers: handler_headers(headers),
        cookies: Cookies::parse(headers.get_all("cookie").map(HeaderValue::as_bytes)),
    }
}

fn origin(request: &HttpRequest, state: &AppState) -> RequestOrigin {
    let headers = request.headers();
    let user_agent = header_text(headers, "user-agent").unwrap_or_default();
    let request_id = headers.get("x-request-id").map(HeaderValue::as_bytes);

    RequestOrigin {
        address: hooks_server::sender(request, &state.config.trusted_proxies),
        user_agent: user_agent.chars().take(MAX_USER_AGENT_CHARS).collect(),
        request_id: ids::request_id_or_new(request_id, state.clock.now()),
    }
}

/// The value of a header, if it is visible ASCII.
fn header_text<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    headers.get(name)?.to_str().ok()
}

fn handler_headers(headers: &HeaderMap) -> HashMap<&'static str, String> {
    HANDLER_HEADERS
        .iter()
        .filter_map(|&name| Some((name, header_text(headers, name)?.to_owned())))
        .collect()
}

/// Decodes a path parameter once. Invalid UTF-8 is replaced, so it matches nothing.
fn decode(text: &str) -> String {
    percent_encoding::percent_decode_str(text)
        .decode_utf8_lossy()
        .into_owned()
}

/// Logs an error, and responds with it: as a page to browsers, and as JSON otherwise.
fn reject(incoming: &IncomingRequest, caller: &Caller, error: Error) -> HttpResponse {
    static LINES: LogLimit = LogLimit::new("error responses", Level::Info);

    let status = error.status();
    // Server errors are always logged, because people look up their request ids, and clients can't
    // cause them at will. The log lines of other errors are rate-limited.
    let level = if status >= 500 {
        Level::Info
    } else {
        LINES.level()
    };
    log::log!(
        level,
        request_id = incoming.origin.request_id,
        method = incoming.method,
        path = incoming.path,
        status,
        code = error.code().as_str();
        "error response"
    );

    let response = if wants_page(incoming) && !incoming.path.starts_with("/api/") {
        crate::ui::layout::error_page(incoming, caller, &error)
    } else {
        let request_id = incoming.origin.request_id.clone();
        let error = ErrorDetail {
            code: error.code(),
            message: error.to_string(),
            request_id,
        };
        Response::json(status, &ErrorResponse { error })
    };

    let mut response = finish(incoming, with_error_header(response, &error));
    if matches!(
        error,
        Error::TooLarge(_) | Error::BrokenBody | Error::SlowBody(_)
    ) {
        // The rest of the body is not read, so the connection cannot be reused.
        response
            .head_mut()
            .set_connection_type(actix_web::http::ConnectionType::Close);
    }
    response
}

fn wants_page(incoming: &IncomingRequest) -> bool {
    let accept = incoming.header("accept").unwrap_or_default();
    accept.contains("text/html")
}

/// Adds the header that tells the client what to do after this error, such as `Retry-After`.
fn with_error_header(response: Response, error: &Error) -> Response {
    match error {
        Error::Unauthorized | Error::SignInRequired(_) => {
            response.with_header("WWW-Authenticate", "Bearer")
        }
        Error::NeedsAdminScope => response.with_header("WWW-Authenticate", ADMIN_SCOPE_CHALLENGE),
        Error::MethodNotAllowed(allow) => response.with_header("Allow", allow),
        Error::RateLimited(seconds) => response.with_header("Retry-After", seconds.to_string()),
        Error::Unavailable
        | Error::Busy
        | Error::TooManyDownloads
        | Error::Full
        | Error::NoWrites(_)
        | Error::ScriptsUnavailable(_) => response.with_header("Retry-After", "2"),
        _ => response,
    }
}

/// Converts a response to actix's, and adds the path prefix, the form keys and the security
/// headers.
fn finish(incoming: &IncomingRequest, response: Response) -> HttpResponse {
    let response = prefix::add(&incoming.prefix, response);
    let response = idempotency::form::add_keys(response);
    let status = StatusCode::from_u16(response.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    let mut builder = HttpResponse::build(status);

    for (name, value) in &response.headers {
        if cookie::sets_unreserved_cookie(name, value) {
            log::error!(
                path = incoming.path;
                "a cookie was not set, because its name lacks the reserved prefix"
            );
            continue;
        }
        // Only a bug could produce an invalid header. Omit it instead of failing the response.
        if let Ok(name) = HeaderName::try_from(*name)
            && let Ok(value) = HeaderValue::try_from(value)
        {
            builder.append_header((name, value));
        }
    }

    for (name, value) in DEFAULT_HEADERS {
        if response.header(name).is_none() {
            builder.insert_header((name, value));
        }
    }
    builder.insert_header(("X-Request-Id", incoming.origin.request_id.as_str()));
    if incoming.https {
        builder.insert_header(("Strict-Transport-Security", "max-age=31536000"));
    }

    match response.body {
        Body::Empty => builder.finish(),
        Body::Whole(bytes) => {
            let length = bytes.len() as u64;
            let chunks = body_memory::chunks(bytes).map(Ok::<_, Infallible>);
            builder.body(SizedStream::new(length, stream::iter(chunks)))
        }
        Body::Page(html) => builder.body(html),
        Body::Stream(chunks) => builder.streaming(chunks),
    }
}
