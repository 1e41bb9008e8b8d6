//! Checks that the event stream arrives without delay. A proxy that buffers responses would hold
//! events back.

use super::check_result::CheckResult;
use super::report::DoctorReport;
use crate::client::Endpoint;
use crate::client::stream::{Comment, ConnectionEnd, StreamConnection, StreamItem};
use crate::error::{Exit, ExitExt as _, first_line};
use crate::output::{duration, note};
use anyhow::Result;
use hooks_net::remote::is_loopback;
use std::time::{Duration, Instant};
use tokio::time::timeout;

/// How much later than expected an event or a keepalive may arrive, to allow for the network.
const GRACE: Duration = Duration::from_secs(3);

/// Opens the stream of a source, and reports whether a proxy delays it.
pub(crate) async fn examine(
    endpoint: &Endpoint,
    source: Option<&str>,
    report: &mut DoctorReport,
) -> Result<()> {
    let Some(source) = source else {
        return report.add(CheckResult::skipped(
            "stream",
            "no source is known: name one with --source",
        ));
    };
    if !endpoint.has_token() {
        let advice = format!("no listener token: set {}", endpoint.token_variables());
        return report.add(CheckResult::skipped("stream", advice));
    }

    let result = match watch(endpoint, source, report).await {
        Ok(result) => result,
        Err(error) if error.is_exit(Exit::Unreachable) => {
            CheckResult::unreachable("stream", first_line(&error))
        }
        // The token is for something else, such as the inspector.
        Err(error) if error.is_exit(Exit::Rejected) => {
            CheckResult::skipped("stream", first_line(&error))
        }
        Err(error) => CheckResult::bad("stream", first_line(&error)),
    };
    report.add(result)
}

/// Watches the stream until something new arrives: an event, or at the latest a keepalive.
///
/// The stream starts after the newest event, because stored events could fill a proxy's buffer and
/// flush it, which would hide the problem. A relay on this machine usually has no proxy, so in that
/// case the check waits only with `--verbose` or `--json`.
async fn watch(endpoint: &Endpoint, source: &str, report: &DoctorReport) -> Result<CheckResult> {
    let started = Instant::now();
    let no_filter = None;
    let mut link = StreamConnection::open(endpoint, source, "latest", no_filter, None).await?;
    let head = duration(started.elapsed().as_secs_f64());
    let brief = format!("{source} responds in {head}");

    if !report.is_thorough() && is_loopback(&endpoint.base) {
        return Ok(CheckResult::good("stream", brief.clone()).brief(brief));
    }

    let keepalive_interval = link.keepalive_interval;
    let limit = keepalive_interval + GRACE;
    note(&format!(
        "waiting for an event or a keepalive of `{source}`, up to {} s",
        limit.as_secs()
    ));

    let opened = Instant::now();
    let first_sequence = match timeout(limit, next_new_event(&mut link)).await {
        Ok(Ok(first_sequence)) => first_sequence,
        Err(_) | Ok(Err(ConnectionEnd::Silent(_))) => {
            return Ok(proxy_buffers(&format!(
                "nothing came within {}, not even a keepalive",
                duration(opened.elapsed().as_secs_f64())
            )));
        }
        Ok(Err(end)) => {
            return Ok(CheckResult::bad(
                "stream",
                format!("`{source}`: {end} before anything came"),
            ));
        }
    };

    let took = duration(opened.elapsed().as_secs_f64());
    let Some(mut sequence) = first_sequence else {
        let detail = format!("`{source}`: head after {head}, a keepalive {took} later");
        return Ok(CheckResult::good("stream", detail).brief(brief));
    };

    // One event proves nothing, because a busy source can fill a proxy's buffer and flush it. The
    // newest events would then still be stuck in the buffer, so wait for them too.
    let newest = endpoint.newest(source).await?;
    let until_newest = async {
        while sequence < newest {
            sequence = next_new_event(&mut link).await?.unwrap_or(sequence);
        }
        Ok::<_, ConnectionEnd>(())
    };

    Ok(match timeout(GRACE, until_newest).await {
        Ok(Ok(())) => CheckResult::good(
            "stream",
            format!("`{source}`: head after {head}, an event {took} later"),
        )
        .brief(brief),
        Ok(Err(end)) => CheckResult::bad("stream", format!("`{source}`: {end}")),
        Err(_) => proxy_buffers(&format!(
            "event {newest} was stored and did not come within {}",
            duration(GRACE.as_secs_f64())
        )),
    })
}

/// Waits for the next new event and returns its sequence, or `None` for a keepalive.
async fn next_new_event(link: &mut StreamConnection) -> Result<Option<i64>, ConnectionEnd> {
    loop {
        match link.next().await? {
            StreamItem::Message(message) if message.moves_cursor => {
                return Ok(Some(message.sequence));
            }
            StreamItem::Unreadable {
                sequence: Some(sequence),
                ..
            } => return Ok(Some(sequence)),
            StreamItem::Comment(Comment::Keepalive) => return Ok(None),
            _ => {}
        }
    }
}

fn proxy_buffers(symptom: &str) -> CheckResult {
    CheckResult::bad(
        "stream",
        format!(
            "{symptom}: a proxy in between seems to buffer; switch response buffering off for \
             /subscribe (nginx: proxy_buffering off)"
        ),
    )
}
