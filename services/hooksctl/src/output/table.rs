//! Aligned columns. They grow with their contents. On a terminal, rows are cut to its width, so
//! that none wraps. In a pipe or file, nothing is cut.

use super::{Colour, Paint, displayable, line, stdout_is_terminal};
use anyhow::Result;
use console::{Alignment, Term, measure_text_width, pad_str, strip_ansi_codes, truncate_str};
use textwrap::{Options, WordSeparator, WordSplitter, WrapAlgorithm};

/// What separates two columns.
pub(super) const GAP: &str = "  ";
/// Columns are not cut below this width.
const MIN_CUT_WIDTH: usize = 8;
/// The width up to which a column grows, unless it sets its own.
const DEFAULT_MAX_WIDTH: usize = 32;

/// A column's title, alignment and limits. Widths are in terminal cells.
#[derive(Debug, Clone, Copy)]
pub struct Column {
    title: &'static str,
    align: Alignment,
    min_width: usize,
    max_width: usize,
    min_cut_width: usize,
    has_urls: bool,
}

impl Column {
    pub const fn left(title: &'static str) -> Self {
        Self {
            title,
            align: Alignment::Left,
            min_width: 0,
            max_width: DEFAULT_MAX_WIDTH,
            min_cut_width: MIN_CUT_WIDTH,
            has_urls: false,
        }
    }

    /// Creates a column of URLs. In a table that is too wide, they lose their scheme, and are then
    /// cut before any other column.
    pub const fn urls(title: &'static str) -> Self {
        Self {
            has_urls: true,
            max_width: usize::MAX,
            ..Self::left(title)
        }
    }

    /// Creates a right-aligned column, for numbers.
    pub const fn right(title: &'static str) -> Self {
        Self {
            align: Alignment::Right,
            ..Self::left(title)
        }
    }

    /// Sets the column's minimum width.
    pub const fn at_least(self, min_width: usize) -> Self {
        Self { min_width, ..self }
    }

    /// Sets the width up to which the column grows.
    pub const fn at_most(self, max_width: usize) -> Self {
        Self { max_width, ..self }
    }

    /// Sets the width below which the column is not cut, so that less important columns are cut
    /// instead.
    pub const fn never_cut_below(self, min_cut_width: usize) -> Self {
        Self {
            min_cut_width,
            ..self
        }
    }

    fn narrowest(&self) -> usize {
        self.min_width.max(self.title.len())
    }

    fn can_shrink_from(&self, width: usize) -> bool {
        width > self.narrowest().max(self.min_cut_width)
    }
}

/// The columns of a table with their current widths. Cells may contain colours.
#[derive(Debug, Clone)]
pub struct ColumnLayout {
    columns: Vec<Column>,
    widths: Vec<usize>,
}

impl ColumnLayout {
    pub fn new(columns: &[Column]) -> Self {
        Self {
            columns: columns.to_vec(),
            widths: columns.iter().map(Column::narrowest).collect(),
        }
    }

    /// Columns for standard output. Unless that is a terminal, they grow without a limit.
    pub fn for_stdout(columns: &[Column]) -> Self {
        let mut layout = Self::new(columns);
        if !stdout_is_terminal() {
            for column in &mut layout.columns {
                column.max_width = usize::MAX;
            }
        }
        layout
    }

    /// Formats a row at the current widths. A left-aligned last cell is neither cut nor padded.
    fn align_cells(&self, cells: &[String]) -> String {
        let last = cells.len().saturating_sub(1);

        let mut padded_cells = Vec::new();
        for (index, cell) in cells.iter().enumerate() {
            let align = self.columns[index].align;
            let width = self.widths[index];
            if index == last && align == Alignment::Left {
                padded_cells.push(cell.clone());
            } else {
                let cell = shortened(cell, width);
                padded_cells.push(pad_str(&cell, width, align, None).into_owned());
            }
        }

        padded_cells.join(GAP).trim_end().to_owned()
    }

    fn grow(&mut self, cells: &[String]) {
        for ((cell, column), width) in cells.iter().zip(&self.columns).zip(&mut self.widths) {
            *width = measure_text_width(cell).min(column.max_width).max(*width);
        }
    }

    /// Removes the scheme of every URL, unless all rows fit into `max_width` as they are.
    fn shorten_urls(&self, rows: &mut [Vec<String>], max_width: usize) {
        let Some(index) = self.columns.iter().position(|column| column.has_urls) else {
            return;
        };

        let mut grown = self.clone();
        for row in rows.iter() {
            grown.grow(row);
        }
        let mut lines = rows.iter().map(|row| grown.align_cells(row));
        if lines.all(|line| measure_text_width(&line) <= max_width) {
            return;
        }

        for url in rows.iter_mut().filter_map(|row| row.get_mut(index)) {
            if let Some((_, rest)) = url.split_once("://") {
                *url = rest.to_owned();
            }
        }
    }

    /// Narrows the URLs, and then the widest columns, until a line fits into `max_width`.
    ///
    /// The last column is not padded, so its width is that of its longest cell. The caller passes
    /// that width in `last_width`, and this returns the width to which the column must be cut.
    fn fit(&mut self, last_width: usize, max_width: usize) -> usize {
        let last = self.widths.len().saturating_sub(1);
        let gaps_width = last * GAP.len();
        let mut widths = self.widths.clone();
        widths[last] = last_width;

        while widths.iter().sum::<usize>() + gaps_width > max_width {
            let widest = (0..=last)
                .filter(|&index| self.columns[index].can_shrink_from(widths[index]))
                .max_by_key(|&index| (self.columns[index].has_urls, widths[index]));
            let Some(widest) = widest else { break };
            widths[widest] -= 1;
        }

        self.widths[..last].copy_from_slice(&widths[..last]);
        widths[last]
    }

    fn title_row(&self) -> String {
        let titles: Vec<_> = self
            .columns
            .iter()
            .map(|column| column.title.to_owned())
            .collect();
        self.align_cells(&titles)
    }
}

/// Rows below the titles of their columns.
#[derive(Debug)]
pub struct Table {
    columns: ColumnLayout,
    has_printed_titles: bool,
}

impl Table {
    pub fn new(columns: &[Column]) -> Self {
        Self {
            columns: ColumnLayout::for_stdout(columns),
            has_printed_titles: false,
        }
    }

    /// Whether these rows fit into the width of standard output.
    pub fn fits(&mut self, rows: &[Vec<String>]) -> bool {
        rows.iter().for_each(|row| self.columns.grow(row));
        measure_text_width(&self.columns.title_row()) <= stdout_width()
    }

    /// Prints all rows of a table that would be wrong without its last columns. A line that is too
    /// wide for the terminal wraps.
    pub fn print_whole(mut self, rows: &[Vec<String>]) -> Result<()> {
        rows.iter().for_each(|row| self.columns.grow(row));

        line(&Paint::stdout().paint(Colour::Faint, &self.columns.title_row()))?;
        let mut lines = rows.iter().map(|row| self.columns.align_cells(row));
        lines.try_for_each(|text| line(&displayable(&text)))
    }

    /// Prints more rows. If they are too wide for the terminal, the widest columns are cut.
    pub fn print(&mut self, rows: &[Vec<String>]) -> Result<()> {
        let mut rows = rows.to_vec();
        self.columns.shorten_urls(&mut rows, stdout_width());
        for row in &rows {
            self.columns.grow(row);
        }

        let last = self.columns.columns.len().saturating_sub(1);
        let title_width = self.columns.columns[last].title.len();
        let full_width = rows
            .iter()
            .filter_map(|row| row.get(last))
            .map(|cell| measure_text_width(cell))
            .fold(title_width, usize::max);
        let last_width = self.columns.fit(full_width, stdout_width());

        if !rows.is_empty() && !self.has_printed_titles {
            self.has_printed_titles = true;
            let titles = cut(&self.columns.title_row());
            line(&Paint::stdout().paint(Colour::Faint, &titles))?;
        }

        for mut row in rows {
            if let Some(cell) = row.get_mut(last) {
                *cell = truncate_str(cell, last_width, &displayable("…")).into_owned();
            }
            line(&cut(&self.columns.align_cells(&row)))?;
        }
        Ok(())
    }
}

/// Cuts text to `width`. The name of an event keeps its number: `github-pro…/17`.
pub fn shortened(text: &str, width: usize) -> String {
    if measure_text_width(text) <= width {
        return text.to_owned();
    }

    let ellipsis = displayable("…");
    if let Some((source, number)) = text.rsplit_once('/')
        && strip_ansi_codes(number).parse::<u64>().is_ok()
    {
        let suffix_width = "/".len() + measure_text_width(number);
        if suffix_width < width {
            let source = truncate_str(source, width - suffix_width, &ellipsis);
            return format!("{source}/{number}");
        }
    }

    truncate_str(text, width, &ellipsis).into_owned()
}

/// Cuts a line to the width of standard output.
pub fn cut(text: &str) -> String {
    if !stdout_is_terminal() {
        return text.to_owned();
    }
    truncate_str(&displayable(text), stdout_width(), &displayable("…")).into_owned()
}

/// The number of characters in a line of standard output. A pipe or file has no limit.
pub fn stdout_width() -> usize {
    if stdout_is_terminal() {
        terminal_width(&Term::stdout())
    } else {
        usize::MAX
    }
}

/// The number of characters in a line.
pub fn terminal_width(terminal: &Term) -> usize {
    usize::from(terminal.size().1)
}

/// Wraps prose between words, so that it fits into `width`.
///
/// Indented lines stay whole, so that commands can be copied. See also [`indented_prose`].
pub fn fold(text: &str, width: usize) -> String {
    text.split('\n')
        .map(|line| fold_line(line, width))
        .collect::<Vec<_>>()
        .join("\n")
}

/// Wraps a text after `prefix` with a hanging indent, so that all its lines start in one column.
pub fn hanging(prefix: &str, text: &str, width: usize) -> String {
    let indent = measure_text_width(prefix);
    let text = fold(text, width.saturating_sub(indent)).replace('\n', &format!("\n{:indent$}", ""));
    format!("{prefix}{text}")
}

/// Wraps the indented lines of a message for standard error, which [`fold`] would leave whole. Use
/// it if those lines are prose, such as a list of errors, rather than commands.
pub fn indented_prose(text: &str) -> String {
    let terminal = Term::stderr();
    if !terminal.is_term() {
        return text.to_owned();
    }
    fold_indented(text, terminal_width(&terminal))
}

fn fold_indented(text: &str, width: usize) -> String {
    let lines = text.split('\n').map(|line| match line.strip_prefix("  ") {
        Some(prose) => hanging("  ", prose, width),
        None => line.to_owned(),
    });
    lines.collect::<Vec<_>>().join("\n")
}

fn fold_line(line: &str, width: usize) -> String {
    if measure_text_width(line) <= width || line.starts_with(' ') {
        return line.to_owned();
    }

    textwrap::fill(line, between_words(width))
}

/// Breaks lines only at spaces. URLs and options stay whole, so that they can be copied.
pub(super) fn between_words<'a>(width: usize) -> Options<'a> {
    Options::new(width)
        .break_words(false)
        .word_splitter(WordSplitter::NoHyphenation)
        .word_separator(WordSeparator::AsciiSpace)
        .wrap_algorithm(WrapAlgorithm::FirstFit)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cells(texts: &[&str]) -> Vec<String> {
        texts.iter().map(|text| (*text).to_owned()).collect()
    }

    fn grown_row(columns: &mut ColumnLayout, cells: &[String]) -> String {
        columns.grow(cells);
        columns.align_cells(cells)
    }

    #[test]
    fn columns_grow_up_to_a_limit() {
        let mut columns = ColumnLayout::new(&[
            Column::left("a").at_least(3),
            Column::right("b"),
            Column::left("c"),
        ]);

        assert_eq!(
            grown_row(&mut columns, &cells(&["x", "9", "end"])),
            "x    9  end"
        );
        assert_eq!(
            grown_row(
                &mut columns,
                &cells(&["\u{1b}[1mlonger\u{1b}[0m", "10", ""])
            ),
            "\u{1b}[1mlonger\u{1b}[0m  10"
        );
        assert_eq!(
            grown_row(&mut columns, &cells(&["名前", "9", "end"])),
            "名前     9  end"
        );

        let long = grown_row(
            &mut columns,
            &cells(&[&"x".repeat(99), "1", &"y".repeat(99)]),
        );
        assert_eq!(long, format!("{}…   1  {}", "x".repeat(31), "y".repeat(99)));
    }

    #[test]
    fn event_keeps_its_number_when_it_is_cut() {
        let mut columns =
            ColumnLayout::new(&[Column::left("Event").at_most(10), Column::left("b")]);

        let row = grown_row(
            &mut columns,
            &cells(&["\u{1b}[2mgithub-production/17\u{1b}[0m", "x"]),
        );

        assert_eq!(strip_ansi_codes(&row), "github…/17  x");
    }

    #[test]
    fn widest_columns_are_cut_to_fit() {
        let mut columns = ColumnLayout::new(&[
            Column::left("Id").at_least(20),
            Column::left("Name"),
            Column::left("URL"),
        ]);
        columns.grow(&cells(&["x", &"n".repeat(15), "u"]));

        assert_eq!(columns.fit(30, 60), 21);
        assert_eq!(columns.widths, [20, 15, 3]);

        assert_eq!(columns.fit(30, 40), 8);
        assert_eq!(columns.widths, [20, 8, 3]);
    }

    #[test]
    fn urls_are_cut_before_wider_columns() {
        let mut columns = ColumnLayout::new(&[Column::left("Name"), Column::urls("URL")]);
        columns.grow(&cells(&[&"n".repeat(30), "u"]));

        assert_eq!(columns.fit(20, 42), 10);
        assert_eq!(columns.widths[0], 30);
    }

    #[test]
    fn prose_is_folded_and_commands_stay_whole() {
        let text = "error: one two three four\n  hooksctl forward demo --to 3000";
        let folded = "error: one two\nthree four\n  hooksctl forward demo --to 3000";

        assert_eq!(fold(text, 14), folded);
        assert_eq!(
            fold_indented("errors:\n  five six seven", 14),
            "errors:\n  five six\n  seven"
        );
        assert_eq!(fold("averyveryverylongword", 5), "averyveryverylongword");
        assert_eq!(hanging("URL   ", "one two", 10), "URL   one\n      two");
    }
}
