//! Tracks one connection: its phase, the time limit of that phase, and the memory that it takes
//! while its client is unauthenticated.
//!
//! That memory counts against the port's budget, which may *displace* (close) the connection to
//! make room for newer connections. A request is *trusted* once its handler has authenticated it,
//! and is then never displaced. The *head* of a request is its request line and headers.

use super::malformed::HeadError;
use super::quota::QuotaShare;
use super::tap::HeadTap;
use super::{OnMalformed, ServerMetrics};
use crate::budget::{MemoryBudget, Reservation};
use bytes::{Buf as _, Bytes};
use futures_util::future::Abortable;
use socket2::SockRef;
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

/// How long an idle connection stays open. This must be longer than a proxy's idle timeout, or the
/// proxy could send a request just as we close. nginx waits 60 s, Traefik 90 s and Caddy 120 s.
const IDLE_TIMEOUT: Duration = Duration::from_secs(130);
/// How long a request head may take to arrive, from its first byte.
const HEAD_TIMEOUT: Duration = Duration::from_secs(15);
/// The memory of a connection that has sent nothing: actix's two buffers of 8 KiB, and the task.
const BASE_BYTES: usize = 24 << 10;
/// How many copies of a head exist: two in actix's buffer, which grows by doubling, one in the
/// [`HeadTap`], and one in the handler.
const HEAD_COPIES: usize = 4;
/// How much of a body actix may read before the handler asks for more. Without this limit, actix
/// would read 128 KiB ahead, into a buffer twice as large.
const BODY_STEP_BYTES: usize = 16 << 10;
/// The memory for each chunk of a body that actix has queued.
const BYTES_PER_CHUNK: usize = 64;
/// How many chunks actix can have queued. The shortest chunk has six bytes.
const MAX_CHUNKS_PER_STEP: usize = 2 * BODY_STEP_BYTES / 6;
/// The maximum number of bytes that the kernel queues for an unauthenticated client that does not
/// read: [`UNSENT_BYTES`] and one segment.
const SEND_QUEUE_BYTES: usize = 80 << 10;
#[cfg(target_os = "linux")]
const UNSENT_BYTES: u32 = 16 << 10;
/// The size of the kernel's receive buffer, where pipelined requests wait. This is Linux's default.
const RECEIVE_QUEUE_BYTES: usize = 128 << 10;
/// actix keeps a buffer of up to this size for the next response.
const KEPT_WRITE_BYTES: usize = 128 << 10;

const TOO_SLOW: &[u8] =
    b"HTTP/1.1 408 Request Timeout\r\nconnection: close\r\ncontent-length: 31\r\n\r\n\
    the request head took too long\n";
const TOO_MANY: &[u8] =
    b"HTTP/1.1 503 Service Unavailable\r\nconnection: close\r\nretry-after: 5\r\n\
    content-length: 45\r\n\r\ntoo many connections, send the request again\n";
/// [`TOO_MANY`] for an `EventSource`: a stream that breaks off after a comment.
const TOO_MANY_STREAMS: &[u8] =
    b"HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-type: text/event-stream\r\n\
    cache-control: no-cache\r\ntransfer-encoding: chunked\r\n\r\n\
    22\r\n: too many connections, try again\n\r\n";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Phase {
    /// The connection has waited for a request since this time.
    Idle(Instant),
    /// A head is arriving. Its first byte came at this time.
    Head(Instant),
    /// actix has rejected the head.
    Rejected(HeadError),
    /// The handler runs.
    Handling,
    /// actix takes the body of the response.
    Responding,
    /// actix has the whole response, but the socket does not.
    Flushing,
    /// The response was sent at this time. The rest of the request is read and discarded.
    Discarding(Instant),
}

/// Why the server closes a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum CloseReason {
    /// It was idle for too long, or is idle while the server stops.
    Unused,
    /// A head, or the rest of an answered request, took too long.
    TooSlow,
    /// The budget needs its memory for newer connections.
    Displaced,
}

/// A client's socket with its state. actix (which reads and writes the socket), the request and
/// [`Self::watch`] share it. They all run in one task, so it needs no lock.
#[derive(Debug, Clone)]
pub(super) struct Connection(Rc<RefCell<ConnectionState>>);

#[derive(Debug)]
struct ConnectionState {
    socket: TcpStream,
    /// The address of the socket's other end. None for a trusted proxy.
    peer: Option<IpAddr>,
    /// The address that the connection's memory is charged to: the sender of the current request,
    /// or `peer` until that sender is known.
    sender: Option<IpAddr>,
    was_displaced: bool,
    tap: HeadTap,
    /// Bytes that have arrived for later, pipelined requests. They are held back because actix
    /// parses all that it reads, and 128 KiB of short requests take many megabytes when parsed.
    pipelined: Bytes,
    phase: Phase,
    /// The bytes of the current request so far.
    request_bytes: usize,
    /// How many more bytes of the body actix may read before the handler asks for more.
    body_credit: usize,
    /// Whether the handler has read the body to its end.
    was_body_read: bool,
    /// The peak memory of this connection's requests, and that of its responses. The peaks count
    /// because actix keeps its buffers.
    peak_read_bytes: usize,
    peak_write_bytes: usize,
    /// The bytes that were written while the client was unauthenticated.
    untrusted_bytes_written: usize,
    budget: MemoryBudget,
    /// The connection's entry in `budget`. None while the request is trusted, so that the
    /// connection cannot be displaced.
    budget_entry: Option<BudgetEntry>,
    /// The request's share of its client's quota (`admission.rs`), held until the response is sent.
    slot: Option<QuotaShare>,
    /// Whether an `EventSource` is requesting a stream.
    is_event_source: bool,
}

/// A connection's part of the budget.
#[derive(Debug)]
struct BudgetEntry {
    memory: Reservation,
    /// Completes when the budget displaces the connection.
    displacement: Abortable<Pending<()>>,
}

impl Connection {
    pub(super) fn new(socket: TcpStream, peer: Option<IpAddr>, budget: MemoryBudget) -> Self {
        let mut state = ConnectionState {
            socket,
            peer,
            sender: peer,
            was_displaced: false,
            tap: HeadTap::default(),
            pipelined: Bytes::new(),
            phase: Phase::Idle(Instant::now()),
            request_bytes: 0,
            body_credit: BODY_STEP_BYTES,
            was_body_read: false,
            untrusted_bytes_written: 0,
            peak_read_bytes: 0,
            peak_write_bytes: 0,
            budget,
            budget_entry: None,
            slot: None,
            is_event_source: false,
        };
        state.become_newest();
        Self(Rc::new(RefCell::new(state)))
    }

    pub(super) fn with_socket(&self, work: impl FnOnce(&TcpStream)) {
        work(&self.0.borrow().socket);
    }

    /// Counts the connection against this sender's share of the budget.
    pub(super) fn charge_to(&self, sender: Option<IpAddr>) {
        let mut state = self.0.borrow_mut();
        if state.sender != sender {
            state.sender = sender;
            state.become_newest();
        }
    }

    pub(super) fn was_displaced(&self) -> bool {
        self.0.borrow().was_displaced
    }

    pub(super) fn begin_handling(&self) {
        self.0.borrow_mut().phase = Phase::Handling;
    }

    /// Whether the request has arrived completely, and actix has accepted its framing.
    ///
    /// actix rejects some chunked bodies that [`HeadTap`] accepts, such as bodies with trailers. We
    /// only find that out when the handler reads the body.
    pub(super) fn has_whole_request(&self) -> bool {
        let state = self.0.borrow();
        state.tap.is_complete() && (state.was_body_read || !state.tap.is_chunked)
    }

    /// Whether the request has ended with its head.
    pub(super) fn has_no_body(&self) -> bool {
        let state = self.0.borrow();
        state.tap.is_complete() && state.request_bytes == state.tap.head_bytes
    }

    pub(super) fn mark_body_read(&self) {
        self.0.borrow_mut().was_body_read = true;
    }

    /// Lets actix read more of the body, because the handler has consumed all that it had.
    pub(super) fn want_body(&self, cx: &Context<'_>) {
        self.0.borrow_mut().renew_credit(cx);
    }

    /// Enters [`Phase::Responding`], until the guard is dropped.
    pub(super) fn begin_responding(&self) -> ResponseGuard {
        self.0.borrow_mut().phase = Phase::Responding;
        ResponseGuard(self.clone())
    }

    pub(super) fn take_head(&self) -> Option<Vec<u8>> {
        self.0.borrow_mut().tap.take()
    }

    pub(super) fn trust(&self) {
        self.0.borrow_mut().budget_entry = None;
    }

    pub(super) fn admit(&self, slot: QuotaShare) {
        self.trust();

        let mut state = self.0.borrow_mut();
        state.slot = Some(slot);
        state.limit_send_queue();
    }

    pub(super) fn is_admitted(&self) -> bool {
        self.0.borrow().slot.is_some()
    }

    pub(super) fn mark_event_source(&self) {
        self.0.borrow_mut().is_event_source = true;
    }

    /// Runs `serving` until it ends, or until the connection must be closed.
    pub(super) async fn watch(
        self,
        serving: impl Future,
        stopping: CancellationToken,
        metrics: &ServerMetrics,
        on_malformed: Option<OnMalformed>,
    ) {
        let mut serving = pin!(serving);
        let mut stopping = pin!(stopping.cancelled());
        let mut timer = pin!(sleep(IDLE_TIMEOUT));

        // The phase changes only while `serving` is polled, so the checks after it need no wake-up
        // of their own.
        let close_reason = poll_fn(|cx| {
            if serving.as_mut().poll(cx).is_ready() {
                return Poll::Ready(None);
            }

            let mut state = self.0.borrow_mut();
            if let Some(entry) = &mut state.budget_entry
                && Pin::new(&mut entry.displacement).poll(cx).is_ready()
            {
                state.was_displaced = true;
                return Poll::Ready(Some(CloseReason::Displaced));
            }

            let (deadline, reason) = match state.phase {
                Phase::Idle(_)
                    if state.pipelined.is_empty() && stopping.as_mut().poll(cx).is_ready() =>
                {
                    return Poll::Ready(Some(CloseReason::Unused));
                }
                Phase::Idle(since) => (since + IDLE_TIMEOUT, CloseReason::Unused),
                Phase::Head(since) | Phase::Discarding(since) => {
                    (since + HEAD_TIMEOUT, CloseReason::TooSlow)
                }
                Phase::Rejected(error) => {
                    if let Some(report) = &on_malformed {
                        report(error, state.tap.head_so_far());
                    }

                    // The connection is closed whether or not the client reads this.
                    let _ = state.socket.try_write(error.response().as_bytes());
                    return Poll::Ready(None);
                }
                Phase::Handling | Phase::Responding | Phase::Flushing => return Poll::Pending,
            };

            if timer.deadline() != deadline {
                timer.as_mut().reset(deadline);
            }
            timer.as_mut().poll(cx).map(|()| Some(reason))
        });

        if let Some(reason) = close_reason.await {
            self.prepare_close(reason, metrics);
        }
    }

    /// Counts a forced close, and tells the client the reason if no response has begun.
    fn prepare_close(&self, reason: CloseReason, metrics: &ServerMetrics) {
        let state = self.0.borrow();
        let (response, counter) = match reason {
            CloseReason::Unused => return,
            CloseReason::TooSlow => (TOO_SLOW, &metrics.slow_heads),
            CloseReason::Displaced if state.is_event_source => {
                (TOO_MANY_STREAMS, &metrics.connections_dropped)
            }
            CloseReason::Displaced => (TOO_MANY, &metrics.connections_dropped),
        };
        counter.inc();

        if matches!(state.phase, Phase::Head(_) | Phase::Handling) {
            // The connection is closed whether or not the client reads this.
            let _ = state.socket.try_write(response);
        } else if matches!(state.phase, Phase::Responding | Phase::Flushing) {
            // Reset the connection. Otherwise the kernel would keep what the client does not read.
            let _ = SockRef::from(&state.socket).set_linger(Some(Duration::ZERO));
        }
    }
}

/// Ends the phase [`Phase::Responding`] when it is dropped.
#[derive(Debug)]
pub(super) struct ResponseGuard(Connection);

impl Drop for ResponseGuard {
    fn drop(&mut self) {
        let Connection(state) = &self.0;
        state.borrow_mut().phase = Phase::Flushing;
    }
}

impl ConnectionState {
    /// Registers the connection as the budget's newest entry, so that it is displaced last.
    fn become_newest(&mut self) {
        self.budget_entry = None;
        let (memory, displacement) = self.budget.register(self.sender);
        self.budget_entry = Some(BudgetEntry {
            memory,
            displacement: Abortable::new(pending(), displacement),
        });
        self.charge();
    }

    /// Reserves the memory that the connection is estimated to take, unless it is trusted.
    fn charge(&self) {
        let Some(entry) = &self.budget_entry else {
            return;
        };

        let send_bytes = self.peak_write_bytes + self.untrusted_bytes_written.min(SEND_QUEUE_BYTES);
        let pipelined_bytes = if self.pipelined.is_empty() {
            0
        } else {
            self.pipelined.len() + RECEIVE_QUEUE_BYTES
        };
        let total = BASE_BYTES + self.peak_read_bytes + send_bytes + pipelined_bytes;

        // `watch` notices if this displaces the connection itself.
        let _ = entry.memory.grow_to(total as u64);
    }

    /// Keeps Linux from queueing several megabytes for a client that does not read.
    fn limit_send_queue(&self) {
        #[cfg(target_os = "linux")]
        let _ = SockRef::from(&self.socket).set_tcp_notsent_lowat(UNSENT_BYTES);
    }

    /// Records that actix has got `count` more bytes.
    fn record_received(&mut self, count: usize) {
        self.request_bytes = self.request_bytes.saturating_add(count);
        self.body_credit = self.body_credit.saturating_sub(count);

        let body = (self.request_bytes - self.tap.head_bytes).min(BODY_STEP_BYTES);
        let chunks = self.tap.chunks.min(MAX_CHUNKS_PER_STEP);
        let needed = HEAD_COPIES * self.tap.head_bytes + 2 * body + BYTES_PER_CHUNK * chunks;
        let has_grown = needed > self.peak_read_bytes || !self.pipelined.is_empty();
        self.peak_read_bytes = self.peak_read_bytes.max(needed);

        if count > 0 && matches!(self.phase, Phase::Idle(_)) {
            self.phase = Phase::Head(Instant::now());
            self.sender = self.peer;
            self.become_newest();
        } else if has_grown {
            self.charge();
        }
    }

    fn renew_credit(&mut self, cx: &Context<'_>) {
        let was_blocked = self.body_credit == 0 && self.tap.is_in_body();
        self.body_credit = BODY_STEP_BYTES;
        if was_blocked {
            cx.waker().wake_by_ref();
        }
    }

    /// Lets the next request in, if the current one has been read and its response sent.
    fn try_next_request(&mut self, cx: &Context<'_>) {
        if matches!(self.phase, Phase::Discarding(_)) && self.tap.is_complete() {
            self.tap = HeadTap::default();
            self.request_bytes = 0;
            self.was_body_read = false;
            self.body_credit = BODY_STEP_BYTES;
            self.phase = Phase::Idle(Instant::now());
            if !self.pipelined.is_empty() {
                cx.waker().wake_by_ref();
            }
        }
    }

    /// Leaves in `buf` only those new bytes, from `start` on, that belong to the current request,
    /// and returns their number. The others wait in `pipelined`.
    fn split_off_pipelined(&mut self, buf: &mut ReadBuf<'_>, start: usize) -> usize {
        let new_bytes = &buf.filled()[start..];
        let is_filler =
            matches!(self.phase, Phase::Idle(_)) && without_empty_lines(new_bytes).is_empty();
        let count = if is_filler {
            0
        } else {
            self.tap.feed(new_bytes)
        };

        self.pipelined = Bytes::copy_from_slice(without_empty_lines(&new_bytes[count..]));
        buf.set_filled(start + count);
        count
    }

    /// Moves bytes of the current request from `pipelined` to `buf`, and returns their number.
    fn read_pipelined(&mut self, buf: &mut ReadBuf<'_>) -> usize {
        let available = self.pipelined.len().min(buf.remaining());
        let count = self.tap.feed(&self.pipelined[..available]);
        buf.put_slice(&self.pipelined[..count]);

        self.pipelined.advance(count);
        if self.tap.is_complete() {
            self.pipelined = self
                .pipelined
                .slice_ref(without_empty_lines(&self.pipelined));
        }
        count
    }
}

/// Skips leading line breaks. Some clients send an empty line after a body, which begins no request
/// (RFC 9112, section 2.2).
fn without_empty_lines(bytes: &[u8]) -> &[u8] {
    let line_breaks = bytes
        .iter()
        .take_while(|byte| matches!(byte, b'\r' | b'\n'))
        .count();
    &bytes[line_breaks..]
}

impl AsyncRead for Connection {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let state = &mut *self.0.borrow_mut();
        loop {
            if state.body_credit == 0 && state.tap.is_in_body() {
                // After the response, nobody asks for the rest of the body, and actix discards it.
                if !matches!(state.phase, Phase::Head(_) | Phase::Handling) {
                    state.renew_credit(cx);
                }
                return Poll::Pending;
            }

            let count = if state.pipelined.is_empty() {
                let start = buf.filled().len();
                ready!(Pin::new(&mut state.socket).poll_read(cx, buf))?;
                if buf.filled().len() == start {
                    // The client has closed its side.
                    return Poll::Ready(Ok(()));
                }
                state.split_off_pipelined(buf, start)
            } else if state.tap.is_complete() {
                // `try_next_request` wakes the task.
                return Poll::Pending;
            } else {
                state.read_pipelined(buf)
            };

            if state.tap.is_invalid() {
                state.pipelined = Bytes::new();
            }
            state.record_received(count);
            state.try_next_request(cx);

            if count > 0 {
                return Poll::Ready(Ok(()));
            }
        }
    }
}

impl AsyncWrite for Connection {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<io::Result<usize>> {
        let mut state = self.0.borrow_mut();

        // No handler has run, so this is actix's own response.
        if matches!(state.phase, Phase::Head(_)) {
            let error = HeadError::diagnose(buf, state.tap.head_so_far());
            state.phase = Phase::Rejected(error);
        }
        if matches!(state.phase, Phase::Rejected(_)) {
            // `watch` sends our own response instead and ends the task, so this needs no wake-up.
            return Poll::Pending;
        }

        let is_trusted = state.budget_entry.is_none();
        if is_trusted {
            state.peak_write_bytes = state.peak_write_bytes.max(buf.len().min(KEPT_WRITE_BYTES));
        } else {
            if state.untrusted_bytes_written == 0 {
                state.limit_send_queue();
            }
            state.untrusted_bytes_written = state.untrusted_bytes_written.saturating_add(buf.len());
            state.peak_write_bytes = state.peak_write_bytes.max(buf.len());
            state.charge();
        }

        Pin::new(&mut state.socket).poll_write(cx, buf)
    }

    /// Ends the response, if it is complete. actix calls this whenever it has written all that it
    /// has.
    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let mut state = self.0.borrow_mut();
        if state.phase == Phase::Flushing {
            // A proxy reuses the connection for other senders, so stop charging it to this
            // request's sender.
            if state.tap.is_complete() {
                state.sender = state.peer;
            }

            state.phase = Phase::Discarding(Instant::now());
            state.slot = None;
            state.is_event_source = false;
            state.become_newest();
            state.renew_credit(cx);
            state.try_next_request(cx);
        }

        Pin::new(&mut state.socket).poll_flush(cx)
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0.borrow_mut().socket).poll_shutdown(cx)
    }
}
