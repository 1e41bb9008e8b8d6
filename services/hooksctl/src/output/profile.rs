//! Names the profile before a command changes something, and in the commands that it suggests.

use super::{note, printable, quoted};
use std::sync::{Once, OnceLock};

static IN_USE: OnceLock<String> = OnceLock::new();

static NAMED: OnceLock<String> = OnceLock::new();

pub fn keep_in_hints(name: &str) {
    NAMED.get_or_init(|| format!("--profile {}", quoted(name)));
}

/// Adds the profile that the user has named to each command in a text. Without it, they could change another relay.
pub fn hint(text: &str) -> String {
    NAMED
        .get()
        .map_or_else(|| text.to_owned(), |option| with_option(text, option))
}

fn with_option(text: &str, option: &str) -> String {
    let cli = <crate::Cli as clap::CommandFactory>::command();
    let mut pieces = text.split("hooksctl ");
    let mut out = pieces.next().unwrap_or_default().to_owned();
    for piece in pieces {
        let word = piece
            .split(|c: char| !c.is_ascii_lowercase())
            .next()
            .unwrap_or_default();
        out.push_str("hooksctl ");
        let takes_it = word != "dev" && (word, option) != ("login", "--profile dev");
        if takes_it && cli.find_subcommand(word).is_some() && !piece.contains("--profile") {
            out.extend([option, " "]);
        }
        out.push_str(piece);
    }
    out
}

pub fn remember(name: &str, address: &str) {
    IN_USE.get_or_init(|| printable(&format!("Profile: {name} ({address})")));
}

/// Prints the profile once, if the command uses one.
pub fn announce() {
    static ANNOUNCED: Once = Once::new();
    if let Some(text) = IN_USE.get() {
        ANNOUNCED.call_once(|| note(text));
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn every_command_of_a_hint_names_the_profile() {
        assert_eq!(
            super::with_option(
                "hooksctl push test a && hooksctl push resume a",
                "--profile b"
            ),
            "hooksctl --profile b push test a && hooksctl --profile b push resume a"
        );
    }
}
