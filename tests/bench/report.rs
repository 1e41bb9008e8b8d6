//! Results: prints them as a table, and writes them as JSON and as a chart.

use crate::chart;
use crate::options::Options;
use clap::ValueEnum;
use serde_json::{Value, json};

/// Measured values with their units.
pub type Values = Vec<(String, f64)>;

/// The results of one scenario.
#[derive(Debug)]
pub struct ScenarioResults {
    pub scenario: String,
    pub rows: Vec<Comparison>,
    options: Options,
    /// How many rows have been printed.
    printed: usize,
}

/// One kind of value of one case, for every side that was measured.
#[derive(Debug)]
pub struct Comparison {
    pub name: String,
    pub unit: String,
    pub sides: Vec<Series>,
}

/// The values of one side, one per round.
#[derive(Debug)]
pub struct Series {
    pub side: String,
    pub rounds: Vec<f64>,
}

impl Comparison {
    /// The median of the first side divided by that of the last.
    fn ratio(&self) -> Option<f64> {
        let [first, .., last] = &self.sides[..] else {
            return None;
        };

        let ratio = median(&first.rounds) / median(&last.rounds);
        if ratio.is_finite() { Some(ratio) } else { None }
    }

    /// Prints the row with one column for each of `sides`.
    fn print(&self, sides: &[&str]) {
        let mut line = format!("  {:<44}", self.unit);
        for side in sides {
            let series = self.sides.iter().find(|series| series.side == *side);
            line += &format!("{:>22}", series.map(Series::text).unwrap_or_default());
        }
        if let Some(ratio) = self.ratio() {
            line += &format!("{ratio:>9.2}");
        }

        println!("{}", line.trim_end());
    }

    fn to_json(&self) -> Value {
        let sides: Vec<_> = self.sides.iter().map(Series::to_json).collect();
        json!({"name": self.name, "unit": self.unit, "sides": sides})
    }
}

impl ScenarioResults {
    pub fn new(options: &Options) -> Self {
        let value = options
            .scenario
            .to_possible_value()
            .expect("every scenario has a name");
        let scenario = value.get_name().to_owned();
        println!("\n# {scenario}");

        Self {
            scenario,
            rows: Vec::new(),
            options: options.clone(),
            printed: 0,
        }
    }

    /// Whether `--only` allows this case.
    pub fn is_selected(&self, name: &str) -> bool {
        let only = &self.options.only;
        only.is_empty() || only.iter().any(|end| name.ends_with(end))
    }

    /// Measures all sides in turn, in several rounds. Round 0 only warms up, unless it is the only
    /// one.
    pub async fn compare<T>(
        &mut self,
        name: &str,
        sides: &[(String, T)],
        mut measure: impl AsyncFnMut(&T) -> Values,
    ) {
        if !self.is_selected(name) {
            return;
        }

        let rounds = self.options.rounds;
        let has_round_zero = rounds == 0 || self.options.scenario.needs_warm_up_round();
        let first_round = if has_round_zero { 0 } else { 1 };
        for round in first_round..=rounds {
            for (side, subject) in sides {
                if self.options.statements {
                    println!("\n{name}: {side}, round {round}");
                }

                let values = measure(subject).await;
                if round > 0 || rounds == 0 {
                    for (unit, value) in &values {
                        self.add(name, unit, side, *value);
                    }
                }
            }
        }

        self.print();
    }

    /// Adds the value of one round.
    pub fn add(&mut self, name: &str, unit: &str, side: &str, value: f64) {
        let known = self
            .rows
            .iter()
            .position(|row| row.name == name && row.unit == unit);
        let row = known.unwrap_or_else(|| {
            self.rows.push(Comparison {
                name: name.into(),
                unit: unit.into(),
                sides: Vec::new(),
            });
            self.rows.len() - 1
        });

        let sides = &mut self.rows[row].sides;
        match sides.iter_mut().find(|series| series.side == side) {
            Some(series) => series.rounds.push(value),
            None => sides.push(Series {
                side: side.into(),
                rounds: vec![value],
            }),
        }
    }

    /// Prints the rows that were added since the last call.
    fn print(&mut self) {
        for case in self.rows[self.printed..].chunk_by(|row, next| row.name == next.name) {
            let sides = distinct(
                case.iter()
                    .flat_map(|row| &row.sides)
                    .map(|series| &*series.side),
            );
            let heading: String = sides.iter().map(|side| format!("{side:>22}")).collect();
            println!(
                "\n{:<46}{heading}{}",
                case[0].name,
                if sides.len() > 1 { "    ratio" } else { "" }
            );

            for row in case {
                row.print(&sides);
            }
        }

        self.printed = self.rows.len();
    }

    /// Prints the remaining rows, and writes `<scenario>.json` and `<scenario>.svg`.
    pub fn finish(mut self) {
        self.print();
        if self.rows.is_empty() {
            return eprintln!(
                "--only: no case of {} ends with this text; omit it to see all cases",
                self.scenario
            );
        }

        let rows: Vec<_> = self.rows.iter().map(Comparison::to_json).collect();
        let processors = std::thread::available_parallelism().map_or(0, usize::from);
        let all = json!({"scenario": self.scenario, "processors": processors, "rows": rows});

        let out = &self.options.out;
        let path = |ending| out.join(format!("{}.{ending}", self.scenario));
        let written = std::fs::create_dir_all(out)
            .and_then(|()| std::fs::write(path("json"), format!("{all:#}\n")))
            .and_then(|()| std::fs::write(path("svg"), chart::draw(&self)));
        match written {
            Ok(()) => println!(
                "\nwritten: {0}.json, {0}.svg",
                out.join(&self.scenario).display()
            ),
            Err(error) => eprintln!("--out: cannot write to {}: {error}", out.display()),
        }
    }
}

impl Series {
    fn to_json(&self) -> Value {
        json!({"side": self.side, "median": median(&self.rounds), "rounds": self.rounds})
    }

    /// The median, and half the usual range in percent of it.
    fn text(&self) -> String {
        let [low, middle, high] = [0.1, 0.5, 0.9].map(|share| percentile(&self.rounds, share));
        let spread = (high - low) / middle * 50.0;

        let shown = (0.5..1000.0).contains(&spread);
        if shown {
            format!("{} ±{spread:>2.0}%", short(middle))
        } else {
            short(middle)
        }
    }
}

/// Such as `1 worker` or `10,000 events`.
pub fn counted(number: usize, what: &str) -> String {
    let digits = number.to_string();
    let groups = digits
        .as_bytes()
        .rchunks(3)
        .rev()
        .map(String::from_utf8_lossy)
        .collect::<Vec<_>>();
    format!(
        "{} {what}{}",
        groups.join(","),
        if number == 1 { "" } else { "s" }
    )
}

/// The texts without repetitions, in their order.
pub fn distinct<'a>(texts: impl Iterator<Item = &'a str>) -> Vec<&'a str> {
    let mut known = Vec::new();
    for text in texts {
        if !known.contains(&text) {
            known.push(text);
        }
    }
    known
}

/// A number with about three digits.
pub fn short(value: f64) -> String {
    let decimals = if value.abs() < 10.0 {
        2
    } else if value.abs() < 100.0 {
        1
    } else {
        0
    };
    format!("{value:.decimals$}")
}

pub fn median(values: &[f64]) -> f64 {
    percentile(values, 0.5)
}

/// The percentile for `share`, from 0.0 to 1.0.
pub fn percentile(values: &[f64], share: f64) -> f64 {
    let mut sorted = values.to_vec();
    sorted.sort_by(f64::total_cmp);
    let index = ((sorted.len().saturating_sub(1)) as f64 * share).round() as usize;
    sorted.get(index).copied().unwrap_or(f64::NAN)
}
