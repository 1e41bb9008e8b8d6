use super::*;
use time::OffsetDateTime;
use time::macros::datetime;

const NOW: OffsetDateTime = datetime!(2026-05-09 12:00 UTC);
const QUOTA: Quota = Quota {
    slots: 100,
    window: 100,
    is_limited_by_script: false,
};

/// How a case differs from [`idle`].
type Change = fn(&mut LockedSubscription);

fn ago(seconds: f64) -> OffsetDateTime {
    NOW - time::Duration::seconds_f64(seconds)
}

/// A healthy subscription with a window of 10 and nothing to do.
fn idle() -> LockedSubscription {
    LockedSubscription {
        id: "sub_1".into(),
        source: "stripe".to_owned(),
        version: String::new(),
        began_at: NOW,
        read_at: NOW,
        measured_at: NOW,
        max_in_flight: 256,
        rate: None,
        ordered: false,
        has_key: false,
        is_debounced: false,
        has_script: false,
        window_size: 10,
        window_reason: None,
        window_version: 0,
        baseline_seconds: None,
        baseline_failures: None,
        baseline_until: None,
        backoff_seconds: 0.0,
        paused_until: None,
        rate_left: 0.0,
        rate_at: NOW,
        last_claimed_at: ago(10.0),
        last_new_at: ago(10.0),
        last_attempt_succeeded: true,
        failing_since: None,
        recovered_at: Some(ago(3600.0)),
        cursor: 0,
        new_events: 0,
        day: None,
        in_flight: 0,
        retries_in_flight: 0,
        due_retries: 0,
        due_first_attempts: 0,
        waiting_retries: 0,
        needs_reclaim: false,
        has_changed_keys: false,
    }
}

fn with(changes: &[Change]) -> LockedSubscription {
    let mut subscription = idle();
    for change in changes {
        change(&mut subscription);
    }
    subscription
}

fn backlog(subscription: &mut LockedSubscription) {
    subscription.new_events = 500;
}

fn due_retries(subscription: &mut LockedSubscription) {
    subscription.due_retries = 30;
}

fn broken(subscription: &mut LockedSubscription) {
    subscription.failing_since = Some(ago(61.0));
    subscription.waiting_retries = 1000;
}

fn keyed(subscription: &mut LockedSubscription) {
    subscription.has_key = true;
}

fn ordered(subscription: &mut LockedSubscription) {
    subscription.ordered = true;
}

/// What the statements would take if the counts are exact: retries, first attempts and new events.
fn taken(subscription: &LockedSubscription, quota: Quota) -> [usize; 3] {
    let ceilings = plan(subscription, quota).ceilings;
    let retries = ceilings.retries.min(subscription.due_retries as usize);
    let first_attempts = ceilings
        .first_attempts
        .min(ceilings.due - retries)
        .min(subscription.due_first_attempts as usize);
    [retries, first_attempts, ceilings.new_events]
}

#[test]
fn room_is_the_tightest_of_all_limits() {
    let cases: &[(&str, Change, usize)] = &[
        ("the window", |_| {}, 10),
        ("requests in flight", |one| one.in_flight = 4, 6),
        ("a window that has shrunk", |one| one.in_flight = 12, 0),
        ("max_in_flight", |one| one.max_in_flight = 3, 3),
        ("the worker's slots", |one| one.window_size = 200, 100),
        ("order", ordered, 1),
        ("a pause", |one| one.paused_until = Some(ago(-1.0)), 0),
        ("a past pause", |one| one.paused_until = Some(NOW), 10),
    ];
    for (name, change, expected) in cases {
        assert_eq!(room(&with(&[*change]), QUOTA), *expected, "{name}");
    }

    let unsaved_window = Quota { window: 5, ..QUOTA };
    assert_eq!(room(&idle(), unsaved_window), 5);
}

#[test]
fn rate_saves_up_for_a_second_or_one_request() {
    for (rate, left, idle_seconds, expected) in [
        (4.0, 0.0, 0.0, 0),
        (4.0, 0.0, 0.6, 2),
        (4.0, 0.75, 0.6, 3),
        (4.0, 0.0, 3600.0, 4),
        (4.0, 0.0, -3600.0, 4),
        (0.1, 0.0, 9.0, 0),
        (0.1, 0.0, 3600.0, 1),
        (f32::INFINITY, 0.0, 0.0, 10),
    ] {
        let subscription = LockedSubscription {
            rate: Some(rate),
            rate_left: left,
            rate_at: ago(idle_seconds),
            ..idle()
        };
        assert_eq!(
            room(&subscription, QUOTA),
            expected,
            "{rate} after {idle_seconds} s"
        );
    }
}

#[test]
fn retries_get_half_of_the_window_while_untried_events_wait() {
    let window_of_one: Change = |one| one.window_size = 1;
    let cases: &[(&str, &[Change], [usize; 3])] = &[
        ("only new events", &[backlog], [0, 0, 10]),
        ("only retries", &[due_retries], [10, 0, 0]),
        ("both", &[due_retries, backlog], [5, 0, 5]),
        (
            "few retries",
            &[|one| one.due_retries = 2, backlog],
            [2, 0, 8],
        ),
        (
            "few new events",
            &[due_retries, |one| one.new_events = 1],
            [5, 0, 1],
        ),
        (
            "first attempts come before new events",
            &[backlog, |one| one.due_first_attempts = 3],
            [0, 3, 7],
        ),
        (
            "retries in flight",
            &[due_retries, backlog, |one| {
                (one.in_flight, one.retries_in_flight) = (4, 4)
            }],
            [1, 0, 5],
        ),
        (
            "a key may advance",
            &[due_retries, keyed, |one| one.has_changed_keys = true],
            [5, 0, 0],
        ),
        (
            "a retry follows a first attempt",
            &[due_retries, backlog, window_of_one],
            [1, 0, 0],
        ),
        (
            "a first attempt follows a retry",
            &[due_retries, backlog, window_of_one, |one| {
                one.last_claimed_at = NOW
            }],
            [0, 0, 1],
        ),
        (
            "no retry between pauses",
            &[due_retries, backlog, window_of_one, |one| {
                one.backoff_seconds = 1.0
            }],
            [0, 0, 1],
        ),
    ];
    for (name, changes, expected) in cases {
        assert_eq!(taken(&with(changes), QUOTA), *expected, "{name}");
    }
}

#[test]
fn broken_receiver_with_many_retries_gets_one_new_event_at_a_time() {
    let cases: &[(&str, Change, [usize; 3])] = &[
        ("throttled", |_| {}, [5, 0, 1]),
        (
            "too early, so retries get all",
            |one| one.last_new_at = ago(0.05),
            [10, 0, 0],
        ),
        (
            "the clock was set back",
            |one| one.last_new_at = ago(-3600.0),
            [5, 0, 1],
        ),
        (
            "a due first attempt counts",
            |one| one.due_first_attempts = 5,
            [5, 1, 0],
        ),
        ("fewer retries", |one| one.waiting_retries = 999, [5, 0, 5]),
        (
            "a recent success",
            |one| one.failing_since = Some(ago(59.0)),
            [5, 0, 5],
        ),
        (
            "never a success",
            |one| (one.failing_since, one.recovered_at) = (Some(NOW), None),
            [5, 0, 1],
        ),
    ];
    for (name, change, expected) in cases {
        let subscription = with(&[backlog, due_retries, broken, *change]);
        assert_eq!(taken(&subscription, QUOTA), *expected, "{name}");
    }
}

#[test]
fn search_for_retries_looks_far_only_if_first_attempts_move_slowly() {
    let cases: [(Change, usize); 3] = [
        (|_| {}, 20),
        (|one| one.window_size = 9, 1000),
        (broken, 1000),
    ];
    for (change, expected) in cases {
        let subscription = with(&[due_retries, change]);
        assert_eq!(plan(&subscription, QUOTA).ceilings.lookahead, expected);
    }
}

#[test]
fn ordered_subscription_gets_its_oldest_delivery_or_one_new_event() {
    let cases: &[(&str, &[Change], bool, usize)] = &[
        ("new events", &[backlog], false, 1),
        ("a due delivery", &[due_retries], true, 0),
        (
            "the result may come in time",
            &[backlog, due_retries, |one| one.in_flight = 1],
            true,
            1,
        ),
        (
            "no rate is left",
            &[backlog, due_retries, |one| one.rate = Some(1.0)],
            false,
            0,
        ),
        (
            "a bulk action",
            &[backlog, |one| one.paused_until = Some(ago(-1.0))],
            false,
            0,
        ),
    ];
    for (name, changes, oldest, new_events) in cases {
        let subscription = with(&[&[ordered as Change], *changes].concat());
        let expected = Ceilings {
            may_claim_oldest: *oldest,
            new_events: *new_events,
            ..Ceilings::default()
        };
        assert_eq!(plan(&subscription, QUOTA).ceilings, expected, "{name}");
    }
}

#[test]
fn subscription_with_keys_gets_all_the_room_although_nothing_was_due() {
    let subscription = with(&[keyed]);
    let ceilings = plan(&subscription, QUOTA).ceilings;
    assert_eq!(
        [ceilings.due, ceilings.retries, ceilings.first_attempts],
        [10; 3]
    );
}

#[test]
fn newest_event_is_tried_after_every_second_pause_for_no_response() {
    let paused: Change = |one| {
        one.window_reason = Some(WindowReason::NoResponse);
        one.backoff_seconds = 1.0;
    };
    let cases: &[(&str, &[Change], bool)] = &[
        ("the second pause", &[], true),
        ("the third pause", &[|one| one.window_version = 1], false),
        (
            "429",
            &[|one| one.window_reason = Some(WindowReason::RateLimited)],
            false,
        ),
        ("ordered", &[ordered], false),
        ("no room", &[|one| one.in_flight = 10], false),
        ("throttled", &[broken, |one| one.last_new_at = NOW], false),
    ];
    for (name, changes, expected) in cases {
        let subscription = with(&[&[paused], *changes].concat());
        assert_eq!(should_try_newest(&subscription, QUOTA), *expected, "{name}");
    }
}

#[test]
fn revisit_follows_what_has_stopped_the_claim() {
    let after = |millis| {
        vec![
            Revisit::After(Duration::from_millis(millis)),
            Revisit::AfterResult,
        ]
    };
    let result = || vec![Revisit::AfterResult];

    // The numbers are the deliveries that were taken, and the steps of the cursor.
    let cases: &[(&str, &[Change], _, _, _)] = &[
        (
            "all is taken",
            &[|one| one.new_events = 3],
            3,
            3,
            Vec::new(),
        ),
        ("a full window", &[backlog], 10, 10, result()),
        (
            "the slots",
            &[backlog, |one| one.window_size = 200],
            100,
            100,
            after(0),
        ),
        ("only a gap", &[backlog], 0, 200, after(0)),
        (
            "a rate",
            &[backlog, |one| one.rate = Some(4.0)],
            1,
            1,
            after(250),
        ),
        (
            "a high rate",
            &[backlog, |one| one.rate = Some(500.0)],
            5,
            5,
            after(10),
        ),
        (
            "a low rate",
            &[backlog, |one| one.rate = Some(0.01)],
            0,
            0,
            after(1000),
        ),
        ("the throttle", &[backlog, broken], 0, 0, after(100)),
        ("order", &[backlog, broken, ordered], 0, 0, result()),
        (
            "a skipped delivery",
            &[backlog, due_retries],
            0,
            0,
            after(50),
        ),
        ("no key has advanced", &[keyed], 0, 0, result()),
    ];
    for (name, changes, deliveries, cursor_steps, expected) in cases {
        let taken = AmountTaken {
            deliveries: *deliveries,
            has_retry: false,
            cursor_steps: *cursor_steps,
        };
        let quota = Quota {
            window: 200,
            ..QUOTA
        };
        assert_eq!(revisits(&with(changes), quota, taken), *expected, "{name}");
    }
}

/// All combinations of some values for each fact that the ceilings depend on.
fn combinations() -> Vec<LockedSubscription> {
    let facts: [&[Change]; 8] = [
        &[|one| one.window_size = 1, |one| one.window_size = 3, |_| {}],
        &[
            |_| {},
            |one| one.in_flight = 2,
            |one| (one.in_flight, one.retries_in_flight) = (5, 5),
        ],
        &[
            |_| {},
            |one| one.new_events = 1,
            backlog,
            |one| (one.has_key, one.has_changed_keys) = (true, true),
        ],
        &[|_| {}, |one| one.due_retries = 1, due_retries],
        &[
            |_| {},
            |one| one.due_first_attempts = 1,
            |one| one.due_first_attempts = 30,
        ],
        &[|_| {}, broken],
        &[
            |_| {},
            |one| one.last_new_at = NOW,
            |one| one.last_claimed_at = NOW,
        ],
        &[
            |_| {},
            |one| (one.rate, one.rate_left) = (Some(5.0), 0.5),
            |one| (one.rate, one.rate_left) = (Some(5.0), 2.5),
        ],
    ];

    let mut all = vec![idle()];
    for changes in facts {
        let mut next = Vec::new();
        for subscription in &all {
            for change in changes {
                let mut changed = subscription.clone();
                change(&mut changed);
                next.push(changed);
            }
        }
        all = next;
    }
    all
}

#[test]
fn no_plan_exceeds_its_room_or_stalls_or_spins() {
    for subscription in combinations() {
        let ceilings = plan(&subscription, QUOTA).ceilings;
        let room = room(&subscription, QUOTA);
        assert!(
            ceilings.due + ceilings.new_events <= room,
            "{subscription:?}"
        );
        assert!(ceilings.retries <= ceilings.due, "{subscription:?}");

        let [retries, first_attempts, new_events] = taken(&subscription, QUOTA);
        let taken = AmountTaken {
            deliveries: retries + first_attempts + new_events,
            has_retry: retries > 0,
            cursor_steps: new_events as i64,
        };
        let revisits = revisits(&subscription, QUOTA, taken);

        let is_repeated_at_once = revisits.contains(&Revisit::After(Duration::ZERO));
        // The claim deletes changed keys, so they cause only one repetition.
        assert!(
            taken.deliveries > 0 || subscription.has_changed_keys || !is_repeated_at_once,
            "spins: {subscription:?}"
        );

        let due = subscription.due_retries + subscription.due_first_attempts;
        let work = due as usize + subscription.new_events as usize;
        let gets_a_result = subscription.in_flight > 0 || taken.deliveries > 0;
        let returns = revisits.iter().any(|revisit| match revisit {
            Revisit::After(_) => true,
            Revisit::AfterResult => gets_a_result,
            Revisit::AfterScripts => QUOTA.is_limited_by_script,
        });
        assert!(
            taken.deliveries == work || returns,
            "stalls: {subscription:?}"
        );
    }
}
