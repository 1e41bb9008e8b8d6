-- Schema 119: the search index reads a form in the character set that it declares.
--
-- Before this file, `hooksctl migrate` stores as JSON each filter in the short form whose
-- translation has changed, so that it keeps its meaning. This version also marks the trigger
-- `cancel_excluded` of repeatable/push.sql.

select hooks_relay.lock_for_migration('hooks_relay.search_terms');

-- The `format` 4 has the encoding of 3, but also marks the events whose body cannot be read. The
-- inspector indexes each block with the format 3 again, together with its words.
alter table hooks_relay.search_terms
    drop constraint search_terms_format,
    add constraint search_terms_format check (format in (3, 4)) not valid;

insert into hooks_relay.schema_versions (version, oldest_build) values (119, 107);
