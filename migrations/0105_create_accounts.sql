-- Users, their sessions and tokens, and the audit log.

insert into hooks_relay.schema_versions (version, oldest_build) values (105, 105);

-- Users and sessions ------------------------------------------------------------------------------

-- An account, with its `email` address, the `name` of its user, and its `role`.
create table hooks_relay.users (
    id uuid primary key,
    email text not null check (length(email) between 3 and 254),
    name text not null check (length(name) between 1 and 200),
    role text not null check (role in ('admin', 'operator', 'member')),
    -- The sources that the user may read and create tokens for. Administrators may read all.
    scopes text[] not null default '{}',
    -- Argon2id as a PHC string, or `!` for an account without a password.
    password_hash text not null,
    created_at timestamptz not null default now(),
    -- When an administrator took away the user's access.
    deactivated_at timestamptz,
    -- With single sign-on, the user is `oidc_subject` at the identity provider `oidc_issuer`, and
    -- last signed in there at `verified_at`. After `verified_until`, the user's sessions, tokens
    -- and invites stop working. All four are null for a user with a password.
    oidc_issuer text,
    oidc_subject text,
    verified_at timestamptz,
    verified_until timestamptz
);
create unique index users_email on hooks_relay.users (lower(email));
create unique index users_oidc on hooks_relay.users (oidc_issuer, oidc_subject);

-- A browser's session. Its cookie is `<id>.<secret>`, and `secret_hash` is the secret's SHA-256.
create table hooks_relay.sessions (
    id uuid primary key,
    user_id uuid not null references hooks_relay.users (id) on delete cascade,
    secret_hash bytea not null check (length(secret_hash) = 32),
    created_at timestamptz not null default now(),
    last_used_at timestamptz not null default now(),
    expires_at timestamptz not null,
    -- The `address` and the `user_agent` of the browser, by which its user can recognise it.
    address inet,
    user_agent text not null default '' check (length(user_agent) <= 256)
);
create index sessions_by_user on hooks_relay.sessions (user_id);
create index sessions_expiry on hooks_relay.sessions (expires_at);

-- The 20 browsers that have last signed in to each account, at `signed_in_at`. Each has its own
-- limit on wrong passwords. Its cookie grants nothing else, and `secret_hash` is its SHA-256.
create table hooks_relay.known_browsers (
    user_id uuid not null references hooks_relay.users (id) on delete cascade,
    secret_hash bytea not null check (length(secret_hash) = 32),
    signed_in_at timestamptz not null default now(),
    primary key (user_id, secret_hash)
);

-- An invitation to create an account with this `role` and these `scopes`.
create table hooks_relay.invites (
    id uuid primary key,
    -- The SHA-256 of the code in upper case.
    code_hash bytea not null unique check (length(code_hash) = 32),
    role text not null check (role in ('admin', 'operator', 'member')),
    scopes text[] not null default '{}',
    -- If set, the invitation creates no account, but connects this one to single sign-on.
    connects_user uuid references hooks_relay.users (id),
    -- Whether it was created while there were no users. It then ends when the first user signs up.
    bootstrap bool not null default false,
    -- It was `created_by` a user, by a token without an owner (`created_by_token`), or by neither.
    -- The token is no foreign key, because maintenance deletes old tokens.
    created_by uuid references hooks_relay.users (id),
    created_by_token uuid,
    created_at timestamptz not null default now(),
    expires_at timestamptz not null,
    -- It was used at `consumed_at` by the user `consumed_by`.
    consumed_at timestamptz,
    consumed_by uuid references hooks_relay.users (id),
    check ((consumed_at is null) = (consumed_by is null) or bootstrap)
);

-- Single sign-on (ADR 38) -------------------------------------------------------------------------

-- Whether single sign-on is required. Inspectors set this row from `inspector.oidc`.
create table hooks_relay.oidc_policy (
    singleton bool primary key default true check (singleton),
    -- If set, only users of this issuer have access.
    required_issuer text
);
insert into hooks_relay.oidc_policy default values;

-- The sign-ins that wait for the identity provider, by the SHA-256 of a cookie (`cookie_hash`).
create table hooks_relay.oidc_requests (
    cookie_hash bytea primary key check (length(cookie_hash) = 32),
    -- The sign-in either uses the invitation `invite_id`, or connects the user of `session_id` to
    -- single sign-on, or does neither.
    invite_id uuid references hooks_relay.invites (id) on delete cascade,
    session_id uuid references hooks_relay.sessions (id) on delete cascade,
    -- The address that a new user has entered, in case the identity provider sends none.
    email text,
    -- The page to open afterwards.
    next_path text not null,
    expires_at timestamptz not null,
    check (invite_id is null or session_id is null)
);

-- Tokens ------------------------------------------------------------------------------------------

-- A bearer token, with a `name` for people. The view `token_rights` says what each may do now.
create table hooks_relay.tokens (
    id uuid primary key,
    name text not null check (length(name) between 1 and 200),
    -- Whether it reads streams, is a personal access token, or publishes events.
    kind text not null check (kind in ('listener', 'pat', 'publish')),
    -- The sources and the special rights, such as `admin`, for which it was created.
    scopes text[] not null,
    -- The SHA-256 of the token.
    secret_hash bytea not null unique check (length(secret_hash) = 32),
    -- The user for whom the token acts, if any.
    owner_id uuid references hooks_relay.users (id),
    -- The user who created it, even through other tokens. It matters for tokens without an owner.
    created_by uuid references hooks_relay.users (id),
    created_at timestamptz not null default now(),
    last_used_at timestamptz,
    -- It stops working at `expires_at` or `revoked_at`.
    expires_at timestamptz,
    revoked_at timestamptz
);
create index tokens_by_owner on hooks_relay.tokens (owner_id) where owner_id is not null;
create index tokens_by_creator on hooks_relay.tokens (created_by) where owner_id is null;

-- A request of `hooksctl login`, which a user approves or denies in the console. The token is
-- created only when hooksctl fetches it, so that none is stored in plain text.
create table hooks_relay.pairings (
    id uuid primary key,
    -- The SHA-256 of the secret code with which hooksctl polls.
    device_hash bytea not null unique check (length(device_hash) = 32),
    -- The short code that the user confirms.
    user_code text not null unique,
    -- An approved request is `done` once hooksctl has its token.
    state text not null default 'pending'
        check (state in ('pending', 'approved', 'denied', 'done')),
    -- hooksctl has asked for `requested_scopes`, and the user has approved `granted_scopes`.
    requested_scopes text[] not null,
    granted_scopes text[],
    user_id uuid references hooks_relay.users (id) on delete cascade,
    created_at timestamptz not null default now(),
    expires_at timestamptz not null,
    -- The `address` and the `user_agent` of hooksctl, by which the user can recognise it.
    address inet,
    user_agent text not null default '' check (length(user_agent) <= 256),
    check ((state in ('approved', 'done')) = (granted_scopes is not null and user_id is not null))
);

-- The audit log -----------------------------------------------------------------------------------

-- Operators' actions and sign-ins, and the redeliveries that providers have requested.
create table hooks_relay.audit (
    id bigint generated always as identity primary key,
    -- The `action`, such as `subscription.pause`, happened to `subject` `at` this time.
    at timestamptz not null default clock_timestamp(),
    action text not null,
    subject text not null,
    -- How many things, such as deliveries, the action `affected`, and its other `details`.
    affected bigint not null default 1,
    details jsonb,
    -- Whether the action was carried out.
    outcome text not null default 'done' check (outcome in ('done', 'rejected')),
    -- The `actor` is a name for display. `user_id`, `token_id` and `session_id` identify the
    -- caller, and `address` and `request_id` its request.
    actor text not null,
    user_id uuid,
    token_id uuid,
    session_id uuid,
    address inet,
    request_id text
);
create index audit_by_subject on hooks_relay.audit (subject, id desc);
create index audit_by_action on hooks_relay.audit (action, id desc);
create index audit_by_age on hooks_relay.audit (at);
