//! Reads the visible text of an HTML or XML error page. Reading stops at the first *dump*, a list
//! of variables or headers, because dumps can contain secrets.

use super::dumps::{before_dump, begins_dump, is_dump_name};
use super::lines::{BlockKind, Line};
use super::pattern::is_filler;
use super::text::one_line;
use html5gum::{DefaultEmitter, StartTag, Token, Tokenizer};

/// Elements whose text is never the message. `noscript` and `iframe` are listed because the
/// tokenizer returns their content as raw text, including tags.
const SKIPPED_ELEMENTS: [&str; 7] = [
    "script", "style", "svg", "nav", "title", "noscript", "iframe",
];
/// Elements that do not begin a block.
const INLINE_ELEMENTS: [&str; 26] = [
    "a", "abbr", "b", "bdi", "br", "cite", "code", "del", "em", "font", "i", "ins", "kbd", "mark",
    "q", "s", "samp", "small", "span", "strong", "sub", "sup", "tt", "u", "var", "wbr",
];

/// The parts of a page that can contain its message.
#[derive(Default)]
pub(super) struct Page {
    pub lines: Vec<Line>,
    pub title: String,
    /// The content of the scripts whose type is `application/json`.
    pub json: String,
    /// Whether reading stopped at a dump, or at a table that might be one.
    pub has_dump: bool,
}

impl Page {
    pub fn read(markup: &str) -> Self {
        let mut emitter = DefaultEmitter::<()>::default();
        // Without this, a `<` in a script would begin a tag.
        emitter.naively_switch_states(true);

        let mut reader = PageReader::default();
        for Ok(token) in Tokenizer::new_with_emitter(markup, emitter) {
            match token {
                Token::StartTag(tag) => reader.open(&tag),
                Token::EndTag(tag) => reader.close(&String::from_utf8_lossy(&tag.name)),
                Token::String(text) => reader.add_text(&String::from_utf8_lossy(&text.value)),
                _ => {}
            }
            if reader.page.has_dump {
                break;
            }
        }

        reader.end_block();
        reader.page
    }
}

/// An open element of [`SKIPPED_ELEMENTS`].
struct SkippedElement {
    name: String,
    /// How many elements of that name are open.
    depth: usize,
    is_json: bool,
}

/// Builds a page from its tokens.
#[derive(Default)]
struct PageReader {
    page: Page,
    block_text: String,
    block_kind: BlockKind,
    skipped: Option<SkippedElement>,
    /// Whether any line so far says more than a status such as "Internal Server Error".
    has_content: bool,
    /// Whether the current row of a table has a cell already.
    row_has_cell: bool,
}

impl PageReader {
    fn open(&mut self, tag: &StartTag<()>) {
        let name = String::from_utf8_lossy(&tag.name).into_owned();
        if name == "svg" && tag.self_closing {
            return;
        }

        if let Some(skipped) = &mut self.skipped {
            if skipped.name == name {
                skipped.depth += 1;
            }
            return;
        }

        if SKIPPED_ELEMENTS.contains(&name.as_str()) {
            let content_type = tag.attributes.get(b"type".as_slice());
            let is_json = content_type.is_some_and(|given| given.value == b"application/json");
            self.skipped = Some(SkippedElement {
                name,
                depth: 1,
                is_json,
            });
        } else if name == "br" {
            self.block_text.push('\n');
        } else if !INLINE_ELEMENTS.contains(&name.as_str()) {
            self.end_block();
            self.block_kind = block_kind(&name);
            self.page.has_dump |= self.has_content && self.begins_data(&name);
            // In XML, the tag itself names the dump, as in `<headers>`.
            self.page.has_dump |= is_dump_name(&name);

            if matches!(name.as_str(), "tr" | "th" | "td") {
                self.row_has_cell = name != "tr";
            }
        }
    }

    /// Whether an element probably starts a list of source code, variables or headers. That is
    /// assumed of a new table, and of the value in any name-value pair unless the name is
    /// "Message".
    fn begins_data(&self, element: &str) -> bool {
        let is_value = element == "dd" || (element == "td" && self.row_has_cell);
        let is_message = self.page.lines.last().is_some_and(Line::is_message_label);
        element == "table" || (is_value && !is_message)
    }

    fn close(&mut self, name: &str) {
        if let Some(skipped) = &mut self.skipped {
            if skipped.name == name {
                skipped.depth -= 1;
            }
            if skipped.depth == 0 {
                self.skipped = None;
            }
        } else if !INLINE_ELEMENTS.contains(&name) {
            self.end_block();
        }
    }

    fn add_text(&mut self, text: &str) {
        match &self.skipped {
            None => self.block_text.push_str(text),
            Some(skipped) if skipped.name == "title" => self.page.title.push_str(text),
            Some(skipped) if skipped.is_json => self.page.json.push_str(text),
            Some(_) => {}
        }
    }

    fn end_block(&mut self) {
        let text = std::mem::take(&mut self.block_text);
        let kind = std::mem::take(&mut self.block_kind);
        let block = self.page.lines.len();

        // Before the message, a word such as "Headers" is usually just the label of a tab, so there
        // it only counts as a dump if it is a heading.
        let is_dump = is_dump_name(&text) || begins_dump(&text);
        if is_dump && (self.has_content || kind == BlockKind::Heading) {
            self.page.has_dump = true;
            return;
        }

        let mut visible = text.as_str();
        if self.has_content || kind != BlockKind::Other {
            visible = before_dump(&text);
            self.page.has_dump |= visible.len() < text.len();
        }

        for line in block_lines(visible, kind) {
            if !line.trim().is_empty() {
                self.has_content = self.has_content || !is_filler(&line);
                self.page.lines.push(Line::new(&line, block, kind));
            }
        }
    }
}

fn block_kind(element: &str) -> BlockKind {
    match element {
        "h1" | "h2" | "h3" | "h4" | "h5" | "h6" => BlockKind::Heading,
        "p" => BlockKind::Paragraph,
        "pre" => BlockKind::Preformatted,
        _ => BlockKind::Other,
    }
}

/// Splits a block into lines. A heading or paragraph is one line, up to its first empty line.
fn block_lines(text: &str, kind: BlockKind) -> Vec<String> {
    let lines = text.trim().lines();
    match kind {
        BlockKind::Heading | BlockKind::Paragraph => {
            let first_lines: Vec<&str> = lines.take_while(|line| !line.is_empty()).collect();
            vec![one_line(&first_lines.join(" "))]
        }
        BlockKind::Preformatted => lines.map(|line| line.replace('\u{a0}', " ")).collect(),
        BlockKind::Other => lines.map(one_line).collect(),
    }
}
