//! Reads the lines of an export.

use serde_json::Value;
use std::fs::File;
use std::io::{BufRead as _, BufReader};
use std::path::Path;

pub fn lines(file: &Path) -> impl Iterator<Item = Value> + use<> {
    let lines = BufReader::new(File::open(file).expect("the export")).lines();
    lines.map(|line| serde_json::from_str(&line.expect("a line")).expect("JSON"))
}

pub fn parsed(stdout: &str) -> Vec<Value> {
    stdout
        .lines()
        .map(|line| serde_json::from_str(line).expect(line))
        .collect()
}

pub fn sequences(stdout: &str) -> Vec<i64> {
    parsed(stdout)
        .iter()
        .filter_map(|line| line["sequence"].as_i64())
        .collect()
}
