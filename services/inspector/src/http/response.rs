//! A response that can cross threads, unlike actix's own.

use super::error::Error;
use bytes::Bytes;
use futures_util::{Stream, TryStreamExt as _, stream};
use serde::Serialize;
use std::pin::Pin;
use tokio::runtime::Handle;

type Chunks = Pin<Box<dyn Stream<Item = Result<Bytes, std::io::Error>> + Send>>;

/// The parts of a long response. `step` returns the next part, and the state for the one after it
/// unless it was the last. A step runs only when the client is ready for its part, and on `runtime`,
/// which owns the connections to the database.
pub fn steps<State, Part, Work>(
    runtime: Handle,
    state: State,
    step: impl Fn(State) -> Work,
) -> impl Stream<Item = Result<Part, std::io::Error>>
where
    State: Send + 'static,
    Part: Send + 'static,
    Work: Future<Output = Result<(Part, Option<State>), Error>> + Send + 'static,
{
    stream::try_unfold(Some(state), move |state| {
        let task = state.map(|state| runtime.spawn(step(state)));
        async move {
            let Some(task) = task else { return Ok(None) };
            task.await?
                .map(Some)
                .map_err(|error| std::io::Error::other(error.to_string()))
        }
    })
}

#[derive(derive_more::Debug)]
pub enum Body {
    Empty,
    Whole(#[debug(skip)] Bytes),
    /// An HTML page. Its links begin with `/`, and get the path prefix before the page is sent.
    Page(#[debug(skip)] String),
    Stream(#[debug(skip)] Chunks),
}

#[derive(Debug)]
pub struct Response {
    pub status: u16,
    pub headers: Vec<(&'static str, String)>,
    pub body: Body,
}

impl Response {
    pub fn empty(status: u16) -> Self {
        Self {
            status,
            headers: Vec::new(),
            body: Body::Empty,
        }
    }

    pub fn new(status: u16, content_type: &str, body: impl Into<Bytes>) -> Self {
        Self::empty(status)
            .with_header("Content-Type", content_type)
            .body(Body::Whole(body.into()))
    }

    /// A response with a JSON body.
    ///
    /// Serialisation cannot fail: all views are plain structs of text, numbers and times.
    pub fn json<T: Serialize + ?Sized>(status: u16, value: &T) -> Self {
        let mut body = serde_json::to_vec(value).unwrap_or_default();
        body.push(b'\n');
        Self::new(status, "application/json", body)
    }

    pub fn html(status: u16, page: maud::Html) -> Self {
        Self::empty(status)
            .with_header("Content-Type", "text/html; charset=utf-8")
            .body(Body::Page(super::invisible::reveal(page.into_string())))
    }

    /// A response whose body is sent as it is produced. An error cuts the connection, so that the
    /// client knows that the body is incomplete.
    pub fn stream(
        content_type: &str,
        chunks: impl Stream<Item = Result<Bytes, std::io::Error>> + Send + 'static,
    ) -> Self {
        // On an error, actix drops what it has not written yet, which can include the response's
        // head. It writes whenever the body is pending, so yield once before failing.
        let chunks = chunks.or_else(|error| async {
            tokio::task::yield_now().await;
            Err(error)
        });

        Self::empty(200)
            .with_header("Content-Type", content_type)
            .body(Body::Stream(Box::pin(chunks)))
    }

    /// Redirects to another page after a form was processed.
    pub fn see_other(location: impl Into<String>) -> Self {
        Self::empty(303).with_header("Location", location)
    }

    /// Replaces the status, such as that of a form that is shown again with an error.
    pub fn with_status(mut self, status: u16) -> Self {
        self.status = status;
        self
    }

    /// Adds a header.
    pub fn with_header(mut self, name: &'static str, value: impl Into<String>) -> Self {
        self.headers.push((name, value.into()));
        self
    }

    pub fn body(mut self, body: Body) -> Self {
        self.body = body;
        self
    }

    /// The value of the first header with this name, ignoring case.
    pub fn header(&self, name: &str) -> Option<&str> {
        let (_, value) = self
            .headers
            .iter()
            .find(|(key, _)| key.eq_ignore_ascii_case(name))?;
        Some(value)
    }
}
