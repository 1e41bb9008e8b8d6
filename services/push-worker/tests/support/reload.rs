//! A worker whose configuration changes while it runs.

use hooks_testkit::TIMEOUT;
use hooks_testkit::config::ConfigFile;
use hooks_testkit::process::Service;
use hooks_testkit::relay::Program;

/// No attempt times out during a test, and a restart would wait longer than the test does.
pub const PATIENT: &str = "lease: 20m, attempt_timeout: 10m, drain: 10m";

pub struct Process {
    pub service: Service,
    pub file: ConfigFile,
}

impl Process {
    pub async fn start(yaml: &str) -> Self {
        let file = ConfigFile::write(yaml);
        let launch = Program::PushWorker.launch(&file);
        Self {
            service: launch.start_ready(TIMEOUT).await,
            file,
        }
    }

    pub async fn reload(&self, yaml: &str) {
        self.file.rewrite(yaml);
        self.service.reload().await;
    }
}
