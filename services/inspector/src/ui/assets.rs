//! The style sheet, the JavaScript modules and the icon are part of the binary. Their addresses
//! contain a hash of the content, so browsers can cache them forever.

use crate::http::error::Error;
use crate::http::{RequestContext, Response};
use sha2::{Digest, Sha256};
use std::sync::LazyLock;

struct Asset {
    name: &'static str,
    extension: &'static str,
    media: &'static str,
    text: &'static str,
}

/// The style sheet. The order matters: of two equally specific rules, the later one wins.
const STYLE: &str = concat!(
    include_str!("../../assets/style/tokens.css"),
    include_str!("../../assets/style/base.css"),
    include_str!("../../assets/style/controls.css"),
    include_str!("../../assets/style/top-bar.css"),
    include_str!("../../assets/style/page.css"),
    include_str!("../../assets/style/tables.css"),
    include_str!("../../assets/style/status.css"),
    include_str!("../../assets/style/forms.css"),
    include_str!("../../assets/style/setup.css"),
    include_str!("../../assets/style/plots.css"),
    include_str!("../../assets/style/overview.css"),
    include_str!("../../assets/style/guide.css"),
    include_str!("../../assets/style/workspace.css"),
    include_str!("../../assets/style/event.css"),
    include_str!("../../assets/style/payload.css"),
    include_str!("../../assets/style/findings.css"),
    include_str!("../../assets/style/task.css"),
    include_str!("../../assets/style/subscription.css"),
    include_str!("../../assets/style/balance.css"),
    include_str!("../../assets/style/detail.css"),
    include_str!("../../assets/style/confirm.css"),
    include_str!("../../assets/style/outcome.css"),
    include_str!("../../assets/style/first-visit.css"),
    include_str!("../../assets/style/palette.css"),
    include_str!("../../assets/style/shortcuts.css"),
    include_str!("../../assets/style/narrow.css"),
);

/// Pairs the name of each file in `assets/scripts` with its text.
macro_rules! scripts {
    ($($name:literal,)*) => {
        &[$(($name, include_str!(concat!("../../assets/scripts/", $name)))),*]
    };
}

/// The JavaScript modules. Every page lists them all, so the browser loads them in parallel instead
/// of import by import, and an error in one module stops only the modules that import it.
const SCRIPTS: &[(&str, &str)] = scripts![
    "balance.js",
    "confirm.js",
    "controls.js",
    "copy.js",
    "counts.js",
    "dom.js",
    "failure-note.js",
    "findings.js",
    "form-keys.js",
    "forms.js",
    "fresh.js",
    "keys.js",
    "forward-results.js",
    "list.js",
    "live-counts.js",
    "live.js",
    "load.js",
    "older-link.js",
    "palette.js",
    "parts.js",
    "payload-search.js",
    "search-on.js",
    "payload.js",
    "plots.js",
    "replay.js",
    "rows.js",
    "search.js",
    "shortcut-help.js",
    "times.js",
    "workspace.js",
];

const CACHE_FOREVER: &str = "public, max-age=31536000, immutable";

/// The assets that have their own hash in their name.
const FILES: [Asset; 2] = [
    Asset {
        name: "style",
        extension: "css",
        media: "text/css; charset=utf-8",
        text: STYLE,
    },
    Asset {
        name: "icon",
        extension: "svg",
        media: "image/svg+xml",
        text: include_str!("../../assets/icon.svg"),
    },
];

impl Asset {
    /// Whether a file name is this asset's, with any hash or with none.
    fn matches(&self, file_name: &str) -> bool {
        let middle = file_name
            .strip_prefix(self.name)
            .and_then(|rest| rest.strip_suffix(self.extension));
        middle.is_some_and(|middle| middle.starts_with('.') && middle.ends_with('.'))
    }

    /// The file name, with the beginning of the content's hash.
    fn file(&self) -> String {
        format!("{}.{}.{}", self.name, short_hash(self.text), self.extension)
    }
}

fn short_hash(text: &str) -> String {
    hex::encode(&Sha256::digest(text)[..6])
}

/// The name of the scripts' folder, which is the hash of them all. They import each other by
/// relative paths, so a browser never mixes the scripts of two builds.
static SCRIPT_FOLDER: LazyLock<String> = LazyLock::new(|| {
    let parts: Vec<&str> = SCRIPTS
        .iter()
        .flat_map(|(name, text)| [*name, *text])
        .collect();
    short_hash(&parts.join("\0"))
});

/// The URL paths of the assets, in the order of [`FILES`].
static PATHS: LazyLock<[String; FILES.len()]> = LazyLock::new(|| {
    FILES
        .each_ref()
        .map(|asset| format!("/assets/{}", asset.file()))
});

pub fn style_path() -> &'static str {
    let [style, ..] = &*PATHS;
    style
}

/// The addresses of all JavaScript modules.
pub fn script_paths() -> impl Iterator<Item = String> {
    SCRIPTS
        .iter()
        .map(|(name, _)| format!("/assets/{}/{name}", *SCRIPT_FOLDER))
}

pub fn icon_path() -> &'static str {
    let [.., icon] = &*PATHS;
    icon
}

/// Serves the style sheet or the icon. A page from another build may ask for a different hash. It
/// then gets the current file, but with caching turned off.
pub(crate) async fn file(context: RequestContext) -> Result<Response, Error> {
    let file_name = context.param("file");
    let Some(asset) = FILES.iter().find(|asset| asset.matches(file_name)) else {
        return Err(Error::NotFound("page"));
    };

    let caching = if file_name == asset.file() {
        CACHE_FOREVER
    } else {
        "no-cache"
    };
    Ok(Response::new(200, asset.media, asset.text).with_header("Cache-Control", caching))
}

/// Serves a script. A request for the folder of another build gets 404. Like every error, that
/// response is not cached, which matters because the next request may reach an inspector of that
/// build.
pub(crate) async fn script(context: RequestContext) -> Result<Response, Error> {
    if context.param("folder") != SCRIPT_FOLDER.as_str() {
        return Err(Error::NotFound("page"));
    }

    let file_name = context.param("name");
    let Some(&(_, text)) = SCRIPTS.iter().find(|(name, _)| *name == file_name) else {
        return Err(Error::NotFound("page"));
    };

    let response = Response::new(200, "text/javascript; charset=utf-8", text);
    Ok(response.with_header("Cache-Control", CACHE_FOREVER))
}
