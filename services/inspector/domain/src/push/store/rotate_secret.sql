-- Stores a new secret. The previous secret stays valid for $overlap_seconds, or is removed at once
-- if that is 0. Otherwise a null $previous_secret leaves that column unchanged.
update hooks_relay.subscriptions
set secret = $secret,
    previous_secret = case when $overlap_seconds::float8 > 0
        then coalesce($previous_secret::bytea, previous_secret) end,
    previous_secret_until = case when $overlap_seconds::float8 > 0
        then clock_timestamp() + $overlap_seconds::float8 * interval '1 second' end,
    updated_at = clock_timestamp()
where id = $id and deleted_at is null
returning id
