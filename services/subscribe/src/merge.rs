//! Merges the streams of several sources into one. Each message carries the cursors of all sources in its `id`, so that
//! a client that sends back its last id resumes all of them.

use crate::cursor::join_cursors;
use crate::frame::KEEPALIVE;
use crate::listener::Listener;
use crate::registry::OpenStream;
use bytes::Bytes;
use futures_util::stream::{Stream, StreamExt as _, select_all};
use std::convert::Infallible;
use std::future::ready;
use std::sync::Arc;

/// The response body. Like that of a single listener, it never ends and never fails.
pub fn merge(listeners: Vec<Listener>) -> impl Stream<Item = Result<Bytes, Infallible>> {
    let open: Vec<Arc<OpenStream>> = listeners
        .iter()
        .map(|listener| Arc::clone(listener.open_stream()))
        .collect();
    let mut cursors: Vec<(Arc<str>, i64)> = open
        .iter()
        .map(|stream| (Arc::clone(&stream.source), stream.cursor()))
        .collect();
    let numbered = |(number, listener): (usize, Listener)| {
        Box::pin(listener.into_stream().map(move |Ok(chunk)| (number, chunk)))
    };
    select_all(listeners.into_iter().enumerate().map(numbered)).filter_map(
        move |(number, chunk)| {
            // The client reads, so none of its listeners is stalled.
            open.iter().for_each(|stream| stream.count_poll());
            ready(match chunk.first() {
                // The comments of different sources look the same. One source's keepalives are enough.
                Some(b':') => (number == 0 && chunk == KEEPALIVE).then_some(Ok(chunk)),
                _ => Some(Ok(with_all_cursors(&mut cursors, number, chunk))),
            })
        },
    )
}

/// Replaces the `id` of a message. A replay has none.
fn with_all_cursors(cursors: &mut [(Arc<str>, i64)], number: usize, message: Bytes) -> Bytes {
    let end = message.iter().position(|byte| *byte == b'\n').unwrap_or(0);
    let id = message[..end]
        .strip_prefix(b"id:")
        .and_then(|id| std::str::from_utf8(id).ok()?.parse().ok());
    let Some(id) = id else { return message };
    cursors[number].1 = id;
    [b"id:", join_cursors(cursors).as_bytes(), &message[end..]]
        .concat()
        .into()
}
