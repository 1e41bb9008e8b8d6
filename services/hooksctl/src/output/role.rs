//! Keeps hints from suggesting commands that the user may not run.

use hooks_inspector_api::Role;
use std::sync::OnceLock;

/// The role in the inspector's first response. It can't change, because a process uses one token.
static ROLE: OnceLock<Role> = OnceLock::new();

/// Records the user's role. Only the first call has an effect.
pub fn remember(role: Role) {
    ROLE.get_or_init(|| role);
}

/// Whether the user is an administrator, or the role is still unknown.
pub fn may_be_admin() -> bool {
    matches!(known(), None | Some(Role::Admin))
}

/// Returns the user's role, or `None` if the inspector has not responded yet.
pub fn known() -> Option<Role> {
    ROLE.get().copied()
}
