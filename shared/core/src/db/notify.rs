//! The relay's NOTIFY channel, with which processes need not wait for their next poll. Losing a
//! notification delays events but loses none (migrations/README.md, "Channel").

use hooks_postgres::{Connection, Hint};

/// The channel's name.
pub const CHANNEL: &str = "hooks";

/// The content of a notification.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ChangeHint {
    /// These sources have new events.
    Sources(Vec<String>),
    /// Anything may have changed. This hint is sent for the payload `*`, and after every new
    /// connection.
    Everything,
    /// An operator requested a replay to listeners.
    Replay,
    /// An operator changed subscriptions or deliveries.
    Push,
    /// Tokens were revoked.
    Tokens,
    /// A managed source has changed.
    ManagedSources,
}

impl Hint for ChangeHint {
    const CHANNEL: &str = CHANNEL;
    const EVERYTHING: Self = Self::Everything;

    /// Parses a payload: comma-separated source names, `*`, or a keyword such as `!push`. Returns
    /// None for unknown keywords.
    fn parse(payload: &str) -> Option<Self> {
        match payload {
            "*" => Some(ChangeHint::Everything),
            "!replay" => Some(ChangeHint::Replay),
            "!push" => Some(ChangeHint::Push),
            "!tokens" => Some(ChangeHint::Tokens),
            "!sources" => Some(ChangeHint::ManagedSources),
            word if word.starts_with('!') => None,
            names => Some(ChangeHint::Sources(
                names
                    .split(',')
                    .filter(|n| !n.is_empty())
                    .map(str::to_owned)
                    .collect(),
            )),
        }
    }
}

hooks_postgres::statements! {
    /// The statement of [`notify`].
    pub NOTIFY = "select pg_notify($channel, $payload)";
}

/// Sends `payload` on the channel.
///
/// # Errors
/// If the connection is lost or read-only.
pub async fn notify(connection: &Connection, payload: &str) -> Result<(), tokio_postgres::Error> {
    connection
        .run(hooks_postgres::query!(NOTIFY {
            channel: CHANNEL,
            payload
        }))
        .await?;
    Ok(())
}

/// Sends a notification after a committed change. Only logs a failure, because processes also poll.
pub async fn notify_or_log(connection: &Connection, payload: &str) {
    if let Err(error) = notify(connection, payload).await {
        log::warn!(
            "cannot send a notification, so services see the change at their next poll: {error}"
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unknown_keywords_are_ignored() {
        assert_eq!(
            ChangeHint::parse("a,b"),
            Some(ChangeHint::Sources(vec!["a".into(), "b".into()]))
        );
        assert_eq!(ChangeHint::parse("*"), Some(ChangeHint::Everything));
        assert_eq!(ChangeHint::parse("!replay"), Some(ChangeHint::Replay));
        assert_eq!(ChangeHint::parse("!later"), None);
    }
}
