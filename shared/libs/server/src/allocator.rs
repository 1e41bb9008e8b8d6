//! Returns large blocks of memory to the kernel as soon as they are freed. Allocators normally keep
//! such blocks for reuse, which doubled the memory that large bodies took
//! (docs/design/ingest.md#bounded-memory).

use std::alloc::{GlobalAlloc, Layout, System};

/// The size from which a block counts as large. Only large bodies need such blocks, so ordinary
/// events never pay for a system call.
const LARGE_BYTES: usize = 4 << 20;

/// Makes the system's allocator map each large block on its own. glibc would keep blocks of up to
/// 32 MiB for each thread.
pub fn configure_system() {
    #[cfg(all(target_os = "linux", target_env = "gnu"))]
    // SAFETY: `mallopt` takes no pointers, and accepts any value.
    unsafe {
        libc::mallopt(libc::M_MMAP_THRESHOLD, LARGE_BYTES as i32);
        // The ratio that glibc uses when it chooses both values itself.
        libc::mallopt(libc::M_TRIM_THRESHOLD, 2 * LARGE_BYTES as i32);
    }
}

/// An allocator that takes small blocks from `A`, and large blocks from the system's allocator,
/// which can grow them without copying.
#[derive(Debug)]
pub struct SplitAllocator<A>(pub A);

impl<A: GlobalAlloc> SplitAllocator<A> {
    fn owner(&self, size: usize) -> &dyn GlobalAlloc {
        if is_large(size) { &System } else { &self.0 }
    }
}

fn is_large(size: usize) -> bool {
    size >= LARGE_BYTES
}

// SAFETY: The size of a block decides which allocator owns it, and callers must pass that size with
// every call.
unsafe impl<A: GlobalAlloc> GlobalAlloc for SplitAllocator<A> {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        // SAFETY: The caller's guarantees are passed on.
        unsafe { self.owner(layout.size()).alloc(layout) }
    }

    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        // SAFETY: The caller's guarantees are passed on.
        unsafe { self.owner(layout.size()).alloc_zeroed(layout) }
    }

    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        // SAFETY: The block goes back to its owner.
        unsafe { self.owner(layout.size()).dealloc(block, layout) }
    }

    unsafe fn realloc(&self, block: *mut u8, layout: Layout, new_size: usize) -> *mut u8 {
        if is_large(layout.size()) == is_large(new_size) {
            // SAFETY: The block keeps its owner.
            return unsafe { self.owner(new_size).realloc(block, layout, new_size) };
        }

        // SAFETY: The caller guarantees that the new layout is valid. Both blocks have the bytes
        // that are copied.
        unsafe {
            let moved = self.alloc(Layout::from_size_align_unchecked(new_size, layout.align()));
            if !moved.is_null() {
                moved.copy_from_nonoverlapping(block, layout.size().min(new_size));
                self.dealloc(block, layout);
            }
            moved
        }
    }
}
