//! One connection through the proxy.

use std::future::pending;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::time::sleep;

use super::frames::{ClientSide, ServerSide};
use super::trip::{Action, Cut};
use super::{Direction, Mode, Shared};

/// The buffer size of one read. It is small, so that a delay applies many times to a large transfer.
const PIECE: usize = 64 * 1024;

/// The value of `withheld` while no response is withheld.
const NONE_WITHHELD: u64 = u64::MAX;

/// How the proxy ends a connection that neither side has closed.
enum Broken {
    /// Reset both sides.
    Reset,
    /// Reset the client's side. The server can finish the requests that it has received.
    LetServerFinish,
}

impl From<io::Error> for Broken {
    fn from(_: io::Error) -> Self {
        Self::Reset
    }
}

/// Forwards between `client` and the target until the connection ends.
pub(super) async fn serve(
    client: TcpStream,
    number: u64,
    mut cuts: watch::Receiver<u64>,
    shared: Arc<Shared>,
) {
    let open = Open {
        number,
        shared: &shared,
    };
    let Some(server) = (tokio::select! {
        server = connect(&shared) => server,
        _ = cuts.changed() => None,
    }) else {
        return reset(client);
    };
    let (mut client, mut server) = (client, server);
    let broken = tokio::select! {
        outcome = pump(&mut client, &mut server, &shared) => outcome.err(),
        _ = cuts.changed() => Some(Broken::Reset),
    };
    match broken {
        None => {}
        Some(Broken::Reset) => {
            reset(client);
            reset(server);
        }
        Some(Broken::LetServerFinish) => {
            reset(client);
            drop(open);
            let _ = server.shutdown().await;
            let _ = tokio::io::copy(&mut server, &mut tokio::io::sink()).await;
        }
    }
}

/// Marks the connection as open until it is dropped. A guard, so that this also works if the task is aborted.
struct Open<'a> {
    number: u64,
    shared: &'a Shared,
}

impl Drop for Open<'_> {
    fn drop(&mut self) {
        self.shared.open.lock().remove(&self.number);
    }
}

async fn connect(shared: &Shared) -> Option<TcpStream> {
    blackhole_over(shared).await;
    let target = *shared.target.lock();
    TcpStream::connect(target).await.ok()
}

/// Waits until the proxy is no longer a black hole. [`Mode::Refuse`] does not affect open connections.
async fn blackhole_over(shared: &Shared) {
    let mut mode = shared.mode.subscribe();
    if mode
        .wait_for(|mode| *mode != Mode::Blackhole)
        .await
        .is_err()
    {
        pending::<()>().await;
    }
}

fn reset(stream: TcpStream) {
    // A close with a linger time of zero sends a reset.
    let _ = socket2::SockRef::from(&stream).set_linger(Some(Duration::ZERO));
}

async fn pump(
    client: &mut TcpStream,
    server: &mut TcpStream,
    shared: &Shared,
) -> Result<(), Broken> {
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;
    let (client_read, client_write) = client.split();
    let (server_read, server_write) = server.split();
    let withheld = AtomicU64::new(NONE_WITHHELD);
    let up = Upstream {
        shared,
        withheld: &withheld,
        watch: ClientSide::new(),
        pending_cut: None,
    };
    tokio::try_join!(
        up.pump(client_read, server_write),
        pump_down(server_read, client_write, shared, &withheld),
    )?;
    Ok(())
}

/// Reads one piece of data, and returns it after the black hole and the delay. The end of the stream (`None`) is held
/// back in the same way.
async fn piece<'b>(
    read: &mut (impl AsyncRead + Unpin),
    buffer: &'b mut [u8],
    shared: &Shared,
    direction: Direction,
) -> Result<Option<&'b [u8]>, Broken> {
    let outcome = read.read(buffer).await;
    blackhole_over(shared).await;
    let n = outcome?;
    let delay = shared.delay.lock().clone();
    if let Some(delay) = delay {
        sleep(delay(direction)).await;
        blackhole_over(shared).await;
    }
    Ok((n > 0).then(|| &buffer[..n]))
}

/// Forwards from client to server and checks the tripwires.
struct Upstream<'a> {
    shared: &'a Shared,
    /// The number of the response that the client must not get.
    withheld: &'a AtomicU64,
    watch: ClientSide,
    /// A cut that is due when the statement ends in a later piece.
    pending_cut: Option<Cut>,
}

impl Upstream<'_> {
    async fn pump(
        mut self,
        mut read: impl AsyncRead + Unpin,
        mut write: impl AsyncWrite + Unpin,
    ) -> Result<(), Broken> {
        let mut buffer = vec![0; PIECE];
        while let Some(piece) =
            piece(&mut read, &mut buffer, self.shared, Direction::ToServer).await?
        {
            let mut sent = 0;
            for (at, action) in self.actions(piece) {
                write.write_all(&piece[sent..at]).await?;
                sent = at;
                match action {
                    Action::Hold(gate) => gate.pass().await,
                    Action::Cut(Cut::Before) => return Err(Broken::Reset),
                    Action::Cut(Cut::AfterForwarding) => return Err(Broken::LetServerFinish),
                    // `pump_down` ends the connection when the response has arrived.
                    Action::Cut(Cut::AfterResponse) => {}
                }
            }
            write.write_all(&piece[sent..]).await?;
        }
        Ok(write.shutdown().await?)
    }

    /// The actions for `piece` and their offsets, in order.
    fn actions(&mut self, piece: &[u8]) -> Vec<(usize, Action)> {
        let mut actions = Vec::new();
        let (statements, first_sync) = self.watch.feed(piece);
        if let (Some(cut), Some(at)) = (self.pending_cut, first_sync) {
            actions.push((at, Action::Cut(cut)));
        }
        for tripwire in self.shared.tripwires.lock().iter_mut() {
            if let Some(action) = tripwire.on_bytes(piece) {
                self.withhold(&action, 0);
                actions.push((if action.is_before() { 0 } else { piece.len() }, action));
            }
            for statement in &statements {
                let Some(action) = tripwire.on_sql(&statement.sql) else {
                    continue;
                };
                self.withhold(&action, statement.response);
                match (&action, statement.after) {
                    (action, _) if action.is_before() => {
                        actions.push((statement.before, action.clone()))
                    }
                    (_, Some(after)) => actions.push((after, action)),
                    (Action::Cut(cut), None) => self.pending_cut = Some(*cut),
                    (Action::Hold(_), None) => {}
                }
            }
        }
        actions.sort_by_key(|(at, _)| *at);
        actions
    }

    /// Tells `pump_down` which response to withhold. This must happen before the statement is forwarded, so that the
    /// server cannot respond first. Number 0 withholds everything from now on.
    fn withhold(&self, action: &Action, response: u64) {
        if matches!(action, Action::Cut(Cut::AfterResponse)) {
            self.withheld.store(response, Ordering::SeqCst);
        }
    }
}

async fn pump_down(
    mut read: impl AsyncRead + Unpin,
    mut write: impl AsyncWrite + Unpin,
    shared: &Shared,
    withheld: &AtomicU64,
) -> Result<(), Broken> {
    let mut buffer = vec![0; PIECE];
    let mut watch = ServerSide::new();
    let mut first = true;
    while let Some(piece) = piece(&mut read, &mut buffer, shared, Direction::ToClient).await? {
        let ends = watch.feed(piece);
        if std::mem::take(&mut first) && piece.len() == 1 {
            watch.skip();
        }
        let withheld = withheld.load(Ordering::SeqCst);
        if withheld == NONE_WITHHELD {
            write.write_all(piece).await?;
            continue;
        }
        // The client gets everything up to the end of the previous response, and nothing of the withheld one.
        let last_allowed = withheld.saturating_sub(1);
        let allowed = match ends.iter().find(|(number, _)| *number == last_allowed) {
            Some((_, end)) => *end,
            None if watch.responses() < last_allowed => piece.len(),
            None => 0,
        };
        write.write_all(&piece[..allowed]).await?;
        if watch.responses() >= withheld {
            return Err(Broken::Reset);
        }
    }
    Ok(write.shutdown().await?)
}
