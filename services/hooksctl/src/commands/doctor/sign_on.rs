//! Checks single sign-on. hooksctl asks the inspector to contact the identity provider, because
//! signing in depends on the inspector's network and certificates, not on this machine's.

use super::check_result::CheckResult;
use crate::client::Inspector;
use crate::error::{Exit, ExitExt as _};
use crate::output::{hooksctl, printable, rfc3339};
use anyhow::Result;
use hooks_inspector_api::accounts::OidcStatus;

pub const NAME: &str = "single sign-on";

/// Checks the provider, and reports the users and tokens that single sign-on locks out.
pub(crate) async fn examine(inspector: &Inspector) -> Result<Vec<CheckResult>> {
    let status = match inspector.oidc_status().await {
        // The other checks report that the token is not an administrator's.
        Err(error) if error.is_exit(Exit::Rejected) => return Ok(Vec::new()),
        other => other?,
    };
    let mut results = Vec::from_iter(examine_provider(&status));

    // With a mistyped issuer, everybody seems to be unconnected.
    if status.problem.is_none() && !status.unconnected_users.is_empty() {
        results.push(unconnected_users(&status));
    }

    if status.issuer.is_some() && !status.unconnected_users.is_empty() {
        let text = "deactivate former colleagues who are not connected: their passwords and \
                    tokens work whenever `required` is off";
        results.push(
            CheckResult::advice(NAME, text.to_owned()).command(hooksctl!("users deactivate EMAIL")),
        );
    }

    for token in &status.stopping_tokens {
        let name = printable(&token.name);
        let owner = printable(&token.owner);
        let at = rfc3339(token.stops_at.0);
        let detail = format!(
            "token {name} stops at {at} unless {owner} signs in; give services a token without \
             an owner"
        );
        results.push(CheckResult::warning(NAME, detail));
    }

    Ok(results)
}

/// Reports the users whose accounts are not connected to the provider.
fn unconnected_users(status: &OidcStatus) -> CheckResult {
    let users = printable(&status.unconnected_users.join(", "));
    if status.issuer.is_none() {
        let detail = format!("cannot sign in without `inspector.oidc`: {users}");
        return CheckResult::warning(NAME, detail).command(hooksctl!("users reset-password EMAIL"));
    }

    let result = if status.required {
        CheckResult::warning(NAME, format!("not connected, so without access: {users}"))
    } else {
        CheckResult::advice(
            NAME,
            format!("not connected, so `required` would stop them: {users}"),
        )
    };
    result.command(hooksctl!("users connect EMAIL"))
}

/// Reports whether the provider works. Returns `None` if single sign-on is not configured.
fn examine_provider(status: &OidcStatus) -> Option<CheckResult> {
    let issuer = status.issuer.as_deref()?;
    if let Some(problem) = &status.problem {
        return Some(CheckResult::bad(NAME, printable(problem)));
    }

    // Only a warning, because the cause may have been fixed since.
    if let Some(failure) = &status.last_failure {
        let at = rfc3339(failure.at.0);
        let reason = printable(&failure.reason);
        let text = format!("a sign-in failed at {at}, and none has succeeded since: {reason}");
        return Some(CheckResult::warning(NAME, text));
    }

    Some(CheckResult::good(NAME, printable(issuer)).brief(printable(issuer)))
}
