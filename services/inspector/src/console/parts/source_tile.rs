//! The icon and the provider's name that pages show for a source. A *tile* is an icon in a box.

use crate::event_log::schemes::Schemes;
use crate::ui::icons::icon;
use hooks_inspector_api::sources::Source;
use maud::{Html, html};

/// The kinds of providers that have their own icon, each with its presets.
const KINDS: [(&str, &[&str]); 3] = [
    (
        "payments",
        &[
            "adyen",
            "adyen_platform",
            "airwallex",
            "app_store",
            "braintree",
            "chargebee",
            "coinbase_commerce",
            "gocardless",
            "lemon_squeezy",
            "mollie",
            "paddle",
            "paypal",
            "paystack",
            "paystack_legacy",
            "plaid",
            "polar",
            "polar_legacy",
            "razorpay",
            "recurly",
            "revenuecat",
            "square",
            "stripe",
        ],
    ),
    (
        "code",
        &[
            "bitbucket",
            "buildkite",
            "circleci",
            "forgejo",
            "gitea",
            "github",
            "gitlab",
            "gitlab_signing_token",
        ],
    ),
    ("shop", &["bigcommerce", "shopify", "woocommerce"]),
];

/// Renders the icon for the source's kind of provider, or a lightning bolt for any other source.
pub fn source_tile(schemes: &Schemes, source: &str) -> Html {
    tile(source_icon(schemes, source))
}

/// The tile with the icon of this name.
pub fn tile(icon_name: &str) -> Html {
    html! { span class={ "tile " (icon_name) } { (icon(icon_name)) } }
}

/// The name of a source's icon.
pub fn source_icon(schemes: &Schemes, source: &str) -> &'static str {
    preset_icon(schemes.get(source).map_or("", |scheme| &scheme.verifier))
}

/// The name of the icon for a preset's kind.
pub fn preset_icon(preset: &str) -> &'static str {
    let kind = KINDS.iter().find(|(_, presets)| presets.contains(&preset));
    kind.map_or("bolt", |(name, _)| name)
}

/// The name of a source's provider, if its verifier is a preset.
pub fn provider_name(source: &Source) -> Option<&'static str> {
    Some(hooks_verify::preset(source.verifier.as_deref()?)?.title)
}

#[cfg(test)]
mod tests {
    #[test]
    fn kinds_name_only_presets_that_exist() {
        for name in super::KINDS.iter().flat_map(|(_, presets)| *presets) {
            assert!(hooks_verify::preset(name).is_some(), "{name}");
        }
    }
}
