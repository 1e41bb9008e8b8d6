//! One connection: what it is doing, until when it may do so, and what it costs while its client is a stranger.

use super::ServerMetrics;
use super::tap::HeadTap;
use crate::budget::{Budget, Reservation};
use bytes::{Buf as _, Bytes};
use futures_util::future::Abortable;
use std::cell::RefCell;
use std::future::{Pending, pending, poll_fn};
use std::io;
use std::net::IpAddr;
use std::pin::{Pin, pin};
use std::rc::Rc;
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

/// How long a connection may wait for a request. Longer than the 60 s of common load balancers, so that they close first.
const IDLE_TIMEOUT: Duration = Duration::from_secs(75);
/// How long a head may take from its first byte.
const HEAD_TIMEOUT: Duration = Duration::from_secs(15);
/// The memory of a connection that has sent nothing: actix's two buffers of 8 KiB, and the task.
const BASE_BYTES: usize = 24 << 10;
/// actix reads at most this far ahead, and keeps a buffer of this size for the next request or response.
const BUFFER_BYTES: usize = 128 << 10;
/// A byte of a request is in actix's buffer, which grows by doubling, in the tap, and in the handler's copy of the head.
const COPIES: usize = 4;

const TOO_SLOW: &[u8] = b"HTTP/1.1 408 Request Timeout\r\nconnection: close\r\ncontent-length: 31\r\n\r\n\
    the request head took too long\n";
const TOO_MANY: &[u8] = b"HTTP/1.1 503 Service Unavailable\r\nconnection: close\r\nretry-after: 5\r\n\
    content-length: 45\r\n\r\ntoo many connections, send the request again\n";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Phase {
    /// Since then, the connection has waited for a request.
    Idle(Instant),
    /// The first byte of a head arrived then.
    Head(Instant),
    Handling,
    /// actix takes the body of the response.
    Responding,
    /// actix has the whole response, but the socket does not.
    Flushing,
    /// The response was sent then, before the request had ended.
    Discarding(Instant),
}

/// Why the server closes a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Close {
    Unused,
    TooSlow,
    Cut,
}

/// Shared by actix, which reads and writes it, by the request, and by [`Self::watch`]. All run in one task.
#[derive(Debug, Clone)]
pub(super) struct Connection(Rc<RefCell<State>>);

#[derive(Debug)]
struct State {
    socket: TcpStream,
    peer: Option<IpAddr>,
    tap: HeadTap,
    /// The beginning of a pipelined request. actix gets one request at a time: it would parse all that it has read, and
    /// 128 KiB of short requests take many megabytes.
    ahead: Bytes,
    phase: Phase,
    /// The bytes of the current request so far.
    request_bytes: usize,
    /// The most that a request, and a response, have put into actix's buffers.
    most_read: usize,
    most_written: usize,
    budget: Budget,
    /// None while the request is trusted.
    place: Option<(Reservation, Abortable<Pending<()>>)>,
}

impl Connection {
    pub(super) fn new(socket: TcpStream, peer: Option<IpAddr>, budget: Budget) -> Self {
        let mut state = State {
            socket,
            peer,
            tap: HeadTap::default(),
            ahead: Bytes::new(),
            phase: Phase::Idle(Instant::now()),
            request_bytes: 0,
            most_read: 0,
            most_written: 0,
            budget,
            place: None,
        };
        state.become_newest();
        Self(Rc::new(RefCell::new(state)))
    }

    pub(super) fn with_socket(&self, work: impl FnOnce(&TcpStream)) {
        work(&self.0.borrow().socket);
    }

    pub(super) fn begin_handling(&self) {
        self.0.borrow_mut().phase = Phase::Handling;
    }

    /// The response lasts until the result is dropped.
    pub(super) fn begin_responding(&self) -> Responding {
        self.0.borrow_mut().phase = Phase::Responding;
        Responding(self.clone())
    }

    pub(super) fn take_head(&self) -> Option<Vec<u8>> {
        self.0.borrow_mut().tap.take()
    }

    pub(super) fn trust(&self) {
        self.0.borrow_mut().place = None;
    }

    /// Runs `serving` until it ends, or until the connection must be closed.
    pub(super) async fn watch(
        self,
        serving: impl Future,
        stopping: CancellationToken,
        metrics: &ServerMetrics,
    ) {
        let (mut serving, mut stopping) = (pin!(serving), pin!(stopping.cancelled()));
        let mut timer = pin!(sleep(IDLE_TIMEOUT));
        // The phase changes only while `serving` is polled, so the checks after it need no wake-up of their own.
        let close = poll_fn(|cx| {
            if serving.as_mut().poll(cx).is_ready() {
                return Poll::Ready(None);
            }
            let mut state = self.0.borrow_mut();
            if state.place.as_mut().is_some_and(|(_, cut)| Pin::new(cut).poll(cx).is_ready()) {
                return Poll::Ready(Some(Close::Cut));
            }
            let (deadline, close) = match state.phase {
                Phase::Idle(_) if state.ahead.is_empty() && stopping.as_mut().poll(cx).is_ready() => {
                    return Poll::Ready(Some(Close::Unused));
                }
                Phase::Idle(since) => (since + IDLE_TIMEOUT, Close::Unused),
                Phase::Head(since) | Phase::Discarding(since) => (since + HEAD_TIMEOUT, Close::TooSlow),
                Phase::Handling | Phase::Responding | Phase::Flushing => return Poll::Pending,
            };
            if timer.deadline() != deadline {
                timer.as_mut().reset(deadline);
            }
            timer.as_mut().poll(cx).map(|()| Some(close))
        });
        let (response, counter) = match close.await {
            None | Some(Close::Unused) => return,
            Some(Close::TooSlow) => (TOO_SLOW, &metrics.slow_heads),
            Some(Close::Cut) => (TOO_MANY, &metrics.connections_dropped),
        };
        counter.inc();
        let state = self.0.borrow();
        if matches!(state.phase, Phase::Head(_) | Phase::Handling) {
            // The connection is closed whether or not the client reads this.
            let _ = state.socket.try_write(response);
        }
    }
}

/// Ends the phase [`Phase::Responding`] when it is dropped.
#[derive(Debug)]
pub(super) struct Responding(Connection);

impl Drop for Responding {
    fn drop(&mut self) {
        self.0.0.borrow_mut().phase = Phase::Flushing;
    }
}

impl State {
    /// Makes this connection the last that is cut.
    fn become_newest(&mut self) {
        self.place = None;
        let (memory, cut) = self.budget.register(self.peer);
        self.place = Some((memory, Abortable::new(pending(), cut)));
        self.charge();
    }

    fn charge(&self) {
        if let Some((memory, _)) = &self.place {
            // `watch` notices if this cuts the connection itself.
            let _ = memory.grow_to((BASE_BYTES + COPIES * self.most_read + self.most_written) as u64);
        }
    }

    /// Records that `count` more bytes have arrived.
    fn received(&mut self, count: usize) {
        self.request_bytes = self.request_bytes.saturating_add(count).min(BUFFER_BYTES);
        let is_larger = self.request_bytes > self.most_read;
        self.most_read = self.most_read.max(self.request_bytes);
        if let Phase::Idle(_) = self.phase {
            self.phase = Phase::Head(Instant::now());
            self.become_newest();
        } else if is_larger {
            self.charge();
        }
    }

    /// Lets the next request in, if the current one has been read and its response sent.
    fn try_next_request(&mut self, cx: &Context<'_>) {
        if matches!(self.phase, Phase::Discarding(_)) && self.tap.is_complete() {
            self.tap = HeadTap::default();
            self.request_bytes = 0;
            self.phase = Phase::Idle(Instant::now());
            if !self.ahead.is_empty() {
                cx.waker().wake_by_ref();
            }
        }
    }
}

impl AsyncRead for Connection {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let state = &mut *self.0.borrow_mut();
        loop {
            let before = buf.filled().len();
            let (count, used);
            if state.ahead.is_empty() {
                ready!(Pin::new(&mut state.socket).poll_read(cx, buf))?;
                let arrived = &buf.filled()[before..];
                if arrived.is_empty() {
                    return Poll::Ready(Ok(()));
                }
                (count, used) = (arrived.len(), state.tap.feed(arrived));
                state.ahead = Bytes::copy_from_slice(&arrived[used..]);
                buf.set_filled(before + used);
            } else if state.tap.is_complete() {
                // `try_next_request` wakes the task.
                return Poll::Pending;
            } else {
                used = state.tap.feed(&state.ahead[..state.ahead.len().min(buf.remaining())]);
                count = used;
                buf.put_slice(&state.ahead[..used]);
                state.ahead.advance(used);
            }
            if state.tap.is_lost() {
                state.ahead = Bytes::new();
            }
            state.received(count);
            state.try_next_request(cx);
            if used > 0 {
                return Poll::Ready(Ok(()));
            }
        }
    }
}

impl AsyncWrite for Connection {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        let mut state = self.0.borrow_mut();
        // A trusted response can be much larger, but actix frees its buffer afterwards.
        let kept = if state.place.is_some() { buf.len() } else { buf.len().min(BUFFER_BYTES) };
        if kept > state.most_written {
            state.most_written = kept;
            state.charge();
        }
        Pin::new(&mut state.socket).poll_write(cx, buf)
    }

    /// actix calls this whenever it has written all that it has.
    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let mut state = self.0.borrow_mut();
        if state.phase == Phase::Flushing {
            state.phase = Phase::Discarding(Instant::now());
            state.become_newest();
            state.try_next_request(cx);
        }
        Pin::new(&mut state.socket).poll_flush(cx)
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0.borrow_mut().socket).poll_shutdown(cx)
    }
}
