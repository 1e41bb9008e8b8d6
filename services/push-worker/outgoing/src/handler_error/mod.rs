//! Finds a handler's error in its response, without knowing which framework wrote it
//! (docs/design/search-and-reports.md#handler-errors).
//!
//! The *headline* is the error message in one line, and the *error key* is a hash that groups
//! similar errors. A *dump* is a list of variables or headers, as debug pages have. Dumps are never
//! stored, because they can contain secrets that we don't know and so can't mask.
//!
//! Every step takes linear time, and none is recursive. The results are as untrusted as the
//! response, so they must be escaped wherever they are shown.

mod dumps;
mod extract;
mod frames;
mod invocation;
mod json;
mod lines;
mod markup;
mod pattern;
mod text;
mod traceback;

pub use traceback::reversed_traceback;

use extract::{ErrorExtract, ResponseFormat, before_dump};
use hooks_verify::mask::Secrets;
use text::{cut, cut_between_words, indented, one_line, without_last_word};

/// How much of an error response to read. It is this large because Symfony's error page has 21 KiB
/// of styles and icons before the message.
pub const MAX_READ_BYTES: usize = 64 << 10;
/// The maximum length of a headline, which is enough for two or three sentences.
pub const MAX_HEADLINE_BYTES: usize = 300;

/// What a handler's response says about its error.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HandlerError {
    /// The error in one line, as [`headline`] finds it in `stored`. Empty if there is no text.
    pub headline: String,
    /// The text to store: the whole body if it fits and contains no dump, and otherwise an extract.
    pub stored: String,
    /// The whole error message, before it was shortened to a headline.
    message: String,
    /// The first frame of the stack trace, even if `stored` has no room for it.
    frame: String,
}

impl HandlerError {
    /// Finds the error in the first [`MAX_READ_BYTES`] of a body. `is_cut_off` says that the body
    /// was not read to its end.
    ///
    /// `mask` replaces the secrets in a text. Like [`Secrets::mask`], it must also recognise a
    /// secret that is escaped, or that is cut off by the end of the text.
    pub fn find(
        body: &[u8],
        is_cut_off: bool,
        max_stored_bytes: usize,
        mask: &dyn Fn(&str) -> String,
    ) -> Self {
        let is_cut_off = is_cut_off || body.len() > MAX_READ_BYTES;
        let text = masked_text(body, is_cut_off, mask);

        // Removing tags and escapes can reveal a secret.
        let extract = ErrorExtract::of(&text).masked(mask);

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

    /// A hash that is the same for all errors of one bug, whichever event caused them. `None` if
    /// nothing is stored, or if the response only restates its status ("Internal Server Error").
    ///
    /// The `hidden` secrets are masked before hashing. Otherwise, anyone who can see the key could
    /// use it to test guesses of those secrets.
    pub fn key(&self, hidden: &Secrets) -> Option<i64> {
        if self.stored.is_empty() {
            return None;
        }

        let function = frames::function(&hidden.mask(&self.frame));
        pattern::key(&hidden.mask(&self.message), function.as_deref())
    }
}

/// The headline of a stored response. The caller must first mask any secrets that the viewer may
/// not see.
pub fn headline(stored: &str) -> String {
    let extract = ErrorExtract::of(cut(stored, MAX_READ_BYTES));
    cut_between_words(&extract.message, MAX_HEADLINE_BYTES).to_owned()
}

/// The function that raised the error, such as `Shop.Orders.Pay`. It is part of the error key, so
/// it distinguishes groups that have the same headline. `stored` must be masked as for
/// [`headline`].
pub fn first_function(stored: &str) -> Option<String> {
    let extract = ErrorExtract::of(cut(stored, MAX_READ_BYTES));
    frames::function(&extract.frame)
}

/// Masks further secrets in a stored response. Tags or escapes can hide a secret from `mask`. In
/// that case, the result is only the masked message and its details, without the markup.
pub fn mask_stored(stored: &str, mask: &dyn Fn(&str) -> String) -> String {
    let masked = mask(stored);
    let extract = ErrorExtract::of(&masked).masked(mask);
    if extract == ErrorExtract::of(&masked) {
        return masked;
    }
    extract.text()
}

/// Makes a stored response readable. An HTML page is reduced to its message and the details that
/// follow the message. Any other response is only trimmed.
pub fn without_markup(stored: &str) -> String {
    if ResponseFormat::of(stored) != ResponseFormat::Markup {
        return stored.trim().to_owned();
    }

    ErrorExtract::of(stored).text()
}

/// Whether a response with this status reports an error, unlike a success or a redirect.
pub fn is_error(status: impl Into<i64>) -> bool {
    let status: i64 = status.into();
    status >= 400
}

/// Decodes and masks the first [`MAX_READ_BYTES`] of a body.
fn masked_text(body: &[u8], is_cut_off: bool, mask: &dyn Fn(&str) -> String) -> String {
    let text = String::from_utf8_lossy(&body[..body.len().min(MAX_READ_BYTES)]);
    if !is_cut_off {
        return mask(&text);
    }

    // The cut may have split a character. Remove what is left of it, or `mask` would not notice
    // that the text ends in the middle of a secret.
    let masked = mask(text.trim_end_matches(char::REPLACEMENT_CHARACTER));
    // The last word may be the start of a secret, but too short for `mask` to recognise.
    without_last_word(&masked).to_owned()
}

/// Chooses the text to store. In order of preference, that is the body or its beginning, a reversed
/// traceback, the message with further lines, or the message alone. The headline isn't stored
/// separately, so a candidate is used only if [`headline`] finds the right message in it.
///
/// The message is not shortened to a headline here, because more secrets may have to be masked in
/// it when it is shown.
fn text_to_store(body: &str, fits: bool, extract: &ErrorExtract, max_bytes: usize) -> String {
    let message = &extract.message;
    let expected = cut_between_words(message, MAX_HEADLINE_BYTES);
    let has_headline = |text: &str| headline(text) == expected;

    let is_page = ResponseFormat::of(body) == ResponseFormat::Markup;
    let storable = before_dump(body);
    let fits = fits && storable.len() == body.len();
    let beginning = cut(storable, max_bytes);
    let begins_with_headline = !is_page && one_line(beginning).starts_with(expected);
    // If masking has changed the extract, the page itself still has a secret.
    let has_secret = fits && is_page && ErrorExtract::of(body) != *extract;
    if (fits || begins_with_headline) && !has_secret && has_headline(beginning) {
        return beginning.to_owned();
    }

    if let Some(traceback) = reversed_traceback(storable) {
        let stored = cut(&traceback, max_bytes);
        if has_headline(stored) {
            return stored.to_owned();
        }
    }

    // Don't fill the remaining space with more of an HTML page, because debug pages continue with
    // source code, variables and headers.
    let rest = if is_page {
        extract.details.as_str()
    } else {
        beginning
    };

    // If `headline` picks a line of `rest` instead of the message, try again with `rest` indented,
    // because indented lines are not candidates.
    for rest in [rest.to_owned(), indented(rest)] {
        let joined = format!("{message}\n{rest}");
        let stored = cut(&joined, max_bytes).trim_end();
        if ResponseFormat::of(stored) != ResponseFormat::Markup && has_headline(stored) {
            return stored.to_owned();
        }
    }
    cut(message, max_bytes).to_owned()
}

/// Inserts the first stack frame below the message, if `stored` lacks that frame and it fits.
fn with_frame(stored: String, extract: &ErrorExtract, max_bytes: usize) -> String {
    let function = frames::function(&extract.frame);
    if function.is_none() || first_function(&stored) == function {
        return stored;
    }

    let ErrorExtract { message, frame, .. } = extract;
    let rest = stored.strip_prefix(&format!("{message}\n"));
    let joined = format!("{message}\n  {frame}\n{}", rest.unwrap_or_default());
    let extended = cut(&joined, max_bytes).trim_end();

    if first_function(extended) == function && headline(extended) == headline(&stored) {
        return extended.to_owned();
    }
    stored
}
