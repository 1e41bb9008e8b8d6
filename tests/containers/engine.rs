//! Runs the `docker` command line.

use std::process::Stdio;
use std::time::Duration;
use tokio::process::Command;

/// Longer than any command takes. A hanging engine then produces an error that names the command.
const LIMIT: Duration = Duration::from_secs(300);

/// Runs `docker` with `args` and `env`. Returns its standard output, or an error with the whole output.
pub async fn try_docker(args: &[&str], env: &[(String, String)]) -> Result<String, String> {
    let mut command = Command::new("docker");
    command
        .args(args)
        .envs(env.iter().cloned())
        .stdin(Stdio::null())
        .kill_on_drop(true);
    let words = args.join(" ");
    let output = tokio::time::timeout(LIMIT, command.output())
        .await
        .map_err(|_| format!("docker {words}: still running after {LIMIT:?}"))?
        .map_err(|error| format!("docker {words}: {error}"))?;
    let [stdout, stderr] = [&output.stdout, &output.stderr]
        .map(|bytes| String::from_utf8_lossy(bytes).trim_end().to_owned());
    if output.status.success() {
        return Ok(stdout);
    }
    Err(format!(
        "docker {words}: {}\n{stdout}\n{stderr}",
        output.status
    ))
}

/// Runs `docker` with `args`; panics if it fails.
pub async fn docker(args: &[&str]) -> String {
    try_docker(args, &[])
        .await
        .unwrap_or_else(|error| panic!("{error}"))
}
