//! The registry of metrics, and its text.

use parking_lot::Mutex;
use prometheus_client::registry::Registry;
use std::sync::Arc;

/// The metrics of a process.
pub type Metrics = Arc<Mutex<Registry>>;

/// Converts OpenMetrics, the only format that the library writes, to Prometheus' text format 0.0.4.
/// There, the help and type of a counter have the same name as its samples, with `_total`, and no
/// other comments are allowed.
pub fn to_prometheus_text(open_metrics: &str) -> String {
    let mut text = String::with_capacity(open_metrics.len() + 1024);
    let mut help = "";

    for line in open_metrics.lines() {
        if let Some(name_and_help) = line.strip_prefix("# HELP ") {
            help = name_and_help;
        } else if let Some((name, kind)) = line
            .strip_prefix("# TYPE ")
            .and_then(|line| line.split_once(' '))
        {
            let suffix = if kind == "counter" { "_total" } else { "" };
            let help = help.strip_prefix(name).unwrap_or_default();
            text.push_str(&format!(
                "# HELP {name}{suffix}{help}\n# TYPE {name}{suffix} {kind}\n"
            ));
        } else if !line.starts_with('#') {
            text.push_str(line);
            text.push('\n');
        }
    }
    text
}
