name: quorate
description: Installs quorate by its checksum, runs a campaign, and keeps its reports and failures

inputs:
  archive:
    description: The path or URL of quorate-VERSION-x86_64-linux.tar.gz
    required: true
  sha256:
    description: The archive's checksum, from SHA256SUMS
    required: true
  arguments:
    description: What follows `quorate`, quoted as for a shell. Without it, the action only installs
    default: ""
  only-changed:
    description: With "true", `quorate test` gets --changed in a pull request, and the commits that it needs are fetched
    default: "false"
  working-directory:
    description: Where the campaign runs
    default: "."
  pack-env:
    description: Variables whose values a packed failure contains, besides those that describe the machine
    default: ""
  pack-files:
    description: Files whose credentials a packed failure may contain. A failure that needs any other is not uploaded
    default: ""
  artifact-name:
    description: The name of the artifact with the failures, which must be unique in the workflow's run
    default: quorate-failures

outputs:
  exit-code:
    description: The exit code of quorate
    value: ${{ steps.campaign.outputs.exit-code }}

# Inputs travel in variables, so that no shell takes them for code.
runs:
  using: composite
  steps:
    - id: install
      shell: sh
      env:
        INPUT_ARCHIVE: ${{ inputs.archive }}
        INPUT_SHA256: ${{ inputs.sha256 }}
      run: exec python3 -I "$GITHUB_ACTION_PATH/install.py"
    - id: campaign
      if: inputs.arguments != ''
      shell: sh
      working-directory: ${{ inputs.working-directory }}
      env:
        INPUT_ARGUMENTS: ${{ inputs.arguments }}
        INPUT_ONLY_CHANGED: ${{ inputs.only-changed }}
        INPUT_PACK_ENV: ${{ inputs.pack-env }}
        INPUT_PACK_FILES: ${{ inputs.pack-files }}
      run: exec python3 -I "$GITHUB_ACTION_PATH/campaign.py"
    - if: always() && steps.campaign.outputs.failures != ''
      uses: actions/upload-artifact@v4
      with:
        name: ${{ inputs.artifact-name }}
        path: ${{ steps.campaign.outputs.failures }}
