//! Captures the output of a process.

use parking_lot::{Mutex, MutexGuard};
use std::fs::File;
use std::io::{BufRead, BufReader, Read};
use std::num::NonZeroU16;
use std::sync::Arc;
use std::thread::JoinHandle;

/// Rows of a terminal's screen. Tests print less than that, so nothing scrolls away.
const ROWS: NonZeroU16 = NonZeroU16::new(500).unwrap();

/// The stream from which output comes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum StandardStream {
    Stdout,
    Stderr,
}

/// The lines of standard output and standard error, in order of arrival, or what a terminal shows.
#[derive(Debug, Default, Clone)]
pub(super) struct Capture(Arc<Mutex<Lines>>);

#[derive(Default)]
struct Lines {
    all: Vec<String>,
    stdout: Vec<String>,
    screen: Option<vt100::Parser>,
}

impl std::fmt::Debug for Lines {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_list().entries(&self.all).finish()
    }
}

impl Capture {
    fn lines(&self) -> MutexGuard<'_, Lines> {
        self.0.lock()
    }

    /// Reads `pipe` to its end in a thread. Without it, a full pipe would block the process while
    /// the test is busy.
    pub fn read(&self, pipe: impl Read + Send + 'static, stream: StandardStream) -> JoinHandle<()> {
        let capture = self.clone();
        std::thread::spawn(move || {
            let mut pipe = BufReader::new(Lagging(pipe));
            let mut line = Vec::new();
            while let Ok(1..) = pipe.read_until(b'\n', &mut line) {
                let text = String::from_utf8_lossy(&line)
                    .trim_end_matches('\n')
                    .to_owned();

                let mut lines = capture.lines();
                if stream == StandardStream::Stdout {
                    lines.stdout.push(text.clone());
                }
                lines.all.push(text);
                line.clear();
            }
        })
    }

    /// Shows on a screen what is written to a terminal, until the process ends.
    pub fn watch(&self, terminal: File, columns: u16) -> JoinHandle<()> {
        let columns = NonZeroU16::new(columns).expect("a terminal has columns");
        self.lines().screen = Some(vt100::Parser::new(ROWS, columns, 0));

        let capture = self.clone();
        std::thread::spawn(move || {
            let mut bytes = [0; 4096];
            // At the end, Linux reports an error.
            while let Ok(count @ 1..) = Lagging(&terminal).read(&mut bytes) {
                if let Some(screen) = &mut capture.lines().screen {
                    screen.process(&bytes[..count]);
                }
            }
        })
    }

    pub fn all(&self) -> String {
        let lines = self.lines();
        match &lines.screen {
            Some(screen) => screen.screen().contents(),
            None => lines.all.join("\n"),
        }
    }

    pub fn stdout(&self) -> String {
        self.lines().stdout.join("\n")
    }

    pub fn find(&self, substring: &str) -> Option<String> {
        self.all()
            .lines()
            .find(|line| line.contains(substring))
            .map(str::to_owned)
    }
}

/// Delays what it reads by [`crate::lag`].
struct Lagging<R>(R);

impl<R: Read> Read for Lagging<R> {
    fn read(&mut self, buffer: &mut [u8]) -> std::io::Result<usize> {
        let count = self.0.read(buffer)?;
        std::thread::sleep(crate::lag().unwrap_or_default());
        Ok(count)
    }
}
