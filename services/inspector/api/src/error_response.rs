//! The body of an error response.

use hooks_core::text_enum;
use serde::{Deserialize, Deserializer, Serialize};
use utoipa::ToSchema;

/// The body of every response with a status of 400 or above.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[schema(as = Error)]
pub struct ErrorResponse {
    /// Why the request failed.
    pub error: ErrorDetail,
}

/// Why a request failed.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct ErrorDetail {
    /// The kind of the error.
    #[serde(deserialize_with = "deserialize_code")]
    pub code: ErrorCode,
    /// An explanation for users. It may change, so programs decide by `code`.
    pub message: String,
    /// The id under which the server's log lists the request.
    pub request_id: String,
}

/// Reads an error code. A code from a later version becomes [`ErrorCode::Unknown`].
fn deserialize_code<'de, D: Deserializer<'de>>(deserializer: D) -> Result<ErrorCode, D::Error> {
    let text = String::deserialize(deserializer)?;
    Ok(text.parse().unwrap_or(ErrorCode::Unknown))
}

text_enum! {
    /// The kind of an error. Later versions may add codes.
    ErrorCode {
        /// 400: a parameter or a member of the body is missing, unknown or invalid.
        Invalid = "invalid",
        /// 400: the connection failed while the body was sent.
        BrokenBody = "broken_body",
        /// 400: the approval grants no scope.
        NoScopes = "no_scopes",
        /// 400: the source is not configured.
        UnknownSource = "unknown_source",
        /// 400: the password is too short, too long or too easy to guess.
        WeakPassword = "weak_password",
        /// 401: the token or session is missing or has ended.
        Unauthorized = "unauthorized",
        /// 401: the token works again after its owner has signed in with single sign-on.
        SignInRequired = "sign_in_required",
        /// 401: wrong email address or password.
        InvalidCredentials = "invalid_credentials",
        /// 403: the caller may not do this.
        Forbidden = "forbidden",
        /// 403: the change does not come from a page of the inspector.
        Csrf = "csrf",
        /// 404: it does not exist, or the caller may not see it.
        NotFound = "not_found",
        /// 404: the source does not record rejected requests.
        RejectedNotRecorded = "rejected_not_recorded",
        /// 405: the header `Allow` lists the methods of this path.
        MethodNotAllowed = "method_not_allowed",
        /// 408: the body did not arrive in time.
        SlowBody = "slow_body",
        /// 409: the user is deactivated already.
        AlreadyDeactivated = "already_deactivated",
        /// 409: the delivery is not pending.
        DeliveryNotCancellable = "delivery_not_cancellable",
        /// 409: another account has this email address.
        EmailInUse = "email_in_use",
        /// 409: an event that the request needs is no longer in the log.
        EventExpired = "event_expired",
        /// 409: a step would delete or drop events that a subscription has not received.
        EventsUndelivered = "events_undelivered",
        /// 409: the retention would expire stored events, and `keep_stored_events` is not `false`.
        EventsWouldExpire = "events_would_expire",
        /// 409: the first request with this `Idempotency-Key` is still running.
        IdempotencyInProgress = "idempotency_in_progress",
        /// 409: the invite was used.
        InviteConsumed = "invite_consumed",
        /// 409: no active administrator would remain.
        LastAdmin = "last_admin",
        /// 409: hooks.yaml defines the source, so the API cannot change it.
        ManagedByFile = "managed_by_file",
        /// 409: hooks.yaml has `managed_sources: false`.
        ManagedSourcesOff = "managed_sources_off",
        /// 409: another subscription or source has this name.
        NameTaken = "name_taken",
        /// 409: there is no active administrator to sign in as.
        NoAdmin = "no_admin",
        /// 409: the account has no password to confirm with.
        NoPassword = "no_password",
        /// 409: the source has no `recover`, or is not active.
        NoRecovery = "no_recovery",
        /// 409: the pairing was approved or denied before.
        PairingNotPending = "pairing_not_pending",
        /// 409: the subscription of a step has changed since the client read it.
        PlanOutdated = "plan_outdated",
        /// 409: the inspector's encryption keys cannot decrypt the current secret.
        SecretUnreadable = "secret_unreadable",
        /// 409: a new verifier would erase secrets, and the request lacks `erase_secrets`.
        SecretsWouldBeErased = "secrets_would_be_erased",
        /// 409: the source was deleted. Creating it again needs `restore`.
        SourceDeleted = "source_deleted",
        /// 409: a source cannot change to or from `verifier: publish`.
        SourceKindFixed = "source_kind_fixed",
        /// 409: the source has ten valid secrets.
        TooManySecrets = "too_many_secrets",
        /// 409: there are 1,000 managed sources.
        TooManySources = "too_many_sources",
        /// 410: the content of the event was erased.
        EventErased = "event_erased",
        /// 410: the polled pairing was not approved and fetched in time.
        Expired = "expired",
        /// 410: the token of the pairing was fetched before.
        Fetched = "fetched",
        /// 410: the invite has expired or was revoked.
        InviteExpired = "invite_expired",
        /// 410: it is too late to approve the pairing.
        PairingExpired = "pairing_expired",
        /// 413: the body is too long.
        TooLarge = "too_large",
        /// 415: the body has the wrong `Content-Type`.
        MediaType = "media_type",
        /// 421: the inspector is not configured for this host name.
        WrongHost = "wrong_host",
        /// 422: the `Idempotency-Key` or the `action_id` was used for another request.
        IdempotencyMismatch = "idempotency_mismatch",
        /// 422: the inspector runs without `HOOKS_SECRET_KEYS`.
        NoSecretKeys = "no_secret_keys",
        /// 429: retry after the time in `Retry-After`.
        RateLimited = "rate_limited",
        /// 500: the log has details under the request id.
        Internal = "internal",
        /// 503: the request has waited too long for other work. Retry it after `Retry-After`.
        Busy = "busy",
        /// 503: the change has not finished in time, but goes on, so it may still take effect.
        StillRunning = "still_running",
        /// 503: the request takes longer than its time limit, and was stopped.
        TimeLimit = "time_limit",
        /// 503: the database does not respond.
        Unavailable = "unavailable",
        /// Never sent. Clients read every code that they do not know as this one.
        Unknown = "unknown",
    }
}
