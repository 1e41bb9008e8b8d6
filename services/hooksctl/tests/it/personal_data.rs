//! Finding a person's data with `events list` and `events export`.

use crate::support::personal_data::{KEY, events, names, start};
use crate::support::relay::{TOKEN, assert_says};
use hooks_testkit::relay::ADMIN;

#[tokio::test]
async fn containing_finds_what_erase_finds_and_only_for_administrators() {
    let relay = start().await;

    for (command, expected) in [
        ("erase --dry-run", "demo/1 demo/3 old/1"),
        ("export", "demo/1 demo/3 old/1."),
        ("export old", "old/1."),
        ("export --until 1h", ""),
        ("list", "demo/3 old/1 demo/1"),
    ] {
        let command = format!("{command} --containing ada@example.com");
        let output = events(&relay, ADMIN, &command).await.expect_success();
        assert_eq!(names(&output), expected, "{command}");
        assert!(!output.stdout.contains(KEY), "{command}");

        let rejected = events(&relay, TOKEN, &command).await;
        assert_eq!(rejected.code(), 4, "{command}");
        assert_eq!(rejected.stdout.as_str(), "", "{command}");
    }

    let output = events(&relay, ADMIN, "list a=1 --containing ada").await;
    assert_says(&output, 2, &["only one of"]);
    let output = events(&relay, ADMIN, "list --type a --include-partial").await;
    assert_says(&output, 2, &["needs --containing"]);
}
