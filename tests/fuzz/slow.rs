//! Runs the fuzzer on fixed cases.

use std::process::Command;

/// Every machine runs the same cases, so this fails only after a change. `.ci/run fuzz` tries new
/// ones.
#[test]
fn fixed_cases_have_no_finding() {
    let output = Command::new(env!("CARGO_BIN_EXE_fuzz"))
        .args(["--seed", "523533744629618623", "--cases", "10000"])
        .output()
        .expect("run the fuzzer");

    let stdout = String::from_utf8_lossy(&output.stdout);
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert_eq!(stdout, "10000 cases, no finding\n", "{stderr}");
}
