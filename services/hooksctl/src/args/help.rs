//! The top-level help texts. They are written by hand, because clap can neither list commands in
//! groups nor describe the global options on a page of their own.

/// The text of `hooksctl --help`.
pub const COMMANDS: &str = "\
Receive, forward and replay webhooks.

Start        dev            Run the relay on this machine
             open           Sign in to its console
             send           Send a signed test event
             forward        Send events to your receiver
             receive        Print requests and respond to them
             tail           Print events as they arrive
             publish        Publish an event of your own
Look         events         Find, show, export and erase events
             replay         Send stored events again
             deliveries     See what was delivered, retry what was not
             report         Count what has become of every event
             filters        Check filters for events
             mcp            Let coding agents read and replay events
Set up       sources        Add and check sources, explain rejected requests
             subscriptions  Send events to a URL, with retries
             login          Sign in to a relay (logout, whoami, profiles)
Manage       users  tokens  audit
Operate      status  doctor  migrate  admin  completions

hooksctl COMMAND -h      options of a command
hooksctl help options    server addresses, tokens, --json, exit codes";

/// The text of `hooksctl help options`.
pub const OPTIONS: &str = "\
All commands have these options. The variable sets the same value.

  --profile NAME    HOOKS_PROFILE     relay that `login` has saved
  --server URL      HOOKS_SERVER      subscribe service [http://localhost:8081]
  --ingest URL      HOOKS_INGEST      ingest service    [http://localhost:8080]
  --inspector URL   HOOKS_INSPECTOR   inspector         [http://localhost:8082]
  --token TOKEN     HOOKS_TOKEN       bearer token
  --json                              print one JSON object per line

In a folder where `hooksctl dev` has run, hooksctl finds the addresses, the
database and the tokens itself; another token needs its address, too. Elsewhere,
`hooksctl login URL` saves addresses and a token. Prefer HOOKS_TOKEN to --token,
because other users of this machine can read command lines.

Commands that use the database need HOOKS_DATABASE_URL. NO_COLOR disables
colours.

Exit codes
  0  success        3  not found    5    server or database unreachable
  1  failure        4  rejected     6    `report --check` has found something
  2  usage error                    130  interrupted";

#[cfg(test)]
mod tests {
    use super::*;
    use clap::CommandFactory as _;

    #[test]
    fn every_command_is_in_the_help() {
        let words: Vec<&str> = COMMANDS
            .split(|c: char| !c.is_ascii_alphanumeric())
            .collect();

        for command in crate::Cli::command()
            .get_subcommands()
            .filter(|command| !command.is_hide_set())
        {
            assert!(
                words.contains(&command.get_name()),
                "{} is missing",
                command.get_name()
            );
        }
    }

    #[test]
    fn every_global_option_is_explained() {
        let cli = crate::Cli::command();

        for option in cli.get_arguments().filter(|option| option.is_global_set()) {
            let name = format!("--{}", option.get_long().expect("a name"));
            assert!(OPTIONS.contains(&name), "{name} is missing");

            if let Some(variable) = option.get_env() {
                assert!(
                    OPTIONS.contains(&*variable.to_string_lossy()),
                    "the variable of {name} is missing"
                );
            }
        }
    }

    /// Whether the text fits on a terminal of 80 columns and 24 lines.
    fn fits_on_screen(text: &str) -> bool {
        text.lines().count() <= 24 && text.lines().all(|line| line.chars().count() <= 80)
    }

    #[test]
    fn help_fits_on_a_small_terminal() {
        for text in [COMMANDS, OPTIONS] {
            assert!(fits_on_screen(text), "{text}");
        }
    }

    /// Collects each short help of a command and its subcommands that wraps or is too long.
    fn check_short_help(command: &mut clap::Command, problems: &mut Vec<String>) {
        let name = command.get_bin_name().unwrap_or_default().to_owned();
        let help = command.render_help().to_string();
        let has_wrapped_line = help
            .lines()
            .any(|line| line.starts_with("          ") && !line.trim().is_empty());
        if has_wrapped_line || !fits_on_screen(&help) {
            problems.push(format!("{name} -h\n{help}"));
        }

        for subcommand in command.get_subcommands_mut() {
            if !subcommand.is_hide_set() {
                check_short_help(subcommand, problems);
            }
        }
    }

    #[test]
    fn short_help_has_one_line_per_option_and_fits_on_a_small_terminal() {
        let mut cli = crate::Cli::command().term_width(80);
        cli.build();

        let mut problems = Vec::new();
        for command in cli.get_subcommands_mut() {
            if !command.is_hide_set() && command.get_name() != "help" {
                check_short_help(command, &mut problems);
            }
        }

        assert!(problems.is_empty(), "{}", problems.join("\n"));
    }
}
