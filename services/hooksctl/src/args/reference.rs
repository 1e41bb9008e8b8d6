//! Generates hooksctl's part of `shared/docs/reference/commands.md` from the help texts.

use super::help;
use crate::database::roles::{ROLES, password_variable};
use clap::{Arg, Command, CommandFactory as _};
use hooks_testkit::generated::{assert_section_current, reference_page, table};

const PAGE: &str = "commands.md";

fn subcommands(command: &Command) -> impl Iterator<Item = &Command> {
    command
        .get_subcommands()
        .filter(|command| !command.is_hide_set() && command.get_name() != "help")
}

/// Turns help into Markdown. Paragraphs become sentences, and `<` and `*` keep their plain meaning outside code.
fn sentences(help: &str) -> Vec<String> {
    let escaped = |(index, part): (usize, &str)| match index % 2 {
        0 => part.replace('<', "&lt;").replace('*', "\\*"),
        _ => part.to_owned(),
    };
    let sentence = |paragraph: &str| {
        // A full stop after an example would look like a part of it.
        if paragraph.starts_with("hooksctl ") && !paragraph.ends_with('.') {
            return format!("`{paragraph}`");
        }
        let text = paragraph
            .split('`')
            .enumerate()
            .map(escaped)
            .collect::<Vec<_>>()
            .join("`");
        let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
        if text.ends_with(['.', ':', '…']) {
            text
        } else {
            text + "."
        }
    };
    help.split("\n\n").map(sentence).collect()
}

fn option_row(command: &Command, option: &Arg) -> [String; 2] {
    let name = option
        .get_short()
        .map(|short| format!("-{short}, "))
        .unwrap_or_default()
        + &option.to_string();
    let help = option.get_long_help().or(option.get_help());
    let help = help.unwrap_or_else(|| panic!("{} {name} has no help", command.get_name()));
    let mut meaning = sentences(&help.to_string());
    if option.get_action().takes_values() {
        let mut list = |label: &str, values: Vec<String>| {
            if !values.is_empty() {
                meaning.push(format!("{label}: `{}`.", values.join("`, `")));
            }
        };
        if !option.is_hide_possible_values_set() {
            list(
                "Values",
                option
                    .get_possible_values()
                    .iter()
                    .map(|value| value.get_name().into())
                    .collect(),
            );
        }
        if !option.is_hide_default_value_set() {
            list(
                "Default",
                option
                    .get_default_values()
                    .iter()
                    .map(|value| value.to_string_lossy().into())
                    .collect(),
            );
        }
        list(
            "Variable",
            option
                .get_env()
                .iter()
                .map(|name| name.to_string_lossy().into())
                .collect(),
        );
    }
    [format!("`{name}`"), meaning.join(" ")]
}

/// The section of a command, followed by those of its subcommands.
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
        return subcommands(command).fold(text, |text, subcommand| {
            text + &section(subcommand, level + 1)
        });
    }
    let usage = command
        .clone()
        .render_usage()
        .to_string()
        .replace("\n       ", "\n");
    text += &format!("```text\n{}\n```\n\n", usage.trim_start_matches("Usage: "));
    let is_own = |option: &&Arg| {
        !option.is_hide_set() && !option.is_global_set() && option.get_id() != "help"
    };
    let mut options: Vec<_> = command.get_arguments().filter(is_own).collect();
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

/// These names are assembled at run time, so the suite's search of the sources cannot find them.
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
