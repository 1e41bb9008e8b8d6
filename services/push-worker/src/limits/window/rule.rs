//! The rule that sizes a subscription's window. It does no I/O and reads no clock.
//! docs/design/delivery.md#the-window explains where its numbers come from.
//!
//! Requests are evaluated in *rounds*, which are groups of consecutive requests. A round is
//! compared with the *baseline*: the receiver's response time and failure rate at a window of
//! [`START_SIZE`]. The window grows while rounds match the baseline, and shrinks when they get
//! worse.
//!
//! A *small window* is below [`START_SIZE`], and grows by one request at a time. There, the rule
//! watches for a *queue* at the receiver: a server with few threads makes requests wait for one
//! another, so its response time grows with the window until requests time out.

use crate::work::window::{Baseline, START_SIZE, Window};
use hooks_net::backoff::Backoff;
use hooks_push_api::WindowReason;
use std::collections::{BTreeMap, HashMap};
use std::time::{Duration, Instant};

/// The minimum number of requests in a round. It doesn't apply to a small window, where a round has
/// as many requests as the window allows.
const MIN_ROUND_LENGTH: usize = 20;
/// The maximum number of requests in a round.
const MAX_ROUND_LENGTH: usize = 50;

/// Response times that differ by less than this count as equal.
const NOISE_SECONDS: f64 = 0.01;
/// How long a baseline is valid.
const BASELINE_LIFETIME: Duration = Duration::from_secs(600);
/// A round confirms the baseline if its response time is at least this multiple of the baseline's.
const CONFIRM_TIME_FACTOR: f64 = 0.75;
/// The window may grow while the response time is at most this multiple of the baseline's.
const GROW_TIME_FACTOR: f64 = 1.25;
/// The window shrinks if the response time is above this multiple of the baseline's.
const SHRINK_TIME_FACTOR: f64 = 1.75;
/// The window may grow while the share of failures is at most this much above the baseline's.
const GROW_FAILURE_MARGIN: f64 = 0.1;
/// The window shrinks if the share of failures is more than this above the baseline's.
const SHRINK_FAILURE_MARGIN: f64 = 0.2;

/// A response time above this share of the timeout counts as long.
const LONG_TIMEOUT_SHARE: f64 = 1.0 / 3.0;
/// If the receiver queues requests, the mean response time should stay below this share of the
/// timeout, because some requests take longer than the mean.
const QUEUE_TIMEOUT_SHARE: f64 = 2.0 / 3.0;
/// The receiver has a queue if its response time grows by more than this share of the window's
/// growth. The share would be 1 for a server with one thread, and 0 for a server that handles all
/// requests in parallel.
const QUEUE_GROWTH_SHARE: f64 = 1.0 / 3.0;
/// How many timeouts in a round halve the window, if the receiver seems to have a queue. Fewer
/// timeouts may just be caused by individual events.
const QUEUE_TIMEOUTS: usize = 3;
/// How long to remember the quickest success. It must expire because the receiver may have become
/// slower, but not too soon, because measuring it again costs a few timeouts.
const QUICKEST_LIFETIME: Duration = Duration::from_secs(3600);

/// The pauses at a window of 1.
const PAUSES: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(60));
/// The longest pause that `Retry-After` can request for a whole subscription.
const MAX_RETRY_AFTER: Duration = Duration::from_secs(300);

/// What the rule needs to know about a finished request.
#[derive(Debug, Clone, Copy, Default)]
pub struct RequestSample {
    /// The HTTP status, or None if there was no response.
    pub status: Option<u16>,
    /// The time from sending the request to its response.
    pub response_time: Duration,
    pub retry_after: Option<Duration>,
    pub is_retry: bool,
    pub has_timed_out: bool,
}

/// The counts for a group of consecutive requests from one worker, which are evaluated together.
#[derive(Debug, Clone, Copy, Default)]
struct Round {
    /// How many requests the round has when it is complete.
    length: usize,
    started: usize,
    /// How many requests have ended without a result.
    abandoned: usize,
    results: usize,
    successes: usize,
    /// The sum of the response times of the successes.
    success_seconds: f64,
    rate_limited: usize,
    /// How many requests got a 5xx or no response. [`Round::add`] leaves out some retries.
    errors: usize,
    timeouts: usize,
    has_filled_window: bool,
}

/// The shortest recent response time of a success. It estimates how long the receiver takes when a
/// request doesn't have to wait for others.
#[derive(Debug, Clone, Copy)]
struct QuickestSuccess {
    seconds: f64,
    until: Instant,
}

/// Adapts a window to the results of one worker's rounds.
#[derive(Debug)]
pub struct WindowController {
    window: Window,
    max_in_flight: usize,
    /// The subscription's timeout, as of its newest request.
    timeout: Duration,
    quickest: Option<QuickestSuccess>,
    /// The mean response time at each size that the window has had since it became small.
    seconds_by_size: BTreeMap<usize, f64>,
    /// The unfinished rounds, by number.
    rounds: HashMap<u64, Round>,
    newest_round: u64,
    /// The only round that is compared with the baseline, and so may let the window grow. Rounds
    /// overlap, and if all were compared, quick rounds would finish first and hide the slow ones.
    judged_round: u64,
}

impl Default for WindowController {
    fn default() -> Self {
        Self {
            window: Window::default(),
            max_in_flight: START_SIZE,
            timeout: Duration::MAX,
            quickest: None,
            seconds_by_size: BTreeMap::new(),
            rounds: HashMap::new(),
            newest_round: 0,
            judged_round: 0,
        }
    }
}

impl WindowController {
    pub fn window(&self) -> Window {
        self.window
    }

    /// Adopts the stored window, which all workers share. Discards the unfinished rounds if the
    /// size differs, or if the stored window has a baseline and this worker had none.
    pub fn adopt(&mut self, window: Window, max_in_flight: usize) {
        self.max_in_flight = max_in_flight.max(1);
        self.resize(window.size, None);
        if self.window.baseline.is_none() && window.baseline.is_some() {
            self.discard_rounds();
        }

        self.window = Window {
            size: self.window.size,
            ..window
        };
    }

    /// Forgets the unfinished rounds, so that the results of their requests are ignored.
    pub fn discard_rounds(&mut self) {
        self.rounds.clear();
    }

    /// Forgets an old baseline, so that it is measured again.
    pub fn expire_baseline(&mut self, now: Instant) {
        let expired = self
            .window
            .baseline
            .take_if(|baseline| now > baseline.until);
        if expired.is_some() && self.window.size > START_SIZE {
            self.resize(START_SIZE, None);
        }
    }

    /// Adds a request to a round, and returns the round's number.
    pub fn start(&mut self, fills_window: bool, timeout: Duration) -> u64 {
        self.timeout = timeout;

        let has_room = self
            .rounds
            .get(&self.newest_round)
            .is_some_and(|round| round.started != round.length);
        if !has_room {
            self.begin_round();
        }

        let round = self.rounds.entry(self.newest_round).or_default();
        round.started += 1;
        round.has_filled_window |= fills_window;
        self.newest_round
    }

    fn begin_round(&mut self) {
        let size = self.window.size;
        let length = if size < START_SIZE {
            size
        } else {
            size.clamp(MIN_ROUND_LENGTH, MAX_ROUND_LENGTH)
        };

        self.newest_round += 1;
        if !self.rounds.contains_key(&self.judged_round) {
            self.judged_round = self.newest_round;
        }

        let round = Round {
            length,
            ..Round::default()
        };
        self.rounds.insert(self.newest_round, round);
    }

    /// Adds the result of a request to round `number`, and adapts the window if necessary. If
    /// `sample` is None, the round completes without this request.
    pub fn finish(&mut self, number: u64, sample: Option<RequestSample>, now: Instant) {
        if let Some(sample) = sample {
            self.update_quickest(sample, now);
        }

        // Ignore the result if its round was discarded, because the request may have gone to a
        // former URL, or have begun before an operator ended a pause.
        let Some(round) = self.rounds.get_mut(&number) else {
            return;
        };

        if let Some(sample) = sample {
            let mut overload = round.add(sample, self.window.size);
            let round = *round;
            if sample.has_timed_out && self.times_out_in_queue(&round) {
                overload = Some(WindowReason::NoResponse);
            }
            self.honour_retry_after(sample, now);

            if let Some(reason) = overload {
                self.rounds.remove(&number);
                self.back_off(reason, sample.status, now);
                return;
            }
        } else {
            round.abandoned += 1;
        }

        let Some(round) = self.remove_if_complete(number) else {
            return;
        };
        if number == self.judged_round && round.results > 0 && !self.window.is_paused(now) {
            self.judge(&round, now);
        }
    }

    /// The response time above which the receiver is too close to the timeout for the window to
    /// grow.
    fn long_seconds(&self) -> f64 {
        self.timeout.as_secs_f64() * LONG_TIMEOUT_SHARE
    }

    fn update_quickest(&mut self, sample: RequestSample, now: Instant) {
        let seconds = sample.response_time.as_secs_f64();

        // Skip responses so quick that even `START_SIZE` of them in a row would not be long.
        // Handlers respond at once to events that they ignore, which says nothing about other
        // events.
        let can_build_queue = seconds * START_SIZE as f64 > self.long_seconds();
        if !matches!(sample.status, Some(200..300)) || !can_build_queue {
            return;
        }

        let replaces = |known: QuickestSuccess| seconds < known.seconds || now > known.until;
        if self.quickest.is_none_or(replaces) {
            let until = now + QUICKEST_LIFETIME;
            self.quickest = Some(QuickestSuccess { seconds, until });
        }
    }

    /// Whether a round's successes took long because they waited for one another. A receiver that
    /// is merely slow takes as long as it did at the previous size of the window.
    fn shows_queue(&self, round: &Round) -> bool {
        let size = self.window.size;
        let previous = self.seconds_by_size.range(..size).next_back();
        let Some((&previous_size, &previous_seconds)) = previous else {
            return self.may_have_queue(round);
        };

        let window_growth = size as f64 / previous_size as f64 - 1.0;
        let time_growth = self.seconds_by_size[&size] / previous_seconds - 1.0;
        time_growth > QUEUE_GROWTH_SHARE * window_growth
    }

    /// Whether a round took much longer than the quickest success. That is only a weak sign of a
    /// queue, because some events are less work than others.
    fn may_have_queue(&self, round: &Round) -> bool {
        let Some(quickest) = self.quickest else {
            return false;
        };
        if round.successes == 0 || self.window.size == 1 {
            return false;
        }

        let seconds = round.mean_seconds();
        seconds > self.long_seconds() && seconds > SHRINK_TIME_FACTOR * quickest.seconds
    }

    /// Whether the timeouts of a round show that a window of [`START_SIZE`] or less is too large.
    fn times_out_in_queue(&self, round: &Round) -> bool {
        let size = self.window.size;
        if size > START_SIZE {
            return false;
        }

        // If a whole round has timed out, shrink: a server still runs the requests that have timed
        // out, so its queue would never empty. But if all of them were retries (`errors` is 0),
        // don't shrink to 1, where one bad event would block all others.
        if round.timeouts == round.length {
            return round.errors > 0 || size / 2 > 1;
        }
        round.timeouts >= QUEUE_TIMEOUTS && self.may_have_queue(round)
    }

    fn remove_if_complete(&mut self, number: u64) -> Option<Round> {
        let round = self.rounds.get(&number)?;
        if round.results + round.abandoned != round.length {
            return None;
        }
        self.rounds.remove(&number)
    }

    /// Pauses the whole subscription if the response asks for that.
    fn honour_retry_after(&mut self, sample: RequestSample, now: Instant) {
        let Some(wait) = sample.retry_after else {
            return;
        };
        let reason = match sample.status {
            Some(429) => WindowReason::RateLimited,
            Some(503) if self.window.size == 1 => WindowReason::ServerErrors,
            _ => return,
        };

        self.window.reason = Some(reason);
        self.pause(wait.min(MAX_RETRY_AFTER), now);
    }

    /// Halves the window of an overloaded receiver, or pauses the subscription if the window is
    /// already 1. `status` belongs to the round's last result.
    fn back_off(&mut self, reason: WindowReason, status: Option<u16>, now: Instant) {
        let size = self.window.size;

        // A 5xx starts no pause, because it may concern only that event.
        if size == 1 && reason != WindowReason::ServerErrors {
            self.window.backoff = PAUSES.doubled(self.window.backoff);
            self.pause(self.window.backoff, now);
            self.discard_rounds();
        }

        let halved = match status {
            None => size.min(START_SIZE) / 2,
            Some(429 | 503) => size / 2,
            // Other errors don't take the window below 5. At a window of 1, a run of bad events
            // that each take a while would delay the good events for minutes.
            Some(_) => (size / 2).max(size.min(START_SIZE / 2)),
        };
        self.resize(halved, Some(reason));
    }

    fn pause(&mut self, length: Duration, now: Instant) {
        self.window.backoff_until = self.window.backoff_until.max(Some(now + length));
    }

    /// Adapts the window after a complete round that has not overloaded the receiver.
    fn judge(&mut self, round: &Round, now: Instant) {
        self.window.backoff = Duration::ZERO;
        let size = self.window.size;

        // Without a success, there is no response time that could justify a large window.
        if round.successes == 0 {
            if size >= START_SIZE {
                self.resize(START_SIZE, None);
            } else {
                self.resize(size, self.window.reason);
            }
            return;
        }

        if size < START_SIZE {
            self.recover_by_one(round);
            return;
        }
        self.seconds_by_size.clear();

        let measurement = round.measure(now);
        match self.update_baseline(measurement) {
            Some(baseline) => self.compare(round, measurement, baseline),
            None => {
                self.discard_rounds();
                self.resize(START_SIZE, None);
            }
        }
    }

    /// Grows a small window by one, unless the receiver has a queue and one more request would
    /// bring its response time close to the timeout.
    fn recover_by_one(&mut self, round: &Round) {
        let size = self.window.size;
        let new_size = size + 1;

        let seconds = round.mean_seconds();
        let average = self.seconds_by_size.entry(size).or_insert(seconds);
        *average = (*average + seconds) / 2.0;

        let was_slow = self.window.reason == Some(WindowReason::Slow);
        let expected_seconds = seconds * new_size as f64 / size as f64;
        let max_seconds = self.timeout.as_secs_f64() * QUEUE_TIMEOUT_SHARE;
        if expected_seconds > max_seconds && self.shows_queue(round) {
            // The first sign of a queue may be noise, so keep the size. If it repeats, shrink by
            // one. That costs no throughput on a server with a queue, and it measures the previous
            // size again. Otherwise one unusually quick event at that size could keep the window
            // small for ever.
            let next_size = if was_slow { size - 1 } else { size };
            self.resize(next_size, Some(WindowReason::Slow));
            return;
        }

        if new_size >= START_SIZE.min(self.max_in_flight) {
            self.resize(new_size, None);
        } else if was_slow {
            self.resize(new_size, Some(WindowReason::Slow));
        } else {
            self.resize(new_size, Some(WindowReason::Recovering));
        }
    }

    /// Adds a measurement to the baseline. Returns the baseline if it is confirmed, or None if the
    /// measurement has replaced it.
    ///
    /// A later round must confirm a baseline before the window grows, because the first round may
    /// have been slowed by the receiver's cold start.
    fn update_baseline(&mut self, measurement: Baseline) -> Option<Baseline> {
        let Some(baseline) = &mut self.window.baseline else {
            self.window.baseline = Some(measurement);
            return None;
        };
        if self.window.size > START_SIZE {
            return Some(*baseline);
        }

        let is_confirmed =
            measurement.seconds >= CONFIRM_TIME_FACTOR * baseline.seconds - NOISE_SECONDS;
        if !is_confirmed {
            *baseline = measurement;
            return None;
        }

        *baseline = Baseline {
            seconds: (baseline.seconds + measurement.seconds) / 2.0,
            failures: (baseline.failures + measurement.failures) / 2.0,
            until: measurement.until,
        };
        Some(*baseline)
    }

    /// Grows or shrinks the window, depending on how a round compares with the baseline.
    fn compare(&mut self, round: &Round, measurement: Baseline, baseline: Baseline) {
        let Baseline {
            seconds, failures, ..
        } = measurement;
        let size = self.window.size;

        let was_baseline_cold = seconds < baseline.seconds / 2.0 - NOISE_SECONDS;
        if was_baseline_cold {
            self.window.baseline = None;
            self.resize(START_SIZE, None);
            return;
        }

        let is_slower = seconds > SHRINK_TIME_FACTOR * baseline.seconds + NOISE_SECONDS;
        let fails_more = failures > baseline.failures + SHRINK_FAILURE_MARGIN;
        if is_slower || fails_more {
            self.resize((size * 3 / 4).max(START_SIZE), Some(WindowReason::Slow));
            return;
        }

        let is_as_fast = seconds <= GROW_TIME_FACTOR * baseline.seconds + NOISE_SECONDS;
        let is_far_from_timeout = seconds <= self.long_seconds();
        let is_as_reliable = failures <= baseline.failures + GROW_FAILURE_MARGIN;
        if round.has_filled_window && is_as_fast && is_far_from_timeout && is_as_reliable {
            self.resize(size * 3 / 2, None);
        }
    }

    /// Sets the size and its reason. A change of size discards the unfinished rounds, because they
    /// have measured the old size.
    fn resize(&mut self, size: usize, reason: Option<WindowReason>) {
        let size = size.clamp(1, self.max_in_flight);
        if size != self.window.size {
            self.discard_rounds();
        }

        self.window.size = size;
        self.window.reason = reason;
    }
}

impl Round {
    /// Counts a result at a window of `size`. Returns a reason if the window must be halved now.
    fn add(&mut self, sample: RequestSample, size: usize) -> Option<WindowReason> {
        self.results += 1;
        if sample.has_timed_out {
            self.timeouts += 1;
        }

        let reason = match sample.status {
            Some(200..300) => {
                self.successes += 1;
                self.success_seconds += sample.response_time.as_secs_f64();
                return None;
            }
            Some(429) => {
                self.rate_limited += 1;
                let is_over_a_tenth = self.rate_limited * 10 > self.length;
                return is_over_a_tenth.then_some(WindowReason::RateLimited);
            }
            Some(500..) => WindowReason::ServerErrors,
            None => WindowReason::NoResponse,
            Some(_) => return None,
        };

        // Failed retries don't count at these sizes, because the retries of a few bad events would
        // otherwise keep pushing the window down to 1.
        let is_retry_in_small_window = sample.is_retry && (2..=START_SIZE).contains(&size);
        if !is_retry_in_small_window {
            self.errors += 1;
        }

        let is_over_half = self.errors * 2 > self.length;
        is_over_half.then_some(reason)
    }

    /// The mean response time of the successes. The round must have at least one success.
    fn mean_seconds(&self) -> f64 {
        self.success_seconds / self.successes as f64
    }

    /// Returns the round's mean response time and share of failures. The round must have a success.
    fn measure(&self, now: Instant) -> Baseline {
        Baseline {
            seconds: self.mean_seconds(),
            failures: 1.0 - self.successes as f64 / self.results as f64,
            until: now + BASELINE_LIFETIME,
        }
    }
}
