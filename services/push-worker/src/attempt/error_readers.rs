//! Extracts the error message from a receiver's error response, and masks secrets in it. That can
//! take a lot of CPU time, so it runs on blocking threads, where it doesn't delay deliveries.

use crate::attempt::recording::ErrorRecording;
use crate::attempt::sender::Response;
use hooks_outgoing::handler_error::HandlerError;
use hooks_verify::mask::Secrets;
use std::sync::Arc;
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout_at};

/// How many error responses a worker parses at once, so that one receiver's error pages can't
/// occupy all of the worker's cores.
const MAX_ERROR_READERS: usize = 2;

/// What is stored of a handler's error.
#[derive(Debug)]
pub struct RecordedError {
    pub response: Vec<u8>,
    /// A hash that is equal for responses with the same error, so that failures can be grouped.
    pub key: Option<i64>,
}

/// The secrets that a response may repeat.
#[derive(Debug)]
pub struct ResponseSecrets {
    /// The request's credentials, which nobody may see.
    pub credentials: Secrets,
    /// The parts of the URL's path, which only administrators may see. They stay in the stored
    /// response, but must not affect the error's grouping key, which other users see too.
    pub path: Secrets,
}

/// The permits to parse an error response, which all attempts of a worker share. Cheap to clone.
#[derive(Debug, Clone)]
pub struct ErrorReaders(Arc<Semaphore>);

impl Default for ErrorReaders {
    fn default() -> Self {
        Self(Arc::new(Semaphore::new(MAX_ERROR_READERS)))
    }
}

impl ErrorReaders {
    /// Extracts the error from a response. Gives up and returns None if no permit is free before
    /// the attempt's `deadline`, because the result must be recorded before the lease ends.
    pub async fn read(
        &self,
        recording: &ErrorRecording,
        response: Response,
        secrets: ResponseSecrets,
        deadline: Instant,
    ) -> Option<RecordedError> {
        let acquiring = timeout_at(deadline, self.0.clone().acquire_owned());
        let permit = acquiring.await.ok()?.ok()?;

        let max_stored_bytes = recording.max_stored_bytes;
        let reading = tokio::task::spawn_blocking(move || {
            let mask = |text: &str| secrets.credentials.mask(text);
            let error =
                HandlerError::find(&response.body, response.is_cut_off, max_stored_bytes, &mask);
            let key = error.key(&secrets.path);
            drop(permit);

            RecordedError {
                response: error.stored.into_bytes(),
                key,
            }
        });
        reading.await.ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn error_is_read_even_at_the_deadline_unless_all_readers_are_busy() {
        let readers = ErrorReaders::default();
        let recording = ErrorRecording::new(100, &[]).expect("a limit");
        let read = async || {
            let response = Response {
                body: "no id".into(),
                ..Response::default()
            };
            let secrets = ResponseSecrets {
                credentials: Secrets::default(),
                path: Secrets::default(),
            };
            let deadline = Instant::now();
            readers.read(&recording, response, secrets, deadline).await
        };

        assert_eq!(read().await.expect("an error").response, b"no id");

        let _busy = readers.0.acquire_many(MAX_ERROR_READERS as u32).await;
        assert!(read().await.is_none());
    }
}
