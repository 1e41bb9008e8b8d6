//! Decides what is stored of a response.

use hooks_outgoing::handler_error::is_error;

/// The maximum number of bytes that are stored of a response. The database schema has the same
/// limit.
pub const MAX_STORED_RESPONSE_BYTES: usize = 1024;

/// Which responses to a request are recorded as handler errors, and how much of them is stored.
#[derive(Debug, Clone)]
pub struct ErrorRecording {
    pub max_stored_bytes: usize,
    success_statuses: Vec<u16>,
}

impl ErrorRecording {
    /// Returns None if `max_stored_bytes` is 0, which means that recording is off.
    pub fn new(max_stored_bytes: usize, success_statuses: &[u16]) -> Option<Self> {
        if max_stored_bytes == 0 {
            return None;
        }

        Some(Self {
            max_stored_bytes,
            success_statuses: success_statuses.to_vec(),
        })
    }

    /// Whether this status is a handler's error. Successes and redirects are not.
    pub fn covers(&self, status: u16) -> bool {
        is_error(status) && !self.success_statuses.contains(&status)
    }
}
