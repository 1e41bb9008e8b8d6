-- The inspector's overview reads `outboxes` and `recoveries`, which grants.sql now allows. This version keeps a new
-- inspector from becoming ready before `hooksctl migrate` has run.

insert into schema_versions (version, oldest_build) values (13, 1);
