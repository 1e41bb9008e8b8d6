//! Advice for users whose receiver rejects requests. It is shown with problems, deliveries and test
//! requests.

use crate::SigningScheme;
use hooks_core::event::delivery::SubscriptionId;
use hooks_verify::SignatureObstacle;
use serde_json::Value;

/// The general advice, for when the cause is unknown. A status alone doesn't tell the causes apart.
pub const READ_FIRST: &str = "Read the receiver's response or its log, which usually says why.";

/// Says why a handler with the right secret can reject the provider's signature, and what to do.
/// The last sentence has no full stop.
///
/// If the subscription `is_declared` in hooks.yaml, the advice is to edit that file, because
/// `subscriptions apply` would undo a `subscriptions update`.
pub fn signature_advice(
    verifier: &Value,
    signing: &SigningScheme,
    id: &SubscriptionId,
    is_declared: bool,
) -> Option<String> {
    if !signing.keeps_provider_signature() {
        return None;
    }

    let obstacle = SignatureObstacle::of(verifier)?;
    Some(obstacle.advice(|preset| {
        let change = if is_declared {
            format!("set `signing: {preset}` in hooks.yaml and apply it")
        } else {
            format!("run `hooksctl subscriptions update {id} --signing {preset}`")
        };
        format!(
            "paste the provider's secret into `hooksctl subscriptions set-secret {id} --now \
             --secret-file -` and then {change}"
        )
    }))
}
