//! `hooksctl receive`: a receiver for trying things out. It prints requests and always gives the
//! same response.

use crate::args::Global;
use crate::error::CommandError;
use crate::interrupt::unless_interrupted;
use crate::output::fields::json_line;
use crate::output::{Colour, Paint, line, note, printable, size, stdout_width, time_of_day};
use actix_web::http::StatusCode;
use actix_web::{App, HttpRequest, HttpResponse, HttpServer, web};
use anyhow::Result;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use hooks_core::config::dev::in_compose;
use serde::Serialize;
use std::net::{Ipv4Addr, Ipv6Addr, TcpListener};
use textwrap::core::{Word, break_words};
use time::OffsetDateTime;
use tokio::sync::mpsc;

/// How many requests may wait to be printed.
const QUEUE_CAPACITY: usize = 64;
/// The largest body that this receiver accepts, which is twice the limit for any source.
const MAX_BODY_BYTES: usize = 64 << 20;
/// How many characters of a body to print.
const MAX_SHOWN_CHARS: usize = 2_000;
/// Indents a body past the time at the start of its request's line.
const INDENT: &str = "          ";

/// Print requests and respond to them
///
/// A receiver for trying out `forward` and subscriptions. It only accepts requests from this
/// machine. With --json, it prints headers and bodies in full.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Port to listen on; 0 selects a free one
    port: u16,
    /// Status of every response
    #[arg(long, default_value = "200", value_parser = clap::value_parser!(u16).range(200..=599))]
    status: u16,
}

/// A request to print.
#[derive(Debug)]
struct IncomingRequest {
    method: String,
    target: String,
    headers: Vec<(String, String)>,
    body: Bytes,
}

impl IncomingRequest {
    fn printable_header(&self, name: &str) -> Option<String> {
        let (_, value) = self.headers.iter().find(|(header, _)| header == name)?;
        Some(printable(value))
    }
}

/// What every connection shares.
#[derive(Debug, Clone)]
struct Receiver {
    requests: mpsc::Sender<IncomingRequest>,
    status: StatusCode,
}

pub(crate) async fn run(global: &Global, args: Args) -> Result<()> {
    let status = StatusCode::from_u16(args.status)
        .map_err(|error| CommandError::usage(format!("--status: {error}")))?;
    let ListeningSockets { sockets, port } = bind(args.port)?;

    let (requests, mut queue) = mpsc::channel(QUEUE_CAPACITY);
    let receiver = web::Data::new(Receiver { requests, status });
    let mut server = HttpServer::new(move || {
        let limit = web::PayloadConfig::new(MAX_BODY_BYTES);
        App::new()
            .app_data(limit)
            .app_data(receiver.clone())
            .default_service(web::to(respond))
    })
    .workers(1)
    .disable_signals();
    for listener in sockets {
        server = server.listen(listener)?;
    }
    tokio::spawn(server.run());

    note(&format!(
        "Listening on http://localhost:{port}, answering {}. Ctrl-C stops it.",
        args.status
    ));
    unless_interrupted(async {
        while let Some(request) = queue.recv().await {
            if global.json {
                json_line(&RequestJson::from(&request))?
            } else {
                show(&request)?
            }
        }
        Ok(())
    })
    .await
}

/// Sockets that all listen on the same port.
struct ListeningSockets {
    sockets: Vec<TcpListener>,
    port: u16,
}

/// Listens on IPv4 and, if possible, on IPv6, because `localhost` can mean either.
fn bind(port: u16) -> Result<ListeningSockets> {
    let address = if in_compose() {
        Ipv4Addr::UNSPECIFIED
    } else {
        Ipv4Addr::LOCALHOST
    };
    let ipv4 = TcpListener::bind((address, port)).map_err(|error| {
        CommandError::failed(format!(
            "port {port} cannot be used: {error}; stop the program that uses it, or choose \
             another port"
        ))
    })?;
    let port = ipv4.local_addr()?.port();

    let mut sockets = vec![ipv4];
    if let Ok(ipv6) = TcpListener::bind((Ipv6Addr::LOCALHOST, port)) {
        sockets.push(ipv6);
    }
    Ok(ListeningSockets { sockets, port })
}

async fn respond(request: HttpRequest, body: Bytes, receiver: web::Data<Receiver>) -> HttpResponse {
    let headers = request.headers().iter();
    let incoming = IncomingRequest {
        method: request.method().to_string(),
        target: request
            .uri()
            .path_and_query()
            .map_or("/", |target| target.as_str())
            .to_owned(),
        headers: headers
            .map(|(name, value)| {
                (
                    name.to_string(),
                    String::from_utf8_lossy(value.as_bytes()).into_owned(),
                )
            })
            .collect(),
        body,
    };

    // Sending fails only while the command is shutting down.
    let _ = receiver.requests.send(incoming).await;
    HttpResponse::new(receiver.status)
}

fn show(request: &IncomingRequest) -> Result<()> {
    let paint = Paint::stdout();
    let time = paint.paint(Colour::Faint, &time_of_day(OffsetDateTime::now_utc()));
    let request_line = printable(&format!("{} {}", request.method, request.target));
    let event = if let Some(source) = request.printable_header("x-hooks-source")
        && let Some(sequence) = request.printable_header("x-hooks-sequence")
    {
        format!("  {source}/{sequence}")
    } else {
        String::new()
    };
    line(&format!(
        "{time}  {}{event}  {}",
        paint.paint(Colour::Strong, &request_line),
        size(request.body.len() as u64)
    ))?;

    let Ok(text) = std::str::from_utf8(&request.body) else {
        return line(&format!("{INDENT}(not text)"));
    };
    let excerpt: String = text.chars().take(MAX_SHOWN_CHARS).collect();
    for body_line in excerpt.lines() {
        line(&indent_line(&printable(body_line)))?;
    }
    if excerpt.len() < text.len() {
        line(&format!("{INDENT}…"))?;
    }
    Ok(())
}

/// Indents a line of a body. On a terminal, a long line is wrapped instead of truncated.
fn indent_line(text: &str) -> String {
    let pieces = break_words(
        [Word::from(text)],
        stdout_width().saturating_sub(INDENT.len()),
    );
    pieces
        .iter()
        .map(|piece| format!("{INDENT}{}", piece.word))
        .collect::<Vec<_>>()
        .join("\n")
}

/// A request for `--json`.
#[derive(Serialize)]
struct RequestJson<'a> {
    method: &'a str,
    path: &'a str,
    headers: &'a [(String, String)],
    #[serde(flatten)]
    body: BodyJson<'a>,
}

#[derive(Serialize)]
enum BodyJson<'a> {
    #[serde(rename = "body")]
    Text(&'a str),
    #[serde(rename = "body_base64")]
    Base64(String),
}

impl<'a> From<&'a IncomingRequest> for RequestJson<'a> {
    fn from(request: &'a IncomingRequest) -> Self {
        let body = match std::str::from_utf8(&request.body) {
            Ok(text) => BodyJson::Text(text),
            Err(_) => BodyJson::Base64(STANDARD.encode(&request.body)),
        };
        Self {
            method: &request.method,
            path: &request.target,
            headers: &request.headers,
            body,
        }
    }
}
