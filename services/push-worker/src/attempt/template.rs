//! Passes a subscription and a stored event to `hooks_outgoing`, which builds the request.

use crate::attempt::credentials::{Credentials, Token};
use crate::attempt::sender::OutgoingRequest;
use hooks_core::event::Event;
use hooks_core::{ExposeSecret as _, FieldError, Secret};
use hooks_http1::Request;
use hooks_outgoing::{Draft, RequestPlan, SendReason, Signing, probe};
use hooks_push_api::settings::SubscriptionSettings;
use hooks_push_api::{Outcome, SigningScheme};
use hooks_verify::Locations;
use hooks_verify::mask::Secrets;
use time::OffsetDateTime;
use url::Url;

/// The maximum length of the URL that is stored with an attempt.
const MAX_STORED_URL_CHARS: usize = 2000;

/// How to build and authenticate the requests of a subscription.
#[derive(Debug)]
pub struct RequestTemplate {
    pub plan: RequestPlan,
    /// The headers and query parameters in which the source's webhooks carry credentials, now or
    /// under an earlier configuration.
    locations: Locations,
    pub credentials: Credentials,
    success_statuses: Vec<u16>,
}

impl RequestTemplate {
    /// Creates the template from decrypted settings, and from the signing secrets with the newest
    /// first.
    ///
    /// # Errors
    /// If the URL, the signing scheme or `tls` cannot be used. The message contains no secret.
    pub fn new(
        settings: &SubscriptionSettings,
        secrets: Vec<Secret>,
        locations: Locations,
    ) -> Result<Self, FieldError> {
        let SubscriptionSettings {
            url,
            signing,
            preserve_method,
            preserve_path,
            forward_credentials,
            keep_proxy_headers,
            success_statuses,
            // Read by `Credentials`.
            headers: _,
            basic_auth: _,
            oauth2: _,
            tls: _,
            // Read by other steps of a delivery, or by the SQL statements that claim deliveries.
            name: _,
            r#where: _,
            renew_signatures: _,
            max_in_flight: _,
            timeout: _,
            rate: _,
            ordered: _,
            ordering_key: _,
            debounce: _,
            on_failure: _,
            recorded_response_bytes: _,
            retry: _,
            transform: _,
            format: _,
        } = settings;

        let signing = compile_signing(signing, &secrets)?;
        let credentials = Credentials::new(settings)?;
        let plan = RequestPlan {
            url: Url::parse(url).map_err(|error| error.to_string())?,
            preserve_method: *preserve_method,
            preserve_path: *preserve_path,
            forward_credentials: *forward_credentials,
            keep_proxy_headers: *keep_proxy_headers,
            headers: credentials.headers(),
            signing,
            secrets,
        };

        Ok(Self {
            plan,
            locations,
            credentials,
            success_statuses: success_statuses.clone(),
        })
    }

    /// Returns what a response with this status means for the subscription.
    pub fn outcome(&self, status: u16) -> Outcome {
        if self.success_statuses.contains(&status) {
            Outcome::Succeeded
        } else {
            Outcome::from_status(status)
        }
    }

    /// Borrows a stored event in the form that `hooks_outgoing` takes.
    pub fn event<'a>(&'a self, event: &'a Event) -> hooks_outgoing::OutgoingEvent<'a> {
        hooks_outgoing::OutgoingEvent::new(event, &self.locations)
    }

    /// Creates a draft of the request for an event, without credentials or signatures. Fails if
    /// `preserve_path` is set and the event's path could lead outside the subscription's URL.
    pub fn draft(&self, event: &Event) -> Result<Draft, FieldError> {
        Draft::new(&self.event(event), &self.plan)
            .map_err(|error| format!("preserve_path cannot be applied: {error}").into())
    }

    /// Completes a draft with credentials and signatures. An error names the invalid part of the
    /// request, but never quotes its value.
    pub fn finish(
        &self,
        draft: Draft,
        token: Option<&Token>,
        event: &Event,
        send_reason: SendReason<'_>,
        now: OffsetDateTime,
    ) -> Result<OutgoingRequest, FieldError> {
        let bearer = token.map(|token| token.value.expose());
        let finished = draft.finish(&self.event(event), &self.plan, bearer, send_reason, now);
        let (url, request) = finished.map_err(|error| error.to_string())?;

        Ok(self.outgoing(url, request))
    }

    /// Builds a probe, which contains no event.
    pub fn probe(&self) -> OutgoingRequest {
        let url = self.plan.url.clone();
        let request = probe::request(&url);
        self.outgoing(url, request)
    }

    fn outgoing(&self, url: Url, request: Request) -> OutgoingRequest {
        OutgoingRequest {
            url,
            request,
            tls: self.credentials.tls.clone(),
            erasure_check: None,
            needed_body: None,
            error_recording: None,
        }
    }

    /// Returns the source's credentials in an event's body, which a response may repeat too.
    pub fn body_secrets(&self, event: &Event) -> Secrets {
        self.locations.secrets_in_body(&event.headers, &event.body)
    }

    /// Returns the secrets in a request that [`Credentials`] doesn't cover: the provider's
    /// credentials, and the signing secret, which some schemes send in plain text. They must be
    /// masked if the response repeats them, because non-administrators can read responses.
    pub fn other_secrets(&self, request: &Request) -> Secrets {
        let may_forward_secrets = self.plan.forward_credentials || self.plan.keep_proxy_headers;
        let mut secrets = if may_forward_secrets {
            self.locations.secrets_in(&request.target, &request.headers)
        } else {
            Secrets::default()
        };

        self.locations
            .add_weak_signatures(&mut secrets, &request.target, &request.headers);
        // Without `preserve_path`, the event's query is only in this header.
        if let Some(path) = hooks_core::event::header(&request.headers, "X-Hooks-Original-Path") {
            self.locations
                .add_weak_signatures(&mut secrets, &String::from_utf8_lossy(path), &[]);
        }

        if self.plan.signing.is_some() {
            for secret in &self.plan.secrets {
                secrets.add(secret.expose_secret());
            }
        }
        secrets
    }
}

/// Prepares the signer for a scheme. Returns None for the scheme `hooks`, which adds nothing
/// besides `X-Hooks-Signature`.
fn compile_signing(
    scheme: &SigningScheme,
    secrets: &[Secret],
) -> Result<Option<Signing>, FieldError> {
    let Some(preset) = scheme.preset() else {
        return Ok(None);
    };

    match Signing::preset(preset, secrets) {
        Ok(signing) => Ok(Some(signing)),
        Err(errors) => {
            let messages: Vec<String> = errors.into_iter().map(|error| error.message).collect();
            let reasons = messages.join("; ");
            Err(format!("the signing scheme `{scheme}` cannot be used: {reasons}").into())
        }
    }
}

/// Returns the URL to store with an attempt: truncated, and without query, fragment, user name and
/// password.
pub fn history_url(url: &str) -> String {
    let bare_url = match Url::parse(url) {
        Ok(mut url) => {
            url.set_query(None);
            url.set_fragment(None);
            let _ = url.set_username("");
            let _ = url.set_password(None);
            url.to_string()
        }
        Err(_) => url.split(['?', '#']).next().unwrap_or_default().to_owned(),
    };

    bare_url
        .chars()
        .filter(|c| !c.is_control())
        .take(MAX_STORED_URL_CHARS)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn url_in_history_has_no_query_or_user() {
        assert_eq!(
            history_url("https://u:p@example.com:8443/a?token=x#y"),
            "https://example.com:8443/a"
        );
        assert_eq!(history_url("not a url?token=x"), "not a url");
    }
}
