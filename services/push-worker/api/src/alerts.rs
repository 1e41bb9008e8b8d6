//! The formats of alerts, and the URLs of the chat services that need them
//! (docs/design/requests.md#chat-formats).

use hooks_core::text_enum;
use url::Url;

text_enum! {
    /// The body of the alerts that a subscription to `hooks.system` sends.
    #[derive(Default)]
    AlertFormat {
        /// The format of the chat service that the URL belongs to, otherwise `json`.
        #[default]
        Auto = "auto",
        /// The event as it is stored.
        Json = "json",
        /// A Slack message. Mattermost, Rocket.Chat, Webex and Zulip accept it too.
        Slack = "slack",
        /// A Discord message.
        Discord = "discord",
        /// An Adaptive Card for Microsoft Teams.
        Teams = "teams",
        /// A Google Chat message.
        GoogleChat = "google_chat",
    }
}

/// The URLs of chat services. Each entry has a domain, which includes its subdomains, and a part of
/// the path. The first match counts.
const CHAT_URLS: [(&str, &str, AlertFormat); 14] = [
    ("hooks.slack.com", "/", AlertFormat::Slack),
    ("hooks.slack-gov.com", "/", AlertFormat::Slack),
    ("cloud.mattermost.com", "/hooks/", AlertFormat::Slack),
    ("rocket.chat", "/hooks/", AlertFormat::Slack),
    ("webexapis.com", "/webhooks/incoming/", AlertFormat::Slack),
    ("discord.com", "/slack/", AlertFormat::Slack),
    ("discordapp.com", "/slack/", AlertFormat::Slack),
    ("discord.com", "/webhooks/", AlertFormat::Discord),
    ("discordapp.com", "/webhooks/", AlertFormat::Discord),
    ("api.powerplatform.com", "/workflows/", AlertFormat::Teams),
    ("logic.azure.com", "/triggers/manual/", AlertFormat::Teams),
    ("logic.azure.us", "/triggers/manual/", AlertFormat::Teams),
    ("webhook.office.com", "/", AlertFormat::Teams),
    ("chat.googleapis.com", "/spaces/", AlertFormat::GoogleChat),
];
/// Zulip is recognised by this path alone, whatever the host.
const ZULIP_PATH: &str = "/api/v1/external/slack_incoming/";

impl AlertFormat {
    /// Returns the name that pages and commands show.
    pub fn title(self) -> &'static str {
        match self {
            Self::Auto => "Detect from the URL",
            Self::Json => "JSON",
            Self::Slack => "Slack",
            Self::Discord => "Discord",
            Self::Teams => "Microsoft Teams",
            Self::GoogleChat => "Google Chat",
        }
    }

    /// Returns the format of the chat service that a URL belongs to, if any.
    pub(super) fn detect(url: &str) -> Option<Self> {
        let url = Url::parse(url).ok()?;
        let host = format!(".{}", url.host_str()?.trim_end_matches('.'));
        let path = format!("{}/", url.path());

        for (domain, path_part, format) in CHAT_URLS {
            if host.ends_with(&format!(".{domain}")) && path.contains(path_part) {
                return Some(format);
            }
        }

        if path.contains(ZULIP_PATH) {
            return Some(Self::Slack);
        }
        None
    }
}
