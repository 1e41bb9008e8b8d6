# Keeps dependencies current. CONTRIBUTING.md says what to check before you merge an update.
version: 2
updates:
  - package-ecosystem: cargo
    directory: /
    schedule:
      interval: weekly
    # A hijacked release is usually withdrawn within days. Security updates do not wait.
    cooldown:
      default-days: 7
    # Also the crates that others bring in, such as actix-router.
    allow:
      - dependency-type: all
    # CI takes most of an hour, so compatible updates share one pull request.
    groups:
      compatible:
        update-types: [minor, patch]

  - package-ecosystem: github-actions
    directories: [/, /.github/actions/*]
    schedule:
      interval: monthly
    cooldown:
      default-days: 7
    groups:
      actions:
        patterns: ["*"]
