//! Opens TCP connections. Windows needs extra code so that connecting to a closed local port fails
//! at once, as it does on Unix.

use std::io;
use std::net::SocketAddr;
use tokio::net::TcpStream;

#[cfg(unix)]
pub(crate) async fn connect(address: SocketAddr) -> io::Result<TcpStream> {
    TcpStream::connect(address).await
}

/// Windows retries a refused connection for two seconds, so we turn that off for loopback.
/// Otherwise, if a receiver listens on only one of the two addresses of `localhost`, trying the
/// other address would delay every connection.
#[cfg(windows)]
pub(crate) async fn connect(address: SocketAddr) -> io::Result<TcpStream> {
    let socket = match address {
        SocketAddr::V4(_) => tokio::net::TcpSocket::new_v4()?,
        SocketAddr::V6(_) => tokio::net::TcpSocket::new_v6()?,
    };
    if address.ip().is_loopback() {
        disable_retries(&socket);
    }
    socket.connect(address).await
}

/// Makes the socket send its SYN only once. Errors are ignored, because they only cost time.
#[cfg(windows)]
fn disable_retries(socket: &tokio::net::TcpSocket) {
    use std::os::windows::io::AsRawSocket as _;
    use std::ptr::null_mut;
    use windows_sys::Win32::Networking::WinSock::{
        SIO_TCP_INITIAL_RTO, SOCKET, TCP_INITIAL_RTO_NO_SYN_RETRANSMISSIONS,
        TCP_INITIAL_RTO_PARAMETERS, WSAIoctl,
    };

    /// `TCP_INITIAL_RTO_UNSPECIFIED_RTT` of `mstcpip.h`, which keeps the system's value.
    const UNSPECIFIED_RTT: u16 = u16::MAX;

    let parameters = TCP_INITIAL_RTO_PARAMETERS {
        Rtt: UNSPECIFIED_RTT,
        MaxSynRetransmissions: TCP_INITIAL_RTO_NO_SYN_RETRANSMISSIONS as u8,
    };
    let mut output_bytes = 0;
    // SAFETY: The socket is open, the input has the stated size, and the call is synchronous.
    unsafe {
        WSAIoctl(
            socket.as_raw_socket() as SOCKET,
            SIO_TCP_INITIAL_RTO,
            (&raw const parameters).cast(),
            size_of_val(&parameters) as u32,
            null_mut(),
            0,
            &mut output_bytes,
            null_mut(),
            None,
        )
    };
}
