//! Users.

use hooks_inspector_api::Role;
use hooks_inspector_api::accounts::{UpdateUserRequest, User};
use hooks_postgres::{Connection, FromRow, StoreError, query};
use time::OffsetDateTime;
use uuid::Uuid;

hooks_postgres::statements! {
    /// The user `$id`.
    GET =
        "select id, email, name, role, scopes, created_at, deactivated_at from hooks_relay.users
         where id = $id";

    /// The user with the email address `$email`, ignoring case, and their credentials.
    BY_EMAIL =
        "select id, email, name, role, scopes, created_at, deactivated_at, password_hash,
             oidc_issuer
         from hooks_relay.users where lower(email) = lower($email)";

    /// Locks the user `$id`, and returns them with their credentials. No row if they are
    /// deactivated.
    LOCK_ACTIVE =
        "select id, email, name, role, scopes, created_at, deactivated_at, password_hash,
             oidc_issuer
         from hooks_relay.users where id = $id and deactivated_at is null
         for no key update";

    /// Creates a user. Inserts nothing if the address is taken.
    CREATE =
        "insert into hooks_relay.users (id, email, name, role, scopes, password_hash)
         values ($id, $email, $name, $role, $sources, $password_hash)
         on conflict do nothing";

    /// A page of users, sorted by email address. If `$role` is null, it has all roles.
    LIST =
        "select id, email, name, role, scopes, created_at, deactivated_at
         from hooks_relay.users
         where ($role::text is null or role = $role) and lower(email) > $after
         order by lower(email)
         limit $limit";

    /// Changes a user. Null leaves a value as it is.
    UPDATE =
        "update hooks_relay.users
         set name = coalesce($name, name), role = coalesce($role, role),
             scopes = coalesce($sources, scopes)
         where id = $id
         returning id, email, name, role, scopes, created_at, deactivated_at";

    /// Sets the password hash of a user, and disconnects them from single sign-on.
    SET_PASSWORD =
        "update hooks_relay.users
         set password_hash = $password_hash, oidc_issuer = null, oidc_subject = null,
             verified_at = null, verified_until = null
         where id = $id";

    LOCK_ADMINS = include_str!("users_lock_admins.sql");

    /// Deactivates the user `$id`, unless they already are.
    DEACTIVATE =
        "update hooks_relay.users set deactivated_at = now()
         where id = $id and deactivated_at is null";

    /// Reactivates the user `$id`, if they are deactivated.
    REACTIVATE =
        "update hooks_relay.users set deactivated_at = null
         where id = $id and deactivated_at is not null";

    /// The active administrator who was created first.
    FIRST_ADMIN =
        "select id, email, name, role, scopes, created_at, deactivated_at
         from hooks_relay.users
         where role = 'admin' and deactivated_at is null
         order by created_at, id
         limit 1";

    /// Whether any user exists.
    ANY = "select exists (select from hooks_relay.users) as there_are";
}

/// An account that is not stored yet.
pub fn new_user(email: &str, name: &str, role: Role, sources: &[String]) -> User {
    User {
        id: Uuid::new_v4(),
        email: email.to_owned(),
        name: name.to_owned(),
        role,
        sources: sources.to_vec(),
        created_at: OffsetDateTime::now_utc().into(),
        deactivated_at: None,
    }
}

pub(crate) async fn get(db: &Connection, id: Uuid) -> Result<Option<User>, StoreError> {
    Ok(db.find(query!(GET { id })).await?)
}

/// The user with this id, unless they are deactivated.
pub(crate) async fn get_active(db: &Connection, id: Uuid) -> Result<Option<User>, StoreError> {
    let user = get(db, id).await?;
    Ok(user.filter(|user| user.deactivated_at.is_none()))
}

/// A user with the ways in which they can sign in.
#[derive(derive_more::Debug, FromRow)]
pub struct UserCredentials {
    #[from_row(flatten)]
    pub user: User,
    #[debug(skip)]
    pub password_hash: String,
    /// The issuer, if they use single sign-on.
    pub oidc_issuer: Option<String>,
}

/// The user with this email address, ignoring case.
pub(crate) async fn by_email(
    db: &Connection,
    email: &str,
) -> Result<Option<UserCredentials>, StoreError> {
    Ok(db.find(query!(BY_EMAIL { email })).await?)
}

/// Locks a user until the end of the transaction. None if they are deactivated.
///
/// [`set_password`] and [`deactivate`] take the same lock by updating the row.
pub(crate) async fn lock_active(
    db: &Connection,
    id: Uuid,
) -> Result<Option<UserCredentials>, StoreError> {
    Ok(db.find(query!(LOCK_ACTIVE { id })).await?)
}

/// Stores a new user. Returns false if the address is taken.
pub(crate) async fn create(
    db: &Connection,
    user: &User,
    password_hash: &str,
) -> Result<bool, StoreError> {
    let query = query!(CREATE {
        id: user.id,
        email: user.email,
        name: user.name,
        role: user.role,
        sources: user.sources,
        password_hash
    });
    let inserted_rows = db.run(query).await?;
    Ok(inserted_rows == 1)
}

/// Lists the users whose email address sorts after `after`, in that order.
pub(crate) async fn list(
    db: &Connection,
    role: Option<Role>,
    after: &str,
    limit: i64,
) -> Result<Vec<User>, StoreError> {
    Ok(db.list(query!(LIST { role, after, limit })).await?)
}

pub(crate) async fn update(
    db: &Connection,
    id: Uuid,
    change: &UpdateUserRequest,
) -> Result<Option<User>, StoreError> {
    let query = query!(UPDATE {
        id,
        name: change.name,
        role: change.role,
        sources: change.sources
    });
    Ok(db.find(query).await?)
}

pub(crate) async fn set_password(
    db: &Connection,
    id: Uuid,
    password_hash: &str,
) -> Result<bool, StoreError> {
    let query = query!(SET_PASSWORD { id, password_hash });
    Ok(db.run(query).await? == 1)
}

/// Locks the active administrators in a fixed order, so that two of them cannot remove each other
/// at the same time.
pub(crate) async fn lock_admins(db: &Connection) -> Result<Vec<Uuid>, StoreError> {
    Ok(db.column(query!(LOCK_ADMINS)).await?)
}

/// Deactivates a user. Returns false if they already are deactivated.
pub(crate) async fn deactivate(db: &Connection, id: Uuid) -> Result<bool, StoreError> {
    Ok(db.run(query!(DEACTIVATE { id })).await? == 1)
}

/// Reactivates a user. Returns false if they are active.
pub(crate) async fn reactivate(db: &Connection, id: Uuid) -> Result<bool, StoreError> {
    Ok(db.run(query!(REACTIVATE { id })).await? == 1)
}

/// The active administrator who was created first.
pub(crate) async fn first_admin(db: &Connection) -> Result<Option<User>, StoreError> {
    Ok(db.find(query!(FIRST_ADMIN)).await?)
}

/// Whether any user exists.
pub(crate) async fn any(db: &Connection) -> Result<bool, StoreError> {
    Ok(db.value(query!(ANY)).await?)
}
