-- The newest forward results of an event, oldest first. At most ten are taken from each client, so
-- that no client can crowd out the others.
select reported_at, token_id, target, is_replay, is_signed, duration_ms, status, error, response,
    token_name, owner_id, owner_email
from (
    select result.reported_at, result.token_id, result.target, result.is_replay, result.is_signed,
        result.duration_ms, result.status, result.error, result.response, result.id,
        token.name as token_name, token.owner_id, token_owner.email as owner_email
    from (
        select id, row_number() over (partition by client_id order by id desc) as recency
        from hooks_relay.forward_results
        where source = $source and sequence = $sequence and reported_at > now() - interval '1 day'
    ) newest
    join hooks_relay.forward_results as result on result.id = newest.id
    join hooks_relay.tokens as token on token.id = result.token_id
    left join hooks_relay.users as token_owner on token_owner.id = token.owner_id
    where newest.recency <= 10
    order by newest.recency, result.id desc
    limit 100
) chosen
order by id
