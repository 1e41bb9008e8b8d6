//! Reveals invisible characters in pages.
//!
//! A sender can put U+202E into any field, which makes `fdp.exe` read as `exe.pdf`. Nearly every
//! page shows text from senders, so this module processes the finished HTML instead of relying on
//! each page to reveal them.

use hooks_input::name::is_invisible;

/// The beginnings of the elements that can contain only text.
const TEXT_ONLY_TAGS: [&str; 4] = ["<title", "<option", "<text", "<tspan"];

/// Makes each invisible character in the text of a page visible as an escape, such as `\u{202e}`.
///
/// The character itself stays where possible, so that a copied body keeps its bytes. Text areas,
/// and attributes other than tooltips, don't change, because forms and JavaScript send them back.
pub fn reveal(html: String) -> String {
    if !html.contains(is_deceptive) {
        return html;
    }

    let mut out = String::with_capacity(html.len());
    let mut previous_tag = "";
    // Outside of tags, `<` and `>` are always escaped.
    for piece in html.split_inclusive('>') {
        let (text, tag) = piece.split_at(piece.find('<').unwrap_or(piece.len()));
        push_text(&mut out, text, previous_tag);
        push_tag(&mut out, tag);
        previous_tag = tag;
    }
    out
}

fn push_tag(out: &mut String, tag: &str) {
    let mut is_tooltip = false;
    // Inside of a value, `"` is always escaped.
    for part in tag.split_inclusive('"') {
        if is_tooltip {
            push_escaped(out, part);
        } else {
            out.push_str(part);
        }
        is_tooltip = !is_tooltip && part.ends_with(" title=\"");
    }
}

fn push_escaped(out: &mut String, text: &str) {
    for character in text.chars() {
        if is_deceptive(character) {
            out.extend(character.escape_unicode());
        } else {
            out.push(character);
        }
    }
}

fn push_text(out: &mut String, text: &str, previous_tag: &str) {
    if previous_tag.starts_with("<textarea") {
        out.push_str(text);
        return;
    }

    if TEXT_ONLY_TAGS
        .iter()
        .any(|name| previous_tag.starts_with(name))
    {
        push_escaped(out, text);
        return;
    }

    for character in text.chars() {
        if is_deceptive(character) {
            let escape = character.escape_unicode();
            out.push_str(&format!(
                r#"<span class="invisible-character" data-escape="{escape}">{character}</span>"#
            ));
        } else {
            out.push(character);
        }
    }
}

/// Whether a character must be revealed. Control characters are exempt, because line breaks and
/// tabs are part of the layout.
fn is_deceptive(character: char) -> bool {
    is_invisible(character) && !character.is_control()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reveals_characters_in_text_but_not_in_form_values() {
        let marked =
            "<span class=\"invisible-character\" data-escape=\"\\u{202e}\">\u{202e}</span>";

        for (html, expected) in [
            ("<p>a\n{}b</p>", marked),
            ("<title>a{}b</title>", r"\u{202e}"),
            ("<option value=\"a\">a{}b</option>", r"\u{202e}"),
            ("<textarea name=\"a\">a{}b</textarea>", "\u{202e}"),
            ("<a href=\"/\" title=\"a{}b\">c</a>", r"\u{202e}"),
            ("<input value=\"a{}b\">", "\u{202e}"),
        ] {
            let revealed = reveal(html.replace("{}", "\u{202e}"));
            assert_eq!(revealed, html.replace("{}", expected));
        }
    }
}
