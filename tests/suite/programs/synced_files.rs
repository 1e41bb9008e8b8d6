//! Checks with strace that hooksctl syncs the files and folders that must survive a power cut.

use hooks_testkit::TIMEOUT;
use hooks_testkit::events::NewEvent;
use hooks_testkit::process::{Launch, binary};
use hooks_testkit::receiver::Script;
use hooks_testkit::relay::{ADMIN, Program, Relay};
use std::path::Path;

/// Runs hooksctl in `folder` until it ends. Returns its calls that sync or rename, one per line,
/// with `~` for the folder.
async fn trace(folder: &Path, args: &[&str], env: Vec<(&str, String)>) -> String {
    let strace = Launch::binary("/usr/bin/strace")
        .args(["-f", "-y", "-e", "trace=fsync,/^rename", "-o", "trace"])
        .arg(binary("hooksctl").display().to_string())
        .args(args.iter().copied())
        .dir(folder)
        .home(folder)
        .envs(env)
        .start();
    strace.wait_exit(TIMEOUT).await;

    let calls = std::fs::read_to_string(folder.join("trace")).expect("a trace");
    calls.replace(&folder.display().to_string(), "~")
}

/// Checks that the file was synced, then got its name, and then its folder was synced.
fn assert_written_durably(calls: &str, folder: &str, name: &str) {
    let lines: Vec<&str> = calls.lines().filter(|line| line.contains('~')).collect();
    let is_durable = lines.windows(3).any(|steps| {
        steps[0].contains(".tmp>")
            && steps[1].contains(&format!("\"{folder}/{name}"))
            && steps[2].contains(&format!("<{folder}>"))
    });
    assert!(is_durable, "{name}:\n{calls}");
}

#[tokio::test]
async fn cursor_with_its_new_folders_and_export_are_synced() {
    let yaml = "sources: {shop: {verifier: generic_api_key, secret: key-of-the-shop}}";
    let relay = Relay::builder(yaml)
        .with_admin()
        .start(&[Program::Subscribe])
        .await;
    relay.db.append_copies(&NewEvent::of("shop"), 1).await;
    relay.receiver.respond("/", Script::status(400));
    let hooksctl = relay.hooksctl(ADMIN);

    let url = relay.receiver.url("/");
    let forward = [
        "forward",
        "shop",
        "--after=0",
        "--exit-on-error",
        "--to",
        &url,
    ];
    let calls = trace(relay.config.dir(), &forward, hooksctl.env()).await;
    assert_written_durably(&calls, "~/.local/state/hooks", "cursor-");
    for parent in ["<~>", "<~/.local>", "<~/.local/state>"] {
        assert!(calls.contains(parent), "{parent}:\n{calls}");
    }

    let export = ["events", "export", "shop", "--output=events"];
    let calls = trace(relay.config.dir(), &export, hooksctl.env()).await;
    assert!(
        calls.contains("<~/events>") && calls.contains("<~>"),
        "{calls}"
    );
}

#[tokio::test]
async fn first_files_of_dev_are_synced() {
    let folder = tempfile::tempdir().expect("a folder");
    // This ends `dev` soon after it has written its files.
    let env = vec![("HOOKS_DATABASE_URL", "invalid".to_owned())];

    let calls = trace(folder.path(), &["dev", "--ports=0"], env).await;

    assert_written_durably(&calls, "~", "hooks.yaml");
    assert_written_durably(&calls, "~/.hooks", "demo_secret");
}
