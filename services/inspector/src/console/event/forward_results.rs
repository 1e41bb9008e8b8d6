//! Reads what `hooksctl forward` has reported for an event.

use crate::http::RequestContext;
use crate::http::error::Error;
use crate::sources::forwarders;
use crate::sources::store::forward_results::{self, ForwardRequest, ReportedResult};
use hooks_core::event::Event;
use hooks_inspector_api::sources::Listener;
use hooks_postgres::Connection;

/// How long after a replay the page keeps polling quickly for its result. The forwarder itself
/// waits 30 seconds for the handler's response.
const WATCH_SECONDS: f64 = 60.0;

/// A forward result as the caller may see it. Only its owner and administrators get the text of the
/// response.
#[derive(Debug)]
pub struct VisibleResult {
    pub reported: ReportedResult,
    /// The forwarder's display name, such as `Your laptop`.
    pub name: String,
    pub is_own: bool,
}

/// What has happened to an event on the laptops of developers.
#[derive(Debug)]
pub struct ForwardResults {
    /// The results of all forwarders, oldest first.
    pub results: Vec<VisibleResult>,
    /// The caller's last "Replay to my laptop", if no result has been reported for it.
    pub unanswered: Option<ForwardRequest>,
}

impl ForwardResults {
    pub async fn read(
        context: &RequestContext,
        db: &Connection,
        event: &Event,
    ) -> Result<Self, Error> {
        let Event {
            source, sequence, ..
        } = event;

        let mut results = Vec::new();
        for mut reported in forward_results::results(db, source, *sequence).await? {
            let is_own = forwarders::is_own(context, reported.owner_id, &reported.token_name);
            if !is_own && !context.caller.is_admin() {
                reported.response = None;
            }
            let name = forwarders::name(
                is_own,
                reported.owner_email.as_deref(),
                &reported.token_name,
            );
            results.push(VisibleResult {
                reported,
                name,
                is_own,
            });
        }

        let user_id = context.caller.user_id();
        let built_in_tokens = forwarders::built_in_tokens(context);
        let request =
            forward_results::newest_request(db, source, *sequence, user_id, built_in_tokens)
                .await?;
        let unanswered = request.filter(|request| {
            !results
                .iter()
                .any(|result| answers(&result.reported, request))
        });
        Ok(Self {
            results,
            unanswered,
        })
    }

    /// Whether the caller has just sent the event, and its result is still to come.
    pub fn is_awaited(&self) -> bool {
        self.unanswered
            .as_ref()
            .is_some_and(|request| request.age_seconds < WATCH_SECONDS)
    }

    /// Whether the caller's laptop has reported a result, or was asked for one.
    pub fn has_own(&self) -> bool {
        self.unanswered.is_some() || self.results.iter().any(|result| result.is_own)
    }

    /// Whether this listener has reported a result for the event.
    pub fn has_result_of(&self, listener: &Listener) -> bool {
        self.results.iter().any(|VisibleResult { reported, .. }| {
            reported.token_id == listener.token_id
                && Some(&reported.target) == listener.forward_target.as_ref()
        })
    }

    /// The newest result of each forwarder of the caller, oldest first.
    pub fn newest_own(&self) -> Vec<&ReportedResult> {
        let mut newest: Vec<&ReportedResult> = Vec::new();
        for result in self.results.iter().filter(|result| result.is_own) {
            newest.retain(|earlier| earlier.target != result.reported.target);
            newest.push(&result.reported);
        }
        newest
    }
}

/// Whether `result` is the forwarder's report about the replay that `request` asked for.
fn answers(result: &ReportedResult, request: &ForwardRequest) -> bool {
    let is_same_forward = result.token_id == request.token_id && result.target == request.target;
    is_same_forward && result.is_replay && result.reported_at > request.requested_at
}
