//! The errors in a filter, each with its position.

/// What is wrong with one part of a filter.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{path}: {problem}")]
pub struct FilterError {
    /// The position in the filter, such as `where.body.amount.$gt`.
    pub path: String,
    /// What is wrong there, and what was expected.
    pub problem: String,
}

/// Everything that is wrong with a filter. There is at least one error.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{}", .0.iter().map(ToString::to_string).collect::<Vec<_>>().join("; "))]
pub struct FilterErrors(pub Vec<FilterError>);

impl FilterErrors {
    pub(crate) fn single(path: &str, problem: impl Into<String>) -> Self {
        Self(vec![FilterError {
            path: path.to_owned(),
            problem: problem.into(),
        }])
    }
}
