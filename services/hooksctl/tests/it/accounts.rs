//! Users: the first administrator, invites, `login`, and the audit log.

use crate::support::relay::{add_subscription, as_admin, assert_says, whole_relay};
use hooks_testkit::TIMEOUT;
use hooks_testkit::http::{csrf_token, post_form};
use hooks_testkit::process::{Launch, Output, run};
use hooks_testkit::relay::{ADMIN, PASSWORD, Program, Relay};
use serde_json::json;

const ADA: &str = "ada@example.com";

/// Signs up with the link of an invite, and returns the status.
async fn sign_up(relay: &Relay, link: &str, name: &str) -> u16 {
    let (_, code) = link
        .trim()
        .split_once("/signup?code=")
        .unwrap_or_else(|| panic!("{link}"));
    relay.sign_up(&json!(code), name).await
}

async fn admin_init(relay: &Relay, more: &[&str]) -> Output {
    let url = relay.db.url();
    let env = [
        ("HOOKS_DATABASE_URL", url.as_str()),
        ("HOOKS_INSPECTOR", &*relay.url(Program::Inspector)),
    ];
    run(
        "hooksctl",
        &[&["admin", "init"][..], more].concat(),
        &env,
        b"",
    )
    .await
}

#[tokio::test]
async fn first_administrator_signs_up_by_invite_and_invites_others() {
    let relay = whole_relay("").await;

    let init = admin_init(&relay, &[]).await.expect_success();
    assert!(
        init.stdout.starts_with(&relay.url(Program::Inspector)) && !init.stderr.contains("code="),
        "{init:?}"
    );

    let unused = admin_init(&relay, &[]).await.expect_success();
    assert_eq!(sign_up(&relay, &init.stdout, "ada").await, 303);

    let output = admin_init(&relay, &[]).await;
    assert_says(&output, 4, &["users invites add", "--force"]);

    admin_init(&relay, &["--force"]).await.expect_success();

    assert_eq!(sign_up(&relay, &unused.stdout, "eve").await, 409);

    let invite = as_admin(&relay)
        .run(&["users", "invites", "add", "--scope", "demo"])
        .await
        .expect_success();
    assert_eq!(sign_up(&relay, &invite.stdout, "bob").await, 303);

    let users = as_admin(&relay)
        .run(&["users", "list"])
        .await
        .expect_success()
        .stdout;
    assert!(
        users.contains(ADA) && users.contains("bob@example.com"),
        "{users}"
    );

    as_admin(&relay)
        .run(&[
            "users",
            "update",
            "bob@example.com",
            "--role",
            "admin",
            "--name",
            "Bob",
        ])
        .await
        .expect_success();
    let bob = as_admin(&relay)
        .json(&["users", "show", "bob@example.com"])
        .await
        .remove(0);
    assert_eq!(bob["role"], json!("admin"));
    assert_eq!(bob["name"], json!("Bob"));

    let reset = as_admin(&relay)
        .run(&["users", "reset-password", "bob@example.com"])
        .await
        .expect_success();
    assert!(
        reset.stdout.trim().len() >= 20 && !reset.stderr.contains(reset.stdout.trim()),
        "{reset:?}"
    );

    let output = as_admin(&relay)
        .run(&["users", "deactivate", "bob@example.com"])
        .await;
    assert_says(&output, 2, &["--yes"]);

    as_admin(&relay)
        .run(&["users", "deactivate", "bob@example.com", "-y"])
        .await
        .expect_success();

    as_admin(&relay)
        .run(&["users", "reactivate", "bob@example.com"])
        .await
        .expect_success();
    let output = as_admin(&relay)
        .run(&["users", "show", "nobody@example.com"])
        .await;
    assert_says(&output, 3, &["nobody@example.com"]);

    as_admin(&relay)
        .run(&["users", "invites", "add"])
        .await
        .expect_success();
    let open = as_admin(&relay).json(&["users", "invites", "list"]).await;
    let id = open[0]["id"].as_str().expect("an id").to_owned();
    assert_eq!(
        as_admin(&relay)
            .json(&["users", "invites", "show", &id])
            .await[0],
        open[0]
    );

    as_admin(&relay)
        .run(&["users", "invites", "revoke", &id])
        .await
        .expect_success();
    let output = as_admin(&relay)
        .run(&["users", "invites", "revoke", "AAAA-BBBB-CCCC-DDDD"])
        .await;
    assert_says(&output, 3, &["no such invite"]);
}

#[tokio::test]
async fn login_stores_a_token_and_logout_removes_it() {
    let relay = whole_relay("inspector: {subscribe_url: 'http://127.0.0.1:9/stream'}\n").await;
    let init = admin_init(&relay, &[]).await.expect_success();
    assert_eq!(sign_up(&relay, &init.stdout, "ada").await, 303);
    let home = tempfile::tempdir().expect("a folder");
    let ctl = |args: &[&str]| {
        let launch = Launch::binary("hooksctl").args(args.iter().copied());
        launch.dir(home.path()).home(home.path())
    };

    let login = ctl(&["login", &relay.url(Program::Inspector), "--admin"]).start();
    let prompt = login.wait_log("and confirm the code", TIMEOUT).await;
    let code = prompt.trim().rsplit(' ').next().expect("a code").to_owned();

    let inspector = relay.address(Program::Inspector);
    let cookie = relay.sign_in("ada").await.cookies().remove(0);
    let csrf = csrf_token(inspector, &cookie).await;
    let fields = [
        ("csrf_token", csrf.as_str()),
        ("user_code", &code),
        ("password", PASSWORD),
        ("granted_scopes", "account"),
        ("granted_scopes", "admin"),
    ];
    let approved = post_form(inspector, "/device", &[("Cookie", &cookie)], &fields).await;
    assert_eq!(approved.status, 303, "{}", approved.text());
    assert!(login.wait_exit(TIMEOUT).await.success(), "{}", login.logs());
    assert!(
        login.stdout().contains(ADA) && !login.logs().contains("hk_"),
        "{}",
        login.logs()
    );
    assert!(
        login
            .logs()
            .contains("subscribe  http://127.0.0.1:9/stream"),
        "{}",
        login.logs()
    );

    let profiles_file = home.path().join(".config/hooks/profiles.json");
    let mode =
        std::os::unix::fs::MetadataExt::mode(&std::fs::metadata(&profiles_file).expect("the file"));
    assert_eq!(mode & 0o777, 0o600);

    let run = async |args: &[&str]| {
        let service = ctl(args).start();
        let status = service.wait_exit(TIMEOUT).await;
        Output {
            status,
            stdout: service.stdout(),
            stderr: service.logs(),
        }
    };
    let whoami = run(&["whoami"]).await.expect_success().stdout;
    assert!(whoami.contains(ADA) && whoami.contains("admin"), "{whoami}");
    assert_eq!(
        run(&["subscriptions", "list"]).await.code(),
        0,
        "the token is used by itself"
    );

    run(&["logout"]).await.expect_success();
    assert!(
        !std::fs::read_to_string(&profiles_file)
            .expect("the file")
            .contains("hk_")
    );
    assert_says(&run(&["whoami"]).await, 2, &["no token"]);

    let login = format!("hooksctl login {}", relay.url(Program::Inspector));
    let output = as_admin(&relay).run(&["whoami"]).await;
    assert_says(&output, 4, &["belongs to no user", &login]);
}

#[tokio::test]
async fn audit_log_is_filtered_and_exported() {
    let relay = whole_relay("").await;
    add_subscription(&relay, "a", "http://127.0.0.1:9/", &[]).await;
    as_admin(&relay)
        .run(&["subscriptions", "pause", "a", "-r", "quiet"])
        .await
        .expect_success();

    let pushes = as_admin(&relay)
        .json(&["audit", "list", "--action", "subscription."])
        .await;
    let id = pushes[0]["id"].as_str().expect("an id");
    assert_eq!(
        as_admin(&relay).json(&["audit", "show", id]).await[0],
        pushes[0]
    );

    let output = as_admin(&relay).run(&["audit", "show", "999999"]).await;
    assert_says(&output, 3, &["audit entry 999999"]);
    let actions: Vec<_> = pushes.iter().map(|row| &row["action"]).collect();
    assert_eq!(actions, ["subscription.pause", "subscription.create"]);
    assert!(
        pushes[0]["actor"]
            .as_str()
            .is_some_and(|actor| actor.contains("token")),
        "{pushes:?}"
    );

    let text = as_admin(&relay)
        .run(&["audit", "list", "-n", "1"])
        .await
        .expect_success();
    assert!(
        text.stdout.contains("subscription pause") && text.stdout.contains("reason: quiet"),
        "{}",
        text.stdout
    );
    assert!(text.stderr.contains("There are more"), "{}", text.stderr);

    let csv = as_admin(&relay)
        .run(&["audit", "list", "--export", "csv"])
        .await
        .expect_success()
        .stdout;
    assert!(
        csv.starts_with("id,at,actor") && csv.lines().count() >= 3,
        "{csv}"
    );

    let lines = as_admin(&relay)
        .run(&[
            "audit",
            "list",
            "--export",
            "jsonl",
            "--action",
            "subscription.create",
        ])
        .await
        .expect_success();
    assert_eq!(lines.stdout.lines().count(), 1);
    assert!(
        ![&csv, &lines.stdout]
            .iter()
            .any(|text| text.contains("whsec_") || text.contains(ADMIN))
    );
}
