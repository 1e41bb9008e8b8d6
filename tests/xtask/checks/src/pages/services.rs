//! Generates the services' help in `commands.md`.

use hooks_testkit::generated::check_section;
use hooks_testkit::process::run;

use crate::Findings;

const PROGRAMS: [&str; 4] = [
    "hooks-ingest",
    "hooks-subscribe",
    "hooks-push-worker",
    "hooks-inspector",
];

pub async fn check() -> Findings {
    let mut text = String::new();
    for program in PROGRAMS {
        // A fixed width, whatever terminal runs the check.
        let output = run(program, &["-h"], &[("COLUMNS", "100")], b"").await;
        let help = output.expect_success().stdout;
        text += &format!("### {program}\n\n```text\n{help}```\n\n");
    }

    Findings::from_iter(check_section("commands.md", "services", &text).err())
}
