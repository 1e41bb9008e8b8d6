-- Takes or renews the lease that lets one session at a time move the events of an outbox. Runs in
-- the application's database. Changes a row if it succeeds.
--
-- Each mover's session keeps an advisory lock on its own random key.
insert into hooks.outbox_mover as lease (lock_key, leased_until)
values ($lock_key, clock_timestamp() + make_interval(secs => $lease_seconds))
on conflict on constraint outbox_mover_pkey do update
set lock_key = excluded.lock_key, leased_until = excluded.leased_until
-- The lease belongs to this session, or to this process's previous one, which may hang.
where lease.lock_key in ($lock_key, $previous_key)
    or lease.leased_until < clock_timestamp()
    -- Its owner's session has ended. Any other role can take that session's lock, but this only
    -- delays the takeover until the lease ends.
    or pg_try_advisory_xact_lock(lease.lock_key)
