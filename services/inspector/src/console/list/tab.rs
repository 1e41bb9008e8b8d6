//! Which tab of the list is meant.

use hooks_inspector_api::events::PushFilter;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Tab {
    All,
    Failed,
    Pending,
    Delivered,
    Cancelled,
    /// The events of Failed, Pending and Cancelled together. Only links lead here.
    Undelivered,
    /// The events without any delivery. Only an address leads here.
    NotPushed,
}

impl Tab {
    pub const ALWAYS_SHOWN: [Self; 5] = [
        Self::All,
        Self::Failed,
        Self::Pending,
        Self::Delivered,
        Self::Cancelled,
    ];

    pub fn of(push: Option<PushFilter>) -> Self {
        match push {
            None => Self::All,
            Some(PushFilter::Failed) => Self::Failed,
            Some(PushFilter::Pending) => Self::Pending,
            Some(PushFilter::Delivered) => Self::Delivered,
            Some(PushFilter::Cancelled) => Self::Cancelled,
            Some(PushFilter::Undelivered) => Self::Undelivered,
            Some(PushFilter::None) => Self::NotPushed,
        }
    }

    /// Its name, and the value of `push`.
    pub fn words(self) -> (&'static str, Option<&'static str>) {
        match self {
            Self::All => ("All", None),
            Self::Failed => ("Failed", Some("failed")),
            Self::Pending => ("Pending", Some("pending")),
            Self::Delivered => ("Delivered", Some("delivered")),
            Self::Cancelled => ("Cancelled", Some("cancelled")),
            Self::Undelivered => ("Undelivered", Some("undelivered")),
            Self::NotPushed => ("Not pushed", Some("none")),
        }
    }

    pub fn name(self) -> &'static str {
        self.words().0
    }

    /// Whether its rows are events. Otherwise, each is one event for one subscription.
    pub fn lists_events(self) -> bool {
        !matches!(self, Self::Failed | Self::Pending)
    }
}
