//! Lets the tests' process run scripts.

pub const SCRIPT: &str = r#"function handler(webhook) {
  console.log("saw", webhook.eventType);
  if (webhook.eventType == "broken") webhook.missing.member;
  webhook.cancel = webhook.eventType == "unwanted";
  webhook.payload = {id: webhook.payload.id, headers: webhook.headers, query: webhook.query};
  return webhook;
}"#;

pub fn use_inspector_for_scripts() {
    hooks_outgoing::script::use_executable(env!("CARGO_BIN_EXE_hooks-inspector"));
}
