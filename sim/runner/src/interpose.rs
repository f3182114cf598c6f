//! A safety net for determinism. In a simulated run, the C library's entropy and clock functions
//! return values from the seed and the simulated time for every caller, and creating a thread or
//! socket aborts the run. Code is expected to use `schema_env`; this module catches code that
//! bypasses it. It is the only module with unsafe code, because there is no safe way to override a
//! C library function or to fork.
//!
//! The standard library's hash maps, tokio and rand obtain entropy and time through these
//! functions. A raw system call would bypass them, but no dependency of the simulated code makes
//! one for these purposes.
#![expect(unsafe_code, reason = "this module defines and calls C library functions")]
#![expect(unreachable_pub, reason = "the linker references these functions")]

use std::collections::hash_map::RandomState;
use std::ffi::{c_char, c_int, c_long, c_uint, c_void};
use std::io::Read;
use std::os::fd::{AsRawFd, FromRawFd};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use sim_world::time::WORLD_BEGINS_UNIX_MICROS;

static IS_SIMULATED: AtomicBool = AtomicBool::new(false);
static ENTROPY: AtomicU64 = AtomicU64::new(0);
static NOW_MICROS: AtomicU64 = AtomicU64::new(0);
static ENTROPY_CALLS: AtomicU64 = AtomicU64::new(0);

/// Switches this process to simulation with the given seed. Must be called before the process
/// creates its first hash map: the standard library fetches hash keys once per thread, so map order
/// would otherwise depend on kernel entropy.
pub(crate) fn start_simulation(seed: u64) {
    ENTROPY.store(seed, Ordering::SeqCst);
    IS_SIMULATED.store(true, Ordering::SeqCst);
    drop(RandomState::new());
    if entropy_calls() == 0 {
        abort_run("the keys of hash maps");
    }
}

/// Sets the time that the clocks return.
pub(crate) fn set_now_micros(micros: u64) {
    NOW_MICROS.store(micros, Ordering::SeqCst);
}

/// Returns the current simulated time.
pub(crate) fn now_micros() -> u64 {
    NOW_MICROS.load(Ordering::SeqCst)
}

/// Returns the number of entropy requests that bypassed `schema_env::Rng`.
pub(crate) fn entropy_calls() -> u64 {
    ENTROPY_CALLS.load(Ordering::SeqCst)
}

/// Returns the CPU time used by this process, in microseconds.
pub(crate) fn cpu_micros() -> u64 {
    let mut time = libc::timespec { tv_sec: 0, tv_nsec: 0 };
    // SAFETY: the pointer refers to a valid struct, which the kernel fills in.
    unsafe {
        libc::syscall(libc::SYS_clock_gettime, libc::CLOCK_PROCESS_CPUTIME_ID, &raw mut time)
    };
    let (seconds, nanos) = (time.tv_sec, time.tv_nsec / 1_000);
    u64::try_from(seconds * 1_000_000 + nanos).unwrap_or(0)
}

/// A child process that runs a closure and returns its output.
pub(crate) struct Child {
    pid: c_int,
    answer: std::fs::File,
}

impl Child {
    /// Forks the process, which must be single-threaded. The child exits when the closure returns,
    /// or is killed after `cpu_seconds_max` of CPU time.
    pub(crate) fn start(
        cpu_seconds_max: u64,
        body: impl FnOnce() -> Vec<u8>,
    ) -> std::io::Result<Self> {
        let mut ends: [c_int; 2] = [0; 2];
        // SAFETY: the array has room for the two descriptors that the kernel writes.
        if unsafe { libc::pipe(ends.as_mut_ptr()) } != 0 {
            return Err(std::io::Error::last_os_error());
        }
        // SAFETY: this process is single-threaded, so the child inherits no held locks.
        match unsafe { libc::fork() } {
            -1 => Err(std::io::Error::last_os_error()),
            0 => {
                let limit = libc::rlimit { rlim_cur: cpu_seconds_max, rlim_max: cpu_seconds_max };
                // SAFETY: these system calls use only a descriptor and a value that this process
                // owns.
                unsafe {
                    libc::close(ends[0]);
                    libc::setrlimit(libc::RLIMIT_CPU, &raw const limit);
                }
                let answer = body();
                write_all(ends[1], &answer);
                // SAFETY: exits without running the exit handlers that the parent registered.
                unsafe { libc::_exit(0) }
            }
            pid => {
                // SAFETY: the kernel has just created the descriptor, and nothing else owns it.
                let answer = unsafe {
                    libc::close(ends[1]);
                    std::fs::File::from_raw_fd(ends[0])
                };
                Ok(Self { pid, answer })
            }
        }
    }

    /// Waits until one of the children has started writing its output or has died, and returns its
    /// index.
    pub(crate) fn first_ready(children: &[&Self]) -> usize {
        let waiting = |child: &&Self| libc::pollfd {
            fd: child.answer.as_raw_fd(),
            events: libc::POLLIN,
            revents: 0,
        };
        let mut waiting: Vec<libc::pollfd> = children.iter().map(waiting).collect();
        let count = libc::nfds_t::try_from(waiting.len()).unwrap_or(0);
        // SAFETY: the pointer and count describe a live vector.
        unsafe { libc::poll(waiting.as_mut_ptr(), count, -1) };
        waiting.iter().position(|child| child.revents != 0).unwrap_or(0)
    }

    /// Waits for the child's output. If the child died without any, returns empty output and the
    /// reason.
    pub(crate) fn wait(mut self) -> (Vec<u8>, Option<String>) {
        let mut answer = Vec::new();
        let read = self.answer.read_to_end(&mut answer);
        let mut status: c_int = 0;
        // SAFETY: waits for a child of this process, and the kernel writes to a valid integer.
        unsafe { libc::waitpid(self.pid, &raw mut status, 0) };
        let died = (status != 0).then(|| match status & 0x7F {
            0 => format!("the process ended with code {}", (status >> 8) & 0xFF),
            libc::SIGXCPU | libc::SIGKILL => "the run used too much CPU time".to_owned(),
            signal => format!("the process was killed by signal {signal}"),
        });
        (answer, died.or(read.err().map(|error| error.to_string())))
    }
}

fn write_all(descriptor: c_int, mut bytes: &[u8]) {
    while !bytes.is_empty() {
        // SAFETY: the pointer and length describe a live slice.
        let written =
            unsafe { libc::write(descriptor, bytes.as_ptr().cast::<c_void>(), bytes.len()) };
        let Ok(written) = usize::try_from(written) else { return };
        bytes = bytes.get(written..).unwrap_or_default();
    }
}

fn is_simulated() -> bool {
    IS_SIMULATED.load(Ordering::SeqCst)
}

/// Aborts a run that tries to use a real system resource.
fn abort_run(what: &str) -> ! {
    write_all(2, format!("simulated code requested {what} outside schema_env\n").as_bytes());
    // SAFETY: exits the process.
    unsafe { libc::_exit(86) }
}

fn next_entropy() -> u64 {
    let next = ENTROPY.fetch_add(0x9E37_79B9_7F4A_7C15, Ordering::SeqCst);
    let mixed = (next ^ (next >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
    let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
    mixed ^ (mixed >> 31)
}

/// Returns entropy from the seed in a simulation, and from the kernel otherwise.
///
/// # Safety
/// Same as getrandom(2): `buffer` must have room for `length` bytes.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn getrandom(buffer: *mut c_void, length: usize, flags: c_uint) -> isize {
    if !is_simulated() {
        // SAFETY: the arguments are passed through unchanged.
        let got = unsafe { libc::syscall(libc::SYS_getrandom, buffer, length, flags) };
        return isize::try_from(got).unwrap_or(-1);
    }
    ENTROPY_CALLS.fetch_add(1, Ordering::SeqCst);
    // SAFETY: the caller guarantees that `buffer` is valid for `length` bytes.
    let bytes = unsafe { std::slice::from_raw_parts_mut(buffer.cast::<u8>(), length) };
    for chunk in bytes.chunks_mut(8) {
        chunk.copy_from_slice(&next_entropy().to_le_bytes()[..chunk.len()]);
    }
    isize::try_from(length).unwrap_or(-1)
}

/// Behaves like [`getrandom`].
///
/// # Safety
/// Same as getentropy(3).
#[unsafe(no_mangle)]
pub unsafe extern "C" fn getentropy(buffer: *mut c_void, length: usize) -> c_int {
    // SAFETY: the caller upholds the same contract.
    if unsafe { getrandom(buffer, length, 0) } < 0 { -1 } else { 0 }
}

/// Reads the simulated clock in a simulation, and the kernel's clocks otherwise.
///
/// # Safety
/// Same as clock_gettime(2).
#[unsafe(no_mangle)]
pub unsafe extern "C" fn clock_gettime(clock: libc::clockid_t, time: *mut libc::timespec) -> c_int {
    if !is_simulated() {
        // SAFETY: the arguments are passed through unchanged.
        let status = unsafe { libc::syscall(libc::SYS_clock_gettime, clock, time) };
        return c_int::try_from(status).unwrap_or(-1);
    }
    let now = i64::try_from(NOW_MICROS.load(Ordering::SeqCst)).unwrap_or(i64::MAX);
    let is_wall = clock == libc::CLOCK_REALTIME || clock == libc::CLOCK_REALTIME_COARSE;
    let micros = if is_wall { WORLD_BEGINS_UNIX_MICROS + now } else { now };
    let (tv_sec, tv_nsec) = (micros / 1_000_000, (micros % 1_000_000) * 1_000);
    // SAFETY: the caller guarantees that `time` is valid for writing.
    unsafe { *time = libc::timespec { tv_sec, tv_nsec } };
    0
}

/// Looks up the real definition of a function that this module overrides.
fn next_symbol(name: &std::ffi::CStr) -> *mut c_void {
    // SAFETY: looks up a constant name in the loaded libraries.
    unsafe { libc::dlsym(libc::RTLD_NEXT, name.as_ptr().cast::<c_char>()) }
}

type PthreadCreate = unsafe extern "C" fn(
    *mut libc::pthread_t,
    *const libc::pthread_attr_t,
    extern "C" fn(*mut c_void) -> *mut c_void,
    *mut c_void,
) -> c_int;

/// Creates a thread, or aborts the run in a simulation.
///
/// # Safety
/// Same as pthread_create(3).
#[unsafe(no_mangle)]
pub unsafe extern "C" fn pthread_create(
    thread: *mut libc::pthread_t,
    attributes: *const libc::pthread_attr_t,
    body: extern "C" fn(*mut c_void) -> *mut c_void,
    argument: *mut c_void,
) -> c_int {
    if is_simulated() {
        abort_run("a thread");
    }
    // SAFETY: the C library's function has this signature, and the arguments are passed through
    // unchanged.
    unsafe {
        let real: PthreadCreate = std::mem::transmute(next_symbol(c"pthread_create"));
        real(thread, attributes, body, argument)
    }
}

/// Creates a socket, or aborts the run in a simulation.
///
/// # Safety
/// Same as socket(2).
#[unsafe(no_mangle)]
pub unsafe extern "C" fn socket(domain: c_int, kind: c_int, protocol: c_int) -> c_int {
    if is_simulated() {
        abort_run("a socket");
    }
    let arguments = (c_long::from(domain), c_long::from(kind), c_long::from(protocol));
    // SAFETY: the arguments are passed through unchanged.
    let got = unsafe { libc::syscall(libc::SYS_socket, arguments.0, arguments.1, arguments.2) };
    c_int::try_from(got).unwrap_or(-1)
}
