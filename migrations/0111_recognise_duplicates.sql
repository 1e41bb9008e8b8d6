-- Lets ingest tell two webhooks of one provider apart, although they send the same event (ADR 63).

insert into hooks_relay.schema_versions (version, oldest_build) values (111, 107);

select hooks_relay.lock_for_migration('hooks_relay.events');

alter table hooks_relay.events
    -- A hash of what the signature proves about the webhook that sent the event: the signed URL, or
    -- which of several secrets it has. Null if the signature proves neither, or after an erasure.
    add column signed_endpoint bigint;

-- Maintenance may have detached a partition, and can only attach it again with the same columns.
do $$
declare
    detached regclass;
begin
    for detached in
        select oid
        from pg_class
        where relnamespace = 'hooks_relay'::regnamespace
            and relname ~ '^events_[0-9]{8}$'
            and relkind = 'r'
            and not relispartition
    loop
        execute format('alter table %s add column signed_endpoint bigint', detached);
    end loop;
end
$$;
