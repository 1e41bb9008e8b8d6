//! Runs commands and queries against a running `dev`.

use super::dev::Project;
use hooks_testkit::process::{Output, run};
use serde_json::Value;

pub const SECRET: &str = concat!("whsec_", "0123456789abcdef0123456789abcdef");

/// Runs a command whose arguments contain no spaces.
pub async fn ctl(project: &Project, command: &str) -> Output {
    project.run(&command.split(' ').collect::<Vec<_>>()).await
}

/// The value of `name` in a file of `.hooks`.
pub fn stored(project: &Project, file: &str, name: &str) -> String {
    let text = project.read(&format!(".hooks/{file}")).expect(file);
    text.lines()
        .find_map(|line| line.strip_prefix(name))
        .expect(name)
        .trim()
        .to_owned()
}

/// Runs a command outside the folder: with addresses and a token, but without file, database and
/// keys.
pub async fn elsewhere(project: &Project, command: &str, input: &str) -> Output {
    elsewhere_without(project, &[], command, input).await
}

/// As [`elsewhere`], without the variables in `unset`.
pub async fn elsewhere_without(
    project: &Project,
    unset: &[&str],
    command: &str,
    input: &str,
) -> Output {
    let values = [
        ("HOOKS_INGEST", stored(project, "urls", "ingest")),
        ("HOOKS_SERVER", stored(project, "urls", "subscribe")),
        ("HOOKS_INSPECTOR", stored(project, "urls", "inspector")),
        ("HOOKS_TOKEN", stored(project, "tokens", "admin")),
    ];
    let env: Vec<_> = values
        .iter()
        .filter(|(name, _)| !unset.contains(name))
        .map(|(name, value)| (*name, value.as_str()))
        .collect();
    run(
        "hooksctl",
        &command.split(' ').collect::<Vec<_>>(),
        &env,
        input.as_bytes(),
    )
    .await
}

pub fn assert_prints(output: &Output, part: &str) {
    assert!(output.stdout.contains(part), "no {part:?} in {output:?}");
}

/// The status and `managed_by` of a source in the output of `sources list --json`.
fn status_in(output: Output, name: &str) -> String {
    let lines = output.expect_success().stdout;
    let mut sources = lines
        .lines()
        .map(|line| serde_json::from_str::<Value>(line).expect("JSON"));
    let source = sources.find(|source| source["name"] == name).expect(name);
    format!("{} {}", source["status"], source["managed_by"]).replace('"', "")
}

/// The status and `managed_by` of a source. They must be the same in the folder and elsewhere.
pub async fn listed_status(project: &Project, name: &str) -> String {
    let in_folder = status_in(ctl(project, "sources list --json").await, name);
    let outside = status_in(elsewhere(project, "sources list --json", "").await, name);
    assert_eq!(in_folder, outside);
    in_folder
}

pub async fn database(project: &Project) -> tokio_postgres::Client {
    let url = stored(project, "urls", "database");
    let (client, connection) = tokio_postgres::connect(&url, tokio_postgres::NoTls)
        .await
        .expect("connect");
    tokio::spawn(connection);
    client
}
