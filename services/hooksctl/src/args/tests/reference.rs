//! Generates hooksctl's part of `docs/reference/commands.md` from the help texts.

use crate::args::help;
use crate::database::roles::{ROLES, password_variable};
use clap::{Arg, Command, CommandFactory as _};
use hooks_testkit::generated::{assert_section_current, reference_page, table};

const PAGE: &str = "commands.md";

fn subcommands(command: &Command) -> impl Iterator<Item = &Command> {
    command
        .get_subcommands()
        .filter(|command| !command.is_hide_set() && command.get_name() != "help")
}

/// Turns help into Markdown. Paragraphs become sentences, and `<` and `*` keep their plain meaning
/// outside code.
fn sentences(help: &str) -> Vec<String> {
    help.split("\n\n").map(sentence).collect()
}

fn sentence(paragraph: &str) -> String {
    // A full stop after an example would look like a part of it.
    if paragraph.starts_with("hooksctl ") && !paragraph.ends_with('.') {
        return format!("`{paragraph}`");
    }

    let escaped = escape_outside_code(paragraph);
    let text = escaped.split_whitespace().collect::<Vec<_>>().join(" ");
    if text.ends_with(['.', ':', '…']) {
        text
    } else {
        text + "."
    }
}

fn escape_outside_code(paragraph: &str) -> String {
    let mut parts = Vec::new();
    for (index, part) in paragraph.split('`').enumerate() {
        let is_code = index % 2 == 1;
        if is_code {
            parts.push(part.to_owned());
        } else {
            parts.push(part.replace('<', "&lt;").replace('*', "\\*"));
        }
    }
    parts.join("`")
}

fn option_row(command: &Command, option: &Arg) -> [String; 2] {
    let name = match option.get_short() {
        Some(short) => format!("-{short}, {option}"),
        None => option.to_string(),
    };

    let help = option.get_long_help().or(option.get_help());
    let help = help.unwrap_or_else(|| panic!("{} {name} has no help", command.get_name()));
    let mut meaning = sentences(&help.to_string());
    if option.get_action().takes_values() {
        meaning.extend(describe_values(option));
    }

    [format!("`{name}`"), meaning.join(" ")]
}

/// Returns a sentence each for the possible values, the default and the variable of an option.
fn describe_values(option: &Arg) -> Vec<String> {
    let mut sentences = Vec::new();

    let possible_values = option.get_possible_values();
    if !option.is_hide_possible_values_set() && !possible_values.is_empty() {
        let names: Vec<_> = possible_values
            .iter()
            .map(|value| value.get_name())
            .collect();
        sentences.push(format!("Values: `{}`.", names.join("`, `")));
    }

    let defaults = option.get_default_values();
    if !option.is_hide_default_value_set() && !defaults.is_empty() {
        let texts: Vec<_> = defaults
            .iter()
            .map(|value| value.to_string_lossy())
            .collect();
        sentences.push(format!("Default: `{}`.", texts.join("`, `")));
    }

    if let Some(variable) = option.get_env() {
        sentences.push(format!("Variable: `{}`.", variable.to_string_lossy()));
    }

    sentences
}

/// Whether an option appears in the table of its command.
fn is_listed(option: &Arg) -> bool {
    !option.is_hide_set() && !option.is_global_set() && option.get_id() != "help"
}

/// Renders the section of a command, followed by those of its subcommands.
fn section(command: &Command, level: usize) -> String {
    let name = command.get_bin_name().expect("a built command");
    let about = command.get_long_about().or(command.get_about());
    let about = about
        .unwrap_or_else(|| panic!("{name} has no help"))
        .to_string();

    let mut text = format!("{} {name}\n\n", "#".repeat(level));
    for paragraph in sentences(&about) {
        text += &format!("{}\n\n", textwrap::fill(&paragraph, wrapping()));
    }

    if command.has_subcommands() {
        for subcommand in subcommands(command) {
            text += &section(subcommand, level + 1);
        }
        return text;
    }

    let usage = command
        .clone()
        .render_usage()
        .to_string()
        .replace("\n       ", "\n");
    text += &format!("```text\n{}\n```\n\n", usage.trim_start_matches("Usage: "));

    let mut options: Vec<_> = command
        .get_arguments()
        .filter(|option| is_listed(option))
        .collect();
    // Positional arguments come first.
    options.sort_by_key(|option| !option.is_positional());
    if !options.is_empty() {
        text += &table(
            ["option", "meaning"],
            options.iter().map(|option| option_row(command, option)),
        );
        text += "\n";
    }

    text
}

/// Breaks lines only at spaces, because Markdown shows a line break as a space.
fn wrapping() -> textwrap::Options<'static> {
    textwrap::Options::new(120)
        .word_separator(textwrap::WordSeparator::AsciiSpace)
        .word_splitter(textwrap::WordSplitter::NoHyphenation)
        .break_words(false)
}

#[test]
fn commands_reference_is_current() {
    let mut cli = crate::Cli::command();
    cli.build();

    let overview = subcommands(&cli).map(|command| {
        let name = command.get_name();
        let about = command
            .get_about()
            .map(ToString::to_string)
            .unwrap_or_default();
        [format!("[`{name}`](#hooksctl-{name})"), about]
    });
    assert_section_current(PAGE, "overview", &table(["command", "purpose"], overview));
    assert_section_current(PAGE, "options", &format!("```text\n{}\n```", help::OPTIONS));

    let sections: String = subcommands(&cli)
        .map(|command| section(command, 3))
        .collect();
    assert_section_current(PAGE, "commands", &sections);
}

/// These names are assembled at run time, so `cargo lint` cannot find them in the source code.
#[test]
fn password_variable_of_every_role_is_documented() {
    let page = std::fs::read_to_string(reference_page("environment.md")).expect("the page");

    for variable in ROLES.iter().map(|role| password_variable(role)) {
        assert!(
            page.contains(&format!("`{variable}`")),
            "{variable} is missing"
        );
    }
}
