create view fixture.timed (pattern) as values ('push-worker/store::.*');
create view fixture.growing (pattern, buffers) as select e.* from fixture.size, lateral (values ('WITH_WORK', 1)) e;
create view fixture.loops (pattern, calls) as values ('WITH_WORK', 1);
