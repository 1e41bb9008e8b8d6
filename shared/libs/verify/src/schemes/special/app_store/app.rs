//! Checks that a notification is for the source's own app. A valid signature is not enough, because
//! Apple signs for every developer with the same key, and any developer can enter any URL.

use crate::request::json::Json;
use crate::schemes::check::CompileContext;
use crate::schemes::settings::Environment;
use crate::verdict::{Rejection, id_text};

/// Every notification has one of these claims, an object that identifies its app. A signed
/// transaction has the same fields at its top level instead. Top-level fields are never read,
/// because the app's users hold transaction tokens and could send them as notifications.
const SECTIONS: [&str; 4] = ["data", "summary", EXTERNAL_PURCHASE, "appData"];
/// The only section that does not name its environment.
const EXTERNAL_PURCHASE: &str = "externalPurchaseToken";

const NOT_A_NOTIFICATION: &str = "The signature is right, but Apple made this token for something \
    else, such as a transaction. Your app's users have such tokens, so they are never accepted.";
const OTHER_BUNDLE: &str = "The signature is right, but any developer can have Apple send \
    notifications to your URL. If this one is for your app, correct `bundle_id` in the verifier.";
const OTHER_APP_ID: &str = "The signature and the bundle id are right. Set `app_id` in the \
    verifier to the Apple ID under App Information in App Store Connect.";
const FROM_SANDBOX: &str = "The signature is right, but purchases in the sandbox are free, so a \
    source for production rejects them. Add a second source with `environment: sandbox`, and \
    enter its address as the Sandbox Server URL.";
const FROM_PRODUCTION: &str = "The signature is right. Add a second source with `environment: \
    production`, and enter its address as the Production Server URL.";

/// The app whose notifications a source accepts.
#[derive(Debug)]
pub(super) struct App {
    bundle_id: String,
    environment: Environment,
    /// The app's Apple ID. Compared only in production, because sandbox notifications omit it.
    id: Option<u64>,
}

impl App {
    /// Takes `bundle_id`, `environment` and `app_id`. They are required here rather than by the
    /// preset, because a user can remove a preset's key by setting it to `null`.
    pub(super) fn compile(context: &CompileContext<'_>) -> Option<Self> {
        let message = "is required, because Apple signs for every developer with the same \
                key: set it to your app's bundle id";
        context.require("bundle_id", message);

        let message = "is required, because purchases in the sandbox are free: set it to \
                production or sandbox";
        context.require("environment", message);

        if context.scheme.environment == Some(Environment::Production) {
            let message = "is required in production: set it to the Apple ID under App \
                Information in App Store Connect";
            context.require("app_id", message);
        }

        Some(Self {
            bundle_id: context.scheme.bundle_id.clone()?,
            environment: context.scheme.environment?,
            id: context.scheme.app_id,
        })
    }

    /// Checks the claims of a token whose signature is right.
    pub(super) fn check(&self, claims: Json<'_>) -> Result<(), Rejection> {
        let Some((name, section)) = section(claims) else {
            return Err(mismatch(
                "the token is not a notification",
                NOT_A_NOTIFICATION,
            ));
        };

        let bundle_id = section.get("bundleId").and_then(Json::text);
        if bundle_id.as_deref() != Some(&self.bundle_id) {
            let other = id_text(bundle_id.unwrap_or_default().as_bytes());
            let detail = format!(
                "the notification is for `{other}`, not for `{}`",
                self.bundle_id
            );
            return Err(mismatch(&detail, OTHER_BUNDLE));
        }

        match environment(name, section) {
            Some(environment) if environment == self.environment => {}
            Some(Environment::Sandbox) => {
                return Err(mismatch(
                    "the notification is from the sandbox",
                    FROM_SANDBOX,
                ));
            }
            Some(Environment::Production) => {
                return Err(mismatch(
                    "the notification is from production",
                    FROM_PRODUCTION,
                ));
            }
            None => {
                let detail = "the notification is from neither production nor the sandbox";
                return Err(mismatch(detail, NOT_A_NOTIFICATION));
            }
        }

        let id = section
            .get("appAppleId")
            .and_then(|id| id.as_written().parse().ok());
        if self.environment == Environment::Production && id != self.id {
            return Err(mismatch(
                "the notification's appAppleId is not the source's",
                OTHER_APP_ID,
            ));
        }
        Ok(())
    }
}

/// The first of [`SECTIONS`] that the claims have, with its name.
fn section(claims: Json<'_>) -> Option<(&'static str, Json<'_>)> {
    for name in SECTIONS {
        if let Some(section) = claims.get(name)
            && section.as_written() != "null"
        {
            return Some((name, section));
        }
    }
    None
}

fn environment(name: &str, section: Json<'_>) -> Option<Environment> {
    if name == EXTERNAL_PURCHASE {
        let id = section.get("externalPurchaseId").and_then(Json::text);
        if id.is_some_and(|id| id.starts_with("SANDBOX")) {
            return Some(Environment::Sandbox);
        }
        return Some(Environment::Production);
    }

    match &*section.get("environment")?.text()? {
        "Production" => Some(Environment::Production),
        "Sandbox" => Some(Environment::Sandbox),
        _ => None,
    }
}

fn mismatch(detail: &str, advice: &'static str) -> Rejection {
    Rejection::bad_signature(detail).with_advice(advice)
}
