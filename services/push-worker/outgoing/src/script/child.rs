//! The main loop of a child process that runs scripts.

use super::engine::{Engine, HandlerOutput, Prelude};
use super::protocol::{CHILD_ARGUMENT, Reply, ScriptJob, frame};
use super::{TIME_LIMIT, sandbox};
use std::fs::File;
use std::io::{self, Read, Write};
use std::os::fd::FromRawFd;
use std::time::Duration;

/// How long after [`TIME_LIMIT`] the kernel kills the child. The delay lets the engine interrupt
/// the script first, which preserves the error's line number, the logs and the process.
const GRACE: Duration = Duration::from_millis(200);

/// If a [`Runner`](super::Runner) started this process, runs scripts and never returns. Otherwise
/// does nothing.
///
/// Call it first in `main`, before any thread starts or any file opens.
pub fn run_if_child() {
    let is_child = std::env::args_os().skip(1).eq([CHILD_ARGUMENT]);
    if !is_child {
        return;
    }

    // SAFETY: nothing else in this process uses standard output. `Stdout` would split frames at
    // line breaks.
    let mut output = unsafe { File::from_raw_fd(libc::STDOUT_FILENO) };
    let Err(error) = serve(&mut output);

    let _ = send(&mut output, &Reply::Unavailable(error.to_string()), &[]);
    std::process::exit(0);
}

/// Runs one job after another, until the parent closes its pipe.
fn serve(output: &mut File) -> io::Result<std::convert::Infallible> {
    sandbox::enter()?;
    let prelude = Prelude::compile().map_err(io::Error::other)?;
    let mut input = io::stdin().lock();

    loop {
        // The engine for the next event is created while the parent handles the previous result.
        let engine = Engine::new(&prelude).map_err(io::Error::other)?;
        let job: ScriptJob = serde_json::from_slice(&read_part(&mut input)?)?;
        let body = read_part(&mut input)?;

        sandbox::kill_after(TIME_LIMIT + GRACE)?;
        send(output, &Reply::Started, &[])?;
        let outcome = engine.run(job, body.into());
        sandbox::kill_after(Duration::ZERO)?;

        let (result, new_body) = match outcome {
            Ok(HandlerOutput { returned, body }) => (Ok(returned), body),
            Err(error) => (Err(error), String::new()),
        };
        let logs = engine.take_logs();
        send(output, &Reply::Done { logs, result }, new_body.as_bytes())?;
    }
}

fn read_part(input: &mut impl Read) -> io::Result<Vec<u8>> {
    let mut length = [0; size_of::<u32>()];
    input.read_exact(&mut length)?;

    let mut part = vec![0; u32::from_be_bytes(length) as usize];
    input.read_exact(&mut part)?;
    Ok(part)
}

fn send(output: &mut File, reply: &Reply, body: &[u8]) -> io::Result<()> {
    output.write_all(&frame(reply, body)?)
}
