//! Updates the counts of failures, as a worker would.

/// Counts the rows with the type `a` in the text of the Failures tab.
pub fn count_failures(text: &str) -> usize {
    text.matches(" a Given up: ").count() + text.matches(" a Retrying: ").count()
}
