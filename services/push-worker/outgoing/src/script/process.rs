//! Starts a child process for scripts, and talks to it. Nothing that the child sends is trusted.

use super::protocol::{CHILD_ARGUMENT, JobOutput, MAX_PART_BYTES, Reply};
use super::sandbox::{HAS_SECCOMP, PROCESS_NAME};
use super::{ErrorKind, ScriptError};
use std::io;
use std::os::unix::process::ExitStatusExt;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::{Once, OnceLock};
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::process::{Child, ChildStdin, ChildStdout, Command};
use tokio::time::timeout;

/// How long a child may take to start and read a job. It needs milliseconds, except on an
/// overloaded machine.
const START_LIMIT: Duration = Duration::from_secs(20);
/// The wall-clock limit of a script, in case the child is suspended or compromised and doesn't
/// enforce its own limit of one second of processor time. Five seconds let a script use that second
/// even if it gets only a fifth of a core.
const CLOCK_LIMIT: Duration = Duration::from_secs(5);
/// On Linux, this is the running program even after an upgrade has replaced or deleted its file.
const OWN_EXECUTABLE: &str = "/proc/self/exe";

static EXECUTABLE: OnceLock<PathBuf> = OnceLock::new();

/// Sets the program from which child processes are started. That program must call
/// [`run_if_child`](super::run_if_child). Tests need this, because a test executable doesn't make
/// that call. Only the first call to this function has an effect.
pub fn use_executable(path: impl Into<PathBuf>) {
    EXECUTABLE.get_or_init(|| path.into());
}

fn executable() -> io::Result<PathBuf> {
    match EXECUTABLE.get() {
        Some(path) => Ok(path.clone()),
        None if Path::new(OWN_EXECUTABLE).is_symlink() => Ok(OWN_EXECUTABLE.into()),
        None => std::env::current_exe(),
    }
}

/// A child process that runs scripts. Dropping it kills the child.
#[derive(Debug)]
pub struct Process {
    child: Child,
    input: ChildStdin,
    output: BufReader<ChildStdout>,
}

impl Process {
    pub fn spawn() -> io::Result<Self> {
        static WARNING: Once = Once::new();
        if !HAS_SECCOMP {
            WARNING.call_once(|| {
                log::warn!(
                    "scripts run without a seccomp filter on this system; a bug in the JavaScript \
                     engine could expose files and the network to them"
                );
            });
        }

        let mut child = Command::new(executable()?)
            .arg0(&*PROCESS_NAME.to_string_lossy())
            .arg(CHILD_ARGUMENT)
            .env_clear()
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .kill_on_drop(true)
            .spawn()?;

        let input = child.stdin.take().ok_or(io::ErrorKind::BrokenPipe)?;
        let output = child.stdout.take().ok_or(io::ErrorKind::BrokenPipe)?;
        Ok(Self {
            child,
            input,
            output: BufReader::new(output),
        })
    }

    /// Sends an encoded job, and waits until the child confirms it. After an error, the script has
    /// not run.
    pub async fn start(mut self, job: &[u8]) -> io::Result<Self> {
        let exchange = async {
            let write_result = self.input.write_all(job).await;
            // Read the reply even if the write failed: a child that cannot enter its sandbox exits
            // without reading the job, and its reply says why.
            match self.read().await {
                Ok((Reply::Started, _)) => write_result,
                Ok((Reply::Unavailable(reason), _)) => Err(io::Error::other(reason)),
                Ok((Reply::Done { .. }, _)) | Err(_) => {
                    Err(io::Error::other("the process did not respond"))
                }
            }
        };

        timeout(START_LIMIT, exchange).await??;
        Ok(self)
    }

    /// Waits for the job that was started. After an error, the child is gone.
    pub async fn finish(mut self) -> Result<(Self, JobOutput), ScriptError> {
        let reply = timeout(CLOCK_LIMIT, self.read()).await;
        if let Ok(Ok((Reply::Done { logs, result }, body))) = reply {
            // The child's message is untrusted, so rebuild the error, which truncates the message
            // and removes control characters.
            let result =
                result.map_err(|error| ScriptError::new(error.kind, error.message).at(error.line));
            return Ok((self, JobOutput { logs, result, body }));
        }

        // If the child is already exiting, killing it doesn't change its exit status.
        let _ = self.child.start_kill();
        let status = self.child.wait().await;
        let signal = status.ok().and_then(|status| status.signal());

        let has_timed_out = reply.is_err();
        // The kernel sends SIGPROF when the child has used up its processor time.
        if has_timed_out || signal == Some(libc::SIGPROF) {
            return Err(ScriptError::time_limit());
        }

        let cause = signal
            .map(|signal| format!(" (signal {signal})"))
            .unwrap_or_default();
        Err(ScriptError::new(
            ErrorKind::Crashed,
            format!("the script's process ended unexpectedly{cause}"),
        ))
    }

    async fn read(&mut self) -> io::Result<(Reply, Vec<u8>)> {
        let reply = serde_json::from_slice(&self.read_part().await?)?;
        let body = self.read_part().await?;
        Ok((reply, body))
    }

    async fn read_part(&mut self) -> io::Result<Vec<u8>> {
        let length = self.output.read_u32().await? as usize;
        if length > MAX_PART_BYTES {
            return Err(io::ErrorKind::InvalidData.into());
        }

        let mut part = vec![0; length];
        self.output.read_exact(&mut part).await?;
        Ok(part)
    }
}
