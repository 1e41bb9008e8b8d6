//! Handles `HEAD /healthz`. Our Caddyfile sends this probe before it forwards a webhook.
//!
//! If ingest closes a connection just as the proxy sends a webhook, the proxy can't retry that
//! webhook, but it can retry a probe. So a stopping process first fails all new probes, and keeps
//! its port open for the webhooks whose probes have already passed.

use actix_web::web::Data;
use actix_web::{HttpRequest, HttpResponse};
use parking_lot::Mutex;
use std::time::Duration;
use tokio::time::{Instant, sleep_until};

/// The maximum time between a probe and its webhook. The proxy needs one round trip for that.
const FOLLOW_TIME: Duration = Duration::from_millis(500);

/// Tracks whether probes still pass, and when the last one did.
#[derive(Debug, Default)]
pub struct ProxyProbes(Mutex<ProbeState>);

#[derive(Debug, Default)]
struct ProbeState {
    last_passed_at: Option<Instant>,
    is_closed: bool,
}

impl ProxyProbes {
    /// Fails all further probes, and waits for the webhook that follows the last successful probe.
    pub async fn close(&self) {
        self.0.lock().is_closed = true;

        let last_passed_at = self.0.lock().last_passed_at;
        if let Some(passed_at) = last_passed_at {
            sleep_until(passed_at + FOLLOW_TIME).await;
        }
    }
}

/// Responds to a probe with 200, or closes its connection if the process is stopping.
pub async fn respond(request: HttpRequest, probes: Data<ProxyProbes>) -> HttpResponse {
    let mut state = probes.0.lock();
    if state.is_closed {
        // Caddy repeats a request only if it gets no response.
        hooks_server::disconnect(&request);
        return HttpResponse::ServiceUnavailable().finish();
    }

    state.last_passed_at = Some(Instant::now());
    HttpResponse::Ok().finish()
}
