//! Limits how much a worker claims and sends at the same time.

pub mod bodies;
mod counts;
pub mod script_queue;
pub mod slots;
pub mod window;

use script_queue::ScriptQueue;
use slots::Slots;
use window::Windows;

/// All limits of a worker. A claim stays within them, and each job that it starts counts against
/// them. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Limits {
    pub slots: Slots,
    pub windows: Windows,
    pub script_queue: ScriptQueue,
}
