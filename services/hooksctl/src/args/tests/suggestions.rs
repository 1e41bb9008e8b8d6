//! Tests that the parser accepts the commands that documents, pages, alerts and errors suggest.

use crate::Cli;
use clap::{Command, CommandFactory as _};
use regex::Regex;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

#[test]
fn every_resource_has_list_and_show() {
    for noun in [
        "audit",
        "deliveries",
        "events",
        "profiles",
        "sources",
        "subscriptions",
        "tokens",
        "users",
        "users invites",
    ] {
        let text = format!("`hooksctl {noun} list` `hooksctl {noun} show`");

        assert_eq!(problems(&[("a.md".into(), text)]), [""; 0]);
    }
}

#[test]
fn every_suggested_command_parses() {
    let places = [
        ".ci",
        "README.md",
        "deploy",
        "docker-compose.yml",
        "docs",
        // Numbered migrations can't be edited.
        "migrations/README.md",
        "migrations/repeatable",
        "services",
        "shared",
        "tests",
    ];
    let files: Vec<_> = places
        .iter()
        .flat_map(|place| text_files(&Path::new("../..").join(place)))
        .collect();
    assert!(files.len() > 500, "only {} files", files.len());

    let problems = problems(&files);
    assert!(problems.is_empty(), "\n{}", problems.join("\n"));
}

#[test]
fn wrong_suggestions_are_found() {
    for (file, text) in [
        ("a.md", "Run `hooksctl psuh list`."),
        ("a.md", "Run `hooksctl subscriptions\nlsit`."),
        ("a.rs", r#"hooksctl!("subscriptions show {name} --wrong")"#),
        ("a.md", "Use `subscriptions add --wrong`."),
        ("a.md", "```sh\nhooksctl psuh\n```"),
        (
            "a.md",
            "hooksctl tokens add --name \"a b\" \\\n  --expires-in 5",
        ),
        (
            "a.rs",
            r#"format!("hooksctl tokens add --expires-in {time} --wrong")"#,
        ),
        (
            "a.rs",
            r#"code { "hooksctl forward " (source) " --wrong" }"#,
        ),
        (
            "a.yml",
            "Run hooksctl sources explain --wrong {{ $labels.source }} to see why.",
        ),
    ] {
        assert_eq!(
            problems(&[(file.into(), text.to_owned())]).len(),
            1,
            "{text}"
        );
    }
}

/// Reads all text files below `path`, except this one and the integration tests, which misuse
/// commands on purpose or run those of the previous release.
fn text_files(path: &Path) -> Vec<(PathBuf, String)> {
    let excluded = [
        "args/tests/suggestions.rs",
        "scenarios/upgrade",
        "tests/it",
        "tests/slow",
        "tests/support",
        "node_modules",
        "target",
        ".venv",
    ];
    if excluded.iter().any(|name| path.ends_with(name)) {
        return Vec::new();
    }

    match std::fs::read_dir(path) {
        Ok(entries) => entries
            .flat_map(|entry| text_files(&entry.expect("an entry").path()))
            .collect(),
        Err(_) => std::fs::read_to_string(path)
            .into_iter()
            .map(|text| (path.to_owned(), text))
            .collect(),
    }
}

/// Describes each suggested command in the files that the parser rejects.
fn problems(files: &[(PathBuf, String)]) -> Vec<String> {
    let mut distinct = BTreeMap::new();
    for (path, text) in files {
        if !text.contains("hooksctl") && !text.contains(" --") {
            continue;
        }
        for suggestion in suggestions(path, text) {
            distinct.insert(suggestion, path);
        }
    }

    let mut parser = Cli::command();
    let mut problems = Vec::new();
    for (suggestion, path) in distinct {
        if let Some(error) = suggestion.error(&mut parser) {
            problems.push(format!(
                "{}: {}: {error}",
                path.display(),
                suggestion.words.join(" ")
            ));
        }
    }
    problems
}

macro_rules! regex {
    ($pattern:literal) => {{
        static REGEX: LazyLock<Regex> = LazyLock::new(|| Regex::new($pattern).expect("a pattern"));
        &*REGEX
    }};
}

/// Rewrites the ways in which source code builds a command, so that each looks like a command line.
fn normalize(text: &str) -> String {
    // The parser itself generates this section.
    let text = regex!(r"(?s)<!-- cargo generate: commands -->.*?<!-- end -->").replace(text, "");
    let text = regex!(r"\\\n *").replace_all(&text, "");
    // Hints get the words that they print first.
    let text = regex!(r#"hooksctl!\(\s*""#).replace_all(&text, "\"hooksctl ");
    let text = regex!(r#"Hint::login\(""#).replace_all(&text, "\"hooksctl login ");
    // Values in alerts and in pages become placeholders.
    let text = regex!(r#"\{\{ [^}]* \}\}|" \([a-z_.()&]+\) ""#).replace_all(&text, "{}");

    text.into_owned()
}

/// Finds what follows `hooksctl`, and code with an option, such as `subscriptions add --ordered`.
fn suggestions(path: &Path, text: &str) -> Vec<Suggestion> {
    let is_rust = path.extension().is_some_and(|extension| extension == "rs");
    let text = normalize(text);

    let mut suggestions = Vec::new();
    for (at, name) in text.match_indices("hooksctl") {
        let before = &text[..at];
        let after = &text[at + name.len()..];
        if before.ends_with('`') {
            let code = after.split('`').next().unwrap_or_default();
            let line = regex!(r"\n *(//[/!]? |-- |# )?").replace_all(code, " ");
            suggestions.push(Suggestion {
                words: words(&line, is_rust),
                may_be_prose: false,
            });
        } else {
            let is_shell = before
                .rsplit_once("```")
                .is_some_and(|(_, block)| block.starts_with("sh"));
            let may_be_prose = !(is_shell && before.ends_with('\n'));
            suggestions.push(Suggestion {
                words: words(after, is_rust),
                may_be_prose,
            });
        }
    }

    for code in regex!(r"`([a-z]+ ([^`\n]+ )?--[a-z][^`\n]*)`").captures_iter(&text) {
        if !code[1].contains("hooksctl") {
            suggestions.push(Suggestion {
                words: words(&format!(" {}", &code[1]), is_rust),
                may_be_prose: true,
            });
        }
    }

    suggestions.retain(|suggestion| match suggestion.words.first() {
        Some(word) => !suggestion.may_be_prose || !word.starts_with('-'),
        None => false,
    });
    suggestions
}

/// Splits like a shell, up to where the command, its string or its clause ends. Placeholders become
/// `{position}`.
fn words(mut text: &str, is_rust: bool) -> Vec<String> {
    let mut words = Vec::new();
    while let Some(token) =
        regex!(r#"^ {1,3}('[^'\n]*'|"[^"\n]*"|[[!-~…]&&[^'"`|;&<>()\[\]#\\]]+)"#).find(text)
    {
        let word = token.as_str().trim_start();
        text = &text[token.end()..];

        let is_prose = ["to", "shows"].contains(&word);
        let is_redirection = text.starts_with('>');
        let ends_string = is_rust && word.starts_with('"');
        if is_prose || is_redirection || ends_string {
            break;
        }

        let value = word
            .trim_end_matches(['.', ',', ':'])
            .trim_matches(['\'', '"']);
        let is_placeholder = regex!(r"\{[a-zA-Z_]*\}|[$%…]|^@?[A-Z][A-Z_/:=]*$").is_match(value);
        words.push(if is_placeholder {
            format!("{{{}}}", words.len())
        } else {
            value.to_owned()
        });

        if word.ends_with(['.', ',', ':']) {
            break;
        }
    }
    words
}

/// The arguments of a command that some text suggests.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Suggestion {
    words: Vec<String>,
    /// Whether an unknown first word is acceptable, as in "hooksctl finds the relay".
    may_be_prose: bool,
}

impl Suggestion {
    /// Returns the parser's error for this command, if it has one.
    ///
    /// With `--help` at the end, hooksctl checks commands, options and values, but runs nothing.
    /// Arguments may be missing, because texts often name only a part of a command.
    fn error(&self, parser: &mut Command) -> Option<String> {
        let mut words: Vec<&str> = self.words.iter().map(String::as_str).collect();
        loop {
            // An option may take the first `--help` as its value.
            let arguments = [&["hooksctl"], &words[..], &["--help", "--help"]].concat();
            let outcome = parser.try_get_matches_from_mut(arguments).err()?;
            if !outcome.use_stderr() {
                return None;
            }

            let message = outcome.to_string();
            let error = message.lines().next()?;

            let is_about = |word: &str| error.contains(&format!("'{word}'"));
            let is_unknown = error.contains("unrecognized subcommand");
            let is_partial = is_about("--help") || error.contains("a value is required");
            let is_prose = self.may_be_prose && is_unknown && is_about(words[0]);
            if is_partial || is_prose {
                return None;
            }

            // Drop a placeholder that does not fit, and check the rest.
            let placeholder = words
                .iter()
                .position(|word| regex!(r"^\{[0-9]+\}$").is_match(word) && is_about(word));
            let Some(at) = placeholder else {
                return Some(error.to_owned());
            };
            if is_unknown {
                return None;
            }

            let follows_option = words[at - 1].starts_with('-');
            let start = if follows_option { at - 1 } else { at };
            words.drain(start..=at);
        }
    }
}
