//! The API routes with which `hooksctl login` starts a pairing and polls for its token.

use crate::accounts::device;
use crate::http::error::Error;
use crate::http::{Json, OkOrAccepted, OptionalJson, RequestContext};
use crate::state::AppState;
use hooks_core::ExposeSecret as _;
use hooks_inspector_api::accounts::{
    PairingCodes, PairingState, PollPairingRequest, PollPairingResponse, StartPairingRequest,
};

pub(crate) async fn start(
    context: RequestContext,
    OptionalJson(input): OptionalJson<StartPairingRequest>,
) -> Result<Json<PairingCodes>, Error> {
    let scopes = device::requested_scopes(&input.scopes.unwrap_or_default(), input.admin)?;
    let codes = device::start(&context.state, &context.incoming, scopes).await?;

    let uri = format!("{}/device", context.incoming.base_url(&context.state));
    let view = PairingCodes {
        subscribe_url: subscribe_url(&context.state),
        ingest_url: ingest_url(&context.state),
        verification_uri_complete: format!("{uri}?user_code={}", codes.user_code),
        verification_uri: uri,
        device_code: codes.device_code,
        user_code: codes.user_code,
        interval: device::POLL_INTERVAL_SECONDS,
        expires_in: device::LIFETIME_SECONDS,
    };
    Ok(Json(view))
}

/// The address at which the command line reaches the subscribe service, if it is known.
///
/// An explicit setting wins. `hooksctl dev` runs each service on its own port. Otherwise all
/// services are expected behind `public_url`.
fn subscribe_url(state: &AppState) -> Option<String> {
    let configured_url = state.config.inspector.subscribe_url.clone();
    configured_url
        .or_else(|| state.dev.as_ref()?.subscribe_url.clone())
        .or_else(|| state.config.public_url.clone())
}

/// The address at which the command line reaches ingest, if it is known.
fn ingest_url(state: &AppState) -> Option<String> {
    let dev_url = state.dev.as_ref().and_then(|dev| dev.ingest_url.clone());
    dev_url.or_else(|| state.config.ingest_url.clone())
}

pub(crate) async fn poll(
    context: RequestContext,
    Json(input): Json<PollPairingRequest>,
) -> Result<OkOrAccepted<PollPairingResponse>, Error> {
    match device::poll(&context.state, &context.incoming, &input.device_code).await? {
        device::PollOutcome::Pending => Ok(OkOrAccepted::Accepted(PollPairingResponse {
            status: Some(PairingState::Pending),
            ..PollPairingResponse::default()
        })),
        device::PollOutcome::Ready {
            token,
            user_id,
            scopes,
        } => {
            let view = PollPairingResponse {
                status: None,
                token: Some(token.expose_secret().to_owned()),
                user_id: Some(user_id),
                name: Some("device-pairing".to_owned()),
                scopes: Some(scopes),
            };
            Ok(OkOrAccepted::Ok(view))
        }
    }
}
