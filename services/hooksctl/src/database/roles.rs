//! The database roles of an installation. Roles and their passwords exist once per server, not per
//! database, so every installation on a server needs its own roles. A `comment on role` on the
//! owner role records the database to which they belong.

use super::{restore, statement_error, store};
use crate::error::CommandError;
use crate::output::{counted, hooksctl, with_commands};
use anyhow::Result;
use hooks_core::{ExposeSecret as _, Secret};
use hooks_postgres::{Connection, query, transaction};
use tokio_postgres::error::SqlState;

/// The login roles, without their prefix.
pub const ROLES: &[&str] = &[
    "ingest",
    "subscribe",
    "push_worker",
    "inspector",
    "maintenance",
    "reports",
];
const DEFAULT_PREFIX: &str = "hooks";
/// Leaves space for a role's own name within PostgreSQL's limit of 63 bytes.
const MAX_PREFIX_BYTES: usize = 40;
/// A shorter password causes a warning.
const MIN_PASSWORD_BYTES: usize = 8;
/// The start of the comment on the owner role. The name of the database follows.
const OWNER_COMMENT: &str = "hooks: the roles of the database ";
const GRANTS: &str = include_str!("../../../../migrations/grants.sql");

/// Returns the password for a login role, whose name comes without the prefix. `None` leaves the
/// password unchanged.
pub type PasswordLookup<'a> = &'a (dyn Fn(&str) -> Result<Option<Secret>> + Sync);

/// Which roles the user asks for.
#[derive(Debug, Default, clap::Args)]
pub struct RoleOptions {
    /// Prefix of the roles' names
    ///
    /// Each installation on a server needs its own prefix. The default is HOOKS_ROLE_PREFIX, else
    /// the one that the database has, else `hooks`. Another one moves the database to new roles;
    /// then give its services their new users.
    #[arg(
        long,
        value_name = "PREFIX",
        env = "HOOKS_ROLE_PREFIX",
        hide_env = true,
        value_parser = parse_prefix
    )]
    role_prefix: Option<String>,
    /// Take the roles from another database
    ///
    /// For a restored or copied database that replaces the other one.
    #[arg(long)]
    take_roles: bool,
}

impl RoleOptions {
    /// Reads the prefix from `HOOKS_ROLE_PREFIX`.
    pub fn from_env() -> Result<Self> {
        let variable = std::env::var("HOOKS_ROLE_PREFIX").ok();
        let role_prefix = variable
            .as_deref()
            .map(parse_prefix)
            .transpose()
            .map_err(|message| CommandError::rejected(format!("HOOKS_ROLE_PREFIX: {message}")))?;
        Ok(Self {
            role_prefix,
            take_roles: false,
        })
    }
}

/// Accepts a prefix that needs no quoting in SQL. An empty one counts as not given.
fn parse_prefix(text: &str) -> Result<String, String> {
    let is_plain = text
        .bytes()
        .all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'_'));
    let is_reserved = text == "pg" || text.starts_with("pg_");
    let starts_with_digit = text.starts_with(|c: char| c.is_ascii_digit());

    if !is_plain || is_reserved || starts_with_digit || text.len() > MAX_PREFIX_BYTES {
        return Err(format!(
            "use up to {MAX_PREFIX_BYTES} lower-case letters, digits and `_`, such as staging; \
             it cannot begin with a digit or `pg_`"
        ));
    }
    Ok(text.to_owned())
}

/// Who owns the relay's tables now, and whether the current user may create roles.
struct Ownership {
    may_create_roles: bool,
    /// `None` if there are no tables yet.
    owner: Option<String>,
    /// The owner's prefix. `None` without tables, or if the installation has a single role.
    prefix: Option<String>,
}

impl Ownership {
    async fn read(connection: &Connection) -> Result<Self> {
        let query = "
            select me.rolsuper or me.rolcreaterole, owner.rolname::text, not owner.rolcanlogin
            from pg_roles as me
            left join pg_tables on schemaname = 'hooks_relay' and tablename = 'schema_versions'
            left join pg_roles as owner on owner.rolname = pg_tables.tableowner
            where me.rolname = current_user";
        let row = connection
            .query_one(query, &[])
            .await
            .map_err(statement_error)?;
        let may_create_roles: bool = row.get(0);
        let owner: Option<String> = row.get(1);
        let owner_is_group: Option<bool> = row.get(2);

        let prefix = match &owner {
            Some(name) if owner_is_group == Some(true) => name.strip_suffix("_owner"),
            _ => None,
        };
        Ok(Self {
            may_create_roles,
            prefix: prefix.and_then(|text| parse_prefix(text).ok()),
            owner,
        })
    }
}

/// The roles that a migration will use.
#[derive(Debug)]
pub struct Roles {
    prefix: String,
    /// The prefix that the database uses now, if it differs from `prefix`.
    former_prefix: Option<String>,
    /// Whether the current user may create roles.
    may_create: bool,
    /// Whether `--take-roles` was given.
    take_roles: bool,
    /// Whether the database has no schema yet.
    is_new: bool,
}

impl Roles {
    /// Decides which roles to use, without changing anything.
    ///
    /// `None` means a single role: the current user owns everything, and the services connect as
    /// it.
    ///
    /// # Errors
    /// If the roles belong to another installation, or this user cannot use them.
    pub async fn choose(connection: &Connection, options: &RoleOptions) -> Result<Option<Self>> {
        let ownership = Ownership::read(connection).await?;
        let requested_prefix = options.role_prefix.clone().filter(|text| !text.is_empty());

        if let Some(owner) = &ownership.owner
            && ownership.prefix.is_none()
        {
            if requested_prefix.is_none() {
                return Ok(None);
            }
            let message = format!(
                "the tables belong to `{owner}`: this installation has a single role, so leave \
                 out the prefix"
            );
            return Err(CommandError::rejected(message).into());
        }

        let required_prefix = requested_prefix.or(ownership.prefix.clone());
        let prefix = required_prefix.as_deref().unwrap_or(DEFAULT_PREFIX);
        let roles = Self {
            prefix: prefix.to_owned(),
            former_prefix: ownership.prefix.filter(|current| current != prefix),
            may_create: ownership.may_create_roles,
            take_roles: options.take_roles,
            is_new: ownership.owner.is_none(),
        };

        if !roles.may_create && !is_member(connection, &roles.name("owner")).await? {
            if required_prefix.is_none() {
                return Ok(None);
            }
            let message = format!(
                "this user may not create roles and is no member of {}; migrate as the user who \
                 did it before, or as one with CREATEROLE",
                roles.name("owner")
            );
            return Err(CommandError::rejected(message).into());
        }

        roles.reject_roles_of_other_application(connection).await?;
        roles.reject_roles_of_other_installation(connection).await?;
        Ok(Some(roles))
    }

    /// Adds the prefix to `role`, which is `"owner"` or one of [`ROLES`].
    pub fn name(&self, role: &str) -> String {
        format!("{}_{role}", self.prefix)
    }

    /// Fails if another application has roles with these names.
    ///
    /// The roles count as created by hooks if the role `PREFIX_owner` exists and cannot log in.
    async fn reject_roles_of_other_application(&self, connection: &Connection) -> Result<()> {
        let owner = self.name("owner");
        let logins: Vec<String> = ROLES.iter().map(|role| self.name(role)).collect();
        let row = connection
            .row(query!(store::FOREIGN_ROLES { owner, logins }))
            .await
            .map_err(statement_error)?;
        let Some(names) = row.and_then(|row| row.get::<_, Option<String>>("names")) else {
            return Ok(());
        };

        Err(CommandError::rejected(format!(
            "hooks has not created these roles, so it does not change them: {names}. Choose \
             another --role-prefix. If you have created them for hooks, also run `create role \
             {owner} nologin`. Nothing was changed"
        ))
        .into())
    }

    /// Fails if the roles belong to another database, unless this one may take them.
    async fn reject_roles_of_other_installation(&self, connection: &Connection) -> Result<()> {
        let row = connection
            .row(query!(store::OTHER_INSTALLATIONS {
                owner: self.name("owner"),
                comment: OWNER_COMMENT
            }))
            .await
            .map_err(statement_error)?;
        let Some(databases) = row.and_then(|row| row.get::<_, Option<String>>("databases")) else {
            return Ok(());
        };

        // `--take-roles` is for a copy that replaces the other database, so a new one can't use it.
        if self.take_roles && !self.is_new {
            return Ok(());
        }
        Err(self.roles_in_use(&databases).into())
    }

    /// Returns the error for roles that belong to other databases.
    fn roles_in_use(&self, databases: &str) -> CommandError {
        let prefix = &self.prefix;
        let another = if prefix == DEFAULT_PREFIX {
            "staging".to_owned()
        } else {
            format!("{prefix}_2")
        };
        let install_second = hooksctl!("migrate --role-prefix {another}");
        let take_roles = hooksctl!("migrate --role-prefix {prefix} --take-roles");

        let mut commands = vec![("for a second installation", &install_second)];
        if !self.is_new {
            commands.push(("if this one replaces it", &take_roles));
        }

        let message = format!(
            "the roles {prefix}_… belong to the installation in the database {databases}. With \
             the same roles, each could lock the other out and read its events. Nothing was \
             changed"
        );
        CommandError::rejected(with_commands(&message, &commands))
    }

    /// In one transaction, creates the roles, records that they belong to this database, and sets
    /// their passwords. Returns warnings.
    pub async fn create(
        &self,
        connection: &Connection,
        passwords: PasswordLookup<'_>,
    ) -> Result<Vec<String>> {
        if !self.may_create && self.former_prefix.is_none() {
            return Ok(Vec::new());
        }

        let result = transaction(
            connection,
            self.create_in_transaction(connection, passwords),
        )
        .await;
        result.map_err(|error| match error.downcast() {
            Ok(error) => self.explain_failed_setup(error),
            Err(other) => other,
        })
    }

    fn explain_failed_setup(&self, error: tokio_postgres::Error) -> anyhow::Error {
        let prefix = &self.prefix;
        let mut message = format!("the roles {prefix}_… cannot be set up; nothing was changed");

        // This happens after `pg_upgrade`, because roles that were created before PostgreSQL 16
        // come without the admin option.
        if error.code() == Some(&SqlState::INSUFFICIENT_PRIVILEGE) {
            let roles = format!("{}, {}", self.name("owner"), login_list(prefix));
            message += &format!(
                ". Since PostgreSQL 16, changing a role needs its admin option, so let a superuser \
                 run `grant {roles} to YOUR_USER with admin option`"
            );
        }
        statement_error(error).context(message)
    }

    async fn create_in_transaction(
        &self,
        connection: &Connection,
        passwords: PasswordLookup<'_>,
    ) -> Result<Vec<String>> {
        let owner = self.name("owner");
        self.create_missing(connection, &owner, "nologin").await?;
        // Another database may have taken the roles while this one waited to create them.
        self.reject_roles_of_other_installation(connection).await?;

        let mut warnings = Vec::new();
        for role in ROLES {
            self.create_missing(connection, &self.name(role), "login")
                .await?;
            if let Some(password) = passwords(role)? {
                self.set_password(connection, role, &password).await?;
                warnings.extend(short_password_warning(role, &password));
            }
        }

        let maintenance = self.name("maintenance");
        let sql = format!(
            "grant {owner} to {maintenance};
             grant {owner} to current_user;
             do $$ begin
               execute format('comment on role {owner} is %L',
                 '{OWNER_COMMENT}' || current_database());
             end $$"
        );
        connection.batch_execute(&sql).await?;

        if let Some(former_prefix) = &self.former_prefix {
            self.take_over(connection, former_prefix).await?;
            warnings.push(format!(
                "the roles {former_prefix}_… no longer work here; connect the services as {}_…",
                self.prefix
            ));
            warnings.extend(silence_copy(connection).await?);
        }
        if self.take_roles {
            let warning = "the roles keep their rights in other databases; drop the one that this \
                one replaces";
            warnings.push(warning.to_owned());
        }
        Ok(warnings)
    }

    /// Creates a role unless it exists. `login` is the keyword `login` or `nologin`.
    async fn create_missing(&self, connection: &Connection, name: &str, login: &str) -> Result<()> {
        let sql = format!(
            "do $$ begin
               if not exists (select from pg_roles where rolname = '{name}') then
                 create role {name} {login};
               end if;
             exception when duplicate_object or unique_violation then null; end $$"
        );
        Ok(connection.batch_execute(&sql).await?)
    }

    async fn set_password(
        &self,
        connection: &Connection,
        role: &str,
        password: &Secret,
    ) -> Result<()> {
        let row = connection
            .one_row(query!(store::PASSWORD_STATEMENT {
                role: self.name(role),
                password: password.expose_secret()
            }))
            .await?;

        connection.batch_execute(row.get("statement")).await?;
        Ok(())
    }

    /// Moves this database from its former roles to these. The former ones keep their rights in
    /// other databases.
    async fn take_over(&self, connection: &Connection, former_prefix: &str) -> Result<()> {
        let owner = self.name("owner");
        let former_owner = format!("{former_prefix}_owner");
        let former_logins = login_list(former_prefix);

        // A table can only be given to a role that may create it.
        let sql = format!(
            "grant all on schema hooks_relay to {owner};
             reassign owned by {former_owner} to {owner};
             revoke all on all tables in schema hooks_relay from {former_logins};
             revoke all on all sequences in schema hooks_relay from {former_logins};
             revoke all on all functions in schema hooks_relay from {former_logins};
             revoke all on schema hooks_relay from {former_logins}, {former_owner} cascade;
             do $$ begin
               if shobj_description('{former_owner}'::regrole, 'pg_authid')
                 = '{OWNER_COMMENT}' || current_database()
               then
                 comment on role {former_owner} is null;
               end if;
             end $$"
        );
        Ok(connection.batch_execute(&sql).await?)
    }

    /// Returns `migrations/grants.sql` with the names of these roles.
    pub fn grants(&self) -> String {
        GRANTS.replace("PREFIX_", &format!("{}_", self.prefix))
    }
}

/// Pauses all subscriptions, including those for alerts, and returns warnings.
///
/// A database that moves to other roles is usually a copy, which would otherwise deliver to the
/// original's receivers, with the original's credentials.
async fn silence_copy(connection: &Connection) -> Result<Vec<String>> {
    let reason = "the database got other roles, so it may be a copy";
    let paused = restore::pause_subscriptions(connection, "hooksctl migrate", reason).await?;

    let mut warnings = Vec::new();
    if paused > 0 {
        warnings.push(format!(
            "paused {}, because a copy would deliver to the receivers of the original. Change the \
             URL and the credentials of each that you need, and then run `{}`",
            counted(paused, "subscription"),
            hooksctl!("subscriptions resume NAME")
        ));
    }
    warnings.push(format!(
        "if this is a copy, also run `{}`, so that its recovery and its heartbeat don't reach the \
         accounts of the original",
        hooksctl!("admin after-restore --copy")
    ));
    Ok(warnings)
}

fn short_password_warning(role: &str, password: &Secret) -> Option<String> {
    if password.expose_secret().len() >= MIN_PASSWORD_BYTES {
        return None;
    }

    let variable = password_variable(role);
    Some(format!(
        "{variable} is shorter than {MIN_PASSWORD_BYTES} characters"
    ))
}

/// Returns the names of the login roles, separated by commas.
fn login_list(prefix: &str) -> String {
    ROLES
        .iter()
        .map(|role| format!("{prefix}_{role}"))
        .collect::<Vec<_>>()
        .join(", ")
}

async fn is_member(connection: &Connection, role: &str) -> Result<bool> {
    let query =
        "select exists (select from pg_roles where rolname = $1 and pg_has_role(oid, 'member'))";
    let row = connection
        .query_one(query, &[&role])
        .await
        .map_err(statement_error)?;
    Ok(row.get(0))
}

/// Returns the name `HOOKS_<ROLE>_PASSWORD`, whatever the prefix is.
pub fn password_variable(role: &str) -> String {
    format!("HOOKS_{}_PASSWORD", role.to_uppercase())
}
