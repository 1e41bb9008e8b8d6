//! `sources check` accepts what the page of providers shows.

use hooks_testkit::config::ConfigFile;
use hooks_testkit::process::run;
use hooks_verify::{Preset, presets};
use serde_json::Value;

/// The content of the YAML block that starts with this comment.
fn snippet<'p>(page: &'p str, comment: &str) -> Option<&'p str> {
    let (_, rest) = page.split_once(&format!("```yaml\n{comment}\n"))?;
    let (block, _) = rest.split_once("```")?;
    Some(block)
}

#[tokio::test]
async fn snippet_of_every_provider_compiles_to_its_preset() {
    const SENDGRID_KEY: &str = "MFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAEQ4LIFtWztlsF7skFqOncjD1lun4H5w8\
                                XOhyOArHW9RcIx/\
                                FfEzx6cikC/yPfUvwaX/JScE7Fc9CJD2afQ9Ok3Q==";
    let page = include_str!("../../../../docs/reference/providers.md");
    let usual = snippet(page, "# hooks.yaml, under sources:").expect("the usual source");
    let documented: Vec<_> = presets()
        .filter(|preset| preset.setup.is_some() && !preset.is_synonym)
        .collect();
    assert!(documented.len() >= 20);

    for Preset { name, title, .. } in documented {
        let mut sections = page.split("\n### ");
        let section = sections.find(|text| text.starts_with(&format!("{title}\n")));
        let section = section.expect(name);
        let source_name = name.replace('_', "-");
        let usual = usual
            .replace("github-secret", &format!("{source_name}-secret"))
            .replace("github:", &format!("{source_name}:"))
            .replace("verifier: github", &format!("verifier: {name}"));
        let source = snippet(section, "# hooks.yaml, under sources:").unwrap_or(&usual);
        let top = snippet(section, "# hooks.yaml").unwrap_or_default();
        let config = ConfigFile::write(&format!("{top}sources:\n{source}"));
        std::fs::create_dir(config.path().with_file_name(".hooks")).expect("create a folder");
        let secret = match name {
            "airtable" => "MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw",
            "chargebee" => "hook:a-long-enough-password",
            "sendgrid" => SENDGRID_KEY,
            "telnyx" => "ZlN4eg7dSSqi0moX9hQUk3orrOouK3QVQSlJa248c/g=",
            _ => "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw",
        };
        config.add_file(
            &format!(".hooks/{source_name}-secret"),
            format!("{secret}\n"),
        );

        let path = config.path().display().to_string();
        let output = run("hooksctl", &["sources", "check", &path, "--json"], &[], b"")
            .await
            .expect_success();

        assert_eq!(
            serde_json::from_str::<Value>(&output.stdout).expect(name)["preset"],
            name
        );
        assert!(
            !output.stderr.contains("is not set"),
            "{name}: {}",
            output.stderr
        );
    }
}
