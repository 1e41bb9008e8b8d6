-- The exceptions from the rule that a statement's total may at most double. A pattern is a regular
-- expression for the end of a name. The numbers are added to the usual limit, and follow from the
-- size of the large database.

-- Timers, notifications or batches decide how often these run, so they are compared per call.
create view fixture.timed (pattern) as values
    ('push-worker/store::.*'),
    ('ingest/store::.*'),
    ('subscribe/log::HEADS'),
    ('inspector/(index::(BEHIND|PAGE|ADD)|sources::LOCATIONS)'),
    ('inspector/store::EVALUATION_STATUS'),
    ('inspector/samples::TAKE');

-- Statements that run more often in a larger database.
create view fixture.loops (pattern, calls) as select e.* from fixture.size, lateral (values
    -- A search that finds nothing reads up to 30 days, and the small database may have only four.
    ('inspector/(events::RANGES|index::INDEXED)', 1500),
    ('inspector/index::READ(_WORDS)?', 3000),
    -- Every ten minutes, the indexer asks for each source's blocks of an earlier release.
    ('inspector/index::OUTDATED', sources),
    -- Maintenance checks whether each partition is empty, and whether push still needs each
    -- thousand expired events.
    ('push-worker/statements::SOURCES_OF_DAY', days),
    ('push-worker/statements::FIND_EXPIRED', waiting / 1000),
    -- The first run measures each past day. Later runs don't repeat that.
    ('push-worker/statements::MEASURE_USAGE', days)
) e;

-- Statements that use more buffers per call in a larger database.
create view fixture.growing (pattern, buffers) as select e.* from fixture.size, lateral (values
    -- These concern all sources, and make one or two look-ups for each.
    ('ingest/store::(ENSURE_HEADS|REMEMBER_SOURCES)', 6 * sources),
    ('inspector/(index::BEHIND|samples::(FIRST|TAKE)|sources::FIRST_DAYS)', 7 * sources),
    ('push-worker/statements::(EXPIRED_DAYS|DAY_IS_NEEDED)', 4 * sources),
    -- Lists and searches of all sources make a look-up for each one with events on that day.
    ('inspector/(events::(LIST|RANGES)|index::(INDEXED|READ|READ_WORDS)|sources::YOUNG)', sources),
    -- These read all subscriptions, cursors or heads in one pass. A look-up for each would exceed
    -- the limit.
    ('push-worker/store::(WITH_WORK|FILTERED|FAILING|LAG)', subscriptions / 8),
    ('push-worker/store::REPORT_STOPPED_EVALUATION', subscriptions / 2),
    ('inspector/(statements::LIST_SUBSCRIPTIONS|samples::(BACKLOG|TAKE)|sources::(HEADS|LOCATIONS))', subscriptions / 8),
    ('inspector/(store::(SUBSCRIPTION_FACTS|SOURCE_FACTS|ANY_SUBSCRIPTION)|status::PAGE)',
        subscriptions / 8),
    -- The plan of a bulk retry counts the deliveries that it would change.
    ('inspector/statements::PLAN_RETRY', waiting / 30),
    -- Each of the dead receiver's two days has half of the waiting deliveries. Maintenance measures
    -- the events of such a day once, and then counts the index entries of their deliveries.
    ('push-worker/statements::MEASURE_KEPT', waiting / 80),
    ('push-worker/statements::STILL_KEPT', waiting / 200),
    -- These read the list of partitions. The first event of a source's day reads the days of that
    -- source.
    ('(statements::(DAYS_AHEAD|PARTITIONS)|inspector/store::RETURNING_DAY|ingest/store::APPEND)',
        days),
    -- Reads the catalog's entries of each partition, its indexes and its TOAST table.
    ('push-worker/statements::PAST_PARTITIONS', 200 * days),
    -- A list of all sources reads the days of all of them in one pass.
    ('inspector/days::DAYS', sources * days / 500),
    -- These read a limited number of rows, but the small database has fewer, or gets another plan.
    ('(index::BLOCK_PARTS|entries::(LIST|NAMES)|statements::FORGET_DAY)', 300),
    ('inspector/deliveries::(FOR_SUBSCRIPTION|COUNT_PENDING)', 1500),
    ('inspector/deliveries::FAILURES', 5000),
    ('inspector/store::TYPES_AND_SIZES', 100),
    -- A connection reads the catalog when it first runs a function, and chance decides which
    -- statement does that.
    ('(COUNT_AFTER|COUNT_BACKLOG|LOCK_REPLAY_HEAD|samples::BACKLOG|store::LAG)', 300),
    ('inspector/invites::(CLAIM|LOOK)', 300)
) e;
