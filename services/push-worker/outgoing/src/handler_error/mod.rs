//! Finds a handler's error in its response, without knowing which framework wrote it.
//!
//! Every step takes linear time, and none is recursive. The results are as untrusted as the
//! response, so they must be escaped wherever they are shown.

mod dumps;
mod extract;
mod frames;
mod json;
mod lines;
mod markup;
mod pattern;
mod text;
mod traceback;

pub use traceback::reversed_traceback;

use extract::{Extract, Format, before_dump};
use hooks_verify::mask::Secrets;
use text::{cut, cut_between_words, indented, one_line, without_last_word};

/// How much of an error to read. Symfony's message follows 21 KiB of styles and icons.
pub const MAX_READ_BYTES: usize = 64 << 10;
/// The length of the longest headline, which is enough for two or three sentences.
pub const MAX_HEADLINE_BYTES: usize = 300;

/// What a handler's response says about its error.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HandlerError {
    /// The error in one line, as [`headline`] finds it in `stored`. Empty if there is no text.
    pub headline: String,
    /// The text to store: the body if it fits and lists no variables or headers, and otherwise an
    /// extract.
    pub stored: String,
    /// The headline before it was cut.
    message: String,
    /// The first frame of the stack trace, even if `stored` has no room for it.
    frame: String,
}

impl HandlerError {
    /// Finds the error in the first [`MAX_READ_BYTES`] of a body. `is_cut_off` says that the body
    /// was not read to its end.
    ///
    /// Like [`Secrets::mask`], `mask` must also find a secret that is escaped,
    /// and the beginning of a secret at the end of a text.
    pub fn find(
        body: &[u8],
        is_cut_off: bool,
        max_stored_bytes: usize,
        mask: &dyn Fn(&str) -> String,
    ) -> Self {
        let is_cut_off = is_cut_off || body.len() > MAX_READ_BYTES;
        let text = masked_text(body, is_cut_off, mask);

        // Removing tags and escapes can reveal a secret.
        let extract = Extract::of(&text).masked(mask);

        let fits = !is_cut_off && text.len() <= max_stored_bytes;
        let stored = text_to_store(&text, fits, &extract, max_stored_bytes);
        let stored = with_frame(stored, &extract, max_stored_bytes);
        Self {
            headline: headline(&stored),
            stored,
            message: extract.message,
            frame: extract.frame,
        }
    }

    /// What the errors of one bug share, whichever event caused them. `None` if nothing is stored,
    /// or if the response says no more than its status, like "Internal Server Error".
    ///
    /// Whoever sees a key can check guesses with it, so it doesn't depend on the `hidden` texts.
    pub fn key(&self, hidden: &Secrets) -> Option<i64> {
        if self.stored.is_empty() {
            return None;
        }

        let function = frames::function(&hidden.mask(&self.frame));
        pattern::key(&hidden.mask(&self.message), function.as_deref())
    }
}

/// The headline of a stored response, which must already be masked for its reader.
pub fn headline(stored: &str) -> String {
    let extract = Extract::of(cut(stored, MAX_READ_BYTES));
    cut_between_words(&extract.message, MAX_HEADLINE_BYTES).to_owned()
}

/// The function that raised the error, such as `Shop.Orders.Pay`, in a stored response that is
/// already masked for its reader. It is part of the key, so it tells apart groups with one headline.
pub fn first_function(stored: &str) -> Option<String> {
    let extract = Extract::of(cut(stored, MAX_READ_BYTES));
    frames::function(&extract.frame)
}

/// Masks further secrets in a stored response. If its markup hides one from `mask`, only its
/// message and the lines that belong to it remain.
pub fn mask_stored(stored: &str, mask: &dyn Fn(&str) -> String) -> String {
    let masked = mask(stored);
    let extract = Extract::of(&masked).masked(mask);
    if extract == Extract::of(&masked) {
        return masked;
    }
    extract.text()
}

/// A stored response for people to read. A page that was stored whole gives its message and the
/// lines that belong to it, and any other response is only trimmed.
pub fn without_markup(stored: &str) -> String {
    if Format::of(stored) != Format::Markup {
        return stored.trim().to_owned();
    }

    Extract::of(stored).text()
}

/// Whether a response with this status reports an error, unlike a success or a redirect.
pub fn is_error(status: impl Into<i64>) -> bool {
    let status: i64 = status.into();
    status >= 400
}

/// Decodes and masks the part of a body that is read.
fn masked_text(body: &[u8], is_cut_off: bool, mask: &dyn Fn(&str) -> String) -> String {
    let text = String::from_utf8_lossy(&body[..body.len().min(MAX_READ_BYTES)]);
    if !is_cut_off {
        return mask(&text);
    }

    // Half of a character would keep `mask` from seeing that the text ends inside a secret.
    let masked = mask(text.trim_end_matches(char::REPLACEMENT_CHARACTER));
    // The last word may be too little of a secret to be recognised.
    without_last_word(&masked).to_owned()
}

/// Chooses the text that is closest to the body, among those in which [`headline`] finds the message.
///
/// The message is not cut to a headline's length, because a reader may have more secrets to mask.
fn text_to_store(body: &str, fits: bool, extract: &Extract, max_bytes: usize) -> String {
    let message = &extract.message;
    let expected = cut_between_words(message, MAX_HEADLINE_BYTES);
    let has_headline = |text: &str| headline(text) == expected;

    let is_page = Format::of(body) == Format::Markup;
    let storable = before_dump(body);
    let fits = fits && storable.len() == body.len();
    let beginning = cut(storable, max_bytes);
    let begins_with_headline = !is_page && one_line(beginning).starts_with(expected);
    // If masking has changed the extract, the page itself still has a secret.
    let has_secret = fits && is_page && Extract::of(body) != *extract;
    if (fits || begins_with_headline) && !has_secret && has_headline(beginning) {
        return beginning.to_owned();
    }

    if let Some(traceback) = reversed_traceback(storable) {
        let stored = cut(&traceback, max_bytes);
        if has_headline(stored) {
            return stored.to_owned();
        }
    }

    // Debug pages go on to list source code, variables and headers, so they never fill the space.
    let rest = if is_page {
        extract.details.as_str()
    } else {
        beginning
    };

    // If a later line would be taken for the headline, indenting it prevents that.
    for rest in [rest.to_owned(), indented(rest)] {
        let joined = format!("{message}\n{rest}");
        let stored = cut(&joined, max_bytes).trim_end();
        if Format::of(stored) != Format::Markup && has_headline(stored) {
            return stored.to_owned();
        }
    }
    cut(message, max_bytes).to_owned()
}

/// Puts the first frame below the message if the text to store has lost it, and if it fits.
fn with_frame(stored: String, extract: &Extract, max_bytes: usize) -> String {
    let function = frames::function(&extract.frame);
    if function.is_none() || first_function(&stored) == function {
        return stored;
    }

    let Extract { message, frame, .. } = extract;
    let rest = stored.strip_prefix(&format!("{message}\n"));
    let joined = format!("{message}\n  {frame}\n{}", rest.unwrap_or_default());
    let extended = cut(&joined, max_bytes).trim_end();

    if first_function(extended) == function && headline(extended) == headline(&stored) {
        return extended.to_owned();
    }
    stored
}
