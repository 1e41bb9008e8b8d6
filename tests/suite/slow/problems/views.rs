//! Compares what pages and commands show with `GET /api/problems`.

use hooks_testkit::relay::Relay;
use serde_json::Value;
use std::collections::BTreeSet;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Problem {
    pub kind: String,
    pub name: String,
    pub source: String,
    subject_kind: String,
    severity: String,
    label: String,
    pub advice: String,
}

fn text(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}

/// The relay as the owner of a token sees it.
pub struct Viewer<'a> {
    pub relay: &'a Relay,
    pub token: &'a str,
}

impl Viewer<'_> {
    pub async fn problems(&self) -> Vec<Problem> {
        let items = self.items("/api/problems").await;
        let problems = items.iter().map(|item| Problem {
            kind: text(&item["kind"]),
            name: text(&item["subject"]["name"]),
            source: text(&item["subject"]["source"]),
            subject_kind: text(&item["subject"]["kind"]),
            severity: text(&item["severity"]),
            label: text(&item["label"]),
            advice: text(&item["next_step"]["advice"]),
        });
        problems.collect()
    }

    /// Describes the first page or command that disagrees with `problems`.
    pub async fn compare(&self, problems: &[Problem]) -> Result<(), String> {
        self.compare_overview(problems).await?;
        self.compare_lists(problems, "subscription", "subscriptions")
            .await?;
        self.compare_lists(problems, "source", "sources").await?;
        self.compare_status(problems).await?;
        self.compare_doctor(problems).await
    }

    /// Checks that `status` lists each problem, and that it or the subject's `show` has the advice.
    async fn compare_status(&self, problems: &[Problem]) -> Result<(), String> {
        let status = self.output(&["status"]).await;
        for problem in problems {
            let name = problem.name.as_str();
            if !status.contains(&format!(" {name}  ")) {
                return Err(format!("status lacks {problem:?}: {status}"));
            }

            let shown = match problem.subject_kind.as_str() {
                "subscription" => self.output(&["subscriptions", "show", name]).await,
                "source" => self.output(&["sources", "show", name]).await,
                _ => status.clone(),
            };
            let advice = problem.advice.replace('`', "");
            if !advice.split(". ").all(|sentence| shown.contains(sentence)) {
                return Err(format!("the advice of {problem:?} is not in {shown}"));
            }
        }
        Ok(())
    }

    async fn compare_overview(&self, problems: &[Problem]) -> Result<(), String> {
        // A failure is shown from its beginning, while it is still a notice.
        let failures = ["alerts_undelivered", "failing", "retrying"];
        let is_shown = |problem: &&Problem| {
            problem.severity != "notice" || failures.contains(&problem.kind.as_str())
        };
        let expected: BTreeSet<_> = problems
            .iter()
            .filter(is_shown)
            .map(|problem| (problem.kind.clone(), problem.name.clone()))
            .collect();

        let shown = self.marked("/", "data-problem").await;
        if shown != expected {
            return Err(format!("the overview has {shown:?}, not {expected:?}"));
        }

        let overview = self.relay.get(self.token, "/").await.text();
        for problem in problems.iter().filter(is_shown) {
            self.find_advice(&overview, problem).await?;
        }
        Ok(())
    }

    /// Checks that one click on the problem's line in the overview shows its advice.
    async fn find_advice(&self, overview: &str, problem: &Problem) -> Result<(), String> {
        let mark = format!(
            "<li data-problem=\"{}\" data-subject=\"{}\">",
            problem.kind, problem.name
        );
        let (_, rest) = overview
            .split_once(&mark)
            .ok_or(format!("the overview has lost {problem:?}"))?;
        let (line, _) = rest.split_once("</li>").expect("an end");

        let shown = match line.strip_prefix("<a href=\"") {
            Some(link) => {
                let (path, _) = link.split_once('"').expect("an address");
                self.relay.get(self.token, path).await.text()
            }
            None => line.to_owned(),
        };

        let words = shown
            .replace("<code>", "")
            .replace("</code>", "")
            .replace("&quot;", "\"")
            .replace("&amp;", "&");
        if !words.contains(&problem.advice.replace('`', "")) {
            return Err(format!("{line} does not lead to the advice of {problem:?}"));
        }
        Ok(())
    }

    /// Compares the badges on the page `/<noun>` and the rows of `hooksctl <noun> list`.
    async fn compare_lists(
        &self,
        problems: &[Problem],
        subject_kind: &str,
        noun: &str,
    ) -> Result<(), String> {
        let badges = self.marked(&format!("/{noun}"), "data-badge").await;
        let table = self.output(&[noun, "list"]).await.to_lowercase();
        let rows = table.lines().skip(1);
        if rows.clone().count() != badges.len() {
            return Err(format!(
                "/{noun} has {badges:?}, but the command has {table}"
            ));
        }

        for row in rows {
            let (name, cells) = row.split_once(' ').expect("several columns");
            let most_urgent = problems
                .iter()
                .find(|problem| problem.subject_kind == subject_kind && problem.name == name);
            let (kind, label) = match most_urgent {
                Some(problem) => (problem.kind.as_str(), problem.label.to_lowercase()),
                None => ("none", String::new()),
            };

            if !badges.contains(&(kind.to_owned(), name.to_owned())) {
                return Err(format!("/{noun} lacks {kind} for {name}: {badges:?}"));
            }

            let healthy = [" active ", " up to date ", " sending "];
            let is_shown_healthy = healthy.iter().any(|status| cells.contains(status));
            if !cells.contains(&label) || is_shown_healthy != most_urgent.is_none() {
                return Err(format!("`{noun} list` does not show {kind}: {row}"));
            }
        }
        Ok(())
    }

    async fn compare_doctor(&self, problems: &[Problem]) -> Result<(), String> {
        let doctor = self.relay.hooksctl(self.token).run(&["doctor"]).await;
        let status = self.relay.hooksctl(self.token).run(&["status"]).await;
        let report = &doctor.stdout;

        for problem in problems {
            if !report.contains(&format!(" {}: ", problem.name)) {
                return Err(format!("doctor lacks {problem:?}: {report}"));
            }
        }

        let needs_attention = problems.iter().any(|problem| problem.severity != "notice");
        let is_all_clear = report.contains("Nothing needs attention");
        if is_all_clear == needs_attention || doctor.code() != status.code() {
            return Err(format!("doctor disagrees with {status:?}: {doctor:?}"));
        }
        Ok(())
    }

    pub async fn output(&self, args: &[&str]) -> String {
        let output = self.relay.hooksctl(self.token).run(args).await;
        // The mark depends on the locale.
        output.stdout.replace('✓', "ok")
    }

    async fn items(&self, path: &str) -> Vec<Value> {
        let response = self.relay.get(self.token, path).await;
        assert_eq!(response.status, 200, "{}", response.text());
        response.json()["items"].as_array().expect("items").clone()
    }

    /// Returns the value of `attribute` and of `data-subject` for each element that has both.
    async fn marked(&self, path: &str, attribute: &str) -> BTreeSet<(String, String)> {
        let response = self.relay.get(self.token, path).await;
        assert_eq!(response.status, 200, "{path}");

        let value = |tag: &str, name: &str| {
            let (_, rest) = tag.split_once(&format!(" {name}=\""))?;
            Some(rest.split_once('"')?.0.to_owned())
        };
        response
            .text()
            .split('<')
            .filter_map(|tag| Some((value(tag, attribute)?, value(tag, "data-subject")?)))
            .collect()
    }
}
