//! Files that are generated from the code and checked in.

use parking_lot::Mutex;
use std::path::{Path, PathBuf};

/// Checks that `file` contains `text`. Under `cargo generate`, writes `text` to the file instead.
///
/// # Errors
/// A message for the developer, if the file is out of date or cannot be written.
pub fn check_file(file: &Path, text: &str) -> Result<(), String> {
    if std::fs::read_to_string(file).is_ok_and(|current| current == text) {
        return Ok(());
    }

    let name = file.display();
    if !is_generating() {
        return Err(format!("{name} is out of date: run `cargo generate`"));
    }
    std::fs::write(file, text).map_err(|error| format!("cannot write {name}: {error}"))
}

/// Whether this process runs under `cargo generate`.
pub fn is_generating() -> bool {
    std::env::var_os("HOOKS_GENERATE").is_some()
}

/// The path of a page in `docs/reference`.
pub fn reference_page(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("../../docs/reference")
        .join(name)
}

/// Like [`check_file`], for one section of a reference page: the lines between
/// `<!-- cargo generate: SECTION -->` and `<!-- end -->`. The rest of the page is written by hand.
///
/// # Errors
/// Also if the page lacks those two lines.
pub fn check_section(page: &str, section: &str, text: &str) -> Result<(), String> {
    // Tests of one process can write different sections of the same page.
    static WRITING: Mutex<()> = Mutex::new(());
    let _writing = WRITING.lock();

    let file = reference_page(page);
    let current = std::fs::read_to_string(&file).unwrap_or_default();
    let start = format!("<!-- cargo generate: {section} -->");
    let end = "<!-- end -->";

    let around = current
        .split_once(&start)
        .and_then(|(before, rest)| Some((before, rest.split_once(end)?.1)));
    let Some((before, after)) = around else {
        return Err(format!(
            "{}: add the lines `{start}` and `{end}`, then run `cargo generate`",
            file.display()
        ));
    };

    let expected = format!("{before}{start}\n\n{}\n\n{end}{after}", text.trim());
    check_file(&file, &expected)
}

/// [`check_file`] for a test. Panics instead of returning the error.
pub fn assert_current(file: impl AsRef<Path>, text: &str) {
    check_file(file.as_ref(), text).unwrap_or_else(|message| panic!("{message}"));
}

/// [`check_section`] for a test. Panics instead of returning the error.
pub fn assert_section_current(page: &str, section: &str, text: &str) {
    check_section(page, section, text).unwrap_or_else(|message| panic!("{message}"));
}

/// Formats a Markdown table.
pub fn table<const N: usize>(
    head: [&str; N],
    rows: impl IntoIterator<Item = [String; N]>,
) -> String {
    let mut text = format!("| {} |\n|{}\n", head.join(" | "), "---|".repeat(N));
    for row in rows {
        let cells = row.map(|cell| cell.replace('|', "\\|"));
        text += &format!("| {} |\n", cells.join(" | "));
    }
    text
}

/// A table of the metrics in an OpenMetrics text. Each metric must have a sample, which shows its
/// labels. `is_stable` has a value for each metric, and the stable ones come first in the table.
///
/// # Panics
/// If a dashboard, an alert rule or a guide names an unstable metric.
pub fn metrics_table(open_metrics: &str, is_stable: &[bool]) -> String {
    let users_of_metrics = read_users_of_metrics();
    let mut stable_rows = Vec::new();
    let mut unstable_rows = Vec::new();

    for (family, &is_stable) in open_metrics.split("# HELP ").skip(1).zip(is_stable) {
        let [name, kind, labels, meaning] = metric_row(family);
        if is_stable {
            stable_rows.push([name, kind, labels, meaning, "yes".to_owned()]);
            continue;
        }

        let is_used = users_of_metrics.contains(name.trim_matches('`'));
        assert!(!is_used, "{name} is in use, so remove its `#[unstable]`");
        unstable_rows.push([name, kind, labels, meaning, "no".to_owned()]);
    }

    let rows = stable_rows.into_iter().chain(unstable_rows);
    table(["metric", "type", "labels", "meaning", "stable"], rows)
}

/// The text of all dashboards, alert rules and guides.
fn read_users_of_metrics() -> String {
    let repository = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");

    let mut text = String::new();
    for folder in [
        "deploy/grafana",
        "deploy/prometheus",
        "docs/guides",
        "docs/operate",
    ] {
        for entry in std::fs::read_dir(repository.join(folder)).expect(folder) {
            let path = entry.expect(folder).path();
            if path.is_file() {
                text += &std::fs::read_to_string(path).expect("a text file");
            }
        }
    }
    text
}

/// Describes one metric. `family` is its part of the text, after `# HELP `.
fn metric_row(family: &str) -> [String; 4] {
    let mut lines = family.lines();
    let (name, help) = lines
        .next()
        .and_then(|line| line.split_once(' '))
        .expect("a name and a help text");
    let kind = lines
        .next()
        .and_then(|line| line.rsplit(' ').next())
        .expect("a type");
    let sample = lines.find(|line| !line.starts_with('#')).expect("a sample");

    let pairs = sample
        .split(['{', ','])
        .skip(1)
        .filter_map(|pair| pair.split_once('='));
    let labels: Vec<_> = pairs.map(|(label, _)| format!("`{label}`")).collect();

    let suffix = if kind == "counter" { "_total" } else { "" };
    [
        format!("`{name}{suffix}`"),
        kind.to_owned(),
        labels.join(", "),
        help.to_owned(),
    ]
}
