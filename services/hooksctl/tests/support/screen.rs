//! What a command shows in a terminal of 80 columns. Times, ids and other values that differ from
//! run to run are masked.

use hooks_testkit::TIMEOUT;
use hooks_testkit::process::{Launch, Service};
use regex::{Captures, Regex};

pub const COLUMNS: u16 = 80;

/// Runs a command in a terminal to its end. Returns the exit code and what the terminal shows.
pub async fn run(launch: Launch) -> (i32, String) {
    let running = launch.env("TZ", noon()).terminal(COLUMNS).start();
    let code = running
        .wait_exit(TIMEOUT)
        .await
        .code()
        .expect("an exit code");
    (code, shown(&running))
}

/// A time zone in which it is about noon, so that the times of the test are all on one day.
fn noon() -> String {
    // POSIX counts hours to the west.
    format!(
        "<noon>{}",
        i32::from(time::OffsetDateTime::now_utc().hour()) - 12
    )
}

/// What the terminal of a running command shows. Panics if a line is wider than the terminal.
pub fn shown(running: &Service) -> String {
    let screen = running.logs();
    for line in screen.lines() {
        assert!(
            line.chars().count() <= usize::from(COLUMNS),
            "this line wraps: {line}\n{screen}"
        );
    }
    masked(&screen)
}

fn masked(screen: &str) -> String {
    let masks = [
        (r"\b\d\d:\d\d:\d\d\b", "hh:mm:ss"),
        (r"\b(dlv|evt|sub|sample)_[0-9a-z]{26}\b", "${1}_ID"),
        (r"whsec_[A-Za-z0-9+/]+=*", "whsec_SECRET"),
        (r"\b[0-9a-f]{64}\b", "SHA"),
        (r"(127\.0\.0\.1|localhost):\d+", "localhost:PORT"),
        (r"v1,[A-Za-z0-9+/]+=*", "v1,SIGNATURE"),
        (r"\b1[0-9]{9}\b", "UNIX"),
        (r"port \d+", "port PORT"),
        (r"\bcode=[A-Z0-9-]+", "code=CODE"),
        (r"\bkey=[a-z0-9]+", "key=KEY"),
        (r"PostgreSQL [0-9.]+", "PostgreSQL VERSION"),
        (r"\bin \d+(\.\d)? (s|min)\b", "in N s"),
    ];

    // Text on the right stays in its column, also after ten seconds.
    let column = Regex::new(r"in (\d+\.\d) s( {2,})").expect("a pattern");
    let as_short = |captures: &Captures<'_>| {
        format!(
            "in 1.0 s{:1$}",
            "",
            captures[1].len() + captures[2].len() - 3
        )
    };
    let mut text = column.replace_all(screen.trim_end(), as_short).into_owned();

    for (pattern, mask) in masks {
        text = Regex::new(pattern)
            .expect(pattern)
            .replace_all(&text, mask)
            .into_owned();
    }

    // Durations are aligned on the right.
    let duration = Regex::new(r" +<?\d+(\.\d)? m?s\b").expect("a pattern");
    duration.replace_all(&text, mask_duration).into_owned()
}

/// Replaces a duration by `N ms`. In a column, the mask is as wide as what it replaces.
fn mask_duration(captures: &Captures<'_>) -> String {
    let padded_duration = &captures[0];
    if !padded_duration.starts_with("  ") {
        return " N ms".to_owned();
    }

    let width = padded_duration.len();
    format!("{:>width$}", "N ms")
}
