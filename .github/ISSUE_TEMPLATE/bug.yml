name: Bug report
description: quorate gives a wrong verdict, cannot run a program, or misbehaves as a store.
body:
  - type: markdown
    attributes:
      value: Please report a vulnerability privately, as SECURITY.md explains.
  - type: textarea
    id: what
    attributes:
      label: What happened, and what did you expect?
      description: Include the command and its output.
    validations:
      required: true
  - type: textarea
    id: doctor
    attributes:
      label: The output of `quorate doctor` and `quorate --version`
      description: If you use `cargo run`, add that of `git rev-parse HEAD`.
      render: text
    validations:
      required: true
  - type: textarea
    id: failure
    attributes:
      label: The packed failure
      description: >-
        For `run`, `test` and `crash`, attach the archive that `quorate pack out/FAILURE/repro.toml` writes. It has
        your programs and every file that they read, so check it before you make it public. For `sim`, paste
        `repro.toml`; for `check`, attach the history.
