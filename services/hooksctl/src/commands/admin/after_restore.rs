//! `hooksctl admin after-restore`: says whether a restored database is the real relay's or a copy,
//! and raises its event numbers (docs/design/storage.md#restores).

use crate::args::Global;
use crate::database::{self, restore, store};
use crate::error::CommandError;
use crate::output::{counted, done, hooksctl, line, note, with_commands};
use anyhow::Result;
use hooks_inspector_domain::store::restore::{RestoreState, state};
use hooks_postgres::{ConnectionOptions, query};
use serde_json::json;

/// What a restore undoes, and how to start safely. `docs/operate/backup.md` has the details.
const RESTORE_ADVICE: &str = "\
Every change since the backup is undone. Withdrawn secrets, revoked tokens, old passwords and \
deactivated users work again, and newer secrets do not. Deleted sources and subscriptions, erased \
events and cancelled deliveries are back. Pauses, URLs, filters and retentions are as in the backup.

Start only the inspector, and repeat those changes. `hooksctl events erase --from-receipt FILE` \
repeats an erasure. Then start ingest. Start subscribe, the push-workers and the maintenance job last.";

/// Confirm a restored backup as the real relay or as a copy
///
/// After a dump is restored, only alerts are delivered until this command has run, because the
/// database has the original's receivers and credentials. The command also raises the event numbers
/// above all that were used, so run it after every other kind of restore too, while the services
/// are stopped.
///
/// Talks to the database.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// This database replaces the original: deliver again
    #[arg(long, conflicts_with = "copy")]
    real: bool,
    /// The original keeps running: pause all subscriptions
    ///
    /// Also pauses recovery and the heartbeat, until you run the command with --real.
    #[arg(long)]
    copy: bool,
}

pub(crate) async fn run(global: &Global, args: Args) -> Result<()> {
    if !args.real && !args.copy {
        return Err(missing_choice().into());
    }

    let connection =
        database::connect_checked(ConnectionOptions::service("hooksctl admin")).await?;
    let former_state = state(&connection)
        .await
        .map_err(database::statement_error)?;
    if former_state == RestoreState::WithoutId {
        let message = format!(
            "the database has no id yet; let the restore finish, and run `{}` first",
            hooksctl!("migrate")
        );
        return Err(CommandError::rejected(message).into());
    }

    let is_copy = args.copy;
    let mut paused = 0;
    if is_copy {
        let actor = "hooksctl admin after-restore";
        paused = restore::pause_subscriptions(&connection, actor, "this relay is a copy").await?;
    }
    restore::raise_numbers(&connection).await?;

    // This lets deliveries continue, so it comes last. A run that fails earlier can be repeated.
    connection
        .run(query!(store::CONFIRM_DATABASE { is_copy }))
        .await
        .map_err(database::statement_error)?;

    if global.json {
        let result = json!({"done": "raised", "copy": is_copy, "paused_subscriptions": paused});
        return line(&result.to_string());
    }
    done(restore::RAISED);
    if is_copy {
        report_copy(paused);
    } else {
        report_real(former_state);
    }
    Ok(())
}

fn missing_choice() -> CommandError {
    let commands = [
        (
            "it replaces the original",
            &hooksctl!("admin after-restore --real"),
        ),
        (
            "the original keeps running",
            &hooksctl!("admin after-restore --copy"),
        ),
    ];
    CommandError::usage(with_commands(
        "say whether this database is the real relay's or a copy",
        &commands,
    ))
}

fn report_copy(paused: i64) {
    if paused == 0 {
        done("paused recovery and the heartbeat; no subscription was active");
    } else {
        done(&format!(
            "paused {}, recovery and the heartbeat",
            counted(paused, "subscription")
        ));
    }
    note(&format!(
        "\nThe subscriptions have the original's receivers. Change the URL and the credentials of \
         each that you need, and then run `{}`.",
        hooksctl!("subscriptions resume NAME")
    ));
}

fn report_real(former_state: RestoreState) {
    if former_state == RestoreState::Copy {
        done("recovery and the heartbeat may run again; paused subscriptions stay paused");
    } else {
        done("confirmed as the real relay, so deliveries and recovery continue");
    }
    note(&format!("\n{RESTORE_ADVICE}"));
}
