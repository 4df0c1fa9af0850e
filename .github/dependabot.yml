# The code in src/workarounds relies on other packages' internals, so their new versions must be tested.
version: 2
updates:
  - package-ecosystem: npm
    directory: /
    schedule:
      interval: monthly
    # Leave the supported ranges alone unless a new version is outside them.
    versioning-strategy: increase-if-necessary
    # A major version that fails must not hold back the other updates.
    groups:
      minor:
        update-types: [minor, patch]
      major:
        update-types: [major]
    ignore:
      # These types must match the oldest supported Node.
      - dependency-name: '@types/node'
        update-types: ['version-update:semver-major']
  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: monthly
    groups:
      actions:
        patterns: ['*']
