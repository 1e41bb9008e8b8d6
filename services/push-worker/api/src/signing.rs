//! The setting `signing` of a subscription.

use hooks_core::FieldError;
use postgres_types::{FromSql, Type};
use serde::{Deserialize, Serialize};
use std::error::Error;
use std::fmt;

/// How the requests of a subscription are signed.
///
/// Any name deserializes, so that an older build can still show a subscription that uses a newer
/// preset. [`SubscriptionSettings::errors`](crate::settings::SubscriptionSettings::errors) reports
/// unknown names.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub enum SigningScheme {
    /// Adds only `X-Hooks-Signature`, and keeps the provider's signature.
    Hooks,
    /// Signs as the Standard Webhooks specification describes, with a secret in its format.
    StandardWebhooks,
    /// Signs as the provider with this preset does.
    Preset(String),
}

impl SigningScheme {
    /// Returns the scheme's name, as it is written in JSON, hooks.yaml and the database.
    pub fn as_str(&self) -> &str {
        match self {
            Self::Hooks => "hooks",
            Self::StandardWebhooks => "standard_webhooks",
            Self::Preset(name) => name,
        }
    }

    /// Returns the name of the preset that signs. The relay's own scheme has none.
    pub fn preset(&self) -> Option<&str> {
        match self {
            Self::Hooks => None,
            Self::StandardWebhooks | Self::Preset(_) => Some(self.as_str()),
        }
    }

    /// Whether requests keep the provider's original signature, which may be stale by the time they
    /// are sent.
    pub fn keeps_provider_signature(&self) -> bool {
        *self == Self::Hooks
    }

    /// Fails if this build does not know the preset.
    pub(crate) fn check(&self) -> Result<(), FieldError> {
        if let Self::Preset(name) = self
            && hooks_verify::preset(name).is_none()
        {
            let message = format!(
                "`{name}` is not a signing scheme: use hooks, standard_webhooks or a preset that \
                 can sign"
            );
            return Err(message.into());
        }
        Ok(())
    }
}

impl From<String> for SigningScheme {
    fn from(name: String) -> Self {
        match name.as_str() {
            "hooks" => Self::Hooks,
            "standard_webhooks" => Self::StandardWebhooks,
            _ => Self::Preset(name),
        }
    }
}

impl From<SigningScheme> for String {
    fn from(scheme: SigningScheme) -> Self {
        scheme.as_str().to_owned()
    }
}

impl fmt::Display for SigningScheme {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

impl<'a> FromSql<'a> for SigningScheme {
    fn from_sql(kind: &Type, raw: &'a [u8]) -> Result<Self, Box<dyn Error + Sync + Send>> {
        String::from_sql(kind, raw).map(Self::from)
    }

    fn accepts(kind: &Type) -> bool {
        <String as FromSql>::accepts(kind)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn every_name_keeps_its_spelling() {
        for (name, scheme) in [
            ("hooks", SigningScheme::Hooks),
            ("standard_webhooks", SigningScheme::StandardWebhooks),
            ("morse", SigningScheme::Preset("morse".to_owned())),
        ] {
            let read: SigningScheme = serde_json::from_value(json!(name)).expect("a scheme");

            assert_eq!(read, scheme);
            assert_eq!(json!(scheme), json!(name));
        }
    }
}
