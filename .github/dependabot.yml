# The Go and Python programs that we test against are left out: findings and measurements name their versions.
version: 2
updates:
  - package-ecosystem: cargo
    # These lock our crates' dependencies too, and the step `lock-files` needs them to change together.
    directories: [/, /benches/peers, /benches/peers/checkers, /examples/omnipaxos, /examples/raft-rs, /examples/tonic-service]
    schedule: { interval: monthly }
    commit-message: { prefix: deps }
    groups:
      compatible:
        update-types: [minor, patch]
  - package-ecosystem: github-actions
    directories: [/, /packaging/github-action]
    schedule: { interval: monthly }
    commit-message: { prefix: ci }
    groups:
      actions:
        patterns: ["*"]
  - package-ecosystem: npm
    directory: /tests/pages
    schedule: { interval: monthly }
    commit-message: { prefix: deps }
    groups:
      pages:
        patterns: ["*"]
