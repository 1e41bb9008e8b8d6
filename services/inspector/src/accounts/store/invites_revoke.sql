-- Ends the invite with this id or this code, unless it was used. Returns whether it was used.
with locked_invite as (
    select id, consumed_at is not null as consumed
    from hooks_relay.invites
    where id = $id or code_hash = $code_hash
    for update
), ended_invite as (
    update hooks_relay.invites set expires_at = least(expires_at, now())
    where id in (select id from locked_invite where not consumed)
)
select id, consumed from locked_invite
