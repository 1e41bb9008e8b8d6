//! Enums for the states and outcomes of push delivery. Check constraints in the database schema
//! list the same spellings.

use hooks_core::text_enum;

text_enum! {
    /// The state of a subscription.
    SubscriptionState {
        /// Workers deliver its events.
        Active = "active",
        /// Paused by an operator. Events wait.
        Paused = "paused",
        /// Stopped by an operator, or by a worker, which records why. Events wait.
        Disabled = "disabled",
        /// Kept only for the history of its deliveries.
        Deleted = "deleted",
    }
}

text_enum! {
    /// How an attempt ended.
    Outcome {
        /// Status 2xx or one of `success_statuses`, whatever happens to the body.
        Succeeded = "succeeded",
        /// Status 410: the receiver will never want this event.
        Gone = "gone",
        /// Any other status, including redirects.
        HttpError = "http_error",
        /// Connecting or the whole attempt took too long.
        Timeout = "timeout",
        /// There was no response. The error's kind says why.
        NetworkError = "network_error",
        /// The destination is not allowed, for example because its address is private.
        NotAllowed = "not_allowed",
        /// The relay could not build the request, or had an internal error.
        Unsendable = "unsendable",
    }
}

impl Outcome {
    /// Returns the outcome of a response with this HTTP status.
    pub const fn from_status(status: u16) -> Self {
        match status {
            200..=299 => Self::Succeeded,
            410 => Self::Gone,
            _ => Self::HttpError,
        }
    }
}

text_enum! {
    /// The cause of a network error, if the relay knows it.
    ErrorKind {
        /// The host name cannot be resolved.
        Dns = "dns",
        /// Nothing listens on the port.
        ConnectionRefused = "connection_refused",
        /// The TLS handshake failed.
        Tls = "tls",
        /// The receiver got the request, and closed the connection without a response.
        ConnectionClosed = "connection_closed",
    }
}

impl ErrorKind {
    /// Whether this error happens after the request was sent, so that the request may have caused
    /// it.
    pub fn follows_request(self) -> bool {
        self == Self::ConnectionClosed
    }
}

text_enum! {
    /// What set the time of a delivery's next attempt.
    DueReason {
        /// It has not been attempted yet.
        New = "new",
        /// The retry schedule.
        Schedule = "schedule",
        /// The receiver's `Retry-After` header.
        RetryAfter = "retry_after",
        /// A replay, a manual retry, or the receiver working again.
        Replay = "replay",
        /// A worker released its claim without sending a request.
        Released = "released",
    }
}

text_enum! {
    /// Why a subscription sends fewer concurrent requests than `max_in_flight` allows.
    WindowReason {
        /// The receiver responds with 429.
        RateLimited = "rate_limited",
        /// The receiver responds with server errors.
        ServerErrors = "server_errors",
        /// Requests time out or connections fail.
        NoResponse = "no_response",
        /// More concurrent requests made the receiver slower or less reliable.
        Slow = "slow",
        /// The window grows again after a pause.
        Recovering = "recovering",
    }
}

text_enum! {
    /// What happened to a provider's signature that was too old for the provider's SDK.
    SignatureRenewal {
        /// The relay signed the request again.
        Renewed = "renewed",
        /// It was sent unchanged, because the database has no secret for the source.
        SecretMissing = "secret_missing",
        /// It was sent unchanged, because the worker cannot decrypt the source's secret.
        SecretUnreadable = "secret_unreadable",
        /// It was sent unchanged, because the source's secret was revoked, and no remaining one
        /// verifies the event.
        SecretRevoked = "secret_revoked",
    }
}

text_enum! {
    /// What an ordered subscription does after a delivery has failed permanently.
    OnFailure {
        /// Continue with the next event.
        Continue = "continue",
        /// Disable the subscription.
        Stop = "stop",
    }
}
