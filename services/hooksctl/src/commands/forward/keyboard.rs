//! Reads `r` and `r NUMBER`, each followed by Enter. The terminal's settings stay as they are.

use crate::output::Screen;
use crate::platform::terminal;
use std::io::{BufRead as _, IsTerminal as _, stdin};
use std::time::{Duration, Instant};
use tokio::sync::mpsc;

/// How often to look whether the shell has moved the command to the foreground.
pub const FOREGROUND_POLL_INTERVAL: Duration = Duration::from_millis(250);
/// How many lines can wait for an open request. The terminal keeps further ones.
const MAX_WAITING_LINES: usize = 8;

/// What a line that is not empty asks for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Input {
    /// `r`: send the event again that has failed last.
    LastFailure,
    /// `r 3` or `r stripe/3`: send this event again.
    Event {
        source: Option<String>,
        sequence: i64,
    },
    Unknown,
}

impl Input {
    fn parse(line: &str) -> Self {
        let Some(argument) = line.strip_prefix(['r', 'R']) else {
            return Self::Unknown;
        };
        let argument = argument.trim_start();
        if argument.is_empty() {
            return Self::LastFailure;
        }

        let (source, number) = match argument.split_once('/') {
            Some((source, number)) => (Some(source.to_owned()), number),
            None => (None, argument),
        };
        match number.parse() {
            Ok(sequence @ 1..) => Self::Event { source, sequence },
            _ => Self::Unknown,
        }
    }
}

/// A line that the user has typed.
#[derive(Debug)]
struct TypedLine {
    text: String,
    read_at: Instant,
}

/// The input of `forward`. The default never reads anything.
#[derive(Debug, Default)]
pub struct Keyboard {
    lines: Option<mpsc::Receiver<TypedLine>>,
}

impl Keyboard {
    /// Starts to read, unless a stream is redirected or the output is JSON. In a pipe, the keys may
    /// be meant for another program, such as `less`.
    pub fn start(screen: &Screen) -> Self {
        let is_interactive = stdin().is_terminal() && screen.has_prompt();
        if screen.json || !is_interactive {
            return Self::default();
        }

        // The runtime would wait for a blocking task on exit, but nothing waits for a thread.
        let (sender, lines) = mpsc::channel(MAX_WAITING_LINES);
        match std::thread::Builder::new().spawn(move || read_lines(&sender)) {
            Ok(_) => Self { lines: Some(lines) },
            Err(_) => Self::default(),
        }
    }

    /// Whether `r` works right now.
    pub fn is_available(&self) -> bool {
        self.lines.is_some() && terminal::owns_input()
    }

    /// Waits for a line that is not empty. Cancelling this loses no input.
    pub async fn next_input(&mut self, screen: &Screen) -> Input {
        let waiting_since = Instant::now();

        while let Some(lines) = &mut self.lines
            && let Some(line) = lines.recv().await
        {
            // A result may have been printed below an earlier line, and would be erased instead.
            if line.read_at >= waiting_since {
                screen.erase_input();
            }
            if !line.text.is_empty() {
                return Input::parse(&line.text);
            }
        }
        std::future::pending().await
    }
}

fn read_lines(lines: &mpsc::Sender<TypedLine>) {
    terminal::survive_background_reads();

    while !lines.is_closed() {
        if let Some(line) = read_line() {
            let _ = lines.blocking_send(line);
        } else {
            std::thread::sleep(FOREGROUND_POLL_INTERVAL);
        }
    }
}

/// Returns `None` in the background and after Ctrl-D. In both cases, more lines can follow.
fn read_line() -> Option<TypedLine> {
    terminal::wait_for_input();
    if !terminal::owns_input() {
        return None;
    }

    // A terminal returns one line for each read.
    let mut input = stdin().lock();
    let bytes = input.fill_buf().ok()?.to_vec();
    input.consume(bytes.len());

    let text = bytes.strip_suffix(b"\n")?;
    Some(TypedLine {
        text: String::from_utf8_lossy(text).trim().to_owned(),
        read_at: Instant::now(),
    })
}
