//! Notices when a TLS 1.2 server asks for a second handshake (renegotiation), as IIS and Apache do
//! to get a client certificate for one path. rustls refuses, but it only queues the refusal until
//! the next write. We are reading the response by then, so both sides would wait for each other.

use hooks_net::tls_error::{Renegotiation, rustls_error};
use rustls::{AlertDescription, Error, ProtocolVersion};
use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio_rustls::client::TlsStream;

/// A TLS stream that sends its refusal to renegotiate at once. If the server then ends the
/// connection, reading fails with [`Renegotiation`].
pub(crate) struct RenegotiationGuard<S> {
    stream: TlsStream<S>,
    has_refused: bool,
}

impl<S> RenegotiationGuard<S> {
    pub(crate) fn new(stream: TlsStream<S>) -> Self {
        Self {
            stream,
            has_refused: false,
        }
    }

    /// The connection that carries TLS.
    pub(crate) fn transport(&self) -> &S {
        let (transport, _session) = self.stream.get_ref();
        transport
    }

    fn session(&self) -> &rustls::ClientConnection {
        let (_socket, session) = self.stream.get_ref();
        session
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncRead for RenegotiationGuard<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let had_output = self.session().wants_write();
        let filled_before = buffer.filled().len();

        let read = Pin::new(&mut self.stream).poll_read(cx, buffer);
        if self.session().protocol_version() != Some(ProtocolVersion::TLSv1_2) {
            return read;
        }

        let has_server_closed = match &read {
            Poll::Pending => {
                // In TLS 1.2, if a read queues output without failing, that output is the refusal.
                if !had_output && self.session().wants_write() {
                    self.has_refused = true;
                }
                // Flushing sends the refusal.
                self.has_refused && matches!(self.poll_flush(cx), Poll::Ready(Err(_)))
            }
            Poll::Ready(Ok(())) => {
                let is_closed = buffer.filled().len() == filled_before;
                self.has_refused && is_closed
            }
            // While a large body is being sent, the refusal goes out with it and `has_refused`
            // stays false. The server's alert is then the only sign of a renegotiation.
            Poll::Ready(Err(error)) => {
                let handshake_failure = Error::AlertReceived(AlertDescription::HandshakeFailure);
                self.has_refused || rustls_error(error) == Some(&handshake_failure)
            }
        };

        if has_server_closed {
            Poll::Ready(Err(io::Error::other(Renegotiation)))
        } else {
            read
        }
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncWrite for RenegotiationGuard<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}
