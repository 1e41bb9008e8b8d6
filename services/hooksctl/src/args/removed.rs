//! Spellings that do not work, and what to write instead (ADR 40).

use clap::error::{ContextKind, ErrorKind};
use clap::{Arg, Command};

/// The first entry that fits applies. An option fits if the command has its replacement.
const REMOVED: &[(&str, &str)] = &[
    ("audit", "audit list"),
    ("filter", "filters"),
    ("invite create", "users invites add"),
    ("invite", "users invites"),
    ("outbox", "admin install-outbox"),
    ("push rotate-secret", "push set-secret"),
    ("secrets", "admin reencrypt"),
    ("signature", "sources explain"),
    ("sources renew-secret", "sources set-secret --from-provider"),
    ("subscriptions", "push"),
    ("token create", "tokens add"),
    ("token", "tokens"),
    ("tokens create", "tokens add"),
    ("user", "users"),
    ("users invites create", "users invites add"),
    ("verify", "admin check-bodies"),
    ("--count", "--limit"),
    ("--from", "--since"),
    ("--last", "--since"),
    ("--last", "--limit"),
    ("--since", "--after"),
    ("-n", "--count"),
    ("-n", "--name"),
];

/// Names the new spelling, if `cli` rejected the arguments because of a removed one.
pub fn explain(cli: &Command, arguments: &[String], error: &clap::Error) -> Option<String> {
    if !error.use_stderr() {
        return None;
    }
    let words = words(cli, arguments);
    let mut command = cli;
    for word in &words {
        let Some(subcommand) = command.find_subcommand(word) else {
            break;
        };
        command = subcommand;
    }
    if command.has_subcommands() {
        let is_typed = |old: &str| words.starts_with(&old.split(' ').collect::<Vec<_>>());
        let (old, new) = REMOVED.iter().find(|(old, _)| is_typed(old))?;
        return Some(format!("use `hooksctl {new}` instead of `hooksctl {old}`"));
    }
    let unknown = error
        .get(ContextKind::InvalidArg)
        .filter(|_| error.kind() == ErrorKind::UnknownArgument);
    let unknown = unknown?.to_string();
    let (old, new) = REMOVED
        .iter()
        .find(|(old, new)| *old == unknown && option(command, new).is_some())?;
    let value = if *new == "--after" {
        ": it takes an event number or `latest`, not a time"
    } else {
        ""
    };
    Some(format!("use `{new}` instead of `{old}`{value}"))
}

/// The arguments without options, the values of global options, and `help`.
fn words<'a>(cli: &Command, arguments: &'a [String]) -> Vec<&'a str> {
    let (mut words, mut rest) = (Vec::new(), arguments.iter());
    while let Some(argument) = rest.next() {
        if option(cli, argument).is_some_and(|option| option.get_action().takes_values()) {
            rest.next();
        } else if !argument.starts_with('-') && argument != "help" {
            words.push(argument.as_str());
        }
    }
    words
}

fn option<'a>(command: &'a Command, name: &str) -> Option<&'a Arg> {
    let long = name.strip_prefix("--")?;
    command
        .get_arguments()
        .find(|option| option.get_long() == Some(long))
}
