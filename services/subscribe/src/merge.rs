//! Merges the streams of several sources into one. Each message carries the cursors of all sources
//! in its `id`, so that a client that sends back its last id resumes all of them.

use crate::cursor::join_cursors;
use crate::frame::KEEPALIVE;
use crate::listener::Listener;
use crate::registry::OpenStream;
use bytes::Bytes;
use futures_util::stream::{Stream, StreamExt as _, select_all};
use std::convert::Infallible;
use std::future::ready;
use std::sync::Arc;

/// Merges the listeners into one response body. Like that of a single listener, it never ends and
/// never fails.
pub fn merge(listeners: Vec<Listener>) -> impl Stream<Item = Result<Bytes, Infallible>> {
    let open_streams: Vec<Arc<OpenStream>> = listeners
        .iter()
        .map(|listener| Arc::clone(listener.registry_entry()))
        .collect();
    let mut cursors: Vec<(Arc<str>, i64)> = open_streams
        .iter()
        .map(|stream| (Arc::clone(&stream.source), stream.cursor()))
        .collect();

    let streams = listeners.into_iter().enumerate().map(|(index, listener)| {
        Box::pin(listener.into_stream().map(move |Ok(chunk)| (index, chunk)))
    });

    select_all(streams).filter_map(move |(index, chunk)| {
        // The client has taken a chunk, which counts as progress for all of its streams.
        for stream in &open_streams {
            stream.count_poll();
        }
        ready(adapt_chunk(&mut cursors, index, chunk).map(Ok))
    })
}

/// Adapts a chunk of the listener at `index` to the merged stream. Returns `None` to leave it out.
fn adapt_chunk(cursors: &mut [(Arc<str>, i64)], index: usize, chunk: Bytes) -> Option<Bytes> {
    let is_comment = chunk.starts_with(b":");
    if !is_comment {
        return Some(with_all_cursors(cursors, index, chunk));
    }

    // The comments of different sources look the same. One source's keepalives are enough.
    if index == 0 && chunk == KEEPALIVE {
        return Some(chunk);
    }
    None
}

/// Replaces the `id` of a message with the cursors of all sources. A replay has no `id`, and stays
/// as it is.
fn with_all_cursors(cursors: &mut [(Arc<str>, i64)], index: usize, message: Bytes) -> Bytes {
    let line_end = message.iter().position(|byte| *byte == b'\n').unwrap_or(0);
    let id = message[..line_end]
        .strip_prefix(b"id:")
        .and_then(|id| std::str::from_utf8(id).ok()?.parse().ok());
    let Some(id) = id else { return message };

    let (_, cursor) = &mut cursors[index];
    *cursor = id;

    [
        b"id:",
        join_cursors(cursors).as_bytes(),
        &message[line_end..],
    ]
    .concat()
    .into()
}
