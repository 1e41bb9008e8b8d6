//! The style, the scripts and the icon are part of the binary. Their addresses contain a hash of the content, so browsers
//! can cache them forever.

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

const ALL: [Asset; 8] = [
    Asset {
        name: "style",
        extension: "css",
        media: "text/css; charset=utf-8",
        text: include_str!("../../assets/style.css"),
    },
    Asset {
        name: "page",
        extension: "js",
        media: "text/javascript; charset=utf-8",
        text: include_str!("../../assets/page.js"),
    },
    Asset {
        name: "keys",
        extension: "js",
        media: "text/javascript; charset=utf-8",
        text: include_str!("../../assets/keys.js"),
    },
    Asset {
        name: "live",
        extension: "js",
        media: "text/javascript; charset=utf-8",
        text: include_str!("../../assets/live.js"),
    },
    Asset {
        name: "split",
        extension: "js",
        media: "text/javascript; charset=utf-8",
        text: include_str!("../../assets/split.js"),
    },
    Asset {
        name: "search",
        extension: "js",
        media: "text/javascript; charset=utf-8",
        text: include_str!("../../assets/search.js"),
    },
    Asset {
        name: "first",
        extension: "js",
        media: "text/javascript; charset=utf-8",
        text: include_str!("../../assets/first.js"),
    },
    Asset {
        name: "icon",
        extension: "svg",
        media: "image/svg+xml",
        text: include_str!("../../assets/icon.svg"),
    },
];

impl Asset {
    fn file(&self) -> String {
        let digest = hex::encode(Sha256::digest(self.text));
        format!("{}.{}.{}", self.name, &digest[..16], self.extension)
    }
}

/// The addresses, in the order of the assets.
static PATHS: LazyLock<[String; 8]> = LazyLock::new(|| {
    ALL.each_ref()
        .map(|asset| format!("/assets/{}", asset.file()))
});

pub fn style_path() -> &'static str {
    &PATHS[0]
}

pub fn script_paths() -> &'static [String] {
    &PATHS[1..7]
}

pub fn icon_path() -> &'static str {
    &PATHS[7]
}

/// Serves an asset. A page of another build may ask for another hash; it gets the current file, which is not cached.
pub async fn file(context: RequestContext) -> Result<Response, Error> {
    let wanted = context.param("file");
    let same = |asset: &&Asset| {
        let rest = wanted
            .strip_prefix(asset.name)
            .and_then(|rest| rest.strip_suffix(asset.extension));
        rest.is_some_and(|rest| rest == "." || rest.starts_with('.') && rest.ends_with('.'))
    };
    let asset = ALL.iter().find(same).ok_or(Error::NotFound("page"))?;
    let caching = match wanted == asset.file() {
        true => "public, max-age=31536000, immutable",
        false => "no-cache",
    };
    Ok(Response::new(200, asset.media, asset.text).with("Cache-Control", caching))
}
