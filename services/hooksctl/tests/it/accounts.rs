//! `login` and `logout`.

use crate::support::accounts::{ADA, admin_init, sign_up};
use crate::support::relay::{as_admin, assert_says, whole_relay};
use hooks_testkit::TIMEOUT;
use hooks_testkit::http::{csrf_token, post_form};
use hooks_testkit::process::{Launch, Output};
use hooks_testkit::relay::{PASSWORD, Program};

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
