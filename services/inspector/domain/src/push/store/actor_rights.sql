-- What the token $token_id may currently do with a subscription, or the session $session_id if
-- there is no token. Returns no row if the subscription does not exist. Takes no locks.
select cursor_row.source, cursor_row.paused_by_admin,
    rights.is_admin is true as is_admin,
    rights.is_operator is true as is_operator,
    rights.reads is null or cursor_row.source = any(rights.reads) as sees_source
from hooks_relay.subscription_cursors cursor_row
left join (
    select is_admin, is_operator, reads from hooks_relay.token_rights where id = $token_id
    union all
    select account.role = 'admin', account.role in ('admin', 'operator'),
        case when account.role <> 'admin' then account.scopes end
    from hooks_relay.sessions session
    join hooks_relay.users account on account.id = session.user_id
    where $token_id::uuid is null and session.id = $session_id and session.expires_at > now()
        and account.deactivated_at is null
        and not exists (
            select from hooks_relay.unverified_users unverified where unverified.id = account.id)
) rights on true
where cursor_row.subscription_id = $subscription_id
