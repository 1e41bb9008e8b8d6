//! Runs scripts in a small pool of child processes, which all callers share fairly. Each call has a
//! *key* that names its queue, such as a subscription's id, and calls with the same key run one
//! after another.

use super::process::Process;
use super::protocol::{JobEvent, JobOutput, ScriptJob, frame};
use super::webhook::ScriptView;
use super::{
    Error, ErrorKind, MAX_BODY_BYTES, MAX_SCRIPT_BYTES, Outcome, ScriptError, ScriptInput,
    TransformedRequest, result,
};
use parking_lot::Mutex;
use std::collections::{HashMap, HashSet, VecDeque};
use std::io;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};
use tokio::sync::Semaphore;

/// The maximum number of child processes. A key uses only one child at a time, so a slow script
/// leaves a child free for the other keys.
pub const MAX_CHILDREN: usize = 2;
/// How long [`Runner::check`] waits for a free child, while a user waits for the response.
const CHECK_WAIT: Duration = Duration::from_secs(15);
/// The key of the queue that all calls of [`Runner::check`] share.
const CHECK_KEY: &str = "";

/// Runs scripts in up to [`MAX_CHILDREN`] child processes, which start on demand. Clones share the
/// children, and dropping the last clone kills them.
#[derive(Debug, Clone)]
pub struct Runner(Arc<ChildPool>);

/// The child processes, and the queues for them.
///
/// A call first waits in the queue of its key, and then for a child. Both waits are in order of
/// arrival. Each key thus has at most one call waiting for a child, and the keys are served
/// round-robin.
#[derive(Debug)]
struct ChildPool {
    queues: Mutex<HashMap<String, Weak<Semaphore>>>,
    /// The keys whose last run exceeded the limit on time or memory.
    runaways: Mutex<HashSet<String>>,
    /// Keeps the keys in `runaways` from occupying every child. Otherwise, two scripts with endless
    /// loops would slow all other scripts down to two runs per second in total.
    children_for_runaways: Semaphore,
    children: Semaphore,
    idle: Mutex<VecDeque<Process>>,
}

/// The result of running a script for one event.
#[derive(Debug)]
pub struct ScriptRun<T = TransformedRequest> {
    /// The script's decision, or why there is none.
    pub result: Result<Outcome<T>, Error>,
    /// The first 100 lines from `console.log`, each cut to 2,000 characters. Empty if the child was
    /// killed.
    pub logs: Vec<String>,
    /// How long the script occupied a child. Excludes waiting for a free child and starting the
    /// child.
    pub duration: Duration,
}

impl Default for Runner {
    fn default() -> Self {
        Self::new()
    }
}

impl Runner {
    /// Creates a runner without starting a process.
    pub fn new() -> Self {
        Self(Arc::new(ChildPool {
            queues: Mutex::default(),
            runaways: Mutex::default(),
            children_for_runaways: Semaphore::new(MAX_CHILDREN - 1),
            children: Semaphore::new(MAX_CHILDREN),
            idle: Mutex::default(),
        }))
    }

    /// Checks a script's size and syntax, and that it has a handler. Runs the script's top level,
    /// but not the handler.
    ///
    /// # Errors
    /// [`Error::Script`] if the script is invalid. The other errors say nothing about the script.
    pub async fn check(&self, script: &str) -> Result<(), Error> {
        check_size(script)?;

        let make_frame = || job_frame(script, None, &[]);
        let (output, _duration) = self.execute(CHECK_KEY, CHECK_WAIT, make_frame).await?;
        output.result?;
        Ok(())
    }

    /// Runs a script for one event. Calls with the same `key`, such as a subscription's id, run one
    /// after another, and different keys are served round-robin. After `wait` without a free child,
    /// the result is [`Error::NoFreeChild`].
    ///
    /// Dropping the future leaves the queue, and kills the child if the script is running.
    pub async fn run(
        &self,
        key: &str,
        script: &str,
        input: ScriptInput<'_>,
        wait: Duration,
    ) -> ScriptRun {
        match self.try_run(key, script, input, wait).await {
            Ok(run) => run,
            Err(error) => ScriptRun {
                result: Err(error),
                logs: Vec::new(),
                duration: Duration::ZERO,
            },
        }
    }

    /// Runs a script for one event. An error means that the script has not started.
    async fn try_run(
        &self,
        key: &str,
        script: &str,
        input: ScriptInput<'_>,
        wait: Duration,
    ) -> Result<ScriptRun, Error> {
        check_size(script)?;
        if input.request.body.len() > MAX_BODY_BYTES {
            return Err(ScriptError::body_too_large().into());
        }

        let view = ScriptView::new(&input);
        let make_frame = || job_frame(script, Some(view.event()), &input.request.body);
        let (output, duration) = self.execute(key, wait, make_frame).await?;

        let result = output
            .result
            .and_then(|returned| result::apply(&view, returned, output.body));
        Ok(ScriptRun {
            result: result.map_err(Error::Script),
            logs: output.logs.0,
            duration,
        })
    }

    /// Waits for a free child and runs a job. Returns its output and how long it occupied the
    /// child.
    ///
    /// `make_frame` copies the event's body, so it is called only after the wait, to save memory.
    async fn execute(
        &self,
        key: &str,
        wait: Duration,
        make_frame: impl FnOnce() -> io::Result<Vec<u8>>,
    ) -> Result<(JobOutput, Duration), Error> {
        let queue = self.queue(key);
        let acquire_permits = async {
            let key_permit = queue.acquire().await;
            let is_runaway = self.0.runaways.lock().contains(key);
            let runaway_permit = if is_runaway {
                Some(self.0.children_for_runaways.acquire().await)
            } else {
                None
            };
            let child_permit = self.0.children.acquire().await;
            (key_permit, runaway_permit, child_permit)
        };
        let _permits = tokio::time::timeout(wait, acquire_permits)
            .await
            .map_err(|_| Error::NoFreeChild)?;

        let has_backlog = Arc::strong_count(&queue) > 1;
        if has_backlog {
            self.add_spare_child();
        }

        let frame = make_frame().map_err(Error::Unavailable)?;
        let process = self.start(&frame).await.map_err(Error::Unavailable)?;
        drop(frame);

        let started = Instant::now();
        let output = match process.finish().await {
            Ok((process, output)) => {
                self.0.idle.lock().push_back(process);
                output
            }
            Err(error) => JobOutput {
                logs: Default::default(),
                result: Err(error),
                body: Vec::new(),
            },
        };

        let error_kind = output.result.as_ref().err().map(|error| error.kind);
        if let Some(ErrorKind::TimeLimit | ErrorKind::MemoryLimit) = error_kind {
            self.0.runaways.lock().insert(key.to_owned());
        } else {
            self.0.runaways.lock().remove(key);
        }
        Ok((output, started.elapsed()))
    }

    /// The queue of a key. It exists only while calls use it.
    fn queue(&self, key: &str) -> Arc<Semaphore> {
        let mut queues = self.0.queues.lock();
        if let Some(queue) = queues.get(key).and_then(Weak::upgrade) {
            return queue;
        }

        queues.retain(|_, queue| queue.strong_count() > 0);

        let queue = Arc::new(Semaphore::new(1));
        queues.insert(key.to_owned(), Arc::downgrade(&queue));
        queue
    }

    /// Starts another child if there are fewer than [`MAX_CHILDREN`]. The caller must hold a
    /// permit, and must not have taken its child from `idle` yet.
    ///
    /// This speeds up even a single key: the children take turns, so one child prepares a fresh
    /// JavaScript runtime while the other runs a script.
    fn add_spare_child(&self) {
        let mut idle = self.0.idle.lock();
        let is_only_caller = self.0.children.available_permits() == MAX_CHILDREN - 1;
        if !is_only_caller || idle.len() >= MAX_CHILDREN {
            return;
        }

        // Ignore a failure, because scripts still run without the spare child, only more slowly.
        if let Ok(process) = Process::spawn() {
            idle.push_back(process);
        }
    }

    /// Sends a job to an idle child, or to a new one. If the idle child has died since its last
    /// job, it is replaced without an error, because that is not this script's fault.
    async fn start(&self, job: &[u8]) -> io::Result<Process> {
        let idle = self.0.idle.lock().pop_front();
        if let Some(process) = idle
            && let Ok(process) = process.start(job).await
        {
            return Ok(process);
        }

        Process::spawn()?.start(job).await
    }
}

fn job_frame(script: &str, event: Option<JobEvent>, body: &[u8]) -> io::Result<Vec<u8>> {
    let job = ScriptJob {
        script: script.to_owned(),
        event,
    };
    frame(&job, body)
}

fn check_size(script: &str) -> Result<(), ScriptError> {
    if script.len() <= MAX_SCRIPT_BYTES {
        return Ok(());
    }

    let message = format!(
        "the script has {} bytes; the limit is {} KiB",
        script.len(),
        MAX_SCRIPT_BYTES >> 10
    );
    Err(ScriptError::new(ErrorKind::ScriptTooLarge, message))
}
