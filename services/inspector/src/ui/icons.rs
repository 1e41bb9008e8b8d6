//! Icons. Every page embeds the SVG sprite once, and refers to its icons by name.

use maud::{Html, html};

const SPRITE: &str = include_str!("../../assets/icons.svg");

/// The SVG sprite with all icons.
pub fn sprite() -> Html {
    Html::from_already_escaped_const(SPRITE)
}

/// An icon of `icons.svg`. Screen readers skip it, so it needs text beside it.
pub fn icon(name: &str) -> Html {
    styled_icon(name, "")
}

/// An [`icon`] with CSS classes, such as `small` or `bad`.
pub fn styled_icon(name: &str, classes: &str) -> Html {
    debug_assert!(SPRITE.contains(&format!("\"i-{name}\"")), "no icon {name}");

    let classes = format!("i {classes}");
    html! { svg class=(classes.trim_end()) aria-hidden="true" { use href={ "#i-" (name) } {} } }
}
