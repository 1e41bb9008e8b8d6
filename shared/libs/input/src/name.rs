//! Checks the names that users choose for things. Other users see these names in lists, so a name
//! must not contain invisible characters.

use crate::FieldError;

/// The maximum length, in characters.
const MAX_CHARS: usize = 200;

/// Whether a character is invisible but can change how the text around it looks: control
/// characters, line and paragraph separators, direction marks (Unicode UAX #9, section 2), and
/// spaces without width. Joiners are allowed, because some scripts need them.
pub fn is_invisible(c: char) -> bool {
    c.is_control()
        || matches!(c,
            '\u{061c}' | '\u{200b}' | '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}'
            | '\u{2060}'..='\u{206f}' | '\u{feff}')
}

/// Rejects text with invisible characters.
///
/// # Errors
/// If the text has an invisible character. The message continues a sentence that begins with the
/// name of the field.
pub fn check_text(text: &str) -> Result<(), FieldError> {
    match text.chars().find(|c| is_invisible(*c)) {
        None => Ok(()),
        Some(c) => Err(format!(
            "contains the invisible character U+{:04X}: remove it",
            u32::from(c)
        )
        .into()),
    }
}

/// Rejects names that are empty, too long, or contain invisible characters.
///
/// # Errors
/// If the name is empty, too long or has an invisible character. The message continues a sentence
/// that begins with the name of the field.
pub fn check(name: &str) -> Result<(), FieldError> {
    if name.trim().is_empty() || name.chars().count() > MAX_CHARS {
        return Err(format!("must have 1 to {MAX_CHARS} characters").into());
    }
    check_text(name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_with_invisible_characters_are_rejected() {
        for valid in [
            "ci",
            "Zoë",
            "名前",
            "می\u{200c}خواهم",
            "👩\u{200d}🚀",
            &"x".repeat(200),
        ] {
            assert_eq!(check(valid), Ok(()), "{valid}");
        }

        for invalid in [
            "",
            "  ",
            &"x".repeat(201),
            "a\0",
            "a\nb",
            "a\u{1b}[2J",
            "a\u{202e}b",
            "\u{2067}a",
            "a\u{200b}",
        ] {
            assert!(check(invalid).is_err(), "{invalid:?}");
        }
        assert!(check("a\u{202e}b").is_err_and(|error| error.message.contains("U+202E")));
    }
}
