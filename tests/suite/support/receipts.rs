//! Erases the events of a receipt.

use hooks_testkit::process::Output;
use hooks_testkit::relay::Relay;

pub async fn erase_from(relay: &Relay, receipt: &str) -> Output {
    let file = tempfile::NamedTempFile::new().expect("a file");
    std::fs::write(&file, receipt).expect("written");

    let path = file.path().display().to_string();
    relay
        .try_ctl_with(&["events", "erase", "--from-receipt", &path, "-y"], &[])
        .await
}
