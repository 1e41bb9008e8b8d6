//! Reads what `tail --json` prints.

use serde_json::Value;

pub fn parse_lines(output: &str) -> Vec<Value> {
    let lines = output.lines();
    lines
        .map(|line| serde_json::from_str(line).expect(line))
        .collect()
}
