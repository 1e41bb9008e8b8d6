-- The changes that must survive a power cut, whatever the server's settings are
-- (docs/design/storage.md#durability).

-- Makes the commit of this transaction wait for the disk. Every level of `synchronous_commit`
-- except `off` already does so, and is kept. Even such a level is set explicitly, because a reload
-- of the server's configuration could otherwise turn it off before the commit.
create or replace function hooks_relay.commit_durably()
    returns trigger
    language plpgsql as $$
declare
    level text := pg_catalog.current_setting('synchronous_commit');
begin
    if level = 'off' then
        level := 'on';
    end if;

    -- An assignment is cheaper than `perform`, which would start the executor.
    level := pg_catalog.set_config('synchronous_commit', level, true);
    return null;
end
$$;

-- This table holds each source's newest sequence. It is written when any event is stored, and when
-- sequence numbers are raised after a restore or a promotion.
create or replace trigger commit_durably
before insert or update on hooks_relay.source_heads
execute function hooks_relay.commit_durably();

-- Claims and their results.
create or replace trigger commit_durably
before insert or update on hooks_relay.deliveries
execute function hooks_relay.commit_durably();

-- Erasures, each of which changes the single row of this table.
create or replace trigger commit_durably
before update on hooks_relay.erasure_revision
execute function hooks_relay.commit_durably();

-- Revoked tokens and deleted sessions. Recording their use need not wait for the disk.
create or replace trigger commit_durably
before update of revoked_at on hooks_relay.tokens
execute function hooks_relay.commit_durably();

create or replace trigger commit_durably
before delete on hooks_relay.sessions
execute function hooks_relay.commit_durably();

-- Secrets of sources and subscriptions. A provider sends the secret in a handshake only once, and
-- after `admin reencrypt` the operator removes the old encryption key, so neither write can be
-- repeated.
create or replace trigger commit_durably
before insert or update on hooks_relay.source_secrets
execute function hooks_relay.commit_durably();

create or replace trigger commit_durably
before update on hooks_relay.subscriptions
execute function hooks_relay.commit_durably();

-- All other actions of operators. It is enough that the audit entry is committed with or after its
-- action, because a durable commit also flushes all earlier commits.
create or replace trigger commit_durably
before insert on hooks_relay.audit
execute function hooks_relay.commit_durably();
