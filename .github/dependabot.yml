version: 2
updates:
  - package-ecosystem: npm
    directories: [/, /site]
    schedule:
      interval: weekly
    # A compromised version is usually withdrawn within days.
    cooldown:
      default-days: 7
    # A test run takes an hour, so only a major version gets a pull request of its own.
    groups:
      compatible:
        update-types: [minor, patch]

  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: monthly
    cooldown:
      default-days: 7
    groups:
      actions:
        patterns: ['*']
