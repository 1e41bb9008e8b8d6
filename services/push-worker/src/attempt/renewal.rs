//! Renews a provider's signature when it has become too old for the receiver to accept
//! (docs/concepts/guarantees.md#subscriptions-renew-old-signatures).
//!
//! Renewal needs the provider's secrets. Ingest *hands them over* by storing them, encrypted, in
//! the database, so a worker's copy can briefly be out of date.

use crate::store::StoredSubscription;
use hooks_core::event::Event;
use hooks_core::secrets::sealed::{Keyring, SecretLocation};
use hooks_core::sources::SourcesSnapshot;
use hooks_push_api::SignatureRenewal;
use hooks_verify::{Renewer, Request, signature_lifetime};
use serde_json::Value;
use std::sync::OnceLock;
use time::{Duration, OffsetDateTime};

/// How long ingest may take to hand over secrets after a change to a subscription or to ingest's
/// configuration.
const HANDOVER_TIME: Duration = Duration::MINUTE;

/// The delivery must wait, because ingest is probably about to hand over the provider's secrets.
#[derive(Debug)]
pub struct WaitForSecrets;

/// Decides which signatures of a subscription's events need renewal, and has the secrets to renew
/// them.
#[derive(Debug)]
pub struct Renewal {
    source: String,
    /// For each scheme, the age in seconds after which a signature needs renewal.
    renew_after: Value,
    /// The age beyond which a signature could expire during the attempt: its lifetime minus the
    /// attempt's timeout. None if the lifetime is unknown, or is no longer than the timeout.
    max_safe_age: Option<std::time::Duration>,
    keyring: Keyring,
    sealed_secrets: Option<Vec<u8>>,
    /// The signer that uses `sealed_secrets`, which are decrypted on first use.
    renewer: OnceLock<Result<Renewer, SignatureRenewal>>,
    /// When ingest read the secrets from its configuration. This time, `updated_at` and
    /// `revoked_at` are by the database's clock.
    configured_at: Option<OffsetDateTime>,
    /// When the subscription last changed or the secrets were revoked, whichever is later.
    updated_at: OffsetDateTime,
    revoked_at: Option<OffsetDateTime>,
    /// Whether the source still has the secret that replaced the revoked ones, without a rotation
    /// since.
    has_first_secret: bool,
}

impl Renewal {
    /// Prepares the renewals of a subscription. Returns None if it renews no signatures.
    pub fn new(
        stored: &StoredSubscription,
        keyring: &Keyring,
        sources: &SourcesSnapshot,
        timeout: std::time::Duration,
    ) -> Option<Self> {
        let settings = &stored.columns.settings;
        let has_scheme = stored
            .renew_after
            .as_object()
            .is_some_and(|schemes| !schemes.is_empty());
        let wants_renewal =
            settings.renew_signatures && settings.signing.keeps_provider_signature();
        if !has_scheme || !wants_renewal {
            return None;
        }

        let updated_at = match stored.secrets_revoked_at {
            Some(revoked_at) => revoked_at.max(stored.updated_at),
            None => stored.updated_at,
        };

        let source = sources.get(&stored.source);
        let max_safe_age = match source.and_then(|source| signature_lifetime(&source.verifier)) {
            Some(lifetime) if timeout < lifetime => lifetime.checked_sub(timeout),
            _ => None,
        };

        Some(Self {
            source: stored.source.clone(),
            renew_after: stored.renew_after.clone(),
            max_safe_age,
            keyring: keyring.clone(),
            sealed_secrets: stored.for_renewal.clone(),
            renewer: OnceLock::new(),
            configured_at: stored.configured_at,
            updated_at,
            revoked_at: stored.secrets_revoked_at,
            has_first_secret: stored.has_first_secret,
        })
    }

    /// Returns the signer that uses the provider's secrets, or the reason why they are unavailable.
    pub fn renewer(&self) -> Result<&Renewer, SignatureRenewal> {
        let renewer = self.renewer.get_or_init(|| self.decrypt_secrets());
        renewer.as_ref().map_err(|reason| *reason)
    }

    fn decrypt_secrets(&self) -> Result<Renewer, SignatureRenewal> {
        let Some(sealed) = &self.sealed_secrets else {
            return Err(SignatureRenewal::SecretMissing);
        };

        let location = SecretLocation::for_renewal(&self.source);
        match self.keyring.open(sealed, location) {
            Ok(secrets) => Ok(Renewer::read(&secrets)),
            Err(_) => Err(SignatureRenewal::SecretUnreadable),
        }
    }

    /// Whether the subscription was changed, or the secrets were revoked, so recently that ingest
    /// may not have noticed yet.
    pub fn has_changed_recently(&self, database_now: OffsetDateTime) -> bool {
        database_now - self.updated_at < HANDOVER_TIME
    }

    /// Whether an event that matches none of the current secrets may have been signed with a
    /// revoked secret, and so may be forged.
    ///
    /// Such an event is harmless if its secret was merely rotated out later. That is certain only
    /// if there has been a rotation since the revocation, and the event arrived after ingest had
    /// noticed the revocation.
    fn may_be_forged(&self, event: &Event) -> bool {
        let Some(revoked_at) = self.revoked_at else {
            return false;
        };
        self.has_first_secret || event.received_at < revoked_at + HANDOVER_TIME
    }

    /// Whether the event's signature may be too old for the provider's SDK by the time that the
    /// handler gets the request.
    fn is_stale(&self, event: &Event, scheme: i64, now: OffsetDateTime) -> bool {
        let Some(signed_at) = event.provider_timestamp else {
            return false;
        };
        let Some(max_age_seconds) = self.renew_after[scheme.to_string()].as_f64() else {
            return false;
        };

        let age = now - signed_at;
        let expires_in_attempt = self.max_safe_age.is_some_and(|limit| age > limit);
        age.as_seconds_f64() > max_age_seconds || expires_in_attempt
    }

    /// Renews the signature in the event's headers if it is stale. `scheme` identifies the
    /// signature scheme with which ingest verified the event. Returns None if the signature needs
    /// no renewal, or must not be renewed.
    pub fn renew(
        &self,
        event: &mut Event,
        scheme: Option<i64>,
        claimed_at: OffsetDateTime,
        now: OffsetDateTime,
    ) -> Result<Option<SignatureRenewal>, WaitForSecrets> {
        let Some(scheme) = scheme else {
            return Ok(None);
        };
        if !self.is_stale(event, scheme, now) {
            return Ok(None);
        }
        // An operator can replay the events of any source to a subscription, but these secrets may
        // only sign events of the subscription's own source.
        if event.source != self.source {
            return Ok(None);
        }

        let target = String::from_utf8_lossy(&event.target);
        let request = Request {
            method: &event.method,
            target: &target,
            headers: &event.headers,
            body: &event.body,
            remote_addr: None,
        };
        let renewed = self.renewer().and_then(|renewer| {
            renewer
                .renew(scheme, &request, now)
                .ok_or(SignatureRenewal::SecretMissing)
        });

        // Ingest may have verified the event with a secret that it has not handed over yet.
        let secrets_may_be_outdated = claimed_at - event.received_at < HANDOVER_TIME
            && self.configured_at < Some(event.received_at);

        let renewed = match renewed {
            Ok(renewed) => renewed,
            Err(reason @ SignatureRenewal::SecretUnreadable) => return Ok(Some(reason)),
            Err(_) if secrets_may_be_outdated || self.has_changed_recently(claimed_at) => {
                return Err(WaitForSecrets);
            }
            Err(reason) => return Ok(Some(reason)),
        };

        if !renewed.has_same_secret {
            if secrets_may_be_outdated {
                return Err(WaitForSecrets);
            }
            if self.may_be_forged(event) {
                return Ok(Some(SignatureRenewal::SecretRevoked));
            }
        }

        event.headers = renewed.headers;
        Ok(Some(SignatureRenewal::Renewed))
    }
}
