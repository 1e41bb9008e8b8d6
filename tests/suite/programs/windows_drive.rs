//! `dev` on a file system that keeps no permissions, like a Windows drive in WSL. bindfs provides
//! one.

use hooks_testkit::db::TestDb;
use hooks_testkit::pg::Cluster;
use hooks_testkit::process::{Launch, Service, Signal};
use hooks_testkit::{TIMEOUT, until};
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::time::Duration;

/// The first start of `dev` migrates a database and starts four services.
const START: Duration = Duration::from_secs(90);

/// Shows `storage` at `drive`, where everything is open to all users and `chmod` does nothing.
async fn mount(storage: &Path, drive: &Path) -> Service {
    let device = || drive.metadata().expect("the mount point").dev();
    let unmounted = device();

    let bindfs = Launch::binary("/usr/bin/bindfs")
        .args(["-f", "-o", "auto_unmount", "--no-allow-other"])
        .args(["--perms=a+rwx", "--chmod-ignore"])
        .args([storage, drive].map(|path| path.display().to_string()))
        .start();
    until(TIMEOUT, "the mount", async || device() != unmounted).await;
    bindfs
}

/// Runs a command that must be rejected, and returns its message.
async fn rejection(launch: Launch) -> String {
    let command = launch.start();
    let status = command.wait_exit(TIMEOUT).await;
    let message = command.logs();

    assert_eq!(status.code(), Some(4), "{message}");
    assert!(message.contains("keeps no permissions"), "{message}");
    assert!(!message.contains("chmod"), "{message}");
    message
}

/// The command that `message` suggests after `label`.
fn advice<'a>(message: &'a str, label: &str) -> &'a str {
    let (_, rest) = message.split_once(label).expect(message);
    rest.lines().next().expect(message).trim()
}

#[tokio::test]
async fn dev_writes_nothing_to_the_drive_and_its_advice_works() {
    let [storage, drive, home] = [(); 3].map(|()| tempfile::tempdir().expect("a folder"));
    let bindfs = mount(storage.path(), drive.path()).await;
    let on_drive = |program: &str| Launch::binary(program).dir(drive.path()).home(home.path());

    let cargo_dev = on_drive("hooksctl").args(["dev", "--from-cargo"]);
    let message = rejection(cargo_dev).await;
    assert!(message.contains("cargo dev --config"), "{message}");
    assert_eq!(drive.path().read_dir().expect("entries").count(), 0);

    std::fs::create_dir(drive.path().join(".hooks")).expect("the folder of an earlier try");
    let message = rejection(on_drive("hooksctl").arg("dev")).await;

    let db = TestDb::empty_on(&Cluster::shared().await).await;
    let start = advice(&message, "home folder:");
    let dev = on_drive("/bin/sh")
        .args(["-c", &format!("exec {start} --ports 0")])
        .env("HOOKS_DATABASE_URL", db.url())
        .env("HOOKS_ROLE_PREFIX", "of_drive")
        .start();
    dev.wait_log("Ctrl-C stops", START).await;

    let enter = advice(&message, "commands there:");
    let hooksctl = hooks_testkit::process::binary("hooksctl");
    let send = on_drive("/bin/sh")
        .args(["-c", &format!("{enter} && \"$0\" send demo")])
        .arg(hooksctl.display().to_string())
        .start();
    send.wait_log("demo/1 accepted", TIMEOUT).await;

    for process in [dev, bindfs] {
        process.signal(Signal::Term);
        process.wait_exit(START).await;
    }
}
