//! Requests `inspector.heartbeat_url` after each evaluation of the problems, as long as webhooks
//! are stored and an alert would arrive. A service such as Healthchecks notices when the requests
//! stop.
//!
//! Here, a *chat* is any subscription to `hooks.system`, which is how alerts reach people.

use super::store::SignsOfLife;
use crate::problems::Survey;
use hooks_core::config::SYSTEM_SOURCE;
use hooks_core::event::delivery::SubscriptionId;
use hooks_core::{ExposeSecret as _, Secret};
use hooks_inspector_api::problems::ProblemKind;
use hooks_net::https;
use hooks_net::remote::is_loopback;
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;
use url::Url;

/// The time limit for a heartbeat. It is much shorter than the 30 seconds between evaluations, so
/// that requests never pile up.
const TIMEOUT: Duration = Duration::from_secs(5);

/// Why a heartbeat was not sent or has failed. No variant may contain the URL, which is a secret.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
enum HeartbeatFailure {
    #[error("the database is a copy, or a restore that waits for `hooksctl admin after-restore`")]
    NotRealRelay,
    #[error("no ingest can store events")]
    CannotStore,
    #[error("no push-worker is running")]
    NoWorker,
    #[error("no subscription to {SYSTEM_SOURCE} works; set up alerts, or repair them")]
    NoChat,
    #[error("its URL did not respond within {} seconds", TIMEOUT.as_secs())]
    Timeout,
    #[error("its URL cannot be reached; check its host, the certificate and the firewall")]
    Unreachable,
    #[error("its URL responds with {0}; redirects are not followed")]
    Status(u16),
}

/// Sends heartbeats, and logs when they stop and begin again. Cheap to clone.
#[derive(Debug, Clone, Default)]
pub struct Heartbeat {
    last_failure: Arc<Mutex<Option<HeartbeatFailure>>>,
}

impl Heartbeat {
    /// Sends a heartbeat in the background, unless the relay can't store webhooks or send alerts.
    ///
    /// `broken_subscriptions` is the result of [`broken_subscriptions`].
    pub fn beat(
        &self,
        url: &Secret,
        signs: &SignsOfLife,
        broken_subscriptions: Option<&[SubscriptionId]>,
    ) {
        if !signs.is_evaluation_stored {
            return;
        }
        if let Err(failure) = check(signs, broken_subscriptions) {
            self.report(Err(failure));
            return;
        }

        let heartbeat = self.clone();
        let url = url.clone();
        tokio::spawn(async move { heartbeat.report(request(&url).await) });
    }

    fn report(&self, result: Result<(), HeartbeatFailure>) {
        let failure = result.err();
        if std::mem::replace(&mut *self.last_failure.lock(), failure) == failure {
            return;
        }

        match failure {
            Some(reason) => log::warn!("the heartbeat has stopped, because {reason}"),
            None => log::info!("the heartbeat is sent again"),
        }
    }
}

/// The alert subscriptions through which no alert would arrive. None if they could not be examined.
pub fn broken_subscriptions(survey: &Survey) -> Option<Vec<SubscriptionId>> {
    if survey
        .unreadable_sources
        .iter()
        .any(|name| name == SYSTEM_SOURCE)
    {
        return None;
    }

    let mut ids = Vec::new();
    for assessment in &survey.assessments {
        let problem = &assessment.problem;
        let stops_alerts = matches!(
            problem.kind,
            ProblemKind::AlertsUndelivered | ProblemKind::Quarantined
        );
        if stops_alerts && problem.needs_attention() {
            ids.extend(problem.subject.subscription_id.clone());
        }
    }
    Some(ids)
}

fn check(
    signs: &SignsOfLife,
    broken_subscriptions: Option<&[SubscriptionId]>,
) -> Result<(), HeartbeatFailure> {
    // The heartbeat of a copy would hide an outage of the original.
    if !signs.is_real_relay {
        return Err(HeartbeatFailure::NotRealRelay);
    }
    if !signs.can_store {
        return Err(HeartbeatFailure::CannotStore);
    }
    if !signs.has_worker {
        return Err(HeartbeatFailure::NoWorker);
    }

    let broken_subscriptions = broken_subscriptions.ok_or(HeartbeatFailure::NoChat)?;
    if signs
        .chats
        .iter()
        .all(|id| broken_subscriptions.contains(id))
    {
        return Err(HeartbeatFailure::NoChat);
    }
    Ok(())
}

async fn request(url: &Secret) -> Result<(), HeartbeatFailure> {
    let url = Url::parse(url.expose_secret()).map_err(|_| HeartbeatFailure::Unreachable)?;

    let mut builder = https::client_builder()
        .user_agent(concat!("hooks/", env!("CARGO_PKG_VERSION")))
        .redirect(reqwest::redirect::Policy::none())
        .timeout(TIMEOUT);
    if is_loopback(&url) {
        builder = builder.no_proxy();
    }
    let client = builder.build().map_err(|_| HeartbeatFailure::Unreachable)?;

    match client.get(url).send().await {
        Ok(response) if response.status().is_success() => Ok(()),
        Ok(response) => Err(HeartbeatFailure::Status(response.status().as_u16())),
        Err(error) if error.is_timeout() => Err(HeartbeatFailure::Timeout),
        Err(_) => Err(HeartbeatFailure::Unreachable),
    }
}
