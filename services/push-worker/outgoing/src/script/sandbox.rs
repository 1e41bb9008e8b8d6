//! The sandbox that a child process enters before it reads its first script, and the functions that
//! measure and limit its processor time.

use std::io;
use std::time::Duration;

/// Whether [`enter`] restricts system calls on this platform.
pub const HAS_SECCOMP: bool = cfg!(all(
    target_os = "linux",
    any(target_arch = "x86_64", target_arch = "aarch64")
));
/// The name of a child in `ps` and `top`.
pub const PROCESS_NAME: &std::ffi::CStr = c"hooks-script";
/// The first file descriptor after standard input, output and error.
const FIRST_INHERITED_DESCRIPTOR: libc::c_int = 3;
/// The maximum number of descriptors to close one by one, in case the process has no limit on open
/// files. It is Linux's default ceiling for that limit.
const MAX_DESCRIPTORS: libc::c_int = 1 << 20;

/// Isolates this process for the rest of its life. Call it while there is one thread and no open
/// file.
pub fn enter() -> io::Result<()> {
    // Ignore shutdown signals. Ctrl-C and systemd send them to all processes of a service, but the
    // parent still needs its children to finish its remaining work.
    for signal in [libc::SIGINT, libc::SIGTERM, libc::SIGHUP] {
        // SAFETY: ignoring a signal installs no handler.
        unsafe { libc::signal(signal, libc::SIG_IGN) };
    }

    let no_core_dumps = libc::rlimit {
        rlim_cur: 0,
        rlim_max: 0,
    };
    // SAFETY: the pointer is valid during the call.
    check_status(unsafe { libc::setrlimit(libc::RLIMIT_CORE, &no_core_dumps) })?;

    close_inherited_descriptors();

    #[cfg(target_os = "linux")]
    // SAFETY: the name ends in NUL and outlives the call. The signal is a plain number.
    unsafe {
        libc::prctl(libc::PR_SET_NAME, PROCESS_NAME.as_ptr());
        // Have the kernel kill this child when its parent dies. If the parent is already dead, the
        // child reads EOF from standard input and exits anyway.
        check_status(libc::prctl(
            libc::PR_SET_PDEATHSIG,
            libc::SIGKILL as libc::c_ulong,
        ))?;
    }

    #[cfg(all(
        target_os = "linux",
        any(target_arch = "x86_64", target_arch = "aarch64")
    ))]
    seccomp::apply()
        .map_err(|error| io::Error::other(format!("seccomp is not available: {error}")))?;
    Ok(())
}

/// Closes all descriptors except standard input, output and error.
///
/// Rust opens everything with close-on-exec, but the parent may have inherited descriptors itself.
fn close_inherited_descriptors() {
    #[cfg(target_os = "linux")]
    {
        // SAFETY: nothing in this process uses these descriptors.
        let status = unsafe {
            libc::syscall(
                libc::SYS_close_range,
                FIRST_INHERITED_DESCRIPTOR,
                libc::c_uint::MAX,
                0,
            )
        };
        if status == 0 {
            return;
        }
    }

    // SAFETY: `sysconf` only reads a limit.
    let limit = libc::c_int::try_from(unsafe { libc::sysconf(libc::_SC_OPEN_MAX) }).ok();
    let end = limit
        .filter(|limit| (0..MAX_DESCRIPTORS).contains(limit))
        .unwrap_or(MAX_DESCRIPTORS);
    for descriptor in FIRST_INHERITED_DESCRIPTOR..end {
        // SAFETY: nothing in this process uses the descriptor.
        unsafe { libc::close(descriptor) };
    }
}

/// Makes the kernel kill this process with `SIGPROF` once it has used `limit` more processor time.
/// A limit of zero cancels the timer.
pub fn kill_after(limit: Duration) -> io::Result<()> {
    let timer = libc::itimerval {
        it_interval: libc::timeval {
            tv_sec: 0,
            tv_usec: 0,
        },
        it_value: libc::timeval {
            tv_sec: limit.as_secs() as _,
            tv_usec: limit.subsec_micros() as _,
        },
    };
    // SAFETY: the first pointer is valid during the call, and the second may be null.
    check_status(unsafe { libc::setitimer(libc::ITIMER_PROF, &timer, std::ptr::null_mut()) })
}

/// The processor time that this thread has used.
pub fn processor_time() -> Duration {
    let mut time = libc::timespec {
        tv_sec: 0,
        tv_nsec: 0,
    };
    // SAFETY: the pointer is valid during the call.
    unsafe { libc::clock_gettime(libc::CLOCK_THREAD_CPUTIME_ID, &mut time) };
    Duration::new(time.tv_sec as u64, time.tv_nsec as u32)
}

fn check_status(status: libc::c_int) -> io::Result<()> {
    if status == 0 {
        Ok(())
    } else {
        Err(io::Error::last_os_error())
    }
}

#[cfg(all(
    target_os = "linux",
    any(target_arch = "x86_64", target_arch = "aarch64")
))]
mod seccomp {
    use seccompiler::SeccompCmpOp::{self, Eq, Lt, MaskedEq};
    use seccompiler::{
        BpfProgram, SeccompAction, SeccompCmpArgLen, SeccompCondition, SeccompFilter, SeccompRule,
    };
    use std::collections::BTreeMap;

    /// Allowed with any arguments: memory, clocks, seeds for hash tables, the process's own
    /// signals, and exiting.
    const ALLOWED: [libc::c_long; 16] = [
        libc::SYS_brk,
        libc::SYS_mremap,
        libc::SYS_munmap,
        libc::SYS_futex,
        libc::SYS_sched_yield,
        libc::SYS_clock_gettime,
        libc::SYS_gettimeofday,
        libc::SYS_setitimer,
        libc::SYS_getrandom,
        libc::SYS_restart_syscall,
        libc::SYS_rt_sigaction,
        libc::SYS_rt_sigprocmask,
        libc::SYS_rt_sigreturn,
        libc::SYS_sigaltstack,
        libc::SYS_exit,
        libc::SYS_exit_group,
    ];

    /// A condition on the argument of a system call at `index`.
    fn argument(
        index: u8,
        operator: SeccompCmpOp,
        value: libc::c_int,
    ) -> Result<SeccompCondition, seccompiler::BackendError> {
        SeccompCondition::new(index, SeccompCmpArgLen::Dword, operator, value as u64)
    }

    /// Restricts this process to the system calls that scripts need.
    ///
    /// Other calls fail with `EPERM`. They do not end the process, because the C library and
    /// allocators try to read optional files, such as the time zone.
    pub fn apply() -> Result<(), seccompiler::Error> {
        let not_executable = argument(2, MaskedEq(libc::PROT_EXEC as u64), 0)?;
        let anonymous = argument(3, MaskedEq(libc::MAP_ANONYMOUS as u64), libc::MAP_ANONYMOUS)?;
        let restricted = [
            (libc::SYS_read, vec![argument(0, Eq, libc::STDIN_FILENO)?]),
            (libc::SYS_write, vec![argument(0, Eq, libc::STDOUT_FILENO)?]),
            (libc::SYS_mmap, vec![not_executable.clone(), anonymous]),
            (libc::SYS_mprotect, vec![not_executable]),
            // Deny `MADV_HWPOISON` and above, with which root can take physical memory offline.
            (
                libc::SYS_madvise,
                vec![argument(2, Lt, libc::MADV_HWPOISON)?],
            ),
        ];

        let mut rules = BTreeMap::from(ALLOWED.map(|call| (call, Vec::new())));
        for (call, conditions) in restricted {
            rules.insert(call, vec![SeccompRule::new(conditions)?]);
        }

        let deny = SeccompAction::Errno(libc::EPERM as u32);
        let filter = SeccompFilter::new(
            rules,
            deny,
            SeccompAction::Allow,
            std::env::consts::ARCH.try_into()?,
        )?;
        seccompiler::apply_filter_all_threads(&BpfProgram::try_from(filter)?)
    }
}
