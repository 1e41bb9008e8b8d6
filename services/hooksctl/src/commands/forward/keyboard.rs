//! Reads the commands `r` and `r NUMBER`, with which the user of `forward` sends an event again.
//! Each ends with Enter, so the terminal's settings don't have to be changed.

use crate::output::Screen;
use crate::platform::terminal;
use std::io::{BufRead as _, IsTerminal as _, stdin};
use std::time::{Duration, Instant};
use tokio::sync::mpsc;

/// How often to check whether the shell has moved the command to the foreground.
pub const FOREGROUND_POLL_INTERVAL: Duration = Duration::from_millis(250);
/// How many typed lines are queued during a request. Further lines wait in the terminal's buffer.
const MAX_WAITING_LINES: usize = 8;

/// A command that the user has typed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TypedCommand {
    /// `r`: send the most recently failed event again.
    LastFailure,
    /// `r 3` or `r stripe/3`: send this event again.
    Event {
        source: Option<String>,
        sequence: i64,
    },
    Unknown,
}

impl TypedCommand {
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

/// Reads what the user types while `forward` runs. `Keyboard::default()` never reads anything.
#[derive(Debug, Default)]
pub struct Keyboard {
    lines: Option<mpsc::Receiver<TypedLine>>,
}

impl Keyboard {
    /// Starts reading, unless input or output is redirected or the output is JSON. In a pipeline,
    /// the user's keystrokes may be meant for another program, such as `less`.
    pub fn start(screen: &Screen) -> Self {
        let is_interactive = stdin().is_terminal() && screen.has_prompt();
        if screen.json || !is_interactive {
            return Self::default();
        }

        // Use a plain thread, because on exit the runtime would wait for a blocking task to end.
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
    pub async fn next_input(&mut self, screen: &Screen) -> TypedCommand {
        let waiting_since = Instant::now();

        while let Some(lines) = &mut self.lines
            && let Some(line) = lines.recv().await
        {
            // Erase the typed line only if it was typed just now. After an older line, a result may
            // have been printed, and that result would be erased instead.
            if line.read_at >= waiting_since {
                screen.erase_input();
            }
            if !line.text.is_empty() {
                return TypedCommand::parse(&line.text);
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

/// Reads one line. Returns `None` while the command is a background job, and after Ctrl-D. In both
/// cases, more lines can follow later.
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
