//! The parts that all pages share: head, navigation, messages.

use super::assets;
use super::icons::{icon, sprite, styled_icon};
use super::list_address::ListAddress;
use super::wording::counted;
use super::wording::{Tone, prose, sentence_case, sign};
use crate::http::caller::Caller;
use crate::http::error::Error;
use crate::http::{IncomingRequest, RequestContext, Response};
use hooks_inspector_api::ErrorCode;
use maud::{DOCTYPE, Html, html};

const TABS: [(&str, &str); 4] = [
    ("/", "Overview"),
    (ListAddress::PATH, "Events"),
    ("/sources", "Sources"),
    ("/subscriptions", "Subscriptions"),
];

/// Pages for administrators that are not needed every day.
pub const SETTINGS: [(&str, &str); 3] = [
    ("/tokens", "Tokens"),
    ("/users", "Users"),
    ("/audit", "Audit log"),
];

/// Whether the current page is the one at `path`, or lies below it.
fn is_at(path: &str, current_path: &str) -> bool {
    current_path == path || (path != "/" && current_path.starts_with(&format!("{path}/")))
}

/// The tab to which a page belongs. Rejected requests and deliveries are found under Events.
fn current_tab(current_path: &str) -> &str {
    if current_path == "/rejected" || is_at("/deliveries", current_path) {
        ListAddress::PATH
    } else {
        current_path
    }
}

fn document(title: &str, body: Html) -> Html {
    html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                meta name="color-scheme" content="light dark";
                title { (title) " · hooks" }
                link rel="stylesheet" href=(assets::style_path());
                link rel="icon" type="image/svg+xml" href=(assets::icon_path());
                @for path in assets::script_paths() { script type="module" src=(path) {} }
            }
            body { a.skip href="#main" { "Skip to content" } (body) (sprite()) }
        }
    }
}

/// A page for signed-in users.
pub fn page(context: &RequestContext, title: &str, content: Html) -> Response {
    page_with(context, title, html! {}, content)
}

/// A page with links or buttons beside its title.
pub fn page_with(context: &RequestContext, title: &str, actions: Html, content: Html) -> Response {
    let inside = html! { (title_row(title, actions)) (notice(context)) (content) };
    let page = with_navigation(&context.caller, &context.incoming.path, title, inside);
    Response::html(200, page)
}

/// A page about one item of a list, with a link back to the list. `list` is the name and the path
/// of the list.
pub fn detail(
    context: &RequestContext,
    list: (&str, &str),
    title: &str,
    content: Html,
) -> Response {
    detail_with(context, list, title, html! {}, content)
}

/// [`detail`] with links or buttons beside the title.
pub fn detail_with(
    context: &RequestContext,
    list: (&str, &str),
    title: &str,
    actions: Html,
    content: Html,
) -> Response {
    let inside = html! { (crumb(list)) (title_row(title, actions)) (notice(context)) (content) };

    let title = format!("{title} · {}", list.0);
    let page = with_navigation(&context.caller, &context.incoming.path, &title, inside);
    Response::html(200, page)
}

/// The link above a title that leads back to a list, which is given by its name and its path.
pub fn crumb((name, path): (&str, &str)) -> Html {
    html! { nav.crumbs aria-label="Back" { a href=(path) { (styled_icon("left", "small")) (name) } } }
}

/// A page with its own `main` element, such as one that fills the window instead of scrolling.
pub fn full_page(context: &RequestContext, title: &str, main: Html) -> Response {
    let body = html! { (top_bar(&context.caller, &context.incoming.path)) (main) };
    Response::html(200, document(title, body))
}

/// A title with links or buttons beside it.
pub fn title_row(title: &str, actions: Html) -> Html {
    html! { div.head { h1 { (title) } div.buttons { (actions) } } }
}

fn brand() -> Html {
    html! { img src=(assets::icon_path()) alt="" width="22" height="22"; "hooks" }
}

fn is_in_settings(current_path: &str) -> bool {
    SETTINGS.iter().any(|(path, _)| is_at(path, current_path))
}

fn with_navigation(caller: &Caller, current_path: &str, title: &str, inside: Html) -> Html {
    let settings_tabs = SETTINGS.map(|(path, name)| (path, name, is_at(path, current_path)));

    let body = html! {
        (top_bar(caller, current_path))
        main.page id="main" {
            @if is_in_settings(current_path) && caller.is_admin() {
                (tabs("Settings", settings_tabs))
            }
            (inside)
        }
    };
    document(title, body)
}

fn top_bar(caller: &Caller, current_path: &str) -> Html {
    html! {
        header.top {
            a.brand href="/" { (brand()) }
            (main_menu(current_path))
            button.jump type="button" popovertarget="palette" aria-keyshortcuts="Control+K Meta+K" {
                (icon("search")) span { "Jump to…" }
                kbd.end aria-hidden="true" data-script hidden { "Ctrl K" }
            }
            nav.side aria-label="Help and settings" { (side_links(caller, current_path)) }
            (account_menu(caller, current_path))
        }
        (palette())
    }
}

/// The command palette ("Jump to…"). `palette.js` adds the results.
fn palette() -> Html {
    html! { dialog.palette id="palette" popover aria-label="Jump to" {
        form action="/jump" {
            (icon("search"))
            input name="q" aria-label="Jump to" placeholder="Paste an id, or type a name or an action"
                autocomplete="off" spellcheck="false" autofocus;
            kbd { "Esc" }
        }
        p.foot {
            span.keys data-script hidden { kbd { "↑" } kbd { "↓" } "Move" }
            span.end.cut { "Paste any id, such as evt_… or stripe/42, to open it" }
        }
    } }
}

fn main_menu(current_path: &str) -> Html {
    html! { nav.main aria-label="Main" {
        @for (path, name) in TABS {
            @let is_current = is_at(path, current_tab(current_path));
            a href=(path) aria-current=[is_current.then_some("page")] { (name) }
        }
    } }
}

fn side_links(caller: &Caller, current_path: &str) -> Html {
    let (settings_path, _) = SETTINGS[0];

    html! {
        a href="/help" aria-current=[is_at("/help", current_path).then_some("true")] { "Guide" }
        @if caller.is_admin() {
            a href=(settings_path) aria-current=[is_in_settings(current_path).then_some("true")] {
                "Settings"
            }
        }
    }
}

/// The menu behind the user's initial. It repeats the side links, which a phone has no room for.
fn account_menu(caller: &Caller, current_path: &str) -> Html {
    let (Some(user), Some(_)) = (&caller.user, &caller.browser) else {
        return html! {};
    };
    let initial = user.name.chars().next().unwrap_or('?');

    html! { details.menu.right {
        summary.avatar aria-label={ (initial) ", account of " (user.email) } { (initial) }
        div {
            a href="/me" { span.cut { (user.email) } }
            hr;
            (side_links(caller, current_path))
            button type="button" data-shortcuts data-script hidden { "Keyboard shortcuts" }
        }
    } }
}

/// Links between parts of a page or between views of a list: path, name, and whether it is the
/// current one.
pub fn tabs<'a>(label: &str, links: impl IntoIterator<Item = (&'a str, &'a str, bool)>) -> Html {
    html! { nav.tabs aria-label=(label) {
        @for (path, name, current) in links {
            a href=(path) aria-current=[current.then_some("page")] { (name) }
        }
    } }
}

/// One line of a `ul.status-lines`: a status in words, and what the reader can do about it.
pub fn status_line(tone: Tone, words: Html, actions: Html) -> Html {
    html! { li { (sign(tone)) div { (words) } div.buttons { (actions) } } }
}

/// A page for visitors who are not signed in.
pub fn anonymous_page(status: u16, title: &str, content: Html) -> Response {
    let body =
        html! { main.page.narrow id="main" { p.brand { (brand()) } h1 { (title) } (content) } };
    Response::html(status, document(title, body))
}

/// An error as a page. Signed-in users get the navigation, too.
pub fn error_page(incoming: &IncomingRequest, caller: &Caller, error: &Error) -> Response {
    let title = error_title(error);
    let content = html! {
        (error_note(error))
        div.buttons {
            a.button href="/" { "Overview" }
            @if matches!(error.status(), 401 | 403) && caller.browser.is_none() {
                a.button href="/login" { "Sign in" }
            }
        }
        p.quiet { "Request " code { (incoming.origin.request_id) } }
    };

    if caller.browser.is_none() {
        return anonymous_page(error.status(), title, content);
    }

    let inside = html! { (title_row(title, html! {})) (content) };
    let page = with_navigation(caller, &incoming.path, title, inside);
    Response::html(error.status(), page)
}

fn error_title(error: &Error) -> &'static str {
    if matches!(
        error.code(),
        ErrorCode::IdempotencyInProgress | ErrorCode::IdempotencyMismatch
    ) {
        return "Already sent";
    }

    match error.status() {
        401 | 403 => "Not allowed",
        404 => "Not found",
        429 => "Too many attempts",
        503 => "Temporarily unavailable",
        500.. => "Something went wrong",
        _ => "Not possible",
    }
}

/// Says why a request failed, above the form that was sent.
pub fn error_note(error: &Error) -> Html {
    html! { p.note.bad role="alert" { (sentence(&error.to_string())) } }
}

/// The warnings about a change that was saved.
pub fn saved_warnings(warnings: &[String]) -> Html {
    html! {
        @for warning in warnings {
            p.note.wait role="alert" { "Saved, but check this: " (prose(warning)) }
        }
    }
}

/// Gives a message a capital first letter and a full stop, and renders it with [`prose`].
pub fn sentence(text: &str) -> Html {
    let mut out = sentence_case(text);
    if !out.ends_with(['.', '!', '?']) {
        out.push('.');
    }
    prose(&out)
}

/// The hidden field that every form of a signed-in user has.
pub fn csrf(caller: &Caller) -> Html {
    html! { input type="hidden" name="csrf_token" value=(csrf_token(caller)); }
}

/// The value of the field that [`csrf`] renders.
fn csrf_token(caller: &Caller) -> &str {
    let browser = caller.browser.as_ref();
    browser.map_or("", |browser| browser.csrf.as_str())
}

/// The message that reports the action that led to this page, such as "Saved." The query parameter
/// `done` names the action.
pub fn notice(context: &RequestContext) -> Html {
    let Some(done) = context.query.get("done") else {
        return html! {};
    };

    let text = bulk_notice(context, done).or_else(|| plain_notice(done).map(str::to_owned));
    // A retry or a replay can still fail, so its notice is not green.
    let is_final_success = !matches!(done, "retried" | "replayed" | "left_alone");
    html! { @if let Some(text) = text { p.note.good[is_final_success] role="status" { (text) } } }
}

/// The notice after a bulk cancellation. The query parameter `n` is the number of deliveries.
fn bulk_notice(context: &RequestContext, done: &str) -> Option<String> {
    let total = context.query.number("n", 0, i64::MAX).ok().flatten()?;
    if done != "cancelled" {
        return None;
    }
    Some(format!("Cancelled: {}.", counted(total, "delivery")))
}

fn plain_notice(done: &str) -> Option<&'static str> {
    let text = match done {
        "replayed" => "Replay started.",
        "left_alone" => {
            "The replay left this event alone where it is still in the backlog. To send it there \
             now, retry its delivery."
        }
        "retried" => "Retry started.",
        "cancelled" => "Cancelled.",
        "paused" => "Paused. New events wait until you resume it.",
        "resumed" => "Resumed.",
        "deleted" => "Deleted. Its backlog is cancelled.",
        "revoked" => "Revoked.",
        "changed" => "Saved.",
        "source_created" => "Source added.",
        "source_restored" => "Source restored.",
        "secret_saved" => "Secret saved.",
        "ended" => "That browser is signed out.",
        "password_reset" => "Password reset. All of the user's sessions have ended.",
        "renewable" => "The provider can send a new secret within the next ten minutes.",
        "deactivated" => "Deactivated. All sessions and tokens have ended.",
        "reactivated" => "Reactivated.",
        "approved" => "Allowed. The command line is signed in now.",
        "denied" => "Denied.",
        _ => return None,
    };
    Some(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_page_belongs_to_one_tab() {
        for (current_path, tab) in [
            ("/", "/"),
            ("/events/orders/1", "/events"),
            ("/rejected", "/events"),
            ("/deliveries/retry", "/events"),
            ("/sources/orders/rejected/1", "/sources"),
            ("/subscriptions/sub_1", "/subscriptions"),
        ] {
            let current: Vec<&str> = TABS
                .iter()
                .filter(|(path, _)| is_at(path, current_tab(current_path)))
                .map(|(path, _)| *path)
                .collect();

            assert_eq!(current, [tab], "{current_path}");
        }
    }
}
