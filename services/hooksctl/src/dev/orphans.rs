//! Records the running services, so that the next `dev` can stop them if this one is killed.

use super::console::Console;
use super::folder::Folder;
use crate::process::{ProcessIdentity, signal};
use parking_lot::Mutex;
use rustix::process::Signal;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};

const FILE: &str = "processes";
const STOP_TIMEOUT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The running services by name.
#[derive(Debug, Clone)]
pub struct ProcessRegistry {
    folder: Arc<Folder>,
    running: Arc<Mutex<BTreeMap<String, ProcessIdentity>>>,
}

impl ProcessRegistry {
    pub fn new(folder: Arc<Folder>) -> Self {
        Self {
            folder,
            running: Arc::default(),
        }
    }

    pub fn record_start(&self, service: &str, pid: u32, program: &str) {
        if let Some(identity) = ProcessIdentity::from_pid(pid as i32, program) {
            let mut running = self.running.lock();
            running.insert(service.to_owned(), identity);
            self.write(&running);
        }
    }

    pub fn record_exit(&self, service: &str) {
        let mut running = self.running.lock();
        running.remove(service);
        self.write(&running);
    }

    /// Saves the list. The caller has locked it, so that writes do not overlap.
    fn write(&self, running: &BTreeMap<String, ProcessIdentity>) {
        let text: String = running.values().map(ProcessIdentity::to_line).collect();
        // The file only saves the user from stopping leftover services by hand, so a failure to
        // write it is no reason to stop `dev`.
        if let Err(error) = self.folder.write(FILE, &text) {
            log::warn!("{error:#}");
        }
    }
}

/// Stops the services that a killed `dev` left behind. Leaves a process alone unless it is
/// certainly one of those services.
pub(crate) async fn stop(folder: &Folder, console: Console) {
    let text = folder.read(FILE).ok().flatten().unwrap_or_default();
    let hooks_folder_path = folder.path().display().to_string();
    let orphans: Vec<ProcessIdentity> = text
        .lines()
        .filter_map(ProcessIdentity::from_line)
        .filter(|process| process.is_still_running(&hooks_folder_path))
        .collect();

    for orphan in &orphans {
        console.show_step(&format!(
            "stopping {} (process {}), left by a dev that was killed",
            orphan.program, orphan.pid
        ));
        signal(orphan.pid, Signal::TERM);
    }

    let deadline = Instant::now() + STOP_TIMEOUT;
    while orphans
        .iter()
        .any(|orphan| orphan.is_still_running(&hooks_folder_path))
    {
        if Instant::now() >= deadline {
            for orphan in orphans
                .iter()
                .filter(|orphan| orphan.is_still_running(&hooks_folder_path))
            {
                signal(orphan.pid, Signal::KILL);
            }
            break;
        }
        sleep(POLL_INTERVAL).await;
    }

    folder.remove(FILE);
}
