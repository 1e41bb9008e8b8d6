-- Creates an invite for an administrator. Returns no row if there are users already, unless $force
-- is true. An invite that is created while there are no users is marked `bootstrap`, so it becomes
-- invalid when the first user signs up.
insert into hooks_relay.invites (id, code_hash, role, bootstrap, expires_at)
select $id, $code_hash, 'admin', not exists (select from hooks_relay.users),
    now() + make_interval(secs => $lifetime_seconds)
where $force or not exists (select from hooks_relay.users)
returning expires_at
