-- Stores a new secret. The previous one stays valid for $4 seconds; 0 removes it at once. $3 is the current secret,
-- encrypted for the column of the previous one; null keeps the previous secret as it is.
update hooks_relay.push_subscriptions
set secret = $2, previous_secret = case when $4::float8 > 0 then coalesce($3::bytea, previous_secret) end,
    previous_secret_until = case when $4::float8 > 0 then clock_timestamp() + $4::float8 * interval '1 second' end,
    updated_at = clock_timestamp()
where id = $1 and deleted_at is null
returning id
