-- Records the built-in hooks.yaml of the all-in-one image. Changes no row if the database was run
-- with another file.
insert into hooks_relay.config_files (config_hash, is_built_in)
select $config_hash::text, true
where not exists (
    select from hooks_relay.config_files where not is_built_in and config_hash <> $config_hash)
on conflict (config_hash) do update set is_built_in = true
