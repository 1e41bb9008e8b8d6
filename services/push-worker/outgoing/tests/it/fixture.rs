use bytes::Bytes;
use hooks_http1::Request;
use hooks_outgoing::script::{
    Error, Outcome, Runner, ScriptError, ScriptInput, ScriptRun, TransformedRequest,
};
use std::time::Duration;

pub const PROGRAM: &str = env!("CARGO_BIN_EXE_hooks-outgoing-test");
/// Longer than any test takes.
pub const PATIENCE: Duration = Duration::from_secs(120);

pub fn runner() -> Runner {
    hooks_outgoing::script::use_executable(PROGRAM);
    Runner::new()
}

/// A script that runs `statements` and returns its argument `w`. The statements start in line 1.
pub fn handler(statements: &str) -> String {
    format!("function handler(w) {{ {statements}; return w; }}")
}

/// An event and its subscription's URL, on which tests run scripts.
pub struct Event {
    pub request: Request,
    pub url: &'static str,
    pub base_url: &'static str,
    pub masked_target: &'static str,
}

impl Event {
    pub fn new(headers: &[(&str, &str)], body: impl Into<Bytes>) -> Self {
        let mut request = Request {
            method: "POST".into(),
            target: String::new(),
            headers: Vec::new(),
            body: body.into(),
        };
        for (name, value) in headers {
            request.add(name, value);
        }

        let url = "https://example.com/in?own=1";
        Self {
            request,
            url,
            base_url: url,
            masked_target: "/ingest/shop/eu?x=1&x=2&key=***",
        }
    }

    pub fn json(body: impl Into<Bytes>) -> Self {
        Self::new(&[("Content-Type", "application/json")], body)
    }

    /// The event of a subscription that preserves the path and forwards the sender's credentials.
    pub fn preserved() -> Self {
        Self {
            url: "https://example.com/in/eu?own=1&x=1&x=2&key=secret",
            ..Self::json("{}")
        }
    }

    pub async fn run_as(
        &self,
        runner: &Runner,
        key: &str,
        script: &str,
        wait: Duration,
    ) -> ScriptRun {
        let input = ScriptInput {
            request: &self.request,
            url: &self.url.parse().unwrap(),
            base_url: &self.base_url.parse().unwrap(),
            event_type: Some("order.paid"),
            event_id: "evt_1",
            masked_target: self.masked_target,
            is_credential: &|name| name.eq_ignore_ascii_case(b"x-token"),
        };
        runner.run(key, script, input, wait).await
    }

    pub async fn run(&self, script: &str) -> ScriptRun {
        self.run_as(&runner(), "a", script, PATIENCE).await
    }

    /// Runs a [`handler`] with these statements, and expects a request.
    pub async fn sent(&self, statements: &str) -> TransformedRequest {
        sent(self.run(&handler(statements)).await)
    }

    /// Runs a [`handler`] with these statements, and expects it to fail.
    pub async fn failure(&self, statements: &str) -> ScriptError {
        failure(self.run(&handler(statements)).await.result)
    }
}

#[track_caller]
pub fn sent(run: ScriptRun) -> TransformedRequest {
    match run.result {
        Ok(Outcome::Send(transformed)) => *transformed,
        other => panic!("expected a request: {other:?}"),
    }
}

#[track_caller]
pub fn failure<T: std::fmt::Debug>(result: Result<T, Error>) -> ScriptError {
    match result {
        Err(Error::Script(error)) => error,
        other => panic!("expected a failure of the script: {other:?}"),
    }
}

pub fn headers(request: &Request) -> Vec<String> {
    let text = String::from_utf8_lossy;
    request
        .headers
        .iter()
        .map(|(name, value)| format!("{}: {}", text(name), text(value)))
        .collect()
}
