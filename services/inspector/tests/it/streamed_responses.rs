//! Tests what a client gets if a download fails after it has begun.

use actix_web::{App, HttpResponse, HttpServer, web};
use bytes::Bytes;
use futures_util::stream;
use hooks_inspector::http::{Body, Response};
use hooks_testkit::http::get;
use std::io::Error;
use std::net::TcpListener;

/// An export whose second read has already failed when the server asks for it, as on a busy machine.
async fn failing_export() -> HttpResponse {
    let chunks = [Ok(Bytes::from("first line\n")), Err(Error::other("failed"))];
    let Body::Stream(body) = Response::stream("text/csv", stream::iter(chunks)).body else {
        panic!("not a stream");
    };
    HttpResponse::Ok().streaming(body)
}

#[tokio::test]
async fn download_that_fails_at_once_has_a_head_and_is_incomplete() {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let address = listener.local_addr().expect("its address");
    let server = HttpServer::new(|| App::new().default_service(web::to(failing_export)))
        .workers(1)
        .disable_signals()
        .listen(listener)
        .expect("a server")
        .run();
    let handle = server.handle();
    tokio::spawn(server);

    let response = get(address, "/", &[]).await;
    handle.stop(false).await;

    assert_eq!(response.status, 200);
    assert_eq!(response.text(), "first line\n");
    assert!(!response.complete);
}
