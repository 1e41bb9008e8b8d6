//! The worker's README quotes real statements, so it must change with them.

use std::fs;

use crate::Findings;
use crate::repository::root;

const FOLDER: &str = "services/push-worker";

/// Checks that each SQL block after `<!-- from PATH -->` is in that file, apart from white space.
pub fn check() -> Findings {
    let read = |path: &str| fs::read_to_string(root().join(FOLDER).join(path)).unwrap_or_default();
    let mut findings = Findings::new();

    for block in read("README.md").split("<!-- from ").skip(1) {
        let (path, rest) = block.split_once(" -->\n```sql").unwrap_or((block, ""));
        let quote = rest.split("```").next().unwrap_or_default();

        if quote.is_empty() || !words(&read(path)).contains(&words(quote)) {
            findings.push(format!(
                "{FOLDER}/README.md: {path} no longer contains {quote}"
            ));
        }
    }
    findings
}

fn words(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}
