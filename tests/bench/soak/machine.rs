//! Measures the speed of the machine itself. Shared cores slow down when their neighbours are busy,
//! which can raise the latencies too.

use crate::report::median;
use std::collections::BTreeMap;
use std::hint::black_box;
use std::time::Instant;

/// The median time of a task that never changes, in milliseconds. Like a database, it allocates
/// memory and follows pointers. It is short, so that other processes rarely interrupt it.
pub fn time_of_fixed_task() -> f64 {
    let run = || {
        let began = Instant::now();
        let mut entries = BTreeMap::new();
        for number in 0..2_000_u64 {
            entries.insert(format!("{:x}", number.wrapping_mul(0x9e37_79b9)), number);
        }
        drop(black_box(entries));
        began.elapsed().as_secs_f64() * 1000.0
    };
    median(&[(); 9].map(|()| run()))
}
