//! `GET /subscribe/{source}` and `GET /subscribe?source=a&source=b`: the event stream of one or
//! several sources.

use super::input::{Query, RequestContext};
use super::{AppState, auth, reports};
use crate::backfill::FreshnessWindow;
use crate::cursor::{StartPosition, excerpt};
use crate::error::RequestError;
use crate::hub::Feed;
use crate::listener::{Listener, StreamOptions};
use crate::merge::merge;
use crate::registry::OpenStream;
use crate::socket::StreamSocket;
use actix_web::http::header::{self, HeaderName};
use actix_web::web::Json;
use actix_web::{Either, HttpResponse};
use bytes::Bytes;
use futures_util::stream::{self, Stream, StreamExt as _};
use hooks_core::FieldError;
use hooks_net::backoff::Backoff;
use hooks_server::admission::{self, EVENT_STREAM, RequestKind};
use hooks_subscribe_api::{MultiStreamQuery, SourceList, StreamQuery};
use hooks_telemetry::gauge::GaugeGuard;
use prometheus_client::metrics::gauge::Gauge;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Semaphore;
use tokio::time::{Instant, sleep_until};

const ACCEL_BUFFERING: HeaderName = HeaderName::from_static("x-accel-buffering");
pub(super) const KEEPALIVE: HeaderName = HeaderName::from_static("x-hooks-keepalive");

/// Limits for stream requests that wait for the database.
#[derive(Debug)]
pub struct WaitingStreams {
    pub permits: Semaphore,
    pub max_wait: Duration,
    /// How many requests wait now.
    pub gauge: Gauge,
}

/// Streams the events of one source.
pub(super) async fn subscribe(
    context: RequestContext,
    Query(query): Query<StreamQuery>,
) -> Result<HttpResponse, RequestError> {
    let request = StreamRequest {
        sources: vec![context.source().to_owned()],
        is_merged: false,
        query,
    };
    respond(&context, &request).await
}

/// Streams the events of several sources, or lists the sources if the request names none.
pub(super) async fn subscribe_several(
    context: RequestContext,
    Query(query): Query<MultiStreamQuery>,
) -> Result<Either<HttpResponse, Json<SourceList>>, RequestError> {
    let query = match query {
        Ok(query) if !query.sources.is_empty() && !query.removed => query,
        other => {
            let sources = list_sources(&context, other).await?;
            return Ok(Either::Right(Json(sources)));
        }
    };

    let request = StreamRequest {
        sources: query.sources,
        is_merged: true,
        query: Ok(StreamQuery {
            since: query.since,
            filter: query.filter,
            notices: query.notices,
        }),
    };
    respond(&context, &request).await.map(Either::Left)
}

/// Lists the sources that the token may read.
async fn list_sources(
    context: &RequestContext,
    query: Result<MultiStreamQuery, FieldError>,
) -> Result<SourceList, RequestError> {
    let token = auth::valid_token(context, RequestKind::Other).await?;
    let query = query?;
    if query.removed && !query.sources.is_empty() {
        return Err(FieldError::new("removed", "cannot be combined with `source`").into());
    }

    context.service.hub.wait_for_sources().await?;
    let mut sources = context.service.hub.sources();

    // `?removed` also lists the sources that are no longer configured.
    if query.removed {
        sources.extend(super::events::sources_with_events(context).await?);
        sources.sort_unstable();
        sources.dedup();
    }

    sources.retain(|source| token.may_read(source));
    Ok(SourceList { sources })
}

/// The stream that a client requests.
struct StreamRequest {
    sources: Vec<String>,
    /// Whether cursors and notices (`hooks.notice` messages) name their source. If not, there is
    /// exactly one source.
    is_merged: bool,
    query: Result<StreamQuery, FieldError>,
}

impl StreamRequest {
    /// Parses where the stream of each source starts.
    fn start_positions(
        &self,
        since: Option<&str>,
        last_event_id: Option<&str>,
    ) -> Result<Vec<StartPosition>, RequestError> {
        if self.is_merged {
            Ok(StartPosition::parse_several(
                &self.sources,
                since,
                last_event_id,
            )?)
        } else {
            Ok(vec![StartPosition::parse(since, last_event_id)?])
        }
    }
}

/// Opens a stream, and waits for the database if necessary.
///
/// An `EventSource` never reconnects after a 503. While the database is unreachable, requests that
/// accept an event stream therefore wait. If that takes too long, or if the process has too many
/// connections, the service starts a stream and cuts it, so that the client reconnects.
async fn respond(
    context: &RequestContext,
    request: &StreamRequest,
) -> Result<HttpResponse, RequestError> {
    let service = &context.service;
    let deadline = Instant::now() + service.waiting_streams.max_wait;

    admission::mark_as_stream(&context.request);
    let mut result = open(context, request).await;
    if !admission::is_event_source(&context.request) {
        return result;
    }

    if matches!(result, Err(RequestError::Unavailable(_)))
        && let Ok(_permit) = service.waiting_streams.permits.try_acquire()
    {
        let _waiting = GaugeGuard::in_gauge(&service.waiting_streams.gauge);
        tokio::select! {
            retried = open_later(context, request) => result = retried,
            () = sleep_until(deadline) => {}
            () = service.shutdown.cancelled() => result = Err(RequestError::Stopping),
        }
    }

    let error = match result {
        Err(error @ (RequestError::Unavailable(_) | RequestError::Stopping)) => {
            let sources = request.sources.join(",");
            log::warn!(source:% = sources;
                "cannot start a stream, the client will reconnect: {error}");
            error
        }
        // The cause was logged where it occurred.
        Err(error @ RequestError::TooManyConnections) => error,
        other => return other,
    };

    let Some(socket) = context.request.conn_data::<Arc<StreamSocket>>() else {
        return Err(error);
    };
    let body = cut_after(format!(": {error}\n"), Arc::clone(socket));
    Ok(response(service, body))
}

/// Retries [`open`] until it no longer fails because of the database.
async fn open_later(
    context: &RequestContext,
    request: &StreamRequest,
) -> Result<HttpResponse, RequestError> {
    let service = &context.service;
    let mut pause = Backoff::default();
    loop {
        service.hub.wait_until_reachable().await;
        pause.wait().await;
        match open(context, request).await {
            Err(RequestError::Unavailable(_)) => {}
            result => return result,
        }
    }
}

/// Checks the request and starts its stream. The order of the checks is part of the contract
/// (stream.md, "Access").
async fn open(
    context: &RequestContext,
    request: &StreamRequest,
) -> Result<HttpResponse, RequestError> {
    if request.is_merged {
        // Only clients with a token learn which sources exist.
        auth::valid_token(context, RequestKind::Stream).await?;
    }

    let service = &context.service;
    let mut feeds = Vec::with_capacity(request.sources.len());
    for source in &request.sources {
        feeds.push(find_feed(service, source, request).await?);
    }
    let token = auth::authorize(context, &request.sources, RequestKind::Stream).await?;
    for source in &request.sources {
        auth::authorize_bodies(context, &token, source).await?;
    }

    let query = request.query.clone()?;
    let starts = request.start_positions(query.since.as_deref(), context.last_event_id()?)?;
    let filter = context.filter(query.filter.as_deref())?;
    // Without notices, the client's cursor would stay at the last event that matches.
    let notices = query.notices || filter.is_some();
    let forward_target = reports::forward_target(&context.request)?.filter(|_| !request.is_merged);

    // Note the newest replay request before a listener connects, because only later ones are sent.
    service.hub.replay_start().await?;
    service.hub.check_erasures().await?;
    let socket = context
        .request
        .conn_data::<Arc<StreamSocket>>()
        .ok_or(RequestError::TooManyConnections)?;

    let mut listeners = Vec::with_capacity(feeds.len());
    for (feed, start) in feeds.into_iter().zip(starts) {
        let head = service.hub.read_head(&feed.source).await?;
        let cursor = start.cursor(head.sequence);
        let stream = OpenStream::new(&token, Arc::clone(&feed.source), cursor, Arc::clone(socket))
            .with_forward_target(forward_target.clone());

        let max_age = feed.rules().max_age;
        let options = StreamOptions {
            cursor,
            head,
            window: max_age.map(|max_age| FreshnessWindow::open(service.clock.now(), max_age)),
            filter: filter.clone(),
            notices,
            is_one_of_several: request.is_merged,
            keepalive: service.settings.keepalive,
        };

        let hub = Arc::clone(&service.hub);
        let listener = Listener::open(hub, feed, service.registry.clone(), stream, options);
        listeners.push(listener.ok_or(RequestError::Stopping)?);
    }

    if request.is_merged {
        return Ok(response(service, merge(listeners)));
    }
    let only_stream = stream::iter(listeners).flat_map(Listener::into_stream);
    let mut response = response(service, only_stream);
    if forward_target.is_some() {
        service.reports.request_reports(response.headers_mut());
    }
    Ok(response)
}

async fn find_feed(
    service: &AppState,
    source: &str,
    request: &StreamRequest,
) -> Result<Arc<Feed>, RequestError> {
    match service.hub.find(source).await? {
        Some(feed) => Ok(feed),
        None if request.sources.len() == 1 => Err(RequestError::UnknownSource),
        None => Err(RequestError::UnknownNamedSource(excerpt(source))),
    }
}

fn response(
    service: &AppState,
    stream: impl Stream<Item = Result<Bytes, Infallible>> + 'static,
) -> HttpResponse {
    HttpResponse::Ok()
        .insert_header((header::CONTENT_TYPE, EVENT_STREAM))
        .insert_header((header::CACHE_CONTROL, "no-cache, no-transform"))
        .insert_header((ACCEL_BUFFERING, "no"))
        .insert_header((KEEPALIVE, format_seconds(service.settings.keepalive)))
        .streaming(stream)
}

/// Sends `comment` and cuts the connection.
fn cut_after(
    comment: String,
    socket: Arc<StreamSocket>,
) -> impl Stream<Item = Result<Bytes, Infallible>> {
    let cut = async move {
        // Yield once: the server writes the comment before it polls again.
        tokio::task::yield_now().await;
        socket.cut();
        std::future::pending().await
    };
    stream::once(async { Ok(Bytes::from(comment)) }).chain(stream::once(cut))
}

/// Formats seconds without needless decimals: `15`, `0.2`.
fn format_seconds(duration: Duration) -> String {
    duration.as_secs_f64().to_string()
}
