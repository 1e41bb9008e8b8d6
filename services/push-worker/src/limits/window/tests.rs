//! Runs the rule against model receivers, with simulated time, an endless backlog and the first
//! retries of the default schedule.

use super::rule::WindowController;
use super::*;
use crate::work::window::START_SIZE;
use hooks_push_api::WindowReason;
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng};
use std::cmp::Reverse;
use std::collections::BinaryHeap;

const MAX_IN_FLIGHT: usize = 256;
const TIMEOUT: Duration = Duration::from_secs(30);
const TIMEOUT_SECONDS: f64 = TIMEOUT.as_secs_f64();
/// The time that the relay adds to each request.
const OVERHEAD_SECONDS: f64 = 0.008;
const SIMULATED_SECONDS: f64 = 120.0;
const RETRY_WAIT_SECONDS: [f64; 3] = [5.0, 30.0, 120.0];

/// How a model receiver treats a request.
#[derive(Clone, Copy)]
struct Reply {
    seconds: f64,
    status: Option<u16>,
}

const TIMED_OUT: Reply = Reply {
    seconds: TIMEOUT_SECONDS,
    status: None,
};
const REFUSED: Reply = Reply {
    seconds: 0.001,
    status: None,
};
const RATE_LIMITED: Reply = Reply {
    seconds: 0.005,
    status: Some(429),
};
const BAD_GATEWAY: Reply = Reply {
    seconds: 0.005,
    status: Some(502),
};

/// A model receiver. It takes the time in seconds and the number of the event.
type Receiver = Box<dyn FnMut(f64, u64) -> Reply>;

/// A server whose requests take about `mean(now)` seconds and wait for one of its threads.
fn server(threads: usize, mean: impl Fn(f64) -> f64 + 'static) -> Receiver {
    server_with_spread(threads, 0.5, mean)
}

/// A server whose requests take up to the share `spread` more or less than the mean. Like real
/// ones, it also runs the requests that have timed out in its queue.
fn server_with_spread(
    threads: usize,
    spread: f64,
    mean: impl Fn(f64) -> f64 + 'static,
) -> Receiver {
    // When each thread is free, in microseconds. The earliest comes first.
    let mut free_at = BinaryHeap::from(vec![Reverse(0); threads]);
    let mut random = StdRng::seed_from_u64(1);

    Box::new(move |now, _| {
        let Reverse(free) = free_at.pop().expect("a thread");
        let work = mean(now) * random.random_range(1.0 - spread..1.0 + spread);
        let ends_at = seconds(free).max(now) + work;
        free_at.push(Reverse(micros(ends_at)));

        let seconds = ends_at - now;
        if seconds > TIMEOUT_SECONDS {
            return TIMED_OUT;
        }
        Reply {
            seconds,
            status: Some(200),
        }
    })
}

fn unlimited() -> Receiver {
    server(300, |_| 0.1)
}

/// An unlimited server that replies with `failure` whenever the time and the event meet a
/// condition.
fn failing(failure: Reply, mut condition: impl FnMut(f64, u64) -> bool + 'static) -> Receiver {
    let mut receiver = unlimited();
    Box::new(move |now, event| {
        if condition(now, event) {
            failure
        } else {
            receiver(now, event)
        }
    })
}

/// A receiver that is down for the first minute, which leaves a window of 1.
fn after_outage(mut receiver: Receiver) -> Receiver {
    Box::new(move |now, event| {
        if now < 60.0 {
            REFUSED
        } else {
            receiver(now, event)
        }
    })
}

/// A server with a token bucket for `rate` requests per second.
fn rate_limited(rate: f64) -> Receiver {
    let mut tokens = rate;
    let mut refilled_at = 0.0;

    failing(RATE_LIMITED, move |now, _| {
        tokens = rate.min(tokens + (now - refilled_at) * rate);
        refilled_at = now;

        let is_over_limit = tokens < 1.0;
        if !is_over_limit {
            tokens -= 1.0;
        }
        is_over_limit
    })
}

fn micros(seconds: f64) -> u64 {
    (seconds * 1e6) as u64
}

fn seconds(micros: u64) -> f64 {
    micros as f64 / 1e6
}

/// Deliveries are ordered by their due time.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Delivery {
    due_at: u64,
    event: u64,
    attempts: usize,
}

/// Open requests are ordered by their end.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct OpenRequest {
    ends_at: u64,
    event: u64,
    attempts: usize,
    worker: usize,
    round: u64,
    response_time: u64,
    status: Option<u16>,
}

#[derive(Debug)]
struct Statistics {
    per_second: f64,
    /// The 99th percentile of successful requests.
    p99_seconds: f64,
    failures: usize,
    first_success_seconds: f64,
}

/// Workers that share one window. All times are in microseconds, counted from `epoch`.
struct Simulation {
    receiver: Receiver,
    workers: Vec<WindowController>,
    random: StdRng,
    epoch: Instant,
    now: u64,
    last_event: u64,
    open_requests: BinaryHeap<Reverse<OpenRequest>>,
    open_retries: usize,
    waiting_retries: BinaryHeap<Reverse<Delivery>>,
    successes: Vec<OpenRequest>,
    failures: usize,
}

impl Simulation {
    fn new(workers: usize, receiver: Receiver) -> Self {
        Self {
            receiver,
            workers: (0..workers).map(|_| at_size(START_SIZE)).collect(),
            random: StdRng::seed_from_u64(2),
            epoch: Instant::now(),
            now: 0,
            last_event: 0,
            open_requests: BinaryHeap::new(),
            open_retries: 0,
            waiting_retries: BinaryHeap::new(),
            successes: Vec::new(),
            failures: 0,
        }
    }

    fn run(self) -> Statistics {
        self.run_until(|simulation| simulation.now >= micros(SIMULATED_SECONDS))
    }

    fn deliver(self, events: usize) -> Statistics {
        self.run_until(|simulation| {
            // A receiver whose queue never ends would keep the test running.
            simulation.successes.len() == events || simulation.failures > 10 * events
        })
    }

    fn run_until(mut self, is_over: impl Fn(&Self) -> bool) -> Statistics {
        while !is_over(&self) {
            let window = self.workers[0].window();
            let pause_end = window.backoff_until.unwrap_or(self.epoch);
            let resumes_at = (pause_end - self.epoch).as_micros() as u64;

            while self.open_requests.len() < window.size && resumes_at <= self.now {
                self.start_request(window.size);
            }

            match self.open_requests.pop() {
                Some(Reverse(request)) => self.finish_request(request),
                None => self.now = resumes_at,
            }
        }
        self.into_statistics()
    }

    /// Takes a due retry while retries use less than half of the window, and otherwise a new event.
    fn next_delivery(&mut self, window_size: usize) -> Delivery {
        let is_retry_due = self
            .waiting_retries
            .peek()
            .is_some_and(|Reverse(retry)| retry.due_at <= self.now);
        if is_retry_due && self.open_retries < window_size / 2 {
            self.open_retries += 1;
            return self.waiting_retries.pop().expect("a retry").0;
        }

        self.last_event += 1;
        Delivery {
            due_at: 0,
            event: self.last_event,
            attempts: 0,
        }
    }

    fn start_request(&mut self, window_size: usize) {
        let delivery = self.next_delivery(window_size);
        let reply = (self.receiver)(seconds(self.now), delivery.event);

        let worker = self.random.random_range(0..self.workers.len());
        let fills_window = self.open_requests.len() + 1 >= window_size;
        let round = self.workers[worker].start(fills_window, TIMEOUT);

        self.open_requests.push(Reverse(OpenRequest {
            ends_at: self.now + micros(reply.seconds + OVERHEAD_SECONDS),
            event: delivery.event,
            attempts: delivery.attempts,
            worker,
            round,
            response_time: micros(reply.seconds),
            status: reply.status,
        }));
    }

    fn finish_request(&mut self, request: OpenRequest) {
        self.now = request.ends_at;
        let is_retry = request.attempts > 0;
        if is_retry {
            self.open_retries -= 1;
        }

        let sample = RequestSample {
            status: request.status,
            response_time: Duration::from_micros(request.response_time),
            retry_after: None,
            is_retry,
            has_timed_out: request.response_time == micros(TIMEOUT_SECONDS),
        };
        let now = self.epoch + Duration::from_micros(self.now);
        self.workers[request.worker].finish(request.round, Some(sample), now);

        let window = self.workers[request.worker].window();
        for worker in &mut self.workers {
            worker.adopt(window, MAX_IN_FLIGHT);
        }

        if request.status == Some(200) {
            self.successes.push(request);
            return;
        }

        self.failures += 1;
        if let Some(wait) = RETRY_WAIT_SECONDS.get(request.attempts) {
            self.waiting_retries.push(Reverse(Delivery {
                due_at: self.now + micros(*wait),
                event: request.event,
                attempts: request.attempts + 1,
            }));
        }
    }

    fn into_statistics(self) -> Statistics {
        let mut successes = self.successes;
        let first_success_seconds = seconds(successes[0].ends_at);

        successes.sort_unstable_by_key(|request| request.response_time);
        let p99 = &successes[successes.len() * 99 / 100];

        Statistics {
            per_second: successes.len() as f64 / seconds(self.now),
            p99_seconds: seconds(p99.response_time),
            failures: self.failures,
            first_success_seconds,
        }
    }
}

/// A model receiver, and what the rule must achieve with it.
struct Case {
    name: &'static str,
    receiver: fn() -> Receiver,
    min_per_second: f64,
    max_p99_seconds: f64,
    max_failures: usize,
}

const CASES: [Case; 11] = [
    Case {
        name: "100 ms",
        receiver: unlimited,
        min_per_second: 2_200.0,
        max_p99_seconds: 0.16,
        max_failures: 0,
    },
    Case {
        name: "5 threads",
        receiver: || server(5, |_| 0.1),
        min_per_second: 49.0,
        max_p99_seconds: 0.5,
        max_failures: 0,
    },
    Case {
        name: "50 threads",
        receiver: || server(50, |_| 0.1),
        min_per_second: 480.0,
        max_p99_seconds: 0.3,
        max_failures: 0,
    },
    Case {
        name: "2 s, one thread",
        receiver: || server(1, |_| 2.0),
        min_per_second: 0.45,
        max_p99_seconds: 25.0,
        max_failures: 0,
    },
    Case {
        name: "50 ms, then 500 ms",
        receiver: || server(300, |now| if now < 10.0 { 0.05 } else { 0.5 }),
        min_per_second: 100.0,
        max_p99_seconds: 0.8,
        max_failures: 0,
    },
    Case {
        name: "cold for a second",
        receiver: || server(5, |now| if now < 1.0 { 2.0 } else { 0.1 }),
        min_per_second: 47.0,
        max_p99_seconds: 0.7,
        max_failures: 0,
    },
    Case {
        name: "502 for 5 %",
        receiver: || failing(BAD_GATEWAY, |_, event| event % 20 == 0),
        min_per_second: 1_500.0,
        max_p99_seconds: 0.16,
        max_failures: usize::MAX,
    },
    Case {
        name: "502 for 25 %",
        receiver: || failing(BAD_GATEWAY, |_, event| event % 4 == 0),
        min_per_second: 200.0,
        max_p99_seconds: 0.16,
        max_failures: usize::MAX,
    },
    Case {
        name: "429 above 50 per second",
        receiver: || rate_limited(50.0),
        min_per_second: 45.0,
        max_p99_seconds: 0.16,
        max_failures: 400,
    },
    Case {
        name: "429 above 2 per second",
        receiver: || rate_limited(2.0),
        min_per_second: 1.3,
        max_p99_seconds: 0.16,
        max_failures: 300,
    },
    Case {
        name: "hangs for 30 s",
        receiver: || failing(TIMED_OUT, |now, _| (5.0..35.0).contains(&now)),
        min_per_second: 1_400.0,
        max_p99_seconds: 0.16,
        max_failures: 300,
    },
];

#[test]
fn receivers_get_what_they_can_take_and_stay_responsive() {
    let worker_counts: &[usize] = hooks_testkit::small_or_full(&[4], &[1, 4]);

    for case in CASES {
        for &workers in worker_counts {
            let run = Simulation::new(workers, (case.receiver)()).run();

            let context = format!("{}, {workers}: {run:?}", case.name);
            assert!(run.per_second >= case.min_per_second, "{context}");
            assert!(run.p99_seconds <= case.max_p99_seconds, "{context}");
            assert!(run.failures <= case.max_failures, "{context}");
        }
    }
}

#[test]
fn short_absence_and_a_run_of_bad_events_cost_seconds() {
    let absence = Simulation::new(1, failing(REFUSED, |now, _| now < 1.5)).run();
    assert!(absence.first_success_seconds < 4.0, "{absence:?}");
    assert!(absence.failures < 40, "{absence:?}");

    let bad_events = Simulation::new(1, failing(BAD_GATEWAY, |_, event| event <= 100)).run();
    assert!(bad_events.first_success_seconds < 2.0, "{bad_events:?}");
}

/// Limits the timeouts for 200 events, with one worker and with four. Each worker sees only a part
/// of the requests, so four notice a queue later.
#[test]
fn server_with_one_thread_gets_few_requests_twice() {
    for (work_seconds, spread, max_timeouts) in [
        (4.0, 0.01, [20, 80]),
        (4.0, 0.5, [20, 80]),
        (8.0, 0.01, [35, 220]),
        (8.0, 0.5, [80, 220]),
    ] {
        for (workers, max_timeouts) in [1, 4].into_iter().zip(max_timeouts) {
            let receiver = server_with_spread(1, spread, move |_| work_seconds);
            let run = Simulation::new(workers, receiver).deliver(200);

            assert!(
                run.failures <= max_timeouts,
                "{work_seconds} s, {workers}: {run:?}"
            );
        }
    }
}

#[test]
fn slow_parallel_receiver_regains_its_window_after_an_outage() {
    let slow = |spread| server_with_spread(300, spread, |_| 15.0);
    let ignoring_some = || -> Receiver {
        let mut quick = unlimited();
        let mut slow = slow(0.01);
        Box::new(move |now, event| {
            if event % 20 == 0 {
                quick(now, event)
            } else {
                slow(now, event)
            }
        })
    };

    for workers in [1, 4] {
        for receiver in [slow(0.01), slow(0.5), ignoring_some()] {
            let run = Simulation::new(workers, after_outage(receiver)).deliver(200);

            // Without the outage, ten at a time would give 0.67.
            assert!(run.per_second > 0.35, "{workers}: {run:?}");
        }
    }
}

/// The receiver needs 55 % of the timeout, so a queue would reach the timeout at a window of 2.
#[test]
fn one_quick_event_does_not_keep_a_slow_parallel_receiver_at_a_small_window() {
    let unavailable = Reply {
        seconds: 0.1,
        status: Some(503),
    };
    let quick = Reply {
        seconds: 4.0,
        status: Some(200),
    };

    // The first event is quick. In the second case, so is the first one after the outage.
    for mut quick_events_after_outage in [0, 1] {
        let mut slow = server_with_spread(300, 0.01, |_| 16.5);
        let receiver: Receiver = Box::new(move |now, event| {
            if event == 1 {
                return quick;
            }
            if (1.0..30.0).contains(&now) {
                return unavailable;
            }
            if now >= 30.0 && quick_events_after_outage > 0 {
                quick_events_after_outage -= 1;
                return quick;
            }
            slow(now, event)
        });

        let run = Simulation::new(1, receiver).deliver(200);

        // Two requests at a time give 0.12, and ten give 0.6.
        assert!(run.per_second > 0.33, "{run:?}");
    }
}

#[test]
fn retries_that_all_time_out_shrink_the_window_but_not_to_one() {
    let mut controller = at_size(START_SIZE);
    let retry = RequestSample {
        is_retry: true,
        has_timed_out: true,
        ..RequestSample::default()
    };

    for _ in 0..100 {
        let round = controller.start(true, TIMEOUT);
        controller.finish(round, Some(retry), Instant::now());
    }

    assert_eq!(
        controller.window(),
        Window {
            reason: Some(WindowReason::NoResponse),
            ..window_of(2)
        }
    );
}

fn window_of(size: usize) -> Window {
    Window {
        size,
        ..Window::default()
    }
}

fn at_size(size: usize) -> WindowController {
    let mut controller = WindowController::default();
    controller.adopt(window_of(size), MAX_IN_FLIGHT);
    controller
}

fn sample(status: Option<u16>, retry_after: Option<u64>) -> RequestSample {
    RequestSample {
        status,
        retry_after: retry_after.map(Duration::from_secs),
        ..RequestSample::default()
    }
}

/// Starts and finishes one request. Returns the seconds for which the subscription is then paused.
fn response(
    controller: &mut WindowController,
    status: Option<u16>,
    retry_after: Option<u64>,
    now: Instant,
) -> Option<u64> {
    let round = controller.start(true, TIMEOUT);
    controller.finish(round, Some(sample(status, retry_after)), now);

    let pause_end = controller.window().backoff_until?;
    Some((pause_end - now).as_secs())
}

#[test]
fn pauses_double_up_to_a_minute_and_a_success_resets_them() {
    let mut controller = at_size(1);
    let mut now = Instant::now();
    assert_eq!(response(&mut controller, Some(500), None, now), None);

    for expected in [1, 2, 4, 8, 16, 32, 60, 60] {
        assert_eq!(response(&mut controller, None, None, now), Some(expected));
        now += Duration::from_secs(expected);
    }

    response(&mut controller, Some(200), None, now);
    assert_eq!(controller.window().size, 2);
    assert_eq!(controller.window().backoff, Duration::ZERO);
}

#[test]
fn retry_after_pauses_on_429_and_on_503_only_at_a_window_of_one() {
    let now = Instant::now();
    let pause = |size, status, wait| response(&mut at_size(size), Some(status), Some(wait), now);

    assert_eq!(pause(50, 429, 7), Some(7));
    assert_eq!(pause(50, 429, 9_000), Some(300));
    assert_eq!(pause(50, 503, 7), None);
    assert_eq!(pause(1, 503, 7), Some(7));
}

#[test]
fn only_503_takes_the_window_below_five() {
    for (status, least) in [(500, 5), (502, 5), (503, 1)] {
        let mut controller = at_size(64);

        for _ in 0..200 {
            response(&mut controller, Some(status), None, Instant::now());
        }

        assert_eq!(controller.window().size, least, "{status}");
    }
}

#[test]
fn pause_keeps_its_reason_and_a_discarded_round_starts_none() {
    let mut controller = at_size(START_SIZE);
    let now = Instant::now();

    let discarded_round = controller.start(true, TIMEOUT);
    controller.discard_rounds();
    controller.finish(discarded_round, Some(sample(Some(429), Some(100))), now);
    assert_eq!(controller.window(), Window::default());

    response(&mut controller, Some(429), Some(100), now);
    for _ in 0..60 {
        response(&mut controller, Some(200), None, now);
    }
    assert_eq!(controller.window().size, START_SIZE);
    assert_eq!(controller.window().reason, Some(WindowReason::RateLimited));
}

#[test]
fn round_needs_fewer_results_if_requests_leave_it_and_its_baseline_expires() {
    let mut controller = at_size(START_SIZE);
    let now = Instant::now();
    let round = controller.start(true, TIMEOUT);
    controller.finish(round, None, now);

    // The second round confirms the baseline.
    for _ in 0..19 + 20 {
        response(&mut controller, Some(200), None, now);
    }
    controller.expire_baseline(now + Duration::from_secs(600));
    assert_eq!(controller.window().size, 15);

    controller.expire_baseline(now + Duration::from_secs(601));
    assert_eq!(controller.window().size, START_SIZE);
    assert_eq!(controller.window().baseline, None);
}

#[test]
fn worker_obeys_its_unsaved_window_until_another_one_wins() {
    let windows = Windows::default();
    let limit = |size, version| windows.limit(&"a".into(), window_of(size), version, MAX_IN_FLIGHT);
    assert_eq!(limit(8, 3), 8);

    let pending_sample = windows.start(&"a".into(), 1, TIMEOUT).expect("a window");
    pending_sample.finish(sample(Some(429), None));
    assert_eq!(limit(8, 3), 4);

    let unsaved = windows.take_unsaved();
    assert_eq!(unsaved.len(), 1);
    assert_eq!(unsaved[0].change.version, 3);
    assert_eq!(unsaved[0].change.new_version, 4);

    let nothing_written = HashSet::new();
    windows.finish_saving(&unsaved[0], &nothing_written);
    assert_eq!(limit(9, 4), 9);
    assert_eq!(windows.take_unsaved().len(), 0);
}
