//! If psql or curl connects, hooks does too, or it says why not
//! (docs/design/requests.md#unusual-certificates).

mod postgres;
mod receivers;

use hooks_testkit::process::{Output, run};
use tempfile::TempDir;

/// A folder with the files of `certificates.sh`.
struct Files(TempDir);

impl Files {
    async fn create() -> Self {
        let files = Self(tempfile::tempdir().expect("a folder"));
        files
            .shell(include_str!("certificates.sh"))
            .await
            .expect_success();
        files
    }

    fn path(&self, name: &str) -> String {
        self.0.path().join(name).display().to_string()
    }

    async fn shell(&self, script: &str) -> Output {
        let script = format!("cd '{}'\n{script}", self.path(""));
        run(
            "/bin/sh",
            &["-c", &script],
            &[("PATH", &search_path())],
            b"",
        )
        .await
    }
}

fn search_path() -> String {
    std::env::var("PATH").unwrap_or_default() + ":/usr/sbin"
}

/// Success, or a part of the error.
type Expected<'a> = Result<(), &'a str>;

#[track_caller]
fn assert_outcome(output: &Output, expected: Expected<'_>, case: &str) {
    let words: Vec<_> = output
        .stdout
        .split_whitespace()
        .chain(output.stderr.split_whitespace())
        .collect();
    let says_why = words.join(" ").contains(expected.err().unwrap_or_default());

    assert!(
        output.status.success() == expected.is_ok() && says_why,
        "{case}: expected {expected:?}, got {output:?}"
    );
}
