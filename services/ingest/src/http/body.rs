//! Reads a request body and enforces the source's size limit, the process's memory budget and a
//! minimum rate.

use crate::http::error::IngestError;
use actix_web::web::{Bytes, Payload};
use futures_util::StreamExt;
use hooks_server::budget::{OutOfMemory, Reservation};
use memmap2::{MmapMut, MmapOptions};
use std::time::Duration;
use tokio::time::{Instant, timeout_at};

/// Time allowed for a body, plus one second for every [`BYTES_PER_SECOND`] received.
const GRACE: Duration = Duration::from_secs(10);
const BYTES_PER_SECOND: u64 = 64 * 1024;
/// The maximum size of a body on the heap. Larger bodies get memory mapped from the kernel. The
/// heap is faster, but a growing buffer is copied there, and the allocator keeps the freed memory,
/// so uploads would use twice the budget.
const MAX_HEAP_BYTES: usize = 128 << 10;

/// Reads the whole body. `declared_length` is the `Content-Length`, if the request has one.
pub async fn read(
    payload: &mut Payload,
    declared_length: Option<u64>,
    limit: u64,
    memory: &Reservation,
) -> Result<Bytes, IngestError> {
    if declared_length.is_some_and(|length| length > limit) {
        return Err(IngestError::TooLarge { limit });
    }

    let began = Instant::now();
    let mut body = BodyBuffer::Heap(Vec::new());
    // `Content-Length` becomes the limit, so that the buffer is no larger than needed.
    let limit = declared_length.unwrap_or(limit);

    loop {
        let earned_time = Duration::from_secs(body.len() as u64 / BYTES_PER_SECOND);
        let chunk = match timeout_at(began + GRACE + earned_time, payload.next()).await {
            Err(_) => return Err(IngestError::TooSlow),
            Ok(None) => return Ok(body.freeze()),
            Ok(Some(Err(error))) => {
                log::debug!("cannot read a request body: {error}");
                return Err(IngestError::BrokenBody);
            }
            Ok(Some(Ok(chunk))) => chunk,
        };

        if body.len() as u64 + chunk.len() as u64 > limit {
            return Err(IngestError::TooLarge { limit });
        }
        body.append(&chunk, limit as usize, memory)?;
    }
}

/// A growing body. It never uses more memory than its reservation counts.
enum BodyBuffer {
    Heap(Vec<u8>),
    /// A mapping of the body's maximum length. Only written pages take memory, and dropping it
    /// frees them.
    Mapped {
        pages: MmapMut,
        length: usize,
    },
}

impl BodyBuffer {
    fn len(&self) -> usize {
        match self {
            Self::Heap(bytes) => bytes.len(),
            Self::Mapped { length, .. } => *length,
        }
    }

    /// Appends a chunk and reserves the memory for it. The result must not exceed `max_length`.
    fn append(
        &mut self,
        chunk: &[u8],
        max_length: usize,
        memory: &Reservation,
    ) -> Result<(), OutOfMemory> {
        let new_length = self.len() + chunk.len();
        match self {
            Self::Heap(bytes) if new_length <= MAX_HEAP_BYTES => {
                if new_length > bytes.capacity() {
                    let capacity = (2 * bytes.capacity())
                        .min(max_length)
                        .min(MAX_HEAP_BYTES)
                        .max(new_length);
                    memory.grow_to(capacity as u64)?;
                    bytes.reserve_exact(capacity - bytes.len());
                }
                bytes.extend_from_slice(chunk);
            }
            Self::Heap(bytes) => {
                let mut pages = map_pages(max_length)?;
                pages[..bytes.len()].copy_from_slice(bytes);
                *self = Self::Mapped {
                    pages,
                    length: bytes.len(),
                };
                return self.append(chunk, max_length, memory);
            }
            Self::Mapped { pages, length } => {
                memory.grow_to(new_length as u64)?;
                pages[*length..new_length].copy_from_slice(chunk);
                *length = new_length;
            }
        }

        Ok(())
    }

    fn freeze(self) -> Bytes {
        match self {
            Self::Heap(bytes) => bytes.into(),
            Self::Mapped { pages, length } => Bytes::from_owner(pages).slice(..length),
        }
    }
}

/// Maps `length` bytes of anonymous memory.
fn map_pages(length: usize) -> Result<MmapMut, OutOfMemory> {
    let pages = MmapOptions::new()
        .len(length)
        .no_reserve_swap()
        .map_anon()
        .map_err(|error| {
            log::warn!("cannot get {length} bytes of memory for a request body: {error}");
            OutOfMemory
        })?;

    // Turn off huge pages, which would take 2 MiB for the first byte. The error is ignored, because
    // it just means that the kernel has no huge pages.
    #[cfg(target_os = "linux")]
    let _ = pages.advise(memmap2::Advice::NoHugePage);
    Ok(pages)
}
