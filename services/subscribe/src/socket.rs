//! A second handle to the socket of a stream. The HTTP server stops polling a response body while
//! its write buffer is full, so the stream itself can neither notice a stalled client nor end the
//! connection. With this handle, background tasks can do both.

use socket2::{SockRef, Socket};
use std::io;
use std::os::fd::AsRawFd;
use std::time::Duration;

/// The size of the kernel's buffer for data that the client has not read yet. It is fixed, because
/// Linux would otherwise grow it to several megabytes for each slow reader.
const SEND_BUFFER_BYTES: usize = 128 << 10;

/// A duplicate of an accepted connection's socket. It uses a file descriptor of its own.
#[derive(Debug)]
pub struct StreamSocket(Socket);

impl StreamSocket {
    /// Duplicates and configures the socket of a connection. The kernel closes it when data stays
    /// unacknowledged for `user_timeout`.
    pub fn new(stream: &tokio::net::TcpStream, user_timeout: Duration) -> io::Result<Self> {
        let socket = SockRef::from(stream).try_clone()?;
        socket.set_send_buffer_size(SEND_BUFFER_BYTES)?;
        #[cfg(target_os = "linux")]
        socket.set_tcp_user_timeout(Some(user_timeout))?;
        #[cfg(not(target_os = "linux"))]
        let _ = user_timeout;
        Ok(Self(socket))
    }

    /// Closes the connection without ending the response, so that clients reconnect. Data that was
    /// already written is still sent.
    pub fn cut(&self) {
        // An error means that the client has already closed the connection.
        let _ = self.0.shutdown(std::net::Shutdown::Both);
    }

    /// Closes the connection and discards unsent data.
    pub fn cut_hard(&self) {
        let _ = self.0.set_linger(Some(Duration::ZERO));
        self.cut();
    }

    /// The number of written bytes that the client's kernel has not acknowledged.
    pub fn unacknowledged_bytes(&self) -> usize {
        let mut count: libc::c_int = 0;
        let socket = self.0.as_raw_fd();

        #[cfg(not(target_os = "macos"))]
        // SAFETY: TIOCOUTQ writes one int to the given address, and `self` keeps the descriptor
        // open.
        let result = unsafe { libc::ioctl(socket, libc::TIOCOUTQ, &raw mut count) };

        // On macOS, TIOCOUTQ works only for terminals.
        #[cfg(target_os = "macos")]
        // SAFETY: SO_NWRITE writes at most `size` bytes to the given address, and `self` keeps the
        // descriptor open.
        let result = unsafe {
            let mut size = size_of::<libc::c_int>() as libc::socklen_t;
            libc::getsockopt(
                socket,
                libc::SOL_SOCKET,
                libc::SO_NWRITE,
                (&raw mut count).cast(),
                &raw mut size,
            )
        };

        if result == 0 {
            usize::try_from(count).unwrap_or(0)
        } else {
            0
        }
    }
}
