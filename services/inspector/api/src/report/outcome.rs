//! The columns of a balance.

use hooks_core::text_enum;

text_enum! {
    /// What has become of an event for one subscription. Each event has exactly one outcome.
    EventOutcome {
        /// It has arrived, and nothing had failed before.
        Delivered = "delivered",
        /// It has arrived after a failure.
        Recovered = "recovered",
        /// It is in the backlog, being sent or being retried.
        Waiting = "waiting",
        /// It is no longer retried.
        GivenUp = "given_up",
        /// Somebody has cancelled or dismissed it.
        Cancelled = "cancelled",
        /// The subscription's filter has excluded it.
        FilteredOut = "filtered_out",
        /// It was erased, and has not arrived.
        Erased = "erased",
        /// A newer event has replaced it, with `debounce`.
        Replaced = "replaced",
        /// The subscription's script has cancelled it.
        Skipped = "skipped",
        /// The filter could not read it, and nobody has sent or dismissed it since.
        Unreadable = "unreadable",
        /// It came before the subscription began, or after it was deleted.
        NotSubscribed = "not_subscribed",
        /// No record says what has become of it, for example because the history was purged.
        Unknown = "unknown",
    }
}

impl EventOutcome {
    /// The outcomes of events that have not arrived although they should, or may not have.
    pub const UNSETTLED: [Self; 4] = [
        Self::Waiting,
        Self::GivenUp,
        Self::Unreadable,
        Self::Unknown,
    ];

    /// Its name on pages and in tables.
    pub fn title(self) -> &'static str {
        match self {
            Self::Delivered => "Delivered",
            Self::Recovered => "Recovered",
            Self::Waiting => "Waiting",
            Self::GivenUp => "Given up",
            Self::Cancelled => "Cancelled",
            Self::FilteredOut => "Filtered out",
            Self::Erased => "Erased",
            Self::Replaced => "Replaced",
            Self::Skipped => "Skipped",
            Self::Unreadable => "Unreadable",
            Self::NotSubscribed => "Not subscribed",
            Self::Unknown => "Unknown",
        }
    }

    /// Whether its column is shown even if no event has it.
    pub fn is_usual(self) -> bool {
        self <= Self::FilteredOut
    }
}
