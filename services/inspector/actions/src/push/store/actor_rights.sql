-- What the token $2, or else the session $3, may do now with the subscription $1. No row if there is no such
-- subscription. Takes no locks.
select c.source, c.cursor, c.paused_by_admin, r.is_admin is true as is_admin, r.is_operator is true as is_operator,
    r.reads is null or c.source = any(r.reads) as sees_source
from hooks_relay.subscription_cursors c
left join (
    select is_admin, is_operator, reads from hooks_relay.token_rights where id = $2
    union all
    select u.role = 'admin', u.role in ('admin', 'operator'), case when u.role <> 'admin' then u.scopes end
    from hooks_relay.sessions s join hooks_relay.users u on u.id = s.user_id
    where $2::uuid is null and s.id = $3 and s.expires_at > now() and u.deactivated_at is null
        and not exists (select from hooks_relay.unverified_users v where v.id = u.id)
) r on true
where c.subscription_id = $1
