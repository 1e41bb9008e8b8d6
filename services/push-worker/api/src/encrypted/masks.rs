//! Masks secrets as `***` in API responses, and restores the stored secret where an API request
//! contains `***`.

use super::{EncryptedSettings, MASK, SecretText};
use crate::settings::SubscriptionSettings;
use hooks_core::FieldError;
use url::Url;

/// One secret in a subscription's settings.
struct SecretField<'a> {
    /// Where it is in the settings, such as `headers.X-Api-Key`.
    path: String,
    /// Whether OAuth2 token requests use it.
    goes_to_token_url: bool,
    secret: &'a mut SecretText,
}

impl<'a> SecretField<'a> {
    fn for_receiver(path: impl Into<String>, secret: &'a mut SecretText) -> Self {
        Self {
            path: path.into(),
            goes_to_token_url: false,
            secret,
        }
    }

    fn for_token_url(path: impl Into<String>, secret: &'a mut SecretText) -> Self {
        Self {
            path: path.into(),
            goes_to_token_url: true,
            secret,
        }
    }

    /// Whether the secret is at this path. Only header names are compared case-insensitively.
    fn has_path(&self, path: &str) -> bool {
        if path.starts_with("headers.") {
            self.path.eq_ignore_ascii_case(path)
        } else {
            self.path == path
        }
    }
}

impl EncryptedSettings {
    /// Returns a copy with [`MASK`] in place of every secret.
    pub fn masked(&self) -> Self {
        let mut masked = self.clone();
        for SecretField { secret, .. } in masked.secrets_mut() {
            *secret = MASK.into();
        }
        masked
    }

    /// Lists every secret of the settings.
    fn secrets_mut(&mut self) -> Vec<SecretField<'_>> {
        let Self {
            headers,
            basic_auth,
            oauth2,
            tls,
            transform: _,
        } = self;
        let mut fields = Vec::new();

        for (name, value) in headers.iter_mut().flatten() {
            let path = super::checks::header_field(name);
            fields.push(SecretField::for_receiver(path, value));
        }
        if let Some(auth) = basic_auth {
            let password = &mut auth.password;
            fields.push(SecretField::for_receiver("basic_auth.password", password));
        }

        if let Some(oauth2) = oauth2 {
            let secret = &mut oauth2.client_secret;
            fields.push(SecretField::for_token_url("oauth2.client_secret", secret));
            for (name, value) in &mut oauth2.params {
                let path = format!("oauth2.params.{name}");
                fields.push(SecretField::for_token_url(path, value));
            }
        }
        if let Some(tls) = tls
            && let Some(key) = &mut tls.key
        {
            // Token requests use the client certificate, as requests to the receiver do.
            fields.push(SecretField::for_token_url("tls.key", key));
        }

        fields
    }
}

impl SubscriptionSettings {
    /// Replaces every [`MASK`] with the secret that `stored` has in the same field.
    ///
    /// # Errors
    /// One error for each mask that has no stored secret, or whose secret would be sent to a new
    /// origin. Without the second rule, anybody who may edit a subscription could read its secrets
    /// by changing the URL to their own server.
    pub fn unmasked(self, stored: &SubscriptionSettings) -> Result<Self, Vec<FieldError>> {
        let has_new_origin = !is_same_origin(&self.url, &stored.url);
        let has_new_token_origin = match (&self.oauth2, &stored.oauth2) {
            (Some(new), Some(old)) => !is_same_origin(&new.token_url, &old.token_url),
            (Some(_), None) => true,
            (None, _) => false,
        };

        let mut new_settings = self.encrypted();
        let mut old_settings = stored.encrypted();
        let old_fields = old_settings.secrets_mut();

        let mut errors = Vec::new();
        for field in new_settings.secrets_mut() {
            if !field.secret.is_mask() {
                continue;
            }

            let message = match old_fields.iter().find(|old| old.has_path(&field.path)) {
                None => "`***` keeps a stored value, but none is stored; send the value itself",
                Some(_) if has_new_origin => {
                    "send this secret again or remove it, because `url` has a new origin"
                }
                Some(_) if has_new_token_origin && field.goes_to_token_url => {
                    "send this secret again, because `token_url` has a new origin"
                }
                Some(old) => {
                    field.secret.clone_from(old.secret);
                    continue;
                }
            };
            errors.push(FieldError::new(field.path, message));
        }

        if errors.is_empty() {
            Ok(self.with_encrypted(new_settings))
        } else {
            Err(errors)
        }
    }
}

fn is_same_origin(one: &str, other: &str) -> bool {
    match (Url::parse(one), Url::parse(other)) {
        (Ok(one), Ok(other)) => one.origin() == other.origin(),
        _ => false,
    }
}
